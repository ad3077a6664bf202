"""A brief fault fails no transaction and no read, and slow disks keep a leader. A lasting fault still frees the write lease.

Scenes that a stalled test machine would spoil have long timeouts in CI. scripts/soak runs them with the defaults too.
The scenes `*_through_mount` are the same under --mount; CI runs one for each kind of fault.
"""
import contextlib
import re

from brief_stage import DEFAULTS, Stage, answer, ask, last_for, send, through_mount
from harness import STEADY, STEADY_ELECTION_S, named, scenes, wait_until
from harness.links import Links

PAUSE_S = 1.5
TRANSFER = "transferring leadership"


class Contest:
    """A follower has an open transaction. A writer on the leader waits for it, so the leader has a reason to revoke the write lease."""

    def __init__(self, stage):
        self.stage, self.server = stage, stage.followers[0]
        self.holder, self.waiter = stage.program(self.server), stage.program(stage.leader)
        assert [ask(self.holder, sql) for sql in ("BEGIN IMMEDIATE", "DELETE FROM t", "INSERT INTO t VALUES ('holder')")] == ["[]"] * 3
        send(self.waiter, "INSERT INTO t VALUES ('waiter')")
        wait_until(lambda: "waiting" in stage.leader.execute("SELECT state FROM hql_activity").stdout, "the second writer to wait")

    def connection(self, channel):
        return self.stage.links.connection(self.stage.leader.node_id, self.server.node_id, channel)

    def both_commit(self):
        assert ask(self.holder, "COMMIT") == "[]"
        self.waiter_commits("holder,waiter")

    def waiter_commits(self, rows):
        assert answer(self.waiter) == "[]"
        assert ask(self.waiter, "SELECT group_concat(x) FROM t") == f"[('{rows}',)]"


@contextlib.contextmanager
def paused_node(stage, server):
    server.pause()
    yield
    server.go_on()


@contextlib.contextmanager
def paused_link(stage, server):
    stage.links.stall(*stage.apart(server))
    yield
    stage.links.heal()


@contextlib.contextmanager
def cut_link(stage, server):
    stage.links.cut(*stage.apart(server))
    yield
    stage.links.heal()


def transaction_survives_reset(workspace):
    with Stage(workspace) as stage:
        for channel in "control", "data":
            contest = Contest(stage)
            contest.connection(channel).reset()
            contest.connection(channel)
            contest.both_commit()


def commit_survives_reset(workspace):
    """The commit is on its way, and is lost with the connection."""
    with Stage(workspace) as stage:
        contest = Contest(stage)
        (connection := contest.connection("data")).stall()
        send(contest.holder, "COMMIT")
        last_for(0.3)
        connection.reset()
        assert answer(contest.holder) == "[]"
        contest.waiter_commits("holder,waiter")


def large_commit_survives_reset(workspace):
    """Its parts name the old lease, so it takes the write lock again. A writer of the same node must not come between."""
    with Stage(workspace) as stage:
        contest = Contest(stage)
        assert ask(contest.holder, "CREATE TABLE large AS SELECT randomblob(3000000)") == "[]"
        send(neighbour := stage.program(contest.server), "CREATE TABLE neighbour(x)")
        wait_until(lambda: stage.leader.execute("SELECT state FROM hql_activity").stdout.count("waiting") > 1, "the third writer to wait")
        contest.connection("data").reset()
        contest.connection("data")
        contest.both_commit()
        assert answer(neighbour) == "[]"


def transaction_survives_pause(workspace, settings=STEADY):
    with Stage(workspace, settings) as stage:
        for fault in paused_node, paused_link:
            contest = Contest(stage)
            with fault(stage, contest.server):
                last_for(PAUSE_S)
            contest.both_commit()


def transaction_survives_deaf_leader(workspace, settings=STEADY):
    with Stage(workspace, settings) as stage:
        contest = Contest(stage)
        stage.links.stall_to(stage.leader.node_id)
        assert ask(contest.holder, "COMMIT") == "[]"
        stage.links.heal()
        contest.waiter_commits("holder,waiter")


def pause_with_defaults(workspace):
    transaction_survives_pause(workspace, DEFAULTS)


def deaf_leader_with_defaults(workspace):
    transaction_survives_deaf_leader(workspace, DEFAULTS)


def stalled_connection_is_replaced(channel, workspace):
    """Either end may notice it first."""
    with Stage(workspace) as stage:
        contest = Contest(stage)
        contest.connection(channel).stall()
        contest.both_commit()
        contest.connection(channel)

        def names_it(server, peer):
            pattern = re.compile(rf"the {channel} connection to node {peer.node_id}\b.*has stalled")
            return pattern.search(server.status()["last_error"] or "") and pattern.search(server.execute("SELECT text FROM hql_events").stdout)
        wait_until(lambda: names_it(stage.leader, contest.server) or names_it(contest.server, stage.leader), "the status to name the connection")


def idle_connections_are_kept(workspace):
    with Stage(workspace) as stage:
        connections = [stage.links.connection(*pair, channel) for pair in ((1, 2), (1, 3), (2, 3)) for channel in ("control", "data")]
        last_for(3 * STEADY_ELECTION_S)
        assert [(each.pair, each.channel) for each in connections if each.abandoned.is_set()] == []


def lengthen_grace(stage):
    """The leader then waits for a silent holder twice as long as a program waits for a lock. A cluster would form slowly with this timeout."""
    stage.leader.stop()
    stage.leader.start(HQL_ELECTION_TIMEOUT_MS="60000").run("status", "--wait", "redundant")
    assert {"key": "election_timeout_ms", "value": "60000"} in stage.leader.status()["settings"]
    stage.leader.execute(f"SELECT hql_transfer_leader({stage.leader.node_id})")
    wait_until(lambda: stage.cluster.leader() is stage.leader, "the transfer")


def killed_holder_frees_lease(links, workspace):
    """Its own address refuses a connection. A proxy accepts one, and closes it."""
    with Stage(workspace, links=links) as stage:
        lengthen_grace(stage)
        contest = Contest(stage)
        contest.server.pause()  # it must not roll the transaction back when the program ends
        contest.holder.kill()  # or the launcher would restart the node
        contest.holder.stdout.read()
        contest.server.kill()
        contest.waiter_commits("waiter")


def holder_loses_lease(fault, workspace):
    with Stage(workspace) as stage:
        contest = Contest(stage)
        with fault(stage, contest.server):
            contest.waiter_commits("waiter")
        if "--mount" in stage.options:  # it sees the commit only as a write to a file, which cannot be busy; SQLite then rolls back
            assert ask(contest.holder, "COMMIT") == "error: disk I/O error"
        else:
            assert [ask(contest.holder, sql) for sql in ("COMMIT", "ROLLBACK")] == ["error: database is locked", "[]"]
        assert ask(contest.holder, "SELECT x FROM t") == "[('waiter',)]"


def slow_disks_elect(stage, sync_s):
    """Returns a program whose write the new leader has committed."""
    program = stage.program(stage.followers[0])
    stage.disks.delay(stage.servers, sync_s)
    stage.leader.kill()
    stage.wait_for_another_leader()
    stage.followers[0].execute("INSERT INTO t VALUES (1)", db="app.db")
    assert all(stage.disks.delayed_syncs([server]) for server in stage.followers)
    return program


def slow_disks_elect_a_leader(workspace):
    with Stage(workspace, DEFAULTS, links=None) as stage:
        assert ask(slow_disks_elect(stage, 0.8), "SELECT x FROM t") == "[(1,)]"


def slow_disks_elect_a_stable_leader(sync_s, workspace):
    with Stage(workspace, DEFAULTS, links=None) as stage:
        program, terms = slow_disks_elect(stage, sync_s), stage.terms()
        assert [ask(program, "INSERT INTO t VALUES (2)") for _ in range(6)] == ["[]"] * 6
        assert stage.terms() == terms


def equally_slow_disks_keep_the_leader(workspace):
    with Stage(workspace, links=None) as stage:
        program, terms = stage.program(stage.followers[0]), stage.terms()
        stage.disks.delay(stage.servers, 1.5 * STEADY_ELECTION_S)
        assert [ask(program, "INSERT INTO t VALUES (1)") for _ in range(2)] == ["[]"] * 2
        assert stage.disks.delayed_syncs([stage.leader]) and stage.terms() == terms
        assert TRANSFER not in stage.leader.tail()


def leader_with_stalled_disk_hands_over(workspace):
    with Stage(workspace, links=None) as stage, stage.stalled_disks([stage.leader]):
        stage.wait_for_another_leader()
        stage.followers[0].execute("INSERT INTO t VALUES (1)", db="app.db")
        wait_until(lambda: TRANSFER in stage.leader.tail(), "the log to name the transfer")


STALLED_CONTROL, STALLED_DATA = (named(f"stalled_{channel}_connection_is_replaced", stalled_connection_is_replaced, channel)
                                 for channel in ("control", "data"))
KILLED_HOLDERS = (named("killed_holder_frees_lease", killed_holder_frees_lease, None),
                  named("killed_holder_behind_proxy_frees_lease", killed_holder_frees_lease, Links))
SILENT_HOLDERS = [named(f"holder_with_{fault.__name__}_loses_lease", holder_loses_lease, fault) for fault in (paused_node, paused_link, cut_link)]

SCENES = scenes(
    transaction_survives_reset,
    slow=(commit_survives_reset, large_commit_survives_reset, transaction_survives_pause, transaction_survives_deaf_leader,
          idle_connections_are_kept, STALLED_CONTROL, STALLED_DATA, *KILLED_HOLDERS, *SILENT_HOLDERS,
          slow_disks_elect_a_leader, equally_slow_disks_keep_the_leader, leader_with_stalled_disk_hands_over,
          *through_mount(commit_survives_reset, transaction_survives_pause, transaction_survives_deaf_leader, STALLED_DATA,
                         leader_with_stalled_disk_hands_over)),
    soak=(pause_with_defaults, deaf_leader_with_defaults,
          *(named(f"syncs_of_{ms}_ms_elect_a_stable_leader", slow_disks_elect_a_stable_leader, ms / 1000) for ms in (800, 3000)),
          *through_mount(transaction_survives_reset, large_commit_survives_reset, STALLED_CONTROL, *KILLED_HOLDERS, *SILENT_HOLDERS,
                         slow_disks_elect_a_leader, equally_slow_disks_keep_the_leader, pause_with_defaults, deaf_leader_with_defaults)))
