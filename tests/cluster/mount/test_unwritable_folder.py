"""A single database in a folder in which the launcher can create no -wal. That folder stays the one on disk."""
import contextlib
import fcntl
import mmap
import os
import shlex
import socket

from harness import prepared, scenes
from mount.mounted import PYTHON_LOOP, forbidding, with_own_device
from run.launching import AS_NOBODY, NOBODY, PYTHON, ask, finish, image
from support.mount import need_mount

# What comes before the launcher.
OTHER_USER = f"{with_own_device('666')}; exec {AS_NOBODY}"
READ_ONLY = "mount --bind data/sub data/sub; mount --rbind data data; mount -o remount,bind,ro data; exec"
LAUNCHER = "bin/hiqlite run -c {} --data-dir node --db data/app.db --mount"


@contextlib.contextmanager
def with_folder(workspace):
    with image(workspace) as machine:
        machine.call("sh", "-ec", f"mkdir -m 755 dev data; install -d -o {NOBODY} node data/sub; "
                                  f"{LAUNCHER} -- sqlite3 data/app.db 'CREATE TABLE t AS SELECT 7 AS x'")
        yield machine


def start(machine, prefix, options=""):
    return machine.spawn("unshare", "-m", "sh", "-ec", f'{prefix} {LAUNCHER} {options} -- "$@"', "sh", PYTHON, "-c", PYTHON_LOOP)


def write_shared(machine, name, text):
    machine.write(name, text)
    os.chmod(machine.path(name), 0o666)


def other_files_are_shared(workspace):
    with with_folder(workspace) as machine, socket.socket(socket.AF_UNIX) as outside:
        for name in "data/top", "data/sub/deep":
            write_shared(machine, name, "....")
        outside.bind(machine.path("data/socket"))
        outside.listen()
        os.chmod(machine.path("data/socket"), 0o777)
        program = start(machine, OTHER_USER)
        assert ask(program, "import mmap, socket; db = connect('data/app.db'); db.execute('UPDATE t SET x = 8')") == "ok"
        for name in "data/top", "data/sub/deep":
            assert ask(program, f"view = mmap.mmap(os.open('{name}', os.O_RDWR), 4); assert view[:] == b'....'") == "ok"
            with open(machine.path(name), "r+b") as file, mmap.mmap(file.fileno(), 4) as view:
                view[1:2] = b"O"
            assert ask(program, "view[:1] = b'P'; view.flush()") == "ok" and ask(program, "view[:]") == "b'PO..'"
            assert machine.text(name) == "PO.."
        assert ask(program, "socket.socket(socket.AF_UNIX).connect('data/socket'); socket.socket(socket.AF_UNIX).bind('data/sub/own')") == "ok"
        assert ask(program, "os.remove('data/sub/own'); os.rename('data/sub/deep', 'data/sub/moved')") == "ok"
        assert ask(program, "open('data/new', 'w')") == "Permission denied"
        assert ask(program, "os.system('cp -rT --no-preserve=all data node/copy'), one(connect('node/copy/app.db'), 'SELECT x FROM t')") == "(0, 8)"

        write_shared(machine, "next", "next")
        os.rename(machine.path("next"), machine.path("data/top"))
        assert ask(program, "open('data/top').read()") == "next"
        assert ask(program, "mmap.mmap(os.open('data/top', os.O_RDWR), 4)[:]") == "b'next'"
        os.remove(machine.path("data/top"))
        assert ask(program, "sorted(os.listdir('data')), os.path.exists('data/top')") == "(['app.db', 'socket', 'sub'], False)"
        assert finish(program) == 0 and "is not writable" not in machine.log()


def folder_is_that_on_disk(workspace):
    with with_folder(workspace) as machine:
        machine.call("install", "-d", "-o", str(NOBODY), "data/other")
        program = start(machine, OTHER_USER)
        assert ask(program, "import fcntl, select; db = connect('data/app.db'); db.execute('UPDATE t SET x = 8')") == "ok"
        assert ask(program, "open('data/sub/a', 'w').close(); os.rename('data/sub/a', 'data/other/a'); os.link('data/other/a', 'data/sub/b')") == "ok"
        assert ask(program, "os.popen('tar --one-file-system -c data | tar -t').read().count('data/other/a')") == "1"
        outside = os.open(machine.path("data"), os.O_RDONLY)
        fcntl.flock(outside, fcntl.LOCK_EX)
        assert ask(program, "os.system('flock -n data true') >> 8") == "1"
        os.close(outside)
        assert ask(program, "libc = ctypes.CDLL(None); changes = libc.inotify_init(); libc.inotify_add_watch(changes, b'data', 0x100)") == "ok"
        machine.write("data/new", "")
        assert ask(program, "select.select([changes], [], [], 60)[0] and os.read(changes, 999)[16:19]") == "b'new'"
        assert finish(program) == 0 and "is not writable" not in machine.log()


CONNECTIONS = """
import concurrent.futures, os, signal, sqlite3
def work(name):
    for _ in range(100):
        db = sqlite3.connect(name, timeout=600, isolation_level=None)
        db.executescript("BEGIN IMMEDIATE; UPDATE t SET x = x + 1; COMMIT")
        db.close()
    return sqlite3.connect(name, timeout=600).execute("SELECT x FROM t").fetchone()[0]
sqlite3.connect("data/sub/app.db").executescript("PRAGMA journal_mode = WAL; CREATE TABLE t AS SELECT 1000 AS x")
with concurrent.futures.ThreadPoolExecutor() as pool:
    others = pool.map(work, ["data/app.db", "data/sub/app.db", "data/sub/app.db", os.path.abspath("data/sub/../app.db")])
    signal.signal(signal.SIGALRM, lambda *_: None)
    signal.setitimer(signal.ITIMER_REAL, 0.0003, 0.0003)
    work("data/app.db")
    signal.setitimer(signal.ITIMER_REAL, 0)
    list(others)
print(work("data/app.db"), work("data/sub/app.db"))
"""


def connections_get_their_own_wal(workspace):
    """Signals interrupt the opens of one thread. The innocent threads use a local database of the same name."""
    with with_folder(workspace) as machine:
        launcher = f'{OTHER_USER} {LAUNCHER} -- "$@"'
        assert machine.call("unshare", "-m", "sh", "-ec", launcher, "sh", PYTHON, "-c", CONNECTIONS).stdout == "407 1300\n"


def program_changes_its_user(workspace):
    """As in a container, root may not trace it. After a change without exec, nobody may read its memory."""
    with with_folder(workspace) as machine:
        os.chown(machine.path("data"), NOBODY, NOBODY)
        launcher = f'{READ_ONLY} setpriv --bounding-set -sys_ptrace {LAUNCHER} -- "$@"'
        update = ("import sqlite3; db = sqlite3.connect('data/app.db', isolation_level=None); "
                  "print(db.execute('UPDATE t SET x = x + 1 RETURNING x').fetchall())")
        for at, words in enumerate(([*AS_NOBODY.split(), PYTHON, "-c", update], [PYTHON, "-c", f"import os; os.setuid({NOBODY}); {update}"])):
            assert machine.call("unshare", "-m", "sh", "-ec", launcher, "sh", *words).stdout == f"[({8 + at},)]\n"


def folder_is_served_without_seccomp(workspace):
    with with_folder(workspace) as machine:
        machine.call("install", "-d", "-o", str(NOBODY), "data/other")
        program = start(machine, OTHER_USER.replace("exec", f"exec {shlex.join(forbidding('seccomp', 'kill'))}"))
        assert ask(program, "db = connect('data/app.db'); db.execute('UPDATE t SET x = 8')") == "ok"
        assert ask(program, "open('data/sub/a', 'w').close(); os.rename('data/sub/a', 'data/other/a')") == "ok"
        assert ask(program, "one(db, 'SELECT x FROM t')") == "8"
        assert finish(program) == 0 and "serves that whole folder" in machine.log() and "cannot see a flock" in machine.log()


def foreign_wal_is_hidden(workspace):
    """It has come with a restore, and cannot be renamed. A copy of the folder must not get it either."""
    script = "sqlite3 data/app.db 'UPDATE t SET x = x + 1 RETURNING x'; cat data/app.db-wal"
    with with_folder(workspace) as machine:
        machine.write("data/app.db-wal", "of a restore")
        for at, prefix in enumerate((OTHER_USER, READ_ONLY, f"{READ_ONLY} {shlex.join(forbidding('seccomp', 'error'))}")):
            done = machine.call("unshare", "-m", "sh", "-ec", f'{prefix} {LAUNCHER} -- sh -ec "{script}"')
            assert done.stdout == f"{8 + at}\n" and "the -wal beside it is no part" in done.stderr, done
        assert machine.text("data/app.db-wal") == "of a restore"


def folder_stops_being_writable(workspace):
    """For the launcher, that is an error with a remedy. A read-only mount of the program's own changes nothing."""
    with with_folder(workspace) as machine:
        os.chown(machine.path("data"), NOBODY, NOBODY)
        program = start(machine, OTHER_USER)
        assert ask(program, "os.access('data', os.W_OK)") == "True"
        os.chown(machine.path("data"), 0, 0)
        assert ask(program, "one(connect('data/app.db'), 'SELECT x FROM t')").startswith("SQLITE_IOERR")
        assert finish(program) == 0 and "or restart the launcher" in machine.log()
        script = "mount --rbind data data; mount -o remount,bind,ro data; sqlite3 data/app.db 'UPDATE t SET x = 8 RETURNING x'"
        assert machine.call(*LAUNCHER.split(), "--", "sh", "-ec", script).stdout == "8\n"


def other_opens_are_not_interrupted(workspace):
    """Perl repeats no call after EINTR."""
    perl = ("use Fcntl; $SIG{USR1} = sub {}; $child = fork or do { kill USR1, getppid and select undef, undef, undef, 0.0002 while 1 }; "
            "sysopen(F, 'data/sub/other', O_RDWR | O_CREAT) or die $! for 1 .. 20000; kill KILL, $child; wait")
    with with_folder(workspace) as machine:
        machine.call("unshare", "-m", "sh", "-ec", f'{OTHER_USER} {LAUNCHER} -- "$@"', "sh", "perl", "-e", perl)


def plain_file_is_not_imported(workspace):
    with with_folder(workspace) as machine:
        machine.call("sh", "-ec", "mkdir -m 755 plain; sqlite3 plain/b.db 'CREATE TABLE t(x)'; chmod 644 plain/b.db")
        for option in "--check", "-c {} --data-dir node --import":
            launcher = f"{OTHER_USER} bin/hiqlite run {option} --mount --db plain/b.db -- sqlite3 plain/b.db .tables"
            assert "is not writable" in machine.call("unshare", "-m", "sh", "-ec", launcher, code=None).stderr, option
        assert not os.path.exists(machine.path("node/db/b.db")) and os.path.exists(machine.path("node/db/app.db"))


def volume_below_a_read_only_folder(workspace):
    """It has a database of its own."""
    with with_folder(workspace) as machine:
        program = start(machine, READ_ONLY, "--db data/sub/b.db")
        assert ask(program, "import socket; connect('data/sub/b.db').executescript('CREATE TABLE t AS SELECT 9 AS x')") == "ok"
        assert ask(program, "connect('data/app.db').execute('UPDATE t SET x = 8'); socket.socket(socket.AF_UNIX).bind('data/sub/own')") == "ok"
        assert ask(program, "[one(connect(name), 'SELECT x FROM t') for name in ('data/app.db', 'data/sub/b.db')]") == "[8, 9]"
        assert ask(program, "open('data/new', 'w')") == "Read-only file system"
        assert finish(program) == 0 and machine.is_placeholder("data/sub/b.db") and "is not writable" not in machine.log(), machine.log()


SCENES = scenes(slow=prepared(need_mount, other_files_are_shared, folder_is_that_on_disk, connections_get_their_own_wal, program_changes_its_user,
                              folder_is_served_without_seccomp, foreign_wal_is_hidden, folder_stops_being_writable, other_opens_are_not_interrupted,
                              plain_file_is_not_imported, volume_below_a_read_only_folder), memory=True)
