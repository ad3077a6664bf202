"""A program for test_lost_files.py. It deletes a file of its database just before one of SQLite's system calls, each call in turn.

Arguments: the extension, the configuration of a running node, and the file or directory to delete. Prints the number of deletions."""
import contextlib
import ctypes
import itertools
import os
import sqlite3
import sys
import tempfile

Call = ctypes.CFUNCTYPE(ctypes.c_int, ctypes.c_char_p, ctypes.c_void_p, ctypes.c_void_p, use_errno=True)
URI = "file:hiqlite.db?vfs=hiqlite"
extension, config, victim = sys.argv[1:]
calls_left = 0


class Vfs(ctypes.Structure):
    _fields_ = (("numbers", ctypes.c_int * 3), ("pointers", ctypes.c_void_p * 16),
                ("set_call", ctypes.CFUNCTYPE(ctypes.c_int, ctypes.c_void_p, ctypes.c_char_p, Call)),
                ("get_call", ctypes.CFUNCTYPE(ctypes.c_void_p, ctypes.c_void_p, ctypes.c_char_p)))


def delete():
    os.rename(victim, os.path.join(tempfile.mkdtemp(dir="."), "gone"))


def intercept(name):
    find = ctypes.CDLL("libsqlite3.so.0").sqlite3_vfs_find
    find.restype = ctypes.POINTER(Vfs)
    vfs = find(b"unix")
    real = Call(vfs.contents.get_call(vfs, name))

    @Call
    def call(path, *more):
        global calls_left
        if b"hiqlite.db" in path:
            calls_left -= 1
            if calls_left == 0:
                delete()
        return real(path, *more)

    assert vfs.contents.set_call(vfs, name, call) == 0
    return call


def add(db):
    db.execute("UPDATE t SET v = v + 1")
    db.execute("PRAGMA wal_checkpoint").fetchall()  # waits for the repair


def connect():
    return contextlib.closing(sqlite3.connect(URI, uri=True, isolation_level=None, timeout=120))


first = sqlite3.connect(":memory:")
first.enable_load_extension(True)
first.load_extension(extension)
first.execute("SELECT hql_start(?)", (config,)).fetchall()
calls = [intercept(name) for name in (b"open", b"stat", b"access")]
for count in itertools.count(1):
    calls_left = count
    with connect() as db:
        assert db.execute("SELECT v FROM t").fetchall() == [(count - 1,)]
        was_deleted, calls_left = calls_left <= 0, 0
        if was_deleted:
            add(db)
            continue
        delete()  # a child opens the files of an inherited connection again
        if os.fork() == 0:
            add(db)
            os._exit(0)
        assert os.wait()[1] == 0
        break
print(count, flush=True)
