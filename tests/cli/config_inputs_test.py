"""A configuration as people write it: variables, "~", stray line breaks, keys without effect, and mistakes whose line is named."""
import base64
import contextlib
import http.client
import json
import re
import ssl
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "cluster"))
from check_config_test import KEY_1, SECRET, check, node, passes, refused, run, write  # noqa: E402
from harness import BIN, PATIENCE, free_ports, host_environment, scenes, wait_until  # noqa: E402
from harness.authority import Authority, openssl  # noqa: E402


def values(done):
    assert done.returncode == 0, done.stderr
    return {row["key"]: row["value"] for row in json.loads(done.stdout)}


def bucket():
    return {"s3_url": f"http://127.0.0.1:{free_ports(1)}", "s3_bucket": "b"}


def status_of(connection, **headers):
    with contextlib.closing(connection), contextlib.suppress(ConnectionRefusedError):
        connection.request("GET", "/status", headers=headers)
        return connection.getresponse().status
    return None


def variables(workspace):
    server = node(workspace, **bucket(), s3_key="$ID", s3_secret="${HQL_MINE}", enc_keys="${KEYS}", enc_key_active="k1")
    done = check(server, ID="me", HQL_MINE=SECRET, KEYS=KEY_1)
    assert values(done)["s3_key"] == "me" and not done.stderr, done
    done = check(server, KEYS=KEY_1)
    assert values(done)["s3_key"] == "$ID" and "node.toml:6: s3_secret looks like a variable" in done.stderr, done
    for form in "${NAME}", "$NAME", "$name", "${NAME:-x}", "$(NAME)", "%NAME%", "{{ .NAME }}":
        done = check(node(workspace, webhook_secret=form.replace("NAME", "UNSET"), s3_region=form), NAME="set",
                     HQL_BACKUP_DIR=f"{workspace.path}/$NAME/b")
        assert re.findall(r"(\w+) looks like a variable", done.stderr) == ["HQL_BACKUP_DIR", "s3_region", "webhook_secret"], done.stderr
        assert values(done)["s3_region"] == form and "UNSET" not in done.stderr, done
    hook = node(workspace, webhook_url="http://127.0.0.1:1/", webhook_secret="${HOOK}")
    assert "webhook_secret" not in check(hook, HOOK=SECRET).stderr and "webhook_secret begins or ends" in check(hook, HOOK=SECRET + " ").stderr
    refused(node(workspace, node_id="${ID}"), "node.toml:3: node_id: .*put its value into HQL_NODE_ID")
    passes(node(workspace, secret_api="$rand0m%pass$WORD{"))
    write(Path(workspace.path, "users.json"), '[{"username": "a", "password": "${WORD}"}]')
    assert 'user "a": the password looks like a variable' in check(node(workspace, api_users_file="users.json")).stderr


def spaces_around_secrets(workspace):
    secrets = [row["key"] for row in json.loads(check(node(workspace)).stdout) if row["type"] == "secret"]
    said = check(node(workspace, **dict.fromkeys(secrets, SECRET + " "))).stderr
    assert re.findall(r"(\w+) begins or ends with a blank", said) == secrets, said
    port = free_ports(1)
    server = node(workspace, listen_addr_api=f"127.0.0.1:{port}").start(HQL_SECRET_API=SECRET + "\n")

    def login(text):
        return wait_until(lambda: status_of(http.client.HTTPConnection("127.0.0.1", port, timeout=PATIENCE), Authorization=text), "HTTP")
    exact = base64.b64encode(f"me:{SECRET}\n".encode()).decode()
    assert [login("Bearer " + SECRET), login("Basic " + exact), login("Bearer " + SECRET[:-1])] == [200, 200, 401]
    assert "HQL_SECRET_API begins or ends" in server.tail() and SECRET not in server.tail(), server.tail()
    server.stop()


def home_directory(workspace):
    home = write(Path(workspace.path, "home/secrets.toml"), f'secret_api = "{SECRET}"').parent
    at_home = {"HOME": str(home)}
    write(home / "users.json", "[]")
    write(home / "keys", "\ufeffENC_KEYS=" + KEY_1)
    Authority(str(home)).issue("node")
    paths = {"data_dir": "~/data", "backup_dir": "~", "api_users_file": "~/users.json", "tls_ca": "~/authority.pem",
             "tls_api_cert": "~/node.pem", "tls_api_key": "~/node.key", "tls_raft_cert": "~/node.pem", "tls_raft_key": "~/node.key",
             "secrets_dir": "~", "audit_log": "~/audit.log"}
    keys = paths | {"secrets_file": "~/secrets.toml"}
    assert set(keys) == {row["key"] for row in json.loads(check(node(workspace)).stdout) if row["type"] == "path"}

    def command(*words, **more):
        return subprocess.run([BIN, *words], cwd=workspace.path, capture_output=True, text=True, check=False,
                              env=host_environment(**at_home, HQL_ENC_KEYS_FROM="file:~/keys", **more))
    node(workspace, **keys)
    for config, more in ("~/../node.toml", {}), (json.dumps(keys), {}), ("{}", {"HQL_" + key.upper(): path for key, path in keys.items()}):
        found = values(command("check-config", "--json", "-c", config, **more))
        assert all(found[key] == f"{home}{path[1:]}" for key, path in paths.items()) and found["secret_api"] == found["enc_keys"] == "***", found
    assert values(command("check-config", "--json", "--data-dir=~/d"))["data_dir"] == f"{home}/d"
    command("generate-config", "--out=~/made", "--data-dir=~/d")
    assert f'"{home}/d/node1"' in (home / "made/node1.toml").read_text()
    for more in {"extensions": ["~/none"]}, {"backup_restore": "file:~/none"}:
        assert f"{home}/none" in check(node(workspace, **more), **at_home).stderr, more
    passes(node(workspace, data_dir="~other/data"), "is taken literally")
    assert "HOME names no home directory" in check(node(workspace, data_dir="~/data"), HOME="").stderr


def data_in_a_folder_called_tilde(workspace):
    """Earlier releases made it."""
    Path(workspace.path, "~").mkdir()
    server = node(workspace, "~/data", data_dir="data").start()
    server.execute("CREATE TABLE t AS SELECT 'kept'")
    server.stop()
    server.config = node(workspace, data_dir="~/data").config
    server.start(HOME=workspace.path)
    assert "kept" in run(server, "exec", "SELECT * FROM t", HOME=workspace.path).stdout
    assert f"is taken literally, as {server.data_dir}" in server.tail() and not Path(workspace.path, "data").exists(), server.tail()
    server.stop()


def keys_without_effect(workspace):
    keys = {"s3_storage_class": "STANDARD_IA", "s3_sse": "aws:kms", "s3_sse_kms_key_id": "k", "s3_key": "k", "s3_secret": SECRET,
            "backup_keep_days": 7, "webhook_tables": ["t"], "rate_limit_db_burst": 5, "api_load_replaces": True}
    done = check(node(workspace, **keys))
    assert done.returncode == 0 and set(re.findall(r"toml:\d+: (\w+) has no effect without", done.stderr)) == set(keys), done.stderr
    server = node(workspace, **keys, **bucket(), webhook_url=bucket()["s3_url"], rate_limit_db_rps=1, listen_addr_api="")
    passes(server)  # `serve` has a default address
    write(Path(server.config), "kv_weight = 1\n[hiqlite]\nkv_weight = 2\n")
    passes(server, "node.toml:1: kv_weight is not used: .*node.toml:3 sets it again")


def lines_of_errors(workspace):
    server = node(workspace)
    for wrong in ("node_idd = 1", "node_id = 0", "node_id = 1.5", 'tls_api_key = "k"', 'backup_cron = "often"', 's3_url = "host"',
                  'webhook_db = "a/b"', 'secret_api = "$NOT_SET"'):
        key, value = wrong.split(" = ")
        for text in f"# note\r\n[hiqlite]\r\n{wrong}\r\n", f'\ufeff{{\n"kv_weight": 1,\n"{key}": {value}\n}}':
            write(Path(server.config), text)
            refused(server, f"node.toml:3: .*{key}")
    write(Path(server.config), '{\n"node_id": 1,\n}')
    refused(server, "node.toml:3:1: .*remove the comma")
    Path(server.config).write_text("node_id = 1", encoding="utf-16")
    refused(server, "save it as UTF-8")
    write(Path(workspace.path, "secrets.toml"), "\nlog_level = 1")
    refused(node(workspace, secrets_file="secrets.toml"), "secrets.toml:2: log_level")

    user = f'{{"username": "ä", "password": "{SECRET}"'
    for rest, said in ((',\n"ö" 1}]', "3:5: it is not valid JSON"), (',\n"open\n}]', "3:6: "), ("\n// note\n}]", "3:1: .*no comments"),
                       ("}", "2:.*ends too early"), (',\n"perms": ["all",\n"al"]}]', "4: .*perms"), (',\n"limits": {\n"rows": -1\n}}]', "4: .*rows"),
                       (',\n"read_only": true,\n"read_only": 1}]', "4: .*read_only"), (f"}},\n{user}}}]", "3: .*twice"), ("},\n{}]", "3: entry 2")):
        write(Path(workspace.path, "users.json"), f"[\n{user}{rest}")
        refused(node(workspace, api_users_file="users.json"), "users.json:" + said)
    for text, line in (f"[default]\naws_access_key_id = k\naws_secret_access_key {SECRET}", 3), ("\n[default]\n", 2), ("[default\n", 1):
        file = write(Path(workspace.path, "credentials"), text)
        done = check(node(workspace, **bucket()), AWS_SHARED_CREDENTIALS_FILE=str(file))
        assert done.returncode == 3 and f"{file}: line {line}: expected" in done.stderr, done
    good = Path(Authority(workspace.path).ca).read_text()
    write(Path(workspace.path, "chain.pem"), good + good.replace("\nMI", "\n!!") + good)
    refused(node(workspace, tls_api_cert="chain.pem", tls_api_key="authority.key"), f"damaged, near line {len(good.splitlines()) + 1}$")


def strict_clients(workspace):
    """The manual's certificates, and a self-signed one that a client has pinned. Python is strict by default from 3.13."""
    page = (Path(__file__).resolve().parents[2] / "docs/operations/security.md").read_text()
    recipe = "\n".join(line for line in page.replace("\\\n", "").splitlines() if line.startswith("openssl "))
    subprocess.run(["sh", "-ec", recipe.replace("10.0.0.1", "127.0.0.1")], cwd=workspace.path, check=True, capture_output=True)
    ca = Path(workspace.path, "ca.pem")
    for purpose in "sslserver", "sslclient":
        openssl("verify", "-x509_strict", "-purpose", purpose, "-CAfile", ca, ca.with_name("node.pem"))
    port = free_ports(1)

    def ask(context):
        return status_of(http.client.HTTPSConnection("127.0.0.1", port, context=context, timeout=PATIENCE))
    for files in {"tls_api_cert": "node.pem", "tls_api_key": "node.key"}, {}:
        server = node(workspace, listen_addr_api=f"127.0.0.1:{port}", tls_auto_certificates=True, **files).start()
        wait_until(lambda: ask(ssl._create_unverified_context()), "HTTPS")
        strict = ssl.create_default_context(cadata=ca.read_text() if files else ssl.get_server_certificate(("127.0.0.1", port)))
        strict.verify_flags |= ssl.VERIFY_X509_STRICT
        assert ask(strict) == 200
        server.stop()


SCENES = scenes(variables, spaces_around_secrets, home_directory, data_in_a_folder_called_tilde, keys_without_effect, lines_of_errors, strict_clients,
                memory=True)
