"""New clusters from a backup (`backup_restore`), and two clusters in one store (docs/operations/backup-restore.md)."""
import contextlib
import os
import shutil
import sqlite3
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from backup_steps import Hold, restorable, restored, state, write
from harness import PATIENCE, STEADY, Cluster, scenes, wait_until
from harness.http_client import api, ask
from harness.s3 import S3, Way
from s3_node import node


def rows(server):
    wait_until(lambda: server.status()["state"] == "healthy", "the node")
    return wait_until(lambda: server.execute("SELECT group_concat(v) FROM t", check=False).stdout.strip(), "the rows")


def plain_file(workspace):
    path = os.path.join(workspace.path, "old.sqlite")
    with contextlib.closing(sqlite3.connect(path)) as db:
        db.executescript("CREATE TABLE t(v); INSERT INTO t VALUES ('restored')")
    return path


def drill(workspace):
    """The configuration of production, beside production, which is idle meanwhile and is then lost."""
    s3 = S3(workspace)
    settings = {**s3.settings(), "backup_continuous": True, "backup_restore": "latest_or_empty"}
    live = node(workspace, settings, "live").start()
    live.execute("CREATE TABLE t(v)")
    write(live, "'live'")
    guest = node(workspace, settings, "drill").start()
    assert rows(guest) == "live"
    write(guest, "'drill'")
    ids = live.status()["cluster_id"], guest.status()["cluster_id"]
    wait_until(lambda: s3.keys(f"log/{ids[0]}/cluster.json"), "the idle cluster to notice the other", 4 * PATIENCE)
    guest.run("backup")
    assert f"belongs to cluster {ids[0]}" in state(guest)["error"] and not state(live)["error"], state(guest)
    guest.kill()
    live.kill()
    assert (restored(live), restored(guest)) == ("live", "live,drill")
    shutil.rmtree(live.data_dir)
    assert restored(live) == "live" and restored(live, "--cluster", ids[1]) == "live,drill"
    assert rows(live.start()) == "live"
    write(live, "'after'")
    assert restored(node(workspace, s3.settings(), "anybody")) == "live,after" and not state(live)["error"], "the successor"
    chosen = node(workspace, {**s3.settings(), "backup_restore": "cluster:" + ids[1]}, "chosen").start()
    assert rows(chosen) == "live,drill"
    live.execute(f"SELECT hql_backup_delete('cluster:{ids[1]}')")
    assert not s3.keys(f"log/{ids[1]}") and ids[1] not in live.run("backup", "--list").stdout


def only_a_follower_has_the_file(workspace):
    """The leader has the setting without the file, and the third node has neither. A client has opened the database there."""
    setting = {"HQL_BACKUP_RESTORE": "file:old.sqlite"}
    cluster = Cluster(workspace, 3, STEADY).start().wait_healthy()
    leader, (holder, plain) = cluster.leader(), cluster.followers()
    plain.execute("SELECT 1")
    leader.stop()
    leader.start(cwd="/", **setting)
    wait_until(lambda: leader.status()["state"] == "healthy", "the node with the setting")  # `status --wait` would wait for the restore
    cluster.leader().run("exec", f"SELECT hql_transfer_leader({leader.node_id})")
    wait_until(lambda: "old.sqlite" in state(leader)["error"], "the error")
    holder.stop()
    holder.start(cwd=os.path.dirname(plain_file(workspace)), **setting)
    assert [rows(server) for server in cluster.servers] == ["restored"] * 3
    wait_until(lambda: all(ask(api(server), "/ready")[0] == 200 and not state(server)["error"] for server in cluster.servers), "all nodes")
    cluster.stop()


def skipped_because_of_data(workspace):
    """On a follower whose leader has no such setting, and again at the next start."""
    cluster = Cluster(workspace, 2, STEADY).start().wait_healthy()
    cluster.leader().execute("CREATE TABLE t AS SELECT 'kept' v")
    follower = cluster.followers()[0]
    for count in (1, 2):
        follower.stop()
        assert rows(follower.start(HQL_BACKUP_RESTORE="file:" + plain_file(workspace))) == "kept"
        wait_until(lambda wanted=count: follower.tail(1000).count('sqlite": nothing is restored') >= wanted, "the warning")
        os.remove(os.path.join(workspace.path, "old.sqlite"))
    cluster.stop()


def unreachable_is_not_empty(workspace):
    s3 = S3(workspace)
    setting = {"backup_restore": "latest_or_empty", "listen_addr_api": "127.0.0.1:0"}
    for name, wrong, word in (("bucket", {"s3_bucket": "missing"}, "NoSuchBucket"), ("key", {"s3_key": "nobody"}, "InvalidAccessKeyId")):
        server = node(workspace, {**s3.settings(), **setting, **wrong}, name).start()
        wait_until(lambda server=server, word=word: "backup_restore: bucket" in state(server)["error"] and word in state(server)["error"], word)
        assert ask(api(server), "/ready")[0] == 503
        server.stop()
    way = Way(s3)
    way.outage = "503"
    server = node(workspace, {**s3.settings(way.url), **setting}).start()
    wait_until(lambda: len(way.requests) >= 3, "requests")
    assert ask(api(server), "/ready")[0] == 503
    way.outage = None
    wait_until(lambda: ask(api(server), "/ready")[0] == 200, "the start")
    assert "the cluster starts empty" in server.tail(), server.tail()
    server.stop()


def latest_or_empty_with_a_folder_for_each_node(workspace):
    """First all folders are empty. After the disaster only one node's has a backup."""
    cluster = Cluster(workspace, 3, 'backup_restore = "latest_or_empty"\n')

    def start():
        for server in cluster.servers:
            server.start(HQL_BACKUP_DIR=server.data_dir + ".backup")
        cluster.wait_healthy()
    start()
    cluster.leader().execute("CREATE TABLE t AS SELECT 'kept' v")
    cluster.wait_equal()
    cluster.servers[2].run("backup")
    cluster.kill()
    for server in cluster.servers:
        shutil.rmtree(server.data_dir)
    start()
    assert [rows(server) for server in cluster.servers] == ["kept"] * 3
    cluster.stop()


def unfinished_restore_keeps_clients_out(workspace):
    """Also when the setting is removed, until somebody says to keep what is there."""
    s3 = S3(workspace)
    first = node(workspace, s3.settings(), "first").start()
    first.execute("CREATE TABLE t(v)")
    first.run("backup")
    first.stop()
    hold = Hold(lambda request: "/databases/" in request.key)
    server = node(workspace, {**s3.settings(Way(s3, hold).url), "backup_restore": "latest"}).start()
    hold.wait()
    server.stop()
    hold.release()
    server = node(workspace, {"listen_addr_api": "127.0.0.1:0", "backup_continuous": True}).start()
    wait_until(lambda: "unfinished" in state(server)["error"], "the alarm")
    assert ask(api(server), "/ready")[0] == 503
    server.execute("SELECT hql_counter_del('hiqlite:restoring')")
    server.execute("CREATE TABLE t AS SELECT 'new' v")
    assert not restorable(server)["error"] and ask(api(server), "/ready")[0] == 200
    server.stop()


SCENES = scenes(skipped_because_of_data,
                slow=(only_a_follower_has_the_file, latest_or_empty_with_a_folder_for_each_node),
                outside=(drill, unreachable_is_not_empty, unfinished_restore_keeps_clients_out))
