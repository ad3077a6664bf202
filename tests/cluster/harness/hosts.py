"""Host programs that a test drives line by line while they own a node: the stock sqlite3 shell, Debian's python3, Node 22.

Used by the tests of this folder. Each driver keeps one process alive through pipes; an answer that does not come within the patience of
harness.py fails the test, so no test hangs on a dead host.
"""
import json
import os
import select
import subprocess
import time

from harness import EXTENSION, PATIENCE, host_environment
from packages import npm_modules, pip_modules
from skips import skip


class Driver:
    """A process that answers one line for each line it gets. `errors`: a file for what it writes to stderr, else that is part of the answers."""

    def __init__(self, words, cwd, env=None, errors=None):
        with open(errors or os.devnull, "ab") as log:
            self.process = subprocess.Popen(words, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log if errors else subprocess.STDOUT,
                                            cwd=cwd, env=env or host_environment(HQL_LOG_LEVEL="error"))
        self.buffer = b""

    def send(self, text):
        self.process.stdin.write(text.encode() + b"\n")
        self.process.stdin.flush()

    def line(self):
        deadline = time.monotonic() + 4 * PATIENCE
        while b"\n" not in self.buffer:
            ready, _, _ = select.select([self.process.stdout], [], [], max(0.0, deadline - time.monotonic()))
            if not ready:
                raise AssertionError(f"no answer from the host; so far: {self.buffer.decode(errors='replace')}")
            more = os.read(self.process.stdout.fileno(), 65536)
            if not more:
                raise AssertionError(f"the host ended with {self.process.wait()}: {self.buffer.decode(errors='replace')}")
            self.buffer += more
        text, self.buffer = self.buffer.split(b"\n", 1)
        return text.decode(errors="replace")

    def end(self):
        """Closes the host's input and waits; its exit status."""
        self.process.stdin.close()
        self.process.stdout.read()
        return self.process.wait(timeout=PATIENCE)

    def kill(self):
        if self.process.poll() is None:
            self.process.kill()
        self.process.wait()


class Shell(Driver):
    """The stock sqlite3 shell, as a person types into it."""

    def __init__(self, cwd):
        super().__init__(["sqlite3", "-batch", "-init", "/dev/null", ":memory:"], cwd)
        self.count = 0

    def ask(self, text):
        """What the shell printed for `text`, errors included, as lines."""
        self.count += 1
        mark = f"-- answered {self.count}"
        self.send(text)
        self.send(f".print {mark}")
        lines = []
        while (line := self.line()) != mark:
            lines.append(line)
        return lines


PYTHON_LOOP = r"""
import json, sqlite3, sys
connections = {}
first = sqlite3.connect(":memory:", isolation_level=None)
first.enable_load_extension(True)
first.load_extension(sys.argv[1])
connections[""] = first
for line in sys.stdin:
    ask = json.loads(line)
    try:
        if ask["sql"] is None:
            connections[ask["on"]] = sqlite3.connect(ask["open"], uri=True, isolation_level=None)
            answer = {"rows": []}
        else:
            answer = {"rows": connections[ask["on"]].execute(ask["sql"], ask["parameters"]).fetchall()}
    except sqlite3.Error as error:
        last = connections[""].execute("SELECT hql_last_error()").fetchone()[0]
        answer = {"error": str(error), "kind": type(error).__name__, "last": last, "code": getattr(error, "sqlite_errorcode", None)}
    print(json.dumps(answer), flush=True)
"""


class Refused(Exception):
    """A statement that failed in the Python host: SQLite's words and extended code, the exception's class, and hql_last_error()."""

    def __init__(self, answer):
        super().__init__(f"{answer['kind']}: {answer['error']} (code {answer['code']}); {answer['last']}")
        self.text, self.kind, self.last, self.code = answer["error"], answer["kind"], answer["last"] or "", answer["code"]


class Python(Driver):
    """Debian's python3 with the extension loaded; connections have names, "" is the one in memory."""

    def __init__(self, cwd, errors=None, env=None, before="", extension=EXTENSION):
        super().__init__(["/usr/bin/python3", "-c", before + PYTHON_LOOP, extension], cwd, env=env, errors=errors)

    def call(self, request):
        self.send(json.dumps(request))
        return self.take_answer()

    def take_answer(self):
        answer = json.loads(self.line())
        if "error" in answer:
            raise Refused(answer)
        return answer["rows"]

    def open(self, name, uri):
        self.call({"on": name, "open": uri, "sql": None})

    def ask(self, sql, *parameters, on=""):
        return self.call({"on": on, "sql": sql, "parameters": parameters})


def libsql_modules():
    return npm_modules("@libsql/client", "drizzle-orm")


def drizzle_kit_modules():
    return npm_modules("drizzle-kit", "drizzle-orm", "@libsql/client")


def sqlite_vec():
    """The path of sqlite-vec's vec0.so."""
    return os.path.join(pip_modules("sqlite-vec"), "sqlite_vec", "vec0.so")


def node22():
    """The path of Node 22, from its package in the npm registry."""
    binary = os.path.join(npm_modules("node@22"), "node", "bin", "node")
    if not os.path.exists(binary):
        skip(f"the installation of node@22 made no {binary}", "npm")
    return binary
