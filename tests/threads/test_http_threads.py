"""HTTP clients of several kinds at once on three nodes, for the thread sanitizer (races.py)."""
import concurrent.futures
import json
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "cluster"))
from harness import Cluster, scaled, scenes  # noqa: E402
from harness.http_client import api, ask  # noqa: E402

ROUNDS = scaled(10, 100, 1000)


def post(address, path, body):
    status, text = ask(address, path, "POST", json.dumps(body))
    assert status == 200 and '"error"' not in text, (path, status, text)
    return json.loads(text)["results"]


def write(address):
    for path in ("/db/execute", "/db/request?transaction", "/db/execute?queue&wait"):
        post(address, path, [["INSERT INTO t VALUES (?)", 1]])


def write_by_hrana(address):
    post(address, "/v2/pipeline", {"requests": [{"type": "execute", "stmt": {"sql": "INSERT INTO t VALUES (1)"}}, {"type": "close"}]})


def read(address):
    for level in ("none", "weak", "linearizable"):
        post(address, f"/db/query?level={level}", ["SELECT * FROM t"])


def monitor(address):
    for path in ("/status", "/metrics", "/nodes", "/db/backup?fmt=sql"):
        status, text = ask(address, path)
        assert status == 200, (path, status, text)


def repeat(client, address):
    for _ in range(ROUNDS):
        client(address)


def clients_side_by_side(workspace):
    cluster = Cluster(workspace, 3, "election_timeout_ms = 5000\n").start().wait_healthy()
    addresses = [api(server) for server in cluster.servers]
    post(addresses[0], "/db/execute", ["CREATE TABLE t(a)"])
    cluster.wait_equal()
    clients = [(client, address) for client in (write, write_by_hrana, read, monitor) for address in addresses]
    with concurrent.futures.ThreadPoolExecutor(len(clients)) as pool:
        for future in [pool.submit(repeat, *each) for each in clients]:
            future.result()
    for address in addresses:
        assert post(address, "/db/query?level=linearizable", ["SELECT sum(a) FROM t"])[0]["values"] == [[4 * ROUNDS * len(addresses)]]
    cluster.stop()


SCENES = scenes(clients_side_by_side, threads=True)
