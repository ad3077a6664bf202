"""Connections of a plain SQLite to a node's files (`mode=ro`, no extension) that stay open while the node dies and resumes a snapshot.

Their database has two accounts whose sum is always 0. One is small, and stays in the reader's page cache. The other never fits there.
So a reader that misses commits, but not checkpoints, sees half a transaction.
"""
import sqlite3
import threading

from harness import PATIENCE, wait_until

DATABASE = "plain.db"
SCHEMA = (
    "CREATE TABLE small AS SELECT 0 AS euro",
    "CREATE TABLE large AS WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 60) SELECT 0 AS euro, zeroblob(3000) FROM n",
    "CREATE TRIGGER pay AFTER UPDATE ON small BEGIN UPDATE large SET euro = -new.euro; END",
)
CHECKED = "check of a plain reader"
PAUSE_S = 0.02


class PlainReader(threading.Thread):
    """Reads until stop(). `check(connection)` runs in one transaction. It asserts the invariant, and returns what it saw."""

    def __init__(self, path, check, report):
        super().__init__(daemon=True)
        self.path, self.check, self.report = path, check, report
        self.seen, self.stopping = None, threading.Event()
        self.start()
        wait_until(lambda: self.seen is not None or not self.is_alive(), f"the first read of {path}")

    def run(self):
        connection = sqlite3.connect(f"file:{self.path}?mode=ro", uri=True, isolation_level=None, timeout=PATIENCE)
        try:
            connection.execute("PRAGMA cache_size = 20")
            while not self.stopping.wait(PAUSE_S):
                connection.execute("BEGIN")
                self.seen = self.check(connection)
                connection.execute("COMMIT")
                self.report.counts[CHECKED] += 1
        except (AssertionError, sqlite3.Error) as error:
            self.report.violation("a plain reader saw no whole state", f"{self.path}: {error}")
        finally:
            connection.close()

    def await_value(self, value):
        try:
            wait_until(lambda: self.seen == value or not self.is_alive(), "a plain reader")
        except AssertionError:
            self.report.violation("a plain reader stayed behind", f"{self.path}: it sees {self.seen}, not {value}")

    def stop(self):
        self.stopping.set()
        self.join()


def check_accounts(connection):
    """The last query keeps the small table in the cache."""
    (small,), large, _ = (connection.execute(f"SELECT DISTINCT euro FROM {table}").fetchall() for table in ("small", "large", "small"))
    assert large == [(-small[0],)], f"the accounts have {small[0]} and {large}"
    return small[0]


def check_structure(connection):
    """For the databases of the workloads."""
    found = connection.execute("PRAGMA quick_check").fetchall()
    assert found == [("ok",)], found
    return True
