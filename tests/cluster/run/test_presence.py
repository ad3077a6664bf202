"""A database is present, absent or not known (R25). No entry point takes "not known" for "absent"."""
import json
import os
import shutil
import sqlite3
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import EXTENSION, STEADY, Cluster, scenes, sqlite_shell, wait_until  # noqa: E402
from harness.http_client import api  # noqa: E402
from harness.http_client import ask as ask_http  # noqa: E402
from launching import PYTHON, Machine, ask, finish  # noqa: E402

FILL = "CREATE TABLE t AS WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 300) SELECT randomblob(3000) AS x FROM n"
INSTALLER = PYTHON, "-c", """
import os, sqlite3, sys
is_new = not os.path.exists(sys.argv[1])
db = sqlite3.connect(sys.argv[1], timeout=120)
if is_new or not db.execute("SELECT * FROM sqlite_master").fetchall():
    db.executescript("DROP TABLE IF EXISTS t; CREATE TABLE t(x)")
print(*db.execute("SELECT count(*) FROM t").fetchone())
"""


def rows_seen(launcher):
    assert finish(launcher) == 0
    return int(launcher.stdout.read())


def machines_of(workspace, cluster):
    return [Machine(workspace, f"machine{server.node_id}", server) for server in cluster.servers]


def answers_about(server, name):
    """What each entry point says to a question about that database."""
    def command(*words):
        done = server.run(*words, check=False)
        return done.stdout + done.stderr

    def attached(script):
        done = sqlite_shell(f".load {EXTENSION}\nSELECT hql_remote('unix:{server.data_dir}');\n{script}\nSELECT hql_last_error();")
        return done.stdout + done.stderr

    def http(path, body=None):
        return ask_http(api(server), path, "POST" if body else "GET", body and json.dumps(body), {"Content-Type": "application/json"})[1]

    tables = "SELECT count(*) FROM sqlite_master"
    return {
        "exec": command("exec", "--db", name, tables),
        "exec with a function": command("exec", "--db", name, "SELECT hql_version(), count(*) FROM sqlite_master"),
        "shell": command("shell", name, tables),
        "export": command("export", "--db", name, "--local", "--format", "sql"),
        "hql_drop_database": command("exec", f"SELECT hql_drop_database('{name}')"),
        "hql_export": command("exec", f"SELECT hql_export('{name}', '{server.data_dir}.copy')"),
        "hql_migrations": attached("SELECT * FROM hql_migrations;"),
        "open": attached(f"ATTACH 'file:{name}?vfs=hiqlite&mode=ro' AS other;"),
        "query": http(f"/db/{name}/query?level=none", [tables]),
        "query of a table": http(f"/db/{name}/query?level=none", ["SELECT * FROM t"]),
        "backup": http(f"/db/backup?db={name}&noleader&fmt=sql"),
        "changes": http(f"/changes?db={name}"),
        "libSQL": http(f"/db/{name}/v2/pipeline", {"requests": [{"type": "execute", "stmt": {"sql": tables}}, {"type": "close"}]}),
        "write": command("exec", "--db", name, "CREATE TABLE t(x)"),
    }


def assert_all_say(server, name, text):
    wrong = {entry: answer for entry, answer in answers_about(server, name).items() if text not in answer}
    assert not wrong, wrong


def impatient(server):
    with open(server.config, "a", encoding="utf-8") as file:
        file.write("commit_timeout_ms = 300\n")
    return server


def new_node_without_its_cluster(workspace):
    server = impatient(Cluster(workspace, 3, default_limits=True).servers[0]).start()
    assert_all_say(server, "hiqlite.db", "HQL_WAITING_FOR_NODES")
    assert "[[1]]" in ask_http(api(server), "/db/query?level=none&q=SELECT+1")[1], "this needs no database"
    assert server.execute("SELECT count(*) FROM hql_databases").stdout == "0\n"


def restore_of_another_node(workspace):
    cluster = Cluster(workspace, 3, STEADY, default_limits=True)
    backup = os.path.join(workspace.path, "backup.db")
    with open(cluster.config(3), "a", encoding="utf-8") as file:
        file.write(f'backup_restore = "file:{backup}"\n')
    impatient(cluster.servers[0])
    with Machine(workspace, "two", cluster.servers[1]) as two:
        launcher = two.start(*INSTALLER, "hiqlite.db", db="hiqlite.db")
        for server in cluster.servers[::2]:
            server.start()
        two.wait_for_log("brings the first data")
        wait_until(lambda: cluster.servers[0].status()["state"] == "healthy", "a leader")
        assert [ask_http(api(cluster.servers[0]), path)[0] for path in ("/ready", "/readyz")] == [503, 503]
        assert "node 3 brings" in cluster.servers[0].run("status", "--wait", "healthy", "--timeout", "2000", check=False).stderr
        assert_all_say(cluster.servers[0], "app.db", "brings the first data")
        assert not os.path.exists(two.path("hiqlite.db"))
        two.call("sqlite3", "made.db", FILL)
        os.rename(two.path("made.db"), backup)
        assert rows_seen(launcher) == 300
        wait_until(lambda: ask_http(api(cluster.servers[0]), "/ready")[0] == 200, "the node to be ready")


def overwrite(path):
    with open(path, "r+b") as file:
        file.write(b"damage" * 1000)


def repair_is_no_first_start(workspace):
    cluster = Cluster(workspace, 3).start().wait_healthy()
    one, _, three = machines_of(workspace, cluster)
    with one, three:
        one.sql(FILL)
        cluster.wait_equal("app.db")
        three.server.stop()
        for damage in lambda path: os.truncate(path, 8192), lambda path: os.truncate(path, 0), os.remove, overwrite:
            damage(three.server.file("app.db"))
            done = three.run(*INSTALLER, "app.db", options=["--consistency", "local"])
            assert done.stdout == "300\n" and "dropped" not in done.stderr, done
        three.server.start().execute("CREATE TABLE only_in_the_wal(x)", db="app.db")
        three.server.kill()
        os.truncate(three.server.file("app.db"), 4096)
        assert three.run(*INSTALLER, "app.db", options=["--consistency", "local"]).stdout == "300\n"
        shutil.rmtree(three.server.data_dir)
        assert three.run(*INSTALLER, "app.db", options=["--consistency", "local"]).stdout == "300\n"
        one.hiqlite("exec", "SELECT hql_drop_database('app.db')")
        done = three.run(*INSTALLER, "app.db")
        assert done.stdout == "0\n" and "was dropped" in done.stderr, "a real drop still is one"


def damage_without_a_peer(workspace):
    cluster = Cluster(workspace, 1)
    with Machine(workspace, server=cluster.servers[0]) as machine:
        machine.sql(FILL)
        os.truncate(machine.server.file("app.db"), 8192)
        said = machine.run("touch", "started", code=None).stderr
        assert "no other node can repair" in said and machine.is_placeholder() and not os.path.exists(machine.path("started")), said
        cluster.start()
        machine.hiqlite("exec", "SELECT hql_drop_database('app.db')")
        assert machine.run(*INSTALLER, "app.db").stdout == "0\n"


def one_machine_has_the_file(workspace):
    """The importer is the last to start, and the others know nothing of an import."""
    one, two, three = machines_of(workspace, Cluster(workspace, 3))
    program = "sh", "-c", '"$@" && cat', "sh", *INSTALLER, "data/app.db"
    with one, two, three:
        os.mkdir(three.path("data"))
        three.call("sqlite3", "data/app.db", FILL)
        launchers = [one.start(*program, db="data/app.db=data--app.db"), two.start(*program, db="data/*.db")]
        for each in one, two:
            each.wait_for_log("waiting for a quorum")
        launchers.append(three.start(*program, db="data/*.db", options=["--import"]))
        assert [launcher.stdout.readline() for launcher in launchers] == ["300\n"] * 3
        wait_until(lambda: "importing" not in one.hiqlite("exec", "SELECT name FROM hql_counters").stdout, "the end of the announcement")


def failed_import_is_still_pending(workspace):
    cluster = Cluster(workspace, 2, STEADY).start().wait_healthy()
    one, two = machines_of(workspace, cluster)
    with one, two:
        for name, rows in ("app.db", 300), ("given-up.db", 0):
            old_program = sqlite3.connect(one.path(name))
            old_program.executescript("PRAGMA journal_mode = WAL; " + FILL)
            one.run("true", db=name, options=["--import"], code=1)
            launcher = two.start(*INSTALLER, name, db=name)
            two.wait_for_log(f"the launcher of node 1 has not finished its --import of {name}")
            two.sql("CREATE TABLE t(x)", db="beside-" + name)
            old_program.close()
            if rows == 0:
                os.remove(one.path(name))
            said = one.run("true", db=name, options=["--import"] if rows else []).stderr
            assert rows_seen(launcher) == rows and ("no longer wait" in said) == (rows == 0), said


def first_transaction_may_be_an_import(workspace):
    cluster = Cluster(workspace, 2, STEADY).start().wait_healthy()
    one, two = machines_of(workspace, cluster)
    with one, two:
        writer = one.start_sql()
        assert [ask(writer, "BEGIN IMMEDIATE"), ask(writer, FILL)] == ["[]", "[]"]
        launcher = two.start(*INSTALLER, "app.db")
        two.wait_for_log("the first transaction of the database app.db")
        assert ask(writer, "COMMIT") == "[]" and rows_seen(launcher) == 300
        assert ask(writer, "BEGIN IMMEDIATE") == "[]" and two.run(*INSTALLER, "app.db").stdout == "300\n", "a later one keeps nobody waiting"


def no_create(workspace):
    server = Cluster(workspace, 1).start().wait_healthy().servers[0]
    with Machine(workspace, server=server) as machine:
        launcher = machine.start("sh", "-c", '"$@"; read line; "$@"', "sh", *INSTALLER, "app.db", options=["--no-create"])
        machine.wait_for_log("--no-create is given")
        assert not server.status()["databases"] and not os.path.exists(machine.path("app.db"))
        machine.call("sqlite3", "old.db", FILL)
        machine.hiqlite("import", "--db", "app.db", "old.db")
        assert launcher.stdout.readline() == "300\n"
        server.execute("SELECT hql_drop_database('app.db')")
        assert finish(launcher) == 1 and "unable to open" in machine.log() and not server.status()["databases"]
        assert "is for single files" in machine.run("true", db="data/*.db", options=["--no-create"], code=2).stderr


def exec_means_the_named_database(workspace):
    server = Cluster(workspace, 1).start().wait_healthy().servers[0]
    server.execute(FILL)
    server.execute("CREATE TABLE other(x)", db="there.db")
    migration = os.path.join(workspace.path, "migrations")
    os.mkdir(migration)
    with open(os.path.join(migration, "1_empty.sql"), "w", encoding="utf-8") as file:
        file.write("DELETE FROM t;")
    calls = ("hql_execute('DELETE FROM t')", "hql_batch('DELETE FROM t')", f"hql_migrate('{migration}')",
             "hql_version(), * FROM hql_query('SELECT 1 FROM t')")
    for number, call in enumerate(calls):
        for name in "there.db", f"typo{number}.db":
            said = server.execute("SELECT " + call, db=name, check=False).stderr
            assert "no such table: t" in said or "HQL_NOT_FOUND" in said, (call, name, said)
    assert server.execute("SELECT count(*) FROM t").stdout == "300\n"
    server.execute("SELECT hql_execute('CREATE TABLE made AS SELECT 7')", db="new.db")
    assert server.execute("SELECT * FROM made", db="new.db").stdout == "7\n"


SCENES = scenes(no_create, exec_means_the_named_database,
                slow=(new_node_without_its_cluster, restore_of_another_node, repair_is_no_first_start, damage_without_a_peer,
                      one_machine_has_the_file, failed_import_is_still_pending, first_transaction_may_be_an_import))
