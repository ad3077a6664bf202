"""The audit log (docs/operations/audit.md): what each entry point records, what users' text can do to it, and its file."""
import collections
import contextlib
import http.client
import json
import os
import pathlib
import pwd
import shutil
import stat
import urllib.parse

import pytest
from harness import PATIENCE, STEADY, Cluster, remote, scenes, wait_until
from harness.hosts import Python, Refused
from harness.http_client import ask, single
from harness.members import newcomer
from harness.small_disk import SmallDisk
from harness.users import basic, write_users

OWNER = {"Authorization": f"Bearer {remote.SECRET}"}
USERS = [{"username": "ann", "password": "ann's password", "perms": ["query", "execute", "backup", "load"]},
         {"username": "bob", "password": "bob's password", "perms": ["status"]}]
ANN, BOB = basic("ann", "ann's password"), basic("bob", "bob's password")
ME = pwd.getpwuid(os.geteuid()).pw_name
FILE_SIZE_MAX = 64 << 20


def started(workspace, extra=""):
    write_users(os.path.join(workspace.path, "users.json"), USERS)
    server, address = single(workspace, f'secret_api = "{remote.SECRET}"\napi_users_file = "users.json"\n{extra}')
    server.start().execute("CREATE TABLE t AS SELECT 7 AS a")
    return server, address


def file_of(server):
    return pathlib.Path(server.data_dir, "audit.log")


def lines(path, *actions):
    """Every line must be one JSON object of printable ASCII."""
    found = []
    for line in path.read_bytes().split(b"\n")[:-1] if path.exists() else []:
        assert all(32 <= byte < 127 for byte in line) and len(line) < 20_000, line
        found.append(json.loads(line))
    return [each for each in found if not actions or each["audit"] in actions]


def brief(found, *details):
    return [(each["audit"], each["user"], each["outcome"], *(each["details"].get(key) for key in details)) for each in found]


def drop_missing(server, name):
    assert "HQL_NOT_FOUND" in server.execute(f"SELECT hql_drop_database('{name}')", check=False).stderr


def audit_events(server):
    return server.run("shell", "hiqlite.db", "SELECT text FROM hql_events WHERE kind = 'audit'").stdout


def logins(workspace):
    server, address = started(workspace)
    for _ in range(5):
        assert ask(address, "/db/query?q=SELECT+1", headers=ANN)[0] == 200
    assert ask(address, "/status", headers=basic("ann", remote.SECRET))[0] == 200, "the secret takes any name, which is not believed"
    assert ask(address, "/status")[0] == 401 and ask(address, "/health")[0] == 200, "these are no attempts"
    with contextlib.closing(http.client.HTTPConnection(address, timeout=PATIENCE)) as client:
        def send(method, path, headers):
            client.request(method, path, headers=headers)
            answer = client.getresponse()
            answer.read()
            return answer
        cookie = send("POST", "/session", BOB).getheader("Set-Cookie").split(";")[0]
        own = "{}:{}".format(*client.sock.getsockname())
        assert send("GET", "/db/backup", basic("ann", "a wrong password")).status == 401, "and it is not put down to bob"
    assert ask(address, "/status", headers={"Cookie": cookie})[0] == 200
    assert ask(address, "/status", headers={"Cookie": cookie[:-8]})[0] == 401
    for misplaced in (basic(remote.SECRET, ""), {"Authorization": remote.SECRET}, {"Authorization": "Bearer half of it:" + remote.SECRET}):
        assert ask(address, "/status", headers=misplaced)[0] == 401
    server.stop()
    found = lines(file_of(server))
    assert brief(found, "method") == [
        ("login", "ann", "ok", "basic"), ("login", "secret_api", "ok", "basic"), ("login", "bob", "ok", "basic"),
        ("login", "ann", "failed", "basic"), ("export", "", "refused", None), ("login", "bob", "ok", "session"), ("login", "", "failed", "session"),
        ("login", "", "failed", "basic"), ("login", "", "failed", "other"), ("login", "", "failed", "bearer")]
    assert found[2]["address"] == found[3]["address"] == own and found[0]["node"] == 1 and found[0]["time"].endswith("Z")
    text = file_of(server).read_text()
    assert not [secret for secret in (remote.SECRET[:8], "password", "half of it", cookie.split("=")[1][:20]) if secret in text]
    assert stat.S_IMODE(file_of(server).stat().st_mode) == 0o600


def flood_is_counted_and_hides_nothing_else(workspace):
    server, address = started(workspace)
    assert ask(address, "/status", headers=BOB)[0] == 200
    with contextlib.closing(http.client.HTTPConnection(address, timeout=PATIENCE)) as client:
        for _ in range(200):
            client.request("GET", "/db/backup", headers=BOB)
            assert client.getresponse().read()
    assert ask(address, "/remove", "DELETE", '{"id": 1}', BOB)[0] == 403
    for _ in range(30):
        assert ask(address, "/db/export?table=t", headers=ANN)[0] == 200
    for _ in range(200):
        assert ask(address, "/status", headers=basic("ann", "a guess"))[0] in (401, 429)
    server.stop()
    written, omitted = collections.Counter(), collections.Counter()
    for each in lines(file_of(server)):
        if each["audit"] == "omitted":
            assert each["address"] == "127.0.0.1", each
            omitted[each["details"]["action"], each["user"]] += each["count"]
        elif each["outcome"] != "started" and (each["audit"], each["outcome"]) != ("login", "ok"):
            written[each["audit"], each["user"]] += 1
    assert written + omitted == {("export", "bob"): 200, ("member_remove", "bob"): 1, ("export", "ann"): 30, ("login", "ann"): 200}
    assert set(omitted) == {("export", "bob"), ("login", "ann")} and min(omitted.values()) >= 100, omitted


def over_http(workspace):
    server, address = started(workspace)
    assert ask(address, "/db/export?q=" + urllib.parse.quote("SELECT 'a private value'"), headers=ANN | {"X-Forwarded-For": "192.0.2.7"})[0] == 200
    assert ask(address, "/db/missing.db/backup", headers=ANN)[0] == 404
    assert ask(address, "/db/backup", headers=BOB)[0] == 403
    assert ask(address, "/db/import?table=t&format=csv&preview", "POST", "a\n1\n", ANN)[0] == 200, "it changes nothing"
    assert ask(address, "/db/import?table=t&format=csv&replace", "POST", "a\n1\n", ANN)[0] == 200
    for path in ("/db/load", "/db/import?format=sql&progress"):
        status, text = ask(address, path, "POST", "INSERT INTO missing VALUES ('a private value');", ANN)
        assert status == 200 and "no such table" in text, text
    assert ask(address, "/remove", "DELETE", '{"id": "1"}', ANN)[0] == 403
    assert ask(address, "/remove", "DELETE", '{"id": 1}', OWNER)[0] == 400
    assert json.loads(ask(address, "/activity/1-5f0c2a9e71b4", "DELETE", headers=OWNER)[1]) == {"cancelled": False}
    innocent = ["SELECT 'hql_drop_database(1)' -- hql_restore(1)", "SELECT hql_version(), 1 AS hql_export"]
    assert "error" not in ask(address, "/db/query", "POST", json.dumps(innocent), ANN)[1]
    assert "not possible" in ask(address, "/db/execute", "POST", json.dumps(["SELECT \"HQL_DROP_DATABASE\" /**/ ('hiqlite.db')"]), ANN)[1]
    assert "not possible" in ask(address, "/v1/execute", "POST", json.dumps({"stmt": {"sql": "SELECT hql_member_remove(1)"}}), ANN)[1]
    server.stop()
    found = [each for each in lines(file_of(server)) if each["audit"] != "login"]
    assert brief(found, "database") == [
        ("export", "ann", "started", "hiqlite.db"), ("export", "ann", "ok", "hiqlite.db"),
        ("export", "ann", "started", "missing.db"), ("export", "ann", "failed", "missing.db"), ("export", "bob", "refused", "hiqlite.db"),
        *[("import", "ann", outcome, "hiqlite.db") for outcome in ("started", "ok", "started", "failed", "started", "failed")],
        ("member_remove", "ann", "refused", None), ("member_remove", "secret_api", "failed", None), ("cancel", "secret_api", "failed", None),
        ("drop", "ann", "refused", None), ("member_remove", "ann", "refused", None)]
    assert all(each["address"].startswith("127.0.0.1:") for each in found)
    assert found[1]["details"] == {"forwarded_for": "192.0.2.7", "database": "hiqlite.db", "route": "/db/export", "query": "true", "status": "200"}
    assert found[6]["details"]["replace"] == "true" and found[11]["details"]["member"] == found[12]["details"]["member"] == "1"
    assert "private" not in file_of(server).read_text()


def broken_download_and_cancel(workspace):
    server, address = started(workspace)
    endless = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT max(i) FROM n"
    large = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 32) SELECT hex(zeroblob(500000)) FROM n"
    with contextlib.closing(http.client.HTTPConnection(address, timeout=PATIENCE)) as client:
        client.request("GET", "/db/export?q=" + urllib.parse.quote(large), headers=ANN)
        with client.getresponse() as answer:
            assert answer.read(10)
    wait_until(lambda: len(lines(file_of(server), "export")) == 2, "the end of the export")
    with contextlib.closing(http.client.HTTPConnection(address, timeout=PATIENCE)) as client:
        client.request("GET", "/db/query?q=" + urllib.parse.quote(endless), headers=ANN)
        rows = wait_until(lambda: [row for row in json.loads(ask(address, "/activity", headers=OWNER)[1])["activity"] if row["user"] == "ann"], "it")
        assert json.loads(ask(address, f"/activity/{rows[0]['id']}", "DELETE", headers=OWNER)[1]) == {"cancelled": True}
    server.stop()
    assert brief(lines(file_of(server), "export", "cancel"), "id") == [
        ("export", "ann", "started", None), ("export", "ann", "unknown", None), ("cancel", "secret_api", "ok", rows[0]["id"])]


def functions_of_owner_attached_and_remote(workspace):
    server, address = single(workspace, f'secret_api = "{remote.SECRET}"\n')
    owner, attached, expected = Python(workspace.path), Python(workspace.path), []
    owner.ask("SELECT hql_start(?)", server.config)
    attached.ask("SELECT hql_start(?)", server.config)
    far = remote.process(workspace, "http://" + address)
    owner.ask("SELECT hql_execute('CREATE TABLE t(a)')")
    for name, program, user in (("owner", owner, ME), ("attached", attached, ME), ("far", far, "secret_api")):
        backup = program.ask("SELECT hql_backup()")[0][0]
        program.ask("SELECT hql_restore(?, ?)", backup, json.dumps({"as": name}))
        program.ask("SELECT hql_drop_database(?)", name)
        program.ask("SELECT hql_backup_delete(?)", backup)
        assert program.ask("SELECT hql_cancel('1-5f0c2a9e71b4')") == [[0]]
        with pytest.raises(Refused):
            program.ask("SELECT hql_member_remove(9)")
        did = [("restore", "started"), ("restore", "ok"), ("drop", "ok"), ("backup_delete", "ok"), ("cancel", "failed"), ("member_remove", "failed")]
        if program is not far:
            program.ask("SELECT hql_export('hiqlite.db', ?)", name + ".sqlite")
            program.ask("SELECT hql_import(?, ?)", name + ".sqlite", name + ".db")
            did += [("export", "started"), ("export", "ok"), ("import", "started"), ("import", "ok")]
        expected += [(action, outcome, user, None if program is far else program.process.pid) for action, outcome in did]
    for program in (far, attached):
        program.kill()
    owner.ask("SELECT hql_stop()")
    owner.kill()
    found = [each for each in lines(file_of(server)) if each["audit"] != "login"]
    assert [(each["audit"], each["outcome"], each["user"], each.get("pid")) for each in found] == expected
    assert found[1]["details"]["as"] == found[2]["details"]["database"] == "owner" and found[5]["details"]["error"] == "HQL_NOT_FOUND"
    assert (found[12]["address"], found[12]["uid"]) == ("local", os.geteuid()) and found[-1]["address"].startswith("127.0.0.1:")


def commands_with_and_without_a_node(workspace):
    server, _ = started(workspace)
    backup = server.run("backup").stdout.strip()
    out = os.path.join(workspace.path, "out")
    for state in ("running", "stopped"):
        server.run("export", "-o", f"{out}-{state}.sqlite")
        server.run("import", "--replace", f"{out}-{state}.sqlite")
        server.run("restore", "--id", backup, "--dry-run", "-o", f"{out}.dry")
        server.run("restore", "--id", backup, "-o", f"{out}-{state}.db")
        if server.alive():
            server.stop()
    found = lines(file_of(server))
    assert brief(found, "command") == [(name, ME, outcome, name) for name in ("export", "import", "restore") for outcome in ("started", "ok")] * 2
    assert found[3]["details"]["replace"] == "true" and found[-1]["details"]["file"] == f"{out}-stopped.db"
    assert "is a file of a node" in server.run("export", "--force", "--format", "sql", "-o", str(file_of(server)), check=False).stderr

    fresh, _ = single(workspace, f'backup_dir = "{server.data_dir}/backup"\nbackup_restore = "file:{out}-stopped.db"\n', "fresh")
    assert "audit" not in fresh.run("restore", "-o", f"{out}.elsewhere").stderr.replace(workspace.path, "") and not os.path.exists(fresh.data_dir)
    fresh.start().execute("SELECT a FROM t")
    fresh.stop()
    assert brief(lines(file_of(fresh))) == [("restore", ME, "started"), ("restore", ME, "ok")]


def text_stays_text(workspace):
    server, address = started(workspace)
    forged = '"}}\n{"audit":"drop","user":"bob"}\r\n\x1b[2J\x7f\x85\u2028\u2029\u202e\\ \U0001f600'
    program = Python(workspace.path)
    program.ask("SELECT hql_start(?)", server.config)
    for function, name in (("backup_delete", forged.encode()), ("cancel", b"a\xff\xc3(\xed\xa0\x80b"), ("cancel", "\u00e9".encode() * 200_000)):
        with pytest.raises(Refused):
            program.ask(f"SELECT hql_{function}(CAST(x'{name.hex()}' AS TEXT))")
    program.kill()
    assert ask(address, "/db/export?table=" + urllib.parse.quote(forged + "\0"), headers=BOB | {"X-Forwarded-For": '\x85",\xff'})[0] == 403
    server.stop()
    first, invalid, huge, export = lines(file_of(server), "backup_delete", "cancel", "export", "drop")
    assert first["details"]["id"] == forged and export["details"]["table"] == forged + "\0" and export["details"]["forwarded_for"] == '\ufffd",\ufffd'
    assert invalid["details"]["id"].replace("\ufffd", "") == "a(b" and huge["details"]["id"] == "\u00e9" * 126 + "..."


def members(workspace):
    cluster = Cluster(workspace, 2, STEADY)
    first = cluster.servers[0].start()
    first.run("bootstrap", "--force")
    path = file_of(first)

    def seen(action, **details):
        return wait_until(lambda: [each for each in lines(path, action) if details.items() <= each["details"].items()], action)[-1]
    assert seen("bootstrap")["user"] == ME
    third = newcomer(cluster, 3, "learner_only = true\n", listed=[f"1 127.0.0.1:{cluster.first_port} 127.0.0.1:{cluster.first_port + 100}"])
    right = pathlib.Path(third.config).read_text()
    pathlib.Path(third.config).write_text(right.replace('secret_raft = "', 'secret_raft = "wrong'))
    third.start()
    assert "127.0.0.1" in seen("node_login")["details"]["reason"]
    third.stop()
    pathlib.Path(third.config).write_text(right)
    third.start()
    first.execute(f"SELECT hql_member_add(3, '{third.own[0]}', '{third.own[1]}', 'learner')")
    assert seen("member_add", member="3")["user"] == ME and seen("member_joined", member="3", role="learner")["address"] == third.own[0]
    third.kill()
    shutil.rmtree(third.data_dir)
    third.start()
    assert seen("member_replaced", member="3")["user"] == "node 3"
    first.execute("SELECT hql_member_remove(3)")
    seen("member_left", member="3")
    third.kill()
    first.stop()
    first.start().run("status", "--wait", "healthy")
    cluster.servers[1].start()
    if seen("member_joined", member="2")["details"]["role"] == "learner":
        seen("member_changed", member="2", role="voter")
    cluster.stop()
    joined = [each["details"]["member"] for each in lines(path, "member_joined")]
    assert joined == ["3", "2"] and not lines(file_of(cluster.servers[1])), "a restart and a follower record nothing"


def quick_changes_are_recorded_once(workspace):
    cluster = Cluster(workspace, 3, STEADY).start().wait_healthy()
    leader, (heir, other) = cluster.leader(), cluster.followers()
    leader.run("status", "--wait", "redundant")
    before = leader.status()["commit_index"]
    leader.execute(f"SELECT hql_member_demote({other.node_id}), hql_member_promote({other.node_id})")
    committed = leader.status()["commit_index"]
    wait_until(lambda: heir.status()["applied_index"] >= committed, "the next leader to know of the changes")
    cluster.stop()  # each leader hands over
    cluster.start().wait_healthy().stop()
    roles = {server: [each["details"]["role"] for each in lines(file_of(server), "member_changed")] for server in cluster.servers}
    assert roles == {leader: ["learner", "voter"], heir: [], other: []}, roles
    demotion, promotion = (int(each["details"]["log_index"]) for each in lines(file_of(leader), "member_changed"))
    assert before < demotion < promotion <= committed


def voter_is_replaced_and_leader_leaves(workspace):
    cluster = Cluster(workspace, 3, STEADY).start().wait_healthy()
    leader, lost = cluster.leader(), cluster.followers()[0]
    lost.kill()
    shutil.rmtree(lost.data_dir)
    lost.start()
    leader.run("status", "--wait", "redundant")
    wait_until(lambda: "voter" in [each["details"].get("role") for each in lines(file_of(leader))], "the new voter")
    leader.execute(f"SELECT hql_member_remove({leader.node_id})")

    def recorded(action):
        return [each["user"] for server in cluster.servers for each in lines(file_of(server), action)]
    wait_until(lambda: recorded("member_left") and recorded("member_remove"), "the lines")
    cluster.kill()
    assert recorded("member_replaced") == [f"node {lost.node_id}"] and set(recorded("member_left")) == {f"node {leader.node_id}"}


def rotation(workspace):
    server, _ = started(workspace)
    path = file_of(server)
    drop_missing(server, "before")
    wait_until(lambda: lines(path), "the line")
    moved = path.rename(path.with_name("audit.log.1"))  # as logrotate does
    drop_missing(server, "after")
    both = wait_until(lambda: lines(path), "a new file") + lines(moved)
    assert brief(both, "database") == [("drop", ME, "failed", name) for name in ("after", "before")]
    os.truncate(path, 20)
    drop_missing(server, "behind-a-torn-line")
    wait_until(lambda: path.read_bytes().count(b"\n") == 2, "the line")
    assert json.loads(path.read_text().splitlines()[1])["details"]["database"] == "behind-a-torn-line"
    os.truncate(path, FILE_SIZE_MAX)
    drop_missing(server, "last")
    server.stop()
    assert brief(lines(path), "database") == [("drop", ME, "failed", "last")] and path.with_name("audit.log.old").stat().st_size == FILE_SIZE_MAX
    os.chmod(server.data_dir, 0o755)
    server.start().stop()
    assert stat.S_IMODE(os.stat(server.data_dir).st_mode) == 0o700, "these files do not make it a shared directory"


def file_of_another_program_is_kept(workspace):
    """The node says so, serves on, keeps what it can, and counts the rest."""
    server, _ = started(workspace)
    path = file_of(server)
    path.write_text("the application's own\n")
    program = Python(workspace.path)
    program.ask("SELECT hql_start(?)", server.config)
    drop_missing(server, "first")
    wait_until(lambda: "not written" in audit_events(server) and "set audit_log" in server.tail(), "the warning")
    many = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 4200) SELECT sum(hql_cancel(printf('1-%012x', i))) FROM n"
    assert program.ask(many) == [[0]] and path.read_text() == "the application's own\n"
    program.kill()
    path.unlink()
    wait_until(lambda: "written again" in audit_events(server) and lines(path, "lost"), "the queued lines")
    server.stop()
    assert lines(path)[0]["details"]["database"] == "first" and len(lines(path, "cancel")) + lines(path, "lost")[0]["count"] == 4200


def full_disk(workspace):
    disk = SmallDisk(os.path.join(workspace.path, "logs"), "64k")
    try:
        server, _ = started(workspace, 'audit_log = "logs/node.log"\n')
        disk.fill()
        drop_missing(server, "one")
        wait_until(lambda: "No space left" in audit_events(server), "the warning")
        server.execute("INSERT INTO t VALUES (8)")
        disk.free()
        path = pathlib.Path(disk.path, "node.log")
        assert brief(wait_until(lambda: lines(path), "the line"), "database") == [("drop", ME, "failed", "one")]
        path.unlink()
        disk.fill()
        drop_missing(server, "two")
        server.stop()
        assert "1 lines of the audit log are lost at this stop" in server.tail()
    finally:
        disk.unmount()


def other_places(workspace):
    for name, value in (("a", "stderr"), ("b", "none"), ("c", "beside.log")):
        server, _ = single(workspace, f'audit_log = "{value}"\n', name)
        server.run("check-config")
        drop_missing(server.start(cwd="/"), "missing")
        server.stop()
        printed = [json.loads(line) for line in server.tail(1000).splitlines() if line.startswith('{"audit":')]
        beside = lines(pathlib.Path(workspace.path, value))
        assert (len(printed), len(beside), file_of(server).exists()) == (value == "stderr", value == "beside.log", False)
    os.mkfifo(os.path.join(workspace.path, "pipe"))
    os.symlink("beside.log", os.path.join(workspace.path, "link"))
    for value, words in (("missing/audit.log", "create the folder"), ("a", "no regular file"), ("pipe", "no regular file"), ("link", "a link"),
                         ("a.toml", "other content")):
        done = single(workspace, f'audit_log = "{value}"\n', "d")[0].run("check-config", check=False)
        assert done.returncode == 3 and "audit_log" in done.stderr and words in done.stderr, done
    single(workspace, 'audit_log = "d/own.log"\n', "d")[0].run("check-config")


SCENES = scenes(logins, flood_is_counted_and_hides_nothing_else, over_http, functions_of_owner_attached_and_remote, commands_with_and_without_a_node,
                text_stays_text, rotation, other_places,
                slow=(broken_download_and_cancel, members, quick_changes_are_recorded_once, voter_is_replaced_and_leader_leaves,
                      file_of_another_program_is_kept, full_disk),
                memory=(text_stays_text,), threads=(over_http,))
