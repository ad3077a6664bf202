"""Many databases in one cluster, under a low limit of descriptors: most of them rest, and all of them work."""
import contextlib
import http.client
import json
import os
import resource
import socket
import sqlite3
import sys
import threading
import urllib.request

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import STEADY, Cluster, scaled, scenes, wait_until  # noqa: E402
from harness.hosts import Python, Refused  # noqa: E402

DESCRIPTORS = 256
LOW = {"before": ("prlimit", f"--nofile={DESCRIPTORS}:{DESCRIPTORS}")}  # it cannot raise that either
WRITERS = 4


def name(number):
    return f"tenant{number}.db"


def in_parallel(server, work, numbers):
    """Calls work(host, number) for each number, from processes that are attached to the node."""
    errors = []

    def part(numbers):
        host = Python(os.path.dirname(server.data_dir))
        try:
            host.ask("SELECT hql_remote(?)", "unix:" + server.data_dir)
            for number in numbers:
                work(host, number)
        except Exception as error:  # told by the test's own thread
            errors.append(error)
        finally:
            host.kill()

    threads = [threading.Thread(target=part, args=(numbers[i::WRITERS],)) for i in range(WRITERS)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    if errors:
        raise errors[0]


def usage(server):
    """Descriptors and threads of the node's process."""
    process = f"/proc/{server.process.pid}"
    return len(os.listdir(process + "/fd")), len(os.listdir(process + "/task"))


def make(host, number):
    host.ask("SELECT hql_execute_opts(?, 'CREATE TABLE t(v)')", json.dumps({"db": name(number), "timeout_ms": 60000}))
    insert(host, number)


def insert(host, number):
    host.ask("SELECT hql_execute_opts(?, 'INSERT INTO t VALUES (?1)', ?)", json.dumps({"db": name(number), "timeout_ms": 60000}), number)


def write_plain_sql(host, number):
    host.open(name(number), f"file:{name(number)}?vfs=hiqlite")
    host.ask("INSERT INTO t VALUES (?)", number, on=name(number))


def rows(server, number):
    """By a plain program, as a backup or a report would read it."""
    db = sqlite3.connect(f"file:{server.file(name(number))}?mode=ro", uri=True, timeout=60)
    try:
        return db.execute("SELECT count(*), min(v), max(v) FROM t").fetchone()
    finally:
        db.close()


def check_rows(server, expected):
    for number, count in expected.items():
        found = rows(server, number)
        assert found == (count, number, number), f"node {server.node_id}: {name(number)} has {found}, not {count} rows"


def refused_write(server, number):
    db = sqlite3.connect(server.file(name(number)), timeout=0)
    try:
        db.execute("DELETE FROM t WHERE v < 0")
        return "written"
    except sqlite3.OperationalError as error:
        return str(error)
    finally:
        db.close()


def check_lists(server, names):
    """The full forms list every database once. The brief forms list a hundred, and count all."""
    def http(path):
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"http://{status['api_addr']}{path}") as answer:
            return json.load(answer)

    status = server.status()
    host = Python(os.path.dirname(server.data_dir))
    try:
        host.ask("SELECT hql_remote(?)", "unix:" + server.data_dir)
        full, brief = map(json.loads, host.ask("SELECT hql_status(), hql_status('brief')")[0])
    finally:
        host.kill()
    for listed in status["databases"], full["databases"], json.loads(server.run("status", "--field", "databases").stdout):
        assert sorted(each["name"] for each in listed) == sorted(names)
        assert all(each.keys() == brief["databases"][0].keys() for each in listed)
    assert sorted(http("/databases")["databases"]) == sorted(names)
    for each in brief, http("/status"):
        assert (each["database_count"], len(each["databases"])) == (len(names), 100)
    assert status["database_count"] == full["database_count"] == len(names) and list(full) == list(brief)


def one_node(workspace):
    count = scaled(120, 3000, 10000)
    expected = {number: 1 for number in range(count)}
    cluster = Cluster(workspace, 1)
    server = cluster.servers[0]
    cluster.start(**LOW).wait_healthy()
    in_parallel(server, make, list(expected))
    check_lists(server, [name(number) for number in expected])
    wait_until(lambda: usage(server)[1] < 60, "the threads of databases without work to end")
    assert usage(server)[0] < DESCRIPTORS
    check_rows(server, expected)

    server.kill()
    cluster.start(**LOW).wait_healthy()
    check_rows(server, expected)
    assert refused_write(server, 0) == "database is locked"
    some = list(expected)[::7]
    in_parallel(server, write_plain_sql, some)
    for number in some:
        expected[number] += 1
    check_rows(server, expected)
    server.stop()
    assert refused_write(server, 0) == "written"


def followers(workspace):
    count = scaled(40, 1000, 3000)
    expected = {number: 1 for number in range(count)}
    cluster = Cluster(workspace, 3, STEADY)
    cluster.start(**LOW).wait_healthy()
    gone, stays = cluster.followers()
    in_parallel(stays, make, list(expected))
    gone.kill()
    in_parallel(stays, insert, list(expected)[::3])
    for number in list(expected)[::3]:
        expected[number] += 1
    gone.start(**LOW)
    index = stays.status()["commit_index"]
    wait_until(lambda: (gone.status() or {"applied_index": 0})["applied_index"] >= index, "the node that was away to have everything")
    check_rows(gone, expected)
    check_rows(stays, expected)
    cluster.stop()


def limit(workspace):
    cluster = Cluster(workspace, 1, "databases_max = 2\n").start().wait_healthy()
    server = cluster.servers[0]
    host = Python(workspace.path)
    try:
        host.ask("SELECT hql_remote(?)", "unix:" + server.data_dir)
        for number in range(2):
            make(host, number)
        for refused in (lambda: make(host, 2), lambda: write_plain_sql(host, 2)):
            try:
                refused()
                raise AssertionError("a third database was created")
            except Refused as error:
                assert "databases_max" in str(error), error
        insert(host, 1)
        host.ask("SELECT hql_drop_database(?)", name(0))
        make(host, 2)
    finally:
        host.kill()
    assert rows(server, 1) == (2, 1, 1)
    cluster.stop()


@contextlib.contextmanager
def node_with_program(workspace):
    cluster = Cluster(workspace, 1).start(**LOW).wait_healthy()
    host = Python(workspace.path)
    try:
        host.ask("SELECT hql_remote(?)", "unix:" + cluster.servers[0].data_dir)
        yield cluster.servers[0], host
    finally:
        host.kill()
        cluster.kill()


def connections_do_not_keep_the_nodes_files_open(workspace):
    count = DESCRIPTORS // 2
    with node_with_program(workspace) as (server, host):
        for number in range(count):
            host.open(name(number), f"file:{name(number)}?vfs=hiqlite")
            host.ask(f"CREATE TABLE t AS SELECT {number} AS v", on=name(number))
        check_rows(server, dict.fromkeys(range(count), 1))
        assert refused_write(server, 0) == "database is locked"


def too_many_connections_are_refused(workspace):
    """The other connections go on, also to databases that the node must open again."""
    def write(on):
        host.ask("INSERT INTO t VALUES (?)", on % count, on=str(on))

    count, refusal = 20, ""
    with node_with_program(workspace) as (server, host):
        api = server.status()["api_addr"]
        for number in range(count):
            make(host, number)
        for kept in range(DESCRIPTORS):
            host.open(str(kept), f"file:{name(kept % count)}?vfs=hiqlite")
            try:
                write(kept)
            except Refused as error:
                refusal = str(error)
                break
        assert f"{DESCRIPTORS} file descriptors" in refusal and kept > 2 * count, (kept, refusal)
        with contextlib.ExitStack() as stack:
            for _ in range(DESCRIPTORS):
                client = stack.enter_context(contextlib.closing(http.client.HTTPConnection(api)))
                try:
                    client.request("GET", "/ready")
                    answer = client.getresponse()
                except ConnectionError:  # not even a descriptor for the refusal is left
                    break
                if answer.status != 200:
                    assert answer.status == 503 and b"file descriptors" in answer.read()
                    break
            for on in range(kept):
                write(on)
        assert sum(rows(server, number)[0] for number in range(count)) == count + 2 * kept
        assert "the node refuses new connections" in server.tail(1000)
        host.kill()
        wait_until(lambda: server.run("status", check=False).returncode == 0, "a new connection")


def node_without_descriptors_keeps_answering(workspace):
    with node_with_program(workspace) as (server, host), contextlib.ExitStack() as stack:
        make(host, 0)
        write_plain_sql(host, 0)
        old, new = (stack.enter_context(contextlib.closing(http.client.HTTPConnection(server.status()["api_addr"]))) for _ in range(2))
        old.request("GET", "/ready")
        old.getresponse().read()
        resource.prlimit(server.process.pid, resource.RLIMIT_NOFILE, (3, DESCRIPTORS))
        new.request("GET", "/status")
        stack.enter_context(socket.socket(socket.AF_UNIX)).connect(server.data_dir + "/sock")
        wait_until(lambda: server.tail(1000).count("cannot accept a connection") == 2, "both listeners to fail")
        host.ask("INSERT INTO t VALUES (0)", on=name(0))
        old.request("GET", "/status")
        assert old.getresponse().status == 200
        resource.prlimit(server.process.pid, resource.RLIMIT_NOFILE, (DESCRIPTORS, DESCRIPTORS))
        assert new.getresponse().status == 200
        check_rows(server, {0: 3})


SCENES = scenes(limit, node_without_descriptors_keeps_answering,
                slow=(one_node, followers, connections_do_not_keep_the_nodes_files_open, too_many_connections_are_refused))
