"""The fault test with real drivers in their usual idioms (docs/internals/test-suites.md, "Drivers under faults").

    [HQL_SEED=N] [HQL_FAULTS_SECONDS=S] [HQL_PIPELINE=MODE] scripts/pytest -s tests/faults/test_drivers.py

Each scene has its kinds of faults once, and then random ones until HQL_FAULTS_SECONDS are over. HQL_FAULTS_KINDS replaces its kinds.
"""
import collections
import dataclasses
import json
import os
import random
import sys

from driver_rules import SCHEMA, Row, violations
from history import OK, Clock
from report import Report

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "cluster"))
import drivers  # noqa: E402
from driver_nodes import FAIL_COMMITS, AimingNemesis, DriverNodes  # noqa: E402
from harness import new_seed, read_plain, scenes  # noqa: E402
from nemesis import KINDS  # noqa: E402

SECONDS = float(os.environ.get("HQL_FAULTS_SECONDS", 0))
PIPELINE = os.environ.get("HQL_PIPELINE", "safe")
CALLS_MIN = 3  # successful ones of each idiom in each program. The proof after each fault makes one.


def create_tables(nodes):
    """On servers of their own, because a program may use its tables at once."""
    cluster = nodes.cluster.start()
    nodes.wait_redundant()
    for statement in SCHEMA:
        nodes.all[0].ask(statement, "--db", drivers.DATABASE)
    cluster.wait_equal(drivers.DATABASE)
    for server in cluster.servers:
        server.kill()


def final_state(nodes):
    """The rows and the counter. The write before it ends every commit whose outcome was unknown."""
    nodes.all[0].ask("CREATE TABLE last (n)", "--db", drivers.DATABASE)
    states = []
    for node in nodes.all:
        node.ask("SELECT hql_barrier()")
        sql = "PRAGMA integrity_check; SELECT n FROM counter; SELECT json_array(id, token, part, counted) FROM entries ORDER BY id"
        states.append(read_plain(node.server.file(drivers.DATABASE), sql))
    assert all(state == states[0] for state in states), "the nodes differ"
    integrity, counter, *rows = states[0]
    assert integrity == "ok", integrity
    return [Row(*json.loads(row)) for row in rows], int(counter)


def check_logs(nodes):
    """The test cannot wait for the server of a launcher. The launcher says how it died."""
    for client in nodes.clients:
        with open(client.log_path, encoding="utf-8", errors="replace") as log:
            for line in log:
                if "the node has died" in line and "Killed" not in line:
                    nodes.report.violation("a server crashed", f"{client.name}: {line}")


def check_progress(nodes):
    worked = collections.Counter((call.client, call.idiom) for call in nodes.calls if call.outcome == OK)
    for client in nodes.clients:
        if rare := [idiom for idiom in client.idioms or ["any"] if worked[client.name, idiom] < CALLS_MIN]:
            nodes.report.violation("too little happened", f"{client.name}: fewer than {CALLS_MIN} successful calls of {rare}")
    nodes.report.counts.update(f"outcome {call.outcome}" for call in nodes.calls)
    nodes.report.counts["UNIQUE error"] = sum(call.has_conflict for call in nodes.calls)
    nodes.report.counts["failed ROLLBACK"] = sum(call.in_rollback for call in nodes.calls)
    nodes.report.require({"fault in an open transaction": 1} | ({"UNIQUE error": 1} if SECONDS else {}))


def run(workspace, programs, kinds):
    seed, report = new_seed(), Report(workspace.path)
    print(f"HQL_SEED={seed} HQL_PIPELINE={PIPELINE}, files in {workspace.path}", flush=True)
    with DriverNodes(workspace, programs, PIPELINE, seed, Clock(), report) as nodes:
        create_tables(nodes)
        for node in nodes.all:
            print(f"node {node.id}:", *(client.name for client in node.clients), flush=True)
            node.start()
        with report.part("the run"):
            AimingNemesis(nodes, random.Random(seed)).run(os.environ.get("HQL_FAULTS_KINDS", "").split() or kinds, SECONDS)
        for clients in nodes.late_clients("stop").values():
            report.violation("a call did not return", "; ".join(clients))
        with report.part("the check"):
            for kind, text in violations(nodes.calls, *final_state(nodes), PIPELINE):
                report.violation(kind, text)
    with open(os.path.join(workspace.path, "calls.jsonl"), "w", encoding="utf-8") as file:
        file.writelines(json.dumps(dataclasses.asdict(call)) + "\n" for call in nodes.calls)
    check_logs(nodes)
    check_progress(nodes)
    report.conclude(seed)


def python_and_node(workspace):
    run(workspace, [drivers.python_implicit(), drivers.python_manual(), drivers.node_sqlite()], FAIL_COMMITS)


def all_drivers(workspace):
    run(workspace, [drivers.python_implicit(), drivers.python_manual(), drivers.python_pep249(), drivers.sqlalchemy(), drivers.node_sqlite(),
                    drivers.better_sqlite3(), drivers.pdo(), drivers.go(workspace.path)], KINDS)


SCENES = scenes(outside=(python_and_node,), soak=(all_drivers,))
