"""The SQL functions and the HTTP API of a node that runs inside a program of this folder. For try_hosts.py and test_omitted_routines.py."""
import json
import pathlib
import sqlite3
import urllib.parse

from harness import PATIENCE, free_ports, host_environment, wait_until
from harness.hosts import Driver
from harness.http_client import ask

NUMBERS = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) "
ENDLESS_READ = NUMBERS + "SELECT count(*) FROM n"
ENDLESS_WRITE = NUMBERS + "INSERT INTO item(value) SELECT -1 FROM n WHERE i < 3"  # writes two rows first
NO_RUNAWAYS = '%"runaways":[]%'
LIMIT = "db_timeout=500ms"

# An expression, and its value as text.
CALLS = [
    ("hql_wait_healthy() || hql_is_leader() || hql_leader()", "111"),
    ("json_extract(hql_status(), '$.role')", "leader"),
    ("json_valid(hql_debug()) AND hql_version() GLOB '*.*.*'", "1"),
    ("hql_execute('INSERT INTO item VALUES (1, ?)', x'')", "1"),
    ("SELECT quote(value) FROM item", "X''"),
    ("hql_execute_returning('UPDATE item SET value = 7 RETURNING value')", '[{"value":7}]'),
    ("""json_array_length(hql_txn('[["INSERT INTO item VALUES (2, ?)", 8], ["DELETE FROM item WHERE id = 2"]]'))""", "2"),
    ("json_array_length(hql_batch('CREATE TEMP TABLE a(x); INSERT INTO a VALUES (1)'))", "2"),
    ("hql_collect(hql_submit('INSERT INTO item VALUES (2, 8)'))", "1"),
    ("SELECT row FROM hql_query('SELECT sum(value) AS total FROM item')", '{"total":15}'),
    ("hql_wait_index(hql_barrier()) <= hql_last_index()", "1"),
    ("hql_cache_put('c', 'k', 'v') || hql_cache_cas('c', 'k', 'v', 'w') || hql_cache_get('c', 'k')", "11w"),
    ("SELECT key FROM hql_cache_keys('c')", "k"),
    ("hql_counter_add('n', 5) || hql_counter_get('n')", "55"),
    ("hql_unlock('job', hql_lock('job'))", "1"),
    ("hql_listen('news') || hql_notify('news', 'hello') || json_extract(hql_poll(60000), '$.payload')", "11hello"),
    ("hql_kv_put('k', 'v') || hql_kv_get('k')", "1v"),
    ("SELECT value FROM hql_kv_scan('k')", "v"),
    ("""hql_migrate('[{"id":1,"name":"init","sql":"CREATE TABLE city(name TEXT)"}]')""", "1"),
    ("SELECT name FROM hql_migrations", "init"),
    ("hql_export('app.db', 'exported.db') > 0", "1"),
    ("hql_import('exported.db', 'imported.db') > 0", "1"),
    ("hql_drop_database('imported.db')", "1"),
    ("""json_extract(hql_restore(hql_backup(), '{"db":"app.db","as":"restored.db"}'), '$.db')""", "restored.db"),
    ("SELECT count(*) FROM hql_backups", "1"),
    ("SELECT count(*) FROM hql_members, hql_databases WHERE name = 'restored.db'", "1"),
    ("hql_snapshot() > 0", "1"),
]


def expect(found, wanted, what=""):
    assert found == wanted, f"{what}: {found!r} instead of {wanted!r}"


def expect_in(wanted, found):
    assert wanted in str(found), f"no {wanted!r} in {str(found)[-400:]!r}"


class Host(Driver):
    """A program of this folder, with an HTTP port. Only a request's own time limit ends a statement."""

    def __init__(self, words, folder):
        self.folder = pathlib.Path(folder)
        self.address = f"127.0.0.1:{free_ports(1)}"
        self.is_shell = words[-1].endswith(".sql")
        environment = host_environment(HQL_LISTEN_ADDR_API=self.address, HQL_STATEMENT_TIMEOUT_MS="3600000", HQL_LOG_LEVEL="error",
                                       HQL_COMMIT_TIMEOUT_MS=str(int(PATIENCE * 1000)))
        super().__init__(words[:-1] if self.is_shell else words, folder, environment)
        if self.is_shell:
            self.send(pathlib.Path(words[-1]).read_text(encoding="utf-8"))

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.kill()

    def create_table(self):
        self.value("1")  # reads what the program prints first
        expect(self.value("hql_execute('CREATE TABLE item(id INTEGER PRIMARY KEY, value INTEGER)')"), "0", "CREATE TABLE")

    def value(self, expression):
        """Its value as text, or its error."""
        self.send(f"SELECT ifnull(CAST(({expression}) AS TEXT), 'NULL');\nSELECT 'answered';")
        return "\n".join(iter(self.line, "answered"))

    def http(self, path, body=None):
        """The text of the response."""
        if "db=" not in path:
            path += ("&" if "?" in path else "?") + "db=app.db"
        status, text = ask(self.address, path, "GET" if body is None else "POST", body)
        assert status != 0, f"{path}: {text}; exit status of the host: {self.process.poll()}"
        return text

    def results(self, path, *statements):
        text = self.http(path, json.dumps(statements))
        return json.loads(text).get("results") or [{"error": text}]

    def stream(self, *statements, limit=""):
        """Runs them in one libSQL stream. For each: its error, or None."""
        requests = [{"type": "execute", "stmt": {"sql": sql}} for sql in statements]
        text = self.http("/v2/pipeline?db=app.db&" + limit, json.dumps({"requests": [*requests, {"type": "close"}]}))
        expect_in('"results"', text)
        return [result.get("error", {}).get("message") for result in json.loads(text)["results"][:-1]]

    def finish(self):
        expect(self.end(), 1 if self.is_shell else 0, "exit status")  # the shell remembers that a statement has failed


def check_functions(host):
    for expression, value in CALLS:
        expect(host.value(expression), value, expression)
    expect_in("HQL_REFUSED", host.value("hql_execute('ATTACH '':memory:'' AS other')"))


def check_http(host):
    expect(host.results("/db/execute", ["INSERT INTO item VALUES (3, ?)", 9]), [{"last_insert_id": 3, "rows_affected": 1}], "/db/execute")
    for path in ("/db/query", "/db/query?qualify_columns", "/db/request"):
        expect(host.results(path, "SELECT value FROM item")[0].get("values"), [[7], [8], [9]], path)
    expect_in("HQL_REFUSED", host.results("/db/query", "ATTACH ':memory:' AS other"))
    expect(host.stream("BEGIN", "INSERT INTO item VALUES (4, 10)", "SELECT * FROM item", "COMMIT", "VACUUM"), [None] * 5, "a stream")
    describe = {"requests": [{"type": "describe", "sql": "SELECT value FROM item"}, {"type": "close"}]}
    expect_in('"name":"value"', host.http("/v2/pipeline", json.dumps(describe)))
    expect_in('"rows":1', host.http("/db/import?table=item&format=csv", "id,value\n5,11\n"))
    expect(host.http("/db/export?table=item").split(), ["id,value", "1,7", "2,8", "3,9", "4,10", "5,11"], "/db/export")
    for name, body, total in (("dump.db", host.http("/db/backup?fmt=sql"), 45), ("file.db", (host.folder / "exported.db").read_bytes(), 15)):
        loaded = host.http(f"/db/load?db={name}", body)
        expect(host.results(f"/db/query?db={name}", "SELECT sum(value) FROM item")[0].get("values"), [[total]], loaded)


def file_with_slow_check(path):
    """The bytes of a SQLite file whose generated column takes many minutes for all rows."""
    db = sqlite3.connect(path)
    db.executescript(f"""CREATE TABLE slow(i, j AS (i) NOT NULL); {NUMBERS} INSERT INTO slow SELECT 0 FROM n LIMIT 300000;
        PRAGMA writable_schema = ON; UPDATE sqlite_master SET sql = replace(sql, '(i)', '(length(hex(zeroblob(1000000 + i))))')""")
    db.close()
    return path.read_bytes()


def check_time_limits(host):
    """Each statement would never end. The write after it shows that the write lock is free, and that nothing was applied."""
    def timed_out(text):
        expect_in("HQL_TIMEOUT", text)
        # A busy machine may answer before the statement has ended. A read that never ends stays in this list.
        wait_until(lambda: host.value(f"hql_status() LIKE '{NO_RUNAWAYS}'") == "1", f"the statement to end after {text}")
        expect(host.value("hql_execute('DELETE FROM item WHERE value = -1')"), "0", "rows of the interrupted statement")

    # The caller waits only a little longer than the leader. On a busy machine it gives up first.
    timed_out(host.value(f"""hql_execute_opts('{{"timeout_ms":1000}}', '{ENDLESS_WRITE}')""").replace("UNKNOWN_OUTCOME", "TIMEOUT"))
    timed_out(host.results("/db/execute?" + LIMIT, ENDLESS_WRITE))
    timed_out(host.results("/db/query?" + LIMIT, ENDLESS_READ))
    timed_out(host.stream(ENDLESS_WRITE, limit=LIMIT))
    timed_out(host.http("/db/import?format=sql&" + LIMIT, ENDLESS_WRITE + ";"))
    timed_out(host.http(f"/db/export?{LIMIT}&q={urllib.parse.quote(ENDLESS_READ)}"))
    timed_out(host.http("/db/load?db=slow.db&" + LIMIT, file_with_slow_check(host.folder / "slow-check.db")))


def check_features(words, folder):
    """Runs the program `words` in `folder`. AssertionError names the first thing that does not work."""
    with Host(words, folder) as host:
        host.create_table()
        check_functions(host)
        check_http(host)
        check_time_limits(host)
        host.finish()
