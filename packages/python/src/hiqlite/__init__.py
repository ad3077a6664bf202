"""SQLite, replicated: every process is a node.

    db = hiqlite.connect("app.db")   # a sqlite3.Connection

The process becomes a node with the first connect(), or with start(config): the path of a TOML file, or a dict of its keys. All else is SQL:
`SELECT hql_status()`, `SELECT hql_cache_put('c', 'k', 'v')`, ...
"""
from __future__ import annotations

import contextlib
import ctypes
import json
import os
import sqlite3
import sys
import threading
from collections.abc import Iterator, Mapping
from typing import Any
from urllib.parse import quote

from . import errors
from ._connection import Connection, Cursor
from ._lock import Lock, hold
from .errors import Error, error_of, outcome

# A process has one OpenSSL. A Python that brings its own (conda) must load it before the extension takes the system's, which may be too old for it.
with contextlib.suppress(ImportError):
    import _ssl  # noqa: F401

__all__ = ["Connection", "Cursor", "Error", "Lock", "connect", "error_of", "errors", "extension", "lock", "outcome", "start", "start_once", "stop"]

_mutex = threading.Lock()
_boot: sqlite3.Connection | None = None  # the connection that has loaded the extension
_node: int | None = None


def extension() -> str:
    """The path of the SQLite extension, for other drivers."""
    return os.path.join(os.path.dirname(os.path.abspath(__file__)), "lib", "libhiqlite.so")


def _load_by_symbols() -> sqlite3.Connection:
    """For a Python whose sqlite3 cannot load extensions: SQLite itself is told to run the extension's entry for the next connection."""
    import _sqlite3
    entry = ctypes.CDLL(extension()).sqlite3_hiqlite_init
    # SQLite is a library that the module uses, or a part of the interpreter.
    for place in (getattr(_sqlite3, "__file__", None), None):
        library = ctypes.CDLL(place)
        if hasattr(library, "sqlite3_auto_extension") and library.sqlite3_auto_extension(entry) == 0:
            try:
                return sqlite3.connect(":memory:", check_same_thread=False, factory=Connection)
            finally:
                library.sqlite3_cancel_auto_extension(entry)  # the extension has registered its own by now
    raise ImportError("this Python can neither load SQLite extensions nor reach its SQLite; pip install pysqlite3-binary, and load "
                      "hiqlite.extension()")


def _check_system() -> None:
    """The package installs on every system, so that an application which depends on it does. Only a node needs Linux."""
    if not sys.platform.startswith("linux"):
        why = f"Linux only: no node starts on {sys.platform}. Open a plain SQLite file here, or use a Linux container"
    elif not os.path.exists(extension()):
        why = f"{extension()} is missing. If the package was built on another system, install it again here"
    else:
        return
    error = errors.Refused(f"hiqlite: HQL_REFUSED: {why}")
    error.detail = str(error)
    raise error


def _load() -> sqlite3.Connection:
    global _boot
    if _boot is None:
        _check_system()
        boot: sqlite3.Connection = sqlite3.connect(":memory:", check_same_thread=False, factory=Connection)
        if hasattr(boot, "enable_load_extension"):
            boot.enable_load_extension(True)
            boot.load_extension(extension())
            boot.enable_load_extension(False)
        else:
            boot.close()
            boot = _load_by_symbols()
        _boot = boot
    return _boot


def start(config: str | os.PathLike[str] | Mapping[str, Any] | None = None) -> int:
    """Makes this process a node, and returns its number. Without `config`: $HQL_CONFIG, ./hiqlite.toml, else a single node."""
    global _node
    with _mutex:
        text = json.dumps(dict(config), default=os.fspath) if isinstance(config, Mapping) else config
        given = () if text is None else (os.fspath(text),)
        node: int = _load().execute(f"SELECT hql_start({'?' * len(given)})", given).fetchone()[0]
        _node = node
        return node


def start_once() -> None:
    """start(), if nobody has called it."""
    if _node is None:
        start()


def connect(database: str, *, consistency: str | None = None, at: str | None = None, pipeline: str | None = None,
            **options: Any) -> sqlite3.Connection:
    """Opens a replicated database. `consistency`: the read consistency, "local", "bounded:500", "current" or "linearizable". `at`: a time, such as
    "2026-12-01T10:00:00Z": the database as it was then. `pipeline`: group commit, "safe", "full" or "off"; with "full", what a
    transaction reads counts only once its COMMIT has succeeded. `options`: those of sqlite3.connect()."""
    start_once()
    parameters = [("consistency", consistency), ("at", at), ("pipeline", pipeline)]
    extra = "".join(f"&{name}={quote(value, safe=':')}" for name, value in parameters if value is not None)
    options.setdefault("factory", Connection)
    connection: sqlite3.Connection = sqlite3.connect(f"file:{quote(database)}?vfs=hiqlite{extra}", uri=True, **options)
    return connection


@contextlib.contextmanager
def lock(key: str, *, ttl: float | None = None, timeout: float | None = None) -> Iterator[Lock]:
    """Holds a lock of the cluster for a `with` block. It ends by itself after `ttl` seconds. It is not reentrant.

    Raises errors.Timeout if others hold it for all of `timeout` seconds (None: no limit), and errors.LockLost at the end of the block if it was
    not held until then. An exception of the block takes precedence.
    """
    start_once()
    yield from hold(key, ttl, timeout)


def stop() -> None:
    """Ends the node cleanly. The end of the process does it as well."""
    global _node
    with _mutex:
        if _node is not None:
            _load().execute("SELECT hql_stop()").fetchone()
            _node = None
