"""The results of latency.py at one delay, as Markdown tables. Figures are medians of the rounds; errors are sums."""
import collections
import dataclasses
import statistics
from collections.abc import Callable, Iterable

from latency_load import Result
from latency_rows import Figure

OURS, PREVIOUS = "libhiqlite", "previous"


@dataclasses.dataclass
class Line:
    row: str
    mode: str
    title: str
    figure: Figure
    rounds: dict[str, list[Result]]  # by system


def rate(rounds: list[Result]) -> float:
    return statistics.median(each.rate for each in rounds)


def rounded(value: float) -> str:
    return f"{value:,.0f}" if value >= 100 else f"{value:.3g}"


def milliseconds(values: Iterable[float | None]) -> str:
    known = [value for value in values if value is not None]
    return rounded(statistics.median(known)) if known else "none"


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


def other_systems(lines: list[Line]) -> list[str]:
    return list(dict.fromkeys(name for line in lines for name in line.rounds if name != OURS))


def markdown(head: list[str], rows: list[list[str]]) -> list[str]:
    """Without rows there is no table."""
    return [f"| {' | '.join(head)} |", "|---" * len(head) + "|", *(f"| {' | '.join(row)} |" for row in rows), ""] if rows else []


def rate_table(rtt_ms: float, lines: list[Line]) -> list[str]:
    others = other_systems(lines)
    head = [f"round trip {rtt_ms:g} ms", f"{OURS}/s", "p50, p99 (ms)", "errors"]
    head += [cell for other in others for cell in (f"{other}/s", "p50, p99 (ms)", "ratio")]
    return markdown(head, [cells(line, others) for line in lines])


def figure_table(heading: str, lines: list[Line], value: Callable[[Result], float | None]) -> list[str]:
    """One figure for each system that has it. A ratio is our figure divided by theirs."""
    def medians(line: Line) -> dict[str, float]:
        known = {name: [figure for figure in map(value, rounds) if figure] for name, rounds in line.rounds.items()}
        return {name: statistics.median(figures) for name, figures in known.items() if figures}

    def compare(figures: dict[str, float], name: str) -> tuple[str, str]:
        return (rounded(figures[name]), f"{figures[OURS] / figures[name]:.2f}") if name in figures else ("", "")

    found = [(line.title, figures) for line in lines if OURS in (figures := medians(line))]
    others = [name for name in other_systems(lines) if any(name in figures for _, figures in found)]
    rows = [[title, rounded(figures[OURS]), *(cell for name in others for cell in compare(figures, name))] for title, figures in found]
    return markdown([heading, OURS, *(cell for name in others for cell in (name, "ratio"))], rows)


def per_entry(result: Result) -> float | None:
    return result.commits / result.entries if result.entries else None


def table(rtt_ms: float, lines: list[Line]) -> str:
    def having(figure: Figure) -> list[Line]:
        return [line for line in lines if line.figure == figure]

    where = f"round trip {rtt_ms:g} ms"
    failures = [f"- {line.title}, {name}: {count:,} times `{message}`"
                for line in lines for name, rounds in line.rounds.items() for message, count in errors(rounds).most_common()]
    return "\n".join([*rate_table(rtt_ms, having("rate")),
                      *figure_table(f"mean latency (ms), {where}", having("latency"), lambda each: each.mean_ms),
                      *figure_table(f"p99 latency (ms), {where}", having("latency"), lambda each: each.p99_ms),
                      *figure_table(f"requests/s at that latency, {where}", having("latency"), lambda each: each.rate),
                      *figure_table(f"transactions per log entry, {where}", lines, per_entry),
                      *figure_table("scans/s", having("scan"), lambda each: each.rate),
                      *figure_table(f"MiB/s, {where}", having("snapshot"), lambda each: each.rate),
                      *(["Errors:", "", *failures, ""] if failures else [])])
