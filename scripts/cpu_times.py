#!/usr/bin/python3 -B
"""Rewrites tests/cpu_times.tsv from the last gate and the last full run of this checkout. The gate selects its tests by that table.

    .ci/run; .ci/run full; scripts/cpu_times.py

Times of a faster or slower machine are converted to the scale of the table. A row keeps its time unless that has changed by more than a third.
"""
import argparse
import re
import statistics
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
TABLE = ROOT / "tests" / "cpu_times.tsv"
HEADER = "# The kind of run, seconds of CPU time on two 2 GHz cores, and the test. scripts/cpu_times.py writes this table.\n"
# The seconds of CPU time that the gate spends on tests of these kinds. It also has every test of the kind `short`.
BUDGETS = {"slow": 300.0, "memory": 100.0}
CHANGE_MIN = 1 / 3
COMPARED_MIN = 50  # tests of a second or more, for the speed of this machine

Times = dict[tuple[str, str], float]  # by kind and test


class TableError(Exception):
    pass


def read(path: Path) -> Times:
    """A last line without its end stems from a killed run, and is left out."""
    if not path.exists():
        raise TableError(f"{path} is missing; take it from git")
    times = {}
    for number, line in enumerate(path.read_text(encoding="utf-8").split("\n")[:-1], 1):
        if row := re.fullmatch(r"(\w+)\t(\d+(?:\.\d+)?)\t(.+)", line):
            times[row[1], row[3]] = float(row[2])
        elif line.strip() and not line.startswith("#"):
            raise TableError(f'{path}:{number}: expected KIND, SECONDS and TEST between tabs, not "{line}". In a merge conflict, take either side')
    return times


def beyond_budget(times: Times, budgets: dict[str, float]) -> set[tuple[str, str]]:
    """What remains of each kind when its cheapest tests have used up the budget."""
    left, costly = dict(budgets), set()
    for seconds, name, kind in sorted((seconds, name, kind) for (kind, name), seconds in times.items() if kind in left):
        left[kind] -= seconds
        if left[kind] < 0:
            costly.add((kind, name))
    return costly


def scale_of(table: Times, measured: Times) -> float:
    """The factor that converts this machine's times to those of the table."""
    ratios = [table[test] / seconds for test, seconds in measured.items() if seconds > 0 and table.get(test, 0) >= 1]
    if table and len(ratios) < COMPARED_MIN:
        raise TableError("too few tests have run to tell the speed of this machine; let .ci/run or .ci/run full reach its end")
    return statistics.median(ratios) if table else 1


def updated(table: Times, measured: Times, scale: float) -> Times:
    """The new rows of the measured tests."""
    rows = {test: round(seconds * scale, 1) for test, seconds in measured.items()}
    return rows | {test: table[test] for test in rows.keys() & table.keys() if abs(rows[test] - table[test]) <= max(0.3, CHANGE_MIN * table[test])}


def main() -> None:
    records = [ROOT / "build" / "ci" / run for run in ("gate", "full")]
    measured = {test: seconds for record in records if (record / "times.tsv").exists() for test, seconds in read(record / "times.tsv").items()}
    if not measured:
        raise TableError("this checkout has no measured test; run .ci/run or .ci/run full first")
    table = read(TABLE)
    scale = scale_of(table, measured)
    have_passed = all((record / "ended").exists() and not any(left.stat().st_size for left in record.glob("*.left")) for record in records)
    rows = ({} if have_passed else table) | updated(table, measured, scale)  # after two green runs, a test without a time is gone
    TABLE.write_text(HEADER + "".join(f"{kind}\t{seconds}\t{name}\n" for (kind, name), seconds in sorted(rows.items())), encoding="utf-8")
    print(f"{TABLE.relative_to(ROOT)}: {len(rows)} rows; {len(rows.keys() - table.keys())} are new, {len(table.keys() - rows.keys())} are gone")
    print(f"{sum(rows.get(test, old) != old for test, old in table.items())} have changed; this machine's times were multiplied by {scale:.2f}")
    costly = beyond_budget(rows, BUDGETS)
    for kind in BUDGETS:
        cheap = [seconds for test, seconds in rows.items() if test[0] == kind and test not in costly]
        print(f"{kind}: the gate has {len(cheap)} of {sum(test[0] == kind for test in rows)} tests, with up to {max(cheap, default=0)} s each")


if __name__ == "__main__":
    argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter).parse_args()
    try:
        main()
    except TableError as error:
        sys.exit(f"cpu_times: {error}")
