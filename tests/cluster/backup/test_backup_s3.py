"""Backups on an S3 server (tests/cluster/harness/s3.py), and a line to it that breaks (docs/operations/backup-restore.md)."""
import json
import os
import shutil
import socket
import struct
import sys
import threading

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import Server, read_plain, scenes  # noqa: E402
from harness.s3 import BUCKET, S3  # noqa: E402


class Line:
    """A way to the server that ends connections: each of the first `cuts` after so many bytes, to the server and back."""

    def __init__(self, port, cuts):
        self.port, self.cuts = port, list(cuts)
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.address = f"http://127.0.0.1:{self.listener.getsockname()[1]}"
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        while True:
            client = self.listener.accept()[0]
            server = socket.create_connection(("127.0.0.1", self.port))
            limit = self.cuts.pop(0) if self.cuts else None
            for source, to in ((client, server), (server, client)):
                threading.Thread(target=self.carry, args=(source, to, limit), daemon=True).start()

    @staticmethod
    def carry(source, to, limit):
        moved = 0
        try:
            while data := source.recv(65536):
                if limit is not None and moved + len(data) > limit:
                    to.sendall(data[: limit - moved])
                    break
                to.sendall(data)
                moved += len(data)
        except OSError:
            pass
        for side in (source, to):
            try:
                side.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))  # a reset, as from a router that has forgotten the line
                side.shutdown(socket.SHUT_RDWR)
                side.close()
            except OSError:
                pass


def node(workspace, name, url, s3, **values):
    config = os.path.join(workspace.path, name + ".toml")
    with open(config, "w", encoding="utf-8") as file:
        for key, value in {"data_dir": "data", "listen_addr_api": "none", "s3_url": url, "s3_bucket": BUCKET, "s3_key": s3.key,
                           "s3_secret": s3.secret, **values}.items():
            file.write(f"{key} = {json.dumps(value)}\n")
    return Server(config, os.path.join(workspace.path, "data"), 1)


def backups_on_a_server(workspace):
    s3 = S3(workspace)
    server = node(workspace, "n", s3.url, s3).start()
    # More than one part of an upload.
    server.execute("CREATE TABLE t AS WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n LIMIT 18000) SELECT i, randomblob(1000) b FROM n")
    name = server.run("backup").stdout.strip()
    rows = json.loads(server.run("backup", "--list", "--json").stdout)
    assert [(row["id"], row["target"]) for row in rows] == [(name, "local"), (name, "s3")], rows
    server.stop()

    # A line that breaks in the middle of questions and answers: everything is sent or fetched again.
    line = Line(s3.port, [300, 20_000, 5_000_000, 700, 100_000])
    server = node(workspace, "n", line.address, s3).start()
    again = server.run("backup").stdout.strip()
    assert not line.cuts
    server.stop()
    shutil.rmtree(server.data_dir)  # a restore needs no node
    for each in (name, again):
        path = os.path.join(workspace.path, each + ".db")
        line.cuts[:] = [1_000, 3_000_000]
        server.run("restore", "-o", path, "--id", each, "--integrity-check")
        assert read_plain(path, "SELECT count(*) FROM t") == ["18000"]

    wrong = "0123456789" * 3
    server = node(workspace, "wrong", s3.url, s3, s3_key="nobody", s3_secret=wrong)
    done = server.run("restore", "-o", path + ".no", check=False)
    assert done.returncode != 0 and "InvalidAccessKeyId" in done.stderr and "s3_secret" in done.stderr and wrong not in done.stderr, done.stderr
    server = node(workspace, "nowhere", s3.url, s3, s3_bucket="missing")
    done = server.run("restore", "-o", path + ".no", check=False)
    assert done.returncode != 0 and "NoSuchBucket" in done.stderr, done.stderr

    server = node(workspace, "n", s3.url, s3).start()
    server.run("exec", f"SELECT hql_backup_delete('{name}')")
    rows = json.loads(server.run("backup", "--list", "--json").stdout)
    assert [row["id"] for row in rows] == [again], rows
    server.stop()


SCENES = scenes(backups_on_a_server, outside=True)
