"""What the tests of `hiqlite run` share: a folder in which programs are launched."""
import os
import re
import shutil
import signal
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import BIN, PATIENCE, host_environment, read_proc, wait_until  # noqa: E402
from skips import skip  # noqa: E402

HIQLITE = os.path.abspath(BIN)
PYTHON = "/usr/bin/python3"
NOBODY = 65534
AS_NOBODY = f"setpriv --reuid={NOBODY} --regid={NOBODY} --clear-groups"
# Runs each line of its input on one connection, and prints the rows or the error.
SQL_LOOP = """
import sqlite3, sys
db = sqlite3.connect(sys.argv[1], isolation_level=None, timeout=60)
for line in sys.stdin:
    try:
        print(db.execute(line).fetchall(), flush=True)
    except sqlite3.Error as error:
        print("error:", error, flush=True)
"""


def is_running(pid):
    fields = read_proc(f"/proc/{pid}/stat").rpartition(")")[2].split()
    return bool(fields) and fields[0] not in "ZX"


def children_of(pid):
    return [int(each) for each in read_proc(f"/proc/{pid}/task/{pid}/children").split()]


def descendant(pid, name):
    """The first process of this name below `pid`, or None."""
    for child in children_of(pid):
        below = descendant(child, name)  # first: a process may take the name now, and its fork has that name until the exec
        if found := child if read_proc(f"/proc/{child}/comm").strip() == name else below:
            return found
    return None


class Machine:
    """A folder, and the options that name its node. Without `server` that is the embedded one. Leaving it kills its launchers."""

    def __init__(self, workspace, name="machine", server=None):
        self.folder = os.path.join(os.path.realpath(workspace.path), name)
        os.makedirs(self.folder)
        self.server = server
        self.command = HIQLITE
        self.options = ["-c", server.config] if server else []
        self.launchers = []

    def __enter__(self):
        return self

    def __exit__(self, failure, *_):
        for launcher in self.launchers:
            launcher.send_signal(signal.SIGCONT)
            launcher.kill()
            launcher.wait()
        if failure:
            print(f"--- {self.folder}\n{self.log()}")

    def path(self, name):
        return os.path.join(self.folder, name)

    def text(self, name):
        with open(self.path(name), encoding="utf-8", errors="replace") as file:
            return file.read()

    def lines(self, name):
        return self.text(name).splitlines() if os.path.exists(self.path(name)) else []

    def write(self, name, text):
        with open(self.path(name), "w", encoding="utf-8") as file:
            file.write(text)

    def log(self):
        return "\n".join(self.lines("log"))

    def call(self, *words, code=0, **environment):
        """`code`: the exit code that it must have; None: any but 0."""
        done = subprocess.run(words, cwd=self.folder, env=host_environment(**environment), stdin=subprocess.DEVNULL, capture_output=True, text=True,
                              timeout=4 * PATIENCE, check=False)
        assert done.returncode != 0 if code is None else done.returncode == code, f"{words}: {done.returncode}\n{done.stdout}{done.stderr}"
        return done

    def hiqlite(self, command, *words, code=0, **environment):
        return self.call(self.command, command, *self.options, *words, code=code, **environment)

    def run(self, *words, db="app.db", options=(), code=0, **environment):
        return self.hiqlite("run", "--db", db, *options, "--", *words, code=code, **environment)

    def sql(self, sql, db="app.db", options=()):
        """By the stock shell under the launcher."""
        done = self.run("sqlite3", db.partition("=")[0], sql, db=db, options=options)
        assert " placeholder" not in done.stderr, done.stderr  # it reads the header itself, which is harmless
        return done.stdout.splitlines()

    def start(self, *words, db="app.db", options=()):
        return self.spawn(self.command, "run", *self.options, "--db", db, *options, "--", *words)

    def spawn(self, *command):
        """A launcher with pipes to its program. Standard error goes to log()."""
        with open(self.path("log"), "ab") as log:
            self.launchers.append(subprocess.Popen(command, cwd=self.folder, text=True, env=host_environment(), stdin=subprocess.PIPE,
                                                   stdout=subprocess.PIPE, stderr=log))
        return self.launchers[-1]

    def start_sql(self, db="app.db", options=()):
        return self.start(PYTHON, "-c", SQL_LOOP, db, db=db, options=options)

    def wait_for_log(self, text):
        wait_until(lambda: text in self.log(), f"the log to say {text!r}")

    def is_placeholder(self, name="app.db"):
        return os.path.exists(self.path(name)) and self.text(name).startswith("This file is a placeholder of hiqlite")


def image(workspace):
    """A machine whose `hiqlite` every user can run."""
    if os.geteuid() != 0:
        skip("only root can change to another user")
    os.chmod(workspace.path, 0o755)
    machine = Machine(workspace)
    os.chmod(machine.folder, 0o755)
    for name in "bin/hiqlite", "lib/libhiqlite.so", "lib/libhiqlite-core.so", "lib/libhiqlite-preload.so":
        os.makedirs(machine.path(os.path.dirname(name)), 0o755, exist_ok=True)
        shutil.copy(os.path.join(os.path.dirname(HIQLITE), "..", name), machine.path(name))
    machine.call("chmod", "-R", "a+rX", ".")
    return machine


def without_waits(said):
    """A launcher also says what it waits for, if its node takes two seconds to start."""
    return re.sub(r"^hiqlite run: waiting(?: for a quorum)?: .*\n", "", said, flags=re.M)


def ask(launcher, line):
    launcher.stdin.write(line + "\n")
    launcher.stdin.flush()
    return launcher.stdout.readline().strip()


def finish(launcher):
    """Ends the input of the program. Returns the launcher's exit code."""
    launcher.stdin.close()
    return launcher.wait(timeout=4 * PATIENCE)
