"""Statements that could take a whole cluster down: one that needs all memory, one that never ends (ARCHITECTURE 5.4). Each is refused, and costs
the cluster at most one node for a moment."""
import os
import sys
import threading

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import PATIENCE_MS, STEADY, Cluster, read_plain, scenes, wait_until  # noqa: E402
from harness.hosts import Python, Refused  # noqa: E402
from harness.harmful_sql import ENDLESS, MEMORY_BOMB  # noqa: E402
from harness.large import Memory  # noqa: E402
from harness.steady_writer import ask  # noqa: E402

WRITE = "CREATE TABLE result AS "  # a read would not reach the leader


def limited(workspace, count, data_gib=3):
    """Running nodes whose processes cannot take the memory of this machine."""
    return Cluster(workspace, count, STEADY).start(before=("prlimit", f"--as={3 << 30}", f"--data={data_gib << 30}"))


class Request(threading.Thread):
    """A statement that is sent to `server` and takes its time."""

    def __init__(self, server, sql, timeout_ms):
        super().__init__()
        self.server, self.sql, self.timeout_ms, self.done = server, sql, timeout_ms, None
        self.start()

    def run(self):
        self.done = self.server.execute(self.sql, timeout_ms=self.timeout_ms, check=False)

    def error(self):
        self.join()
        assert self.done.returncode != 0, self.done.stdout
        return self.done.stderr


def runs_on(server):
    """The executor of that node is at work."""
    return any(database["writer"] == "executor" for database in (server.status() or {"databases": []})["databases"])


def children_of(server):
    """Command lines of the processes that it has started."""
    found = []
    for pid in filter(str.isdigit, os.listdir("/proc")):
        try:
            with open(f"/proc/{pid}/stat", encoding="utf-8") as stat:
                parent = int(stat.read().rsplit(")", 1)[1].split()[1])
            with open(f"/proc/{pid}/cmdline", encoding="utf-8") as line:
                found += [line.read()] if parent == server.process.pid else []
        except OSError:  # it has ended
            pass
    return found


def all_memory(workspace):
    cluster = limited(workspace, 3, data_gib=1)
    try:
        cluster.wait_healthy()
        follower = cluster.followers()[0]
        follower.execute("CREATE TABLE t(x)")
        assert "memory" in Request(follower, MEMORY_BOMB, PATIENCE_MS).error() and follower.alive()
        error = Request(follower, WRITE + MEMORY_BOMB, PATIENCE_MS).error()
        assert "not applied" in error, error  # for want of memory, or of time on a slow machine
        assert sum(server.alive() for server in cluster.servers) >= 2
        assert follower.execute("INSERT INTO t VALUES (1)").stdout == "1\n"
        assert follower.execute("SELECT instr(printf('%.*c', 20000000, 'a'), printf('%.*c', 10000000, 'a') || 'b')").stdout.strip() == "0"
    finally:
        cluster.kill()


def leader_dies_of_it(workspace):
    """The next one runs it apart, and a harmless one that was there too."""
    cluster = limited(workspace, 3)
    try:
        cluster.wait_healthy()
        leader, (one, two) = cluster.leader(), cluster.followers()
        one.execute("CREATE TABLE t(x)")
        one.execute("CREATE TABLE other(x)", db="other.db")
        wait_until(lambda: not runs_on(leader), "the leader to finish these")  # a follower can answer earlier, from its log
        bomb = Request(one, WRITE + MEMORY_BOMB, PATIENCE_MS)
        wait_until(lambda: runs_on(leader), "the statement to run")
        harmless = Request(two, "INSERT INTO t VALUES ('harmless')", PATIENCE_MS)
        leader.kill()
        following = cluster.leader()
        wait_until(lambda: any("run-requests" in line for line in children_of(following)), "a process for the statement")
        assert two.execute("INSERT INTO other VALUES (1)", db="other.db").stdout == "1\n"
        error = bomb.error()
        assert "512 MiB" in error and "not applied" in error, error
        harmless.join()
        assert harmless.done.stdout == "1\n", harmless.done
        assert one.alive() and two.alive()
        assert one.execute("SELECT count(*) FROM t").stdout.strip() == "1"
        cluster.wait_equal()
    finally:
        cluster.kill()


def settings_hold_after_a_leader_died(workspace):
    """The statement's own process has the time limit and the slow log of the new leader."""
    cluster = Cluster(workspace, 3, STEADY + "slow_log_ms = 1\n")
    leader, one, two = cluster.servers
    leader.start(HQL_FAULT=f"exec.batch:delay_ms={PATIENCE_MS}:2")
    for server in (one, two):
        server.start(HQL_STATEMENT_TIMEOUT_MS="10")
    cluster.wait_healthy()
    leader.execute("SELECT hql_transfer_leader(1)")
    leader.execute("CREATE TABLE t(x)")
    cluster.wait_equal()
    slow = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 3000000) INSERT INTO t SELECT max(i) FROM n"
    request = Request(one, slow, PATIENCE_MS)
    wait_until(lambda: runs_on(leader), "the statement to run")
    leader.kill()
    assert "ran longer than its limit" in request.error()
    wait_until(lambda: ask(cluster.leader(), "SELECT 1 FROM hql_slow_log WHERE sql LIKE '%INSERT INTO t%'"), "its row in the slow log")
    assert read_plain(cluster.leader().file(), "SELECT * FROM t") == []


def no_end(workspace):
    """The caller hears it in time, others write, and the node begins anew."""
    cluster = limited(workspace, 3)
    try:
        cluster.wait_healthy()
        leader, follower = cluster.leader(), cluster.followers()[0]
        follower.execute("CREATE TABLE t(x)")
        error = Request(follower, WRITE + ENDLESS, 10000).error()  # the leader has the last tenth of it for its answer
        assert "cannot be interrupted" in error and "not applied" in error, error
        assert follower.execute("INSERT INTO t VALUES (1)").stdout == "1\n"
        wait_until(lambda: leader.tail(1000).count("hiqlite: ready") == 2, "the node to begin anew")
        assert "LIKE" in leader.tail(1000)  # which statement it was
        cluster.wait_healthy().wait_equal()
        cluster.stop()
    finally:
        cluster.kill()


def read_without_end(workspace):
    """The caller hears it, and nobody else waits for it."""
    server = limited(workspace, 1).servers[0]
    server.execute("CREATE TABLE t(x)")
    request = Request(server, ENDLESS, 3000)
    assert "HQL_TIMEOUT" in request.error(), request.done
    wait_until(lambda: "LIKE" in server.tail(), "the log to name the statement")
    assert server.execute("INSERT INTO t VALUES (1)").stdout == server.execute("SELECT x FROM t").stdout == "1\n"
    server.kill()


def stop_meanwhile(workspace):
    """`hiqlite serve` ends, and hql_stop() returns."""
    server = limited(workspace, 1).servers[0]
    program = Python(workspace.path)
    try:
        request = Request(server, WRITE + ENDLESS, PATIENCE_MS)
        wait_until(lambda: runs_on(server), "the statement to run")
        server.stop()
        request.join()
        assert program.ask("SELECT hql_start(?)", server.config) == [[1]]
        memory = Memory([program.process.pid])
        request = Request(server, WRITE + ENDLESS, PATIENCE_MS)
        # It has the write lock earlier, and can be interrupted until it builds its text of 19 MiB.
        wait_until(lambda: runs_on(server) and memory.more()[0] >= 15, "the statement to be inside its functions")
        try:
            program.ask("SELECT hql_stop(1000)")
            raise AssertionError("the node has stopped as if nothing ran")
        except Refused as refused:
            assert "End this process" in str(refused), refused
        request.join()
    finally:
        program.kill()
        server.kill()


SCENES = scenes(read_without_end, slow=(all_memory, leader_dies_of_it, settings_hold_after_a_leader_died, no_end, stop_meanwhile))
