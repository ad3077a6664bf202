"""TLS between real nodes and for real clients: certificates that nodes make, those of an authority, renewals, and the change from plain."""
import json
import os
import resource
import socket
import ssl
import subprocess
import sys
import threading
from unittest import mock

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import BIN, PATIENCE, STEADY, Cluster, free_ports, host_environment, scenes, wait_until  # noqa: E402
from harness.http_client import single  # noqa: E402
from harness.rqlite import api_port, pyrqlite  # noqa: E402
from harness.authority import Authority, openssl  # noqa: E402

MARKER = "a marker that nobody on the way may read"


def curl(*words):
    """(exit code, output) of the stock client."""
    done = subprocess.run(["curl", "-sS", "--max-time", str(int(2 * PATIENCE)), *words], capture_output=True, text=True, check=False)
    return done.returncode, done.stdout + done.stderr


class Tap:
    """Passes connections on to a port, and looks for the marker in what goes by."""

    def __init__(self, port):
        self.port, self.bytes, self.found = port, 0, False
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.address = f"127.0.0.1:{self.listener.getsockname()[1]}"
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        while True:
            client, _ = self.listener.accept()
            try:
                target = socket.create_connection(("127.0.0.1", self.port))
            except OSError:
                client.close()
                continue
            for ends in ((client, target), (target, client)):
                threading.Thread(target=self.pump, args=ends, daemon=True).start()

    def pump(self, source, sink):
        last = b""
        try:
            while part := source.recv(1 << 16):
                self.bytes += len(part)
                self.found = self.found or MARKER.encode() in last + part
                last = part[-len(MARKER):]
                sink.sendall(part)
        except OSError:
            pass
        for end in (source, sink):
            try:
                end.shutdown(socket.SHUT_RDWR)
            except OSError:
                pass


def tap(cluster):
    """Every node is called through a tap."""
    taps = [Tap(cluster.first_port + i) for i in range(len(cluster.servers))]
    for server in cluster.servers:
        with open(server.config, encoding="utf-8") as file:
            text = file.read()
        for i, each in enumerate(taps):
            text = text.replace(f'"{i + 1} 127.0.0.1:{cluster.first_port + i} ', f'"{i + 1} {each.address} ')
        with open(server.config, "w", encoding="utf-8") as file:
            file.write(f'{text}\nlisten_addr_raft = "127.0.0.1:{cluster.first_port + server.node_id - 1}"\n')
    return taps


def automatic(workspace):
    """One key in the configuration is enough. Nobody reads what is written, and the cluster outlives its leader as ever."""
    cluster = Cluster(workspace, 3, STEADY + "tls_auto_certificates = true\n")
    taps = tap(cluster)
    cluster.start().wait_healthy()
    cluster.servers[0].execute("CREATE TABLE t(id INTEGER PRIMARY KEY, name TEXT)")
    for server in cluster.servers:
        server.execute(f"INSERT INTO t(name) VALUES ('{MARKER}')")
    status = cluster.servers[0].status()
    assert status["raft_tls"] and status["api_tls"], status
    address = status["api_addr"]
    code, text = curl("-k", f"https://{address}/db/query?q=SELECT%20count(*)%20FROM%20t&level=strong")
    assert code == 0 and json.loads(text)["results"][0]["values"] == [[3]], text
    assert curl(f"https://{address}/ping")[0] == 60  # a certificate that nobody has signed
    code, text = curl(f"http://{address}/ping")
    assert code == 0 and "https://" in text, text
    cluster.leader().kill()
    left = [server for server in cluster.servers if server.alive()]
    left[0].execute(f"INSERT INTO t(name) VALUES ('{MARKER}')")
    assert left[1].execute("SELECT count(*) FROM t").stdout.split() == ["4"]
    cluster.wait_equal()
    cluster.stop()
    assert not any(each.found for each in taps)
    assert all(each.bytes > 5000 for each in taps[1:]), [each.bytes for each in taps]  # the lower id dials, so nobody dials node 1


def files(workspace):
    """Certificates of an authority, for nodes and clients. A renewal needs no restart, and a broken one changes nothing."""
    authority = Authority(workspace.path)
    keys = 'tls_raft_key = "node.key"\ntls_raft_cert = "node.pem"\ntls_ca = "authority.pem"\ntls_api_key = "api.key"\ntls_api_cert = "api.pem"\n'
    authority.issue("node")
    authority.issue("api")
    cluster = Cluster(workspace, 3, STEADY + keys).start().wait_healthy()
    address = cluster.servers[0].status()["api_addr"]
    with mock.patch.dict(os.environ, SSL_CERT_FILE=authority.ca):  # what Python's clients trust
        connection = pyrqlite().connect(scheme="https", host="127.0.0.1", port=api_port(cluster, 1))
    cursor = connection.cursor()
    cursor.execute("CREATE TABLE t(id INTEGER PRIMARY KEY, name TEXT)")
    cursor.executemany("INSERT INTO t(name) VALUES (?)", [("x" * 1000,)] * 500)
    cursor.execute("SELECT name FROM t")
    assert len(cursor.fetchall()) == 500

    def served():
        """The name in the certificate that clients get now."""
        got = subprocess.run(["openssl", "s_client", "-connect", address, "-CAfile", authority.ca], input="", capture_output=True, text=True,
                             check=False).stdout
        assert "Verify return code: 0 (ok)" in got and "TLSv1.3" in got, got
        return next(line for line in got.splitlines() if line.startswith("subject="))

    def told(server, text):
        return text in server.run("exec", "SELECT text FROM hql_events() WHERE kind = 'tls'").stdout
    assert "api" in served()
    authority.issue("renewed")
    for end in (".key", ".pem"):  # one after the other, as certbot does it
        os.replace(os.path.join(workspace.path, "renewed" + end), os.path.join(workspace.path, "api" + end))
    wait_until(lambda: "renewed" in served(), "the new certificate")
    with open(os.path.join(workspace.path, "api.pem"), "w", encoding="utf-8") as file:
        file.write("nothing")
    wait_until(lambda: told(cluster.servers[0], "holds no certificate in PEM form; the former certificate stays"), "the complaint")
    assert "renewed" in served()
    cursor.execute("SELECT count(*) FROM t")  # the connection that was open all the time
    assert cursor.fetchone()[0] == 500

    # Somebody with a certificate of another authority is sent away, and both sides say why.
    authority.issue("api")
    stranger = Authority(workspace.path, "stranger")
    stranger.issue("elsewhere")
    third = cluster.servers[2]
    third.stop()
    third.start(wait_ready=False, HQL_TLS_RAFT_KEY=os.path.join(workspace.path, "elsewhere.key"),
                HQL_TLS_RAFT_CERT=os.path.join(workspace.path, "elsewhere.pem"))
    wait_until(lambda: "refuses the certificate of this node" in (third.status() or {"last_error": ""})["last_error"], "the stranger to know")
    wait_until(lambda: any("/CN=elsewhere" in server.status()["last_error"] for server in cluster.servers[:2]), "the others to know")
    third.kill()
    cluster.servers[0].execute("INSERT INTO t(name) VALUES ('with two of three')")
    connection.close()
    cluster.stop()


def idle_connections(workspace):
    """One that has asked and waits holds keys, and no buffers."""
    server, address = single(workspace, "tls_auto_certificates = true\n")
    server.start()
    context = ssl.create_default_context()
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE

    def connect():
        client = context.wrap_socket(socket.create_connection(address.split(":"), timeout=2 * PATIENCE))
        client.sendall(b"GET /ping HTTP/1.1\r\nHost: localhost\r\n\r\n")
        assert client.recv(1000).startswith(b"HTTP/1.1 200")
        return client

    def memory():
        with open(f"/proc/{server.process.pid}/statm", encoding="ascii") as file:
            return int(file.read().split()[1]) * resource.getpagesize()
    idle = [connect() for _ in range(20)]
    before, count = memory(), 200
    idle += [connect() for _ in range(count)]
    each_costs = (memory() - before) // count
    print(f"{count} idle connections, {each_costs} bytes each")
    assert each_costs < 48 << 10
    for client in idle:
        client.close()
    server.stop()


def sentences(workspace):
    """A start with files that cannot be used says which and why."""
    authority = Authority(workspace.path)
    authority.issue("one")
    authority.issue("two")
    config = os.path.join(workspace.path, "node.toml")
    openssl("ec", "-in", os.path.join(workspace.path, "one.key"), "-aes256", "-passout", "pass:sesame", "-out",
            os.path.join(workspace.path, "locked.key"))
    port = free_ports(1)

    def start(*lines):
        with open(config, "w", encoding="utf-8") as file:
            file.write("\n".join([f'listen_addr_api = "127.0.0.1:{port}"', *lines]) + "\n")
        done = {command: subprocess.run([BIN, command, "-c", config], capture_output=True, text=True, check=False, timeout=4 * PATIENCE,
                                        env=host_environment()) for command in ("check-config", "serve")}
        assert all(each.returncode != 0 and "HQL_CONFIG" in each.stderr for each in done.values()), done
        assert done["check-config"].stderr.strip() in done["serve"].stderr, done
        return done["serve"].stderr

    cert = 'tls_api_cert = "one.pem"'
    assert "tls_api_cert: tls_api_key is missing" in start(cert)
    assert "tls_ca: this node has no certificate from that CA" in start('tls_ca = "authority.pem"')
    assert "tls_raft_optional: this node does not speak TLS" in start("tls_raft_optional = true")
    assert "authority.cnf\": holds no certificate" in start('tls_api_cert = "authority.cnf"', 'tls_api_key = "one.key"')
    assert "none.key\": cannot be read" in start(cert, 'tls_api_key = "none.key"')
    assert "two.key\": is not the key of the certificate in tls_api_cert" in start(cert, 'tls_api_key = "two.key"')
    assert "locked.key\": is encrypted; set `tls_key_password`" in start(cert, 'tls_api_key = "locked.key"')
    assert "`tls_key_password` does not open it" in start(cert, 'tls_api_key = "locked.key"', 'tls_key_password = "wrong"')


def from_plain(workspace):
    """A cluster changes to TLS node by node, and is written to all the time."""
    cluster = Cluster(workspace, 3).start().wait_healthy()
    cluster.servers[0].execute("CREATE TABLE t(id INTEGER PRIMARY KEY)")
    for keys in ({"HQL_TLS_AUTO_CERTIFICATES": "true", "HQL_TLS_RAFT_OPTIONAL": "true"}, {"HQL_TLS_AUTO_CERTIFICATES": "true"}):
        for server in cluster.servers:
            server.stop()
            server.start(**keys)
            server.run("status", "--wait", "redundant", "--timeout", str(int(PATIENCE * 1000)))
            server.execute("INSERT INTO t DEFAULT VALUES")
    assert cluster.servers[0].execute("SELECT count(*) FROM t").stdout.split() == ["6"]
    cluster.wait_equal()
    # One that does not speak it any more is told which key to set, and so are the others.
    last = cluster.servers[2]
    last.stop()
    last.start(wait_ready=False)
    for server in cluster.servers:
        wait_until(lambda asked=server: "set `tls_auto_certificates`" in (asked.status() or {"last_error": ""})["last_error"], "the key to be named")
    last.kill()
    cluster.stop()


SCENES = scenes(automatic, slow=(idle_connections, sentences, from_plain), outside=(files,))
