"""Empty secrets, byte order marks, and words in the place of a path get a warning, and keep their meaning."""
import os
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "cluster"))
from cli_test import config_of, run, serving  # noqa: E402
from harness import BIN, EXTENSION, free_ports, host_environment, scenes, sqlite_shell, wait_until  # noqa: E402

SECRET, NEXT_SECRET = "5f0c1a9e7b3d48c2a6e1", "c47e90b2d61f3a85e0b9"
MARKED = (("utf-8-sig", "byte order mark"), ("utf-16", "UTF-16"), ("utf-16-le", "UTF-16"))


def private(workspace, name, content):
    path = Path(workspace.path, name)
    path.parent.mkdir(exist_ok=True)
    new = path.with_suffix(".new")
    new.touch(0o600)
    new.write_bytes(content if isinstance(content, bytes) else content.encode())
    return new.replace(path)


def warnings(workspace, *lines, **variables):
    return run("check-config", "-c", config_of(workspace, *lines), cwd=workspace.path, **variables).stderr


def empty_secrets(workspace):
    def once(said, *words):
        assert said.count("is empty") == 1 and all(word in said for word in words), said

    private(workspace, "dir/HQL_SECRET_API", "")
    once(warnings(workspace, 'secrets_dir = "dir"'), "dir/HQL_SECRET_API", "no login")
    once(warnings(workspace, 'secrets_dir = "dir"', HQL_SECRET_API=SECRET), "dir/HQL_SECRET_API")
    once(warnings(workspace, CREDENTIALS_DIRECTORY=str(private(workspace, "credentials/enc_keys", "\n").parent)), "not encrypted")
    for text, word in (("", "secrets_file is empty"), ('secret_api = ""', "no login"), ("enc_keys = []", "not encrypted")):
        private(workspace, "secrets.toml", text)
        once(warnings(workspace, 'secrets_file = "secrets.toml"'), "secrets.toml", word)
    once(warnings(workspace, 'secret_api = ""'), "node.toml:2", "no login")
    for name, word in (("HQL_SECRET_API", "no login"), ("HQL_API_USERS_FILE", "no login"), ("HQL_ENC_KEYS", "not encrypted")):
        once(warnings(workspace, **{name: ""}), name, word)
    once(run("secret", "-c", config_of(workspace, 'secrets_dir = "dir"'), code=3).stderr, "dir/HQL_SECRET_API")

    private(workspace, "dir/HQL_SECRET_API", SECRET)
    private(workspace, "dir/HQL_SECRET_API_PREVIOUS", "")
    assert warnings(workspace, 'secrets_dir = "dir"', HQL_SECRET_API="", HQL_S3_SESSION_TOKEN="", HQL_API_USERS_FILE="") == ""
    assert warnings(workspace, 'listen_addr_api = "none"', HQL_SECRET_API="") == ""


def byte_order_marks(workspace):
    for encoding, word in MARKED:
        private(workspace, "dir/HQL_SECRET_API", SECRET.encode(encoding))
        assert word in warnings(workspace, 'secrets_dir = "dir"')
        assert word in warnings(workspace, CREDENTIALS_DIRECTORY=str(private(workspace, "credentials/secret_raft", SECRET.encode(encoding)).parent))
        hashed = subprocess.run([BIN, "hash-password"], input=SECRET.encode(encoding), capture_output=True, env=host_environment(), check=True)
        assert word.encode() in hashed.stderr
    said = warnings(workspace, HQL_SECRET_API="\ufeff" + SECRET)
    assert "HQL_SECRET_API begins with a byte order mark" in said and SECRET not in said
    remote = f"""SELECT hql_remote('http://127.0.0.1:{free_ports(1)}', '{{"secret":"\ufeff{SECRET}","timeout_ms":1}}');"""
    assert "byte order mark" in sqlite_shell(f".load {EXTENSION}\n{remote}").stderr
    # These readers skip the mark.
    private(workspace, "secrets.toml", f'\ufeffsecret_api = "{SECRET}ÿ"')
    users = f'\ufeff[{{"username":"app","password":"{SECRET}","perms":["all"]}}]'
    assert warnings(workspace, 'secrets_file = "secrets.toml"', HQL_API_USERS=users) == ""


def reloads(workspace):
    private(workspace, "dir/HQL_SECRET_API", SECRET)
    server = serving(workspace, 'secrets_dir = "dir"')
    for content, word in ((NEXT_SECRET, "was reloaded"), ("", "secret_api is empty or missing"), ("\ufeff" + SECRET, "byte order mark")):
        assert word not in server.tail()
        private(workspace, "dir/HQL_SECRET_API", content)
        wait_until(lambda word=word: word in server.tail(), word)
    assert server.tail().count("W secret_api is empty") == 1


def settings_of_the_cluster(workspace):
    server = serving(workspace)
    words = [BIN, "config", "-c", server.config, "set", "webhook_secret=-"]
    refused = subprocess.run(words, input=SECRET.encode("utf-16"), capture_output=True, env=host_environment(), check=False)
    assert refused.returncode == 2 and b"UTF-16" in refused.stderr
    assert "warning" not in run(*words[1:], stdin="\ufeff" + SECRET).stderr
    assert "enc_keys is empty" in server.run("config", "set", "enc_keys=").stderr
    file = private(workspace, "settings.toml", f'webhook_secret = "\ufeff{SECRET}"')
    assert "byte order mark" in server.run("config", "set", "--file", str(file)).stderr


def words_for_paths(workspace):
    for key, value in (("audit_log", "stdout"), ("audit_log", "-"), ("audit_log", "STDERR"), ("audit_log", "off"), ("backup_dir", "none"),
                       ("backup_dir", "s3://bucket/app"), ("data_dir", ":memory:")):
        variable = "HQL_" + key.upper()
        assert f"{variable} is taken as a relative path" in warnings(workspace, **{variable: value})
    for value in ("stderr", "none", "./stdout", "stdout.log"):
        assert warnings(workspace, HQL_AUDIT_LOG=value) == ""


SCENES = scenes(empty_secrets, byte_order_marks, settings_of_the_cluster, words_for_paths, slow=(reloads,))
