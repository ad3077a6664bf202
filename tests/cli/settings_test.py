"""Where settings come from: hiqlite's variables, variables without effect, and a relative data_dir (docs/guides/from-hiqlite.md, ARCHITECTURE 13)."""
import base64
import glob
import json
import os
import re
import shutil
import signal
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "cluster"))
from harness import BIN, EXTENSION, PATIENCE, PATIENCE_MS, Server, free_ports, host_environment, scenes, sqlite_shell, wait_until  # noqa: E402

KEY_1, KEY_2 = (base64.b64encode(bytes([255, 255, number] * 10 + [0, 0])).decode() for number in (1, 2))
SECRET = "a-secret-0123456789"
OLD_COMMENT = "# directory of this node's files; one node each\n"  # as the first generate-config wrote it


def run(*words, code=0, cwd=None, **env):
    done = subprocess.run([BIN, *words], capture_output=True, text=True, cwd=cwd, env=host_environment(**env), timeout=4 * PATIENCE, check=False)
    assert done.returncode == code, done
    assert not [secret for secret in (KEY_1[4:], KEY_2[4:], SECRET) if secret in done.stdout + done.stderr], done
    return done


def write(path, text):
    os.makedirs(os.path.dirname(path), exist_ok=True)
    with open(path, "w", encoding="utf-8") as file:
        file.write(text)
    os.chmod(path, 0o600)
    return path


def value(done, key):
    return re.search(rf"^{key} +\S+ +(.*)$", done.stdout, re.M)[1]


def backup_key(server):
    """Makes a backup, and returns the name of its key. A file without a key begins with the magic number of zstd."""
    name = server.run("backup").stdout.strip()
    with open(f"{server.data_dir}/backup/full/{name}/databases/hiqlite.db.zst", "rb") as file:
        assert file.read(4) != bytes.fromhex("28b52ffd")
    with open(f"{server.data_dir}/backup/full/{name}/manifest.json", encoding="utf-8") as file:
        return json.load(file)["key"]


def hiqlite_names(workspace):
    port = free_ports(1)
    server = Server(write(workspace.path + "/node.toml", 'data_dir = "data"\nwal_size = "1MiB"\n'), workspace.path + "/data", 1)
    server.start(ENC_KEYS=f"\n  k1/{KEY_1}\n  k2/{KEY_2}\n", ENC_KEY_ACTIVE="k2", HQL_ENC_KEYS_FROM="env", HQL_TLS_AUTO_CERTS="true",
                 HQL_NODES=f"\n1 127.0.0.1:{port} 127.0.0.1:{port + 100}\n", HQL_LISTEN_ADDR_API="127.0.0.1", HQL_LISTEN_ADDR_RAFT="127.0.0.1",
                 HQL_SECRET_RAFT=SECRET, HQL_PASSWORD_DASHBOARD=SECRET)
    server.execute("CREATE TABLE t(a)")
    status = server.status()
    assert status["raft_tls"] and status["api_tls"] and status["api_addr"].endswith(f"127.0.0.1:{port + 100}"), status
    assert backup_key(server) == "k2"
    server.stop()
    log = server.tail(1000)
    assert re.findall(r"(\w+) is not used", log) == ["HQL_PASSWORD_DASHBOARD"] and SECRET not in log, log

    keys = write(workspace.path + "/keys", f'# for backups\nENC_KEY_ACTIVE=k2\nexport ENC_KEYS="\nk1/{KEY_1}\nk2/{KEY_2}\n"')
    restore = ("restore", "-c", server.config, "-o", workspace.path + "/restored.db")
    assert '"k2"' in run(*restore, code=3).stderr
    run(*restore, HQL_ENC_KEYS_FROM="file:" + keys)
    rates = {"HQL_RL_DB_RPS": "1", "HQL_RL_DB_BURST": "2", "HQL_RL_CACHE_RPS": "3", "HQL_RL_CACHE_BURST": "4"}
    done = run("check-config", "-c", "{}", **rates)
    assert [value(done, "rate_limit_" + name[len("HQL_RL_"):].lower()) for name in rates] == list(rates.values()) and not done.stderr, done


def conflicts(workspace):
    def refused(*texts, **env):
        message = run("check-config", "-c", "{}", code=3, **env).stderr
        assert all(text in message for text in texts), message
    assert not run("check-config", "-c", "{}", ENC_KEYS=f"\nk1/{KEY_1}\nk2/{KEY_2}\n", HQL_ENC_KEYS=f"k1/{KEY_1},k2/{KEY_2}").stderr
    refused("ENC_KEYS (enc_keys)", "HQL_ENC_KEYS", ENC_KEYS="k1/" + KEY_1, HQL_ENC_KEYS="k1/" + KEY_2)
    refused("HQL_TLS_AUTO_CERTS", "HQL_TLS_AUTO_CERTIFICATES", HQL_TLS_AUTO_CERTS="true", HQL_TLS_AUTO_CERTIFICATES="false")
    refused("HQL_TLS_AUTO_CERTS", "true or false", HQL_TLS_AUTO_CERTS=SECRET)
    refused("key number 1", ENC_KEYS=SECRET + "/x")
    refused("HQL_LISTEN_ADDR_API", "host:port", HQL_LISTEN_ADDR_API="8200")
    keys = workspace.path + "/keys"
    refused("HQL_ENC_KEYS_FROM", "file:PATH", HQL_ENC_KEYS_FROM=SECRET)
    refused("HQL_ENC_KEYS_FROM", keys, HQL_ENC_KEYS_FROM="file:" + keys)
    for text, reason in (("", "no ENC_KEYS"), (f"\nk1/{KEY_1}", "line 2"), (f'ENC_KEYS="k1/{KEY_1}', "line 1"),
                         (f"ENC_KEYS=k1/{KEY_1}", "another value")):
        refused(keys, reason, HQL_ENC_KEYS_FROM="file:" + write(keys, text), ENC_KEYS="k1/" + KEY_2)
    config = write(workspace.path + "/node.toml", f'enc_keys = ["k1/{KEY_1}"]\n')
    assert "ENC_KEYS overrides enc_keys" in run("check-config", "-c", config, ENC_KEYS="k2/" + KEY_2).stderr
    done = run("check-config", "-c", config, ENC_KEYS="\n")
    assert value(done, "enc_keys") == "***" and "ENC_KEYS is empty" in done.stderr, done


def unused_variables(workspace):
    config = write(workspace.path + "/node.toml", 'data_dir = "data"\nwal_size = "1MiB"\nsecret_api = "$HQL_MY_SECRET"\n')
    env = {"HQL_SECRET_RAFFT": SECRET, "HQL_MY_SECRET": SECRET, "HQL_BIN": BIN, "HQL_CONFIG": config, "HQL_FAULT": ""}
    warning = "environment: HQL_SECRET_RAFFT is not used; the nearest key is secret_raft (HQL_SECRET_RAFT)\n"
    assert run("check-config", "-c", config, **env).stderr == "warning: " + warning
    assert run("serve", "-c", config, code=3, HQL_NODE_ID="0", **env).stderr.startswith("warning: " + warning)
    start = f"SELECT hql_start('{config}')"
    stop = f"SELECT hql_stop({PATIENCE_MS})"  # the stop at exit has little time, and warns on a slow disk
    shell = sqlite_shell(f".load {EXTENSION}\n{start};\n{start};\n{stop};\n", env=host_environment(**env))
    program = f"import sqlite3; db = sqlite3.connect(''); db.enable_load_extension(True); db.load_extension({EXTENSION!r}); db.execute({start!r})"
    program += f"; db.execute({stop!r})"
    python = subprocess.run(["/usr/bin/python3", "-c", program], capture_output=True, text=True, env=host_environment(**env),
                            timeout=PATIENCE, check=True)
    for done in (shell, python):
        assert done.stderr.endswith(" W " + warning) and done.stderr.count("\n") == 1, done


def harness_variables(workspace):
    """HQL_BUILD and its like reach no process of the product, whether it inherits the environment or is given one."""
    assert "HQL_BUILD" in os.environ and "HQL_BUILD" not in host_environment()
    assert subprocess.run(["/usr/bin/printenv", "HQL_BUILD"], cwd=workspace.path, check=False).returncode == 1


SUCCESSOR_HOST = """
import os, sqlite3, sys
db = sqlite3.connect(":memory:")
db.enable_load_extension(True)
db.load_extension(sys.argv[1])
db.execute("SELECT hql_start('etc/node.toml')").fetchall()
app = sqlite3.connect("file:hiqlite.db?vfs=hiqlite", uri=True, isolation_level=None)
os.chdir("/")
print("attached", flush=True)
sys.stdin.readline()
app.execute("INSERT INTO t VALUES (1)")
print("found", flush=True)
sys.stdin.readline()
"""


def successor(workspace):
    """The server that replaces a dead owner has the keys and the data directory of the Python program that starts it."""
    config = write(workspace.path + "/etc/node.toml", OLD_COMMENT + 'data_dir = "./hiqlite-data-1"\nwal_size = "1MiB"\n')
    owner = Server(config, workspace.path + "/hiqlite-data-1", 1).start(cwd=workspace.path)
    client = Server(json.dumps({"data_dir": owner.data_dir}), owner.data_dir, 1)
    client.execute("CREATE TABLE t(a)")
    with subprocess.Popen(["/usr/bin/python3", "-c", SUCCESSOR_HOST, os.path.abspath(EXTENSION)], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                          text=True, cwd=workspace.path, env=host_environment(ENC_KEYS="k1/" + KEY_1, HQL_LOG_LEVEL="error")) as host:
        assert host.stdout.readline() == "attached\n"
        owner.stop()
        print(file=host.stdin, flush=True)
        assert host.stdout.readline() == "found\n"
        pid = client.status()["pid"]
        try:
            assert backup_key(client) == "k1"
        finally:
            host.kill()
            host.wait()
            os.kill(pid, signal.SIGKILL)
    wait_until(lambda: client.status() is None, "the successor to end")
    assert sorted(os.listdir(workspace.path + "/etc")) == ["node.toml", "node.toml.log"]


def generated_data_dir(workspace):
    """The first `generate-config --out cluster` wrote data_dir = "cluster/data1", meant from the current directory."""
    here, config = workspace.path, "cluster/node1.toml"
    server = Server(write(f"{here}/{config}", 'data_dir = "cluster/data1"\nwal_size = "1MiB"\n'), here + "/cluster/data1", 1)
    server.start(cwd=here)
    run("exec", "-c", config, "CREATE TABLE t AS SELECT 7 AS a", cwd=here)
    server.stop()
    assert glob.glob(here + "/**/meta", recursive=True) == [server.data_dir + "/meta"]
    server.start(cwd="/")
    for cwd, path in ((here, config), (here + "/cluster", "node1.toml")):
        assert run("exec", "-c", path, "--json", "SELECT a FROM t", cwd=cwd).stdout == '[{"a":7}]\n'
    server.stop()
    assert run("verify", "-c", config, cwd=here).stdout.endswith("ok\n")

    nested = here + "/cluster/cluster/data1"  # where a first start went while only the file's folder counted
    shutil.copytree(server.data_dir, nested)
    for command in ("serve", "status", "check-config", "verify"):
        message = run(command, "-c", config, cwd=here, code=3).stderr
        assert f"{server.data_dir} or {nested}" in message, message
    shutil.rmtree(server.data_dir)
    assert value(run("check-config", "-c", config, cwd=here), "data_dir") == "cluster/cluster/data1"


def other_relative_data_dirs(workspace):
    here = workspace.path
    write(here + "/etc/node.toml", 'data_dir = "data"\n')

    def check(code=0):
        return run("check-config", "-c", "etc/node.toml", cwd=here, code=code)

    def pretend_node(folder):
        for name in ("id", "meta", "log/0000000000000001.seg"):
            write(f"{here}/{folder}/{name}", "")
    write(here + "/data/log/app.log", "")
    assert value(check(), "data_dir") == "etc/data", "a folder with a log is no node"
    pretend_node("data")
    assert value(check(), "data_dir") == "data" and f"from the current directory, as {here}/data;" in check().stderr
    pretend_node("etc/data")
    assert f"{here}/etc/data or {here}/data" in check(code=3).stderr
    write(here + "/node.toml", 'data_dir = "data"\n')
    assert value(check(), "data_dir") == "etc/data", "each of two files has its node beside it"
    shutil.rmtree(here + "/etc/data")
    assert "Move that one there" in check(code=3).stderr


SCENES = scenes(hiqlite_names, conflicts, unused_variables, harness_variables, successor, generated_data_dir, other_relative_data_dirs, memory=True)
