"""secret_raft and secret_api change while clients write, and no request fails."""
import contextlib
import json
import os
import re
import shutil
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from threading import Event
from types import SimpleNamespace

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import PATIENCE, STEADY, Cluster, scenes, wait_until  # noqa: E402
from harness.grown import Folder, ask_on, ask_tls, grown_cluster, tls_connection  # noqa: E402
from harness.http_client import api, ask  # noqa: E402
from harness.previous_release import release_0_4  # noqa: E402

OLD, NEW = "the old secret 0123456789", "the new secret 0123456789"


@contextlib.contextmanager
def writing(write, pause=0.02):
    """Calls write() all the time. An error fails the scene."""
    ended, rows = Event(), []

    def run():
        while not ended.wait(pause):
            rows.append(write())

    with ThreadPoolExecutor() as pool:
        writer = pool.submit(run)
        try:
            yield rows
            before = len(rows)
            wait_until(lambda: len(rows) > before or writer.done(), "a write after the rotation")
        finally:
            ended.set()
        writer.result()


def events(server):
    return server.execute("SELECT text FROM hql_events WHERE kind = 'secret'").stdout


def logins(server):
    return [ask(api(server), "/status", headers={"Authorization": f"Bearer {secret}"})[0] for secret in (OLD, NEW)]


def cluster_without_secrets(workspace, overrides=""):
    cluster = Cluster(workspace, 3, STEADY + overrides)
    for server in cluster.servers:
        file = Path(server.config)
        file.write_text(re.sub(r"(?m)^secret_raft = .*$", "", file.read_text()))
    return cluster


def restart(cluster, server, **variables):
    server.stop()
    server.start(**variables).run("status", "--wait", "complete")
    cluster.wait_healthy()


def one_command_rotates_a_grown_cluster(workspace):
    machines, token = grown_cluster(workspace)
    one, two, three = machines
    one.sql("CREATE TABLE t(x)")
    stale = Path(three.data_dir, "server.cluster").read_text()
    old_password, kept_open = one.call("secret").stdout.strip(), tls_connection(one.api)
    with writing(lambda: three.sql("INSERT INTO t VALUES (1)")) as rows:
        two.call("secret", "--rotate", "raft")
        password = two.call("secret", "--rotate", "api").stdout.strip()
        assert [ask_tls(each.api, secret) for each in machines for secret in (old_password, password)] == [200] * 6
        assert ask_on(kept_open, old_password) == 200
        assert one.call("secret", "--rotate", "api").stdout.strip() == password
        three.call("secret", "--finish")
        assert [ask_tls(each.api, secret) for each in machines for secret in (old_password, password)] == [401, 200] * 3
        assert ask_on(kept_open, old_password) == 401
    assert one.sql("SELECT count(*) FROM t") == [str(len(rows))]
    assert [each.status()["last_error"] for each in machines if "HQL_AUTH" in each.status()["last_error"]] == []
    assert [details["step"] for _, details in three.audited("secret_rotate") if details["key"] == "secret_raft"] == ["begin", "finish"]
    assert password not in Path(two.data_dir, "audit.log").read_text()
    assert one.call("token", "--list").stdout == ""
    late = Folder(workspace, "late")
    assert "older than a rotation" in late.call("serve", "--token", token, "--address", late.address, code=None).stderr

    three.stop()
    wait_until(lambda: one.status()["missing"] == [3], "node 3 to be missed")
    assert "would miss the new secret" in one.wait("healthy").call("secret", "--rotate", "raft", code=None).stderr
    saved = Path(three.data_dir, "server.cluster")
    fresh = saved.read_text()
    saved.write_text(stale)
    three.serve()
    wait_until(lambda: "is not the same" in three.log(), "the old secret to be refused")
    three.stop()
    saved.write_text(fresh)
    three.serve().wait_for_voters(1, 2, 3)


def an_interrupted_rotation_resumes(workspace):
    machines, _ = grown_cluster(workspace)
    one, two, three = machines

    def saved(machine):
        return json.loads(Path(machine.data_dir, "server.cluster").read_text())

    one.stop()
    begun = saved(one) | {"secret_raft": NEW, "secret_raft_previous": saved(one)["secret_raft"]}
    Path(one.data_dir, "server.cluster").write_text(json.dumps(begun))
    one.serve()
    for machine in machines:
        machine.wait_for_voters(1, 2, 3)
    said = three.call("secret", "--rotate", "raft", code=None).stderr
    assert "rotation that has not ended" in said and "Nothing was changed" in said
    one.call("secret", "--rotate", "raft")
    assert [(saved(each)["secret_raft"], saved(each)["secret_raft_previous"]) for each in machines] == [(NEW, "")] * 3
    two.wait_for_voters(1, 2, 3)


def a_rotation_resumes_before_its_own_node_has_the_value(workspace):
    machines, _ = grown_cluster(workspace)
    two, three = machines[1:]
    files = [Path(machine.data_dir, "server.cluster") for machine in machines]

    def saved(key):
        return [json.loads(file.read_text()).get(key) for file in files]

    for which, key in (("raft", "secret_raft"), ("api", "secret_api")):
        old, unwritable = saved(key)[0], Path(two.data_dir, "server.cluster.tmp")
        files[2].write_text(json.dumps(json.loads(files[2].read_text()) | {f"{key}_next": NEW}))  # no member has got this value
        unwritable.mkdir()
        assert "run this command again" in three.call("secret", "--rotate", which, code=None).stderr
        new, *others = saved(key)
        assert new not in (old, NEW) and others == [old, old]
        unwritable.rmdir()
        assert "going on with the rotation" in three.call("secret", "--rotate", which).stderr
        assert saved(key) == [new] * 3 and saved(f"{key}_next") == [None] * 3
    three.wait_for_voters(1, 2, 3)


def variables_rotate_by_two_rolling_restarts(workspace):
    cluster = cluster_without_secrets(workspace).start(HQL_SECRET_RAFT=OLD, HQL_SECRET_API=OLD).wait_healthy()
    cluster.leader().execute("CREATE TABLE t(x)")
    new = {"HQL_SECRET_RAFT": NEW, "HQL_SECRET_API": NEW}
    for variables, accepted in ((new | {"HQL_SECRET_RAFT_PREVIOUS": OLD, "HQL_SECRET_API_PREVIOUS": OLD}, [200, 200]), (new, [401, 200])):
        for server, other in zip(cluster.servers, cluster.servers[1:] + cluster.servers[:1], strict=True):
            with writing(lambda other=other: other.execute("INSERT INTO t VALUES (1)")):
                restart(cluster, server, **variables)
            assert logins(server) == accepted
    assert not any("is not the same" in server.tail(10000) for server in cluster.servers)


def files_are_reloaded(workspace):
    folder = Path(workspace.path, "secrets")

    def deliver(**files):
        """As the kubelet does it: all at once."""
        version = Path(workspace.path, os.urandom(4).hex())
        version.mkdir()
        for name, secret in files.items():
            (version / f"HQL_SECRET_{name}").touch(0o600)
            (version / f"HQL_SECRET_{name}").write_text(secret)
        Path(f"{version}.link").symlink_to(version)
        os.replace(f"{version}.link", folder)

    def wait_for_event(text, servers):
        for server in servers:
            wait_until(lambda server=server: text in events(server), f"node {server.node_id} to say {text!r}")

    deliver(RAFT=OLD, API=OLD)
    cluster = cluster_without_secrets(workspace, 'secrets_dir = "secrets"\n').start(HQL_SECRET_API="a frozen variable 0123").wait_healthy()
    one, two, three = cluster.servers
    one.execute("CREATE TABLE t(x)")
    with writing(lambda: one.execute("INSERT INTO t VALUES (1)")) as rows:
        deliver(RAFT=NEW, API="short")
        wait_for_event("too weak", cluster.servers)
        assert logins(two) == [200, 401]
        deliver(RAFT=NEW, API=NEW)
        wait_for_event("secret_api was reloaded; the value before", cluster.servers)
        assert logins(two) == [200, 200]
        restart(cluster, three)
        assert logins(three) == [401, 200]
        deliver(RAFT=NEW, API=NEW, RAFT_PREVIOUS=OLD, API_PREVIOUS=OLD)
        wait_for_event("secret_api_previous is accepted", cluster.servers)
        deliver(RAFT=NEW, API=NEW)
        wait_for_event("secret_api was reloaded; no other value", cluster.servers)
        assert [logins(server) for server in cluster.servers] == [[401, 200]] * 3
    assert three.execute("SELECT count(*) FROM t").stdout.split() == [str(len(rows))]
    shutil.rmtree(folder.resolve())
    wait_for_event("cannot be entered", [two])
    assert logins(two) == [401, 200]
    assert "secrets_dir" in two.run("check-config", check=False).stderr


def only_pods_end_a_replaced_secret_by_themselves(workspace):
    clusters = []
    for name, id_from in (("plain", ""), ("pods", "k8s")):
        os.mkdir(folder := os.path.join(workspace.path, name))
        clusters.append(cluster := cluster_without_secrets(SimpleNamespace(path=folder)))
        for server in cluster.servers:
            Path(server.config).write_text(Path(server.config).read_text() + f'secret_raft = "{OLD}"\n')
            server.start(HQL_NODE_ID_FROM=id_from, HOSTNAME=f"db-{server.node_id - 1}")
        cluster.wait_healthy().leader().execute("CREATE TABLE t(x)")
        for server in cluster.servers:
            Path(server.config).write_text(Path(server.config).read_text().replace(OLD, NEW))
    plain, pods = clusters
    with writing(lambda: pods.servers[0].execute("INSERT INTO t VALUES (1)"), pause=1):
        wait_until(lambda: all("not accepted any more" in server.tail() for server in pods.servers), "the end of the old secret", 5 * PATIENCE)
    for cluster in clusters:
        cluster.servers[2].stop()
        cluster.servers[2].start(HQL_SECRET_RAFT=OLD)
    plain.servers[2].run("status", "--wait", "complete")
    wait_until(lambda: "is not the same" in pods.servers[2].tail(), "the pods to refuse the old secret")


def release_0_4_knows_only_the_old_secret(workspace):
    cluster = cluster_without_secrets(workspace)
    for server in cluster.servers[1:]:
        server.program = os.path.join(release_0_4(), "bin", "hiqlite")
        server.start(HQL_SECRET_RAFT=OLD)
    cluster.servers[0].start(HQL_SECRET_RAFT=NEW, HQL_SECRET_RAFT_PREVIOUS=OLD).run("status", "--wait", "complete")
    assert cluster.servers[0].status()["quorum"]["reachable"] == 3


SCENES = scenes(one_command_rotates_a_grown_cluster, files_are_reloaded,
                slow=(an_interrupted_rotation_resumes, a_rotation_resumes_before_its_own_node_has_the_value,
                      variables_rotate_by_two_rolling_restarts),
                soak=(only_pods_end_a_replaced_secret_by_themselves,),
                outside=(release_0_4_knows_only_the_old_secret,), threads=(one_command_rotates_a_grown_cluster,))
