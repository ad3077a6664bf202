"""No automatic start runs a node with less protection than it had, and an operator can still lower it."""
import base64
import http.client
import json
import os
import select
import socket
import subprocess
from pathlib import Path

from launching import HIQLITE, PYTHON, SQL_LOOP, Machine, ask, finish

# isort: split
from harness import EXTENSION, PATIENCE, Cluster, Server, free_ports, host_environment, read_plain, scenes, wait_until

SECRET, NEXT_SECRET = "5f0c1a9e7b3d48c2a6e1", "c47e90b2d61f3a85e0b9"
KEY, NEXT_KEY = (f"k{n}/" + base64.b64encode(bytes(range(n, n + 32))).decode() for n in (1, 2))
RECORD = "data/server.protection"
START = f"""
import sqlite3
boot = sqlite3.connect(":memory:")
boot.enable_load_extension(True)
boot.load_extension({os.path.abspath(EXTENSION)!r})
boot.execute("SELECT hql_start('node.toml')")
"""


class Site(Machine):
    """One node with both ports, whose configuration has no secret."""

    def __init__(self, workspace):
        super().__init__(workspace)
        self.port = free_ports(2)
        self.write("node.toml", f'data_dir = "data"\nnodes = ["1 127.0.0.1:{self.port + 1} 127.0.0.1:{self.port}"]\n')
        self.server = Server(self.path("node.toml"), self.path("data"), 1)
        self.options = ["-c", self.server.config]

    def anonymous(self):
        """The status of a request without a login. None: nobody listens."""
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=PATIENCE)
        try:
            connection.request("GET", "/status")
            return connection.getresponse().status
        except ConnectionError:
            return None
        finally:
            connection.close()

    def refusal(self, **environment):
        return self.hiqlite("serve", "--while-used", code=6, **environment).stderr

    def spawn(self, *words):
        with open(self.path("log"), "ab") as log:
            self.launchers.append(subprocess.Popen(words, cwd=self.folder, env=host_environment(), text=True, stdin=subprocess.PIPE,
                                                   stdout=subprocess.PIPE, stderr=log))
        return self.launchers[-1]


def launcher_waits_for_the_service(workspace):
    with Site(workspace) as site:
        site.server.start(HQL_SECRET_API=SECRET)
        running = site.start_sql()
        assert ask(running, "CREATE TABLE t(x)") == "[]"
        site.server.stop()
        site.wait_for_log("it lacks secret_api")
        at_boot = site.start_sql()
        wait_until(lambda: site.log().count("it lacks secret_api") >= 2, "the second launcher to wait")
        assert site.anonymous() is None and not workspace.replacement_servers()
        site.server.start(HQL_SECRET_API=SECRET)
        assert [ask(each, "INSERT INTO t VALUES (1)") for each in (running, at_boot)] == ["[]", "[]"]
        assert site.anonymous() == 401 and SECRET not in site.text(RECORD)


def launcher_cannot_read_the_configuration(workspace):
    server = Cluster(workspace, 1, 'secret_api = "${LOGIN}"\n').servers[0]
    server.start(LOGIN=SECRET).stop()
    with Machine(workspace, server=server) as machine:
        launcher = machine.start("true")
        machine.wait_for_log("secret_api")
        server.start(LOGIN=SECRET)
        assert finish(launcher) == 0


def programs_and_commands_leave_the_node_alone(workspace):
    with Site(workspace) as site:
        site.server.start(HQL_SECRET_API=SECRET, HQL_SECRET_RAFT=NEXT_SECRET)
        attached = site.spawn(PYTHON, "-c", START + SQL_LOOP, ":memory:")
        assert ask(attached, "SELECT 1") == "[(1,)]"
        site.server.stop()
        last_owner = site.text("data/lock")
        late = [site.spawn(PYTHON, "-c", START), site.spawn(HIQLITE, "export", *site.options, "-o", "out.db"),
                site.spawn(HIQLITE, "migrate", *site.options, ".")]
        assert [finish(each) for each in late] == [1, 6, 1]
        site.wait_for_log("reads may be stale: this process does not run the node")
        assert site.log().count("it lacks secret_api") == 4 and site.anonymous() is None
        assert site.text("data/lock") == last_owner, "a refused process never looks like the owner"


def command_runs_the_node_without_what_it_cannot_protect(workspace):
    def backups():
        return {path: path.read_bytes() for path in Path(site.path("data/backup")).rglob("*") if path.is_file()}

    with Site(workspace) as site, socket.create_server(("127.0.0.1", 0)) as receiver:
        site.write("node.toml", site.text("node.toml") + "backup_continuous = true\n")
        service = {"HQL_SECRET_API": SECRET, "HQL_ENC_KEYS": NEXT_KEY + "," + KEY, "HQL_WEBHOOK_SECRET": SECRET}
        webhook = {"HQL_WEBHOOK_URL": f"http://127.0.0.1:{receiver.getsockname()[1]}/", "HQL_WEBHOOK_DB": "app.db"}
        site.server.start(HQL_ENC_KEYS=KEY).stop()
        site.server.start(**service).execute("CREATE TABLE t(x)", db="app.db")
        site.server.run("backup")
        site.server.stop()
        record, before = site.text(RECORD), backups()

        importing = site.spawn(HIQLITE, "import", *site.options, "--db", "app.db", "--table", "t", "-")
        wait_until(site.server.status, "the import to run the node")
        assert site.anonymous() is None and site.server.run("backup", check=False).returncode == 1
        importing.stdin.write("x\n1\n")
        assert finish(importing) == 0 and "lacks enc_keys, secret_api, so it runs the node without backups, HTTP" in site.log()
        said = site.hiqlite("exec", "--start", "--db", "app.db", "INSERT INTO t VALUES (2)", HQL_ENC_KEYS=KEY, **webhook).stderr
        assert "the latest value of enc_keys" in said and "its webhook" in said, said
        assert not select.select([receiver], [], [], 0)[0], "no unsigned post"
        assert (site.text(RECORD), backups()) == (record, before)
        assert "it lacks enc_keys, secret_api" in site.refusal()

        site.server.start(**service).run("status", "--wait", "healthy")
        site.server.stop()
        site.hiqlite("restore", "--db", "app.db", "-o", "restored.db", **service)
        assert read_plain(site.path("restored.db"), "SELECT x FROM t") == ["1", "2"]
        assert "lacks" not in site.hiqlite("export", "--db", "app.db", **service).stderr


def each_protection_counts(workspace):
    with Site(workspace) as site:
        site.write("users.json", json.dumps([{"username": "app", "password": SECRET, "perms": ["all"]}]))
        site.call("openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=node", "-keyout", "key", "-out", "cert")
        tls = {f"HQL_TLS_{port}_{part.upper()}": site.path(part) for port in ("API", "RAFT") for part in ("key", "cert")}
        automatic = {"HQL_TLS_AUTO_CERTIFICATES": "true"}
        webhook = {"HQL_WEBHOOK_URL": f"http://127.0.0.1:{site.port}/hook"}
        keys = {"HQL_ENC_KEYS": f"{KEY},{NEXT_KEY}"}
        s3 = {"HQL_S3_URL": f"http://127.0.0.1:{site.port}", "HQL_S3_BUCKET": "bucket", "HQL_S3_KEY": "key", "HQL_S3_SECRET": SECRET}
        for had, has, lacks in (
                ({"HQL_API_USERS_FILE": site.path("users.json"), "HQL_SECRET_RAFT": SECRET}, {}, "api_users_file, secret_raft"),
                ({"HQL_LISTEN_ADDR_API": "none"}, {}, "listen_addr_api = none"),
                (automatic, {}, "TLS between nodes, TLS for clients"),
                (automatic, automatic | {"HQL_TLS_RAFT_OPTIONAL": "true"}, "tls_raft_optional = false"),
                (tls | {"HQL_TLS_CA": site.path("cert")}, automatic, "tls_api_cert, tls_ca, verified tls_raft_cert"),
                (keys | {"HQL_ENC_KEY_ACTIVE": "k2"}, keys, "enc_key_active"),
                (keys, {}, "enc_keys"),
                (s3 | {"HQL_S3_SSE": "AES256"}, s3 | {"HQL_S3_SECRET": "${UNSET}"}, "s3_secret, s3_sse"),
                (webhook | {"HQL_WEBHOOK_SECRET": SECRET}, webhook, "webhook_secret")):
            site.server.start(**had).kill()
            assert f"it lacks {lacks}. " in (said := site.refusal(**has)), said
            site.server.start(command=("serve", "--while-used"), **had).kill()


def rotation_revokes_the_former_secret(workspace):
    with Site(workspace) as site:
        former = {"HQL_SECRET_API": SECRET, "HQL_ENC_KEYS": KEY}
        site.run("true", **former)
        site.run("true", HQL_SECRET_API=NEXT_SECRET, HQL_ENC_KEYS=f"{NEXT_KEY},{KEY}")
        assert "the latest value of enc_keys, the latest value of secret_api" in site.refusal(**former)
        site.server.start(**former).stop()
        site.run("true", **former)


def node_without_http_needs_no_login(workspace):
    with Site(workspace) as site:
        site.server.start(HQL_SECRET_API=SECRET).stop()
        site.call(HIQLITE, "run", "--data-dir", "data", "--db", "app.db", "--", "true")
        assert "it lacks secret_api" in site.refusal()


def operator_lowers_the_protection(workspace):
    with Site(workspace) as site:
        site.call(PYTHON, "-c", START, HQL_SECRET_API=SECRET)
        assert "it lacks secret_api" in site.refusal()
        assert "less protection" in site.call(PYTHON, "-c", START).stderr
        site.server.start(HQL_SECRET_API=SECRET).stop()
        site.server.start().stop()
        assert "less protection" in site.server.tail()
        site.run("true")

        site.run("true", HQL_SECRET_API=SECRET)
        launcher = site.start_sql()
        site.wait_for_log("delete " + site.path(RECORD))
        os.remove(site.path(RECORD))
        assert ask(launcher, "SELECT 1") == "[(1,)]" and site.anonymous() == 200


def record_that_is_not_understood(workspace):
    with Site(workspace) as site:
        site.run("true")
        record = '{"of_program": false, "protections": {"of a later release": %s}}'
        for text, why in (record % "[]", "it lacks of a later release"), (record % "[1]", "damaged"), ("{}", "damaged"), ("", "damaged"):
            site.write(RECORD, text)
            assert why in site.refusal()
        site.server.start().stop()
        site.run("true")


SCENES = scenes(launcher_waits_for_the_service, launcher_cannot_read_the_configuration, rotation_revokes_the_former_secret,
                node_without_http_needs_no_login, record_that_is_not_understood,
                slow=(programs_and_commands_leave_the_node_alone, command_runs_the_node_without_what_it_cannot_protect,
                      operator_lowers_the_protection, each_protection_counts))
