"""What the scenes of brief faults share: a cluster whose links and disks a scene controls, and programs under `hiqlite run`."""
import contextlib
import os
import sys
import time

from harness import STEADY, Cluster, named, wait_until
from harness.links import Links, sleep_until
from harness.slow_disks import SlowDisks
from support.mount import REPORTING_MOUNT, need_mount

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), "run"))
from launching import Machine, ask, is_running  # noqa: E402, F401

DEFAULTS = ""


def last_for(seconds):
    sleep_until(time.monotonic() + seconds)


def send(program, sql):
    print(sql, file=program.stdin, flush=True)


def answer(program):
    return program.stdout.readline().strip()


class Stage(contextlib.ExitStack):
    """app.db has the table t. `leader` and `followers` are the roles at the start. With `links=None` the nodes connect directly."""

    options = ()  # of the launchers; through_mount() sets them for the process of one test

    def __init__(self, workspace, settings=STEADY, count=3, links=Links):
        super().__init__()
        self.cluster = Cluster(workspace, count, settings)
        self.servers, self.links, self.disks = self.cluster.servers, links and links(self.cluster), SlowDisks(workspace)
        self.disks.start(self.servers)
        for server in self.servers:
            server.run("status", "--wait", "redundant" if count > 2 else "healthy")
        wait_until(lambda: all((status := server.status())["cluster_format"] == status["format"] for server in self.servers), "the newest format")
        self.leader = self.cluster.leader()
        self.followers = [server for server in self.servers if server is not self.leader]
        self.leader.execute("CREATE TABLE t(x)", db="app.db")
        self.machines = {server: self.enter_context(Machine(workspace, f"machine{server.node_id}", server)) for server in self.servers}

    def program(self, server):
        program = self.machines[server].start_sql(options=self.options)
        assert ask(program, "SELECT 1 FROM t LIMIT 0") == "[]"
        return program

    def apart(self, server):
        """The groups for Links that isolate this node."""
        return [server.node_id], [other.node_id for other in self.servers if other is not server]

    def terms(self):
        return {server.status()["term"] for server in self.servers if server.alive()}

    def wait_for_another_leader(self):
        wait_until(lambda: any(server.status()["role"] == "leader" for server in self.followers), "another leader")

    @contextlib.contextmanager
    def stalled_disks(self, servers):
        """A write makes a sync hang on each of them. It must succeed in the end."""
        writer = self.program(self.followers[-1] if self.followers else self.leader)
        before = {server: self.disks.delayed_syncs([server]) for server in servers}
        with self.disks.stalled(servers):
            send(writer, "INSERT INTO t VALUES ('stalled')")
            wait_until(lambda: all(self.disks.delayed_syncs([server]) > count for server, count in before.items()), "the syncs to hang")
            yield
        assert answer(writer) == "[]"


def through_mount(*listed):
    """The same scenes, with programs under --mount."""
    def play(scene, workspace):
        need_mount()
        Stage.options = REPORTING_MOUNT
        scene(workspace)
    return [named(f"{scene.__name__}_through_mount", play, scene) for scene in listed]
