"""Nobody reads standard error, and everything goes on (docs/operations/monitoring.md, "An unread log")."""
import contextlib
import json
import os
import re
import signal
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import BIN, EXTENSION, PATIENCE, STEADY, Cluster, Server, free_ports, host_environment, read_proc, scenes, wait_until
from harness.http_client import ask, single


class FullPipe(contextlib.AbstractContextManager):
    def __init__(self):
        self.reader, self.writer = os.pipe2(os.O_NONBLOCK | os.O_CLOEXEC)
        with contextlib.suppress(BlockingIOError):
            while True:
                os.write(self.writer, b"\n" * 4096)
        os.set_blocking(self.writer, True)
        self.text = ""

    def __exit__(self, *_):
        os.close(self.reader)
        os.close(self.writer)

    def start(self, *words, **more):
        streams = {"stdin": subprocess.DEVNULL, "stdout": self.writer, "stderr": self.writer}
        Server.started.append(subprocess.Popen(words, env=host_environment(HQL_LOG_LEVEL="info"), **{**streams, **more}))
        return Server.started[-1]

    def read_until(self, pattern):
        def found():
            with contextlib.suppress(BlockingIOError):
                while True:
                    self.text += os.read(self.reader, 1 << 16).decode()
            return re.search(pattern, self.text)
        return wait_until(found, pattern)


def cluster_starts_fails_over_and_stops(workspace):
    cluster = Cluster(workspace, 3, STEADY)
    with FullPipe() as pipe:
        for server in cluster.servers:
            server.process = pipe.start(BIN, "serve", "-c", server.config)
        cluster.servers[0].run("status", "--wait", "redundant")
        cluster.leader().kill()
        cluster.leader().execute("CREATE TABLE t(a)")
        first, last = (server for server in cluster.servers if server.alive())
        first.stop()
        pipe.read_until(f"hiqlite: ready node={last.node_id}")
        pipe.read_until(f"started as node {last.node_id}")
        assert last.status()["dropped_log_lines"] == 0
        assert os.get_blocking(pipe.writer)


def dropped_lines_are_counted(workspace):
    server, address = single(workspace, "log_statements = true\n")
    with FullPipe() as pipe:
        server.process = pipe.start(BIN, "serve", "-c", server.config)
        server.run("status", "--wait", "healthy")
        server.execute("CREATE TABLE t(a)")

        def overflow():
            assert ask(address, "/db/query", "POST", json.dumps([f"SELECT a AS {'a' * 900} FROM t"] * 1000))[0] == 200
            return server.status()["dropped_log_lines"]
        wait_until(overflow, "a full queue")
        count = int(pipe.read_until(r" W log: (\d+) lines were dropped")[1])
        assert server.status()["dropped_log_lines"] == count
        assert f"\nhiqlite_dropped_log_lines_total {count}\n" in ask(address, "/metrics")[1]


HOST = """
import os, sqlite3, sys
control = sqlite3.connect(":memory:")
control.enable_load_extension(True)
control.load_extension(sys.argv[1])
control.execute("SELECT hql_start(?)", [sys.argv[2]])
sqlite3.connect("file:app.db?vfs=hiqlite", uri=True).execute("CREATE TABLE t(a)")
if os.fork() == 0:
    sqlite3.connect("file:app.db?vfs=hiqlite", uri=True).execute("CREATE TABLE of_child(a)")
    sys.exit(7)
sys.exit(os.waitstatus_to_exitcode(os.wait()[1]))
"""


def host_writes_forks_and_exits(workspace):
    server, _ = single(workspace, "log_statements = true\n")
    with FullPipe() as pipe:
        assert pipe.start("/usr/bin/python3", "-c", HOST, EXTENSION, server.config, cwd=workspace.path).wait(PATIENCE) == 7


def launcher_replaces_its_node(workspace):
    server, _ = single(workspace)
    with FullPipe() as pipe:
        launcher = pipe.start(BIN, "run", "-c", server.config, "--db", "app.db", "--", "sh", "-c", "echo runs; exec cat",
                              cwd=workspace.path, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        assert launcher.stdout.readline() == b"runs\n"
        first = wait_until(server.status, "the node")["pid"]
        os.kill(first, signal.SIGKILL)
        wait_until(lambda: (server.status() or {}).get("pid", first) != first, "another node")
        pipe.read_until("hiqlite run: the node has died")
        launcher.communicate(timeout=PATIENCE)
        assert launcher.returncode == 0


def proxy_serves_and_stops(workspace):
    server, address = single(workspace)
    server.start()
    own = f"127.0.0.1:{free_ports(1)}"
    with FullPipe() as pipe:
        proxy = pipe.start(BIN, "proxy", "--listen", own, "http://" + address)
        wait_until(lambda: ask(own, "/ready")[0] == 200, "the proxy")
        proxy.terminate()
        assert proxy.wait(PATIENCE) == 0


def only_a_service_gives_up_its_error(workspace):
    missing = os.path.join(workspace.path, "missing.toml")
    with FullPipe() as pipe:
        command = pipe.start(BIN, "status", "-c", missing)
        wait_until(lambda: ") S " in read_proc(f"/proc/{command.pid}/stat"), "the command to wait")
        code = pipe.start(BIN, "serve", "-c", missing).wait(PATIENCE)
        assert command.poll() is None
        pipe.read_until("missing.toml")
        assert command.wait(PATIENCE) == code != 0


SCENES = scenes(dropped_lines_are_counted, host_writes_forks_and_exits, launcher_replaces_its_node, proxy_serves_and_stops,
                only_a_service_gives_up_its_error, cluster_starts_fails_over_and_stops)
