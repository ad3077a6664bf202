"""Large transactions on volumes that cannot hold them (R15): they are refused or left to a majority, and no node stays full."""
import contextlib
import os
import sys
from concurrent.futures import ThreadPoolExecutor

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import Cluster, read_plain, scenes, wait_until  # noqa: E402
from harness.small_disk import SmallDisk  # noqa: E402
from harness.steady_writer import ask  # noqa: E402

VOLUME, FITS, ONLY_IN_THE_LOG, TOO_LARGE = "32m", 7, 20, 34  # MB


@contextlib.contextmanager
def with_small(workspace, count, small, settings=""):
    """Node 1 leads. The nodes with the ids in `small` have small volumes."""
    cluster = Cluster(workspace, count, settings)
    with contextlib.ExitStack() as stack:
        for node_id in small:
            stack.callback(SmallDisk(cluster.servers[node_id - 1].data_dir, VOLUME).unmount)
        stack.callback(cluster.kill)
        first = cluster.start().wait_healthy().servers[0]
        first.run("status", "--wait", "complete")
        if cluster.leader() is not first:
            ask(first, "SELECT hql_transfer_leader(1)")
        first.execute("CREATE TABLE small(x)")
        yield cluster


def rows(megabytes):
    return f"WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT {megabytes * 10}) SELECT randomblob(100000) AS v FROM n"


def write(server, megabytes, db="large.db", way="shell"):
    """The error, or ""."""
    server.execute("CREATE TABLE IF NOT EXISTS first(x)", db=db)
    sql = f"CREATE TABLE t AS {rows(megabytes)}"
    return (server.run("shell", db, sql, check=False) if way == "shell" else server.execute(sql, db=db, check=False)).stderr


def all_work(cluster):
    """Every node takes and applies small writes, and a large transaction that fits."""
    for server in cluster.servers:
        wait_until(lambda server=server: server.status()["state"] == "healthy", f"node {server.node_id} to be healthy")
        server.execute("INSERT INTO small VALUES (1)")
    assert write(cluster.servers[0], FITS, "fits.db") == ""
    cluster.wait_equal()
    cluster.wait_equal("fits.db")
    for server in cluster.servers:
        assert read_plain(server.file("fits.db"), "SELECT count(*) FROM t") == [str(FITS * 10)]


def small_majority_refuses(workspace):
    """Also the executor's transaction, which no other leader could commit. A follower restarts with the parts in its log."""
    with with_small(workspace, 3, (2, 3)) as cluster:
        leader = cluster.servers[0]
        assert "full" in write(leader, TOO_LARGE)
        cluster.servers[1].kill()
        cluster.servers[1].start()
        said = write(leader, ONLY_IN_THE_LOG, way="exec")
        assert "HQL_FULL" in said and "no majority has room" in said and "node 3" in said, said
        assert cluster.leader() is leader
        all_work(cluster)


def small_leader_refuses(workspace):
    with with_small(workspace, 3, (1,)) as cluster:
        assert "full" in write(cluster.servers[1], TOO_LARGE)
        all_work(cluster)


def small_minority_recovers_after_the_drop(workspace):
    """The majority commits without it. It restarts while it lacks the room."""
    with with_small(workspace, 3, (3,)) as cluster:
        leader, _, small = cluster.servers
        assert write(leader, TOO_LARGE) == ""
        for restarts in (True, False):
            wait_until(lambda: small.status()["state"] == "disk_full", "node 3 to say that its disk is full")
            leader.execute("INSERT INTO small VALUES (1)")
            if restarts:
                small.kill()
                small.start(wait_ready=False)
                wait_until(small.status, "node 3 to start")
        ask(leader, "SELECT hql_drop_database('large.db')")
        all_work(cluster)


def single_node_refuses(workspace):
    with with_small(workspace, 1, (1,)) as cluster:
        for way in ("shell", "exec"):
            assert "full" in write(cluster.servers[0], ONLY_IN_THE_LOG, way=way)
        cluster.servers[0].kill()
        cluster.start()
        all_work(cluster)


def overlapping_commits_leave_no_node_full(workspace):
    """Each fits, but not all together. They hardly wait for their turn."""
    with with_small(workspace, 3, (2, 3), "commit_timeout_ms = 20000\n") as cluster, ThreadPoolExecutor() as pool:
        leader, names = cluster.servers[0], [f"large{number}.db" for number in range(4)]
        errors = list(pool.map(lambda db: write(leader, 12, db), names))
        assert any(errors) and all("full" in error for error in errors if error), errors
        for db in names:
            ask(leader, f"SELECT hql_drop_database('{db}')")
        all_work(cluster)


def drop_overtakes_a_transaction_without_room(workspace):
    cluster = Cluster(workspace, 3).start().wait_healthy()
    leader, full = cluster.leader(), cluster.followers()[0]
    leader.execute("CREATE TABLE t(x)", db="large.db")
    cluster.wait_equal("large.db")
    full.stop()
    full.start(HQL_FAULT="image.wal_write:enospc")
    leader.execute("INSERT INTO t VALUES (1)", db="large.db")
    wait_until(lambda: full.status()["state"] == "disk_full", "the follower to say that its disk is full")
    ask(leader, "SELECT hql_drop_database('large.db')")
    wait_until(lambda: not os.path.exists(full.file("large.db")), "the drop")
    full.run("status", "--wait", "healthy")


def growing_database_stops_no_other(workspace):
    """Each transaction commits or is refused. At some point the followers have the log of one, but no room for its frames."""
    with with_small(workspace, 3, (2, 3)) as cluster:
        leader = cluster.servers[0]
        leader.execute("CREATE TABLE t(v)", db="large.db")
        refusals = 0
        for megabytes in (10, 6, 6, 6, 3, 3, 3, 3, 3):
            said = leader.run("shell", "large.db", f"INSERT INTO t {rows(megabytes)}", check=False).stderr
            assert said == "" or "full" in said, said
            refusals += said != ""
            leader.execute("INSERT INTO small VALUES (1)")
        assert refusals > 0
        leader.execute("SELECT hql_drop_database('large.db')")
        all_work(cluster)


SCENES = scenes(slow=(growing_database_stops_no_other,
                      small_majority_refuses, small_leader_refuses, small_minority_recovers_after_the_drop, single_node_refuses,
                      overlapping_commits_leave_no_node_full, drop_overtakes_a_transaction_without_room))
