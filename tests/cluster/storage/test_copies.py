"""Nodes that lack more than the others' logs have, and databases that somebody has damaged: copied from the leader while all others write."""
import os
import shutil
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import STEADY, Cluster, rotting, scaled, scenes, wait_until  # noqa: E402
from harness.hosts import Python  # noqa: E402
from harness.programs import fails  # noqa: E402
from harness.steady_writer import SHORT_LOGS, Writer, ask, check, copies_of, floor_of  # noqa: E402


def away_longer_than_the_log_and_wiped(workspace):
    cluster = Cluster(workspace, 3, SHORT_LOGS).start().wait_healthy()
    writer = Writer(cluster)
    try:
        leader = cluster.leader()
        away, lost = [server for server in cluster.servers if server is not leader]
        writer.until(100)
        for victim, wiped in ((away, False), (lost, True), (away, True)):
            victim.kill()
            had = leader.status()["commit_index"] + 1  # at most: one row after the other is written
            if wiped:
                shutil.rmtree(victim.data_dir)
            wait_until(lambda: floor_of(leader) > had, "the leader's log to forget")
            victim.start()
            leader.run("status", "--wait", "redundant")
            assert any("snapshot installed" in text for text in copies_of(victim)), ask(victim, "SELECT kind, text FROM hql_events")
        check(cluster, writer.stop())
        cluster.stop()
    finally:
        writer.ended = True
        cluster.kill()


def readers_stay_open_while_a_copy_is_installed(workspace):
    """Ours and a plain one: each keeps its snapshot, and sees the copy in its next transaction."""
    cluster = Cluster(workspace, 3, SHORT_LOGS).start().wait_healthy()
    leader, victim = cluster.leader(), cluster.followers()[0]
    ours, plain = readers = [Python(workspace.path, errors=workspace.path + "/errors") for _ in range(2)]
    writer = None
    try:
        leader.execute("CREATE TABLE t(id INTEGER PRIMARY KEY, v)")
        cluster.wait_equal()
        ours.ask("SELECT hql_start(?)", victim.config)
        ours.open("db", "file:hiqlite.db?vfs=hiqlite")
        plain.open("db", f"file:{victim.file()}?mode=ro")
        for reader in readers:
            reader.ask("BEGIN", on="db")
            assert reader.ask("SELECT count(*) FROM t", on="db") == [[0]]
        victim.pause()
        writer = Writer(cluster, leader)
        writer.until(1400)  # 70 entries: at most 64 are on their way to the victim
        had = leader.status()["commit_index"]
        wait_until(lambda: floor_of(leader) > had, "the leader's log to forget")
        rows = writer.stop()
        victim.go_on()
        wait_until(lambda: any("snapshot installed" in text for text in copies_of(victim)), "the copy")
        ours.ask("SELECT hql_barrier()")
        for reader in readers:
            reader.ask("PRAGMA shrink_memory", on="db")
            assert reader.ask("SELECT count(*) FROM t", on="db") == [[0]]
            reader.ask("COMMIT", on="db")
            assert reader.ask("SELECT count(*) FROM t", on="db") == [[rows]]
            assert reader.ask("PRAGMA integrity_check", on="db") == [["ok"]]
    finally:
        if writer:
            writer.ended = True
        for reader in readers:
            reader.kill()
        cluster.kill()


def databases_dropped_right_before_a_copy(workspace):
    """The leader's catalogue still names them. The victim has an open connection to older files of the first, and never had the second."""
    cluster = Cluster(workspace, 3, SHORT_LOGS).start().wait_healthy()
    leader, victim = cluster.leader(), cluster.followers()[0]
    reader, writer = Python(workspace.path, errors=workspace.path + "/errors"), None
    try:
        leader.execute("CREATE TABLE old AS SELECT 1 AS v", db="known.db")
        reader.ask("SELECT hql_start(?)", victim.config)
        reader.ask("SELECT hql_barrier()")
        reader.open("db", "file:known.db?vfs=hiqlite&consistency=current")
        assert reader.ask("SELECT v FROM old", on="db") == [[1]]
        victim.pause()
        writer = Writer(cluster, leader)
        writer.until(1400)  # 70 entries: at most 64 are on their way to the victim
        leader.execute("UPDATE old SET v = 2", db="known.db")
        leader.execute("CREATE TABLE old AS SELECT 2 AS v", db="unknown.db")
        had = leader.status()["commit_index"]
        wait_until(lambda: floor_of(leader) > had, "the leader's log to forget")
        rows = writer.stop()
        for name in "known.db", "unknown.db":
            leader.execute("UPDATE old SET v = 3", db=name)
            ask(leader, f"SELECT hql_drop_database('{name}')")
            leader.execute("CREATE TABLE new AS SELECT 4 AS v", db=name)
        victim.go_on()
        wait_until(lambda: any("snapshot installed" in text for text in copies_of(victim)), "the copy")
        reader.ask("SELECT hql_barrier()")
        assert "HQL_DROPPED" in str(fails(reader, "SELECT v FROM old", on="db"))
        for name in "known.db", "unknown.db":
            reader.open(name, f"file:{name}?vfs=hiqlite&consistency=current")
            assert reader.ask("SELECT name, v FROM sqlite_master, new", on=name) == [["new", 4]]
        check(cluster, rows)
        assert not victim.status()["last_error"], victim.status()
    finally:
        if writer:
            writer.ended = True
        reader.kill()
        cluster.kill()


def damaged_database_is_mended(workspace):
    """The log keeps what is written while the victim restarts. Otherwise a whole snapshot could take the place of the repair."""
    cluster = Cluster(workspace, 3, STEADY + 'wal_size = "256KiB"\nwal_file_max = "1MiB"\n').start().wait_healthy()
    writer = Writer(cluster)
    try:
        writer.until(scaled(200, 2000, 20000))
        victim = next(server for server in cluster.servers if server is not cluster.leader())
        victim.stop()
        with open(victim.file(), "r+b") as file:
            file.seek(40 * 4096)
            file.write(b"x" * 8192)
        victim.start()
        wait_until(lambda: any("is repaired" in text for text in copies_of(victim)), "the database to be mended")
        check(cluster, writer.stop())
        cluster.stop()
    finally:
        writer.ended = True
        cluster.kill()


def disk_changes_bytes_under_a_running_node(workspace):
    """On the leader too: it hands over, and is mended by the next one."""
    cluster = Cluster(workspace, 3, SHORT_LOGS + "scrub_interval_ms = 2000\n").start().wait_healthy()
    writer = Writer(cluster, cluster.followers()[0], rows_max=2000)
    try:
        writer.until(2000)  # several checkpoints: the page that rots is no longer in the WAL
        for page, victim in enumerate((cluster.leader(), cluster.followers()[1]), start=50):
            before = len(copies_of(victim))
            with rotting(victim.file()) as file:
                file.seek(page * 4096 + 100)
                file.write(b"rot")
            wait_until(lambda: any("is repaired" in text for text in copies_of(victim)[before:]), "the database to be mended")
        check(cluster, writer.stop())
        cluster.stop()
    finally:
        writer.ended = True
        cluster.kill()


def scrub_returns_to_old_pages_of_a_growing_database(workspace):
    """With this heartbeat the scrub reads 1 MiB a second, and the database grows faster."""
    cluster = Cluster(workspace, 1, 'wal_file_max = "1MiB"\nscrub_interval_ms = 1000\nelection_timeout_ms = 3000\nheartbeat_ms = 1000\n')
    server = cluster.start().wait_healthy().servers[0]

    def grow():
        done = server.execute("INSERT INTO t VALUES (randomblob(65536))", check=False)
        return done.returncode == 0 or "HQL_DIVERGED" in done.stderr
    try:
        server.execute("CREATE TABLE t AS SELECT randomblob(1 << 21) AS v")
        wait_until(lambda: grow() and os.path.getsize(server.file()) > 8 << 20, "the database to grow")
        with rotting(server.file()) as file:
            file.seek(50 * 4096 + 100)
            file.write(b"rot")
        wait_until(lambda: grow() and "the first is 51, are corrupt" in server.tail(), "the scrub to find the page")
    finally:
        cluster.kill()


SCENES = scenes(damaged_database_is_mended,
                slow=(away_longer_than_the_log_and_wiped, readers_stay_open_while_a_copy_is_installed, databases_dropped_right_before_a_copy,
                      disk_changes_bytes_under_a_running_node, scrub_returns_to_old_pages_of_a_growing_database))
