"""`hiqlite run --init-exclusive`: from the first write of --init until its end, all other writers of that database wait."""
import concurrent.futures
import contextlib
import json
import os
import shlex

from launching import HIQLITE, PYTHON, Machine, ask, finish

# isort: split
from harness import PATIENCE, PATIENCE_MS, STEADY, Cluster, scenes, wait_until
from harness.files import Files
from harness.previous_release import release_0_4

# Runs each line of its input as SQL, or behind "!" as a shell command in a process of its own.
CONSOLE = f"""
import sqlite3, subprocess, sys
db = sqlite3.connect("app.db", isolation_level=None, timeout={PATIENCE})
for line in sys.stdin:
    try:
        if line[0] == "!":
            print(subprocess.call(line[1:], shell=True, stdin=subprocess.DEVNULL, stdout=2), flush=True)
        else:
            print(db.execute(line).fetchall(), flush=True)
    except sqlite3.Error as error:
        print("error:", error, flush=True)
"""
HELD = "a migration (hiqlite run --init-exclusive) holds off other writers"
LOCKED = "error: database is locked"
ROWS = "SELECT group_concat(x) FROM (SELECT x FROM t ORDER BY x)"


@contextlib.contextmanager
def machines_with_table(workspace, count):
    """The leader's machine comes first."""
    cluster = Cluster(workspace, count, STEADY).start().wait_healthy()
    cluster.leader().execute("CREATE TABLE t AS SELECT 'before' AS x", db="app.db")
    with contextlib.ExitStack() as stack:
        stack.callback(cluster.kill)  # after a failure, no writer waits for the lease
        yield cluster, [stack.enter_context(Machine(workspace, f"machine{server.node_id}", server))
                        for server in (cluster.leader(), *cluster.followers())]


def start_migration(machine, lease_ms=PATIENCE_MS, exclusive=("--init-exclusive",)):
    """Its --init is a console, and ends with finish()."""
    migration = machine.start("true", options=["--init", shlex.join([PYTHON, "-c", CONSOLE]), *exclusive, "--lease-ms", str(lease_ms)])
    assert ask(migration, "SELECT 1") == "[(1,)]"
    return migration


def impatient_writer(machine):
    writer = machine.start_sql()
    assert ask(writer, "PRAGMA busy_timeout = 50") == "[(50,)]"
    return writer


def is_held_off(writer):
    """A node that has not heard of the hold yet waits for the lease instead."""
    assert ask(writer, "INSERT INTO t VALUES ('too early')") == LOCKED
    return HELD in ask(writer, "SELECT hql_last_error()")


def await_hold(*writers):
    for writer in writers:
        wait_until(lambda writer=writer: is_held_off(writer), "an error that names the migration")


def await_waiters(server, count):
    waiting = f"SELECT 'enough' FROM hql_activity WHERE state = 'waiting' GROUP BY state HAVING count(*) >= {count}"
    wait_until(lambda: "enough" in server.execute(waiting).stdout.split(), f"{count} waiting writers")


def command(machine, name, *words):
    return "!" + shlex.join([HIQLITE, name, *machine.options, "--db", "app.db", *words])


def rebuild_beside_every_kind_of_writer(workspace):
    with concurrent.futures.ThreadPoolExecutor(8) as pool, machines_with_table(workspace, 3) as (cluster, (first, own, third)):
        programs = [machine.start_sql() for machine in (first, own, third)]
        migration = start_migration(own)
        assert ask(migration, "CREATE TABLE new AS SELECT * FROM t") == "[]"
        third.write("rows.csv", "x\nimport\n")
        http = Files(workspace, cluster, own.server.node_id)
        writers = [
            pool.submit(ask, programs[0], "INSERT INTO t VALUES ('leader')"),
            pool.submit(ask, programs[1], "INSERT INTO t VALUES ('same node')"),
            pool.submit(ask, programs[2], "SELECT hql_execute('INSERT INTO t VALUES (?)', 'function')"),
            pool.submit(own.server.execute, "INSERT INTO t VALUES ('exec')", db="app.db"),
            pool.submit(http.http, "execute", json.dumps(["INSERT INTO t VALUES ('http')"]), db="app.db"),
            pool.submit(http.put, "x\nowner\n", table="t", db="app.db"),
            pool.submit(third.hiqlite, "import", "--db", "app.db", "--table", "t", "rows.csv"),
        ]
        await_waiters(first.server, len(writers))
        os.mkdir(own.path("migrations"))
        own.write("migrations/1_index.sql", "CREATE INDEX by_x ON t(x);")
        assert ask(migration, "!sqlite3 app.db 'DROP TABLE t'") == "0"
        assert ask(migration, command(own, "exec", "ALTER TABLE new RENAME TO t")) == "0"
        assert ask(migration, command(own, "exec", "CREATE TABLE IF NOT EXISTS t(x)")) == "0"
        assert ask(migration, command(own, "migrate", "migrations")) == "0"
        assert ask(migration, command(own, "import", "--table", "imported", third.path("rows.csv"))) == "0"
        assert ask(migration, "SELECT hql_execute('CREATE TABLE large AS SELECT randomblob(1500000)')") == "[(0,)]"
        assert ask(migration, "INSERT INTO large VALUES (randomblob(1500000))") == "[]"
        assert ask(migration, ROWS) == "[('before',)]" and not any(writer.done() for writer in writers)
        assert finish(migration) == 0
        for writer in writers:
            writer.result(PATIENCE)
        assert ask(programs[0], ROWS) == "[('before,exec,function,http,import,leader,owner,same node',)]"
        cluster.wait_equal("app.db")


def request_that_waited_before_the_hold_makes_way(workspace):
    with concurrent.futures.ThreadPoolExecutor(1) as pool, machines_with_table(workspace, 1) as (_, (machine,)):
        migration = start_migration(machine)
        assert [ask(migration, sql) for sql in ("BEGIN IMMEDIATE", "CREATE TABLE new AS SELECT * FROM t")] == ["[]", "[]"]
        writer = pool.submit(machine.server.execute, "INSERT INTO t VALUES ('exec')", db="app.db")
        await_waiters(machine.server, 1)
        assert ask(migration, "COMMIT") == "[]"
        assert ask(migration, command(machine, "exec", "--timeout", str(PATIENCE_MS // 4), "DROP TABLE t")) == "0"
        assert ask(migration, command(machine, "exec", "ALTER TABLE new RENAME TO t")) == "0"
        assert HELD in machine.server.execute("DELETE FROM t", db="app.db", timeout_ms=1000, check=False).stderr
        assert not writer.done() and finish(migration) == 0
        writer.result(PATIENCE)
        assert machine.sql(ROWS) == ["before,exec"]


def hold_outlives_elections_and_restarts(workspace):
    with machines_with_table(workspace, 3) as (cluster, machines):
        first, own, _ = machines
        writers = [impatient_writer(machine) for machine in machines]
        migration = start_migration(own)
        assert ask(migration, command(own, "exec", "CREATE TABLE new AS SELECT * FROM t")) == "0"
        for server, end in (first.server, first.server.kill), (own.server, own.server.stop), (own.server, own.server.kill):
            end()
            server.start()
            cluster.wait_healthy()
            await_hold(*writers)
        assert [ask(migration, sql) for sql in ("DROP TABLE t", "ALTER TABLE new RENAME TO t")] == ["[]", "[]"]
        assert finish(migration) == 0
        assert ask(first.start_sql(), "INSERT INTO t VALUES ('later')") == "[]"
        assert ask(writers[2], ROWS) == "[('before,later',)]"


def killed_launcher_releases_the_writers(workspace):
    with machines_with_table(workspace, 3) as (_, (first, own, _)):
        writer, patient = impatient_writer(first), first.start_sql()
        migration = start_migration(own, lease_ms=6000)
        assert ask(migration, "CREATE TABLE half(x)") == "[]"
        await_hold(writer)
        migration.kill()
        assert ask(patient, "INSERT INTO t VALUES ('later')") == "[]"
        start_migration(own)
        assert ask(patient, "INSERT INTO half VALUES (1)") == "[]", "the next --init has not written yet"


def only_a_write_holds_and_only_its_database(workspace):
    with machines_with_table(workspace, 1) as (_, (machine,)):
        assert "add --init COMMAND" in machine.run("true", options=["--init-exclusive"], code=2).stderr
        writer = impatient_writer(machine)
        insert = "INSERT INTO t VALUES ('free')"
        migration = start_migration(machine, exclusive=())
        assert ask(migration, "CREATE TABLE plain(x)") == ask(writer, insert) == "[]"
        assert finish(migration) == 0

        migration = start_migration(machine)
        for sql in ("BEGIN IMMEDIATE", "COMMIT", "CREATE TABLE IF NOT EXISTS t(x)", "DELETE FROM t WHERE x = 0", "PRAGMA user_version = 0",
                    "BEGIN", "DELETE FROM t", "ROLLBACK"):
            assert ask(migration, sql) == "[]"
        assert ask(migration, command(machine, "exec", "CREATE TABLE IF NOT EXISTS t(x)")) == "0"
        assert [ask(writer, sql) for sql in ("BEGIN", "SELECT 1 FROM plain", insert, "COMMIT")] == ["[]"] * 4

        assert ask(migration, "PRAGMA user_version = 1") == "[]"
        assert is_held_off(writer)
        assert [ask(writer, sql) for sql in ("BEGIN", ROWS, "COMMIT")] == ["[]", "[('before,free,free',)]", "[]"]
        assert "before,free,free" in machine.server.execute(ROWS, db="app.db").stdout
        machine.server.execute("CREATE TABLE t(x)", db="other.db")
        assert finish(migration) == 0
        assert ask(writer, insert) == "[]"

        machine.run("true", options=["--init", "sqlite3 app.db 'DROP TABLE plain'; exit 3", "--init-exclusive"], code=3)
        assert ask(writer, insert) == "[]"


def beside_release_0_4(workspace):
    """A node that is down at the start may come back with any release."""
    with machines_with_table(workspace, 3) as (cluster, (first, own, old)):
        old.server.stop()
        old.server.program = os.path.join(release_0_4(), "bin", "hiqlite")
        migration = start_migration(own)
        assert ask(migration, "CREATE TABLE new AS SELECT * FROM t") == "[]"
        old.server.start()
        cluster.wait_healthy()
        said = old.server.run("shell", "app.db", "INSERT INTO t VALUES ('refused')", check=False).stderr
        assert HELD in said or "database is locked" in said, said
        first.server.execute(f"SELECT hql_transfer_leader({old.server.node_id})")
        old.server.execute("INSERT INTO t VALUES ('old leader')", db="app.db")
        assert ask(migration, "DROP TABLE t").startswith("error") and "during --init-exclusive" in own.log()
        assert ask(migration, ROWS) == "[('before,old leader',)]"
        assert finish(migration) == 0
        cluster.wait_equal("app.db")
        for machine in own, old:
            said = machine.run("true", options=["--init", "touch ran", "--init-exclusive"], code=1).stderr
            assert f"node {old.server.node_id} runs an earlier release" in said and not os.path.exists(machine.path("ran"))


SCENES = scenes(only_a_write_holds_and_only_its_database, request_that_waited_before_the_hold_makes_way,
                slow=(rebuild_beside_every_kind_of_writer, hold_outlives_elections_and_restarts, killed_launcher_releases_the_writers),
                outside=(beside_release_0_4,), memory=(only_a_write_holds_and_only_its_database,))
