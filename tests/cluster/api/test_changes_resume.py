"""Resuming GET /changes and the webhook (docs/guides/cdc.md) when the log is short, is compacted, has fenced commits, or came by a snapshot."""
import itertools
import json
import os
import shutil
import sys
from concurrent.futures import ThreadPoolExecutor

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import STEADY, Cluster, scenes, wait_until  # noqa: E402
from harness.changes import TABLE, Copy, Receiver, begin_webhook, follow, next_event, position_of, rows_of  # noqa: E402
from harness.hosts import Python, Refused  # noqa: E402
from harness.http_client import api, ask, single  # noqa: E402
from harness.resuming import execute  # noqa: E402
from harness.steady_writer import ask as ask_locally  # noqa: E402
from harness.steady_writer import floor_of  # noqa: E402

SHORT_LOG = 'log_keep = "1MiB"\nwal_size = "256KiB"\n'


def refusal(address, position):
    """The body of a 410; None when the stream begins."""
    stream = follow(address, position)
    try:
        next(stream)
        return None
    except AssertionError as error:
        assert str(error).startswith("410 b'"), error
        return json.loads(ask(address, f"/changes?from={position}")[1])
    finally:
        stream.close()


def push_log_past(servers, address, index):
    """Writes to another database until no log has the entry."""
    execute(address, "CREATE TABLE IF NOT EXISTS filler(k INTEGER PRIMARY KEY, v)", db="other.db")

    def gone():
        execute(address, "REPLACE INTO filler VALUES (1, randomblob(400000))", db="other.db")
        return all(floor_of(server) > index for server in servers)
    wait_until(gone, f"logs that begin after entry {index}")


def bytes_read(server):
    with open(f"/proc/{server.process.pid}/io", encoding="ascii") as file:
        return int(file.readline().split()[1])


def wait_for_standbys(servers):
    wait_until(lambda: all(os.path.exists(os.path.join(server.data_dir, "changes/standby/hiqlite.db/state")) for server in servers),
               "a standby on every node")


def short_log(workspace):
    """The position of a 410 works on every node. A database that has not changed needs no log, however old its last commit is."""
    cluster = Cluster(workspace, 3, STEADY + SHORT_LOG).start().wait_healthy()
    first, second, third = [api(server) for server in cluster.servers]
    old = execute(first, TABLE)
    last = execute(first, "INSERT INTO t VALUES (1, 'a', 1)")
    push_log_past(cluster.servers, first, last)
    assert next(follow(first))[0] > last
    wait_for_standbys(cluster.servers)
    push_log_past(cluster.servers, first, execute(first, "DELETE FROM filler", db="other.db"))

    gone = refusal(second, old)
    assert gone["nodes"] == [] and gone["from"] > last, gone
    streams = [follow(second, gone["from"]), follow(third, gone["from"]), follow(third, last)]
    for stream in streams:
        next(stream)
    new = execute(first, "INSERT INTO t VALUES (2, 'b', 2)")
    for stream in streams:
        position, event = next_event(stream)
        assert position == new and [change["rowid"] for change in event["changes"]] == [2], event
    cluster.kill()


def behind_fences(workspace):
    """A resumed stream has the fenced commits that took effect and none of the others, and the node reads its log a few times for it."""
    server, address = single(workspace, 'log_sync = "interval_100"\n')
    server.start().run("status", "--wait", "healthy")
    execute(address, TABLE)
    next(follow(address))
    wait_for_standbys([server])
    begin = execute(address, "CREATE TABLE other(x)")
    python = Python(workspace.path)
    python.ask("SELECT hql_start(?)", server.config)
    python.open("db", "file:hiqlite.db?vfs=hiqlite")
    (token,), = python.ask("SELECT hql_lock('L')", on="db")
    count, size, kept = 300, 3000, []
    for key in range(count):
        stale = key % 7 in (3, 4) or key == count - 1
        python.ask("BEGIN IMMEDIATE", on="db")
        python.ask("INSERT INTO t VALUES (?, hex(randomblob(?)), 0)", key, size // 2, on="db")
        python.ask("SELECT hql_fence('L', ?)", token, on="db")
        if stale:
            python.ask("SELECT hql_unlock('L', ?)", token, on="db")
        try:
            python.ask("COMMIT", on="db")
            kept.append(key)
        except Refused as error:
            assert stale and "HQL_FENCED" in error.last, error
            (token,), = python.ask("SELECT hql_lock('L')", on="db")
    python.end()
    assert 0 < len(kept) < count
    server.stop()  # the feed ends, and the standby stays
    server.start().run("status", "--wait", "healthy")

    before = bytes_read(server)
    stream, copy = follow(address, begin), Copy()
    for key in kept:
        _, event = next_event(stream)
        assert [change["rowid"] for change in event["changes"]] == [key], event
        copy.apply(event)
    read = bytes_read(server) - before
    assert copy.rows == rows_of(address)
    assert position_of(address) == next_event(stream)[0]
    assert read < 40 * count * size, read  # once for each commit, it is 150 times
    server.kill()


def after_a_snapshot(workspace):
    """A node that came back by a snapshot names the nodes that have a position. As the leader it lets one of them post the webhook."""
    receiver = Receiver("between us")
    receiver.hang.set()
    cluster = Cluster(workspace, 3, STEADY + SHORT_LOG + receiver.configuration()).start().wait_healthy()
    leader = cluster.leader()
    wiped, other = cluster.followers()
    address = api(leader)
    push_log_past(cluster.servers, address, 1)  # a wiped node needs a snapshot from now on
    begin_webhook(cluster.servers, address, receiver)
    position = position_of(address)
    receiver.expect(position, rows_of(address))

    wiped.kill()
    shutil.rmtree(wiped.data_dir)
    receiver.away = True
    for _ in range(3):
        last = execute(address, "UPDATE t SET name = hex(randomblob(10))")
    wiped.start()
    leader.run("status", "--wait", "redundant")
    gone = refusal(api(wiped), position)
    assert gone and sorted(gone["nodes"]) == sorted([address, api(other)]), gone
    assert next_event(follow(gone["nodes"][0], position))[1]["changes"][0]["op"] == "update"

    leader.execute(f"SELECT hql_transfer_leader({wiped.node_id})")
    wait_until(lambda: "is asked to lead" in str(ask_locally(wiped, "SELECT text FROM hql_events")), "a hand-over")
    receiver.away = False
    receiver.expect(last, rows_of(address))
    cluster.kill()
    receiver.shutdown()


def database_created_again(workspace):
    """A position of a dropped database is refused, and the one in the 410 belongs to the new database."""
    server, address = single(workspace)
    server.start().run("status", "--wait", "healthy")
    execute(address, TABLE)
    old = refusal(address, 1)["from"]
    execute(address, "INSERT INTO t VALUES (1, 'old', 0)")
    server.execute("SELECT hql_drop_database('hiqlite.db')", db="other.db")
    execute(address, TABLE)
    stream = follow(address, refusal(address, old)["from"])
    next(stream)
    execute(address, "INSERT INTO t VALUES (1, 'new', 0)")
    assert next_event(stream)[1]["changes"][0]["after"]["name"] == "new"
    server.kill()


def position_of_a_filtered_stream(workspace):
    """It moves on while only other tables are written."""
    server, address = single(workspace)
    server.start().run("status", "--wait", "healthy")
    execute(address, TABLE, "CREATE TABLE quiet(x)")
    stream = follow(address, query="?tables=quiet")
    begin, _ = next(stream)
    with ThreadPoolExecutor() as pool:
        heard = pool.submit(next, stream)
        wait_until(lambda: execute(address, "INSERT INTO t(name) VALUES ('busy')") and heard.done(), "a position")
    assert heard.result()[0] > begin
    server.kill()


def node_without_a_leader(workspace):
    """Its streams end, so that their clients go to a node that hears of commits."""
    cluster = Cluster(workspace, 3, STEADY).start().wait_healthy()
    address = api(cluster.servers[0])
    execute(address, TABLE)
    cluster.wait_equal()
    stream = follow(address)
    next(stream)
    for server in cluster.servers[1:]:
        server.kill()
    said = [event for _, event in itertools.islice(stream, 12) if event]
    assert said and "HQL_NO_QUORUM" in said[-1]["error"], said
    cluster.kill()


SCENES = scenes(database_created_again,
                slow=(short_log, after_a_snapshot, behind_fences),
                soak=(position_of_a_filtered_stream, node_without_a_leader))
