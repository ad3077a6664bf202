"""A planned change of the leader fails no transaction. Applications on all nodes write with a busy timeout and retry nothing."""
import contextlib
import os
import pathlib
import subprocess
import sys
import threading
from collections import Counter

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import BIN, EXTENSION, PATIENCE, STEADY, Cluster, host_environment, read_plain, scaled, scenes, wait_until

# Its transactions last a few milliseconds, so one of them is open nearly all the time.
APPLICATION = r"""
import itertools, select, sqlite3, sys
extension, config, name = sys.argv[1:]
boot = sqlite3.connect(":memory:", isolation_level=None)
boot.enable_load_extension(True)
boot.load_extension(extension)
boot.execute("SELECT hql_start(?)", (config,)).fetchone()
db = sqlite3.connect("file:hiqlite.db?vfs=hiqlite", uri=True, timeout=120)
for number in itertools.count():
    try:
        with db:
            db.execute("INSERT INTO t VALUES (?)", (f"{name}-{number}",))
            told_to_end = select.select([sys.stdin], [], [], 0.003)[0]
        print("acknowledged", f"{name}-{number}", flush=True)
    except sqlite3.Error as error:
        sys.exit(f"{name}-{number}: {error}; {boot.execute('SELECT hql_last_error()').fetchone()[0]}")
    if told_to_end:
        break
"""


class Application(threading.Thread):
    def __init__(self, server):
        super().__init__(daemon=True)
        self.keys = []
        self.process = subprocess.Popen(["/usr/bin/python3", "-c", APPLICATION, EXTENSION, server.config, f"node{server.node_id}"],
                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, env=host_environment())
        self.start()

    def run(self):
        for line in self.process.stdout:
            self.keys.append(line.split()[1])


def wait_for_writes(applications):
    goals = [len(application.keys) + 3 for application in applications]

    def reached():
        assert all(application.is_alive() for application in applications), "a transaction has failed"
        return all(len(application.keys) >= goal for application, goal in zip(applications, goals, strict=True))
    wait_until(reached, "more writes of each application")


@contextlib.contextmanager
def under_load(workspace, writing_nodes):
    """The cluster, and a function that waits for more writes. At the end every node has each acknowledged row once."""
    cluster, applications = Cluster(workspace, 3, STEADY).start(), []
    try:
        cluster.servers[0].run("status", "--wait", "redundant")
        cluster.servers[0].execute("CREATE TABLE t(key TEXT)")
        cluster.wait_equal()
        applications += [Application(cluster.servers[node - 1]) for node in writing_nodes]
        wait_for_writes(applications)
        yield cluster, lambda: wait_for_writes(applications)
        for application in applications:
            application.process.stdin.close()
            assert application.process.wait(PATIENCE) == 0
            application.join()
        cluster.wait_equal()
        acknowledged = Counter(key for application in applications for key in application.keys)
        for server in cluster.servers:
            assert Counter(read_plain(server.file(), "SELECT key FROM t")) == acknowledged, f"node {server.node_id}"
    finally:
        for application in applications:
            application.process.kill()
        cluster.kill()


def lead(cluster, server):
    if cluster.leader() is not server:
        server.execute(f"SELECT hql_transfer_leader({server.node_id})")


def transfers(workspace):
    with under_load(workspace, (1, 2, 3)) as (cluster, more_writes):
        for turn in range(scaled(20, 300, 3000)):
            lead(cluster, cluster.servers[turn % 3])
            more_writes()


def restarts_of_the_leader(workspace):
    with under_load(workspace, (2, 3)) as (cluster, more_writes):
        first = cluster.servers[0]
        for _ in range(scaled(6, 100, 1000)):
            lead(cluster, first)
            more_writes()
            first.stop()
            more_writes()
            first.start().run("status", "--wait", "redundant")


def demotions_of_the_leader(workspace):
    with under_load(workspace, (1, 2, 3)) as (cluster, more_writes):
        for _ in range(scaled(6, 100, 1000)):
            leader = cluster.leader()
            leader.execute(f"SELECT hql_member_demote({leader.node_id})")
            more_writes()
            leader.execute(f"SELECT hql_member_promote({leader.node_id})")
            leader.run("status", "--wait", "redundant")


def has_a_socket(pid):
    return any(path.is_socket() for path in pathlib.Path(f"/proc/{pid}/fd").iterdir() if int(path.name) > 2)


def status_waits_across_a_restart(workspace):
    """The node that `status --wait` has asked ends before it is healthy. The next one on that directory answers."""
    cluster = Cluster(workspace, 3, STEADY)
    first = cluster.servers[0]
    for end in (first.stop, first.kill):
        try:
            first.start()
            wait_until(first.status, "the node to answer")
            with subprocess.Popen([BIN, "status", "-c", first.config, "--wait", "redundant", "--timeout", "60000", "--field", "redundant"],
                                  stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True, env=host_environment()) as waiting:
                wait_until(lambda pid=waiting.pid: has_a_socket(pid), "the command to ask")
                end()
                cluster.start()
                assert (waiting.stdout.read(), waiting.wait()) == ("true\n", 0)
        finally:
            cluster.kill()


SCENES = scenes(status_waits_across_a_restart, slow=(transfers, restarts_of_the_leader, demotions_of_the_leader))
