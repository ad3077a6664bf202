"""The life of a deployment on three machines, drawn from a seed. Its program drops and creates its table whenever it finds no file or no table.

No acknowledged row is lost, no two clusters take writes, and no request passes without its login.
HQL_SEED is the first seed, and HQL_LIVES their number. A seed repeats what is drawn, but not when the processes run.
The scene `lives_through_mount` gives every launcher --mount.
"""
import contextlib
import json
import os
import random
import shutil
import signal
import subprocess
import sys
import threading
from http.client import HTTPException

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import PATIENCE, Server, free_ports, host_environment, new_seed, scaled, scenes, wait_until  # noqa: E402
from harness.http_client import SECRET, ask  # noqa: E402
from launching import HIQLITE, PYTHON, Machine, is_running  # noqa: E402
from support.mount import REPORTING_MOUNT, need_mount  # noqa: E402

EVENTS_IN_LIFE = 4
IMPORTED_ROWS = 200
PROGRAM = """
import contextlib, os, select, sqlite3, sys
while True:
    is_new = not os.path.exists("app.db")
    try:
        with contextlib.closing(sqlite3.connect("app.db", timeout=5, isolation_level=None)) as db:
            if is_new or not db.execute("SELECT * FROM sqlite_master").fetchall():
                os.write(1, b"installs\\n")
                db.executescript("BEGIN IMMEDIATE; DROP TABLE IF EXISTS t; CREATE TABLE t(key TEXT, filler); COMMIT")
            if sys.argv[1] == "init":
                break
            key = os.urandom(8).hex()
            db.execute("INSERT INTO t VALUES (?, randomblob(2000))", (key,))
            os.write(1, f"stored {key}\\n".encode())  # one write, so that nobody reads half a line
    except sqlite3.Error as error:
        print("program:", error, file=sys.stderr)
    select.select([], [], [], 0.1)
"""
SECRETS = {"HQL_SECRET_API": SECRET}
# Who runs the node: the launcher; a service, whose launcher has its secrets or lacks them; a service, whose launcher only attaches.
LAYOUTS = "launcher", "service", "service with own secrets", "sidecar"


class Host(Machine):
    def __init__(self, workspace, name, number, port, layout, options):
        super().__init__(workspace, name)
        self.server = Server(self.path("node.toml"), self.path("node"), number)
        self.layout, self.raft, self.api = layout, f"127.0.0.1:{port}", f"127.0.0.1:{port + 100}"
        self.entry = f"{number} {self.raft} {self.api}"
        self.options = ["--attach", "--data-dir", "node"] if layout == "sidecar" else ["-c", "node.toml"]
        self.options += options
        self.write("program.py", PROGRAM)

    def start_launcher(self):
        secrets = SECRETS if self.layout in ("launcher", "service") else {}
        words = [HIQLITE, "run", *self.options, "--no-functions", "--db", "app.db", "--init", f"{PYTHON} program.py init",
                 "--", PYTHON, "program.py", "run"]
        with open(self.path("log"), "ab") as log, open(self.path("history"), "ab") as history:
            self.launchers.append(subprocess.Popen(words, cwd=self.folder, env=host_environment(**secrets), stdin=subprocess.DEVNULL,
                                                   stdout=history, stderr=log))

    def start_service(self):
        self.server.start(**SECRETS)

    def starts(self):
        """In an empty directory nothing tells a launcher of the secrets of a service."""
        if self.layout == "service with own secrets" and not os.path.exists(self.server.data_dir):
            return [lambda: (self.start_service(), self.start_launcher())]
        return [self.start_launcher] if self.layout == "launcher" else [self.start_launcher, self.start_service]

    def processes(self):
        found = []
        for pid in filter(str.isdigit, os.listdir("/proc")):
            with contextlib.suppress(OSError):
                if os.readlink(f"/proc/{pid}/cwd") == self.folder and is_running(pid):
                    found.append(int(pid))
        return found

    def stop(self):
        self.launchers[-1].terminate()
        self.launchers[-1].wait(PATIENCE)
        if self.server.alive():
            self.server.stop()

    def crash(self):
        def kill_all():
            running = self.processes()
            for pid in running:
                with contextlib.suppress(ProcessLookupError):
                    os.kill(pid, signal.SIGKILL)
            return not running
        wait_until(kill_all, "the end of the machine's processes")
        if self.server.alive():
            self.server.kill()

    def stored(self):
        return [line.split()[1] for line in self.lines("history") if line.startswith("stored ")]


class Life:
    def __init__(self, workspace, seed, port, options):
        self.seed, self.random = seed, random.Random(seed)
        self.hosts = [Host(workspace, f"{seed}/machine{n}", n, port + n - 1, self.random.choice(LAYOUTS), options) for n in (1, 2, 3)]
        self.folder = os.path.dirname(self.hosts[0].folder)
        self.grows = self.random.random() < 0.5
        self.imported, self.installs = set(), 0
        self.open_doors, self.refusals, self.ended = [], 0, threading.Event()

    def say(self, *words):
        print(f"seed {self.seed}:", *words, flush=True)

    def configure(self, restorers=()):
        for host in self.hosts:
            nodes = [each.entry for each in ([host] if self.grows else self.hosts)]
            joins = self.grows and host is not self.hosts[0]
            host.write("node.toml", f'node_id = {host.server.node_id}\nnodes = {json.dumps(nodes)}\ndata_dir = "{host.server.data_dir}"\n'
                                    f'secret_raft = "{SECRET[::-1]}"\nbackup_dir = "{self.folder}/backups"\nbackup_continuous = true\n'
                                    + (f"join = {json.dumps([each.raft for each in self.hosts if each is not host])}\n" if joins else "")
                                    + ('backup_restore = "latest"\n' if host in restorers else ""))
            os.chmod(host.path("node.toml"), 0o600)

    def start(self, hosts):
        steps = [step for host in hosts for step in host.starts()]
        for step in self.random.sample(steps, len(steps)):
            step()
            self.ended.wait(self.random.choice((0, 0, 0.1, 0.5)))

    def knock(self):
        while not self.ended.wait(0.1):
            for host in self.hosts:
                with contextlib.suppress(HTTPException):  # the node was killed in its answer
                    status, text = ask(host.api, "/db/query?level=none&q=SELECT+1")
                    self.refusals += status == 401
                    if status not in (0, 401, 503):
                        self.open_doors.append((host.entry, status, text))

    def count_installs(self):
        return sum(host.lines("history").count("installs") for host in self.hosts)

    def check(self):
        """Waits until the cluster is complete and every program writes. Then every node must have every acknowledged row, once."""
        before = [len(host.stored()) for host in self.hosts]

        def is_whole():
            assert not self.open_doors, self.open_doors
            assert self.installs is None or self.count_installs() == self.installs, "a program has taken its start for the first"
            assert all(host.launchers[-1].poll() is None for host in self.hosts), "a launcher has ended"
            if any(len(host.stored()) <= count + 1 for host, count in zip(self.hosts, before, strict=True)):
                return False
            statuses = [host.server.status() or {} for host in self.hosts]
            assert len({status["cluster_id"] for status in statuses if status.get("state") == "healthy"}) <= 1, "two clusters take writes"
            return all(status.get("complete") and status["survives"] == 1 and len(status["members"]) == 3 for status in statuses)
        wait_until(is_whole, "three voters, and writes of all programs")
        self.installs = self.count_installs()
        acknowledged = self.imported.union(*(host.stored() for host in self.hosts))
        for host in self.hosts:
            keys = host.server.execute("SELECT key FROM t", db="app.db").stdout.split()
            assert len(keys) == len(set(keys)), f"node {host.entry} has a row twice"
            assert acknowledged <= set(keys), f"node {host.entry} lacks {len(acknowledged - set(keys))} rows"
        return len(acknowledged)

    def first_start(self):
        importer = self.random.choice([None, *self.hosts])
        self.say("grows by join;" if self.grows else "three listed nodes;", [host.layout for host in self.hosts],
                 "imports on", importer and importer.server.node_id)
        self.configure()
        if importer:
            importer.call("sqlite3", "app.db", "CREATE TABLE t AS SELECT 'old' || value AS key, randomblob(2000) "
                                               f"FROM generate_series(1, {IMPORTED_ROWS})")
            self.imported = {f"old{number + 1}" for number in range(IMPORTED_ROWS)}
            # As the guide says: --no-create where the cluster can form before the launcher with the file has started.
            is_needed_to_form = importer.layout == "launcher" and (not self.grows or importer is self.hosts[0])
            for host in self.hosts:
                host.options += ["--import"] if is_needed_to_form else ["--import", "--no-create"]
        else:
            self.installs = None
        self.start(self.hosts)
        self.check()
        for host in self.hosts:
            host.options = [word for word in host.options if word != "--no-create"]

    def end(self, host):
        self.random.choice((host.stop, host.crash))()

    def restart_all(self, _):
        for host in self.random.sample(self.hosts, 3):
            self.end(host)
        self.start(self.hosts)

    def lose_disk(self, host):
        shutil.rmtree(host.server.data_dir)
        if self.random.random() < 0.7:
            os.remove(host.path("app.db"))

    def wipe(self, host):
        self.end(host)
        self.lose_disk(host)
        self.start([host])

    def damage(self, host):
        self.end(host)
        size = self.random.choice((None, 0, 4096))
        os.remove(host.server.file("app.db")) if size is None else os.truncate(host.server.file("app.db"), size)
        self.start([host])

    def delete_file_in_use(self, host):
        path = host.server.file("app.db") + self.random.choice(("", "-wal", "-shm"))
        os.remove(path)
        wait_until(lambda: os.path.exists(path), "the repair of " + path)

    def empty_file_in_use(self, host):
        def has_content():
            with contextlib.suppress(FileNotFoundError):  # a repair from the leader quarantines the file first
                return os.path.getsize(host.server.file("app.db")) > 0
            return False

        os.truncate(host.server.file("app.db"), 0)
        wait_until(has_content, "a checkpoint or a repair")
        wait_until(lambda: host.server.run("shell", "app.db", "PRAGMA quick_check", check=False).stdout == "ok\n", "the repair of the file")

    def takeover(self, host):
        if host.layout == "launcher":
            os.kill(json.loads(host.text("node/node.json"))["pid"], signal.SIGKILL)
            return
        self.random.choice((host.server.stop, host.server.kill))()
        count = len(host.stored())
        if host.layout == "service":
            wait_until(lambda: len(host.stored()) > count + 1, "writes through the launcher's node")
        else:
            self.ended.wait(2)  # time for a takeover that must not happen
        host.start_service()

    def restore_all(self, host):
        for each in self.random.sample(self.hosts, 3):
            each.stop()
        for each in self.hosts:
            self.lose_disk(each)
        self.configure(self.random.choice((self.hosts, [self.hosts[0] if self.grows else host])))
        self.start(self.hosts)

    def live(self):
        knocker = threading.Thread(target=self.knock, daemon=True)
        with contextlib.ExitStack() as stack:
            stack.callback(self.ended.set)
            for host in self.hosts:
                stack.enter_context(host)
                stack.callback(host.crash)
            knocker.start()
            self.first_start()
            events = self.restart_all, self.wipe, self.damage, self.delete_file_in_use, self.empty_file_in_use, self.takeover, self.restore_all
            for event in self.random.sample(events, EVENTS_IN_LIFE):
                host = self.random.choice(self.hosts)
                self.say(event.__name__, host.server.node_id)
                event(host)
                rows = self.check()
        knocker.join()
        assert self.refusals > 0 and not self.open_doors, self.open_doors
        self.say(f"{rows} acknowledged rows are on all nodes; {self.refusals} requests without a login were refused")
        shutil.rmtree(self.folder)


def lives(workspace, options=(), count_in_ci=3):
    first, port = new_seed(), free_ports(3)
    for seed in range(first, first + int(os.environ.get("HQL_LIVES") or scaled(count_in_ci, 200, 2000))):
        Life(workspace, seed, port, options).live()


def lives_through_mount(workspace):
    """No launcher may end in a life, so a failed commit must be an error."""
    need_mount()
    lives(workspace, REPORTING_MOUNT, count_in_ci=1)


SCENES = scenes(slow=(lives, lives_through_mount), gate=(lives,))
