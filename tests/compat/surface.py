"""Lists the public surface of a build, one fact per line, by asking its program and its library. It works with every release.

A build is a folder with bin/ and lib/. Caller: test_surface.py."""
import contextlib
import http.client
import json
import os
import re
import socket
import struct
import subprocess
import sys
import threading

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "cluster"))
from harness import PATIENCE, Server, free_ports, host_environment, wait_until  # noqa: E402

ERRORS_PAGE = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "docs", "reference", "errors.md")
ERROR_NUMBERS = range(64, 128)

# Runs without a node. A function that takes any number of arguments is called with 0 to 8 blobs, and refuses the wrong numbers first.
SQL_PROGRAM = r"""
import sqlite3, sys
db = sqlite3.connect(":memory:", isolation_level=None)
functions = lambda: set(db.execute("SELECT name, narg FROM pragma_function_list"))
tables = lambda: {name for name, in db.execute("SELECT name FROM pragma_module_list") if not name.startswith(("pragma_", "sqlite_"))}
stock_functions, stock_tables = functions(), tables()
db.enable_load_extension(True)
db.load_extension(sys.argv[1])

def error_of(sql):
    try:
        db.execute(sql).fetchall()
        return ""
    except sqlite3.Error as error:
        return str(error)

for name in tables() - stock_tables:
    if "is not built yet" in error_of(f"PRAGMA table_xinfo({name})"):
        continue
    columns = db.execute("SELECT name, hidden FROM pragma_table_xinfo(?)", (name,)).fetchall()
    for what, hidden in (("column", 0), ("argument", 1)):
        for place, column in enumerate((column for column, kind in columns if kind == hidden), 1):
            print("table", name, what, place, column)
for name, count in sorted(functions() - stock_functions, key=lambda row: row[0] == "hql_start"):  # that one starts a node
    for each in [count] if count >= 0 else range(9):
        error = "" if count >= 0 else error_of(f"SELECT {name}({','.join(['zeroblob(1)'] * each)})")
        if not any(text in error for text in ("was called with", "got nothing", "is not built yet")):
            print(f"function {name}/{each}")
"""


def paths_in(value, path=""):
    """Of all fields in a JSON value: "members[].id"."""
    if isinstance(value, dict):
        for key, inner in value.items():
            yield f"{path}.{key}".lstrip(".")
            yield from paths_in(inner, f"{path}.{key}")
    elif isinstance(value, list):
        for inner in value:
            yield from paths_in(inner, path + "[]")


class Surface:
    def __init__(self, build, folder):
        self.program = os.path.join(build, "bin", "hiqlite")
        self.library = os.path.join(build, "lib", "libhiqlite")
        self.folder = folder

    def run(self, *words):
        return subprocess.run([self.program, *words], capture_output=True, text=True, cwd=self.folder, env=host_environment(),
                              stdin=subprocess.DEVNULL, timeout=4 * PATIENCE)

    def output(self, *words):
        done = self.run(*words)
        assert done.returncode == 0, (words, done.stderr)
        return done.stdout

    def python(self, program, *words):
        done = subprocess.run(["/usr/bin/python3", "-c", program, self.library, *words], capture_output=True, text=True, cwd=self.folder,
                              env=host_environment(), timeout=4 * PATIENCE)
        assert done.returncode == 0, done.stderr
        return done.stdout.splitlines()

    def commands(self):
        page = self.output("--help")
        for code in re.findall(r"\b(\d) [a-z]", page.split("exit codes:")[1]):
            yield f"exit {code}"
        yield f"exit {self.run('no-such-command').returncode} for an unknown command"
        yield f"exit {self.run('status', '--no-such-flag').returncode} for an unknown flag"
        for command in re.findall(r"^  ([a-z][a-z-]*) ", page, re.M):
            yield f"command {command}"
            for short, flag, value in re.findall(r"^  (?:(-\w), |    )(--[a-z-]+)( \S+)?", self.output(command, "--help"), re.M):
                for name in filter(None, (short, flag)):
                    yield f"flag {command} {name}{' VALUE' if value else ''}"

    def keys(self):
        for key in re.findall(r"^([a-z][a-z0-9_]*) ", self.output("check-config"), re.M):
            yield f"key {key}"

    def errors(self):
        """The program gets each error number as the answer of a local socket (docs/internals/formats.md), and prints the name that it has for it."""
        def answer(listener):
            for number in ERROR_NUMBERS:
                with listener.accept()[0] as connection:
                    size, _, request = struct.unpack("<IIQ", connection.recv(16, socket.MSG_WAITALL))
                    connection.recv(size, socket.MSG_WAITALL)
                    error = struct.pack("<HII", number, 0, 1) + b"x"
                    connection.sendall(struct.pack("<IIQ", len(error), 4, request) + error)
                    connection.recv(1)  # until the program ends

        with open(ERRORS_PAGE, encoding="utf-8") as page:  # it is generated from the table of codes
            extended = dict(re.findall(r"^\| `HQL_\w+` \| [^|]+ \| (\d+) \| (\d+) \|", page.read(), re.M))
        os.mkdir(os.path.join(self.folder, "errors"), 0o700)
        with socket.socket(socket.AF_UNIX) as listener:
            listener.bind(os.path.join(self.folder, "errors", "sock"))
            listener.listen()
            threading.Thread(target=answer, args=(listener,), daemon=True).start()
            for number in ERROR_NUMBERS:
                done = self.run("exec", "--data-dir", "errors", "DELETE FROM t")  # only a write can have an unknown outcome
                named = re.match(r"hiqlite: (HQL_\w+): ", done.stderr)
                if not named:  # SQLite's own errors have no name of ours
                    continue
                if named[1] == "HQL_INTERNAL" and number != ERROR_NUMBERS[0]:  # what an unknown number becomes
                    continue
                yield f"error {named[1]} number {number} sqlite {extended[str(number)]} exit {done.returncode}"

    def start_node(self):
        """With everything switched on that has fields or metrics of its own."""
        self.output("generate-config", "--nodes", "1", "--port", str(free_ports(1)), "--out", self.folder)
        server = Server(os.path.join(self.folder, "node1.toml"), os.path.join(self.folder, "data1"), 1)
        server.program = self.program
        later_release = "key backup_continuous" in set(self.keys())
        if later_release:
            with open(server.config, "a", encoding="utf-8") as config:
                config.write('\nbackup_continuous = true\nbackup_dir = "backups"\n')
        server.start(cwd=self.folder)
        server.run("status", "--wait", "healthy")
        server.execute("CREATE TABLE t(x)")
        if later_release:
            server.execute("SELECT hql_cache_put('c', 1, 1), hql_kv_put('k', 1)")
            wait_until(lambda: (backup := server.status()["backup"])["last"] and backup["log_lag_ms"] is not None, "the first backup")
        return server

    def metrics(self, address):
        page = page_of(address, "/metrics")
        for name, kind in re.findall(r"^# TYPE (\w+) (\w+)", page, re.M):
            yield f"metric {name} {kind}"
        for name, labels in re.findall(r"^(\w+)\{(.*)\} ", page, re.M):
            for label in re.findall(r'(\w+)="', labels):
                yield f"metric {name} label {label}"

    def routes(self, address, known):
        """Tries the `known` paths, those of the node's own description, and every text in the library that looks like a path."""
        paths = set(known) | set(re.findall(r"^  (/\S*):", page_of(address, "/openapi.yaml"), re.M)) | {"/"}
        with open(self.library + "-core.so", "rb") as library:
            texts = re.findall(rb"\0(/[a-z][a-z0-9/-]{0,40}[a-z0-9]|v\d[a-z-]*/[a-z]+)(?=\0)", library.read())
        paths |= {"/" + text.decode().lstrip("/") for text in texts} - {"/v3-protobuf"}  # its route only refuses
        paths |= {"/db/{name}/" + named[1] for path in paths if (named := re.fullmatch(r"/(?:db/|(?=v\d))([a-z][a-z0-9/-]*)", path))}
        for path in sorted(paths):
            target = re.sub(r"\{\w+\}", "hiqlite.db", path)
            for method in methods_of(address, target):
                if is_handled(address, method, target):
                    yield f"route {method} {path}"

    def facts(self, known):
        """`known`: facts of earlier builds. The paths of their routes are tried too."""
        found = {*self.commands(), *self.keys(), *self.errors(), *self.python(SQL_PROGRAM)}
        server = self.start_node()
        try:
            status = json.loads(server.run("status", "--json").stdout)
            status.get("warnings", []).clear()  # there is one only while the disk is slow
            found |= {f"status {path}" for path in paths_in(status)}
            if "command proxy" in found:  # the first release has no HTTP server
                found |= set(self.metrics(status["api_addr"]))
                found |= set(self.routes(status["api_addr"], [fact.split()[2] for fact in known if fact.startswith("route ")]))
            server.stop()
        finally:
            server.kill()
        return found


@contextlib.contextmanager
def ask(address, method, path):
    with contextlib.closing(http.client.HTTPConnection(address, timeout=PATIENCE)) as connection:
        connection.request(method, path)
        yield connection.getresponse()


def page_of(address, path):
    with ask(address, "GET", path) as answer:
        assert answer.status == 200, (path, answer.status)
        return answer.read().decode()


def methods_of(address, path):
    """No route takes PATCH, and the refusal lists what the path takes."""
    with ask(address, "PATCH", path) as answer:
        return [method for method in answer.getheader("Allow", "").split(", ") if method not in ("", "HEAD")]


def is_handled(address, method, path):
    """Below a prefix such as /db/, only the request shows it. A 404 with an error code comes from a handler. Other answers may be endless streams."""
    with ask(address, method, path) as answer:
        return answer.status != 404 or b"HQL_" in answer.read()
