"""The life of a cluster that has grown by tokens, drawn from a seed. Each machine is a network namespace, and all settings are the defaults.

Each command may be killed half-way, and is then repeated. After each event there is one cluster with every acknowledged row, a kill proves what
its status says of "survives", and the backup restores the last row.
HQL_SEED is the first seed, and HQL_LIVES their number. A seed repeats what is drawn, but not when the processes run.
"""
import base64
import contextlib
import os
import random
import re
import shutil
import sqlite3
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "cluster"))
from grown_hosts import PROGRAM, Host, acknowledged, await_whole_cluster, environment, paused_programs  # noqa: E402
from harness import PATIENCE_MS, named, new_seed, scaled, scenes, wait_until  # noqa: E402
from lan import Network, make_lan  # noqa: E402

EVENTS_IN_LIFE = scaled(3, 4, 6)
AT_ONCE = scaled(3, 8, 8)  # a life mostly waits
FIRST_COMMAND = "hiqlite run --db app.db --ready-addr 0.0.0.0:8300 -- /usr/bin/python3 -I ../program.py"


class Life:
    def __init__(self, workspace, seed, networks):
        self.seed, self.random, self.top = seed, random.Random(seed), Path(workspace.path, f"seed{seed}")
        self.top.mkdir()
        (self.top / "program.py").write_text(PROGRAM)
        self.hosts = [Host(self.top, number, network) for number, network in enumerate(networks, 1)]
        self.lasting, self.days = "", 30

    def say(self, *words):
        print(f"seed {self.seed}:", *words, flush=True)

    def interrupts(self, host, command, longest_s):
        """Half of the time it starts the command, and lets it run for a random time."""
        begins, lasts_s = self.random.random() < 0.5, longest_s * self.random.random() ** 2
        process = host.begin(command, None) if begins else None
        with contextlib.suppress(subprocess.TimeoutExpired):
            if process:
                process.wait(lasts_s)
        return process

    def order(self, host, command, longest_s=0.1):
        if process := self.interrupts(host, command, longest_s):
            process.kill()
            process.wait()
        output = host.call(command)
        assert output is not None, f"{command} has failed: see {host.log}"
        return output

    def start(self, host, options="", command=None):
        command = (command or self.lasting).replace("hiqlite run", f"hiqlite run {options}")
        host.process = self.interrupts(host, command, 3)
        assert not host.process or host.process.poll() is None, f"the launcher has ended: see {host.log}"
        host.crash()
        host.process = host.begin(command, None)

    def others(self, host):
        return self.random.sample([other for other in self.hosts if other is not host], 2)

    def restored(self):
        path = self.top / "restored.db"
        path.unlink(missing_ok=True)
        subprocess.run(["hiqlite", "restore", "-c", "settings.toml", "--db", "app.db", "-o", path], cwd=self.top, env=environment(),
                       capture_output=True, check=False)
        with contextlib.closing(sqlite3.connect(path)) as db, contextlib.suppress(sqlite3.OperationalError):
            return {key for key, in db.execute("SELECT key FROM t")}
        return set()

    def await_backup(self):
        rows = acknowledged(self.hosts)
        wait_until(lambda: self.restored() >= rows, "a backup with the last row")

    def check(self):
        await_whole_cluster(self.hosts)
        killed = self.random.choice(self.hosts)
        killed.crash()
        for host in self.others(killed):
            host.awaits("stored")
            host.awaits("stored")  # the first may have been acknowledged before the kill
        self.await_backup()
        self.start(killed)
        await_whole_cluster(self.hosts)
        rows = acknowledged(self.hosts)
        for host in self.hosts:
            keys = self.order(host, f"hiqlite exec --timeout {PATIENCE_MS} --db app.db 'SELECT key FROM t'").split()
            assert len(keys) == len(set(keys)) and set(keys) >= rows, f"{host.folder} lacks {len(rows - set(keys))} rows"
            assert self.order(host, f"hiqlite config get --timeout {PATIENCE_MS} backup_keep_days_local") == str(self.days)

    def set_up_backups(self, host):
        key = base64.b64encode(self.random.randbytes(32)).decode()
        (self.top / "new.toml").write_text(f'backup_dir = "{self.top}/backups"\nbackup_continuous = true\nenc_keys = ["k/{key}"]\n')
        self.order(host, f"hiqlite config set --timeout {PATIENCE_MS} --file ../new.toml backup_keep_days_local={self.days}")
        (self.top / "settings.toml").write_text(self.order(host, "hiqlite config export"))

    def grow(self, first):
        first.awaits("stored")
        self.lasting = self.order(first, "hiqlite token --lasting", 1.5)
        for host in self.others(first):
            self.start(host)

    def first_start(self):
        first = self.hosts[0]
        self.start(first, command=FIRST_COMMAND)
        first.awaits("stored")
        is_early = self.random.random() < 0.5
        if is_early:
            self.set_up_backups(first)
        self.grow(first)
        if not is_early:
            self.hosts[2].awaits("stored")
            self.set_up_backups(self.hosts[2])

    def rebuild(self, host):
        host.lose()
        self.days += 1
        self.order(self.others(host)[0], f"hiqlite exec --timeout {PATIENCE_MS} 'SELECT hql_barrier()'")
        self.change_setting(self.others(host)[0])
        self.start(host)

    def change_setting(self, host):
        """An election during the command leaves its outcome unknown, and the command can be repeated."""
        wait_until(lambda: host.call(f"hiqlite config set backup_keep_days_local={self.days}") is not None, "the new setting")
        (self.top / "settings.toml").write_text(self.order(host, "hiqlite config export"))

    def rebuild_with_a_wrong_command(self, host):
        host.lose()
        self.start(host, self.random.choice(["", "--restore ../settings.toml"]), FIRST_COMMAND)
        host.awaits("has the address of a member")
        assert not host.status()
        host.crash()
        self.start(host)

    def replace_at_a_new_address(self, host):
        node_id = host.status()["node_id"]
        host.lose()
        host.readdress()
        member = self.others(host)[0]
        if self.random.random() < 0.5:
            token = self.order(member, f"hiqlite token --replace {node_id}")
            return self.start(host, command=re.sub(r"hql1\.[^ ']+", token, self.lasting))
        self.start(host, f"--join {member.network.address}")
        wait_until(lambda: member.call(f"hiqlite exec 'SELECT hql_member_remove({node_id})'") is not None, "the removal")

    def readdress(self, host):
        host.crash()
        host.readdress()
        self.start(host, self.random.choice(["", f"--address {host.network.address}"]))

    def readdress_while_running(self, host):
        host.readdress()

    def readdress_all(self, _):
        for host in self.hosts:
            host.crash()
            host.readdress()
        for host in self.random.sample(self.hosts, 3):
            self.start(host, "--join " + ",".join(each.network.address for each in self.hosts))

    def firewall(self, host):
        """The loss of `host` would stop the other two, so no node may promise to survive one."""
        one, other = self.others(host)
        link = sorted([one.status()["node_id"], other.status()["node_id"]])
        one.network.ip(f"route add blackhole {other.network.address}")
        wait_until(lambda: host.status()["missing_links"] == [link], "the missing link")
        wait_until(lambda: not any(status["survives"] or status["redundant"] for status in map(Host.status, self.hosts)), "survives 0")
        host.awaits("stored")
        one.network.ip(f"route del blackhole {other.network.address}")

    def fail_programs(self, host):
        """A launcher that has the first command would end with its program."""
        failing = self.others(host)
        for each in failing:
            each.crash()
            self.start(each)
            await_whole_cluster(self.hosts)
        for each in failing:
            (each.folder / "fail").touch()
        for each in failing:
            each.awaits("the node runs on")
        host.awaits("stored")
        for each in failing:
            (each.folder / "fail").unlink()

    def rotate(self, host):
        self.order(host, "hiqlite secret --rotate raft", 0.5)
        await_whole_cluster(self.hosts)
        self.lasting = self.order(self.random.choice(self.hosts), "hiqlite token --lasting")
        self.rebuild(self.random.choice(self.hosts))

    def lose_two(self, host):
        """The programs pause, because writes that only the lost nodes have are lost."""
        lost = self.others(host)
        with paused_programs(self.hosts):
            self.order(host, f"hiqlite exec --timeout {PATIENCE_MS} 'SELECT hql_barrier()'")
            for each in lost:
                each.lose()
        early = self.random.sample(lost, self.random.randint(0, 2))
        for each in early:
            self.start(each)
        wait_until(lambda: host.call("hiqlite bootstrap --force --yes") is not None, "the forced reconfiguration")
        for each in lost:
            if each not in early:
                self.start(each)

    def lose_all(self, host):
        with paused_programs(self.hosts):
            self.await_backup()
            for each in self.hosts:
                each.lose()
        self.start(host, "--restore ../settings.toml", FIRST_COMMAND)
        self.grow(host)

    def live(self):
        self.first_start()
        self.check()
        events = (self.rebuild, self.rebuild_with_a_wrong_command, self.replace_at_a_new_address, self.readdress, self.readdress_all,
                  self.readdress_while_running, self.firewall, self.fail_programs, self.rotate, self.lose_two, self.lose_all)
        for event in self.random.choices(events, k=EVENTS_IN_LIFE):
            host = self.random.choice(self.hosts)
            self.say(event.__name__, host.number)
            event(host)
            self.check()
        for host in self.hosts:
            host.crash()
        self.say(f"{len(acknowledged(self.hosts))} acknowledged rows are on all nodes")
        shutil.rmtree(self.top)


def lives(share, workspace):
    make_lan()
    networks = [Network(f"host{number}", f"10.7.{number}.1") for number in (1, 2, 3)]
    first = new_seed()
    for seed in range(first + share, first + int(os.environ.get("HQL_LIVES") or scaled(3, 200, 2000)), AT_ONCE):
        Life(workspace, seed, networks).live()


SCENES = scenes(*(named(f"lives_{share}", lives, share) for share in range(AT_ONCE)), slow=True, gate=True)
