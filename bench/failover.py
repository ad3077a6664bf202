#!/usr/bin/python3 -B
"""For how long writes stall when one of three nodes fails. The nodes have default settings, and a delay between them.

Every node has a reader under `hiqlite run`, so each holds a read lease. One writer inserts row after row on a node that survives; the two
survivors take turns. The leader or a follower is then killed (SIGKILL), which closes its connections, or paused (SIGSTOP), which is what a lost
machine looks like. Its reader is killed with it, because a launcher would restart the node. In one row the paused follower writes too, so it has
the write lease or waits for it. In two rows the follower has just begun a transaction, so it is certain to hold that lease.

The figure is the longest time between two acknowledged writes, from the last one before the fault until writes have resumed for half a second.
So it includes the time of one write; the row without a fault shows how much that is. The node comes back before the next round.

Prints a Markdown table. Errors are those of the surviving writer and readers. The exit code is 1 if a node lacks an acknowledged row.
"""
import argparse
import collections
import contextlib
import dataclasses
import itertools
import random
import signal
import statistics
import sys
import time

from latency_nodes import Nodes, start_cluster
from latency_table import markdown, rounded
from loopback import Failed, parser_with_build, run_main, scratch, wait_until
from workload.schema import COUNT_T, INSERT, READ, UPDATE

READS_PER_S = 200  # on each node
WRITES_PER_S = 1e6  # as fast as one writer can
WARM_UP_S = 0.3  # up to twice as long, so that faults do not keep step with the nodes' timers
AFTER_S = 0.5


@dataclasses.dataclass(frozen=True)
class Fault:
    title: str
    of_leader: bool
    signal: signal.Signals | None
    writes: bool = False
    holds_lease: bool = False


FAULTS = {
    "leader_killed": Fault("leader killed", True, signal.SIGKILL),
    "leader_paused": Fault("leader silent", True, signal.SIGSTOP),
    "follower_killed": Fault("follower killed", False, signal.SIGKILL),
    "follower_paused": Fault("follower silent", False, signal.SIGSTOP),
    "writer_paused": Fault("writing follower silent", False, signal.SIGSTOP, writes=True),
    "holder_killed": Fault("lease holder killed", False, signal.SIGKILL, holds_lease=True),
    "holder_paused": Fault("lease holder silent", False, signal.SIGSTOP, holds_lease=True),
    "none": Fault("no fault", False, None),
}


@dataclasses.dataclass
class Stalls:
    times_ms: list[float] = dataclasses.field(default_factory=list)
    errors: collections.Counter[str] = dataclasses.field(default_factory=collections.Counter)
    writes: int = 0


def play_round(nodes: Nodes, fault: Fault, number: int, level: list[str], stalls: Stalls) -> None:
    leader = nodes.leader()
    victim = leader if fault.of_leader else leader % 3 + 1
    survivors = sorted(set(nodes.ids) - {victim}, key=lambda node: node != leader)
    server = nodes.servers[victim]
    with contextlib.ExitStack() as stack:
        readers = {node: nodes.client(stack, node, *level) for node in nodes.ids}
        writer = nodes.client(stack, survivors[number % 2], *level)
        stack.callback(server.send_signal, signal.SIGCONT)
        for node, reader in readers.items():
            reader.call("start", UPDATE if fault.writes and node == victim else READ, 1, READS_PER_S)
        began = writer.call("start", INSERT, 1, WRITES_PER_S)
        wait_until(lambda: writer.call("has_succeeded_since", began + WARM_UP_S), "the first writes")
        if nodes.leader() != leader:
            raise Failed("the leader changed without a fault")
        time.sleep(random.uniform(0, WARM_UP_S))  # tidy: allow(sleep) a random phase
        failed_at = time.monotonic()
        if fault.holds_lease:
            if not readers[victim].call("script", "BEGIN IMMEDIATE; UPDATE account SET n = n + 1 WHERE id = 1"):
                raise Failed(f"node {victim} did not get the write lease")
            server.send_signal(signal.SIGSTOP)  # or it would return the lease when its program is killed
        if fault.signal:
            readers.pop(victim).kill()
            server.send_signal(fault.signal)
        signalled_at = time.monotonic()
        wait_until(lambda: writer.call("has_succeeded_since", signalled_at), "writes to resume")
        resumed_at = time.monotonic()
        wait_until(lambda: writer.call("has_succeeded_since", resumed_at + AFTER_S), "writes to go on")
        moments, errors = writer.call("stop")
        stalls.times_ms.append(max(later - earlier for earlier, later in itertools.pairwise(moments) if later > failed_at) * 1000)
        stalls.writes += len(moments)
        stalls.errors.update(errors)
        for reader in readers.values():
            stalls.errors.update({f"a read: {message}": count for message, count in reader.call("stop")[1].items()})
    if fault.signal == signal.SIGKILL:
        server.wait()
        nodes.serve(victim)
    wait_until(lambda: len({nodes.status(node)["leader_id"] for node in nodes.ids}) == 1, "the nodes to agree on the leader")
    nodes.settle()


def measure(options: argparse.Namespace) -> dict[str, Stalls]:
    """Returns the stalls of each fault."""
    results = {name: Stalls() for name in options.faults}
    level = ["--consistency", options.consistency] if options.consistency else []
    with scratch("failover") as folder, contextlib.ExitStack() as stack:
        nodes = start_cluster(stack, folder / "cluster", options.build, options.rtt_ms / 2000, {})
        for number, (name, stalls) in itertools.product(range(options.rounds), results.items()):
            play_round(nodes, FAULTS[name], number, level, stalls)
            print(f"  round {number + 1}  {FAULTS[name].title:24}{stalls.times_ms[-1]:7,.0f} ms", file=sys.stderr)
        least, unknown = sum(each.writes for each in results.values()), sum(each.errors.total() for each in results.values())
        counts = {nodes.count(node, COUNT_T) for node in nodes.ids}
        if len(counts) != 1 or not least <= min(counts) <= least + unknown:
            raise Failed(f"{least} writes were acknowledged and up to {unknown} are unknown, but the nodes have {counts} rows")
    return results


def table(results: dict[str, Stalls], options: argparse.Namespace) -> str:
    head = [f"longest write stall in {options.rounds} rounds, round trip {options.rtt_ms:g} ms", "median (ms)", "worst (ms)", "errors"]
    rows = [[FAULTS[name].title, rounded(statistics.median(each.times_ms)), rounded(max(each.times_ms)), f"{each.errors.total():,}"]
            for name, each in results.items()]
    failures = [f"- {FAULTS[name].title}: {count:,} times `{message}`" for name, each in results.items() for message, count in each.errors.items()]
    return "\n".join([*markdown(head, rows), *(["Errors:", "", *failures, ""] if failures else [])])


def parse_options(words: list[str]) -> argparse.Namespace:
    parser = parser_with_build(__doc__)
    parser.add_argument("--faults", nargs="+", choices=FAULTS, default=list(FAULTS), metavar="FAULT", help=f"default: {' '.join(FAULTS)}")
    parser.add_argument("--rounds", type=int, default=20, help="of each fault; default: 20")
    parser.add_argument("--rtt-ms", type=float, default=2, metavar="MS", help="round trip between nodes; default: 2")
    parser.add_argument("--consistency", metavar="LEVEL", help="in place of the default of `hiqlite run`")
    options = parser.parse_args(words)
    if options.rounds < 1 or options.rtt_ms < 0:
        parser.error("--rounds must be at least 1, and --rtt-ms at least 0")
    return options


def main() -> None:
    options = parse_options(sys.argv[1:])
    print(table(measure(options), options))


if __name__ == "__main__":
    run_main(main)
