"""A cluster with every entry point on its last node, and the cells of the table that run on it.

Node 1 leads. Node 2 never fails: a process attached to it, the witness, runs the setups and counts the effects.
"""
import collections
import concurrent.futures
import contextlib
import dataclasses
import itertools
import json
import os
import re
import socket
import sqlite3
import string
import subprocess
import threading
from pathlib import Path

from harness import BUILD, PATIENCE, PATIENCE_MS, STEADY, Cluster, host_environment, wait_until
from harness.entry_points import execute, stream_body
from harness.http_client import SECRET, ask
from harness.links import Links
from harness.previous_release import is_release_0_4
from harness.users import basic, write_users
from operation_table import CHANGES, HTTP, LOCAL, NODE, OPERATIONS, WITH_FILES

PREFIX = "app--"  # the launcher maps app/x.db to the database app--x.db
SECOND = PREFIX + "second.db"
HOST = ["/usr/bin/python3", "-S", str(Path(__file__).with_name("sql_host.py"))]
OVER_HTTP = (*HTTP, "route")
CLI = ("exec", "shell", "command")
# Cells that release 0.4 gets wrong by itself: as the client, or as a node that lags.
WRONG_IN_OLD_CLIENT = {("exec", "migrate")}
WRONG_IN_OLD_LAGGING_NODE = {"drop_database"}


@dataclasses.dataclass
class Answer:
    value: str = ""
    error: str = ""
    code: int = 0  # SQLite's primary code, the exit code, or the HTTP status
    warned: bool = False  # that the value may be stale

    def __post_init__(self):
        self.value = "" if self.value is None else str(self.value).strip()

    def __str__(self):
        return f"error {self.code} {self.error.strip()[:240]!r}" if self.error else repr(self.value[:100]) + " with a warning" * self.warned


class Connection:
    """A SQLite connection in a process of sql_host.py."""

    def __init__(self, host, uri=":memory:"):
        self.socket = socket.socket(socket.AF_UNIX)
        self.socket.connect(host)
        self.socket.settimeout(4 * PATIENCE)
        self.socket.sendall(json.dumps(uri).encode() + b"\n")
        self.lines = self.socket.makefile()

    def __call__(self, sql):
        self.socket.sendall(json.dumps(sql.split("; ")).encode() + b"\n")
        line = self.lines.readline()
        assert line, f"the program has ended in {sql}"
        return Answer(*json.loads(line))

    def value(self, sql):
        answer = self(sql)
        assert not answer.error, sql
        return answer.value


class Cell:
    """One operation through one entry point. A condition may change `db`, `timeout_ms` and `read_only` before Stage.connect()."""

    numbers = itertools.count()

    def __init__(self, entry, operation, folder):
        self.entry, self.operation, self.name, self.kind, self.folder = entry, operation, operation.name, operation.kind, folder
        self.key = f"k{next(self.numbers):05}"
        self.own_db = f"{PREFIX}{self.key}.db"
        self.db = self.own_db if operation.creates else SECOND
        self.timeout_ms, self.read_only, self.local = None, False, self.kind in (LOCAL, NODE)
        self.given = self.send = self.call = None

    def fill(self, text):
        return string.Template(text).safe_substitute(k=self.key, db=self.db, other=f"{self.key}.db", dir=self.folder, v=self.given)

    @property
    def answer(self):
        return self.call.result()

    def has_result(self):
        if self.answer.error:
            return False
        if self.entry in HTTP and self.kind in CHANGES:  # in a transaction the functions return NULL
            return True
        return bool(re.fullmatch(self.fill(self.operation.gives), self.answer.value, re.S))

    def failed_with(self, pattern):
        return bool(re.search(pattern, self.answer.error))


def start(cells):
    """Each call gets a thread."""
    def run(cell):
        try:
            cell.call.set_result(cell.send(cell.fill(cell.operation.request)))
        except Exception as error:
            cell.call.set_exception(error)

    for cell in cells:
        cell.call = concurrent.futures.Future()
        threading.Thread(target=run, args=(cell,), daemon=True).start()


def wait(cells, seconds=None):
    """Returns the cells whose calls still wait."""
    concurrent.futures.wait([cell.call for cell in cells], seconds)
    return [cell for cell in cells if not cell.call.done()]


def run_in_turn(cells):
    for cell in cells:
        start([cell])
        wait([cell])


class Stage:
    """`nodes` and `clients` are builds. With `owner`, a program owns the last node, unless the builds differ. Leaving it reports the wrong cells."""

    def __init__(self, workspace, nodes=BUILD, clients=BUILD, count=3, owner=True, settings=""):
        self.folder, self.clients, self.program = os.path.realpath(workspace.path), clients, f"{clients}/bin/hiqlite"
        self.processes, self.hosts, self.wrong, self.judged = [], {}, collections.defaultdict(list), 0
        owner = owner and nodes == clients
        self.entries = {"attached", "launcher", "remote", *CLI, *(OVER_HTTP if nodes == clients else ()), *(["owner"] if owner else ())}
        self.write_files()
        self.cluster = Cluster(workspace, count, f'{STEADY}{settings}secret_api = "{SECRET}"\napi_users_file = "{self.folder}/users.json"\n')
        self.links = Links(self.cluster) if count > 1 else None
        self.node = self.cluster.servers[-1]
        for server in self.cluster.servers:
            server.program = f"{nodes}/bin/hiqlite"
            if owner and server is self.node:
                self.hosts["owner"] = self.start_on(server, nodes)
            else:
                server.start()
        self.wait_complete()
        self.witness_host = self.start_on(self.cluster.servers[count // 2], nodes)
        self.witness, self.default = self.open(SECOND), self.open("hiqlite.db")
        self.lead_by_first_node()
        self.default.value("CREATE TABLE t(k)")
        self.witness.value("""SELECT hql_migrate('[{"id": 1, "name": "second", "sql": "CREATE TABLE t(k)"}]')""")
        self.hosts["attached"] = self.start_on(self.node, clients)
        attach = ["--attach"] if clients == BUILD else []
        self.hosts["launcher"] = self.start_host(launcher=[self.program, "run", "-c", self.node.config, "--db", "app", *attach, "--"])
        self.catch_up()

    def __enter__(self):
        return self

    def __exit__(self, failure, *_):
        for process in reversed(self.processes):
            process.kill()
            process.wait()
        self.cluster.kill()
        lines = [f"{len(cells)} x {expected}:\n  " + "\n  ".join(cells) for expected, cells in self.wrong.items()]
        report = "\n".join([f"{sum(map(len, self.wrong.values()))} of {self.judged} cells are wrong", *lines])
        if not failure and (self.wrong or not self.judged):
            raise AssertionError(report)
        print(report)

    def write_files(self):
        write_users(f"{self.folder}/users.json", [{"username": "reader", "password": "reads", "perms": ["all"], "read_only": True}])
        for name in ("app", "migrations"):
            os.mkdir(f"{self.folder}/{name}")
        Path(self.folder, "migrations", "1_made.sql").write_text("CREATE TABLE made(k);\n", encoding="utf-8")
        with contextlib.closing(sqlite3.connect(f"{self.folder}/made.db")) as db:
            db.execute("CREATE TABLE made(k)")

    def wait_complete(self):
        for server in self.cluster.servers:
            wait_until(lambda server=server: (status := server.status()) and status["complete"], "a complete cluster")

    def lead_by_first_node(self):
        if self.witness.value("SELECT hql_barrier(); SELECT hql_leader()") != "1":
            self.witness.value("SELECT hql_transfer_leader(1)")

    def catch_up(self):
        self.node.execute("SELECT hql_barrier()")

    def address(self, node_id):
        return f"127.0.0.1:{self.cluster.first_port + 99 + node_id}"

    def spawn(self, *words):
        """No process starts a replacement server: the scenes restart their nodes."""
        with open(f"{self.folder}/programs.log", "ab") as log:
            self.processes.append(subprocess.Popen(words, cwd=self.folder, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=log,
                                                   env=host_environment(HQL_BIN="")))
        return self.processes[-1]

    def start_host(self, build=None, launcher=()):
        """Returns the path of its socket."""
        path = f"{self.folder}/host{len(self.processes)}"
        assert self.spawn(*launcher, *HOST, path, *([f"{build}/lib/libhiqlite"] if build else [])).stdout.readline() == b"ready\n"
        return path

    def start_on(self, server, build):
        host = self.start_host(build)
        Connection(host).value(f"SELECT hql_start('{server.config}')")
        return host

    def start_remote(self, addresses, **options):
        """Returns the host, and the answer of hql_remote()."""
        host = self.start_host(self.clients)
        options = {"db": SECOND, "timeout_ms": PATIENCE_MS, **({} if "user" in options else {"secret": SECRET}), **options}
        return host, Connection(host)(f"SELECT hql_remote('http://{','.join(addresses)}', '{json.dumps(options)}')")

    def open(self, db):
        return Connection(self.witness_host, f"file:{db}?vfs=hiqlite&consistency=linearizable")

    def has_database(self, db):
        return self.witness.value(f"SELECT hql_barrier(); SELECT count(*) FROM hql_databases WHERE name = '{db}'") == "1"

    # The cells.

    def cells(self, wanted=lambda cell: True):
        offered = (Cell(entry, each, self.folder) for each in OPERATIONS for entry in each.via if entry in self.entries)
        left_out = WRONG_IN_OLD_CLIENT if is_release_0_4(self.clients) else ()
        return [cell for cell in offered if wanted(cell) and (cell.entry, cell.name) not in left_out]

    def set_up(self, cells):
        for cell in cells:
            if cell.operation.setup:
                cell.given = self.witness.value(cell.fill(cell.operation.setup))

    def connect(self, cells, remote_nodes=None):
        for cell in cells:
            if cell.entry in WITH_FILES:
                cell.send = self.connect_to_file(cell)
            elif cell.entry == "remote":
                cell.send = self.connect_remote(cell, remote_nodes or (self.node.node_id,))
            else:
                cell.send = lambda request, cell=cell: (self.run_command if cell.entry in CLI else self.send_http)(cell, request)

    def prepare(self, cells, remote_nodes=None):
        self.set_up(cells)
        for cell in cells:
            if cell.operation.creates:
                self.open(cell.db).value("PRAGMA user_version = 0")
        self.catch_up()
        self.connect(cells, remote_nodes)
        return cells

    def applied(self, cell):
        if cell.db != cell.own_db:
            return int(self.witness.value("SELECT hql_barrier(); " + cell.fill(cell.operation.applied)))
        return int(self.has_database(cell.db) and self.open(cell.db).value(cell.fill(cell.operation.applied)))

    def expect(self, cell, expected, holds, times=None):
        """Judges a cell. `times`: how often it may have taken effect."""
        self.judged += 1
        applied = self.applied(cell) if times and cell.operation.applied else None
        if not holds or applied not in (None, *(times or ())):
            effect = "" if applied is None else f", applied {applied} times"
            self.wrong[expected].append(f"{cell.entry}, {cell.name}: {cell.answer if cell.call.done() else 'no answer'}{effect}")

    # The entry points.

    def connect_to_file(self, cell):
        uri = f"file:app/{cell.db.removeprefix(PREFIX)}?" if cell.entry == "launcher" else f"file:{cell.db}?vfs=hiqlite&"
        level = "local" if cell.local else {"owner": "linearizable", "attached": "current", "launcher": None}[cell.entry]
        options = {"consistency": level, "timeout_ms": cell.timeout_ms, "mode": cell.read_only and "ro"}
        connection = Connection(self.hosts[cell.entry], uri + "&".join(f"{key}={value}" for key, value in options.items() if value))
        connection.value("SELECT count(*) FROM sqlite_master")  # later, the first read of the schema would hide a stale function
        if cell.timeout_ms:
            connection.value(f"PRAGMA busy_timeout = {cell.timeout_ms}")  # a longer one would extend the wait
        return connection

    def connect_remote(self, cell, nodes):
        key = (cell.db, cell.timeout_ms, nodes)
        if key not in self.hosts:
            self.hosts[key], answer = self.start_remote(map(self.address, nodes), db=cell.db, timeout_ms=cell.timeout_ms or PATIENCE_MS)
            assert not answer.error
        connection = Connection(self.hosts[key])
        connection.value(f"SELECT hql_consistency('{'local' if cell.local else 'linearizable'}')")
        return connection

    def run_command(self, cell, request):
        command, *words = request.split() if cell.entry == "command" else (cell.entry, "--db", cell.db, request)
        script = ""
        if command == "exec" and "; " in request:
            words[-1], script = "-", request
        timeout = ["--timeout", str(cell.timeout_ms)] if cell.timeout_ms else []
        done = subprocess.run([self.program, command, "-c", self.node.config, *timeout, *words], input=script, capture_output=True, text=True,
                              cwd=self.folder, env=host_environment(HQL_BIN=""), timeout=4 * PATIENCE, check=False)
        return Answer(done.stdout, (done.stderr or "no message") if done.returncode else "", done.returncode, "out of date" in done.stderr)

    def send_http(self, cell, request):
        statements, level = request.split("; "), "?level=none" if cell.local else ""
        if cell.entry == "rqlite":
            request = f"POST /db/{cell.db}/{'execute' if cell.kind in CHANGES else 'query'}{level} {json.dumps(statements)}"
        elif cell.entry == "hrana":
            body = stream_body(execute(request) if len(statements) == 1 else {"type": "sequence", "sql": request})
            request = f"POST /db/{cell.db}/v3/pipeline{level} {body}"
        method, path, body = [*request.split(" ", 2), None][:3]
        if cell.kind in CHANGES or cell.timeout_ms:
            path += f"{'&' if '?' in path else '?'}timeout={cell.timeout_ms or PATIENCE_MS}ms"
        login = basic("reader", "reads") if cell.read_only else {"Authorization": f"Bearer {SECRET}"}
        status, text = ask(self.address(self.node.node_id), path, method, body, login)
        if status != 200 or '"error":' in text:
            return Answer(error=text or "no message", code=status)
        if cell.entry == "route" or cell.kind in CHANGES:
            return Answer(text, code=status)
        result = json.loads(text)["results"][0]
        rows = result.get("values") if cell.entry == "rqlite" else [[row[0].get("value")] for row in result["response"]["result"]["rows"]]
        return Answer(rows[0][0] if rows else None, code=status)
