"""The README, the quickstart and the guides: every code block runs as it is written."""
import contextlib
import dataclasses
import hashlib
import hmac
import http.server
import threading
from pathlib import Path

from manual import ROOT, Page, Ports, Terminal, take_as_written

# isort: split
from harness import STEADY_ELECTION_S, read_plain, scenes, wait_until
from harness.hiqlite_files import make_directory
from harness.hosts import libsql_modules

QUICKSTART = Page("docs/quickstart.md")
README = Page("README.md")
HTTP, SQL = Page("docs/reference/http.md"), Page("docs/reference/sql.md")
# tests/cluster/processes/test_frameworks.py runs python.md, under gunicorn.
RUN_ELSEWHERE = ("python", "grow")
GUIDES = {path.stem: Page(path.relative_to(ROOT)) for path in sorted((ROOT / "docs" / "guides").glob("*.md")) if path.stem not in RUN_ELSEWHERE}
SQL_GUIDES = [GUIDES[name].take() for name in ("transactions", "read-consistency", "caches-locks-messages", "kv", "migrations")]
LANGUAGES, PROCESSES, REMOTE_CLIENTS, FROM_LIBSQL = (GUIDES[name].take() for name in ("languages", "processes", "remote-clients", "from-libsql"))


@contextlib.contextmanager
def cluster(workspace):
    """The shell that the guides assume."""
    with Terminal(workspace.path, Ports()) as terminal:
        terminal.run(*QUICKSTART.take("Start a cluster", "Write and read"))
        yield terminal


def ask(terminal, sql, db="app.db"):
    return terminal.sh(f'hiqlite exec --db {db} "{sql}"').splitlines()


def readme(workspace):
    commands, launched, row = README.take()
    # test_readme.py runs the first command, and the second one runs this test.
    assert [line.split()[0] for line in commands.text.splitlines()] == ["scripts/demo", "scripts/check"]
    with Terminal(workspace.path, Ports()) as terminal:
        assert terminal.run(launched, row) == "1\n"
    assert read_plain(f"{workspace.path}/hiqlite-data/db/notes.db", "SELECT * FROM t") == ["replicated"]
    assert read_plain(f"{workspace.path}/hiqlite-data/db/app.db", "SELECT * FROM t") == ["replicated"]


def quickstart(workspace):
    with Terminal(workspace.path, Ports()) as terminal:
        terminal.sh(f"export HQL_ELECTION_TIMEOUT_MS={STEADY_ELECTION_S * 1000} HQL_HEARTBEAT_MS=60")  # the follower must stay one

        def rows():
            return int(terminal.sh("kill -0 $writer; touch writer.log; wc -l < writer.log"))

        terminal.run(*QUICKSTART.take("Start a cluster", "Run a program"))
        wait_until(rows, "the first row")
        terminal.sh('[ "$(hiqlite status -c cluster/node$leader.toml --field role)" = leader ]')
        terminal.run(*QUICKSTART.take("Kill the leader"))
        before = rows()
        wait_until(lambda: rows() > before + 2, "rows after the kill")
        terminal.run(*QUICKSTART.take("Count the rows", "Write and read", "Stop"))
        terminal.sh("for job in $(jobs -p); do wait $job; done")
        assert not list(Path(workspace.path).glob("cluster/data*/node.json")), "every node has stopped cleanly"


def drivers(workspace):
    with cluster(workspace) as terminal:
        terminal.run(*LANGUAGES)
        assert terminal.run(*PROCESSES) == "4\n"
        assert '"nodes"' in terminal.run(*REMOTE_CLIENTS)
        assert ask(terminal, "SELECT name FROM person") == ["Ada", "Grace", "Ryan", "Rasmus", "Barbara"]


def unmodified_programs(workspace):
    with cluster(workspace) as terminal:
        terminal.run(*GUIDES["run"].take())
        assert ask(terminal, "SELECT * FROM note", "notes.db") == ["hello"]
        assert read_plain(f"{workspace.path}/one/shop.db.before-hiqlite", "SELECT * FROM item") == ["lamp"]


def sql_guides(workspace):
    with cluster(workspace) as terminal:
        for blocks in SQL_GUIDES:
            terminal.run(*blocks)
        assert ask(terminal, "SELECT min(name), (SELECT euro FROM price) FROM person") == ["ADA|121"]
        terminal.run(*HTTP.take())
        assert ask(terminal, "SELECT * FROM t UNION ALL SELECT * FROM t2", "copy.db") == ["Ada", "Ada"]


def retry_loop(workspace):
    """A busy attempt leaves nothing and is repeated, up to the limit. Another error is not repeated."""
    trial = """
impatient = sqlite3.connect("file:app.db?vfs=hiqlite", uri=True, isolation_level=None)
impatient.execute("PRAGMA busy_timeout = 0")
for name, failures, sql in ("twice busy", 2, "DELETE FROM person"), ("always busy", 9, "DELETE FROM person"), ("wrong", 9, "DELETE FROM nobody"):
    calls = []
    def work(db):
        calls.append(db.execute("INSERT INTO person(name) VALUES (?)", (name,)))
        if len(calls) <= failures:
            impatient.execute(sql)
    try:
        transact(db, work)
        print(len(calls), "committed")
    except sqlite3.OperationalError as error:
        print(len(calls), error)
"""
    (loop,) = GUIDES["transactions"].take("Retry a transaction")
    with cluster(workspace) as terminal:
        printed = terminal.run(dataclasses.replace(loop, text=loop.text + trial))
        assert printed == "3 committed\n5 database is locked\n1 no such table: nobody\n"
        assert ask(terminal, "SELECT name FROM person") == ["ADA", "twice busy"]


def sql_reference(workspace):
    with cluster(workspace) as terminal:
        terminal.run(*SQL.take())
        assert ask(terminal, "SELECT name FROM person", "restored.db") == ["Ada"]


def import_and_export(workspace):
    with cluster(workspace) as terminal:
        terminal.run(*GUIDES["import-export"].take())
        for db in "copy.db", "products.db":
            assert ask(terminal, "SELECT * FROM product", db) == ["lamp|21.5|007", "desk|1234.5|042"]
        assert (terminal.folder / "for-excel.csv").read_bytes().startswith(b"\xef\xbb\xbfName,Price,Code\r\nlamp,21.5,")


def change_data_capture(workspace):
    posts = []

    class Receiver(http.server.BaseHTTPRequestHandler):
        def do_POST(self):
            posts.append((self.rfile.read(int(self.headers["Content-Length"])), self.headers["X-Hiqlite-Signature"]))
            self.send_response(204)
            self.end_headers()

    program, settings = GUIDES["cdc"].take()
    with cluster(workspace) as terminal, http.server.HTTPServer(("127.0.0.1", 0), Receiver) as receiver:
        threading.Thread(target=receiver.serve_forever, daemon=True).start()
        terminal.run(*QUICKSTART.take("Stop"))
        terminal.sh("wait")
        for config in terminal.folder.glob("cluster/*.toml"):
            config.write_text(config.read_text() + settings.text.replace("https://example.com", f"http://127.0.0.1:{receiver.server_port}"))
        terminal.sh("for n in 1 2 3; do hiqlite serve -c cluster/node$n.toml & done; hiqlite status --wait redundant --timeout 60000")
        terminal.sh(f": > mirror; {terminal.program(program)} >> mirror &")
        mirror = terminal.folder / "mirror"
        wait_until(mirror.read_text, "the first position")
        ask(terminal, "INSERT INTO person(name) VALUES ('Grace')")
        wait_until(lambda: "{2: {'id': 2, 'name': 'Grace'}}" in mirror.read_text(), "the row in the mirror")
        # The webhook begins at some moment after the start.
        wait_until(lambda: posts or not ask(terminal, "UPDATE person SET name = name || '!'"), "a post")
        body, signature = posts[0]
        assert b'"table":"person"' in body and signature == "sha256=" + hmac.new(b"a random text", body, hashlib.sha256).hexdigest()


def from_hiqlite(workspace):
    with Terminal(workspace.path, Ports()) as terminal:
        terminal.sh("""export PATH=$PWD/build/release/bin:$PATH HQL_CONFIG=cluster/node1.toml
                       hiqlite generate-config --nodes 3 --port 8100 --out cluster""")
        for node in (1, 2, 3):
            make_directory(f"{terminal.folder}/cluster/data{node}", 1, voters=3)
        terminal.run(*GUIDES["from-hiqlite"].take())
        terminal.sh("export HQL_BACKUP_RESTORE=local:hiqlite")
        terminal.sh("for n in 2 3; do hiqlite serve -c cluster/node$n.toml & done; hiqlite status --wait redundant --timeout 60000")
        wait_until(lambda: terminal.sh("hiqlite exec 'SELECT * FROM t' || true") == "1\n", "the restore")


def from_rqlite(workspace):
    with cluster(workspace) as terminal:
        terminal.replacements["old-host:4001/db/"] = "127.0.0.1:8201/db/app.db/"  # a node has rqlite's route
        terminal.run(*GUIDES["from-rqlite"].take())
        assert ask(terminal, "SELECT name FROM person", "hiqlite.db") == ["Ada"]


def from_libsql(workspace):
    modules = libsql_modules()
    with cluster(workspace) as terminal:
        (terminal.folder / "node_modules").symlink_to(modules)
        terminal.sh("hiqlite shell app.db .dump > dump.sql")
        assert terminal.run(*FROM_LIBSQL).startswith("1\n")
        assert ask(terminal, "SELECT name FROM person", "shop.db") == ["Ada"]


def no_block_is_left_out(_):
    take_as_written(globals())
    assert not (left := [name for page in (README, QUICKSTART, HTTP, SQL, *GUIDES.values()) for name in page.left_out()]), left


SCENES = scenes(readme, quickstart, import_and_export, from_hiqlite, from_rqlite, no_block_is_left_out,
                slow=(sql_guides, retry_loop, sql_reference, change_data_capture, unmodified_programs),
                outside=(drivers, from_libsql))
