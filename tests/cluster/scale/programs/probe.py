"""usage: probe.py SETTINGS PROBE ... A site that repeats each probe in a thread until SIGTERM, and never retries.

It appends a line of JSON for each request to a record (../probes.py). Only `lock` and the HTTP probes know of libhiqlite.
"""
import contextlib
import http.client
import json
import os
import random
import signal
import sqlite3
import sys
import threading
import time
import types

settings = types.SimpleNamespace(**json.loads(sys.argv[1]))
record = os.open(settings.record, os.O_WRONLY | os.O_APPEND)
stopping, local = threading.Event(), threading.local()
INSERT = "INSERT INTO visit(token) VALUES (?)"
NEWEST = "SELECT max(id) FROM visit"


def execute(path, sql, *values):
    """A thread keeps its connection until it needs another file."""
    if getattr(local, "path", None) != path:
        local.db = sqlite3.connect(path, isolation_level=None, timeout=settings.busy_s)
        local.path = path
    return local.db.execute(sql, values).fetchall()


def request(path, *statement):
    with contextlib.closing(http.client.HTTPConnection(settings.api, timeout=300)) as client:
        client.request("POST" if statement else "GET", path, json.dumps([statement]) if statement else None)
        answer = client.getresponse()
        text = answer.read().decode()
    assert answer.status == 200 and '"error"' not in text, f"{answer.status} {text}"


def read_data(path, _):
    rows = execute(path, "SELECT revision, email, body FROM document JOIN account ON account.id = account WHERE document.id IN (1, ?, ?)",
                   random.randrange(2, settings.rows), settings.rows)
    revisions = [row[0] for row in rows]
    assert revisions in ([1] * 3, [2] * 3), f"three documents have the revisions {revisions}"


def lock(path, _):
    key = f"probe {settings.node}"
    [(token,)] = execute(path, "SELECT hql_lock(?)", key)
    assert token is not None, "a free lock was not granted"
    assert execute(path, "SELECT hql_unlock(?, ?)", key, token) == [(1,)], "the lock was lost"


PROBES = {
    "read_data": read_data,
    "write_data": lambda path, token: execute(path, INSERT, token),
    "read_other": lambda path, _: execute(path, NEWEST),
    "write_other": lambda path, token: execute(path, INSERT, token),
    "read_http": lambda path, _: request(f"/db/{path}/query", NEWEST),
    "write_http": lambda path, token: request(f"/db/{path}/execute", INSERT, token),
    "lock": lock,
    "write_singleton": lambda path, token: execute(path, INSERT, token),
    "ready": lambda *_: request("/ready"),
}


def repeat(probe):
    while not stopping.is_set():
        path = settings.path.format(random.randrange(settings.count)) if probe.endswith("_data") else "other.db"
        token, error, began = os.urandom(8).hex(), "", time.time()
        try:
            PROBES[probe](path, token)
        except Exception as failure:
            error = f"{getattr(failure, 'sqlite_errorname', type(failure).__name__)}: {failure}"
        os.write(record, json.dumps([probe, settings.node, os.getpid(), path, token, began, time.time(), error]).encode() + b"\n")
        stopping.wait(settings.pause_s * random.uniform(0.5, 1.5))


signal.signal(signal.SIGTERM, lambda *_: stopping.set())
threads = [threading.Thread(target=repeat, args=(probe,)) for probe in sys.argv[2:]]
for thread in threads:
    thread.start()
for thread in threads:
    while thread.is_alive():
        thread.join(1)  # only this thread runs the handler, also if another one gets the signal
