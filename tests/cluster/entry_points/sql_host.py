"""A program that runs SQL for a test. Each connection to its socket is a thread with a SQLite connection, so that calls can wait side by side.

Usage: sql_host.py SOCKET [EXTENSION]. A client sends a URI, then lists of statements; it gets [value, error, code]. Each is a line of JSON.
"""
import contextlib
import json
import socket
import sqlite3
import sys
import threading


def run(db, statements):
    rows = []
    for sql in statements:
        rows = db.execute(sql).fetchall()
    return rows[0][0] if rows else None


def explained(db, error):
    """Plain SQL fails with SQLite's own words, and hql_last_error() has ours."""
    if db and "HQL_" not in str(error) and error.sqlite_errorcode >> 8 >= 64:
        with contextlib.suppress(sqlite3.Error):  # a read-only connection may not ask
            return f"{error}: {run(db, ['SELECT hql_last_error()'])}"
    return str(error)


def serve(client):
    with client, client.makefile() as lines:
        uri, db = json.loads(lines.readline()), None
        for line in lines:
            try:
                db = db or sqlite3.connect(uri, uri=True, isolation_level=None, timeout=120)
                answer = [run(db, json.loads(line)), "", 0]
            except sqlite3.Error as error:
                answer = [None, explained(db, error), error.sqlite_errorcode & 0xff]
                if db:
                    db.rollback()
            client.sendall(json.dumps(answer).encode() + b"\n")
        if db:
            db.close()


def main(path, extension=None):
    first = sqlite3.connect(":memory:")
    if extension:
        first.enable_load_extension(True)
        first.load_extension(extension)
    listener = socket.create_server(path, family=socket.AF_UNIX, backlog=128)
    print("ready", flush=True)
    while True:
        threading.Thread(target=serve, args=(listener.accept()[0],), daemon=True).start()


if __name__ == "__main__":
    main(*sys.argv[1:])
