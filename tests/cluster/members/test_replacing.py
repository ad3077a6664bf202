"""Nodes that lose their data for good. One after the other, as fast as `--wait redundant` allows: no quorum is lost, and no row. Too many at
once: `hiqlite bootstrap --force` goes on with the node that has the longest log, and what is left of the old cluster does not go on beside it."""
import os
import shutil
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import BIN, PATIENCE, Cluster, host_environment, read_plain, scenes, wait_until  # noqa: E402

ROWS = 20


class Rows:
    """What was acknowledged."""

    def __init__(self, cluster):
        self.cluster, self.last = cluster, 0
        cluster.leader().execute("CREATE TABLE t(id INTEGER PRIMARY KEY, v)")

    def add(self, server, count=1):
        for _ in range(count):
            server.execute(f"INSERT INTO t VALUES ({self.last + 1}, randomblob(100000))")
            self.last += 1

    def check(self):
        self.cluster.wait_equal()
        for server in self.cluster.servers:
            if server.alive():
                assert read_plain(server.file(), "SELECT group_concat(id) FROM t") == [",".join(map(str, range(1, self.last + 1)))], \
                    server.node_id


def redundant(server):
    return server.run("status", "--wait", "redundant", "--timeout", str(int(PATIENCE * 1000)))


def force(server, *words):
    return subprocess.run([BIN, "bootstrap", "--force", "-c", server.config, *words], stdin=subprocess.DEVNULL, capture_output=True,
                          text=True, check=False, env=host_environment())


def refused(server, *texts):
    """Not at once: the nodes have to notice first who is gone."""
    def told():
        done = force(server, "--yes")
        assert done.returncode != 0, done.stdout
        return all(text in done.stderr for text in (*texts, "nothing was changed"))
    wait_until(told, f"a refusal that says {texts}")


def wiped_one_after_the_other(workspace):
    cluster = Cluster(workspace, 3).start()
    try:
        redundant(cluster.servers[0])
        rows = Rows(cluster)
        rows.add(cluster.leader(), ROWS)
        for position, victim in enumerate(2 * cluster.servers):
            others = [server for server in cluster.servers if server is not victim]
            redundant(others[0])
            wait_until(lambda: others[0].status()["survives"] == 1, "one node to be spare")
            victim.kill()
            wait_until(lambda: others[0].status()["survives"] == 0, "the loss to be seen")
            shutil.rmtree(victim.data_dir)
            victim.start()
            rows.add(others[position % 2])
        for server in cluster.servers:
            assert "survives the loss of 1 more node\n" in redundant(server).stdout
        rows.check()
        cluster.stop()
    finally:
        cluster.kill()


def majority_lost_for_good(workspace):
    cluster = Cluster(workspace, 3).start().wait_healthy()
    try:
        rows = Rows(cluster)
        rows.add(cluster.leader(), ROWS)
        cluster.wait_equal()
        survivor, empty, old = cluster.servers
        refused(survivor, "leads this cluster")
        empty.kill()
        old.kill()
        shutil.rmtree(empty.data_dir)
        os.rename(old.data_dir, old.data_dir + "-away")
        wait_until(lambda: survivor.status()["state"] == "no_quorum", "the loss to be seen")

        refused(survivor, "may still meet others")
        asked = wait_until(lambda: (done := force(survivor)).returncode == 2 and done, "an explanation")
        assert "--yes" in asked.stderr, asked
        for text in ("1 of 3 voters reachable", "node 2 (", "node 3 (", "Its log ends at entry", "is lost"):
            assert text in asked.stdout, (text, asked.stdout)
        assert survivor.status()["state"] == "no_quorum"
        forced = force(survivor, "--yes")
        assert forced.returncode == 0, (forced.stderr, survivor.tail())
        rows.add(survivor, 2)
        survivor.kill()  # it is a cluster of one now, also after a restart
        survivor.start()
        rows.add(survivor)

        empty.start()
        wait_until(lambda: [m["role"] for m in survivor.status()["members"]] == ["voter"] * 2, "the empty node to be a voter")
        rows.add(empty)

        os.rename(old.data_dir + "-away", old.data_dir)
        old.start()
        status = wait_until(lambda: (s := old.status()) and s["state"] == "stopped" and s, "the old member to stop")
        for text in ("HQL_SUPERSEDED", "bootstrap --force", "restart this node"):
            assert text in status["last_error"], (text, status["last_error"])
        rows.add(survivor, 2)
        assert [m["id"] for m in survivor.status()["members"]] == [1, 2]
        old.stop()
        old.start()
        for server in cluster.servers:
            redundant(server)
        rows.check()
        assert any(name.startswith("db.aside-") for name in os.listdir(old.data_dir)), os.listdir(old.data_dir)
        cluster.stop()
    finally:
        cluster.kill()


def the_longest_log_goes_on(workspace):
    """Two of four are left. The one that was away for a while is refused, and joins the other."""
    cluster = Cluster(workspace, 4).start().wait_healthy()
    try:
        rows = Rows(cluster)
        rows.add(cluster.leader(), 2)
        cluster.wait_equal()
        leader = cluster.leader()
        behind, longest, lost = [server for server in cluster.servers if server is not leader]
        behind.kill()
        rows.add(leader, 2)
        wait_until(lambda: longest.status()["commit_index"] == leader.status()["commit_index"], "the rows to be there")
        leader.kill()
        lost.kill()
        behind.start()
        refused(behind, f"the log of node {longest.node_id} (", "is longer", "run this there")
        # Not before the other one has noticed that its leader is gone.
        wait_until(lambda: force(longest, "--yes").returncode == 0, "the takeover")
        wait_until(lambda: behind.status()["state"] == "stopped", "the other member to stop")
        behind.stop()
        rows.add(longest)
        behind.start()
        wait_until(lambda: [m["role"] for m in longest.status()["members"]] == ["voter"] * 2, "it to be a voter again")
        rows.check()
        cluster.stop()
    finally:
        cluster.kill()


SCENES = scenes(the_longest_log_goes_on, slow=(wiped_one_after_the_other, majority_lost_for_good))
