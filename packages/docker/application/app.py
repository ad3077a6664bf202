"""A guest book that knows nothing of replication: `app.py FILE migrate`, then `app.py FILE PORT`.

POST / stores its body, and GET / lists all entries. The header Served-By names the container.
"""
import contextlib
import json
import signal
import socket
import sqlite3
import sys
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer


def execute(sql: str, *parameters: str) -> list[str]:
    with contextlib.closing(sqlite3.connect(sys.argv[1], timeout=10)) as db, db:
        return [text for (text,) in db.execute(sql, parameters)]


class Handler(BaseHTTPRequestHandler):
    timeout = 10  # an idle client must not delay a stop for longer

    def do_GET(self) -> None:
        self.answer("SELECT text FROM entries ORDER BY id")

    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.answer("INSERT INTO entries(text) VALUES (?)", body.decode(errors="replace"))

    def answer(self, sql: str, *parameters: str) -> None:
        try:
            status, body = 200, json.dumps(execute(sql, *parameters))
        except sqlite3.Error as error:
            status, body = 500, json.dumps(str(error))
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body) + 1))
        self.send_header("Served-By", socket.gethostname())
        self.end_headers()
        self.wfile.write(body.encode() + b"\n")


def serve(port: int) -> None:
    with ThreadingHTTPServer(("", port), Handler) as server:
        server.daemon_threads = False  # a stop waits for the requests that have begun
        signal.signal(signal.SIGTERM, lambda *_: threading.Thread(target=server.shutdown).start())
        server.serve_forever()


if sys.argv[2] == "migrate":
    execute("CREATE TABLE IF NOT EXISTS entries(id INTEGER PRIMARY KEY, text TEXT NOT NULL)")
else:
    serve(int(sys.argv[2]))
