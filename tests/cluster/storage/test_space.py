"""Disk space and catch-up with default settings: the log fits its volume, hql_compact() works on members, and a node
catches up by the cheaper way. Scenes on a small volume mount a tmpfs, and are skipped where that is not permitted."""
import contextlib
import json
import os
import shutil
import sqlite3
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import PATIENCE, STEADY, Cluster, read_plain, scaled, scenes, wait_until
from harness.changes import Receiver
from harness.http_client import api
from harness.http_client import ask as ask_http
from harness.small_disk import SmallDisk
from harness.steady_writer import ask, copies_of, floor_of

MIB = 1 << 20


def rewrite(server, count, size):
    """`count` transactions, each of which replaces the one row of t."""
    address = api(server)
    body = json.dumps([f"UPDATE t SET n = n + 1, v = randomblob({size})"])
    for _ in range(count):
        status, text = ask_http(address, "/db/execute", "POST", body)
        assert status == 200 and "error" not in text, text


def start(cluster):
    """The leader, with a table t of one row."""
    leader = cluster.start().wait_healthy().leader()
    leader.execute("CREATE TABLE t AS SELECT 0 AS n, x'' AS v")
    return leader


def finish(cluster, count):
    cluster.wait_equal()
    for server in cluster.servers:
        assert read_plain(server.file(), "SELECT n FROM t") == [str(count)], server.node_id
    cluster.stop()


def disk_use(folder):
    total = 0
    for parent, _, names in os.walk(folder):
        for name in names:
            with contextlib.suppress(FileNotFoundError):  # the node has just renamed it
                total += os.stat(os.path.join(parent, name)).st_blocks * 512
    return total


def took_snapshot(server):
    return any(text.startswith("snapshot installed") for text in copies_of(server))


def wipe(server):
    server.kill()
    shutil.rmtree(server.data_dir)
    server.start()


def wait_caught_up(cluster):
    cluster.leader().run("status", "--wait", "redundant", "--timeout", str(int(PATIENCE * 1000)))
    cluster.wait_equal()


@contextlib.contextmanager
def small_volumes(cluster, size, servers=None):
    disks = []
    try:
        for server in servers or cluster.servers:
            disks.append(SmallDisk(server.data_dir, size))
        yield disks
    finally:
        cluster.kill()
        for disk in disks:
            disk.unmount()


def idle_node_is_small(server):
    log = os.path.join(server.data_dir, "log")
    wait_until(lambda: sum(name.endswith(".free") for name in os.listdir(log)) == 2, "the ready segments")
    assert disk_use(server.data_dir) <= 16 * MIB


def cheaper_way(cluster, leader, node):
    """The leader's log is complete all the time."""
    rewrite(leader, 30, 500_000)
    ask(leader, "SELECT hql_snapshot()")
    wipe(node)
    wait_until(lambda: took_snapshot(node), "a snapshot of the small database instead of the long log")
    wait_caught_up(cluster)

    node.stop()
    rewrite(leader, 5, 500_000)
    ask(leader, "SELECT hql_snapshot()")
    node.start()
    wait_caught_up(cluster)
    assert not copies_of(node), "the gap is small"

    leader.execute("CREATE TABLE large AS SELECT randomblob(12000000)")
    ask(leader, "SELECT hql_snapshot()")
    wipe(node)
    wait_caught_up(cluster)
    assert not copies_of(node), "the log is not much longer than the database"
    assert floor_of(leader) == 0


def compact_on_members(cluster, leader, follower, away):
    """hql_compact() removes what every member has, and keeps what one of them lacks."""
    def compact(server, keep=0):
        return int(ask(server, f"SELECT hql_compact({keep})")[0])

    rewrite(leader, 10, 100)
    cluster.wait_equal()
    had = leader.status()["commit_index"]
    wait_until(lambda: away.status()["commit_index"] == had, "every entry on the node that will stop")
    for server in (leader, follower):
        before = server.status()["log_bytes"]
        wait_until(lambda server=server: compact(server, 5) == had - 5, "all but five entries to go")
        wait_until(lambda server=server, before=before: server.status()["log_bytes"] < before - 8 * MIB, "segments to go")
    away.stop()
    rewrite(leader, 10, 100)
    for server in (leader, follower):
        wait_until(lambda server=server: compact(server) == had, "what the stopped node has to go, and no more")
    away.start()
    wait_caught_up(cluster)
    assert not copies_of(away)


def catch_up_and_compact(workspace):
    cluster = Cluster(workspace, 3, STEADY)
    leader = start(cluster)
    follower, other = cluster.followers()
    idle_node_is_small(follower)
    cheaper_way(cluster, leader, other)
    compact_on_members(cluster, leader, follower, other)
    finish(cluster, 55)


def snapshot_that_fails(workspace):
    """A file is in the way of the snapshot's folder. The node gets the log instead."""
    cluster = Cluster(workspace, 3, STEADY)
    leader = start(cluster)
    node = cluster.followers()[0]
    node.kill()
    rewrite(leader, 30, 500_000)
    ask(leader, "SELECT hql_snapshot()")
    shutil.rmtree(node.data_dir)
    os.mkdir(node.data_dir, 0o700)
    os.mkdir(os.path.join(node.data_dir, "db"), 0o700)
    with open(node.file("@snapshot"), "w", encoding="ascii"):
        pass
    node.start()
    wait_caught_up(cluster)
    assert any(text.startswith("snapshot transfer failed") for text in copies_of(node)) and not took_snapshot(node)
    finish(cluster, 30)


def replay_beside_readers(workspace):
    """Read transactions overlap all the time. The node replays 30 times wal_file_max."""
    cluster = Cluster(workspace, 3, STEADY + 'wal_file_max = "1MiB"\n')
    leader = start(cluster)
    node = cluster.followers()[0]
    cluster.wait_equal()
    node.stop()
    rewrite(leader, 300, 100_000)
    leader.pause()  # nothing is replayed before the readers run
    other = next(server for server in cluster.servers if server not in (leader, node))
    other.pause()
    node.start()
    ended, sizes = threading.Event(), [0]

    def read():
        older, newer = (sqlite3.connect(f"file:{node.file()}?mode=ro", uri=True, timeout=PATIENCE) for _ in range(2))
        while not ended.is_set():
            newer.execute("BEGIN")
            newer.execute("SELECT n FROM t").fetchall()
            older.rollback()
            older, newer = newer, older
            sizes.append(os.path.getsize(node.file() + "-wal"))
            ended.wait(0.02)  # the length of a read transaction
        older.close()
        newer.close()

    reader = threading.Thread(target=read)
    reader.start()
    try:
        wait_until(lambda: len(sizes) > 2, "the readers")
        other.go_on()
        leader.go_on()
        wait_caught_up(cluster)
        assert reader.is_alive()
    finally:
        ended.set()
        reader.join()
    assert not copies_of(node)
    assert max(sizes) < 8 * MIB, max(sizes)
    finish(cluster, 300)


def write_more_than_the_volume(workspace, nodes, volume_mib, count, size=500_000):
    cluster = Cluster(workspace, nodes, STEADY)
    with small_volumes(cluster, f"{volume_mib}m"):
        leader = start(cluster)
        rewrite(leader, count, size)
        finish(cluster, count)


def volume_of_256_mib(workspace):
    write_more_than_the_volume(workspace, 3, 256, 1500)


def large_transactions_on_256_mib(workspace):
    """Every append crosses a segment or nearly fills one."""
    write_more_than_the_volume(workspace, 2, 256, 120, 3_000_000)


def volume_of_1_gib(workspace):
    write_more_than_the_volume(workspace, 2, 1024, 4000)


def alone_on_256_mib(workspace):
    write_more_than_the_volume(workspace, 1, 256, 1500)


def small_follower_replays_a_long_log(workspace):
    """The others have large volumes, and a webhook keeps them from sending a snapshot. The gap is two to five times its volume.
    A short -wal makes the replay slow."""
    receiver = Receiver("between us")
    receiver.hang.set()
    cluster = Cluster(workspace, 3, STEADY + receiver.configuration() + 'webhook_tables = ["quiet"]\nwal_file_max = "1MiB"\n')
    node, count = cluster.servers[2], scaled(280, 640, 640)
    with small_volumes(cluster, "64m", [node]):
        start(cluster)
        cluster.wait_equal()
        node.stop()
        rewrite(cluster.leader(), count, 500_000)
        node.start()
        wait_caught_up(cluster)
        assert not copies_of(node)
        finish(cluster, count)
    receiver.shutdown()


def small_member_under_large_transactions(workspace):
    """Three shells rewrite three databases of 8 MB through the nodes with large volumes, so their commits overlap. The small node
    follows, then leads."""
    cluster = Cluster(workspace, 3, STEADY + "commit_timeout_ms = 600000\n")  # a large transaction waits a fifth of that for its turn
    small, rounds = cluster.servers[2], scaled(6, 15, 15)  # in each role it gets more than its volume holds
    through = dict(zip(("hiqlite.db", "b.db", "c.db"), cluster.servers[:2] * 2, strict=False))
    rows = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 2000) SELECT 0 AS n, randomblob(4000) AS v FROM n"

    def write(db):
        done = through[db].run("shell", db, "UPDATE t SET n = n + 1, v = randomblob(4000);" * rounds)
        assert not done.stderr, done.stderr

    with small_volumes(cluster, "128m", [small]), ThreadPoolExecutor() as pool:
        cluster.start().wait_healthy()
        for db, server in through.items():
            server.execute(f"CREATE TABLE t AS {rows}", db=db)
        for leader in (cluster.servers[0], small):
            ask(leader, f"SELECT hql_transfer_leader({leader.node_id})")
            list(pool.map(write, through))
            wait_caught_up(cluster)
        assert ask(small, "SELECT text FROM hql_events WHERE kind = 'disk'") == []
        for db in through:
            assert read_plain(small.file(db), "SELECT DISTINCT n FROM t") == [str(2 * rounds)]
        cluster.stop()


def filled_volume(workspace):
    """The filler stays. The nodes free log, and then write more than they have room for. One starts on its full volume."""
    cluster = Cluster(workspace, 2, STEADY)
    with small_volumes(cluster, "128m") as disks:
        leader = start(cluster)
        follower = cluster.followers()[0]
        rewrite(leader, 60, 500_000)
        cluster.wait_equal()
        ask(follower, "SELECT hql_snapshot()")
        assert floor_of(leader) == floor_of(follower) == 0
        follower.kill()
        for disk in disks:
            disk.fill()
        follower.start()
        for server in cluster.servers:
            wait_until(lambda server=server: floor_of(server) > 0, "the log to shrink")
        leader = cluster.wait_healthy().leader()
        rewrite(leader, 120, 500_000)
        told = ask(leader, "SELECT text FROM hql_events WHERE kind = 'config'")
        assert any("log_keep is 1024.0 MiB, but the volume" in text for text in told), told
        finish(cluster, 180)


SCENES = scenes(slow=(catch_up_and_compact, replay_beside_readers, filled_volume, small_follower_replays_a_long_log,
                      small_member_under_large_transactions),
                soak=(snapshot_that_fails, large_transactions_on_256_mib, volume_of_256_mib, volume_of_1_gib, alone_on_256_mib))
