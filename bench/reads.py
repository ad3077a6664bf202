#!/usr/bin/python3 -B
"""What fresh reads cost: an unmodified Python program under `hiqlite run` on three nodes, beside a plain SQLite file and PostgreSQL.

Systems.  Each read level has a cluster of its own with default settings, because read leases concern every writer of a cluster. The plain file is
          in WAL mode. PostgreSQL has two quorum standbys (latency_postgres.py), and all its clients use the primary, with psycopg and prepared
          statements. Its "leader" is the primary's Unix socket; its "follower" is a client on another machine, behind the relay.
Pages.    A page is 50 point reads in autocommit mode. The systems take turns. The figure is the median of the rounds' mean page times; p99 is
          over all pages. "Beside writes", four threads on the third node update random rows of the table that is read.
Writes.   The nodes take turns to insert a row, right after a read on every node. An insert that is not timed comes first, and fetches the write
          lease. The figure is the median. To count its round trips apart from processor and disk time, new servers repeat the inserts with a
          round trip that is 4 ms longer. The count is the added time over those 4 ms.
Stale.    As soon as an insert has returned, another node looks for its row. "Visible after" comes from other inserts, on the leader: it is the
          median time from the return until both followers show the row. They poll, so it is never less than one read.
Locked.   The nodes take turns with a deferred transaction that reads and then writes. None overlaps another, so none should be locked.

Prints Markdown tables. The exit code is 1 if a statement fails. PostgreSQL and psycopg are installed if they are missing.
"""
import argparse
import collections
import contextlib
import dataclasses
import itertools
import statistics
import sys
import time
from collections.abc import Iterator

import latency_django
from latency_load import Client, percentile
from latency_nodes import start_cluster
from latency_postgres import PRIMARY, Postgres
from latency_table import OURS, markdown, rounded
from loopback import Failed, parser_with_build, run_main, scratch
from workload.plain import plain_file
from workload.schema import INSERT, KEYS, READ, UPDATE

PAGE_READS = 50
TURN_S = 0.5
ADDED_RTT_MS = 4
WRITERS = 4  # one writer cannot reach the rate: each write takes one or two round trips
DEFAULT, PLAIN = "default", "plain SQLite"
PLACES = LEADER, FOLLOWER = 0, 1  # in System.clients
NEW_KEYS = itertools.cycle(range(1, KEYS))  # each has a parent row; the inserts that are not timed use KEYS itself
FIND = "SELECT 1 FROM t WHERE id = (SELECT max(id) FROM t) AND k = ?1"
INCREMENT = "BEGIN; SELECT n FROM account WHERE id = 1; UPDATE account SET n = n + 1 WHERE id = 1; COMMIT"
ONLY_READ = "BEGIN; SELECT n FROM account WHERE id = 1; COMMIT;" * 10  # after these a node expects no write from the next transaction


@dataclasses.dataclass
class Pages:
    rounds_ms: list[list[float]] = dataclasses.field(default_factory=list)
    write_rates: list[float] = dataclasses.field(default_factory=list)

    def mean_ms(self) -> float:
        return statistics.median(map(statistics.mean, self.rounds_ms))

    def p99_ms(self) -> float:
        return percentile(collections.Counter(itertools.chain(*self.rounds_ms)), 0.99) or 0


@dataclasses.dataclass
class System:
    name: str
    clients: list[Client]  # on the leader, a follower and the third node
    pages: dict[tuple[int, float], Pages] = dataclasses.field(default_factory=lambda: collections.defaultdict(Pages))  # by place and write rate
    writes_ms: dict[int, list[float]] = dataclasses.field(default_factory=lambda: collections.defaultdict(list))  # by place
    round_trips: dict[int, float] = dataclasses.field(default_factory=dict)  # of a write, by place
    stale: int = 0
    visible_ms: list[float] = dataclasses.field(default_factory=list)
    locked: int = 0

    def write_ms(self, place: int) -> float:
        return statistics.median(self.writes_ms[place])

    def read_everywhere(self) -> None:
        """A node that reads holds a read lease, and writers wait for it."""
        for client in self.clients:
            client.call("execute", READ, 1)

    def time_pages(self, place: int, writes_per_s: float) -> None:
        pages, writer = self.pages[place, writes_per_s], self.clients[-1]
        self.read_everywhere()
        began = writer.call("start", UPDATE, WRITERS, writes_per_s) if writes_per_s else 0
        pages.rounds_ms.append(self.clients[place].call("times_ms", READ, PAGE_READS, TURN_S))
        if writes_per_s:
            ended = time.monotonic()
            moments, errors = writer.call("stop")
            if errors:
                raise Failed(f"{self.name}: writes failed: {errors}")
            pages.write_rates.append(sum(moment <= ended for moment in moments) / (ended - began))

    def probe(self, writer: int, reader: int, key: int) -> None:
        self.clients[writer].call("execute", INSERT, KEYS)
        self.read_everywhere()
        _, began, ended = self.clients[writer].call("execute", INSERT, key)
        self.stale += not self.clients[reader].call("execute", FIND, key)[0]
        self.writes_ms[writer].append((ended - began) * 1000)

    def time_visibility(self, key: int) -> None:
        leader, *followers = self.clients
        for follower in followers:
            follower.send("watch", FIND, key)
        ended = leader.call("execute", INSERT, key)[2]
        self.visible_ms.append(max(0, *(follower.answer() - ended for follower in followers)) * 1000)

    def increment(self, place: int) -> None:
        self.locked += not self.clients[place].call("script", INCREMENT)
        self.clients[place].call("script", ONLY_READ)


def name_of(level: str) -> str:
    return OURS if level == DEFAULT else f"{OURS}, `{level}`"


def measure_pages(systems: list[System], rounds: int, writes_per_s: float) -> None:
    for number in range(rounds + 1):
        print(f"  pages: {f'round {number}' if number else 'warming up'}", file=sys.stderr)
        for rate, place, system in itertools.product((0, writes_per_s), PLACES, systems):
            system.time_pages(place, rate)
            if number == 0:
                del system.pages[place, rate]


def measure_writes(systems: list[System], probes: int) -> None:
    print("  writes and stale reads", file=sys.stderr)
    for (writer, reader), system in itertools.product(itertools.islice(itertools.cycle(itertools.permutations(range(3), 2)), probes), systems):
        system.probe(writer, reader, next(NEW_KEYS))


def measure_visibility_and_locks(systems: list[System], probes: int) -> None:
    for system in systems:
        if system.name.startswith(OURS):
            for _ in range(probes):
                system.time_visibility(next(NEW_KEYS))
            for turn in range(probes):
                system.increment(turn % 3)


@contextlib.contextmanager
def running_systems(options: argparse.Namespace, rtt_ms: float) -> Iterator[list[System]]:
    with scratch("reads") as folder, contextlib.ExitStack() as stack:
        delay_s, plain = rtt_ms / 2000, plain_file(folder)
        systems, leaders = [System(PLAIN, [Client(stack, plain, file=plain) for _ in range(3)])], []
        for number, level in enumerate(dict.fromkeys(options.consistency)):
            nodes = start_cluster(stack, folder / f"cluster{number}", options.build, delay_s, {})
            leaders.append((nodes, leader := nodes.leader()))
            words = () if level == DEFAULT else ("--consistency", level)
            systems.append(System(name_of(level), [nodes.client(stack, node, *words) for node in sorted(nodes.ids, key=lambda n: n != leader)]))
        if not options.no_peers:
            postgres = Postgres(stack, folder / "postgres", delay_s)
            systems.append(System(postgres.name, [Client(stack, postgres.uri(PRIMARY + at), python=latency_django.python(),
                                                         PGPASSWORD=postgres.password) for at in range(3)]))
        yield systems
        if any(nodes.leader() != leader for nodes, leader in leaders):
            raise Failed("the leader changed during the run, so the figures would be those of other roles")


def measure(options: argparse.Namespace) -> dict[str, System]:
    """Returns the systems by name, with their figures. Their processes have ended."""
    with running_systems(options, options.rtt_ms) as systems:
        measure_pages(systems, options.rounds, options.writes_per_s)
        measure_writes(systems, options.probes)
        measure_visibility_and_locks(systems, options.probes)
    with running_systems(options, options.rtt_ms + ADDED_RTT_MS) as distant:
        measure_writes(distant, options.probes)
    for near, far in zip(systems, distant, strict=True):
        near.round_trips = {place: (far.write_ms(place) - near.write_ms(place)) / ADDED_RTT_MS for place in PLACES}
    return {system.name: system for system in systems}


def page_table(systems: dict[str, System], rtt_ms: float, writes_per_s: float) -> list[str]:
    def cells(system: System, place: int) -> list[str]:
        pages = system.pages[place, writes_per_s]
        speed = systems[PLAIN].pages[place, writes_per_s].mean_ms() / pages.mean_ms()
        return [f"{rounded(pages.mean_ms())}, {rounded(pages.p99_ms())}", f"{speed:.2f}" if speed >= 0.1 else f"{speed:.2g}"]

    def reached(system: System) -> list[str]:
        return [f"{min(statistics.median(system.pages[place, writes_per_s].write_rates) for place in PLACES):.0f}"] if writes_per_s else []

    title = f"{PAGE_READS} reads{f' beside {writes_per_s:g} writes/s' if writes_per_s else ''}, round trip {rtt_ms:g} ms"
    head = [title, "leader: mean, p99 (ms)", "speed of plain", "follower: mean, p99 (ms)", "speed of plain"]
    return markdown([*head, "writes/s reached"] if writes_per_s else head,
                    [[name, *cells(system, LEADER), *cells(system, FOLLOWER), *reached(system)] for name, system in systems.items()])


def write_table(systems: dict[str, System], rtt_ms: float, probes: int) -> list[str]:
    def cells(system: System, place: int) -> list[str]:
        return [rounded(system.write_ms(place)), "" if system.name == PLAIN else f"{system.round_trips[place]:.1f}"]

    head = [f"one `INSERT`, round trip {rtt_ms:g} ms", "leader (ms)", "round trips", "follower (ms)", "round trips", f"stale reads of {probes}",
            "visible after (ms)", f"locked of {probes}"]
    return markdown(head, [[name, *cells(system, LEADER), *cells(system, FOLLOWER), str(system.stale),
                            *((f"{statistics.median(system.visible_ms):.2f}", str(system.locked)) if system.visible_ms else ("", ""))]
                           for name, system in systems.items()])


def tables(systems: dict[str, System], options: argparse.Namespace) -> str:
    return "\n".join([*page_table(systems, options.rtt_ms, 0), *page_table(systems, options.rtt_ms, options.writes_per_s),
                      *write_table(systems, options.rtt_ms, options.probes)])


def parse_options(words: list[str]) -> argparse.Namespace:
    parser = parser_with_build(__doc__)
    parser.add_argument("--consistency", nargs="+", default=[DEFAULT], metavar="LEVEL",
                        help=f"read levels of `hiqlite run`, such as: local current linearizable; `{DEFAULT}` passes none, and is the default")
    parser.add_argument("--rtt-ms", type=float, default=2, metavar="MS", help="round trip between nodes; default: 2")
    parser.add_argument("--writes-per-s", type=float, default=200, metavar="RATE", help="beside the pages; default: 200")
    parser.add_argument("--rounds", type=int, default=9, help="of the pages; default: 9")
    parser.add_argument("--probes", type=int, default=300, help="for stale reads, visibility and locked transactions; default: 300")
    parser.add_argument("--no-peers", action="store_true", help="leaves out PostgreSQL")
    options = parser.parse_args(words)
    if min(options.rtt_ms, options.writes_per_s, options.rounds) <= 0 or options.probes < 6:
        parser.error("--rtt-ms, --writes-per-s and --rounds must be above 0, and --probes at least 6")
    return options


def main() -> None:
    options = parse_options(sys.argv[1:])
    print(tables(measure(options), options))


if __name__ == "__main__":
    run_main(main)
