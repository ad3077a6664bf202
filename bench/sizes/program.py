"""The program that tables.py measures, with or without `hiqlite run`.

usage: program.py commits|tenants|waiting PATH COUNT NODES
NODES is a JSON list of process ids. It writes the milliseconds of CPU time for one of COUNT into the file `result`.
"""
import contextlib
import json
import os
import sqlite3
import sys
import time
from pathlib import Path

WATCH_S = 4


def connect(path: str) -> sqlite3.Connection:
    return sqlite3.connect(path, isolation_level=None, timeout=120)


def cpu(pids: list[int]) -> float:
    return sum(time.clock_gettime(~pid << 3 | 2) for pid in pids)  # the clocks as clock_getcpuclockid(3) makes them


def cpu_rate(pids: list[int]) -> float:
    time.sleep(1)  # tidy: allow(sleep) SQLite's busy handler reaches its longest pause
    before = cpu(pids)
    time.sleep(WATCH_S)  # tidy: allow(sleep) the interval of a rate
    return (cpu(pids) - before) / WATCH_S


def commits(path: str, count: int, pids: list[int]) -> float:
    db = connect(path)
    db.execute("INSERT INTO visit(token) VALUES ('first')")
    before = cpu(pids)
    for n in range(count):
        db.execute("INSERT INTO visit(token) VALUES (?)", (n,))
    return cpu(pids) - before


def tenants(path: str, count: int, pids: list[int]) -> float:
    def create(name: str) -> None:
        with contextlib.closing(connect(path.format(name))) as db:
            db.execute("CREATE TABLE t(v)")
    create("first")
    before = cpu(pids)
    for n in range(count):
        create(f"new{n}")
    return cpu(pids) - before


def waiting(path: str, count: int, pids: list[int]) -> float:
    """For each second, beyond what the same processes use when idle."""
    with contextlib.closing(connect(path)) as db:
        db.execute("PRAGMA journal_mode = wal")
    go, writers = os.pipe(), []
    for _ in range(count):
        ready = os.pipe()
        if not (pid := os.fork()):
            db = connect(path)
            db.execute("SELECT * FROM visit").fetchall()
            os.close(ready[1])
            os.read(go[0], 1)
            db.executescript("BEGIN IMMEDIATE; COMMIT")
            db.close()
            os._exit(0)
        writers.append(pid)
        os.close(ready[1])
        os.read(ready[0], 1)
        os.close(ready[0])
    db = connect(path)
    db.execute("BEGIN IMMEDIATE")
    idle = cpu_rate(pids + writers)
    os.write(go[1], bytes(count))
    used = cpu_rate(pids + writers) - idle
    db.execute("COMMIT")
    assert not any(os.waitpid(pid, 0)[1] for pid in writers), "a writer has failed"
    return used


def main(work: str, path: str, count: str, nodes: str) -> None:
    measure = {"commits": commits, "tenants": tenants, "waiting": waiting}[work]
    seconds = measure(path, int(count), [os.getpid(), os.getppid(), *json.loads(nodes)])
    Path("result").write_text(str(1000 * seconds / int(count)))


if __name__ == "__main__":
    main(*sys.argv[1:])
