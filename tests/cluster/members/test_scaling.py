"""Nodes with node_id_from = "k8s": the members follow `nodes`, and nothing else shrinks the cluster (docs/operations/kubernetes.md, "Scale")."""
import os
import re
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import PATIENCE, STEADY, Server, free_ports, read_plain, scenes, wait_until  # noqa: E402
from harness.steady_writer import ask  # noqa: E402

SETTINGS = 'secret_raft = "0123456789abcdefgh"\nwal_size = "1MiB"\n' + STEADY


class Pods:
    """Pods by their node id. Each keeps the `nodes` that it was started with."""

    def __init__(self, workspace, count):
        self.folder, self.port, self.pods, self.rows = workspace.path, free_ports(6), {}, 0
        self.start(range(1, count + 1), count)
        self.wait_voters(range(1, count + 1))
        self.pods[1].execute("CREATE TABLE t(id INTEGER PRIMARY KEY)")

    def line(self, node_id):
        return f'"{node_id} 127.0.0.1:{self.port + node_id - 1} 127.0.0.1:{self.port + node_id + 99}"'

    def server(self, node_id, text):
        server = Server(f"{self.folder}/node{node_id}.toml", f"{self.folder}/data{node_id}", node_id)
        with open(os.open(server.config, os.O_CREAT | os.O_WRONLY | os.O_TRUNC, 0o600), "w", encoding="ascii") as file:
            file.write(f'{SETTINGS}data_dir = "data{node_id}"\nnode_id = {node_id}\n{text}')
        self.pods[node_id] = server
        return server

    def start(self, ids, replicas):
        for node_id in ids:
            nodes = ", ".join(self.line(each) for each in range(1, replicas + 1))
            self.server(node_id, f"nodes = [{nodes}]\n").start(HQL_NODE_ID_FROM="k8s", HOSTNAME=f"db-{node_id - 1}")

    def stop(self, ids):
        for node_id in ids:
            self.pods.pop(node_id).stop()

    def restart(self, ids, replicas):
        """One after the other, each when the one before it is ready."""
        for node_id in ids:
            self.stop([node_id])
            self.start([node_id], replicas)
            self.wait_ready([node_id])
            self.write(node_id)

    def wait_ready(self, ids):
        for node_id in ids:
            wait_until(lambda pod=self.pods[node_id]: (pod.status() or {}).get("state") == "healthy", f"node {node_id} to be ready")

    def voters(self, of):
        return sorted(member["id"] for member in (of.status() or {}).get("members", []) if member["role"] != "learner")

    def wait_voters(self, ids):
        for pod in self.pods.values():
            wait_until(lambda pod=pod: self.voters(pod) == list(ids), f"node {pod.node_id} to have the voters {list(ids)}")
        self.wait_ready(self.pods)

    def write(self, node_id):
        self.rows += 1
        self.pods[node_id].execute(f"INSERT INTO t VALUES ({self.rows})", timeout_ms=int(PATIENCE * 1000))

    def check_rows(self):
        for pod in self.pods.values():
            wait_until(lambda pod=pod: read_plain(pod.file(), "SELECT count(*) FROM t") == [str(self.rows)], f"the rows on node {pod.node_id}")

    def keep_voters(self, ids):
        """Looks after more than twice the time that a node waits before it asks for a removal."""
        first = next(iter(self.pods.values()))
        assert ask(first, "SELECT hql_listen('silence'); SELECT hql_poll(2500) IS NULL")[-1] == "1"
        for pod in self.pods.values():
            assert self.voters(pod) == list(ids), pod.tail()


def up_down_and_up(workspace):
    pods = Pods(workspace, 3)
    pods.write(1)
    pods.start([4, 5], 5)
    pods.wait_voters([1, 2, 3, 4, 5])
    pods.restart([3, 2, 1], 5)

    pods.stop([4, 5])
    pods.restart([3], 3)
    pods.wait_voters([1, 2, 3])  # the first restart is enough, so the others keep the quorum
    pods.restart([2, 1], 3)
    pods.pods.pop(3).kill()
    pods.wait_ready([1, 2])
    pods.write(1)
    pods.start([3], 3)

    pods.start([4, 5], 5)  # on the volumes that they had
    pods.wait_voters([1, 2, 3, 4, 5])
    pods.write(5)
    pods.check_rows()

    # The old pods have listed earlier pods 4 and 5, and not yet these.
    pods.stop([4, 5])
    pods.restart([3], 3)
    pods.keep_voters([1, 2, 3, 4, 5])


def outages_remove_nobody(workspace):
    pods = Pods(workspace, 3)
    by_hand = pods.server(6, f'nodes = [{pods.line(6)}]\njoin = ["127.0.0.1:{pods.port}"]\n')
    by_hand.start()
    pods.start([4], 4)
    pods.wait_voters([1, 2, 3, 4, 6])
    pods.stop([4, 6])
    pods.restart([3, 2, 1], 3)  # in the middle of a scale-up
    pods.keep_voters([1, 2, 3, 4, 6])
    pods.restart([3, 2, 1], 4)
    pods.keep_voters([1, 2, 3, 4, 6])


def below_the_majority(workspace):
    pods = Pods(workspace, 3)
    pods.write(3)
    pods.stop([1, 2, 3])
    pods.start([1], 1)
    wait_until(lambda: "lists 1 of the 3 voters" in pods.pods[1].status()["last_error"], "the node to say what is wrong")
    assert pods.pods[1].status()["state"] == "no_quorum"
    assert re.search(r"\nlast error: `nodes` lists .* \(\d+ (s|min) ago\)\n", pods.pods[1].run("status").stdout)
    pods.start([2], 3)
    pods.wait_ready([1, 2])
    wait_until(lambda: "lists 1 of" not in pods.pods[1].status()["last_error"], "the error to end with its cause")
    pods.keep_voters([1, 2, 3])  # pod 3 is late
    pods.start([3], 3)
    pods.wait_voters([1, 2, 3])
    pods.restart([1], 3)
    pods.check_rows()

    # The way down to one node, and back.
    for node_id in (3, 2):
        assert ask(pods.pods[1], f"SELECT hql_member_remove({node_id})") == ["1"]
        removed = pods.pods.pop(node_id)
        wait_until(lambda removed=removed: removed.status()["state"] == "stopped", "the removed pod to stop")
        pods.keep_voters(range(1, node_id))
        removed.stop()
    pods.restart([1], 1)
    pods.start([2, 3], 3)
    pods.wait_voters([1, 2, 3])
    pods.check_rows()


SCENES = scenes(outages_remove_nobody, slow=(up_down_and_up, below_the_majority))
