"""With default settings a brief fault costs time, and nothing else (docs/internals/test-suites.md, "Brief faults").

    [HQL_SEED=N] [HQL_FAULTS_SECONDS=S] [HQL_FAULTS_KINDS="reset deaf_leader"] scripts/pytest -s -m soak tests/faults/test_brief_soak.py

It has each kind of fault once, and then random ones until the time is over. The scene `brief_faults_through_mount` gives every launcher --mount.
"""
import contextlib
import json
import os
import random
import signal
import threading
import time

import drivers
from brief_client import BriefClient
from brief_journal import Fault, Journal
from brief_rules import ROWS, row_violations
from harness import Cluster, new_seed, read_plain, scaled, scenes, wait_until
from harness.links import Links, sleep_until
from harness.slow_disks import SlowDisks
from nodes import descendants, send_signal
from report import Report
from support.mount import REPORTING_MOUNT, need_mount

DISK_S, PAUSE_S, UNTIL_REPLACED = (2, 5), (0.3, 1.5), (0, 0)
# Each is a method of Weather: whom it hits, and for how long.
FAULTS = {
    "stall_disk": ("any", DISK_S),
    "stall_all_disks": ("any", DISK_S),
    "reset": ("any", UNTIL_REPLACED),
    "stall_connection": ("any", UNTIL_REPLACED),
    "pause_follower": ("follower", PAUSE_S),
    "pause_machine": ("follower", PAUSE_S),
    "pause_link": ("follower", PAUSE_S),
    "deaf_leader": ("leader", PAUSE_S),
}
KINDS = os.environ.get("HQL_FAULTS_KINDS", "").replace(",", " ").split() or list(FAULTS)
SECONDS = float(os.environ.get("HQL_FAULTS_SECONDS") or scaled(0, 3600, 8 * 3600))
DELAY_S = 0.001  # each way
CALM_S = (1, 2)
AIM_S = 2  # the longest wait for a slow transaction to begin


class Weather:
    """The faults. Each is a context that takes its victim and another node, and gives the words for its target."""

    def __init__(self, workspace, journal, cluster):
        self.journal, self.cluster, self.clients = journal, cluster, []
        self.rng = random.Random(journal.seed)
        self.links, self.disks = Links(cluster, DELAY_S), SlowDisks(workspace)

    @contextlib.contextmanager
    def stall_disk(self, victim, _):
        with self.disks.stalled([victim]):
            yield f"of node {victim.node_id}"

    @contextlib.contextmanager
    def stall_all_disks(self, *_):
        with self.disks.stalled(self.cluster.servers):
            yield "of the cluster"

    @contextlib.contextmanager
    def break_connection(self, victim, peer, how):
        ends = victim.node_id, peer.node_id, self.rng.choice(["control", "data"])
        getattr(self.links.connection(*ends), how)()
        yield "{}-{} {}".format(*ends)
        self.links.connection(*ends)

    def reset(self, victim, peer):
        return self.break_connection(victim, peer, "reset")

    def stall_connection(self, victim, peer):
        return self.break_connection(victim, peer, "stall")

    @contextlib.contextmanager
    def pause_follower(self, victim, _, programs=()):
        with contextlib.ExitStack() as stack:
            for pid in victim.process.pid, *programs:
                stack.callback(send_signal, pid, signal.SIGCONT)
                send_signal(pid, signal.SIGSTOP)
            yield f"node {victim.node_id}"

    def pause_machine(self, victim, peer):
        launchers = [launcher.pid for client in self.clients if client.server is victim and (launcher := client.launcher)]
        return self.pause_follower(victim, peer, [pid for launcher in launchers for pid in (launcher, *descendants(launcher))])

    @contextlib.contextmanager
    def pause_link(self, victim, peer):
        others = self.rng.choice([[peer.node_id], [server.node_id for server in self.cluster.servers if server is not victim]])
        self.links.stall([victim.node_id], others)
        yield f"from node {victim.node_id} to {others}"
        self.links.heal()

    @contextlib.contextmanager
    def deaf_leader(self, victim, _):
        self.links.stall_to(victim.node_id)
        yield f"node {victim.node_id}"
        self.links.heal()

    def aim(self, server):
        """Transactions are short, so few faults would meet one by chance."""
        running, share = [client for client in self.clients if client.server is server and client.pid], self.rng.random()
        if running:
            running[int(share * len(running))].slow_work = is_open = threading.Event()
            self.journal.report.counts["fault in a slow transaction"] += is_open.wait(AIM_S)

    def calm(self):
        since = time.time()
        sleep_until(time.monotonic() + self.rng.uniform(*CALM_S))

        def all_wrote():
            writers = [client for client in self.clients if client.wrote_at > since]
            return any(client.is_singleton for client in writers) and all(client.is_singleton or client in writers for client in self.clients)
        wait_until(all_wrote, "a write of each program")
        wait_until(lambda: all((server.status() or {}).get("redundant") for server in self.cluster.servers), "a redundant cluster")

    def round(self, kind):
        whom, lengths_s = FAULTS[kind]
        leader = self.cluster.leader()
        term, followers = leader.status()["term"], [server for server in self.cluster.servers if server is not leader]
        victim = self.rng.choice({"leader": [leader], "follower": followers, "any": [leader, *followers]}[whom])
        peer = self.rng.choice([server for server in (leader, leader, *followers) if server is not victim])
        self.aim(self.rng.choice([victim, victim, peer, None]))
        fault = Fault(kind, leader=leader.node_id, planned_s=self.rng.choice([lengths_s[1], self.rng.uniform(*lengths_s)]))
        self.journal.faults.append(fault)
        try:
            with getattr(self, kind)(victim, peer) as fault.target:
                sleep_until(time.monotonic() + fault.planned_s)
            fault.lasted_s = time.time() - fault.began
            self.calm()
        except AssertionError as error:
            self.journal.violation("no recovery", str(error))
        fault.new_terms = self.cluster.leader().status()["term"] - term
        self.journal.end_round()

    def run(self):
        self.calm()
        print("running:", *(client.name for client in self.clients if client.pid), flush=True)
        first, end = self.rng.sample(KINDS, len(KINDS)), time.monotonic() + SECONDS
        while first or time.monotonic() < end:
            self.round(first.pop() if first else self.rng.choice(KINDS))
            assert all(server.alive() for server in self.cluster.servers), "a node has ended"


def end_clients(clients):
    for client in clients:
        client.stopping.set()
    for client in clients:
        client.join()
    for client in sorted(clients, key=lambda client: bool(client.pid)):  # standbys first, or one would take over
        client.end_launcher()


def final_rows(cluster):
    """The write before it ends every commit whose outcome was unknown."""
    cluster.leader().execute("CREATE TABLE last (n)", db=drivers.DATABASE)
    cluster.wait_equal(drivers.DATABASE)
    sql = "PRAGMA integrity_check; SELECT json_array(id, token) FROM entries ORDER BY id"
    states = {tuple(read_plain(server.file(drivers.DATABASE), sql)) for server in cluster.servers}
    assert len(states) == 1, "the nodes differ"
    integrity, *rows = states.pop()
    assert integrity == "ok", integrity
    return map(json.loads, rows)


def brief_faults(workspace, options=(), singleton_options=()):
    assert set(KINDS) <= set(FAULTS), f"HQL_FAULTS_KINDS takes {' '.join(FAULTS)}"
    node, python = drivers.better_sqlite3(), (["/usr/bin/python3", "-B", drivers.source("returning.py")], {})
    programs = {"python": python, "nodejs": ([node.words[0], drivers.source("returning.cjs")], node.environment), "singleton": python}
    seed, report, cluster = new_seed(), Report(workspace.path), Cluster(workspace, 3, default_limits=True)
    print(f"HQL_SEED={seed}, files in {workspace.path}", flush=True)
    journal = Journal(report, seed, cluster.servers)
    weather = Weather(workspace, journal, cluster)
    weather.disks.start(cluster.servers)
    for server in cluster.servers:
        server.run("status", "--wait", "redundant")
    cluster.leader().execute("CREATE TABLE entries (id INTEGER PRIMARY KEY, token TEXT)", db=drivers.DATABASE)
    weather.clients = [BriefClient(journal, server, kind, singleton_options if kind == "singleton" else options, *program)
                       for server in cluster.servers for kind, program in programs.items()]
    for client in weather.clients:
        client.start()
    with report.part("the run"):
        weather.run()
    with report.part("the end of the programs"):
        end_clients(weather.clients)
    journal.judge_new_requests()
    with report.part("the check"):
        for violation in row_violations(journal.requests, final_rows(cluster)):
            journal.violation(*violation)
    journal.print_summary()
    report.counts["stalled syncs"] = weather.disks.delayed_syncs(cluster.servers)
    report.require(dict.fromkeys([*ROWS, "singleton starts"], 1) | {"stalled syncs": sum("disk" in kind for kind in KINDS)})
    report.conclude(seed)


def brief_faults_through_mount(workspace):
    """The rules are the same, with one exception. The mount sees no SQL, so a commit that fails on a deposed leader ends any program
    with status 74, not only one that has its row already. The singleton must not start again, so it asks for an error instead."""
    need_mount()
    brief_faults(workspace, ["--mount"], REPORTING_MOUNT)


SCENES = scenes(soak=(brief_faults, brief_faults_through_mount))
