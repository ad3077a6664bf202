#!/usr/bin/python3 -B
"""Prints the table of "Distant nodes" in docs/benchmarks.md: three nodes, of which node 1 leads. $HQL_BUILD names the build."""
import contextlib
import statistics
import tempfile
import types

from launching import PYTHON, Machine, ask

# isort: split
from harness import Cluster, wait_until
from harness.links import Links

ONE_WAY_S = 0.04
SELECTS, INSERT = "20 SELECT count(*) FROM t", "1 INSERT INTO t VALUES (1)"
# Each line of its input is a count and a statement. It prints the milliseconds.
PROGRAM = """
import sqlite3, sys, time
db = sqlite3.connect("app.db", isolation_level=None, timeout=60)
for line in sys.stdin:
    count, sql = line.split(" ", 1)
    began = time.monotonic()
    for _ in range(int(count)):
        db.execute(sql).fetchall()
    print((time.monotonic() - began) * 1000, flush=True)
"""


def median_ms(program, line, rounds=1):
    return f"{statistics.median(float(ask(program, line)) for _ in range(rounds)):.1f}"


def measure(stack, role, lease_ms):
    workspace = types.SimpleNamespace(path=stack.enter_context(tempfile.TemporaryDirectory()))
    cluster = Cluster(workspace, 3, f"election_timeout_ms = 1000\nread_lease_ms = {lease_ms}\n")
    links = stack.enter_context(contextlib.closing(Links(cluster)))
    stack.callback(cluster.kill)
    leader, _, third = cluster.start().wait_healthy().servers
    leader.execute("SELECT hql_transfer_leader(1)")
    if role == "learner":
        leader.execute("SELECT hql_member_demote(3)")
    leader.execute("CREATE TABLE t(x)", db="app.db")
    wait_until(lambda: all(server.status()["read_lease_ms"] == lease_ms for server in cluster.servers), "the lease time")
    far = leader if role == "leader" else third
    reader = stack.enter_context(Machine(workspace, "reader", far)).start(PYTHON, "-c", PROGRAM, db="app.db=app.db")
    writer = stack.enter_context(Machine(workspace, "writer", leader)).start(PYTHON, "-c", PROGRAM, db="app.db=app.db")
    ask(reader, "0 nothing")
    ask(writer, "0 nothing")
    links.farther_s = {far.node_id: ONE_WAY_S}
    row = [median_ms(reader, SELECTS), median_ms(reader, SELECTS, 3), median_ms(writer, INSERT, 21)]
    links.stall({1, 2}, {3})
    print("", role, lease_ms, *row, median_ms(writer, INSERT), "", sep=" | ", flush=True)


if __name__ == "__main__":
    print("| reader | read_lease_ms | first 20 SELECTs | later 20 | INSERT on the leader | INSERT when node 3 is cut off |")
    for reader_role in ("learner", "voter", "leader"):
        for setting in (50, 500):
            with contextlib.ExitStack() as resources:
                measure(resources, reader_role, setting)
