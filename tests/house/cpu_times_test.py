"""The table of CPU times selects the gate's tests, and keeps its scale."""
from pathlib import Path

import pytest
from cpu_times import COMPARED_MIN, TableError, beyond_budget, read, scale_of, updated


def test_cheapest_tests_fill_the_budget_of_their_kind():
    times = {("slow", "a"): 4, ("slow", "b"): 1, ("slow", "c"): 2, ("memory", "a"): 3, ("memory", "b"): 9, ("short", "d"): 99}
    assert beyond_budget(times, {"slow": 3, "memory": 11}) == {("slow", "a"), ("memory", "b")}


def test_faster_machine_changes_only_the_tests_that_have_changed():
    table = {("slow", str(number)): 2 + number for number in range(COMPARED_MIN)}
    measured = {test: seconds / 2 for test, seconds in table.items()} | {("slow", "0"): 5, ("slow", "9"): 5, ("slow", "new"): 3}
    assert updated(table, measured, scale_of(table, measured)) == table | {("slow", "0"): 10, ("slow", "new"): 6}
    with pytest.raises(TableError, match="too few tests"):
        scale_of(table, {("slow", "0"): 0.1})


def test_damaged_table_names_its_line(workspace):
    (path := Path(workspace.path, "times.tsv")).write_text("# comment\n\nslow\t1.5\ta[b c]\nslow\t2\tcut sh")
    assert read(path) == {("slow", "a[b c]"): 1.5}
    for line in ("<<<<<<< HEAD", "slow\t0,1\ta"):
        path.write_text(f"slow\t1\ta\n{line}\n")
        with pytest.raises(TableError, match="times.tsv:2: "):
            read(path)
