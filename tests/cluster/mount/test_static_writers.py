"""A fully static C program writes on three nodes at once, in WAL mode and with a rollback journal, while the leader is killed.

The launchers choose the mount themselves. All programs begin at the same moment, on a database that does not exist.
No acknowledged row is lost, no row is stored twice, no refused row is stored, and no read is stale.
"""
import contextlib
import itertools
import os
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor

from harness import PATIENCE, STEADY, Cluster, read_plain, scaled, scenes, wait_until
from run.launching import Machine, ask, finish
from support.mount import need_mount

SOURCE = os.path.join(os.path.dirname(os.path.abspath(__file__)), "programs", "sql_lines.c")
MODES = "wal", "delete"
WRITES_IN_PHASE = 3  # of each program
REST_S = 0.02  # SQLite's locks are not fair, so a writer without a pause could starve the others
BUSY, IOERR, LOST_WRITE_STATUS = 5, 10, 74
# `earlier` shows whether the transaction has read the state that it changed.
CREATE = "CREATE TABLE IF NOT EXISTS t(id INTEGER PRIMARY KEY, token TEXT, earlier INTEGER, filler)"
INSERT = "INSERT INTO t(token, earlier, filler) SELECT '{}', count(*), randomblob(1500) FROM t RETURNING id"


class Writer:
    """Drives one program. Its launcher starts again after a lost write, as under a service manager."""

    def __init__(self, machine, program, mode, writers):
        self.machine, self.program, self.mode, self.writers = machine, program, mode, writers
        self.name = os.path.basename(machine.folder)
        self.launcher = None
        self.acknowledged, self.unknown, self.newest_id, self.reads = {}, set(), 0, 0
        self.has_lost_node = False

    def start(self):
        self.launcher = self.machine.start(self.program, "app.db", options=["--attach"])

    def ask(self, sql):
        """The value, or the primary error code, or LOST_WRITE_STATUS."""
        word, _, rest = ask(self.launcher, sql).partition(" ")
        if not word:
            assert self.launcher.wait(PATIENCE) == LOST_WRITE_STATUS, f"{self.name} has ended in {sql}"
            return LOST_WRITE_STATUS
        if word == "ok":
            return rest
        code = int(rest.split()[0]) & 0xff
        assert code == BUSY or (code == IOERR and self.has_lost_node), f"{self.name}: {sql}: {rest}"
        return code

    def prepare(self):
        """A change of the journal mode ignores the busy timeout, on a plain file too."""
        for sql, expected in (f"PRAGMA journal_mode = {self.mode}", self.mode), (CREATE, ""):
            wait_until(lambda sql=sql, expected=expected: self.has_prepared(sql, expected), f"{self.name}: {sql}")

    def has_prepared(self, sql, expected):
        answer = self.ask(sql)
        assert answer in (expected, BUSY), f"{self.name}: {sql}: {answer}"
        return answer == expected

    def read(self):
        newest_id = max(writer.newest_id for writer in self.writers)
        answer = self.ask("SELECT coalesce(max(id), 0) FROM t")
        assert answer != LOST_WRITE_STATUS, f"{self.name} has ended in a read"
        if isinstance(answer, str):
            assert int(answer) >= newest_id, f"{self.name} has read id {answer} after {newest_id} was acknowledged"
            self.reads += 1

    def write(self, number):
        token = f"{self.name}-{number}"
        answer = self.ask(("{}", "BEGIN IMMEDIATE; {}; COMMIT")[number % 2].format(INSERT.format(token)))
        if isinstance(answer, str):
            self.acknowledged[token] = self.newest_id = int(answer)
        elif answer != BUSY:
            self.unknown.add(token)
        if answer == LOST_WRITE_STATUS:
            self.start()
            self.prepare()

    def run(self, all_started, stopping):
        self.start()
        assert self.ask("SELECT 1") == "1"
        all_started.wait(PATIENCE)
        self.prepare()
        for number in itertools.count():
            self.write(number)
            self.read()
            if stopping.wait(REST_S):
                break
        assert finish(self.launcher) == 0


def build(workspace):
    program = os.path.join(workspace.path, "sql_lines")
    done = subprocess.run(["cc", "-static", "-s", SOURCE, "-o", program, "-lsqlite3", "-lm"], capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    return program


def check_rows(cluster, writers):
    cluster.leader().execute("CREATE TABLE last(n)", db="app.db")  # it ends every commit whose outcome was unknown
    cluster.wait_equal("app.db")
    acknowledged = {token: row_id for writer in writers for token, row_id in writer.acknowledged.items()}
    unknown = set().union(*(writer.unknown for writer in writers))
    for server in cluster.servers:
        integrity, *lines = read_plain(server.file("app.db"), "PRAGMA integrity_check; SELECT token, id, earlier FROM t")
        rows = [(token, int(row_id), int(earlier)) for token, row_id, earlier in (line.split("|") for line in lines)]
        stored = {token: row_id for token, row_id, _ in rows}
        assert integrity == "ok"
        assert len(stored) == len(rows), "a row is stored twice"
        assert {token: row_id for token, row_id in stored.items() if token not in unknown} == acknowledged
        assert all(earlier == row_id - 1 for _, row_id, earlier in rows), "a write has missed the one before it"
    assert all(writer.reads for writer in writers)
    print(f"{len(acknowledged)} acknowledged rows, {len(unknown)} unknown outcomes, {sum(writer.reads for writer in writers)} fresh reads")


def writers_survive_leader_kill(workspace, kills=1):
    need_mount()
    program, cluster = build(workspace), Cluster(workspace, 3, STEADY).start()
    cluster.leader().run("status", "--wait", "redundant")
    with contextlib.ExitStack() as stack:
        writers, stopping = [], threading.Event()
        pool = stack.enter_context(ThreadPoolExecutor(len(cluster.servers) * len(MODES)))
        for server, mode in itertools.product(cluster.servers, MODES):
            writers.append(Writer(stack.enter_context(Machine(workspace, f"{mode}{server.node_id}", server)), program, mode, writers))
        stack.callback(stopping.set)
        all_started = threading.Barrier(len(writers))
        runs = [pool.submit(writer.run, all_started, stopping) for writer in writers]

        def wait_for_writes(some):
            goals = {writer: len(writer.acknowledged) + WRITES_IN_PHASE for writer in some}
            wait_until(lambda: any(run.done() and run.result() for run in runs)  # raises the failure of a writer
                       or all(len(writer.acknowledged) >= goal for writer, goal in goals.items()), "writes of each program")

        wait_for_writes(writers)
        for _ in range(kills):
            leader = cluster.leader()
            for writer in writers:
                writer.has_lost_node = writer.machine.server is leader
            leader.kill()
            wait_for_writes([writer for writer in writers if not writer.has_lost_node])
            leader.start().run("status", "--wait", "redundant")
            wait_for_writes(writers)
        stopping.set()
        for run in runs:
            run.result(PATIENCE)
    check_rows(cluster, writers)


def writers_survive_many_leader_kills(workspace):
    writers_survive_leader_kill(workspace, scaled(20, 100, 500))


SCENES = scenes(writers_survive_leader_kill, soak=(writers_survive_many_leader_kills,),
                memory=(writers_survive_leader_kill,), threads=(writers_survive_leader_kill,))
