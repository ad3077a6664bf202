"""A large database (2 GiB at scale `night`): a wiped node takes it back while others write, whoever dies meanwhile. What is copied, and what a
restart reads, does not grow with what has not changed."""
import os
import shutil
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import STEADY, Cluster, read_plain, scaled, scenes, wait_until  # noqa: E402
from harness.steady_writer import Writer, ask, check, floor_of  # noqa: E402
from harness.large_database import grow, pages_came  # noqa: E402

MIB = 1 << 20
SIZE = scaled(32, 512, 2048) * MIB
SHORT_LOG = STEADY + 'log_keep = "1MiB"\nwal_size = "1MiB"\nscrub_interval_ms = 0\n'


def copy_under_way(server, pages):
    """What the node's status says of its copy when that many pages have come; None when it is over."""
    def ahead():
        status = server.status()
        copy = status and status["copying"]
        return (copy and copy["pages"] > pages and copy) or (status and not copy and pages_came(server))
    found = wait_until(ahead, "the copy to get ahead")
    return found if isinstance(found, dict) else None


def sender_and_receiver_die(workspace):
    cluster = Cluster(workspace, 5, SHORT_LOG).start().wait_healthy()
    writer = None
    try:
        grow(cluster.leader(), SIZE)
        cluster.wait_equal()
        pages = SIZE // 4096
        lost, through = cluster.followers()[:2]
        writer = Writer(cluster, through)
        lost.kill()
        shutil.rmtree(lost.data_dir)
        lost.start(wait_ready=False)
        copy = copy_under_way(lost, pages // 10)
        print("the sender dies:", copy)
        sender = cluster.servers[copy["from"] - 1] if copy else cluster.leader()
        if sender is through:
            writer.stop()
        sender.kill()
        copy = copy_under_way(lost, pages // 5)
        sender.start()
        print("the receiver dies:", copy)
        lost.kill()
        lost.start(wait_ready=False)
        print("the leader changes:", copy_under_way(lost, pages // 10))
        ask(through, "SELECT hql_transfer_leader()")
        through.run("status", "--wait", "redundant", "--timeout", "300000")
        check(cluster, writer.stop())
        sizes = [read_plain(server.file(), "SELECT count(*), sum(length(v)) FROM big") for server in cluster.servers]
        assert all(each == sizes[0] for each in sizes), sizes
        cluster.stop()
    finally:
        if writer:
            writer.ended = True
        cluster.kill()


def only_what_differs_is_copied(workspace):
    cluster = Cluster(workspace, 3, SHORT_LOG).start().wait_healthy()
    try:
        leader = cluster.leader()
        grow(leader, SIZE)
        leader.execute("CREATE TABLE t(v)")
        leader.execute("INSERT INTO t VALUES (randomblob(100000))")
        cluster.wait_equal()
        away = cluster.followers()[0]
        had = away.status()["commit_index"]
        away.kill()
        while floor_of(leader) <= had:
            leader.execute("UPDATE t SET v = randomblob(100000)")  # the same 25 pages, again and again
        away.start()
        leader.run("status", "--wait", "redundant")
        came = pages_came(away)
        print(f"{came} of {SIZE // 4096} pages")
        assert came and sum(came) < 200, came
        cluster.wait_equal()
        cluster.stop()
    finally:
        cluster.kill()


def wal_is_reset(server):
    """Writes a row. True if the WAL then has little more than that: mxFrame is at byte 16 of SQLite's wal-index."""
    server.execute("UPDATE big SET v = randomblob(100000) WHERE id = 1")
    with open(server.file() + "-shm", "rb") as index:
        return int.from_bytes(index.read(20)[16:], sys.byteorder) < 100


def restart_after_a_kill_reads_little(workspace):
    cluster = Cluster(workspace, 1, SHORT_LOG).start().wait_healthy()
    server = cluster.servers[0]
    try:
        read = {}
        for size in (2 * MIB, SIZE):
            grow(server, size)
            ask(server, "SELECT hql_compact()")
            wait_until(lambda: os.path.getsize(server.file()) >= size, "a checkpoint")
            wait_until(lambda: wal_is_reset(server), "the WAL to be reset")
            server.kill()
            began = time.monotonic()
            server.start()
            took = time.monotonic() - began
            with open(f"/proc/{server.process.pid}/io", encoding="ascii") as counters:
                read[size] = next(int(line.split()[1]) for line in counters if line.startswith("rchar"))
            print(f"{size // MIB} MiB: {read[size] / MIB:.1f} MiB read, ready after {took:.2f} s")
        # The hashes are 8 bytes for each page. The log has a few segments more or less.
        assert read[SIZE] < read[2 * MIB] + 8 * MIB + SIZE // 500, read
        cluster.stop()
    finally:
        cluster.kill()


SCENES = scenes(restart_after_a_kill_reads_little, slow=(only_what_differs_is_copied,), soak=(sender_and_receiver_die,))
