"""Each operation of operation_table.py, through each entry point that offers it, under each condition. A scene is one condition."""
import copy
import dataclasses
import json
import re
import sqlite3

from entry_stage import CLI, OVER_HTTP, PREFIX, WRONG_IN_OLD_LAGGING_NODE, Connection, Stage, run_in_turn, start, wait
from harness import BUILD, PATIENCE, PATIENCE_MS, STEADY, Cluster, free_ports, named, scenes, wait_until
from harness.hosts import Python
from harness.http_client import ask
from harness.links import Links
from harness.previous_release import is_release_0_4, previous_build, release_0_4
from operation_table import BESIDE, CHANGES, COMMAND, FRESH_READS, LISTING, LOCAL, NODE, OPERATIONS, QUERY, SESSION, WITH_FILES, WITHOUT_ROW, WRITE

HOLD_S = 2  # how long calls get to reach a held link; a later call only has an easier task
TIMEOUT_MS = 5000  # also limits the opening of a connection, on a busy machine
ONCE, NEVER, AT_MOST_ONCE = (1,), (0,), (0, 1)
UNKNOWN = "HQL_UNKNOWN_OUTCOME"
OWN_TRANSACTIONS = ("INSERT", "transaction", "fence", "CREATE", "migrate", "import", "load")  # the caller's node holds the write lease
FOR_READ_ONLY = ("SELECT", "version", "leader", "last_index", "wait_index", "barrier")  # docs/operations/security.md


def every_function_has_a_row(workspace):
    program = Python(workspace.path)
    names = program.ask("SELECT name FROM pragma_function_list UNION SELECT name FROM pragma_module_list")
    program.end()
    with_row = {name for each in OPERATIONS for name in re.findall(r"hql_\w+", each.request)}
    with_reason = " ".join(WITHOUT_ROW.values()).split()
    assert sorted(name for name, in names if name.startswith("hql_")) == sorted([*with_row, *with_reason])


def expect_result(stage, cell, expected="expected its result"):
    stage.expect(cell, expected, cell.has_result(), ONCE)


def check_default_database_is_untouched(stage):
    assert stage.default.value("SELECT group_concat(name) FROM (SELECT name FROM sqlite_master UNION ALL SELECT k FROM t)") == "t"


def second_database(workspace, **builds):
    with Stage(workspace, **builds) as stage:
        cells = stage.prepare(stage.cells())
        run_in_turn(cells)
        for cell in cells:
            expect_result(stage, cell)
        assert not all(cell.answer.warned for cell in cells if cell.entry == "exec" and cell.name in ("cache_get", "cache_ttl", "counter_get"))
        check_default_database_is_untouched(stage)


def missing_database(workspace, **builds):
    """A write creates it, and so does a program that opens it. Reads and the shell do not. No call takes the default database instead."""
    with Stage(workspace, **builds) as stage:
        cells = stage.cells(lambda cell: cell.kind in (WRITE, QUERY) or (cell.entry in ("remote", "exec") and cell.kind != LOCAL))
        stage.set_up(cells)
        for cell in cells:
            cell.db = cell.own_db if cell.kind in (WRITE, QUERY) else f"{PREFIX}{cell.entry}.db"
        stage.connect(cells)
        run_in_turn(cells)
        for cell in cells:
            if cell.entry == "shell":
                stage.expect(cell, "expected no database, before and after", cell.failed_with("HQL_NOT_FOUND") and not stage.has_database(cell.db))
            elif cell.operation.creates:
                expect_result(stage, cell, "expected a new database")
            elif cell.kind == WRITE or cell.entry in WITH_FILES:
                stage.expect(cell, "expected no table", cell.failed_with("no such table|HQL_NOT_FOUND"))
            elif cell.kind == QUERY:
                told = cell.failed_with("no such table" if cell.entry == "hrana" else "HQL_NOT_FOUND")
                stage.expect(cell, "expected no database, before and after", told and not stage.has_database(cell.db))
            else:
                stage.expect(cell, "expected its result, and no new database", cell.has_result() and not stage.has_database(cell.db), ONCE)
        check_default_database_is_untouched(stage)


def run_while_held(stage, cells):
    """Node 3 hears nothing. A call that does not wait for it to catch up answers from the old state."""
    stage.witness.value("SELECT hql_counter_set('canary', 1)")
    assert Connection(stage.hosts["attached"]).value("SELECT hql_counter_get('canary')") != "1", "node 3 does not lag"
    start(cells)
    wait(cells, HOLD_S)
    stage.links.heal()
    stage.catch_up()
    wait(cells)


def lagging_node(workspace, **builds):
    """Each call finds what another node has acknowledged. `hiqlite exec` may warn instead, if its SQL needs no quorum."""
    with Stage(workspace, **builds) as stage:
        left_out = WRONG_IN_OLD_LAGGING_NODE if is_release_0_4(builds.get("nodes", BUILD)) else ()
        cells = stage.cells(lambda cell: cell.kind in (*FRESH_READS, COMMAND) and cell.operation.setup and cell.name not in left_out)
        stage.connect(cells)
        stage.links.stall_to(3)
        stage.set_up(cells)
        run_while_held(stage, cells)
        for cell in cells:
            stage.expect(cell, "expected a fresh result", cell.has_result() or warned_instead(cell), ONCE)


def warned_instead(cell):
    return cell.answer.warned and not cell.answer.error and cell.kind in FRESH_READS and "hql_" in cell.operation.request


def exec_on_distant_node(workspace):
    """With a quorum no warning will do. The node lacks the database at first, then the table, then the row."""
    cluster = Cluster(workspace, 3, STEADY)
    links = Links(cluster, delay_s=0.15)
    cluster.start().wait_healthy()
    leader, follower = cluster.leader(), cluster.followers()[0]
    for write, table, rows in (("CREATE TABLE a(x)", "a", 0), ("CREATE TABLE b(x)", "b", 0), ("INSERT INTO b VALUES (1)", "b", 1)):
        leader.execute(write, db="new.db")
        read = follower.run("exec", "--db", "new.db", f"SELECT count(*), hql_is_leader() FROM {table}")
        assert (read.stdout, read.stderr) == (f"{rows}|0\n", "")
    cluster.kill()
    links.close()


def move_to_lagging_node(workspace, **builds):
    """A remote client for each kind of write loses its way to node 2. On node 3, its `local` reads find that write, and all before it."""
    with Stage(workspace, **builds) as stage:
        address = f"127.0.0.1:{free_ports(1)}"
        proxy = stage.spawn(stage.program, "proxy", "--listen", address, f"http://{stage.address(2)}")
        wait_until(lambda: ask(address, "/ready")[0] == 200, "the proxy")
        remote = stage.cells(lambda cell: cell.entry == "remote" and not cell.operation.creates)
        writes = [cell for cell in remote if cell.kind in (WRITE, COMMAND, SESSION) or cell.name == "barrier"]
        ask_leader = ("barrier", "lock_check", "wait_index", "forwarded SELECT")
        reads = [cell for cell in remote if (cell.kind in FRESH_READS and cell.name not in ask_leader) or cell.name == "last_index"]
        stage.set_up(writes)
        stage.catch_up()
        hosts = [stage.start_remote([address, stage.address(3)])[0] for _ in writes]
        stage.links.stall_to(3)
        stage.set_up(reads)
        cells = []
        for write, host in zip(writes, hosts, strict=True):
            write.send = Connection(host)
            for read in map(copy.copy, reads):
                read.name, read.send = f"{read.name} after {write.name}", Connection(host)
                cells.append(read)
            if applied := write.operation.applied:
                own = copy.copy(write)
                request = f"SELECT count(*) FROM hql_query('SELECT k FROM t WHERE k = ''{own.key}''')" if own.kind == WRITE else applied
                own.name, own.kind = f"the effect of {own.name}", LOCAL
                own.operation = dataclasses.replace(own.operation, request=request, gives="1")
                cells.append(own)
        run_in_turn(writes)
        proxy.kill()
        proxy.wait()
        run_while_held(stage, cells)
        for cell in writes + cells:
            expect_result(stage, cell)


def in_failover(cell):
    """The key-value store has no failover: its calls fail or give stale values."""
    return cell.kind != BESIDE and not cell.name.startswith("kv_")


def expect_outcome(stage, cell, when, may_fail, may_be_unknown):
    """A result means once, an error never, and an unknown outcome at most once."""
    if cell.entry in OVER_HTTP and cell.answer.code == 0:
        stage.expect(cell, f"{when}: a broken connection", may_be_unknown, AT_MOST_ONCE)
    elif cell.failed_with(UNKNOWN):
        stage.expect(cell, f"{when}: expected a known outcome", may_be_unknown and cell.kind in CHANGES, AT_MOST_ONCE)
    elif cell.answer.error and may_fail:
        stage.expect(cell, f"{when}: expected an error that names its cause, and no effect", cell.failed_with("HQL_|locked"), NEVER)
    else:
        expect_result(stage, cell, f"{when}: expected its result")


def leader_dies(workspace, **builds):
    """The callers' node lives on, so each call gets its result. The leader dies with answers that node 3 has not heard."""
    with Stage(workspace, **builds) as stage:
        cells = stage.prepare(stage.cells(lambda cell: in_failover(cell) and not cell.local))
        stage.links.stall_to(3)
        start(cells)
        wait(cells, HOLD_S)
        stage.links.cut([1], [2, 3])
        stage.cluster.servers[0].kill()
        stage.links.heal()
        wait(cells)
        for cell in cells:
            expect_outcome(stage, cell, "leader dies", may_fail=cell.name in OWN_TRANSACTIONS, may_be_unknown=False)


def expect_outcome_after_death(stage, cell, when):
    """See docs/guides/processes.md and remote-clients.md. A command or an HTTP request may end with its node."""
    ends = cell.entry in (*CLI, *OVER_HTTP)
    not_retried = cell.entry == "remote" and (cell.kind == COMMAND or cell.name == "fenced execute")
    if cell.name == "try_lock" and not cell.answer.error:  # the lost attempt may still hold the lock
        stage.expect(cell, f"{when}: expected a token or NULL", cell.has_result() or cell.answer.value == "")
    else:
        expect_outcome(stage, cell, when, ends or cell.name in OWN_TRANSACTIONS, ends or not_retried or cell.name in ("unlock", "lock_renew"))


def survives_its_node(cell):
    return in_failover(cell) and cell.entry in (*WITH_FILES, "remote")


def open_sessions(cells):
    for cell in cells:
        if cell.kind == SESSION or cell.name == "listen":
            cell.send.value(cell.fill("SELECT hql_unlock('$k', hql_lock('$k'))"))


def node_dies_before(workspace, **builds):
    """Open connections go on: remote ones on node 2, the others with the next owner. A listener hears again after another hql_listen()."""
    with Stage(workspace, owner=False, **builds) as stage:
        cells = stage.prepare(stage.cells(survives_its_node), remote_nodes=(3, 2))
        open_sessions(cells)
        stage.node.kill()
        run_in_turn([cell for cell in cells if cell.entry == "remote"])
        waiting = [cell for cell in cells if cell.entry != "remote" and not cell.local]
        start(waiting)
        stage.node.start()
        wait(waiting)
        stage.catch_up()
        run_in_turn([cell for cell in cells if not cell.call])
        for cell in cells:
            expect_result(stage, cell)
            if cell.name == "listen":
                heard = cell.send(cell.fill(f"SELECT hql_listen('$k'); SELECT hql_notify('$k', 'again'); SELECT hql_poll({PATIENCE_MS})"))
                stage.expect(cell, f"expected a message, not {heard}", heard.value and json.loads(heard.value).get("payload") == "again")


def node_dies_during(workspace, **builds):
    """Node 3 dies with all calls in flight. The leader has committed what reached it, and node 3 has not heard of that."""
    with Stage(workspace, owner=False, **builds) as stage:
        cells = stage.prepare(stage.cells(lambda cell: in_failover(cell) and not cell.local and cell.entry != "shell"), remote_nodes=(3, 2))
        stage.links.stall_to(3)
        start(cells)
        wait(cells, HOLD_S)
        stage.node.kill()
        stage.links.heal()
        stage.node.start()
        wait(cells)
        for cell in cells:
            expect_outcome_after_death(stage, cell, "node dies")


def node_dies_with_unread_calls(workspace, **builds):
    """Node 3 is paused, so even the calls that need no other node are in flight when it dies."""
    with Stage(workspace, owner=False, **builds) as stage:
        cells = stage.cells(lambda cell: survives_its_node(cell) and (cell.kind != LOCAL or cell.name == "listen"))
        open_sessions(stage.prepare(cells, remote_nodes=(3, 2)))
        stage.node.pause()
        start(cells)
        wait(cells, HOLD_S / 2)
        stage.node.kill()
        stage.node.start()
        wait(cells)
        for cell in cells:
            expect_outcome_after_death(stage, cell, "node dies")


def node_dies_at_fault_points(workspace, **builds):
    """Each cell costs a restart, so one operation stands for each way that a write takes."""
    entries = {"INSERT": ("exec",), "execute": ("attached", "launcher", "remote", "exec"), "submit": ("attached", "remote"),
               "counter_add": ("attached", "launcher", "exec"), "drop_database": ("attached", "remote")}
    with Stage(workspace, count=1, owner=False, **builds) as stage:
        for point in ("service.write", "service.answer"):
            for cell in stage.prepare(stage.cells(lambda cell: cell.entry in entries.get(cell.name, ()))):
                stage.node.kill()
                stage.node.start(HQL_FAULT=f"{point}:kill")
                start([cell])
                wait_until(lambda: not stage.node.alive(), f"{cell.name} of {cell.entry} to reach {point}")
                stage.node.start()
                expect_outcome_after_death(stage, cell, point)


def has_timeout(cell):
    """Whether a setting limits this wait for a quorum. That of a URI, a libSQL stream or `hiqlite migrate` is for the write lock."""
    return cell.name == "INSERT" if cell.entry == "hrana" else cell.entry not in (*WITH_FILES, "shell", "command")


def timed_out(cell):
    if cell.entry == "hrana":  # a pipeline has its errors in its results
        return cell.failed_with("SQLITE_BUSY") or cell.answer.code == 503
    return cell.answer.code == (7 if cell.entry in CLI else 503 if cell.entry in OVER_HTTP else sqlite3.SQLITE_BUSY)


def no_quorum(workspace, **builds):
    """The node's own limit is an hour, so only the caller's timeout can end a call. SQL about the node answers without one."""
    with Stage(workspace, settings="commit_timeout_ms = 3600000\n", **builds) as stage:
        cells = stage.cells(lambda cell: cell.kind == NODE or has_timeout(cell))
        for cell in cells:
            cell.timeout_ms = None if cell.kind == NODE else TIMEOUT_MS
        stage.prepare(cells)
        stage.links.cut([1, 2], [3])
        wait_until(lambda: (status := stage.node.status()) and not status["leader_id"], "node 3 to miss its leader")
        start(cells)
        waiting = wait(cells, PATIENCE / 2)
        for cell in waiting:
            stage.expect(cell, "expected an answer without a quorum", holds=False)
        stage.links.heal()  # what was reported as not applied must not arrive now
        stage.catch_up()
        for cell in (cell for cell in cells if cell not in waiting):
            may_answer = cell.kind in (LISTING, LOCAL, BESIDE) or warned_instead(cell)
            if cell.kind == NODE or (may_answer and not cell.answer.error):
                expect_result(stage, cell)
            elif cell.kind in CHANGES and cell.failed_with(UNKNOWN):
                stage.expect(cell, "expected a known outcome: the write never left its node", cell.kind == BESIDE, AT_MOST_ONCE)
            else:
                stage.expect(cell, "expected SQLITE_BUSY, status 503 or exit code 7, and no effect", timed_out(cell), NEVER)


def read_only_caller(workspace):
    """A connection with mode=ro, or a user with `read_only`. With vfs=hiqlite, mode=ro does not limit the functions."""
    with Stage(workspace) as stage:
        assert "HQL_AUTH" in stage.start_remote([stage.address(3)], user="reader", password="reads")[1].error
        cells = stage.cells(lambda cell: cell.entry in (*WITH_FILES, *OVER_HTTP))
        for cell in cells:
            cell.read_only = True
        run_in_turn(stage.prepare(cells))
        for cell in cells:
            if cell.entry in OVER_HTTP and cell.kind in CHANGES:
                refused = cell.failed_with("SQLITE_READONLY|HQL_REFUSED") if cell.entry == "hrana" else cell.answer.code == 403
                stage.expect(cell, "expected 403, or an error in the pipeline", refused, NEVER)
            elif cell.kind == WRITE and not cell.operation.request.startswith("SELECT"):
                stage.expect(cell, "expected SQLITE_READONLY", cell.answer.code == sqlite3.SQLITE_READONLY, NEVER)
            elif cell.entry == "launcher" and cell.name not in FOR_READ_ONLY:
                stage.expect(cell, "expected HQL_REFUSED", cell.failed_with("HQL_REFUSED"), NEVER)
            else:
                expect_result(stage, cell)


def beside_earlier(part, *conditions):
    """The conditions, with the "nodes" or the "clients" of the previous release, and with those of 0.4, which lack newer operations."""
    def play(condition, build, workspace):
        condition(workspace, **{part: build()})
    return [named(f"{each.__name__}_with_{release}_{part}", play, each, build)
            for each in conditions for release, build in (("previous", previous_build), ("0_4", release_0_4))]


SCENES = scenes(every_function_has_a_row,
                slow=(second_database, missing_database, lagging_node, move_to_lagging_node, leader_dies, node_dies_before, node_dies_during,
                      node_dies_with_unread_calls, node_dies_at_fault_points, no_quorum, read_only_caller, exec_on_distant_node),
                outside=(*beside_earlier("nodes", second_database, lagging_node, move_to_lagging_node, node_dies_during),
                         *beside_earlier("clients", second_database)))
