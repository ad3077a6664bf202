"""The status of any node names the cause (docs/reference/status.md, "Warnings"), and each cause has a metric and an alert.

A busy machine has slow disks and links of its own. So a scene looks only at the warning that it causes."""
import datetime
import pathlib
import re
import ssl
import subprocess
import sys
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1]))
from harness import STEADY, STEADY_ELECTION_S, Cluster, scenes, wait_until  # noqa: E402
from harness.authority import Authority  # noqa: E402
from harness.http_client import api, ask, single  # noqa: E402
from harness.links import Links  # noqa: E402
from skips import outside_judge, skip  # noqa: E402

ROOT = pathlib.Path(__file__).resolve().parents[3]
RULES = ROOT / "packages" / "prometheus"


def warnings(server, kind, node):
    """What `server` says of that kind about `node`."""
    return "\n".join(each["text"] for each in server.status()["warnings"] if (each["kind"], each["node"]) == (kind, node.node_id))


def metric(server, name):
    return float(re.search(rf"^hiqlite_{re.escape(name)} (\S+)$", ask(api(server), "/metrics")[1], re.MULTILINE)[1])


def warning_metric(server, kind):
    return metric(server, f'warning{{kind="{kind}"}}')


def configure(server, settings):
    with open(server.config, "a", encoding="utf-8") as file:
        file.write(settings)


def slow_disk_and_link(workspace):
    cluster = Cluster(workspace, 3, STEADY)
    links = Links(cluster)
    leader = cluster.start().wait_healthy().leader()
    slow, other = cluster.followers()  # `slow` has not the highest id, which would get the blame for a single link
    slow.stop()
    slow.start(HQL_FAULT="wal.sync:delay_ms=100")
    leader.execute("CREATE TABLE t(a)")
    wait_until(lambda: leader.execute("INSERT INTO t VALUES (1)") and metric(slow, "log_sync_seconds") >= 0.1, "the time of a sync")
    line = rf"\nwarning: the disk of node {slow.node_id} is slow: a sync of the log takes \d{{3,}} ms"
    wait_until(lambda: leader.execute("INSERT INTO t VALUES (1)") and re.search(line, other.run("status").stdout), "another node to name the disk")
    wait_until(lambda: warning_metric(slow, "slow_disk"), "the metric of the disk")

    links.farther_s[slow.node_id] = STEADY_ELECTION_S / 9
    both = rf"the network of node {slow.node_id} is slow: a round trip takes \d+ ms to node \d, \d+ ms to node \d;"
    wait_until(lambda: re.match(both, warnings(other, "slow_link", slow)), "one warning for both links")
    wait_until(lambda: warning_metric(slow, "slow_link") and not warning_metric(other, "slow_link"), "the metric of the distant node alone")
    wait_until(lambda: metric(other, f'member_round_trip_seconds{{id="{slow.node_id}"}}') > STEADY_ELECTION_S / 5, "the round trip")
    links.farther_s.clear()
    wait_until(lambda: not warnings(other, "slow_link", slow), "the warning to end with its cause")

    def tolerance():
        status = leader.status()
        return status["complete"], status["redundant"], status["survives"]
    wait_until(lambda: tolerance() == (True, True, 1), "three voters to be redundant")
    assert leader.run("status", "--wait", "redundant").stderr == ""
    slow.kill()
    wait_until(lambda: not warnings(other, "slow_disk", slow), "the warning to end with its node")
    wait_until(lambda: tolerance() == (False, False, 0), "the loss to count")
    assert leader.run("status", "--wait", "complete", "--timeout", "200", check=False).returncode != 0
    links.close()


def certificates(workspace):
    authority = Authority(workspace.path)
    cluster = Cluster(workspace, 2, f'tls_ca = "{authority.ca}"\n')
    first, second = cluster.servers
    for server, name, days in (first, "first", 15), (second, "second", 3):
        authority.issue(name, days)
        configure(server, f'tls_raft_cert = "{name}.pem"\ntls_raft_key = "{name}.key"\n')
    cluster.start()
    end = subprocess.check_output(["openssl", "x509", "-noout", "-enddate", "-in", "second.pem"], cwd=workspace.path, text=True)
    end = ssl.cert_time_to_seconds(end.strip().removeprefix("notAfter="))
    told = wait_until(lambda: warnings(first, "certificate_expires", second), "the other node's warning")
    assert time.strftime("in tls_raft_cert of node 2 expires on %Y-%m-%d %H:%M UTC", time.gmtime(end)) in told, told
    assert (metric(second, "certificate_expiry_timestamp_seconds"), warning_metric(second, "certificate_expires")) == (end, 1)

    def files(node):
        return re.findall(r"tls_\w+", warnings(first, "certificate_expires", node))
    assert files(first) == ["tls_ca"]
    authority.issue("second", 15)
    wait_until(lambda: files(second) == ["tls_ca"], "the new certificate to end its warning")


def backups(workspace):
    """One node's schedule is enough. That node has no HTTP server, and tells the other all the same."""
    cluster = Cluster(workspace, 2)
    first, second = cluster.servers
    configure(second, 'backup_cron = "0 30 2 * * *"\nlisten_addr_api = "none"\n')
    first.start()
    assert "set backup_cron or backup_continuous" in warnings(first, "no_backup", first) and warning_metric(first, "no_backup") == 1
    second.start()
    assert not second.status()["api_addr"]
    wait_until(lambda: not warnings(first, "no_backup", first) and warning_metric(first, "no_backup") == 0, "the other node's schedule")
    second.execute("CREATE TABLE t(a)")
    obstacle = pathlib.Path(second.data_dir, "backup", "full")
    obstacle.parent.mkdir(exist_ok=True)
    obstacle.touch()
    assert second.run("backup", check=False).returncode != 0
    wait_until(lambda: warnings(first, "backup_fails", second), "the other node's alarm")
    assert warning_metric(first, "backup_fails") == 0


def fewer_than_three_voters(workspace):
    """Scripts wait for `redundant` there too, so the wait ends."""
    alone = single(workspace)[0].start()
    for server, redundant in (alone, True), (Cluster(workspace, 2, STEADY).start().servers[0], False):
        assert server.run("status", "--wait", "complete").stderr == ""
        assert "survives no failure" in server.run("status", "--wait", "redundant").stderr
        status = wait_until(lambda server=server: (now := server.status())["complete"] and now, "all voters")
        assert (status["redundant"], status["survives"]) == (redundant, 0), status


def time_of_last_error(workspace):
    first, second = Cluster(workspace, 2).servers
    status = first.start().status()
    assert (status["last_error"], status["last_error_time"]) == ("", None), status
    before = int(time.time())
    second.start(HQL_SECRET_RAFT="the secret of another cluster")
    told = wait_until(lambda: first.status()["last_error_time"], "the refusal")
    assert before <= datetime.datetime.fromisoformat(told).timestamp() <= time.time(), told
    assert re.search(r"\nlast error: .*HQL_AUTH.* \(\d+ (s|min) ago\)\n", first.run("status").stdout)


def alerts_fit_the_metrics(workspace):
    """promtool gets its series from the tests of the rules, so it cannot notice a wrong name."""
    server, address = single(workspace)
    server.start()
    rules = (RULES / "alerts.yml").read_text()
    kinds = re.findall(r'hiqlite_warning\{kind="(\w+)"\}', ask(address, "/metrics")[1])
    assert kinds
    for kind in kinds:
        assert f'hiqlite_warning{{kind="{kind}"}}' in rules, f"{kind} has no alert"
        assert f"| `{kind}` |" in (ROOT / "docs/reference/status.md").read_text(), f"{kind} is not documented"
    known = re.findall(r"hiqlite_\w+", (ROOT / "docs/reference/metrics.md").read_text())  # generated from a node's answer
    assert not (unknown := set(re.findall(r"hiqlite_\w+", rules)) - set(known)), unknown
    tests = "".join(path.read_text() for path in RULES.glob("*_test.yml"))
    assert not (untested := [name for name in re.findall(r"alert: (\w+)", rules) if f'alertname="{name}"' not in tests]), untested


def promtool_accepts_rules_and_metrics(workspace):
    outside_judge("promtool")
    found = subprocess.run([ROOT / "scripts/install-promtool"], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True, check=False)
    if found.returncode != 0:
        skip("scripts/install-promtool could not install promtool", "promtool")
    promtool = found.stdout.strip()
    subprocess.run([promtool, "check", "rules", RULES / "alerts.yml"], check=True)
    subprocess.run([promtool, "test", "rules", *RULES.glob("*_test.yml")], check=True)
    server, address = single(workspace)
    server.start().execute("CREATE TABLE t(a)")
    subprocess.run([promtool, "check", "metrics"], input=ask(address, "/metrics")[1], text=True, check=True)


SCENES = scenes(certificates, backups, fewer_than_three_voters, time_of_last_error, alerts_fit_the_metrics,
                slow=(slow_disk_and_link,),
                outside=(promtool_accepts_rules_and_metrics,))
