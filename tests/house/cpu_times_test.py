"""The table of CPU times selects the gate's tests, and keeps its scale."""
from cpu_times import beyond_budget, updated


def test_cheapest_tests_fill_the_budget_of_their_kind():
    times = {("slow", "a"): 4, ("slow", "b"): 1, ("slow", "c"): 2, ("memory", "a"): 3, ("memory", "b"): 9, ("short", "d"): 99}
    assert beyond_budget(times, {"slow": 3, "memory": 11}) == {("slow", "a"), ("memory", "b")}


def test_faster_machine_changes_only_the_tests_that_have_changed():
    table = {("slow", "a"): 2, ("slow", "b"): 4, ("slow", "c"): 6, ("slow", "grown"): 2}
    measured = {("slow", "a"): 1, ("slow", "b"): 2, ("slow", "c"): 2.9, ("slow", "grown"): 5, ("slow", "new"): 3}
    assert updated(table, measured) == table | {("slow", "grown"): 10, ("slow", "new"): 6}
