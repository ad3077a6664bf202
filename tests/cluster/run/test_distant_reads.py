"""Fresh reads far from the leader: the launcher's warning, and `read_lease_ms` over delayed links and beside an earlier release."""
import contextlib
import os

from launching import Machine, ask, finish

# isort: split
from harness import BIN, STEADY, Cluster, scenes, wait_until
from harness.links import Links
from harness.previous_release import release_0_4

LEASE_MS = 3000
WARNING = "each fresh read on this node waits"


@contextlib.contextmanager
def voter_and_learner(workspace, overrides=""):
    """Yields the voter, the machine of the learner, and the links."""
    cluster = Cluster(workspace, 2, overrides)
    voter, learner = cluster.servers
    with contextlib.closing(Links(cluster)) as links, Machine(workspace, "far", learner) as far:
        cluster.start().wait_healthy()
        voter.execute("SELECT hql_transfer_leader(1)")
        voter.execute("SELECT hql_member_demote(2)")
        voter.execute("CREATE TABLE t AS SELECT 0 AS n", db="app.db")
        wait_until(lambda: learner.status()["role"] == "learner", "the learner")
        yield voter, far, links


def read_page(program, count=20):
    return {ask(program, "SELECT n FROM t") for _ in range(count)}


def hold_lease(program, server):
    wait_until(lambda: server.status()["read_lease_ms"] == LEASE_MS, "the long lease time")
    wait_until(lambda: read_page(program, 1) and server.status()["read_lease"] == "held", "a read lease")


def launcher_names_the_remedies_once(workspace):
    with voter_and_learner(workspace) as (_, far, links):
        def run_page(count, *options):
            program = far.start_sql(options=options)
            assert read_page(program, count) == {"[(0,)]"}
            assert finish(program) == 0
        run_page(100)  # a near learner
        links.delay_s = 0.015
        run_page(20, "--consistency", "current")
        run_page(8)  # the reads of the program before do not count
        assert WARNING not in far.log()
        program = far.start_sql()
        wait_until(lambda: read_page(program) and WARNING in far.log(), "the warning")
        read_page(program)
        assert finish(program) == 0
        (line,) = [line for line in far.lines("log") if WARNING in line]
        assert "--consistency bounded:<ms>" in line and "read_lease_ms = " in line, line


def distant_learner_reads_fresh_data_locally(workspace):
    with voter_and_learner(workspace, f"read_lease_ms = {LEASE_MS}\n") as (voter, far, links):
        links.delay_s = 0.04
        program = far.start_sql()
        hold_lease(program, far.server)
        for n in (1, 2, 3):
            voter.execute(f"UPDATE t SET n = {n}", db="app.db")
            assert read_page(program) == {f"[({n},)]"}

        def is_page_without_a_message():
            """A renewal or a heartbeat may arrive during any one page."""
            before = links.bytes_to[2]
            return read_page(program, 3) and links.bytes_to[2] == before
        wait_until(is_page_without_a_message, "reads without a message")
        check_write_waits(voter, far, links, lambda: (voter.kill(), voter.start(HQL_READ_LEASE_MS="50")))
        assert "node 1" in wait_until(lambda: far.server.status()["read_lease_reason"], "the reason")


def check_write_waits(origin, holder, links, restart):
    """The program on the machine `holder` is cut off during a write. Under a lease it would read before its node has reconnected."""
    program, node = holder.launchers[-1], holder.server.node_id
    links.cut({node}, {1, 2, 3} - {node})
    restart()
    origin.execute("UPDATE t SET n = 100", db="app.db")
    print("SELECT n FROM t", file=program.stdin, flush=True)
    links.heal()
    assert program.stdout.readline().strip() == "[(100,)]"


def downgrade(server, stop):
    stop()
    server.program = os.path.join(release_0_4(), "bin", "hiqlite")
    server.start()


def only_voter_is_downgraded(workspace):
    """No other node can hold it back, so its clean stop waits."""
    release_0_4()
    with voter_and_learner(workspace) as (voter, far, links):
        for server in (voter, far.server):
            server.stop()
            server.start(HQL_READ_LEASE_MS=str(LEASE_MS))
        hold_lease(far.start_sql(), far.server)
        check_write_waits(voter, far, links, lambda: downgrade(voter, voter.stop))


def follower_is_killed_and_downgraded(workspace):
    release_0_4()
    cluster = Cluster(workspace, 3, STEADY)
    with contextlib.closing(Links(cluster)) as links:
        leader = cluster.start(HQL_READ_LEASE_MS=str(LEASE_MS)).wait_healthy().leader()
        old, holder = cluster.followers()
        leader.execute("CREATE TABLE t AS SELECT 0 AS n", db="app.db")
        with Machine(workspace, "far", holder) as far:
            program = far.start_sql()
            hold_lease(program, holder)
            check_write_waits(old, far, links, lambda: downgrade(old, old.kill))
            assert "earlier release" in leader.run("status").stdout
            old.stop()
            old.program = BIN
            old.start(HQL_READ_LEASE_MS=str(LEASE_MS))
            hold_lease(program, holder)


SCENES = scenes(slow=(launcher_names_the_remedies_once, distant_learner_reads_fresh_data_locally),
                outside=(only_voter_is_downgraded, follower_is_killed_and_downgraded))
