"""The keys `extensions` and `foreign_keys`, at every entry point. The extension is the real sqlite-vec."""
import concurrent.futures
import contextlib
import json
import os
import shutil
import sqlite3
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import PATIENCE_MS, STEADY, Cluster, remote, scenes, wait_until  # noqa: E402
from harness.entry_points import entry_points, execute, rqlite, rqlite_text, stream  # noqa: E402
from harness.hosts import Python, Refused, sqlite_vec  # noqa: E402
from harness.http_client import single  # noqa: E402
from harness.programs import ended, fails, started  # noqa: E402
from harness.rqlite import Api, api_port  # noqa: E402

EXTENSIONS = 'extensions = ["lib/vec0"]\n'  # beside the configuration file
VECTORS = "CREATE VIRTUAL TABLE v USING vec0(e float[2])"
NEAREST = "SELECT rowid FROM v WHERE e MATCH '[2.2, 0]' AND k = 2 ORDER BY distance"


def install_vec(workspace):
    os.mkdir(os.path.join(workspace.path, "lib"))
    return shutil.copy(sqlite_vec(), os.path.join(workspace.path, "lib"))


def vector(n):
    return f"INSERT INTO v(rowid, e) VALUES ({n}, '[{n}, 0]')"


def with_vec(path):
    db = sqlite3.connect(path)
    db.enable_load_extension(True)
    db.load_extension(sqlite_vec())
    return contextlib.closing(db)


def nearest_in(path, sql=""):
    """By plain SQLite, after `sql`."""
    with with_vec(path) as db:
        db.executescript(sql)
    with with_vec(path) as db:  # a dump's virtual tables need a new connection
        return [list(row) for row in db.execute(NEAREST)]


def migrations(workspace, *scripts):
    folder = os.path.join(workspace.path, "migrations")
    os.makedirs(folder, exist_ok=True)
    for number, script in enumerate(scripts, 1):
        with open(os.path.join(folder, f"{number}_step.sql"), "w", encoding="utf-8") as file:
            file.write(script)
    return folder


def clients(workspace, cluster, server):
    """The API of `server`, a program that is attached to it, and one without a node."""
    port = api_port(cluster, server.node_id)
    attached = Python(workspace.path)
    attached.ask("SELECT hql_remote(?)", "unix:" + server.data_dir)
    attached.open("app", "file:hiqlite.db?vfs=hiqlite")
    return Api(port), attached, remote.process(workspace, f"http://127.0.0.1:{port}", "{}")


def vectors_on_three_nodes(workspace):
    install_vec(workspace)
    cluster = Cluster(workspace, 3, STEADY + EXTENSIONS).start().wait_healthy()
    server = cluster.followers()[0]
    assert server.run("migrate", migrations(workspace, f"{VECTORS}; {vector(1)}")).stdout == "1 applied\n"
    api, attached, far = clients(workspace, cluster, server)
    writers, readers = entry_points(api, attached, far)
    writers["exec"] = server.execute
    writers["shell"] = lambda sql: server.run("shell", "hiqlite.db", sql)
    for number, write in enumerate(writers.values(), 2):
        write(vector(number))
    for name, read in readers.items():
        assert "v0.1.9" in json.dumps(read(f"SELECT vec_version(), count(*) FROM ({NEAREST})")), name
    assert server.execute("SELECT vec_length(e) FROM v WHERE hql_version() <> '' LIMIT 1").stdout == "2\n"
    assert "error" in api.results("/db/execute?transaction", vector(100), "SELEC")[1]
    for each in cluster.servers:
        there = Api(api_port(cluster, each.node_id))
        assert rqlite(there, "/db/query", NEAREST)["values"] == [[2], [3]]
        assert rqlite(there, "/db/query", "SELECT count(*) FROM v")["values"] == [[len(writers) + 1]]
    # A first write that needs the extension to compile.
    rqlite(api, "/db/new.db/execute", "CREATE TABLE t AS SELECT vec_f32('[1]')")
    # SQL loads nothing, and the connections of a program are its own.
    for path in ("/db/query", "/db/execute"):
        assert "load_extension" in api.results(path, ["SELECT load_extension(?)", sqlite_vec()])[0]["error"]
    done = server.run("migrate", "--db", "other.db", migrations(workspace, f"SELECT load_extension('{sqlite_vec()}')"), check=False)
    assert "not authorized" in done.stderr, done
    fails(attached, "SELECT vec_version()", "no such function", on="app")
    ended(attached)
    ended(far)
    cluster.wait_equal()
    cluster.stop()


def vectors_after_a_leader_died(workspace):
    """The next leader runs the statement in a process of its own."""
    install_vec(workspace)
    cluster = Cluster(workspace, 3, STEADY + EXTENSIONS).start().wait_healthy()
    leader, follower = cluster.leader(), cluster.followers()[0]
    follower.execute(VECTORS)
    slow = ("WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 4000000) "
            "INSERT INTO v(rowid, e) SELECT max(i), '[1, 0]' FROM n")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        sent = pool.submit(follower.execute, slow, timeout_ms=PATIENCE_MS)
        wait_until(lambda: any(each["writer"] == "executor" for each in leader.status()["databases"]), "the statement to run")
        leader.kill()
        assert sent.result().stdout == "1\n"
    assert follower.execute(NEAREST).stdout == "4000000\n"
    cluster.kill()


def vectors_in_and_out(workspace):
    """Files, dumps and backups. An index on a function of the extension can be checked only with it."""
    library = install_vec(workspace)
    server, address = single(workspace, EXTENSIONS + 'backup_dir = "kept"\n')
    server.start()
    api = Api(int(address.split(":")[1]))
    rqlite(api, "/db/execute", VECTORS, *map(vector, range(1, 5)), "CREATE TABLE t(e CHECK (vec_length(e) = 2))",
           "CREATE INDEX i ON t(vec_to_json(e))", "INSERT INTO t SELECT e FROM v")
    server.run("backup")
    restored = os.path.join(workspace.path, "restored.db")
    server.run("restore", "--integrity-check", "-o", restored)
    assert nearest_in(restored) == [[2], [3]]
    dump = os.path.join(workspace.path, "dump.sql")
    server.run("export", "-o", dump)
    server.run("import", "--db", "imported", dump)
    assert server.run("export", "--db", "imported", "--query", NEAREST).stdout.split() == ["rowid", "2", "3"]
    os.remove(library)  # as a package manager may
    for name, query in (("file", ""), ("vacuumed", "?vacuum"), ("dump", "?fmt=sql")):
        answer, body = api.raw("GET", "/db/backup" + query)
        assert answer.status == 200, (name, body)
        rqlite_text(api, f"/db/load?db={name}", body)
        rqlite(api, f"/db/{name}/execute", vector(5))
        assert rqlite(api, f"/db/{name}/query", NEAREST)["values"] == [[2], [3]], name
    assert nearest_in(os.path.join(workspace.path, "plain.db"), body.decode()) == [[2], [3]]
    server.run("backup")
    server.run("backup", "--verify")
    server.stop()


def damage_behind_an_extension(workspace):
    """An index that lacks a row passes the quick check, which is all that is possible without its function."""
    install_vec(workspace)
    path = os.path.join(workspace.path, "damaged.db")
    nearest_in(path, f"""{VECTORS}; CREATE TABLE t(e); INSERT INTO t VALUES ('[1]'); CREATE INDEX i ON t(vec_length(e) + 0);
                         PRAGMA writable_schema = ON; UPDATE sqlite_master SET sql = replace(sql, '+ 0', '+ 1') WHERE name = 'i'""")
    server, address = single(workspace, 'backup_dir = "kept"\n')
    server.start()
    with open(path, "rb") as file:
        rqlite_text(Api(int(address.split(":")[1])), "/db/load", file.read())
    server.run("backup")
    server.stop()
    with open(server.config, "a", encoding="utf-8") as file:
        file.write(EXTENSIONS)
    server.start()
    for words in (("backup", "--verify"), ("backup",), ("restore", "--integrity-check", "-o", path + ".restored")):
        done = server.run(*words, check=False)
        assert done.returncode != 0 and "missing from index i" in done.stdout + done.stderr, (words, done)
    server.stop()


def extension_that_cannot_be_loaded(workspace):
    with open(os.path.join(workspace.path, "text.so"), "w", encoding="utf-8") as file:
        file.write("no library\n" * 100)
    with open("/proc/self/maps", encoding="utf-8") as maps:
        libc = next(line.split()[-1] for line in maps if "/libc.so" in line)
    program = Python(workspace.path)
    for name, cause in (("missing", "No such file"), ("text.so", "invalid ELF header"), (libc, "undefined symbol")):
        server, _ = single(workspace, f'extensions = ["{sqlite_vec()}", "{name}"]\n')
        words = (f'extensions: cannot load "{os.path.join(workspace.path, name)}"', cause)
        for command in ("serve", "check-config"):
            done = server.run(command, check=False)
            assert done.returncode != 0 and all(word in done.stderr for word in words), done
        fails(program, "SELECT hql_start(?)", "HQL_CONFIG", *words, parameters=[server.config])
    ended(program)
    program = started(workspace, extensions=[sqlite_vec()])
    program.ask("SELECT hql_execute(?)", VECTORS, on="app")
    fails(program, "SELECT * FROM v", "no such module", on="app")
    ended(program)


def foreign_keys_everywhere(workspace):
    """Each entry point refuses a row without a parent, and cascades. Without the key, only those of libSQL do."""
    cluster = Cluster(workspace, 1)
    server = cluster.servers[0]
    for setting in ("", "foreign_keys = true\n"):
        with open(server.config, "a", encoding="utf-8") as file:
            file.write(setting)
        server.start().run("status", "--wait", "healthy")
        api, attached, far = clients(workspace, cluster, server)
        rqlite(api, "/db/execute", "CREATE TABLE IF NOT EXISTS p(i INTEGER PRIMARY KEY)",
               "CREATE TABLE IF NOT EXISTS c(i REFERENCES p ON DELETE CASCADE)")
        writers, _ = entry_points(api, attached, far)
        of_libsql = {"single write", "stream", "deferred transaction", "sequence"}
        for name, write in {**writers, **more_writers(workspace, server, api, attached, far)}.items():
            rqlite(api, "/db/execute", "DROP TABLE IF EXISTS _migrations", "DELETE FROM c", "DELETE FROM p", "INSERT INTO p VALUES (1)",
                   "INSERT INTO c VALUES (1)")
            write("DELETE FROM p")
            rqlite(api, "/db/execute", "DROP TABLE IF EXISTS _migrations")
            try:
                write("INSERT INTO c VALUES (7)")
            except (AssertionError, Refused) as error:
                assert "FOREIGN KEY constraint failed" in str(error), (name, error)
            rows = rqlite(api, "/db/query", "SELECT count(*) FROM c")["values"]
            assert rows == [[0 if setting or name in of_libsql else 2]], (setting, name, rows)
        # A stream may still turn them off, as tools do before they rebuild a table.
        stream(api, execute("PRAGMA foreign_keys = OFF"), execute("INSERT INTO c VALUES (7)"))
        assert attached.ask("PRAGMA foreign_keys", on="app") == [[0]]
        ended(attached)
        ended(far)
        server.stop()
    program = started(workspace, foreign_keys=True)
    program.ask("SELECT hql_batch('CREATE TABLE p(i INTEGER PRIMARY KEY); CREATE TABLE c(i REFERENCES p)')", on="app")
    for call, argument in (("hql_execute", "INSERT INTO c VALUES (1)"), ("hql_migrate", '[{"id": 1, "sql": "INSERT INTO c VALUES (1)"}]')):
        fails(program, f"SELECT {call}(?)", "FOREIGN KEY", on="app", parameters=[argument])
    ended(program)


def more_writers(workspace, server, api, attached, far):
    return {
        "request": lambda sql: rqlite(api, "/db/request", sql),
        "exec": server.execute,
        "shell": lambda sql: server.run("shell", "hiqlite.db", sql),
        "import": lambda sql: server.run("import", os.path.join(migrations(workspace, sql + ";"), "1_step.sql")),
        "migrate": lambda sql: server.run("migrate", migrations(workspace, sql)),
        "hql_migrate": lambda sql: attached.ask("SELECT hql_migrate(?)", json.dumps([{"id": 1, "sql": sql}]), on="app"),
        "hql_submit": lambda sql: attached.ask("SELECT hql_collect(hql_submit(?))", sql),
        "hql_txn": lambda sql: attached.ask("SELECT hql_txn(?)", json.dumps([[sql]])),
        "remote hql_execute": lambda sql: far.ask("SELECT hql_execute(?)", sql),
    }


SCENES = scenes(foreign_keys_everywhere,
                outside=(vectors_on_three_nodes, vectors_after_a_leader_died, vectors_in_and_out, damage_behind_an_extension,
                         extension_that_cannot_be_loaded))
