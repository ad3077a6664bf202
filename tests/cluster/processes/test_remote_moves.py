"""When a remote client moves to another node, and when its reads must not wait for its earlier writes."""
import json
import shutil
import socket

from harness import STEADY, Cluster, scenes, wait_until
from harness.hosts import Refused
from harness.links import Links
from harness.remote import process
from harness.rqlite import api_port

GET = "SELECT hql_cache_get('c', 'k')"
NODE = "SELECT hql_status('brief') ->> 'node_id'"


def client_of(workspace, ports, timeout_ms=20000):
    return process(workspace, "http://" + ",".join(f"127.0.0.1:{port}" for port in ports), json.dumps({"timeout_ms": timeout_ms}))


def error_of(client, sql):
    try:
        client.ask(sql)
    except Refused as error:
        return str(error)
    return ""


def partition(workspace):
    """Reading one's own write needs no quorum. An SQL error is no reason to move, but a lost quorum is."""
    cluster = Cluster(workspace, 3, STEADY)
    links = Links(cluster)
    cluster.start().wait_healthy()
    leader = cluster.leader().node_id
    alone, other = (server.node_id for server in cluster.followers())
    client = client_of(workspace, [api_port(cluster, alone), api_port(cluster, leader)])
    assert client.ask("SELECT hql_cache_put('c', 'k', 'mine')") == [[1]]
    assert "no such table" in error_of(client, "SELECT hql_execute('DELETE FROM missing')")
    links.cut([alone], [leader, other])
    assert client.ask(GET) == [["mine"]] and client.ask(NODE) == [[alone]]
    wait_until(lambda: client.ask("SELECT hql_leader()") == [[None]], "the node to miss its leader")
    assert "HQL_NO_QUORUM" in error_of(client, """SELECT hql_execute_opts('{"timeout_ms":300}', 'CREATE TABLE t(id)')""")
    assert client.ask(NODE) == [[leader]]
    assert client.ask("SELECT hql_execute('CREATE TABLE t(id)')") == [[0]] and client.ask(GET) == [["mine"]]
    client.end()
    cluster.kill()
    links.close()


def silent_address(workspace):
    """An address that never answers takes the whole timeout. The next address is tried all the same."""
    cluster = Cluster(workspace, 1, STEADY).start().wait_healthy()
    with socket.create_server(("127.0.0.1", 0)) as silent:
        client = client_of(workspace, [silent.getsockname()[1]] + 5 * [api_port(cluster, 1)], timeout_ms=500)
        assert client.ask(NODE) == [[1]]
    client.end()
    cluster.stop()


def new_cluster(workspace):
    """A cluster that takes the place of another never reaches the index of the client's last write."""
    cluster = Cluster(workspace, 1, STEADY).start().wait_healthy()
    client = client_of(workspace, [api_port(cluster, 1)])
    client.ask("SELECT hql_execute('CREATE TABLE t(id)')")
    for value in range(50):
        client.ask("SELECT hql_cache_put('c', 'k', ?), hql_execute('INSERT INTO t VALUES (1)')", value)
    cluster.stop()
    shutil.rmtree(cluster.servers[0].data_dir)
    cluster.start().wait_healthy()
    assert client.ask(GET) == [[None]]
    client.end()
    cluster.stop()


def shorter_log(workspace):
    """The same cluster has lost the client's last writes. A read says so, and later reads work."""
    cluster = Cluster(workspace, 1, STEADY).start().wait_healthy()
    data_dir = cluster.servers[0].data_dir
    cluster.stop()
    shutil.copytree(data_dir, data_dir + ".old")
    cluster.start().wait_healthy()
    client = client_of(workspace, [api_port(cluster, 1)], timeout_ms=5000)
    for value in range(100):
        client.ask("SELECT hql_cache_put('c', 'k', ?)", value)
    cluster.stop()
    shutil.rmtree(data_dir)
    shutil.move(data_dir + ".old", data_dir)
    cluster.start().wait_healthy()
    assert "HQL_TIMEOUT" in error_of(client, GET)
    assert client.ask(GET) == [[None]]
    client.end()
    cluster.stop()


SCENES = scenes(slow=(shorter_log, partition, silent_address, new_cluster))
