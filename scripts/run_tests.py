#!/usr/bin/python3 -B
"""Runs ctest on one build, then names the ten slowest, says why tests were skipped, and what the failed ones printed last.

    scripts/run_tests.py PRESET [arguments of ctest, such as -R wal]

Used by scripts/check and .ci/run. These print the failures once more where they end (scripts/steps.sh), because that is what one reads first.
Every test runs once, and every failure stands.
"""
import os
import re
import subprocess
import sys

import run_record

ROOT = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
TESTS_FAILED = 8  # an exit code of ctest
LINES_SHOWN = 40  # of what a failed test printed


class Test:
    """What ctest wrote about one test: name, seconds, whether it passed, and its output."""

    def __init__(self, text):
        self.name = re.match(r"\S+ Testing: (\S+)", text).group(1)
        self.output = text.partition("Output:\n" + 58 * "-" + "\n")[2].partition("<end of output>")[0]
        self.seconds = float((re.search(r"^Test time = +([\d.]+)", text, re.M) or [0, 0])[1])
        self.cpu_seconds = float((re.search(r"^CPU time: ([\d.]+) s", self.output, re.M) or [0, 0])[1])

    def end(self):
        return "\n".join(self.output.rstrip().splitlines()[-LINES_SHOWN:])


def launcher(preset):
    """The thread sanitizer of g++ 12 cannot map its shadow under the address randomisation of some newer kernels."""
    fixed = ["setarch", os.uname().machine, "-R"]
    return fixed if preset == "tsan" and subprocess.run([*fixed, "true"], capture_output=True, check=False).returncode == 0 else []


def with_one_exclusion(words):
    """After several -LE, ctest leaves out only the tests that match all of them. Here one match is enough."""
    rest, labels, words = [], [], iter(words)
    for word in words:
        if word in ("-LE", "--label-exclude"):
            labels.append(next(words, ""))
        else:
            rest.append(word)
    return ["-LE", "|".join(labels), *rest] if labels else rest


def run(preset, jobs, words):
    """Runs ctest; its exit code, what it tells of each test, and the names of those that failed or could not run."""
    told, failed = (f"{ROOT}/build/{preset}/Testing/Temporary/{name}" for name in ("LastTest.log", "LastTestsFailed.log"))
    for path in (told, failed):
        if os.path.exists(path):
            os.remove(path)
    ctest = [*launcher(preset), "ctest", "--preset", preset, "--no-tests=error", f"-j{jobs}"]
    status = subprocess.run([*ctest, *with_one_exclusion(words)], cwd=ROOT, check=False).returncode
    texts = re.split(r"^(?=\d+/\d+ Testing: )", read(told), flags=re.M)[1:]
    return status, [Test(text) for text in texts], [line.partition(":")[2] for line in read(failed).splitlines()]


def read(path):
    if not os.path.exists(path):
        return ""
    with open(path, encoding="utf-8", errors="replace") as file:
        return file.read()


def tell(text):
    """Prints, and keeps for the end of the whole run."""
    print(text, flush=True)
    run_record.tell_at_end(text)


def only_failed(preset):
    """The words of ctest for .ci/run --failed. If a test that has failed cannot be found now, the whole step runs."""
    if not (names := run_record.failed_before()):
        return []
    listed = subprocess.run(["ctest", "--preset", preset, "-N"], cwd=ROOT, stdout=subprocess.PIPE, text=True, check=True).stdout
    return ["-R", f"^({'|'.join(names)})$"] if set(names) <= set(listed.split()) else []


def main(preset, *words):
    # Two tests for each processor, unless `words` has a -j.
    status, tests, failed = run(preset, 2 * len(os.sched_getaffinity(0)), [*words, *only_failed(preset)])
    print(f"\nThe tests took {sum(test.cpu_seconds for test in tests):.0f} s of CPU time. The slowest:")
    for test in sorted(tests, key=lambda test: -test.seconds)[:10]:
        print(f"{test.seconds:7.1f} s  {test.cpu_seconds:5.1f} s of CPU  {test.name}")
    for test in tests:
        for line in test.output.splitlines():
            if line.startswith(("[  SKIPPED ]", "SKIPPED ")):  # GoogleTest, pytest
                print(f"Skipped: {test.name}: {line}")
    known = {test.name: test for test in tests}
    for name in failed:
        text = f"failed after {known[name].seconds:.0f} s; the end of what it printed:\n{known[name].end()}" if name in known else "did not run"
        tell(f"\n== {preset}: {name} {text}")
    if status != 0:
        run_record.note_failed(failed if status == TESTS_FAILED else [])
    return status


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]) if len(sys.argv) > 1 else __doc__)
