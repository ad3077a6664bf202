"""The stream of changes and the webhook (docs/guides/cdc.md): who follows them has a copy of the database, whatever happens to connections,
nodes and servers meanwhile."""
import http.client
import http.server
import json
import os
import random
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import PATIENCE, STEADY, Cluster, scaled, scenes, wait_until  # noqa: E402
from harness.http_client import api, ask, single  # noqa: E402
from harness.changes import Copy, Receiver, TABLE, begin_webhook, follow, next_event, position_of, rows_of  # noqa: E402


def numbers(first, count):
    return f"WITH RECURSIVE n(i) AS (SELECT {first} UNION ALL SELECT i + 1 FROM n LIMIT {count}) SELECT i FROM n"


class Follower(threading.Thread):
    """A client that loses its connection all the time, and goes on at another node."""

    def __init__(self, addresses, seed):
        super().__init__(daemon=True)
        self.addresses, self.random = addresses, random.Random(seed)
        self.copy, self.position, self.connections, self.wanted = Copy(), None, 0, None
        self.ready = threading.Event()

    def run(self):
        while self.wanted is None or (self.position or 0) < self.wanted:
            try:
                self.connect(self.random.choice(self.addresses()))
            except (OSError, http.client.HTTPException):
                pass

    def connect(self, address):
        left = self.random.randrange(1, 40)
        for position, event in follow(address, self.position):
            if position is not None:
                self.position = position
            self.ready.set()
            if event:
                self.copy.apply(event)
            left -= 1
            if left == 0 or (self.wanted is not None and self.position >= self.wanted):
                break
        self.connections += 1


def write(address, count, seed):
    """Random statements; returns when they are done or their node has gone."""
    chosen = random.Random(seed)
    for _ in range(count):
        key = chosen.randrange(300)
        statement = chosen.choice([
            ["INSERT OR REPLACE INTO t VALUES (?, ?, ?)", key, "x" * chosen.randrange(3000), chosen.randrange(9)],
            ["UPDATE t SET size = size + 1 WHERE id BETWEEN ? AND ?", key, key + 20],
            ["DELETE FROM t WHERE id % 40 = ?", key % 40],
            ["UPDATE t SET name = replace(name, 'x', 'y') WHERE id = ?", key]])
        try:
            ask(address, "/db/execute", "POST", json.dumps([statement]))
        except OSError:
            return


def run_writers(addresses, count):
    writers = [threading.Thread(target=write, args=(address, count, seed)) for seed, address in enumerate(addresses)]
    for writer in writers:
        writer.start()
    return writers


def other_node_after_the_leader_was_killed(workspace):
    """Writers on all nodes, and a client that goes from node to node. Its copy is the database."""
    cluster = Cluster(workspace, 3, STEADY).start().wait_healthy()
    addresses = {server: api(server) for server in cluster.servers}
    assert ask(addresses[cluster.servers[0]], "/db/execute", "POST", json.dumps([TABLE]))[0] == 200
    cluster.wait_equal()
    follower = Follower(lambda: [addresses[server] for server in cluster.servers if server.alive()], seed=7)
    follower.start()
    assert follower.ready.wait(PATIENCE)
    # What a node needs to take over somebody else's clients.
    wait_until(lambda: all(os.path.exists(os.path.join(server.data_dir, "changes/standby/hiqlite.db/state")) for server in cluster.servers),
               "a standby on every node")
    writers = run_writers(addresses.values(), scaled(150, 1000, 5000))
    wait_until(lambda: follower.connections > 5, "some lost connections")
    cluster.leader().kill()
    for writer in writers:
        writer.join()
    left = addresses[cluster.leader()]
    follower.wanted = position_of(left)
    follower.join(PATIENCE)
    assert not follower.is_alive(), (follower.position, follower.wanted, follower.connections)
    assert follower.copy.rows == rows_of(left), "the copy is another one"
    cluster.kill()


def positions(workspace):
    """From now on, from a position, from one that is gone; one table only; rows of a large transaction in parts."""
    server, address = single(workspace)
    server.start()
    server.run("status", "--wait", "healthy")
    assert ask(address, "/changes?db=none")[0] == 404
    assert ask(address, "/changes?from=x")[0] == 400

    def execute(*statements):
        status, text = ask(address, "/db/execute?raft_index&transaction", "POST", json.dumps(statements))
        assert status == 200 and "error" not in text, text
        return json.loads(text)["raft_index"]
    execute(TABLE)
    execute("CREATE TABLE other(x)")
    stream = follow(address)
    begin, nothing = next(stream)
    assert nothing is None
    first = execute("INSERT INTO t VALUES (1, 'a', 2)")
    execute("INSERT INTO other VALUES (1)")
    position, event = next_event(stream)
    assert position == first == event["index"] and event["db"] == "hiqlite.db"
    assert event["changes"] == [{"table": "t", "op": "insert", "rowid": 1, "after": {"id": 1, "name": "a", "size": 2.0}}]
    assert next_event(stream)[1]["changes"][0]["table"] == "other"

    # A browser sends the header by itself when it connects again; `from` goes before it.
    assert next(follow(address, first, f"?from={begin}"))[0] == begin
    again = follow(address, begin, "?tables=Other")
    assert next_event(again)[1]["changes"] == [{"table": "other", "op": "insert", "rowid": 1, "after": {"x": 1}}]
    many = execute(f"INSERT INTO t SELECT i, hex(randomblob(30)), i FROM ({numbers(2, 30000)})")
    copy, parts = Copy(), 0
    while copy.index < many:
        position, event = next_event(stream)
        parts += 1
        copy.apply(event)
        assert event.get("more", False) == (copy.index < many)
    assert parts > 2 and len(copy.rows) == 30000
    altered = execute("ALTER TABLE other ADD COLUMN y DEFAULT 5")
    position, event = next_event(stream)
    assert position == altered and event["schema"][0]["after"] == "CREATE TABLE other(x, y DEFAULT 5)", event

    for unknown in (1, 10**9):
        status, text = ask(address, f"/changes?from={unknown}")
        assert status == 410 and altered <= json.loads(text)["from"] < 10**9, text
    server.stop()
    said = [event for _, event in stream if event]
    assert "STOPPED" in said[-1]["error"], said


def slow_client(workspace):
    """Who does not read is cut off, and goes on later. The others get everything, and the node does not grow."""
    server, address = single(workspace)
    server.start()
    server.run("status", "--wait", "healthy")
    assert ask(address, "/db/execute", "POST", json.dumps([TABLE]))[0] == 200
    slow, quick, copy = follow(address), follow(address), Copy()
    position, _ = next(slow)
    next(quick)
    fill = f"INSERT OR REPLACE INTO t SELECT i, hex(randomblob(50000)), 0 FROM ({numbers(1, 50)})"

    def write_all():
        for _ in range(12):  # 5 MB each, and as much before it
            assert "error" not in ask(address, "/db/execute", "POST", json.dumps([fill]))[1]
        return position_of(address)
    with ThreadPoolExecutor() as pool:  # the quick one reads meanwhile, or it would be a slow one too
        last = pool.submit(write_all)
        while not last.done() or copy.index < last.result():
            _, event = next(quick)
            if event:
                copy.apply(event)
    assert copy.rows == rows_of(address)
    heard = [(position, event) for position, event in slow if event]
    assert "too slowly" in heard[-1][1]["error"], heard[-1]
    with open(f"/proc/{server.process.pid}/status", encoding="ascii") as status:
        peak = int(next(line for line in status if line.startswith("VmHWM")).split()[1])
    assert peak < 400_000, peak
    server.kill()


def webhook(workspace):
    """A server that answers 500 and hangs hears everything, also when the leader is killed."""
    receiver = Receiver("between us")
    cluster = Cluster(workspace, 3, STEADY + receiver.configuration())
    cluster.start().wait_healthy()
    addresses = {server: api(server) for server in cluster.servers}
    begin_webhook(cluster.servers, addresses[cluster.servers[0]], receiver)
    writers = run_writers(addresses.values(), scaled(60, 1000, 5000))
    cluster.leader().kill()
    for writer in writers:
        writer.join()
    left = addresses[cluster.leader()]
    last = position_of(left)
    receiver.expect(last, rows_of(left))
    cluster.kill()
    receiver.shutdown()


def webhook_of_one_node_that_is_killed(workspace):
    """Nobody else has the changes that were not posted yet."""
    receiver = Receiver("between us")
    receiver.hang.set()
    server, address = single(workspace, receiver.configuration())
    server.start()
    server.run("status", "--wait", "healthy")
    begin_webhook([server], address, receiver)
    for round_number in range(3):
        write(address, scaled(100, 100, 100, few=25), round_number)
        server.kill()
        server.start()
        server.run("status", "--wait", "healthy")
    last = position_of(address)
    receiver.expect(last, rows_of(address))
    server.stop()
    receiver.shutdown()


SCENES = scenes(positions,
                slow=(slow_client, other_node_after_the_leader_was_killed, webhook, webhook_of_one_node_that_is_killed),
                threads=(other_node_after_the_leader_was_killed, webhook_of_one_node_that_is_killed))
