"""Requests that rqlite's clients rely on get rqlite's answers; where ours differ, they are those of docs/guides/from-rqlite.md."""
import concurrent.futures
import json
import os
import sys
import threading

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import PATIENCE_MS, STEADY, Cluster, read_plain, scenes  # noqa: E402
from harness.entry_points import execute, stream_body  # noqa: E402
from harness.http_client import ask, single  # noqa: E402
from harness.remote import process  # noqa: E402
from harness.rqlite import Api, api_port  # noqa: E402

WRITES = ("/db/execute", "/db/request")


def rows(api, sql, path="/db/query"):
    (result,) = api.results(path, sql)
    assert "error" not in result, (sql, result)
    return result.get("values", [])


def error(api, path, *statements):
    return api.results(path, *statements)[-1]["error"]


def as_text(api, path, body, media_type="text/plain; charset=utf-8"):
    api.connection.request("POST", path, body=body.encode(), headers={"Content-Type": media_type})
    answer = api.connection.getresponse()
    said = json.loads(answer.read())
    return said["results"] if answer.status == 200 else answer.status


def hex_parameters(api):
    kind = "SELECT typeof(?1), hex(?1)"
    for given, digits in (("x'00fF'", "00FF"), ("X'68'", "68"), (" x'68'\n", "68"), ("x''", "")):
        assert rows(api, [kind, given]) == [["blob", digits]], given
        assert rows(api, [kind, given], "/db/query?nohex") == [["text", given.encode().hex().upper()]], given
    for given in ("x'0'", "x'zz'", "x'-1'", "x'", "x'68", "y'68'", "x'68' || 1", " ", ""):
        assert rows(api, [kind, given]) == [["text", given.encode().hex().upper()]], given
    for path in WRITES:
        insert = ["INSERT INTO t VALUES (:v) RETURNING typeof(v)", {"v": "x'01'"}]
        assert (rows(api, insert, path), rows(api, insert, path + "?nohex")) == ([["blob"]], [["text"]]), path


def plain_text(api):
    for path in WRITES:
        assert as_text(api, path, "DELETE FROM t; INSERT INTO t VALUES ('é')")[0]["last_insert_id"] == 1, path
    for path in ("/db/query", "/db/request", "/db/query/"):
        assert as_text(api, path, "SELECT v FROM t", "Text/Plain")[0]["values"] == [["é"]], path
    # fetch() calls every string text/plain.
    assert as_text(api, "/db/query", '\n[["SELECT ?", 5]]')[0]["values"] == [[5]]
    assert as_text(api, "/db/execute", "") == []
    assert as_text(api, "/db/execute", "DELETE FROM t", "application/json") == 400


def scripts(api):
    two = "INSERT INTO t VALUES (?); INSERT INTO t VALUES (? || ?)"
    for path in WRITES:
        api.results(path, "DELETE FROM t")
        assert api.results(path, [two, "a", "b", "c"]) == [{"last_insert_id": 2, "rows_affected": 2}]
        assert "error" not in api.results(path, ["BEGIN; INSERT INTO t VALUES (:x); INSERT INTO t VALUES (:y || :x); END", {"x": "d", "y": "e"}])[0]
        # A text with the wrong number of values changes nothing, alone or among others.
        for before in ((), ("SELECT 1",)):
            assert "the text has 3 parameters, 2 values were given" in error(api, path, *before, [two, 1, 2])
            assert "the text has 3 parameters, 4 values were given" in error(api, path, *before, [two, 1, 2, 3, 4])
            assert "the text has at least 3 parameters, 1 value was given" in error(api, path, *before, [two + "; SELECT 1", 1])
            assert "parameter :y" in error(api, path, *before, ["INSERT INTO t VALUES (:x); INSERT INTO t VALUES (:y)", {"x": 1}])
        assert rows(api, "SELECT v FROM t") == [["a"], ["bc"], ["d"], ["ed"]], path
        assert api.results(path + "?transaction", "-- nothing", "DELETE FROM t WHERE v = 'a'", "/* nothing */;") == [{}, {"rows_affected": 1}, {}]
        assert api.results(path, "-- nothing") == [{}]
        assert api.results(path, "SELECT 1; DELETE FROM t") == [{"rows_affected": 3}]
    last = {"columns": ["b"], "types": ["integer"], "values": [[2]]}
    for path in ("/db/query", *WRITES):
        assert api.results(path, ["SELECT ? AS a; SELECT ? AS b; -- the end", 1, 2]) == [last], path
        assert "overflow" in error(api, path, "SELECT abs(-9223372036854775807 - 1); SELECT 2"), path


def queued_writes(api):
    good = api.ask("/db/execute?queue&timings", "INSERT INTO t VALUES (1)")
    bad = api.ask("/db/execute?queue&wait", "INSERT INTO absent VALUES (1)")
    unified = api.ask("/db/request?queue", "DELETE FROM t")
    assert good["results"] == [] and good["time"] > 0, good
    assert bad["results"] == [{"error": "no such table: absent"}], bad
    assert unified["results"] == [{"rows_affected": 1}], unified
    assert good["sequence_number"] < bad["sequence_number"] < unified["sequence_number"]


def levels_and_status(api):
    for level in ("NONE", "Weak", "STRONG", "Linearizable", "AUTO"):
        assert rows(api, "SELECT 1", f"/db/query?level={level}") == [[1]]
    for path in ("/db/query", *WRITES):
        assert rows(api, "PRAGMA journal_mode", path) == [["wal"]], path
    status = api.ask("/status", method="GET")
    for key, value in (("store.raft.state", "Leader"), ("store.raft.voter", True), ("store.addr", status["members"][0]["raft_addr"]),
                       ("build.version", status["version"]), ("extensions", {"names": []}), ("store.absent", {})):
        assert api.ask(f"/status?key={key}", method="GET") == value, key
    assert api.ask("/reap") == {"snapshots_reaped": 0, "wals_checkpointed": 0}


def forms(workspace):
    cluster = Cluster(workspace, 1).start().wait_healthy()
    api = Api(api_port(cluster, 1))
    api.results("/db/execute", "CREATE TABLE t(v)")
    for check in (hex_parameters, plain_text, scripts, queued_writes, levels_and_status):
        check(api)
    assert cluster.servers[0].execute("SELECT 1e999, -1e999, NULL").stdout == "Inf|-Inf|\n"
    cluster.stop()


def foreign_keys(workspace):
    """The key is the default of every request."""
    cluster = Cluster(workspace, 1, "foreign_keys = true\n").start().wait_healthy()
    (server,) = cluster.servers
    api = Api(api_port(cluster, 1))
    api.results("/db/execute", "CREATE TABLE parent(id INTEGER PRIMARY KEY)", "CREATE TABLE child(id REFERENCES parent)")
    orphan = "INSERT INTO child VALUES (7)"
    assert "FOREIGN KEY constraint failed" in server.execute(orphan, check=False).stderr
    for path in WRITES:
        for query, enforced in (("", 1), ("?foreign_keys", 1), ("?foreign_keys=0", 0), ("?foreign_keys=false", 0)):
            assert ("error" in api.results(path + query, orphan)[0]) == enforced, (path, query)
            assert rows(api, "PRAGMA foreign_keys", path + query) == [[enforced]], (path, query)
            # The pragma is accepted only if it changes nothing.
            assert api.results(path + query, f"PRAGMA foreign_keys = {'ON' if enforced else 'OFF'}") == [{}]
            assert "add the parameter foreign_keys" in error(api, path + query, f"PRAGMA foreign_keys = {'OFF' if enforced else 'ON'}")
    assert rows(api, "SELECT count(*) FROM child") == [[4]]
    cluster.stop()


def vacuum(workspace):
    """On the leader and on a follower, while another client writes."""
    cluster = Cluster(workspace, 3, STEADY).start().wait_healthy()
    leader, follower = cluster.leader(), cluster.followers()[0]
    api = Api(api_port(cluster, follower.node_id))
    assert api.results("/db/execute", "VACUUM") == [{}]
    assert "no database" in error(api, "/db/absent.db/execute", "VACUUM")
    assert "no database" in follower.execute("VACUUM", db="absent.db", check=False).stderr
    api.results("/db/execute", "CREATE TABLE t(v)", "CREATE TABLE large(v)")
    stop, written = threading.Event(), []

    def write():
        writer = Api(api_port(cluster, leader.node_id))
        while not stop.is_set():
            written.extend(writer.results("/db/execute", "INSERT INTO t VALUES (1)"))

    thread = threading.Thread(target=write)
    thread.start()
    try:
        for server in (leader, follower):
            near = Api(api_port(cluster, server.node_id))
            for way, sql in (("/db/execute", "VACUUM"), ("/db/request", "/* now */ vacuum main;"), ("exec", "VACUUM;")):
                api.results("/db/execute", "INSERT INTO large VALUES (zeroblob(500000))", "DELETE FROM large")
                assert rows(api, "PRAGMA freelist_count")[0][0] > 0
                assert server.execute(sql).stdout == "0\n" if way == "exec" else near.results(way, sql) == [{}], (server.node_id, way)
                assert rows(api, "PRAGMA freelist_count") == [[0]], (server.node_id, way)
    finally:
        stop.set()
        thread.join()
    assert all(result.get("rows_affected") == 1 for result in written), written
    assert rows(api, "SELECT count(*) FROM t") == [[len(written)]]
    api.results("/db/execute", "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 20000) INSERT INTO t SELECT 1 FROM n")
    assert "db_timeout" in error(api, "/db/execute?db_timeout=1us", "VACUUM")
    copy = os.path.join(workspace.path, "copy.db")
    for statements in (("SELECT 1", "VACUUM"), ("VACUUM; SELECT 1",), (f"VACUUM INTO '{copy}'",)):
        assert "VACUUM as the only statement" in error(api, "/db/execute", *statements), statements
    assert "attempt to change database" in error(api, "/db/query", "VACUUM")
    assert not os.path.exists(copy)
    cluster.wait_equal()
    cluster.stop()


def db_timeout_outlasts_commit_timeout(workspace):
    """Behind an open transaction, the writes with db_timeout still wait when later ones without it have failed."""
    server, address = single(workspace, "commit_timeout_ms = 1000\ntransaction_timeout_ms = 0\n")
    server.start().execute("CREATE TABLE t(a)", timeout_ms=PATIENCE_MS)
    holder = process(workspace)
    holder.ask("SELECT hql_start(?)", server.config)
    holder.open("app", f"file:hiqlite.db?vfs=hiqlite&timeout_ms={PATIENCE_MS}")

    def send(path, parameters, sql):
        return ask(address, path + parameters, "POST", json.dumps([sql]) if path == "/db/execute" else stream_body(execute(sql)))[1]

    paths = ("/db/execute", "/v3/pipeline")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        try:
            holder.ask("BEGIN IMMEDIATE", on="app")
            patient = [pool.submit(send, path, "?db_timeout=10m", "INSERT INTO t VALUES (1)") for path in paths]
            for path in paths:
                said = send(path, "", "DELETE FROM t WHERE 0")
                assert "HQL_TIMEOUT" in said, (path, said)
        finally:
            holder.kill()
        for said in (each.result() for each in patient):
            assert '"error"' not in said, said
    assert read_plain(server.file(), "SELECT count(*) FROM t") == ["2"]
    server.stop()


SCENES = scenes(forms, foreign_keys, slow=(vacuum, db_timeout_outlasts_commit_timeout))
