"""A lock of the cluster. Each has its own connection: a wait blocks nobody else, and closing the connection frees the lock."""
from __future__ import annotations

import contextlib
import math
import sqlite3
import sys
import time
from collections.abc import Iterator

from . import errors
from ._connection import Connection

_WAIT_S_MAX = 1.0  # Python handles Ctrl-C only between two calls


def _milliseconds(seconds: float | None) -> int | None:
    return None if seconds is None else math.ceil(seconds * 1000)


class Lock:
    """What `with hiqlite.lock(key)` gives. `token` is the fencing token, which grows with each grant."""

    def __init__(self, connection: Connection, key: str, token: int) -> None:
        self._connection = connection
        self.key = key
        self.token = token

    def fence(self, db: sqlite3.Connection) -> None:
        """Makes the open transaction of `db` commit only while this lock is held; else its COMMIT raises errors.Fenced."""
        db.execute("SELECT hql_fence(?, ?)", (self.key, self.token)).fetchall()

    def renew(self, ttl: float | None = None) -> None:
        """Restarts the time to live, or sets a new one in seconds. Raises errors.LockLost."""
        self._connection.execute("SELECT hql_lock_renew(?, ?, ?)", (self.key, self.token, _milliseconds(ttl))).fetchall()

    def is_held(self) -> bool:
        """Asks a quorum."""
        return bool(self._connection.execute("SELECT hql_lock_check(?, ?)", (self.key, self.token)).fetchone()[0])

    def _release(self) -> errors.Error | None:
        """Every failure is LockLost. A code such as HQL_NO_QUORUM would tell the caller that the work of its block was not applied."""
        try:
            if self._connection.execute("SELECT hql_unlock(?, ?)", (self.key, self.token)).fetchone()[0]:
                return None
            what = "was lost before its release"
        except sqlite3.Error as error:
            what = f"may have been lost: its release failed ({error})"
        return errors._make(errors.LockLost, f'lock "{self.key}" with token {self.token} {what}')


def _acquire(connection: Connection, key: str, ttl: float | None, timeout: float | None) -> Lock:
    if timeout is not None and not timeout >= 0:
        raise ValueError(f"hiqlite: timeout={timeout}: expected seconds from 0, or None to wait without a limit")
    deadline = time.monotonic() + (math.inf if timeout is None else timeout)
    while True:
        wait = min(max(deadline - time.monotonic(), 0), _WAIT_S_MAX)
        token, = connection.execute("SELECT hql_lock(?, ?, ?)", (key, _milliseconds(ttl), _milliseconds(wait))).fetchone()
        if token is not None:
            return Lock(connection, key, token)
        if time.monotonic() >= deadline:
            raise errors._make(errors.Timeout, f'others held lock "{key}" for all of {timeout} s')


def hold(key: str, ttl: float | None, timeout: float | None) -> Iterator[Lock]:
    """The body of hiqlite.lock()."""
    with contextlib.closing(Connection(":memory:", check_same_thread=False)) as connection:
        lock = _acquire(connection, key, ttl, timeout)
        try:
            yield lock
        except BaseException as error:
            lost = lock._release()
            if lost is not None and sys.version_info >= (3, 11):
                error.add_note(str(lost))
            raise
        lost = lock._release()
        if lost is not None:
            raise lost
