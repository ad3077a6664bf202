"""rqlite and Hiqlite (the Rust crate) in latency.py: three nodes with default settings behind the relay.

They take part in the rows with one statement and in the mixes. There they read with their linearizable call, and our clients read at the level
`current`. Both enforce foreign keys: rqlite with -fk, and Hiqlite by default.
"""
import base64
import contextlib
import functools
import json
import os
import subprocess
import urllib.request
from pathlib import Path
from typing import Any

from latency_load import Measure, Result, generate, result_of
from latency_nodes import toml
from latency_rows import Row
from loopback import DOOR, HOST, PATIENCE_S, Failed, free_ports, program, start, start_relay, start_server, wait_until
from workload.schema import INSERT, schema


class Rqlite:
    """Its clients use HTTP. A follower forwards a write over the Raft port, so that is delayed too."""

    name = "rqlite"

    def __init__(self, stack: contextlib.ExitStack, folder: Path, delay_s: float, rqlited: Path) -> None:
        raft, self.http = free_ports(3), dict(enumerate(free_ports(3), 1))
        self.opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        folder.mkdir()
        start_relay(stack, delay_s, raft)
        log = folder / "log"
        servers = [start_server(stack, log, rqlited, "-fk", "-node-id", node, "-http-addr", f"{HOST}:{self.http[node]}",
                                "-raft-addr", f"{HOST}:{port}", "-raft-adv-addr", f"{DOOR}:{port}",
                                "-bootstrap-expect", 3, "-join", ",".join(f"{DOOR}:{each}" for each in raft), folder / f"data{node}")
                   for node, port in enumerate(raft, 1)]
        wait_until(lambda: self.ready() or any(server.poll() is not None for server in servers), f"rqlite to be ready; see {log}")
        if any(server.poll() is not None for server in servers):
            raise Failed(f"a node of rqlite has ended: {log.read_text()[-1000:]}")
        self.ask(1, "/db/execute", *schema())

    @staticmethod
    def serves(row: Row) -> bool:
        """It runs PostgreSQL's statement. It has no interactive transactions, and no processes that share a node."""
        return len(row.postgres) == 1 and row.writes > 0 and not row.django and not row.process_each

    def ready(self) -> bool:
        try:
            for port in self.http.values():
                self.opener.open(f"http://{HOST}:{port}/readyz", timeout=PATIENCE_S).close()
        except OSError:
            return False
        return True

    def ask(self, node: int, path: str, *statements: str) -> Any:
        body = json.dumps(statements).encode() if statements else None
        request = urllib.request.Request(f"http://{HOST}:{self.http[node]}{path}", body, {"Content-Type": "application/json"})
        with self.opener.open(request, timeout=PATIENCE_S) as response:
            answer = json.load(response)
        if any("error" in each for each in (answer, *answer.get("results", ()))):
            raise Failed(f"rqlite answered {path} with {answer}")
        return answer

    def leader(self) -> int:
        return next(int(node["id"]) for node in self.ask(1, "/nodes?ver=2")["nodes"] if node["leader"])

    def prepare(self, stack: contextlib.ExitStack, row: Row, mode: str) -> Measure | None:
        return functools.partial(self.measure, row) if self.serves(row) else None

    def measure(self, row: Row, seconds: int) -> Result:
        read = ("/db/query?level=linearizable", json.dumps([row.read])) if row.read else ()
        return generate((program("load_http"), clients, seconds, row.pause_ms, self.http[node], "/db/execute", json.dumps(row.postgres), *read)
                        for node, clients in row.shares(self.leader()))

    def counts(self, row: Row) -> list[int]:
        def local() -> list[int]:
            return [self.ask(node, "/db/query?level=none", row.counter)["results"][0]["values"][0][0] for node in self.http]
        wait_until(lambda: len(set(local())) == 1, "the nodes of rqlite to have the same rows")
        return local()


class Hiqlite:
    """Hiqlite is a library, so it needs a host program. `PROGRAM hiqlite.toml` starts a node, and obeys lines on its standard input:

        leader                      waits until the cluster is healthy; prints the id of the leader
        execute SQL                 runs the statement; prints the number of changed rows
        count                       prints the number of rows of the table t on this node
        load CLIENTS SECONDS PAUSE_MS SQL;READ
                                    runs SQL with `execute`, and READ, which may be empty, with `query_consistent`, as load.h says. $1 is
                                    a random key. Prints the result, and then an empty line
    """

    name = "Hiqlite"

    def __init__(self, stack: contextlib.ExitStack, folder: Path, delay_s: float, host: Path) -> None:
        raft, api = free_ports(3), free_ports(3)
        start_relay(stack, delay_s, raft + api)  # a follower forwards a write over the API port
        shared: dict[str, object] = {
            "nodes": [f"{at + 1} {DOOR}:{raft[at]} {DOOR}:{api[at]}" for at in range(3)], "listen_addr_raft": HOST, "listen_addr_api": HOST,
            "secret_raft": os.urandom(16).hex(), "secret_api": os.urandom(16).hex(),
            "enc_keys": ["key1/" + base64.b64encode(os.urandom(32)).decode()], "enc_key_active": "key1",
        }
        self.hosts: dict[int, subprocess.Popen[str]] = {}
        for node in (1, 2, 3):
            home = folder / str(node)
            home.mkdir(mode=0o700, parents=True)
            (home / "hiqlite.toml").write_text("[hiqlite]\n" + toml({"node_id": node, **shared}))
            with (home / "log").open("w") as log:
                self.hosts[node] = start(stack, host, "hiqlite.toml", cwd=home, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log)
            stack.callback(self.hosts[node].kill)  # a clean stop takes 10 s
        for node in self.hosts:
            self.ask(node, "leader")
        for statement in schema():
            self.ask(1, f"execute {statement}")

    @staticmethod
    def serves(row: Row) -> bool:
        """The host program counts only the table t, and its `execute` returns no rows."""
        return Rqlite.serves(row) and row.postgres == (INSERT,)

    def send(self, node: int, line: str) -> None:
        print(line, file=self.hosts[node].stdin, flush=True)

    def line(self, node: int) -> str:
        output = self.hosts[node].stdout
        if not output or not (line := output.readline()):
            raise Failed(f"node {node} of Hiqlite ended with {self.hosts[node].wait()}")
        return line.strip()

    def ask(self, node: int, line: str) -> int:
        self.send(node, line)
        return int(self.line(node))

    def prepare(self, stack: contextlib.ExitStack, row: Row, mode: str) -> Measure | None:
        return functools.partial(self.measure, row) if self.serves(row) else None

    def measure(self, row: Row, seconds: int) -> Result:
        shares = row.shares(self.ask(1, "leader"))
        for node, clients in shares:
            self.send(node, f"load {clients} {seconds} {row.pause_ms} {INSERT};{row.read}".replace("?1", "$1"))
        return result_of(iter(functools.partial(self.line, node), "") for node, _ in shares)

    def counts(self, row: Row) -> list[int]:
        def local() -> list[int]:
            return [self.ask(node, "count") for node in self.hosts]
        wait_until(lambda: len(set(local())) == 1, "the nodes of Hiqlite to have the same rows")
        return local()
