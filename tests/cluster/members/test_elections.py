"""A cluster without faults keeps its leader, and no request fails: under saturating load, and with distant nodes.

    scripts/soak elections

Each scene lasts HQL_ELECTIONS_SECONDS. The nodes have the default timeouts, or HQL_ELECTION_TIMEOUT_MS and HQL_HEARTBEAT_MS. Without
HQL_ELECTIONS_SECONDS the timeouts are long, and a scene lasts until each of them would have expired.

The clients are Python programs under `hiqlite run`. They overwrite a fixed set of rows, so the databases do not grow.
"""
import contextlib
import dataclasses
import itertools
import json
import os
import re
import subprocess
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import BIN, PATIENCE, STEADY, STEADY_ELECTION_S, Cluster, host_environment, scenes, wait_until
from harness.links import Links

SECONDS = float(os.environ.get("HQL_ELECTIONS_SECONDS", 0))
SAMPLE_S = 2 * STEADY_ELECTION_S + 1
PROGRESS_S = 60
DISK_BYTES_MAX = 2 * 10**9
SHORT_LOG = 'log_keep = "128MiB"\n'  # three logs of the default size would exceed DISK_BYTES_MAX
DATABASES = ("app.db", "bulk.db")
KEYS = 10_000
LARGE_ROWS = 128  # of 64 KiB: 8 MiB in one transaction
READ = "SELECT length(v) FROM small WHERE id = :key"
WRITE = "REPLACE INTO small VALUES (:key, randomblob(200))"
REQUESTS = {
    "read": [READ],
    "scan": ["SELECT sum(length(hex(v))) FROM small"],
    "write": [WRITE],
    "transaction": ["BEGIN IMMEDIATE", READ, WRITE, "COMMIT"],
    "large": [f"WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < {LARGE_ROWS}) "
              "REPLACE INTO large SELECT i, randomblob(65536) FROM n"],
}


@dataclasses.dataclass
class Load:
    """One process on each node."""
    request: str
    threads: int = 1
    pause_s: float = 0  # of a thread after each request, on average
    database: str = "app.db"


# A database has one writer at a time. So the large transactions that keep the disk busy have a database of their own.
SATURATING = [Load("write", 8), Load("transaction", 2), Load("large", pause_s=10), Load("large", database="bulk.db"), Load("read"),
              Load("scan", pause_s=0.05)]
LIGHT = [Load("write", pause_s=1), Load("transaction", pause_s=2), Load("read", pause_s=0.05)]

# Answers each line of its input with the number of requests so far, and the longest one since the last line. Exits at the first error.
PROGRAM = """
import json, os, random, sqlite3, sys, threading, time
path, statements, threads, pause_s, keys, timeout_s = json.loads(sys.argv[1])
lock, done, longest_s = threading.Lock(), 0, 0

def work():
    global done, longest_s
    try:
        db = sqlite3.connect(path, timeout=timeout_s, isolation_level=None)
        while True:
            began, key = time.monotonic(), random.randrange(keys)
            for statement in statements:
                db.execute(statement, {"key": key}).fetchall()
            with lock:
                done, longest_s = done + 1, max(longest_s, time.monotonic() - began)
            if pause_s:
                time.sleep(pause_s * random.uniform(0.5, 1.5))  # tidy: allow(sleep) the pace of the load
    except Exception as error:
        print(f"{path}: {error!r} {getattr(error, 'sqlite_errorcode', '')}", file=sys.stderr, flush=True)
        os._exit(1)

for _ in range(threads):
    threading.Thread(target=work).start()
for _ in sys.stdin:
    with lock:
        print(json.dumps([done, longest_s]), flush=True)
        longest_s = 0
os._exit(0)
"""


class Client:
    def __init__(self, stack, server, load):
        self.load, self.name, self.done = load, f"{load.request} in {load.database} on node {server.node_id}", 0
        path = f"{server.data_dir}-{load.database}"
        plan = json.dumps([path, REQUESTS[load.request], load.threads, load.pause_s, KEYS, PATIENCE])
        self.process = stack.enter_context(subprocess.Popen(
            [BIN, "run", "-c", server.config, "--db", f"{path}={load.database}", "--", sys.executable, "-c", PROGRAM, plan],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, env=host_environment()))
        stack.callback(self.process.terminate)

    def check(self):
        assert self.process.poll() is None, f"a request failed: {self.name}"

    def take_figures(self):
        """The number of requests since the last call, and the seconds of the longest one."""
        self.check()
        print(file=self.process.stdin, flush=True)
        line = self.process.stdout.readline()
        assert line, f"a request failed: {self.name}"
        before, (self.done, longest_s) = self.done, json.loads(line)
        return self.done - before, longest_s


def disk_bytes(folder):
    total = 0
    for parent, _, names in os.walk(folder):
        for name in names:
            with contextlib.suppress(FileNotFoundError):
                total += os.lstat(os.path.join(parent, name)).st_blocks * 512
    return total


class Watch:
    """Three nodes, from the moment at which they have formed a cluster."""

    def __init__(self, stack, workspace, round_trip_s=0):
        self.cluster = Cluster(workspace, 3, SHORT_LOG + ("" if SECONDS else STEADY), default_limits=bool(SECONDS))
        if round_trip_s:
            stack.callback(Links(self.cluster, round_trip_s / 2).close)
        self.servers = self.cluster.start().servers
        for server in self.servers:
            server.run("status", "--wait", "redundant")
        leader = self.cluster.leader()
        for database, table in itertools.product(DATABASES, ("small", "large")):
            leader.execute(f"CREATE TABLE {table}(id INTEGER PRIMARY KEY, v)", db=database)
        status = leader.status()
        self.term = status["term"]
        self.log_starts = [os.path.getsize(server.log_path) for server in self.servers]
        timeouts = [f"{each['key']} = {each['value']}" for each in status["settings"] if each["key"] in ("election_timeout_ms", "heartbeat_ms")]
        print(f"node {leader.node_id} leads term {self.term}; {', '.join(timeouts) or 'default timeouts'}; files in {workspace.path}", flush=True)

    def events(self):
        """The log lines of all nodes. Each begins with its time."""
        found = []
        for server, start in zip(self.servers, self.log_starts, strict=True):
            with open(server.log_path, errors="replace") as log:
                log.seek(start)
                found += [(line.rstrip(), server.node_id) for line in log]
        return [f"node {node}: {line}" for line, node in sorted(found, key=lambda each: each[0].split(" ", 1)[0])]

    def pre_votes(self):
        """Election timeouts that expired. They change the term only if a second node agrees."""
        return sum("pre-candidate in term" in line for line in self.events())

    def likely_cause(self):
        """A transfer skips the pre-vote."""
        events = self.events()
        first = next((at for at, line in enumerate(events) if f" candidate in term {self.term + 1}" in line), None)
        if first is None:
            return "no node campaigned"
        node = events[first].split(":")[0]
        roles = [line for line in events[:first] if line.startswith(node) and " role: " in line]
        if any(f"no longer leader of term {self.term}" in line for line in events[:first]) and roles and "pre-candidate" in roles[-1]:
            return f"the leader heard from no quorum and stepped down; then {node} won a pre-vote"
        if roles and "pre-candidate" in roles[-1]:
            return f"an election timeout: {node} won a pre-vote"
        return f"a leadership transfer, as for a stalled disk: {node} campaigned without a pre-vote"

    def check(self):
        for server in self.servers:
            status = server.status()
            assert status and server.alive(), f"node {server.node_id} has ended, or does not answer"
            assert status["term"] == self.term, f"the term changed from {self.term} to {status['term']}; likely cause: {self.likely_cause()}"
        assert (used := disk_bytes(self.cluster.dir)) < DISK_BYTES_MAX, f"the nodes use {used:,} bytes of disk"

    def progress(self, clients):
        figures = [(client.load.request, *client.take_figures()) for client in clients]
        parts = []
        for request, group in itertools.groupby(sorted(figures), key=lambda each: each[0]):
            _, counts, times = zip(*group, strict=True)
            parts.append(f"{sum(counts):,} {request} (longest {max(times):.2f} s)")
        return (f"term {self.term}, {self.pre_votes()} pre-votes so far; {', '.join(parts)}; "
                f"disk {disk_bytes(self.cluster.dir) / 1e6:,.0f} MB, load average {os.getloadavg()[0]:.1f}")


def keeps_its_leader(workspace, loads, round_trip_s=0):
    with contextlib.ExitStack() as stack:
        watch = Watch(stack, workspace, round_trip_s)
        began, reports = time.monotonic(), 0
        clients = [Client(stack, server, load) for server in watch.servers for load in loads]
        try:
            while (elapsed_s := time.monotonic() - began) < (SECONDS or SAMPLE_S):
                time.sleep(1)  # tidy: allow(sleep) the interval of the checks
                watch.check()
                for client in clients:
                    client.check()
                if elapsed_s // PROGRESS_S > reports:
                    reports += 1
                    print(f"{elapsed_s:5.0f} s: {watch.progress(clients)}", flush=True)
            print(f"{elapsed_s:5.0f} s: {watch.progress(clients)}", flush=True)
            for client in clients:
                wait_until(lambda client=client: client.done or client.take_figures()[0], f"the first {client.name}")
            watch.check()
        except AssertionError:
            events = [line for line in watch.events() if not re.search(r" (log|scrub): ", line)]
            print(f"failed after {time.monotonic() - began:.0f} s; the last events:", *events[-80:], sep="\n", flush=True)
            raise


def saturated(workspace):
    keeps_its_leader(workspace, SATURATING)


def distant(workspace):
    keeps_its_leader(workspace, LIGHT, round_trip_s=0.1)


def transfer_is_noticed(workspace):
    with contextlib.ExitStack() as stack:
        watch = Watch(stack, workspace)
        successor = watch.cluster.followers()[0]
        successor.execute(f"SELECT hql_transfer_leader({successor.node_id})")
        wait_until(lambda: watch.cluster.leader() is successor, "the transfer")
        try:
            watch.check()
        except AssertionError as error:
            assert "a leadership transfer" in str(error), (error, watch.events())
        else:
            raise AssertionError("the new term went unnoticed")


SCENES = scenes(slow=(distant, transfer_is_noticed), soak=(saturated,))
