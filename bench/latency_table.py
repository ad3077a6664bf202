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
    baseline: str  # Row.baseline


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


def baseline_table(heading: str, lines: list[Line]) -> list[str]:
    """Each system's rate, divided by its own rate in the baseline row."""
    def ratio(line: Line, base: Line, name: str) -> str:
        known = name in line.rounds and name in base.rounds and rate(base.rounds[name])
        return f"{rate(line.rounds[name]) / rate(base.rounds[name]):.2f}" if known else ""

    pairs = [(line, base) for line in lines for base in lines if base.row == line.baseline and base is not line]
    names = [OURS, *other_systems([base for _, base in pairs])]
    return markdown([heading, *names], [[line.title, *(ratio(line, base, name) for name in names)] for line, base in pairs])


def locked_table(heading: str, line: Line) -> list[str]:
    """The share is that of all rounds together. The errors of reads and updates have a prefix, so they do not count."""
    def share(rounds: list[Result]) -> str:
        locked = sum(count for message, count in errors(rounds).items() if message.startswith("database is locked"))
        tried = locked + sum(each.commits for each in rounds)
        return f"{100 * locked / tried:.0f} % of {tried:,}" if tried else "none"

    def speed(parts: Iterable[Result | None]) -> list[str]:
        rounds = [part or Result(0, 0, None, None) for part in parts]
        return [f"{rate(rounds):,.0f}", latencies(rounds)]

    return markdown([heading, 'writing: "locked"', "read-only/s", "p50, p99 (ms)", "updates/s", "p50, p99 (ms)"],
                    [[name, share(rounds), *speed(each.reads for each in rounds), *speed(each.beside for each in rounds)]
                     for name, rounds in line.rounds.items()])


def per_entry(result: Result) -> float | None:
    return result.commits / result.entries if result.entries else None


def table(rtt_ms: float, lines: list[Line]) -> str:
    def having(figure: Figure) -> list[Line]:
        return [line for line in lines if line.figure == figure]

    where = f"round trip {rtt_ms:g} ms"
    failures = [f"- {line.title}, {name}: {count:,} times `{message}`"
                for line in lines for name, rounds in line.rounds.items() for message, count in errors(rounds).most_common()]
    return "\n".join([*rate_table(rtt_ms, having("rate")),
                      *baseline_table(f"rate relative to the bare INSERT, {where}", lines),
                      *(text for line in having("locked") for text in locked_table(f"{line.title}; {where}", line)),
                      *figure_table(f"mean latency (ms), {where}", having("latency"), lambda each: each.mean_ms),
                      *figure_table(f"p99 latency (ms), {where}", having("latency"), lambda each: each.p99_ms),
                      *figure_table(f"requests/s at that latency, {where}", having("latency"), lambda each: each.rate),
                      *figure_table(f"transactions per log entry, {where}", lines, per_entry),
                      *figure_table("scans/s", having("scan"), lambda each: each.rate),
                      *figure_table(f"MiB/s, {where}", having("snapshot"), lambda each: each.rate),
                      *(["Errors:", "", *failures, ""] if failures else [])])
