"""Listen addresses that do not work as the operator expects: a port that is still busy, and a machine name that is a loopback address."""
import json
import socket
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "cluster"))
from harness import BIN, Server, free_ports, host_environment, scenes, wait_until  # noqa: E402
from harness.http_client import SECRET, ask, single  # noqa: E402
from namespaces import with_mounts  # noqa: E402


def busy_http_port(workspace):
    server, address = single(workspace)
    with socket.create_server(("127.0.0.1", int(address.split(":")[1]))):
        server.start().stop()
        server.start().execute("CREATE TABLE t AS SELECT 42 AS x")
        status = server.status()
        assert status["api_addr"] == "" and "in use" in status["api_error"] and "tries again" in status["api_error"], status
    wait_until(lambda: ask(address, "/ready")[0] == 200, "HTTP on the freed port")
    assert "[[42]]" in ask(address, "/db/query?q=SELECT+x+FROM+t")[1]
    for status in (server.status(), json.loads(ask(address, "/status")[1])):
        assert (status["api_addr"], status["api_error"]) == (address, ""), status
    assert json.loads(Path(server.data_dir, "node.json").read_text())["api_addr"] == address
    server.stop()


def own_name_is_loopback(workspace):
    folder, port = Path(workspace.path), free_ports(2)
    (folder / "hosts").write_text("127.0.0.1 localhost\n127.0.1.1 db1\n127.0.2.2 db2\n")
    (folder / "nsswitch.conf").write_text("hosts: files\n")
    debian = with_mounts({"/etc/hosts": folder / "hosts", "/etc/nsswitch.conf": folder / "nsswitch.conf"})
    server = Server(str(folder / "node.toml"), str(folder / "data"), 1)
    cause = '"db1" resolves to the loopback address 127.0.1.1'

    def check_config(*hosts, **more):
        nodes = [f"{at + 1} {host}:{port + at} {host}:{port + 100 + at}" for at, host in enumerate(hosts)]
        keys = {"node_id": 1, "data_dir": server.data_dir, "nodes": nodes, "secret_raft": SECRET[::-1], "secret_api": SECRET, **more}
        Path(server.config).write_text("".join(f"{key} = {json.dumps(value)}\n" for key, value in keys.items()))
        return subprocess.run([*debian, BIN, "check-config", "-c", server.config], capture_output=True, text=True, env=host_environment(),
                              check=True).stderr

    assert "loopback address" not in check_config("localhost", "db2")
    assert "set listen_addr_raft" not in check_config("db1", "db1")
    warnings = check_config("db1", "db2")
    server.start(before=debian)
    for text in (warnings, server.tail(), server.run("status").stdout):
        assert cause in text and "set listen_addr_raft" in text and "set listen_addr_api" in text, text
    assert cause in server.run("status", "--wait", "healthy", "--timeout", "100", check=False).stderr
    assert ask(f"127.0.2.1:{port + 100}", "/ready")[0] == 0, "it listens on more addresses than it was given"
    server.stop()
    assert "loopback address" not in check_config("db1", "db2", listen_addr_raft="127.0.2.1", listen_addr_api="127.0.2.1")
    status = server.start(before=debian).status()
    assert status["raft_error"] == status["api_error"] == "", status
    server.stop()


SCENES = scenes(busy_http_port, own_name_is_loopback)
