"""The clients of a measurement: what latency.py takes from a system, the load generators (load.h), and the Python program (run_client.py)."""
import collections
import contextlib
import dataclasses
import itertools
import json
import os
import signal
import subprocess
from collections.abc import Callable, Iterable, Sequence
from pathlib import Path
from typing import Any, Protocol

from latency_rows import Row
from loopback import REPO, Failed, environment, expect_ready, program, start
from workload.schema import FOREIGN_KEYS

PYTHON = Path("/usr/bin/python3")  # Debian's can load extensions


@dataclasses.dataclass
class Result:
    commits: int  # requests that succeeded, without the reads of a mix
    rate: float  # of all requests that succeeded, per second
    p50_ms: float | None  # None: nothing succeeded
    p99_ms: float | None
    errors: dict[str, int] = dataclasses.field(default_factory=dict)  # by message
    unknown: int = 0  # errors that may have committed
    mean_ms: float | None = None
    entries: int | None = None  # that the Raft log grew by
    reads: "Result | None" = None  # the reads of a mix alone
    beside: "Result | None" = None  # of Row.beside


Measure = Callable[[int], Result]  # takes the seconds


class System(Protocol):
    name: str

    def prepare(self, stack: contextlib.ExitStack, row: Row, mode: str) -> Measure | None:
        """None: the system has nothing like this row. What it starts for the row ends with `stack`."""

    def counts(self, row: Row) -> list[int]:
        """The result of each of the row's counters on each node, once the node has all commits."""


class Client:
    """A process of run_client.py, with the words `before` in front of it. With `file`, SQLite must have opened that one."""

    def __init__(self, stack: contextlib.ExitStack, *arguments: object, before: Sequence[object] = (), file: Path | None = None,
                 python: Path = PYTHON, **variables: str) -> None:
        self.process = start(stack, *before, python, "-B", REPO / "bench/run_client.py", *arguments, env=environment(**variables),
                             stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self.pid: int = self.call("pid")
        if file and (opened := Path(self.call("file"))) != file.resolve():
            raise Failed(f"{self.process.args!r} opened {opened} instead of {file}")

    def send(self, method: str, *arguments: object) -> None:
        print(json.dumps([method, *arguments]), file=self.process.stdin, flush=True)

    def answer(self) -> Any:
        assert self.process.stdout
        if not (line := self.process.stdout.readline()):
            raise Failed(f"{self.process.args!r} ended with {self.process.wait()}")
        return json.loads(line)

    def call(self, method: str, *arguments: object) -> Any:
        self.send(method, *arguments)
        return self.answer()

    def kill(self) -> None:
        """Kills the program and its launcher."""
        os.kill(self.pid, signal.SIGKILL)
        self.process.kill()


def percentile(times_ms: collections.Counter[float], share: float) -> float | None:
    ordered, rank = sorted(times_ms), share * times_ms.total()
    return next((ms for ms, count in zip(ordered, itertools.accumulate(times_ms[ms] for ms in ordered), strict=True) if count > rank), None)


def summary(times_ms: collections.Counter[float], seconds: float, commits: int) -> Result:
    mean_ms = sum(ms * count for ms, count in times_ms.items()) / times_ms.total() if times_ms else None
    return Result(commits, times_ms.total() / seconds, percentile(times_ms, 0.5), percentile(times_ms, 0.99), mean_ms=mean_ms)


def result_of(outputs: Iterable[Iterable[str]]) -> Result:
    """Percentiles are over the requests of all generators."""
    times_ms: collections.Counter[float] = collections.Counter()
    read_times_ms: collections.Counter[float] = collections.Counter()
    errors: collections.Counter[str] = collections.Counter()
    seconds, reads, unknown = 0.0, 0, 0
    for line in itertools.chain.from_iterable(outputs):
        match line.split(maxsplit=2):
            case ["seconds", elapsed]:
                seconds = max(seconds, float(elapsed))
            case ["took", ms, count]:
                times_ms[float(ms)] += int(count)
            case ["read_took", ms, count]:
                read_times_ms[float(ms)] += int(count)
            case ["reads", count]:
                reads += int(count)
            case ["refused" | "unknown" as outcome, count, message]:
                errors[message.strip()] += int(count)
                unknown += int(count) if outcome == "unknown" else 0
            case _:
                raise Failed(f"a load generator printed {line!r}; bench/load.h has the format")
    return dataclasses.replace(summary(times_ms, seconds, times_ms.total() - reads), errors=dict(errors), unknown=unknown,
                               reads=summary(read_times_ms, seconds, 0) if read_times_ms else None)


def sql_load(row: Row, clients: int, seconds: int, uri: object, extension: object = "", config: object = "") -> list[object]:
    """The command of load_sql.cc."""
    return [program("load_sql"), clients, seconds, row.pause_ms, extension, config, uri, f"{FOREIGN_KEYS}; {row.setup}", row.read, row.write_chance,
            *row.statements]


def generate(commands: Iterable[Sequence[object]], when_ready: Callable[[], None] = lambda: None, beside: Sequence[object] = ()) -> Result:
    """Runs load generators side by side. The generator `beside` has a result of its own, but its errors count for both."""
    with contextlib.ExitStack() as stack:
        processes = [start(stack, *words, stdin=subprocess.PIPE, stdout=subprocess.PIPE) for words in (*commands, beside) if words]
        for process in processes:
            expect_ready(process)
        when_ready()
        for process in processes:
            print(file=process.stdin, flush=True)
        outputs = [process.communicate()[0].splitlines() for process in processes]
        if failed := [process for process in processes if process.returncode != 0]:
            raise Failed(f"{failed[0].args!r} ended with {failed[0].returncode}")
    other = result_of([outputs.pop()]) if beside else None
    result = dataclasses.replace(result_of(outputs), beside=other)
    if other:
        result.errors |= {f"a client beside them: {message}": count for message, count in other.errors.items()}
    return result
