"""The program whose statements run.py times.

    run_client.py DATABASE [EXTENSION CONFIG]

With EXTENSION it attaches to the node of CONFIG itself. It prints the file that SQLite opened. Then it answers each line "SECONDS STATEMENT"
with the median microseconds of that statement, in autocommit mode and with a random key as ?1.
"""
import random
import sqlite3
import statistics
import sys
import time

from latency_rows import KEYS


def median_us(db: sqlite3.Connection, statement: str, seconds: float) -> float:
    times_ns: list[int] = []
    end = time.monotonic() + seconds
    while not times_ns or time.monotonic() < end:
        key = (random.randint(1, KEYS),)
        begin = time.perf_counter_ns()
        db.execute(statement, key).fetchall()
        times_ns.append(time.perf_counter_ns() - begin)
    return statistics.median(times_ns) / 1000


def main() -> None:
    if sys.argv[2:]:
        boot = sqlite3.connect(":memory:")
        boot.enable_load_extension(True)
        boot.load_extension(sys.argv[2])
        boot.execute("SELECT hql_start(?)", (sys.argv[3],))
    db = sqlite3.connect(sys.argv[1], uri=True, isolation_level=None, timeout=30)
    print(db.execute("PRAGMA database_list").fetchone()[2], flush=True)
    for line in sys.stdin:
        seconds, statement = line.split(maxsplit=1)
        print(median_us(db, statement, float(seconds)), flush=True)


if __name__ == "__main__":
    main()
