"""A full disk (ARCHITECTURE 6.1): writes are refused by name, reads go on, writes go on by themselves when there is space, nothing acknowledged is
lost. On a small tmpfs of its own, which only root may mount: skipped with the reason where that is not permitted."""
import json
import os
import sqlite3
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import EXTENSION, STEADY, Cluster, read_plain, scenes, sqlite_shell, wait_until  # noqa: E402
from harness.hosts import Python, Refused  # noqa: E402
from harness.small_disk import SIZE, SmallDisk  # noqa: E402

SMALL = STEADY + 'wal_size = "256KiB"\n'
ROUNDS = 3
IDLE = 4.0  # seconds; seals and sync points come after at most one


def start_on(disk, host):
    """An embedded node on the small disk, with a connection "app" and an empty table t; its data directory."""
    data = os.path.join(disk.path, "data")
    host.ask("SELECT hql_start(?)", json.dumps({"data_dir": data, "wal_size": "256KiB"}))
    host.open("app", "file:app.db?vfs=hiqlite&timeout_ms=5000")
    host.ask("CREATE TABLE t(id INTEGER PRIMARY KEY, v)", on="app")
    return data


def embedded_node(workspace):
    disk = SmallDisk(os.path.join(workspace.path, "disk"))
    host = None
    try:
        host = Python(workspace.path, errors=os.path.join(workspace.path, "host.err"))
        data = start_on(disk, host)
        kept, unknown, seen, number = [], [], [], 0
        host.ask("CREATE TABLE small(id INTEGER PRIMARY KEY)", on="app")
        one_frame = ("app", "INSERT INTO small VALUES (?)")  # the commit frame is the first that has no room
        plain = ("app", "INSERT INTO t VALUES (?, randomblob(3000))")
        forwarded = ("app", "SELECT hql_execute_opts('{\"timeout_ms\":5000}', 'INSERT INTO t VALUES (?1, randomblob(3000))', ?)")

        def write(on, sql):
            """None, or the error; keeps account."""
            nonlocal number
            number += 1
            try:
                host.ask(sql, number, on=on)
                kept.append(number)
                return None
            except Refused as refused:
                if "HQL_UNKNOWN_OUTCOME" in refused.last:
                    unknown.append(number)
                return refused

        for round_number in range(ROUNDS):
            assert write(*one_frame) is None and write(*plain) is None and write(*forwarded) is None
            disk.fill()
            for way in (one_frame, plain, forwarded):
                wait_until(lambda: write(*way), "a write to be refused")
                refused = write(*way)
                # SQLite's own words when it is the -wal that has no room, else ours: SQLITE_FULL in both.
                assert refused is not None and "full" in refused.text, refused
                assert refused.text == "database or disk is full" or "HQL_FULL: the disk of " + data in refused.text + refused.last, refused
                seen.append(refused.text)
            rows = [row[0] for row in host.ask("SELECT id FROM t UNION ALL SELECT id FROM small", on="app")]  # reads go on
            assert set(kept) <= set(rows) <= set(kept) | set(unknown), (round_number, kept, rows)
            disk.free()
            for way in (one_frame, plain, forwarded):
                wait_until(lambda: write(*way) is None, "a write to succeed without a restart")
            wait_until(lambda: host.ask("SELECT json_extract(hql_status(), '$.state')") == [["healthy"]], "the node to be healthy")
        assert host.ask("PRAGMA integrity_check", on="app") == [["ok"]]
        assert host.end() == 0
        rows = {int(row) for row in read_plain(os.path.join(data, "db", "app.db"), "SELECT id FROM t UNION ALL SELECT id FROM small")}
        assert set(kept) <= rows <= set(kept) | set(unknown), sorted(set(kept) - rows)
        print(f"acknowledged {len(kept)}, unknown {len(unknown)}, refused {number - len(kept) - len(unknown)}, as {sorted(set(seen))}")
    finally:
        if host is not None:
            host.kill()
        disk.unmount()


def large_transaction(workspace):
    """It meets the end of the disk in the -wal, or when its parts go into the log: refused, and small ones go on, since it gives its space back."""
    disk = SmallDisk(os.path.join(workspace.path, "disk"))
    host = None
    try:
        host = Python(workspace.path, errors=os.path.join(workspace.path, "host.err"))
        data = start_on(disk, host)
        rows = 0

        def write():
            try:
                host.ask("INSERT INTO t VALUES (?, randomblob(3000))", rows + 1, on="app")
                return True
            except Refused as refused:
                assert "full" in refused.text, refused
                return False
        for size in (9_000_000, 4_500_000) * ROUNDS:
            try:
                host.ask("INSERT INTO t VALUES (-1, randomblob(?))", size, on="app")
                raise AssertionError(f"{size} bytes on a disk of {SIZE}")
            except Refused as refused:
                assert "full" in refused.text, refused
            wait_until(write, "a small transaction to find room")
            rows += 1
        assert host.ask("SELECT min(id), count(*) FROM t", on="app") == [[1, rows]]
        assert host.end() == 0
        assert read_plain(os.path.join(data, "db", "app.db"), "SELECT min(id), count(*) FROM t") == [f"1|{rows}"]
    finally:
        if host is not None:
            host.kill()
        disk.unmount()


def idle_while_full(workspace):
    """Nobody writes for longer than the log needs to come to rest (its seal, its sync point), then there is space: it is noticed by itself."""
    disk = SmallDisk(os.path.join(workspace.path, "disk"))
    host = None
    try:
        host = Python(workspace.path, errors=os.path.join(workspace.path, "host.err"))
        start_on(disk, host)
        host.ask("INSERT INTO t VALUES (1, 0), (2, zeroblob(600000))", on="app")
        host.ask("PRAGMA wal_checkpoint", on="app")  # the -wal is long by now, and written from its beginning again: only the log needs room

        def state():
            return host.ask("SELECT json_extract(hql_status(), '$.state')")[0][0]

        def says_full():
            try:
                host.ask("UPDATE t SET v = v + 1 WHERE id = 1", on="app")
            except Refused as refused:
                assert "full" in refused.text, refused
            return state() == "disk_full"
        disk.fill()
        wait_until(says_full, "the node to say that its disk is full")
        began = time.monotonic()
        wait_until(lambda: state() == "disk_full" and time.monotonic() - began > IDLE, "an idle while")
        disk.free()
        wait_until(lambda: state() == "healthy", "the node to notice that there is space")
        host.ask("UPDATE t SET v = v + 1 WHERE id = 1", on="app")
        assert host.end() == 0
    finally:
        if host is not None:
            host.kill()
        disk.unmount()


def start_while_full(workspace):
    """A node that was stopped, or killed, starts on a full disk, is read, and takes writes once there is space."""
    disk = SmallDisk(os.path.join(workspace.path, "disk"))
    host, rows = None, 1

    def begin():
        program = Python(workspace.path, errors=os.path.join(workspace.path, "host.err"))
        data = os.path.join(disk.path, "data")
        program.ask("SELECT hql_start(?)", json.dumps({"data_dir": data, "wal_size": "256KiB"}))
        program.open("app", "file:app.db?vfs=hiqlite&timeout_ms=5000")
        return program, os.path.join(data, "db", "app.db")

    try:
        host, file = begin()
        host.ask("CREATE TABLE t(id INTEGER PRIMARY KEY, v)", on="app")
        host.ask("INSERT INTO t VALUES (1, 0)", on="app")
        for end in ("end", "kill"):
            for full in (True, False):  # already when the node ends
                if full:
                    disk.fill()
                getattr(host, end)()
                disk.fill()
                host, file = begin()
                assert host.ask("SELECT count(*) FROM t", on="app") == [[rows]]
                assert read_plain(file, "SELECT count(*) FROM t") == [str(rows)]
                disk.free()

                def written():
                    try:
                        host.ask("INSERT INTO t(v) VALUES (randomblob(30000))", on="app")
                        return True
                    except Refused as refused:
                        assert "full" in refused.text + refused.last, refused
                        return False
                wait_until(written, "a write to succeed without a restart")
                rows += 1
        assert host.ask("PRAGMA integrity_check", on="app") == [["ok"]]
        assert host.end() == 0
        assert read_plain(file, "SELECT count(*) FROM t") == [str(rows)]
    finally:
        if host is not None:
            host.kill()
        disk.unmount()


def start_after_a_crash_without_shm(workspace):
    """A plain SQLite closes the database last, and removes its -shm. Then the disk fills."""
    cluster = Cluster(workspace, 1, SMALL)
    server = cluster.servers[0]
    disk = SmallDisk(server.data_dir)
    try:
        server.start().execute("CREATE TABLE t AS SELECT 7")
        server.kill()
        plain = sqlite3.connect(server.file())
        plain.execute("SELECT * FROM t").fetchall()
        plain.close()
        assert not os.path.exists(server.file() + "-shm")
        disk.fill()
        assert server.start().execute("SELECT * FROM t").stdout == "7\n"
    finally:
        cluster.kill()
        disk.unmount()


def follower_of_three(workspace):
    """The others go on without it; it says disk_full; with space it catches up without a restart, also when it was killed meanwhile."""
    cluster = Cluster(workspace, 3, SMALL)
    disk = SmallDisk(cluster.servers[2].data_dir)
    small = cluster.servers[2]
    try:
        cluster.start().wait_healthy()
        if cluster.leader() is small:
            cluster.servers[0].run("exec", "CREATE TABLE t(id INTEGER PRIMARY KEY, v)")
            small.stop()
            wait_until(lambda: cluster.leader() is not small, "another leader")
            small.start()
            cluster.wait_healthy()
        else:
            cluster.leader().execute("CREATE TABLE t(id INTEGER PRIMARY KEY, v)")
        leader, number = cluster.leader(), 0
        assert leader is not small
        for round_number in range(ROUNDS):
            disk.fill()
            def insert(size=3000):
                nonlocal number
                number += 1
                leader.execute(f"INSERT INTO t VALUES ({number}, randomblob({size}))")
            def says_full():
                insert(30000)  # the log has room to the end of its segments: some ten of these
                status = small.status()
                return status and status["state"] == "disk_full"
            wait_until(says_full, "the follower to say that its disk is full")
            # With the lease it would keep the others from writing until it has published what they wrote before. A checkpoint may make room.
            begun = sqlite_shell(f".load {EXTENSION}\nSELECT hql_start('{small.config}');\n.open file:hiqlite.db?vfs=hiqlite\n"
                                 "BEGIN IMMEDIATE;\nSELECT hql_last_error();\n")
            assert "HQL_FULL" in begun.stdout or begun.stdout.split() == ["3"], begun
            for _ in range(20):
                insert()  # a majority has space
            assert read_plain(cluster.servers[0].file(), "SELECT count(*) FROM t") == [str(number)] or leader is not cluster.servers[0]
            read_plain(small.file(), "SELECT count(*) FROM t")
            if round_number == 1:
                small.kill()
                disk.free()
                small.start()
            else:
                disk.free()
            wait_until(lambda: (s := small.status()) and s["state"] == "healthy", "the follower to be healthy again")
            cluster.wait_equal()
            for server in cluster.servers:
                assert read_plain(server.file(), "SELECT count(*), min(id), max(id) FROM t") == [f"{number}|1|{number}"], server.node_id
        assert cluster.leader() is leader
        cluster.stop()
    finally:
        cluster.kill()
        disk.unmount()


def leader_of_three(workspace):
    """The leader's disk is full and the others have room: another node leads by itself, and rows are written meanwhile without an error. The full
    one cannot be made to lead: that is refused at once with the reason, and writes go on."""
    cluster = Cluster(workspace, 3, SMALL)
    full, asked = cluster.servers[:2]
    disk = SmallDisk(full.data_dir)
    try:
        cluster.start().wait_healthy()
        asked.execute("CREATE TABLE t(id INTEGER PRIMARY KEY, v)")
        written = 0

        def insert(size=3000):
            nonlocal written
            asked.execute(f"INSERT INTO t VALUES ({written + 1}, randomblob({size}))")
            written += 1

        def make_lead():
            return asked.run("shell", "hiqlite.db", f"SELECT hql_transfer_leader({full.node_id})", check=False)

        def says_full():
            insert(30000)
            status = full.status()
            return status and status["state"] == "disk_full"
        wait_until(lambda: make_lead().returncode == 0 and cluster.leader() is full, "node 1 to lead")
        disk.fill()
        wait_until(says_full, "node 1 to say that its disk is full")
        wait_until(lambda: cluster.leader() is not full, "a leader that has room")
        leader = cluster.leader()
        for _ in range(10):
            insert()
            refused = make_lead()
            assert f"HQL_FULL: the disk of node {full.node_id} is full" in refused.stderr, refused
        assert cluster.leader() is leader
        disk.free()
        cluster.wait_healthy().wait_equal()
        wait_until(lambda: make_lead().returncode == 0, "node 1 to lead again")
        insert()
        cluster.wait_equal()
        for server in cluster.servers:
            assert read_plain(server.file(), "SELECT count(*), min(id), max(id) FROM t") == [f"{written}|1|{written}"], server.node_id
        cluster.stop()
    finally:
        cluster.kill()
        disk.unmount()


SCENES = scenes(embedded_node, large_transaction, start_while_full, start_after_a_crash_without_shm,
                slow=(idle_while_full, follower_of_three, leader_of_three))
