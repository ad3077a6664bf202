"""The results of latency.py at one delay, as a Markdown table. Figures are medians of the rounds; errors are sums."""
import collections
import dataclasses
import statistics
from collections.abc import Iterable

from latency_load import Result

OURS, PREVIOUS = "libhiqlite", "previous"


@dataclasses.dataclass
class Line:
    row: str
    mode: str
    title: str
    rounds: dict[str, list[Result]]  # by system


def rate(rounds: list[Result]) -> float:
    return statistics.median(each.rate for each in rounds)


def milliseconds(values: Iterable[float | None]) -> str:
    if not (known := [value for value in values if value is not None]):
        return "none"
    median = statistics.median(known)
    return f"{median:,.0f}" if median >= 100 else f"{median:.3g}"


def latencies(rounds: list[Result]) -> str:
    return f"{milliseconds(each.p50_ms for each in rounds)}, {milliseconds(each.p99_ms for each in rounds)}"


def errors(rounds: list[Result]) -> collections.Counter[str]:
    return sum((collections.Counter(each.errors) for each in rounds), collections.Counter())


def cells(line: Line, others: list[str]) -> list[str]:
    ours = line.rounds[OURS]
    found = [line.title, f"{rate(ours):,.0f}", latencies(ours), f"{errors(ours).total():,}"]
    for other in others:
        theirs = line.rounds.get(other)
        found += [f"{rate(theirs):,.0f}", latencies(theirs), f"{rate(ours) / rate(theirs):.2f}" if rate(theirs) else ""] if theirs else ["", "", ""]
    return found


def table(rtt_ms: float, lines: list[Line]) -> str:
    others = list(dict.fromkeys(name for line in lines for name in line.rounds if name != OURS))
    head = [f"round trip {rtt_ms:g} ms", f"{OURS}/s", "p50, p99 (ms)", "errors"]
    head += [cell for other in others for cell in (f"{other}/s", "p50, p99 (ms)", "ratio")]
    text = [f"| {' | '.join(head)} |", "|---" * len(head) + "|", *(f"| {' | '.join(cells(line, others))} |" for line in lines)]
    failures = [f"- {line.title}, {name}: {count:,} times `{message}`"
                for line in lines for name, rounds in line.rounds.items() for message, count in errors(rounds).most_common()]
    return "\n".join([*text, *(["", "Errors:", "", *failures] if failures else []), ""])
