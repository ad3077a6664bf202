"""hql_compact() beside readers of the log (docs/reference/sql.md): it removes what they have read, and keeps the rest."""
import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import STEADY, Cluster, read_plain, scenes, wait_until
from harness.changes import Receiver, begin_webhook, position_of, rows_of
from harness.http_client import api
from harness.resuming import execute
from harness.s3 import BUCKET, S3, Way
from harness.steady_writer import ask

FORBIDDEN = b"HTTP/1.1 403 Forbidden\r\nContent-Length: 0\r\n\r\n"


def compact(server):
    return int(ask(server, "SELECT hql_compact()")[0])


def stored(leader):
    """Waits until the stores have all of the log. Returns its last index."""
    last = leader.status()["commit_index"]
    wait_until(lambda: (leader.status()["backup"]["log_index"] or 0) >= last, "the log to be stored")
    return last


def last_in_the_bucket(s3):
    """From the names of the log's files, FIRST-LAST.zst. Nodes write entries of their own, so it need not be that of a statement."""
    return max(int(key.removesuffix(".zst").rpartition("-")[2]) for key in s3.keys("log/") if key.endswith(".zst"))


def beside_continuous_backup(workspace):
    s3, refused = S3(workspace), set()
    way = Way(s3, lambda request: FORBIDDEN if request.method in refused else None)
    settings = f's3_url = "{way.url}"\ns3_bucket = "{BUCKET}"\ns3_key = "{s3.key}"\ns3_secret = "{s3.secret}"\n'
    cluster = Cluster(workspace, 2, STEADY + "backup_continuous = true\n" + settings).start().wait_healthy()
    leader, follower = cluster.leader(), cluster.followers()[0]
    address = api(leader)
    execute(address, "CREATE TABLE t(x)")
    wait_until(lambda: leader.status()["backup"]["last"], "the automatic backup")
    first = execute(address, "INSERT INTO t VALUES (1)")
    stored(leader)

    refused.add("PUT")
    second, third = (execute(address, f"INSERT INTO t VALUES ({value})") for value in (2, 3))
    cluster.wait_equal()
    for server in cluster.servers:
        wait_until(lambda server=server: compact(server) == last_in_the_bucket(s3), "what is stored to go, and no more")
    assert first <= last_in_the_bucket(s3) < second

    refused.add("GET")
    failed = follower.execute("SELECT hql_compact()", check=False)
    assert failed.returncode != 0 and "403" in failed.stderr, failed

    refused.clear()
    last = stored(leader)
    wait_until(lambda: compact(follower) == last_in_the_bucket(s3) >= last, "the rest to go")
    path = os.path.join(workspace.path, "restored.db")
    follower.run("restore", "-o", path, "--index", str(third - 1))
    assert read_plain(path, "SELECT x FROM t") == ["1", "2"]
    cluster.stop()


def beside_a_webhook(workspace):
    receiver = Receiver("between us")
    receiver.hang.set()
    cluster = Cluster(workspace, 2, STEADY + receiver.configuration()).start().wait_healthy()
    address = api(cluster.leader())
    begin_webhook(cluster.servers, address, receiver)
    posted = position_of(address)
    receiver.expect(posted, rows_of(address))

    receiver.away = True
    for _ in range(3):
        last = execute(address, "UPDATE t SET name = hex(randomblob(10))")
    for server in cluster.servers:
        assert wait_until(lambda server=server: compact(server), "entries to go") <= posted
        server.stop()  # only the log has the changes now
        server.start()
    cluster.wait_healthy()
    receiver.away = False
    receiver.expect(last, rows_of(address))
    cluster.stop()
    receiver.shutdown()


SCENES = scenes(beside_a_webhook, outside=(beside_continuous_backup,))
