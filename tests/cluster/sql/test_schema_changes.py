"""Connections and statement caches that outlive a request follow DDL by others, and a database that is replaced."""
import os
import sqlite3
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import STEADY, Cluster, scenes  # noqa: E402
from harness.entry_points import entry_points, execute, responses, rqlite, rqlite_text, stream, stream_body  # noqa: E402
from harness.remote import process  # noqa: E402
from harness.rqlite import Api, api_port  # noqa: E402


def after_ddl(api, ddl, writers, readers):
    """Before each change, the entry point uses the table, so that its connection has the old schema."""
    for write in writers.values():
        ddl("DROP TABLE IF EXISTS t; CREATE TABLE t(a)")
        write("INSERT INTO t VALUES (1)")
        ddl("CREATE UNIQUE INDEX i ON t(a)")
        write("INSERT INTO t VALUES (1) ON CONFLICT(a) DO NOTHING")
        ddl("ALTER TABLE t ADD b")
        write("INSERT INTO t VALUES (2, 2)")
        ddl("DROP INDEX i")
        write("CREATE INDEX i ON t(b)")
        assert rqlite(api, "/db/query", "SELECT * FROM t ORDER BY a")["values"] == [[1, None], [2, 2]]
    for read in readers.values():
        ddl("DROP TABLE t; CREATE TABLE t(a); INSERT INTO t VALUES (1)")
        read("SELECT * FROM t")
        ddl("ALTER TABLE t ADD second DEFAULT 2")
        assert "second" in str(read("SELECT * FROM t UNION SELECT 1, 2"))
        for sql in ("EXPLAIN QUERY PLAN SELECT * FROM t WHERE a = 1", "PRAGMA index_info(by_a)"):
            before = str(read(sql))
            assert "INDEX" not in before and "'a'" not in before and '"a"' not in before, before
            ddl("CREATE INDEX by_a ON t(a)")
            after = str(read(sql))
            assert "INDEX" in after or "'a'" in after or '"a"' in after, after
            ddl("DROP INDEX by_a")
    stream(api, execute("SELECT * FROM t"))
    ddl("ALTER TABLE t ADD third")
    assert [column["name"] for column in stream(api, {"type": "describe", "sql": "SELECT * FROM t"})[0]["cols"]] == ["a", "second", "third"]


def cached_write_gets_a_trigger(api):
    """RAISE(FAIL) keeps what the trigger wrote. The executor must undo that, also for a statement that it compiled before the trigger."""
    rqlite(api, "/db/execute", "CREATE TABLE base(a)", "CREATE VIEW v AS SELECT a FROM base",
           "CREATE TRIGGER r INSTEAD OF INSERT ON v BEGIN SELECT 1; END")
    rqlite(api, "/db/execute", "INSERT INTO v VALUES (1)")
    rqlite(api, "/db/execute", "DROP TRIGGER r", "CREATE TRIGGER r INSTEAD OF INSERT ON v BEGIN INSERT OR FAIL INTO base VALUES (7), (7); END",
           "CREATE UNIQUE INDEX once ON base(a)")
    for _ in range(2):
        assert "UNIQUE" in api.results("/db/execute", "INSERT INTO v VALUES (1)")[0]["error"]
        assert rqlite(api, "/db/query", "SELECT count(*) FROM base")["values"] == [[0]]


def replaced(api, python, writers, readers):
    def file_with(columns):
        db = sqlite3.connect(":memory:")
        db.execute(f"CREATE TABLE t({columns})")
        return db.serialize()

    def use(values):
        for read in readers.values():
            read(f"SELECT * FROM t UNION SELECT {values}")
        for write in writers.values():
            write(f"INSERT INTO t VALUES ({values})")

    rqlite_text(api, "/db/load?replace", file_with("a"))
    use("1")
    # Both lives of the database have the same schema cookie.
    for columns, values in [("a, b", "1, 2"), ("a, b, c", "1, 2, 3")]:
        python.ask("SELECT hql_drop_database('hiqlite.db')")
        rqlite(api, "/db/execute", f"CREATE TABLE t({columns})")
        python.open("app", "file:hiqlite.db?vfs=hiqlite")
        use(values)
    rqlite_text(api, "/db/load?replace", file_with("a, b"))
    use("1, 2")


def lagging_follower(follower, api, leader_api):
    """The request waits in the socket of a follower that has not heard of the DDL."""
    for ddl, sql in [("ALTER TABLE t ADD c", "INSERT INTO t VALUES (1, 2, 3)"), ("CREATE TABLE late(a)", "DROP TABLE IF EXISTS late")]:
        stream(api, execute("SELECT * FROM t"))
        follower.pause()
        rqlite(leader_api, "/db/execute", ddl)
        api.connection.request("POST", "/v3/pipeline", stream_body({"type": "sequence", "sql": sql}))
        follower.go_on()
        responses(api.connection.getresponse().read())
    assert rqlite(leader_api, "/db/query", "SELECT count(*) FROM sqlite_master WHERE name = 'late'")["values"] == [[0]]


def every_entry_point(workspace):
    cluster = Cluster(workspace, 3, STEADY).start().wait_healthy()
    leader = cluster.leader()
    follower, other = (server for server in cluster.servers if server is not leader)
    api = Api(api_port(cluster, follower.node_id))
    python, writer = process(workspace), process(workspace)
    remote = process(workspace, f"http://127.0.0.1:{api_port(cluster, follower.node_id)}", "{}")
    try:
        python.ask("SELECT hql_start(?)", follower.config)
        python.open("app", "file:hiqlite.db?vfs=hiqlite")
        writers, readers = entry_points(api, python, remote)
        writer.ask("SELECT hql_start(?)", follower.config)
        writer.open("plain", "file:hiqlite.db?vfs=hiqlite")
        after_ddl(api, lambda script: [writer.ask(sql, on="plain") for sql in script.split(";")], writers, readers)
        other_api = Api(api_port(cluster, other.node_id))
        after_ddl(api, lambda script: stream(other_api, {"type": "sequence", "sql": script}), writers, readers)
        cached_write_gets_a_trigger(api)
        replaced(api, python, writers, readers)
        lagging_follower(follower, api, Api(api_port(cluster, leader.node_id)))
    finally:
        for each in (python, writer, remote):
            each.kill()
    cluster.stop()


SCENES = scenes(slow=(every_entry_point,))
