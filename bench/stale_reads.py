#!/usr/bin/python3
"""Three nodes behind a relay that delays their links: for how long does a plain read on another node miss an acknowledged write, and how often is
a transaction "locked" that overlaps no other one?

usage: bench/stale_reads.py [BUILD_DIR] [--delays MS,MS] [--writes N]      BUILD_DIR: default $HQL_BUILD, else build/release
"""
import argparse
import contextlib
import ctypes
import json
import multiprocessing
import os
import socket
import sqlite3
import statistics
import tempfile
import time
from collections.abc import Callable
from multiprocessing.connection import Connection
from typing import Any

from loopback import DOOR, HOST, free_ports, start_relay

REPO = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
POLL_S = 0.00005  # a reader that spins would take a processor from the nodes
PATIENCE_S = 60
PR_SET_TIMERSLACK = 29


class Application:
    """Owns one node. Its methods run in a process of its own."""

    def __init__(self, extension: str, config: str) -> None:
        self.boot = sqlite3.connect(":memory:", isolation_level=None)
        self.boot.enable_load_extension(True)
        self.boot.load_extension(extension)
        self.boot.execute("SELECT hql_start(?)", (config,)).fetchall()
        self.db = self.boot

    def lead(self) -> None:
        deadline = time.monotonic() + PATIENCE_S
        while not json.loads(self.boot.execute("SELECT hql_status()").fetchone()[0])["redundant"]:
            if time.monotonic() > deadline:
                raise TimeoutError("the three nodes have not formed a cluster")
            time.sleep(0.05)  # tidy: allow(sleep) polls another process
        self.boot.execute("SELECT hql_transfer_leader(1)").fetchall()
        self.boot.execute("SELECT hql_execute('CREATE TABLE t AS SELECT 0 AS n')").fetchall()

    def connect(self) -> None:
        self.boot.execute("SELECT hql_barrier()").fetchall()
        self.db = sqlite3.connect("file:hiqlite.db?vfs=hiqlite", uri=True, isolation_level=None, timeout=PATIENCE_S)

    def write(self, value: int) -> float:
        """Returns the moment of the acknowledgement."""
        self.db.execute("UPDATE t SET n = ?", (value,))
        return time.monotonic()

    def watch(self, value: int) -> float:
        """Returns the moment at which a plain read first sees `value`."""
        while self.db.execute("SELECT n FROM t").fetchall() != [(value,)]:
            time.sleep(POLL_S)  # tidy: allow(sleep) the resolution of the measurement
        return time.monotonic()

    def increment(self) -> bool:
        """False: the transaction was locked."""
        try:
            self.db.executescript("BEGIN; SELECT n FROM t; UPDATE t SET n = n + 1; COMMIT")
        except sqlite3.OperationalError as error:
            if error.sqlite_errorcode & 0xFF != sqlite3.SQLITE_BUSY:
                raise
            self.db.rollback()
            return False
        return True

    def only_read(self) -> None:
        """After these transactions the node expects no write from the next one."""
        for _ in range(10):
            self.db.executescript("BEGIN; SELECT n FROM t; COMMIT")


def serve(pipe: Connection, extension: str, config: str) -> None:
    ctypes.CDLL(None).prctl(PR_SET_TIMERSLACK, ctypes.c_ulong(1), 0, 0, 0)  # else Linux may end a sleep 50 microseconds late
    application = Application(extension, config)
    while True:
        method, *arguments = pipe.recv()
        pipe.send(getattr(application, method)(*arguments))


def answer(pipe: Connection) -> Any:
    if not pipe.poll(2 * PATIENCE_S):
        raise TimeoutError("a node does not answer")
    return pipe.recv()


def call(pipe: Connection, *request: object) -> Any:
    pipe.send(request)
    return answer(pipe)


def spawn(stack: contextlib.ExitStack, target: Callable[..., None], *arguments: object) -> None:
    process = multiprocessing.get_context("fork").Process(target=target, args=arguments)
    process.start()
    stack.callback(process.join)
    stack.callback(process.kill)


def one_hop(port: int) -> float:
    """The median time of one byte through the relay."""
    with socket.create_server((HOST, port)) as behind, socket.create_connection((DOOR, port)) as sender, behind.accept()[0] as receiver:
        sender.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        times = []
        for _ in range(100):
            began = time.monotonic()
            sender.sendall(b"x")
            receiver.recv(1)
            times.append(time.monotonic() - began)
    return statistics.median(times)


def start(stack: contextlib.ExitStack, build: str, delay_s: float) -> tuple[list[Connection], float]:
    """The applications of nodes 1 (the leader), 2 and 3, and the time of one hop."""
    folder = stack.enter_context(tempfile.TemporaryDirectory(dir=os.environ.get("TMPDIR", "/var/tmp")))  # a disk
    probe, *ports = free_ports(7)
    start_relay(stack, delay_s, [probe, *ports[:3]])
    hop = one_hop(probe)
    nodes = [f"{at + 1} {DOOR}:{ports[at]} {HOST}:{ports[3 + at]}" for at in range(3)]
    secret, pipes = os.urandom(32).hex(), []
    for at in range(3):
        config = {"node_id": at + 1, "nodes": nodes, "data_dir": f"{folder}/{at + 1}", "secret_raft": secret,
                  "listen_addr_raft": f"{HOST}:{ports[at]}"}
        ours, theirs = multiprocessing.Pipe()
        spawn(stack, serve, theirs, f"{build}/lib/libhiqlite", json.dumps(config))
        theirs.close()
        pipes.append(ours)
    call(pipes[0], "lead")
    for pipe in pipes:
        call(pipe, "connect")
    return pipes, hop


def windows(pipes: list[Connection], writes: int) -> list[list[float]]:
    """For each write on the leader: how long after its acknowledgement the earlier and the later follower showed it."""
    found = []
    for value in range(1, writes + 1):
        for pipe in pipes[1:]:
            pipe.send(("watch", value))
        acknowledged = call(pipes[0], "write", value)
        found.append(sorted(max(0.0, answer(pipe) - acknowledged) for pipe in pipes[1:]))
    return found


def count_locked(pipes: list[Connection], writes: int) -> int:
    locked = 0
    for turn in range(writes):
        locked += not call(pipes[turn % 3], "increment")
        call(pipes[turn % 3], "only_read")
    return locked


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("build", nargs="?", default=os.environ.get("HQL_BUILD", os.path.join(REPO, "build", "release")))
    parser.add_argument("--delays", default="0.4,2", help="of each link and direction, in ms")
    parser.add_argument("--writes", type=int, default=300)
    options = parser.parse_args()
    for delay_ms in options.delays.split(","):
        with contextlib.ExitStack() as stack:
            pipes, hop = start(stack, os.path.abspath(options.build), float(delay_ms) / 1000)
            print(f"delay {delay_ms} ms: one hop takes {hop * 1000:.2f} ms")
            for name, times in zip(("second", "third"), zip(*windows(pipes, options.writes), strict=True), strict=True):
                median, high = statistics.median(times), statistics.quantiles(times, n=10)[-1]
                print(f"  {name:6} node: median {median * 1000:.2f} ms = {median / hop:.1f} hops, 90th percentile {high / hop:.1f} hops")
            began = time.monotonic()
            locked = count_locked(pipes, options.writes)
            each_ms = (time.monotonic() - began) / options.writes * 1000
            print(f"  locked: {locked} of {options.writes} transactions; {each_ms:.1f} ms each, with its 10 read-only ones", flush=True)


if __name__ == "__main__":
    main()
