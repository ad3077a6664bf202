"""libhiqlite in latency.py: three `hiqlite serve` behind the relay, and a single node for the embedded rows."""
import contextlib
import functools
import json
import os
import sqlite3
import subprocess
from pathlib import Path

import latency_django
from latency_load import Measure, Result, generate
from latency_rows import SCHEMA, Row
from loopback import DOOR, HOST, PATIENCE_S, Failed, free_ports, program, run, start_relay, start_server, stop, wait_until


class Nodes:
    def __init__(self, stack: contextlib.ExitStack, folder: Path, build: Path, settings: list[dict[str, object]]) -> None:
        self.stack, self.folder, self.build = stack, folder, build
        self.ids = range(1, len(settings) + 1)
        self.servers: dict[int, subprocess.Popen[str]] = {}
        folder.mkdir(parents=True)
        for node, keys in enumerate(settings, 1):
            self.config(node).touch(0o600)
            self.config(node).write_text(toml({"data_dir": str(folder / f"data{node}"), **keys}))
            self.serve(node)
        self.settle()
        for statement in SCHEMA:
            self.ask(1, "exec", statement)

    def config(self, node: int) -> Path:
        return self.folder / f"node{node}.toml"

    def serve(self, node: int) -> None:
        log = self.folder / f"node{node}.log"
        log.touch()
        starts = log.read_text().count("hiqlite: ready")
        server = self.servers[node] = start_server(self.stack, log, self.build / "bin/hiqlite", "serve", "-c", self.config(node), "--ready-fd", 1)
        wait_until(lambda: log.read_text().count("hiqlite: ready") > starts or server.poll() is not None, f"node {node} to start")
        if server.poll() is not None:
            raise Failed(f"node {node} of {self.build} did not start: {log.read_text()[-1000:]}")

    def ask(self, node: int, command: str, *words: object) -> str:
        return run(self.build / "bin/hiqlite", command, "-c", self.config(node), *words)

    def settle(self) -> None:
        for node in self.ids:
            self.ask(node, "status", "--wait", "redundant" if len(self.ids) > 1 else "healthy", "--timeout", PATIENCE_S * 1000)

    def leader(self) -> int:
        return int(self.ask(1, "status", "--wait", "healthy", "--field", "leader_id"))

    def make_leader(self, node: int) -> None:
        self.settle()
        if self.leader() != node:
            self.ask(node, "exec", f"SELECT hql_transfer_leader({node})")
            wait_until(lambda: self.leader() == node, f"node {node} to lead")

    def count(self, node: int, table: str) -> int:
        """As stock SQLite reads it from the node's file."""
        self.ask(node, "exec", "SELECT hql_barrier()")
        with contextlib.closing(sqlite3.connect(f"file:{self.folder}/data{node}/db/hiqlite.db?mode=ro", uri=True, timeout=PATIENCE_S)) as db:
            return int(db.execute(f"SELECT count(*) FROM {table}").fetchone()[0])


def toml(keys: dict[str, object]) -> str:
    return "".join(f"{key} = {json.dumps(value)}\n" for key, value in keys.items())


class Ours:
    def __init__(self, stack: contextlib.ExitStack, folder: Path, delay_s: float, name: str, build: Path, settings: dict[str, object]) -> None:
        self.stack, self.folder, self.delay_s, self.name, self.build, self.settings = stack, folder, delay_s, name, build, settings
        self.extension = build / "lib/libhiqlite"

    @functools.cached_property
    def cluster(self) -> Nodes:
        raft, api = free_ports(3), free_ports(3)
        start_relay(self.stack, self.delay_s, raft)
        shared = {"nodes": [f"{at + 1} {DOOR}:{raft[at]} {HOST}:{api[at]}" for at in range(3)], "secret_raft": os.urandom(32).hex(), **self.settings}
        return Nodes(self.stack, self.folder / "cluster", self.build,
                     [{"node_id": at + 1, "listen_addr_raft": f"{HOST}:{raft[at]}", **shared} for at in range(3)])

    @functools.cached_property
    def single(self) -> Nodes:
        return Nodes(self.stack, self.folder / "single", self.build, [{"listen_addr_api": "none", **self.settings}])

    def nodes(self, row: Row) -> Nodes:
        return self.single if row.place == "embedded" else self.cluster

    def prepare(self, stack: contextlib.ExitStack, row: Row, mode: str) -> Measure:
        nodes, uri = self.nodes(row), "file:hiqlite.db?vfs=hiqlite" + (f"&pipeline={mode}" if mode else "")
        if row.django:
            database = {"ENGINE": "django.db.backends.sqlite3", "NAME": uri, "OPTIONS": {"timeout": 30, "transaction_mode": row.django}}
            sites = [{"database": database, "extension": str(self.extension), "config": str(nodes.config(node))} for node in nodes.ids]
            return latency_django.serve(stack, self.folder, row, sites)
        return functools.partial(self.measure, nodes, row, uri)

    def measure(self, nodes: Nodes, row: Row, uri: str, seconds: int) -> Result:
        leader = nodes.leader()
        commands = [(program("load_sql"), clients, seconds, self.extension, nodes.config(node), uri, *row.statements)
                    for node, clients in row.shares(leader)]
        if row.place not in ("owner", "embedded"):
            return generate(commands)
        stop(nodes.servers[leader])  # so the load generator runs the node
        result = generate(commands, lambda: nodes.make_leader(leader))
        nodes.serve(leader)
        nodes.settle()
        return result

    def counts(self, row: Row) -> list[int]:
        return [self.nodes(row).count(node, table) for node in self.nodes(row).ids for table in row.tables]
