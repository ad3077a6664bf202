"""What the hql_* functions and tables allow on the read-only connections of an unmodified program, and with --no-functions.

The list of functions comes from SQLite, so a new one is tried too.
"""
import glob
import json
import os
import shutil
import urllib.parse

from launching import HIQLITE, PYTHON, Machine, ask, finish  # isort: skip  it adds the folder of the harness
from applications.deployment import Application, Deployment
from harness import EXTENSION, PATIENCE, Cluster, read_plain, scenes

from packages import pip_packages

FOR_READERS = {"hql_version", "hql_build_commit", "hql_is_leader", "hql_leader", "hql_last_index", "hql_wait_index", "hql_barrier", "hql_consistency"}
NAMES = "SELECT * FROM (SELECT name, narg FROM pragma_function_list UNION SELECT name, 'table' FROM pragma_module_list) WHERE name GLOB '*hql_*'"
READ_ONLY = "is not possible on a read-only connection"
WRITE = "SELECT hql_counter_add('calls') > 0"
# Each line of its input has a URI and statements. It runs them on a new connection, and prints the first value or the error of each.
PROGRAM = f"""
import json, os, sqlite3, sys
def answer(db, sql):
    try:
        if sql.startswith("!"):
            return exec(sql[1:])
        return next((row[0] for row in db.execute(sql).fetchall()), None)
    except sqlite3.Error as error:
        return f"error: {{error}}"
def load(db):
    db.enable_load_extension(True)
    db.load_extension({os.path.abspath(EXTENSION)!r})
def go_on_in_child():
    if os.fork():
        os._exit(os.waitstatus_to_exitcode(os.wait()[1]))
for line in sys.stdin:
    uri, *statements = json.loads(line)
    db = sqlite3.connect(uri, uri=True, isolation_level=None, timeout=60)
    print(json.dumps([answer(db, sql) for sql in statements]), flush=True)
    db.close()
"""


def answers(program, uri, *statements):
    return json.loads(ask(program, json.dumps([uri, *statements])))


def every_call(machine, database="app.db", table="t"):
    """Pairs of a name and a SELECT that uses it. Those with arguments here would succeed on a writable connection."""
    arguments = {"hql_execute": f"'DELETE FROM {table}'", "hql_batch": f"'DELETE FROM {table}'", "hql_drop_database": f"'{database}'",
                 "hql_export": f"'{database}', 'exported.db'", "hql_member_demote": "3", "hql_wait_index": "1", "hql_default_vfs": "0"}
    calls = []
    for line in machine.call("sqlite3", ":memory:", f".load {os.path.abspath(EXTENSION)}", NAMES).stdout.splitlines():
        name, count = line.split("|")
        if count != "table":
            calls.append((name, f"SELECT {name}({arguments.get(name, ', '.join(['NULL'] * int(count)))})"))
        elif name != "sqlite_hql_joined":  # no SQL can read or write it
            calls.append((name, f"SELECT count(*) FROM {name}"))
    assert {name for name, _ in calls} >= {*arguments, *FOR_READERS, "hql_query", "hql_databases", "hql_kv_scan"}, calls
    return calls


def check_read_only(calls, results, where):
    for (name, sql), result in zip(calls, results, strict=True):
        if name not in FOR_READERS:
            assert f"HQL_REFUSED: {name} {READ_ONLY}" in str(result), (where, sql, result)
        elif name != "hql_consistency":  # a plain file has no level
            assert not str(result).startswith("error"), (where, sql, result)


def check_absent(calls, results, where):
    for (name, sql), result in zip(calls, results, strict=True):
        assert result in (f"error: no such function: {name}", f"error: no such table: {name}"), (where, sql, result)


def try_all(program, calls, check, uri, *before):
    results = answers(program, uri, *before, *(sql for _, sql in calls))
    assert results[:len(before)] == [None] * len(before), (uri, before, results)
    check(calls, results[len(before):], (uri, before))


def read_only_connections(workspace):
    with Machine(workspace) as machine:
        calls = every_call(machine)
        machine.call("sqlite3", "plain.db", "CREATE TABLE p(x)")
        program = machine.start(PYTHON, "-c", PROGRAM, options=["--db", "new.db"])
        answers(program, "app.db", "!os.environ.clear()", "CREATE TABLE t AS SELECT 1")
        answers(program, "new.db")  # the path exists now, and its database does not
        attach = "ATTACH 'file:{}?mode=ro' AS other".format
        for way in (["file:app.db?mode=ro"], ["app.db", "PRAGMA query_only = ON"], ["file:new.db?mode=ro"], ["new.db", "PRAGMA query_only = ON"],
                    ["file:plain.db?mode=ro"], ["file:plain.db?immutable=1"], ["file:plain.db?mode=ro&vfs=unix"],
                    ["file:hiqlite-data/db/app.db?mode=ro"], ["file:shared?mode=memory&cache=shared", "PRAGMA query_only = ON"],
                    [":memory:", attach("app.db")], [":memory:", attach("new.db")], [":memory:", attach("plain.db")], ["plain.db", attach("app.db")],
                    ["file:plain.db?mode=ro", "ATTACH 'file:app.db?vfs=hiqlite' AS other"],
                    ["file:app.db?mode=ro", "PRAGMA query_only = OFF", "CREATE TEMP TABLE scratch(x)", "!load(db)"],
                    ["file:app.db?mode=ro", "!go_on_in_child()", "SELECT NULL FROM t"]):
            try_all(program, calls, check_read_only, *way)
        assert READ_ONLY in machine.run("sqlite3", "-readonly", "app.db", WRITE, code=None).stderr, "SQLITE_OPEN_READONLY"
        assert READ_ONLY in answers(program, "file:app.db?mode=ro", "CREATE TEMP VIEW v AS SELECT name FROM hql_databases", "SELECT * FROM v")[1]
        levels = answers(program, "file:app.db?mode=ro", *(f"SELECT hql_consistency({level})" for level in ("'local'", "", "'linearizable'")))
        assert READ_ONLY in levels[0] and levels[1:] == ["current", "linearizable"], levels
        assert answers(program, "app.db", "SELECT count(*) FROM t", "SELECT count(*) FROM hql_databases WHERE name = 'new.db'") == [1, 0]
        assert not os.path.exists(machine.path("exported.db")) and finish(program) == 0


def other_connections_keep_their_functions(workspace):
    with Machine(workspace) as machine:
        program = machine.start(PYTHON, "-c", PROGRAM, options=["--db", "second.db"])
        for path in "app.db", "second.db", "plain.db":
            answers(program, path, "CREATE TABLE t AS SELECT 1")
        for way in (["app.db"], ["app.db", "BEGIN"], [":memory:"], ["plain.db"], ["app.db", "ATTACH 'file:second.db?mode=ro' AS other"],
                    [":memory:", "ATTACH 'file:second.db?mode=ro' AS other", "ATTACH 'app.db' AS own"],
                    ["file:app.db?vfs=hiqlite&mode=ro"], ["file:app.db?vfs=hiqlite", "PRAGMA query_only = ON"],
                    ["file:app.db?vfs=hiqlite&mode=ro", "!go_on_in_child()", "SELECT * FROM t"]):
            results = answers(program, *way, WRITE, "SELECT count(*) > 1 FROM hql_databases")
            assert "error" not in str(results) and results[-1] == 1, (way, results)
        assert answers(program, "app.db", "SELECT count(*) FROM hql_query('SELECT hql_counter_get(''calls'')')") == [1]
        first, _, _, second, _, third = answers(program, "app.db", WRITE, "PRAGMA query_only = ON", "SELECT * FROM pragma_query_only(0)", WRITE,
                                                "PRAGMA query_only = OFF", WRITE)
        assert first == third == 1 and READ_ONLY in second, (first, second, third)
        for verdict in "SQLITE_DENY", "SQLITE_IGNORE":
            hide = f"!db.set_authorizer(lambda action, *_: sqlite3.{verdict} if action == sqlite3.SQLITE_PRAGMA else sqlite3.SQLITE_OK)"
            for uri in "app.db", ":memory:":
                assert READ_ONLY in answers(program, uri, "PRAGMA temp.query_only = ON", hide, WRITE)[-1], (verdict, uri)
                assert answers(program, uri, hide, WRITE, WRITE, "SELECT count(*) FROM temp.sqlite_master") == [None, 1, 1, 0], (verdict, uri)
            in_transaction = "BEGIN", WRITE, "INSERT INTO t VALUES (2)", "SELECT hql_cache_put('c', 'k', 1) > 0", "ROLLBACK"
            assert "error" not in str(answers(program, "app.db", hide, *in_transaction))
            assert answers(program, "app.db", hide, "SELECT count(*) FROM t", "SELECT hql_cache_get('c', 'k')") == [None, 1, None]
        assert finish(program) == 0


def scratch_connection_is_reported(workspace):
    with Machine(workspace) as machine:
        warning = "a connection without a replicated file"
        assert warning not in machine.run("sqlite3", "app.db", WRITE, ".open :memory:", "SELECT hql_status()").stderr
        assert warning in machine.run("sqlite3", "app.db", WRITE, ".open :memory:", WRITE).stderr


def reader_functions(workspace):
    """They are exactly those whose refusal names the option."""
    with Machine(workspace) as machine:
        calls = every_call(machine)
        machine.write("input", json.dumps(["app.db", "!os.environ.clear()", "CREATE TABLE IF NOT EXISTS t(x)"]) + "\n" +
                      json.dumps(["file:app.db?mode=ro", *(sql for _, sql in calls)]) + "\n")

        def results(**how):
            lines = machine.run("sh", "-c", '"$0" -c "$1" <input', PYTHON, PROGRAM, **how).stdout.splitlines()
            return [(name, str(result)) for (name, _), result in zip(calls, json.loads(lines[1]), strict=True)]
        named = {name for name, result in results() if "--reader-functions" in result}
        assert {"hql_cache_get", "hql_status"} <= named and not named & {"hql_query", "hql_config", "hql_activity", "hql_cache_put"}, named
        for how in {"options": ["--reader-functions"]}, {"HIQLITE_READER_FUNCTIONS": "1"}:
            assert {name for name, result in results(**how) if READ_ONLY not in result} == named | FOR_READERS, how


def no_functions(workspace):
    with Machine(workspace) as machine:
        calls = every_call(machine)
        machine.write("off.toml", "sql_functions = false\n")
        for options in ["--no-functions"], ["-c", "off.toml"]:
            program = machine.start(PYTHON, "-c", PROGRAM, options=[*options, "--singleton", "one", "--lease-ms", "60000"])
            answers(program, ":memory:", "!os.environ.clear()")  # as php-fpm does, before the extension is loaded
            for uri in "plain.db", "app.db", ":memory:", "file:app.db?vfs=hiqlite":
                assert answers(program, uri, "CREATE TABLE IF NOT EXISTS t AS SELECT 1", "SELECT * FROM t", NAMES) == [None, 1, None], uri
                try_all(program, calls, check_absent, uri)
            assert "no such function" in machine.run("true", options=[*options, "--init", f'sqlite3 app.db "{WRITE}"'], code=1).stderr
            for command in "exec", "shell":
                said = machine.run(HIQLITE, command, "--db", "app.db", "SELECT name FROM hql_databases", options=options).stdout
                assert "app.db" in said, said
            assert answers(program, ":memory:", "!load(db)", "SELECT hql_start()") == [None, 1], "it has asked for them"
            assert answers(program, "file:app.db?vfs=hiqlite", WRITE) == [1]
            try_all(program, calls, check_absent, "app.db")
            assert finish(program) == 0


def key_of_a_running_node(workspace):
    """The launcher's own configuration does not have it."""
    cluster = Cluster(workspace, 1)
    cluster.start(HQL_SQL_FUNCTIONS="false")
    with Machine(workspace, server=cluster.servers[0]) as machine:
        assert "no such function" in machine.run("sqlite3", "app.db", WRITE, code=1).stderr


def mappings_without_the_launcher(workspace):
    def run(config, *ways):
        boot = [":memory:", "!load(db)", f"SELECT hql_start('{json.dumps(config)}'), hql_default_vfs(1, 'app.db')"]
        machine.write("input", "".join(json.dumps(way) + "\n" for way in (boot, ["app.db", "CREATE TABLE IF NOT EXISTS t(x)"], *ways)))
        return [json.loads(line) for line in machine.call("sh", "-c", '"$0" -c "$1" <input', PYTHON, PROGRAM).stdout.splitlines()[2:]]

    with Machine(workspace) as machine:
        calls = every_call(machine)
        selects = [sql for _, sql in calls]
        ways = [["file:app.db?mode=ro", "SELECT 1"], ["app.db", "PRAGMA query_only = ON"], [":memory:", "ATTACH 'file:app.db?mode=ro' AS other"]]
        for way, results in zip(ways, run({}, *(way + selects for way in ways)), strict=True):
            check_read_only(calls, results[1:], way)
        unmapped = [[uri, WRITE] for uri in (":memory:", "file:app.db?vfs=hiqlite&mode=ro", "file:hiqlite-data/db/app.db?mode=ro")]
        assert run({}, ["app.db", WRITE], *unmapped) == [[1]] * 4
        mapped, attached, *others = run({"sql_functions": False}, ["app.db", *selects], [":memory:", "ATTACH 'app.db' AS other", WRITE], *unmapped)
        check_absent(calls, mapped, "app.db")
        assert "sql_functions = false" in attached[1] and others == [[1]] * 3, (attached, others)


class Datasette(Application):
    """It serves the database of PROJ: the world's coordinate systems, with views and triggers. A second database stays local."""

    databases = ("proj.db",)

    def __init__(self):
        super().__init__()
        self.packages = pip_packages("datasette", "pyproj")
        self.original, = glob.glob(f"{self.packages}/lib/*/site-packages/pyproj/**/proj.db", recursive=True)

    def generate(self, folder):
        for name in "proj.db", "local.db":
            shutil.copyfile(self.original, os.path.join(folder, name))

    def command(self, copy):
        return [f"{self.packages}/bin/datasette", "proj.db", "--immutable", "local.db", "--crossdb", "--port", str(copy.port),
                "--setting", "sql_time_limit_ms", str(int(PATIENCE * 1000))]

    def versions(self, copy):
        return "Datasette " + json.loads(self.ask(copy, "/-/versions.json"))["datasette"]["version"]

    def select(self, copy, database, sql, expected=200):
        """Without a login. The first value, or the error."""
        answer = json.loads(self.ask(copy, f"/{database}.json?{urllib.parse.urlencode({'sql': sql})}", expected=expected))
        return answer["rows"][0][0] if answer["ok"] else f"error: {answer['error']}"


def datasette(workspace):
    application = Datasette()
    deployment = Deployment(workspace, application)
    deployment.options = ["--import", "--no-create"]
    calls = every_call(Machine(workspace), "proj.db", "alias_name")
    denied = [call for call in calls if call[0] not in FOR_READERS]
    count = "SELECT count(*) FROM alias_name"
    rows = int(read_plain(application.original, count)[0])
    assert rows > 10000, rows
    for options, check, allowed in (["--no-functions"], check_absent, ()), ([], check_read_only, FOR_READERS):
        application.options = options
        with deployment:
            deployment.wait_ready()
            first, second, third = deployment.copies
            check(calls, [application.select(first, "proj", sql, 200 if name in allowed else 400) for name, sql in calls], "mode=ro")
            check(denied, [application.select(second, "local", sql, 400) for _, sql in denied], "immutable=1")
            for call in denied:  # a thread that has opened :memory: before the first file has no functions there
                result = application.select(third, "_memory", call[1], 400)
                (check_absent if "no such" in result else check)([call], [result], "--crossdb")
            for copy in deployment.copies:
                assert application.select(copy, "proj", count) == rows
                assert "WGS 84" in application.ask(copy, "/proj/geodetic_crs?code=4326")
                assert [member["role"] for member in copy.status()["members"]] == ["voter"] * 3
                assert not os.path.exists(os.path.join(copy.folder, "exported.db"))
            deployment.stop()
    deployment.check_files()


SCENES = scenes(read_only_connections, other_connections_keep_their_functions, no_functions, key_of_a_running_node, mappings_without_the_launcher,
                scratch_connection_is_reported, reader_functions, outside=(datasette,))
