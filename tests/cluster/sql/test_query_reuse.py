"""hql_query() keeps a connection between the calls of one caller (docs/reference/sql.md). That saves reading the schema, and changes no result."""
import contextlib
import json
import os
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import EXTENSION, PATIENCE, host_environment, scenes, without_sanitizer  # noqa: E402
from harness.hosts import Python, Refused  # noqa: E402
from harness.http_client import single  # noqa: E402


def query(python, sql, level=None, on=""):
    return [json.loads(row) for row, in python.ask("SELECT row FROM hql_query(?, NULL, ?)", sql, level, on=on)]


def error_of(python, sql):
    try:
        return f"no error: {query(python, sql)}"
    except Refused as error:
        return error.text


def bytes_read(python):
    with open(f"/proc/{python.process.pid}/io", encoding="ascii") as file:
        return int(file.readline().split()[1])


def open_databases(python):
    """One file for each connection."""
    folder = f"/proc/{python.process.pid}/fd"
    paths = []
    for name in os.listdir(folder):
        with contextlib.suppress(FileNotFoundError):  # it has just been closed
            paths.append(os.readlink(os.path.join(folder, name)))
    return [path for path in paths if path.endswith("/hiqlite.db-wal")]


def exercise(python, config):
    python.ask("SELECT hql_start(?)", config)
    tables = "".join(f"CREATE TABLE t{number}(a /* {'x' * 2000} */);" for number in range(200))
    python.ask("SELECT hql_batch(?)", tables + "CREATE TABLE t(a); INSERT INTO t VALUES (1)")
    python.open("db", "file:hiqlite.db?vfs=hiqlite")
    for on in ("", "db"):
        assert query(python, "SELECT * FROM t", on=on) == [{"a": 1}]
        before = bytes_read(python)
        for level in [None, "linearizable"] * 25:
            assert query(python, "SELECT * FROM t", level, on=on) == [{"a": 1}]
        assert bytes_read(python) - before < 10 * len(tables)  # 50 times when each call reads the schema

    # Two at once, and one that is left before its end. No snapshot stays open.
    assert python.ask("SELECT count(*) FROM hql_query('SELECT * FROM t') AS a, hql_query('SELECT ? UNION SELECT 5', json_array(a.idx))") == [[2]]
    python.ask("SELECT row FROM hql_query('SELECT name FROM sqlite_schema') LIMIT 1")
    python.ask("SELECT hql_batch('ALTER TABLE t ADD b DEFAULT 2; INSERT INTO t VALUES (3, 4)')")
    assert [column["name"] for column in query(python, "PRAGMA table_info(t)")] == ["a", "b"]
    assert query(python, "SELECT * FROM t") == [{"a": 1, "b": 2}, {"a": 3, "b": 4}]
    assert "only reads" in error_of(python, "ATTACH ':memory:' AS other")
    assert "only reads" in error_of(python, "BEGIN")

    python.ask("SELECT hql_drop_database('hiqlite.db')")
    python.ask("SELECT hql_batch('CREATE TABLE t(c); INSERT INTO t VALUES (5)')")
    assert query(python, "SELECT * FROM t") == [{"c": 5}]
    assert open_databases(python)
    python.ask("SELECT hql_stop()")
    assert not open_databases(python), open_databases(python)
    python.ask("SELECT hql_start(?)", config)
    assert query(python, "SELECT * FROM t") == [{"c": 5}]
    assert python.end() == 0


def in_the_owner(workspace):
    server, _ = single(workspace)
    exercise(Python(workspace.path), server.config)


def in_an_attached_process(workspace):
    server, _ = single(workspace)
    server.start().run("status", "--wait", "healthy")
    exercise(Python(workspace.path), server.config)
    server.stop()


FORKS = """
import os, sqlite3, sys
db = sqlite3.connect(":memory:", isolation_level=None)
db.enable_load_extension(True)
db.load_extension(sys.argv[1])
db.execute("SELECT hql_start(?)", (sys.argv[2],)).fetchall()
db.execute("SELECT hql_batch('CREATE TABLE t(a); INSERT INTO t VALUES (1)')").fetchall()
def read():
    print(db.execute("SELECT row FROM hql_query('SELECT a FROM t')").fetchall()[0][0], flush=True)
read()
if os.fork() == 0:
    db.execute("SELECT hql_execute('UPDATE t SET a = 2')").fetchall()
    read()
    db.close()
    os._exit(0)
os.wait()
read()
"""


def in_a_forked_child(workspace):
    server, _ = single(workspace)
    done = subprocess.run(["/usr/bin/python3", "-c", FORKS, EXTENSION, server.config], capture_output=True, text=True, env=host_environment(),
                          timeout=4 * PATIENCE, check=False)
    assert done.stdout.split() == ['{"a":1}', '{"a":2}', '{"a":2}'] and done.returncode == 0, done


SCENES = scenes(*without_sanitizer(in_a_forked_child), slow=(in_the_owner, in_an_attached_process), memory=True)
