"""A Python program that leaves a write transaction open while it leads: others go on after transaction_timeout_ms, and it is told why its
commit failed (ARCHITECTURE 5.2); re-elected with such a transaction, it hands leadership over (R4)."""
import os
import signal
import sys
import threading

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import STEADY, Cluster, read_plain, scenes, wait_until  # noqa: E402
from harness.hosts import Python, Refused  # noqa: E402

URI = "file:app.db?vfs=hiqlite"


def commit_is_refused(program, *words):
    try:
        program.ask("COMMIT", on="app")
        raise AssertionError("the transaction was committed")
    except Refused as refused:
        assert refused.last.startswith("hiqlite: HQL_LEASE_LOST: ") and all(word in refused.last for word in words), refused


class Trio:
    """Node 1 is a Python program that has app.db open, nodes 2 and 3 are `hiqlite serve`."""

    def __init__(self, workspace, overrides=""):
        self.cluster = Cluster(workspace, 3, STEADY + 'filename_db = "app.db"\n' + overrides)
        self.program, self.servers = Python(workspace.path), self.cluster.servers[1:]

    def __enter__(self):
        assert self.program.ask("SELECT hql_start(?)", self.cluster.config(1)) == [[1]]
        for server in self.servers:
            server.start()
        assert self.program.ask("SELECT hql_wait_healthy()") == [[1]]
        self.lead(1)
        self.program.open("app", URI)
        self.program.ask("CREATE TABLE t(who TEXT)", on="app")
        return self

    def __exit__(self, *_):
        self.program.kill()
        self.cluster.kill()

    def leader(self):
        return self.program.ask("SELECT hql_leader()")[0][0]

    def lead(self, node):
        assert self.program.ask("SELECT hql_transfer_leader(?)", node) == [[node]]

    def leave_open(self):
        self.program.ask("BEGIN IMMEDIATE", on="app")
        self.program.ask("INSERT INTO t VALUES ('open')", on="app")

    def everywhere(self, expected):
        """The rows of t, on every node at one index."""
        sql = "SELECT group_concat(who) FROM (SELECT who FROM t ORDER BY who)"
        row = "SELECT applied_index || ' ' || digest FROM hql_databases WHERE name = 'app.db'"

        def level():
            seen = {self.program.ask(row)[0][0]}
            for server in self.servers:
                database = next(d for d in server.status()["databases"] if d["name"] == "app.db")
                seen.add(f"{database['applied_index']} {database['digest']}")
            return len(seen) == 1
        wait_until(level, "one index and digest on all nodes")
        assert self.program.ask(sql, on="app") == [[expected]]
        for server in self.servers:
            assert read_plain(server.file("app.db"), sql) == [expected]


def open_beyond_its_limit(workspace):
    with Trio(workspace, "transaction_timeout_ms = 1000\n") as trio:
        trio.leave_open()
        done = trio.servers[0].execute("INSERT INTO t VALUES ('forwarded')", db="app.db")
        assert done.stdout == "1\n", done
        assert trio.leader() == 1
        for server in trio.servers:
            wait_until(lambda: read_plain(server.file("app.db"), "SELECT who FROM t") == ["forwarded"], "the row of hql_execute")
        commit_is_refused(trio.program, "1000 ms (transaction_timeout_ms)", "app.db", "not applied")
        # Nothing is left of it, and the connection is as good as new.
        assert trio.program.ask("SELECT hql_execute(?)", "INSERT INTO t VALUES ('later')", on="app") == [[1]]
        trio.everywhere("forwarded,later")
        trio.lead(1)
        trio.program.ask("INSERT INTO t VALUES ('again')", on="app")
        trio.everywhere("again,forwarded,later")


def reelected_with_a_doomed_transaction(workspace):
    with Trio(workspace) as trio:
        trio.leave_open()
        trio.lead(2)
        trio.program.process.send_signal(signal.SIGSTOP)  # a node that answers would keep its lease
        assert trio.servers[0].execute("INSERT INTO t VALUES ('first')", db="app.db").stdout == "1\n"
        trio.program.process.send_signal(signal.SIGCONT)
        trio.program.ask("SELECT hql_barrier()")
        trio.lead(1)
        done = trio.servers[1].execute("INSERT INTO t VALUES ('forwarded')", db="app.db")
        assert done.stdout == "1\n", done
        commit_is_refused(trio.program, "came first")
        trio.everywhere("first,forwarded")


def alone_beyond_its_limit(workspace):
    """One node: who waits goes on before the program has ended its transaction."""
    cluster = Cluster(workspace, 1, 'filename_db = "app.db"\ntransaction_timeout_ms = 300\n')
    program, server = Python(workspace.path), cluster.servers[0]
    try:
        assert program.ask("SELECT hql_start(?)", cluster.config(1)) == [[1]]
        program.open("app", URI)
        program.ask("CREATE TABLE t(who TEXT)", on="app")
        program.ask("BEGIN IMMEDIATE", on="app")
        program.ask("INSERT INTO t VALUES ('open')", on="app")
        results = []
        waiter = threading.Thread(
            target=lambda: results.append(server.execute("INSERT INTO t VALUES ('forwarded')", db="app.db", timeout_ms=60000, check=False)))
        waiter.start()
        wait_until(lambda: program.ask("SELECT count(*) FROM hql_events WHERE kind = 'doomed'") == [[1]], "the limit")
        waiter.join()
        commit_is_refused(program, "300 ms (transaction_timeout_ms)")
        assert results[0].stdout == "1\n", results
        assert program.ask("SELECT who FROM t", on="app") == [["forwarded"]]
    finally:
        program.kill()


def attached_beyond_its_limit(workspace):
    """The same in a process that is attached to the node: a program of the owner waits."""
    cluster = Cluster(workspace, 1, "transaction_timeout_ms = 300\n")
    owner, attached, watcher = programs = [Python(workspace.path) for _ in range(3)]
    try:
        for program in programs:
            assert program.ask("SELECT hql_start(?)", cluster.config(1)) == [[1]]
            program.open("app", URI)
        owner.ask("CREATE TABLE t(who TEXT)", on="app")
        attached.ask("BEGIN IMMEDIATE", on="app")
        attached.ask("INSERT INTO t VALUES ('forgotten')", on="app")
        owner.ask("PRAGMA busy_timeout = 60000", on="app")
        waiter = threading.Thread(target=lambda: owner.ask("INSERT INTO t VALUES ('waited')", on="app"))
        waiter.start()
        wait_until(lambda: watcher.ask("SELECT count(*) FROM hql_events WHERE kind = 'doomed'") == [[1]], "the limit")
        waiter.join()
        commit_is_refused(attached, "300 ms (transaction_timeout_ms)")
        assert owner.ask("SELECT who FROM t", on="app") == [["waited"]]
    finally:
        for program in reversed(programs):
            program.kill()


def large_attached_transaction_beyond_its_limit(workspace):
    """On a follower. Its commit names the limit, and costs the node neither its connection nor its other leases."""
    cluster = Cluster(workspace, 3, STEADY + "transaction_timeout_ms = 300\n").start().wait_healthy()
    program, leader, follower = Python(workspace.path), cluster.leader(), cluster.followers()[0]
    try:
        program.ask("SELECT hql_start(?)", follower.config)
        program.open("app", URI)
        for sql in ("CREATE TABLE t(who)", "BEGIN IMMEDIATE", "INSERT INTO t VALUES (randomblob(3000000))"):
            program.ask(sql, on="app")
        leader.execute("INSERT INTO t VALUES ('first')", db="app.db")
        disconnects = "SELECT count(*) FROM hql_events WHERE kind = 'peer' AND text LIKE '% disconnected'"
        before = program.ask(disconnects)
        commit_is_refused(program, "300 ms (transaction_timeout_ms)")
        program.ask("INSERT INTO t VALUES ('next')", on="app")
        assert program.ask("SELECT who FROM t", on="app") == [["first"], ["next"]]
        assert program.ask(disconnects) == before
    finally:
        program.kill()
        cluster.kill()


def owner_that_stands_still_is_busy(workspace):
    cluster = Cluster(workspace, 1, "commit_timeout_ms = 3000\n").start().wait_healthy()
    program, server = Python(workspace.path), cluster.servers[0]
    try:
        program.ask("SELECT hql_start(?)", server.config)
        program.open("app", URI)
        for sql in ("BEGIN IMMEDIATE", "PRAGMA busy_timeout = 100"):
            program.ask(sql, on="app")
        server.pause()
        program.ask("ROLLBACK", on="app")
        try:
            program.ask("BEGIN IMMEDIATE", on="app")
            raise AssertionError("the write lock was granted")
        except Refused as refused:
            assert refused.text == "database is locked" and "does not answer" in refused.last, refused
        server.go_on()
        for sql in ("PRAGMA busy_timeout = 60000", "BEGIN IMMEDIATE", "ROLLBACK"):
            program.ask(sql, on="app")
    finally:
        program.kill()
        cluster.kill()


SCENES = scenes(alone_beyond_its_limit, attached_beyond_its_limit, owner_that_stands_still_is_busy,
                slow=(open_beyond_its_limit, reelected_with_a_doomed_transaction, large_attached_transaction_beyond_its_limit))
