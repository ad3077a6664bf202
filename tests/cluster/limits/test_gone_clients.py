"""A read ends when its client has closed the connection. A write goes on, and a client that closes only its sending side gets its response."""
import glob
import http.client
import json
import os
import socket
import ssl
import subprocess
import sys
import urllib.parse

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import BIN, PATIENCE, STEADY, Cluster, Server, host_environment, read_proc, scenes, wait_until
from harness.authority import Authority
from harness.http_client import api
from harness.remote import process
from harness.routes import reads_of

NUMBERS = "WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c) "
ENDLESS = NUMBERS + "SELECT count(*) FROM c"
GATED = NUMBERS + "SELECT 4711 FROM c WHERE hql_cache_get('gate', 'open' || substr(x, 1, 0)) LIMIT 1"  # runs until open_gate()
LARGE = "SELECT printf('%.*c', 70000, 'a')"  # the node sends the first part of the response


class Node:
    def __init__(self, workspace, tls=False):
        settings, self.context = f"{STEADY}statement_timeout_ms = 600000\n", None
        if tls:
            authority = Authority(workspace.path)
            authority.issue("node")
            settings += f'tls_api_cert = "{workspace.path}/node.pem"\ntls_api_key = "{workspace.path}/node.key"\n'
            self.context = ssl.create_default_context(cafile=authority.ca)
        one_core = ("taskset", "-c", str(max(os.sched_getaffinity(0))))  # other tests keep the rest
        self.server = Cluster(workspace, 1, settings).start(before=one_core).wait_healthy().servers[0]
        self.server.execute("CREATE TABLE t(x)")
        self.address = api(self.server)

    def send(self, method, path, body):
        client = (http.client.HTTPSConnection(self.address, timeout=PATIENCE, context=self.context) if self.context
                  else http.client.HTTPConnection(self.address, timeout=PATIENCE))
        client.request(method, path, body if isinstance(body, bytes) else json.dumps(body))
        return client

    def wait_for_statements(self, count):
        """A thread that computes is runnable, however busy the machine is. Other threads are so only for a moment."""
        samples = []

        def is_steady():
            samples.append({path for path in glob.glob(f"/proc/{self.server.process.pid}/task/*/stat") if ") R " in read_proc(path)})
            return len(samples) >= 3 and len(samples[-1]) == count and samples[-1] == samples[-2] == samples[-3]
        wait_until(is_steady, f"{count} running statements")

    def open_gate(self):
        self.server.execute("SELECT hql_cache_put('gate', 'open', 1)", db="gate.db")


def pipeline(*statements, baton=None):
    return {"baton": baton, "requests": [{"type": "execute", "stmt": {"sql": each}} if isinstance(each, str) else each for each in statements]}


def half_close(client):
    socket.socket.shutdown(client.sock, socket.SHUT_WR)  # SSLSocket.shutdown() would drop TLS


def close_with_fin(client):
    """With unread bytes, close() would send a reset."""
    client.sock.setblocking(False)
    try:
        while client.sock.recv(1 << 20):
            pass
    except (BlockingIOError, ssl.SSLWantReadError):
        client.close()


def reads_end(workspace, tls=False):
    node = Node(workspace, tls)
    stored = node.send("POST", "/v3/pipeline", pipeline("BEGIN", {"type": "store_sql", "sql_id": 1, "sql": ENDLESS}))
    requests = [each for each in reads_of(ENDLESS) if "hiqlite.db" not in each[1]] + [
        ("POST", "/v3/pipeline", pipeline({"type": "execute", "stmt": {"sql_id": 1}}, baton=json.load(stored.getresponse())["baton"])),
        ("POST", "/db/hiqlite.db/v3/pipeline", pipeline("BEGIN", ENDLESS, "COMMIT")),
        ("POST", "/db/query", [LARGE, ENDLESS]),
        ("POST", "/v3/cursor", {"batch": {"steps": [{"stmt": {"sql": sql}} for sql in (LARGE, ENDLESS)]}})]
    clients = [node.send(*request) for request in reversed(requests)]
    node.wait_for_statements(len(clients))
    for client in clients:
        close_with_fin(client)
    node.wait_for_statements(0)
    node.server.stop()


def reads_end_with_tls(workspace):
    reads_end(workspace, tls=True)


def reads_of_killed_programs_end(workspace):
    node = Node(workspace)
    proxy = subprocess.Popen([BIN, "proxy", "--listen", "127.0.0.1:0", f"http://{node.address}"], stdout=subprocess.PIPE, text=True,
                             env=host_environment())
    Server.started.append(proxy)
    programs = [subprocess.Popen(["curl", "-s", "--noproxy", "*", f"{url}/db/query", "-d", json.dumps([ENDLESS])])
                for url in (f"http://{node.address}", proxy.stdout.readline().split()[2])]
    remote = process(workspace, f"http://{node.address}", json.dumps({"timeout_ms": 600000}))
    remote.send(json.dumps({"on": "", "sql": "SELECT * FROM hql_query(?)", "parameters": [ENDLESS]}))
    node.wait_for_statements(3)
    for program in (*programs, remote.process):
        program.kill()
        program.wait()
    node.wait_for_statements(0)
    proxy.terminate()
    proxy.wait()
    node.server.stop()


def half_closed_clients_get_responses(workspace, tls=False):
    node = Node(workspace, tls)
    clients = [node.send("POST", path, body) for path, body in [("/db/query", [GATED]), ("/db/query", [LARGE, GATED]), ("/db/export", [GATED]),
                                                               ("/db/export", [GATED.replace("4711", "char(0)")])]]
    witness = node.send("POST", "/db/query", [GATED])
    node.wait_for_statements(5)
    for client in (*clients, witness):
        half_close(client)
    assert witness.sock.recv(1) + witness.sock.recv(1) == b"HT"
    node.open_gate()
    short, long, export, refused = (client.getresponse() for client in clients)
    assert json.load(short)["results"][0]["values"] == [[4711]]
    assert [result["values"] for result in json.load(long)["results"]] == [[[70000 * "a"]], [[4711]]]
    assert export.read().endswith(b"\r\n4711\r\n")
    assert refused.status == 400 and b"zero byte" in refused.read()
    node.server.stop()


def half_closed_clients_get_responses_with_tls(workspace):
    half_closed_clients_get_responses(workspace, tls=True)


def curl_reads_a_probed_response(workspace):
    """A relay half-closes for curl, and passes each probe on by itself."""
    node = Node(workspace)
    with socket.create_server(("127.0.0.1", 0)) as listener, socket.create_connection(node.address.split(":"), PATIENCE) as upstream:
        url = f"http://127.0.0.1:{listener.getsockname()[1]}/db/query?q={urllib.parse.quote(GATED)}"
        curl = subprocess.Popen(["curl", "-sSf", "--noproxy", "*", url], stdout=subprocess.PIPE)
        listener.settimeout(PATIENCE)
        with listener.accept()[0] as downstream:
            upstream.sendall(b"".join(iter(downstream.makefile("rb").readline, b"\r\n")) + b"\r\n")
            upstream.shutdown(socket.SHUT_WR)
            for _ in "HTTP/1.1 ":
                downstream.sendall(upstream.recv(1))
            node.open_gate()
            downstream.sendall(upstream.makefile("rb").read())
    assert json.loads(curl.communicate(timeout=PATIENCE)[0])["results"][0]["values"] == [[4711]]
    node.server.stop()


def writes_go_on(workspace):
    node = Node(workspace)
    begun = node.send("POST", "/v3/pipeline", pipeline("BEGIN", "INSERT INTO t VALUES (1)"))
    clients = [node.send("POST", "/v3/pipeline", pipeline(GATED, "COMMIT", baton=json.load(begun.getresponse())["baton"])),
               node.send("POST", "/v3/pipeline", pipeline(GATED, "WITH v AS (SELECT 2) INSERT INTO t SELECT * FROM v")),
               node.send("POST", "/db/query", [GATED])]
    body = b'["INSERT INTO t VALUES (4)"]'
    clients[-1].sock.sendall(b"POST /db/execute HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n" % len(body) + body)
    node.wait_for_statements(3)
    for client in clients:
        close_with_fin(client)
    canary = node.send("POST", "/db/query", [GATED])
    node.wait_for_statements(4)
    close_with_fin(canary)
    node.wait_for_statements(3)
    node.open_gate()
    wait_until(lambda: node.server.execute("SELECT sum(x) FROM t").stdout == "7\n", "all writes")
    node.server.stop()


SCENES = scenes(half_closed_clients_get_responses,
                slow=(reads_end, reads_end_with_tls, reads_of_killed_programs_end, half_closed_clients_get_responses_with_tls,
                      curl_reads_a_probed_response, writes_go_on))
