"""The connection and the cursor of sqlite3, raising the exceptions of hiqlite.errors."""
from __future__ import annotations

import functools
import sqlite3
from collections.abc import Callable
from typing import TYPE_CHECKING, Any

from .errors import error_of


def _with_typed_errors(method: Callable[..., Any]) -> Callable[..., Any]:
    @functools.wraps(method)
    def call(*arguments: Any, **options: Any) -> Any:
        try:
            return method(*arguments, **options)
        except sqlite3.Error as error:
            typed = error_of(error)
            if typed is None or typed is error:
                raise
            raise typed from None
    return call


class Cursor(sqlite3.Cursor):
    """A sqlite3.Cursor with typed errors."""


class Connection(sqlite3.Connection):
    """A sqlite3.Connection with typed errors. Derive from it for `factory=`."""

    if not TYPE_CHECKING:  # the signatures are those of sqlite3
        def cursor(self, factory=Cursor):
            return super().cursor(factory)

        # From Python 3.11 these three do not call cursor().
        def execute(self, sql, parameters=(), /):
            return Connection.cursor(self).execute(sql, parameters)

        def executemany(self, sql, parameters, /):
            return Connection.cursor(self).executemany(sql, parameters)

        def executescript(self, script, /):
            return Connection.cursor(self).executescript(script)


# A fetch can fail too: it commits an INSERT ... RETURNING.
for _name in ("execute", "executemany", "executescript", "fetchone", "fetchmany", "fetchall", "__next__"):
    setattr(Cursor, _name, _with_typed_errors(getattr(sqlite3.Cursor, _name)))
for _name in ("__init__", "__exit__", "commit", "rollback", "backup"):
    setattr(Connection, _name, _with_typed_errors(getattr(sqlite3.Connection, _name)))
