"""What the tests of the mount's own rules share. Python is their program: --mount serves it as it does a static one."""
import contextlib

from harness import STEADY, Cluster, read_proc
from run.launching import PYTHON, Machine

MOUNT = ["--mount"]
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


def start_python(machine, *options, db="app.db"):
    return machine.start(PYTHON, "-c", PYTHON_LOOP, db=db, options=[*MOUNT, *options])


def children_of(pid):
    return [int(each) for each in read_proc(f"/proc/{pid}/task/{pid}/children").split()]


def descendant(pid, name):
    """The first process of this name below `pid`, or None."""
    for child in children_of(pid):
        if found := child if read_proc(f"/proc/{child}/comm").strip() == name else descendant(child, name):
            return found
    return None


@contextlib.contextmanager
def machines(workspace, count, settings=""):
    cluster = Cluster(workspace, count, STEADY + settings).start()
    cluster.wait_healthy()
    with contextlib.ExitStack() as stack:
        yield cluster, [stack.enter_context(Machine(workspace, f"machine{at}", server)) for at, server in enumerate(cluster.servers)]
