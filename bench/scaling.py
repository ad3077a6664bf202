#!/usr/bin/python3
"""Runs each main operation at its usual size and at ten times that, and prints the ratio of their CPU times. The limit is 13.

usage: HQL_BUILD=build/release bench/scaling.py [--scale F] [--rounds N] [--list] [OPERATION ...]
The exit code is 1 when an operation exceeds the limit. Each run has new processes. CPU time is that of the client, the nodes and the client's
commands, without preparing the data. Of several rounds the smallest counts.
--once SIZE OPERATION runs one size, for a profiler.

large_database, many_databases and waiting_writers each print a Markdown table, and their progress on standard error.
Their costs are for one MiB, database or call, so their limit is 1.3.
"""
import argparse
import contextlib
import http.client
import json
import resource
import shutil
import sqlite3
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from sizes.tables import TABLES, harness, meters, print_table

GOAL = 13
PATIENCE = 600
TABLE = "CREATE TABLE t(id INTEGER PRIMARY KEY, v)"
INSERT = "INSERT INTO t(v) VALUES (?)"
TEXT = "a value of about forty characters, as rows are"


class Run:
    """One operation at one size, on nodes of its own. This process is attached to the first node."""

    def __init__(self, nodes: int, settings: str) -> None:
        self.workspace = harness.Workspace("bench-scaling")
        self.cluster = harness.Cluster(self.workspace, nodes, f"{harness.STEADY}scrub_interval_ms = 0\n{settings}")
        self.server = self.cluster.servers[0]
        self.control = sqlite3.connect(":memory:", isolation_level=None)
        self.seconds = 0.0
        self.note = ""

    def start(self) -> None:
        self.cluster.start().wait_healthy()
        self.address: str = self.server.status()["api_addr"]
        self.control.enable_load_extension(True)
        self.control.load_extension(harness.EXTENSION)
        self.control.execute("SELECT hql_start(?)", (self.server.config,)).fetchall()
        self.db = sqlite3.connect("file:hiqlite.db?vfs=hiqlite", uri=True, isolation_level=None, timeout=PATIENCE)
        self.db.execute(TABLE)

    def detach(self) -> None:
        """Before a node is stopped: an attached process would start a replacement."""
        with contextlib.suppress(AttributeError, sqlite3.Error):
            self.db.close()
            self.control.execute("SELECT hql_stop()").fetchall()

    def close(self) -> None:
        self.detach()
        self.control.close()
        self.cluster.kill()
        self.workspace.clean(False)

    def cpu(self) -> float:
        """Of this process, of its children that have ended, and of the running nodes."""
        ended = resource.getrusage(resource.RUSAGE_CHILDREN)
        nodes: float = sum(meters.cpu_of(server.process.pid) for server in self.cluster.servers if server.alive())
        return time.process_time() + ended.ru_utime + ended.ru_stime + nodes

    @contextlib.contextmanager
    def measured(self) -> Iterator[None]:
        before = self.cpu()
        yield
        self.seconds = self.cpu() - before

    def ask(self, sql: str, *parameters: object) -> Any:
        return self.db.execute(sql, parameters).fetchall()[0][0]

    def post(self, path: str, body: object) -> None:
        with contextlib.closing(http.client.HTTPConnection(self.address, timeout=PATIENCE)) as client:
            client.request("POST", path, body if isinstance(body, str) else json.dumps(body))
            answer = client.getresponse()
            text = answer.read()
        assert answer.status == 200 and b'"error"' not in text, text[:300]

    def changes(self, position: object = "") -> http.client.HTTPResponse:
        client = http.client.HTTPConnection(self.address, timeout=PATIENCE)
        client.request("GET", f"/changes?from={position}")
        return client.getresponse()

    def fill(self, rows: int, value: str = f"'{TEXT}'") -> None:
        for first in range(0, rows, 10_000):
            self.db.execute(f"INSERT INTO t(v) SELECT {value} FROM ({numbers(first, min(10_000, rows - first))})")

    def fill_cache(self, entries: int) -> None:
        for first in range(0, entries, 1000):
            self.db.execute("BEGIN IMMEDIATE")
            self.ask(f"SELECT count(hql_cache_put('c', 'key ' || i, randomblob(100))) FROM ({numbers(first, min(1000, entries - first))})")
            self.db.execute("COMMIT")

    def create_tables(self, count: int) -> None:
        self.db.executescript("BEGIN;" + "".join(f"CREATE TABLE t{n}(id TEXT PRIMARY KEY, a, b TEXT, c REAL);" for n in range(count)) + "COMMIT")

    def expect_rows(self, count: int) -> None:
        assert self.ask("SELECT count(*) FROM t") == count

    def proc(self, file: str, field: str) -> int:
        return int(meters.proc_field(self.server.process.pid, file, field))


@dataclass
class Operation:
    work: Callable[[Run, int], None]
    size: int
    unit: str
    nodes: int
    settings: str


OPERATIONS: dict[str, Operation] = {}


def operation(size: int, unit: str, nodes: int = 1, settings: str = "") -> Callable[[Callable[[Run, int], None]], None]:
    def register(work: Callable[[Run, int], None]) -> None:
        OPERATIONS[work.__name__] = Operation(work, size, unit, nodes, settings)
    return register


def numbers(first: int, count: int) -> str:
    return f"WITH RECURSIVE n(i) AS (SELECT {first} UNION ALL SELECT i + 1 FROM n LIMIT {count}) SELECT i FROM n"


def script(statements: int) -> str:
    return "".join(f"INSERT INTO t(v) VALUES ('{n} {TEXT}');\n" for n in range(statements))


def read_until(stream: http.client.HTTPResponse, text: str) -> None:
    assert stream.status == 200, stream.read()
    while text.encode() not in (line := stream.readline()):
        assert line, "the stream has ended"


@operation(50_000, "rows")
def transaction(run: Run, size: int) -> None:
    with run.measured():
        run.db.execute("BEGIN")
        run.db.executemany(INSERT, [(TEXT,)] * size)
        run.db.execute("COMMIT")
    run.expect_rows(size)


@operation(300, "calls")
def execute(run: Run, size: int) -> None:
    with run.measured():
        for _ in range(size):
            run.ask("SELECT hql_execute(?, ?)", INSERT, TEXT)
    run.expect_rows(size)


@operation(10_000, "statements")
def batch(run: Run, size: int) -> None:
    text = script(size)
    with run.measured():
        run.ask("SELECT hql_batch(?)", text)
    run.expect_rows(size)


@operation(5000, "statements")
def migration(run: Run, size: int) -> None:
    folder = Path(run.workspace.path, "migrations")
    folder.mkdir()
    (folder / "1_rows.sql").write_text(script(size))
    with run.measured():
        run.server.run("migrate", str(folder))
    run.expect_rows(size)


@operation(50_000, "rows")
def query_rows(run: Run, size: int) -> None:
    run.fill(size)
    with run.measured():
        assert run.ask("SELECT count(row) FROM hql_query('SELECT * FROM t')") == size


@operation(200, "tables, each read once")
def query_tables(run: Run, size: int) -> None:
    run.create_tables(size)
    with run.measured():
        for n in range(size):
            assert run.ask("SELECT count(*) FROM hql_query(?)", f"SELECT * FROM t{n}") == 0


@operation(5000, "statements")
def libsql_script(run: Run, size: int) -> None:
    body = json.dumps({"requests": [{"type": "sequence", "sql": f"BEGIN;{script(size)}COMMIT;"}, {"type": "close"}]})
    with run.measured():
        run.post("/v3/pipeline", body)
    run.expect_rows(size)


@operation(5000, "statements")
def rqlite_bulk(run: Run, size: int) -> None:
    body = json.dumps([[INSERT, TEXT]] * size)
    with run.measured():
        run.post("/db/execute?transaction", body)
    run.expect_rows(size)


@operation(10_000, "statements")
def dump_load(run: Run, size: int) -> None:
    text = f"PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\n{script(size)}COMMIT;\n"
    with run.measured():
        run.post("/db/load", text)
    run.expect_rows(size)


@operation(200, "tables, and 20 more")
def ddl_beside_changes(run: Run, size: int) -> None:
    run.create_tables(size)
    with run.changes() as stream:
        read_until(stream, "id:")
        with run.measured():
            for n in range(20):
                run.post("/db/execute", [f"CREATE TABLE more{n}(a)"])
                read_until(stream, f"more{n}(a)")


@operation(500, "fenced commits", settings='log_sync = "interval_100"\n')
def changes_resume(run: Run, size: int) -> None:
    with run.changes(1) as refused:  # the node has a standby now, and no feed
        position = json.load(refused)["from"]
    options = json.dumps({"fence": ["lock", run.ask("SELECT hql_lock('lock')")]})
    for n in range(size):
        run.ask("SELECT hql_execute_opts(?, ?, ?)", options, INSERT, f"row {n}.")
    with run.measured(), run.changes(position) as stream:
        read_until(stream, f"row {size - 1}.")


@operation(20_000, "entries")
def cache_fill(run: Run, size: int) -> None:
    with run.measured():
        run.fill_cache(size)


@operation(20_000, "entries, 20 calls")
def cache_keys(run: Run, size: int) -> None:
    run.fill_cache(size)
    with run.measured():
        for _ in range(20):
            assert run.ask("SELECT count(*) FROM hql_cache_keys('c', '*y 7')") == 1


@operation(100_000, "entries", settings='wal_size = "1MiB"\n')  # a short log, so that the restart reads little else
def cache_restart(run: Run, size: int) -> None:
    run.fill_cache(size)
    filling = run.proc("status", "VmHWM")
    run.detach()
    run.server.stop()
    stored = sum(file.stat().st_size for file in Path(run.server.data_dir, "shared").iterdir())
    with run.measured():
        run.server.start().run("status", "--wait", "healthy")
    peak, read = run.proc("status", "VmHWM"), run.proc("io", "rchar")
    run.note = (f"peak {peak >> 10} MiB, {peak / filling:.2f} of that while filling; "
                f"read {read >> 20} MiB with the log, {read / stored:.2f} times the cache's file")


@operation(8000, "rows of 1 KB")
def backup(run: Run, size: int) -> None:
    run.fill(size, "hex(randomblob(500))")
    with run.measured():
        run.ask("SELECT hql_backup()")


@operation(8000, "rows of 1 KB")
def restore(run: Run, size: int) -> None:
    run.fill(size, "hex(randomblob(500))")
    name = run.ask("SELECT hql_backup()")
    with run.measured():
        run.ask("SELECT hql_restore(?, ?)", name, '{"as": "restored.db"}')


@operation(8000, "rows of 1 KB", nodes=3, settings='log_keep = "1MiB"\nwal_size = "1MiB"\n')
def snapshot_transfer(run: Run, size: int) -> None:
    wiped = next(server for server in run.cluster.followers() if server is not run.server)
    wiped.kill()
    shutil.rmtree(wiped.data_dir)
    run.fill(size, "hex(randomblob(500))")

    def compacted() -> bool:
        run.db.execute("REPLACE INTO t VALUES (0, randomblob(300000))")
        return all(int(server.execute("SELECT hql_compact()").stdout) > 0 for server in run.cluster.servers if server.alive())
    harness.wait_until(compacted, "logs without their beginning", PATIENCE)
    with run.measured():
        wiped.start()
        run.cluster.leader().run("status", "--wait", "redundant", "--timeout", str(PATIENCE * 1000), timeout=PATIENCE)
    events = harness.sqlite_shell(f".load {harness.EXTENSION}\nSELECT hql_remote('unix:{wiped.data_dir}');\nSELECT kind FROM hql_events;\n")
    assert "copy" in events.stdout.split(), "the node has replayed the log instead"


def run_once(name: str, size: int) -> None:
    chosen = OPERATIONS[name]
    with contextlib.closing(Run(chosen.nodes, chosen.settings)) as run:
        run.start()
        chosen.work(run, size)
        print(json.dumps([run.seconds, run.note]))


def least_of(name: str, size: int, rounds: int) -> tuple[float, str]:
    """Each run has a process of its own, so that none finds the memory or the connections of another."""
    words = [sys.executable, __file__, "--once", str(size), name]
    environment = harness.host_environment(HQL_BUILD=harness.BUILD)
    runs = [json.loads(subprocess.run(words, stdout=subprocess.PIPE, env=environment, check=True).stdout) for _ in range(rounds)]
    return min((float(seconds), str(note)) for seconds, note in runs)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("operations", nargs="*", metavar="OPERATION", help="default: all")
    parser.add_argument("--scale", type=float, default=1, help="multiplies every size")
    parser.add_argument("--rounds", type=int, help="runs of each size; the least CPU time counts; default: 2, and 1 for a table")
    parser.add_argument("--list", action="store_true", help="prints the operations and their usual sizes")
    parser.add_argument("--once", type=int, metavar="SIZE", help="runs one operation once at this size, for a profiler")
    options = parser.parse_args()
    known = OPERATIONS | TABLES
    if unknown := set(options.operations) - set(known):
        parser.error(f"no operation {', '.join(sorted(unknown))}; there are {', '.join(known)}")
    if options.once:
        if len(options.operations) != 1 or options.operations[0] in TABLES:
            parser.error("--once needs one operation, and no table")
        run_once(options.operations[0], options.once)
        return 0
    missed = 0
    for name in options.operations or known:
        size = max(10, round(known[name].size * options.scale))
        if name in TABLES and not options.list:
            missed += print_table(TABLES[name], size, options.rounds or 1, GOAL / 10)
            continue
        print(f"{name:20}{size:>8,} {known[name].unit:24}", end="\n" if options.list else "", flush=True)
        if options.list:
            continue
        (usual, _), (large, note) = least_of(name, size, options.rounds or 2), least_of(name, 10 * size, options.rounds or 2)
        missed += large > GOAL * usual
        print(f"{usual:7.3f} s  x10: {large:7.3f} s  ratio {large / usual:5.1f}  {'MISSED' if large > GOAL * usual else 'ok'}  {note}", flush=True)
    return 1 if missed else 0


if __name__ == "__main__":
    sys.exit(main())
