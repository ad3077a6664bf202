"""The entry points agree: they share one tokenizer, one sandbox, one JSON writer, one table module and one check of a file."""
import base64
import json
import os
import sqlite3
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import STEADY, Cluster, read_plain, scenes  # noqa: E402
from harness.entry_points import entry_points, execute, rqlite, rqlite_text, stream  # noqa: E402
from harness.hosts import Refused  # noqa: E402
from harness.remote import process  # noqa: E402
from harness.rqlite import Api, api_port  # noqa: E402

AROUND = [("/* BEGIN; */", ""), ("-- DELETE\n", "; -- COMMIT"), ("\f;", "; /* x */ ;\f"), ("\ufeff", "")]
SCRIPTS = ("execute", "execute, script", "load", "sequence", "hql_batch")


def error_of(entry_point, sql):
    try:
        answer = entry_point(sql)
    except (AssertionError, Refused) as error:
        return str(error)
    raise AssertionError(f"{sql!r} was not refused: {answer}")


def without_times(answer):
    if isinstance(answer, dict):
        return {key: without_times(value) for key, value in answer.items() if key not in ("query_duration_ms", "replication_index")}
    return [without_times(each) for each in answer] if isinstance(answer, list) else answer


def comments_change_nothing(api, writers, readers):
    rqlite(api, "/db/execute", "CREATE TABLE t(way)")
    for name, write in writers.items():
        for before, behind in AROUND:
            write(f"{before}INSERT INTO t VALUES ('{name}'){behind}\n")
    counts = rqlite(api, "/db/query?level=linearizable", "SELECT way, count(*) FROM t GROUP BY way")["values"]
    assert dict(counts) == dict.fromkeys(writers, len(AROUND))
    for name, read in readers.items():
        plain = without_times(read("SELECT count(*) AS n FROM t"))
        for before, behind in AROUND:
            assert without_times(read(f"{before}SELECT count(*) AS n FROM t{behind}")) == plain, (name, before)
    rqlite_text(api, "/db/load", "-- a dump\nPRAGMA foreign_keys = OFF;\nBEGIN; CREATE TABLE dumped(a); COMMIT;")
    assert rqlite(api, "/db/query", "SELECT count(*) FROM dumped")["values"] == [[0]]


def refusals_are_the_same(writers, readers):
    for name, entry_point in (*writers.items(), *readers.items()):
        for sql, reason in (("ATTACH ':memory:' AS other", "ATTACH and DETACH are not possible"),
                            ("SELECT fts3_tokenizer('simple')", "fts3_tokenizer() is not possible"),
                            ("PRAGMA writable_schema = ON", "PRAGMA writable_schema"),
                            ("SELECT * FROM hql_query('SELECT 1')", "hql_query() is not possible")):
            if name == "load" and "writable_schema" in sql:  # a dump has it; there it has no effect
                sql, reason = sql + "; DELETE FROM sqlite_master", "may not be modified"
            assert reason in error_of(entry_point, sql), (name, sql)
        if name not in (*SCRIPTS, "query", "request"):
            assert "one statement expected, more follow" in error_of(entry_point, "SELECT 1; SELECT 2"), name


def values_are_the_same(api, python, readers):
    """Stock SQLite, and Python's JSON and base64, are the judges. The long values are written in several pieces."""
    sql = ("SELECT 9007199254740993 AS a, 0.1 AS b, NULL AS c, '' AS d, x'' AS e, x'00ff' AS f, "
           "replace(hex(zeroblob(20000)), '00', '\"ü\\' || char(10, 128512)) AS g, CAST(replace(hex(zeroblob(50000)), '0', 'x') AS BLOB) AS h")
    wanted = list(sqlite3.connect(":memory:").execute(sql).fetchone())

    def of_ours(row):
        return [base64.b64decode(value["$blob"]) if isinstance(value, dict) else value for value in row.values()]

    def of_libsql(value):
        if value["type"] == "blob":
            return base64.b64decode(value["base64"] + "==")
        return int(value["value"]) if value["type"] == "integer" else value.get("value")

    assert of_ours(json.loads(readers["hql_execute_returning"](sql)[0][0])[0]) == wanted
    for name in ("hql_query", "remote hql_query"):
        assert of_ours(json.loads(readers[name](sql)[0][0])) == wanted, name
    assert of_ours(json.loads(python.ask("SELECT hql_batch(?)", sql)[0][0])[0]["rows"][0]) == wanted
    assert [of_libsql(value) for value in stream(api, execute(sql))[0]["rows"][0]] == wanted
    (row,) = rqlite(api, "/db/query", sql)["values"]
    assert [base64.b64decode(value) if isinstance(like, bytes) else value for value, like in zip(row, wanted, strict=True)] == wanted


def tables_take_arguments_from_a_join(python):
    python.ask("SELECT hql_cache_put('k', 'k1', 1), hql_kv_put('k1', 1)")
    for table, column, argument in (("hql_cache_keys", "cache", "k"), ("hql_kv_scan", "prefix", "k"), ("hql_query", "sql", "SELECT 1")):
        sql = f"SELECT count(*) FROM {table} AS f, (SELECT ?1 AS a UNION ALL SELECT ?1) AS j WHERE f.{column} = j.a"
        assert python.ask(sql, argument, on="app") == [[2]], table


def a_file_with_its_own_collation_is_sound(workspace, api, server):
    db = sqlite3.connect(":memory:")
    db.create_collation("backwards", lambda one, other: (one < other) - (one > other))
    db.executescript("CREATE TABLE c(a TEXT COLLATE backwards UNIQUE); INSERT INTO c VALUES ('a'), ('b')")
    rqlite_text(api, "/db/sorted.db/load", db.serialize())
    server.run("backup")
    server.run("backup", "--verify")
    restored = os.path.join(workspace.path, "restored.db")
    server.run("restore", "--db", "sorted.db", "-o", restored, "--integrity-check")
    assert read_plain(restored, "SELECT count(*) FROM sqlite_master") == ["2"]


def all_agree(workspace):
    cluster = Cluster(workspace, 1, STEADY).start().wait_healthy()
    (server,) = cluster.servers
    api = Api(api_port(cluster, 1))
    rqlite(api, "/db/execute", "CREATE TABLE first(a)")
    python, remote = process(workspace), process(workspace, f"http://127.0.0.1:{api_port(cluster, 1)}", "{}")
    try:
        python.ask("SELECT hql_start(?)", server.config)
        python.open("app", "file:hiqlite.db?vfs=hiqlite")
        writers, readers = entry_points(api, python, remote)
        writers["command line"] = lambda sql: server.run("exec", "--", sql).stdout
        readers["command line"] = lambda sql: server.run("exec", "--json", "--", sql).stdout
        comments_change_nothing(api, writers, readers)
        refusals_are_the_same(writers, readers)
        values_are_the_same(api, python, readers)
        tables_take_arguments_from_a_join(python)
    finally:
        python.kill()
        remote.kill()
    a_file_with_its_own_collation_is_sound(workspace, api, server)
    cluster.stop()


SCENES = scenes(all_agree, memory=True)
