"""hiqlite.service under the real systemd: credentials, notifications, and backups under its hardening."""
import base64
import json
import os
import re
import shlex
import socket
import struct
import threading

from booted_system import LOG, UNIT, System
from sandbox import CHECKOUT, USER, isolated

# isort: split
from harness import prepared, s3, scenes, wait_until
from harness.authority import Authority, openssl
from harness.http_client import ask

SECRET = "0123456789abcdef"
ROWS = "CREATE TABLE t AS WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 3000) SELECT i, randomblob(2000) b FROM n"


def configure(system, **keys):
    with (system.root / "etc/hiqlite/hiqlite.toml").open("a") as file:
        file.writelines(f"{key} = {json.dumps(value)}\n" for key, value in keys.items())


def serve_names(system):
    """A DNS server on the test's own loopback, for which every name is 127.0.0.1."""
    def answer():
        while True:
            question, client = server.recvfrom(512)
            is_ipv4 = question[-4:-2] == b"\0\1"
            record = struct.pack(">HHHIH4B", 0xC00C, 1, 1, 60, 4, 127, 0, 0, 1) if is_ipv4 else b""
            server.sendto(question[:2] + struct.pack(">5H", 0x8180, 1, is_ipv4, 0, 0) + question[12:] + record, client)
    server = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    server.bind(("127.0.0.1", 53))
    threading.Thread(target=answer, daemon=True).start()
    (system.root / "etc/resolv.conf").write_text("nameserver 127.0.0.1\n")
    (system.root / "etc/nsswitch.conf").write_text("passwd: files\ngroup: files\nhosts: files dns\n")


def unit_is_valid(workspace):
    with System(workspace) as system:
        done = system.sh(f"SYSTEMD_UNIT_PATH=/etc/systemd/system systemd-analyze verify --man=no /etc/systemd/system/{UNIT.name}")
        assert done.stdout + done.stderr == "", done


def credentials_and_backups(workspace):
    """No secret is in the configuration. Encrypted backups go to a folder outside the state directory, and to an S3 server that has a name."""
    system, store = System(workspace), s3.S3(workspace)
    serve_names(system)
    etc = system.root / "etc/hiqlite"
    Authority(str(etc)).issue("node")
    openssl("ec", "-in", etc / "node.key", "-aes256", "-passout", "pass:sesame", "-out", etc / "locked.key")
    os.chown(etc / "locked.key", USER, USER)
    secrets = {"secret_raft": "raft" + SECRET, "secret_api": SECRET, "tls_key_password": "sesame", "s3_key": store.key, "s3_secret": store.secret,
               "enc_keys": "".join(f"{name}/{base64.b64encode(os.urandom(32)).decode()}\n" for name in ("old", "new")), "enc_key_active": "new",
               "webhook_secret": "signs"}
    (etc / "credentials").mkdir(0o700)
    for key, text in secrets.items():
        (etc / "credentials" / key).write_text(text + "\n")
        (etc / "credentials" / key).chmod(0o600)
    page = (CHECKOUT / "docs/operations/security.md").read_text()
    line = re.search(r"^LoadCredential=secret_api:.*$", page, re.M)[0]
    system.drop_in("credentials", "\n".join(line.replace("secret_api", key) for key in secrets))
    configure(system, nodes=["1 node.test:8100 node.test:8200"], tls_api_cert="node.pem", tls_api_key="locked.key", s3_bucket=s3.BUCKET,
              s3_url=f"http://s3.test:{store.port}", backup_dir="/var/backups/hiqlite", backup_continuous=True)
    with system:
        system.sh("install -d -o hiqlite -m 700 /var/backups/hiqlite; systemctl start hiqlite; hiqlite status --wait healthy")
        status = system.sh(f"cat /proc/{system.show('MainPID')}/status").stdout
        assert re.search(rf"^Uid:\t{USER}\t.*^Seccomp:\t2$", status, re.M | re.S), status
        system.sh(f"hiqlite exec '{ROWS}'; hiqlite exec 'CREATE INDEX sorted ON t(b)'")  # SQLite sorts in a temporary file
        shown = system.sh("hiqlite shell hiqlite.db 'SELECT key, origin FROM hql_config'").stdout
        origins = dict(line.split("|") for line in shown.splitlines())
        assert {key: origins[key] for key in secrets} == {key: f"/run/credentials/hiqlite.service/{key}" for key in secrets}, origins
        system.sh(f"curl -sf --cacert /etc/hiqlite/authority.pem -H 'Authorization: Bearer {SECRET}' https://127.0.0.1:8200/status")
        system.sh("hiqlite backup; hiqlite backup --verify")
        assert store.keys("full/") and list((system.root / "var/backups/hiqlite/full").iterdir())
        assert system.sh("hiqlite restore --from local -o /tmp/none.db", check=False).returncode != 0, "it is encrypted"
        system.sh("CREDENTIALS_DIRECTORY=/run/credentials/hiqlite.service hiqlite check-config")
        system.sh("systemctl stop hiqlite")
        assert (system.show("Result"), system.show("ExecMainStatus"), system.show("NRestarts")) == ("success", "0", "0")
        for place in "local", "s3":
            restored = system.sh(f"CREDENTIALS_DIRECTORY=/etc/hiqlite/credentials hiqlite restore --from {place} -o /tmp/{place}.db >&2;"
                                 f"sqlite3 /tmp/{place}.db 'SELECT count(*) FROM t'")
            assert restored.stdout == "3000\n", restored


def folder_outside_the_list(workspace):
    """The hardening holds there. The start names the remedy, and the remedy works."""
    system = System(workspace)
    configure(system, backup_dir="/backups")
    with system:
        system.sh("install -d -o hiqlite /backups; systemctl start hiqlite; hiqlite exec 'CREATE TABLE t(a)'")
        assert re.search(r'backup_dir "/backups": .*ReadWritePaths=', system.log()), system.log()
        assert system.sh("hiqlite backup", check=False).returncode != 0
        system.drop_in("backups", "ReadWritePaths=/backups")
        system.sh("systemctl daemon-reload; systemctl restart hiqlite; hiqlite status --wait healthy; hiqlite backup")


def restart_in_place(workspace):
    """A statement that cannot be interrupted makes the server begin anew in its process. For systemd the service stays active."""
    system = System(workspace)
    configure(system, statement_timeout_ms=2000)  # the two writes have this limit too
    with system:
        system.sh("systemctl start hiqlite; hiqlite exec 'CREATE TABLE t(a)'")
        before = system.show("MainPID"), system.show("StateChangeTimestampMonotonic")
        endless = "SELECT printf('%.*c', 4000000, 'a') LIKE '%' || printf('%.*c', 40000, 'a') || 'b'"
        threading.Thread(target=ask, args=["127.0.0.1:8200", "/db/query", "POST", json.dumps([endless])], daemon=True).start()
        wait_until(lambda: system.log().count("hiqlite: ready") == 2, "the second start")
        assert system.show("ActiveState") == "active"
        assert (system.show("MainPID"), system.show("StateChangeTimestampMonotonic")) == before
        system.sh(f"hiqlite exec 'INSERT INTO t VALUES (1)'; kill {before[0]}")
        wait_until(lambda: system.show("ActiveState") == "inactive", "the end of the service")
        assert system.show("Result") == "success"


def launcher_installs_its_own_unit(workspace):
    """Its words and variables reach the program as they were typed, also after a reboot."""
    system, word = System(workspace), """a "b" 'c' $HOME %h \\n"""
    (system.units / "multi-user.target").write_text("[Unit]\n")
    (system.units / "default.target").write_text("[Unit]\nWants=multi-user.target\n")
    system.drop_in("log", LOG, "site")
    program = ('sqlite3 app.db "CREATE TABLE IF NOT EXISTS t(x); INSERT INTO t VALUES (1)";'
               'echo "$(id -un) $0|$KEPT|$HQL_JOIN_TOKEN" >>runs; exec sleep inf')
    command = shlex.join(["env", f"KEPT={word}", "hiqlite", "run", "--install-service", "site", "--service-user", "hiqlite", "--keep-env", "KEPT",
                          "--db", "app.db", "--", "bash", "-c", program, word])
    runs = system.root / "srv/my site/runs"

    def typed(line, check=True):
        return system.sh(f"unset HQL_CONFIG; cd '/srv/my site'; {line}", check)

    def wait_for_runs(count):
        wait_until(lambda: runs.exists() and runs.read_text() == f"hiqlite {word}|{word}|\n" * count, f"run {count} of the program")

    with system:
        system.sh("install -d -o hiqlite '/srv/my site'")
        assert "is another service" in typed(command.replace("-service site", "-service hiqlite"), check=False).stderr
        typed(command)
        wait_for_runs(1)
        lasting = typed("hiqlite token --lasting --address 127.0.0.1").stdout.strip()
        typed(f"export KEPT={shlex.quote(word)}; {lasting}")
        wait_for_runs(2)
        assert "hql1." not in (system.units / "site.service").read_text() and (system.units / "site.env").stat().st_mode & 0o77 == 0
        assert typed("SYSTEMD_UNIT_PATH=/etc/systemd/system systemd-analyze verify --man=no site.service").stderr == ""
        launcher = system.show("MainPID", "site")
        system.sh("pkill -x sleep")
        wait_for_runs(3)
        assert system.show("MainPID", "site") == launcher
    with system:
        wait_for_runs(4)
        assert typed("hiqlite exec --db app.db 'SELECT count(*) FROM t'").stdout == "4\n"


SCENES = scenes(*prepared(s3.program, *isolated(unit_is_valid, credentials_and_backups, folder_outside_the_list, restart_in_place,
                                                launcher_installs_its_own_unit)), outside=True)
