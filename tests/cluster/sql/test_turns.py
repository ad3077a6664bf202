"""Applications on several nodes take turns as on one file: transactions that do not overlap are never "locked", one that was overtaken is
SQLITE_BUSY, and a write that waits during a snapshot transfer succeeds."""
import contextlib
import json
import os
import random
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import STEADY, Cluster, new_seed, read_plain, scaled, scenes, wait_until  # noqa: E402
from harness.hosts import Python, Refused  # noqa: E402
from harness.links import Links  # noqa: E402
from harness.rqlite import Api, api_port  # noqa: E402

URI = "file:app.db?vfs=hiqlite"
LEASE_LOST, UNKNOWN_OUTCOME = 19205, 19466  # docs/reference/errors.md
ROWS = "WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < {}) INSERT INTO t SELECT randomblob({}) FROM c"


@contextlib.contextmanager
def three_nodes(workspace, overrides=""):
    """The cluster, not started yet, and a function that starts a Python program on one of its nodes."""
    cluster, programs = Cluster(workspace, 3, STEADY + 'filename_db = "app.db"\n' + overrides), []

    def program_on(node):
        programs.append(Python(workspace.path, errors=os.path.join(workspace.path, "programs.log")))
        programs[-1].ask("SELECT hql_start(?)", cluster.config(node))
        return programs[-1]
    try:
        yield cluster, program_on
    finally:
        for program in programs:
            program.kill()
        cluster.kill()


def lead_from_node_1(cluster, program):
    cluster.servers[0].run("status", "--wait", "redundant")
    assert program.ask("SELECT hql_transfer_leader(1)") == [[1]]


def connect(program):
    program.open("app", URI)
    program.ask("PRAGMA busy_timeout = 0", on="app")


def read_in_a_transaction(program):
    program.ask("BEGIN", on="app")
    [[value]] = program.ask("SELECT n FROM t", on="app")
    program.ask("COMMIT", on="app")
    return value


def refusal(program, sql):
    try:
        program.ask(sql, on="app")
    except Refused as refused:
        return refused
    raise AssertionError(f"{sql} succeeded")


def sequential_transactions_are_never_locked(workspace):
    """Owners and attached processes, old and new connections, and enough read-only transactions that no node expects a write."""
    seed = new_seed()
    print(f"seed {seed}")
    dice = random.Random(seed)
    with three_nodes(workspace) as (cluster, program_on):
        links = Links(cluster, delay_s=0.002)
        programs = [program_on(node) for node in (1, 2, 3, 1, 2, 3)]
        lead_from_node_1(cluster, programs[0])
        programs[0].ask("SELECT hql_execute('CREATE TABLE t AS SELECT 0 AS n')")
        for program in programs:
            program.ask("SELECT hql_barrier()")
            connect(program)
        for count in range(scaled(60, 2000, 20000)):
            writer = dice.choice(programs)
            if dice.random() < 0.3:
                connect(writer)
            writer.ask("BEGIN", on="app")
            assert writer.ask("SELECT n FROM t", on="app") == [[count]]
            writer.ask("UPDATE t SET n = n + 1", on="app")
            writer.ask("COMMIT", on="app")
            if dice.random() < 0.3:
                assert read_in_a_transaction(dice.choice(programs)) == count + 1
            for _ in range(10):
                assert read_in_a_transaction(writer) == count + 1
        links.close()


def lease_holder_that_was_paused_misses_nothing(workspace):
    """Node 3 stands still while the others commit. Whether its read lease has ended by then or not, its next transaction has the write."""
    with three_nodes(workspace) as (cluster, program_on):
        cluster.start()
        writer, reader = program_on(1), program_on(3)
        lead_from_node_1(cluster, writer)
        writer.ask("SELECT hql_execute('CREATE TABLE t AS SELECT 0 AS n')")
        reader.ask("SELECT hql_barrier()")
        connect(reader)
        for count in range(3):
            assert read_in_a_transaction(reader) == count
            cluster.servers[2].pause()
            writer.ask("SELECT hql_execute('UPDATE t SET n = n + 1')")
            reader.ask("BEGIN", on="app")
            reader.send(json.dumps({"on": "app", "sql": "SELECT n FROM t", "parameters": []}))
            cluster.servers[2].go_on()
            assert reader.take_answer() == [[count + 1]]
            reader.ask("COMMIT", on="app")

        # Transactions go on reading without a leader.
        for server in cluster.servers[:2]:
            server.pause()
        wait_until(lambda: read_in_a_transaction(reader) == 3 and reader.ask("SELECT hql_leader()") == [[None]], "no leader")
        assert read_in_a_transaction(reader) == 3


def overtaken_transaction_is_busy(workspace):
    """In an owner, in an attached process and over HTTP. The transaction reads the WAL and spills after it was overtaken."""
    with three_nodes(workspace, "transaction_timeout_ms = 300\n") as (cluster, program_on):
        for server in cluster.servers[:2]:
            server.start()
        owner, attached = program_on(3), program_on(3)
        lead_from_node_1(cluster, owner)
        owner.ask("SELECT hql_execute('CREATE TABLE t(v)')")
        owner.ask("SELECT hql_execute(?)", ROWS.format(100, 1000))
        for count, program in enumerate((owner, attached), 100):
            program.ask("SELECT hql_barrier()")
            program.open("app", URI)
            program.ask("PRAGMA cache_size = 5", on="app")
            program.ask("BEGIN IMMEDIATE", on="app")
            program.ask("INSERT INTO t VALUES ('overtaken')", on="app")
            cluster.servers[0].execute("INSERT INTO t VALUES ('first')", db="app.db")
            assert program.ask("SELECT count(length(v)) FROM t", on="app") == [[count + 1]]
            program.ask(ROWS.format(100, 1000), on="app")
            assert program.ask("PRAGMA integrity_check", on="app") == [["ok"]]
            refused = refusal(program, "COMMIT")
            assert refused.code == LEASE_LOST and "HQL_LEASE_LOST" in refused.last, refused
            assert "no transaction is active" in refusal(program, "COMMIT").text
            program.ask("SELECT hql_barrier()")
            assert program.ask("SELECT count(*), sum(v = 'overtaken') FROM t", on="app") == [[count + 1, 0]]
        api = Api(api_port(cluster, 2))

        def over_http(baton, sql):
            body = json.dumps({"baton": baton, "requests": [{"type": "execute", "stmt": {"sql": sql}}]})
            answer = json.loads(api.raw("POST", "/v3/pipeline", body)[1])
            return answer["baton"], answer["results"][0]
        baton = None
        for sql in ("BEGIN IMMEDIATE", "INSERT INTO t VALUES ('overtaken')"):
            baton, result = over_http(baton, sql)
            assert result["type"] == "ok", result
        cluster.servers[0].execute("INSERT INTO t VALUES ('first')", db="app.db")
        _, result = over_http(baton, "COMMIT")
        assert result["error"]["code"] == "SQLITE_BUSY" and "HQL_LEASE_LOST" in result["error"]["message"], result
        cluster.wait_equal("app.db")
        assert read_plain(cluster.servers[2].file("app.db"), "PRAGMA integrity_check") == ["ok"]


def compact_the_log(leader):
    """A node that has heard nothing since this call then needs a snapshot."""
    [[had]] = leader.ask("SELECT hql_last_index()")

    def log_has_moved_on():
        leader.ask("SELECT hql_execute(?)", ROWS.format(1, 300000))
        leader.ask("SELECT hql_compact()")
        return leader.ask("SELECT floor_index > ? + 1 FROM hql_raft", had) == [[1]]
    wait_until(log_has_moved_on, "the leader to compact what node 3 lacks")


def writes_wait_for_a_snapshot_transfer(workspace):
    """Each kind of write waits on node 3 before that node hears that it needs a snapshot."""
    writes = {"app": "INSERT INTO t VALUES ('plain')", "execute": "SELECT hql_execute('INSERT INTO t VALUES (''executed'')')",
              "counter": "SELECT hql_counter_add('c', 1)", "lock": "SELECT hql_lock('l')"}
    with three_nodes(workspace, 'log_keep = "1MiB"\nwal_size = "256KiB"\n') as (cluster, program_on):
        links = Links(cluster)
        cluster.start()
        leader, programs = program_on(1), {kind: program_on(3) for kind in writes}
        lead_from_node_1(cluster, leader)
        leader.ask("SELECT hql_execute('CREATE TABLE t(v)')")
        for kind, program in programs.items():
            program.ask("SELECT hql_barrier()")
            program.open(kind, URI)
        links.cut([1, 2], [3])
        compact_the_log(leader)
        for kind, program in programs.items():
            program.send(json.dumps({"on": kind, "sql": writes[kind], "parameters": []}))
        links.heal()
        for program in programs.values():
            program.take_answer()
        program = programs["app"]
        assert program.ask("SELECT count(*) > 0 FROM hql_events WHERE kind = 'copy'") == [[1]]
        assert program.ask("SELECT v FROM t WHERE typeof(v) = 'text' ORDER BY v", on="app") == [["executed"], ["plain"]]
        assert program.ask("SELECT hql_counter_get('c')") == [[1]]
        links.close()


def commit_that_comes_back_in_a_snapshot_is_unknown(workspace):
    """The leader commits a transaction of node 3, which never gets that entry. A BUSY code would make the application write the row twice."""
    with three_nodes(workspace, 'log_keep = "1MiB"\nwal_size = "256KiB"\n') as (cluster, program_on):
        links = Links(cluster)
        for server in cluster.servers[:2]:
            server.start()
        leader, program = program_on(1), program_on(3)  # a snapshot dooms only transactions in the process that owns the node
        lead_from_node_1(cluster, leader)
        connect(program)
        for sql in ("CREATE TABLE t(v)", "BEGIN IMMEDIATE", "INSERT INTO t VALUES ('once')"):
            program.ask(sql, on="app")
        leader.ask("SELECT hql_barrier()")
        connect(leader)
        links.stall_to(3)
        program.send(json.dumps({"on": "app", "sql": "COMMIT", "parameters": []}))
        once = "SELECT count(*) FROM t WHERE v = 'once'"
        wait_until(lambda: leader.ask(once, on="app") == [[1]], "the commit on the leader")
        links.cut([1, 2], [3])
        compact_the_log(leader)
        links.heal()
        answer = json.loads(program.line())
        assert answer.get("code") == UNKNOWN_OUTCOME, answer
        program.ask("SELECT hql_barrier()")
        assert program.ask("SELECT count(*) > 0 FROM hql_events WHERE kind = 'copy'") == [[1]]
        assert program.ask(once, on="app") == [[1]]
        links.close()


SCENES = scenes(overtaken_transaction_is_busy,
                slow=(sequential_transactions_are_never_locked, lease_holder_that_was_paused_misses_nothing, writes_wait_for_a_snapshot_transfer,
                      commit_that_comes_back_in_a_snapshot_is_unknown))
