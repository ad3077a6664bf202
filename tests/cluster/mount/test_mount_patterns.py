"""Patterns on the mount, which serves their whole folder: its databases are replicated, and its other files stay those on disk."""
import contextlib
import fcntl
import os
import statistics
import subprocess

from harness import PATIENCE, prepared, scenes, wait_until
from mount.mounted import MOUNT, machines, start_python, waiters_at
from run.launching import AS_NOBODY, NOBODY, PYTHON, Machine, ask, finish, image
from support.mount import need_mount

BUSY = "Device or resource busy"
USERS = "users/*/db.sqlite"


def program_names_its_databases(workspace):
    with machines(workspace, 3) as (cluster, (machine, other, _)):
        program, reader = start_python(machine, db=USERS), start_python(other, db=USERS)
        assert ask(program, "os.mkdir('users/ann'); path = 'users/ann/db.sqlite'; a, b = connect(path), connect(path)") == "ok"
        assert ask(program, "one(b, 'PRAGMA user_version'); a.execute('CREATE TABLE t AS SELECT 7 AS x')") == "ok"
        assert ask(program, "one(b, 'SELECT x FROM t'), os.path.getsize(path), a.close(), b.close()") == "(7, 8192, None, None)"
        wait_until(lambda: ask(reader, "os.path.exists('users/ann/db.sqlite')") == "True", "the file on the other node")
        assert ask(reader, "one(connect('file:users/ann/db.sqlite?mode=ro', uri=True), 'SELECT x FROM t')") == "7"
        assert ask(reader, "connect('file:users/ann/none.sqlite?mode=rw', uri=True)") == "SQLITE_CANTOPEN"
        for attempt in "os.remove(path)", "os.rename(path, 'users/ann/old')", "os.rename('users/ann', 'users/bob')", "shutil.rmtree('users/ann')":
            assert ask(program, attempt) == BUSY, attempt
        assert "hql_drop_database('users--ann--db.sqlite')" in machine.log()
        wait_until(lambda: machine.is_placeholder("users/ann/db.sqlite"), "the placeholder")
        cluster.servers[0].execute("SELECT hql_drop_database('users--ann--db.sqlite')")
        assert ask(program, "os.system('rm -r users/ann || rm -rf users/ann'), os.mkdir('users/ann')") == "(0, None)"
        assert ask(program, "connect(path).execute('CREATE TABLE t AS SELECT 8 AS x')") == "ok"
        assert finish(program) == finish(reader) == 0
        assert other.run("sqlite3", "users/ann/db.sqlite", "SELECT x FROM t", db=USERS).stdout == "8\n"


def other_files_stay_local(workspace):
    """All of them match the pattern. The node's own folder is among them, and the program starts there."""
    with Machine(workspace) as machine:
        program = start_python(machine, db="*=app")
        assert ask(program, "import fcntl, mmap, socket; connect().execute('CREATE TABLE t AS SELECT 7 AS x')") == "ok"
        for name, size in ("lock", 5), ("short", 991), ("long", 997), ("pages", 4096):
            assert ask(program, f"fd = os.open('{name}', os.O_RDWR | os.O_CREAT); fcntl.flock(fd, fcntl.LOCK_EX); "
                                f"os.write(fd, b'x' * {size})") == "ok"
            assert ask(program, f"os.fstat(fd).st_size, os.pread(fd, 2, 0), len(open('{name}').read())") == f"({size}, b'xx', {size})"
            assert machine.text(name) == "x" * size
            machine.call("flock", "-n", name, "true", code=1)
        assert ask(program, "file = open('mapped', 'w+b', 0); file.write(b'abc')") == "ok"
        assert ask(program, "mmap.mmap(file.fileno(), 3, mmap.MAP_PRIVATE)[:]") == "b'abc'"
        assert ask(program, "os.system('cp /bin/echo echo && ./echo ran >out && cp out copied')") == "0" and machine.text("copied") == "ran\n"
        assert ask(program, "os.umask(0); os.mkdir('folder', 0o777); os.link('mapped', 'folder/hard'); os.symlink('hard', 'folder/soft')") == "ok"
        assert ask(program, "os.utime('mapped', (1, 2)); os.rename('folder', 'moved'); os.remove('lock')") == "ok"
        assert machine.text("moved/soft") == "abc" and os.stat(machine.path("moved")).st_mode & 0o777 == 0o777
        assert os.path.getmtime(machine.path("mapped")) == 2
        machine.write("mapped", "from outside")
        assert ask(program, "open('moved/soft').read(), sorted(os.listdir('moved'))") == "('from outside', ['hard', 'soft'])"
        assert ask(program, "socket.socket(socket.AF_UNIX).bind('socket')") == "Operation not permitted" and "put it elsewhere" in machine.log()
        listed = f"os.popen('{machine.command} exec \"SELECT group_concat(name) FROM hql_databases WHERE name LIKE \\'app%\\'\"').read().strip()"
        assert ask(program, listed) == "app--app.db" and finish(program) == 0


def local_wal_file_has_one_launcher(workspace):
    """Its -shm on the mount shares no memory with that on disk."""
    with machines(workspace, 1) as (_, (machine,)):
        program = start_python(machine, db="data/*.db")
        assert ask(program, "a = connect('data/local'); a.executescript('PRAGMA journal_mode = WAL;CREATE TABLE t AS SELECT 7 AS x')") == "ok"
        assert ask(program, "os.system('sqlite3 data/local \"INSERT INTO t VALUES (1)\"'), one(a, 'SELECT sum(x) FROM t')") == "(0, 8)"
        machine.call("sqlite3", "data/local", "SELECT x FROM t", code=None)
        assert ask(program, "a.close()") == "ok"
        outside = machine.start(PYTHON, "-c", "import sqlite3; db = sqlite3.connect('data/local'); "
                                              "print(db.execute('SELECT 1 FROM t'), flush=True); input()",
                                db="other.db")
        assert outside.stdout.readline()
        assert ask(program, "one(connect('data/local'), 'SELECT x FROM t')").startswith("SQLITE_") and "in use outside" in machine.log()


def nothing_seems_shared_with_other_launchers(workspace):
    """A shared mapping or a pipe of the mount reaches no process outside. The mapping would overwrite the writes of a later one."""
    maps = "import mmap; file = open('data/shared', 'r+b', 0); view = mmap.mmap(file.fileno(), 3)"
    with machines(workspace, 1) as (_, (machine,)):
        first, second = (start_python(machine, db="data/*.db") for _ in range(2))
        assert ask(first, "open('data/shared', 'w').write('abc')") == "3"
        assert ask(first, maps) == ask(second, maps) == "No such device"
        assert ask(first, "file.write(b'new')") == "3" and ask(second, "file.read()") == "b'new'"
        machine.write("data/shared", "out")
        assert ask(first, "os.pwrite(file.fileno(), b'c', 0)") == "1" and machine.text("data/shared") == "cut"
        os.mkfifo(machine.path("data/pipe"))
        assert ask(first, "os.path.exists('data/pipe')") == "True" and "reaches no process outside the launcher" in machine.log()
        assert finish(first) == finish(second) == 0


def lock_on_a_folder_excludes_all(workspace):
    busy = "Resource temporarily unavailable"
    with machines(workspace, 1) as (_, (machine,)):
        def is_free(name, kind="-x"):
            return machine.run("sh", "-c", f"flock {kind} -n {name} true && echo free; true", db="data/*.db", options=MOUNT).stdout == "free\n"

        program = start_python(machine, db="data/*.db")
        assert ask(program, "from fcntl import *; import signal; os.mkdir('data/sub'); fd = os.open('data', os.O_RDONLY)") == "ok"
        outside = os.open(machine.path("data"), os.O_RDONLY)
        fcntl.flock(outside, fcntl.LOCK_SH)
        assert ask(program, "flock(fd, LOCK_EX | LOCK_NB)") == busy
        # A signal restarts the call, which must not wait anew each time.
        assert ask(program, "signal.signal(signal.SIGALRM, lambda *_: None); signal.setitimer(0, 0.02, 0.02); flock(fd, LOCK_EX | LOCK_NB)") == busy
        assert ask(program, "signal.setitimer(0, 0) and None") == "ok"
        assert ask(program, "os.system('env -u LD_PRELOAD flock -w 0.2 data true') >> 8, os.system('flock -s data flock data/sub true')") == "(1, 0)"
        # The lock belongs to the open file, and not to the process that has asked for it.
        assert ask(program, "import subprocess; waiter = subprocess.Popen(['flock', str(fd)], pass_fds=[fd])") == "ok"
        os.close(outside)
        assert ask(program, "waiter.wait()") == "0" and not is_free("data", "-s") and is_free("data/sub")
        assert ask(program, "flock(os.open('data', os.O_RDONLY), LOCK_SH | LOCK_NB)") == busy
        assert ask(program, "flock(fd, LOCK_SH)") == "ok" and is_free("data", "-s") and not is_free("data")
        assert ask(program, "flock(fd, LOCK_UN)") == "ok" and is_free("data")
        again = "[(fd := os.open('data', os.O_RDONLY), flock(fd, LOCK_EX | LOCK_NB), os.close(fd)) for _ in range(200)] and None"
        assert ask(program, again) == "ok"
        assert ask(program, "flock(os.open('data', os.O_RDONLY), 0)") == "Invalid argument"
        assert ask(program, "flock(999, LOCK_EX)") == ask(program, "flock(os.open('data', os.O_PATH), LOCK_EX)") == "Bad file descriptor"
        assert ask(program, "flock(os.open('.', os.O_RDONLY), LOCK_EX); flock(os.open('data', os.O_RDONLY), LOCK_EX)") == "ok"
        machine.call("flock", "-n", ".", "true", code=1)
        assert finish(program) == 0 and is_free("data") and "flock" not in machine.log()


TAKES_TURNS = """
import fcntl, os, sys, time
fd, lock = os.open(sys.argv[1], os.O_RDONLY if os.path.isdir(sys.argv[1]) else os.O_RDWR), getattr(fcntl, sys.argv[2])
while not os.path.exists("done"):
    lock(fd, fcntl.LOCK_EX)
    open("turns", "ab", 0).write(b".")
    print(flush=True)
    time.sleep(0.02)  # tidy: allow(sleep) it holds the lock
    lock(fd, fcntl.LOCK_UN)
    time.sleep(0.001)  # tidy: allow(sleep) the other process takes the lock
"""


def waiter_gets_its_turn_among_others(workspace):
    """One of two processes outside has the lock at all times. With the kernel's queue, they have two turns for each of the program."""
    with machines(workspace, 1) as (_, (machine,)):
        program = start_python(machine, db="data/*.db")
        assert ask(program, "import fcntl; open('data/file', 'w').close()") == "ok"
        for name, flags, lock in ("data", os.O_RDONLY, "flock"), ("data/file", os.O_RDWR, "flock"), ("data/file", os.O_RDWR, "lockf"):
            with contextlib.ExitStack() as stack:
                for _ in range(2):
                    other = stack.enter_context(subprocess.Popen([PYTHON, "-c", TAKES_TURNS, name, lock], cwd=machine.folder, stdout=subprocess.PIPE))
                    stack.callback(machine.write, "done", "")
                    assert other.stdout.readline()
                assert ask(program, f"fd = os.open('{name}', {flags})") == "ok"
                wait = f"before = os.path.getsize('turns'); fcntl.{lock}(fd, fcntl.LOCK_EX); passed = os.path.getsize('turns') - before"
                passed = []
                for _ in range(15):
                    assert ask(program, f"{wait}; fcntl.{lock}(fd, fcntl.LOCK_UN)") == "ok"
                    passed.append(int(ask(program, "passed")))
                assert statistics.median(passed) < 10, (name, lock, passed)
            os.remove(machine.path("done"))


def threads_share_the_lock_of_an_open_file(workspace):
    with machines(workspace, 1) as (_, (machine,)):
        program = start_python(machine, db="data/*.db")
        assert ask(program, "from fcntl import *; import threading; open('data/file', 'w').close()") == "ok"
        for name in "data", "data/file":
            outside = os.open(machine.path(name), os.O_RDONLY)
            fcntl.flock(outside, fcntl.LOCK_EX)
            assert ask(program, f"fd = os.open('{name}', os.O_RDONLY); both = [threading.Thread(target=flock, args=(fd, LOCK_EX)) for _ in '12']; "
                                "[each.start() for each in both]") == "ok"
            wait_until(lambda name=name: waiters_at(machine.path(name)) == 2, "both threads in the queue")
            os.close(outside)
            assert ask(program, f"[each.join({PATIENCE}) or each.is_alive() for each in both]") == "[False, False]"
        assert finish(program) == 0


def template_is_imported_or_refused(workspace):
    program = PYTHON, "-c", ("import shutil, sqlite3, sys; shutil.copy('template', sys.argv[1]); "
                             "sqlite3.connect(sys.argv[1]).executescript('UPDATE t SET x = 8')")
    with machines(workspace, 1) as (_, (machine,)):
        machine.call("sqlite3", "template", "CREATE TABLE t AS SELECT 7 AS x")
        machine.run(*program, "data/a.db", db="data/*.db", options=[*MOUNT, "--import"])
        machine.write("data/a.db-wal", "of a restore")
        done = machine.run("sh", "-ec", "sqlite3 data/a.db 'SELECT x FROM t'; cp -rx . ../all 2>&1", db="data/*.db", options=MOUNT)
        assert done.stdout == "8\n" and "it is kept as" in done.stderr and "--one-file-system or -x leaves it out" in done.stderr, done
        assert "has become a plain file" in machine.run(*program, "data/b.db", db="data/*.db", options=MOUNT, code=1).stderr
        assert machine.call("sqlite3", "data/b.db", "SELECT x FROM t").stdout == "7\n"


def files_have_the_rights_of_their_user(workspace):
    with image(workspace) as machine:
        def run(script, code=0):
            return machine.run("sh", "-c", f"{AS_NOBODY} sh -ec '{script}'", db="data/*.db", options=["-c", "{}", *MOUNT], code=code)

        machine.call("sh", "-ec", f"install -d -o {NOBODY} data; mkdir -m 700 data/closed; echo secret >data/root; chmod 600 data/root")
        assert run('echo text >data/own; sqlite3 data/a.db "CREATE TABLE t(x); SELECT count(*) FROM t"').stdout == "0\n"
        assert os.stat(machine.path("data/own")).st_uid == NOBODY
        for script in "cat data/root", "ls data/closed", "touch data/closed/file", "chmod 666 data/root", "chown 0 data/own", "test -r data/root":
            assert run(script, code=None).stdout == "", script


LOCKS = prepared(need_mount, lock_on_a_folder_excludes_all, waiter_gets_its_turn_among_others, threads_share_the_lock_of_an_open_file)
SCENES = scenes(*prepared(need_mount, other_files_stay_local),
                slow=prepared(need_mount, program_names_its_databases, local_wal_file_has_one_launcher, template_is_imported_or_refused,
                              nothing_seems_shared_with_other_launchers, files_have_the_rights_of_their_user) + LOCKS,
                memory=True, threads=LOCKS)
