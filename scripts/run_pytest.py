#!/usr/bin/python3 -B
"""Runs pytest for one step of scripts/check, scripts/soak or .ci/run, and keeps its failures for the end of that script.

    scripts/run_pytest.py [options of pytest]

In the gate it repeats a failed test once, alone. If the test then passes, it is reported as flaky, and the step passes.
"""
import json
import os
import signal
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import NamedTuple

import run_record

PYTEST = str(Path(__file__).with_name("pytest"))
TESTS_FAILED = 1  # an exit code of pytest; the higher ones mean that tests did not run
REPEATS_MAX = 3  # more failures in one step are no chance
LINES_SHOWN = 60


class Outcome(NamedTuple):
    """Of one test, as tests/plugins/outcomes.py writes it."""
    name: str
    kind: str
    verdict: str  # passed, failed or skipped
    cpu_seconds: float
    failure: str
    logs: str
    is_certain: bool  # a pass in a second run would not refute the failure


class Run(NamedTuple):
    status: int
    outcomes: list[Outcome]
    is_complete: bool  # every selected test has an outcome


def run(words: list[str]) -> Run:
    with tempfile.NamedTemporaryFile("r", encoding="utf-8", prefix="hql-outcomes-") as file:
        with subprocess.Popen([PYTEST, *words, f"--outcomes={file.name}"]) as pytest:
            try:
                status = pytest.wait()
            except KeyboardInterrupt:  # pytest has got it too, and ends its tests
                signal.signal(signal.SIGINT, signal.SIG_DFL)
                pytest.wait()
                signal.raise_signal(signal.SIGINT)
        told = json.loads(file.read() or '{"outcomes": [], "is_complete": false}')
    outcomes = [Outcome(**each) for each in told["outcomes"]]
    if run_record.RECORD:
        with Path(run_record.RECORD, "times.tsv").open("a", encoding="utf-8") as times:
            times.writelines(f"{each.kind}\t{each.cpu_seconds}\t{each.name}\n" for each in outcomes if each.verdict == "passed")
    return Run(status, outcomes, told["is_complete"] and status <= TESTS_FAILED)


def only(names: list[str]) -> list[str]:
    """Words that select these tests instead of those of the step."""
    return ["-m", "", *(["-n", "0"] if len(names) == 1 else []), *names]


def selection(words: list[str]) -> list[str]:
    if not (names := run_record.failed_before()):
        return words
    if subprocess.run([PYTEST, "--collect-only", *words, *only(names), "-n", "0"], capture_output=True, check=False).returncode == 0:
        return [*words, *only(names)]
    print("A test that has failed cannot be found now, so the whole step runs.", flush=True)
    return words


def passes_alone(words: list[str], failed: Outcome) -> bool:
    print(f"\nrepeating {failed.name} once, alone", flush=True)
    again = run([*words, *only([failed.name])])
    return again.status == 0 and [each.verdict for each in again.outcomes] == ["passed"]


def main(words: list[str]) -> int:
    build = Path(os.environ.get("HQL_BUILD", "release")).name
    first = run(selection(words))
    failures = [each for each in first.outcomes if each.verdict == "failed"]
    may_repeat = bool(run_record.MAY_REPEAT) and first.is_complete and len(failures) <= REPEATS_MAX
    remaining = []
    for failed in failures:
        shown = "\n".join(failed.failure.splitlines()[:LINES_SHOWN])
        if may_repeat and not failed.is_certain and passes_alone(words, failed):
            run_record.tell_at_end(f"\n== {build}: {failed.name} is flaky: it failed, and then passed alone. Its first run:\n{shown}\n{failed.logs}")
        else:
            run_record.tell_at_end(f"\n== {build}: {failed.name} failed; its logs are above\n{shown}")
            remaining.append(failed.name)
    if first.status == 0 or (first.is_complete and failures and not remaining):
        return 0
    if not first.is_complete:
        run_record.tell_at_end(f"\n== {build}: pytest {' '.join(words)} did not run all of its tests; it ended with {first.status}, see above")
    run_record.note_failed(remaining if first.is_complete else [])
    return 1


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
