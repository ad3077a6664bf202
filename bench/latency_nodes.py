"""Nodes of libhiqlite for a benchmark: `hiqlite serve` alone, or three of them behind the relay."""
import contextlib
import json
import os
import sqlite3
import subprocess
from pathlib import Path
from typing import Any

from latency_load import Client
from loopback import DOOR, HOST, PATIENCE_S, Failed, free_ports, run, start_relay, start_server, wait_until
from workload.schema import schema


class Nodes:
    def __init__(self, stack: contextlib.ExitStack, folder: Path, build: Path, settings: list[dict[str, object]]) -> None:
        self.stack, self.folder, self.build = stack, folder, build
        self.ids = range(1, len(settings) + 1)
        self.servers: dict[int, subprocess.Popen[str]] = {}
        folder.mkdir(parents=True)
        for node, keys in enumerate(settings, 1):
            self.config(node).touch(0o600)
            self.config(node).write_text(toml({"data_dir": str(self.data_dir(node)), **keys}))
            self.serve(node)
        self.settle()
        wait_until(self.has_newest_format, "the cluster to use its newest format")  # read leases need it
        for statement in schema():
            self.ask(1, "exec", statement)
        for node in self.ids:
            self.ask(node, "exec", "SELECT hql_barrier()")  # a `local` reader must find the tables too

    def config(self, node: int) -> Path:
        return self.folder / f"node{node}.toml"

    def data_dir(self, node: int) -> Path:
        return self.folder / f"data{node}"

    def file(self, node: int) -> Path:
        return self.data_dir(node) / "db/hiqlite.db"

    def mapped_path(self, node: int) -> Path:
        return self.folder / f"app{node}.db"

    def launcher(self, node: int, *options: str) -> list[object]:
        """The words in front of a program. Its mapped_path() is the database that has the tables of workload/schema.py."""
        return [self.build / "bin/hiqlite", "run", "-c", self.config(node), "--db", f"{self.mapped_path(node)}=hiqlite.db", *options, "--"]

    def client(self, stack: contextlib.ExitStack, node: int, *options: str) -> Client:
        """The Python program under `hiqlite run` with these options."""
        return Client(stack, self.mapped_path(node), before=self.launcher(node, *options), file=self.file(node))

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

    def status(self, node: int) -> Any:
        return json.loads(self.ask(node, "status", "--json"))

    def has_newest_format(self) -> bool:
        return all(status.get("cluster_format") == status.get("format") for status in map(self.status, self.ids))

    def settle(self) -> None:
        for node in self.ids:
            self.ask(node, "status", "--wait", "redundant" if len(self.ids) > 1 else "healthy", "--timeout", PATIENCE_S * 1000)

    def leader(self) -> int:
        return int(self.ask(1, "status", "--wait", "healthy", "--field", "leader_id"))

    def commit_index(self) -> int:
        return int(self.ask(self.leader(), "status", "--field", "commit_index"))

    def make_leader(self, node: int) -> None:
        self.settle()
        if self.leader() != node:
            self.ask(node, "exec", f"SELECT hql_transfer_leader({node})")
            wait_until(lambda: self.leader() == node, f"node {node} to lead")

    def count(self, node: int, query: str) -> int:
        """As stock SQLite reads it from the node's file."""
        self.ask(node, "exec", "SELECT hql_barrier()")
        with contextlib.closing(sqlite3.connect(f"file:{self.file(node)}?mode=ro", uri=True, timeout=PATIENCE_S)) as db:
            return int(db.execute(query).fetchone()[0])


def toml(keys: dict[str, object]) -> str:
    return "".join(f"{key} = {json.dumps(value)}\n" for key, value in keys.items())


def start_cluster(stack: contextlib.ExitStack, folder: Path, build: Path, delay_s: float, settings: dict[str, object]) -> Nodes:
    raft, api = free_ports(3), free_ports(3)
    start_relay(stack, delay_s, raft)
    shared = {"nodes": [f"{at + 1} {DOOR}:{raft[at]} {HOST}:{api[at]}" for at in range(3)], "secret_raft": os.urandom(32).hex(), **settings}
    return Nodes(stack, folder, build, [{"node_id": at + 1, "listen_addr_raft": f"{HOST}:{raft[at]}", **shared} for at in range(3)])
