"""Group commit of plain SQL (docs/guides/transactions.md, "Many writers"), with Python's sqlite3 in threads, processes and on several nodes.
Stock SQLite judges the files. The log's length shows whether commits were shared."""
import json
import os
import signal
import subprocess
import sys
from collections import Counter

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import BIN, EXTENSION, PATIENCE, STEADY, Cluster, host_environment, read_plain, scaled, scenes  # noqa: E402
from harness.hosts import Python, Refused  # noqa: E402
from harness.links import Links  # noqa: E402

URI = "file:hiqlite.db?vfs=hiqlite"
SCHEMA = ("CREATE TABLE t(id INTEGER PRIMARY KEY, key TEXT)", "CREATE TABLE total AS SELECT 0 AS n")
ROWS = scaled(15, 200, 2000)  # of each thread

# Prints each acknowledged key with its rowid. An error ends the program, unless it is a SQLITE_BUSY code: that write is repeated.
WRITERS = r"""
import concurrent.futures, json, os, sqlite3, sys
extension, config, uri, name, threads, rows, work = json.loads(sys.argv[1])
boot = sqlite3.connect(":memory:", isolation_level=None, check_same_thread=False)
boot.enable_load_extension(True)
boot.load_extension(extension)
boot.execute("SELECT hql_start(?)", (config,)).fetchone()
boot.execute("SELECT hql_barrier()").fetchone()

def insert(db, key):
    return db.execute("INSERT INTO t(key) VALUES (?)", (key,)).lastrowid

def count(db, key):
    db.execute("BEGIN IMMEDIATE")
    [n] = db.execute("SELECT n + 1 FROM total").fetchone()
    db.execute("UPDATE total SET n = ?", (n,))
    db.execute("INSERT INTO t VALUES (?, ?)", (n, key))
    db.execute("COMMIT")
    return n

def write(thread):
    db = sqlite3.connect(uri, uri=True, isolation_level=None, timeout=60)
    for key in (f"{name}-{thread}-{row}" for row in range(rows)):
        while True:
            try:
                os.write(1, f"{globals()[work](db, key)}|{key}\n".encode())
                break
            except sqlite3.OperationalError as error:
                assert error.sqlite_errorcode & 255 == sqlite3.SQLITE_BUSY, boot.execute("SELECT hql_last_error()").fetchone()
                os.write(1, b"busy\n")
                db.rollback()

os.write(1, b"ready\n")
sys.stdin.readline()
with concurrent.futures.ThreadPoolExecutor(threads) as pool:
    list(pool.map(write, range(threads)))
os.write(1, b"done\n")
sys.stdin.readline()
"""


class Writers:
    """One program with `threads` connections. It owns its node if no server runs there."""

    def __init__(self, config, name, threads, work="insert", uri=URI, rows=ROWS, **environment):
        words = json.dumps([EXTENSION, config, uri, name, threads, rows, work])
        self.process = subprocess.Popen(["/usr/bin/python3", "-c", WRITERS, words], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
                                        bufsize=1, env=host_environment(**{"HQL_BIN": BIN, **environment}))


def run(programs, meanwhile=lambda: None):
    """Lets all write at once. The acknowledged rows, and how often a write had to be repeated."""
    lines = []
    for program in programs:
        assert program.process.stdout.readline() == "ready\n"
    for program in programs:
        program.process.stdin.write("\n")
    meanwhile()
    for program in programs:
        while (line := program.process.stdout.readline()) != "done\n":
            assert line, "a program has ended"
            lines.append(line.strip())
    return [line for line in lines if line != "busy"], lines.count("busy")


def end(programs):
    for program in programs:
        program.process.kill()
        program.process.wait()


def started(workspace, **faults):
    """Three servers 4 ms apart. Node 1 leads."""
    cluster = Cluster(workspace, 3, STEADY)
    cluster.links = Links(cluster, delay_s=0.002)
    for server in cluster.servers:
        server.start(**faults)
    cluster.servers[0].run("status", "--wait", "redundant")
    cluster.servers[0].execute("SELECT hql_transfer_leader(1)")
    for sql in SCHEMA:
        cluster.servers[0].execute(sql)
    return cluster


def check_rows(cluster, acknowledged):
    cluster.wait_equal("hiqlite.db")
    for server in cluster.servers:
        assert read_plain(server.file("hiqlite.db"), "PRAGMA integrity_check") == ["ok"]
        assert Counter(read_plain(server.file("hiqlite.db"), "SELECT id, key FROM t")) == Counter(acknowledged), f"node {server.node_id}"


def last_commit(leader):
    """Its status lags while the followers sync faster."""
    return int(leader.execute("SELECT hql_barrier()").stdout)


def rows_per_entry(cluster, programs):
    """Runs the programs on an empty table. None may be told to repeat a write."""
    leader = cluster.servers[0]
    try:
        before = last_commit(leader)
        acknowledged, repeated = run(programs)
        entries = last_commit(leader) - before
        check_rows(cluster, acknowledged)
    finally:
        end(programs)
    assert repeated == 0, repeated
    leader.execute("DELETE FROM t")
    leader.execute("UPDATE total SET n = 0")
    print(f"{len(acknowledged)} rows in {entries} entries")
    return len(acknowledged) / entries


def writers_share_entries(workspace):
    cluster = started(workspace)

    def on(nodes, threads, work="insert", mode=""):
        return rows_per_entry(cluster, [Writers(cluster.config(node), f"p{n}", threads, work, URI + mode) for n, node in enumerate(nodes)])
    assert on([1], 8) > 1.2
    assert on([2] * 6, 1) > 1.2
    assert on([1, 2, 3], 4) > 1.2
    assert on([1, 1], 4, mode="&pipeline=off") <= 1
    assert on([1, 2], 4, "count") <= 1  # each one reads the row of the last
    assert on([1, 2], 4, "count", "&pipeline=full") > 1.2


def threads_of_the_owner_share_entries(workspace):
    """The key sets the mode of all connections."""
    cluster = started(workspace)
    leader, own, _ = cluster.servers
    for work, mode, shares in (("insert", "safe", True), ("insert", "off", False), ("count", "full", True)):
        own.stop()
        program = Writers(cluster.config(2), mode, 8, work, HQL_PIPELINE=mode)
        try:
            before = last_commit(leader)
            acknowledged, repeated = run([program])
            entries = last_commit(leader) - before
            assert own.status()["pid"] == program.process.pid
        finally:
            end([program])
        own.start()
        assert repeated == 0 and (len(acknowledged) > 1.2 * entries if shares else len(acknowledged) <= entries), (mode, repeated, entries)
        check_rows(cluster, acknowledged)
        leader.execute("DELETE FROM t")


def owner_dies_with_a_group_in_doubt(workspace):
    """Each member learns its own outcome from the next owner. None is unknown, lost or applied twice."""
    cluster = started(workspace)
    own, rows = cluster.servers[1], []
    for point, work, mode in (("attached.commit:kill:12", "insert", "safe"), ("attached.outcome:kill:9", "insert", "safe"),
                              ("attached.outcome:kill:9", "count", "full")):
        cluster.servers[0].execute(f"UPDATE total SET n = {len(rows)}")
        own.stop()
        own.start(HQL_FAULT=point)
        cluster.wait_healthy()
        programs = [Writers(own.config, f"{len(rows)}p{n}", 3, work, f"{URI}&pipeline={mode}", 5, HQL_BIN="") for n in range(3)]

        def restart():
            assert own.process.wait(timeout=PATIENCE) == -signal.SIGKILL
            own.start()
        try:
            rows += run(programs, restart)[0]
        finally:
            end(programs)
        check_rows(cluster, rows)


def an_owner_without_group_commit(workspace):
    """The fault point makes each server answer as one of an earlier release."""
    cluster = started(workspace, HQL_FAULT="attached.take_turn:eio")
    for work, mode in (("insert", "safe"), ("count", "full")):
        assert rows_per_entry(cluster, [Writers(cluster.config(node), f"p{n}", 2, work, f"{URI}&pipeline={mode}", 5)
                                        for n, node in enumerate((1, 1, 2))]) <= 1


def a_wrong_mode_is_refused(workspace):
    program = Python(workspace.path)
    try:
        for call in (lambda: program.ask("SELECT hql_start(?)", json.dumps({"data_dir": workspace.path + "/data", "pipeline": "fast"})),
                     lambda: (program.ask("SELECT hql_start(?)", json.dumps({"data_dir": workspace.path + "/data"})),
                              program.open("app", URI + "&pipeline=fast"))):
            try:
                call()
                raise AssertionError("pipeline=fast was accepted")
            except Refused as refused:
                assert all(word in refused.text + refused.last for word in ("pipeline", "fast", "safe", "full", "off")), refused
    finally:
        program.kill()


SCENES = scenes(a_wrong_mode_is_refused,
                slow=(writers_share_entries, threads_of_the_owner_share_entries, owner_dies_with_a_group_in_doubt, an_owner_without_group_commit))
