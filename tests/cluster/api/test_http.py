"""The HTTP server of real nodes (http.md), asked by curl and by Python's http.client: health, status, members, leadership, metrics, login."""
import json
import os
import resource
import signal
import socket
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import BIN, EXTENSION, PATIENCE, STEADY, Cluster, free_ports, host_environment, scaled, scenes, wait_until  # noqa: E402
from harness.http_client import SECRET, api, ask, single  # noqa: E402
from packages import pip_modules  # noqa: E402

BEARER = {"Authorization": f"Bearer {SECRET}"}


def curl(*words):
    done = subprocess.run(["curl", "-sS", "--max-time", str(int(2 * PATIENCE)), *words], capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    return done.stdout


def parser_of_prometheus():
    """Prometheus' own parser of the text format, from PyPI."""
    sys.path.append(pip_modules("prometheus-client"))
    from prometheus_client.parser import text_string_to_metric_families
    return text_string_to_metric_families


def one_node(workspace):
    server, address = single(workspace, f'secret_api = "{SECRET}"\n')
    server.start()
    server.run("status", "--wait", "healthy")
    assert api(server) == address and f"HTTP on {address}" in server.run("status").stdout
    assert ask(address, "/ping") == (200, "pong\n")
    assert json.loads(curl(f"http://{address}/health"))["status"] == "ok"
    assert ask(address, "/readyz") == (200, "[+]node ok\n[+]leader ok\n[+]store ok\n[+]db ok")
    assert ask(address, "/readyz?sync&timeout=30s")[1].endswith("[+]sync ok\n[+]db ok")

    assert curl("-o", "/dev/null", "-w", "%{http_code}", f"http://{address}/status") == "401"
    status = json.loads(curl("-u", f"anybody:{SECRET}", f"http://{address}/status?pretty"))
    assert status["state"] == "healthy" and status["api_addr"] == address and status["store"]["leader"]["node_id"] == "1"
    assert ask(address, "/status?key=store.leader.node_id", headers=BEARER) == (200, '"1"\n')
    assert ask(address, "/status?key=nothing", headers=BEARER) == (200, "{}\n")
    node = json.loads(ask(address, "/nodes", headers=BEARER)[1])["1"]
    assert node["api_addr"] == "http://" + address and node["leader"] and node["voter"] and node["reachable"]
    assert ask(address, "/leader", "POST", '{"id": "x"}', BEARER)[0] == 400
    assert "\nhiqlite_healthy 1\n" in ask(address, "/metrics", headers=BEARER)[1]
    server.stop()
    assert ask(address, "/ping")[0] == 0


def metrics_as_prometheus_reads_them(workspace):
    server, address = single(workspace, f'secret_api = "{SECRET}"\n')
    server.start()
    server.run("status", "--wait", "healthy")
    server.execute("CREATE TABLE t(id)")
    for _ in range(10):
        assert ask(address, "/status", headers=BEARER)[0] == 200
    families = {family.name: family for family in parser_of_prometheus()(ask(address, "/metrics", headers=BEARER)[1])}
    assert all(name.startswith("hiqlite_") and family.documentation and family.type != "unknown" for name, family in families.items())
    value = {name: family.samples[0].value for name, family in families.items() if family.samples}
    assert value["hiqlite_healthy"] == 1 and value["hiqlite_transactions"] >= 1 and value["hiqlite_process_resident_memory_bytes"] > 1e6
    assert {sample.labels["role"]: sample.value for sample in families["hiqlite_role"].samples}["leader"] == 1
    times = {(sample.name, sample.labels.get("le")): sample.value for sample in families["hiqlite_http_request_seconds"].samples}
    steps = [times[name] for name in times if name[1]]
    assert steps == sorted(steps) and steps[-1] == times["hiqlite_http_request_seconds_count", None] >= 5, times
    server.stop()


def three_nodes(workspace):
    """Health follows the majority; whoever is asked knows the leader; leadership moves by a request."""
    cluster = Cluster(workspace, 3, STEADY).start().wait_healthy()
    addresses = {server: api(server) for server in cluster.servers}

    def leader_seen_by(server):
        status, text = ask(addresses[server], "/leader")
        return status == 200 and int(json.loads(text)["id"])
    first = cluster.leader()
    other = cluster.followers()[0]
    assert wait_until(lambda: leader_seen_by(other), "the leader to be known") == first.node_id
    status, text = ask(addresses[other], "/leader", "POST", json.dumps({"id": str(other.node_id)}))
    assert status == 200 and int(json.loads(text)["id"]) == other.node_id, text
    nodes = json.loads(ask(addresses[first], "/nodes?ver=2")[1])["nodes"]
    assert sorted(node["api_addr"] for node in nodes) == sorted("http://" + address for address in addresses.values())

    assert ask(addresses[other], "/remove", "DELETE", '{"id": "3"')[0] == 400
    assert json.loads(ask(addresses[other], "/snapshot", "POST")[1])["index"] > 0

    leader = cluster.leader()
    leader.kill()
    assert ask(addresses[leader], "/health")[0] == 0
    left = [server for server in cluster.servers if server is not leader]
    for server in left:
        wait_until(lambda asked=server: leader_seen_by(asked) not in (False, leader.node_id), "the next leader")
        wait_until(lambda asked=server: ask(addresses[asked], "/health")[0] == 200, "health")
    # The one that is dead can be taken out; then the others are two of two.
    status, text = ask(addresses[left[0]], "/remove", "DELETE", json.dumps({"id": str(leader.node_id)}))
    assert status == 200 and len(json.loads(ask(addresses[left[0]], "/nodes")[1])) == 2, text
    left[0].kill()
    wait_until(lambda: ask(addresses[left[1]], "/health")[0] == 503, "the loss to be noticed")
    status, text = ask(addresses[left[1]], "/ready")
    assert status == 503 and json.loads(text)["state"] == "no_quorum" and "majority" in json.loads(text)["error"], text
    assert ask(addresses[left[1]], "/readyz")[0] == 503 and ask(addresses[left[1]], "/readyz?noleader")[0] == 200
    cluster.kill()


def port_that_is_taken(workspace):
    """The node starts all the same. Without a secret it serves this machine alone, whatever the configuration says."""
    server, address = single(workspace)
    host, port = address.split(":")
    with socket.socket() as taken:
        taken.bind((host, int(port)))
        taken.listen()
        server.start()
        status = server.status()
        assert status["api_addr"] == "" and "in use" in status["api_error"], status
        assert "in use" in server.run("exec", "SELECT text FROM hql_events() WHERE kind = 'api'").stdout
        server.stop()
    server.start(HQL_LISTEN_ADDR_API=f"0.0.0.0:{port}")
    status = server.status()
    assert status["api_addr"] == address and "secret_api" in status["api_error"], status
    assert ask(address, "/status", headers={"Host": "evil.example"})[0] == 421
    server.stop()
    server.start(HQL_LISTEN_ADDR_API="none")
    assert server.status()["api_addr"] == server.status()["api_error"] == ""
    server.stop()


def idle_connections(workspace):
    """They cost memory for themselves only, and others are served beside them."""
    count = scaled(1000, 10000, 10000)
    allowed, most = resource.getrlimit(resource.RLIMIT_NOFILE)
    count = min(count, most // 2 - 100)  # the server takes half of what its process may have
    resource.setrlimit(resource.RLIMIT_NOFILE, (max(count + 100, allowed), most))
    server, address = single(workspace)
    server.start()

    def memory():
        with open(f"/proc/{server.process.pid}/statm", encoding="ascii") as file:
            return int(file.read().split()[1]) * resource.getpagesize()
    ask(address, "/ping")
    before = memory()
    host, port = address.split(":")
    idle = [socket.create_connection((host, int(port)), timeout=2 * PATIENCE) for _ in range(count)]
    for each in idle:
        each.sendall(b"GET /ping HTTP/1.1\r\nHost: localhost\r\n\r\n")
    answers = [each.recv(1000) for each in idle]
    assert all(answer.startswith(b"HTTP/1.1 200") for answer in answers), [answer for answer in answers if b" 200 " not in answer][:3]
    assert json.loads(ask(address, "/status?key=http.connections")[1]) >= count
    each_costs = (memory() - before) // count
    print(f"{count} idle connections, {each_costs} bytes each")
    assert each_costs < 16 << 10
    for each in idle:
        each.close()
    server.stop()


USER = """
import sqlite3, sys
db = sqlite3.connect(":memory:")
db.enable_load_extension(True)
db.load_extension(sys.argv[1])
db.execute("SELECT hql_start(?)", (sys.argv[2],))
app = sqlite3.connect("file:app.db?vfs=hiqlite", uri=True, isolation_level=None)
app.execute("CREATE TABLE IF NOT EXISTS t(id)")
print("ready", flush=True)
for line in sys.stdin:
    try:
        print(app.execute("INSERT INTO t VALUES (1)").rowcount, flush=True)
    except sqlite3.Error as error:  # its outcome may be unknown
        print(error, flush=True)
"""


def next_owner(workspace):
    """The listener belongs to whoever owns the node: the address stays when another process takes it over."""
    address = f"127.0.0.1:{free_ports(1)}"
    config = json.dumps({"data_dir": workspace.path + "/data", "listen_addr_api": address})
    users = []
    try:
        for _ in range(2):
            users.append(subprocess.Popen(["/usr/bin/python3", "-c", USER, EXTENSION, config], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                          text=True, bufsize=1, env=host_environment(HQL_BIN=BIN)))
            assert users[-1].stdout.readline() == "ready\n"

        def owner():
            status, text = ask(address, "/status?key=pid")
            return status == 200 and int(text)
        assert owner() == users[0].pid
        users[0].kill()

        def use_and_look():
            users[1].stdin.write("\n")
            assert users[1].stdout.readline() != ""
            return owner()
        started = wait_until(use_and_look, "the next owner to listen")
        assert started not in (users[0].pid, users[1].pid)
        os.kill(started, signal.SIGTERM)
    finally:
        for user in users:
            user.kill()
            user.wait()


SCENES = scenes(one_node, three_nodes, port_that_is_taken, idle_connections, next_owner, outside=(metrics_as_prometheus_reads_them,))
