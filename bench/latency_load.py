"""One measurement of latency.py: what it takes from a system, and how it runs the load generators (load.h)."""
import collections
import contextlib
import dataclasses
import itertools
import subprocess
from collections.abc import Callable, Iterable, Sequence
from typing import Protocol

from latency_rows import Row
from loopback import Failed, expect_ready, start


@dataclasses.dataclass
class Result:
    commits: int
    rate: float  # per second
    p50_ms: float | None  # None: nothing succeeded
    p99_ms: float | None
    errors: dict[str, int] = dataclasses.field(default_factory=dict)  # by message
    unknown: int = 0  # errors that may have committed


Measure = Callable[[int], Result]  # takes the seconds


class System(Protocol):
    name: str

    def prepare(self, stack: contextlib.ExitStack, row: Row, mode: str) -> Measure | None:
        """None: the system has nothing like this row. What it starts for the row ends with `stack`."""

    def counts(self, row: Row) -> list[int]:
        """The size of each table of the row on each node, once the node has all commits."""


def percentile(times_ms: collections.Counter[float], share: float) -> float | None:
    ordered, rank = sorted(times_ms), share * times_ms.total()
    return next((ms for ms, count in zip(ordered, itertools.accumulate(times_ms[ms] for ms in ordered), strict=True) if count > rank), None)


def result_of(outputs: Iterable[Iterable[str]]) -> Result:
    """Percentiles are over the requests of all generators."""
    times_ms: collections.Counter[float] = collections.Counter()
    errors: collections.Counter[str] = collections.Counter()
    seconds, unknown = 0.0, 0
    for line in itertools.chain.from_iterable(outputs):
        match line.split(maxsplit=2):
            case ["seconds", elapsed]:
                seconds = max(seconds, float(elapsed))
            case ["took", ms, count]:
                times_ms[float(ms)] += int(count)
            case ["refused" | "unknown" as outcome, count, message]:
                errors[message.strip()] += int(count)
                unknown += int(count) if outcome == "unknown" else 0
            case _:
                raise Failed(f"a load generator printed {line!r}; bench/load.h has the format")
    return Result(times_ms.total(), times_ms.total() / seconds, percentile(times_ms, 0.5), percentile(times_ms, 0.99), dict(errors), unknown)


def generate(commands: Iterable[Sequence[object]], when_ready: Callable[[], None] = lambda: None) -> Result:
    """Runs load generators side by side."""
    with contextlib.ExitStack() as stack:
        processes = [start(stack, *words, stdin=subprocess.PIPE, stdout=subprocess.PIPE) for words in commands]
        for process in processes:
            expect_ready(process)
        when_ready()
        for process in processes:
            print(file=process.stdin, flush=True)
        outputs = [process.communicate()[0].splitlines() for process in processes]
        if failed := [process for process in processes if process.returncode != 0]:
            raise Failed(f"{failed[0].args!r} ended with {failed[0].returncode}")
    return result_of(outputs)
