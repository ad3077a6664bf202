"""Values survive (docs/reference/sql.md, "Values in JSON"): every storage class, with its edges, goes in by each way and comes out by each way.
Plain SQLite is the judge. What a format cannot hold has a warning or an error."""
import base64
import contextlib
import http.client
import json
import math
import os
import random
import sqlite3
import struct
import sys

import msgpack

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import PATIENCE, new_seed, scaled, scenes  # noqa: E402
from harness.changes import follow  # noqa: E402
from harness.hosts import Python  # noqa: E402
from harness.http_client import single  # noqa: E402

MSGPACK = "application/msgpack"
# One column for each affinity, and the types that rqlite converts. "$blob" is also the tag of a blob in JSON.
COLUMNS = {"$blob": "", "i": "INTEGER", "r": "REAL", "n": "NUMERIC", "t": "TEXT", "j": "JSONB", "flag": "BOOLEAN", "day": "DATETIME"}
TABLE = "CREATE TABLE t(" + ", ".join(f'"{name}" {kind}' for name, kind in COLUMNS.items()) + ")"
INSERT = "INSERT INTO t VALUES (" + ", ".join(["?1"] * len(COLUMNS)) + ")"
SELECT = "SELECT * FROM t ORDER BY rowid"


def text_of(data):
    """Bytes that are not UTF-8 become lone surrogates, and bytes_of() gives them back."""
    return data.decode(errors="surrogateescape")


def bytes_of(text):
    return text.encode(errors="surrogateescape")


def is_broken(value):
    return isinstance(value, str) and any("\udc80" <= letter <= "\udcff" for letter in value)


def awkward_values(seed):
    chosen = random.Random(seed)
    values = [None, 0, 2**63 - 1, -2**63, 2**53 + 1, 1700000000]
    values += [sign * 2**bits + step for bits in (5, 7, 8, 15, 16, 31, 32) for sign in (1, -1) for step in (-1, 0)]
    values += [0.0, -0.0, 1.0, 0.1, 1e5, 1e-4, 1e-5, 1e15, 1e15 - 0.5, 2.0**63, 1e22, 1234567890123456.0, 5e-324, sys.float_info.min,
               sys.float_info.max, math.inf, -math.inf]
    values += ["", "3.10", "1e999", "null", "2024-05-01 10:00", "a\0b", '"\\\n\x1f\x7f', "é€😀\ufffd\u2028", '{"$blob":"AA=="}']
    values += [text_of(data) for data in (b"caf\xe9", b"\xc0\x80", b"\xed\xa0\x80", b"\xf0\x9f\x98", b"a" * 70000 + b"\xff")]
    values += [b"", b"\0", b"text", b"\xff\x00\xfe", bytes(range(256)), "é" * 40000]
    values += [letter * size for letter in ("x", b"x") for size in (31, 32, 255, 256, 65535, 65536)]
    for _ in range(scaled(40, 400, 2000)):
        (real,) = struct.unpack("d", chosen.randbytes(8))
        values += [0.5 if math.isnan(real) else real, chosen.uniform(-1, 1) * 10**chosen.randrange(-6, 18), chosen.getrandbits(64) - 2**63,
                   chosen.randbytes(chosen.randrange(20)), text_of(chosen.randbytes(chosen.randrange(6)))]
    return values


def plain_rows(values):
    with contextlib.closing(sqlite3.connect(":memory:")) as db:
        db.text_factory = text_of
        db.execute(TABLE)
        for value in values:
            if is_broken(value):
                db.execute(INSERT.replace("?1", "CAST(?1 AS TEXT)"), [bytes_of(value)])
            else:
                db.execute(INSERT, [value])
        return db.execute(SELECT).fetchall()


def expect(way, rows, wanted):
    """The same storage class and the same bits: repr() tells 1 from 1.0, and 0.0 from -0.0."""
    for row, like in zip(rows, wanted, strict=True):
        for name, value, other in zip(COLUMNS, row, like, strict=True):
            assert repr(value) == repr(other), f"{way}, column {name}: {value!r:.80} instead of {other!r:.80}"


def dumps(tree):
    return json.dumps(tree).replace("Infinity", "1e999")


def loads(text):
    def refuse(word):
        raise AssertionError(f"{word} is not JSON")
    return json.loads(text, parse_constant=refuse)


def pack(tree):
    return msgpack.packb(tree, unicode_errors="surrogateescape")


def tagged(value):
    if isinstance(value, bytes):
        return {"$blob": base64.b64encode(value).decode()}
    return {"$text": base64.b64encode(bytes_of(value)).decode()} if is_broken(value) else value


def untagged(value):
    if not isinstance(value, dict):
        return value
    return base64.b64decode(value["$blob"]) if "$blob" in value else text_of(base64.b64decode(value["$text"]))


def to_libsql(value):
    if isinstance(value, bytes):
        return {"type": "blob", "base64": base64.b64encode(value).decode()}
    kind = {type(None): "null", int: "integer", float: "float", str: "text"}[type(value)]
    return {"type": kind, "value": str(value) if kind == "integer" else value}


def from_libsql(cell):
    if cell["type"] == "blob":
        return base64.b64decode(cell["base64"] + "==")
    return {"null": lambda _: None, "integer": int, "float": float, "text": str}[cell["type"]](cell.get("value"))


class Node:
    """A node alone, with a client of each kind."""

    def __init__(self, workspace):
        self.server, self.address = single(workspace)
        self.server.start()
        self.server.run("status", "--wait", "healthy")
        self.python = Python(workspace.path)
        self.python.ask("SELECT hql_remote(?)", "unix:" + self.server.data_dir)

    def open(self, path, body=None, headers=None):
        connection = http.client.HTTPConnection(self.address, timeout=2 * PATIENCE)
        connection.request("GET" if body is None else "POST", path, body, {"Connection": "close", **(headers or {})})
        return connection.getresponse()

    def json(self, path, tree):
        with self.open(path, dumps(tree)) as answer:
            assert answer.status == 200, answer.read()
            return loads(answer.read())["results"]

    def msgpack(self, path, tree):
        with self.open(path, pack(tree), {"Content-Type": MSGPACK, "Accept": MSGPACK}) as answer:
            assert (answer.status, answer.headers["Content-Type"]) == (200, MSGPACK), answer.read()
            return msgpack.unpackb(answer.read(), unicode_errors="surrogateescape")["results"]

    def libsql(self, *statements):
        requests = [{"type": "execute", "stmt": {"sql": sql, "args": [to_libsql(each) for each in values]}} for sql, *values in statements]
        return [result["response"]["result"] for result in self.json("/v2/pipeline", {"requests": [*requests, {"type": "close"}]})[:-1]]

    def one(self, sql, *parameters):
        return self.python.ask(sql, *parameters)[0][0]


def insert_without_tags(value):
    """For formats that take text only as UTF-8."""
    return [INSERT.replace("?1", "CAST(?1 AS TEXT)"), bytes_of(value)] if is_broken(value) else [INSERT, value]


def in_by_json(node, values):
    statements = map(insert_without_tags, values)
    node.json("/db/execute?transaction", [[sql, list(value) if isinstance(value, bytes) else value] for sql, value in statements])


def in_by_msgpack(node, values):
    node.msgpack("/db/execute?transaction", [[INSERT, value] for value in values])


def in_by_libsql(node, values):
    node.libsql(["BEGIN"], *map(insert_without_tags, values), ["COMMIT"])


def in_by_hql_txn(node, values):
    node.one("SELECT hql_txn(?)", dumps([[INSERT, tagged(value)] for value in values]))


def replaced(value):
    return bytes_of(value).decode(errors="replace") if is_broken(value) else value


def out_by_json(node, wanted):
    """Unary plus hides the declared types, and so the conversions of rqlite. As there, the REAL 1.0 is 1."""
    columns = ", ".join(f'+"{name}"' for name in COLUMNS)
    (result,) = node.json("/db/query?blob_array", [SELECT.replace("*", columns)])
    assert "not valid UTF-8" in result["warning"] and MSGPACK in result["warning"]
    rows = [[bytes(value) if isinstance(value, list) else float(value) if isinstance(like, float) else value
             for value, like in zip(row, other, strict=True)] for row, other in zip(result["values"], wanted, strict=True)]
    expect("JSON", rows, [list(map(replaced, row)) for row in wanted])


def out_by_libsql(node, wanted):
    wanted = [list(map(replaced, row)) for row in wanted]
    broken, clean = node.libsql([SELECT], ["SELECT 'é'"])
    assert "not valid UTF-8" in broken["warning"] and "warning" not in clean
    expect("libSQL", [list(map(from_libsql, row)) for row in broken["rows"]], wanted)
    with node.open("/v3/cursor", dumps({"batch": {"steps": [{"stmt": {"sql": SELECT}}]}})) as answer:
        entries = [loads(line) for line in answer]
    assert "not valid UTF-8" in next(entry for entry in entries if entry.get("type") == "step_end")["warning"]
    expect("libSQL's cursor", [list(map(from_libsql, entry["row"])) for entry in entries if "row" in entry], wanted)


def out_by_msgpack(node, wanted):
    expect("MessagePack", node.msgpack("/db/query", [SELECT])[0]["values"], wanted)
    _, result = node.msgpack("/db/hiqlite.db/request?associative", ["DELETE FROM t WHERE 0", SELECT])
    expect("MessagePack, by the leader", [list(row.values()) for row in result["rows"]], wanted)


def out_by_functions(node, wanted):
    for way, rows in (("hql_execute_returning", loads(node.one("SELECT hql_execute_returning(?)", SELECT))),
                      ("hql_txn", loads(node.one("SELECT hql_txn(?)", dumps([SELECT])))[0]["rows"]),
                      ("hql_query", [loads(row) for (row,) in node.python.ask("SELECT row FROM hql_query(?)", SELECT)])):
        expect(way, [list(map(untagged, row.values())) for row in rows], wanted)


def packed_stream(node):
    answer = node.open("/changes", headers={"Accept": MSGPACK})
    assert (answer.status, answer.headers["Content-Type"]) == (200, MSGPACK)
    unpacker = msgpack.Unpacker(unicode_errors="surrogateescape")
    while data := answer.read1():
        unpacker.feed(data)
        yield from unpacker


def next_inserts(events):
    """The rows of the next commit that inserts some."""
    changes = []
    for event in events:
        changes += [change for change in (event or {}).get("changes", []) if change["op"] == "insert"]
        if changes and "index" in (event or {}) and not event.get("more"):
            return [list(change["after"].values()) for change in sorted(changes, key=lambda change: change["rowid"])]
    raise AssertionError("the stream has ended")


def every_way_in_and_out(workspace):
    seed = new_seed()
    print("seed", seed)
    values = awkward_values(seed)
    wanted = plain_rows(values)
    node = Node(workspace)
    node.json("/db/execute", [TABLE])
    as_text, packed = (event for _, event in follow(node.address)), packed_stream(node)
    assert next(as_text) is None and list(next(packed)) == ["id"]
    for way_in in (in_by_json, in_by_msgpack, in_by_libsql, in_by_hql_txn):
        print(way_in.__name__)
        way_in(node, values)
        for way_out in (out_by_msgpack, out_by_json, out_by_libsql, out_by_functions):
            way_out(node, wanted)
        expect("/changes", [list(map(untagged, row)) for row in next_inserts(as_text)], wanted)
        expect("/changes as MessagePack", next_inserts(packed), wanted)
        node.json("/db/execute", ["DELETE FROM t"])
    node.server.stop()
    assert "error" in list(packed)[-1]


def caches_messages_and_keys(workspace):
    node = Node(workspace)
    node.one("SELECT hql_listen('news')")
    with node.open("/topics/news") as answer:
        listener = loads(answer.read())["listener"]
    for literal, value in (("9e999", math.inf), ("-9e999", -math.inf), ("1.0", 1.0), ("x'ff00'", b"\xff\0"), ("CAST(x'e9' AS TEXT)", "\udce9")):
        for call in ("hql_notify('news', {})", "hql_cache_put('c', 'k', {})", "hql_kv_put('k', {})"):
            node.one("SELECT " + call.format(literal))
        with node.open(f"/topics/news?listener={listener}") as answer:
            (message,) = loads(answer.read())["messages"]
        got = [untagged(loads(node.one("SELECT hql_poll(?)", int(PATIENCE * 1000)))["payload"]), untagged(message["payload"])]
        got += node.msgpack("/db/query", ["SELECT hql_cache_get('c', 'k'), value FROM hql_kv_scan('k')"])[0]["values"][0]
        assert repr(got) == repr([value] * 4), got
    assert [node.one("SELECT count(*) FROM hql_kv_scan(?)", prefix) for prefix in ("", None)] == [1, 0]


def what_json_cannot_hold(workspace):
    node = Node(workspace)
    node.json("/db/execute", ["CREATE TABLE t(a JSONB, b TEXT)", "INSERT INTO t VALUES (x'6869', x'ff00fe')"])
    text, blob = node.json("/db/query", ["SELECT a FROM t", "SELECT b FROM t"])
    assert text["values"] == [["hi"]] and "warning" not in text
    assert blob["values"] == [["/wD+"]] and 'column "b"' in blob["warning"] and "blob_array" in blob["warning"]
    assert node.json("/db/query?blob_array", ["SELECT * FROM t"])[0]["values"] == [[[104, 105], [255, 0, 254]]]
    (written,) = node.json("/db/request", ["UPDATE t SET b = CAST(b AS TEXT) RETURNING b"])
    assert "error" not in written and "AS BLOB" in written["warning"], written
    assert node.msgpack("/db/query", [["SELECT typeof(?)", "x'00ff'"]])[0]["values"] == [["text"]]

    packed = packed_stream(node)
    next(packed)
    create = "CREATE TABLE names(caf\udce9)"
    node.msgpack("/db/execute?transaction", [create, "INSERT INTO names VALUES (1)"])
    assert next(event for event in packed if "schema" in event)["schema"][0]["after"] == create
    assert "UTF-8" in next(event for event in packed if "changes" in event)["changes"][0]["warning"]
    assert "UTF-8" in node.json("/db/query", ["SELECT * FROM names"])[0]["warning"]
    assert node.msgpack("/db/query", ["SELECT * FROM names"])[0]["columns"] == ["caf\udce9"]


def wrong_bodies(workspace):
    node = Node(workspace)
    select = b"\x91\x92" + pack("SELECT ?")
    for body, why in ((b"", "ends too early"), (b"\xdd\xff\xff\xff\xff", "4294967295 elements"), (b"\xdc\x00", "ends too early"),
                      (select + b"\xdb\xff\xff\xff\xffa", "ends too early"), (select + b"\x01\x01", "more bytes follow"),
                      (select + b"\xc1", "no type"), (select + pack(2**63), "9223372036854775808"), (select + pack(math.nan), "NaN"),
                      (select + pack(msgpack.Timestamp(1)), "extension"), (select + b"\xc9\xff\xff\xff\xff", "extension"),
                      (select + pack({1: 2}), "must be a str"), (b"\x91" * 100000 + b"\x01", "expected is"), (pack([b"SELECT 1"]), "expected is"),
                      (b'["SELECT 1"]', "expected is")):
        with node.open("/db/query", body, {"Content-Type": MSGPACK, "Accept": MSGPACK}) as answer:
            error = loads(answer.read())["error"]
            assert answer.status == 400 and why in error, (body[:40], answer.status, error)


def large_answers(workspace):
    """MessagePack is kept in memory, so it has a limit. The statements before and behind keep their results."""
    node = Node(workspace)
    rows = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT {}) SELECT i, zeroblob({}) FROM n"
    many, large, last = node.msgpack("/db/query", [rows.format(70000, 0), rows.format(100, 1 << 20), "SELECT 1"])
    assert many["values"] == [[i + 1, b""] for i in range(70000)]
    assert len(large["values"]) == 63 and "64 MiB" in large["error"] and "LIMIT" in large["error"]
    assert last["values"] == [[1]]


def metrics_are_utf8(workspace):
    node = Node(workspace)
    names = [b"caf\xe9", b"caf\xe8", "caf\ufffde9".encode(), "café\n\"\\".encode()]
    for name in names:
        node.one(f"SELECT hql_cache_put(CAST(x'{name.hex()}' AS TEXT), 'k', 1)")
    with node.open("/metrics") as answer:
        series = [line.rpartition(" ")[0] for line in answer.read().decode().split("\n") if "caf" in line]
    assert len(set(series)) == len(series) >= len(names), series
    assert any('"café\\n\\"\\\\"' in each for each in series), series


SCENES = scenes(caches_messages_and_keys, what_json_cannot_hold, wrong_bodies, metrics_are_utf8, slow=(every_way_in_and_out, large_answers))
