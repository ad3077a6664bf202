"""What the tests of the mount's own rules share. Python is their program: --mount serves it as it does a static one."""
import contextlib
import os

from harness import STEADY, Cluster
from harness.links import Links
from run.launching import PYTHON, Machine

MOUNT = ["--mount"]
LOST_WRITE_STATUS = 74
# Runs each line of its input as Python, and prints the value or the error.
PYTHON_LOOP = """
import ctypes, os, shutil, sqlite3, sys, time
def connect(name="app.db", timeout=60, **options):
    return sqlite3.connect(name, isolation_level=None, timeout=timeout, **options)
def one(db, sql):
    return db.execute(sql).fetchall()[0][0]
for line in sys.stdin:
    try:
        try:
            code = compile(line, "", "eval")
        except SyntaxError:
            code = compile(line.replace("; ", "\\n"), "", "exec")
        value = eval(code)
        print("ok" if value is None or isinstance(value, sqlite3.Cursor) else value, flush=True)
    except sqlite3.Error as error:
        print(error.sqlite_errorname, flush=True)
    except OSError as error:
        print(error.strerror, flush=True)
"""


def with_own_device(mode):
    """A shell command after which this mount namespace has a /dev/fuse with that mode. The folder `dev` must exist."""
    return f"mount -t tmpfs dev dev; mknod -m {mode} dev/fuse c 10 229; mount --bind dev/fuse /dev/fuse"


def forbidding(call, action):
    """What comes before a command, so that a seccomp filter answers that call with "error" as Docker does, or with "kill" as systemd does."""
    return PYTHON, os.path.join(os.path.dirname(__file__), "programs", "forbid_call.py"), call, action


def waiters_at(path):
    """How many flock() calls are in the kernel's queue for that file, on disk and on the mount."""
    with open("/proc/locks") as locks:
        return sum("-> FLOCK" in line and f":{os.stat(path).st_ino} " in line for line in locks)


def start_python(machine, *options, db="app.db"):
    return machine.start(PYTHON, "-c", PYTHON_LOOP, db=db, options=[*MOUNT, *options])


@contextlib.contextmanager
def machines(workspace, count, settings="", delay_s=0):
    cluster = Cluster(workspace, count, STEADY + settings)
    with contextlib.ExitStack() as stack:
        if delay_s:
            stack.enter_context(contextlib.closing(Links(cluster, delay_s)))
        cluster.start().wait_healthy()
        yield cluster, [stack.enter_context(Machine(workspace, f"machine{at}", server)) for at, server in enumerate(cluster.servers)]
