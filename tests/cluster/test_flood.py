"""Strangers flood the Raft port of a node while it restarts: it joins its cluster all the same, and its status blames nobody. A flood of HTTP
requests takes no memory."""
import multiprocessing
import os
import random
import socket
import struct
import sys
import threading

sys.path.insert(0, os.path.dirname(__file__))
from harness import PATIENCE, SANITIZED, STEADY, Cluster, main  # noqa: E402
from large import Memory  # noqa: E402

FLOODERS = 3
AT_ONCE = struct.pack("ii", 1, 0)  # SO_LINGER: the connection ends with a reset


def strangers(port, seed, count, over):
    """Connects from one address of this machine after the other, says something and leaves."""
    draw = random.Random(seed)
    while not over.is_set():
        with socket.socket() as stranger:
            stranger.settimeout(0.1)
            stranger.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, AT_ONCE)
            try:
                stranger.bind((f"127.{draw.randint(1, 250)}.{draw.randint(0, 250)}.{draw.randint(1, 250)}", 0))
                stranger.connect(("127.0.0.1", port))
                stranger.send(b"GET / HTTP/1.1\r\n\r\n")
                count.value += 1
            except OSError:
                pass  # no place in the queue, or the node is down just now


def node_restarts_in_a_flood(workspace):
    cluster = Cluster(workspace, 3, STEADY).start().wait_healthy()
    cluster.servers[0].execute("CREATE TABLE t(v)")
    flooded = cluster.servers[2]  # the others dial it: their ids are lower
    over, counts = multiprocessing.Event(), [multiprocessing.Value("q", 0) for _ in range(FLOODERS)]
    flooders = [multiprocessing.Process(target=strangers, args=(cluster.first_port + 2, seed, count, over), daemon=True)
                for seed, count in enumerate(counts)]
    for each in flooders:
        each.start()
    try:
        for number in range(3):
            flooded.kill()
            cluster.servers[0].execute(f"INSERT INTO t VALUES ({number})")
            flooded.start()
            flooded.run("status", "--wait", "healthy", "--timeout", str(int(PATIENCE * 1000)))
            flooded.execute("INSERT INTO t VALUES (100)")
        cluster.wait_equal()
        assert sum(count.value for count in counts) > 1000, "there was no flood"
        assert flooded.status()["last_error"] == "", flooded.status()["last_error"]
    finally:
        over.set()
        for each in flooders:
            each.join()
    cluster.stop()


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


main(node_restarts_in_a_flood, client_always_sends_ahead)
