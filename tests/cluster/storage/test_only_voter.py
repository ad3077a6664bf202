"""A cluster of one voter and one learner, whose voter has lost data."""
import os
import shutil
import sqlite3
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import STEADY, Cluster, read_plain, scenes, wait_until  # noqa: E402
from harness.steady_writer import ask, copies_of  # noqa: E402


def written_while_crashed(voter):
    voter.kill()
    plain = sqlite3.connect(voter.file(), isolation_level=None)
    plain.execute("DELETE FROM t")
    plain.close()
    voter.start(wait_ready=False)


def rebuilt(voter):
    voter.stop()
    voter.run("rebuild", "hiqlite.db")
    voter.start(wait_ready=False)


def rotten(voter):
    voter.stop()
    voter.start().execute("UPDATE t SET v = v || '.'")  # the executor has a connection from here on
    voter.rot(b"acknowledged")


def repaired_from_a_learner(workspace):
    cluster = Cluster(workspace, 2, STEADY + "scrub_interval_ms = 1000\n").start().wait_healthy()
    voter, learner = cluster.servers
    voter.run("status", "--wait", "complete")
    voter.execute("SELECT hql_member_demote(2)")
    voter.execute("CREATE TABLE t AS SELECT 'acknowledged' AS v")
    for count, harm in enumerate((written_while_crashed, rebuilt, rotten), start=2):
        cluster.wait_equal()
        ask(voter, "SELECT hql_compact(0)")
        harm(voter)
        wait_until(lambda: voter.status() and any("is repaired" in text for text in copies_of(voter)), f"the repair after {harm.__name__}")
        voter.run("status", "--wait", "healthy")
        voter.execute("INSERT INTO t VALUES ('acknowledged')")
        cluster.wait_equal()
        for server in (voter, learner):
            assert read_plain(server.file(), "SELECT count(*) FROM t WHERE v LIKE 'acknowledged%'") == [str(count)], harm.__name__


def learner_reports_a_rolled_back_voter(workspace):
    """Both restart, so nobody remembers the voter's later start. It uses a term and its indexes again, so Raft sees equal logs."""
    cluster = Cluster(workspace, 2).start().wait_healthy()
    voter, learner = cluster.servers
    voter.run("status", "--wait", "complete")
    voter.execute("SELECT hql_member_demote(2)")
    voter.execute("CREATE TABLE t AS SELECT 1")
    voter.stop()
    shutil.copytree(voter.data_dir, voter.data_dir + ".old")
    voter.start().execute("INSERT INTO t VALUES (2)")
    cluster.wait_equal()
    assert "DIVERGED" not in learner.status()["last_error"]
    cluster.stop()
    shutil.rmtree(voter.data_dir)
    os.rename(voter.data_dir + ".old", voter.data_dir)
    voter.start().execute("INSERT INTO t VALUES (3)")
    learner.start(wait_ready=False)
    voter.execute("INSERT INTO t VALUES (4)")
    wait_until(lambda: "restored from a copy" in (learner.status() or {}).get("last_error", ""), "the learner to report it")
    wait_until(lambda: learner.status()["state"] == "degraded", "the learner's state to say it")
    assert voter.status()["state"] == "healthy"
    assert read_plain(learner.file(), "SELECT * FROM t") == ["1", "2"]


def learner_with_a_contradicting_log_is_degraded(workspace):
    """The voter comes back twice, so its entries have a later term than those that it has lost."""
    cluster = Cluster(workspace, 2).start().wait_healthy()
    voter, learner = cluster.servers
    voter.run("status", "--wait", "complete")
    voter.execute("SELECT hql_member_demote(2)")
    voter.stop()
    shutil.copytree(voter.data_dir, voter.data_dir + ".old")
    voter.start()
    for number in range(10):
        voter.execute(f"CREATE TABLE lost{number}(x)")
    cluster.wait_equal()
    learner.run("status", "--wait", "healthy")
    cluster.stop()
    shutil.rmtree(voter.data_dir)
    os.rename(voter.data_dir + ".old", voter.data_dir)
    voter.start().run("status", "--wait", "healthy")
    voter.stop()
    voter.start()
    for number in range(12):
        voter.execute(f"CREATE TABLE later{number}(x)")
    learner.start(wait_ready=False)
    wait_until(lambda: (learner.status() or {}).get("state") == "degraded", "the learner's state to say it")
    assert "contradicts" in learner.status()["last_error"]


SCENES = scenes(slow=(repaired_from_a_learner, learner_reports_a_rolled_back_voter, learner_with_a_contradicting_log_is_degraded))
