"""The log is ahead of the database files when a node starts, as after a power cut: what the node knows to be committed is there for the first read,
by whatever way it comes, and without a leader. A dropped database leaves no error behind."""
import json
import os
import shutil
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import PATIENCE, STEADY, Cluster, Server, read_plain, scenes  # noqa: E402
from harness.hosts import Python  # noqa: E402

ROWS = 500
COUNT = "SELECT count(*) FROM t"


class OldFiles:
    """The databases as they were last synced, to be put back after a kill."""

    def __init__(self, data_dir):
        self.db, self.copy = data_dir + "/db", data_dir + "-old-db"
        shutil.copytree(self.db, self.copy)

    def put_back(self):
        shutil.rmtree(self.db)
        shutil.copytree(self.copy, self.db)


def opened(host, *names):
    for name in names:
        host.open(name, f"file:{name}?vfs=hiqlite")


def insert(host, name):
    for number in range(ROWS):
        host.ask("INSERT INTO t(v) VALUES (?)", f"row {number}", on=name)


def insert_by(server):
    """One transaction for each row, from a process beside the server."""
    attached = Python(os.path.dirname(server.data_dir))
    try:
        attached.ask("SELECT hql_remote(?)", "unix:" + server.data_dir)
        for number in range(ROWS):
            attached.ask("SELECT hql_execute('INSERT INTO t(v) VALUES (?1)', ?)", f"row {number}")
    finally:
        attached.kill()


def every_database_of_a_node_alone(workspace):
    data, start = workspace.path + "/data", ("SELECT hql_start(?)", json.dumps({"data_dir": workspace.path + "/data"}))
    host = Python(workspace.path)
    try:
        host.ask(*start)
        opened(host, "one.db", "two.db")
        for name in ("one.db", "two.db"):
            host.ask("CREATE TABLE t(id INTEGER PRIMARY KEY, v)", on=name)
        host.ask("SELECT hql_snapshot()")
        old = OldFiles(data)
        for name in ("one.db", "two.db"):
            insert(host, name)
        host.kill()
        for _ in range(3):
            old.put_back()
            host = Python(workspace.path)
            host.ask(*start)
            for name in ("two.db", "one.db"):
                opened(host, name)
                assert host.ask(COUNT, on=name) == [[ROWS]], name
            host.kill()
    finally:
        host.kill()


def shell_beside_a_server(workspace):
    config = workspace.path + "/node.toml"
    with open(config, "w", encoding="utf-8") as file:
        file.write(f'data_dir = "{workspace.path}/data"\n')
    server = Server(config, workspace.path + "/data", 1).start()
    try:
        server.run("status", "--wait", "healthy", "--timeout", str(int(PATIENCE * 1000)))
        server.execute("CREATE TABLE t(id INTEGER PRIMARY KEY, v)")
        server.run("shell", "hiqlite.db", "SELECT hql_snapshot()")
        old = OldFiles(server.data_dir)
        insert_by(server)
        for look in (("shell", "hiqlite.db", COUNT), ("status", "--wait", "healthy")):
            server.kill()
            old.put_back()
            server.start(HQL_FAULT="image.publish:delay_ms=3")  # surely behind when the next process looks
            done = server.run(*look)
            if look[0] == "shell":
                assert done.stdout == f"{ROWS}\n", done
            else:
                assert read_plain(server.file(), COUNT) == [str(ROWS)]
    finally:
        server.kill()


def member_without_a_quorum(workspace):
    cluster = Cluster(workspace, 3, STEADY).start()
    host = None
    try:
        cluster.wait_healthy()
        cluster.leader().execute("CREATE TABLE t(id INTEGER PRIMARY KEY, v)")
        cluster.wait_equal()
        alone = cluster.followers()[0]
        alone.run("shell", "hiqlite.db", "SELECT hql_snapshot()")
        old = OldFiles(alone.data_dir)
        insert_by(cluster.leader())
        cluster.wait_equal()
        alone.run("shell", "hiqlite.db", "SELECT hql_snapshot()")  # writes down what is committed
        cluster.kill()
        old.put_back()
        host = Python(workspace.path)
        host.ask("SELECT hql_start(?)", alone.config)
        opened(host, "hiqlite.db")
        assert host.ask(COUNT, on="hiqlite.db") == [[ROWS]]
        assert json.loads(host.ask("SELECT hql_status()")[0][0])["leader_id"] is None
    finally:
        cluster.kill()
        if host is not None:
            host.kill()


def dropped_before_a_kill(workspace):
    start = ("SELECT hql_start(?)", json.dumps({"data_dir": workspace.path + "/data"}))
    host = Python(workspace.path)
    try:
        host.ask(*start)
        opened(host, "e1.db", "e2.db", "e3.db")
        host.ask("SELECT hql_compact(0)")  # the log no longer says how they began
        host.ask("SELECT hql_drop_database('e3.db')")
        host.kill()
        host = Python(workspace.path, errors=workspace.path + "/host.err")
        host.ask(*start)
        host.ask("SELECT hql_wait_healthy(?)", int(PATIENCE * 1000))
        status = json.loads(host.ask("SELECT hql_status()")[0][0])
        assert status["last_error"] == "", status["last_error"]
        assert [each["name"] for each in status["databases"]] == ["e1.db", "e2.db"], status["databases"]
    finally:
        host.kill()


SCENES = scenes(dropped_before_a_kill, slow=(every_database_of_a_node_alone, shell_beside_a_server, member_without_a_quorum))
