"""The fault test: real processes with default settings, all workloads at once, under faults (docs/internals/test-suites.md, "The fault test").

    [HQL_SEED=N] [HQL_FAULTS_SECONDS=S] [HQL_PIPELINE=MODE] scripts/pytest -s tests/faults/test_faults.py

Without HQL_FAULTS_SECONDS the two scenes share one round of all kinds of faults. With it, each scene has all kinds, and then random ones
until half of that time is over. Without HQL_PIPELINE three nodes run with `safe`, and five with `full`.
The application processes take the system's, the oldest and the newest SQLite in turn.
FAULTS_READ_LEVEL=local gives the readers of `current` that level instead; the run must then fail with stale reads.
"""
import contextlib
import os
import random
import sys

import history
import lost_commit
import spoil
from application import WORKLOADS
from follower import Follower, mistakes
from freshness import KEYS, STALE, wrong_reads
from increments import wrong_increments
from readers import LEASE_HELD, LEASE_IDLE, Readers
from report import Report
from sightings import false_sightings
from workloads import SCHEMA
from writers import Writers

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "cluster"))
from final_state import agreed_state, check_backup, rows_of  # noqa: E402
from harness import new_seed, scenes, wait_until  # noqa: E402
from harness.other_sqlite import library  # noqa: E402
from nemesis import EFFECTS, KINDS, Nemesis  # noqa: E402
from nodes import Nodes  # noqa: E402
from porcupine import Porcupine  # noqa: E402

SECONDS = float(os.environ.get("HQL_FAULTS_SECONDS", 0)) / 2
OF_BOTH = ("kill_owner", "partition_leader", "lose_quorum")
OF_FIVE = ("kill_node", "cut_one_link", "stall_node", "pause_attached", "pause_leader", "wipe", "demote", "transfer_leader")
OF_THREE = tuple(kind for kind in KINDS if kind not in OF_BOTH + OF_FIVE)
GROUPED = "entry with several plain transactions"
OPERATIONS_MIN = {name: 3 for workload in WORKLOADS for name in workload.COUNTED}
CURRENT_READS_MIN = 20  # of each kind


def by_writers(change):
    """Each transaction of the workload Writers changes at most one row of these tables."""
    table, _, after = change
    return table == "inserts" or (after or {}).get("key", "").startswith("beat-")


def check_changes(follower, nodes, state):
    last = next(each["applied_index"] for each in nodes.all[0].status()["databases"] if each["name"] == "hiqlite.db")
    try:
        wait_until(lambda: follower.position >= last, "the client of /changes")
    except AssertionError:
        nodes.report.violation("/changes did not catch up", f"it is at {follower.position} of {last}; last answer: {follower.last_answer}")
        return
    commits = [commit for commit in follower.commits if commit[1]]
    nodes.report.counts[GROUPED] = sum(sum(map(by_writers, changes)) > 1 for _, changes in commits)
    for mistake in mistakes(list(follower.commits), state):
        nodes.report.violation("/changes is wrong", mistake)
    for anomaly, spoiled in spoil.spoiled_changes(commits).items():
        if not any(mistakes(spoiled, state)):
            nodes.report.violation("a spoiled history was accepted", f"/changes with a {anomaly}")


def check_canaries(porcupine, legal, report):
    for anomaly in spoil.ANOMALIES:
        spoiled = spoil.spoiled_histories(anomaly, legal)
        if not spoiled:
            report.violation("too little happened", f"no history has a place for the anomaly {anomaly.__name__}")
        for (model, key, _), (result, _) in zip(spoiled, porcupine.judge(f"{anomaly.__name__}.jsonl", spoiled, explain=False), strict=True):
            if result == "Illegal":
                report.counts["spoiled histories rejected"] += 1
            else:
                report.violation("a spoiled history was accepted", f"{anomaly.__name__} in {model} {key}: {result}")


def check_current_reads(ops, state, report):
    for kind, text in wrong_reads(ops, state):
        report.violation(kind, text)
    spoiled = spoil.stale_current_reads(ops)
    for model in KEYS:
        if model not in spoiled:
            report.violation("too little happened", f"no current read of a {model} came after an acknowledged write")
        elif STALE not in dict(wrong_reads(spoiled[model], state)):
            report.violation("a spoiled history was accepted", f"a stale current read of a {model}")
    report.require(dict.fromkeys(Readers.COUNTED, CURRENT_READS_MIN) | {LEASE_HELD: 1, LEASE_IDLE: 1})


def check_sightings(ops, lists, report):
    for text in false_sightings(ops, lists):
        report.violation("saw what never committed", text)
    spoiled = spoil.sightings_of_lost_writes(ops, lists)
    for how in Writers.SIGHTINGS:
        if how not in spoiled:
            report.violation("too little happened", f"no {how}, or no write that never committed")
        elif not any(false_sightings(spoiled[how], lists)):
            report.violation("a spoiled history was accepted", f"a false {how}")
    report.require({lost_commit.LOST: 1} | ({lost_commit.REFUSED: 1} if SECONDS else {}))  # on a slow machine, the calls of one round may all be late


def check_increments(state, report):
    for text in wrong_increments(state):
        report.violation("an increment was lost or doubled", text)
    for anomaly, spoiled in spoil.spoiled_increments(state).items():
        if not any(wrong_increments(spoiled)):
            report.violation("a spoiled history was accepted", f"a {anomaly}")


def final_values(state, lost_state):
    """{model: {key: value}} of both databases, whose keys differ."""
    return {model: {key: value for key, value in (state[model] | lost_state.get(model, {})).items() if key != "total"}
            for model in ("list", "insert", "cache", "counter", "topic")}


def has_enough_operations(folder):
    so_far = Report(folder)
    history.load(folder, so_far)
    return all(so_far.counts[name] >= minimum for name, minimum in OPERATIONS_MIN.items())


def start(nodes, rng):
    """Forms the cluster and starts the load. Returns the client of /changes."""
    for node in nodes.all:
        node.start()
    nodes.wait_redundant()
    for statement in SCHEMA:
        nodes.all[0].ask(statement)
        nodes.all[0].ask(statement, "--db", lost_commit.DATABASE)
    for node in nodes.all:
        node.ask("SELECT hql_barrier()")
    follower = Follower(nodes, random.Random(rng.random()))
    follower.start()
    wait_until(lambda: follower.position, "the first position of /changes")
    nodes.start_load()
    return follower


def run(workspace, count, pipeline, kinds):
    seed, pipeline = new_seed(), os.environ.get("HQL_PIPELINE", pipeline)
    print(f"{count} nodes, HQL_SEED={seed} HQL_PIPELINE={pipeline}, files in {workspace.path}", flush=True)
    porcupine, report, clock, rng = Porcupine(workspace.path), Report(workspace.path), history.Clock(), random.Random(f"{seed} {count}")
    state = lost_state = None
    sqlites = rng.sample([{}, *({"LD_LIBRARY_PATH": library(which)} for which in ("oldest", "newest"))], 3)
    with Nodes(workspace, count, pipeline, seed, clock, report, sqlites) as nodes:
        follower = start(nodes, rng)
        nemesis = Nemesis(nodes, follower, rng)
        with report.part("the run"):
            nemesis.run(kinds, SECONDS)
            with contextlib.suppress(AssertionError):  # report.require() names what is missing
                wait_until(lambda: has_enough_operations(workspace.path), "operations of every kind")
            for clients in nodes.late_clients("stop").values():
                report.violation("a call did not return", "; ".join(clients))
            print(f"{clock.now() / 1e9:8.1f} s  checking", flush=True)
            nodes.all[0].ask("INSERT INTO lists VALUES ('last', '')")  # /changes tells of this commit at once
            state, lost_state = agreed_state(nodes), rows_of(nodes.all[0].server.file(lost_commit.DATABASE), report)
        if state:
            with report.part("the check of /changes"):
                check_changes(follower, nodes, state)
            with report.part("the restore"):
                check_backup(nodes, state)
        else:
            for node in nodes.all:
                print(f"status of node {node.id}: {node.status()}")
        follower.stopping.set()
    ops = history.load(workspace.path, report)
    final = state and final_values(state, lost_state)
    legal = porcupine.check(history.by_key(ops, final, clock.now(), nemesis.faults), report)
    if not state:
        report.conclude(seed)
    check_sightings(ops, final["list"], report)
    check_increments(state, report)
    check_increments(lost_state, report)
    check_current_reads(ops, state, report)
    check_canaries(porcupine, legal, report)
    report.require(OPERATIONS_MIN)
    report.require(dict.fromkeys([*kinds, *(EFFECTS[kind] for kind in kinds if kind in EFFECTS)], 1))
    if pipeline != "off":
        report.require({GROUPED: 1})
    if sum(report.counts[f"/changes from node {node.id}"] > 0 for node in nodes.all) < 2:
        report.violation("too little happened", "the client of /changes got commits from fewer than two nodes")
    report.conclude(seed)


def three_nodes(workspace):
    run(workspace, 3, "safe", KINDS if SECONDS else OF_BOTH + OF_THREE)


def five_nodes(workspace):
    run(workspace, 5, "full", KINDS if SECONDS else OF_BOTH + OF_FIVE)


SCENES = scenes(three_nodes, five_nodes, outside=True, gate=(three_nodes,))
