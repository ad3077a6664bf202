"""A site goes from a plain file to three machines and back, under load behind HAProxy. Each machine is a network namespace, and no node runs as root.

No acknowledged row is lost, and only requests on the lost machine fail.
Clients pause twice, where the manual says to stop the program: to adopt and to leave.
"""
import contextlib
import csv
import http.client
import itertools
import os
import shutil
import sqlite3
import subprocess
import sys
import threading
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "cluster"))
from harness import BUILD, PATIENCE, PATIENCE_MS, host_environment, scenes, wait_until  # noqa: E402
from harness.http_client import ask  # noqa: E402
from lan import Network, make_lan  # noqa: E402
from skips import outside_judge, skip  # noqa: E402

NOBODY, PYTHON, CLIENTS = 65534, "/usr/bin/python3", 3
SITE = """
import contextlib, http.server, os, signal, sqlite3, threading

class Notes(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        try:
            with contextlib.closing(sqlite3.connect("site.db", timeout=100)) as db, db:
                db.execute("INSERT INTO note(key) VALUES (?)", (self.path[1:],))
            self.send_response(201)
        except sqlite3.Error as error:
            self.send_response(500, str(error))
        self.send_header("Content-Length", "0")
        self.end_headers()

    def log_message(self, *_):
        pass

signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
threading.Thread(target=http.server.ThreadingHTTPServer(("", 8000), Notes).serve_forever, daemon=True).start()
signal.sigwait([signal.SIGTERM])
while not os.path.exists("drained"):  # a grace period, which the test ends
    signal.sigtimedwait([signal.SIGTERM], 0.05)
os.remove("drained")
"""
# As Laravel and Sequelize do it: without a transaction.
MIGRATION = """
import select, sqlite3
db = sqlite3.connect("site.db", timeout=100, isolation_level=None)
if db.execute("PRAGMA user_version").fetchone() == (0,):
    for sql in ("CREATE TABLE new(id INTEGER PRIMARY KEY, key TEXT NOT NULL, tag DEFAULT 'new')", "INSERT INTO new(id, key) SELECT id, key FROM note",
                "DROP TABLE note", "ALTER TABLE new RENAME TO note", "PRAGMA user_version = 1"):
        db.execute(sql)
        select.select([], [], [], 0.3)
"""
HAPROXY = """
defaults
  mode http
  timeout connect 2s
  timeout check 20s
  timeout client 120s
  timeout server 40s
listen stats
  bind 127.0.0.1:81
  stats uri /
listen site
  bind 127.0.0.1:80
  balance roundrobin
  retries 3
  option redispatch 1
  option httpchk GET /ready
  http-after-response set-header X-Machine %[srv_name]
  default-server check port 8300 inter 1s downinter 250ms fall 3 rise 1
"""


class Host:
    def __init__(self, top, number):
        self.name, self.folder, self.hiqlite = f"host{number}", top / f"host{number}", str(top / "bin" / "hiqlite")
        self.process, self.commands = None, []
        self.folder.mkdir()
        os.chown(self.folder, NOBODY, NOBODY)
        (self.folder / "notes.py").write_text(SITE)
        (self.folder / "migrate.py").write_text(MIGRATION)
        self.network = Network(self.name, f"10.7.0.{number}")
        self.as_user = [*self.network.inside, "setpriv", f"--reuid={NOBODY}", f"--regid={NOBODY}", "--clear-groups"]

    def call(self, *words):
        done = subprocess.run([*self.as_user, self.hiqlite, *words], cwd=self.folder, env=host_environment(), capture_output=True, text=True,
                              timeout=2 * PATIENCE, check=False)
        assert done.returncode == 0, f"{self.name}: {words}: {done.stderr}"
        return done.stdout.strip()

    def start(self, *words):
        with open(f"{self.folder}.log", "ab") as log:
            self.process = subprocess.Popen([*self.as_user, *words], cwd=self.folder, env=host_environment(), stdin=subprocess.DEVNULL,
                                            stdout=log, stderr=log)

    def launch(self, *options):
        self.commands = options
        self.start(self.hiqlite, "run", *options, "--db", "site.db", "--import", "--no-create",
                   "--ready-addr", "0.0.0.0:8300", "--program-port", "8000", "--", PYTHON, "-I", "notes.py")
        return self

    def at_balancer(self):
        rows = csv.DictReader(ask("127.0.0.1:81", "/;csv")[1].splitlines())
        return next((row for row in rows if row.get("svname") == self.name), {})

    def wait_for_traffic(self):
        before = int(wait_until(self.at_balancer, "HAProxy")["hrsp_2xx"])
        wait_until(lambda: int(self.at_balancer()["hrsp_2xx"]) >= before + 5, f"requests on {self.name}")

    def stop(self):
        self.process.terminate()
        wait_until(lambda: self.at_balancer()["status"].startswith("DOWN") and self.at_balancer()["scur"] == "0", f"HAProxy to leave {self.name}")
        (self.folder / "drained").touch()
        assert self.process.wait(PATIENCE) == 0

    def lose(self):
        self.network.plug(False)
        self.network.kill_processes()


class Load:
    def __init__(self):
        self.keys, self.stored, self.failed = itertools.count(), [], []

    def post(self, address):
        key = str(next(self.keys))
        with contextlib.closing(http.client.HTTPConnection(address, timeout=2 * PATIENCE)) as client:
            try:
                client.request("POST", f"/{key}")
                answer = client.getresponse()
            except (OSError, http.client.HTTPException) as error:
                return self.failed.append((address, repr(error)))
        return self.stored.append(key) if answer.status == 201 else self.failed.append((answer.getheader("X-Machine"), answer.status, answer.reason))

    @contextlib.contextmanager
    def running(self, address):
        def run():
            while not ended.wait(0.05):
                self.post(address)

        ended = threading.Event()
        clients = [threading.Thread(target=run, daemon=True) for _ in range(CLIENTS)]
        for client in clients:
            client.start()
        yield
        ended.set()
        for client in clients:
            client.join()


def make_network(workspace):
    outside_judge("HAProxy")
    if not shutil.which("haproxy"):
        skip("HAProxy is not installed", wants="scripts/setup outside")
    make_lan()
    top = Path(workspace.path)
    top.chmod(0o755)
    shutil.copytree(Path(BUILD, "lib"), top / "lib", ignore=lambda _, names: [name for name in names if not name.startswith("libhiqlite")])
    (top / "bin").mkdir()
    shutil.copy(Path(BUILD, "bin", "hiqlite"), top / "bin")
    hosts = [Host(top, number) for number in (1, 2, 3, 4)]
    (top / "haproxy.cfg").write_text(HAPROXY + "".join(f"  server host{n} 10.7.0.{n}:8000\n" for n in (1, 2, 3, 4)))
    with open(top / "haproxy.log", "wb") as log:
        subprocess.Popen(["haproxy", "-db", "-f", top / "haproxy.cfg"], stdout=log, stderr=log)
    return hosts


def wait_for_three_voters(host):
    members = "SELECT count(*), sum(role = 'voter' AND reachable) FROM hql_members"
    wait_until(lambda: host.call("exec", members) == "3|3", "three voters")
    host.call("status", "--wait", "redundant", "--timeout", str(PATIENCE_MS))


def serve_plain_file(host, load):
    with contextlib.closing(sqlite3.connect(host.folder / "site.db")) as db:
        db.execute("CREATE TABLE note(id INTEGER PRIMARY KEY, key)")
    os.chown(host.folder / "site.db", NOBODY, NOBODY)
    host.start(PYTHON, "-I", "notes.py")
    wait_until(lambda: ask("10.7.0.1:8000", "/")[0] != 0, "the site")
    with load.running("10.7.0.1:8000"):
        wait_until(lambda: len(load.stored) >= 20, "rows in the plain file")
    host.stop()


def from_one_machine_to_production(workspace):
    one, two, three, four = make_network(workspace)
    load = Load()
    wait_until(lambda: all(host.at_balancer().get("status") == "DOWN" for host in (one, two, three, four)), "HAProxy's first checks")
    serve_plain_file(one, load)
    one.launch()
    wait_until(lambda: one.at_balancer()["status"] == "UP", "the adopted site")
    with load.running("127.0.0.1:80"):
        one.wait_for_traffic()
        token = one.call("token")
        two.launch("--token", token)
        three.launch("--token", token)
        wait_for_three_voters(one)
        for host in (one, two, three):
            host.wait_for_traffic()

        two.call("secret", "--rotate", "raft")
        wait_for_three_voters(three)

        for host in (one, two, three):
            host.stop()
            host.launch(*host.commands, "--init", f"{PYTHON} -I migrate.py", "--init-exclusive").wait_for_traffic()
            wait_for_three_voters(host)
        assert load.failed == []

        leader = one.call("status", "--field", "leader_id")
        [lost] = [host for host in (one, two, three) if host.call("status", "--field", "node_id") == leader]
        rest = [host for host in (one, two, three) if host is not lost]
        lost.lose()
        four.launch("--token", rest[0].call("token", "--replace", leader)).wait_for_traffic()
        wait_for_three_voters(four)
    assert {failure[0] for failure in load.failed} <= {lost.name}, load.failed

    for host in (*rest, four):
        host.stop()
    for host in rest:
        host.start(host.hiqlite, "serve")
    rest[0].call("status", "--wait", "healthy", "--timeout", str(PATIENCE_MS))
    rest[0].call("leave", "--db", "site.db")
    with contextlib.closing(sqlite3.connect(rest[0].folder / "site.db")) as db:
        keys = [key for key, in db.execute("SELECT key FROM note WHERE tag = 'new'")]
        assert db.execute("PRAGMA integrity_check").fetchall() == [("ok",)]
    assert len(keys) == len(set(keys)) and set(keys) >= set(load.stored) and len(keys) <= len(load.stored) + len(load.failed)
    print(f"{len(load.stored)} rows, {len(load.failed)} failed requests on {lost.name}")


SCENES = scenes(outside=(from_one_machine_to_production,))
