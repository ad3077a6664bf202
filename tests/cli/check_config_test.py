"""check-config reads what a start reads, and `serve` says the same of it. Also what a service manager gives a server and hears from it."""
import base64
import json
import os
import re
import signal
import socket
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "cluster"))
from harness import BIN, PATIENCE, Server, free_ports, host_environment, scenes, wait_until  # noqa: E402
from harness.authority import Authority, openssl  # noqa: E402
from harness.s3 import S3  # noqa: E402

SECRET = "a-secret-0123456789"
KEY_1, KEY_2 = (f"k{number}/{base64.b64encode(bytes([number] * 32)).decode()}" for number in (1, 2))


def write(path, text):
    path.parent.mkdir(exist_ok=True)
    path.write_text(text)
    path.chmod(0o600)
    return path


def toml(keys):
    return "".join(f"{key} = {json.dumps(value)}\n" for key, value in keys.items())


def node(workspace, name="node", **keys):
    path = write(Path(workspace.path, name + ".toml"), toml({"data_dir": name, "listen_addr_api": "none"} | keys))
    return Server(str(path), os.path.join(workspace.path, name), 1)


def run(server, *words, **variables):
    return subprocess.run([BIN, *words, "-c", server.config], capture_output=True, text=True, env=host_environment(**variables), check=False,
                          timeout=4 * PATIENCE)


def check(server, **variables):
    folder = Path(server.config).parent
    before = set(folder.rglob("*"))
    done = run(server, "check-config", "--json", **variables)
    assert server.alive() or set(folder.rglob("*")) == before, "it creates nothing"
    assert SECRET not in done.stdout + done.stderr, done
    return done


def refused(server, said, code=3):
    done = check(server)
    assert done.returncode == code and re.search(said, done.stderr), (said, done.returncode, done.stderr)


def passes(server, warning=None):
    done = check(server)
    assert done.returncode == 0 and (re.search("^warning: .*" + warning, done.stderr) if warning else not done.stderr), done.stderr


def warns_and_starts(server, said):
    """The databases matter more than such a setting."""
    refused(server, said)
    Path(server.log_path).unlink(missing_ok=True)
    server.start()
    wait_until(lambda: re.search(said, server.tail()), f"{said} in the log")
    server.stop()


def what_stops_a_start(workspace):
    write(Path(workspace.path, "file"), "")
    node(workspace, "first").start().stop()
    port = free_ports(1)
    s3 = {"s3_url": f"http://127.0.0.1:{port}", "s3_bucket": "b", "s3_key": "k", "s3_secret": SECRET}
    for keys, said in (({"data_group": "no-such-group"}, "data_group"), ({"extensions": ["none.so"]}, "none.so"), ({"enc_keys": ["k/1"]}, "enc_keys"),
                       ({"backup_cron": "often"}, "backup_cron"), ({"backup_restore": "newest"}, "backup_restore"),
                       ({"secrets_file": "none.toml"}, "none.toml"), ({"data_dir": "file"}, "file is not a directory"),
                       (s3 | {"s3_url": f"127.0.0.1:{port}"}, "node.toml:3: s3_url"), (s3 | {"s3_bucket": ""}, "s3_bucket"),
                       (s3 | {"s3_secret": ""}, "needed together"), (s3 | {"s3_key": "k\n"}, "line break"),
                       ({"data_dir": "first", "node_id": 2}, "belongs to node 1"),
                       ({"nodes": [f"1 192.0.2.1:{port} 192.0.2.1:{port + 100}"]}, rf'"192.0.2.1:{port}": without `secret_raft`')):
        server = node(workspace, **keys)
        refused(server, said)
        started = run(server, "serve")
        assert started.returncode == 3 and re.search(said, started.stderr), (keys, started)
    Path(workspace.path, "link").symlink_to("unmounted/data")
    with socket.create_server(("127.0.0.1", port)):
        taken = {"nodes": [f"1 127.0.0.1:{port} 127.0.0.1:0"]}
        passes(node(workspace, "new", **taken), "the port is in use")  # the file may be for another machine
        for keys, said in (({"data_dir": "link"}, "link"), ({"data_dir": "x" * 300}, "too long"), (taken | {"data_dir": "first"}, "in use"),
                           ({"data_dir": "first", "nodes": [f"1 {'x' * 64}:{port} 127.0.0.1:0"]}, "unknown host")):  # too long for DNS
            server = node(workspace, **keys)
            for done in check(server), run(server, "serve"):
                assert done.returncode != 0 and said in done.stderr, (keys, done)
    server = node(workspace, "new", **taken).start()
    passes(server)  # the port is its own
    server.stop()
    shared = Path(workspace.path, "shared")
    write(shared / "other", "")
    shared.chmod(0o777)
    refused(node(workspace, data_dir="shared"), "every user may write", code=8)
    passes(node(workspace, "far", listen_addr_api="192.0.2.1:8200"), '"192.0.2.1:8200": not an address of this machine')


def what_would_not_work(workspace):
    users = write(Path(workspace.path, "users.json"), '[{"username": "a",}]')
    api = {"listen_addr_api": f"127.0.0.1:{free_ports(1)}"}
    warns_and_starts(node(workspace, api_users_file="users.json", **api), "users.json")
    warns_and_starts(node(workspace, api_users_file="none.json", **api), "none.json cannot be found")
    warns_and_starts(node(workspace, backup_dir="users.json/backups"), "backup_dir .*users.json is not a directory")
    warns_and_starts(node(workspace, webhook_url=f"http://127.0.0.1:port/{SECRET}"), "webhook_url: it is no valid URL")
    warns_and_starts(node(workspace, webhook_db="a/b"), "webhook_db")
    users.write_text('[{"username": "a", "password": "b", "perms": ["all"]}]')
    server = node(workspace, api_users_file="users.json", backup_dir="new/backups", **api)
    passes(server)
    server.start()
    passes(server)
    server.stop()
    users.chmod(0o644)
    passes(server, "chmod 600")


def certificates(workspace):
    """What the other nodes would refuse in a handshake."""
    ca, other = Authority(workspace.path), Authority(workspace.path, "other")
    port = free_ports(2)

    def issue(usage="serverAuth,clientAuth", host="IP:127.0.0.1", by=ca):
        openssl("req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=node", "-CA", by.ca, "-CAkey",
                by.ca.replace(".pem", ".key"), "-addext", f"subjectAltName={host}", "-addext", f"extendedKeyUsage={usage}", "-addext",
                "basicConstraints=CA:FALSE", "-keyout", f"{workspace.path}/node.key", "-out", f"{workspace.path}/node.pem")

    def member(**keys):
        return node(workspace, nodes=[f"{n + 1} 127.0.0.1:{port + n} 127.0.0.1:{port + 100 + n}" for n in range(2)], secret_raft=SECRET,
                    tls_raft_cert="node.pem", tls_raft_key="node.key", **keys)

    for wrong, said in (({"usage": "serverAuth"}, "clientAuth"), ({"usage": "clientAuth"}, "serverAuth"), ({"by": other}, "cannot be verified"),
                        ({"host": "DNS:elsewhere"}, "subjectAltName=IP:127.0.0.1")):
        issue(**wrong)
        warns_and_starts(member(tls_ca=ca.ca), f"tls_raft_cert .*node.pem.*{said}")
    passes(member(tls_raft_danger_tls_no_verify=True))
    issue("clientAuth")
    warns_and_starts(node(workspace, "api", tls_api_cert="node.pem", tls_api_key="node.key"), "tls_api_cert .*serverAuth")
    issue()
    refused(member(), "cannot be verified")  # by the CAs of the system
    server = member(tls_ca=ca.ca)
    passes(server)
    os.unlink(server.log_path)
    server.start()
    issue("serverAuth")
    wait_until(lambda: "does not allow mutual TLS" in server.tail(), "the warning of a renewal")
    server.stop()


def restore_source(workspace):
    store = S3(workspace)
    places = {"backup_dir": "backups", **store.settings()}
    refused(node(workspace, backup_restore="latest", **places), "backup_restore")
    refused(node(workspace, backup_restore="local:latest", **places), "there is no folder")
    refused(node(workspace, backup_restore="file:/none.db"), "none.db")
    passes(node(workspace, backup_restore="latest_or_empty", **places))
    first = node(workspace, "first", enc_keys=[KEY_1], **places).start()
    first.execute("CREATE TABLE t(a)")
    first.run("backup")
    first.stop()
    for source in "latest", "local:latest":
        passes(node(workspace, backup_restore=source, enc_keys=[KEY_1], **places))
        refused(node(workspace, backup_restore=source, enc_keys=[KEY_2], **places), "k1")
    passes(node(workspace, "first", backup_restore="file:/none.db"), "none.db")  # it has data


def secrets_kept_apart(workspace):
    """Each key of type secret, and those that hold secrets under another type."""
    def rows(server, **variables):
        done = check(server, **variables)
        assert done.returncode == 0, done.stderr
        return {row["key"]: row for row in json.loads(done.stdout)}

    secrets = {key: SECRET for key, row in rows(node(workspace)).items() if row["type"] == "secret"}
    assert {"secret_raft", "s3_secret", "webhook_secret"} < set(secrets)
    secrets["api_users"] = "[]"
    secrets |= {"s3_key": "name", "enc_keys": [KEY_1, KEY_2], "enc_key_active": "k2", "webhook_url": f"http://127.0.0.1:{free_ports(1)}/{SECRET}"}
    folder = Path(workspace.path, "credentials")
    for key, value in (secrets | {"log_level": "debug"}).items():
        write(folder / key, ("\n".join(value) if key == "enc_keys" else value) + "\n")
    found = rows(node(workspace), CREDENTIALS_DIRECTORY=str(folder))
    assert {key: found[key]["origin"] for key in secrets} == {key: str(folder / key) for key in secrets}
    assert found["log_level"]["origin"] == "default"
    assert rows(node(workspace, s3_key="own"), CREDENTIALS_DIRECTORY=str(folder))["s3_key"]["value"] == "own"

    file = write(Path(workspace.path, "secrets.toml"), toml(secrets))
    server = node(workspace, secrets_file="secrets.toml")
    assert {row["origin"] for key, row in rows(server, CREDENTIALS_DIRECTORY=str(folder)).items() if key in secrets} == {str(file)}
    server.start().execute("CREATE TABLE t(a)")
    server.run("backup")
    server.run("restore", "-o", f"{workspace.path}/one.db")
    file.write_text('log_level = "warn"\n')
    refused(server, "log_level: secrets_file has only")
    server.run("status")  # needs no secret
    failed = run(server, "restore", "-o", f"{workspace.path}/two.db")
    assert failed.returncode != 0 and "secrets.toml" in failed.stderr and "k2" in failed.stderr, failed
    assert run(server, "restore", "-o", f"{workspace.path}/two.db", HQL_SECRETS_FILE="", CREDENTIALS_DIRECTORY=str(folder)).returncode == 0
    server.stop()


def origins(workspace):
    server = node(workspace, log_level="warn", kv_file=False, node_id_from="k8s", secret_api="$MINE")
    found = {row["key"]: row["origin"] for row in json.loads(check(server, HOSTNAME="db-0", MINE=SECRET).stdout)}
    assert [found[key] for key in ("log_level", "kv_file", "node_id", "secret_api", "log_format")] == [
        server.config, server.config, "environment", "environment", "default"]


def stopping_is_told(workspace):
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
        systemd.bind(f"{workspace.path}/notify")
        systemd.settimeout(PATIENCE)
        server = node(workspace).start(NOTIFY_SOCKET=f"{workspace.path}/notify")
        server.signal(signal.SIGTERM)
        assert [systemd.recv(999).split(b"\n")[0] for _ in range(2)] == [b"READY=1", b"STOPPING=1"]
        assert server.process.wait(PATIENCE) == 0


SCENES = scenes(secrets_kept_apart, origins, stopping_is_told,
                slow=(what_stops_a_start, what_would_not_work, certificates),
                outside=(restore_source,), memory=True)
