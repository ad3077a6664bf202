"""`hiqlite run --ready-addr`: 200 only where the program runs and its node is ready."""
import contextlib
import http.client
import os
import signal
import socket

from launching import PYTHON, Machine, ask, finish

# isort: split
from harness import PATIENCE, STEADY, Cluster, free_ports, scenes, wait_until

# Listens and stops listening when it is told to, and outlasts SIGTERM.
PROGRAM = """
import signal, socket, sys
signal.signal(signal.SIGTERM, lambda *_: print("signal", flush=True))
for line in sys.stdin:
    if line.strip() == "close":
        listener.close()
    else:
        host, port = line.split()
        listener = socket.create_server((host, int(port)), family=socket.AF_INET6 if ":" in host else socket.AF_INET)
    print("done", flush=True)
"""
READY = (200, "ready\n")


class Check:
    def __init__(self):
        self.port = free_ports(1)
        self.options = ["--ready-addr", f"127.0.0.1:{self.port}"]

    def get(self, path="/ready", method="GET"):
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.port, timeout=PATIENCE)) as client:
            try:
                client.request(method, path)
            except ConnectionRefusedError:
                return 0, ""
            answer = client.getresponse()
            return answer.status, answer.read().decode()

    def wait_for(self, status, text, path="/ready"):
        wait_until(lambda: (answer := self.get(path))[0] == status and text in answer[1], f"{status} {text}")


def has_ipv6():
    with contextlib.suppress(OSError), socket.create_server(("::1", 0), family=socket.AF_INET6):
        return True
    return False


def follows_the_program(workspace):
    check, port = Check(), free_ports(1)
    closed = (503, f"the program does not listen on port {port}\n")
    with Machine(workspace) as machine:
        init = "echo init; read -r line"
        launcher = machine.start(PYTHON, "-c", PROGRAM, options=[*check.options, "--program-port", str(port), "--init", init])
        assert launcher.stdout.readline() == "init\n"
        with socket.create_server(("127.0.0.1", port)):
            assert check.get() == check.get("/ready?standby") == (503, "--init has not finished\n")
        assert check.get("/health")[0] == 200
        print(file=launcher.stdin, flush=True)
        check.wait_for(*closed)
        for host in ["127.0.0.1", "127.0.0.2"] + ["::1"] * has_ipv6():
            assert ask(launcher, f"{host} {port}") == "done"
            check.wait_for(*READY)
            with socket.create_connection((host, port)):  # a connection that outlasts the listener is none
                assert ask(launcher, "close") == "done" and check.get() == closed
        assert ask(launcher, f"127.0.0.1 {port}") == "done"
        with contextlib.ExitStack() as slow:
            for _ in range(300):
                slow.enter_context(socket.create_connection(("127.0.0.1", check.port))).send(b"GET /rea")
            check.wait_for(*READY)
        assert check.get(method="OPTIONS") == READY and check.get(method="HEAD") == (200, "")
        assert [check.get(path)[0] for path in ("/", "/status", "/db/query")] == [404] * 3
        launcher.terminate()
        assert launcher.stdout.readline() == "signal\n"
        assert check.get() == check.get("/ready?standby") == (503, "the launcher is stopping\n") and check.get("/health")[0] == 200
        assert finish(launcher) == 0


def follows_the_node(workspace):
    """The launcher is attached to a cluster with TLS, and has no secret."""
    cluster, check = Cluster(workspace, 3, STEADY + "tls_auto_certificates = true\n"), Check()
    own, *others = cluster.servers
    with Machine(workspace) as machine:
        machine.options = ["--attach", "--data-dir", own.data_dir]
        launcher = machine.start_sql(options=check.options)
        check.wait_for(503, "waits for its node")
        assert check.get("/health")[0] == 200
        cluster.start()
        check.wait_for(*READY)
        own.pause()
        for _ in range(3):
            assert check.get() == (503, "the node does not answer; it may be paused or overloaded\n")
        own.go_on()
        check.wait_for(*READY)
        own.kill()
        assert check.get()[0] == 503
        check.wait_for(503, "the node does not run")
        own.start()
        check.wait_for(*READY)
        for server in others:
            server.kill()
        check.wait_for(503, "its state is no_quorum")
        others[0].start()
        check.wait_for(*READY)
        assert ask(launcher, "CREATE TABLE t(a)") == "[]"


def follows_the_singleton(workspace):
    server = Cluster(workspace, 1).start().servers[0]
    first, second = Check(), Check()
    with Machine(workspace, server=server) as machine:
        holder = machine.start_sql(options=["--singleton", "site", *first.options])
        first.wait_for(*READY)
        machine.start_sql(options=["--attach", "--singleton", "site", *second.options])
        second.wait_for(503, "standing by")
        second.wait_for(200, "standing by", "/ready?standby")
        first.wait_for(*READY, "/ready?standby")
        server.pause()
        assert second.get("/ready?standby")[0] == 503
        server.go_on()
        os.kill(holder.pid, signal.SIGTERM)
        second.wait_for(*READY)


def wrong_options(workspace):
    with Machine(workspace) as machine, socket.create_server(("127.0.0.1", 0)) as taken:
        address = f"127.0.0.1:{taken.getsockname()[1]}"
        for options, said in ((["--program-port", "80"], "is for --ready-addr"), (["--ready-addr", "8000"], "--ready-addr"),
                              (["--ready-addr", "127.0.0.1:0"], "port 0"), (["--ready-addr", address] * 2, "twice"),
                              (["--ready-addr", address, "--program-port", "http"], "whole number"),
                              (["--ready-addr", address, "--program-port", address.split(":")[1]], "a port of its own"),
                              (["--ready-addr", address], address)):
            done = machine.run("echo", "started", options=options, code=None)
            assert said in done.stderr and not done.stdout, (options, done)


SCENES = scenes(follows_the_program, wrong_options, slow=(follows_the_node, follows_the_singleton), memory=True)
