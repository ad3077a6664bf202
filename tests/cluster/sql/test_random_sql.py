"""Random SQL of several clients, made by a grammar: no node ends, nobody loses leadership, memory stays flat, all nodes have the same bytes.

HQL_SQL_SECONDS sets its length; the default is a few.
"""
import http.client
import json
import os
import random
import statistics
import sys
import threading
import time
import urllib.parse

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import PATIENCE, STEADY, Cluster, new_seed, scaled, scenes  # noqa: E402
from harness.large import Memory  # noqa: E402

CLIENTS = 4
TABLES = 6
SECONDS = float(os.environ.get("HQL_SQL_SECONDS") or scaled(8, 60, 3600))
PARTS = 6  # of the run; each has one figure for the memory of a node: the median
IS_LONG = SECONDS >= 1800  # the caches of the nodes are full after its first part
GROWTH_MAX = 16 if IS_LONG else 128  # MiB, from the second part to the last


class Grammar:
    """Statements that are mostly right, and now and then are not."""

    def __init__(self, seed):
        self.random = random.Random(seed)
        self.depth = 0

    def one(self, *choices):
        return self.random.choice(choices)

    def number(self):
        return self.one("0", "1", "-1", "NULL", str(self.random.randrange(100)), str(self.random.randrange(1 << 62)), "1.5e10", "x'00ff'", "''")

    def table(self):
        return f"t{self.random.randrange(TABLES)}"

    def column(self):
        return self.one("id", "a", "b", "c", "rowid", "d")  # not every table has d

    def value(self):
        self.depth += 1
        try:
            if self.depth > 5:
                return self.number()
            v = self.value
            return self.one(
                self.number, self.number, self.column, self.column,
                lambda: f"({v()} {self.one('+', '-', '*', '/', '%', '||', '&', '<<', '=', '<', 'IS', 'AND', 'OR', 'LIKE', 'GLOB')} {v()})",
                lambda: f"{self.one('abs', 'length', 'hex', 'upper', 'typeof', 'quote', 'unicode', 'trim')}({v()})",
                lambda: f"substr({v()}, {v()}, {v()})", lambda: f"replace({v()}, {v()}, {v()})", lambda: f"instr({v()}, {v()})",
                lambda: f"printf('%.{self.random.randrange(30)}f|%s', {v()}, {v()})", lambda: f"json_array({v()}, {v()})",
                lambda: f"CASE WHEN {v()} THEN {v()} ELSE {v()} END",
                lambda: f"CAST({v()} AS {self.one('TEXT', 'INTEGER', 'REAL', 'BLOB')})",
                lambda: f"({v()} IN (SELECT {v()} FROM {self.table()} LIMIT 20))", lambda: f"(SELECT {v()} FROM {self.table()} LIMIT 1)",
                lambda: f"randomblob({self.random.randrange(300)})", lambda: f"zeroblob({self.random.randrange(3000)})")()
        finally:
            self.depth -= 1

    def select(self):
        source = self.table()
        for _ in range(self.random.randrange(3)):
            source += f" {self.one('JOIN', 'LEFT JOIN')} (SELECT * FROM {self.table()} LIMIT {self.random.randrange(30)}) USING (id)"
        begin = self.one("", "", "WITH RECURSIVE w(id, a) AS (SELECT 1, 2 UNION ALL SELECT id + 1, a FROM w LIMIT 50) ")
        second = self.one("count(*)", "max(a)", "sum(length(b))", "row_number() OVER (ORDER BY a)", "b")
        return (f"{begin}SELECT {self.one('', 'DISTINCT ')}{self.value()}, {second} FROM {source} "
                f"WHERE {self.value()} {self.one('', 'GROUP BY ' + self.value(), 'ORDER BY 1')} LIMIT {self.random.randrange(50)}")

    def write(self):
        table, v = self.table(), self.value
        return self.one(
            lambda: f"INSERT {self.one('OR REPLACE', 'OR IGNORE', '', 'OR FAIL')} INTO {table}(a, b, c) VALUES ({v()}, {v()}, {v()})",
            lambda: f"INSERT INTO {table}(a, b, c) SELECT {v()}, {v()}, c FROM {self.table()} LIMIT {self.random.randrange(60)}",
            lambda: f"UPDATE {table} SET {self.one('a', 'b', 'c')} = {self.value()} WHERE id % {self.random.randrange(2, 30)} = 1",
            lambda: f"DELETE FROM {table} WHERE id % {self.random.randrange(3, 20)} = 0 OR (SELECT count(*) FROM {table}) > 3000")()

    def definition(self):
        table, view = self.table(), f"v{self.random.randrange(4)}"
        return self.one(f"CREATE INDEX IF NOT EXISTS i{self.random.randrange(9)} ON {table}({self.one('a', 'b', 'a, b', 'length(c)')})",
                        f"DROP INDEX IF EXISTS i{self.random.randrange(9)}", f"DROP TABLE IF EXISTS {table}",
                        f"CREATE VIEW IF NOT EXISTS {view} AS {self.select()}", f"DROP VIEW IF EXISTS {view}",
                        f"CREATE TRIGGER IF NOT EXISTS r{table} AFTER INSERT ON {table} "
                        f"BEGIN UPDATE {self.table()} SET c = new.a WHERE id = new.id; END",
                        f"DROP TRIGGER IF EXISTS r{table}", f"ALTER TABLE {table} ADD COLUMN d DEFAULT 5", "VACUUM", "ANALYZE", "REINDEX")

    def statement(self):
        if self.random.randrange(200) == 0:
            return self.definition()
        text = self.one(self.select, self.write, self.write)()
        return text if self.random.randrange(30) else text[:self.random.randrange(len(text))]


def create(number):
    return f"CREATE TABLE IF NOT EXISTS t{number}(id INTEGER PRIMARY KEY, a{['', ' UNIQUE', ' INTEGER', ' TEXT'][number % 4]}, b, c)"


def client(port, seed, until, counts):
    grammar = Grammar(seed)
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=4 * PATIENCE)
    while time.monotonic() < until:
        statements = [grammar.statement() for _ in range(grammar.one(1, 1, 1, 5, 20))]
        if grammar.random.randrange(20) == 0:
            statements = [create(number) for number in range(TABLES)] + statements
        options = {"db_timeout": "2s", **({"transaction": ""} if grammar.random.randrange(2) else {})}
        connection.request("POST", "/db/request?" + urllib.parse.urlencode(options), body=json.dumps(statements),
                           headers={"Content-Type": "application/json"})
        answer = connection.getresponse()
        body = answer.read()
        assert answer.status in (200, 400, 413), (answer.status, body[:500], statements)
        for result in json.loads(body).get("results", []) if answer.status == 200 else []:
            counts["failed" if "error" in result else "done"] += 1


def memory_in_parts(cluster, begin, client_thread):
    """MiB of each node in each part of the run, with a line for each part."""
    parts = []
    for part in range(1, PARTS + 1):
        samples = []
        while not samples or (client_thread.is_alive() and time.monotonic() < begin + SECONDS * part / PARTS):
            client_thread.join(timeout=1)
            samples.append([Memory.read(server.process.pid, "VmRSS") for server in cluster.servers])
        parts.append([round(statistics.median(of_node)) for of_node in zip(*samples)])
        print(f"{time.monotonic() - begin:6.0f} s: {parts[-1]} MiB, at most {max(map(max, samples)):.0f}", flush=True)
    return parts


def several_clients(workspace):
    cluster = Cluster(workspace, 3, "" if IS_LONG else STEADY).start().wait_healthy()
    cluster.leader().execute(create(0))
    term = cluster.leader().status()["term"]
    seed = new_seed()
    print(f"seed {seed}, {SECONDS:.0f} s, node {cluster.leader().node_id} leads", flush=True)
    begin = time.monotonic()
    counts = {"done": 0, "failed": 0}
    failures = []

    def run(number):
        try:
            client(cluster.first_port + 100 + number % 3, seed + number, begin + SECONDS, counts)
        except Exception as error:  # shown below
            failures.append(f"client {number}: {error!r}")
    threads = [threading.Thread(target=run, args=(number,)) for number in range(CLIENTS)]
    for thread in threads:
        thread.start()
    memory = memory_in_parts(cluster, begin, threads[0])
    for thread in threads:
        thread.join()
    print(f"{counts['done']} statements done, {counts['failed']} failed", flush=True)
    assert not failures, failures
    assert counts["done"] > 0
    assert all(server.alive() for server in cluster.servers)
    assert max(now - then for then, now in zip(memory[1], memory[-1])) < GROWTH_MAX, memory
    status = cluster.leader().status()
    print(f"term {term} at the beginning, {status['term']} at the end", flush=True)
    cluster.wait_equal()
    assert cluster.leader().execute("PRAGMA integrity_check").stdout.strip() == "ok"
    assert status["term"] == term or not IS_LONG  # a short run has other tests beside it, which may stop the disk
    cluster.stop()


SCENES = scenes(slow=(several_clients,))
