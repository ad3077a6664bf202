"""rqlite's clients against nodes of ours, unchanged from their registries, and every form of request and answer that they may use (http.md)."""
import base64
import json
import os
import sqlite3
import subprocess
import sys
import urllib.parse

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import STEADY, Cluster, scenes, wait_until  # noqa: E402

sys.path.append(os.path.join(os.path.dirname(__file__), "..", "..", "house"))
from harness.rqlite import Api, api_port, javascript, pyrqlite  # noqa: E402


def forms(workspace):
    cluster = Cluster(workspace, 1).start().wait_healthy()
    api = Api(api_port(cluster, 1))
    # A node to which nobody has written yet is an empty database.
    assert api.results("/db/query", "SELECT 1") == [{"columns": ["1"], "types": ["integer"], "values": [[1]]}]
    writes(api)
    reads(api)
    refusals(api)
    databases(api, workspace)
    dump_and_back(api, workspace)
    cluster.stop()


def writes(api):
    create = "CREATE TABLE t(id INTEGER PRIMARY KEY, name TEXT, at DATETIME, yes BOOLEAN, data BLOB, x)"
    assert api.results("/db/execute", create) == [{}]
    assert api.results("/db/execute", ["INSERT INTO t(name) VALUES (?)", "fiona"]) == [{"last_insert_id": 1, "rows_affected": 1}]
    named = ["INSERT INTO t(name, x) VALUES (:name, $x)", {"name": "sinead", "x": 7}]
    assert api.results("/db/execute", named) == [{"last_insert_id": 2, "rows_affected": 1}]
    # An error of one leaves the others; with `transaction` nothing stays.
    three = ["INSERT INTO t(id) VALUES (3)", "INSERT INTO t(id) VALUES (1)", "INSERT INTO t(id) VALUES (4)"]
    taken = {"error": "UNIQUE constraint failed: t.id"}
    assert api.results("/db/execute", *three) == [{"last_insert_id": 3, "rows_affected": 1}, taken, {"last_insert_id": 4, "rows_affected": 1}]
    again = ["DELETE FROM t WHERE id > 2", *three[1:]]
    assert api.results("/db/execute?transaction", *again)[1:] == [taken]
    assert api.results("/db/query", "SELECT count(*) FROM t")[0]["values"] == [[4]]
    returning = "INSERT INTO t(id, name) VALUES (5, 'x') RETURNING id, name"
    assert api.results("/db/execute", returning)[0]["values"] == [[5, "x"]]
    assert api.results("/db/request?associative", "DELETE FROM t WHERE id > 2") == [{"rows_affected": 3, "rows": None}]
    timed = api.ask("/db/execute?timings&raft_index", "INSERT INTO t(id, data) VALUES (6, x'00ff')")
    assert timed["time"] > 0 and timed["results"][0]["time"] > 0 and timed["raft_index"] > 0
    queued = [api.ask("/db/execute?queue&wait", "UPDATE t SET x = 8 WHERE id = 2") for _ in range(2)]
    assert queued[0]["results"] == [] and queued[1]["sequence_number"] > queued[0]["sequence_number"]
    assert "error" in api.results("/db/execute?queue", "UPDATE missing SET x = 8")[0]
    assert api.results("/db/execute?queue") == []


def reads(api):
    api.results("/db/execute", ["UPDATE t SET at = ?, yes = ?, x = ? WHERE id = 2", "2024-05-01 10:00:01.50", True, 2**62 + 1])
    row = api.results("/db/query", ["SELECT * FROM t WHERE id = ?", 2])[0]
    assert row["types"] == ["integer", "text", "datetime", "boolean", "blob", "integer"], row
    assert row["values"] == [[2, "sinead", "2024-05-01T10:00:01.5Z", True, None, 2**62 + 1]], row
    blob = "SELECT data FROM t WHERE id = 6"
    assert api.results("/db/query", blob)[0]["values"] == [[base64.b64encode(b"\0\xff").decode()]]
    assert api.results("/db/query?blob_array", blob)[0]["values"] == [[[0, 255]]]
    assert api.results("/db/query", ["SELECT hex(?), ? > 1e18", [1, 254], 2**64])[0]["values"] == [["01FE", 1]]
    assert api.results("/db/query?associative", "SELECT id, name FROM t WHERE id < 3 ORDER BY id") == [
        {"types": {"id": "integer", "name": "text"}, "rows": [{"id": 1, "name": "fiona"}, {"id": 2, "name": "sinead"}]}]
    assert api.results("/db/query", "SELECT id FROM t WHERE id = 99") == [{"columns": ["id"], "types": ["integer"]}]
    for path, *before in (("/db/query",), ("/db/request", "DELETE FROM t WHERE id = 99")):
        assert api.results(path + "?qualify_columns", *before, "SELECT id, 1 AS one FROM t")[-1]["columns"] == ["t.id", "one"], path
    # What rqlite's shell sends for .tables and .expvar.
    assert api.results("/db/query", 'SELECT name FROM sqlite_master WHERE type="table"')[0]["values"] == [["t"]]
    assert api.ask("/debug/vars?key=store", method="GET")["ready"] is True
    # A connection that knows the old schema: `*` is more columns than when the statement was compiled.
    for n in range(2):
        api.results("/db/execute", f"ALTER TABLE t ADD COLUMN more{n}")
        deleted = api.results("/db/execute", "INSERT INTO t(id) VALUES (8)", "DELETE FROM t WHERE id = 8 RETURNING *")[1]
        for result in (deleted, api.results("/db/query", "SELECT * FROM t WHERE id = 1")[0]):
            assert result["columns"][-1] == f"more{n}" and len(result["values"][0]) == 7 + n, result
    assert api.results("/db/query", "SELECT 3.0 AS a, 'é\"\n' AS b, NULL AS c")[0]["values"] == [[3, "é\"\n", None]]
    for level in ("none", "weak", "linearizable", "strong", "auto", "none&freshness=1s&freshness_strict"):
        path = f"/db/query?level={level}&q=" + urllib.parse.quote("SELECT count(*) AS n FROM t")
        assert api.ask(path, method="GET")["results"][0]["values"] == [[3]], level
    answer, body = api.raw("GET", "/db/query?pretty&q=SELECT%201%20AS%20a")
    assert answer.getheader("Content-Type").startswith("application/json")
    indented = json.dumps({"results": [{"columns": ["a"], "types": ["integer"], "values": [[1]]}]}, indent=4)
    assert body.decode() == indented, body.decode()
    mixed = api.results("/db/request?transaction", "INSERT INTO t(id) VALUES (7)", "SELECT max(id) AS m FROM t", "DELETE FROM t WHERE id = 7")
    assert mixed[1]["values"] == [[7]] and mixed[2]["rows_affected"] == 1, mixed
    assert api.results("/db/request", "SELECT hql_counter_add('n', 5)")[0].get("error", "") == ""
    assert api.results("/db/query", "SELECT hql_counter_get('n') AS n, (SELECT count(*) FROM hql_databases) AS d")[0]["values"] == [[5, 1]]
    # Many parts, one after the other; and an error behind the first row.
    numbers = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 300000) SELECT i, printf('%050d', i) FROM n"
    assert len(api.results("/db/query", numbers)[0]["values"]) == 300000
    broken = api.results("/db/query", "SELECT abs(column1) FROM (VALUES (1), (-9223372036854775807 - 1))", "SELECT 2")
    assert broken[0]["values"] == [[1]] and "overflow" in broken[0]["error"] and broken[1]["values"] == [[2]], broken


def refusals(api):
    endless = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT max(i) FROM n"
    for path, sql, words in [
            ("/db/query", "DELETE FROM t", "attempt to change database via query operation"),
            ("/db/query", "ATTACH '/tmp/other' AS o", "ATTACH"), ("/db/execute", "ATTACH '/tmp/other' AS o", "ATTACH"),
            ("/db/query", "PRAGMA journal_mode = delete", "can only be read"), ("/db/query", "SELECT load_extension('x')", "load_extension"),
            ("/db/query", "SELECT hql_export('hiqlite.db', '/tmp/x')", "only reads"),
            ("/db/query", "SELECT * FROM hql_query('SELECT 1')", "hql_query"),
            ("/db/execute", "INSERT INTO t(name) SELECT row FROM hql_query('SELECT 1')", "hql_query"),
            ("/db/query", "BEGIN", "transaction"), ("/db/query", "SELECT 1; DELETE FROM t", "attempt to change database"),
            ("/db/query?db_timeout=50ms", endless, "HQL_TIMEOUT"), ("/db/execute?db_timeout=50ms", endless, "HQL_TIMEOUT")]:
        assert words in api.results(path, sql)[0]["error"], (sql, api.results(path, sql))
    for method, path, body, status in [
            ("POST", "/db/execute", "{", 400), ("POST", "/db/execute", "{}", 400), ("POST", "/db/execute", "[[1]]", 400),
            ("POST", "/db/query?timeout=soon", "[]", 400), ("POST", "/db/query?freshness_strict", "[]", 400),
            ("POST", "/db/query?level=x", "[]", 400), ("POST", "/db/a%20b/query", "[]", 400),
            ("GET", "/db/query", None, 400), ("GET", "/db/execute", None, 405), ("GET", "/db/x/y/query", None, 404)]:
        answer, said = api.raw(method, path, body)
        assert answer.status == status, (path, body, answer.status, said)


def databases(api, workspace):
    assert "no database" in api.results("/db/other.db/query", "SELECT 1")[0]["error"]
    api.results("/db/other.db/execute", "CREATE TABLE o(n)", "INSERT INTO o VALUES (1)")
    assert api.results("/db/query?db=other.db", "SELECT n FROM o")[0]["values"] == [[1]]
    # A copy of all of it, back under another name; and a dump, as the sqlite3 shell writes it.
    copy = os.path.join(workspace.path, "copy.db")
    answer, whole = api.raw("GET", "/db/backup?db=other.db")
    assert answer.status == 200, whole
    with open(copy, "wb") as file:
        file.write(whole)
    plain = sqlite3.connect(copy)
    assert plain.execute("SELECT n FROM o").fetchall() == [(1,)]
    for name, body in (("again.db", whole), ("dump.db", "\n".join(["PRAGMA foreign_keys=OFF;", *plain.iterdump()]).encode())):
        answer, said = api.raw("POST", f"/db/{name}/load", body)
        assert answer.status == 200 and b"error" not in said, said
        assert api.results(f"/db/{name}/query", "SELECT n FROM o")[0]["values"] == [[1]]
    answer, said = api.raw("POST", "/db/again.db/load", whole)
    assert answer.status == 409 and b"already has tables" in said, said


# What is easily lost on the way to text and back.
ALL_KINDS = [
    "CREATE TABLE a(id INTEGER PRIMARY KEY AUTOINCREMENT, v, twice AS (v || v))",
    "INSERT INTO a(v) VALUES (1), (1.5), (0.1), (1e300), (NULL), (x'00ff'), ('it''s' || char(10) || 'two lines'), ('before' || char(0) || 'after')",
    "INSERT INTO a(id, v) VALUES (1000, 'gone')", "DELETE FROM a WHERE id = 1000",
    "CREATE TABLE \"odd \"\"name\"(k TEXT PRIMARY KEY, n) WITHOUT ROWID", "INSERT INTO \"odd \"\"name\" VALUES ('k', 1)",
    "CREATE INDEX by_v ON a(v)", "CREATE VIEW seen AS SELECT v FROM a",
    "CREATE TRIGGER counts AFTER INSERT ON a BEGIN UPDATE \"odd \"\"name\" SET n = n + 1; END",
    "CREATE VIRTUAL TABLE f USING fts5(body)", "INSERT INTO f(rowid, body) VALUES (7, 'quick brown fox')",
    "CREATE VIRTUAL TABLE r USING rtree(id, low, high)", "INSERT INTO r VALUES (3, 1, 2)",
    "CREATE VIRTUAL TABLE words USING fts5vocab(f, row)", "CREATE VIRTUAL TABLE bare USING fts5(body, content = '')",
    "CREATE VIRTUAL TABLE outside USING fts5(v, content=late)", "CREATE TABLE late(v) -- a comment at the end\n",
    "INSERT INTO late VALUES ('one'), ('two'), ('three')", "DELETE FROM late WHERE v = 'one'", "INSERT INTO outside(outside) VALUES ('rebuild')"]


def dump_and_back(api, workspace):
    """As text, for the stock shell and for another database here."""
    assert all("error" not in each for each in api.results("/db/kinds.db/execute", *ALL_KINDS))
    answer, text = api.raw("GET", "/db/backup?db=kinds.db&fmt=sql")
    assert (answer.status, answer.headers["Content-Type"]) == (200, "application/sql"), text
    answer, said = api.raw("POST", "/db/kinds2.db/load", text)
    assert answer.status == 200 and b"error" not in said, said
    path = os.path.join(workspace.path, "from_text.db")
    done = subprocess.run(["sqlite3", path], input=text, capture_output=True, check=False)
    assert (done.returncode, done.stderr) == (0, b""), done.stderr
    shell = sqlite3.connect(path)
    for sql in ("SELECT id, typeof(v), hex(v), twice IS NULL FROM a", "SELECT * FROM \"odd \"\"name\"", "SELECT seq FROM sqlite_sequence",
                "SELECT rowid, body FROM f WHERE f MATCH 'brown'", "SELECT * FROM r", "SELECT type, name FROM sqlite_master ORDER BY name",
                "SELECT count(*) FROM seen", "SELECT term FROM words", "SELECT v FROM outside WHERE outside MATCH 'three'"):
        want = api.results("/db/kinds.db/query", sql)[0]["values"]
        assert want, sql
        assert api.results("/db/kinds2.db/query", sql)[0]["values"] == want, sql
        assert [list(row) for row in shell.execute(sql)] == want, sql
    # A table that counts has been here, and left its list of counts.
    api.results("/db/counted.db/execute", "CREATE TABLE c(id INTEGER PRIMARY KEY AUTOINCREMENT)", "INSERT INTO c VALUES (1)", "DROP TABLE c",
                "CREATE TABLE d(v)")
    answer, said = api.raw("POST", "/db/counted2.db/load", api.raw("GET", "/db/backup?db=counted.db&fmt=sql")[1])
    assert answer.status == 200 and b"error" not in said, said
    answer, said = api.raw("GET", "/db/backup?fmt=xml")
    assert answer.status == 400 and b"fmt=xml is not known" in said, said


def clients(workspace):
    """Two clients write through followers while the leader dies. Nothing that they were told is lost, and nothing is there twice."""
    python = pyrqlite()
    cluster = Cluster(workspace, 3, STEADY).start().wait_healthy()
    leader = cluster.leader()
    ports = [api_port(cluster, server.node_id) for server in cluster.followers()]
    js = javascript(workspace, [f"http://127.0.0.1:{port}" for port in ports])
    connection = python.connect(host="127.0.0.1", port=ports[0])
    cursor = connection.cursor()
    cursor.execute("CREATE TABLE t(id INTEGER PRIMARY KEY, name TEXT UNIQUE)")

    def insert(n):
        cursor.execute("INSERT INTO t(name) VALUES (?)", (f"python {n}",))
        assert cursor.lastrowid == 2 * n + 1
        js.send(json.dumps({"execute": [["INSERT INTO t(name) VALUES (?)", f"js {n}"]]}))
        answer = json.loads(js.line())
        assert not answer["error"], answer

    for n in range(20):
        if n == 10:
            leader.kill()
        insert(n)
    js.send(json.dumps({"query": "SELECT count(*) AS n, count(DISTINCT name) AS d FROM t"}))
    assert json.loads(js.line())["rows"] == [{"n": 40, "d": 40}]
    cursor.execute("SELECT name FROM t WHERE name = :name", {"name": "python 19"})
    assert [tuple(row) for row in cursor.fetchall()] == [("python 19",)]
    leader.start()
    late = Api(api_port(cluster, leader.node_id))
    wait_until(lambda: late.raw("GET", "/readyz")[0].status == 200, "the node that died to be ready")
    assert late.results("/db/query", "SELECT count(*) FROM t")[0]["values"] == [[40]]
    js.end()
    connection.close()
    cluster.stop()


SCENES = scenes(forms, outside=(clients,))
