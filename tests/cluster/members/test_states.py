"""The state of a node, /ready and its events are true (docs/reference/status.md, "States"). Stock sqlite3 says what the node really has."""
import os
import shutil
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import STEADY, Cluster, read_plain, scenes, wait_until
from harness.hosts import Python
from harness.http_client import api, ask


def events(server, kind):
    return server.run("shell", "hiqlite.db", f"SELECT text FROM hql_events WHERE kind = '{kind}'").stdout.splitlines()


def ready_means_caught_up(workspace):
    """After a restart, and after the loss of its data."""
    cluster = Cluster(workspace, 3)
    try:
        leader = cluster.start().wait_healthy().leader()
        away = cluster.followers()[0]
        address, rows = api(away), 0
        leader.execute("CREATE TABLE t(a)")
        for wiped in (False, True):
            away.stop()
            if wiped:
                shutil.rmtree(away.data_dir)
            for _ in range(8):
                leader.execute("INSERT INTO t VALUES (randomblob(900000))")
                rows += 1
            away.start(wait_ready=False)
            wait_until(lambda: ask(address, "/ready")[0] == 200, "the node to be ready")
            assert read_plain(away.file(), "SELECT count(*) FROM t") == [str(rows)], f"wiped: {wiped}"
    finally:
        cluster.kill()


def replay_is_no_news(workspace):
    cluster = Cluster(workspace, 3, STEADY)
    try:
        leader = cluster.start().wait_healthy().leader()
        away = cluster.followers()[0]
        # So large that the node replays the log instead of taking a snapshot.
        leader.execute("CREATE TABLE t AS SELECT randomblob(900000) AS a")
        for name in ("old.db", "new.db"):
            leader.execute("CREATE TABLE t(a)", db=name)
        away.stop()
        leader.run("shell", "hiqlite.db", "SELECT hql_drop_database('old.db')")
        away.start().run("status", "--wait", "healthy")
        leader.run("shell", "hiqlite.db", "SELECT hql_drop_database('new.db')")
        assert wait_until(lambda: events(away, "database"), "the event") == ["dropped new.db"]
        assert events(away, "member") == []
    finally:
        cluster.kill()


def overdue_transaction_leaves_its_node_healthy(workspace):
    """An application never ends its transaction. Its node applies what others write, and writes itself."""
    cluster = Cluster(workspace, 3, STEADY + "transaction_timeout_ms = 300\n")
    program, (own, other, _) = Python(workspace.path), cluster.servers
    try:
        program.ask("SELECT hql_start(?)", own.config)
        for server in cluster.servers[1:]:
            server.start()
        program.ask("SELECT hql_wait_healthy(60000)")
        program.open("app", "file:hiqlite.db?vfs=hiqlite")
        for sql in ("CREATE TABLE t(a)", "BEGIN IMMEDIATE", "INSERT INTO t VALUES ('open')"):
            program.ask(sql, on="app")
        other.execute("INSERT INTO t VALUES ('other')")
        own.execute("INSERT INTO t VALUES ('own')")
        assert read_plain(own.file(), "SELECT a FROM t") == ["other", "own"]
        wait_until(lambda: ask(api(own), "/ready")[0] == 200, "the node to be ready")
        assert [database["writer"] for database in own.status()["databases"]] == [""]
        assert own.status()["state_reason"] == ""
    finally:
        program.kill()
        cluster.kill()


SCENES = scenes(overdue_transaction_leaves_its_node_healthy, slow=(ready_means_caught_up, replay_is_no_news))
