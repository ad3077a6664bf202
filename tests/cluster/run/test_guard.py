"""The guard of a mapped path tells a loss from what only looks like one: deployments, empty journals, and the reads of our own tools."""
import os

from launching import HIQLITE, PYTHON, SQL_LOOP, Machine, ask, children_of, finish

# isort: split
from harness import EXTENSION, PATIENCE, STEADY, Cluster, prepared, scenes, wait_until
from support.mount import need_mount

SITE = "site/app.db"
GIT = "git -C site -c user.name=a -c user.email=a@example.org"
PREPARE = f"tar cf site.tar site; cp -r site next; {GIT} init -q; {GIT} add app.db; {GIT} commit -qm a"
DEPLOYMENTS = ["tar xf site.tar", "cp -r next/. site", f"rm {SITE}; {GIT} checkout -q app.db",
               f"cp next/app.db site/.app.db.Ab12Cd; sleep 0.2; mv site/.app.db.Ab12Cd {SITE}",  # as rsync
               f"rm {SITE}; sleep 0.2; (head -c 512; sleep 0.2; cat) <next/app.db >{SITE}"]  # as tar and unzip on a busy machine
SWAPS = ["mv site old; sleep 0.2; cp -r next site; rm -rf old", "rm -r site; sleep 0.2; cp -r next site"]
# Opens the path again and again, until its input ends.
REOPENS = f"""
import select, sqlite3, sys
print(input(), flush=True)
while not select.select([sys.stdin], [], [], 0.02)[0]:
    db = sqlite3.connect({SITE!r}, timeout=60)
    assert db.execute("SELECT * FROM t").fetchall() == [(1,)]
    db.close()
"""
EMPTY_JOURNALS = """
import os, sqlite3
for suffix in "-wal", "-shm", "-journal":
    os.close(os.open("app.db" + suffix, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600))
sqlite3.connect("app.db", timeout=60).executescript("CREATE TABLE IF NOT EXISTS t(x); INSERT INTO t VALUES (1)")
"""
DELETES = """
import os, shutil, sqlite3, sys
path = "users/ann/db"
os.makedirs("users/ann", exist_ok=True)
sqlite3.connect(path, timeout=60).executescript("CREATE TABLE IF NOT EXISTS mail AS SELECT 'private' AS text").connection.close()
exec(sys.argv[1])
print(sqlite3.connect(path, timeout=60).execute("SELECT name FROM sqlite_master").fetchall(), flush=True)
"""


def served_machine(workspace):
    return Machine(workspace, server=Cluster(workspace, 1, STEADY).start().wait_healthy().servers[0])


def site(workspace):
    machine = served_machine(workspace)
    machine.sql("CREATE TABLE t AS SELECT 1", db=SITE)
    machine.call("sh", "-ec", PREPARE)
    return machine


def deploy(machine, launcher, scripts):
    for script in scripts:
        machine.call("sh", "-ec", script)
        wait_until(lambda: launcher.poll() is not None or os.stat(machine.path(SITE)).st_blocks >= 16, f"an original after {script}")
        assert launcher.poll() is None, script


def deployments_beside_a_program_that_opens(workspace):
    with site(workspace) as machine:
        launcher = machine.start(PYTHON, "-c", REOPENS, db=SITE)
        assert ask(launcher, "ready") == "ready"
        deploy(machine, launcher, DEPLOYMENTS + SWAPS)
        assert finish(launcher) == 0 and "Ab12Cd" not in machine.log()
        machine.run("sh", "-ec", f"rm {SITE}; (sleep 0.3; cp next/app.db site) &", db=SITE)  # the program ends before the copy is there


def job_starts_during_a_deployment(workspace):
    with site(workspace) as machine:
        launcher = machine.start_sql(db=SITE)
        assert ask(launcher, "SELECT * FROM t") == "[(1,)]"
        machine.call("sh", "-ec", f'rm {SITE}; "$@" & sleep 0.7; cp next/app.db site; wait $!', "sh",
                     HIQLITE, "run", *machine.options, "--db", SITE, "--", "true")
        assert finish(launcher) == 0


def deployments_beside_the_mount(workspace):
    with site(workspace) as machine:
        launcher = machine.start_sql(db=SITE, options=["--mount"])
        assert ask(launcher, "SELECT * FROM t") == "[(1,)]"
        deploy(machine, launcher, DEPLOYMENTS)
        assert ask(launcher, "INSERT INTO t VALUES (2)") == "[]"
        os.remove(machine.path(SITE))
        assert launcher.wait(PATIENCE) == 1 and "was deleted" in machine.log()


def empty_journals(workspace, options=()):
    with served_machine(workspace) as machine:
        for _ in range(2):
            assert not machine.run(PYTHON, "-c", EMPTY_JOURNALS, options=options).stderr
        machine.hiqlite("leave", "--db", "app.db")
        assert machine.call("sqlite3", "app.db", "SELECT count(*) FROM t").stdout == "2\n"


def empty_journals_on_the_mount(workspace):
    empty_journals(workspace, ["--mount"])


def sqlite_out_of_reach_is_no_template(workspace):
    with served_machine(workspace) as machine:
        for db, options in ("a.db", ["--import"]), ("new/b.db", []):
            script = f"mkdir -p new; env -u LD_PRELOAD sqlite3 {db} 'CREATE TABLE t(x)'"
            assert "has become a plain file" in machine.run("sh", "-c", script, db=db, options=options, code=1).stderr, db


def deleted_file_never_shows_its_rows(workspace):
    with served_machine(workspace) as machine:
        ways = "os.remove(path)", "held = open(path, 'w')", "shutil.rmtree('users/ann'); os.mkdir('users/ann')", "os.rename('users/ann', 'gone')"
        for number, way in enumerate(ways):
            machine.call("rm", "-rf", "users")
            done = machine.run(PYTHON, "-c", DELETES, way, db=f"users/*/db=way{number}", code=1)
            assert not done.stdout and "was deleted" in done.stderr, (way, done)
        machine.call("rm", "-rf", "users")
        drop = "sqlite3.connect(':memory:').execute(\"SELECT hql_drop_database('dropped--ann--db')\"); os.remove(path)"
        assert machine.run(PYTHON, "-c", DELETES, drop, db="users/*/db=dropped").stdout == "[]\n"


def deleted_file_without_the_launcher(workspace):
    load = f"""
import sqlite3
boot = sqlite3.connect(":memory:")
boot.enable_load_extension(True)
boot.load_extension({os.path.abspath(EXTENSION)!r})
boot.execute("SELECT hql_start('{{}}'), hql_default_vfs(1, 'db')").fetchall()
"""
    with Machine(workspace) as machine:
        assert "is missing" not in machine.call(PYTHON, "-c", load + DELETES, "pass").stderr
        assert "opens with the data of the database db" in machine.call(PYTHON, "-c", load + DELETES, "os.remove(path)").stderr


def own_reads_are_no_copies(workspace):
    with served_machine(workspace) as machine:
        os.mkdir(machine.path("migrations"))
        machine.write("migrations/1_first.sql", "CREATE TABLE t(x);")
        server = machine.start(PYTHON, "-c", SQL_LOOP, "app.db", db="app.db=shop.db")
        assert ask(server, "CREATE TABLE first(x)") == "[]"
        for sql in "SELECT hql_migrate('migrations')", "INSERT INTO t VALUES (1)", "SELECT hql_status(), x FROM t":
            machine.hiqlite("exec", "--db", "shop.db", sql)
        machine.hiqlite("shell", "--db", "shop.db", "SELECT * FROM t")
        machine.call("sqlite3", ":memory:", f".load {os.path.abspath(EXTENSION)}", f"SELECT hql_start('{machine.server.config}')",
                     ".open file:app.db?vfs=hiqlite")  # a new database with the name of the placeholder
        assert finish(server) == 0 and "plain file" not in machine.log()


def reads_of_several_shells_overlap(workspace):
    """The test plays the reads and excuses of other launchers' shells."""
    with served_machine(workspace) as machine:
        machine.sql("CREATE TABLE t(x)")
        path = machine.path("app.db")

        def excuse(between=lambda: None):
            with open(path, "rb") as file:
                os.fchmod(file.fileno(), 0o644)
                between()

        def start():
            launcher = machine.start("cat")
            assert ask(launcher, "ready") == "ready"
            return launcher
        server, job = start(), start()
        machine.text("app.db")
        excuse(lambda: machine.text("app.db"))
        job.stdin.close()
        wait_until(lambda: not children_of(job.pid), "the end of the job's program")
        excuse()
        assert job.wait(PATIENCE) == 0 and "plain file" not in machine.log()
        os.chmod(path, 0o644)
        assert "was read as a plain file" in machine.run("cp", "app.db", workspace.path).stderr
        machine.wait_for_log("was read as a plain file")
        assert finish(server) == 0


def folders_come_with_the_first_open(workspace):
    with served_machine(workspace) as machine:
        for number, db in enumerate(("site0/db/app.db", "site1/db/*.db=site")):
            machine.run("sh", "-ec", f"sleep 0.6; mkdir site{number} site{number}/db; sqlite3 site{number}/db/app.db 'CREATE TABLE t(x)'", db=db)
        machine.run("sh", "-ec", "! sqlite3 -readonly users/ann/db .tables; sleep 0.1; mkdir users", db="users/*/db")
        machine.run("sqlite3", "users/bob/db", "CREATE TABLE t(x)", db="users/*/db")
        looks_first = "test -d data"
        assert "may have needed the folder" in machine.run("sh", "-c", looks_first, db="data/b.db", code=None).stderr
        machine.run("sh", "-c", looks_first, db="data/b.db")
        others = "! touch elsewhere/x own/db2/x own/db/sub/x && ! cat own/db/x && ! cd ow && test ! -e own && test ! -e elsewhere"
        machine.run("sh", "-c", others, db="own/db/e.db")
        machine.run("sh", "-ec", "mkdir tree/conf; test ! -e tree/db; mkdir tree/db", db="tree/db/f.db")
        os.symlink("/bin/sh", machine.path("java"))
        machine.run("./java", "-c", "test -d jdbc", db="jdbc/c.db")
        machine.call("sh", "-ec", "cp $(ldd $(command -v sqlite3) | grep -o '/.*libsqlite3[^ ]*') better_sqlite3.node")
        machine.run(PYTHON, "-c", "import ctypes, os; ctypes.CDLL('./better_sqlite3.node'); os.stat('node')", db="node/d.db")


def damaged_placeholder_is_named(workspace):
    with served_machine(workspace) as machine:
        machine.sql("CREATE TABLE t AS SELECT 1")
        convert = "sed 's/$/\\r/' app.db > other; mv other app.db; sleep 600"
        for words in (("sh", "-c", convert), ("true",)):
            said = machine.run(*words, code=None).stderr
            assert "damaged copy of a placeholder" in said and "--import" not in said, said
        os.remove(machine.path("app.db"))
        assert machine.sql("SELECT * FROM t") == ["1"]


def full_pipe_blocks_no_open(workspace):
    """The preload library itself speaks only where it cannot load the extension."""
    with served_machine(workspace) as machine:
        program = """
import os, sqlite3
_, full = os.pipe()
os.set_blocking(full, False)
os.write(full, bytes(1 << 20))
os.set_blocking(full, True)
os.dup2(full, 2)
try:
    sqlite3.connect("app.db")
except sqlite3.OperationalError:
    print("refused")
"""
        script = 'HIQLITE_RUN_SQL="SELECT no_such_function()" exec "$@"'
        assert machine.run("sh", "-c", script, "sh", PYTHON, "-c", program).stdout == "refused\n"


SCENES = scenes(empty_journals, sqlite_out_of_reach_is_no_template, deleted_file_without_the_launcher, reads_of_several_shells_overlap,
                full_pipe_blocks_no_open, damaged_placeholder_is_named,
                slow=(deployments_beside_a_program_that_opens, job_starts_during_a_deployment, deleted_file_never_shows_its_rows,
                      own_reads_are_no_copies, folders_come_with_the_first_open,
                      *prepared(need_mount, deployments_beside_the_mount, empty_journals_on_the_mount)))
