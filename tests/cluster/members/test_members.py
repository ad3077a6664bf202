"""Members that come and go while a cluster works: added, removed, promoted, demoted, moved to other addresses, and a node that asks itself."""
import os
import re
import shutil
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import STEADY, Cluster, read_plain, scenes, wait_until  # noqa: E402
from harness.steady_writer import Writer, ask, check  # noqa: E402
from harness.members import add, newcomer, remove  # noqa: E402


def ask_fails(server, sql):
    """The error of a statement, without its way through the shell."""
    try:
        return "no error: " + repr(ask(server, sql))
    except AssertionError as failed:
        return str(failed)


def members(server):
    return ask(server, "SELECT id || ' ' || role FROM hql_members ORDER BY id")


def raft_address(server):
    return ask(server, f"SELECT raft_addr FROM hql_members WHERE id = {server.node_id}")[0]


def three_become_six_then_three_others(workspace):
    cluster = Cluster(workspace, 3, STEADY).start().wait_healthy()
    old = list(cluster.servers)
    listed = re.findall(r'^  "(.*)",$', open(old[0].config).read(), flags=re.M)
    new = [newcomer(cluster, node_id, listed=listed) for node_id in (4, 5, 6)]
    writer = None
    try:
        for server in new:
            server.start(wait_ready=False)
            add(cluster, server)
            writer = writer or Writer(cluster, new[0])
        wait_until(lambda: members(old[0]) == [f"{i} voter" for i in range(1, 7)], "six voters")
        # The leader goes first: it hands over, and no write fails.
        for server in sorted(old, key=lambda each: each is not cluster.leader()):
            rows = writer.rows
            remove(cluster, server, by=new[1])
            wait_until(lambda: "was removed from the cluster" in server.status()["last_error"], "it to know")
            writer.until(rows + 40)
            server.stop()
        assert members(new[0]) == [f"{i} voter" for i in range(4, 7)]
        check(cluster, writer.stop())
        cluster.stop()
    finally:
        if writer:
            writer.ended = True
        for server in old + new:
            if server.process:
                server.kill()


def a_node_asks_for_a_place(workspace):
    """One node with an address becomes a cluster: `hiqlite join` of a learner and of a voter; a removed node comes back without its data."""
    cluster = Cluster(workspace, 1, STEADY).start().wait_healthy()
    first = cluster.servers[0]
    joined = []
    try:
        first.execute("CREATE TABLE t(id INTEGER PRIMARY KEY, v)")
        first.execute("INSERT INTO t VALUES(1, 'one')")
        address = raft_address(first)
        learner = newcomer(cluster, 2, "learner_only = true\n")
        voter = newcomer(cluster, 7)
        for server in (learner, voter):
            joined.append(server)
            server.start(command=("join", address))
            server.run("status", "--wait", "healthy")
        wait_until(lambda: members(first) == ["1 voter", "2 learner", "7 voter"], "both to be members")
        cluster.servers += joined
        voter.execute("INSERT INTO t VALUES(2, 'two')")
        cluster.wait_equal()
        assert read_plain(learner.file(), "SELECT v FROM t") == ["one", "two"]
        assert "learner_only = true in its configuration" in ask_fails(first, "SELECT hql_member_promote(2)")
        assert ask(voter, "SELECT hql_member_demote(7)") == ["1"]
        assert members(first) == ["1 voter", "2 learner", "7 learner"]
        assert "is the only voter" in ask_fails(first, "SELECT hql_member_remove(1)")
        assert ask(first, "SELECT hql_member_promote(7)") == ["1"]
        assert ask(first, "SELECT hql_member_remove(2)") == ["1"]
        assert ask(voter, "SELECT hql_member_remove(2), hql_member_add(7, '{}', '{}')".format(*voter.own)) == ["1|1"], "repeated orders"
        assert "node 77 is no member" in ask_fails(voter, "SELECT hql_member_remove(77)")
        assert "is a member already" in ask_fails(first, "SELECT hql_member_add(7, '127.0.0.1:1', '127.0.0.1:2')")
        learner.stop()
        shutil.rmtree(learner.data_dir)
        learner.start(command=("join", address))
        learner.run("status", "--wait", "healthy")
        cluster.wait_equal()
        cluster.stop()
    finally:
        for server in [first] + joined:
            server.kill()


def complete_only_after_the_promotion(workspace):
    """Slow disks keep the change of membership uncommitted for a while."""
    cluster = Cluster(workspace, 2, STEADY).start(HQL_FAULT="wal.sync:delay_ms=200").wait_healthy()
    new = newcomer(cluster, 3, f'join = ["127.0.0.1:{cluster.first_port}"]\n').start()
    status = wait_until(lambda: (now := new.status())["complete"] and now, "the cluster to be complete")
    assert [member["role"] for member in status["members"]] == ["voter"] * 3


SCENES = scenes(a_node_asks_for_a_place, slow=(three_become_six_then_three_others, complete_only_after_the_promotion))
