"""The connection and the cursor of sqlite3, raising the exceptions of hiqlite.errors."""
from __future__ import annotations

import functools
import itertools
import re
import sqlite3
from collections.abc import Callable, Iterator
from typing import TYPE_CHECKING, Any

from .errors import error_of

_RETURNING = re.compile(r"\b(?:INSERT|REPLACE|UPDATE|DELETE)\b.*\bRETURNING\b", re.IGNORECASE | re.DOTALL)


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
    """A sqlite3.Cursor with typed errors.

    Outside a transaction, a write with RETURNING commits after its last row. sqlite3 would ignore a failure when it drops a cursor before that.
    So execute() fetches all rows of such a write.
    """

    _returned: Iterator[Any] | None = None

    if not TYPE_CHECKING:  # the signatures are those of sqlite3
        def execute(self, sql, parameters=(), /):
            self._returned = None
            super().execute(sql, parameters)
            if self.description and not self.connection.in_transaction and "returning" in sql.lower() and _RETURNING.search(sql):
                self._returned = iter(super().fetchall())
            return self

        def executemany(self, sql, parameters, /):
            self._returned = None
            return super().executemany(sql, parameters)

        def executescript(self, script, /):
            self._returned = None
            return super().executescript(script)

        def close(self):
            self._returned = None
            super().close()

        def fetchone(self):
            return super().fetchone() if self._returned is None else next(self._returned, None)

        def fetchmany(self, size=None):
            size = self.arraysize if size is None else size
            return super().fetchmany(size) if self._returned is None else list(itertools.islice(self._returned, size))

        def fetchall(self):
            return super().fetchall() if self._returned is None else list(self._returned)

        def __next__(self):
            return super().__next__() if self._returned is None else next(self._returned)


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


for _name in ("execute", "executemany", "executescript", "fetchone", "fetchmany", "fetchall", "__next__"):
    setattr(Cursor, _name, _with_typed_errors(getattr(Cursor, _name)))
for _name in ("__init__", "__exit__", "commit", "rollback", "backup"):
    setattr(Connection, _name, _with_typed_errors(getattr(sqlite3.Connection, _name)))
