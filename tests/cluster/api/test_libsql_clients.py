"""libSQL's clients against nodes of ours, unchanged from their registries, and the parts of their protocol that these clients do not use
(docs/reference/http.md, "libSQL")."""
import base64
import json
import os
import sqlite3
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import PATIENCE, STEADY, Cluster, scenes, wait_until  # noqa: E402
from harness.hosts import Driver, drizzle_kit_modules, libsql_modules  # noqa: E402
from harness.rqlite import Api, api_port  # noqa: E402

sys.path.append(os.path.join(os.path.dirname(__file__), "..", "..", "house"))
from packages import pip_modules  # noqa: E402

SECRET = "a long secret for clients"


class Stream:
    """One stream of a node, by hand: ask() sends one request for each argument, run() one SQL text."""

    def __init__(self, port, path="/v3/pipeline"):
        self.api, self.path, self.baton = Api(port), path, None

    def post(self, body, path=None):
        answer, said = self.api.raw("POST", path or self.path, json.dumps(body))
        return answer.status, said.decode()

    def ask(self, *requests):
        status, said = self.post({"baton": self.baton, "requests": requests})
        assert status == 200, said
        answer = json.loads(said)
        assert answer["baton"] is None or answer["baton"] != self.baton
        self.baton = answer["baton"]
        return [result.get("response") or result["error"] for result in answer["results"]]

    def run(self, sql, *values):
        """The first row as Python values; or the code of the error."""
        answer = self.ask({"type": "execute", "stmt": {"sql": sql, "args": [written(value) for value in values]}})[0]
        if "code" in answer:
            return answer["code"]
        return [read(value) for value in answer["result"]["rows"][0]] if answer["result"]["rows"] else []


def written(value):
    if value is None:
        return {"type": "null"}
    if isinstance(value, bytes):
        return {"type": "blob", "base64": base64.b64encode(value).decode().rstrip("=")}
    kind = {int: "integer", float: "float", str: "text"}[type(value)]
    return {"type": kind, "value": str(value) if kind == "integer" else value}


def read(value):
    if value["type"] == "blob":
        assert "=" not in value["base64"]
        return base64.b64decode(value["base64"] + "===")
    return int(value["value"]) if value["type"] == "integer" else value.get("value")


def forms(workspace):
    cluster = Cluster(workspace, 1).start().wait_healthy()
    port = api_port(cluster, 1)
    for path, status in (("/v2", 200), ("/v3", 200), ("/v3-protobuf", 404)):
        assert Api(port).raw("GET", path)[0].status == status
    # Its client never comes back. Whoever wants to write there gets through all the same (at the end of this test).
    lost = Stream(port, "/db/lost.db/v2/pipeline")
    assert lost.run("CREATE TABLE t(n)") == [] and lost.run("BEGIN IMMEDIATE") == [] and lost.run("INSERT INTO t VALUES (1)") == []
    next_writer = Stream(port, "/db/lost.db/v3/pipeline")
    values_and_requests(port)
    transactions(port)
    cursors(port)
    refusals(port)
    wait_until(lambda: next_writer.run("INSERT INTO t VALUES (2)") == [], "the transaction whose client has gone to end")
    assert next_writer.run("SELECT count(*), max(n) FROM t") == [1, 2]
    status, said = lost.post({"baton": lost.baton, "requests": [{"type": "execute", "stmt": {"sql": "COMMIT"}}]})
    assert status == 410 and json.loads(said)["code"] == "STREAM_EXPIRED", said
    cluster.stop()


def values_and_requests(port):
    one = Stream(port)
    one.run("CREATE TABLE t(id INTEGER PRIMARY KEY, name Varchar(9) UNIQUE)")
    values = [None, 2**63 - 1, -2**63, 1.5, 3.0, "é\"\n", "", b"", b"\0", b"\0\xff", b"abc"]
    assert one.run("SELECT " + ", ".join("?" * len(values)), *values) == values
    inserted, stored, described, rows, autocommit, _, closed = one.ask(
        {"type": "execute", "stmt": {"sql": "INSERT INTO t VALUES (7, :a)", "named_args": [{"name": "a", "value": written("x")}]}},
        {"type": "store_sql", "sql_id": 1, "sql": "SELECT id, name, 1 FROM t WHERE id = ?"},
        {"type": "describe", "sql_id": 1}, {"type": "execute", "stmt": {"sql_id": 1, "args": [written(7)], "unknown": {"a": [1, {}]}}},
        {"type": "get_autocommit"}, {"type": "close"}, {"type": "get_autocommit"})
    assert (inserted["result"]["affected_row_count"], inserted["result"]["last_insert_rowid"]) == (1, "7"), inserted
    assert int(inserted["result"]["replication_index"]) > 0 and stored == {"type": "store_sql"}
    assert described["result"]["params"] == [{"name": None}] and described["result"]["is_readonly"], described
    assert described["result"]["cols"] == rows["result"]["cols"] == [
        {"name": "id", "decltype": "INTEGER"}, {"name": "name", "decltype": "Varchar(9)"}, {"name": "1", "decltype": None}]
    assert rows["result"]["rows"] == [[written(7), written("x"), written(1)]] and autocommit["is_autocommit"]
    assert "closed" in closed["message"] and one.baton is None
    # A batch: what runs depends on how the steps before it went.
    ok, wrong = {"type": "ok", "step": 0}, {"type": "error", "step": 0}
    conditions = [None, ok, wrong, {"type": "not", "cond": ok}, {"type": "and", "conds": [wrong, {"type": "is_autocommit"}]},
                  {"type": "or", "conds": [ok, {"type": "not", "cond": {"type": "is_autocommit"}}]}]
    steps = [{"condition": condition, "stmt": {"sql": "SELECT 1", "want_rows": False}} for condition in conditions]
    steps[0]["stmt"]["sql"] = "INSERT INTO t VALUES (7, 'y')"
    result = one.ask({"type": "batch", "batch": {"steps": steps}})[0]["result"]
    assert [step is not None and step["rows"] == [] for step in result["step_results"]] == [False, False, True, True, True, False], result
    assert result["step_errors"] == [{"message": "UNIQUE constraint failed: t.id", "code": "SQLITE_CONSTRAINT"}, *[None] * 5]
    script = "-- a comment\nPRAGMA foreign_keys; VACUUM; INSERT INTO t VALUES (8, ';'); BEGIN; DELETE FROM t; ROLLBACK; -- the end"
    assert one.ask({"type": "sequence", "sql": script}, {"type": "sequence", "sql": ""}) == [{"type": "sequence"}] * 2
    assert one.run("SELECT count(*) FROM t") == [2]


def transactions(port):
    one, two = Stream(port), Stream(port)
    assert one.run("BEGIN") == [] and one.run("INSERT INTO t(name) VALUES ('one')") == []
    assert one.run("SELECT count(*) FROM t") == [3] and two.run("SELECT count(*) FROM t") == [2]
    assert not one.ask({"type": "get_autocommit"})[0]["is_autocommit"]
    # An error that ends the transaction: nothing of it may run by itself afterwards.
    assert one.run("INSERT OR ROLLBACK INTO t(id) VALUES (7)") == "SQLITE_CONSTRAINT"
    assert one.run("INSERT INTO t(name) VALUES ('stray')") == "SQLITE_ABORT"
    assert one.run("COMMIT") == "SQLITE_ABORT" and one.run("BEGIN") == []
    assert one.run("INSERT OR ROLLBACK INTO t(id) VALUES (7)") == "SQLITE_CONSTRAINT"
    assert one.run("ROLLBACK TO x") == "SQLITE_ABORT" and one.run("ROLLBACK") == [] and one.run("ROLLBACK") == "SQLITE_ERROR"
    assert one.run("BEGIN TRANSACTION READONLY") == [] and one.run("DELETE FROM t") == "SQLITE_READONLY" and one.run("COMMIT") == []
    assert one.run("SELECT count(*) FROM t") == [2]
    # What a client sets is gone with its stream.
    assert one.run("PRAGMA foreign_keys") == [1] and one.run("PRAGMA foreign_keys = OFF") == [] and one.run("CREATE TEMP TABLE mine(a)") == []
    one.ask({"type": "close"})
    for _ in range(3):
        fresh = Stream(port)
        assert fresh.run("PRAGMA foreign_keys") == [1] and fresh.run("SELECT count(*) FROM temp.sqlite_master") == [0]
        fresh.ask({"type": "close"})


def cursors(port):
    one = Stream(port)
    numbers = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 40000) SELECT i, printf('%01000d', i) FROM n"
    steps = [{"stmt": {"sql": numbers}}, {"stmt": {"sql": "SELECT 1"}, "condition": {"type": "error", "step": 0}}, {"stmt": {"sql": "SELEC"}}]
    status, said = one.post({"batch": {"steps": steps}}, "/v3/cursor")
    one.baton = json.loads(said.split("\n", 1)[0])["baton"]
    assert one.run("SELECT 1") == [1]  # the stream goes on
    _, begin, *rows, end, error = map(json.loads, said.splitlines())
    assert status == 200 and begin["type"] == "step_begin" and len(begin["cols"]) == 2
    assert len(rows) == 40000 and rows[-1] == {"type": "row", "row": [written(40000), written(f"{40000:01000}")]}
    assert end["type"] == "step_end" and (error["type"], error["step"], error["error"]["code"]) == ("step_error", 2, "SQLITE_ERROR")
    one = Stream(port)
    too_large = one.ask({"type": "execute", "stmt": {"sql": numbers}})[0]
    assert too_large["code"] == "SQLITE_TOOBIG" and "32 MiB" in too_large["message"], too_large
    assert one.run("SELECT 1") == [1]


def refusals(port):
    one = Stream(port)
    for sql, words in [("ATTACH '/tmp/other' AS o", "ATTACH"), ("VACUUM INTO '/tmp/other'", "ATTACH"),
                       ("SELECT load_extension('x')", "load_extension"),
                       ("SELECT hql_export('hiqlite.db', '/tmp/x')", "hql_export"), ("SELECT * FROM hql_query('SELECT 1')", "hql_query"),
                       ("PRAGMA writable_schema = ON", "writable_schema"), ("SELECT 1; SELECT 2", "one statement"), ("-- nothing", "no statement"),
                       ("SELECT ?", "1 parameter, 0 values")]:
        answer = one.ask({"type": "execute", "stmt": {"sql": sql}})[0]
        assert words in answer["message"], (sql, answer)
    select, close = {"type": "execute", "stmt": {"sql": "SELECT 1"}}, {"type": "close"}
    for path, body, status in [
            ("/v3/pipeline", {}, 400), ("/v3/pipeline", {"requests": [{"type": "dance"}]}, 400), ("/v3/cursor", {"requests": [close]}, 400),
            ("/v3/pipeline", {"baton": "1.1.0", "requests": [close]}, 410), ("/v3/pipeline", {"baton": "9.1.0", "requests": [close]}, 410),
            ("/v3-protobuf/pipeline", {}, 404), ("/db/no%20name/v3/pipeline", {"requests": [select]}, 400),
            ("/v1/execute", {"stmt": {"sql": "SELEC"}}, 400), ("/db/x/v3/dance", {}, 404), ("/v3/pipeline?level=x", {}, 400)]:
        answered, said = one.post(body, path)
        assert answered == status and ("message" in json.loads(said) or "dance" in path), (path, body, answered, said)


def statement(sql):
    return {"type": "execute", "stmt": {"sql": sql}}


def new_databases(workspace):
    """A database that does not exist is empty. Only a write creates it, with the pragmas and the transaction that its stream has by then."""
    cluster = Cluster(workspace, 3, STEADY).start().wait_healthy()
    ports = [api_port(cluster, server.node_id) for server in (*cluster.followers(), cluster.leader())]
    tables = "SELECT count(*) FROM sqlite_master"

    def streams(name):
        return [Stream(port, f"/db/{name}/v3/pipeline") for port in ports]

    one, two, _ = streams("a")
    for sql, answer in [(tables, [0]), ("PRAGMA table_info(t)", []), ("SELECT * FROM t", "SQLITE_ERROR"), ("DELETE FROM t", "SQLITE_ERROR"),
                        ("BEGIN READONLY", []), ("CREATE TABLE t(a)", "SQLITE_READONLY"), ("COMMIT", []), ("PRAGMA foreign_keys = OFF", []),
                        ("PRAGMA busy_timeout = 1234", [1234]), ("BEGIN", []), (tables, [0]), ("SAVEPOINT s", [])]:
        assert one.run(sql) == answer, sql
    assert two.ask({"type": "describe", "sql": "CREATE TABLE t(a)"})[0]["result"]["is_readonly"] is False
    assert all(b'"a"' not in Api(port).raw("GET", "/databases")[1] for port in ports)
    for sql, answer in [("CREATE TABLE gone(a)", []), ("ROLLBACK TO s", []), ("CREATE TABLE t(a)", []), ("PRAGMA foreign_keys", [0]),
                        ("PRAGMA busy_timeout", [1234])]:
        assert one.run(sql) == answer, sql
    assert two.run(tables) == [0] and one.run("COMMIT") == [] and two.run("SELECT group_concat(name) FROM sqlite_master") == ["t"]
    # Another client creates it. A transaction that has read keeps its snapshot, and cannot write.
    one, two, three = streams("b")
    assert one.run("BEGIN") == two.run("BEGIN") == [] and one.run(tables) == [0]
    assert three.ask({"type": "sequence", "sql": "SELECT 1; CREATE TABLE t(a); INSERT INTO t VALUES (1)"}) == [{"type": "sequence"}]
    assert one.run(tables) == [0] and one.run("CREATE TABLE u(a)") == "SQLITE_BUSY" and one.run("ROLLBACK") == []
    assert two.run("INSERT INTO t VALUES (2)") == two.run("COMMIT") == [] and one.run("SELECT count(*) FROM t") == [2]
    one = streams("c")[0]
    assert one.run("BEGIN") == [] and one.run("SELECT hql_counter_add('n', 1)") != "SQLITE_ERROR" and one.run("ROLLBACK") == []
    assert one.run("SELECT hql_counter_get('n')") in ([None], [0])
    cluster.stop()


SCHEMA = """CREATE TABLE t(a INTEGER PRIMARY KEY); INSERT INTO t VALUES (1); CREATE TABLE c(a REFERENCES t DEFERRABLE INITIALLY DEFERRED);
            CREATE TRIGGER r BEFORE INSERT ON t WHEN new.a = 13 BEGIN SELECT RAISE(ROLLBACK, 'unlucky'); END;"""
CONFLICT, ORPHAN = "INSERT OR ROLLBACK INTO t VALUES (1)", "INSERT INTO c VALUES (99)"
ENDS = [["COMMIT"], ["END"], ["ROLLBACK"], ["RELEASE s"], ["ROLLBACK TO s"], ["BEGIN"], ["SELEC"], ["INSERT INTO t VALUES (1)"], [CONFLICT],
        ["INSERT INTO t VALUES (13)"], [CONFLICT, "BEGIN"], [CONFLICT, "SAVEPOINT s"], [CONFLICT, "COMMIT"], [CONFLICT, "SELEC"],
        [CONFLICT, "ROLLBACK TO s"], [ORPHAN, "COMMIT"], [ORPHAN, "RELEASE s"], [ORPHAN, "COMMIT", "DELETE FROM c", "COMMIT"], ["VACUUM"]]


def autocommit(workspace):
    """After each statement, a client that asks has the state and the rows of plain SQLite."""
    libsql, _ = python()
    cluster = Cluster(workspace, 1).start().wait_healthy()
    port = api_port(cluster, 1)
    one = Stream(port)
    one.ask({"type": "sequence", "sql": SCHEMA})
    plain = sqlite3.connect(":memory:", isolation_level=None)
    plain.executescript("PRAGMA foreign_keys = ON;" + SCHEMA)

    def by_request(sql):
        done, state = one.ask(statement(sql), {"type": "get_autocommit"})
        return "code" not in done, state["is_autocommit"]

    def by_condition(sql):
        steps = [{"stmt": {"sql": sql}}, {"stmt": {"sql": "SELECT 1"}, "condition": {"type": "is_autocommit"}}]
        result = one.ask({"type": "batch", "batch": {"steps": steps}})[0]["result"]
        assert result["step_errors"][1] is None, result
        return tuple(step is not None for step in result["step_results"])

    rows = "SELECT group_concat(a) FROM t"
    for run in (by_request, by_condition):
        for begin in ("BEGIN", "BEGIN IMMEDIATE", "SAVEPOINT s"):
            for end in ENDS:
                for sql in [begin, "INSERT INTO t VALUES (2)", *end, "INSERT INTO t VALUES (3)", "ROLLBACK"]:
                    assert run(sql) == (succeeds(plain, sql), not plain.in_transaction), (run.__name__, begin, end, sql)
                assert one.run(rows) == list(plain.execute(rows).fetchone()), (begin, end)
                assert succeeds(plain, "DELETE FROM t WHERE a > 1") and one.run("DELETE FROM t WHERE a > 1") == []
    # A client may roll back after any error.
    assert by_request("BEGIN") == (True, False) and by_request(CONFLICT) == (False, True) and by_request("ROLLBACK") == (True, True)
    # A write that runs out of time ends its transaction.
    slow = Stream(port, "/v3/pipeline?db_timeout=200ms")
    endless = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) INSERT INTO t SELECT max(i) FROM n"
    _, failed, state = slow.ask(statement("BEGIN"), statement(endless), {"type": "get_autocommit"})
    assert "code" in failed and state["is_autocommit"], (failed, state)
    # One write and its end are forwarded. Its text may have more statements, but leaves no transaction open.
    for sql, fails in (("INSERT INTO t VALUES (5); DELETE FROM t WHERE rowid = last_insert_rowid()", False),
                       ("INSERT INTO t VALUES (5); BEGIN", True), ("INSERT INTO t VALUES (1); -- again", True)):
        result, state, _ = Stream(port).ask(statement(sql), {"type": "get_autocommit"}, {"type": "close"})
        assert ("code" in result) == fails and state["is_autocommit"] and one.run(rows) == ["1"], result
    # Python's client begins its transactions by itself, when it believes that there is none.
    plain.isolation_level = ""
    client = libsql.connect(f"http://127.0.0.1:{port}")
    for number, (wrong, end) in enumerate((wrong, end) for wrong in (CONFLICT, "INSERT INTO t VALUES (1)") for end in ("commit", "rollback")):
        for sql in (f"INSERT INTO t VALUES ({20 + number})", wrong, f"INSERT INTO t VALUES ({30 + number})"):
            assert (succeeds(client, sql), client.in_transaction) == (succeeds(plain, sql), plain.in_transaction), (wrong, end, sql)
        for connection in (client, plain):
            getattr(connection, end)()
        assert not client.in_transaction and client.execute(rows).fetchone() == plain.execute(rows).fetchone(), (wrong, end)
    # JavaScript's never asks. What it sends after the error must not be committed.
    js = JavaScript(workspace, f"http://127.0.0.1:{port}")
    js.run(f"kept.tx = await client.transaction('write'); await kept.tx.execute('{CONFLICT}').catch(() => 0)")
    assert "code" in js.ask("await kept.tx.execute('INSERT INTO t VALUES (40)')")
    js.run("await kept.tx.rollback()")
    assert js.run("return (await client.execute('SELECT a FROM t WHERE a = 40')).rows") == []
    js.driver.end()
    cluster.stop()


def succeeds(connection, sql):
    try:
        connection.execute(sql)
    except (sqlite3.Error, ValueError):
        return False
    return True


DRIZZLE_SCHEMA = """
import { sql } from 'drizzle-orm';
import { check, integer, sqliteTable, text } from 'drizzle-orm/sqlite-core';
export const users = sqliteTable('users', { id: integer('id').primaryKey(), %s }, () => [%s]);
export const posts = sqliteTable('posts', { author: integer('author').references(() => users.id, { onDelete: 'cascade' }) });
"""


def drizzle_kit(workspace):
    """`drizzle-kit push` creates a database, and changes its tables."""
    os.symlink(drizzle_kit_modules(), os.path.join(workspace.path, "node_modules"))
    cluster = Cluster(workspace, 1).start().wait_healthy()
    port = api_port(cluster, 1)

    def push(columns, checks=""):
        with open(os.path.join(workspace.path, "schema.ts"), "w", encoding="utf-8") as file:
            file.write(DRIZZLE_SCHEMA % (columns, checks))
        words = ["node_modules/.bin/drizzle-kit", "push", "--dialect=turso", "--schema=schema.ts", f"--url=http://127.0.0.1:{port}/db/shop/"]
        done = subprocess.run(words, cwd=workspace.path, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=4 * PATIENCE)
        assert done.returncode == 0 and "Error" not in done.stdout + done.stderr, done
        return done.stdout

    def run(sql):
        return Stream(port, "/db/shop/v3/pipeline").run(sql)

    assert "Changes applied" in push("name: text('name')")
    assert run("INSERT INTO users VALUES (1, 'Ada')") == run("INSERT INTO posts VALUES (1)") == []
    changed = "name: text('name'), mail: text('mail').unique(), age: integer('age').notNull().default(18)"
    assert "Changes applied" in push(changed)
    assert "Changes applied" in push(changed, "check('adult', sql`age >= 18`)")  # rebuilds the table, which must not cascade
    assert run("UPDATE users SET age = 1") == "SQLITE_CONSTRAINT"
    assert run("SELECT name, mail, age FROM users JOIN posts ON author = id") == ["Ada", None, 18]
    cluster.stop()


# Each line is the body of an async function with `client` and `kept`, an object that lasts. Answers with what it returns, or with the error.
JAVASCRIPT = """
const { createClient } = require('@libsql/client');
const [url, authToken] = process.argv.slice(2);
const client = createClient({ url, authToken, intMode: 'bigint' });
const Work = (async () => {}).constructor;
const kept = { createClient, url, authToken, require };
const plain = (key, value) => typeof value === 'bigint' ? Number(value) : value instanceof ArrayBuffer ? [...new Uint8Array(value)] : value;
(async () => {
  for await (const line of require('readline').createInterface({ input: process.stdin })) {
    const done = new Work('client', 'kept', line)(client, kept);
    const answer = await done.then((value) => ({ value }), ({ code, message }) => ({ code, message }));
    console.log(JSON.stringify(answer, plain));
  }
})();
"""


class JavaScript:
    def __init__(self, workspace, url):
        modules = libsql_modules()
        program = os.path.join(workspace.path, "client.js")
        with open(program, "w", encoding="utf-8") as file:
            file.write(JAVASCRIPT)
        self.driver = Driver(["node", program, url, SECRET], workspace.path, env=dict(os.environ, NODE_PATH=modules))

    def ask(self, code):
        self.driver.send(code)
        return json.loads(self.driver.line())

    def run(self, code):
        answer = self.ask(code)
        assert "code" not in answer and "message" not in answer, (code, answer)
        return answer.get("value")


def python():
    sys.path.append(pip_modules("libsql", "libsql-client"))
    import libsql
    import libsql_client
    return libsql, libsql_client


def clients(workspace):
    """Clients write through followers while the leader dies. Nothing that they were told is lost, and nothing is there twice."""
    libsql, libsql_client = python()
    cluster = Cluster(workspace, 3, STEADY + f'secret_api = "{SECRET}"\n').start().wait_healthy()
    leader = cluster.leader()
    urls = [f"http://127.0.0.1:{api_port(cluster, server.node_id)}" for server in cluster.servers if server is not leader]
    js = JavaScript(workspace, urls[0])
    javascript(js)
    database = libsql.connect(urls[1], auth_token=SECRET)
    with libsql_client.create_client_sync(urls[1], auth_token=SECRET) as other:
        for n in range(12):
            if n == 6:
                js.run("kept.tx = await client.transaction('write'); await kept.tx.execute(\"INSERT INTO t(name) VALUES ('over it')\")")
                leader.kill()
                js.run("await kept.tx.commit()")
            js.run(f"await client.execute({{ sql: 'INSERT INTO t(name) VALUES (?)', args: ['js {n}'] }})")
            database.execute("INSERT INTO t(name) VALUES (?)", (f"python {n}",))
            database.commit()
            assert tuple(other.batch([("INSERT INTO t(name) VALUES (?)", [f"other {n}"]), "SELECT changes()"])[1].rows[0]) == (1,)
        database.execute("DELETE FROM t")
        database.rollback()
        row = other.execute("SELECT count(*), count(DISTINCT name), x'00ff', ? FROM t", [2**62 + 1]).rows[0]
        assert tuple(row) == (37, 37, b"\0\xff", 2**62 + 1), row
        try:
            other.execute("INSERT INTO t(name) VALUES ('js 1')")
            raise AssertionError("a name was there twice")
        except libsql_client.LibsqlError as error:
            assert error.code == "SQLITE_CONSTRAINT", error
    assert database.execute("SELECT count(*) FROM t WHERE name LIKE 'js %'").fetchone() == (12,)
    assert js.run("return (await client.execute('SELECT count(*) AS n FROM t')).rows") == [{"n": 37}]
    js.driver.end()
    cluster.stop()


def javascript(js):
    """What an application does with @libsql/client."""
    js.run("await client.executeMultiple('CREATE TABLE t(id INTEGER PRIMARY KEY, name TEXT UNIQUE); CREATE TABLE u(t INTEGER REFERENCES t(id))')")
    first = js.run("const { lastInsertRowid, rowsAffected } = await client.execute({ sql: 'INSERT INTO t(name) VALUES (:name)', "
                   "args: { name: 'first' } }); return [lastInsertRowid, rowsAffected]")
    assert first == [1, 1], first
    values = js.run("const answer = await client.execute({ sql: 'SELECT ? = 4611686018427387905, ?, ?, ?', "
                    "args: [4611686018427387905n, new Uint8Array([0, 255]), 1.5, null] }); return Array.from(answer.rows[0])")
    assert values == [1, [0, 255], 1.5, None], values
    for code, sql in (("SQLITE_CONSTRAINT", "INSERT INTO u VALUES (77)"), ("SQLITE_ERROR", "SELEC")):
        assert js.ask(f"await client.execute('{sql}')")["code"] == code
    assert js.run("return (await client.batch(['DELETE FROM t', 'SELECT count(*) AS n FROM t'], 'write'))[1].rows") == [{"n": 0}]
    failed = js.ask("await client.batch([\"INSERT INTO t(name) VALUES ('gone')\", 'INSERT INTO missing VALUES (1)'], 'write')")
    assert failed["code"] == "SQLITE_ERROR" and "no such table: missing" in failed["message"], failed
    js.run("const tx = await client.transaction('write'); await tx.execute(\"INSERT INTO t(name) VALUES ('gone')\"); await tx.rollback()")
    refused = js.ask("const bad = kept.createClient({ url: kept.url, authToken: 'wrong' }); await bad.execute('SELECT 1')")
    assert "secret_api" in refused["message"], refused
    # Drizzle ORM over it. What it inserts stays away from the names that are counted.
    js.run("const { drizzle } = kept.require('drizzle-orm/libsql'); const { sqliteTable, integer } = kept.require('drizzle-orm/sqlite-core'); "
           "const u = sqliteTable('u', { t: integer('t') }); const db = drizzle(kept.createClient(kept)); "
           "await db.transaction(async (tx) => { await tx.insert(u).values({ t: null }); }); "
           "await db.transaction(async (tx) => { await tx.delete(u); tx.rollback(); }).catch(() => 0); "
           "const rows = await db.select().from(u); if (rows.length !== 1) throw new Error(`${rows.length} rows`)")
    assert js.run("return (await client.execute('SELECT count(*) AS n FROM t')).rows") == [{"n": 0}]


SCENES = scenes(new_databases, slow=(forms,), outside=(autocommit, drizzle_kit, clients))
