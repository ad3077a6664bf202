"""What the tests of the level `current` share: three nodes, of which node 1 leads and node 3 is farther away.

Nodes 1 and 2 commit without node 3. So a write that does not wait for the lease of node 3 is answered before it arrives there.
"""
import contextlib
import fcntl
import json
import os
import struct
import termios

from harness import PATIENCE_MS, STEADY, Cluster, host_environment, read_proc, wait_until
from harness.hosts import Python
from harness.links import Links

URI = "file:hiqlite.db?vfs=hiqlite"
SELECT, UPDATE = "SELECT n FROM t", "UPDATE t SET n = ?"
FARTHER_S = 0.006  # each way; a lease needs a round trip of less than 50 ms


class Nodes:
    """The table t has one row. `n` is the last number that was given out for it."""

    def __init__(self, workspace, overrides):
        self.folder, self.programs, self.n = workspace.path, [], 0
        self.cluster = Cluster(workspace, 3, STEADY + overrides)
        self.links = Links(self.cluster)
        self.leader, self.near, self.far = self.cluster.servers

    def form(self, owners, environments):
        """The nodes in `owners` run in programs, which are then in self.owners. The others run in `hiqlite serve`."""
        def start(server):
            environment = {"HQL_COMMIT_TIMEOUT_MS": str(PATIENCE_MS)} | environments.get(server.node_id, {})
            if server.node_id in owners:
                self.owners[server.node_id] = self.host(**environment)
                self.owners[server.node_id].ask("SELECT hql_start(?)", server.config)
            else:
                server.start(**environment)
        self.owners = {}
        start(self.leader)
        start(self.far)
        self.near.start(HQL_ELECTION_TIMEOUT_MS="180")  # only for the first election, which would take seconds
        self.leader.run("status", "--wait", "redundant")
        self.writer = self.owners.get(1) or self.attach(self.leader, level=None)
        self.near.stop()
        start(self.near)
        self.leader.run("status", "--wait", "redundant")
        self.writer.ask("SELECT hql_transfer_leader(1)")
        self.writer.ask("SELECT hql_execute('CREATE TABLE t AS SELECT 0 AS n')")
        for program in {self.writer, *self.owners.values()}:
            connect(program, "current")
        self.links.farther_s = {3: FARTHER_S}

    def host(self, before="", **environment):
        """A program that starts no server when the owner of its node dies."""
        environment = host_environment(HQL_BIN="", **environment)
        self.programs.append(Python(self.folder, errors=os.path.join(self.folder, "programs.log"), env=environment, before=before))
        return self.programs[-1]

    def attach(self, server, level="current", before=""):
        program = self.host(before)
        program.ask("SELECT hql_start(?)", server.config)
        if level:
            connect(program, level)
        return program

    def restart(self, server, **environment):
        server.kill()
        server.start(HQL_COMMIT_TIMEOUT_MS=str(PATIENCE_MS), **environment)

    def next(self):
        self.n += 1
        return self.n

    def write(self):
        self.writer.ask(UPDATE, self.next(), on="local")
        return self.n

    def is_read_without_a_message(self, read):
        """Any answer of another node would have to arrive during the read."""
        before = self.links.bytes_to[3]
        read()
        return self.links.bytes_to[3] == before


@contextlib.contextmanager
def three_nodes(workspace, overrides="", owners=(), environments=None):
    nodes = Nodes(workspace, overrides)
    try:
        nodes.form(owners, environments or {})
        yield nodes
    finally:
        for program in nodes.programs:
            program.kill()
        nodes.cluster.kill()
        nodes.links.close()


def connect(program, level):
    """Opens the connections "local" and "fresh"."""
    program.ask("SELECT hql_barrier()")
    for name, uri in (("local", URI), ("fresh", f"{URI}&consistency={level}")):
        program.open(name, uri)
        program.ask(f"PRAGMA busy_timeout = {PATIENCE_MS}", on=name)


def read(program, on="fresh"):
    return program.ask(SELECT, on=on)[0][0]


def status(program):
    return json.loads(program.ask("SELECT hql_status()")[0][0])


def lease(program):
    return status(program)["read_lease"]


def hold_lease(program):
    wait_until(lambda: read(program) is not None and lease(program) == "held", "a read lease")


def events(program, kind):
    return [text for (text,) in program.ask("SELECT text FROM hql_events WHERE kind = ?", kind)]


def send(program, sql, *parameters, on=""):
    """program.take_answer() gives the result."""
    program.send(json.dumps({"on": on, "sql": sql, "parameters": parameters}))


def begin_read(program):
    """Returns when the program has answered the read, or waits inside of it."""
    def is_asleep():
        (unread,) = struct.unpack("i", fcntl.ioctl(program.process.stdin, termios.FIONREAD, bytes(4)))
        return unread == 0 and ") S " in read_proc(f"/proc/{program.process.pid}/stat")
    send(program, SELECT, on="fresh")
    wait_until(is_asleep, "the program to begin its read")
