"""Strangers flood the Raft ports of a cluster with slow links while a node restarts: it joins all the same. Rates and times
are printed, not asserted (docs/benchmarks.md). A flood of HTTP requests takes no memory."""
import os
import socket
import struct
import subprocess
import sys
import threading
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import BUILD, EXTENSION, PATIENCE, SANITIZED, SCALE, STEADY, Cluster, scenes, sqlite_shell, wait_until  # noqa: E402
from harness.large import Memory  # noqa: E402
from harness.links import Links  # noqa: E402

RATE = 2000 if SANITIZED else 20000  # strangers a second at each port
DELAY_S = 0.020
MANY_HOSTS, ONE_HOST, HOST_OF_PEERS = ("127.1.0.1", 50000), ("127.1.0.1", 1), ("127.0.0.1", 1)  # the first address, and how many
JUNK, SILENCE = b"GET / HTTP/1.1\r\n\r\n", b""


class Flood(subprocess.Popen):
    """A process of flooder.c, for a `with` block."""

    def __init__(self, sources, messages, addresses):
        super().__init__([os.path.join(BUILD, "bin", "flooder"), str(RATE), *map(str, sources), ",".join(each.hex() or "-" for each in messages),
                          *addresses], stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0)

    def established(self):
        """For each port, since the start."""
        self.stdin.write(b"?")
        return [int(word) for word in self.stdout.readline().split()]

    def wait_for(self, count):
        """Until each port has had so many more strangers."""
        before = self.established()
        wait_until(lambda: all(now - then >= count for now, then in zip(self.established(), before)), "the flood")


def forged_greeting(links):
    """A real greeting, from node 9 to whoever answers. A node answers it and waits for the proof."""
    return links.greeting[:24] + struct.pack("<QQ", 9, 0) + links.greeting[40:]


def leads(server):
    """Asks for it, too."""
    sqlite_shell(f".load {EXTENSION}\nSELECT hql_start('{server.config}');\nSELECT hql_transfer_leader({server.node_id});\n")
    return (server.status() or {}).get("role") == "leader"


def restart(server, flood, name):
    """The time is from the start of the process until a write through it is committed. The rates are from when its port is open."""
    flood.wait_for(1000)
    server.kill()
    began = time.monotonic()
    server.start()
    opened, before = time.monotonic(), flood.established()
    server.run("status", "--wait", "healthy", "--timeout", str(int(PATIENCE * 1000)))
    server.execute("INSERT INTO t VALUES (1)", timeout_ms=int(PATIENCE * 1000))
    after, ended = flood.established(), time.monotonic()
    rates = [round((now - then) / (ended - opened)) for now, then in zip(after, before)]
    print(f"{name}: node {server.node_id} is back after {ended - began:.2f} s; strangers a second at each port: {rates}", flush=True)


def node_restarts_in_a_flood(workspace):
    """Node 1 dials the others, node 3 is dialled. Node 2 leads, so that no time is that of an election."""
    cluster = Cluster(workspace, 3, STEADY)
    links = Links(cluster, DELAY_S)
    one, two, three = cluster.start().wait_healthy().servers
    two.execute("CREATE TABLE t(v)")
    wait_until(lambda: leads(two), "node 2 to lead")
    ports = [f"127.0.0.1:{port}" for port in links.ports]
    every_kind = [JUNK, SILENCE, forged_greeting(links)]
    # Forged greetings from the host of the peers do keep a node out (net/peer/accepting.cc).
    for name, sources, messages in (("many hosts", MANY_HOSTS, every_kind), ("one host", ONE_HOST, every_kind),
                                    ("host of the peers", HOST_OF_PEERS, [JUNK, SILENCE])):
        # A small machine reaches the rate at one port only: the one that takes the session with the leader.
        for server, flooded in ((one, ports), (three, ports), (one, [ports[1]]), (three, [ports[2]])):
            if sources is HOST_OF_PEERS and flooded is ports and SCALE in ("few", "ci"):
                continue  # on a busy machine the relay is too slow between its connect and the greeting
            with Flood(sources, messages, flooded) as flood:
                restart(server, flood, name)
            for each in cluster.servers:
                error = wait_until(each.status, "a status")["last_error"]
                assert "127.1." not in error, f"a stranger is blamed: {error}"
    cluster.wait_equal()
    cluster.stop()
    links.close()


def client_always_sends_ahead(workspace):
    """80 MB of requests on one connection, without waiting for an answer."""
    cluster = Cluster(workspace, 1).start().wait_healthy()
    count, request = 20000, b"GET /ping HTTP/1.1\r\nHost: localhost\r\nX: " + 4000 * b"x" + b"\r\n\r\n"
    memory = Memory([cluster.servers[0].process.pid])
    with socket.create_connection(("127.0.0.1", cluster.first_port + 100), timeout=4 * PATIENCE) as client:
        def send():
            client.sendall(count * request)
            client.shutdown(socket.SHUT_WR)
        threading.Thread(target=send, daemon=True).start()
        assert client.makefile("rb").read().count(b"pong") == count
    assert SANITIZED or memory.more()[0] < 16, memory.more()
    cluster.stop()


SCENES = scenes(slow=(node_restarts_in_a_flood, client_always_sends_ahead))
