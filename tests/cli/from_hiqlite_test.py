"""A configuration that was written for Hiqlite: each key is obeyed or reported, and `defaults` gives it Hiqlite's meaning."""
import datetime
import json
import os
import re
import subprocess
import sys
import urllib.error
import urllib.request

from settings_test import KEY_1, SECRET, run, value, write

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "cluster"))
from harness import EXTENSION, PATIENCE, Server, free_ports, host_environment, scenes, sqlite_shell, wait_until  # noqa: E402

# Every key that Hiqlite 0.14 reads, except those of certificates and secrets_file: with a value that is not its default here.
OBEYED = {"node_id": 2, "nodes": ["2 localhost:8101 localhost:8201"], "data_dir": "/var/lib/app", "filename_db": "app.db",
          "log_sync": "immediate_async", "wal_size": 2097152, "tls_auto_certificates": True, "tls_raft_danger_tls_no_verify": True,
          "health_check_delay_secs": 7, "learner_only": True, "backup_cron": "0 0 4 * * Sunday *", "backup_keep_days": 9,
          "backup_keep_days_local": 8, "s3_url": "http://127.0.0.1:1", "s3_bucket": "b", "s3_region": "r", "s3_path_style": False, "s3_key": "k",
          "log_statements": True,
          "enc_key_active": "k1", "rate_limit_cache_rps": 1, "rate_limit_cache_burst": 2, "rate_limit_db_rps": 3, "rate_limit_db_burst": 4}
SECRETS = {"secret_raft": SECRET, "secret_api": SECRET, "s3_secret": SECRET, "enc_keys": ["k1/" + KEY_1]}
UNUSED = {"prepared_statement_cache_capacity": 10, "read_pool_size": 2, "cache_storage_disk": False,
          "logs_until_snapshot": 5, "password_dashboard": SECRET, "insecure_cookie": True, "tls_api_danger_tls_no_verify": True}
ONLY_VARIABLES = ("HQL_BACKUP_SKIP_VALIDATION", "HQL_CHECK_WAL_INTEGRITY", "HQL_DANGER_RAFT_STATE_RESET", "HQL_SPLIT_BRAIN_INTERVAL")
FAMILY = "CREATE TABLE p(id INTEGER PRIMARY KEY); CREATE TABLE c(p REFERENCES p ON DELETE CASCADE);"
CASCADE = "INSERT INTO p VALUES (1); INSERT INTO c VALUES (1); DELETE FROM p;"
# A host that cannot load extensions makes the entry an automatic one.
AUTOMATIC = """
import ctypes, sqlite3, sys
ctypes.CDLL("libsqlite3.so.0").sqlite3_auto_extension(ctypes.CDLL(sys.argv[1]).sqlite3_hiqlite_init)
sqlite3.connect(":memory:").execute("SELECT hql_start(?)", sys.argv[2:]).fetchall()
print(sqlite3.connect("file:hiqlite.db?vfs=hiqlite", uri=True).execute("PRAGMA foreign_keys").fetchone())
"""


def toml(keys):
    return "[hiqlite]\n" + "".join(f"{key} = {json.dumps(given)}\n" for key, given in keys.items())


def as_text(given):
    return "\n".join(given) if isinstance(given, list) else given if isinstance(given, str) else json.dumps(given)


def unused(done):
    return sorted(re.findall(r"(\S+) is not used: ", done.stderr))


def every_key(workspace):
    keys = {**OBEYED, **SECRETS, **UNUSED, "data_dir": workspace.path + "/app", "listen_addr_api": "127.0.0.1", "listen_addr_raft": "[::1]"}
    config = write(workspace.path + "/hiqlite.toml", "[server]\nport = 80\n" + toml(keys))
    variables = {"HQL_" + key.upper(): as_text(given) for key, given in keys.items()} | dict.fromkeys(ONLY_VARIABLES, "true")
    from_file, from_variables = run("check-config", "-c", config), run("check-config", "-c", "{}", **variables)
    for done in (from_file, from_variables):
        assert {key: value(done, key) for key in OBEYED} == {key: as_text(keys[key]) for key in OBEYED}
        assert {value(done, key) for key in SECRETS} == {"***"}
        assert (value(done, "listen_addr_api"), value(done, "listen_addr_raft")) == ("127.0.0.1:8201", "[::1]:8101")
        assert "foreign keys are not enforced" in done.stderr and 'defaults = "hiqlite"' in done.stderr, done.stderr
    assert unused(from_file) == sorted([*UNUSED, "[server]"])
    assert unused(from_variables) == sorted([*("HQL_" + key.upper() for key in UNUSED), *ONLY_VARIABLES])
    for chosen in ("hiqlite", "libhiqlite"):
        done = run("check-config", "-c", config, HQL_DEFAULTS=chosen)
        assert unused(done) == sorted(UNUSED) and "HQL_DEFAULTS" not in done.stderr, done.stderr
    assert "hiqlite, libhiqlite\n" in run("check-config", "-c", config, code=3, HQL_DEFAULTS="rqlite").stderr

    done = run("check-config", "-c", write(config, toml({"wal_size": 8192, "listen_addr_api": "127.0.0.1", "listen_addr_raft": "127.0.0.1"})))
    assert (value(done, "wal_size"), value(done, "listen_addr_api")) == ("65536", "127.0.0.1:8200")
    assert "wal_size is raised" in done.stderr and unused(done) == ["listen_addr_raft"], done.stderr
    done = run("check-config", "-c", write(config, toml({"nodes": ["1 127.0.0.1:8100 127.0.0.1:8100"]})))
    assert "one address for Raft and HTTP" in done.stderr, done.stderr
    write(workspace.path + "/.env", 'OTHER=1\nHQL_NODES="\n1 localhost:8100 localhost:8200\n"\n')
    assert ".env is not read, so its HQL_NODES" in run("check-config", "-c", "{}", cwd=workspace.path).stderr
    assert not run("check-config", "-c", "{}", cwd=workspace.path, HQL_NODES="").stderr
    home = os.path.dirname(os.path.dirname(write(workspace.path + "/home/.hiqlite/hiqlite.toml", toml({}))))
    assert "/.hiqlite/hiqlite.toml is Hiqlite's default file" in run("check-config", cwd=home, HOME=home).stderr


def defaults(workspace):
    here = workspace.path
    write(here + "/etc/hiqlite.toml", toml({"nodes": ["1 localhost:8101 localhost:8201"], "secret_raft": SECRET, "secret_api": SECRET}))
    keys = ("data_dir", "foreign_keys", "backup_cron", "backup_keep_days_local", "health_check_delay_secs", "listen_addr_raft", "log_sync")

    def check(code=0, **env):
        return run("check-config", "-c", "etc/hiqlite.toml", cwd=here, code=code, **env)
    done = check()
    assert [value(done, key).strip() for key in keys if key not in ("backup_cron", "listen_addr_raft")] == [
        "etc/hiqlite-data", "false", "3", "0", "immediate"]
    done = check(HQL_DEFAULTS="hiqlite")
    assert [value(done, key) for key in keys] == ["data", "true", "0 30 2 * * * *", "30", "30", "0.0.0.0:8101", "immediate"]
    assert value(check(HQL_DEFAULTS="hiqlite", HQL_FOREIGN_KEYS="false"), "foreign_keys") == "false"

    # A change of `defaults` must not leave a node's data behind.
    for name in ("id", "meta"):
        write(f"{here}/etc/hiqlite-data/{name}", "")
    assert f"{here}/etc/hiqlite-data holds one" in check(code=3, HQL_DEFAULTS="hiqlite").stderr
    os.rename(here + "/etc/hiqlite-data", here + "/data")
    assert f"{here}/data holds one" in check().stderr


def secrets_file(workspace):
    here = workspace.path
    apart = {**SECRETS, "s3_key": "k", "enc_key_active": "k1", "password_dashboard": SECRET}
    write(here + "/etc/hiqlite.toml", toml({"defaults": "hiqlite", "secrets_file": "secrets.toml", **dict.fromkeys(apart, "$SECRETS")}))
    write(here + "/secrets.toml", toml(apart))
    for env in ({}, {"ENC_KEYS": "$SECRETS", "HQL_SECRET_API": "$SECRETS"}):
        done = run("check-config", "-c", "etc/hiqlite.toml", cwd=here, **env)
        assert [value(done, key) for key in (*SECRETS, "s3_key", "enc_key_active")] == ["***"] * 4 + ["k", "k1"]
        assert len(re.findall(r" secrets\.toml +\S", done.stdout)) == 6, done.stdout
    for key in (*SECRETS, "s3_key"):
        write(here + "/secrets.toml", toml({name: given for name, given in apart.items() if name != key}))
        assert f'{key}: it is "$SECRETS", and no secrets_file' in run("check-config", "-c", "etc/hiqlite.toml", cwd=here, code=3).stderr


def unusable_secrets_file(workspace):
    config = write(workspace.path + "/hiqlite.toml", toml({"secrets_file": "none.toml", "secret_raft": SECRET, "secret_api": SECRET}))
    assert run("check-config", "-c", config).stderr.count("none.toml: this file with secrets cannot be found") == 1
    assert 's3_secret: it is "$SECRETS"' in run("check-config", "-c", config, code=3, HQL_S3_SECRET="$SECRETS").stderr


def schedules(workspace):
    def warning(text, **env):
        return run("check-config", "-c", json.dumps({"backup_cron": text}), cwd=workspace.path, **env).stderr
    times = re.findall(r"(\d{4}-\d\d-\d\d)T03:00", warning("0 0 3 * * 1 *"))
    assert [datetime.date.fromisoformat(time).strftime("%A") for time in times] == ["Monday", "Sunday"]
    assert "both day and weekday" in warning("0 0 3 13 * fri")
    for text in ("0 0 3 * * mon *", "0 3 * * 1", "@weekly", "0 0 3 * * 0", "0 30 2 * * * *", "0 0 3 * * */2"):
        assert not warning(text), text
    assert not warning("0 0 3 * * 1", HQL_DEFAULTS="hiqlite") and not warning("0 0 3 * * 1", HQL_DEFAULTS="libhiqlite")


def foreign_keys(workspace):
    """In migrations, forwarded statements and a program's own connection, whether the program is the node or attaches to it."""
    config = write(workspace.path + "/node.toml", f'defaults = "hiqlite"\ndata_dir = "{workspace.path}/d"\nlisten_addr_api = "none"\n')
    own = (f".load {EXTENSION}\nSELECT hql_start('{config}');\n.open file:hiqlite.db?vfs=hiqlite\n{CASCADE} SELECT count(*) FROM c;\n"
           f".open {workspace.path}/plain.db\nPRAGMA foreign_keys;\n")
    server = Server(config, workspace.path + "/d", 1).start()
    server.run("migrate", os.path.dirname(write(workspace.path + "/migrations/1_family.sql", FAMILY + CASCADE)))
    for statement in CASCADE.split(";")[:-1]:
        server.execute(statement)
    assert sqlite_shell(own).stdout.split() == ["1", "0", "0"]
    server.stop()
    assert sqlite_shell(own).stdout.split() == ["1", "0", "0"]
    automatic = subprocess.run(["/usr/bin/python3", "-c", AUTOMATIC, EXTENSION + ".so", config], capture_output=True, text=True,
                               timeout=PATIENCE, env=host_environment(), check=False)
    assert automatic.stdout == "(1,)\n", automatic
    assert sqlite_shell(own, env=host_environment(HQL_DEFAULTS="libhiqlite", HQL_FOREIGN_KEYS="true")).stdout.split() == ["1", "1", "0"]


def ordered_start(workspace):
    """A StatefulSet without podManagementPolicy starts each pod when the one before it is ready: at first, and after all were down."""
    port = free_ports(3)
    keys = {"nodes": [f"{i + 1} 127.0.0.1:{port + i} 127.0.0.1:{port + 100 + i}" for i in range(3)], "secret_raft": SECRET, "secret_api": SECRET,
            "listen_addr_api": "127.0.0.1", "listen_addr_raft": "127.0.0.1", "log_sync": "immediate_async"}
    pods = [Server(write(f"{workspace.path}/{i}.toml", toml({**keys, "data_dir": f"{workspace.path}/d{i}"})), f"{workspace.path}/d{i}", i + 1)
            for i in range(3)]

    def start(i, **env):
        pods[i].start(HQL_NODE_ID_FROM="k8s", HOSTNAME=f"hiqlite-{i}", **env)

    def probe(i, path):
        try:
            with urllib.request.urlopen(f"http://127.0.0.1:{port + 100 + i}{path}", timeout=PATIENCE) as answer:
                return answer.status
        except urllib.error.HTTPError as error:
            return error.code
    start(0)
    wait_until(lambda: pods[0].status()["missing"], "the first pod to wait")
    assert (probe(0, "/ready"), probe(0, "/health")) == (503, 503)
    pods[0].stop()
    for statement in ("CREATE TABLE t(a)", "INSERT INTO t VALUES (1)"):
        for i in range(3):
            start(i, HQL_DEFAULTS="hiqlite", HQL_HEALTH_CHECK_DELAY_SECS="3600")
            wait_until(lambda i=i: probe(i, "/ready") == 200, f"pod {i} to be ready")
            assert probe(i, "/health") == 200
        pods[0].execute(statement)
        wait_until(lambda: pods[0].status()["state"] == "healthy", "the first pod to be healthy")
        pods[2].stop()
        pods[1].stop()
        wait_until(lambda: probe(0, "/ready") == 503, "a pod that has lost its quorum not to be ready")
        pods[0].stop()


SCENES = scenes(every_key, defaults, secrets_file, unusable_secrets_file, schedules, foreign_keys, ordered_start)
