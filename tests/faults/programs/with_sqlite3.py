"""Python's sqlite3 in one of its transaction modes.

    with_sqlite3.py implicit    the default: the module sends BEGIN before a write
    with_sqlite3.py manual      isolation_level=None: the program sends BEGIN
    with_sqlite3.py pep249      autocommit=False, from Python 3.12: a transaction is always open
"""
import os
import sqlite3
import sys
import time

from serving import DATABASE, INSERT, NEWEST, is_busy, serve, work

MODE = sys.argv[1]
OPTIONS = {"implicit": {}, "manual": {"isolation_level": None}, "pep249": {"autocommit": False}}
db = sqlite3.connect(DATABASE, uri=True, **OPTIONS[MODE])
reader = sqlite3.connect(DATABASE, uri=True)


def add(request, part, counted=None):
    return db.execute(INSERT, (request["token"], part, counted)).lastrowid


def add_two(request):
    ids = [add(request, 1), add(request, 2)]
    work(request)
    return {"ids": ids}


def begin():
    if MODE == "manual":
        db.execute("BEGIN")


def roll_back():
    """With pipeline=full a busy ROLLBACK has ended the transaction. With autocommit=False the module then begins no new one."""
    try:
        db.rollback()
    except sqlite3.OperationalError as error:
        if MODE == "pep249" and error.sqlite_errorcode & 0xFF == sqlite3.SQLITE_BUSY:
            db.execute("BEGIN")
        raise


def repeat_while_busy(commit):
    while True:
        try:
            return commit()
        except sqlite3.OperationalError as error:
            if not is_busy(error):
                raise
        time.sleep(0.05)  # tidy: allow(sleep) the application's pause before a retry


def insert(request):
    row_id = add(request, 1)
    db.commit()
    return {"ids": [row_id]}


def returning(request):
    cursor = db.execute(INSERT + " RETURNING id", (request["token"], 1, None))
    work(request)
    (row_id,) = cursor.fetchone()
    db.commit()
    return {"ids": [row_id]}


def transaction(request):
    with db:
        begin()
        return add_two(request)


def commit_again(request):
    begin()
    result = add_two(request)
    repeat_while_busy(db.commit)
    return result


def savepoints(request):
    with db:
        db.execute("SAVEPOINT outer")
        first = add(request, 1)
        db.execute("SAVEPOINT inner")
        add(request, 0)
        work(request)
        db.execute("ROLLBACK TO inner")
        second = add(request, 2)
        db.execute("RELEASE outer")
    return {"ids": [first, second]}


def release_again(request):
    db.execute("SAVEPOINT outer")
    result = add_two(request)
    repeat_while_busy(lambda: db.execute("RELEASE outer"))
    return result


def increment(request):
    with db:
        db.execute("UPDATE counter SET n = n" if MODE == "pep249" else "BEGIN IMMEDIATE")  # either takes the write lock
        counted = reader.execute("SELECT n FROM counter").fetchone()[0] + 1
        work(request)
        db.execute("UPDATE counter SET n = ?", (counted,))
        return {"ids": [add(request, 1, counted)], "counted": counted}


def read(_):
    return {"rows": reader.execute(NEWEST).fetchall()}


def read_and_roll_back(_):
    if MODE != "pep249":
        db.execute("BEGIN IMMEDIATE")
    rows = db.execute(NEWEST).fetchall()
    roll_back()
    return {"rows": rows}


def clean_up(error):
    """After an I/O error SQLite has rolled back by itself. With autocommit=False the module does not notice, and begins no new transaction.
    The same holds after the busy ROLLBACK of a `with` block."""
    if MODE == "pep249" and not db.in_transaction and (not is_busy(error) or os.environ["PIPELINE"] == "full"):
        db.execute("BEGIN")
    else:
        roll_back()


serve([insert, returning, transaction, commit_again, savepoints, increment, read, read_and_roll_back, *([] if MODE == "pep249" else [release_again])],
      clean_up=clean_up)
