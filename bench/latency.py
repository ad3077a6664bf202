#!/usr/bin/python3 -B
"""Commits per second of three nodes with a delay between them, beside PostgreSQL with two synchronous quorum standbys behind the same relay.

Prints Markdown tables for each round trip, and its progress on standard error. The systems take turns in each round. After each row, every node
must have the changes of each acknowledged commit; else the exit code is 1. PostgreSQL and Django are installed if they are missing.
"""
import argparse
import contextlib
import dataclasses
import json
import shutil
import sys
from pathlib import Path

from latency_load import Measure, Result, System
from latency_ours import Ours
from latency_peers import Hiqlite, Rqlite
from latency_postgres import Postgres
from latency_rows import ON_REQUEST, ROWS, Row
from latency_table import OURS, PREVIOUS, Line, errors, latencies, table
from loopback import Failed, build_folder, parser_with_build, run_main, scratch
from workload.plain import Plain

ALL_ROWS = ROWS | ON_REQUEST


@dataclasses.dataclass
class Contender:
    system: System
    mode: str
    measure: Measure
    rounds: list[Result] = dataclasses.field(default_factory=list)


def executable(text: str) -> Path:
    if not (found := shutil.which(text)):
        raise argparse.ArgumentTypeError(f"{text} is no program")
    return Path(found).absolute()


def parse_options(words: list[str]) -> argparse.Namespace:
    rows = "".join(f"\n  {name:24}{row.title}{' (only when named)' if name in ON_REQUEST else ''}" for name, row in ALL_ROWS.items())
    parser = parser_with_build(__doc__, "rows:" + rows)
    parser.add_argument("--rtt-ms", nargs="+", type=float, default=[0, 0.4, 2], metavar="MS", help="round trips between nodes; default: 0 0.4 2")
    parser.add_argument("--rows", nargs="+", choices=ALL_ROWS, default=list(ROWS), metavar="ROW")
    parser.add_argument("--rounds", type=int, default=3, help="default: 3")
    parser.add_argument("--seconds", type=int, default=2, help="of each measurement; default: 2")
    parser.add_argument("--pipeline", choices=("safe", "full", "off"), help="sets this key on the nodes; no row then has a mode of its own")
    parser.add_argument("--previous", type=build_folder, metavar="BUILD", help="adds another build, which --pipeline does not change")
    parser.add_argument("--no-peers", action="store_true", help="leaves out PostgreSQL")
    parser.add_argument("--rqlite", type=executable, metavar="RQLITED", help="adds rqlite")
    parser.add_argument("--hiqlite", type=executable, metavar="PROGRAM", help="adds the Rust crate; latency_peers.py describes the program")
    parser.add_argument("--json", type=Path, metavar="FILE", help="writes the result of every round")
    options = parser.parse_args(words)
    if min(options.rounds, options.seconds) < 1 or min(options.rtt_ms) < 0:
        parser.error("--rounds and --seconds must be at least 1, and --rtt-ms at least 0")
    if options.no_peers and (options.rqlite or options.hiqlite):
        parser.error("--no-peers excludes --rqlite and --hiqlite")
    return options


def start_systems(stack: contextlib.ExitStack, folder: Path, rtt_ms: float, rows: list[Row], options: argparse.Namespace) -> list[System]:
    delay_s = rtt_ms / 2000
    systems: list[System] = [Ours(stack, folder / OURS, delay_s, OURS, options.build, {"pipeline": options.pipeline} if options.pipeline else {})]
    if not options.no_peers and any(row.postgres for row in rows):
        systems.append(Postgres(stack, folder / "postgres", delay_s))
    if options.previous:
        systems.append(Ours(stack, folder / PREVIOUS, delay_s, PREVIOUS, options.previous, {}))
    if any(map(Plain.serves, rows)):
        systems.append(Plain(folder))
    if options.rqlite and any(map(Rqlite.serves, rows)):
        systems.append(Rqlite(stack, folder / "rqlite", delay_s, options.rqlite))
    if options.hiqlite and any(map(Hiqlite.serves, rows)):
        systems.append(Hiqlite(stack, folder / "hiqlite", delay_s, options.hiqlite))
    return systems


def check_counts(system: System, row: Row, before: list[int], results: list[Result]) -> None:
    writes = max(row.writes, 1) if isinstance(system, Postgres) else row.writes  # PostgreSQL inserts where we put into a cache
    parts = [(each, writes) for each in results] + [(each.beside, row.beside.writes) for each in results if each.beside and row.beside]
    least, unknown = sum(each.commits * count for each, count in parts), sum(each.unknown * count for each, count in parts)
    added = [now - then for now, then in zip(system.counts(row), before, strict=True)]
    if len(set(added)) != 1 or not least <= added[0] <= least + unknown:
        raise Failed(f"{row.title}: {system.name} acknowledged {least} writes and left {unknown} unknown, but its nodes have stored {added}")


def measure_row(systems: list[System], name: str, row: Row, options: argparse.Namespace) -> list[Line]:
    modes = ("",) if options.pipeline else row.modes
    with contextlib.ExitStack() as stack:
        contenders = [Contender(system, mode, measure) for system in systems for mode in (modes if isinstance(system, Ours) else ("",))
                      if (measure := system.prepare(stack, row, mode))]
        before = {system: system.counts(row) for system in {each.system for each in contenders}}
        for number in range(1, options.rounds + 1):
            for each in contenders:
                result = each.measure(options.seconds)
                each.rounds.append(result)
                print(f"  {name:15} round {number}  {each.system.name + ' ' + each.mode:15} {result.rate:9,.0f}/s  "
                      f"p50, p99: {latencies([result])} ms  {errors([result]).total()} errors", file=sys.stderr)
        for system, counts in before.items():
            check_counts(system, row, counts, [result for each in contenders if each.system is system for result in each.rounds])
    return [Line(name, shown := mode or options.pipeline or "", row.title + (f", `pipeline={shown}`" if shown else ""), row.figure,
                 {each.system.name: each.rounds for each in contenders if each.mode == mode or not isinstance(each.system, Ours)}, row.baseline)
            for mode in modes]


def measure_delay(rtt_ms: float, rows: dict[str, Row], options: argparse.Namespace) -> list[Line]:
    with scratch(f"latency-{rtt_ms:g}ms") as folder, contextlib.ExitStack() as stack:
        systems = start_systems(stack, folder, rtt_ms, list(rows.values()), options)
        return [line for name, row in rows.items() for line in measure_row(systems, name, row, options)]


def main() -> None:
    options, results = parse_options(sys.argv[1:]), []
    for rtt_ms in options.rtt_ms:
        lines = measure_delay(rtt_ms, {name: ALL_ROWS[name] for name in options.rows}, options)
        print(table(rtt_ms, lines), flush=True)
        results += [{"rtt_ms": rtt_ms, "seconds": options.seconds, **dataclasses.asdict(line)} for line in lines]
        if options.json:
            options.json.write_text(json.dumps(results, indent=1) + "\n")


if __name__ == "__main__":
    run_main(main)
