"""Transactions that are larger than the memory that a node may take for them (ARCHITECTURE, R15): on the leader of three real processes, while
another database is written through a follower. By hand: HQL_TEST_SCALE=hour, which is 1 GiB."""
import contextlib
import json
import os
import signal
import sqlite3
import sys
import threading

import pytest

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import EXTENSION, STEADY, Cluster, patient, read_plain, rotting, scaled, scenes, sqlite_shell, wait_until  # noqa: E402
from harness.hosts import Python, Refused  # noqa: E402
from harness.http_client import api  # noqa: E402
from harness.http_client import ask as ask_http  # noqa: E402
from harness.large import Leader, Memory, make_source  # noqa: E402

MEGABYTES = scaled(200, 1024, 4096)
MORE_MEMORY_MAX = 128  # MiB, on any node
MANY = scaled(4000, 10000, 10000)  # rows of 9 KB
MANY_ROWS = ("WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < {count}) "
             "INSERT INTO t SELECT i + {after}, randomblob(9000) FROM n")


class Writer(threading.Thread):
    """Rows in another database, through a follower, until it is stopped."""

    def __init__(self, server):
        super().__init__()
        self.server, self.rows, self.ended = server, 0, False
        server.execute("CREATE TABLE small(id INTEGER PRIMARY KEY)", db="other.db")
        self.start()

    def run(self):
        while not self.ended:
            self.server.execute("INSERT INTO small DEFAULT VALUES", db="other.db")
            self.rows += 1

    def stop(self):
        self.ended = True
        self.join()
        return self.rows


def ask(server, sql):
    done = sqlite_shell(f".load {EXTENSION}\nSELECT hql_remote('unix:{server.data_dir}');\n{sql};\n")
    assert done.returncode == 0 and not done.stderr, done.stderr


def start(workspace):
    cluster = Cluster(workspace, 3, STEADY)
    for server in cluster.servers[1:]:
        server.start(wait_ready=False)
    return cluster, Leader(workspace.path, cluster)


def any_size(workspace):
    source = os.path.join(workspace.path, "source.db")
    make_source(source, MEGABYTES)
    cluster, leader = start(workspace)
    writer = Writer(cluster.servers[1])
    try:
        term = leader.server.status()["term"]
        steps = [("", f"SELECT hql_import('{source}', 'big.db')"), ("big", "CREATE INDEX t_b ON t(b)"), ("big", "DELETE FROM t WHERE id % 3 = 0"),
                 ("big", "VACUUM")]
        for on, sql in steps:
            memory, rows = Memory([server.process.pid for server in cluster.servers]), writer.rows
            leader.ask(sql, on=on)
            more = memory.more()
            print(f"    {sql[:30]:30}  {more} MiB more, {writer.rows - rows} rows by others", flush=True)
            assert max(more) <= MORE_MEMORY_MAX, (sql, more)
            assert writer.rows > rows, f"nobody else could write during {sql}"
            if not on:
                leader.open("big", "file:big.db?vfs=hiqlite")
        cluster.wait_equal("big.db")
        assert leader.server.status()["term"] == term, "the leader changed"
        check(cluster, MEGABYTES * 1000 - MEGABYTES * 1000 // 3)
        rows = writer.stop()
        cluster.wait_equal("other.db")
        assert read_plain(cluster.servers[2].file("other.db"), "SELECT count(*) FROM small") == [str(rows)]
    finally:
        writer.stop()
        leader.kill()
        cluster.kill()


def check(cluster, rows):
    cluster.wait_equal("big.db")
    for server in cluster.servers:
        if server.alive():
            assert read_plain(server.file("big.db"), "SELECT count(*) FROM t") == [str(rows)], server.node_id
            assert read_plain(server.file("big.db"), "PRAGMA integrity_check") == ["ok"], server.node_id


def ended_in_the_middle(workspace):
    """A rollback, a change of the leader, and the death of a follower and of the leader, each in the middle of a transaction of many parts."""
    cluster, leader = start(workspace)
    others = cluster.servers[1:]
    try:
        leader.open("big", "file:big.db?vfs=hiqlite")
        leader.ask("CREATE TABLE t(id INTEGER PRIMARY KEY, v)", on="big")
        rows = 0

        def begin():
            before = others[0].status()["commit_index"]
            leader.begin(MANY_ROWS.format(count=MANY, after=rows), on="big")
            wait_until(lambda: (others[0].status() or {}).get("commit_index", 0) > before + 5, "parts in the log")

        leader.ask("BEGIN", on="big")
        leader.ask(MANY_ROWS.format(count=MANY, after=0), on="big")
        leader.ask("ROLLBACK", on="big")
        check(cluster, rows)

        begin()
        others[1].kill()
        leader.take_answer()
        rows += MANY
        others[1].start()
        check(cluster, rows)

        begin()
        ask(others[0], "SELECT hql_transfer_leader(2)")
        try:
            leader.take_answer()
            rows += MANY  # it was quicker
        except Refused as refused:
            assert "HQL_LEASE_LOST" in refused.last or "HQL_NOT_LEADER" in refused.last, refused
        check(cluster, rows)

        leader.lead(cluster)
        begin()
        leader.kill()
        others[0].execute("CREATE TABLE next(x)", db="big.db")
        cluster.wait_equal("big.db")
        there = int(read_plain(others[0].file("big.db"), "SELECT count(*) FROM t")[0])
        assert there in (rows, rows + MANY), (there, rows)
        cluster.servers[0].start()
        check(cluster, there)
    finally:
        leader.kill()
        cluster.kill()


def fresh_count(server, database, timeout="60s"):
    return ask_http(api(server), f"/db/{database}/query?level=linearizable&timeout={timeout}&q=SELECT+count(*)+FROM+t")[1]


def served_while_frames_are_written(workspace):
    """The writer stands still in the middle of its commit, with frames in the -wal of every node."""
    cluster = Cluster(workspace, 3, STEADY).start(HQL_FAULT="image.wal_write:delay_ms=10").wait_healthy()
    origin = cluster.followers()[0]
    origin.execute("CREATE TABLE t(id INTEGER PRIMARY KEY, v)", db="big.db")
    cluster.wait_equal("big.db")
    writer = Python(workspace.path, errors=os.path.join(workspace.path, "host.err"))

    def wal_sizes():
        return [os.path.getsize(server.file("big.db") + "-wal") for server in cluster.servers]

    try:
        writer.ask("SELECT hql_start(?)", origin.config)
        writer.open("big", "file:big.db?vfs=hiqlite")
        writer.send(json.dumps({"on": "big", "sql": MANY_ROWS.format(count=6000, after=0), "parameters": []}))
        wait_until(lambda: min(wal_sizes()) > 3 << 20, "frames on every node")
        writer.process.send_signal(signal.SIGSTOP)
        for server in cluster.servers:
            assert '"values":[[0]]' in fresh_count(server, "big.db")
            assert read_plain(server.file("big.db"), "SELECT count(*) FROM t") == ["0"]
            ask(server, f"SELECT hql_lock('of node {server.node_id}')")
        writer.kill()
        wait_until(lambda: max(wal_sizes()) < 1 << 20, "the space of the frames to be free")
        origin.execute(MANY_ROWS.format(count=700, after=0), db="big.db")
        check(cluster, 700)
    finally:
        writer.kill()
        cluster.kill()


def long_chain_of_an_attached_process(workspace):
    """Its page hashes reach the node in pieces. A rotten page among them is still found (R11)."""
    server = Cluster(workspace, 1, STEADY + "scrub_interval_ms = 0\n").start().wait_healthy().servers[0]
    writer = Python(workspace.path, errors=os.path.join(workspace.path, "host.err"))
    try:
        writer.ask("SELECT hql_start(?)", server.config)
        writer.open("big", "file:big.db?vfs=hiqlite&page_size=512")
        writer.ask("CREATE TABLE t AS WITH c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c LIMIT 14000) "
                   "SELECT 'row ' || i || '.' name, zeroblob(400) v FROM c", on="big")
        writer.ask("UPDATE t SET v = randomblob(400)", on="big")
        assert read_plain(server.file("big.db"), "SELECT count(DISTINCT v) FROM t") == ["14000"]
        wait_until(lambda: writer.ask("PRAGMA wal_checkpoint(TRUNCATE)", on="big")[0][0] == 0, "a checkpoint")
        with rotting(server.file("big.db")) as file:
            file.seek(file.read().index(b"row 5000."))
            file.write(b"rot")
        with pytest.raises(Refused, match="HQL_DIVERGED"):
            writer.ask("UPDATE t SET v = randomblob(400)", on="big")
    finally:
        writer.kill()
        server.kill()


def fresh_read_waits_only_for_its_database(workspace):
    cluster = Cluster(workspace, 3, STEADY).start().wait_healthy()
    leader, follower = cluster.leader(), cluster.followers()[0]
    for database in ("stuck.db", "other.db"):
        leader.execute("CREATE TABLE t(x)", db=database)
        cluster.wait_equal(database)
    follower.stop()
    follower.start(HQL_FAULT="image.wal_write:eio")
    cluster.wait_healthy()
    leader.execute("INSERT INTO t VALUES (1)", db="stuck.db")
    assert '"values":[[0]]' in fresh_count(follower, "other.db")
    assert "HQL_TIMEOUT" in fresh_count(follower, "stuck.db", "2s")
    cluster.kill()


@contextlib.contextmanager
def one_node_with_writer(workspace):
    server = Cluster(workspace, 1, patient(STEADY + "scrub_interval_ms = 0\n")).start().wait_healthy().servers[0]
    writer = Python(workspace.path)
    try:
        writer.ask("SELECT hql_start(?)", server.config)
        writer.open("big", "file:big.db?vfs=hiqlite")
        writer.ask("CREATE TABLE t(id INTEGER PRIMARY KEY, v)", on="big")
        yield server.file("big.db"), lambda sql: writer.ask(sql, on="big")
    finally:
        writer.kill()
        server.kill()


def wal_restarts_between_large_transactions(workspace):
    """Each has 11 MB, which is less than wal_file_max."""
    with one_node_with_writer(workspace) as (path, execute):
        execute(MANY_ROWS.format(count=1200, after=0))
        for _ in range(8):
            execute("UPDATE t SET v = randomblob(9000)")
            assert os.path.getsize(path + "-wal") < 48 << 20
        assert execute("PRAGMA integrity_check") == [["ok"]]


def long_wal_shrinks_after_its_reader(workspace):
    """Nothing is written after the reader has gone."""
    with one_node_with_writer(workspace) as (path, execute), contextlib.closing(sqlite3.connect(path, isolation_level=None)) as reader:
        reader.execute("BEGIN")
        assert reader.execute("SELECT count(*) FROM t").fetchall() == [(0,)]
        execute(MANY_ROWS.format(count=6000, after=0))
        execute("PRAGMA wal_checkpoint")
        assert reader.execute("SELECT count(*) FROM t").fetchall() == [(0,)] and os.path.getsize(path + "-wal") > 48 << 20
        reader.execute("COMMIT")
        wait_until(lambda: os.path.getsize(path + "-wal") < 1 << 20, "the space of the -wal to be free")
        assert reader.execute("SELECT count(*) FROM t").fetchall() == [(6000,)]


SCENES = scenes(served_while_frames_are_written, fresh_read_waits_only_for_its_database, long_chain_of_an_attached_process,
                slow=(ended_in_the_middle, wal_restarts_between_large_transactions, long_wal_shrinks_after_its_reader), soak=(any_size,))
