"""The settings of a cluster reach every member without a restart, and so do backups, the heartbeat and withdrawn access."""
import base64
import contextlib
import http.client
import http.server
import json
import os
import shutil
import sys
import threading
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import PATIENCE, Cluster, read_plain, scenes, wait_until  # noqa: E402
from harness.grown import Folder, ask_tls, grown_cluster, tls_connection  # noqa: E402
from harness.hosts import Refused  # noqa: E402
from harness.http_client import SECRET, api, ask  # noqa: E402
from harness.previous_release import previous_build  # noqa: E402
from harness.remote import process  # noqa: E402
from harness.users import basic  # noqa: E402

KEY = base64.b64encode(b"a key of the backups, 32 letters").decode()


class Callee(http.server.ThreadingHTTPServer):
    """Keeps the path and the body of each request."""

    def __init__(self):
        class Handler(http.server.BaseHTTPRequestHandler):
            def do_GET(self):  # noqa: N802
                requests.append(self.path + " " + self.rfile.read(int(self.headers.get("Content-Length", 0))).decode())
                self.send_response(204)
                self.end_headers()

            do_POST = do_GET  # noqa: N815

            def log_message(self, *_):
                pass

        self.requests = requests = []
        super().__init__(("127.0.0.1", 0), Handler)
        self.url = f"http://127.0.0.1:{self.server_address[1]}"
        threading.Thread(target=self.serve_forever, daemon=True).start()


def config(machine, *words, **options):
    return machine.call("config", "--timeout", str(int(PATIENCE * 1000)), *words, **options)


def wait_for_value(machine, key, value):
    query = f"SELECT value FROM hql_config WHERE key = '{key}'"
    wait_until(lambda: machine.sql(query) == [value], f"{key} = {value} in {machine.path}")


def wait_for_backup(machine, row, *options):
    def has_row():
        restored = Path(machine.path, "restored.db")
        restored.unlink(missing_ok=True)
        if machine.call("restore", *options, "-o", str(restored), code=...).returncode != 0:
            return False
        return read_plain(restored, "SELECT name FROM sqlite_master") and row in read_plain(restored, "SELECT * FROM t")
    wait_until(has_row, f"a backup with the row {row}")


def settings_reach_every_member(workspace):
    (one, two, three), token = grown_cluster(workspace)
    hook, backups = Callee(), f"{workspace.path}/backups"
    three.stop()
    wait_until(lambda: two.status()["missing"] == [3], "node 3 to be missed")
    two.sql("CREATE TABLE t(x)")
    said = config(two, "set", f"backup_dir={backups}", "backup_continuous=true", "enc_keys=-", text=f"k/{KEY}\n").stderr
    assert "node 3 is not connected" in said
    one.sql(f"SELECT hql_config_set('webhook_url', '{hook.url}/hidden-path', 'webhook_secret', 'hidden-signature')")
    wait_until(lambda: one.sql("INSERT INTO t VALUES ('first') RETURNING x") and "first" in "".join(hook.requests), "the webhook")
    three.serve().wait("complete")
    one.call("secret", "--rotate", "raft")
    four = Folder(workspace, "four").join(two.token())
    for machine in (one, two, three, four):
        wait_for_value(machine, "backup_dir", backups)
        assert config(machine, "get", "backup_continuous").stdout == "true\n" and machine.warnings("settings_differ") == []
    one.stop()
    two.sql("INSERT INTO t VALUES ('last')")
    Path(four.path, "settings.toml").write_text(config(four, "export").stdout)
    wait_for_backup(Folder(workspace, "elsewhere"), "last", "-c", f"{four.path}/settings.toml")

    shown = config(three, "get").stdout + three.sql("SELECT hql_config_get()")[0] + json.dumps(three.status())
    files = [path for path in Path(workspace.path).rglob("*") if path.is_file() and path.name not in ("server.cluster", "settings.toml")]
    for secret in (KEY, "hidden-path", "hidden-signature"):
        assert secret not in shown and [path for path in files if secret.encode() in read_if_there(path)] == []
    assert token not in shown and two.audited("config_set")[-1] == ("ok", {"keys": "backup_dir backup_continuous enc_keys"})

    three.sql("SELECT hql_config_unset('webhook_url')")
    assert "does not set" in config(two, "get", "webhook_url", code=1).stderr
    wait_for_value(four, "webhook_url", "")


def read_if_there(path):
    with contextlib.suppress(FileNotFoundError):
        return path.read_bytes()
    return b""


def wrong_settings_change_nothing(workspace):
    one = Folder(workspace, "one").serve_alone()
    config(one, "set", "backup_keep_days=7")
    for words, why in ((["s3_secret=hidden"], "`ps` shows"), (["api_users=[]"], "`ps` shows"),
                       (["backup_cron=often"], "backup_cron"), (["log_sync=interval_9"], "no setting"),
                       (["enc_keys=-"], "is empty"), (["--file", "none"], "cannot read none"), (["--replace", "--file", "-"], "has no key"),
                       ([], "KEY=VALUE")):
        assert why in config(one, "set", "backup_keep_days=8", *(words or ["a", "b"]), code=None).stderr
    assert config(one, "get").stdout == "backup_keep_days=7\n"
    one.stop()
    wait_for_value(one.serve_alone(), "backup_keep_days", "7")
    two = Folder(workspace, "two").join(one.token("--address", one.address))
    wait_for_value(two, "backup_keep_days", "7")


def a_local_key_wins_and_is_named(workspace):
    (one, two, three), _ = grown_cluster(workspace)
    for machine, days in ((two, "7"), (three, "9")):
        machine.stop()
        machine.serve(HQL_BACKUP_KEEP_DAYS=days).wait("complete")
    config(one, "set", "backup_keep_days=7", "backup_keep_days_local=5")
    for machine, days in ((two, "7"), (three, "9")):
        wait_for_value(machine, "backup_keep_days_local", "5")
        wait_for_value(machine, "backup_keep_days", days)
    [text] = wait_until(lambda: one.warnings("settings_differ"), "the warning")
    assert text.startswith("node 3 overrides") and "its own backup_keep_days;" in text


def a_blank_node_has_the_protection_of_its_cluster(workspace):
    cluster = Cluster(workspace, 3).start().wait_healthy()
    one, _, three = cluster.servers
    one.execute("CREATE TABLE t AS SELECT 7")
    query = "/db/query?level=none&timeout=100s&q=SELECT+*+FROM+t"

    def blank_answer(**headers):
        """The first one that is not "later"."""
        three.kill()
        shutil.rmtree(three.data_dir)
        address = api(three.start())
        return wait_until(lambda: (got := ask(address, query, headers=headers))[0] and "WAITING" not in got[1] and got, "an answer")

    assert blank_answer()[0] == 200
    for server in cluster.servers:
        server.run("status", "--wait", "complete")
        server.stop()
        server.start(HQL_SECRET_API=SECRET).run("status", "--wait", "complete")
    code, text = blank_answer()
    assert code == 503 and "lacks a login" in text
    wait_until(lambda: "less_protection" in [each["kind"] for each in one.status()["warnings"]], "the warning on another node")
    three.run("status", "--wait", "complete")
    one.execute(f"SELECT hql_config_set('secret_api', '{SECRET}')")
    wait_until(lambda: ask(api(three), query)[0] == 401, "the login")
    assert blank_answer()[0] == 401 and ask(api(three), query, headers=basic("", SECRET))[0] == 200


def backups_go_on_whoever_leads(workspace):
    machines, _ = grown_cluster(workspace)
    one, two, three = machines
    password = two.call("secret").stdout.strip()
    one.stop()
    one.serve(HQL_BACKUP_CONTINUOUS="true", HQL_BACKUP_DIR=f"{one.path}/own").wait("complete").sql("CREATE TABLE t(x)")
    Path(one.path, "own.toml").write_text(f'backup_dir = "{one.path}/own"')
    for leader in (2, 1, 3):
        two.sql(f"SELECT hql_transfer_leader({leader})")
        two.sql(f"INSERT INTO t VALUES ({leader})")
        wait_for_backup(one, str(leader), "-c", "own.toml")
    assert [machine.warnings("backup_behind") for machine in machines] == [[]] * 3

    one.kill()
    for machine in (two, three):
        wait_until(lambda machine=machine: machine.warnings("backup_behind") and "no running node makes backups" in machine.log(), "the warning")
        with contextlib.closing(tls_connection(machine.api)) as client:
            client.request("GET", "/metrics", headers=basic("", password))
            assert b'hiqlite_warning{kind="backup_behind"} 1' in client.getresponse().read()
    config(two, "set", "backup_continuous=false")
    wait_until(lambda: not two.warnings("backup_behind") and not three.warnings("backup_behind"), "the end of the warning")


def a_backup_that_lags_warns_on_every_node(workspace):
    machines, _ = grown_cluster(workspace)
    folder = Path(workspace.path, "backups")
    config(machines[0], "set", f"backup_dir={folder}", "backup_continuous=true")
    machines[0].sql("CREATE TABLE t AS SELECT 1")
    wait_for_backup(machines[0], "1")
    folder.rename(f"{folder}.away")
    wait_until(lambda: shutil.rmtree(folder, ignore_errors=True) or folder.is_file() or touch(folder), "a file in the folder's place")
    machines[0].sql("INSERT INTO t VALUES (2)")
    for machine in machines:
        wait_until(lambda machine=machine: machine.warnings("backup_behind") and "over 60 s old" in machine.log(), "the warning")
    folder.unlink()
    wait_for_backup(machines[1], "2")
    wait_until(lambda: not any(machine.warnings("backup_behind") for machine in machines), "the end of the warning")


def touch(path):
    with contextlib.suppress(OSError):
        path.open("x").close()


def the_heartbeat_needs_backups_and_all_members(workspace):
    (one, two, three), _ = grown_cluster(workspace)
    callee = Callee()
    config(one, "set", f"heartbeat_url={callee.url}/beat")
    wait_for_value(two, "heartbeat_url", f"{callee.url}/***")
    one.sql("CREATE TABLE t AS SELECT 1")
    three.kill()
    wait_until(lambda: one.status()["missing"] == two.status()["missing"] == [3], "node 3 to be missed")
    config(one, "set", "backup_continuous=true")
    for row in "234":  # each takes a round of the backup
        one.sql(f"INSERT INTO t VALUES ({row})")
        wait_for_backup(one, row)
    assert callee.requests == []
    three.serve()
    assert wait_until(lambda: callee.requests, "the heartbeat")[0] == "/beat "


class Stream:
    def __init__(self, address, headers):
        self.client = tls_connection(address)
        self.client.request("GET", "/changes", headers=headers)
        self.answer = self.client.getresponse()
        assert self.answer.status == 200, self.answer.read()

    def tells(self, text):
        """False: it has ended."""
        with contextlib.suppress(ConnectionError, http.client.IncompleteRead):
            return any(text.encode() in line for line in self.answer)
        return False


def withdrawn_access_ends(workspace):
    (one, two, _), _ = grown_cluster(workspace)
    one.sql("CREATE TABLE t(x)")
    users = {name: {"username": name, "password": f"password of {name}", "perms": ["all"]} for name in ("gone", "changed", "demoted", "kept")}
    config(one, "set", "api_users=-", text=json.dumps(list(users.values())))
    wait_for_value(two, "api_users", "***")  # each attempt before that would count as a wrong password
    wait_until(lambda: ask_tls(two.api, "kept:password of kept") == 200, "the users")
    passwords = {name: user["password"] for name, user in users.items()} | {"owner": two.call("secret").stdout.strip()}
    clients, streams = {}, {}
    for name, password in passwords.items():
        login = {"secret": password} if name == "owner" else {"user": name, "password": password}
        clients[name] = process(workspace, f"https://{two.api}", json.dumps(login | {"danger_tls_no_verify": True}))
        clients[name].ask("SELECT hql_execute('INSERT INTO t VALUES (1)')")
        streams[name] = Stream(two.api, basic(name, password))
    with contextlib.closing(tls_connection(two.api)) as browser:
        browser.request("POST", "/session", headers=basic("gone", passwords["gone"]))
        cookie = {"Cookie": browser.getresponse().headers["Set-Cookie"].split(";")[0]}
    streams["session"] = Stream(two.api, cookie)

    del users["gone"]
    users["changed"]["password"], users["demoted"]["perms"] = "another password", ["status"]
    Path(one.path, "new.json").write_text(json.dumps({"api_users": json.dumps(list(users.values())), "secret_api": SECRET}))
    config(one, "set", "--file", "new.json")
    kept, kept_client = streams.pop("kept"), clients.pop("kept")
    assert [name for name, stream in streams.items() if stream.tells("no such row")] == []
    for name, client in clients.items():
        wait_until(lambda client=client: is_refused(client), f"the end of the client {name}")
    kept_client.ask("SELECT hql_execute('INSERT INTO t VALUES (?)', 'still here')")
    assert kept.tells("still here") and ask_tls(two.api, SECRET) == 200


def is_refused(client):
    try:
        client.ask("SELECT hql_execute('INSERT INTO t VALUES (2)')")
    except Refused as refusal:
        return "HQL_AUTH" in str(refusal) or "HQL_PERMISSION" in str(refusal)
    return False


def a_cluster_of_the_previous_release_keeps_its_tokens(workspace):
    machines = one, two, three = [Folder(workspace, name) for name in ("one", "two", "three")]
    current = one.program
    for machine in machines:
        machine.program = os.path.join(previous_build(), "bin", "hiqlite")
    token = one.serve_alone().token("--address", one.address)
    two.join(token).wait_for_voters(1, 2)
    one.sql("CREATE TABLE t AS SELECT 7")

    def upgrade(machine):
        machine.stop()
        machine.program = current
        machine.serve().wait("complete")

    upgrade(one)
    three.join(token).wait_for_voters(1, 2, 3)
    upgrade(two)
    assert "node 3 runs an earlier release" in config(two, "set", "backup_keep_days=7", code=None).stderr
    upgrade(three)
    wait_until(lambda: [member["level"] for member in two.status()["members"]] == [7] * 3, "the news of the upgrade")
    config(two, "set", "backup_keep_days=7")
    assert token.split(".")[1] in three.call("token", "--list").stdout
    one.kill()
    shutil.rmtree(one.data_dir)
    one.join(token).wait_for_voters(1, 2, 3)
    assert one.sql("SELECT * FROM t") == ["7"]
    three.stop()
    three.program = os.path.join(previous_build(), "bin", "hiqlite")
    assert three.serve().wait("complete").sql("SELECT * FROM t") == ["7"]


SCENES = scenes(settings_reach_every_member, wrong_settings_change_nothing, a_local_key_wins_and_is_named, withdrawn_access_ends,
                slow=(a_blank_node_has_the_protection_of_its_cluster, backups_go_on_whoever_leads, a_backup_that_lags_warns_on_every_node,
                      the_heartbeat_needs_backups_and_all_members),
                outside=(a_cluster_of_the_previous_release_keeps_its_tokens,), memory=(settings_reach_every_member, withdrawn_access_ends),
                threads=(settings_reach_every_member, withdrawn_access_ends))
