"""What a program on the mount finds at its path, and what happens when the program or somebody else replaces that path."""
import os
import shutil

from harness import PATIENCE, prepared, read_plain, scenes, wait_until
from mount.mounted import MOUNT, machines, start_python, with_own_device
from run.launching import AS_NOBODY, NOBODY, PYTHON, Machine, ask, finish, image
from support.mount import need_mount

BUSY = "Device or resource busy"


def first_write_creates_the_database(workspace):
    with machines(workspace, 1) as (cluster, (machine,)):
        for _ in range(2):
            program = start_python(machine)
            assert ask(program, "os.path.exists('app.db')") == "False"
            assert ask(program, "os.access('app.db', os.F_OK), os.system('ls -l >listing; tar -cf all.tar app.db')") == "(False, 0)"
            assert ask(program, "connect('file:app.db?mode=ro', uri=True)") == "SQLITE_CANTOPEN"
            assert ask(program, "connect('file:app.db?mode=rw', uri=True)") == "SQLITE_CANTOPEN"
            assert ask(program, "one(db := connect(), 'SELECT count(*) FROM sqlite_schema'), os.path.getsize('app.db')") == "(0, 0)"
            assert finish(program) == 0 and not os.path.exists(cluster.servers[0].file("app.db"))
        program = start_python(machine)
        assert ask(program, "one(early := connect(), 'PRAGMA page_count')") == "0"
        inode = os.stat(machine.path("app.db")).st_ino
        first = "PRAGMA page_size = 16384; PRAGMA auto_vacuum = 2; PRAGMA encoding = 'UTF-16le'; CREATE TABLE t AS SELECT 7 AS x"
        assert ask(program, f'connect().executescript("{first}")') == "ok"
        wait_until(lambda: os.path.getsize(machine.path("app.db")) == 997, "the placeholder")
        assert os.stat(machine.path("app.db")).st_ino == inode, "another file would have lost the mount"
        assert ask(program, "one(early, 'SELECT x FROM t'), one(connect(), 'PRAGMA journal_mode')") == "(7, 'wal')"
        assert finish(program) == 0 and machine.log() == "", machine.log()
        assert machine.sql("PRAGMA page_size; PRAGMA auto_vacuum; PRAGMA encoding; SELECT x FROM t") == ["16384", "2", "UTF-16le", "7"]


def creators_take_turns(workspace):
    create = "db = connect(); db.executescript('PRAGMA page_size = {};CREATE TABLE IF NOT EXISTS t(x);INSERT INTO t VALUES (1)')\n"
    with machines(workspace, 3) as (_, every):
        programs = [start_python(machine) for machine in every + every]
        assert [ask(program, "os.path.exists('app.db')") for program in programs] == ["False"] * 6
        for at, program in enumerate(programs):
            program.stdin.write(create.format(1024 << at))
            program.stdin.flush()
        assert [program.stdout.readline() for program in programs] == ["ok\n"] * 6
        assert [ask(program, "one(db, 'SELECT count(*) FROM t')") for program in programs] == ["6"] * 6


def program_cannot_replace_its_path(workspace):
    with Machine(workspace) as machine:
        for folder in "site/data", "site/other":
            os.makedirs(machine.path(folder))
        machine.call("sqlite3", "site/other/app.db", "CREATE TABLE t AS SELECT 'restored' AS x")
        program = start_python(machine, db="site/data/app.db")
        assert ask(program, "path = 'site/data/app.db'; connect(path).execute('CREATE TABLE t AS SELECT 7 AS x')") == "ok"
        for attempt in ("os.remove(path)", "os.rename(path, 'old.db')", "os.rename('site/other/app.db', path)", "os.rename('site/data', 'old')",
                        "os.rename('site', 'old')", "os.remove(os.path.realpath(path))"):
            assert ask(program, attempt) == BUSY, attempt
        for attempt in ("shutil.copyfile('site/other/app.db', path)", "os.truncate(path, 0)",
                        "os.write(os.open(path, os.O_WRONLY), bytes(4096))"):
            assert ask(program, attempt) == "Operation not permitted", attempt
        assert "hiqlite import --replace" in machine.log()
        # Its other files and folders move as ever.
        for attempt in "os.rename('site/other', 'site/data/other')", "os.rename('site/data/other/app.db', 'site/b.db')", "os.chmod(path, 0o640)":
            assert ask(program, attempt) == "ok", attempt
        assert ask(program, "one(connect(path), 'SELECT x FROM t')") == "7" and finish(program) == 0


def path_is_replaced_from_outside(workspace):
    with machines(workspace, 1) as (cluster, (machine,)):
        def start():
            program = start_python(machine)
            assert ask(program, "one(connect(), 'SELECT x FROM t')") == "7"
            return program

        machine.sql("CREATE TABLE t AS SELECT 7 AS x")
        program = start()
        shutil.copy(machine.path("app.db"), machine.path("copy"))
        os.rename(machine.path("copy"), machine.path("app.db"))
        machine.wait_for_log("harmless after a deployment")
        wait_until(lambda: ask(program, "os.path.getsize('app.db')") == "8192", "the mount to cover the copy")
        assert ask(program, "one(connect(), 'SELECT x FROM t')") == "7"

        machine.call("sqlite3", "plain.db", "CREATE TABLE t(x)")
        os.rename(machine.path("plain.db"), machine.path("app.db"))
        assert program.wait(PATIENCE) == 1
        os.remove(machine.path("app.db"))
        program = start()
        cluster.servers[0].execute("SELECT hql_drop_database('app.db')")
        assert program.wait(PATIENCE) == 1 and "its database was dropped" in machine.log()


def file_copy_has_one_snapshot(workspace):
    with machines(workspace, 1) as (_, (machine,)):
        machine.sql("CREATE TABLE t AS SELECT value AS x, randomblob(1000) FROM generate_series(1, 100)")
        machine.run("sh", "-ec", "cp app.db cp.db; tar -chf tar app.db; tar -xOf tar > tar.db; test app.db -ef app.db", options=MOUNT)
        program = start_python(machine)
        assert ask(program, "file = open('app.db', 'rb', 0); begin = file.read(5000); time = os.path.getmtime('app.db')") == "ok"
        assert ask(program, "os.path.getmtime('app.db') == time") == "True"
        machine.sql("DELETE FROM t WHERE x > 1; VACUUM")
        assert ask(program, "os.path.getmtime('app.db') > time") == "True"
        assert ask(program, "open('slow.db', 'wb', 0).write(begin + file.readall()) > 100000") == "True"
        for copy in "cp.db", "tar.db", "slow.db":
            assert machine.call("sqlite3", copy, "PRAGMA integrity_check; SELECT sum(x) FROM t").stdout.split() == ["ok", "5050"], copy
        # Readers have their own locks, although they open the file as `cp` does.
        assert ask(program, "a, b = [connect('file:app.db?mode=ro', uri=True) for _ in 'ab']; a.execute('BEGIN'); one(a, 'SELECT x FROM t')") == "ok"
        machine.sql("UPDATE t SET x = 2")
        assert ask(program, "one(b, 'SELECT x FROM t'), one(a, 'SELECT x FROM t')") == "(2, 1)"


def copy_has_the_size_that_was_asked(workspace):
    """A commit enlarges the database between stat() and the read. If the program has waited for that commit, the copy has it."""
    grow = "db.execute('INSERT INTO t VALUES (zeroblob(50000))')"
    child = "os.system('sqlite3 app.db \"INSERT INTO t VALUES (zeroblob(50000))\"')"
    in_thread = f"pool.submit(lambda: {grow}).result()"
    pause = "time.sleep(0.5)"  # tidy: allow(sleep) the stat() gets too old for the open
    size, save = "size = os.path.getsize('app.db')", "open('copy.db', 'wb', 0).write"
    with machines(workspace, 1) as (_, (machine,)):
        machine.sql("CREATE TABLE t(x)")
        program = start_python(machine)
        assert ask(program, "import concurrent.futures, fcntl; pool = concurrent.futures.ThreadPoolExecutor()") == "ok"
        assert ask(program, "db = connect(check_same_thread=False)") == "ok"
        for steps, missing in ((f"file = open('app.db', 'rb', 0); size = os.fstat(file.fileno()).st_size; {grow}; {save}(file.read(size))", 1),
                               (f"{size}; {grow}; {save}(open('app.db', 'rb').read())", 0),
                               (f"{size}; {child}; {save}(open('app.db', 'rb').read())", 0),
                               (f"{size}; {pause}; {in_thread}; {save}(open('app.db', 'rb').read())", 0),
                               (f"file = open('app.db', 'rb'); {grow}; fcntl.flock(file, fcntl.LOCK_SH); {save}(file.read(1 << 30))", 0),
                               (f"file = open('app.db', 'rb', 0); head = file.read(100); {grow}; {save}(head + file.read(1 << 30))", 1)):
            assert ask(program, steps) == "ok", steps
            count = int(ask(program, "one(db, 'SELECT count(*) FROM t')")) - missing
            assert machine.call("sqlite3", "copy.db", "PRAGMA integrity_check; SELECT count(*) FROM t").stdout.split() == ["ok", str(count)], steps
        # As PHP's filesize() and fopen(). After a slow commit, the size is too old, and the copy fails.
        php = f"{size}; {in_thread}; os.lstat('app.db'); file = open('app.db', 'rb', 0); {save}(file.read(size)); file.close()"
        answer = ask(program, php)
        assert answer in ("ok", "Stale file handle")
        assert answer != "ok" or machine.call("sqlite3", "copy.db", "PRAGMA integrity_check").stdout == "ok\n"
        for commit, newer in ((in_thread, "os.stat('app.db')"), (in_thread, "os.lstat('app.db') and os.lstat('app.db')"),
                              (child, "os.lstat('app.db')")):
            assert ask(program, f"{size}; {commit}; assert ({newer}).st_size > size") == "ok", (commit, newer)
        assert ask(program, f"{size}; {grow}; file = open('app.db', 'rb', 0); file.read(size); file.close()") == "Stale file handle"
        assert ask(program, f"{size}; {grow}; file = open('app.db', 'rb', 0); file.read(512); file.close()") == "ok"


def copy_by_an_old_size_fails(workspace):
    """The innocent readers take the header, a part, or all of the file. PHP reads by 8192 bytes, and ignores the error of close()."""
    stale, size = "Stale file handle", "size = os.path.getsize('app.db')"
    grow = "os.system('sqlite3 app.db \"INSERT INTO t VALUES (zeroblob(4000))\"')"
    start, buffered = "file = open('app.db', 'rb', 0)", "[file.read(8192) for _ in range(0, size, 8192)]"
    send = "os.sendfile(os.open('sent', os.O_WRONLY | os.O_CREAT), file.fileno(), 0, size)"
    with machines(workspace, 1) as (_, (machine,)):
        program = start_python(machine)
        assert ask(program, "import concurrent.futures; pool = concurrent.futures.ThreadPoolExecutor(); db = connect()") == "ok"
        assert ask(program, "one(db, 'PRAGMA journal_mode = WAL'); one(db, 'PRAGMA user_version'); db.execute('CREATE TABLE t(x)')") == "ok"
        assert ask(program, "db.execute('INSERT INTO t VALUES (zeroblob(50000))')") == "ok"
        for steps, answer in ((f"{start}; file.read(4096)", "ok"), (f"{start}; file.read(8192)", "ok"),
                              *[(f"{size}; {grow}; os.lstat('app.db'); {start}; {buffered}", stale)] * 2,  # an odd and an even number of pages
                              (f"{size}; {grow}; connect().execute('SELECT * FROM t').close(); {start}; file.read(size)", stale),
                              (f"size = pool.submit(os.path.getsize, 'app.db').result(); {grow}; {start}; file.read(size)", stale),
                              (f"size = int(os.popen('stat -c %s app.db').read()); {grow}; {start}; file.read(size)", stale),
                              (f"size = int(os.popen('wc -c <app.db').read()); {grow}; {start}; file.read(size)", stale),
                              (f"{size}; [({grow}, os.stat('app.db')) for _ in range(12)]; {start}; file.read(size)", stale),
                              (f"{size}; {grow}; {start}; [file.read(65536) for _ in range(0, size, 65536)]", stale),
                              (f"{size}; {grow}; {start}; {send}", stale),
                              (f"{start}; {size}; {send}", "ok"),
                              (f"{size}; {grow}; {start}; file.read(8192); file.read(8192)", "ok"),
                              (f"{size}; {grow}; {start}; file.read(size + 100)", "ok"),
                              (f"{size}; {grow}; one(connect('file:app.db?immutable=1', uri=True), 'SELECT count(*) FROM t'); {start}", "ok")):
            assert ask(program, f"{steps}; file.close()") == answer, steps
        # sendfile() reads into the kernel's cache. The last part of the file has each length once.
        by_parts = f"{start}; open('copy.db', 'wb', 0).write(b''.join(iter(lambda: file.read(8192), b''))); file.close()"
        for copy in [by_parts] * 2 + ["shutil.copyfile('app.db', 'copy.db')"] * 16:
            assert ask(program, f"{size}; {grow}; {copy}; assert open('copy.db', 'rb').read() == open('app.db', 'rb').read()") == "ok", copy
        assert finish(program) == 0 and machine.log().count("its copy is malformed") == 9, machine.log()
        commit = "sqlite3 app.db 'INSERT INTO t VALUES (zeroblob(200000))'"
        ignores = f"size=$(stat -c %s app.db); {commit}; head -c $size app.db >copy.db; sha256sum app.db"
        assert "has made a malformed copy of app.db" in machine.run("sh", "-c", ignores, options=MOUNT, code=1).stderr
        assert "its copy is malformed" in machine.run("sh", "-c", ignores, options=[*MOUNT, "--lost-write", "error"]).stderr
        machine.sql("DELETE FROM t; VACUUM; INSERT INTO t VALUES (zeroblob(4092 * 14 + 10))")
        header = f"stat -c %s app.db; {commit}; dd if=app.db of=copy.db bs=65536 count=1 status=none"
        done = machine.run("sh", "-ec", header, options=MOUNT)
        assert (done.stdout, done.stderr) == ("65536\n", "")


def copy_follows_the_stat_of_another_thread(workspace):
    """As in Node. After a slow commit, the size is too old, and the copy fails. A commit of the program itself is always in its copy."""
    size = "size = pool.submit(os.path.getsize, 'app.db').result()"
    grow = "INSERT INTO t VALUES (zeroblob(50000))"
    with machines(workspace, 1) as (_, (machine,)):
        machine.sql("CREATE TABLE t AS SELECT zeroblob(50000) AS x")
        program, writer = start_python(machine), start_python(machine)
        assert ask(program, "import concurrent.futures; pool = concurrent.futures.ThreadPoolExecutor(1); db = connect()") == "ok"

        def is_copied():
            assert ask(program, "open('app.db').close()") == "ok"  # it ends the stat() of this thread's SQLite
            assert ask(program, size) == ask(writer, f"connect().execute('{grow}')") == "ok"
            answer = ask(program, "file = open('app.db', 'rb', 0); open('copy.db', 'wb', 0).write(file.read(size)); file.close()")
            assert answer in ("ok", "Stale file handle")
            return answer == "ok"

        wait_until(is_copied, "a commit that takes less than 250 ms")
        assert machine.call("sqlite3", "copy.db", "PRAGMA integrity_check").stdout == "ok\n"
        assert ask(program, f"{size}; db.execute('{grow}'); shutil.copyfileobj(open('app.db', 'rb'), open('copy.db', 'wb', 0))") == "ok"
        assert machine.call("sqlite3", "copy.db", "SELECT count(*) FROM t").stdout.split() == machine.sql("SELECT count(*) FROM t")


def locks_exclude_other_launchers(workspace):
    with machines(workspace, 1) as (_, (machine,)):
        machine.sql("CREATE TABLE t(x)")
        program = start_python(machine)
        assert ask(program, "import fcntl, signal, subprocess; file = open('app.db', 'r+b'); fcntl.flock(file, fcntl.LOCK_EX)") == "ok"
        # The thread sanitizer would hold back the signal that ends the wait.
        machine.run("env", "-u", "LD_PRELOAD", "flock", "-w", "0.1", "app.db", "true", options=MOUNT, code=1)
        machine.call("flock", "-n", "app.db", "true", code=1)
        waiter = machine.start("flock", "app.db", "echo", "turn", options=MOUNT)
        assert ask(program, "fcntl.flock(file, fcntl.LOCK_UN)") == "ok" and waiter.stdout.readline() == "turn\n"
        write = "subprocess.run(['sqlite3', 'app.db', 'INSERT INTO t VALUES (1)'], capture_output=True).returncode"
        assert ask(program, "fcntl.lockf(file, fcntl.LOCK_EX); connect().execute('INSERT INTO t VALUES (1)')") == "ok"
        assert ask(program, f"{write}, file.close(), {write}") == "(5, None, 0)"
        assert finish(program) == 0


def launchers_share_the_names_of_the_wal(workspace):
    """Each open and close takes those names, in threads, in processes and in two launchers. No commit may go to a WAL on disk."""
    churn = """
import concurrent.futures, contextlib, os, sqlite3
def work(number):
    with contextlib.closing(sqlite3.connect("app.db", isolation_level=None, timeout=600)) as db:
        db.execute(f"PRAGMA page_size = {512 << number % 8}")
        db.execute("SELECT * FROM t" if number % 3 else "INSERT INTO t VALUES (1)").fetchall()
        assert number % 5 or db.execute("PRAGMA journal_mode = DELETE").fetchall() == [("delete",)]
child = os.fork()
list(concurrent.futures.ThreadPoolExecutor(4).map(work, range(60)))
assert child == 0 or os.wait()[1] == 0
"""
    with machines(workspace, 1) as (_, (machine,)):
        machine.sql("CREATE TABLE t(x)")
        machine.write("app.db-wal", "of a restore")
        programs = [machine.start(PYTHON, "-c", churn, options=MOUNT) for _ in range(2)]
        assert [finish(program) for program in programs] == [0, 0]
        assert machine.sql("SELECT count(*) FROM t") == ["80"]
        (kept,) = (name for name in os.listdir(machine.folder) if name.startswith("app.db-"))
        assert machine.text(kept) == "of a restore" and kept in machine.log()
        # SQLite's first calls, with a -wal that is not the mount's. A program that only locks so can copy the file.
        program = start_python(machine)
        lock = "import fcntl; fd = os.open('app.db', os.O_RDWR); fcntl.lockf(fd, fcntl.LOCK_SH, 510, 0x40000002); page = os.pread(fd, 4096, 0)"
        assert ask(program, f"{lock}; os.pread(fd, 4096, 0)") == "Link has been severed"
        assert ask(program, f"os.close(fd); {lock}; open('copy.db', 'wb', 0).write(page + os.pread(fd, 1 << 20, 4096))") == "ok"
        assert machine.call("sqlite3", "copy.db", "SELECT count(*) FROM t").stdout == "80\n"
        assert ask(program, f"os.close(fd); {lock}") == "ok" and ask(program, "one(connect(), 'SELECT count(*) FROM t')") == "80"


def confined_programs_find_their_file(workspace):
    count = ("import sqlite3; db = sqlite3.connect('{}'); db.executescript('INSERT INTO t VALUES (1)'); "
             "print(*db.execute('SELECT count(*) FROM t').fetchone())")
    with image(workspace) as machine:
        def run(*words, user=""):
            launcher = f'{with_own_device("666")}; exec {user} bin/hiqlite run -c {{}} --data-dir node --db data/app.db --mount -- "$@"'
            return machine.call("unshare", "-m", "sh", "-ec", launcher, "sh", *words).stdout

        machine.call("sh", "-ec", f"mkdir -m 755 dev data; install -d -o {NOBODY} node")
        run("sqlite3", "data/app.db", "CREATE TABLE t(x)")
        assert run(PYTHON, "-c", "import os, sqlite3; os.chroot('data'); " + count.format("/app.db")) == "1\n"
        assert run("unshare", "-m", PYTHON, "-c", count.format("data/app.db")) == "2\n"
        assert run(PYTHON, "-c", count.format("data/app.db"), user=AS_NOBODY) == "3\n", "that user cannot write to the folder"


def unknown_database_is_not_empty(workspace):
    with machines(workspace, 3) as (cluster, (machine, other, _)):
        program = start_python(machine, "--attach")
        assert ask(program, "one(db := connect(timeout=0), 'SELECT count(*) FROM sqlite_schema')") == "0"
        cluster.servers[0].kill()
        other.sql("CREATE TABLE t(x)")
        assert ask(program, "os.path.getsize('app.db') > 0") == "True"
        assert ask(program, "one(db, 'SELECT count(*) FROM sqlite_schema')") == "SQLITE_BUSY"
        cluster.servers[0].start()
        assert ask(program, "db.execute('PRAGMA busy_timeout = 60000')") == "ok"
        assert ask(program, "db.execute('INSERT INTO t VALUES (1)')") == "ok"
        assert read_plain(cluster.servers[0].file("app.db"), "SELECT x FROM t") == ["1"]


SHORT = prepared(need_mount, first_write_creates_the_database, program_cannot_replace_its_path)
SLOW = prepared(need_mount, creators_take_turns, path_is_replaced_from_outside, file_copy_has_one_snapshot, unknown_database_is_not_empty,
                copy_has_the_size_that_was_asked, copy_by_an_old_size_fails, copy_follows_the_stat_of_another_thread,
                locks_exclude_other_launchers, launchers_share_the_names_of_the_wal)
# The thread sanitizer starts a thread, and a process with threads gets no user namespace.
SCENES = scenes(*SHORT, slow=SLOW + prepared(need_mount, confined_programs_find_their_file), memory=True, threads=SHORT + SLOW)
