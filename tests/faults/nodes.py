"""The processes of a run. Each node has two applications: the first one runs the node, and the second one attaches.

When an owner dies, the product starts a detached `hiqlite serve` in its place. This process adopts such orphans (PR_SET_CHILD_SUBREAPER),
so it can find them among its own children, end them, and see how they ended.
"""
import contextlib
import ctypes
import glob
import http.client
import itertools
import json
import os
import shutil
import signal

from harness import EXTENSION, PATIENCE, Cluster, host_environment, read_proc, wait_until
from harness.hosts import Driver
from harness.links import Links
from lost_commit import DATABASE as LOST_DATABASE

APPLICATION = os.path.join(os.path.dirname(os.path.abspath(__file__)), "application.py")
APPLICATIONS_PER_NODE = 2
DELAY_S = 0.0004  # of a healthy link, each way
PR_SET_CHILD_SUBREAPER = 36


def children(parent="self"):
    return [int(pid) for path in glob.glob(f"/proc/{parent}/task/*/children") for pid in read_proc(path).split()]


def descendants(parent="self"):
    return [pid for child in children(parent) for pid in (child, *descendants(child))]


def thread_states(pid):
    """The letters of proc(5), such as T for stopped and Z for ended. Empty if the process is gone."""
    return {stat.rpartition(")")[2].split()[0] for path in glob.glob(f"/proc/{pid}/task/*/stat") if (stat := read_proc(path))}


def send_signal(pid, number):
    with contextlib.suppress(ProcessLookupError):  # a program of test_drivers.py may end by itself
        os.kill(pid, number)


class Node:
    def __init__(self, nodes, server):
        self.nodes, self.server, self.id = nodes, server, server.node_id
        self.raft_port = nodes.cluster.first_port + self.id - 1
        self.api_port = self.raft_port + 100
        self.apps, self.lives = [], itertools.count(1)

    def start(self):
        """Starts the applications that are missing. Does not wait for a leader."""
        while len(self.apps) < APPLICATIONS_PER_NODE:
            nodes, name = self.nodes, f"n{self.id}p{next(self.lives)}"
            words = ["/usr/bin/python3", "-B", APPLICATION, EXTENSION, self.server.config, self.id, name, nodes.seed, nodes.clock.start]
            environment = host_environment(HQL_LOG_LEVEL="info", **next(nodes.sqlites))
            app = Driver([str(word) for word in words], nodes.folder, environment, self.server.log_path)
            app.name = name
            self.apps.append(app)
            app.line()
            if nodes.loaded:
                app.send("go")

    def status(self):
        """Empty when the node does not answer."""
        try:
            with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.api_port, timeout=2)) as connection:
                connection.request("GET", "/status")
                answer = connection.getresponse()
                return json.load(answer) if answer.status == 200 else {}
        except (OSError, http.client.HTTPException):
            return {}

    def owner(self):
        """The id of the process that runs the node."""
        def own_pid():
            return (pid := self.status().get("pid")) in descendants() and pid
        return wait_until(own_pid, f"a process of this test to answer for node {self.id}")

    def attached(self):
        owner = self.owner()
        return [app.process.pid for app in self.apps if app.process.pid != owner]

    def successors(self):
        return [pid for pid in self.nodes.orphans() if self.server.config in read_proc(f"/proc/{pid}/cmdline")]

    def pids(self):
        return [app.process.pid for app in self.apps] + self.successors()

    def kill(self, pids):
        for pid in pids:
            os.kill(pid, signal.SIGKILL)
        for pid in pids:
            if app := next((app for app in self.apps if app.process.pid == pid), None):
                self.apps.remove(app)
                app.process.communicate()
            else:
                os.waitpid(pid, 0)

    def kill_all(self):
        def gone():
            self.kill(pids := self.pids())
            return not pids and all(read_proc(f"/proc/{pid}/cmdline") for pid in self.nodes.orphans())  # empty during an exec
        wait_until(gone, f"the processes of node {self.id} to end")

    def wipe(self):
        self.kill_all()
        shutil.rmtree(self.server.data_dir)

    def ask(self, sql, *words):
        """What `hiqlite exec` prints."""
        return self.server.run("exec", *words, sql).stdout.strip()


class Nodes:
    NODE = Node
    ENDINGS = ()  # signals that may end an orphan without being a crash

    def __init__(self, workspace, count, pipeline, seed, clock, report, sqlites=({},)):
        """`sqlites` has the variables that select each SQLite library. The applications take them in turn."""
        if ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) != 0:
            raise OSError("prctl(PR_SET_CHILD_SUBREAPER) failed")
        self.folder, self.seed, self.clock, self.report = workspace.path, seed, clock, report
        self.pipeline, self.sqlites = pipeline, itertools.cycle(sqlites)
        self.backup_dir = os.path.join(self.folder, "backup")
        self.cluster = Cluster(workspace, count, f'pipeline = "{pipeline}"\nbackup_continuous = true\nbackup_dir = "{self.backup_dir}"\n',
                               default_limits=True)
        self.links = Links(self.cluster, DELAY_S)
        self.all = [self.NODE(self, server) for server in self.cluster.servers]
        self.loaded = False

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for node in self.all:
            node.kill_all()
        self.links.close()

    def apps(self):
        return [app for node in self.all for app in node.apps]

    def orphans(self):
        """The living children that are no applications. Reports those that have crashed."""
        living = []
        for pid in set(children()) - {app.process.pid for app in self.apps()}:
            ended, status = os.waitpid(pid, os.WNOHANG)
            if not ended:
                living.append(pid)
            elif os.WIFSIGNALED(status) and os.WTERMSIG(status) not in self.ENDINGS:
                self.report.violation("a server crashed", f"process {pid}: signal {os.WTERMSIG(status)}, before {self.clock.now() / 1e9:.3f} s")
        return living

    def start_load(self):
        self.loaded = True
        for app in self.apps():
            app.send("go")

    def late_clients(self, command):
        """Sends "prove" or "stop" to every application (application.py). Returns {node: the clients that were late}."""
        for app in self.apps():
            assert app.process.poll() is None, f"application {app.name} has ended by itself with status {app.process.returncode}"
            app.send(f"{command} {2 * PATIENCE}")
        late = {node: [client for app in node.apps for client in json.loads(app.line())] for node in self.all}
        for app in self.apps():
            app.send("resume")
        return {node: clients for node, clients in late.items() if clients}

    @contextlib.contextmanager
    def lost_commit(self, node, rng, lose_quorum, overtake):
        """The load of the fault `lose_quorum`, on `node`. It calls lose_quorum(), and then overtake(SQL, database). The block heals the links."""
        app = rng.choice(node.apps)

        def order(step):
            app.send(f"lose {step}")
            app.line()
        order("prepare")
        lose_quorum()
        order("start")
        overtake("UPDATE padding SET text = random()", LOST_DATABASE)
        yield
        order("finish")

    def leader(self, among=None):
        def find():
            return next((node for node in among or self.all if node.status().get("role") == "leader"), None)
        return wait_until(find, "a leader")

    def wait_redundant(self):
        """Every node votes and has caught up, so one may lose its data."""
        def redundant():
            statuses = [node.status() for node in self.all]
            lives = {(node.id, status.get("incarnation"), "voter") for node, status in zip(self.all, statuses, strict=True)}
            return all(status.get("redundant") and {(m["id"], m["incarnation"], m["role"]) for m in status["members"]} == lives
                       for status in statuses)
        wait_until(redundant, "every node to be a voter that has caught up", 2 * PATIENCE)
