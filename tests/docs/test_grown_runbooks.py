"""docs/guides/grow.md and its runbooks, typed on machines of a LAN. Only the program, the bucket and the confirmation are replaced."""
import shlex
import sys
from pathlib import Path

from machines import PAGES
from manual import ROOT, Page

# isort: split
sys.path.insert(0, str(ROOT / "tests" / "machines"))
from grown_hosts import PROGRAM, Host, acknowledged, await_whole_cluster, paused_programs  # noqa: E402
from harness import prepared, s3, scenes, wait_until  # noqa: E402
from lan import Network, make_lan  # noqa: E402

GROW, DISASTER = Page("docs/guides/grow.md"), PAGES["disaster-recovery"]
RUN = "--db app.db --no-functions -- /usr/bin/python3 -I ../program.py"


class Site:
    def __init__(self, workspace):
        make_lan()
        self.top, self.store = Path(workspace.path), s3.S3(workspace, host="")
        (self.top / "program.py").write_text(PROGRAM)
        (self.top / "secret").write_text(self.store.secret)
        self.hosts = [Host(self.top, number, Network(f"host{number}", f"10.7.{number}.1")) for number in (1, 2, 3)]

    def text_of(self, blocks):
        text = "".join(block.text for block in blocks)
        for old, new in (("https://s3.eu-central-1.amazonaws.com", f"http://10.7.0.254:{self.store.port}"), ("eu-central-1", "us-east-1"),
                         ("my-backups", s3.BUCKET), ("<access key>", self.store.key), ("settings.toml", "../settings.toml"),
                         ("--force", "--force --yes >&2"), ("--db data/app.db --no-functions -- gunicorn mysite.wsgi", RUN)):
            text = text.replace(old, new)
        return text

    def type(self, host, blocks):
        """The last line of the output; None after a failure."""
        output = host.call(f"sh -ec {shlex.quote(self.text_of(blocks))} < ../secret")
        return output and output.splitlines()[-1]

    def start(self, command, *hosts):
        assert command.startswith("HQL_JOIN_TOKEN=") and command.endswith(f"hiqlite run --restart {RUN}"), command
        for host in hosts:
            host.process = host.begin(command, None)
        wait_until(lambda: hosts[0].call("hiqlite status --wait survives") is not None, "the end of the runbook")
        await_whole_cluster(self.hosts)
        for host in self.hosts:
            host.awaits("stored")
        rows = acknowledged(self.hosts)
        assert set(hosts[0].call("hiqlite exec --db app.db 'SELECT key FROM t'").split()) >= rows


def one_two_and_all_machines_are_lost(workspace):
    site = Site(workspace)
    one, two, three = site.hosts
    one.process = one.begin(f"hiqlite run {RUN}", None)
    one.awaits("stored")
    lasting = site.type(one, GROW.take("Grow to three machines"))
    site.start(lasting, two, three)
    assert site.type(three, GROW.take("Set up backups")) and site.type(two, GROW.take("Settings of the cluster"))

    assert (site.top / "settings.toml").stat().st_mode & 0o77 == 0

    one.lose()
    one.process = one.begin(f"hiqlite run {RUN} --bind 0.0.0.0:8000", None)
    one.awaits("has the address of a member")
    one.crash()
    site.start(lasting, one)
    [lost] = [host for host in site.hosts if host.status()["node_id"] == 2]
    lost.lose()
    lost.readdress()
    site.start(site.type(one, DISASTER.take("Lose one machine")), lost)

    with paused_programs(site.hosts):
        three.call("hiqlite exec 'SELECT hql_barrier()'")
        for host in (one, two):
            host.lose()
    two.readdress()
    site.start(wait_until(lambda: site.type(three, DISASTER.take("Lose two machines")), "the forced reconfiguration"), one, two)

    with paused_programs(site.hosts):
        index = int(one.call("hiqlite exec 'SELECT hql_barrier()'"))
        wait_until(lambda: (one.status()["backup"]["restorable_index"] or 0) >= index, "the log in the bucket")
        for host in site.hosts:
            host.lose()
    (site.top / "wrong.toml").write_text((site.top / "settings.toml").read_text().replace(site.store.secret, "mistyped"))
    two.process = two.begin(f"hiqlite run --restore ../wrong.toml {RUN}", None)
    two.awaits("SignatureDoesNotMatch")
    wait_until(lambda: two.call("hiqlite config get s3_bucket"), "the wrong settings in the log")
    two.crash()
    two.process = two.begin(site.text_of(DISASTER.take("Lose all machines")), None)
    two.awaits("stored")
    site.start(site.type(two, GROW.take("Grow to three machines")), one, three)
    assert one.call("hiqlite config get s3_bucket") == s3.BUCKET and one.call("hiqlite backup --verify")

    three.crash()
    three.network.ip("addr flush dev eth0")
    three.process = three.begin(f"hiqlite run {RUN}", None)
    three.awaits("waiting for the address")
    three.network.readdress(three.network.address)
    three.awaits("stored")
    three.readdress()
    await_whole_cluster(site.hosts)


SCENES = scenes(*prepared(s3.program, one_two_and_all_machines_are_lost), outside=True)
