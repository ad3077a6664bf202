"""docs/operations/upgrade.md: three nodes get a new version one after the other, while applications on each of them write. Their
plain SQL has a busy timeout and notices nothing. Every acknowledged write is on every node exactly once.
Then a backup is restored, and a machine replaced.

The old version is the previous release, or the build that HQL_PREVIOUS names."""
import json
import os
import re
import shutil
import subprocess
import sys
import threading
from collections import Counter

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import BUILD, PATIENCE, STEADY, Cluster, Server, host_environment, read_plain, scaled, scenes, wait_until  # noqa: E402
from harness.http_client import api, ask  # noqa: E402
from harness.previous_release import previous_build, version_of  # noqa: E402
from releases import install, lead  # noqa: E402

ROUNDS = scaled(3, 50, 500)  # writes of each way by each application, in each mix of versions

# It takes turns with the four ways to write, and prints the outcome of each write.
# Plain SQL handles no error: whatever its busy timeout does not absorb ends it. But once it may be told to run a transaction again: on a machine that
# has too much to do, the leader may change in the middle of it without being asked.
# A function may fail while its node restarts. The error says whether the write is surely absent.
APPLICATION = r"""
import itertools, select, sqlite3, sys
extension, config, name, version = sys.argv[1:]
boot = sqlite3.connect(":memory:", isolation_level=None)
boot.enable_load_extension(True)
boot.load_extension(extension)
assert boot.execute("SELECT hql_version()").fetchone() == (version,)
boot.execute("SELECT hql_start(?)", (config,)).fetchone()
db = sqlite3.connect("file:hiqlite.db?vfs=hiqlite", uri=True, timeout=120)
FUNCTIONS = {"execute": "hql_execute('INSERT INTO t VALUES (?)', ?)", "put": "hql_cache_put('c', ?, 1)", "count": "hql_counter_add(?)"}
ABSENT = ("HQL_NOT_STARTED", "HQL_STOPPED", "HQL_NO_QUORUM", "HQL_TIMEOUT")
again = False

def plain(key):
    global again
    try:
        with db:
            db.execute("INSERT INTO t VALUES (?)", (key,))
            db.execute("SELECT hql_counter_add(?)", (key,)).fetchone()
        return "acknowledged"
    except sqlite3.Error as error:
        why = boot.execute("SELECT hql_last_error()").fetchone()[0]
        print(f"{key}: {error}; {why}", file=sys.stderr)
        if again or "run the transaction again" not in why or "the owner of the node has gone" in why:
            raise
        again = True
        return "absent"

def call(way, key):
    try:
        boot.execute("SELECT " + FUNCTIONS[way], (key,)).fetchone()
        return "acknowledged"
    except sqlite3.Error as error:
        print(f"{key}: {error}", file=sys.stderr)
        if "HQL_UNKNOWN_OUTCOME" in str(error):
            return "unknown"
        if any(code in str(error) for code in ABSENT):
            return "absent"
        raise

for number, way in enumerate(itertools.cycle(["plain", *FUNCTIONS])):
    if select.select([sys.stdin], [], [], 0)[0]:
        break
    key = f"{name}-{number}"
    print(way, key, plain(key) if way == "plain" else call(way, key), flush=True)
"""
PLACES = {"plain": ("rows", "counters"), "execute": ("rows",), "put": ("cache",), "count": ("counters",)}  # where each way leaves its key
TIMES = {"acknowledged": (1,), "absent": (0,), "unknown": (0, 1)}


class Application(threading.Thread):
    def __init__(self, name, server, folder):
        super().__init__(daemon=True)
        self.name, self.writes, self.acknowledged = name, [], Counter()
        self.errors = f"{server.config}.{name}"
        words = ["/usr/bin/python3", "-c", APPLICATION, os.path.join(folder, "lib", "libhiqlite"), server.config, self.name, version_of(folder)]
        with open(self.errors, "wb") as log:
            self.process = subprocess.Popen(words, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, text=True, env=host_environment())
        self.start()

    def run(self):
        for line in self.process.stdout:
            way, key, outcome = line.split()
            self.writes.append((way, key, outcome))
            self.acknowledged[way] += outcome == "acknowledged"

    def complaints(self):
        with open(self.errors, encoding="utf-8") as log:
            return f"{self.name}: {log.read()}"

    def finish(self):
        self.process.stdin.close()
        assert self.process.wait(4 * PATIENCE) == 0, self.complaints()
        self.join()


def wait_for_writes(applications, count):
    """Until each application has had `count` more writes of each way acknowledged."""
    goals = [(application, {way: application.acknowledged[way] + count for way in PLACES}) for application in applications]

    def reached():
        for application in applications:
            assert application.is_alive(), application.complaints()
        return all(application.acknowledged[way] >= goal[way] for application, goal in goals for way in PLACES)
    wait_until(reached, f"{count} more writes of each way by each application", 4 * PATIENCE)


def check_writes(server, applications):
    """Every acknowledged write is on this node once, no refused one is, and nothing else is."""
    server.execute("SELECT hql_barrier()")
    counters = server.run("shell", "hiqlite.db", "SELECT name, value FROM hql_counters").stdout.split()
    found = {"rows": Counter(read_plain(server.file(), "SELECT key FROM t")),
             "counters": Counter({name: int(value) for name, value in (line.split("|") for line in counters)}),
             "cache": Counter(server.run("shell", "hiqlite.db", "SELECT key FROM hql_cache_keys('c')").stdout.split())}
    for application in applications:
        for way, key, outcome in application.writes:
            times = {found[place].pop(key, 0) for place in PLACES[way]}
            assert len(times) == 1 and min(times) in TIMES[outcome], f"node {server.node_id} has {key} {times} times: {way}, {outcome}"
    assert not any(found.values()), f"node {server.node_id} has what nobody wrote: {found}"
    assert read_plain(server.file(), "PRAGMA integrity_check") == ["ok"]


def listed_versions(server):
    status, text = ask(api(server), "/nodes")
    assert status == 200, text
    return {node: entry["version"] for node, entry in json.loads(text).items()}


PAGE = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "..", "docs", "operations", "upgrade.md")
done = set()  # commands, as the page has them


def operate(server, *words):
    done.add(" ".join(["hiqlite", words[0], *map(os.path.basename, words[1:])]))
    return server.run(*words)


def check_page():
    with open(PAGE, encoding="utf-8") as page:
        operations = page.read().split("\n## Rolling upgrade\n")[1].split("\n## ")[0]
    wanted = set(re.findall(r"^hiqlite .*", operations, re.M))
    assert wanted and wanted <= done, wanted - done


def use_from_other_release(server, folder):
    """The command and the library in `folder` work with this node."""
    client = Server(server.config, server.data_dir, server.node_id)
    client.program = os.path.join(folder, "bin", "hiqlite")
    client.run("status", "--wait", "healthy")
    assert client.status()["pid"] == server.process.pid
    number = int(client.execute("INSERT INTO commands DEFAULT VALUES RETURNING rowid").stdout)
    assert client.run("shell", "hiqlite.db", "SELECT max(rowid) FROM commands").stdout == f"{number}\n"


def node_by_node(workspace):
    previous = previous_build()
    before, after = version_of(previous), version_of(BUILD)
    cluster = Cluster(workspace, 3, STEADY)
    first, second, third = cluster.servers
    folders = {server: os.path.join(workspace.path, f"installed{server.node_id}") for server in cluster.servers}
    applications, restarts = [], Counter()

    def restart(server, source):
        operate(server, "status", "--wait", "redundant")
        install(source, folders[server])
        server.stop()
        if not restarts:
            wait_for_writes(applications[:1], 1)  # it has started an owner for the node, which makes room for the service
        restarts[server] += 1
        server.start()
        wait_for_writes(applications, ROUNDS)
        assert server.status()["version"] == version_of(source)

    try:
        for server, folder in folders.items():
            install(previous, folder)
            server.program = os.path.join(folder, "bin", "hiqlite")
        cluster.start()
        for server in cluster.servers:
            operate(server, "status", "--wait", "healthy")
            assert server.status()["version"] == before
        first.execute("CREATE TABLE t(key TEXT)")  # not unique: a write that is applied twice shows
        first.execute("CREATE TABLE commands(x)")
        cluster.wait_equal()
        lead(cluster, third)
        # Three keep the previous library to the end. One has the new library from the start.
        applications = [Application(f"old{server.node_id}", server, folder) for server, folder in folders.items()]
        applications.append(Application("new3", third, BUILD))
        wait_for_writes(applications, ROUNDS)
        restart(first, BUILD)  # an old leader with a new follower
        wait_until(lambda: listed_versions(first) == {"1": after, "2": before, "3": before}, "/nodes to show the version of each node")
        use_from_other_release(first, previous)
        use_from_other_release(third, BUILD)
        status = first.status()
        assert status["cluster_format"] == min(member["format"] for member in status["members"]) <= status["format"], status
        lead(cluster, first)  # a new leader with old followers
        wait_for_writes(applications, ROUNDS)
        restart(first, previous)  # the way back is open while an old node is a member
        restart(first, BUILD)
        lead(cluster, third)
        restart(second, BUILD)  # an old leader with only new followers
        restart(third, BUILD)
        for application in applications:
            application.finish()
            failed = sum(outcome != "acknowledged" for _, _, outcome in application.writes)
            assert failed <= len(PLACES) * restarts.total(), application.complaints()
        for server in cluster.servers:
            wait_until(lambda node=server: (now := node.status())["cluster_format"] == now["format"], "the cluster to use the newest format")
            status = server.status()
            assert (status["version"], status["pid"]) == (after, server.process.pid), status
            check_writes(server, applications)
        operate(cluster.servers[0], "status", "--wait", "redundant")
        operate(cluster.servers[0], "backup")
        copy = os.path.join(workspace.path, "before.db")
        operate(cluster.servers[0], "restore", "-o", copy)
        assert read_plain(copy, "SELECT count(*) FROM t") == read_plain(cluster.servers[0].file(), "SELECT count(*) FROM t")
        replaced = cluster.servers[2]
        replaced.stop()
        shutil.rmtree(replaced.data_dir)
        replaced.start()
        operate(replaced, "status", "--wait", "redundant")
        check_page()
        cluster.wait_equal()
        check_writes(replaced, applications)
        outcomes = Counter(outcome for application in applications for _, _, outcome in application.writes)
        print(f"writes while {before} became {after}: {dict(outcomes)}")
        cluster.stop()
    finally:
        for application in applications:
            application.process.kill()
        cluster.kill()


SCENES = scenes(outside=(node_by_node,), gate=True)
