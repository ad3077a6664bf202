"""The first node of a grown cluster lists only itself. Its replacement is no second cluster, and nodes that only look like one keep running."""
import os
import shutil
import sys
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import Cluster, read_plain, scenes, wait_until  # noqa: E402
from harness.http_client import api, ask  # noqa: E402
from harness.members import newcomer  # noqa: E402
from run.launching import Machine  # noqa: E402

SETTINGS = 'wal_size = "1MiB"\n'
FIRST_START = "CREATE TABLE IF NOT EXISTS t AS SELECT 'new' AS x"


def grown(workspace, count=3):
    cluster = Cluster(workspace, 1, SETTINGS).start()
    first = cluster.servers[0]
    first.execute("CREATE TABLE t AS SELECT 'old' AS x")
    others = [newcomer(cluster, number, f'join = ["127.0.0.1:{cluster.first_port}"]\n').start() for number in range(2, count + 1)]
    for server in (first, *others):
        wait_until(lambda server=server: [each["role"] for each in server.status()["members"]] == ["voter"] * count, "all to vote")
    return first, others


def lose(first, down=()):
    for server in (first, *down):
        server.kill()
    shutil.rmtree(first.data_dir)


def rows(server):
    return server.execute("SELECT x FROM t").stdout.split()


def wait_stopped(server):
    wait_until(lambda: server.status()["state"] == "stopped", "the new node to stop")


def keeps_running(server, milliseconds):
    """Since a node of the other cluster has called."""
    wait_until(lambda: "this node to cluster" in server.tail(), "the call")
    server.run("shell", "hiqlite.db", f"SELECT hql_listen('silence'); SELECT hql_poll({milliseconds})")
    server.execute("INSERT INTO t VALUES ('later')")


def launcher_joins_before_its_program_writes(workspace):
    first, others = grown(workspace)
    lose(first)
    with Machine(workspace, server=first) as machine:
        assert machine.sql(f"{FIRST_START}; INSERT INTO t VALUES ('new'); SELECT x FROM t", db="hiqlite.db") == ["old", "new"]
    assert rows(others[0]) == ["old", "new"]
    assert not list(Path(first.data_dir).glob("*.aside-*"))


def invited_node_waits_also_after_a_restart(workspace):
    first, (second, third) = grown(workspace)
    lose(first, [third])
    first.start()
    wait_until(lambda: "joins the cluster" in first.execute(FIRST_START, timeout_ms=200, check=False).stderr, "the invitation")
    second.kill()
    assert first.execute(FIRST_START, timeout_ms=1000, check=False).returncode != 0
    first.stop()
    assert "has begun to join" in first.start().execute(FIRST_START, timeout_ms=2500, check=False).stderr
    second.start()
    third.start()
    assert rows(first) == ["old"]


def late_call_without_writes(workspace):
    first, others = grown(workspace)
    old = first.status()["cluster_id"]
    lose(first, others)
    first.start().run("status", "--wait", "healthy")
    for server in others:
        server.start()
    wait_until(lambda: (first.status() or {}).get("cluster_id") == old, "the new node to join")
    first.run("status", "--wait", "redundant")
    assert rows(first) == ["old"]


def late_call_ends_a_program_that_saw_no_file(workspace):
    first, others = grown(workspace)
    lose(first, others)
    with Machine(workspace, server=first) as machine:
        launcher = machine.start("sh", "-c", "test -e hiqlite.db || echo first start; exec cat", db="hiqlite.db")
        assert launcher.stdout.readline() == "first start\n"
        for server in others:
            server.start()
        machine.wait_for_log("start the launcher again")
        assert launcher.wait() != 0 and machine.sql("SELECT x FROM t", db="hiqlite.db") == ["old"]


def late_call_with_writes(workspace):
    first, others = grown(workspace)
    lose(first, others)
    first.start().execute(FIRST_START)
    for server in others:
        server.start()
    wait_stopped(first)
    others[0].execute("INSERT INTO t VALUES ('more')")
    for server in others:
        server.kill()
    for _ in ("running", "restarted"):
        refused = first.execute("DELETE FROM t", check=False).stderr
        assert "HQL_SUPERSEDED" in refused and "move its data_dir away" in refused, refused
        assert "older cluster" in first.status()["state_reason"] and ask(api(first), "/ready")[0] == 503
        assert read_plain(first.file(), "SELECT x FROM t") == ["new"]
        first.kill()
        first.start()
    first.stop()
    os.rename(first.data_dir, first.data_dir + "-kept")
    for server in (*others, first):
        server.start()
    assert rows(first) == ["old", "more"]


def older_cluster_without_a_quorum(workspace):
    """A counter is a write too. The operator decides for the new node."""
    first, (second,) = grown(workspace, 2)
    lose(first, [second])
    assert ask_counter(first.start()) == "1"
    second.start()
    wait_stopped(first)
    assert second.status()["state"] != "stopped"
    second.kill()
    first.stop()
    os.remove(first.data_dir + "/superseded")
    assert ask_counter(first.start()) == "2"


def ask_counter(server):
    return server.execute("SELECT hql_counter_add('c', 1)").stdout.strip()


def removed_node_is_reused_alone(workspace):
    """The other node still calls it, because of its `join`."""
    first, (second,) = grown(workspace, 2)
    second.execute("SELECT hql_member_remove(1)")
    lose(first)
    first.start().execute(FIRST_START)
    keeps_running(first, 1000)
    assert rows(first) == ["new", "later"] and rows(second) == ["old"]


def restored_node_beside_a_stale_one(workspace):
    first, (second, third) = grown(workspace)
    first.run("export", "-o", workspace.path + "/saved.db")
    lose(first, [second, third])
    assert rows(first.start(HQL_BACKUP_RESTORE=f"file:{workspace.path}/saved.db")) == ["old"]
    first.stop()
    first.start()
    second.start()
    keeps_running(first, 6000)
    third.start()  # now the older cluster takes writes
    wait_stopped(first)
    assert rows(second) == ["old"]


def first_node_that_was_forced(workspace):
    first, (second,) = grown(workspace, 2)
    second.kill()
    wait_until(lambda: first.run("bootstrap", "--force", "--yes", check=False).returncode == 0, "the forced reconfiguration")
    wait_stopped(second.start())
    first.execute("INSERT INTO t VALUES ('new')")
    assert rows(first) == ["old", "new"]


SCENES = scenes(launcher_joins_before_its_program_writes,
                slow=(invited_node_waits_also_after_a_restart, late_call_without_writes, late_call_with_writes, older_cluster_without_a_quorum,
                      removed_node_is_reused_alone, restored_node_beside_a_stale_one, first_node_that_was_forced,
                      late_call_ends_a_program_that_saw_no_file))
