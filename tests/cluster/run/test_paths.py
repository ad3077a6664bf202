"""What stands at a mapped path: --import, `hiqlite leave`, the guard, and the same rules for hql_default_vfs(). The stock shell is the judge."""
import contextlib
import os
import shutil
import signal
import sqlite3
import stat
import subprocess

from launching import PYTHON, Machine, ask, descendant, finish, is_running

# isort: split
from harness import EXTENSION, PATIENCE, STEADY, Cluster, host_environment, read_plain, scenes, wait_until

FILL = """
PRAGMA page_size = 1024; PRAGMA auto_vacuum = INCREMENTAL; PRAGMA encoding = 'UTF-16le'; PRAGMA user_version = 7; PRAGMA application_id = 9;
CREATE TABLE t(id INTEGER PRIMARY KEY AUTOINCREMENT, text); CREATE VIRTUAL TABLE words USING fts5(text);
INSERT INTO t(text) SELECT 'Zoë ' || value FROM generate_series(1, 500); INSERT INTO words SELECT text FROM t;
"""
CONTENT = [".sha3sum --schema", "PRAGMA page_size; PRAGMA auto_vacuum; PRAGMA encoding; PRAGMA user_version; PRAGMA application_id",
           "PRAGMA integrity_check"]
ENDLESS = "exec tail -f /dev/null"


def import_and_leave(workspace):
    with Machine(workspace) as machine:
        machine.call("sqlite3", "app.db", FILL)
        os.chmod(machine.path("app.db"), 0o600)
        content = machine.call("sqlite3", "app.db", *CONTENT).stdout
        assert "--import" in machine.run("touch", "started", code=1).stderr and not os.path.exists(machine.path("started"))
        for _ in range(2):  # the option can stay in a unit file
            assert machine.run("sqlite3", "app.db", *CONTENT, options=["--import"]).stdout == content
        assert machine.is_placeholder() and machine.call("sqlite3", "app.db.before-hiqlite", *CONTENT).stdout == content

        machine.sql("DELETE FROM t WHERE id > 100")
        machine.call("sqlite3", "app.db.before-hiqlite", "DELETE FROM t WHERE id > 100")
        launcher = machine.start_sql()
        assert ask(launcher, "SELECT count(*) FROM t") == "[(100,)]"
        assert "still uses" in machine.hiqlite("leave", "--db", "app.db", code=1).stderr
        assert finish(launcher) == 0
        machine.hiqlite("leave", "--db", "app.db")
        assert machine.call("sqlite3", "app.db", *CONTENT).stdout == machine.call("sqlite3", "app.db.before-hiqlite", *CONTENT).stdout != content
        assert stat.S_IMODE(os.stat(machine.path("app.db")).st_mode) == 0o600

        # Neither command replaces newer data.
        machine.call("sqlite3", "app.db", "DELETE FROM t WHERE id > 10")
        assert "is no placeholder" in machine.hiqlite("leave", "--db", "app.db", code=1).stderr
        assert "stays where it is" in machine.run("true", options=["--import"], code=1).stderr
        assert machine.call("sqlite3", "app.db", "SELECT count(*) FROM t").stdout == "10\n"


def import_of_files_in_use(workspace):
    with Machine(workspace) as machine:
        db = sqlite3.connect(machine.path("live.db"), isolation_level=None)
        db.executescript("PRAGMA journal_mode = WAL; CREATE TABLE t(x); INSERT INTO t VALUES ('only in the WAL')")
        assert "is open in another process" in machine.run("true", db="live.db", options=["--import"], code=1).stderr
        for suffix in ("", "-wal"):  # as after a crash
            machine.call("cp", f"live.db{suffix}", f"app.db{suffix}")
        db.close()
        assert machine.sql("SELECT * FROM t", options=["--import"]) == ["only in the WAL"]
        machine.write("text.db", "no database\n" * 100)
        assert "not a database" in machine.run("true", db="text.db", options=["--import"], code=1).stderr
        assert machine.text("text.db") == "no database\n" * 100


def ended_import_names_the_cause(workspace):
    """A writer of the empty database holds the import up."""
    cluster = Cluster(workspace, 1, STEADY).start().wait_healthy()
    with Machine(workspace, "writer", cluster.servers[0]) as other, Machine(workspace, "importer", cluster.servers[0]) as machine:
        machine.call("sqlite3", "app.db", "CREATE TABLE t AS SELECT 7")
        writer, shared = other.start_sql(), "app.db=app.db"
        assert ask(writer, "BEGIN IMMEDIATE") == "[]"
        for name, cause in ("hql-watchdog", "was ended, because its watchdog was killed"), ("hiqlite", "was ended by signal 9"):
            launcher = machine.start("true", db=shared, options=["--import"])
            watchdog = wait_until(lambda pid=launcher.pid: descendant(pid, "hql-watchdog"), "the watchdog")
            importer = wait_until(lambda pid=watchdog: descendant(pid, "hiqlite"), "the import")
            os.kill(importer if name == "hiqlite" else watchdog, signal.SIGKILL)
            assert finish(launcher) != 0 and cause in machine.log() and "HQL_EXISTS" not in machine.log()
        assert finish(writer) == 0
        assert machine.sql("SELECT * FROM t", db=shared, options=["--import"]) == ["7"]


def node_restarts_behind_the_import(workspace):
    """The launcher is paused until its import has ended. Then it finds no node, as when a service takes the node over."""
    cluster = Cluster(workspace, 1, STEADY).start().wait_healthy()
    (server,) = cluster.servers
    with Machine(workspace, "writer", server) as other, Machine(workspace, "importer", server) as machine:
        machine.call("sqlite3", "app.db", "CREATE TABLE t AS SELECT 7")
        writer = other.start_sql(options=["--attach"])
        assert ask(writer, "BEGIN IMMEDIATE") == "[]"
        launcher = machine.start("sqlite3", "app.db", "SELECT * FROM t", db="app.db=app.db", options=["--attach", "--import", "--lease-ms", "60000"])
        watchdog = wait_until(lambda: descendant(launcher.pid, "hql-watchdog"), "the watchdog")
        wait_until(lambda: descendant(watchdog, "hiqlite"), "the import")
        launcher.send_signal(signal.SIGSTOP)
        assert finish(writer) == 0
        wait_until(lambda: not is_running(watchdog), "the end of the import")
        server.stop()
        launcher.send_signal(signal.SIGCONT)
        wait_until(lambda: launcher.poll() is not None or "no node runs" in machine.log(), "the launcher to miss its node")
        server.start()
        assert finish(launcher) == 0 and launcher.stdout.read() == "7\n" and machine.is_placeholder()


def import_on_all_nodes_at_once(workspace):
    cluster = Cluster(workspace, 3, STEADY).start().wait_healthy()
    machines = [Machine(workspace, f"machine{server.node_id}", server) for server in cluster.servers]
    with machines[0] as one, machines[1] as two, machines[2] as three:
        one.call("sqlite3", "app.db", FILL)
        for other in two, three:
            shutil.copy(one.path("app.db"), other.folder)
        launchers = [each.start("sqlite3", "-cmd", ".timeout 60000", "app.db", "INSERT INTO t(text) VALUES ('new')", options=["--import"])
                     for each in machines]
        assert [finish(launcher) for launcher in launchers] == [0, 0, 0]
        assert three.sql("SELECT count(*) FROM t") == ["503"] and all(each.is_placeholder() for each in machines)


def path_exists_when_its_database_does(workspace):
    cluster = Cluster(workspace, 2, STEADY).start().wait_healthy()
    with Machine(workspace, "one", cluster.servers[0]) as one, Machine(workspace, "two", cluster.servers[1]) as two:
        idle = two.start("cat", db="data/app.db")
        assert ask(idle, "ready") == "ready" and not os.path.exists(two.path("data/app.db"))
        one.run("sh", "-ec", "test ! -e app.db; : > app.db; sqlite3 app.db 'CREATE TABLE t(x)'; test -s app.db")
        wait_until(lambda: os.path.exists(two.path("data/app.db")), "the placeholder on the other node")
        assert "not a database" in one.call("sqlite3", "app.db", "SELECT * FROM t", code=None).stderr
        one.hiqlite("exec", "SELECT hql_drop_database('app.db')")
        wait_until(lambda: not os.path.exists(two.path("data/app.db")), "the placeholder to go")
        one.run("test", "!", "-e", "app.db")
        assert finish(idle) == 0


def guard(workspace):
    with Machine(workspace) as machine:
        machine.sql("CREATE TABLE t(x); INSERT INTO t VALUES (1)")
        said = machine.run("sh", "-c", f"rm app.db; {ENDLESS}", code=1).stderr
        assert "was deleted" in said and "hql_drop_database('app.db')" in said and machine.is_placeholder(), said
        machine.call("sqlite3", "other.db", "CREATE TABLE other(x)")
        assert "has become a plain file" in machine.run("sh", "-c", f"mv other.db app.db; {ENDLESS}", code=1).stderr
        assert machine.call("sqlite3", "app.db", ".tables").stdout == "other\n"
        os.remove(machine.path("app.db"))
        assert machine.sql("SELECT * FROM t") == ["1"]
        assert "check -c" in machine.run("true", options=["-c", Cluster(workspace, 1).config(1)], code=1).stderr


def one_name_for_two_paths(workspace):
    with Machine(workspace) as machine:
        machine.sql("CREATE TABLE live(x)", db="live/app.db")
        assert "belongs to" in machine.run("true", db="test/app.db", code=1).stderr
        assert machine.sql("SELECT count(*) FROM sqlite_schema", db="test/app.db=test.db") == ["0"]
        assert machine.sql("SELECT name FROM sqlite_schema", db="shared/app.db=app.db") == ["live"]


def placeholder_of_another_database(workspace):
    """The embedded node and the cluster both have an app.db."""
    cluster = Cluster(workspace, 2, STEADY).start().wait_healthy()
    first, second = (["-c", server.config] for server in cluster.servers)
    with Machine(workspace) as machine:
        said = machine.run("sqlite3", "app.db", "CREATE TABLE t AS SELECT 'trial'", options=["--import"]).stderr
        assert "uses the embedded node" in said and "there is no file app.db to import" in said, said
        os.remove(machine.path("app.db"))
        machine.sql("CREATE TABLE t AS SELECT 'cluster'", options=first)
        for done in machine.run("touch", "started", code=1), machine.hiqlite("leave", "--db", "app.db", code=1):
            assert "of the node in" in done.stderr and "check -c" in done.stderr, done.stderr
        assert "give --db app.db=app.db" in machine.run("touch", "started", db="app.db=other.db", options=first, code=1).stderr
        assert machine.is_placeholder() and not os.path.exists(machine.path("started"))
        assert machine.sql("SELECT * FROM t", options=second) == ["cluster"]

        machine.sql("CREATE TABLE t AS SELECT 'moved'", db="moved.db")
        os.rename(machine.path("hiqlite-data"), machine.path("elsewhere"))
        assert machine.sql("SELECT * FROM t", db="moved.db", options=["--data-dir", "elsewhere"]) == ["moved"]


def switched_link(workspace):
    with Machine(workspace) as machine:
        for release in "one", "two":
            os.mkdir(machine.path(release))
        os.symlink("one", machine.path("current"))
        script = "sqlite3 current/app.db 'CREATE TABLE t(x)'; ln -sfn two current; sqlite3 current/app.db 'INSERT INTO t VALUES (1)'"
        machine.run("sh", "-ec", script, db="current/app.db")
        assert machine.sql("SELECT * FROM t", db="current/app.db") == ["1"] and machine.is_placeholder("two/app.db")
        machine.call("sh", "-ec", "sqlite3 one/real.db 'CREATE TABLE t AS SELECT 2'; ln -s one/real.db link.db")
        assert machine.sql("SELECT * FROM t", db="link.db", options=["--import"]) == ["2"] and machine.is_placeholder("one/real.db")


def default_vfs(workspace):
    program = f"""
import os, sqlite3
host = sqlite3.connect(":memory:")
host.enable_load_extension(True)
host.load_extension({os.path.abspath(EXTENSION)!r})
host.execute("SELECT hql_start()")

def create(path):
    try:
        db = sqlite3.connect(path)
        db.execute("CREATE TABLE t(x)")
        return os.path.relpath(db.execute("PRAGMA database_list").fetchone()[2]), os.path.exists(path)
    except sqlite3.Error as error:
        return error.sqlite_errorcode >> 8 != 0

for folder in "site [1]", "site 1", "a", "b":
    os.mkdir(folder)
host.execute("SELECT hql_default_vfs(1, 'site [1]/site.db', '*.sqlite3', 'file:a/x.db?name=a.db', 'file:b/x.db?name=b.db', 'old.db')")
for path in "site [1]/site.db", "site 1/site.db", "a/x.db", "b/x.db", "a/any.sqlite3", "b/any.sqlite3":
    print(create(path))
sqlite3.connect("file:old.db?vfs=hiqlite&hql_import=1", uri=True).close()
print(create("old.db"))
"""
    with Machine(workspace) as machine:
        machine.call("sqlite3", "old.db", "CREATE TABLE old(x)")
        done = machine.call(PYTHON, "-c", program)
        replicated = [f"('hiqlite-data/db/{name}', True)" for name in ("site.db", "a.db", "b.db", "any.sqlite3")]
        assert done.stdout.splitlines() == [replicated[0], "('site 1/site.db', True)", *replicated[1:], "True", "True"], done.stdout
        assert "would both be the database any.sqlite3" in done.stderr and "would hide it" in done.stderr, done.stderr


def leave_beside_a_running_cluster(workspace):
    cluster = Cluster(workspace, 3, STEADY, default_limits=True).start().wait_healthy()
    with Machine(workspace, "one", cluster.leader()) as one, Machine(workspace, "two", cluster.followers()[0]) as two:
        one.sql("CREATE TABLE t(x); INSERT INTO t VALUES ('last')")
        two.hiqlite("leave", "--db", "app.db")
        assert two.call("sqlite3", "app.db", "SELECT * FROM t").stdout == "last\n"
        assert "there is no file none.db" in two.hiqlite("leave", "--db", "none.db", code=1).stderr and not os.path.exists(two.path("none.db"))
        cluster.stop()
        assert "hiqlite serve" in one.hiqlite("leave", "--db", "app.db", code=7).stderr and one.is_placeholder()


def node_restarts_during_leave(workspace):
    """As when a service takes the node over."""
    (server,) = Cluster(workspace, 1, STEADY).start().wait_healthy().servers
    with Machine(workspace, server=server) as machine:
        machine.run("sh", "-ec", "for n in $(seq 30); do sqlite3 users/$n.db 'CREATE TABLE t AS SELECT 7'; done", db="users/*.db")
        leave = subprocess.Popen(["stdbuf", "-oL", machine.command, "leave", *machine.options, "--db", "users/*.db"], cwd=machine.folder,
                                 env=host_environment(), stdout=subprocess.PIPE, text=True)
        machine.launchers.append(leave)
        assert "is a plain SQLite file again" in leave.stdout.readline()
        leave.send_signal(signal.SIGSTOP)
        server.kill()
        leave.send_signal(signal.SIGCONT)
        with contextlib.suppress(subprocess.TimeoutExpired):
            leave.wait(1)  # the time without a node
        server.start()
        assert leave.wait(4 * PATIENCE) == 0
        assert [read_plain(machine.path(f"users/{n}.db"), "SELECT * FROM t") for n in range(1, 31)] == [["7"]] * 30


SCENES = scenes(import_and_leave, import_of_files_in_use, guard, one_name_for_two_paths, placeholder_of_another_database, switched_link, default_vfs,
                slow=(ended_import_names_the_cause, node_restarts_behind_the_import, import_on_all_nodes_at_once,
                      path_exists_when_its_database_does, leave_beside_a_running_cluster, node_restarts_during_leave),
                memory=(import_and_leave, guard, switched_link))
