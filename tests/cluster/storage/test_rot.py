"""Disks that change bytes, on one of three nodes: one flipped bit at a time in every kind of file of its data directory, and a rotten page that the
leader is about to write. The others never get it, nothing acknowledged is lost, and the node is mended from them."""
import os
import random
import re
import shutil
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import STEADY, Cluster, new_seed, read_plain, rotting, scaled, scenes, wait_until  # noqa: E402
from harness.steady_writer import ask, copies_of  # noqa: E402

SMALL = STEADY + 'log_keep = "1MiB"\nwal_size = "64KiB"\nwal_file_max = "1MiB"\n'
ROWS = 200
ENDINGS = [".seg", "hiqlite.db", ".sums", "-wal", "meta", "id", ""]  # of the files, in turn


def fill(server):
    server.execute("CREATE TABLE t(id INTEGER PRIMARY KEY, v)")
    server.execute(f"WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < {ROWS}) "
                   "INSERT INTO t SELECT i, hex(randomblob(700)) FROM n")


def content(server):
    """Nothing: SQLite finds the file malformed, or it is being made anew."""
    try:
        return read_plain(server.file(), "SELECT id, hex(v) FROM t ORDER BY id")
    except AssertionError as failed:
        if not any(text in str(failed) for text in ("malformed", "unable to open", "not a database", "no such table", "disk I/O error")):
            raise
        return []


def is_well(server):
    status = server.status()
    return status and status["state"] == "healthy" and [each["state"] for each in status["databases"]] == ["ok"]


def files_with_bytes(server):
    """(path, offsets of bytes that are not 0) of every file that the node needs."""
    found = []
    for folder, _, names in os.walk(server.data_dir):
        for name in names:
            path = os.path.join(folder, name)
            if "aside" in path or name.endswith("-shm") or not os.path.isfile(path):
                continue
            data = open(path, "rb").read()
            if offsets := [at for at, byte in enumerate(data) if byte]:
                found.append((path, offsets))
    return found


def one_flipped_bit_at_a_time(workspace):
    seed = new_seed()
    print(f"HQL_SEED={seed}")
    chance = random.Random(seed)
    cluster = Cluster(workspace, 3, SMALL + "scrub_interval_ms = 1000\n").start().wait_healthy()
    try:
        fill(cluster.leader())
        cluster.wait_equal()
        victim, other = cluster.followers()
        for trial in range(scaled(7, 200, 2000)):
            victim.stop() if chance.random() < 0.5 else victim.kill()
            files = files_with_bytes(victim)
            path, offsets = chance.choice([each for each in files if each[0].endswith(ENDINGS[trial % len(ENDINGS)])] or files)
            at, bit = chance.choice(offsets), 1 << chance.randrange(8)
            what = f"trial {trial}: bit {bit} of byte {at} of {os.path.relpath(path, victim.data_dir)}"
            with open(path, "r+b") as file:
                file.seek(at)
                byte = file.read(1)[0]
                file.seek(at)
                file.write(bytes([byte ^ bit]))
            try:
                victim.start()
                row = ROWS + 1 + trial
                other.execute(f"INSERT INTO t VALUES ({row}, 'with a flipped bit')")
                want = content(other)
                assert len(want) == row, (len(want), row)
                mended = lambda: content(victim) == want and is_well(victim)  # noqa: E731
                # A damaged end of the log looks like one that was never written whole. The others know better, and say what to do.
                wait_until(lambda: mended() or "start it with an empty data_dir" in victim.tail(), "the node to be mended, or told what to do")
                if not mended():
                    victim.kill()
                    shutil.rmtree(victim.data_dir)
                    victim.start()
                wait_until(mended, "the node to be mended")
                other.run("status", "--wait", "redundant")
                cluster.wait_equal()
                assert content(cluster.leader()) == want, "the leader has other bytes"
            except Exception as error:
                raise AssertionError(f"{what}: {error}\n{victim.tail()}") from error
        cluster.stop()
        for server in cluster.servers:
            assert read_plain(server.file(), "PRAGMA integrity_check") == ["ok"], server.node_id
    finally:
        cluster.kill()


def rotten_page_is_written_on_the_leader(workspace):
    """Before any scrub: its transaction is refused there, and done by the next leader. The caller notices nothing."""
    cluster = Cluster(workspace, 3, STEADY + "scrub_interval_ms = 0\n").start().wait_healthy()
    try:
        leader = cluster.leader()
        fill(leader)
        cluster.wait_equal()
        text = read_plain(leader.file(), "SELECT v FROM t WHERE id = 100")[0].encode()[:600]
        at = wait_until(lambda: open(leader.file(), "rb").read().find(text) + 1, "a checkpoint") - 1
        with rotting(leader.file()) as file:
            file.seek(at + 10)
            file.write(b"rot")
        # Until the checkpoint has synced the file, SQLite takes the page from the -wal.
        wait_until(lambda: "rot" in read_plain(leader.file(), "SELECT v FROM t WHERE id = 100")[0], "the end of the checkpoint")
        follower = cluster.followers()[0]
        follower.execute("UPDATE t SET v = v || '!' WHERE id = 100")
        assert cluster.leader() is not leader
        # Two, when the transaction of the next leader came first.
        wait_until(lambda: any(re.search("is repaired; [12] pages received", text) for text in copies_of(leader)), "the page to be mended")
        cluster.wait_equal()
        assert read_plain(leader.file(), "SELECT v FROM t WHERE id = 100")[0].encode()[:600] == text
        assert content(leader) == content(follower)
        assert ask(leader, "SELECT count(*) FROM hql_events WHERE text LIKE '%does not match its hash%'") != ["0"]
        cluster.stop()
    finally:
        cluster.kill()


def scrub_goes_on_after_a_restart(workspace):
    """With the default interval a node reads one MiB, and then pauses for days."""
    server = Cluster(workspace, 1, STEADY).start().wait_healthy().servers[0]
    position = os.path.join(server.data_dir, "scrub.position")

    def next_page():
        with open(position, "rb") as file:
            return int.from_bytes(file.read()[8:12], "little")

    server.execute("CREATE TABLE t AS SELECT zeroblob(20000000)")  # a start reads a small file anyway
    server.stop()
    server.start()  # while the node is down, a write would change the ctime, and the start would read all pages
    with rotting(server.file()) as file:
        file.seek(2_500_000)
        file.write(b"rot")
    server.stop()
    with open(position, "wb") as file:
        file.write(b"not a position, and too long")
    for page, end in ((257, server.stop), (513, server.kill)):
        server.start()
        wait_until(lambda page=page: next_page() == page, f"the scrub to reach page {page}")
        assert "corrupt" not in str(server.status())
        end()
    server.start(wait_ready=False)
    wait_until(lambda: "the first is 611, are corrupt" in server.tail(), "the scrub to find the page")
    server.kill()


SCENES = scenes(rotten_page_is_written_on_the_leader, scrub_goes_on_after_a_restart, slow=(one_flipped_bit_at_a_time,))
