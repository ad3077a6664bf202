"""What a reader can see, and when (docs/reference/shared-state.md, "In a transaction" and "What a call waits for").

A fault point delays the applier of one node. So the moment between the decision of a transaction and its rows is long.
"""
import contextlib
import json
import os
import socket
import sqlite3
import sys
import threading
import urllib.request

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import STEADY, Cluster, host_environment, scenes, wait_until  # noqa: E402
from harness.hosts import Python, Refused  # noqa: E402
from harness.rqlite import api_port  # noqa: E402

SECRET = "a secret of the clients 0123456789"
SLOW_ROWS = "image.publish:delay_ms=60"
CHANGE = ("UPDATE t SET n = n + 1; SELECT hql_counter_add('n'); SELECT hql_cache_put('c', 'n', n) FROM t; "
          "SELECT hql_cache_put('keys', 'key ' || n, 1) FROM t; SELECT hql_notify('n', n) FROM t")
READS = ("SELECT hql_counter_get('n')", "SELECT hql_cache_get('c', 'n')", "SELECT value FROM hql_counters WHERE name = 'n'",
         "SELECT count(*) FROM hql_cache_keys('keys', 'key *')", "SELECT last_number FROM hql_topics WHERE topic = 'n'")


def one(program, sql, *parameters, on=""):
    rows = program.ask(sql, *parameters, on=on)
    return rows[0][0] if rows else None


def refusal(program, sql, on=""):
    try:
        rows = program.ask(sql, on=on)
    except Refused as refused:
        return refused.text
    raise AssertionError(f"{sql} was not refused: {rows}")


def row(program):
    return json.loads(one(program, "SELECT row FROM hql_query('SELECT n FROM t')"))["n"]


class World:
    """Three nodes in Python programs. `leader` runs node 1, and `owner` runs node 3, which has the fault."""

    def __init__(self, workspace, fault="", settings=""):
        self.workspace = workspace
        self.cluster = Cluster(workspace, 3, STEADY + f'filename_db = "app.db"\nsecret_api = "{SECRET}"\n' + settings)
        self.programs = []
        self.fault = fault

    def __enter__(self):
        self.leader, self.second, self.owner = self.start(1), self.start(2), self.start(3, self.fault)
        assert one(self.leader, "SELECT hql_wait_healthy()") == 1
        assert one(self.leader, "SELECT hql_transfer_leader(1)") == 1
        self.leader.ask("SELECT hql_batch('CREATE TABLE t(n); INSERT INTO t VALUES (0)')")
        self.owner.ask("SELECT hql_barrier()")
        self.n = 0
        return self

    def __exit__(self, *_):
        for program in self.programs:
            program.kill()

    def program(self, fault=""):
        self.programs.append(Python(self.workspace.path, errors=self.workspace.path + "/errors", env=host_environment(HQL_FAULT=fault)))
        return self.programs[-1]

    def start(self, node, fault=""):
        """The first program of a node owns it. Later ones attach."""
        program = self.program(fault)
        program.ask("SELECT hql_start(?)", self.cluster.config(node))
        return program

    def remote(self, node):
        program = self.program()
        program.ask("SELECT hql_remote(?, ?)", f"http://127.0.0.1:{api_port(self.cluster, node)}", json.dumps({"secret": SECRET}))
        return program

    def readers(self):
        return self.owner, self.start(3), self.remote(3)

    def http(self, node, path, body=None):
        request = urllib.request.Request(f"http://127.0.0.1:{api_port(self.cluster, node)}{path}", body and json.dumps(body).encode(),
                                         {"Authorization": "Bearer " + SECRET, "Content-Type": "application/json"})
        with urllib.request.urlopen(request) as answer:
            return answer.read().decode()

    def change(self, sql=CHANGE):
        self.leader.ask("SELECT hql_batch(?)", sql)
        self.n += 1
        return self.n


def one_commit_appears_at_one_moment(workspace):
    with World(workspace, SLOW_ROWS) as world:
        for reader in world.readers():
            for read in READS:
                n = world.change()
                wait_until(lambda reader=reader, read=read, n=n: one(reader, read) == n, read)
                assert row(reader) == n, read
            reader.ask("SELECT hql_listen('n')")
            n = world.change()
            wait_until(lambda reader=reader, n=n: row(reader) == n, "the row")
            assert json.loads(one(reader, "SELECT hql_poll(0)"))["payload"] == n
            assert [one(reader, read) for read in READS] == [n] * len(READS)

        def query(sql):
            return json.loads(world.http(3, "/db/query?level=none", [sql]))["results"][0]["values"][0][0]
        n = world.change()
        wait_until(lambda: query(READS[0]) == n, "the counter over HTTP")
        assert query("SELECT n FROM t") == n


def rows_of_a_snapshot_come_with_their_counters(workspace):
    """The node syncs each database that it has installed, and only then takes the caches. That sync is slow here."""
    with World(workspace, settings='wal_size = "256KiB"\nlog_keep = "1MiB"\n') as world:
        world.change()
        world.owner.ask("SELECT hql_barrier()")
        world.owner.ask("SELECT hql_stop()")
        world.owner.kill()
        had = one(world.leader, "SELECT last_index FROM hql_raft")
        world.leader.ask("SELECT hql_execute('CREATE TABLE ballast(b)')")

        def forgotten():
            world.change(CHANGE + "; DELETE FROM ballast; INSERT INTO ballast VALUES (randomblob(400000))")
            for program in (world.leader, world.second):
                program.ask("SELECT hql_snapshot()")
            return all(one(program, "SELECT floor_index FROM hql_raft") > had for program in (world.leader, world.second))
        wait_until(forgotten, "the other nodes to compact their logs")
        owner = world.start(3, "image.wal_sync:delay_ms=300")
        wait_until(lambda: row(owner) == world.n, "the rows of the snapshot")
        assert [one(owner, read) for read in READS] == [world.n] * len(READS)


def an_answer_of_the_log_orders_memory(workspace):
    calls = ("SELECT hql_lock('a' || random())", "SELECT hql_try_lock('b' || random())", "SELECT hql_counter_add('other')",
             "SELECT hql_cache_cas('c', 'k', NULL, 1)", "SELECT hql_cache_replace('c', 'k', 2)", "SELECT hql_cache_take('c', 'k')",
             "SELECT hql_cache_del('c', 'k')", "SELECT hql_notify('other', 1)",
             """SELECT hql_execute_opts('{"db":"other.db"}', 'DELETE FROM o')""",
             """SELECT hql_execute_opts('{"db":"other.db"}', 'DELETE FROM o WHERE 0')""")
    with World(workspace, SLOW_ROWS) as world:
        world.leader.ask("""SELECT hql_execute_opts('{"db":"other.db"}', 'CREATE TABLE o(n)')""")
        for reader in world.readers():
            for call in calls:
                n = world.change("UPDATE t SET n = n + 1")
                reader.ask(call)
                assert row(reader) == n, call
            # A waiter gets the lock from the queue.
            token = one(world.leader, "SELECT hql_lock('queue')")
            reader.send(json.dumps({"on": "", "sql": "SELECT hql_lock('queue')", "parameters": []}))
            wait_until(lambda: one(world.leader, "SELECT waiting FROM hql_locks WHERE key = 'queue'"), "the waiter")
            n = world.change("UPDATE t SET n = n + 1")
            world.leader.ask("SELECT hql_unlock('queue', ?)", token)
            token = reader.take_answer()[0][0]
            assert row(reader) == n
            reader.ask("SELECT hql_unlock('queue', ?)", token)


def a_remote_lock_orders_reads_on_another_node(workspace):
    """Behind a load balancer, each connection of a process may reach another node. Here reads reach node 3, and locks node 1."""
    with World(workspace, SLOW_ROWS) as world, socket.create_server(("127.0.0.1", 0)) as balancer:
        def copy(source, sink):
            with contextlib.suppress(OSError):
                while data := source.recv(65536):
                    sink.sendall(data)

        def balance():
            for node in (3, 1):
                near, far = balancer.accept()[0], socket.create_connection(("127.0.0.1", api_port(world.cluster, node)))
                for ends in ((near, far), (far, near)):
                    threading.Thread(target=copy, args=ends, daemon=True).start()
        threading.Thread(target=balance, daemon=True).start()
        reader = world.program()
        reader.ask("SELECT hql_remote(?, ?)", f"http://127.0.0.1:{balancer.getsockname()[1]}", json.dumps({"secret": SECRET}))
        reader.ask("SELECT hql_listen('n')")
        n = world.change()
        assert one(reader, "SELECT hql_poll(30000)") and row(reader) == n
        n = world.change()
        assert one(reader, "SELECT hql_lock('job')") and row(reader) == n
        assert one(reader, READS[0]) == n


def an_overtaken_transaction_holds_up_nobody(workspace):
    with World(workspace, settings="transaction_timeout_ms = 200\n") as world:
        owner, _, _ = readers = world.readers()
        world.change()
        owner.open("app", "file:app.db?vfs=hiqlite")
        owner.ask("BEGIN IMMEDIATE", on="app")
        owner.ask("UPDATE t SET n = -1", on="app")
        world.leader.ask("""SELECT hql_execute_opts('{"timeout_ms":30000}', 'UPDATE t SET n = n + 0, rowid = rowid + 1')""")
        new = world.change()
        assert one(owner, "SELECT hql_lock('job')") is not None
        assert one(owner, "SELECT state FROM hql_databases WHERE name = 'app.db'") == "ok"
        for reader in readers:
            assert [row(reader), *(one(reader, read) for read in READS)] == [new] * (1 + len(READS))
        assert one(owner, "SELECT n FROM t", on="app") == -1  # its own snapshot
        assert "HQL_LEASE_LOST" in refusal(owner, "COMMIT", on="app") + one(owner, "SELECT hql_last_error()", on="app")
        assert one(owner, "SELECT n FROM t", on="app") == new


def a_command_that_fails_at_the_commit_is_reported(workspace):
    with World(workspace, settings='cache_size_each_max = "64KiB"\n') as world:
        world.leader.ask("SELECT hql_counter_set('top', 9223372036854775807)")
        failures = (("SELECT hql_counter_add('top')", "counter top"), ("SELECT hql_cache_put('small', 'k', zeroblob(100000))", "cache small is full"))
        owner, attached, remote = world.readers()
        reports = []

        def reported(program, words):
            text = one(program, "SELECT hql_last_error()")
            assert "HQL_COMMITTED" in text and "app.db" in text and words in text and text not in reports, text
            reports.append(text)
            assert row(program) == len(reports)
            # The report does not outlast the next write, whichever way that takes.
            if program is remote or len(reports) % 2 == 0:
                program.ask("SELECT hql_batch('SELECT hql_counter_add(''fine'')')")
            else:
                program.ask("DELETE FROM t WHERE 0", on="app")
            assert one(program, "SELECT hql_last_error()") is None
        for program in (owner, attached):
            program.open("app", "file:app.db?vfs=hiqlite")
            for sql in ("BEGIN IMMEDIATE", "SELECT hql_counter_add('fine')", "COMMIT", "SELECT hql_batch('SELECT hql_counter_add(''fine'')')"):
                program.ask(sql, on="app")
            assert one(program, "SELECT hql_last_error()") is None
            for command, words in failures:
                for sql in ("BEGIN IMMEDIATE", "UPDATE t SET n = n + 1", command, "COMMIT"):
                    program.ask(sql, on="app")
                reported(program, words)
        for program in (owner, attached, remote):
            program.ask("SELECT hql_batch(?)", "UPDATE t SET n = n + 1; " + failures[0][0])
            reported(program, failures[0][1])
        world.leader.ask("SELECT hql_barrier()")
        for node, program in ((1, world.leader), (3, owner)):
            assert one(program, "SELECT count(*) FROM hql_events WHERE kind = 'command'") == len(reports)
            assert f"\nhiqlite_commands_failed_total {len(reports)}\n" in world.http(node, "/metrics")


def patterns_match_as_in_sqlite(workspace):
    keys = [f"user:{n}:{kind}" for n in range(530) for kind in ("cart", "é")] + ["*", "?", "[", "]", "^", "-", "User:1:cart", "é", "日本", "a\nb"]
    patterns = ("*", "", "user:77:*", "*:é", "user:?:*", "?", "??", "[*?]", "[^u]*", "[]]", "[", "user:[1-3]5:[cé]*", "U*", "*本", "none",
                "*" * 300 + "7:cart")
    judge = sqlite3.connect(":memory:")
    judge.execute("CREATE TABLE k(key TEXT)")
    judge.executemany("INSERT INTO k VALUES (?)", [(key,) for key in keys])
    with World(workspace) as world:
        world.owner.ask("SELECT hql_txn(?)", json.dumps([["SELECT hql_cache_put('c', ?, 1)", key] for key in keys]))
        world.owner.ask("SELECT hql_cache_put('bytes', CAST(x'61c3c3a9ff' AS TEXT), 1), hql_cache_put('other', 'user:77:x', 1)")
        for reader in world.readers():
            for pattern in patterns:
                expected = sorted(key for key, in judge.execute("SELECT key FROM k WHERE key GLOB ?", (pattern,)))
                assert sorted(key for key, in reader.ask("SELECT key FROM hql_cache_keys('c', ?)", pattern)) == expected, pattern
            # A key that is not UTF-8 is matched as it is listed.
            assert one(reader, "SELECT count(*) FROM hql_cache_keys('bytes') AS every, hql_cache_keys('bytes', every.key)") == 1


SCENES = scenes(a_remote_lock_orders_reads_on_another_node, an_overtaken_transaction_holds_up_nobody,
                slow=(one_commit_appears_at_one_moment, rows_of_a_snapshot_come_with_their_counters, an_answer_of_the_log_orders_memory,
                      a_command_that_fails_at_the_commit_is_reported, patterns_match_as_in_sqlite))
