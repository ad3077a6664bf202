"""Three nodes with one large database or many small ones, and what an operator does to them. bench/scaling.py uses this too."""
import contextlib
import json
import os
import shlex
import shutil
import signal
import subprocess
import time
from pathlib import Path

from harness import BIN, Cluster, Server, free_ports, host_environment, read_plain, wait_until
from harness.http_client import ask
from harness.large_database import pages_came
from harness.links import Links
from scale import documents
from scale.meter import MIB, Meter, time_of_day, with_descendants

PYTHON = ("/usr/bin/python3", "-S")
PROGRAMS = Path(__file__).resolve().parent / "programs"
OTHER = "other.db"
STALL_S = 300  # a step fails after this long without progress
PROGRESS_BYTES = 2 << 30  # more than the probes make the nodes read and write in that time
REPORT_S = 20
COMPACTED_BYTES = 1280 * MIB  # log_keep and some segments


def remove_gently(path):
    """The nodes share the operator's disk. With online discard, freeing gigabytes at once would stall their syncs."""
    for size in reversed(range(32 * MIB, path.stat().st_size, 32 * MIB)):
        os.truncate(path, size)
        time.sleep(0.03)  # tidy: allow(sleep) it throttles the I/O
    path.unlink()


def database_of(path):
    return path.replace("/", "--")


class Deployment:
    """Commands run in the folder `operator`, on node 1. A subclass describes the data:

    path, count   the program's files: path.format(n) for each n below count
    rows          the documents in each
    mapping       their --db
    space_needed  bytes of disk for a whole life
    """

    before = ()  # see Server.start()

    def __init__(self, workspace, settings):
        free = shutil.disk_usage(workspace.path).free
        assert free > self.space_needed, (f"this size needs {self.space_needed / 1e9:.0f} GB, and {workspace.path} has {free / 1e9:.0f} GB; "
                                          "choose a smaller size, or another volume with TMPDIR")
        self.workspace, self.folder = workspace, Path(workspace.path).resolve()
        self.cluster = Cluster(workspace, 3, settings, default_limits=True)
        self.settings, self.first, self.servers = settings, self.cluster.servers[0], list(self.cluster.servers)
        self.api = {server: f"127.0.0.1:{self.cluster.first_port + 99 + server.node_id}" for server in self.servers}
        self.paths = [self.path.format(n) for n in range(self.count)]
        self.pattern = self.mapping.partition("=")[0]
        self.operator, self.backups = self.folder / "operator", Path(self.first.data_dir, "backup")
        self.processes, self.running = [], set()
        self.meter = Meter("start", self.folder, self.servers)

    def say(self, text):
        print(f"{time_of_day()} {self.meter.name}: {text}", flush=True)

    @contextlib.contextmanager
    def step(self, name):
        self.meter = Meter(name, self.folder, self.servers)
        self.say("begins")
        try:
            yield self.meter
        finally:
            self.meter.finish()
            self.say(self.meter)

    def status(self, server):
        """The brief one, whose cost does not grow with the databases. Empty if the node does not answer."""
        code, text = ask(self.api[server], "/status")
        return json.loads(text) if code == 200 else {}

    def position(self, server):
        status = self.status(server)
        words = [status.get("state"), f"{status.get('database_count')} databases", (status.get("backup") or {}).get("running")]
        if copying := status.get("copying"):
            words.append(f"round {copying['round']}, {copying['pages'] // 1000 * 1000:,} pages received")
        return ", ".join(str(word) for word in words if word)

    def wait(self, condition, what, output=lambda: ""):
        """Waits as long as there is progress: much I/O, or a position that was not seen before."""
        seen, io_before = set(), 0
        progressed = reported = time.monotonic()

        def poll():
            nonlocal io_before, progressed, reported
            self.meter.sample()
            for server in self.running:
                assert server.alive(), f"node {server.node_id} has ended with {server.process.returncode}: {server.tail()}"
            if time.monotonic() - reported > REPORT_S:
                reported, io = time.monotonic(), sum(self.meter.io_seen.values())
                position = " | ".join([*(self.position(server) for server in self.servers if server.alive()), output()])
                self.say(f"I/O {(io - io_first) / MIB:,.0f} MiB, peak disk {self.meter.all_disk / MIB:,.0f} MiB | {position}")
                if (mark := (position, self.meter.file_count // 100)) not in seen or io - io_before > PROGRESS_BYTES:
                    seen.add(mark)
                    progressed, io_before = reported, io
                assert reported - progressed < STALL_S, f"no progress for {STALL_S} s while waiting for {what}"
            return condition()
        self.meter.sample()
        io_first = sum(self.meter.io_seen.values())
        return wait_until(poll, what, float("inf"))

    def spawn(self, folder, log, *words):
        folder.mkdir(exist_ok=True)
        with open(log, "ab") as file:
            self.processes.append(subprocess.Popen(words, cwd=folder, stdin=subprocess.DEVNULL, stdout=file, stderr=file,
                                                   env=host_environment(SQLITE_TMPDIR=str(folder))))
        return self.processes[-1]

    def command(self, name, *words):
        """Runs a command of `hiqlite` to its end. Returns the last line of its output."""
        log = self.folder / f"{self.meter.name}.log"
        process = self.spawn(self.operator, log, BIN, name, "-c", self.first.config, *words)

        def ended():
            pid, status, usage = os.wait4(process.pid, os.WNOHANG)
            if pid:
                process.returncode = os.waitstatus_to_exitcode(status)
                self.meter.command, self.meter.command_cpu = None, self.meter.command_cpu + usage.ru_utime + usage.ru_stime
            return pid

        def last_line():
            return log.read_text().rstrip().rpartition("\n")[2]
        self.meter.command = process.pid
        self.wait(ended, f"hiqlite {name}", last_line)
        assert process.returncode == 0, f"hiqlite {name}: exit {process.returncode}: {log.read_text()[-2000:]}"
        return last_line()

    def launch(self, *words):
        return self.command("run", "--attach", "--no-functions", "--db", self.mapping, *words)

    def start_node(self, server, **environment):
        server.start(before=self.before, **environment)
        self.running.add(server)

    def stop_node(self, server):
        self.meter.sample()
        self.running.remove(server)
        server.stop()

    def kill_node(self, server):
        self.meter.sample()
        self.running.remove(server)
        server.kill()

    def settle(self):
        """Waits until all three nodes vote, and have applied what is committed now."""
        index = max(self.status(server).get("commit_index", 0) for server in self.cluster.servers)
        for server in self.cluster.servers:
            self.wait(lambda server=server: (status := self.status(server)).get("redundant") and status["applied_index"] >= index,
                      f"node {server.node_id} to catch up")

    def start(self):
        for server in self.cluster.servers:
            self.start_node(server)
        self.settle()
        self.first.execute(documents.VISITS, OTHER)

    def close(self):
        """Ends all processes, and deletes the data, which can fill a disk. The logs stay."""
        for pid in [pid for process in self.processes if process.poll() is None for pid in with_descendants(process.pid)]:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
        for process in self.processes:
            process.wait()
        self.workspace.end_servers()
        for each in self.folder.iterdir():
            if each.is_dir() and not os.environ.get("HQL_KEEP"):
                shutil.rmtree(each, ignore_errors=True)

    def generate(self):
        (self.operator / self.path).parent.mkdir(parents=True, exist_ok=True)
        for path in self.paths:
            documents.generate(self.operator / path, self.rows)
        self.size = sum((self.operator / path).stat().st_size for path in self.paths)
        self.say(f"files: {self.count:,}, with {self.size / MIB:,.0f} MiB")

    def adopt(self):
        self.launch("--import", "--", "true")
        for original in self.operator.glob(f"{self.pattern}.before-hiqlite"):
            remove_gently(original)
        self.settle()

    def on_each_file(self, sql):
        return [*PYTHON, str(PROGRAMS / "each_file.py"), self.pattern, sql]

    def migrate(self):
        self.launch("--init", shlex.join(self.on_each_file(documents.MIGRATION)), "--", "true")
        self.settle()

    def compact(self):
        """Removes the start of every log, as time does. A new node then needs a snapshot."""
        def compacted(server):
            return int(server.execute("SELECT hql_compact(0)", OTHER).stdout) > 0 and self.status(server)["log_bytes"] < COMPACTED_BYTES
        for server in self.cluster.servers:
            self.wait(lambda server=server: compacted(server), "a compacted log")

    def spare_node(self):
        """A follower that runs no command."""
        return next(server for server in self.cluster.servers[1:] if self.status(server).get("role") != "leader")

    def wipe(self, server):
        self.kill_node(server)
        shutil.rmtree(server.data_dir)

    def join(self, server):
        self.start_node(server)
        self.settle()
        assert pages_came(server), "the node has replayed the log instead of a snapshot"

    def back_up(self):
        self.command("backup")


class Large(Deployment):
    path, count, mapping = "large.db", 1, "large.db=large.db"

    def __init__(self, workspace, megabytes, settings=""):
        self.rows = megabytes * 1_000_000 // documents.ROW_BYTES
        self.space_needed = 11 * megabytes * 1_000_000  # VACUUM: a file, a -wal and a log on each node, and two temporary files
        super().__init__(workspace, settings)

    def vacuum(self):
        self.launch("--", *self.on_each_file("VACUUM"))
        self.settle()
        assert read_plain(self.first.file(self.path), "PRAGMA freelist_count") == ["0"]

    def join_with_restart(self, server):
        """Returns whether the restart has interrupted the transfer. A small one can end between two polls."""
        def half_way():
            status = self.status(server)
            return (status.get("redundant") or (status.get("copying") or {}).get("pages", 0) >= pages / 2) and status
        pages = self.size // 4096
        self.start_node(server)
        copying = self.wait(half_way, "half of the snapshot")["copying"]
        assert copying or pages_came(server), "the node has replayed the log instead of a snapshot"
        self.stop_node(server)
        self.say(f"node {server.node_id} restarts after {copying['pages'] if copying else pages:,} of {pages:,} pages")
        self.start_node(server)
        self.settle()
        self.say(f"it has received {sum(pages_came(server)):,} pages since")
        return bool(copying)

    def restore(self):
        """Into plain files. Returns their folder."""
        (folder := self.folder / "restored").mkdir()
        for name in (self.path, OTHER):
            self.command("restore", "--db", name, "-o", folder / name)
        shutil.rmtree(self.backups)
        return folder


class Many(Deployment):
    path, rows, mapping = "tenants/{}.db", 12, "tenants/*.db=tenants"
    before = ("prlimit", "--nofile=1024:1024")

    def __init__(self, workspace, databases, settings="", round_trip_s=0, imported=None):
        """`databases` includes OTHER. The round trip is that of a node that joins. `imported` limits the files of the import."""
        self.count, self.space_needed, self.round_trip_s = databases - 1, databases * 1_000_000, round_trip_s
        super().__init__(workspace, settings)
        self.links = Links(self.cluster) if round_trip_s else None
        self.latecomers = self.paths[imported:] if imported else []

    def adopt(self):
        """A program creates the databases that are not imported."""
        (templates := self.operator / "templates").mkdir()
        for path in self.latecomers:
            shutil.move(self.operator / path, templates)
        super().adopt()
        if self.latecomers:
            self.say(f"{self.count - len(self.latecomers):,} files are imported: {self.meter}")
            self.launch("--", *PYTHON, PROGRAMS / "sign_up.py", templates, "tenants")
            self.settle()
        shutil.rmtree(templates)

    def join(self, server):
        if self.links:
            self.links.farther_s = {server.node_id: self.round_trip_s / 2}
        super().join(server)
        if self.links:
            self.links.farther_s = {}

    def restore(self):
        """Into a new cluster of one node. Returns the folder of its files."""
        server, address = Server(f"{self.folder}/restored.toml", f"{self.folder}/restored", 1), f"127.0.0.1:{free_ports(1)}"
        with open(server.config, "w", encoding="utf-8") as file:
            file.write(f'data_dir = "{server.data_dir}"\nlisten_addr_api = "{address}"\nbackup_dir = "{self.backups}"\n'
                       f'backup_restore = "latest"\n{self.settings}')
        self.servers.append(server)
        self.api[server] = address
        self.start_node(server)
        self.wait(lambda: ask(address, "/ready")[0] == 200, "the restore")
        self.stop_node(server)
        shutil.rmtree(self.backups)
        return Path(server.data_dir, "db")
