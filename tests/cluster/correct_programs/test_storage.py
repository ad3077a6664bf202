"""Large transactions on small volumes."""
import contextlib

from judged_by_releases import correct_programs

# isort: split
from harness import read_plain
from harness.small_disk import SmallDisk


@contextlib.contextmanager
def leader_beside_small_nodes(release, workspace, small):
    cluster = release.cluster(workspace, 3)
    with contextlib.ExitStack() as stack:
        for server in cluster.servers[-small:]:
            stack.callback(SmallDisk(server.data_dir, "64m").unmount)
        stack.callback(cluster.kill)
        first = cluster.start().wait_healthy().servers[0]
        first.run("status", "--wait", "complete")
        if cluster.leader() is not first:
            first.execute("SELECT hql_transfer_leader(1)")
        yield cluster, first


def rows(megabytes):
    return f"WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT {megabytes * 10}) SELECT 0 AS n, randomblob(100000) AS v FROM n"


def rewrites_that_fit_a_small_majority_commit(release, workspace):
    """Together they are larger than the volumes."""
    with leader_beside_small_nodes(release, workspace, 2) as (cluster, leader):
        leader.execute(f"CREATE TABLE t AS {rows(10)}")
        done = leader.run("shell", "hiqlite.db", "UPDATE t SET n = n + 1, v = randomblob(100000);" * 7)
        assert not done.stderr, done.stderr
        cluster.wait_equal()
        assert read_plain(cluster.servers[2].file(), "SELECT DISTINCT n FROM t") == ["7"]


def transaction_too_large_for_a_minority_commits(release, workspace):
    with leader_beside_small_nodes(release, workspace, 1) as (_, leader):
        leader.execute(f"CREATE TABLE t AS {rows(66)}")
        assert leader.execute("SELECT count(*) FROM t").stdout == "660\n"


ALL = (rewrites_that_fit_a_small_majority_commit, transaction_too_large_for_a_minority_commits)
SCENES = correct_programs(dict.fromkeys(ALL, ("0.5",)), slow=ALL)
