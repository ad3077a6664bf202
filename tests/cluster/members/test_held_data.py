"""Nodes that hold data which they cannot use never form an empty cluster by themselves, and the remedy that they name works.
Also the two other decisions about a node's place: when `bootstrap --force` asks, and when a replacement server ends."""
import glob
import json
import os
import re
import shutil
import signal
import subprocess
import sys
import types
import urllib.error
import urllib.request

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import BIN, PATIENCE, STEADY, Cluster, host_environment, read_plain, scenes, wait_until  # noqa: E402
from harness.hosts import Python  # noqa: E402


def with_row(workspace, count=3):
    cluster = Cluster(workspace, count, STEADY).start().wait_healthy()  # an election would fail the import
    cluster.servers[0].execute("CREATE TABLE t AS SELECT 7 AS a")
    cluster.wait_equal()
    return cluster


def spoil(server, pattern):
    paths = glob.glob(os.path.join(server.data_dir, pattern))
    assert paths, pattern
    for path in paths:
        with open(path, "r+b") as file:
            file.write(b"\xa5" * min(os.path.getsize(path), 2 << 20))


def force(server, *words):
    return subprocess.run([BIN, "bootstrap", "--force", "-c", server.config, *words], stdin=subprocess.DEVNULL, capture_output=True,
                          text=True, check=False, env=host_environment(), timeout=4 * PATIENCE)


def waits(server, *texts):
    """Connected to all others, it says why it waits: in its status, in an error, and as a warning in its log. Returns that text."""
    def told():
        status = server.status()
        return status and not status["missing"] and all(text in status["last_error"] for text in texts) and status
    status = wait_until(told, f"node {server.node_id} to say {texts}")
    assert status["state"] == "waiting_for_nodes", status
    # Many ticks long: time enough to form a cluster.
    write = server.execute("CREATE TABLE probe(a)", timeout_ms=300, check=False)
    assert "HQL_WAITING_FOR_NODES" in write.stderr, write
    warnings = "".join(line for line in server.tail(1000).splitlines() if " W node: " in line)
    for text in (*texts, "bootstrap --force --yes", "hql_import("):
        assert text in write.stderr and text in warnings, (text, write.stderr, warnings)
    return status["last_error"]


def follow_the_advice(workspace, cluster, forced, newest, advice):
    asked = force(forced)
    assert asked.returncode == 2 and "EMPTY" in asked.stdout and "--yes" in asked.stderr, asked
    assert forced.status()["state"] == "waiting_for_nodes"
    done = force(forced, "--yes")
    assert done.returncode == 0, done
    cluster.wait_healthy()
    host = Python(workspace.path)
    try:
        host.ask("SELECT hql_start(?)", newest.config)
        host.ask(re.search(r"SELECT hql_import\(.*?\)", advice)[0].replace("NAME", "hiqlite.db"))
        assert host.end() == 0
    finally:
        host.kill()
    newest.execute("INSERT INTO t VALUES (8)")
    cluster.wait_equal()
    for server in cluster.servers:
        assert read_plain(server.file(), "SELECT a FROM t; PRAGMA integrity_check") == ["7", "8", "ok"]
        assert server.status()["last_error"] == ""


def no_node_can_read_its_files(workspace):
    """Another file on each node. They were killed, so the row is in the -wal files."""
    cluster = with_row(workspace)
    cluster.kill()
    causes = (("meta", "the meta file is missing or damaged"), ("id", "the id file is missing or damaged"), ("log/*.seg", "log"))
    for server, (pattern, _) in zip(cluster.servers, causes, strict=True):
        spoil(server, pattern)
    cluster.start()
    for server, (_, cause) in zip(cluster.servers, causes, strict=True):
        [kept] = glob.glob(server.data_dir + "/db.aside-*")
        assert f" W {server.data_dir}/db was quarantined as {kept}\n" in server.tail(1000)
        waits(server, kept, cause)
    cluster.kill()
    one, two, _ = cluster.start().servers
    advice = waits(one, "the meta file is missing or damaged")
    try:
        raise AssertionError(urllib.request.urlopen(f"http://{one.status()['api_addr']}/ready", timeout=PATIENCE).read())
    except urllib.error.HTTPError as refused:
        assert refused.code == 503 and "last_error" in json.load(refused)["error"]
    follow_the_advice(workspace, cluster, two, one, advice)


def one_holds_data_and_the_others_are_empty(workspace):
    """The one with the data also dies in the middle of setting it aside."""
    cluster = with_row(workspace)
    cluster.stop()
    one, two, three = cluster.servers
    for server in (one, two):
        shutil.rmtree(server.data_dir)
    spoil(three, "meta")
    three.start(wait_ready=False, HQL_FAULT="env.rename:kill:4")
    assert three.process.wait(timeout=PATIENCE) == -signal.SIGKILL
    assert glob.glob(three.data_dir + "/id.aside-*") and os.path.exists(three.file()), os.listdir(three.data_dir)
    cluster.start()
    waits(one, "held by node 3 (")
    follow_the_advice(workspace, cluster, one, three, waits(three, "the meta file is missing or damaged"))


def single_node_that_once_had_peers(workspace):
    """Its configuration names no other node, so it would be its own cluster at once."""
    cluster = with_row(workspace, 2)
    cluster.stop()
    one = cluster.servers.pop(0)
    cluster.servers = [one]
    keep_only_itself(one)
    shutil.rmtree(one.data_dir + "/log")
    one.start()
    follow_the_advice(workspace, cluster, one, one, waits(one, "the log is missing"))


def keep_only_itself(server):
    with open(server.config) as file:
        text = file.read()
    own = re.search(rf'"{server.node_id} \S+ \S+"', text)[0]
    text, count = re.subn(r"(?ms)^nodes = \[.*?\]", f"nodes = [{own}]", text)
    assert count == 1, text
    with open(server.config, "w") as file:
        file.write(text)


def first_start_needs_no_confirmation(workspace):
    two = Cluster(workspace, 3).servers[1].start()
    done = force(two)
    assert (done.returncode, done.stdout) == (0, "cluster formed\n"), done
    assert two.status()["state"] == "healthy"


def replacement_server_of_a_member_stays(workspace):
    """Four servers without users: a member from its configuration, one that gets a peer while it runs, one that joins it, and a node alone.
    The last one starts last, so when it has ended, the time of the others has passed too."""
    def cluster_in(name, count):
        folder = types.SimpleNamespace(path=os.path.join(workspace.path, name))
        os.mkdir(folder.path)
        return Cluster(folder, count)
    while_used = ("serve", "--while-used")
    listed = cluster_in("listed", 3).servers[0].start(command=while_used)
    grown, joined = cluster_in("grown", 2).servers
    for server in (grown, joined):
        keep_only_itself(server)
    user = Python(workspace.path)  # without one, the server may end before its peer comes
    grown.start(command=while_used)
    user.ask("SELECT hql_start(?)", grown.config)
    assert grown.status()["alone"]
    joined.start(command=("join", grown.status()["raft_addr"]))
    joined.run("status", "--wait", "redundant", "--timeout", str(int(PATIENCE * 1000)))
    assert user.end() == 0
    joined.stop()
    joined.start(command=while_used)
    alone = cluster_in("alone", 1).servers[0].start(command=while_used)
    assert alone.process.wait(timeout=PATIENCE) == 0
    for server in (listed, grown, joined):
        assert server.alive() and server.status()["alone"] is False, server.tail()


SCENES = scenes(single_node_that_once_had_peers, first_start_needs_no_confirmation,
                slow=(no_node_can_read_its_files, one_holds_data_and_the_others_are_empty, replacement_server_of_a_member_stays))
