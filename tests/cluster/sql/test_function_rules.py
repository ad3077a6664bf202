"""Where hql_* functions may be called, and what they do at their limits (docs/reference/sql.md). One node in a Python program."""
import contextlib
import json
import os
import sqlite3
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import scenes, wait_until  # noqa: E402
from harness.hosts import Python, Refused  # noqa: E402

URI = "file:app.db?vfs=hiqlite"


@contextlib.contextmanager
def node(workspace, **config):
    program = Python(workspace.path, errors=workspace.path + "/errors")
    try:
        program.ask("SELECT hql_start(?)", json.dumps({"data_dir": "data", "filename_db": "app.db", **config}))
        program.ask("SELECT hql_wait_healthy(60000)")
        yield program
    finally:
        program.kill()


def run(program, script, on=""):
    """The rows of the last statement."""
    return [program.ask(sql, on=on) for sql in script.split(";")][-1]


def error_of(program, sql, *parameters, on=""):
    try:
        program.ask(sql, *parameters, on=on)
    except Refused as refused:
        return refused.text
    return ""


def foreign_file_runs_nothing(workspace):
    with contextlib.closing(sqlite3.connect(workspace.path + "/foreign.db")) as foreign:
        foreign.executescript("""
            CREATE VIEW by_view AS SELECT * FROM hql_query('SELECT 1');
            CREATE VIRTUAL TABLE f USING fts5(row, content=hql_query, content_rowid=sql);
            CREATE VIEW by_content AS SELECT row FROM f WHERE rowid = 'SELECT 1';
            CREATE VIRTUAL TABLE by_uncompress USING fts4(x, compress=trim, uncompress=HQL_execute);
            INSERT INTO by_uncompress_content VALUES (1, 'DROP TABLE t');""")
    with node(workspace) as program:
        program.ask("SELECT hql_execute('CREATE TABLE t(x)')")
        program.open("foreign", "file:foreign.db?mode=ro")
        for name in ("by_view", "by_content", "by_uncompress"):
            assert error_of(program, f"SELECT * FROM {name}", on="foreign"), name
        for sql, why in (("SELECT hql_execute('DROP TABLE t')", "only reads"), ("ATTACH 'foreign.db' AS f", "only reads"),
                         ("SELECT ?", "1 parameter, 0 values"), ("SELECT 1; SELECT 2", "one statement expected")):
            assert why in error_of(program, "SELECT * FROM hql_query(?)", sql), sql
        assert program.ask("SELECT row FROM hql_query('SELECT count(*) AS n FROM t; -- still there')") == [['{"n":0}']]


def writes_that_cannot_be_joined(workspace):
    with node(workspace) as program:
        program.open("app", URI)
        run(program, "CREATE TABLE u(x UNIQUE); INSERT INTO u VALUES (1)", on="app")
        failing = "INSERT INTO u VALUES (2), (1) RETURNING hql_notify('u', x)"
        assert "a SELECT of its own" in error_of(program, failing, on="app")
        assert "a SELECT of its own" in error_of(program, "SELECT hql_execute_returning(?)", failing)
        run(program, f"ATTACH '{URI}' AS r; BEGIN; INSERT INTO r.u VALUES (3)")
        assert "attached database" in error_of(program, "SELECT hql_counter_add('n', 10)")
        assert run(program, "ROLLBACK; SELECT hql_counter_get('n'), hql_notify('u', 'the first')") == [[None, 1]]
        # These write to no replicated database.
        run(program, "BEGIN; CREATE TABLE plain AS SELECT hql_counter_add('n') FROM r.u; COMMIT")
        assert run(program, "CREATE TEMP TABLE own AS SELECT hql_counter_add('n'); SELECT * FROM own", on="app") == [[2]]


def late_puts_after_many_misses(workspace):
    with node(workspace) as program:
        program.open("other", ":memory:")
        program.ask("WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 40000) SELECT count(hql_cache_get('c', i)) FROM n")
        program.ask("SELECT hql_cache_del('c', 1), hql_cache_put('c', 40000, 'new')", on="other")
        for key, expected in ((1, [0, None]), (2, [1, "read"]), (39999, [1, "read"]), (40000, [0, None])):
            assert program.ask("SELECT hql_cache_put('c', ?1, 'read'), hql_cache_get('c', ?1)", key) == [expected], key


def commands_that_fail(workspace):
    with node(workspace, cache_size_each_max=65536) as program:
        large = "SELECT hql_cache_put('c', 1, zeroblob(70000))"
        wait_until(lambda: "raise cache_size_each_max" in error_of(program, large), "the limit to be in the log")
        program.open("app", URI)
        program.ask("SELECT hql_cache_put('c', 1, 'old'), hql_counter_set('n', ?)", 2**63 - 1)
        run(program, f"BEGIN; {large}, hql_counter_add('n'); SAVEPOINT s; SELECT hql_fence('nobody', 1); ROLLBACK TO s; COMMIT", on="app")
        assert run(program, "SELECT hql_barrier(); SELECT hql_cache_get('c', 1), hql_counter_get('n')") == [[None, 2**63 - 1]]


def rate_limits(workspace):
    """The turn of a call that follows another one is later than its deadline."""
    with node(workspace, rate_limit_db_rps=1, rate_limit_cache_rps=1, commit_timeout_ms=300) as program:
        for key, sql in (("cache", "SELECT hql_counter_add('n')"), ("db", "SELECT hql_execute('CREATE TABLE IF NOT EXISTS t(x)')")):
            wait_until(lambda: f"rate_limit_{key}_rps" in error_of(program, sql), "a refusal")
            wait_until(lambda: "rate_limit" not in error_of(program, sql), "a turn, because refused calls take none")


SCENES = scenes(foreign_file_runs_nothing, writes_that_cannot_be_joined, late_puts_after_many_misses, commands_that_fail, rate_limits, attached=True,
                memory=True)
