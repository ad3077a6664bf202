"""libhiqlite in latency.py: three `hiqlite serve` behind the relay, and a single node for the embedded rows."""
import contextlib
import dataclasses
import functools
from pathlib import Path

import latency_django
from latency_large import measure_snapshot, start_scan_node, start_snapshot_nodes
from latency_load import Measure, Result, generate, sql_load
from latency_nodes import Nodes, start_cluster
from latency_rows import Row
from loopback import stop


def uri(mode: str) -> str:
    return "file:hiqlite.db?vfs=hiqlite" + (f"&pipeline={mode}" if mode else "")


def launcher(nodes: Nodes, node: int, mode: str) -> list[object]:
    return nodes.launcher(node, *(("--pipeline", mode) if mode else ()))


def count_entries(nodes: Nodes, measure: Measure, seconds: int) -> Result:
    before = nodes.commit_index()
    result = measure(seconds)
    return dataclasses.replace(result, entries=nodes.commit_index() - before)


class Ours:
    def __init__(self, stack: contextlib.ExitStack, folder: Path, delay_s: float, name: str, build: Path, settings: dict[str, object]) -> None:
        self.stack, self.folder, self.delay_s, self.name, self.build, self.settings = stack, folder, delay_s, name, build, settings
        self.extension = build / "lib/libhiqlite"
        self.own_nodes: dict[Row, Nodes] = {}  # of a row with large data, so that it slows no other row

    @functools.cached_property
    def cluster(self) -> Nodes:
        return start_cluster(self.stack, self.folder / "cluster", self.build, self.delay_s, self.settings)

    @functools.cached_property
    def single(self) -> Nodes:
        return Nodes(self.stack, self.folder / "single", self.build, [{"listen_addr_api": "none", **self.settings}])

    def nodes(self, row: Row) -> Nodes:
        return self.own_nodes.get(row) or (self.single if row.place == "embedded" else self.cluster)

    def prepare(self, stack: contextlib.ExitStack, row: Row, mode: str) -> Measure:
        if row.figure == "snapshot":
            self.own_nodes[row] = start_snapshot_nodes(stack, self.folder / "snapshot", self.build, self.delay_s)
            return lambda _: measure_snapshot(self.nodes(row))
        if row.figure == "scan":
            self.own_nodes[row] = start_scan_node(stack, self.folder / "scan", self.build)
        nodes = self.nodes(row)
        measure = self.serve_django(stack, nodes, row, mode) if row.django else functools.partial(self.measure, nodes, row, mode)
        return functools.partial(count_entries, nodes, measure) if row.per_entry else measure

    def serve_django(self, stack: contextlib.ExitStack, nodes: Nodes, row: Row, mode: str) -> Measure:
        if row.launcher:
            return latency_django.serve(stack, self.folder, row, [latency_django.sqlite_site(nodes.mapped_path(node), row) for node in nodes.ids],
                                        [launcher(nodes, node, mode) for node in nodes.ids])
        database = {"ENGINE": "django.db.backends.sqlite3", "NAME": uri(mode), "OPTIONS": {"timeout": 30, "transaction_mode": row.django}}
        sites = [{"database": database, "extension": str(self.extension), "config": str(nodes.config(node))} for node in nodes.ids]
        return latency_django.serve(stack, self.folder, row, sites)

    def measure(self, nodes: Nodes, row: Row, mode: str, seconds: int) -> Result:
        def command(work: Row, node: int, clients: int) -> list[object]:
            if work.launcher:
                return [*launcher(nodes, node, mode), *sql_load(work, clients, seconds, nodes.mapped_path(node))]
            return sql_load(work, clients, seconds, uri(mode), self.extension, nodes.config(node))

        leader = nodes.leader()
        commands = [command(row, *share) for share in row.shares(leader)]
        if row.place not in ("owner", "embedded"):
            return generate(commands, beside=command(row.beside, *row.beside.shares(leader)[0]) if row.beside else ())
        stop(nodes.servers[leader])  # so the load generator runs the node
        result = generate(commands, lambda: nodes.make_leader(leader))
        nodes.serve(leader)
        nodes.settle()
        return result

    def counts(self, row: Row) -> list[int]:
        return [self.nodes(row).count(node, query) for node in self.nodes(row).ids for query in row.counters]
