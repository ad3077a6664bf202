#!/usr/bin/python3 -B
"""Rewrites tests/cpu_times.tsv from the last gate and the last full run of this checkout. The gate selects its tests by that table.

    .ci/run; .ci/run full; scripts/cpu_times.py

Times of a faster or slower machine are converted to the scale of the table. A row keeps its time unless that has changed by a third.
"""
import statistics
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
TABLE = ROOT / "tests" / "cpu_times.tsv"
HEADER = "# The kind of run, seconds of CPU time on two 2 GHz cores, and the test. scripts/cpu_times.py writes this table.\n"
# The seconds of CPU time that the gate spends on tests of these kinds. It also has every test of the kind `short`.
BUDGETS = {"slow": 300.0, "memory": 100.0}
CHANGE_MIN = 1 / 3

Times = dict[tuple[str, str], float]  # by kind and test


def read(path: Path) -> Times:
    rows = (line.split("\t") for line in path.read_text(encoding="utf-8").splitlines() if not line.startswith("#"))
    return {(kind, name): float(seconds) for kind, seconds, name in rows}


def beyond_budget(times: Times, budgets: dict[str, float]) -> set[tuple[str, str]]:
    """What remains of each kind when its cheapest tests have used up the budget."""
    left, costly = dict(budgets), set()
    for seconds, name, kind in sorted((seconds, name, kind) for (kind, name), seconds in times.items() if kind in left):
        left[kind] -= seconds
        if left[kind] < 0:
            costly.add((kind, name))
    return costly


def updated(table: Times, measured: Times) -> Times:
    """The new rows of the measured tests."""
    ratios = [table[test] / seconds for test, seconds in measured.items() if seconds > 0 and table.get(test, 0) >= 1]
    scale = statistics.median(ratios) if ratios else 1
    rows = {test: round(seconds * scale, 1) for test, seconds in measured.items()}
    return rows | {test: table[test] for test in rows.keys() & table.keys() if abs(rows[test] - table[test]) <= max(0.3, CHANGE_MIN * table[test])}


def main() -> None:
    records = [ROOT / "build" / "ci" / run for run in ("gate", "full")]
    measured = {test: seconds for record in records if (record / "times.tsv").exists() for test, seconds in read(record / "times.tsv").items()}
    if not measured:
        sys.exit("cpu_times: this checkout has no measured test; run .ci/run or .ci/run full first")
    table = read(TABLE)
    have_passed = all((record / "ended").exists() and not any(left.stat().st_size for left in record.glob("*.left")) for record in records)
    rows = ({} if have_passed else table) | updated(table, measured)  # after two green runs, a test without a time is gone
    TABLE.write_text(HEADER + "".join(f"{kind}\t{seconds}\t{name}\n" for (kind, name), seconds in sorted(rows.items())), encoding="utf-8")
    print(f"{TABLE.relative_to(ROOT)}: {len(rows)} rows; {len(rows.keys() - table.keys())} are new, {len(table.keys() - rows.keys())} are gone")
    costly = beyond_budget(rows, BUDGETS)
    for kind in BUDGETS:
        cheap = [seconds for test, seconds in rows.items() if test[0] == kind and test not in costly]
        print(f"{kind}: the gate has {len(cheap)} of {sum(test[0] == kind for test in rows)} tests, with up to {max(cheap, default=0)} s each")


if __name__ == "__main__":
    sys.exit(__doc__) if sys.argv[1:] else main()
