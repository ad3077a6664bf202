"""A driver's busy timeout means what it says, whoever writes: a program on this node, one that is attached to it, or one on another node."""
import json
import os
import subprocess
import sys
import threading
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import EXTENSION, PATIENCE_MS, STEADY, Cluster, host_environment, read_plain, scaled, scenes, wait_until  # noqa: E402
from harness.hosts import Python, Refused  # noqa: E402

HELD = 1.5  # seconds that a transaction stays open: longer than the steps of SQLite's busy handler take when each of them ends at once
DATABASE = "file:app.db?vfs=hiqlite"


def host(workspace, config):
    program = Python(workspace.path)
    program.send(json.dumps({"on": "", "sql": "SELECT hql_start(?)", "parameters": [config]}))
    return program


def write(program, value):
    program.ask("INSERT INTO t VALUES (?)", value, on="app")


def waits(holder, other):
    """`other` waits until `holder` commits, and then writes."""
    holder.ask("BEGIN IMMEDIATE", on="app")
    write(holder, "held")
    errors = []

    def wait():
        try:
            write(other, "waited")
        except Refused as error:
            errors.append(error)

    waiter = threading.Thread(target=wait)
    waiter.start()
    waiter.join(HELD)
    early = not waiter.is_alive()
    holder.ask("COMMIT", on="app")
    waiter.join()
    assert not early and not errors, f"did not wait for the other transaction: {errors}"


def gives_up(holder, other):
    """`other` waits for as long as it was told to."""
    other.ask("PRAGMA busy_timeout = 700", on="app")
    holder.ask("BEGIN IMMEDIATE", on="app")
    began = time.monotonic()
    try:
        write(other, "never")
        raise AssertionError("two transactions wrote at once")
    except Refused as error:
        assert error.text == "database is locked", error
        took = time.monotonic() - began
        assert took > 0.6, f"gave up after {took:.2f} s, before its timeout"
        print(f"  0.7 s were {took:.2f} s")
    holder.ask("ROLLBACK", on="app")
    other.ask(f"PRAGMA busy_timeout = {PATIENCE_MS}", on="app")


def timeouts_hold(workspace):
    cluster = Cluster(workspace, 2, STEADY)
    owners = [host(workspace, cluster.config(node)) for node in (1, 2)]
    programs = owners[:]
    try:
        for owner in owners:
            owner.take_answer()
        programs += [host(workspace, cluster.config(1)) for _ in range(2)]  # attached to the first
        for attached in programs[2:]:
            attached.take_answer()
        for program in programs:
            program.ask("SELECT hql_wait_healthy(60000)")
        owners[0].ask("""SELECT hql_execute_opts('{"db":"app.db"}', 'CREATE TABLE t(v)')""")
        for program in programs:
            program.ask("SELECT hql_barrier()")  # the table is there
            program.open("app", DATABASE)
        first, second, attached, neighbour = programs
        pairs = [(first, second), (second, first), (first, attached), (attached, first), (attached, neighbour)]
        pairs += [(second, attached), (attached, second)]
        for holder, other in pairs:
            waits(holder, other)
            gives_up(holder, other)
        first.ask("SELECT hql_barrier()")
        assert first.ask("SELECT v, count(*) FROM t GROUP BY v", on="app") == [["held", len(pairs)], ["waited", len(pairs)]]
    finally:
        for program in reversed(programs):
            program.kill()


def no_majority(workspace):
    """The other node has gone: every program hears so, and not only after sixty times commit_timeout_ms."""
    cluster = Cluster(workspace, 2, "commit_timeout_ms = 3000\n").start().wait_healthy()
    cluster.leader().execute("CREATE TABLE t(v)", db="app.db")
    cluster.wait_equal("app.db")
    here, other = cluster.servers
    here.stop()
    programs = [Python(workspace.path) for _ in range(2)]  # the owner, and one that is attached to it
    try:
        for program in programs:
            program.ask("SELECT hql_start(?)", here.config)
            program.ask("SELECT hql_wait_healthy(60000)")
            program.open("app", DATABASE)
            write(program, "before")
        other.kill()
        wait_until(lambda: (here.status() or {}).get("state") == "no_quorum", "the node to miss the other one")
        for program in programs:
            try:
                write(program, "refused")
                raise AssertionError("written without a majority")
            except Refused as error:
                assert error.text == "database is locked" and "HQL_NO_QUORUM" in error.last, error
        other.start()
        programs[0].ask("SELECT hql_wait_healthy(60000)")
        for program in programs:
            write(program, "after")
        assert programs[0].ask("SELECT v, count(*) FROM t GROUP BY v", on="app") == [["after", 2], ["before", 2]]
    finally:
        for program in reversed(programs):
            program.kill()
    cluster.kill()


TURNS = r"""
import sqlite3, sys, threading
boot = sqlite3.connect(":memory:", isolation_level=None)
boot.enable_load_extension(True)
boot.load_extension(sys.argv[1])
boot.execute("SELECT hql_start(?)", (sys.argv[2],)).fetchall()
count, names = int(sys.argv[3]), sys.argv[4]
start = threading.Barrier(len(names) + 1)

def write(name):
    db = sqlite3.connect("file:app.db?vfs=hiqlite", uri=True, isolation_level=None, timeout=60)
    db.execute("SELECT count(*) FROM t").fetchall()
    start.wait()
    for _ in range(count):
        db.execute("INSERT INTO t VALUES (?)", (name,))

threads = [threading.Thread(target=write, args=(name,)) for name in names]
for thread in threads:
    thread.start()
print("ready", flush=True)
sys.stdin.readline()
start.wait()
for thread in threads:
    thread.join()
print("done", flush=True)
"""


def everybody_gets_a_turn(workspace):
    """Processes and threads that write without a rest: when the first has finished, no other has got nothing."""
    cluster = Cluster(workspace, 1).start().wait_healthy()
    server = cluster.servers[0]
    server.execute("CREATE TABLE t(v)", db="app.db")
    count = scaled(500, 2000, 20000)
    writers = [
        subprocess.Popen(["/usr/bin/python3", "-c", TURNS, EXTENSION, server.config, str(count), name], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                         text=True, env=host_environment()) for name in ("a", "b", "cdef")
    ]
    try:
        for writer in writers:
            assert writer.stdout.readline() == "ready\n"
        for writer in writers:
            writer.stdin.write("\n")
            writer.stdin.flush()
        for writer in writers:
            assert writer.stdout.readline() == "done\n"
            writer.wait()
        order = read_plain(server.file("app.db"), "SELECT v FROM t ORDER BY rowid")
        last = {name: len(order) - order[::-1].index(name) for name in "abcdef"}
        first_end = min(last.values())
        turns = {name: order[:first_end].count(name) for name in "abcdef"}
        assert len(order) == len(last) * count and min(turns.values()) > count / 10, turns
    finally:
        for writer in writers:
            writer.kill()
            writer.wait()
    cluster.stop()


SCENES = scenes(no_majority, slow=(timeouts_hold, everybody_gets_a_turn))
