"""What a restore could miss: a volume that comes late, the cluster before a forgotten restore, and the key-value store."""
import json
import os
import shutil
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from backup_steps import state
from harness import STEADY, Cluster, scenes, wait_until
from harness.http_client import api, ask
from s3_node import node

LEFT_OUT = "do not include the key-value store"


def lost_cluster(workspace, folder="disk"):
    """The folder with its backup, and its id."""
    store = os.path.join(workspace.path, folder)
    server = node(workspace, {"backup_dir": store}, "lost").start()
    server.execute("CREATE TABLE t AS SELECT 'old'")
    server.run("backup")
    cluster_id = server.status()["cluster_id"]
    server.stop()
    return store, cluster_id


def start_without_volume(workspace):
    """The node, and a function that brings its backups."""
    disk, _ = lost_cluster(workspace)
    point = os.path.join(workspace.path, "volume")
    server = node(workspace, {"backup_dir": point, "backup_restore": "latest_or_empty"}).start()
    wait_until(lambda: not state(server)["restoring"], "the empty start")
    return server, lambda: os.rename(os.path.join(disk, "full"), os.path.join(point, "full"))


def volume_comes_before_the_next_start(workspace):
    server, mount = start_without_volume(workspace)
    server.stop()
    mount()
    assert server.start().execute("SELECT * FROM t").stdout == "old\n"
    server.execute("DROP TABLE t")
    server.stop()
    assert server.start().execute("SELECT count(*) FROM sqlite_schema").stdout == "0\n", "only once"
    server.stop()


def volume_comes_after_a_write(workspace):
    server, mount = start_without_volume(workspace)
    server.execute("CREATE TABLE t AS SELECT 'new'")
    server.stop()
    mount()
    assert server.start().execute("SELECT * FROM t").stdout == "new\n"
    wait_until(lambda: "has backups of another cluster" in server.tail(), "the warning")
    server.stop()


def volume_of_a_follower_comes_while_it_runs(workspace):
    disk, _ = lost_cluster(workspace)
    cluster = Cluster(workspace, 3, STEADY + 'backup_restore = "latest_or_empty"\n')
    for server in cluster.servers:
        server.start(HQL_BACKUP_DIR=server.data_dir + ".backup")
    cluster.wait_healthy()
    wait_until(lambda: not any(state(server)["restoring"] for server in cluster.servers), "the empty start")
    follower = cluster.followers()[0]
    os.rename(os.path.join(disk, "full"), os.path.join(follower.data_dir + ".backup", "full"))
    wait_until(lambda: "the cluster begins with 1 databases" in follower.tail(), "the restore")
    assert [server.execute("SELECT * FROM t").stdout for server in cluster.servers] == ["old\n"] * 3
    cluster.stop()


def restore_names_a_forgotten_cluster(workspace):
    store, first = lost_cluster(workspace, "store")
    for name, settings, is_named in ("forgetful", {}, True), ("mindful", {"backup_restore": "latest"}, False):
        server = node(workspace, {"backup_dir": store, **settings}, name).start()
        server.execute("CREATE TABLE IF NOT EXISTS t(v)")
        server.run("backup")
        server.stop()
        shutil.rmtree(server.data_dir)
        said = server.run("restore", "-o", server.config + ".db").stderr
        assert ("began without a restore" in said) == is_named and (f"cluster:{first}" in said) == is_named, said
    assert f"cluster:{first}" in server.tail(), "backup_restore says it too"


def key_value_store_is_named(workspace):
    settings = {"backup_dir": os.path.join(workspace.path, "store"), "listen_addr_api": "127.0.0.1:0"}
    server = node(workspace, settings).start()
    server.execute("CREATE TABLE t(v)")
    assert "warning" not in server.run("backup").stderr + server.run("restore", "-o", server.config + ".1").stderr
    server.run("exec", "SELECT hql_kv_put('flag', 'on')")
    assert LEFT_OUT in server.run("backup").stderr and LEFT_OUT in server.tail()
    assert LEFT_OUT in json.loads(ask(api(server), "/backup")[1])["warning"]
    assert LEFT_OUT in server.run("restore", "-o", server.config + ".2").stderr
    assert LEFT_OUT in server.run("exec", "SELECT hql_restore(NULL, json_object('as', 'copy.db')) ->> 'warning'").stdout
    server.stop()
    successor = node(workspace, {**settings, "backup_restore": "latest"}, "successor").start()
    successor.execute("SELECT * FROM t")
    assert LEFT_OUT in successor.tail()
    successor.stop()
    continuous = node(workspace, {"backup_continuous": True, "kv_file": True}, "continuous").start()
    wait_until(lambda: LEFT_OUT in continuous.tail(), "the warning")
    continuous.stop()


SCENES = scenes(volume_comes_before_the_next_start, volume_comes_after_a_write, restore_names_a_forgotten_cluster, key_value_store_is_named,
                slow=(volume_of_a_follower_comes_while_it_runs,))
