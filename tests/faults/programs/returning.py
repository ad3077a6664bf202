"""Python's sqlite3 with RETURNING, and without any retry. The protocol is in ../brief_client.py."""
import json
import os
import sqlite3
import sys
import time

INSERT = "INSERT INTO entries (token) VALUES (work(?, ?)) RETURNING id"


def say(**message):
    print(json.dumps(message), flush=True)


def work(token, ms):
    say(token=token, open=True)
    time.sleep(ms / 1000)  # tidy: allow(sleep) work under the write lock
    return token


def autocommit(token, ms):
    return db.execute(INSERT, (token, ms)).fetchone()


def transaction(token, ms):
    db.execute("BEGIN IMMEDIATE")
    ids = autocommit(token, ms) + autocommit(token, 0)
    db.execute("COMMIT")
    return ids


def read(*_):
    return db.execute("SELECT coalesce(max(id), 0) FROM entries").fetchone()


def last_error():
    """The mount has no hql_* functions."""
    try:
        return db.execute("SELECT hql_last_error()").fetchone()[0]
    except sqlite3.Error as error:
        return error


db = sqlite3.connect(sys.argv[1], timeout=10, isolation_level=None)
db.create_function("work", 2, work)
say(started=os.getpid())
for line in sys.stdin:
    idiom, token, ms = json.loads(line)
    try:
        say(token=token, ids={"autocommit": autocommit, "transaction": transaction, "read": read}[idiom](token, ms))
    except sqlite3.Error as error:
        reason = last_error()
        db.rollback()
        say(token=token, error=f"{error} ({error.sqlite_errorcode}); {reason}", busy=error.sqlite_errorcode & 0xFF == sqlite3.SQLITE_BUSY)
