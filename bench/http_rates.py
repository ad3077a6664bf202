#!/usr/bin/python3 -B
"""Requests over HTTP from 16 and 64 clients at once: three nodes of hiqlite without and with TLS, and three of etcd, in turn on one machine.

usage: bench/http_rates.py [BUILD_DIR] [--rounds N] [--seconds S]      BUILD_DIR: default build/release

The client is wrk. It and etcd are packages of Debian (wrk, etcd-server). Printed for each: the median of the rounds per second, the median
and the 99th percentile of the time of an answer, and the ratio to etcd in the same round. etcd stores a value where hiqlite inserts a row.
"""
import argparse
import base64
import json
import os
import re
import ssl
import statistics
import subprocess
import sys
import urllib.request

from workload.schema import KEYS, schema

REPO = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
TEXT = "a value of about forty characters, as rows are"
BULK = 100  # rows of a request; etcd takes at most 128


def encoded(text):
    return base64.b64encode(text.encode()).decode()


# The Lua that wrk runs: one body, in which #N# becomes a number of its own.
REQUESTS = """
wrk.method, wrk.path = "%s", "%s"
wrk.headers["Content-Type"] = "application/json"
local body, n = [=[%s]=], 0
function request()
  if body == "" then return wrk.format() end
  n = n + 1
  return wrk.format(nil, nil, nil, (body:gsub("#N#", string.format("%%08d", n))))
end
function done(summary, latency)
  local bad = summary.errors
  io.write(string.format("RESULT %%f %%d %%d %%d\\n", summary.requests * 1e6 / summary.duration, latency:percentile(50), latency:percentile(99),
    bad.connect + bad.read + bad.write + bad.status + bad.timeout))
end
"""


def put(n):
    return {"key": n, "value": encoded(TEXT)}


def insert(row):
    """The statement scatters the rows of all requests over the parents."""
    return [f"INSERT INTO t(k, v) VALUES ((? * {BULK + 1} + ?) * 7919 % {KEYS} + 1, ?)", "#N#", row, TEXT]


WORK = {  # name: rows of a request, then method, path and body for hiqlite and for etcd
    "INSERT": (1, ("POST", "/db/execute", json.dumps([insert(0)])), ("POST", "/v3/kv/put", json.dumps(put("#N#")))),
    f"{BULK} rows": (BULK, ("POST", "/db/execute?transaction", json.dumps([insert(row) for row in range(BULK)])),
                     ("POST", "/v3/kv/txn", json.dumps({"success": [{"requestPut": put("#N#" + encoded(f"{i:03}"))} for i in range(BULK)]}))),
    "read": (1, ("GET", "/db/query?level=none&q=SELECT%20v%20FROM%20t%20WHERE%20id%3D1", ""),
             ("POST", "/v3/kv/range", json.dumps({"key": "MDAwMDAwMDE=", "serializable": True}))),
}


class Etcd:
    """Three nodes of etcd with their defaults."""

    def __init__(self, folder, first_port):
        ports = [first_port + i for i in range(6)]
        peers = ",".join(f"n{i}=http://127.0.0.1:{ports[i]}" for i in range(3))
        self.address = f"http://127.0.0.1:{ports[3]}"
        self.nodes = [subprocess.Popen(
            ["etcd", "--name", f"n{i}", "--data-dir", os.path.join(folder, f"etcd{i}"), "--initial-cluster", peers, "--log-level", "error",
             "--listen-peer-urls", f"http://127.0.0.1:{ports[i]}", "--initial-advertise-peer-urls", f"http://127.0.0.1:{ports[i]}",
             "--listen-client-urls", f"http://127.0.0.1:{ports[3 + i]}", "--advertise-client-urls", f"http://127.0.0.1:{ports[3 + i]}"],
            stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) for i in range(3)]

    def leads(self):
        try:
            return b"true" in urllib.request.urlopen(self.address + "/health", timeout=2).read()
        except OSError:
            return False

    def kill(self):
        for node in self.nodes:
            node.kill()
            node.wait()


def measure(address, method, path, body, clients, seconds, script):
    """Requests per second, median and 99th percentile in ms."""
    with open(script, "w") as file:
        file.write(REQUESTS % (method, path, body))
    words = ["wrk", "-t1", f"-c{clients}", f"-d{seconds}", "--timeout", "10", "-s", script, address]
    output = subprocess.run(words, capture_output=True, text=True, check=True).stdout
    rate, median, p99, errors = (float(x) for x in re.search(r"RESULT (\S+) (\S+) (\S+) (\S+)", output).groups())
    if errors:
        raise SystemExit(f"{address}{path}: {errors:.0f} requests failed\n{output}")
    return rate, median / 1000, p99 / 1000


def ask(address, path, statements):
    request = urllib.request.Request(address + path, json.dumps(statements).encode(), {"Content-Type": "application/json"})
    answer = json.load(urllib.request.urlopen(request, context=ssl._create_unverified_context()))
    assert "error" not in json.dumps(answer), answer


def main():
    parser = argparse.ArgumentParser(usage=__doc__, add_help=False)
    parser.add_argument("build", nargs="?", default=os.path.join(REPO, "build", "release"))
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--seconds", type=int, default=2)
    options = parser.parse_args()
    os.environ["HQL_BUILD"] = os.path.abspath(options.build)
    os.environ.setdefault("TMPDIR", "/var/tmp")  # a disk, where /tmp may be memory
    sys.path.insert(0, os.path.join(REPO, "tests", "cluster"))
    from harness import STEADY, Cluster, Workspace, free_ports, wait_until
    workspaces = [Workspace(f"bench-http-{kind}") for kind in ("plain", "tls", "etcd")]
    clusters = [Cluster(workspace, 3, STEADY + f"foreign_keys = true\ntls_auto_certificates = {tls}\n")
                for workspace, tls in zip(workspaces, ("false", "true"))]
    etcd = Etcd(workspaces[2].path, free_ports(6))
    script, failed = os.path.join(workspaces[2].path, "requests.lua"), True
    try:
        addresses = {}
        for kind, cluster in zip(("hiqlite", "hiqlite, TLS"), clusters):
            cluster.start()
            cluster.wait_healthy()
            addresses[kind] = ("https://" if "TLS" in kind else "http://") + cluster.leader().status()["api_addr"].split("://")[-1]
            ask(addresses[kind], "/db/execute", [*schema(), ["INSERT INTO t(k, v) VALUES (1, ?)", TEXT]])
        wait_until(etcd.leads, "a leader of etcd")
        addresses["etcd"] = etcd.address
        print(f"{'':10} {'clients':>7} {'':14} {'per second':>10} {'median ms':>10} {'p99 ms':>8} {'ratio to etcd':>14}")
        for name, (rows, ours, theirs) in WORK.items():
            for clients in (16, 64):
                rounds = [{kind: measure(address, *(theirs if kind == "etcd" else ours), clients, options.seconds, script)
                           for kind, address in addresses.items()} for _ in range(options.rounds)]
                for kind in addresses:
                    rate, median, p99 = (statistics.median(each[kind][i] for each in rounds) for i in range(3))
                    ratio = statistics.median(each[kind][0] / each["etcd"][0] for each in rounds)
                    print(f"{name:10} {clients:7} {kind:14} {rate * rows:10.0f} {median:10.1f} {p99:8.1f} {ratio:14.2f}", flush=True)
        failed = False
    finally:
        etcd.kill()
        for cluster in clusters:
            cluster.kill()
        for workspace in workspaces:
            workspace.clean(failed)


if __name__ == "__main__":
    main()
