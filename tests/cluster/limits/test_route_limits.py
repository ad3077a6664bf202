"""Limits hold on every route of the HTTP API. The node runs under a memory cap, and each request has a bound on the memory that it adds."""
import base64
import contextlib
import http.client
import json
import os
import re
import select
import socket
import sqlite3
import struct
import sys
import urllib.parse

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import PATIENCE, STEADY, Cluster, scenes
from harness.http_client import api
from harness.large import Memory
from harness.routes import all_routes, reads_of
from harness.users import write_users

MIB = 1 << 20
BODY = 8 * MIB
JSON, MSGPACK = "application/json", "application/msgpack"
LIMITS = {"admin": {}, "bytes": {"bytes": 100_000}, "rows": {"rows": 10}}


class Node:
    def __init__(self, workspace):
        write_users(os.path.join(workspace.path, "users.json"),
                    [{"username": name, "password": "pw", "perms": ["all"], "limits": limits} for name, limits in LIMITS.items()])
        cluster = Cluster(workspace, 1, f'{STEADY}api_users_file = "users.json"\n')
        # With a fixed threshold, malloc returns large blocks at once. So no request hides its memory in what an earlier one has left.
        cluster.start(before=("prlimit", f"--data={1 << 30}"), MALLOC_MMAP_THRESHOLD_="131072").wait_healthy()
        self.server = cluster.servers[0]
        self.server.execute("CREATE TABLE t(x)")
        self.address = api(self.server).split(":")

    def ask(self, method, path, body=b"", user="admin", framing=None, media=JSON, mib_max=100):
        """(status, body). As curl does, it stops sending when the response comes."""
        memory = Memory([self.server.process.pid])
        head = (f"{method} {path} HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer {user}:pw\r\nContent-Type: {media}\r\n"
                f"{framing or f'Content-Length: {len(body)}'}\r\n\r\n")
        with socket.create_connection(self.address, PATIENCE) as client:
            client.sendall(head.encode())
            rest = memoryview(body)
            while rest and not select.select([client], [client], [], PATIENCE)[0]:
                rest = rest[client.send(rest[:MIB // 4]):]
            response = http.client.HTTPResponse(client)
            response.begin()
            said = response.read()
        assert memory.more()[0] <= mib_max, (method, path, body[:60], memory.more())
        return response.status, said


def bodies_that_never_end(workspace):
    """The refusal does not wait for the body."""
    node = Node(workspace)
    for method, path in all_routes():
        expected = 507 if path.endswith(("/import", "/load", "/boot")) else 413
        for size in (1 << 60, (1 << 64) - 1000):
            status, said = node.ask(method, path, framing=f"Content-Length: {size}")
            assert status == expected and b"nothing was applied" in said, (method, path, status, said)
        status, said = node.ask(method, path, b"ffffff\r\n" + b" " * 200_000, "bytes", "Transfer-Encoding: chunked")
        assert status == 413, (method, path, status, said)
    status, said = node.ask("POST", "/leader", b"ffffff\r\n" + b" " * 70_000, framing="Transfer-Encoding: chunked")
    assert status == 413 and b"at most 65536" in said, said
    node.server.stop()


def bodies_of_many_parts(workspace):
    def many(before, part, after):
        return before + (part + b",") * (BODY // (len(part) + 1)) + part + after

    node = Node(workspace)
    array = b"\xdd" + struct.pack(">I", BODY)
    for media, body in [(JSON, many(b"[", b"[]", b"]")),
                        (JSON, many(b"[", b'""', b"]")),
                        (JSON, many(b'{"stmt":{"sql":"SELECT 1","named_args":[', b'{"name":"a"}', b"]}}")),
                        (JSON, b'{"requests":[{"type":"' + b"a" * MIB + b'"}]}'),
                        (MSGPACK, array + b"\xa0" * BODY),
                        (MSGPACK, b"\x91" + array + b"\xa8SELECT 1" + b"\x80" * (BODY - 1))]:
        for method, path in all_routes():
            status, said = node.ask(method, path + ("?table=t" if path.endswith("/import") else ""), body, media=media)
            is_refused = status in (400, 413) or (path.endswith(("/load", "/boot")) and b'"error"' in said)
            assert is_refused and len(said) < 5000, (method, path, body[:60], status, said[:300])
    assert b"100000 statements" in node.ask("POST", "/db/execute", array + b"\xa0" * BODY, media=MSGPACK)[1]
    assert b"than 1000000" in node.ask("POST", "/v1/execute", many(b'{"stmt":{"sql":"SELECT 1"},"unknown":[', b"0", b"]}"))[1]
    node.server.stop()


def results_of_queries(workspace):
    node = Node(workspace)
    for user, sql in [("bytes", f"SELECT zeroblob({32 * MIB})"),
                      ("bytes", "SELECT printf('%.*c', 90000, char(1)), printf('%.*c', 9000, '\"')"),  # larger when it is escaped
                      ("rows", "WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c) SELECT x FROM c")]:
        for method, path, body in reads_of(sql):
            said = node.ask(method, path, body, user, mib_max=32 + 16)[1]
            assert f"(`{user}`)".encode() in said and len(said) < 5000, (method, path, said[:300])
    node.server.execute(f"CREATE TABLE wide({'n' * 30_000})")
    sql = "SELECT * FROM wide"
    for path, body in [("/db/query", 100 * [sql]), ("/v3/cursor", {"batch": {"steps": 100 * [{"stmt": {"sql": sql}}]}})]:
        said = node.ask("POST", path, json.dumps(body).encode(), "bytes")[1]
        assert b"(`bytes`)" in said and len(said) < 200_000, (path, len(said))
    node.server.stop()


def copies_of_databases(workspace):
    """`rows` counts all tables together."""
    node = Node(workspace)
    paths = [f"{path}?format={form}" for method, path in all_routes() if method == "GET" and re.fullmatch("/db.*/(export|backup)", path)
             for form in ("sql", "sqlite", "sqlite&vacuum")]
    node.server.execute("INSERT INTO t VALUES (1), (2), (3), (4), (5)")
    node.server.execute("CREATE TABLE u AS SELECT * FROM t")
    assert {node.ask("GET", path, user=user)[0] for path in paths for user in ("rows", "bytes")} == {200}
    node.server.execute("INSERT INTO u VALUES (zeroblob(200000))")
    for path in paths:
        for user in ("rows", "bytes"):
            status, said = node.ask("GET", path, user=user)
            assert status == 413 and f"(`{user}`)".encode() in said, (path, user, status, said[:300])
    node.server.stop()


def exports_of_large_values(workspace):
    """An export needs little memory beyond SQLite's own copy of the row, and its parts fit together."""
    node = Node(workspace)
    piece, count, blob = "=é'\"\n" + 1000 * "x", 1000, bytes(16 * MIB)
    statement = [f"CREATE TABLE v AS SELECT replace(printf('%.*c', {count}, 'a'), 'a', ?) AS a, zeroblob({len(blob)}) AS b", piece]
    assert b"error" not in node.ask("POST", "/db/execute?db_timeout=2m", json.dumps([statement]).encode(), mib_max=1024)[1]
    node.server.stop()
    node.server.start(MALLOC_MMAP_THRESHOLD_="131072").run("status", "--wait", "healthy")  # no work for that write is left
    text = piece * count

    def export(**options):
        return node.ask("GET", "/db/export?" + urllib.parse.urlencode(options), mib_max=17 + 20)[1]

    assert export(table="v").decode() == "a,b\r\n\"'" + text.replace('"', '""') + f"\",x'{blob.hex()}'\r\n"
    assert json.loads(export(table="v", format="json")) == [{"a": text, "b": {"$blob": base64.b64encode(blob).decode()}}]
    with contextlib.closing(sqlite3.connect(":memory:")) as db:
        db.executescript(export(format="sql").decode())
        assert db.execute("SELECT * FROM v").fetchall() == [(text, blob)]
        db.deserialize(export(format="sqlite"))
        assert db.execute("SELECT * FROM v").fetchall() == [(text, blob)]
    node.server.stop()


SCENES = scenes(copies_of_databases, slow=(bodies_that_never_end, bodies_of_many_parts, results_of_queries, exports_of_large_values))
