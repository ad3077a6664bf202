"""Snapshot transfers: what they keep across a restart, what they cost, and what they show."""
import contextlib
import glob
import json
import os
import resource
import shutil
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import STEADY, Cluster, read_plain, scaled, scenes, wait_until  # noqa: E402
from harness.large_database import grow, pages_came  # noqa: E402
from harness.links import Links  # noqa: E402
from harness.steady_writer import Writer, ask, check, floor_of  # noqa: E402

MIB = 1 << 20
SIZE = 16_000_000
SHORT_LOG = STEADY + 'log_keep = "1MiB"\nwal_size = "256KiB"\nscrub_interval_ms = 0\n'


class MeteredLinks(Links):
    limits = {}

    def stall_after(self, node, count):
        """`node` gets that many bytes more, and then none until heal()."""
        self.limits = {node: self.bytes_to[node] + count}

    def wait_while_stalled(self, pair, receiver):
        with self.healed:
            self.healed.wait_for(lambda: self.bytes_to[receiver] < self.limits.get(receiver, float("inf")))

    def heal(self):
        self.limits = {}
        super().heal()


@contextlib.contextmanager
def one_node_away(workspace):
    """(cluster, links, leader, the killed node)"""
    cluster = Cluster(workspace, 3, SHORT_LOG)
    links = MeteredLinks(cluster)
    try:
        cluster.start().wait_healthy()
        away = cluster.followers()[0]
        away.kill()
        yield cluster, links, cluster.leader(), away
    finally:
        cluster.kill()
        links.heal()
        links.close()


def forget_log(cluster):
    """Only a snapshot can bring what was written so far."""
    leader = cluster.leader()
    end = leader.status()["commit_index"]
    leader.execute("CREATE TABLE IF NOT EXISTS filler AS SELECT 1 AS v", db="filler.db")
    while any(server.alive() and floor_of(server) <= end for server in cluster.servers):
        leader.execute("UPDATE filler SET v = randomblob(300000)", db="filler.db")


def in_tenants(server, count, sql="CREATE TABLE t AS SELECT {} AS v"):
    options = [json.dumps({"db": f"t{number}.db", "timeout_ms": 60000}) for number in range(count)]
    ask(server, ";\n".join(f"SELECT hql_execute_opts('{each}', '{sql.format(number)}')" for number, each in enumerate(options)))


def spools(server):
    return glob.glob(server.file("@snapshot/*"))


def wait_joined(cluster, node):
    wait_until(lambda: node.status() and pages_came(node), "the snapshot")
    node.run("status", "--wait", "healthy")
    cluster.wait_equal()
    assert read_plain(node.file(), "PRAGMA integrity_check") == ["ok"]
    wait_until(lambda: not os.path.exists(node.file("@snapshot")), "the removal of the spools")
    assert not glob.glob(node.file("*set-aside*"))


def resumes_from_another_sender(workspace):
    """After kill -9. One page of the spool is damaged meanwhile. The spool itself becomes the database."""
    with one_node_away(workspace) as (cluster, links, leader, node):
        grow(leader, SIZE)
        forget_log(cluster)
        shutil.rmtree(node.data_dir)
        links.stall_after(node.node_id, 12 * MIB)
        node.start(wait_ready=False)
        wait_until(lambda: spools(node) and max(map(os.path.getsize, spools(node))) >= 10 * MIB, "most of the pages")
        node.kill()
        spool = max(spools(node), key=os.path.getsize)
        with open(spool, "r+b") as file:
            os.pwrite(file.fileno(), b"damage", 100 * 4096)
            ask(leader, "SELECT hql_transfer_leader()")
            links.heal()
            node.start(wait_ready=False)
            wait_joined(cluster, node)
            assert os.path.samestat(os.fstat(file.fileno()), os.stat(node.file()))
        assert sum(pages_came(node)) * 4096 < SIZE - 9 * MIB, pages_came(node)
        assert os.path.getsize(node.file() + "-wal") < MIB


def failed_installation_is_shown_and_resumes(workspace):
    """A link that leads nowhere is in the way of the shared state, which is saved after all databases are in place."""
    with one_node_away(workspace) as (cluster, _, leader, node):
        grow(leader, SIZE // 2)
        in_tenants(leader, 2)
        forget_log(cluster)
        shutil.rmtree(node.data_dir + "/shared", ignore_errors=True)
        os.symlink("missing", node.data_dir + "/shared")
        node.start(wait_ready=False)
        wait_until(lambda: "snapshot transfer failed" in (node.status() or {}).get("last_error", ""), "the error")
        wait_until(lambda: " E node: snapshot transfer failed" in node.tail(200), "the error in the log")
        assert os.path.exists(node.file("t1.db"))
        node.kill()
        os.remove(node.data_dir + "/shared")
        ask(leader, "SELECT hql_drop_database('t1.db'); SELECT hql_snapshot()")
        node.start(wait_ready=False)
        wait_joined(cluster, node)
        assert sum(pages_came(node)) * 4096 < MIB, pages_came(node)
        assert not glob.glob(node.file("t1.db*"))


def many_databases_with_few_descriptors(workspace):
    """Views of all databases would need more descriptors than the sender has. Both nodes show the progress."""
    count, limit = scaled(70, 300, 1000), 512
    with one_node_away(workspace) as (cluster, links, leader, node):
        for server in cluster.servers:
            if server.alive():
                resource.prlimit(server.process.pid, resource.RLIMIT_NOFILE, (limit, limit))
        in_tenants(leader, count)
        forget_log(cluster)
        links.farther_s[node.node_id] = 0.25  # so that the transfer can be watched
        node.start(wait_ready=False, before=("prlimit", f"--nofile={limit}:{limit}"))
        sent = wait_until(lambda: [each for each in cluster.leader().status()["sending"] if each["databases_done"]], "the sender's progress")[0]
        assert sent["to"] == node.node_id and sent["databases_total"] > count and 0 < sent["bytes_done"] <= sent["bytes_total"], sent
        links.stall_after(node.node_id, 0)
        wait_until(lambda: f"of {sent['databases_total']} databases" in node.run("status", check=False).stdout, "the receiver's progress")
        links.farther_s.clear()
        links.heal()
        writer = Writer(cluster, leader, rows_max=100)
        try:
            wait_until(lambda: pages_came(node), "the snapshot")
        finally:
            rows = writer.stop()
        wait_joined(cluster, node)
        check(cluster, rows)
        for number in 0, count - 1:
            assert read_plain(node.file(f"t{number}.db"), "SELECT v FROM t") == [str(number)]
        wait_until(lambda: not leader.status()["sending"], "the end of the transfer on the sender")
        assert "snapshot" not in leader.status()["last_error"] + node.status()["last_error"]


def replay_of_many_databases_with_few_descriptors(workspace):
    """As after a snapshot under writes: each database has a backlog, and they cannot all be open."""
    count = scaled(60, 300, 1000)
    cluster = Cluster(workspace, 3, STEADY).start().wait_healthy()
    try:
        leader, node = cluster.leader(), cluster.followers()[0]
        node.kill()
        in_tenants(leader, count)
        for _ in range(3):
            in_tenants(leader, count, "INSERT INTO t VALUES ({})")
        end, used = leader.status()["commit_index"], []
        node.start(wait_ready=False, before=("prlimit", "--nofile=400:400"))

        def replayed():
            used.append(len(os.listdir(f"/proc/{node.process.pid}/fd")))
            return used[-1] >= 350 or (node.status() or {}).get("applied_index", 0) >= end
        wait_until(replayed, "the replay")
        assert max(used) < 350 and not pages_came(node), max(used)
    finally:
        cluster.kill()


def old_copy_that_differs_everywhere(workspace):
    """The pages go through the -wal, in several slices. A checkpoint follows although nobody writes."""
    with one_node_away(workspace) as (cluster, _, leader, node):
        node.start()
        grow(leader, SIZE // 2)
        cluster.wait_equal()
        node.stop()
        leader.execute("UPDATE big SET v = CAST('renewed' || hex(zeroblob(50000)) AS BLOB)")
        forget_log(cluster)
        node.start(wait_ready=False)
        wait_joined(cluster, node)

        def rows_in_the_file():
            with open(node.file(), "rb") as file:
                return file.read().count(b"renewed")
        wait_until(lambda: rows_in_the_file() >= 80, "a checkpoint")


SCENES = scenes(slow=(resumes_from_another_sender, failed_installation_is_shown_and_resumes, many_databases_with_few_descriptors,
                      replay_of_many_databases_with_few_descriptors, old_copy_that_differs_everywhere))
