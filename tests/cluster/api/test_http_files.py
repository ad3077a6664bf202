"""Whole databases over HTTP: files of any size go in, and copies come out in each form that rqlite has (http.md, "Export and import")."""
import concurrent.futures
import glob
import gzip
import json
import os
import socket
import sqlite3
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import PATIENCE, SANITIZED, STEADY, Cluster, scaled, scenes, wait_until  # noqa: E402
from harness.large import Memory, make_source  # noqa: E402
from harness.small_disk import SmallDisk  # noqa: E402
from harness.rqlite import Api, api_port  # noqa: E402

SMALL_BODIES = 'http_body_max = "64KiB"\n'
HEAD = b"SQLite format 3\0"


def file_of(workspace, script):
    """The bytes of a SQLite file that `script` has made."""
    path = os.path.join(workspace.path, "made.db")
    db = sqlite3.connect(path)
    db.create_collation("own", lambda one, other: (one < other) - (one > other))
    db.executescript("PRAGMA synchronous = OFF;" + script)
    db.close()
    with open(path, "rb") as file:
        os.remove(path)
        return file.read()


def opened(content):
    db = sqlite3.connect(":memory:")
    db.deserialize(content)
    return db


def ask(port, path, body=None):
    answer, said = Api(port).raw("GET" if body is None else "POST", path, body)
    return answer.status, said


def begin_upload(port, size, first, headers=""):
    client = socket.create_connection(("127.0.0.1", port), timeout=PATIENCE)
    client.sendall(f"POST /db/load HTTP/1.1\r\nHost: localhost\r\n{headers}Content-Length: {size}\r\n\r\n".encode() + first)
    return client


def copies_in(server):
    return glob.glob(os.path.join(server.data_dir, "http-copy-*"))


def large_file(workspace):
    megabytes = scaled(48, 256, 1024)
    cluster = Cluster(workspace, 1, SMALL_BODIES).start().wait_healthy()
    server, port = cluster.servers[0], api_port(cluster, 1)
    path = os.path.join(workspace.path, "large.db")
    make_source(path, megabytes)
    memory = Memory([server.process.pid])
    with open(path, "rb") as file:  # is sent in chunks, without its size
        status, said = ask(port, "/db/load?tables", file)
    assert (status, json.loads(said)) == (200, {"tables": [{"name": "t", "rows": megabytes * 1000}]}), said
    assert SANITIZED or memory.more()[0] < 24, memory.more()
    with open(path, "rb") as file:
        assert ask(port, "/boot", file.read()) == (200, b'{"results":[]}')
    assert server.execute("SELECT count(*) FROM t").stdout == f"{megabytes * 1000}\n"
    wait_until(lambda: not copies_in(server), "the uploaded files to go")
    cluster.stop()


def uploads_that_fail(workspace):
    cluster = Cluster(workspace, 1, SMALL_BODIES).start().wait_healthy()
    server, port = cluster.servers[0], api_port(cluster, 1)
    server.execute("CREATE TABLE kept(v)")
    whole = file_of(workspace, "CREATE TABLE t(v); INSERT INTO t VALUES (randomblob(200000))")
    collated = file_of(workspace, "CREATE TABLE t(v); CREATE TABLE u(v COLLATE own UNIQUE)")
    for body, words in [(whole[:8192], b"malformed"), (whole[:-3], b"cut off"), (HEAD, b"the SQLite file"),
                        (whole[:8192] + bytes(len(whole) - 8192), b"damaged"),
                        (collated[:4096] + 4096 * b"\xff" + collated[8192:], b"the SQLite file"),
                        (gzip.compress(b"SELECT 1")[:-1], b"cut off"), (b"CREATE TABLE t(v)", b"needs a whole SQLite file"),
                        (file_of(workspace, "PRAGMA encoding = 'UTF-16le'; CREATE TABLE t(v)"), b"PRAGMA encoding"),
                        (file_of(workspace, "PRAGMA page_size = 1024; CREATE TABLE t(v)"), b"PRAGMA page_size = 4096")]:
        status, said = ask(port, "/db/load?replace", body)
        assert status == 400 and words in said, (words, status, said)
    assert ask(port, "/db/load?replace=false", whole)[0] == 409
    slow = file_of(workspace, """CREATE TABLE t(a, b AS (a) NOT NULL);
        WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 100000) INSERT INTO t SELECT i FROM n;
        PRAGMA writable_schema = ON; UPDATE sqlite_master SET sql = 'CREATE TABLE t(a, b AS (length(hex(zeroblob(1000000 + a)))) NOT NULL)'""")
    assert ask(port, "/db/load?replace&db_timeout=100ms", slow)[0] == 504
    # The client goes in the middle, the node is stopped, the node dies: no file stays.
    for end in (None, server.stop, server.kill):
        wait_until(lambda: not copies_in(server), "the last file to go")
        with begin_upload(port, len(whole), whole[:5000]):
            wait_until(lambda: copies_in(server), "the upload to reach the disk")
            if end:
                end()
                server.start()
    wait_until(lambda: not copies_in(server), "the last file to go")
    assert server.execute("SELECT name FROM sqlite_master").stdout == "kept\n"
    cluster.stop()


def unusual_files(workspace):
    cluster = Cluster(workspace, 1).start().wait_healthy()
    port = api_port(cluster, 1)
    for n, script in enumerate(["CREATE TABLE u(v); CREATE INDEX i ON u(json_extract(v, '$.x')); CREATE VIEW w AS SELECT * FROM u",
                                "CREATE TABLE u(v COLLATE own PRIMARY KEY, w COLLATE own UNIQUE) WITHOUT ROWID; "
                                "INSERT INTO u VALUES ('a', 'a'), ('b', 'b')",
                                "PRAGMA encoding = 'UTF-16be'", "PRAGMA page_size = 512"]):
        file = file_of(workspace, script + "; CREATE TABLE t AS SELECT 'text'")
        for path in (f"/db/{n}.db/load", f"/db/{n}.db/load?replace"):
            assert ask(port, path, file) == (200, b'{"results":[]}'), script
            assert Api(port).results(f"/db/{n}.db/query", "SELECT * FROM t")[0]["values"] == [["text"]]
    assert ask(port, "/db/0.db/backup?vacuum")[0] == ask(port, "/db/0.db/backup?fmt=sql")[0] == 200
    for path, body, status in 2 * [("load", "INSERT INTO t VALUES (2)", 200)] + [("load?replace", file, 400)]:
        connection = Api(port).connection
        connection.request("POST", "/db/3.db/" + path, body, {"Idempotency-Key": "one"})
        assert connection.getresponse().status == status
    assert Api(port).results("/db/3.db/query", "SELECT count(*) FROM t")[0]["values"] == [[2]]
    cluster.stop()


def only_who_may(workspace):
    users = os.path.join(workspace.path, "users.json")
    with open(os.open(users, os.O_WRONLY | os.O_CREAT, 0o600), "w", encoding="utf-8") as file:
        json.dump([{"username": "reader", "password": "pw", "perms": ["query"]}, {"username": "*", "perms": ["status"]},
                   {"username": "small", "password": "pw", "perms": ["load"], "limits": {"bytes": 1000}}], file)
    cluster = Cluster(workspace, 1, f'api_users_file = "{users}"\n').start().wait_healthy()
    for login, status in (("nobody:pw", b"401"), ("reader:pw", b"413"), ("small:pw", b"413")):
        with begin_upload(api_port(cluster, 1), 1 << 30, HEAD, f"Authorization: Bearer {login}\r\n") as client:
            assert client.makefile("rb").read().split()[1] == status, login
            assert not copies_in(cluster.servers[0])
    with begin_upload(api_port(cluster, 1), 1 << 20, HEAD) as client:  # is refused before its body is there
        assert client.makefile("rb").read().split()[1] == b"401"
    connection = Api(api_port(cluster, 1)).connection
    connection.putrequest("POST", "/db/load")
    connection.putheader("Authorization", "Bearer small:pw")
    connection.putheader("Transfer-Encoding", "chunked")
    connection.endheaders(b"1000\r\n" + HEAD.ljust(0x1000))
    assert connection.getresponse().status == 413
    cluster.stop()


def three_nodes(workspace):
    cluster = Cluster(workspace, 3, STEADY).start().wait_healthy()
    ports = [api_port(cluster, node) for node in (1, 2, 3)]
    # In WAL mode, as rqlite's are.
    files = [file_of(workspace, f"PRAGMA journal_mode = WAL; CREATE TABLE t{n}(v); INSERT INTO t{n} VALUES (randomblob({3 - n} * 1000000))")
             for n in range(3)]

    def tables():
        return [Api(port).results("/db/query", "SELECT name FROM sqlite_master")[0]["values"] for port in ports]
    # Three at once into one new database: who was told "done" is not overwritten by the others.
    with concurrent.futures.ThreadPoolExecutor() as pool:
        answers = list(pool.map(lambda port, file: ask(port, "/db/load", file), ports, files))
    statuses = [status for status, _ in answers]
    assert sorted(statuses) == [200, 409, 409], answers
    assert tables() == [[[f"t{statuses.index(200)}"]]] * 3
    for n, port in enumerate(ports):
        assert ask(port, "/db/load?replace", files[n]) == (200, b'{"results":[]}')
        assert tables() == [[[f"t{n}"]]] * 3
        assert Api(port).results("/db/execute", f"INSERT INTO t{n} VALUES (1)") == [{"last_insert_id": 2, "rows_affected": 1}]
    cluster.wait_equal()
    wait_until(lambda: not any(map(copies_in, cluster.servers)), "the uploaded files to go")
    cluster.stop()


def forms_of_copies(workspace):
    cluster = Cluster(workspace, 1).start().wait_healthy()
    port = api_port(cluster, 1)
    status, said = ask(port, "/db/load", """
        CREATE TABLE a(id INTEGER PRIMARY KEY AUTOINCREMENT, v); CREATE INDEX a_v ON a(v); CREATE TRIGGER a_new AFTER INSERT ON A BEGIN SELECT 1; END;
        CREATE TABLE b(id INTEGER PRIMARY KEY AUTOINCREMENT, v); CREATE INDEX b_v ON b(v); CREATE VIEW of_b AS SELECT * FROM b; CREATE TABLE c(v);
        INSERT INTO a VALUES (1, 'one'), (9, zeroblob(1000000)); INSERT INTO b VALUES (5, randomblob(100000)); DELETE FROM a WHERE id = 9""")
    assert status == 200 and b"error" not in said, said

    def copy(parameters):
        status, content = ask(port, "/db/backup?" + parameters)
        assert status == 200, content
        return content
    plain, packed, small = copy(""), copy("compress"), gzip.decompress(copy("vacuum&compress"))
    assert copy("fmt=delete") == copy("noleader") == gzip.decompress(packed) == plain
    assert len(packed) < len(plain) / 4 and len(small) < len(plain) / 4
    assert sorted(opened(small).iterdump()) == sorted(opened(plain).iterdump())
    part = sqlite3.connect(":memory:")
    part.executescript(gzip.decompress(copy("fmt=sql&tables=A,c&compress")).decode())
    assert [name for name, in part.execute("SELECT name FROM sqlite_master ORDER BY 1")] == ["a", "a_new", "a_v", "c", "sqlite_sequence"]
    assert part.execute("SELECT * FROM a UNION ALL SELECT * FROM sqlite_sequence").fetchall() == [(1, "one"), ("a", 9)]
    assert ask(port, "/db/backup?fmt=sql&tables=a,none")[0] == 404
    assert ask(port, "/db/backup?tables=a")[0] == 400
    cluster.stop()


def small_disk(workspace):
    """A file that does not fit is refused while the writers of the node still have room."""
    disk = SmallDisk(os.path.join(workspace.path, "data1"), "100m")
    cluster = Cluster(workspace, 1, 'wal_size = "256KiB"\n')
    try:
        os.chmod(disk.path, 0o700)
        server, port = cluster.start().wait_healthy().servers[0], api_port(cluster, 1)
        status, said = ask(port, "/db/load", file_of(workspace, "CREATE TABLE t(v); INSERT INTO t VALUES (randomblob(20000000))"))
        assert status == 507 and b"make room" in said, said
        server.execute("CREATE TABLE t(v)")
        cluster.stop()
    finally:
        cluster.kill()
        disk.unmount()


SCENES = scenes(uploads_that_fail, unusual_files, only_who_may, forms_of_copies, small_disk,
                slow=(large_file, three_nodes),
                memory=(large_file, uploads_that_fail, unusual_files, only_who_may, three_nodes, forms_of_copies))
