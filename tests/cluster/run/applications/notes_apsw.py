"""A web service that keeps notes in SQLite through apsw, and knows nothing of replication. It has the commands and URLs of notes.cjs."""
import http.server
import json
import sys
import urllib.parse

import apsw
from apsw import bestpractice

QUERIES = {"/notes": "SELECT text FROM notes", "/version": "SELECT sqlite_version()"}

# apsw's recommended settings, except `PRAGMA optimize`. That is busy when several processes start at once, on a plain file too.
bestpractice.library_logging()
db = apsw.Connection("notes.db")
bestpractice.connection_busy_timeout(db, 5000)
bestpractice.connection_wal(db)
bestpractice.connection_enable_foreign_keys(db)
bestpractice.connection_dqs(db)
bestpractice.connection_recursive_triggers(db)


class Notes(http.server.BaseHTTPRequestHandler):
    def answer(self, status, text=""):
        self.send_response(status)
        self.end_headers()
        self.wfile.write(text.encode())

    def do_GET(self):
        try:
            self.answer(200, json.dumps([value for value, in db.execute(QUERIES[self.path])]))
        except apsw.Error as error:
            self.answer(500, repr(error))

    def do_POST(self):
        form = urllib.parse.parse_qs(self.rfile.read(int(self.headers["Content-Length"])).decode())
        try:
            with db:  # a savepoint
                db.execute("INSERT INTO notes (text) VALUES (?)", form["text"])
            self.answer(201)
        except apsw.Error as error:
            self.answer(500, repr(error))

    def log_request(self, *_):
        pass


if sys.argv[1] == "migrate":
    db.execute("CREATE TABLE IF NOT EXISTS notes (id INTEGER PRIMARY KEY, text TEXT NOT NULL)")
else:
    http.server.HTTPServer(("127.0.0.1", int(sys.argv[1])), Notes).serve_forever()
