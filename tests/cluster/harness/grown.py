"""Machines without a configuration that become a cluster by a join token, and HTTPS requests to their nodes."""
import contextlib
import http.client
import json
import os
import ssl
import subprocess

from harness import BIN, PATIENCE, PATIENCE_MS, Server, free_ports, host_environment, status_of, wait_until


def ask_tls(address, password, path="/status"):
    """The status code of one request over a new connection."""
    with contextlib.closing(tls_connection(address)) as client:
        return ask_on(client, password, path)


def tls_connection(address):
    context = ssl.create_default_context()
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    return http.client.HTTPSConnection(address, timeout=PATIENCE, context=context)


def ask_on(client, password, path="/status"):
    client.request("GET", path, headers={"Authorization": f"Bearer {password}"} if password else {})
    answer = client.getresponse()
    answer.read()
    return answer.status


class Folder:
    """One machine: a folder in which commands run without -c, and the ports that its node gets."""

    def __init__(self, workspace, name):
        self.path = os.path.join(os.path.realpath(workspace.path), name)
        os.makedirs(self.path)
        self.data_dir, self.log_path = os.path.join(self.path, "hiqlite-data"), self.path + ".log"
        port = free_ports(1)
        self.address, self.api = f"127.0.0.1:{port}", f"127.0.0.1:{port + 100}"
        self.process, self.program = None, os.path.abspath(BIN)

    def call(self, *words, code=0, text="", **variables):
        """`code` None: any but 0. `code` ...: any."""
        done = subprocess.run([self.program, *words], cwd=self.path, env=host_environment(**variables), input=text,
                              capture_output=True, text=True, timeout=2 * PATIENCE, check=False)
        assert done.returncode != 0 if code is None else code in (done.returncode, ...), f"{words}: {done.returncode}\n{done.stdout}{done.stderr}"
        return done

    def start(self, *words, **variables):
        with open(self.log_path, "ab") as log:
            self.process = subprocess.Popen([self.program, *words], cwd=self.path, env=host_environment(**variables), text=True,
                                            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log)
        Server.started.append(self.process)
        return self

    def serve(self, *words, **variables):
        self.start("serve", *words, **variables)
        assert self.process.stdout.readline().startswith("hiqlite: ready"), self.log()
        return self

    def serve_alone(self):
        return self.serve(HQL_LISTEN_ADDR_API=self.api).wait("healthy")

    def join(self, token):
        return self.serve("--token", token, "--address", self.address).wait("healthy")

    def token(self, *options):
        return self.call("token", *options).stdout.strip()

    def wait(self, state):
        self.call("status", "--wait", state, "--timeout", str(PATIENCE_MS))
        return self

    def wait_for_voters(self, *ids):
        def are_voters():
            status = status_of(self.data_dir, PATIENCE) or {"members": []}
            return [(each["id"], each["role"], each["reachable"]) for each in status["members"]] == [(id_, "voter", True) for id_ in ids]
        wait_until(are_voters, f"the voters {ids}")
        self.wait("complete")

    def wait_for_copies(self, count):
        wait_until(lambda: (self.status() or {}).get("copies") == count, f"{count} copies")
        return self.wait("complete")

    def warnings(self, kind):
        return [each["text"] for each in self.status()["warnings"] if each["kind"] == kind]

    def status(self):
        return status_of(self.data_dir, PATIENCE)

    def sql(self, sql, *options):
        return self.call("exec", "--timeout", str(PATIENCE_MS), *options, sql).stdout.splitlines()

    def stop(self):
        self.process.terminate()
        assert self.process.wait(PATIENCE) == 0, self.log()

    def kill(self):
        self.process.kill()
        self.process.wait()

    def audited(self, action):
        """(outcome, details) of each such line of the audit log."""
        with open(os.path.join(self.data_dir, "audit.log"), encoding="ascii") as log:
            return [(line["outcome"], line.get("details", {})) for line in map(json.loads, log) if line["audit"] == action]

    def log(self):
        with open(self.log_path, encoding="utf-8", errors="replace") as log:
            return log.read()


def grown_cluster(workspace):
    """Three servers, and the token that has added two of them."""
    machines = [Folder(workspace, name) for name in ("one", "two", "three")]
    token = machines[0].serve_alone().token("--address", machines[0].address)
    for machine in machines[1:]:
        machine.join(token)
    machines[0].wait_for_voters(1, 2, 3)
    return machines, token
