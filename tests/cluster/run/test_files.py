"""What programs do with their files under `hiqlite run`: a database for each user, templates, backups by file copy, and pools before a fork."""
import contextlib
import os
import shutil
import signal

from launching import PYTHON, Machine, ask, finish

# isort: split
from harness import EXTENSION, STEADY, Cluster, scenes, wait_until

PRELUDE = """
import contextlib, os, shutil, signal, sqlite3, sys
def sql(path, text):
    os.makedirs(os.path.dirname(path) or ".", exist_ok=True)
    with contextlib.closing(sqlite3.connect(path, isolation_level=None, timeout=60)) as db:
        return [row for statement in text.split(";") for row in db.execute(statement)]
"""
USERS = "users/*/db.sqlite"
SITE = "site/data/app.db"
# In place; by a swap of folders; by a temporary file, as rsync does.
DEPLOYMENTS = ["cp -r next/. site", "mv site old; mv next site; rm -r old", f"cp next/data/app.db {SITE}.tmp; mv {SITE}.tmp {SITE}"]
NAMES = ["ann", "bob@example.org", "Zoë Ø", "a--b", "-", "a_2Db", "it's [x]?"]
TEMPLATE = PRELUDE + """
if not os.path.exists(sys.argv[1]):
    shutil.copyfile("template.db", sys.argv[1])
sql(sys.argv[1], "INSERT INTO t VALUES ('new')")
"""
# The first deletion makes the launcher ask its node, and the launcher takes part in the open of a new file.
DROPS_AND_DELETES = """
import time
grace_ends = time.monotonic() + 0.5
sql("users/ann.db", "SELECT 1")
sql(":memory:", "SELECT hql_drop_database('users--ann.db'), hql_drop_database('users--bob.db')")
try:
    os.remove("users/ann.db")
    sql("users/eve.db", "CREATE TABLE t(x)")
    os.remove("users/bob.db")
except FileNotFoundError:
    if time.monotonic() < grace_ends:
        raise
"""


def python(machine, program, *words, **how):
    return machine.run(PYTHON, "-c", PRELUDE + program, *words, **how)


@contextlib.contextmanager
def paused(launcher):
    launcher.send_signal(signal.SIGSTOP)
    os.waitid(os.P_PID, launcher.pid, os.WSTOPPED)
    yield
    launcher.send_signal(signal.SIGCONT)


def databases(machine):
    return machine.hiqlite("exec", "SELECT name FROM hql_databases").stdout


def database_for_each_user(workspace):
    cluster = Cluster(workspace, 2, STEADY).start().wait_healthy()
    with Machine(workspace, "one", cluster.servers[0]) as one, Machine(workspace, "two", cluster.servers[1]) as two:
        os.makedirs(one.path("users/old"))
        one.call("sqlite3", "users/old/db.sqlite", "CREATE TABLE t AS SELECT 'old' AS x")
        assert "users/old/db.sqlite exists and is not replicated" in one.run("true", db=USERS, code=1).stderr
        idle = two.start("cat", db=USERS)
        assert ask(idle, "ready") == "ready"
        python(one, "for name in sys.argv[1:]: sql(f'users/{name}/db.sqlite', f'CREATE TABLE t AS SELECT {len(name)} AS x')", *NAMES,
               db=USERS, options=["--import"])
        wait_until(lambda: all(os.path.exists(two.path(f"users/{name}/db.sqlite")) for name in [*NAMES, "old"]), "the placeholders on the other node")
        assert "users--ann--db.sqlite" in databases(two) and sorted(os.listdir(two.path("users"))) == sorted([*NAMES, "old"])
        read = "print([sql(f'users/{name}/db.sqlite', 'SELECT x FROM t')[0][0] for name in sys.argv[1:]])"
        assert python(two, read, *NAMES, "old", db=USERS).stdout == f"{[*map(len, NAMES), 'old']}\n"

        unmapped = "sql('users/ann/cache.sqlite', 'CREATE TABLE t(x)'); sql('users/' + 'x' * 60 + '/db.sqlite', 'SELECT 1')"
        said = python(one, unmapped, db=USERS, code=1).stderr
        assert "cache.sqlite was opened as a plain file" in said and "is longer than 64 bytes" in said, said
        assert not os.listdir(one.path("users/" + "x" * 60))
        drop = "sql('users/ann/db.sqlite', 'SELECT 1'); sql(':memory:', \"SELECT hql_drop_database('users--ann--db.sqlite')\")"
        python(one, drop + "; assert os.system('rm -rf users/ann') == 0", db=USERS)
        wait_until(lambda: not os.path.exists(two.path("users/ann/db.sqlite")), "the placeholder to go")
        assert "still uses" in two.hiqlite("leave", "--db", USERS, code=1).stderr
        assert finish(idle) == 0

        python(one, "sql('users/late/db.sqlite', 'CREATE TABLE t AS SELECT 4 AS x')", db=USERS)
        one.hiqlite("exec", "SELECT hql_drop_database('users--old--db.sqlite')")
        assert "removing users/old/db.sqlite" in two.hiqlite("leave", "--db", USERS).stdout
        assert two.call(PYTHON, "-c", PRELUDE + read, *NAMES[1:], "late").stdout == f"{[*map(len, NAMES[1:]), 4]}\n"


def program_deletes_what_it_has_dropped(workspace):
    how = {"db": "users/*.db", "options": ["--import"]}
    with Machine(workspace) as machine:
        python(machine, "for name in 'ann', 'bob', 'joe': sql(f'users/{name}.db', 'CREATE TABLE t(x)')", **how)
        python(machine, DROPS_AND_DELETES, **how)
        python(machine, "sql('users/eve.db', \"CREATE TABLE u(x); SELECT hql_drop_database('users--joe.db')\")", **how)
        assert os.listdir(machine.path("users")) == ["eve.db"], "the launcher removes what the program leaves"


def dropped_user_stays_dropped(workspace):
    cluster = Cluster(workspace, 2, STEADY).start().wait_healthy()
    how = {"db": "users/*.db", "options": ["--import"]}
    with Machine(workspace, "one", cluster.servers[0]) as one, Machine(workspace, "two", cluster.servers[1]) as two:
        for machine, rows in (one, 2), (two, 1):
            os.mkdir(machine.path("users"))
            machine.call("sqlite3", "users/ann.db", f"CREATE TABLE t AS SELECT {rows} AS x")
        one.run("true", **how)
        drop = "SELECT hql_drop_database('users--ann.db')"
        one.hiqlite("exec", drop)
        said = two.run("true", **how, code=1).stderr
        assert "users/ann.db is not imported" in said and "then dropped" in said and "users--ann.db" not in databases(one), said
        one.run("sqlite3", "users/ann.db", "PRAGMA user_version = 3", **how)
        assert "then dropped" in two.run("true", **how, code=1).stderr, "also when the name is in use again"
        one.hiqlite("exec", drop)
        assert two.call("sqlite3", "users/ann.db", "SELECT * FROM t").stdout == "1\n"

        os.rename(two.path("users/ann.db"), two.path("template.db"))
        two.run(PYTHON, "-c", TEMPLATE, "users/ann.db", **how)
        assert one.sql("SELECT group_concat(x) FROM t", db="users/ann.db=users--ann.db") == ["1,new"], "a new user of that name"
        one.hiqlite("exec", drop)
        os.replace(one.path("users/ann.db.before-hiqlite"), one.path("users/ann.db"))
        assert one.run("sqlite3", "users/ann.db", "SELECT * FROM t", **how).stdout == "2\n", "dropped to be imported again"


def folder_with_other_files(workspace):
    with Machine(workspace) as machine:
        os.mkdir(machine.path("data"))
        for name, size in ("empty.lock", 0), ("picture.png", 4096), ("notes.txt", 997):
            machine.write("data/" + name, "x" * size)
        program = "for path in 'data/main.db', 'data/other': sql(path, 'CREATE TABLE t(x); INSERT INTO t VALUES (1)')"
        python(machine, program, db="data", options=["--db", "data/main.db"])
        replicated = [name for name in os.listdir(machine.path("hiqlite-data/db")) if name.endswith(("main.db", "other"))]
        assert sorted(replicated) == ["data--other", "main.db"]
        both = {"db": "data/", "options": ["--db", "data/main.db"]}
        said = python(machine, "shutil.copy('data/other', 'data/clone'); sql('data/clone', 'SELECT 1')", **both, code=1).stderr
        assert "data/clone is the placeholder of the database data--other" in said and "killed" not in said, said
        assert "data/other was deleted" in python(machine, "os.remove('data/other')", **both, code=1).stderr
        os.symlink("other", machine.path("data/alias"))
        assert python(machine, "print(sql('data/alias', 'SELECT * FROM t'))", **both).stdout == "[(1,)]\n"
        machine.call("sh", "-c", "sqlite3 outside.db 'CREATE TABLE t(x)'; ln -s ../outside.db data/out")
        assert "a pattern follows no link" in machine.run("true", **both, code=1).stderr
        assert [len(machine.text("data/" + name)) for name in ("empty.lock", "picture.png", "notes.txt")] == [0, 4096, 997]
        assert "is a file of the node" in machine.run("true", db="hiqlite-data/*/*.db=x", code=1).stderr


def template_on_all_nodes_at_once(workspace):
    cluster = Cluster(workspace, 3, STEADY).start().wait_healthy()
    machines = [Machine(workspace, f"machine{server.node_id}", server) for server in cluster.servers]
    with machines[0] as one, machines[1] as two, machines[2] as three:
        one.call("sqlite3", "template.db", "CREATE TABLE t AS SELECT 'template' AS x")
        for other in two, three:
            shutil.copy(one.path("template.db"), other.folder)
        program = TEMPLATE.replace("\nsql(sys", "\nprint(input(), flush=True); input()\nsql(sys")
        launchers = [each.start(PYTHON, "-c", program, "app.db", options=["--import"]) for each in machines]
        assert [ask(launcher, "copied") for launcher in launchers] == ["copied"] * 3
        for launcher in launchers:
            launcher.stdin.write("\n")
            launcher.stdin.flush()
        assert [finish(launcher) for launcher in launchers] == [0, 0, 0]
        assert three.sql("SELECT x FROM t") == ["template", "new", "new", "new"] and all(each.is_placeholder() for each in machines)


def templates(workspace):
    with Machine(workspace) as machine:
        machine.call("sqlite3", "template.db", "CREATE TABLE t AS SELECT 'template' AS x")
        assert "adopt it with --import" in machine.run(PYTHON, "-c", TEMPLATE, "no.db", db="no.db", code=1).stderr
        machine.run(PYTHON, "-c", TEMPLATE, "one.db", db="one.db", options=["--import", "--singleton", "job", "--lease-ms", "20000"])
        machine.run("sqlite3", "init.db", "INSERT INTO t VALUES ('program')", db="init.db",
                    options=["--import", "--init", "cp template.db init.db; sqlite3 init.db \"INSERT INTO t VALUES ('init')\""])
        machine.run("cp", "template.db", "unopened.db", db="unopened.db", options=["--import"])
        machine.run(PYTHON, "-c", TEMPLATE, "data/ann.db", db="data/*.db", options=["--import"])
        paths = "one.db", "init.db", "unopened.db", "data/ann.db=data--ann.db"
        assert [machine.sql("SELECT group_concat(x) FROM t", db=db)[0] for db in paths] == [
            "template,new", "template,init,program", "template", "template,new"]
        # A reset to the template would hide the data.
        assert "--replace" in machine.run("cp", "template.db", "one.db", db="one.db", options=["--import"], code=1).stderr


def backups_by_file_copy(workspace):
    use = "sql('app.db', 'SELECT * FROM t'); "
    with Machine(workspace) as machine:
        os.mkdir(machine.path("backups"))
        machine.sql("CREATE TABLE t(x); INSERT INTO t VALUES (1)")
        beside = [PYTHON, "-c", PRELUDE + use + "shutil.copy('app.db', 'b')"]
        for words in ["cp", "app.db", "app.db.bak"], beside:
            assert "hiqlite export --db app.db" in machine.run(*words, code=1).stderr, words
        # A read of the header, a checksum and a deployment look the same as these.
        for words in (["cp", "app.db", "backups"], ["sh", "-c", "tar czf backups/all.tgz app.db; chmod 644 app.db; touch app.db"],
                      [PYTHON, "-c", PRELUDE + "shutil.copy('app.db', 'backups'); " + use],
                      ["sh", "-c", "cp app.db backups; sqlite3 app.db .tables"]):
            assert "is no backup" in machine.run(*words).stderr, words
        assert "is no backup" in machine.run("true", options=["--init", "cp app.db before.db"]).stderr

        for restore in "shutil.copy('backups/app.db', 'app.db')", "shutil.copy('backups/app.db', 'backups/b'); os.replace('backups/b', 'app.db')":
            assert "has not changed the database" in python(machine, f"{use}{restore}; {use}").stderr, restore
        for restore in "os.remove('app.db')", "os.rename('app.db', 'backups/old')", "open('app.db', 'w').close()":
            said = python(machine, f"{use}{restore}; {use}", code=1).stderr
            assert "was deleted" in said and "is unchanged" in said and "created again" not in said and machine.is_placeholder(), (restore, said)
        python(machine, "os.utime('app.db'); os.chmod('app.db', 0o600); " + use)
        python(machine, "sql('app.db', \"VACUUM INTO 'real.db'; DELETE FROM t\"); sqlite3.connect('real.db').backup(sqlite3.connect('app.db'))")
        assert machine.sql("SELECT * FROM t") == ["1"]


def site_with_one_row(workspace):
    machine = Machine(workspace, server=Cluster(workspace, 1, STEADY).start().wait_healthy().servers[0])
    machine.sql("CREATE TABLE t AS SELECT 1", db=SITE)
    return machine


def file_tools_keep_the_exit_code(workspace):
    with site_with_one_row(workspace) as machine:
        for job in f"touch {SITE}", f"touch -m {SITE}", f"touch -cm {SITE}", "chmod -R go-r site":
            said = machine.run("sh", "-ec", job, db=SITE).stderr
            assert not said, (job, said)
        for job in "tar cf site.tar site", "cp -r site copy", "grep -r hiqlite site", f"sha256sum {SITE}":
            assert "is no backup" in machine.run("sh", "-ec", job, db=SITE).stderr, job
        machine.run("sh", "-c", "tar cf site.tar site; exit 3", db=SITE, code=3)
        launcher = machine.start("sh", "-c", f"cp {SITE} {SITE}.tmp; cat; rm {SITE}.tmp", db=SITE)
        machine.wait_for_log("app.db.tmp has no data")
        assert finish(launcher) == 0, "nobody can rely on a copy that is gone"


def deployments_between_runs(workspace):
    with site_with_one_row(workspace) as machine:
        for rows, deploy in enumerate([*DEPLOYMENTS, "rm -r site; mv next site", "tar c -C next . | tar x -C site"], 2):
            machine.call("sh", "-ec", "rm -rf next; cp -a site next")
            machine.sql("INSERT INTO t VALUES (1)", db=SITE)
            machine.call("sh", "-ec", deploy)
            done = machine.run("sqlite3", SITE, "SELECT count(*) FROM t", db=SITE)
            assert done.stdout == f"{rows}\n" and done.stderr.count("was replaced by a copy") == 1, (deploy, done)


def deployments_beside_a_running_program(workspace):
    with site_with_one_row(workspace) as machine:
        launcher = machine.start_sql(db=SITE)
        for count, deploy in enumerate(DEPLOYMENTS, 1):
            machine.call("sh", "-ec", "rm -rf next; cp -a site next")
            assert ask(launcher, "INSERT INTO t VALUES (1)") == "[]"
            with paused(launcher):  # it must not look between two renames
                machine.call("sh", "-ec", deploy)
            wait_until(lambda count=count: machine.log().count("was replaced by a copy") >= count, f"the warning after {deploy}")
        text = machine.text(SITE)
        with open(machine.path(SITE), "w", encoding="utf-8") as slow_copy:
            machine.write(SITE + ".seen", text)
            machine.wait_for_log("app.db.seen has no data")  # so the launcher has seen the empty file too
            slow_copy.write(text)
        os.remove(machine.path(SITE + ".seen"))
        assert ask(launcher, "SELECT count(*) FROM t") == "[(4,)]" and finish(launcher) == 0


def resets_are_no_deployments(workspace):
    with site_with_one_row(workspace) as machine:
        for reset in f"rm {SITE}", f": > {SITE}":
            launcher = machine.start("cat", db=SITE)
            assert ask(launcher, "ready") == "ready"
            with paused(launcher):  # it sees only the placeholder that the second launcher puts back
                machine.call("sh", "-ec", reset)
                machine.run("true", db=SITE)
            assert finish(launcher) == 1, reset
        assert "was deleted" in machine.run("rm", "-r", "site/data", db=SITE, code=1).stderr
        assert "site/data was created again" in machine.run("sh", "-c", "mv site/data site/moved; tail -f /dev/null", db=SITE, code=1).stderr
        machine.sql("CREATE TABLE other(x)", db="other.db")
        assert "replaced by the placeholder of other.db" in machine.run("cp", "other.db", SITE, db=SITE, code=1).stderr


def restore_by_file_copy_between_runs(workspace):
    mapped = f"""
boot = sqlite3.connect(":memory:")
boot.enable_load_extension(True)
boot.load_extension({EXTENSION!r})
boot.execute("SELECT hql_start(?), hql_default_vfs(1, 'app.db')", ['{{"data_dir":"hiqlite-data"}}']).fetchall()
print(sql("app.db", "SELECT * FROM t"))
"""
    with Machine(workspace) as machine:
        machine.sql("CREATE TABLE t AS SELECT 1")
        machine.call("cp", "-a", "app.db", "backup")
        for restore in "cp backup app.db", "cp -a backup app.db", "cp -a backup new; mv new app.db":
            machine.call("sh", "-c", restore)
            said = machine.run("true").stderr
            assert "has not changed the database" in said and "--replace" in said, (restore, said)
            assert machine.sql("SELECT * FROM t") == ["1"]
        assert "is a placeholder" in machine.hiqlite("import", "--db", "app.db", "--replace", "backup", code=1).stderr
        machine.call("cp", "backup", "app.db")
        for warns in True, False:
            done = machine.call(PYTHON, "-c", PRELUDE + mapped)
            assert done.stdout == "[(1,)]\n" and ("was replaced by a copy" in done.stderr) == warns, done
        for harmless in ("touch app.db; chmod 600 app.db; chown $(id -u) app.db", "mv app.db away; mv away app.db",
                         "mkdir all; cp -a app.db hiqlite-data all; cp -a all/. ."):
            machine.call("sh", "-c", harmless)
            assert machine.sql("SELECT * FROM t") == ["1"], harmless
        machine.call("cp", "backup", "app.db")
        assert "was replaced by a copy" in machine.run("true").stderr, "also after a restore of the whole folder"
        machine.call("sh", "-c", "mkdir moved; mv app.db moved")
        machine.run("true", db="moved/app.db")
        machine.call("cp", "backup", "moved/app.db")
        assert "was replaced by a copy" in machine.run("true", db="moved/app.db").stderr

        python(machine, "for name in 'abc': sql(f'users/{name}.db', 'CREATE TABLE t(x)')", db="users/*.db")
        machine.call("sh", "-c", "cp -a users old; rm -r users; mv old users")
        assert "3 placeholders were replaced" in machine.run("true", db="users/*.db").stderr
        assert "replaced" not in machine.run("true", db="users/*.db").stderr
        machine.call("cp", "users/a.db", "app.db")
        assert "unable to open" in machine.call(PYTHON, "-c", PRELUDE + mapped, code=1).stderr, "the placeholder of another database"


def pool_before_a_fork(workspace):
    """Each row has the number of rows before it, so a stale page in any process would repeat a number."""
    program = """
unread, db = (sqlite3.connect("app.db", isolation_level=None, timeout=60) for _ in range(2))
db.executescript("PRAGMA journal_mode = WAL; PRAGMA mmap_size = 1000000; CREATE TABLE t(x); CREATE TEMP TABLE mine(x); SELECT * FROM t")
later = sqlite3.connect("app.db", isolation_level=None, timeout=60)

def work(depth):
    for each in db, unread, later:
        each.executescript("BEGIN IMMEDIATE; INSERT INTO t SELECT count(*) FROM t; COMMIT")
    db.execute("SELECT * FROM mine").fetchall()
    pids = [os.fork() or work(depth - 1) or os._exit(0) for _ in range(depth)]
    assert [os.waitpid(pid, 0)[1] for pid in pids] == [0] * depth

for pid in [os.fork() or work(2) or sys.exit(0) for _ in range(3)]:
    assert os.waitpid(pid, 0)[1] == 0
work(0)
print(db.execute("SELECT count(*), count(DISTINCT x) FROM t").fetchall(), db.execute("PRAGMA integrity_check").fetchall())
"""
    server = Cluster(workspace, 3, STEADY).start().wait_healthy().followers()[0]
    with Machine(workspace, server=server) as machine:
        assert python(machine, program).stdout == "[(48, 48)] [('ok',)]\n"
        busy = "db = sqlite3.connect('app.db'); rows = db.execute('SELECT * FROM t'); "
        busy += "sys.exit(os.wait()[1] >> 8 if os.fork() else db.execute('DELETE FROM t'))"
        assert "end them before the fork" in python(machine, busy, code=1).stderr
        assert machine.sql("SELECT count(*) FROM t") == ["48"]


SCENES = scenes(folder_with_other_files, file_tools_keep_the_exit_code, deployments_between_runs, deployments_beside_a_running_program,
                resets_are_no_deployments, program_deletes_what_it_has_dropped,
                slow=(database_for_each_user, dropped_user_stays_dropped, template_on_all_nodes_at_once, templates, backups_by_file_copy,
                      restore_by_file_copy_between_runs, pool_before_a_fork))
