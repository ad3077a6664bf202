"""Readers of the stream of changes, and a receiver of webhooks."""
import hashlib
import hmac
import http.client
import http.server
import json
import os
import random
import threading

from harness import PATIENCE, wait_until
from harness.http_client import ask

TABLE = "CREATE TABLE t(id INTEGER PRIMARY KEY, name TEXT, size REAL)"


class Copy:
    """What somebody knows who has heard all events. The same ones, and parts of them, may come again."""

    def __init__(self):
        self.rows, self.index, self.parts = {}, 0, {}

    def apply(self, event):
        part = event.get("part", 1)
        if part == 1:
            self.parts = {}
        self.parts[part] = event.get("changes", [])
        if event.get("more"):
            return
        assert len(self.parts) == part, self.parts.keys()
        changes = [change for number in sorted(self.parts) for change in self.parts[number]]
        for change in changes:
            if "before" in change:
                self.rows.pop(change["rowid"], None)
        for change in changes:
            if "after" in change:
                self.rows[change["rowid"]] = change["after"]
        self.index = event["index"]


def follow(address, position=None, query=""):
    """Yields (id, event) of a stream; events without data as None."""
    host, port = address.split(":")
    connection = http.client.HTTPConnection(host, int(port), timeout=PATIENCE)
    connection.request("GET", "/changes" + query, headers={"Last-Event-ID": str(position)} if position is not None else {})
    answer = connection.getresponse()
    if answer.status != 200:
        raise AssertionError(f"{answer.status} {answer.read()}")
    assert answer.headers["Content-Type"] == "text/event-stream"
    try:
        last, data = None, ""
        while line := answer.readline().decode():
            if line.startswith("id: "):
                last = int(line[4:])
            elif line.startswith("data: "):
                data = line[6:]
            elif line == "\n":
                yield last, json.loads(data) if data else None
                data = ""
    finally:
        connection.close()


def next_event(stream):
    """Passes over the positions that a quiet stream sends."""
    return next((position, event) for position, event in stream if event)


def rows_of(address):
    status, text = ask(address, "/db/query?associative&level=strong", "POST", json.dumps(["SELECT rowid AS r, * FROM t"]))
    assert status == 200, text
    return {row.pop("r"): row for row in json.loads(text)["results"][0].get("rows", [])}


def position_of(address):
    """Of everything that is committed now."""
    status, text = ask(address, "/db/execute?raft_index", "POST", json.dumps(["INSERT INTO t VALUES (1000000, 'last', 0)"]))
    assert status == 200, text
    return json.loads(text)["raft_index"]


class Receiver(http.server.ThreadingHTTPServer):
    """A server that is not always well."""
    daemon_threads = True

    def __init__(self, secret):
        super().__init__(("127.0.0.1", 0), Handler)
        self.secret, self.copy, self.lock, self.requests, self.lost = secret, Copy(), threading.Lock(), 0, []
        self.hang = threading.Event()
        self.away = False  # it takes nothing
        self.random = random.Random(3)
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def expect(self, index, rows):
        """What was answered with 500 comes again, and then the copy is an old one for a moment."""
        def same():
            with self.lock:
                return self.copy.index == index and self.copy.rows == rows
        wait_until(same, "the same rows as in the database", patience=2 * PATIENCE)
        assert not self.lost

    def configuration(self):
        return f'webhook_url = "http://127.0.0.1:{self.server_address[1]}/changes"\nwebhook_secret = "{self.secret}"\n'


class Handler(http.server.BaseHTTPRequestHandler):
    def do_POST(self):  # noqa: N802
        body = self.rfile.read(int(self.headers["Content-Length"]))
        server = self.server
        signature = "sha256=" + hmac.new(server.secret.encode(), body, hashlib.sha256).hexdigest()
        assert hmac.compare_digest(signature, self.headers["X-Hiqlite-Signature"])
        with server.lock:
            server.requests += 1
            trouble = server.random.randrange(6) if server.requests > 1 and not server.away else 1
            if trouble != 1:  # what was taken may come again all the same
                said = json.loads(body)
                server.lost += [said["lost"]] if "lost" in said else []
                for event in said["events"]:
                    server.copy.apply(event)
        if server.requests == 3:
            server.hang.wait(20)  # longer than the node has patience
        self.send_response(500 if trouble < 2 else 204)
        self.end_headers()

    def log_message(self, *_):
        pass


def begin_webhook(cluster_servers, address, receiver):
    """It tells what changes from its first start on: so all rows change until it has told that."""
    assert ask(address, "/db/execute", "POST", json.dumps([TABLE, "INSERT INTO t VALUES (5000, 'first', 0)"]))[0] == 200
    wait_until(lambda: ask(address, "/db/execute", "POST", json.dumps(["UPDATE t SET size = size + 1"])) and 5000 in receiver.copy.rows,
               "the first request")
    wait_until(lambda: all(os.path.exists(os.path.join(server.data_dir, "changes/standby/hiqlite.db/state")) for server in cluster_servers),
               "a standby on every node")
