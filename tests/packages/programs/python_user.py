"""A user of the Python package, as node 1 of three. mypy --strict checks it too. See tests/packages/languages.py."""
from __future__ import annotations

import contextlib
import pickle
import sqlite3
import sys
import threading
from collections.abc import Iterator
from pathlib import Path

import hiqlite
from hiqlite import errors

HAS_CODES = hasattr(sqlite3, "SQLITE_BUSY")  # from Python 3.11


def ask(request: str) -> str:
    print("?", request, flush=True)
    return input()


@contextlib.contextmanager
def raises(*kinds: type[BaseException], outcome: str | None = None) -> Iterator[list[BaseException]]:
    """The exception must be each of the kinds."""
    caught: list[BaseException] = []
    try:
        yield caught
    except kinds as error:
        assert all(isinstance(error, kind) for kind in kinds) and hiqlite.outcome(error) == outcome, (type(error), hiqlite.outcome(error))
        caught.append(error)
    assert caught, f"no {kinds}"


def insert_fenced(db: sqlite3.Connection, lock: hiqlite.Lock, value: str) -> None:
    with db:
        db.execute("INSERT INTO t VALUES (?)", (value,))
        lock.fence(db)


def typed_errors(db: sqlite3.Connection) -> None:
    with raises(errors.Argument, sqlite3.OperationalError):
        db.execute("SELECT hql_lock()")
    for fetch in (list, lambda rows: rows.fetchall(), lambda rows: rows.fetchmany(5), lambda rows: (rows.fetchone(), rows.fetchone())):
        with raises(errors.Argument):  # the second row fails
            fetch(db.execute("SELECT hql_cache_get(column1, 'key') FROM (VALUES ('cache'), (NULL))"))
    with raises(errors.Argument):
        db.executescript("SELECT hql_lock()")
    with raises(errors.Argument if HAS_CODES else sqlite3.OperationalError):
        hiqlite.connect("plain#.db")
    with raises(errors.Argument if HAS_CODES else sqlite3.OperationalError) as caught:
        hiqlite.connect("app.db", pipeline="fast")
    assert not HAS_CODES or (isinstance(caught[0], hiqlite.Error) and "safe, full or off" in caught[0].detail)
    with raises(errors.Misuse, sqlite3.InterfaceError if HAS_CODES else sqlite3.ProgrammingError) as caught:
        db.execute("SELECT hql_fence('a', 1)")
    copy = pickle.loads(pickle.dumps(caught[0]))
    assert (type(copy), copy.code, copy.detail) == (type(caught[0]), "HQL_MISUSE", str(caught[0]))
    with raises(sqlite3.IntegrityError) as caught, db:
        db.executemany("INSERT INTO t VALUES (?)", [(1,), (1,)])
    assert type(caught[0]) is sqlite3.IntegrityError and hiqlite.error_of(caught[0]) is None
    with raises(sqlite3.OperationalError) as caught:
        hiqlite.connect("app.db", factory=sqlite3.Connection).execute("SELECT hql_lock()")
    assert isinstance(hiqlite.error_of(caught[0]), errors.Argument)
    for extended, kind, outcome in ((19978, errors.Committed, "committed"), (10 | 68 << 8, errors.Stopped, None)):
        raised = sqlite3.OperationalError("disk I/O error")
        raised.sqlite_errorcode = extended
        typed = hiqlite.error_of(raised)
        assert isinstance(typed, kind) and isinstance(typed, sqlite3.OperationalError) and hiqlite.outcome(raised) == outcome


def returning() -> None:
    """A deferred foreign key makes the commit fail after the rows."""
    db = hiqlite.connect("app.db", isolation_level=None)
    db.executescript("PRAGMA foreign_keys = ON; CREATE TABLE late(v REFERENCES t(v) DEFERRABLE INITIALLY DEFERRED)")
    with raises(sqlite3.IntegrityError):
        db.execute("INSERT INTO late VALUES ('orphan'), (NULL) RETURNING v").fetchone()
    rows = db.execute("INSERT INTO late VALUES (NULL), (NULL), (NULL), (NULL), (NULL) RETURNING rowid")
    assert (rows.fetchone(), next(rows), rows.fetchmany(2), rows.fetchall(), rows.fetchone()) == ((1,), (2,), [(3,), (4,)], [(5,)], None)
    assert rows.execute("SELECT count(*) FROM late").fetchall() == [(5,)]
    db.close()


def locks(db: sqlite3.Connection) -> None:
    tokens: list[int] = []

    def wait() -> None:
        with hiqlite.lock("a") as second:
            tokens.append(second.token)

    waiter = threading.Thread(target=wait)
    with hiqlite.lock("a") as lock:
        assert ask("sql SELECT hql_try_lock('a')") == "null"
        with raises(errors.Timeout, sqlite3.OperationalError, outcome="not_applied"), hiqlite.lock("a", timeout=0.05):
            pass
        waiter.start()
        ask("until SELECT waiting FROM hql_locks WHERE key = 'a'")
        lock.renew()
        assert lock.is_held()
        insert_fenced(db, lock, "fenced")
    waiter.join()
    assert tokens[0] > lock.token
    with raises(KeyError), hiqlite.lock("a"):
        raise KeyError
    assert ask("sql SELECT count(*) FROM hql_locks") == "0"

    with raises(errors.LockLost, sqlite3.IntegrityError), hiqlite.lock("b", ttl=1e-6):
        ask("until SELECT count(*) = 0 FROM hql_locks")
    with raises(errors.Fenced, sqlite3.IntegrityError, outcome="not_applied") as caught, hiqlite.lock("b", ttl=1e-6) as lock:
        ask("until SELECT count(*) = 0 FROM hql_locks")
        assert not lock.is_held()
        with raises(errors.LockLost):
            lock.renew(1)
        insert_fenced(db, lock, "late")
    assert isinstance(caught[0], hiqlite.Error) and 'lock "b" is not held' in caught[0].detail
    assert not HAS_CODES or "HQL_LOCK_LOST" in caught[0].__notes__[-1]
    assert ask("sql SELECT group_concat(v) FROM t") == '"fenced"'


def without_a_quorum(db: sqlite3.Connection) -> None:
    fresh = hiqlite.connect("app.db", consistency="linearizable", timeout=0)
    with raises(errors.LockLost), hiqlite.lock("c"):
        db.execute("INSERT INTO t VALUES ('in doubt')")
        ask("cut")
        with raises(errors.UnknownOutcome, sqlite3.OperationalError, outcome="unknown") as caught:
            db.commit()
        assert str(caught[0]) == "disk I/O error"
        db.execute("PRAGMA busy_timeout = 0")
        with raises(sqlite3.OperationalError, outcome="not_applied"), db:
            db.execute("INSERT INTO t VALUES ('refused')")
        assert db.execute("SELECT count(*) FROM t").fetchall() == [(1,)]
        with raises(errors.NoQuorum if HAS_CODES else sqlite3.OperationalError, outcome="not_applied"):
            fresh.execute("SELECT count(*) FROM t")
    ask("heal")


def main() -> None:
    node: int = hiqlite.start(Path(sys.argv[1]))
    assert node == 1
    db = hiqlite.connect("app.db")
    db.executescript("SELECT hql_wait_healthy(); CREATE TABLE t(v UNIQUE)")
    typed_errors(db)
    returning()
    locks(db)
    without_a_quorum(db)
    hiqlite.stop()


main()
