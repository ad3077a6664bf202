"""A user of the Django and SQLAlchemy back ends, as node 1 of three. See tests/packages/languages.py."""
import sys

import django.db
import hiqlite
import sqlalchemy
from django.conf import settings
from django.db import connection, transaction
from hiqlite import errors
from sqlalchemy import text


def ask(request):
    print("?", request, flush=True)
    return input()


def failure(kind, work):
    """The framework's exception is the same as with its own SQLite back end."""
    try:
        work()
    except kind as error:
        assert type(error) is kind and isinstance(error.__cause__, hiqlite.Error), repr(error)
        return type(hiqlite.error_of(error)), hiqlite.outcome(error)
    raise AssertionError(f"no {kind}")


def with_django(*statements, then=lambda: None):
    with transaction.atomic(), connection.cursor() as cursor:
        for sql in statements:
            cursor.execute(sql)
        then()


def with_sqlalchemy(*statements, then=lambda: None):
    with engine.begin() as db:
        for sql in statements:
            db.execute(text(sql))
        then()


hiqlite.start(sys.argv[1])
hiqlite.connect("app.db").executescript("SELECT hql_wait_healthy(); CREATE TABLE t(v)")
DATABASE = {"ENGINE": "hiqlite.django", "NAME": "app.db"}
settings.configure(DATABASES={"default": DATABASE, "wrong": {**DATABASE, "OPTIONS": {"pipeline": "fast"}}})
django.setup()
sqlalchemy.dialects.registry.register("hiqlite", "hiqlite.sqlalchemy", "Dialect")
engine = sqlalchemy.create_engine("hiqlite:///app.db?timeout=30", connect_args={"check_same_thread": False})

for connect, kinds in ((django.db.connections["wrong"].ensure_connection, django.db),
                       (sqlalchemy.create_engine("hiqlite:///app.db?pipeline=fast").connect, sqlalchemy.exc)):
    assert failure(kinds.OperationalError, connect) == (errors.Argument, None)

with engine.connect().execution_options(isolation_level="AUTOCOMMIT") as db:
    db.execute(text("INSERT INTO t VALUES ('autocommit')"))
with engine.connect() as db:  # the same connection of the pool
    db.execute(text("INSERT INTO t VALUES ('rolled back')"))
with connection.cursor() as cursor:
    cursor.execute("INSERT INTO t VALUES (%s)", ["django"])

for run, kinds in ((with_django, django.db), (with_sqlalchemy, sqlalchemy.exc)):
    assert failure(kinds.OperationalError, lambda run=run: run("SELECT hql_lock()")) == (errors.Argument, None)
    fenced = failure(kinds.IntegrityError, lambda run=run: run("INSERT INTO t VALUES ('late')", "SELECT hql_fence('a', 1)"))
    assert fenced == (errors.Fenced, "not_applied")
with hiqlite.lock("b") as lock:
    with transaction.atomic():
        lock.fence(connection.connection)
    with engine.begin() as db:
        lock.fence(db.connection.driver_connection)
assert ask("sql SELECT group_concat(v) FROM t") == '"autocommit,django"'

for run, kinds in ((with_django, django.db), (with_sqlalchemy, sqlalchemy.exc)):
    unknown = failure(kinds.OperationalError, lambda run=run: run("INSERT INTO t VALUES ('in doubt')", then=lambda: ask("cut")))
    assert unknown == (errors.UnknownOutcome, "unknown")
    ask("heal")
