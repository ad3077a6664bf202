"""Processes that are attached to one node."""
from harness import read_plain


def check(path, workers):
    rows = read_plain(path, "SELECT id FROM t")
    acknowledged = {line for worker in workers for line in worker.done if not line.startswith("unknown")}
    assert len(rows) == len(set(rows)), "a transaction was applied twice"
    assert not acknowledged - set(rows), sorted(acknowledged - set(rows))[:5]
    # Each transaction saw exactly those that were committed before it.
    assert read_plain(path, "SELECT count(*) FROM (SELECT n, row_number() OVER (ORDER BY rowid) - 1 AS place FROM t) WHERE n <> place") == ["0"]
    assert read_plain(path, "PRAGMA integrity_check") == ["ok"]
    return len(acknowledged)
