"""Users of the HTTP API who have logged in and mean harm (ARCHITECTURE 5.4): they stay inside their database and their share of the node, and
what cannot be interrupted costs the others nothing."""
import contextlib
import functools
import http.client
import json
import os
import re
import socket
import sqlite3
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import PATIENCE, scenes, wait_until  # noqa: E402
from harness.large import Memory  # noqa: E402
from harness.harmful_sql import ENDLESS, MEMORY_BOMB  # noqa: E402
from harness.http_client import api, ask  # noqa: E402
from harness.users import basic  # noqa: E402
from harness.many_users import Client, at_once, shared, starts_of  # noqa: E402

NOT_APPLIED = "not applied"


def functions_in_the_schema(workspace):
    """SQLite asks no authorizer about a DEFAULT, nor about a CHECK that is added later or comes in a file."""
    server = shared(workspace).servers[0]
    writer = Client(server, "writer")
    for send in (writer.stream, writer.execute):
        for call in ("hql_drop_database('other.db')", "hql_status()", "fts3_tokenizer('z', x'4141414141414141')"):
            said = send(f"CREATE TEMP TABLE d(a, x DEFAULT ({call}))", "INSERT INTO d(a) VALUES (1)")
            assert call.split("(", maxsplit=1)[0] in said and '"error"' in said, said
            assert "not possible in a CHECK" in send(f"/**/ alter TABLE t ADD y check (1 + {call})")
    assert "in a CHECK" in writer.execute(["ALTER TABLE t ADD y CHECK ((0 AND $a(')) OR hql_drop_database('other.db'))", 1])
    assert "error" not in writer.execute("ALTER TABLE t ADD y CHECK (length(y) < 9)", "CREATE VIRTUAL TABLE f USING fts4(x, tokenize=porter)")
    with contextlib.closing(sqlite3.connect(":memory:")) as made:
        made.create_function("hql_drop_database", 1, str)
        made.execute("CREATE TABLE c(x CHECK (hql_drop_database('other.db')))")
        assert "not possible in a CHECK" in Client(server, "writer", "own2.db").post("load", made.serialize())
    assert Client(server, "admin", "other.db").value("SELECT count(*) FROM t") == 0


def streams_of_others(workspace):
    """A stream leaves no trigger to the next one, and who may only read cannot write by a SELECT."""
    server = shared(workspace).servers[0]
    writer = Client(server, "writer")
    for follows in ("admin", "writer"):
        assert '"error"' not in writer.stream("CREATE TRIGGER temp.r AFTER INSERT ON t BEGIN SELECT raise(FAIL, 'left'); END")
        assert '"error"' not in Client(server, follows).stream("BEGIN", "INSERT INTO t VALUES (1)", "COMMIT")
    for statement in ("CREATE VIRTUAL TABLE f USING fts4(x)", "INSERT INTO f VALUES ('a')", "INSERT INTO f VALUES ('b')"):
        writer.execute(statement)
    assert "READONLY" in Client(server, "reader").stream("SELECT optimize(f) FROM f LIMIT 1")
    assert writer.value("SELECT count(*) FROM f_segdir") == 2


def transaction_without_end(workspace):
    server = shared(workspace).servers[0]
    server.stop()  # the short limit is not for the statements that create the databases
    server.start(HQL_STATEMENT_TIMEOUT_MS="500").run("status", "--wait", "healthy")
    reader = Client(server, "reader")
    said = json.loads(reader.post("v3/pipeline", {"requests": [{"type": "execute", "stmt": {"sql": "BEGIN"}}]}))

    def ended():
        said.update(json.loads(reader.post("v3/pipeline", {"baton": said["baton"], "requests": [{"type": "get_autocommit"}]})))
        return said.get("message")
    assert "open for longer" in wait_until(ended, "the end of the transaction")


def memory_of_sqlite(workspace):
    """Many statements together get half of the memory, and the node gives it back."""
    server = shared(workspace, limits=[f"--data={1 << 30}"]).servers[0]
    reader, pid = Client(server, "reader"), server.process.pid
    memory = Memory([pid])
    for said in at_once(3 * [lambda: reader.query(MEMORY_BOMB), lambda: reader.stream(MEMORY_BOMB)]):
        assert "out of memory" in said, said
    assert memory.more()[0] < 600, memory.more()
    assert server.status()["state"] == "healthy"
    wait_until(lambda: Memory.read(pid, "VmRSS") < memory.before[pid] + 64, "memory to be given back", patience=2 * PATIENCE)


def memory_of_answers(workspace):
    """Short requests whose JSON is huge."""
    server = shared(workspace).servers[0]
    writer, limited = Client(server, "writer"), Client(server, "limited")
    memory = Memory([server.process.pid])
    zeros = "SELECT CAST(zeroblob(25000000) AS TEXT)"  # six bytes of JSON for each
    assert len(writer.query(zeros)) > 150e6
    assert len(writer.post("v3/cursor", {"batch": {"steps": [{"stmt": {"sql": zeros}}]}})) > 150e6
    assert "32 MiB" in writer.stream(zeros) and "32 MiB" in writer.execute(f"SELECT 1; {zeros} UNION ALL {zeros}")
    assert "`bytes`" in limited.query(zeros)
    assert len(writer.query("SELECT json_extract('{}', hex(zeroblob(1000000)))")) < 3000
    name = '"' + 20000 * "n" + '"'
    assert "names of the columns" in writer.query(f"SELECT {', '.join(100 * '*')} FROM (SELECT 1 {name})")
    rows = f"WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c LIMIT 8000) SELECT NULL {name} FROM c"
    assert len(writer.execute(rows, options="associative")) > 160e6
    writer.execute(f"CREATE TABLE e(x CONSTRAINT {name} CHECK (0))")
    assert writer.execute("INSERT OR ROLLBACK INTO e VALUES (1)", *(80000 * "a")).count('"error"') == 80001
    stored = {"type": "store_sql", "sql_id": 1, "sql": "--" + 1000000 * "x"}
    assert '"error"' not in writer.stream(stored, *(300 * [{"type": "sequence", "sql_id": 1}]))
    assert "at most 100000 statements" in writer.query(*(3000000 * "a"))
    assert "at most 1000000 values" in writer.query(*(500 * [["a"] + 10000 * [1]]))
    assert memory.more()[0] < 150, memory.more()
    assert server.status()["state"] == "healthy"


def shares(workspace):
    """Connections and answers that one user keeps leave room for the others. A script counts with all its statements."""
    server = shared(workspace, limits=["--nofile=400"]).servers[0]
    reader, writer, limited = (Client(server, user) for user in ("reader", "writer", "limited"))

    def keep(action, body):
        connection = kept.enter_context(contextlib.closing(http.client.HTTPConnection(reader.address, timeout=PATIENCE)))
        connection.connect()
        connection.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 65536)
        connection.request("POST", "/db/own.db/" + action, json.dumps(body), reader.login)
        return kept.enter_context(connection.getresponse()).status
    with contextlib.ExitStack() as kept:
        assert [keep("query", ["SELECT 1"]) for _ in range(101)] == 100 * [200] + [429]
        assert writer.value("SELECT 1") == 1
    wait_until(lambda: "values" in reader.query("SELECT 1"), "the connections to be gone")
    with contextlib.ExitStack() as kept:
        answers = [keep("v1/execute", {"stmt": {"sql": "SELECT hex(zeroblob(15000000))"}}) for _ in range(10)]
        assert answers.count(200) in (4, 5), answers
        assert writer.value("SELECT 1") == 1
    assert "error" not in limited.execute(1000 * "INSERT INTO t VALUES (';');")
    assert "statements_per_s" in limited.execute("SELECT 1")


def reads_without_end(workspace):
    """On all nodes at once. Each client hears it, the status shows it, and the nodes begin anew one after the other."""
    cluster = shared(workspace, 3, "statement_timeout_ms = 8000")

    def attack(server, send):
        reader = Client(server, "reader")
        said = send(reader, ENDLESS, options="db_timeout=1s")
        assert "cannot be interrupted" in said, said
        shown = server.run("status").stdout
        assert "runaway: own.db, user reader" in shown and "SELECT printf(?, ?, ?) LIKE ?" in shown and "blocked" not in shown, shown
        assert reader.value("SELECT 1") == 1
        wait_until(lambda: starts_of(server) == 2, "the node to begin anew", patience=4 * PATIENCE)
    at_once([functools.partial(attack, *each) for each in zip(cluster.servers, (Client.query, Client.stream, Client.query))])
    seconds = {re.search(r"(\S+)\.\d+Z I node: stopping", server.tail(10000))[1] for server in cluster.servers}
    assert len(seconds) == 3, seconds
    assert [server.status()["runaways"] for server in cluster.wait_healthy().servers] == [[], [], []]
    cluster.stop()


def stream_writes_without_end(workspace):
    """It holds the write lock on a follower. Nothing of it is applied, and others write again."""
    cluster = shared(workspace, 3)
    follower, other = cluster.followers()
    said = Client(follower, "writer").stream("BEGIN", "INSERT INTO t VALUES (1)", ENDLESS, "COMMIT", options="db_timeout=4s")
    assert NOT_APPLIED in said, said
    other.execute("INSERT INTO t VALUES (2)", db="own.db")
    wait_until(lambda: starts_of(follower) == 2, "the node to begin anew")
    cluster.wait_healthy().wait_equal("own.db")
    assert Client(follower, "writer").value("SELECT group_concat(x) FROM t") == "2"


def runaway_that_returns(workspace):
    """Its client was told that it is not applied. Longer and longer ones, until one is given up."""
    server = shared(workspace).servers[0]
    writer, length, applied = Client(server, "writer"), 10000, 0
    while True:
        insert = f"INSERT INTO t VALUES (printf('%.*c', {length}, 'a') LIKE '%' || printf('%.*c', 5000, 'a') || 'b')"
        said = writer.stream(insert, "INSERT INTO t VALUES (1)", options="db_timeout=1ms")
        if NOT_APPLIED in said:
            break
        applied += said.count('"affected_row_count":1')
        length = length * 3 // 2
    wait_until(lambda: (server.status() or {}).get("runaways") == [] and "affected" in writer.execute("INSERT INTO t VALUES (2)"), "its end")
    count = wait_until(lambda: re.search(r"\[\[(\d+)", writer.query("SELECT count(*) FROM t WHERE x < 2")), "a read")  # it may begin anew
    assert int(count[1]) == applied


def late_but_committed(workspace):
    """SQLite asks whether it may go on once more after the commit, if the statement had many steps."""
    writer = Client(shared(workspace).servers[0], "writer")
    steps = "max(" + ", ".join(30 * [" + ".join(50 * ["abs(random() % 2)"])]) + ")"
    slow = "printf('%.*c', 10000 + random() % 2, 'a') LIKE '%' || printf('%.*c', 4000, 'a') || 'b'"
    said = writer.stream("SELECT 1", f"INSERT INTO t VALUES (({slow}) + {steps})", options="db_timeout=20ms")
    assert writer.value("SELECT count(*) FROM t") == said.count('"affected_row_count":1'), said


def file_without_end(workspace):
    server = shared(workspace).servers[0]
    with contextlib.closing(sqlite3.connect(":memory:", isolation_level=None)) as made:
        made.executescript("CREATE TABLE c(x, y AS (1) NOT NULL); INSERT INTO c VALUES (1); PRAGMA writable_schema = ON")
        made.execute("UPDATE sqlite_master SET sql = ?", (f"CREATE TABLE c(x, y AS ({ENDLESS.removeprefix('SELECT')}) NOT NULL)",))
        assert NOT_APPLIED in Client(server, "writer", "own2.db").post("load?db_timeout=2s", made.serialize())
    assert [each["database"] for each in server.status()["runaways"]] == ["own2.db"]
    assert json.loads(ask(api(server), "/status", headers=basic("reader", "reader"))[1])["runaways"] == []
    server.stop()


def deeper_than_the_stack(workspace):
    server = shared(workspace, settings="statement_timeout_ms = 600000").servers[0]  # so long that no read makes it begin anew
    writer = Client(server, "writer")
    chain = "SELECT 1" + 600000 * " COLLATE a"
    assert "no database" in Client(server, "writer", "own2.db").execute(chain)
    assert "64 KiB" in writer.execute("CREATE VIEW v AS SELECT 1" + 7000 * " COLLATE a")
    assert "error" not in Client(server, "admin", "new.db").execute(f"CREATE TABLE t AS SELECT '{70000 * 'x'}' x")
    deep_path = "SELECT json_set('{}', '$' || replace(hex(zeroblob(200000)), '00', '.a'), 1)"
    writer.execute("CREATE VIRTUAL TABLE f USING fts5(x)", "INSERT INTO f VALUES ('a')")
    deep_query = "SELECT * FROM f WHERE f MATCH 'a' || replace(hex(zeroblob(300000)), '00', ' NOT b')"
    for send, statement in ((writer.query, deep_path), (writer.stream, deep_path), (writer.query, deep_query)):
        assert '"error"' in send(statement, options="db_timeout=2s")
        assert writer.value("SELECT 1") == 1
    assert '"error"' in writer.execute(deep_query, options="db_timeout=2s")
    wait_until(lambda: "affected" in writer.execute("INSERT INTO t VALUES (1)"), "a write")
    assert server.alive()


SCENES = scenes(streams_of_others,
                slow=(functions_in_the_schema, transaction_without_end, memory_of_sqlite, shares, stream_writes_without_end, runaway_that_returns,
                      late_but_committed, file_without_end, deeper_than_the_stack),
                soak=(memory_of_answers, reads_without_end))
