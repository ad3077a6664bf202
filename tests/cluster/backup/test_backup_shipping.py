"""Storing the log (docs/operations/backup-restore.md): its pace, what does not hold it up, its end at a stop, and what the status says about it."""
import datetime
import os
import shutil
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from backup_steps import Hold, pieces, ranges, restorable, restored, state, write
from harness import EXTENSION, STEADY, Cluster, scenes, sqlite_shell, wait_until
from harness.hosts import Python
from harness.http_client import api, ask
from harness.s3 import S3, Way
from s3_node import node


def started(workspace, way, s3, **settings):
    server = node(workspace, {**s3.settings(way.url), "backup_continuous": True, **settings}).start()
    server.execute("CREATE TABLE t(v)")
    restorable(server)
    return server


def stored(way, prefix="", suffix=""):
    return [each for each in way.requests if each.has_stored() and each.key.startswith(prefix) and each.key.endswith(suffix)]


def one_piece_a_second(workspace):
    """The server is 100 ms away, and the writer never pauses. Scheduled backups go on."""
    s3 = S3(workspace)
    way = Way(s3, delay=0.1)
    began = time.monotonic()
    server = started(workspace, way, s3, backup_cron="*/2 * * * * *")
    wait_until(lambda: server.execute("INSERT INTO t VALUES (1)") and len(stored(way, "full/", "manifest.json")) >= 4, "three more backups")
    # A piece also ends where the clock of its entries changes.
    assert 3 <= len(stored(way, "log/")) <= time.monotonic() - began + 3, len(stored(way, "log/"))
    server.stop()


def nothing_waits_for_other_work(workspace):
    s3 = S3(workspace)
    way = Way(s3)
    server = started(workspace, way, s3, backup_cron="* * * * * *")

    def local_backups():
        return server.execute("SELECT count(*) FROM hql_backups('local')").stdout.strip()
    way.rule = hold = Hold(lambda request: request.key.startswith("full/") and request.method == "PUT")
    hold.wait()
    before = int(local_backups())
    write(server, 1)
    wait_until(lambda: int(local_backups()) >= before + 2, "backups in the folder while one to the server hangs")
    way.outage = "hang"
    server.execute("INSERT INTO t VALUES (2)")
    wait_until(lambda: state(server)["targets"][0]["restorable_lag_ms"] == 0 and restored(server, "--from", "local") == "1,2", "the folder")
    assert state(server)["restorable_lag_ms"] > 0
    way.outage = "reset"
    hold.release()
    wait_until(lambda: state(server)["error"] and state(server)["restorable_time"] is None, "the alarm")
    assert state(server)["targets"][0]["error"] == ""
    way.outage = None
    restorable(server)
    wait_until(lambda: not state(server)["error"], "the end of the alarm")
    assert restored(server) == "1,2"
    server.stop()


def folder_that_cannot_be_made(workspace):
    s3 = S3(workspace)
    blocker = os.path.join(workspace.path, "file")
    with open(blocker, "wb"):
        pass
    server = node(workspace, {**s3.settings(), "backup_continuous": True, "backup_dir": blocker + "/app"}).start()
    server.execute("CREATE TABLE t AS SELECT 1 v")
    wait_until(lambda: state(server)["restorable_lag_ms"] == 0 and state(server)["restorable_time"], "the server to have it")
    assert "backup_dir" in state(server)["error"] and restored(server) == "1"
    listed = server.run("backup", "--list", check=False)
    assert listed.returncode != 0 and " s3 " in listed.stdout and "backup_dir" in listed.stderr and "s3: bucket" in listed.stderr, listed
    os.remove(blocker)
    restorable(server)
    wait_until(lambda: not state(server)["error"], "the end of the alarm")
    server.stop()


def clean_stop_stores_the_tail(workspace):
    """By a signal, by hql_stop(), and by the end of a program. When the server is down, the log says so, and the next start stores it."""
    s3 = S3(workspace)
    way = Way(s3, delay=0.1)
    server = started(workspace, way, s3)
    server.execute("INSERT INTO t VALUES (1)")
    server.stop()
    assert restored(server) == restored(server, "--from", "local") == "1"
    way.delay = 0
    start = f".load {EXTENSION}\nSELECT hql_start('{server.config}');\n.open file:hiqlite.db?vfs=hiqlite\n"
    done = sqlite_shell(start + "INSERT INTO t VALUES (2);\nSELECT hql_stop();\n")
    assert done.returncode == 0 and restored(server) == "1,2", done
    program = Python(workspace.path)
    program.ask("SELECT hql_start(?)", server.config)
    program.ask("SELECT hql_execute('INSERT INTO t VALUES (3)')")
    assert program.end() == 0 and restored(server) == "1,2,3"

    restorable(server.start())
    way.outage = "hang"
    server.execute("INSERT INTO t VALUES (4)")
    server.stop()
    assert "could not wait until bucket" in server.tail(), server.tail()
    way.outage = None
    assert restored(server) == "1,2,3" and restored(server, "--from", "local") == "1,2,3,4"
    restorable(server.start())
    assert restored(server) == "1,2,3,4"
    server.stop()


def gap_after_a_change_of_leader(workspace):
    """A piece is lost. The next leader, which has not stored it, finds the gap. Every moment that is named restores."""
    folder = os.path.join(workspace.path, "kept")
    cluster = Cluster(workspace, 3, STEADY + f'backup_continuous = true\nbackup_dir = "{folder}"\n').start().wait_healthy()
    old = cluster.leader()
    old.execute("CREATE TABLE t(v)")
    restorable(old)
    first = write(old, 1)
    write(old, 2)
    lost = pieces(folder)[-1]
    write(old, 3)
    old.pause()  # its own next survey would find the gap too
    os.remove(lost)
    new = cluster.leader()
    wait_until(lambda: "gap in the stored log" in new.tail(200), "the alarm")
    assert f"restores only up to entry {first['restorable_index']}, of {first['restorable_time']}" in new.tail(200), new.tail()
    last = write(new, 4)
    old.go_on()
    cluster.wait_equal()
    wait_until(lambda: not any(state(server)["error"] for server in cluster.servers), "the end of the alarm")
    assert last["restorable_lag_ms"] == 0 and state(old)["restorable_lag_ms"] is None
    metrics = dict(line.rsplit(" ", 1) for line in ask(api(new), "/metrics")[1].splitlines())
    assert metrics['hiqlite_backup_restorable_lag_seconds{target="local"}'] == metrics["hiqlite_backup_failing"] == "0"
    named = time.strftime("%Y-%m-%dT%H:%M:%S", time.gmtime(float(metrics['hiqlite_backup_restorable_timestamp_seconds{target="local"}'])))
    assert last["restorable_time"].startswith(named), named
    listed = ranges(new)
    assert [each["to_time"] for each in listed] == [first["restorable_time"], last["restorable_time"]], listed
    assert new.execute("SELECT count(*) FROM hql_backup_ranges('local')").stdout.strip() == "2"
    cluster.kill()
    assert ranges(new) == listed and listed[1]["to_time"] in new.run("backup", "--list").stdout, "without a node"
    assert [restored(new, "--time", each["to_time"]) for each in listed] == ["1", "1,2,3,4"]
    assert restored(new, "--time", listed[1]["from_time"]).startswith("1,2,3")


def slow_commit_does_not_postdate_earlier_ones(workspace):
    cluster = Cluster(workspace, 2, STEADY + "backup_continuous = true\n").start().wait_healthy()
    leader, [follower] = cluster.leader(), cluster.followers()
    leader.execute("CREATE TABLE t(v)")
    restorable(leader)
    write(leader, 1)  # the next piece of the log begins here
    leader.execute("INSERT INTO t VALUES (2)")
    moment = datetime.datetime.now(datetime.UTC) + datetime.timedelta(milliseconds=100)
    follower.pause()
    assert leader.execute("CREATE TABLE slow(v)", timeout_ms=500, check=False).returncode != 0
    follower.go_on()
    cluster.wait_equal()
    restorable(leader)
    write(leader, 3)
    assert restored(leader, "--time", moment.isoformat(timespec="milliseconds").replace("+00:00", "Z")) == "1,2"


def data_directory_rolled_back(workspace):
    """The store has entries that this history lacks. They are not continued with others of the same numbers."""
    folder = os.path.join(workspace.path, "kept")
    server = node(workspace, {"backup_continuous": True, "backup_dir": folder}).start()
    server.execute("CREATE TABLE t(v)")
    restorable(server)
    server.stop()
    shutil.copytree(server.data_dir, server.data_dir + ".old")
    write(server.start(), 1)
    server.stop()
    shutil.rmtree(server.data_dir)
    os.rename(server.data_dir + ".old", server.data_dir)
    before = pieces(folder)
    server.start()
    for value in range(5, 9):
        wait_until(lambda: "rolled back" in state(server)["error"], "the alarm")
        server.execute(f"INSERT INTO t VALUES ({value})")
    wait_until(lambda: "listing" in server.tail() and state(server)["restorable_time"] is None, "the leader's next listing")
    assert pieces(folder) == before and restored(server) == "1"
    server.execute("SELECT hql_backup_delete('cluster:" + server.status()["cluster_id"] + "')")
    restorable(server)
    assert restored(server) == "5,6,7,8"
    server.stop()


SCENES = scenes(data_directory_rolled_back,
                slow=(gap_after_a_change_of_leader, slow_commit_does_not_postdate_earlier_ones),
                outside=(one_piece_a_second, nothing_waits_for_other_work, folder_that_cannot_be_made, clean_stop_stores_the_tail))
