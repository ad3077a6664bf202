"""The key/value store on real nodes: it goes on where no leader can be had, in every part of a cut, and all parts become equal again.

A client is a process of its own that uses the node beside it (hql_remote).
"""
import json
import os
import re
import shutil
import sqlite3
import sys
import threading
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import STEADY, Cluster, scaled, scenes, wait_until  # noqa: E402
from harness.hosts import Python, Refused  # noqa: E402
from harness.links import Links  # noqa: E402
from harness.members import add, newcomer, remove  # noqa: E402

KEYS = scaled(5000, 5000, 5000, few=1200)


def client(workspace, server):
    python = Python(workspace.path)
    python.ask("SELECT hql_remote(?)", "unix:" + server.data_dir)
    return python


def one(python, sql, *parameters):
    return python.ask(sql, *parameters)[0][0]


def refused(python, sql, *parameters):
    try:
        python.ask(sql, *parameters)
    except Refused as error:
        return str(error)
    raise AssertionError(f"not refused: {sql}")


def accepted(python, sql):
    try:
        return one(python, sql) == 1
    except Refused:
        return False


def store(server):
    return server.status()["kv"]


def all_have(clients, key, value):
    return lambda: all(one(python, "SELECT hql_kv_get(?)", key) == value for python in clients)


def every_function(workspace):
    cluster = Cluster(workspace, 3, STEADY).start().wait_healthy()
    try:
        clients = first, second, third = [client(workspace, server) for server in cluster.servers]
        assert store(cluster.servers[0]) is None, "it costs nothing where it is not used"
        assert one(first, "SELECT hql_kv_get('a')") is None
        assert one(first, "SELECT hql_kv_put('a', 'text')") == 1
        wait_until(all_have(clients, "a", "text"), "the value on all nodes")
        for value in (7, 1.5, "", "ü"):
            one(second, "SELECT hql_kv_put('b', ?, '{\"w\":3}')", value)
            assert one(third, "SELECT hql_kv_get('b')") == value
        assert one(second, "SELECT hql_kv_put('blob', x'0001', '{\"w\":3}')") == 1
        assert one(third, "SELECT hex(hql_kv_get('blob')) || typeof(hql_kv_get('blob'))") == "0001blob"
        assert one(first, "SELECT hql_kv_del('a', '{\"w\":3}')") == 1
        assert one(second, "SELECT hql_kv_get('a')") is None
        one(first, "SELECT hql_kv_put('short', 1, '{\"w\":3,\"ttl_ms\":100}')")
        wait_until(lambda: one(second, "SELECT hql_kv_get('short')") is None, "the end of its time")
        # More rows than one answer has.
        third.ask("WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 2500) SELECT sum(hql_kv_put('row:' || i, i, '{\"w\":3}')) FROM n")
        assert first.ask("SELECT count(*), sum(value), min(copies) FROM hql_kv_scan('row:')") == [[2500, 2500 * 2501 // 2, 3]]
        assert first.ask("SELECT key FROM hql_kv_scan('row:10') ORDER BY key LIMIT 3") == [["row:10"], ["row:100"], ["row:1000"]]
        assert first.ask("SELECT count(*) FROM hql_kv_scan") == [[2502]]
        for sql, expected in (("hql_kv_put('a', 1, '{\"x\":1}')", "no option \"x\""), ("hql_kv_put('a', 1, '{\"n\":9}')", "from 1 to 8"),
                              ("hql_kv_put('', 1)", "key is empty"), ("hql_kv_get(zeroblob(2000))", "HQL_"),
                              ("hql_kv_put('a', zeroblob(2000000))", "at most 1048576"), ("hql_kv_put('a', NULL)", "hql_kv_del")):
            assert expected in refused(first, "SELECT " + sql), refused(first, "SELECT " + sql)
    finally:
        cluster.kill()


def both_sides_of_a_cut(workspace):
    cluster = Cluster(workspace, 3, STEADY)
    links = Links(cluster)
    cluster.start().wait_healthy()
    try:
        clients = first, second, third = [client(workspace, server) for server in cluster.servers]
        one(first, "SELECT hql_kv_put('before', 1, '{\"w\":3}')")
        wait_until(lambda: all_whole(cluster, 3), "each node to answer reads by itself")
        links.cut([1], [2], [3])  # no node reaches another: there is no leader anywhere
        wait_until(lambda: "HQL_NO_QUORUM" in refused(first, "SELECT hql_kv_put('x', 1)"), "the cut to be noticed")
        for number, python in enumerate(clients):
            wait_until(lambda on=python: one(on, "SELECT hql_kv_put('alone', ?, '{\"w\":1}')", number), "a write on each node")
            python.ask("WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 500) "
                       "SELECT sum(hql_kv_put(? || i, i, '{\"w\":1}')) FROM n", f"node {number}: ")
            assert one(python, "SELECT hql_kv_get('before')") == 1
        assert one(first, "SELECT count(*) FROM hql_kv_scan('node ')") == 500
        links.heal()
        wait_until(lambda: all(one(python, "SELECT count(*) FROM hql_kv_scan('node ')") == 1500 for python in clients), "all keys on all nodes")
        wait_until(all_have(clients, "alone", 2), "the last write on all nodes")
        wait_until(lambda: accepted(second, "SELECT hql_kv_put('after', 1, '{\"w\":3}')"), "every link to be there again")
        assert one(third, "SELECT hql_kv_get('after')") == 1
    finally:
        cluster.kill()
        links.close()


def wiped_node(workspace):
    cluster = Cluster(workspace, 3, STEADY).start().wait_healthy()
    try:
        first = client(workspace, cluster.servers[0])
        first.ask(f"WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < {KEYS}) "
                  "SELECT sum(hql_kv_put('key ' || i, hex(randomblob(500)), '{\"w\":3}')) FROM n")
        lost = cluster.servers[2]
        lost.kill()
        assert one(first, "SELECT hql_kv_put('meanwhile', 1)") == 1
        shutil.rmtree(lost.data_dir)
        lost.start()
        wait_until(lambda: (store(lost) or {}).get("entries") == KEYS + 1 and store(lost)["whole"], "the wiped node to have everything")
        assert one(client(workspace, lost), "SELECT hql_kv_get('meanwhile')") == 1
        # Two of three are gone: no quorum of the log, and the store goes on.
        for server in cluster.servers[:2]:
            server.kill()
        alone = client(workspace, lost)
        wait_until(lambda: "HQL_NO_QUORUM" in refused(alone, "SELECT hql_kv_put('x', 1)"), "the others to be missed")
        assert one(alone, "SELECT hql_kv_put('x', 1, '{\"w\":1}')") == 1
        assert one(alone, "SELECT hql_kv_get('x') + hql_kv_get('meanwhile')") == 2
    finally:
        cluster.kill()


class Writer(threading.Thread):
    """Writes new keys through one node and remembers which were acknowledged."""

    def __init__(self, python, name):
        super().__init__()
        self.python, self.name_, self.acknowledged, self.refused, self.over = python, name, [], [], False
        self.start()

    def run(self):
        number = 0
        while not self.over:
            number += 1
            key = f"{self.name_} {number}"
            try:
                if one(self.python, "SELECT hql_kv_put(?, ?)", key, number) == 1:
                    self.acknowledged.append(key)
            except Refused as error:
                self.refused.append(str(error))
            if number > KEYS // 5:
                time.sleep(scaled(0.005, 0, 0, few=0.02))  # tidy: allow(sleep) the pace of the load; every key is read on every node later

    def end(self):
        self.over = True
        self.join()


def all_whole(cluster, members):
    stores = [store(server) or {} for server in cluster.servers]
    return all(each.get("whole") and each["members"] == members for each in stores)


def members_under_load(workspace):
    cluster = Cluster(workspace, 3, STEADY).start().wait_healthy()
    listed = re.findall(r'^  "(.*)",$', open(cluster.servers[0].config).read(), flags=re.M)
    writers = [Writer(client(workspace, server), f"by {server.node_id}:") for server in cluster.servers[:2]]
    try:
        wait_until(lambda: all(len(writer.acknowledged) > KEYS // 5 for writer in writers), "the first keys")
        for node_id, weight in ((4, 200), (5, 50)):
            server = newcomer(cluster, node_id, f"kv_weight = {weight}\n", listed)
            server.start(wait_ready=False)
            add(cluster, server)
        wait_until(lambda: all_whole(cluster, 5), "the new nodes to have their share")
        gone = cluster.servers[2]
        remove(cluster, gone, cluster.servers[0])
        wait_until(lambda: all_whole(cluster, 4), "the others to have the share of the removed node")
        gone.kill()
        for writer in writers:
            writer.end()
        print(f"{sum(len(writer.acknowledged) for writer in writers)} keys, {sum(len(writer.refused) for writer in writers)} refused", flush=True)
        stores = {server.node_id: store(server) for server in cluster.servers}
        kept = {node: each["entries"] - each["hints"] for node, each in stores.items()}  # what has moved away stays for half a minute
        assert kept[4] > kept[1] > kept[5], f"each has its share: {kept}"
        for server in cluster.servers:
            python = client(workspace, server)
            for writer in writers:
                [[found]] = python.ask("SELECT count(hql_kv_get(value, '{\"r\":2}')) FROM json_each(?)", json.dumps(writer.acknowledged))
                assert found == len(writer.acknowledged), f"node {server.node_id} finds {found} of {len(writer.acknowledged)}"
    finally:
        for writer in writers:
            writer.over = True
        cluster.kill()


def siblings(workspace):
    cluster = Cluster(workspace, 3, STEADY)
    links = Links(cluster)
    cluster.start().wait_healthy()
    try:
        clients = first, second, third = [client(workspace, server) for server in cluster.servers]

        def versions(python):
            return [row[0] for row in python.ask("SELECT version FROM hql_kv_siblings('cart')")]

        def put(python, value, seen, more=""):
            return one(python, "SELECT hql_kv_put('cart', ?, json_object('replaces', json(?)" + more + "))", value, json.dumps(seen))

        assert versions(first) == []
        put(first, "bread", [])
        wait_until(lambda: all(len(versions(python)) == 1 for python in clients), "the first value on all nodes")
        seen = versions(first)
        links.cut([1], [2], [3])
        wait_until(lambda: accepted(first, "SELECT hql_kv_put('x', 1, '{\"w\":1}')"), "the cut to be noticed")
        for python, value in ((first, "bread, milk"), (second, "bread, eggs")):
            wait_until(lambda on=python, its=value: accepted(
                on, f"SELECT hql_kv_put('cart', '{its}', json_object('w', 1, 'replaces', json('{json.dumps(seen)}')))"), "a write on both sides")
        links.heal()
        both = {("bread, milk",), ("bread, eggs",)}
        wait_until(lambda: all({tuple(row) for row in python.ask("SELECT value FROM hql_kv_siblings('cart')")} == both for python in clients),
                   "both values on all nodes")
        wait_until(lambda: one(third, "SELECT hql_kv_get('cart')") in ("bread, milk", "bread, eggs"), "one of them in the memory of the third node")
        # The reader brings them together, and replaces what it has seen.
        wait_until(lambda: accepted(third, "SELECT hql_kv_put('cart', 'bread, eggs, milk', (SELECT json_object('replaces', "
                                    "json_group_array(version), 'w', 3) FROM hql_kv_siblings('cart')))"), "the links of the third node")
        for python in clients:
            assert python.ask("SELECT value FROM hql_kv_siblings('cart')") == [["bread, eggs, milk"]]
            assert one(python, "SELECT hql_kv_get('cart')") == "bread, eggs, milk"
            assert python.ask("SELECT key FROM hql_kv_scan('cart')") == [["cart"]]
        wait_until(lambda: accepted(first, "SELECT hql_kv_put('x', 2, '{\"w\":3}')"), "the links of the first node")
        one(first, "SELECT hql_kv_del('cart', (SELECT json_object('replaces', json_group_array(version), 'w', 3) FROM hql_kv_siblings('cart')))")
        assert versions(second) == [] and one(second, "SELECT hql_kv_get('cart')") is None
        assert "hql_kv_siblings()" in refused(first, "SELECT hql_kv_put('cart', 1, '{\"replaces\":[7]}')")
        assert "zero byte" in refused(first, "SELECT hql_kv_put('a' || char(0) || 'b', 1)")
    finally:
        cluster.kill()
        links.close()


def restart_of_all_nodes(workspace):
    cluster = Cluster(workspace, 3, STEADY + "kv_file = true\n").start().wait_healthy()
    try:
        first = client(workspace, cluster.servers[0])
        first.ask("WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT ?) SELECT sum(hql_kv_put('key ' || i, i, '{\"w\":3}')) FROM n", KEYS)
        first.ask("SELECT hql_kv_del('key 1', '{\"w\":3}'), hql_kv_put('blob', x'00ff', '{\"w\":3}')")
        for server in cluster.servers:
            server.stop()
        path = os.path.join(cluster.servers[1].data_dir, "kv", "store.db")
        plain = sqlite3.connect(path)
        assert plain.execute("SELECT count(*) FROM entries WHERE removed = 0").fetchone() == (KEYS,), "it is a plain SQLite file"
        assert plain.execute("SELECT value FROM entries WHERE key = 'key 7'").fetchone() == (7,)
        plain.close()
        cluster.start().wait_healthy()
        clients = [client(workspace, server) for server in cluster.servers]
        for python in clients:
            assert python.ask("SELECT count(*), sum(value) FROM hql_kv_scan('key ')") == [[KEYS - 1, KEYS * (KEYS + 1) // 2 - 1]]
            assert one(python, "SELECT hex(hql_kv_get('blob'))") == "00FF"
        # Killed after a second, it has what it took; and a file that cannot be read is made again from the others.
        one(clients[0], "SELECT hql_kv_put('late', 1, '{\"w\":3}')")
        wait_until(lambda: all(store(server)["unsaved"] == 0 for server in cluster.servers), "the last change in all files")
        for server in cluster.servers:
            server.kill()
        with open(path, "r+b") as file:
            file.write(b"no database at all" * 1000)
        cluster.start().wait_healthy()
        damaged = cluster.servers[1]
        wait_until(lambda: (store(damaged) or {}).get("entries") == KEYS + 1 and store(damaged)["whole"], "everything from the others")
        assert any("is reset" in str(event) for event in client(workspace, damaged).ask("SELECT * FROM hql_events"))
        wait_until(lambda: store(damaged)["unsaved"] == 0, "a new file")
        assert sqlite3.connect(path).execute("SELECT count(*) FROM entries WHERE removed = 0").fetchone() == (KEYS + 1,)
    finally:
        cluster.kill()


SCENES = scenes(siblings, slow=(every_function, both_sides_of_a_cut, wiped_node, members_under_load, restart_of_all_nodes), memory=True)
