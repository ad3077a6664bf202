"""Writers that spend their busy timeout in the queue of the write lock (ARCHITECTURE 5.2)."""
import contextlib
import json
import os
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import EXTENSION, PATIENCE_MS, Cluster, named, read_proc, scenes, wait_until
from harness.hosts import Python, Refused
from harness.previous_release import release_0_4


@contextlib.contextmanager
def attached(workspace, count, earlier=""):
    """A node, a program that has the write lock, and `count` others. `earlier`: "node" or "library" is of release 0.4."""
    server = Cluster(workspace, 1).servers[0]
    if earlier == "node":
        server.program = release_0_4() + "/bin/hiqlite"
    server.start()
    extension = release_0_4() + "/lib/libhiqlite" if earlier == "library" else EXTENSION
    with contextlib.ExitStack() as stack:
        programs = [Python(workspace.path, extension=extension) for _ in range(count + 1)]
        for program in programs:
            stack.callback(program.kill)
            program.ask("SELECT hql_start(?)", server.config)
            program.open("app", "file:app.db?vfs=hiqlite")
            program.ask("CREATE TABLE IF NOT EXISTS t(who)", on="app")
        programs[0].ask("BEGIN IMMEDIATE", on="app")
        yield server, *programs


def begin_to_wait(program, who, timeout_ms=PATIENCE_MS):
    program.ask(f"PRAGMA busy_timeout = {timeout_ms}", on="app")
    program.send(json.dumps({"on": "app", "sql": "INSERT INTO t VALUES (?)", "parameters": [who]}))


def refusal_of(program):
    try:
        program.take_answer()
    except Refused as refused:
        return refused
    raise AssertionError("the write has succeeded")


def times_out(program, timeout_ms):
    began = time.monotonic()
    begin_to_wait(program, "late", timeout_ms)
    refused = refusal_of(program)
    assert refused.text == "database is locked" and "another transaction writes" in refused.last, refused
    assert time.monotonic() - began >= timeout_ms / 1000  # no load can shorten it


def waiting_id(holder, program):
    sql = "SELECT id FROM hql_activity WHERE state = 'waiting' AND pid = ? AND age_ms > 300"
    return wait_until(lambda: holder.ask(sql, program.process.pid), "a waiter")[0][0]


def waiter_seldom_asks_the_node(workspace):
    def reads_of(server):
        return int(read_proc(f"/proc/{server.process.pid}/io").split("syscr:")[1].split()[0])
    with attached(workspace, 6) as (server, _, *waiters):
        before = reads_of(server)
        for waiter in waiters:
            begin_to_wait(waiter, "late", 4000)
        for waiter in waiters:
            assert "held by" in refusal_of(waiter).last
        # SQLite's busy timeout sleeps 50 times in 4 s.
        assert (reads := reads_of(server) - before) < 25 * len(waiters), reads


def waiters_that_leave_block_nobody(earlier, workspace):
    with attached(workspace, 4, earlier) as (_, holder, late, killed, cancelled, patient):
        for _ in range(70):  # more than the unanswered requests that a line may have
            times_out(late, 25)
        for program in (killed, cancelled, patient):
            begin_to_wait(program, "patient" if program is patient else "gone")
            waiting_id(holder, program)
        killed.kill()
        assert holder.ask("SELECT hql_cancel(?)", waiting_id(holder, cancelled)) == [[1]]
        assert "cancelled" in refusal_of(cancelled).last
        holder.ask("COMMIT", on="app")
        patient.take_answer()
        assert holder.ask("SELECT who FROM t", on="app") == [["patient"]]
        assert holder.ask("SELECT count(*) FROM hql_events WHERE kind = 'doomed'") == [[0]]


SCENES = scenes(slow=(waiter_seldom_asks_the_node, named("waiters_that_leave_block_nobody", waiters_that_leave_block_nobody, "")),
                outside=[named(f"waiters_with_an_earlier_{part}", waiters_that_leave_block_nobody, part) for part in ("node", "library")])
