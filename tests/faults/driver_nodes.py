"""The nodes of test_drivers.py, for the nemesis. Their applications are the programs of drivers.py.

A node runs in a program that loads the extension, in a launcher's `hiqlite serve`, or in a replacement server. Each change of that is left
to the product.
"""
import collections
import contextlib
import itertools
import random
import signal
import threading

from driver_client import DriverClient, Rush
from drivers import DATABASE, LAUNCHER
from harness import PATIENCE, read_proc, wait_until
from nemesis import KINDS, Nemesis
from nodes import Node, Nodes, descendants, send_signal, thread_states

SLOW_IDIOMS = ("returning", "commit_again", "release_again", "transaction", "savepoints", "increment")
# These are the likeliest to fail the commit of an open transaction.
FAIL_COMMITS = (*4 * ["kill_owner"], *3 * ["partition_leader"], "pause_leader", "kill_leader", "lose_quorum")


class DriverNode(Node):
    def __init__(self, nodes, server):
        super().__init__(nodes, server)
        self.clients = []

    def start(self):
        """Starts the programs that are missing. If the node is down, a random one starts it."""
        for client in self.nodes.rng.sample(self.clients, len(self.clients)):
            if not client.wanted.is_set():
                client.wanted.set()
                wait_until(self.status, f"node {self.id} to answer")

    def processes(self):
        """{client: its process ids, parents first}"""
        with self.nodes.lock:
            return {client: [client.app.process.pid, *descendants(client.app.process.pid)] for client in self.clients if client.app}

    def pids(self):
        return [pid for pids in self.processes().values() for pid in pids] + self.successors()

    def attached(self):
        def programs():
            owner = self.owner()
            return [pid for pids in self.processes().values() for pid in pids if pid != owner and self.is_program(pid)]
        return wait_until(programs, f"a program that is attached to node {self.id}")

    def is_program(self, pid):
        """Launchers and servers name the configuration in their arguments."""
        return (words := read_proc(f"/proc/{pid}/cmdline")) and self.server.config not in words

    def kill(self, pids):
        """A program that is killed stays down until start(). A launcher ends with its program."""
        with self.nodes.lock:
            for client, own in self.processes().items():
                if any(pid in pids and (pid == own[0] or self.is_program(pid)) for pid in own):
                    client.wanted.clear()
                    client.app.killed = True
            for pid in pids:
                send_signal(pid, signal.SIGKILL)
        wait_until(lambda: all(thread_states(pid) <= {"Z"} for pid in pids), f"the processes {pids} to end")

    def kill_all(self):
        with self.nodes.lock:
            for client in self.clients:
                client.wanted.clear()

        def gone():
            self.kill(pids := [pid for pid in self.pids() if thread_states(pid) - {"Z"}])
            return not pids and all(read_proc(f"/proc/{pid}/cmdline") for pid in self.nodes.orphans())  # empty during an exec
        wait_until(gone, f"the processes of node {self.id} to end")


class DriverNodes(Nodes):
    NODE = DriverNode
    ENDINGS = (signal.SIGKILL, signal.SIGTERM)  # of the children of a launcher that was killed

    def __init__(self, workspace, programs, pipeline, seed, clock, report):
        super().__init__(workspace, 3, pipeline, seed, clock, report)
        self.rng = random.Random(f"{seed} nodes")
        self.lock = threading.RLock()  # held while a process is started or killed
        self.calls, self.acknowledged_id = [], 0
        uses = [(program, way) for program in programs for way in program.ways]
        self.rng.shuffle(uses)
        uses.sort(key=lambda use: use[1] == LAUNCHER)  # each node gets both kinds
        self.clients = [DriverClient(self, self.all[number % len(self.all)], *use) for number, use in enumerate(uses)]
        for client in self.clients:
            client.node.clients.append(client)
            client.start()

    def apps(self):
        return [app for client in self.clients if (app := client.app)]

    def orphans(self):
        with self.lock:
            return super().orphans()

    @contextlib.contextmanager
    def lost_commit(self, node, rng, lose_quorum, overtake):
        """The partition lasts until all programs have answered. So their claim never commits, and every UNIQUE error about it is false."""
        rush, write = Rush(node, f"lost-{self.clock.now()}"), "UPDATE counter SET touched = random()"
        for client in self.clients:
            client.join_rush(rush)
        try:
            wait_until(lambda: len(rush.waiting) == len(self.clients), "all programs to rest", 2 * PATIENCE)
            node.server.execute(write, DATABASE, check=False)  # fetches the write lease
            lose_quorum()
            rush.begun.set()
            overtake(write, DATABASE)
            wait_until(lambda: not any(client.rush for client in node.clients), "the answers of the minority", 2 * PATIENCE)
        finally:
            rush.begun.set()
            rush.ended.set()
        yield

    def late_clients(self, command):
        """With "prove" it waits until each idiom of each program has worked again. With "stop" it waits for the last answers."""
        since = self.clock.now()
        for client in self.clients:
            client.hurry(since) if command == "prove" else client.stop()

        def is_late(client):
            return client.is_alive() and (command == "stop" or not client.idioms or client.unproven())
        with contextlib.suppress(AssertionError):  # the caller reports the late ones
            wait_until(lambda: not any(map(is_late, self.clients)), "the clients", 2 * PATIENCE)
        assert command == "stop" or all(client.is_alive() for client in self.clients), "a client has crashed"
        late = {node: [client.describe() for client in node.clients if is_late(client)] for node in self.all}
        for client in self.clients:
            client.hurry(-1)
        return {node: clients for node, clients in late.items() if clients}


class AimingNemesis(Nemesis):
    """Only one transaction is open at a time, and briefly. So before each fault one program begins a slow one, and the fault prefers its node."""

    RANDOM_KINDS = (*KINDS, *2 * FAIL_COMMITS)
    # With lost_write=exit, the owner of a node may end after a fault. DriverClient and check_logs() judge every such end.
    TRANSIENT_ERRORS = (*Nemesis.TRANSIENT_ERRORS, "HQL_NOT_STARTED")

    def __init__(self, nodes, rng):
        super().__init__(nodes, None, rng)
        self.target = None
        self.idioms = collections.defaultdict(lambda: itertools.cycle(SLOW_IDIOMS))  # each kind of fault meets them in turn

    def round(self, kinds, seconds):
        if kinds[0] != "lose_quorum":  # it has a load of its own
            self.aim(kinds[0])
        super().round(kinds, seconds)

    def aim(self, kind):
        idiom = next(self.idioms[kind])
        able = [client for client in self.nodes.clients if idiom in client.idioms]
        if idiom == "returning":
            able = [client for client in able if client.program.commits_in_reset]
        client = self.rng.choice([client for client in able if self.is_exposed(client, kind)] or able)
        self.target = client.node
        self.report.counts["fault in an open transaction"] += client.begin_slow_work(idiom)

    def is_exposed(self, client, kind):
        """Its program survives the fault, but its node fails."""
        if kind == "kill_owner":
            return (app := client.app) and app.process.pid != client.node.owner()
        return kind not in ("partition_leader", "pause_leader") or client.node is self.nodes.leader()

    def choose(self, candidates):
        return self.target if self.target in candidates else super().choose(candidates)
