#!/usr/bin/python3 -B
"""What `hiqlite run` costs: at a program's start, for each statement, and for an unmodified Django project beside plain SQLite and PostgreSQL.
Also how long --singleton takes to fail over.

Prints a Markdown table for each part, and its progress on standard error. The contenders take turns, and figures are medians. No delay is added
between the nodes. Plain SQLite is in WAL mode, and syncs each commit. PostgreSQL and Django are installed if they are missing.
"""
import argparse
import contextlib
import os
import random
import signal
import statistics
import subprocess
import sys
import time
from collections.abc import Callable, Iterable, Sequence
from pathlib import Path

import latency_django
from latency_django import sqlite_site
from latency_load import PYTHON, Client, Result
from latency_nodes import Nodes
from latency_ours import Ours
from latency_postgres import Postgres
from latency_rows import ROWS
from latency_table import OURS, errors, latencies, rate
from loopback import Failed, parser_with_build, run, run_main, scratch, start
from workload.plain import plain_file
from workload.schema import INSERT, READ

READ_ONE_ROW = "import sqlite3, sys; (n,) = sqlite3.connect(sys.argv[1]).execute('SELECT n FROM account WHERE id = 1').fetchone()"
# Not position-independent, so its table of routines is somewhere among 100 MB of constants, as in Bun.
LARGE_PROGRAM = r"""
#include <sqlite3.h>
__asm__(".section .rodata; .incbin \"ballast\"; .text");
int main(int count, char** words) {
  sqlite3* db;
  return sqlite3_open(words[1], &db) || sqlite3_exec(db, "SELECT n FROM account WHERE id = 1", 0, 0, 0) || sqlite3_close(db);
}
"""
CHILDREN = ["/bin/sh", "-c", "for n in $(seq 100); do /bin/true; done"]
LEVELS = ("local", "current", "linearizable")
STATEMENTS = {"point `SELECT`": READ, "`INSERT`": INSERT}
TURNS_PER_ROUND = 5  # of each statement: short turns spread the machine's noise over all contenders
VIEWS = {"reading": "/look", "writing": "/buy"}
DJANGO = ROWS["django"]


def parse_options() -> argparse.Namespace:
    parser = parser_with_build(__doc__)
    parser.add_argument("--parts", nargs="+", choices=PARTS, default=list(PARTS), help="default: all")
    parser.add_argument("--consistency", nargs="+", default=LEVELS, metavar="LEVEL", help=f"of the statements; default: {' '.join(LEVELS)}")
    parser.add_argument("--starts", type=int, default=100, help="of each program; default: 100")
    parser.add_argument("--rounds", type=int, default=3, help="default: 3")
    parser.add_argument("--seconds", type=int, default=2, help="of each Django measurement; a statement gets a quarter in each round; default: 2")
    parser.add_argument("--no-peers", action="store_true", help="leaves out PostgreSQL")
    options = parser.parse_args()
    if min(options.starts, options.rounds, options.seconds) < 1:
        parser.error("--starts, --rounds and --seconds must be at least 1")
    return options


def table(head: Sequence[str], lines: Iterable[Sequence[str]]) -> str:
    return "\n".join([f"| {' | '.join(head)} |", "|---" * len(head) + "|", *(f"| {' | '.join(line)} |" for line in lines), ""])


def elapsed_ms(words: Sequence[object]) -> float:
    begin = time.perf_counter()
    run(*words)
    return (time.perf_counter() - begin) * 1000


def build_large_program(folder: Path) -> Path:
    (folder / "ballast").write_bytes(os.urandom(100 << 20))
    (folder / "large.c").write_text(LARGE_PROGRAM)
    run("cc", "-s", "-no-pie", "large.c", "-l:libsqlite3.a", "-lm", "-o", "large", cwd=folder)
    return folder / "large"


def measure_starts(stack: contextlib.ExitStack, ours: Ours, options: argparse.Namespace) -> str:
    """From the start of a process to its end, so the launcher's exit counts too."""
    plain, large, lines = plain_file(ours.folder), build_large_program(ours.folder), []
    for place, nodes, node in places(ours):
        programs: dict[str, tuple[list[object], list[object]]] = {
            "`/bin/true`": (["/bin/true"], ["/bin/true"]),
            "Python reads one row": ([PYTHON, "-c", READ_ONE_ROW, plain], [PYTHON, "-c", READ_ONE_ROW, nodes.mapped_path(node)]),
            "a stripped program of 100 MB reads one row": ([large, plain], [large, nodes.mapped_path(node)]),
            "a shell starts 100 children without SQLite": ([*CHILDREN], [*CHILDREN]),
        }
        for title, (alone, launched) in programs.items():
            pairs = [(elapsed_ms(alone), elapsed_ms([*nodes.launcher(node), *launched])) for _ in range(options.starts)]
            before, after = (statistics.median(times) for times in zip(*pairs, strict=True))
            lines.append([f"{title}, {place}", f"{before:.1f}", f"{after:.1f}", f"{after - before:.1f}"])
    return table(["program", "alone (ms)", "`hiqlite run` (ms)", "added (ms)"], lines)


def places(ours: Ours) -> list[tuple[str, Nodes, int]]:
    return [("one node", ours.single, 1), ("follower of three nodes", ours.cluster, ours.cluster.leader() % 3 + 1)]


def measure_statements(stack: contextlib.ExitStack, ours: Ours, options: argparse.Namespace) -> str:
    path = plain_file(ours.folder)
    plain, pairs = Client(stack, path, file=path), {}
    for place, nodes, node in places(ours):
        file = nodes.file(node)
        for level in options.consistency:
            pairs[f"{place}, `{level}`"] = (
                Client(stack, f"file:hiqlite.db?vfs=hiqlite&consistency={level}", ours.extension, nodes.config(node), file=file),
                nodes.client(stack, node, "--consistency", level))
    clients, lines = [plain, *(client for pair in pairs.values() for client in pair)], []
    for title, statement in STATEMENTS.items():
        times_us: dict[Client, list[float]] = {client: [] for client in clients}
        for _ in range(options.rounds * TURNS_PER_ROUND):
            clients.reverse()  # neither of a pair is always the first
            for client in clients:
                times_us[client].append(client.call("median_us", statement, options.seconds / 4 / TURNS_PER_ROUND))
        for name, pair in pairs.items():
            alone, loaded, launched = (statistics.median(times_us[client]) for client in (plain, *pair))
            lines.append([f"{title}, {name}", f"{alone:,.1f}", f"{loaded:,.1f}", f"{launched:,.1f}", f"{launched / loaded:.2f}"])
    return table(["statement from Python", "plain SQLite (µs)", "loads the extension (µs)", "`hiqlite run` (µs)", "ratio of the last two"], lines)


def fail_over_ms(nodes: Nodes, lost: int) -> float:
    """The node falls silent and its launcher dies, as with their machine. The time ends when the next program has committed a row."""
    program = [PYTHON, "-c", "import sqlite3, sys; db = sqlite3.connect(sys.argv[1], isolation_level=None, timeout=60); "
               "db.execute('UPDATE account SET n = n + 1 WHERE id = 1'); print(flush=True); input()"]
    with contextlib.ExitStack() as stack:
        def launch(node: int) -> "subprocess.Popen[str]":
            return start(stack, *nodes.launcher(node, "--singleton", "job"), *program, nodes.mapped_path(node),
                         stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)

        holder = launch(lost)
        assert holder.stdout and holder.stdout.readline()
        standby = launch(lost % 3 + 1)
        time.sleep(1 + random.random())  # tidy: allow(sleep) the loss comes at any moment between two renewals
        nodes.servers[lost].send_signal(signal.SIGSTOP)
        stack.callback(nodes.servers[lost].send_signal, signal.SIGCONT)
        holder.kill()
        begin = time.perf_counter()
        assert standby.stdout and standby.stdout.readline()
        return (time.perf_counter() - begin) * 1000


def measure_singleton(stack: contextlib.ExitStack, ours: Ours, options: argparse.Namespace) -> str:
    nodes, lines = ours.cluster, []
    for title, step in ("a follower", 1), ("the leader", 0):
        times = []
        for number in range(1, options.rounds * 3 + 1):
            nodes.settle()
            times.append(fail_over_ms(nodes, (nodes.leader() + step - 1) % 3 + 1))
            print(f"  round {number}  {title:12}{times[-1]:7,.0f} ms", file=sys.stderr)
        lines.append([title, f"{statistics.median(times):,.0f}", f"{max(times):,.0f}"])
    return table(["the lost machine of `--singleton` is", "median (ms)", "worst (ms)"], lines)


def check_purchases(name: str, nodes: Nodes, results: Sequence[Result]) -> None:
    least, unknown = sum(each.commits for each in results), sum(each.unknown for each in results)
    counts = {nodes.count(node, each) for node in nodes.ids for each in DJANGO.counters}
    if len(counts) != 1 or not least <= min(counts) <= least + unknown:
        raise Failed(f"{name} acknowledged {least} purchases and left {unknown} unknown, but its tables have {counts} rows")


def measure_django(stack: contextlib.ExitStack, ours: Ours, options: argparse.Namespace) -> str:
    """Each system has three gunicorn servers with four workers and four clients each."""
    folder, replicated = ours.folder, {"`hiqlite run`, one node": ours.single, "`hiqlite run`, three nodes": ours.cluster}
    systems: dict[str, Callable[[str, int], Result]] = {
        "plain SQLite": latency_django.start_sites(stack, folder, DJANGO, [sqlite_site(plain_file(folder), DJANGO)] * 3)}
    for name, nodes in replicated.items():
        ids = [at % len(nodes.ids) + 1 for at in range(3)]
        systems[name] = latency_django.start_sites(stack, folder, DJANGO, [sqlite_site(nodes.mapped_path(node), DJANGO) for node in ids],
                                                   [nodes.launcher(node) for node in ids])
    if not options.no_peers:
        for name, servers in ("PostgreSQL, one server", 1), ("PostgreSQL, two quorum standbys", 3):
            postgres = Postgres(stack, folder.parent / f"postgres{servers}", 0, servers)
            systems[name] = latency_django.start_sites(stack, folder, DJANGO, [postgres.site(DJANGO)] * 3)
    results: dict[tuple[str, str], list[Result]] = {(name, view): [] for name in systems for view in VIEWS}
    for number in range(1, options.rounds + 1):
        for (name, view), rounds in results.items():
            rounds.append(systems[name](VIEWS[view], options.seconds))
            print(f"  round {number}  {name:32}{view} {rounds[-1].rate:7,.0f}/s", file=sys.stderr)
    for name, nodes in replicated.items():
        check_purchases(name, nodes, results[name, "writing"])
    head = [f"Django, {DJANGO.clients} workers", *(cell for view in VIEWS for cell in (f"{view} requests/s", "p50, p99 (ms)", "errors"))]
    lines = [[name, *(cell for view in VIEWS for cell in django_cells(results[name, view]))] for name in systems]
    failures = [f"\n- {name}, {view}: {count:,} times `{message}`"
                for (name, view), rounds in results.items() for message, count in errors(rounds).most_common()]
    return table(head, lines) + "".join(failures)


def django_cells(rounds: list[Result]) -> list[str]:
    return [f"{rate(rounds):,.0f}", latencies(rounds), f"{errors(rounds).total():,}"]


PARTS = {"start": measure_starts, "statement": measure_statements, "singleton": measure_singleton, "django": measure_django}


def main() -> None:
    """Each part has new nodes. After a failure its files stay."""
    options = parse_options()
    for part in options.parts:
        with scratch(f"run-{part}") as folder, contextlib.ExitStack() as stack:
            (folder / OURS).mkdir()
            print(PARTS[part](stack, Ours(stack, folder / OURS, 0, OURS, options.build, {}), options), flush=True)


if __name__ == "__main__":
    run_main(main)
