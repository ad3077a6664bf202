"""Transaction control at every entry point, judged by stock SQLite: the result is SQLite's, or an error with nothing changed."""
import json
import os
import sqlite3
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import STEADY, Cluster, scenes  # noqa: E402
from harness.hosts import Refused  # noqa: E402
from harness.remote import process  # noqa: E402
from harness.rqlite import Api, api_port  # noqa: E402

SETUP = """
    DROP TABLE IF EXISTS _migrations; DROP TABLE IF EXISTS child; DROP TABLE IF EXISTS u; DROP TABLE IF EXISTS t;
    CREATE TABLE t(a INTEGER PRIMARY KEY);
    CREATE TABLE child(a REFERENCES t DEFERRABLE INITIALLY DEFERRED);
    CREATE TRIGGER no_13 BEFORE INSERT ON t WHEN new.a = 13 BEGIN SELECT RAISE(ROLLBACK, 'not 13'); END;
    INSERT INTO t VALUES (1), (2);"""
STATE = """SELECT (SELECT group_concat(a) FROM t), (SELECT group_concat(a) FROM child),
                  (SELECT group_concat(name) FROM (SELECT name FROM sqlite_master WHERE name <> '_migrations' ORDER BY name))"""
DELETE, BAD = "DELETE FROM t", "INSERT INTO nowhere VALUES (1)"


def add(number):
    return f"INSERT INTO t VALUES ({number})"


SCRIPTS = [
    ["BEGIN", add(3), add(4), "COMMIT"],
    ["BEGIN", DELETE, "ROLLBACK"],
    ["/* a */ begin immediate transaction", DELETE, "-- b\nRollBack /* TO x */ Transaction", add(3)],
    [add(3), "BEGIN EXCLUSIVE", add(4), "END TRANSACTION", "BEGIN", DELETE, "ROLLBACK", add(5)],
    ["BEGIN", "CREATE TABLE u(a)", "DROP TABLE child", "ROLLBACK", "INSERT INTO child VALUES (1)"],
    ["BEGIN", "CREATE TRIGGER r AFTER INSERT ON t BEGIN DELETE FROM t WHERE a = 1; END", add(3), "END"],
    ["SAVEPOINT s", DELETE, "ROLLBACK TO s", add(3), "RELEASE s"],
    ["SAVEPOINT a", add(3), 'SAVEPOINT "A"', add(4), "SAVEPOINT b", add(5), "ROLLBACK TO SAVEPOINT [a]", "RELEASE a", add(6), "COMMIT"],
    ["SAVEPOINT hql_request", add(3), "SAVEPOINT hql_statement", add(4), "RELEASE hql_statement", "ROLLBACK"],
    ["BEGIN", "SAVEPOINT s", DELETE, "RELEASE s", "ROLLBACK"],
    ["BEGIN", "INSERT INTO child VALUES (3)", add(3), "COMMIT"],
    # The transaction stays open.
    ["BEGIN"],
    ["BEGIN", DELETE],
    ["BEGIN", "DROP TABLE child"],
    ["SAVEPOINT s", DELETE],
    [add(3), "BEGIN", add(4), "COMMIT", "SAVEPOINT s", DELETE, "ROLLBACK TO s", add(5)],
    ["BEGIN", DELETE, "COMM"],
    ["BEGIN", "INSERT INTO child VALUES (9)", add(3), "COMMIT"],
    # Errors.
    ["BEGIN", add(3), add(1), add(4), "COMMIT"],
    ["BEGIN", "DROP TABLE child", BAD, "ROLLBACK"],
    ["BEGIN", "INSERT INTO child VALUES (9)", "COMMIT", add(9), "COMMIT"],
    ["BEGIN", add(3), "BEGIN", add(4), "ROLLBACK"],
    [add(3), "COMMIT", "ROLLBACK", "RELEASE hql_request", "ROLLBACK TO hql_statement", add(4)],
    ["BEGIN", add(3), "INSERT OR ROLLBACK INTO t VALUES (1)", "COMMIT"],
    ["BEGIN", add(3), add(13), "COMMIT"],
]
# Only where a request is a list of texts.
LISTS = [
    ["BEGIN; " + DELETE, add(3), "ROLLBACK; " + add(4)],
    [add(3), f"SAVEPOINT s; {add(4)}", f"{add(5)}; END", add(6)],
    ["BEGIN", DELETE, BAD + "; ROLLBACK", "COMMIT"],
    [f"BEGIN; {BAD}", DELETE, "ROLLBACK"],
    ["BEGIN", f"{add(3)}; {BAD}", add(4), "COMMIT"],
    [["BEGIN; INSERT INTO t VALUES (?)", 3], DELETE, "ROLLBACK"],
    [f"CREATE TABLE u(a); {BAD}"],
]


def text_of(script):
    return ";\n".join(script) + ";\n"


def split(text):
    statement = ""
    for part in text.split(";"):
        statement += part + ";"
        if sqlite3.complete_statement(statement):
            yield statement
            statement = ""


class Stock:
    """What SQLite makes of a list of texts on one connection that is then closed. An error ends its text, and the next one runs."""

    def __init__(self, texts, foreign_keys=False):
        db = sqlite3.connect(":memory:", isolation_level=None)
        db.executescript(SETUP + f"PRAGMA foreign_keys = {int(foreign_keys)}")
        self.failed = []
        for text in texts:
            sql, *values = [text] if isinstance(text, str) else text
            try:
                for statement in split(sql):
                    db.execute(statement, values if "?" in statement else [])
                self.failed.append(False)
            except sqlite3.Error:
                self.failed.append(True)
        self.clean = not any(self.failed) and not db.in_transaction
        self.left_open = db.in_transaction
        db.rollback()
        self.state = list(db.execute(STATE).fetchone())


BEFORE = Stock([]).state


def steps(script):
    return [{"stmt": {"sql": sql}} for sql in script]


class Entries:
    """Each entry point runs a script and returns whether it reported an error."""

    def __init__(self, workspace):
        self.cluster = Cluster(workspace, 2, STEADY).start().wait_healthy()
        self.server = self.cluster.followers()[0]
        port = api_port(self.cluster, self.server.node_id)
        self.api = Api(port)
        self.dirty = True  # the database differs from SETUP
        self.attached = process(workspace)
        self.attached.ask("SELECT hql_start(?)", self.server.config)
        self.attached.open("app", "file:hiqlite.db?vfs=hiqlite")
        self.remote = process(workspace, f"http://127.0.0.1:{port}", "{}")

    def post(self, path, body):
        return self.api.raw("POST", path, (body if isinstance(body, str) else json.dumps(body)).encode())[1].decode()

    def fails(self, path, body):
        answer = self.post(path, body)
        return '"error"' in answer or '"message"' in answer

    def pipeline(self, *requests):
        return self.fails("/v3/pipeline", {"requests": [*requests, {"type": "close"}]})

    def cursor(self, script):
        answer = self.post("/v3/cursor", {"batch": {"steps": steps(script)}})
        self.post("/v3/pipeline", {"baton": json.loads(answer.splitlines()[0])["baton"], "requests": [{"type": "close"}]})
        return '"step_error"' in answer

    def state(self):
        return self.api.results("/db/query", STATE)[0]["values"][0]

    def check(self, name, run, script, stock, honours):
        if self.dirty:
            assert not self.fails("/db/execute", [SETUP])
        failed = run(script)
        state = self.state()
        self.dirty = state != BEFORE or name == "hql_migrate"
        what = f"{name}: {script}: error {failed}, state {state}; SQLite: errors {stock.failed}, state {stock.state}"
        if honours:
            assert (failed, state) == (any(stock.failed), stock.state), what
        else:
            assert (failed, state) in [(any(stock.failed), stock.state), (True, BEFORE)], what


def call(python, sql, argument, on=""):
    try:
        python.ask(sql, argument, on=on)
    except Refused:
        return True
    return False


def requests(entries):
    """Entry points whose transaction ends with the request."""
    fails = entries.fails
    texts = {
        "execute, one text": lambda script: fails("/db/execute", [text_of(script)]),
        "request, one text": lambda script: fails("/db/request", [text_of(script)]),
        "execute?transaction": lambda script: fails("/db/execute?transaction", script),
        "request?transaction": lambda script: fails("/db/request?transaction", script),
        "hql_batch": lambda script: call(entries.attached, "SELECT hql_batch(?)", text_of(script)),
        "hql_txn": lambda script: call(entries.attached, "SELECT hql_txn(?)", json.dumps([[sql] for sql in script])),
        "remote hql_batch": lambda script: call(entries.remote, "SELECT hql_batch(?)", text_of(script)),
    }
    may_refuse = {
        "query": lambda script: fails("/db/query", script),
        "hql_execute": lambda script: call(entries.attached, "SELECT hql_execute(?)", text_of(script)),
        "hql_query": lambda script: call(entries.attached, "SELECT * FROM hql_query(?)", text_of(script), "app"),
        "remote hql_query": lambda script: call(entries.remote, "SELECT * FROM hql_query(?)", text_of(script)),
        "hiqlite exec": lambda script: entries.server.execute(text_of(script), check=False).returncode != 0,
    }

    def migrate(script):
        return call(entries.attached, "SELECT hql_migrate(?)", json.dumps([{"id": 1, "sql": text_of(script)}]), "app")

    for script in SCRIPTS:
        stock = Stock([text_of(script)])
        for name, run in texts.items():
            entries.check(name, run, script, stock, honours=stock.clean)
        for name, run in may_refuse.items():
            entries.check(name, run, script, stock, honours=False)
        entries.check("hql_migrate", migrate, script, stock, honours=stock.clean and script[-1] == "RELEASE s")
        entries.check("load", lambda script: fails("/db/load", text_of(script)), script, stock,
                      honours=stock.clean and "ROLLBACK" not in text_of(script).upper().replace("ROLLBACK TO", ""))
    for script in SCRIPTS + LISTS:
        for path in ("/db/execute", "/db/request?foreign_keys", "/db/execute?queue"):
            stock = Stock(script, "foreign_keys" in path)
            has_values = isinstance(script[0], list)  # a text of several statements takes none
            # A statement that rolls back by itself also ends the transaction that the request shares with others.
            goes_on = script in SCRIPTS and not stock.left_open and not any("OR ROLLBACK" in sql or sql == add(13) for sql in script)
            entries.check(path, lambda script, path=path: fails(path, script), script, stock, honours=goes_on or (stock.clean and not has_values))


def streams(entries):
    for script in SCRIPTS:
        stock = Stock(script, foreign_keys=True)
        for name, run in {
            "pipeline": lambda script: entries.pipeline(*({"type": "execute", **step} for step in steps(script))),
            "batch": lambda script: entries.fails("/v1/batch", {"batch": {"steps": steps(script)}}),
            "cursor": entries.cursor,
        }.items():
            entries.check(name, run, script, stock, honours=True)
        entries.check("sequence", lambda script: entries.pipeline({"type": "sequence", "sql": text_of(script)}), script,
                      Stock([text_of(script)], foreign_keys=True), honours=True)
    # After an error has ended a transaction, only a real ROLLBACK lets statements run again.
    for ending, state in [(["ROLLBACK\nTO s", add(4), "COMMIT"], "1,2"), (["ROLLBACK; SELECT 1", add(4), "COMMIT"], "1,2"),
                          (["/* back TO work */ rollback", add(4)], "1,2,4")]:
        assert not entries.fails("/db/execute", [SETUP])
        assert entries.fails("/v1/batch", {"batch": {"steps": steps(["BEGIN", "SAVEPOINT s", add(3), add(13), *ending])}})
        assert entries.state()[0] == state, (ending, entries.state())


def particulars(entries):
    api = entries.api
    assert not entries.fails("/db/execute", [SETUP])
    # Each statement has its own result, and reads see the open transaction.
    results = api.results("/db/request", "BEGIN", DELETE, "SELECT count(*) FROM t", "ROLLBACK", "SELECT count(*) FROM t", "COMMIT")
    assert [results[1]["rows_affected"], results[2]["values"], results[4]["values"]] == [2, [[0]], [[2]]], results
    assert results[5] == {"error": "cannot commit - no transaction is active"}, results
    # Counters follow the transaction.
    api.results("/db/execute", "BEGIN", "SELECT hql_counter_add('n', 1)", "ROLLBACK", "BEGIN", "SELECT hql_counter_add('n', 10)", "COMMIT")
    assert api.results("/db/query", "SELECT hql_counter_get('n')")[0]["values"] == [[10]]
    assert entries.server.execute("SELECT hql_counter_add('n', 1); ROLLBACK", check=False).returncode != 0
    assert api.results("/db/query", "SELECT hql_counter_get('n')")[0]["values"] == [[10]]
    assert "open savepoints" in api.results("/db/execute", "BEGIN", DELETE, *["SAVEPOINT s"] * 1000, "COMMIT")[0]["error"]
    # A transaction may create its database.
    assert not entries.fails("/db/new.db/execute", ["BEGIN", "CREATE TABLE n(a)", "COMMIT"])
    # A dump that is cut off anywhere behind its BEGIN loads nothing, and says so.
    dump = "PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\nCREATE TABLE u(a);\nINSERT INTO u VALUES('x;');\nCOMMIT;\n"
    for end in range(dump.index("BEGIN") + 1, dump.index("COMMIT") + len("COMMIT")):
        assert entries.fails("/db/load", dump[:end]), dump[:end]
    assert "ROLLBACK" in entries.post("/db/load", dump.replace("COMMIT;", "ROLLBACK; -- due to errors"))
    assert entries.state() == BEFORE
    assert not entries.fails("/db/load", dump)
    assert api.results("/db/query", "SELECT a FROM u")[0]["values"] == [["x;"]]


def every_entry_point(workspace):
    entries = Entries(workspace)
    try:
        requests(entries)
        streams(entries)
        particulars(entries)
    finally:
        entries.attached.kill()
        entries.remote.kill()
    entries.cluster.stop()


SCENES = scenes(slow=(every_entry_point,))
