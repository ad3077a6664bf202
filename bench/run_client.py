"""The Python program of run.py, reads.py, failover.py and mount/costs.py. Client in latency_load.py starts and calls it.

    run_client.py DATABASE [EXTENSION CONFIG]

DATABASE is a SQLite file or URI, or a URI of PostgreSQL. With EXTENSION the program attaches to the node of CONFIG itself; without, it knows
nothing of replication. Each line of its input is a JSON list: a method of Program and its arguments. It answers with a line of JSON.
Statements run in autocommit mode, with a key as ?1. Moments are those of time.monotonic(), which all processes share.
"""
import collections
import importlib
import json
import os
import random
import sqlite3
import statistics
import sys
import threading
import time
from typing import Any

from workload.schema import FOREIGN_KEYS, KEYS

BUSY_TIMEOUT_S = 30
POLL_S = 0.00005  # a reader that spins would take a processor from the nodes


class Connection:
    def __init__(self, database: str) -> None:
        self.is_postgres = database.startswith("postgresql:")
        self.db: Any = (importlib.import_module("psycopg").connect(database, autocommit=True, prepare_threshold=0) if self.is_postgres else
                        sqlite3.connect(database, uri=True, isolation_level=None, timeout=BUSY_TIMEOUT_S, check_same_thread=False))
        self.cursor: Any = self.db.cursor()
        if not self.is_postgres:
            self.cursor.execute(FOREIGN_KEYS)

    def execute(self, statement: str, key: int) -> Any:
        if not self.is_postgres:
            return self.cursor.execute(statement, (key,)).fetchall()
        self.cursor.execute(statement.replace("?1", "%s"), (key,))
        return self.cursor.fetchall() if self.cursor.rownumber is not None else []


class Program:
    def __init__(self, database: str) -> None:
        self.database, self.connection = database, Connection(database)
        self.spare: list[Connection] = []  # of the threads
        self.threads: list[threading.Thread] = []
        self.stopping = threading.Event()
        self.requests: list[tuple[float, float]] = []  # the beginning and end of each success of the threads
        self.errors: collections.Counter[str] = collections.Counter()

    def pid(self) -> int:
        return os.getpid()

    def file(self) -> str:
        return str(self.connection.db.execute("PRAGMA database_list").fetchone()[2])

    def execute(self, statement: str, key: int) -> tuple[Any, float, float]:
        """Returns the rows, and the moments of the call and of its return."""
        began = time.monotonic()
        return self.connection.execute(statement, key), began, time.monotonic()

    def watch(self, statement: str, key: int) -> float:
        """Returns the moment at which the statement first has a row."""
        while not self.connection.execute(statement, key):
            time.sleep(POLL_S)  # tidy: allow(sleep) the resolution of the measurement
        return time.monotonic()

    def script(self, text: str) -> bool:
        """False: it was locked."""
        try:
            self.connection.db.executescript(text)
        except sqlite3.OperationalError as error:
            if error.sqlite_errorcode & 0xFF != sqlite3.SQLITE_BUSY:
                raise
            self.connection.db.rollback()
            return False
        return True

    def times_ms(self, statement: str, count: int, seconds: float) -> list[float]:
        """Each time is that of `count` statements with random keys."""
        times: list[float] = []
        end = time.monotonic() + seconds
        while not times or time.monotonic() < end:
            keys = [random.randint(1, KEYS) for _ in range(count)]
            began = time.perf_counter()
            for key in keys:
                self.connection.execute(statement, key)
            times.append((time.perf_counter() - began) * 1000)
        return times

    def median_us(self, statement: str, seconds: float) -> float:
        return statistics.median(self.times_ms(statement, 1, seconds)) * 1000

    def run_often(self, statement: str, count: int) -> None:
        for _ in range(count):
            self.connection.execute(statement, random.randint(1, KEYS))

    def open_often(self, statement: str, count: int) -> None:
        """Runs the statement on a new connection each time."""
        for _ in range(count):
            connection = Connection(self.database)
            connection.execute(statement, random.randint(1, KEYS))
            connection.db.close()

    def pragma(self, text: str) -> Any:
        return self.connection.db.execute(f"PRAGMA {text}").fetchone()[0]

    def start(self, statement: str, threads: int, per_second: float) -> float:
        """Repeats the statement until stop(), at this total rate if it can. Returns the moment of the start."""
        self.spare += [Connection(self.database) for _ in range(threads - len(self.spare))]
        self.stopping, self.requests, self.errors = threading.Event(), [], collections.Counter()
        began = time.monotonic()
        self.threads = [threading.Thread(target=self.repeat, args=(self.spare[at], statement, began + at / per_second, threads / per_second),
                                         daemon=True) for at in range(threads)]
        for thread in self.threads:
            thread.start()
        return began

    def repeat(self, connection: Connection, statement: str, due: float, interval_s: float) -> None:
        while not self.stopping.wait(max(0, due - time.monotonic())):
            began, due = time.monotonic(), due + interval_s
            try:
                connection.execute(statement, random.randint(1, KEYS))
            except Exception as error:  # of either driver; the caller reports it
                self.errors[str(error)] += 1
            else:
                self.requests.append((began, time.monotonic()))

    def has_succeeded_since(self, moment: float) -> bool:
        return bool(self.requests) and self.requests[-1][0] > moment

    def stop(self) -> tuple[list[float], dict[str, int]]:
        """Returns the moment of each success, and the errors by message."""
        self.stopping.set()
        for thread in self.threads:
            thread.join()
        return sorted(end for _, end in self.requests), self.errors


def main() -> None:
    if sys.argv[2:]:
        boot = sqlite3.connect(":memory:")
        boot.enable_load_extension(True)
        boot.load_extension(sys.argv[2])
        boot.execute("SELECT hql_start(?)", (sys.argv[3],))
    program = Program(sys.argv[1])
    for line in sys.stdin:
        method, *arguments = json.loads(line)
        print(json.dumps(getattr(program, method)(*arguments)), flush=True)


if __name__ == "__main__":
    main()
