"""A plain SQLite file in WAL mode, which syncs each commit. In latency.py it takes part in the scan and in the deferred transactions."""
import contextlib
import functools
import sqlite3
from pathlib import Path

from latency_large import SCAN_TABLE
from latency_load import Measure, Result, generate, sql_load
from latency_rows import Row

from workload.schema import schema


def execute(file: Path, *statements: str) -> None:
    with contextlib.closing(sqlite3.connect(file, isolation_level=None)) as db:  # closing it checkpoints
        for statement in statements:
            db.execute(statement)


def plain_file(folder: Path) -> Path:
    path = folder / "plain.db"
    execute(path, "PRAGMA journal_mode = WAL", *schema())
    return path


class Plain:
    name = "SQLite"

    def __init__(self, folder: Path) -> None:
        self.file = plain_file(folder)

    @staticmethod
    def serves(row: Row) -> bool:
        return row.figure in ("scan", "locked")

    def prepare(self, stack: contextlib.ExitStack, row: Row, mode: str) -> Measure | None:
        if row.figure == "scan":
            execute(self.file, *SCAN_TABLE)
        return functools.partial(self.measure, row) if self.serves(row) else None

    def measure(self, row: Row, seconds: int) -> Result:
        return generate([sql_load(row, row.clients, seconds, self.file)],
                        beside=sql_load(row.beside, row.beside.clients, seconds, self.file) if row.beside else ())

    def counts(self, row: Row) -> list[int]:
        with contextlib.closing(sqlite3.connect(self.file)) as db:
            return [db.execute(query).fetchone()[0] for query in row.counters]
