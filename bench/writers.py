#!/usr/bin/python3 -B
"""Threads that write side by side: plain SQLite (WAL, synchronous=FULL) and an embedded node, in turn, in one run.

usage: bench/writers.py [BUILD_DIR] [--threads N] [--seconds S] [--rounds N] [--only NAME]      BUILD_DIR: default build/release

  insert      each thread inserts a row, again and again
  deferred    each inserts a row, then runs BEGIN; SELECT; UPDATE; COMMIT
  upgrade     each runs BEGIN; SELECT; UPDATE; COMMIT only

Printed: medians of the rounds; transactions that succeeded, that were locked ("database is locked"), and the longest that one took.
"""
import argparse
import os
import random
import sqlite3
import statistics
import subprocess
import sys
import tempfile
import threading
import time

from workload.schema import FOREIGN_KEYS, INSERT, KEYS, schema

REPO = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))


def open_replicated(build):
    boot = sqlite3.connect(":memory:", isolation_level=None)
    boot.enable_load_extension(True)
    boot.load_extension(os.path.join(build, "lib", "libhiqlite"))
    boot.execute("SELECT hql_start()").fetchall()
    return lambda: sqlite3.connect("file:app.db?vfs=hiqlite", uri=True, isolation_level=None, check_same_thread=False)


def open_plain():
    def connect():
        db = sqlite3.connect("app.db", isolation_level=None, check_same_thread=False)
        db.execute("PRAGMA journal_mode=WAL")
        db.execute("PRAGMA synchronous=FULL")
        return db
    return connect


def insert(db, thread):
    db.execute(INSERT, (random.randint(1, KEYS),))


def upgrade(db, thread):
    db.execute("BEGIN")
    (hits,) = db.execute("SELECT hits FROM session WHERE token = ?", (thread + 1,)).fetchone()
    db.execute("UPDATE session SET hits = ?, k = ? WHERE token = ?", (hits + 1, random.randint(1, KEYS), thread + 1))
    db.execute("COMMIT")


WORK = {"insert": [insert], "deferred": [insert, upgrade], "upgrade": [upgrade]}


def one_round(kind, build, work, threads, seconds):
    """Runs in a process and a folder of its own; prints done, locked and the longest call in ms."""
    connect = open_plain() if kind == "plain" else open_replicated(build)
    setup = connect()
    for statement in schema():
        setup.execute(statement)
    ready, results = threading.Barrier(threads), []

    def run(thread):
        db = connect()
        db.execute(FOREIGN_KEYS)
        done = locked = 0
        longest = 0.0
        ready.wait()
        now = time.monotonic()
        end = now + seconds
        while now < end:
            for step in WORK[work]:
                try:
                    step(db, thread)
                    done += step is WORK[work][-1]
                except sqlite3.OperationalError as error:
                    if "locked" not in str(error):
                        raise
                    locked += 1
                    if db.in_transaction:
                        db.execute("ROLLBACK")
                before, now = now, time.monotonic()
                longest = max(longest, now - before)
        results.append((done, locked, longest * 1000))

    workers = [threading.Thread(target=run, args=(thread,)) for thread in range(threads)]
    for worker in workers:
        worker.start()
    for worker in workers:
        worker.join()
    assert len(results) == threads, "a thread failed"
    print(sum(r[0] for r in results), sum(r[1] for r in results), max(r[2] for r in results))


def main():
    parser = argparse.ArgumentParser(usage=__doc__, add_help=False)
    parser.add_argument("build", nargs="?", default=os.path.join(REPO, "build", "release"))
    parser.add_argument("--threads", type=int, default=4)
    parser.add_argument("--seconds", type=float, default=4)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--only", default="", choices=["", *WORK])
    parser.add_argument("--round", default="")
    options = parser.parse_args()
    build = os.path.abspath(options.build)
    if options.round:
        one_round(options.round, build, options.only, options.threads, options.seconds)
        return
    for work in [options.only] if options.only else WORK:
        rows = {"plain": [], "hiqlite": []}
        for _ in range(options.rounds):
            for kind, row in rows.items():
                with tempfile.TemporaryDirectory(dir=os.environ.get("TMPDIR", "/var/tmp")) as folder:  # a disk, where /tmp may be memory
                    words = [sys.executable, os.path.abspath(__file__), build, "--round", kind, "--only", work, "--threads", str(options.threads),
                             "--seconds", str(options.seconds)]
                    done = subprocess.run(words, cwd=folder, check=True, capture_output=True, text=True).stdout.split()
                    row.append([float(value) for value in done])
        for kind, row in rows.items():
            done, locked, longest = (statistics.median(column) for column in zip(*row))
            print(f"{work:9} {options.threads} threads  {kind:8} done {done:7.0f}  locked {locked:7.0f}  longest {longest:7.1f} ms", flush=True)


if __name__ == "__main__":
    main()
