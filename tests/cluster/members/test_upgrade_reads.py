"""A rolling upgrade from format 2 to format 3 under writers and fresh readers: no read is stale, in any mix of libraries and owners.

Each node has a writer and a reader with the previous library, which reads at `linearizable`, and a pair with this one, which reads at `current`.
All four stay attached to the end. A previous release that knows format 3 is held at format 2 by format_max.
"""
import collections
import contextlib
import hashlib
import itertools
import os
import pathlib
import sys
import threading

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import BUILD, PATIENCE_MS, STEADY, Cluster, host_environment, scaled, scenes, wait_until  # noqa: E402
from harness.hosts import Python, Refused  # noqa: E402
from harness.links import Links  # noqa: E402
from harness.previous_release import previous_build  # noqa: E402
from releases import lead, newest_format  # noqa: E402

ROUNDS = scaled(2, 50, 500)  # writes of each writer and reads of each reader, in each mix of versions
OLD, NEW = "old", "new"
LEVELS = {OLD: "linearizable", NEW: "current"}
HELD = {"HQL_FORMAT_MAX": "2"}
# What a restart may cause. No such answer is an acknowledgement.
PASSING = ("HQL_NOT_STARTED", "HQL_STOPPED", "HQL_NO_QUORUM", "HQL_TIMEOUT", "HQL_UNKNOWN_OUTCOME", "HQL_LEASE_LOST", "HQL_COMMITTED")
WRITES = ("INSERT OR REPLACE INTO marks VALUES (?, ?)", "SELECT hql_execute('INSERT INTO marks VALUES (?1, ?2) "
          "ON CONFLICT DO UPDATE SET n = max(n, ?2)', ?, ?)")
FARTHER_S = 0.006  # of one node, so that the others commit without it


class Load:
    """Each writer raises its own row. Each reader reads all rows as soon as one more write is acknowledged."""

    def __init__(self, cluster, folders):
        self.folders = folders
        self.cluster, self.programs, self.threads, self.failures = cluster, [], [], []
        self.acknowledged, self.done, self.last_errors = {}, collections.Counter(), {}
        self.changed, self.ending = threading.Condition(), False

    def start(self):
        for server in self.cluster.servers:
            writers = {f"the {library} writer on node {server.node_id}": self.attach(server, library, "local") for library in LEVELS}
            self.spawn(self.write, writers)
            for library, level in LEVELS.items():
                self.spawn(self.read, f"the {library} reader on node {server.node_id}", self.attach(server, library, level))
        self.wait()

    def attach(self, server, library, level):
        program = Python(self.cluster.dir, errors=os.path.join(self.cluster.dir, "programs.log"), env=host_environment(HQL_BIN=""),
                         extension=os.path.join(self.folders[library], "lib", "libhiqlite"))
        self.programs.append(program)
        program.ask("SELECT hql_start(?)", server.config)
        program.ask("SELECT hql_barrier()")
        program.open("app", f"file:hiqlite.db?vfs=hiqlite&consistency={level}")
        program.ask(f"PRAGMA busy_timeout = {PATIENCE_MS}", on="app")
        return program

    def spawn(self, work, *arguments):
        def run():
            try:
                work(*arguments)
            except Exception as error:
                self.failures.append(error)
        self.threads.append(threading.Thread(target=run, daemon=True))
        self.threads[-1].start()

    def ask(self, name, program, sql, *parameters):
        """The rows; None after an error."""
        try:
            rows = program.ask(sql, *parameters, on="app")
        except Refused as refused:
            assert any(code in str(refused) for code in PASSING), f"{name}: {refused}"
            self.last_errors[name] = str(refused)
            return None
        self.done[name] += 1
        return rows

    def write(self, writers):
        for n, (sql, (name, program)) in enumerate(itertools.cycle(itertools.product(WRITES, writers.items()))):
            if self.ending:
                return
            if self.ask(name, program, sql, name, n) is not None:
                with self.changed:
                    self.acknowledged = self.acknowledged | {name: n}
                    self.changed.notify_all()

    def read(self, name, program):
        wanted = {}
        while not self.ending:
            with self.changed:
                self.changed.wait_for(lambda last=wanted: self.acknowledged != last or self.ending)
                wanted = self.acknowledged
            if (rows := self.ask(name, program, "SELECT writer, n FROM marks")) is not None:
                missing = {writer: n for writer, n in wanted.items() if dict(rows).get(writer, -1) < n}
                assert not missing, f"a stale read of {name}: {rows} lacks {missing}"

    def wait(self):
        """Until each program has had ROUNDS more answers."""
        before = self.done.copy()

        def reached():
            if self.failures:
                raise self.failures[0]
            return sum(count >= ROUNDS for count in (self.done.copy() - before).values()) == len(self.programs)
        try:
            wait_until(reached, "writes and reads of each program")
        except AssertionError:
            print(f"answers in this wait: {dict(self.done - before)}\nlast errors: {self.last_errors}")
            raise

    def finish(self):
        with self.changed:
            self.ending = True
            self.changed.notify_all()
        for thread in self.threads:
            thread.join()
        if self.failures:
            raise self.failures[0]
        for program in self.programs:
            assert program.end() == 0
        print(f"{sum(count for name, count in self.done.items() if 'reader' in name)} reads, none stale")


class Upgrade:
    def __init__(self, workspace, old_build):
        self.folders = {OLD: os.path.abspath(old_build), NEW: os.path.abspath(BUILD)}
        self.old_knows_format_3 = newest_format(old_build, workspace) >= 3
        self.cluster = Cluster(workspace, 3, STEADY)
        self.links, self.load = Links(self.cluster), Load(self.cluster, self.folders)

    def start(self, server, release, **environment):
        server.program = os.path.join(self.folders[release], "bin", "hiqlite")
        server.start(**(HELD if release == OLD and self.old_knows_format_3 else environment))

    def restart(self, server, release, **environment):
        server.run("status", "--wait", "redundant")
        server.stop()
        self.start(server, release, **environment)
        self.work()

    def work(self):
        """Each node is the far one for a while."""
        for server in self.cluster.servers:
            self.links.farther_s = {server.node_id: FARTHER_S}
            self.load.wait()

    def formats(self):
        """A release from before the format numbers shows none."""
        return {server.status().get("cluster_format", 2) for server in self.cluster.servers}


@contextlib.contextmanager
def old_cluster_under_load(workspace, old_build):
    upgrade = Upgrade(workspace, old_build)
    try:
        for server in upgrade.cluster.servers:
            upgrade.start(server, OLD)
        upgrade.cluster.wait_healthy().servers[0].execute("CREATE TABLE marks(writer TEXT PRIMARY KEY, n INTEGER)")
        upgrade.load.start()
        upgrade.work()
        yield upgrade
    finally:
        for program in upgrade.load.programs:
            program.kill()
        upgrade.cluster.kill()
        upgrade.links.close()


def stored_files(server):
    """Without the files that say who runs the node."""
    passing = ("lock", "node.json", "paths", "paths.mark", "reserve", "server", "server.protection", "users", "writers")
    return {path: hashlib.sha256(path.read_bytes()).hexdigest() for path in pathlib.Path(server.data_dir).rglob("*")
            if path.is_file() and path.name not in passing}


def check_old_program_refuses(upgrade, server):
    server.stop()
    before = stored_files(server)
    server.program = os.path.join(upgrade.folders[OLD], "bin", "hiqlite")
    done = server.run("serve", check=False)
    assert done.returncode != 0 and "HQL_NEWER_FORMAT" in done.stderr, done.stderr
    assert stored_files(server) == before
    upgrade.start(server, NEW)
    upgrade.cluster.wait_healthy().wait_equal()


def raise_format(workspace, old_build):
    with old_cluster_under_load(workspace, old_build) as upgrade:
        cluster = upgrade.cluster
        first, second, third = cluster.servers
        lead(cluster, third)
        upgrade.restart(first, NEW)  # an old leader with a new follower
        lead(cluster, first)
        upgrade.restart(second, NEW)  # a new leader with an old follower
        assert upgrade.formats() == {2}
        assert first.status()["read_lease"] == second.status()["read_lease"] == "unavailable"
        upgrade.restart(third, NEW)
        wait_until(lambda: upgrade.formats() == {3}, "format 3")
        for server in cluster.servers:
            wait_until(lambda server=server: server.status()["read_lease"] == "held", f"a read lease of node {server.node_id}")
        upgrade.work()  # the old libraries write, and the new ones read under leases
        upgrade.load.finish()
        cluster.wait_equal()
        if not upgrade.old_knows_format_3:
            check_old_program_refuses(upgrade, third)


def format_max_is_lifted(workspace):
    """This release on both sides: a rolling restart without the setting."""
    raise_format(workspace, BUILD)


def ends_at_format_3(workspace):
    raise_format(workspace, previous_build())


def held_at_format_2_and_downgraded(workspace):
    with old_cluster_under_load(workspace, previous_build()) as upgrade:
        for release, environment in ((NEW, HELD), (OLD, {})):
            for server in upgrade.cluster.servers:
                upgrade.restart(server, release, **environment)
            assert upgrade.formats() == {2}
        upgrade.load.finish()
        upgrade.cluster.wait_equal()


SCENES = scenes(slow=(format_max_is_lifted,), outside=(ends_at_format_3, held_at_format_2_and_downgraded))
