"""The application of run/test_failover.py: one thread and one connection for each idiom of writing. It retries nothing.

usage: failover_load.py NAME [EXTENSION CONFIG]     without EXTENSION it runs under `hiqlite run`

It answers each line of its input with the number of successful requests for each idiom, the errors, and the longest time that a request took.
"stop" ends the threads first.
"""
import json
import os
import sqlite3
import sys
import threading
import time

COMMAND = ["/usr/bin/python3", "-B", os.path.abspath(__file__)]
BUSY_TIMEOUT_S = float(os.environ.get("BUSY_TIMEOUT_S", 5))
THINK_S, PAUSE_S = 0.025, 0.01
stopping = threading.Event()


def autocommit(db, who):
    db.execute("INSERT INTO t(who) VALUES (?)", (who,))


def returning(db, who):
    """As .get() of node:sqlite: the first row, and then a reset."""
    cursor = db.execute("INSERT INTO t(who) VALUES (?), ('second row') RETURNING id", (who,))
    assert cursor.fetchone()[0] > 0
    cursor.close()


def read_then_write(db, who, begin):
    db.execute(begin)
    [(count,)] = db.execute("SELECT n FROM counter")
    stopping.wait(THINK_S)
    db.execute("UPDATE counter SET n = ?", (count + 1,))
    autocommit(db, who)
    stopping.wait(THINK_S)
    db.execute("COMMIT")


def immediate(db, who):
    read_then_write(db, who, "BEGIN IMMEDIATE")


def deferred(db, who):
    """In a database of its own: beside another writer, plain SQLite would fail too."""
    read_then_write(db, who, "BEGIN")


def forwarded(db, who):
    db.execute("SELECT hql_execute('INSERT INTO t(who) VALUES (?)', ?)", (who,)).fetchall()


def write(name, loads, idiom, report):
    path = f"{name}.db" if idiom is deferred else "app.db"
    db = sqlite3.connect(f"file:{path}?vfs=hiqlite" if loads else path, BUSY_TIMEOUT_S, isolation_level=None, uri=True)
    who = f"{name} {idiom.__name__}"
    while not stopping.wait(PAUSE_S):
        began = time.monotonic()
        try:
            idiom(db, who)
            report["done"][who] += 1
            report["slowest"] = max(report["slowest"], time.monotonic() - began)
        except sqlite3.Error as error:
            cause = db.execute("SELECT hql_last_error()").fetchone()[0] if loads else ""
            when = f"at {time.strftime('%T')}, after {time.monotonic() - began:.2f} s"
            report["errors"].append(f"{who} {when}: {error} ({error.sqlite_errorcode}) {cause}")
            db.rollback()


def main(name, extension=None, config=None):
    if extension:
        node = sqlite3.connect(":memory:")
        node.enable_load_extension(True)
        node.load_extension(extension)
        node.execute("SELECT hql_start(?)", (config,))
    print("started", flush=True)
    input()
    idioms = [autocommit, returning, immediate, deferred, *([forwarded] if extension else [])]
    report = {"done": {f"{name} {idiom.__name__}": 0 for idiom in idioms}, "errors": [], "slowest": 0}
    threads = [threading.Thread(target=write, args=(name, bool(extension), idiom, report), daemon=True) for idiom in idioms]
    for thread in threads:
        thread.start()
    for line in sys.stdin:
        if line == "stop\n":
            stopping.set()
            for thread in threads:
                thread.join()
        print(json.dumps(report), flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
