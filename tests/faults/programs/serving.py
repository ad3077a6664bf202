"""What the two Python programs share: the start of the extension, and the loop over requests (the protocol is in ../driver_client.py)."""
import json
import os
import sqlite3
import sys
import time
from concurrent.futures import ThreadPoolExecutor

DATABASE = os.environ["DATABASE"]
INSERT = "INSERT INTO entries (token, part, counted) VALUES (?, ?, ?)"
NEWEST = "SELECT id, token, part FROM entries ORDER BY id DESC LIMIT 4"

if "EXTENSION" in os.environ:
    boot = sqlite3.connect(":memory:")
    boot.enable_load_extension(True)
    boot.load_extension(os.environ["EXTENSION"])
    boot.executescript(os.environ["START"])


def say(**message):
    os.write(sys.stdout.fileno(), json.dumps(message).encode() + b"\n")


def work(request):
    say(working=request["token"])
    time.sleep(request["work_ms"] / 1000)  # tidy: allow(sleep) the application's own work inside a transaction


def first_error(error):
    """When a rollback fails too, Python raises that error. The first one is its context. SQLAlchemy wraps the driver's error likewise.
    A constraint error counts only if the rollback has succeeded."""
    earlier = error.__context__ and first_error(error.__context__)
    unwrapped = getattr(error, "orig", error)
    own = unwrapped if hasattr(unwrapped, "sqlite_errorcode") else None
    return (own or earlier) if isinstance(earlier, sqlite3.IntegrityError) else (earlier or own)


def is_busy(error):
    return (first := first_error(error)) is not None and first.sqlite_errorcode & 0xFF == sqlite3.SQLITE_BUSY


def answer(idiom, request, clean_up):
    for attempts_left in reversed(range(request["attempts"])):
        try:
            return idiom(request)
        except Exception as error:
            if (first := first_error(error)) is None:
                raise
            try:
                clean_up(error)
            except sqlite3.Error as second:
                return {"error": str(second), "code": second.sqlite_errorcode, "in_rollback": True}
            if not (attempts_left and is_busy(error)):
                return {"error": str(first), "code": first.sqlite_errorcode}


def serve(idioms, *, threads=1, clean_up=lambda error: None):
    by_name = {idiom.__name__: idiom for idiom in idioms}

    def handle(request):
        try:
            say(token=request["token"], **answer(by_name[request["idiom"]], request, clean_up))
        except Exception as error:
            say(token=request["token"], error=repr(error), code=0)

    say(idioms=list(by_name), concurrency=threads)
    with ThreadPoolExecutor(threads) as pool:
        for request in map(json.loads, sys.stdin):
            if threads > 1:
                pool.submit(handle, request)
            else:
                handle(request)
