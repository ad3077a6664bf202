"""A single-node cluster grows by a join token, with one command on each machine."""
import os
import sqlite3
import stat
import sys
import tomllib
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import PATIENCE, Cluster, scenes, wait_until  # noqa: E402
from harness.grown import Folder, ask_tls, grown_cluster  # noqa: E402
from harness.http_client import SECRET  # noqa: E402

WRITER = """
import os, select, sqlite3, sys
db = sqlite3.connect("app.db", timeout=100, isolation_level=None)
db.execute("CREATE TABLE IF NOT EXISTS t(who, n)")
print("token" if "HQL_JOIN_TOKEN" in os.environ else "ready", flush=True)
count = 0
while not select.select([sys.stdin], [], [], 0.03)[0]:
    db.execute("INSERT INTO t VALUES (?, ?)", (sys.argv[1], count))
    count += 1
assert db.execute("SELECT count(*) FROM t WHERE who = ?", (sys.argv[1],)).fetchone() == (count,)
print(count, flush=True)
sys.stdin.read()
"""


def launch_writer(machine, *options, **variables):
    machine.start("run", "--db", "app.db", *options, "--", "/usr/bin/python3", "-c", WRITER, machine.path, **variables)


def answer_of(machine, line=""):
    machine.process.stdin.write(line)
    machine.process.stdin.flush()
    return machine.process.stdout.readline().strip() or machine.log()


def launchers_grow_without_a_failed_write(workspace):
    one, two, three = machines = [Folder(workspace, name) for name in ("one", "two", "three")]
    launch_writer(one)
    assert answer_of(one) == "ready"
    token = one.token("--address", one.address)
    Path(three.path, "token").write_bytes(f"{token}\r\n".encode("utf-16"))
    launch_writer(two, "--address", two.address, HQL_JOIN_TOKEN=token)
    launch_writer(three, "--address", three.address, "--token-file", "token")
    assert [answer_of(two), answer_of(three)] == ["ready", "ready"]
    one.wait_for_voters(1, 2, 3)
    written = sum(int(answer_of(machine, "\n")) for machine in machines)
    password = two.call("secret").stdout.strip()
    for machine in machines:
        assert machine.sql("SELECT count(*) FROM t", "--db", "app.db") == [str(written)]
        assert machine.status()["raft_tls"]
        assert [ask_tls(machine.api, each) for each in (password, "")] == [200, 401]
        assert stat.S_IMODE(os.stat(f"{machine.data_dir}/server.cluster").st_mode) == 0o600
        assert "no such function" in machine.call("run", "--db", "app.db", "--", "sqlite3", "app.db", "SELECT hql_version()", code=None).stderr
        assert password not in machine.log() and token not in machine.log()

    one.call("token", "--revoke", token)
    os.remove(f"{three.path}/token")
    node_id = three.status()["node_id"]
    three.process.stdin.close()
    assert three.process.wait(PATIENCE) == 0
    again = three.call("run", "--db", "app.db", "--address", three.address, "--token-file", "token",
                       "--", "sqlite3", "app.db", "SELECT count(*) FROM t")
    assert again.stdout.split() == [str(written)]
    three.serve().wait("complete")
    assert three.status()["node_id"] == node_id
    for machine in (one, two):
        machine.process.stdin.close()
        assert machine.process.wait(PATIENCE) == 0


def wrong_tokens_are_refused(workspace):
    one, new, other = Folder(workspace, "one").serve_alone(), Folder(workspace, "new"), Folder(workspace, "other").serve_alone()
    token = one.token("--address", one.address)
    revoked, expired = one.token(), one.token("--expires", "1s")
    assert len(one.call("token", "--list").stdout.splitlines()) == 3
    one.call("token", "--revoke", revoked.split(".")[1])
    assert "has no token" in one.call("token", "--revoke", revoked, code=1).stderr
    wait_until(lambda: "expired" in one.call("token", "--list").stdout, "the token to expire")
    foreign = other.token("--address", other.address)
    at = token.index("@") - 1
    mistyped = token[:at] + ("1" if token[at] == "0" else "0") + token[at + 1:]
    for wrong, why in ((revoked, "was revoked"), (expired, "has expired at"), (mistyped, "mistyped"), (token[:-20], "only a part"),
                       ("", "no join token"), (foreign.replace(other.address, one.address), "of another cluster")):
        for command in (["serve"], ["run", "--db", "app.db"]):
            said = new.call(*command, "--token", wrong, "--address", new.address, *(["--", "true"] if "run" in command else []), code=None).stderr
            assert why in said and token.split(".")[3][:32] not in said, said
    assert os.listdir(new.data_dir) == []
    assert [member["id"] for member in one.status()["members"]] == [1] and one.status()["last_error"] == ""
    for option, value in (("--expires", "soon"), ("--expires", "366d"), ("--expires", ""), ("--replace", "7"), ("--address", "0.0.0.0")):
        assert value in one.call("token", option, value, code=2).stderr

    assert "has not joined yet" in new.call("migrate", ".", code=None, HQL_JOIN_TOKEN=token).stderr
    assert "supplies `node_id`" in new.call("serve", "--token", token, code=3, HQL_NODE_ID="5").stderr
    assert "A new node needs another folder" in one.call("serve", "--token", token, "--address", new.address, code=3).stderr
    assert "there is no node" in new.call("token", code=1).stderr
    new.join(token).wait_for_voters(1, 2)
    new.stop()
    wait_until(lambda: one.audited("token_use")[-1] == ("ok", {"token": token.split(".")[1], "member": "2"}), "the line of the join")
    assert [outcome for outcome, _ in one.audited("token_use")[:-1]] == ["refused"] * 8
    assert [len(one.audited(action)) for action in ("token_create", "token_revoke")] == [3, 1]
    assert token.split(".")[3][:32] not in Path(one.data_dir, "audit.log").read_text()
    moved = Folder(workspace, "moved").address
    assert "belongs to another cluster" in new.serve("--token", foreign, "--address", moved).log()
    wait_until(lambda: [member["raft_addr"] for member in one.status()["members"]] == [one.address, moved], "the new address")

    owner = Folder(workspace, "owner")
    owner.call("run", "--db", "app.db", "--", "sqlite3", "app.db", "CREATE TABLE mine(x)")
    assert "has a node of its own" in owner.call("serve", "--token", token, code=3).stderr
    assert sqlite3.connect(f"{owner.data_dir}/db/app.db").execute("SELECT name FROM sqlite_master").fetchall() == [("mine",)]


def a_machine_waits_for_a_stopped_node(workspace):
    one, two = Folder(workspace, "one"), Folder(workspace, "two")
    one.call("run", "--db", "app.db", "--", "sqlite3", "app.db", "CREATE TABLE t AS SELECT 'replicated'")
    token = one.token("--address", one.address)
    two.start("run", "--token", token, "--address", two.address, "--db", "app.db", "--", "sqlite3", "app.db", "SELECT * FROM t")
    wait_until(lambda: "waiting for the token's node" in two.log(), "the new machine to say what it waits for")
    one.serve(HQL_FOREIGN_KEYS="true")
    assert answer_of(two) == "replicated"
    assert two.process.wait(PATIENCE) == 0
    assert [line.split()[-1] for line in two.call("check-config").stdout.splitlines() if line.startswith("foreign_keys ")] == ["true"]


def machines_are_added_and_replaced(workspace):
    (one, two, three), _ = grown_cluster(workspace)
    one.sql("CREATE TABLE t AS SELECT 7")
    one.sql("SELECT hql_transfer_leader(3)")
    successor = Folder(workspace, "successor")
    successor.start("serve", "--token", two.token("--replace", "1"), "--address", successor.address)
    wait_until(lambda: "which still runs" in successor.log(), "the replacement to wait for the end of node 1")
    one.kill()
    successor.wait("healthy").wait_for_voters(1, 2, 3)  # it knows only a follower
    assert successor.sql("SELECT * FROM t") == ["7"]

    three.kill()
    wiped = Folder(workspace, "wiped")
    wiped.address = three.address
    wiped.join(successor.token()).wait_for_voters(1, 2, 3)

    more = {Folder(workspace, "four"): two.token(), Folder(workspace, "five"): wiped.token()}
    for machine, token in more.items():
        machine.start("serve", "--token", token, "--address", machine.address)
    ids = {machine.wait("healthy").status()["node_id"] for machine in more}
    two.wait_for_voters(1, 2, 3, *sorted(ids))


def configured_clusters_issue_tokens_only_with_tls(workspace):
    cluster = Cluster(workspace, 1).start().wait_healthy()
    [server] = cluster.servers
    assert "set tls_auto_certificates" in server.run("token", check=False).stderr
    server.stop()
    with open(server.config, "a", encoding="utf-8") as config:
        config.write(f'tls_auto_certificates = true\nsecret_api = "{SECRET}"\nbackup_cron = "0 30 2 * * *"\n')
    issued = server.start().run("token")
    two = Folder(workspace, "two").join(issued.stdout.strip())
    two.wait_for_voters(1, 2)
    assert "backup_cron" in issued.stderr and "backup_cron" in two.log()
    assert ask_tls(two.api, SECRET) == 200
    assert "node 1" in two.call("secret", "--rotate", "raft", code=None).stderr
    assert "_previous" in server.run("secret", "--rotate", "api", check=False).stderr


def opening_waits_for_a_long_transaction(workspace):
    one = Folder(workspace, "one").start("run", "--db", "app.db", "--", "sqlite3", "app.db")
    assert answer_of(one, "CREATE TABLE t(x); BEGIN; INSERT INTO t VALUES (1); SELECT 'open';\n") == "open"
    issued = one.call("token", "--address", one.address)
    assert "no long write transaction" in issued.stderr and "does not listen" in issued.stderr
    assert answer_of(one, "COMMIT; SELECT count(*) FROM t;\n") == "1"
    assert Folder(workspace, "two").join(issued.stdout.strip()).sql("SELECT * FROM t", "--db", "app.db") == ["1"]
    one.process.stdin.close()
    assert one.process.wait(PATIENCE) == 0


def generated_files_name_hosts(workspace):
    machine = Folder(workspace, "one")
    machine.call("generate-config", "--hosts", "db1.example, db2.example,fd00::3", "--out", "c")
    files = [tomllib.loads(Path(machine.path, f"c/node{n}.toml").read_text()) for n in (1, 2, 3)]
    assert files[2]["nodes"] == ["1 db1.example:8100 db1.example:8200", "2 db2.example:8100 db2.example:8200", "3 [fd00::3]:8100 [fd00::3]:8200"]
    assert all(file["tls_auto_certificates"] and file["secret_api"] == files[0]["secret_api"] != file["secret_raft"] for file in files)
    for wrong in (["--hosts", "a,,b"], ["--hosts", "a:1"], ["--hosts", 'a"b'], ["--hosts", "a,b", "--nodes", "3"]):
        assert "--hosts" in machine.call("generate-config", *wrong, code=2).stderr


def unencrypted_traffic_between_machines_warns(workspace):
    machine = Folder(workspace, "one")

    def warns(other, **variables):
        nodes = f"1 {machine.address} {machine.api}\n2 {other}:1 {other}:2"
        return "unencrypted" in machine.call("check-config", HQL_NODES=nodes, HQL_SECRET_RAFT=SECRET, **variables).stderr

    assert warns("192.0.2.2") and warns("db2.example") and warns("192.0.2.2", HQL_TLS_AUTO_CERTIFICATES="true", HQL_TLS_RAFT_OPTIONAL="true")
    assert not warns("192.0.2.2", HQL_TLS_AUTO_CERTIFICATES="true") and not warns("127.0.0.2") and not warns("localhost")


SCENES = scenes(launchers_grow_without_a_failed_write, wrong_tokens_are_refused, a_machine_waits_for_a_stopped_node, generated_files_name_hosts,
                configured_clusters_issue_tokens_only_with_tls, unencrypted_traffic_between_machines_warns,
                slow=(machines_are_added_and_replaced, opening_waits_for_a_long_transaction), memory=True)
