"""`hiqlite run --allow-reset`: a deleted or emptied file resets its database, and what only looks like that does not."""
import os
import shutil
import subprocess

from launching import HIQLITE, PYTHON, Machine, ask, finish

# isort: split
from harness import STEADY, Cluster, scenes, wait_until

RESET = ["--allow-reset"]
FILL = "CREATE TABLE t(x); INSERT INTO t VALUES ('old'); CREATE VIEW v AS SELECT 1; PRAGMA user_version = 7"
ROWS = "SELECT * FROM t"
SCHEMA = "SELECT count(*) FROM sqlite_master"
WAS_RESET = "the database app.db was reset"
# Each round resets the database in the given way, and writes at once. The last row must outlive any late reset.
ROUNDS = """
import os, sqlite3, sys
connect = lambda: sqlite3.connect("app.db", isolation_level=None)
db = connect()
for round, way in enumerate(sys.argv[1:]):
    if way == "empty":
        open("app.db", "w").close()
    elif way == "hold":
        held = open("app.db", "w")
    else:
        os.remove("app.db")
    if way == "reconnect":
        db.close()
        assert not os.path.exists("app.db")
        db = connect()
    assert db.execute("SELECT * FROM sqlite_master").fetchall() == [], way
    assert db.execute("PRAGMA user_version").fetchone() == (0,), way
    db.executescript(f"CREATE TABLE t(x); INSERT INTO t VALUES ({round}); PRAGMA user_version = 1")
"""


def databases(machine):
    return machine.hiqlite("exec", "--start", "SELECT name FROM hql_databases ORDER BY name").stdout.split()


def next_statement_sees_it_empty(workspace):
    with Machine(workspace) as machine:
        machine.sql("PRAGMA page_size = 1024; " + FILL)
        said = machine.run(PYTHON, "-c", ROUNDS, "empty", "reconnect", "delete", options=RESET).stderr
        assert said.count(WAS_RESET) == 3 and "placeholder" not in said, said
        assert machine.sql(ROWS + "; PRAGMA integrity_check") == ["2", "ok"]


def emptied_file_stays_open(workspace):
    with Machine(workspace) as machine:
        machine.sql(FILL)
        machine.run(PYTHON, "-c", ROUNDS, "hold", options=RESET)
        assert machine.sql(ROWS) == ["0"]


def deletion_as_program_and_as_init(workspace):
    with Machine(workspace) as machine:
        machine.sql(FILL)
        assert WAS_RESET in machine.run("rm", "app.db", options=RESET).stderr
        machine.run("test", "!", "-e", "app.db")
        assert "app.db" not in databases(machine)
        # The launcher has not seen this database yet when it is deleted.
        machine.run("sh", "-ec", f'sqlite3 app.db "{FILL}"; rm app.db; sqlite3 app.db "{FILL}"', options=RESET)
        init = ["--init", "rm app.db && sqlite3 app.db \"CREATE TABLE t AS SELECT 'new'\""]
        assert machine.sql(ROWS, options=RESET + init) == ["new"]
        # A command that names the database waits for the reset too, once the launcher has seen the deletion.
        seen = "for _ in $(seq 200); do flock -n hiqlite-data/db true || break; sleep 0.01; done"
        machine.run("sh", "-ec", f"rm app.db; {seen}; \"$0\" exec --db app.db \"CREATE TABLE t AS SELECT 'named'\"", HIQLITE, options=RESET)
        assert machine.sql(ROWS) == ["named"]


def files_of_a_pattern(workspace):
    with Machine(workspace) as machine:
        def run(script):
            return machine.run("sh", "-ec", script, db="users/*/db", options=RESET).stdout.split()
        run(f'for user in ann bob eve joe; do mkdir -p users/$user; sqlite3 users/$user/db "{FILL}"; done')
        again = f'rm -r users/bob; mkdir users/bob; sqlite3 users/bob/db "{SCHEMA}" "{FILL}"'
        assert run(f"rm -r users/ann; {again}; {again}") == ["0", "0"]
        shutil.rmtree(machine.path("users/joe"))
        assert run(f'sqlite3 users/eve/db "{ROWS}"; ls users/*/db') == ["old", "users/bob/db", "users/eve/db"]
        assert [name for name in databases(machine) if name.startswith("users")] == ["users--bob--db", "users--eve--db"]


def deletion_between_runs(workspace):
    with Machine(workspace) as machine:
        for harm in ("rm app.db", ": >app.db"):
            machine.sql(FILL, options=RESET)
            machine.call("sh", "-c", harm)
            done = machine.run("sqlite3", "app.db", SCHEMA, options=RESET)
            assert done.stdout == "0\n" and WAS_RESET in done.stderr, done


def look_alikes_between_runs(workspace):
    with Machine(workspace) as machine:
        def keeps_data(change, text="keeps its data"):
            machine.call("sh", "-ec", change, HIQLITE)
            done = machine.run("sqlite3", "site/app.db", ROWS, db="site/app.db", options=RESET)
            assert done.stdout == "old\n" and text in done.stderr, (change, done)
        os.mkdir(machine.path("site"))
        machine.sql(FILL, db="site/app.db", options=RESET)
        keeps_data("rm -r site; mkdir site")
        keeps_data("rm -r site; mkdir site; touch site/app.db")
        keeps_data("tar cf site.tar site/app.db; tar xf site.tar", "replaced by a copy")
        keeps_data("cp -a hiqlite-data restored; rm -r hiqlite-data site/app.db; mv restored hiqlite-data")
        keeps_data("rm site/app.db; \"$0\" exec --start --db app.db 'CREATE TABLE later(x)'")
        keeps_data("mv site/app.db site/app.db.bak")


def look_alikes_while_running(workspace):
    with Machine(workspace) as machine:
        machine.sql(FILL)
        machine.call("sh", "-ec", "mkdir away; cp app.db away/copy; tar cf site.tar app.db")
        # The reader meets the path while it is missing.
        replaced = f'tar xf site.tar; cp away/copy app.db; rm app.db; sqlite3 app.db "{ROWS}" & sleep 0.05; cp away/copy app.db; wait'
        done = machine.run("sh", "-ec", replaced, options=RESET)
        assert done.stdout == "old\n" and WAS_RESET not in done.stderr, done
        assert "renamed" in machine.run("sh", "-c", "mv app.db away/moved; sqlite3 app.db .tables", options=RESET, code=1).stderr
        assert "no backup" in machine.run("sh", "-c", "cp app.db app.db.bak; rm app.db", options=RESET, code=1).stderr
        assert machine.sql(ROWS) == ["old"]


def needs_the_option(workspace):
    with Machine(workspace) as machine:
        machine.sql(FILL, options=RESET)
        assert "--allow-reset" in machine.run("rm", "app.db", code=1).stderr
        os.remove(machine.path("app.db"))
        assert machine.sql(ROWS) == ["old"]
        assert "--no-create" in machine.run("true", options=[*RESET, "--no-create"], code=2).stderr


def failed_reset_ends_the_program(workspace):
    """The program's own transaction keeps the write lock."""
    program = ("import os, sqlite3; db = sqlite3.connect('app.db'); db.execute('BEGIN IMMEDIATE'); os.remove('app.db'); "
               "print(sqlite3.connect('app.db').execute('SELECT * FROM t').fetchall(), flush=True)")
    with Machine(workspace) as machine:
        machine.sql(FILL)
        done = machine.run(PYTHON, "-c", program, options=RESET, code=None, HQL_COMMIT_TIMEOUT_MS="3000")
        assert "the reset of the database app.db has failed" in done.stderr and not done.stdout, done
        assert machine.sql(ROWS, options=RESET) == ["old"]


def node_is_away_for_a_moment(workspace):
    """As while a service takes the node over."""
    (server,) = Cluster(workspace, 1, STEADY).start().wait_healthy().servers
    with Machine(workspace, server=server) as machine:
        machine.sql(FILL)
        launcher = machine.start("cat", options=[*RESET, "--attach"])
        assert ask(launcher, "ready") == "ready"
        server.stop()
        os.remove(machine.path("app.db"))
        lock = ["flock", "-n", os.path.join(server.data_dir, "db"), "true"]
        wait_until(lambda: launcher.poll() is not None or subprocess.run(lock, check=False).returncode, "the reset to begin")
        server.start()
        wait_until(lambda: launcher.poll() is not None or WAS_RESET in machine.log(), "the reset")
        assert finish(launcher) == 0 and machine.sql(SCHEMA) == ["0"]


def servers_go_on(workspace):
    """One has the same path, and one is on another node. A new machine has no file, and resets nothing."""
    cluster = Cluster(workspace, 3, STEADY).start().wait_healthy()
    with Machine(workspace, "one", cluster.servers[0]) as one, Machine(workspace, "two", cluster.servers[1]) as two:
        one.sql(FILL)
        servers = [machine.start_sql(options=RESET) for machine in (one, two)]
        assert [ask(server, ROWS) for server in servers] == ["[('old',)]"] * 2
        assert "keeps its data" in two.log()
        one.run(PYTHON, "-c", ROUNDS, "reconnect", "empty", "delete", "reconnect", options=RESET)
        assert [ask(server, ROWS) for server in servers] == ["[(3,)]"] * 2
        # Without a statement on that machine, its launcher resets the database by itself.
        os.remove(one.path("app.db"))
        wait_until(lambda: ask(servers[1], SCHEMA) == "[(0,)]", "the reset")
        one.run("sh", "-ec", f'test ! -e app.db; sqlite3 app.db "{FILL}"', options=RESET)
        assert [ask(server, ROWS) for server in servers] == ["[('old',)]"] * 2
        assert [finish(server) for server in servers] == [0, 0]


SCENES = scenes(next_statement_sees_it_empty, needs_the_option,
                slow=(emptied_file_stays_open, deletion_as_program_and_as_init, files_of_a_pattern, deletion_between_runs, look_alikes_between_runs,
                      look_alikes_while_running, failed_reset_ends_the_program, node_is_away_for_a_moment, servers_go_on),
                memory=(next_statement_sees_it_empty, files_of_a_pattern))
