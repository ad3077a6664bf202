#!/usr/bin/python3 -B
"""What the mount of `hiqlite run` costs: the CPU time of PocketBase's requests and of single statements, and the memory of a large transaction.

Prints a Markdown table for each part. The contenders take turns, and figures are medians of the rounds. CPU time is that of the program and of its
hql-mount, on a follower of three nodes without a delay. PocketBase is built from its Go module if it is missing.
"""
import argparse
import contextlib
import ctypes
import dataclasses
import functools
import http.client
import json
import socket
import statistics
import sys
import time
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

sys.path += [str(Path(__file__).resolve().parents[2] / folder) for folder in ("bench", "tests/house")]
from go_programs import pocketbase
from latency_large import SCAN_TABLE
from latency_load import Client
from latency_nodes import Nodes, start_cluster
from loopback import HOST, PATIENCE_S, Failed, free_ports, parser_with_build, run, run_main, scratch, start_server, wait_until
from run import table
from workload.plain import execute, plain_file
from workload.schema import INSERT, READ

SUPERUSER = {"identity": "ada@example.com", "password": "a-password-for-the-benchmark"}
NOTE = {"text": "a value of about forty characters, as rows are"}
SCAN = "SELECT sum(k) FROM big WHERE ?1"
ROW_BYTES = 100_000


def parse_options() -> argparse.Namespace:
    parser = parser_with_build(__doc__)
    parser.add_argument("--parts", nargs="+", choices=PARTS, default=list(PARTS), help="default: all")
    parser.add_argument("--rounds", type=int, default=9, help="default: 9")
    parser.add_argument("--requests", type=int, default=300, help="of each kind in a round; default: 300")
    parser.add_argument("--mb", type=int, default=1000, help="the size of the large transaction; default: 1000")
    parser.add_argument("--nodes", type=int, choices=(1, 3), default=1, help="for the large transaction; default: 1")
    options = parser.parse_args()
    if min(options.rounds, options.requests, options.mb) < 1:
        parser.error("--rounds, --requests and --mb must be at least 1")
    return options


def descendants(pid: int) -> list[int]:
    children = [int(child) for listing in Path(f"/proc/{pid}/task").glob("*/children") for child in listing.read_text().split()]
    return [each for child in children for each in (child, *descendants(child))]


def process_named(name: str, launcher: int) -> int:
    for pid in descendants(launcher):
        if Path(f"/proc/{pid}/comm").read_text().strip() == name:
            return pid
    raise Failed(f"the launcher {launcher} runs no {name}")


def cpu_s(pid: int) -> float:
    """Of all threads, in user and kernel mode. /proc counts only ticks."""
    clock = ctypes.c_int()
    if ctypes.CDLL(None).clock_getcpuclockid(pid, ctypes.byref(clock)) != 0:
        raise Failed(f"the process {pid} has ended")
    return time.clock_gettime(clock.value)


@dataclasses.dataclass
class Contender:
    """Its figures are microseconds for each unit of work, one for each round."""

    pids: Sequence[int]
    work: Callable[[], object]
    cpu_us: list[float] = dataclasses.field(default_factory=list)
    elapsed_us: list[float] = dataclasses.field(default_factory=list)


def take_turns(contenders: Sequence[Contender], rounds: int, units: int) -> None:
    for contender in contenders:
        contender.work()  # fills the caches
    for number in range(rounds):
        for contender in contenders[::-1] if number % 2 else contenders:
            used, began = sum(map(cpu_s, contender.pids)), time.perf_counter()
            contender.work()
            contender.elapsed_us.append((time.perf_counter() - began) * 1e6 / units)
            contender.cpu_us.append((sum(map(cpu_s, contender.pids)) - used) * 1e6 / units)


def median_cell(values: Sequence[float]) -> str:
    middle = statistics.median(values)
    return f"{middle:,.0f}" if middle >= 100 else f"{middle:.1f}"


def ratio_cell(mounted: Contender, plain: Contender) -> str:
    return f"{statistics.median(ours / theirs for ours, theirs in zip(mounted.cpu_us, plain.cpu_us, strict=True)):.2f}"


class PocketBase:
    """A server with default settings and one client. `notes` has 200 records; new records go to `drafts`, so that reads stay the same."""

    def __init__(self, stack: contextlib.ExitStack, folder: Path, launcher: Sequence[object] = ()) -> None:
        (folder / "pb_data").mkdir(parents=True)
        words, (self.port,) = [*launcher, pocketbase(), "--dir", folder / "pb_data", "--automigrate=false", "--dev=false"], free_ports(1)
        run(*words, "superuser", "upsert", *SUPERUSER.values())
        server = start_server(stack, folder / "log", *words, "serve", "--http", f"{HOST}:{self.port}")
        wait_until(lambda: server.poll() is not None or self.listens(), "PocketBase to start")
        if server.poll() is not None:
            raise Failed(f"PocketBase did not start: {(folder / 'log').read_text()[-1000:]}")
        self.pids = [process_named(name, server.pid) for name in ("pocketbase", "hql-mount")] if launcher else [server.pid]
        self.connection = stack.enter_context(contextlib.closing(http.client.HTTPConnection(HOST, self.port, timeout=PATIENCE_S)))
        self.token = self.ask("/api/collections/_superusers/auth-with-password", SUPERUSER)["token"]
        for name in ("notes", "drafts"):
            rules = dict.fromkeys(("listRule", "viewRule", "createRule"), "")
            self.ask("/api/collections", {"name": name, "fields": [{"name": "text", "type": "text"}], **rules}, self.token)
        for number in range(200):
            self.ask("/api/collections/notes/records", {"id": f"{number:015}", **NOTE})

    def listens(self) -> bool:
        with socket.socket() as probe:
            return probe.connect_ex((HOST, self.port)) == 0

    def ask(self, path: str, body: object = None, token: str = "") -> Any:
        self.connection.request("POST" if body else "GET", path, json.dumps(body).encode() if body else None,
                                {"Content-Type": "application/json", "Authorization": token})
        answer = self.connection.getresponse()
        text = answer.read()
        if answer.status != 200:
            raise Failed(f"PocketBase answered {path} with {answer.status}: {text!r}")
        return json.loads(text)

    def ask_often(self, count: int, path: str, body: object, user: str) -> None:
        for _ in range(count):
            self.ask(path, body, self.token if user else "")


def measure_pocketbase(stack: contextlib.ExitStack, folder: Path, options: argparse.Namespace) -> str:
    nodes = start_cluster(stack, folder / "nodes", options.build, 0, {})
    launcher = [options.build / "bin/hiqlite", "run", "-c", nodes.config(nodes.leader() % 3 + 1), "--mount",
                "--db", folder / "mounted/pb_data/data.db", "--"]
    servers, lines = (PocketBase(stack, folder / "plain"), PocketBase(stack, folder / "mounted", launcher)), []
    record = f"/api/collections/notes/records/{7:015}"
    for title, *request in (("view a record", record, None, ""), ("view a record, logged in", record, None, "superuser"),
                            ("list 30 of 200 records", "/api/collections/notes/records", None, ""),
                            ("create a record", "/api/collections/drafts/records", NOTE, "")):
        plain, mounted = (Contender(server.pids, functools.partial(server.ask_often, options.requests, *request)) for server in servers)
        take_turns((plain, mounted), options.rounds, options.requests)
        lines.append([title, median_cell(plain.cpu_us), median_cell(mounted.cpu_us), ratio_cell(mounted, plain),
                      median_cell(plain.elapsed_us), median_cell(mounted.elapsed_us)])
    return table(["request to PocketBase", "CPU, plain (µs)", "CPU, mount (µs)", "ratio", "elapsed, plain (µs)", "elapsed, mount (µs)"], lines)


def mounted_client(stack: contextlib.ExitStack, nodes: Nodes, node: int) -> tuple[Client, int]:
    """The Python program, and the process id of its hql-mount."""
    client = Client(stack, nodes.mapped_path(node), before=nodes.launcher(node, "--mount"))
    return client, process_named("hql-mount", client.process.pid)


def set_journal_mode(client: Client, mode: str) -> None:
    if (found := client.call("pragma", f"journal_mode = {mode}")) != mode:
        raise Failed(f"{client.process.args!r} has the journal mode {found} instead of {mode}")


def measure_statements(stack: contextlib.ExitStack, folder: Path, options: argparse.Namespace) -> str:
    nodes, path = start_cluster(stack, folder / "nodes", options.build, 0, {}), plain_file(folder)
    node, plain = nodes.leader() % 3 + 1, Client(stack, path, file=path)
    pages_before = plain.call("pragma", "page_count")
    execute(path, *SCAN_TABLE)
    pages = plain.call("pragma", "page_count") - pages_before
    preloaded, (mounted, mount) = nodes.client(stack, node), mounted_client(stack, nodes, node)
    if not preloaded.call("script", ";".join(SCAN_TABLE)):
        raise Failed("the database was locked, so the table of the scan is missing")
    set_journal_mode(plain, "wal")
    many, lines = 10 * options.requests, []
    for title, method, statement, count, units in (
            ("cached read", "run_often", READ, many, many),
            ("scan, for each page", "run_often", SCAN, 1, pages),
            ("commit of one row", "run_often", INSERT, options.requests, options.requests),
            ("open, read, close", "open_often", READ, options.requests, options.requests)):
        contenders = [Contender([client.pid, *more], functools.partial(client.call, method, statement, count))
                      for client, more in ((plain, []), (preloaded, []), (mounted, [mount]))]
        take_turns(contenders, options.rounds, units)
        lines.append([title, *(median_cell(each.cpu_us) for each in contenders), ratio_cell(contenders[2], contenders[0]),
                      *(median_cell(each.elapsed_us) for each in contenders)])
    return table(["statement from Python", "CPU, plain (µs)", "preloaded", "mount", "mount to plain", "elapsed, plain (µs)", "preloaded", "mount"],
                 lines)


def peak_mib(pid: int) -> float:
    return next(int(line.split()[1]) for line in Path(f"/proc/{pid}/status").read_text().splitlines() if line.startswith("VmHWM")) / 1024


def measure_memory(stack: contextlib.ExitStack, folder: Path, options: argparse.Namespace) -> str:
    nodes = (start_cluster(stack, folder / "nodes", options.build, 0, {}) if options.nodes == 3 else
             Nodes(stack, folder / "nodes", options.build, [{"listen_addr_api": "none"}]))
    node, rows = nodes.leader(), options.mb * 1_000_000 // ROW_BYTES
    nodes.ask(node, "exec", "CREATE TABLE big(id INTEGER PRIMARY KEY, version INTEGER, v BLOB)")
    insert = (f"WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s WHERE i < {rows}) "
              f"INSERT INTO big SELECT i, ?1, randomblob({ROW_BYTES}) FROM s")
    client, mount = mounted_client(stack, nodes, node)
    for server in nodes.servers.values():
        Path(f"/proc/{server.pid}/clear_refs").write_text("5")  # resets the peak
    _, began, ended = client.call("execute", insert, 0)
    if (found := {nodes.count(each, "SELECT count(*) FROM big") for each in nodes.ids}) != {rows}:
        raise Failed(f"the nodes have {found} new rows instead of {rows}")
    peaks = (peak_mib(mount), peak_mib(client.pid), max(peak_mib(server.pid) for server in nodes.servers.values()))
    lines = [["`INSERT`", *(f"{peak:,.0f}" for peak in peaks), f"{ended - began:.1f}"]]
    return table([f"transaction of {options.mb:,} MB", "`hql-mount` (MiB)", "program (MiB)", "node (MiB)", "seconds"], lines)


PARTS = {"pocketbase": measure_pocketbase, "statement": measure_statements, "memory": measure_memory}


def main() -> None:
    """Each part has new nodes. After a failure its files stay."""
    options = parse_options()
    for part in options.parts:
        with scratch(f"mount-{part}") as folder, contextlib.ExitStack() as stack:
            print(PARTS[part](stack, folder, options), flush=True)


if __name__ == "__main__":
    run_main(main)
