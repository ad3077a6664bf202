"""A single database in a folder in which the launcher can create no -wal. All other entries of that folder are those on disk."""
import contextlib
import mmap
import os
import socket
import subprocess

from harness import host_environment, prepared, scenes, wait_until
from mount.mounted import PYTHON_LOOP, with_own_device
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
    words = "unshare", "-m", "sh", "-ec", f'{prefix} {LAUNCHER} {options} -- "$@"', "sh", PYTHON, "-c", PYTHON_LOOP
    with open(machine.path("log"), "ab") as log:
        machine.launchers.append(subprocess.Popen(words, cwd=machine.folder, text=True, env=host_environment(), stdin=subprocess.PIPE,
                                                  stdout=subprocess.PIPE, stderr=log))
    return machine.launchers[-1]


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

        # A replaced file is never the old one, and can be mapped soon.
        write_shared(machine, "next", "next")
        os.rename(machine.path("next"), machine.path("data/top"))
        assert ask(program, "open('data/top').read()") == "next"
        wait_until(lambda: ask(program, "mmap.mmap(os.open('data/top', os.O_RDWR), 4)[:]") == "b'next'", "the mount of the new file")
        os.remove(machine.path("data/top"))
        assert ask(program, "sorted(os.listdir('data')), os.path.exists('data/top')") == "(['app.db', 'socket', 'sub'], False)"
        assert finish(program) == 0 and "reaches no process" not in machine.log()


def rename_between_subfolders_is_refused(workspace):
    with with_folder(workspace) as machine:
        machine.call("install", "-d", "-o", str(NOBODY), "data/other")
        program = start(machine, OTHER_USER)
        assert ask(program, "open('data/sub/a', 'w').close(); os.rename('data/sub/a', 'data/other/a')") == "Invalid cross-device link"
        assert finish(program) == 0 and f"{machine.path('data')} is not writable, so a rename" in machine.log()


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


SCENES = scenes(slow=prepared(need_mount, other_files_are_shared, rename_between_subfolders_is_refused, plain_file_is_not_imported,
                              volume_below_a_read_only_folder), memory=True)
