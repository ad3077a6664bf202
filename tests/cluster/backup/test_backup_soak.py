"""Continuous backups of three nodes to a distant S3 server, while nodes die, the server fails and days pass. Whatever a node calls restorable must
restore, with exactly the rows of that moment (docs/internals/test-suites.md, "The backup soak test").

HQL_BACKUP_SECONDS: for how long faults are drawn at random, after the first few that every run has. HQL_SEED repeats their order."""
import base64
import collections
import json
import os
import random
import re
import sys
import threading
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from backup_soak_checker import KEPT_MS, Checker, to_text
from backup_soak_load import HEAVY_BYTES, PER_SECOND, Clock, Model, Writer
from harness import PATIENCE, STEADY, Cluster, new_seed, scenes
from harness.s3 import S3
from harness.s3_relay import OUTAGES, Way, error_answer

SECONDS = int(os.environ.get("HQL_BACKUP_SECONDS", "0"))
LONG = SECONDS >= 300
LOG_KEEP = 2 << 20
STEP_EVERY_S = 180
# An alarm about a silent server waits for a timeout, and one about a full backup ends with the next of them.
ALARM_PATIENCE = 4 * PATIENCE
PIECE = re.compile(r"log/\w+/(\d+)-(\d+)")


def toml(values):
    return "".join(f"{key} = {json.dumps(value)}\n" for key, value in values.items())


class Soak:
    def __init__(self, workspace, seed):
        self.began, self.random, self.counts = time.monotonic(), random.Random(seed), collections.Counter()
        self.ended, self.failures, self.threads = threading.Event(), [], []
        self.clock, self.s3, self.stepped = Clock(workspace.path), S3(workspace), self.began
        self.way = Way(self.s3, delay=0.1)
        shared = {"enc_keys": ["soak/" + base64.b64encode(self.random.randbytes(32)).decode()], "backup_keep_days": 1, "backup_keep_days_local": 1}
        settings = toml({**shared, **self.s3.settings(self.way.url), "backup_continuous": True, "log_keep": LOG_KEEP,
                         "wal_size": "256KiB", "backup_cron": "0 */2 * * * *" if LONG else "*/10 * * * * *"})
        self.cluster = Cluster(workspace, 3, ("" if LONG else STEADY) + settings, default_limits=LONG)
        self.servers = self.cluster.servers
        self.cluster.start(**self.clock.environment).wait_healthy()
        self.writer = Writer([server.status()["api_addr"] for server in self.servers], self.clock, Model(seed))
        config = os.path.join(workspace.path, "checker.toml")
        with open(config, "w", encoding="utf-8") as file:
            file.write(toml({**shared, **self.s3.settings(), "data_dir": "no-node"}))
        self.checker = Checker(config, self.servers, self.writer, seed)
        self.most_ranges = 0

    def say(self, text):
        print(f"{time.monotonic() - self.began:6.0f} s  {to_text(self.clock.now_ms())}  transaction {self.writer.last}, "
              f"{self.checker.counts.total()} restores: {text}", flush=True)

    def beside(self, work, *arguments):
        def run():
            try:
                work(self.ended, *arguments)
            except Exception as failure:  # raised again by the main thread
                self.failures.append(failure)
                self.ended.set()
        self.threads.append(threading.Thread(target=run, daemon=True))
        self.threads[-1].start()

    def join(self):
        self.ended.set()
        for thread in self.threads:
            thread.join()
        self.pause(0)

    def pause(self, seconds):
        time.sleep(seconds)  # tidy: allow(sleep) the pace of the test, and of its questions to the nodes
        if self.failures:
            raise self.failures[0]

    def until(self, condition, what, patience=ALARM_PATIENCE):
        deadline = time.monotonic() + patience
        while not (value := condition()):
            assert time.monotonic() < deadline, f"timed out waiting for {what}: {[(each.status() or {}).get('backup') for each in self.servers]}"
            self.pause(0.3)
        return value

    def write(self, transactions):
        goal = self.writer.last + transactions
        self.until(lambda: self.writer.last >= goal, f"{transactions} transactions", 4 * PATIENCE + transactions)

    def of_leader(self):
        """The leader's status; None during an election."""
        leading = [status for server in self.servers if (status := server.status()) and status["role"] == "leader"]
        return max(leading, key=lambda status: status["term"], default=None)

    def settle(self, everywhere=LONG):
        """No node has an alarm, and what is committed now has become restorable. Followers hear of that up to half a minute after the leader."""
        committed = self.until(self.of_leader, "a leader")["commit_index"]

        def good(status):
            if status is None or status["backup"]["error"]:
                return False
            return (status["backup"]["restorable_index"] or 0) >= committed or not (everywhere or status["role"] == "leader")
        self.until(lambda: good(self.of_leader()) and all(good(server.status()) for server in self.servers),
                   f"the alarms to end and index {committed} to be restorable")
        self.list_ranges()

    def list_ranges(self):
        listed = json.loads(self.random.choice(self.servers).run("backup", "--list", "--ranges", "--json").stdout)
        self.checker.ranges = [each for each in listed if each["target"] == "s3"]
        assert self.checker.ranges, listed
        self.most_ranges = max(self.most_ranges, len(self.checker.ranges))

    def calm(self, seconds):
        while seconds > 0:
            self.write(min(seconds, 10) * PER_SECOND)
            self.list_ranges()
            seconds -= 10

    def restart(self, how, of_leader=True):
        """`how`: "kill" or "stop"."""
        anybody = self.random.choice(self.servers)
        server = self.cluster.leader() if of_leader else anybody
        self.say(f"{how} node {server.node_id}" + (", the leader" if of_leader else ""))
        getattr(server, how)()
        self.clock.clean_after(server.process)
        self.write(self.random.randint(1, (10 if LONG else 1) * PER_SECOND))
        server.start(**self.clock.environment)
        self.cluster.wait_healthy()
        self.counts[how + "s"] += 1

    def outage(self, mode, gap, kill=False):
        """`gap`: so much is written meanwhile that no node's log has all of it."""
        self.say(f"outage ({mode})" + (" with a gap" if gap else ""))
        self.way.outage = mode
        if gap:
            self.writer.heavy = True
            self.write(4 * LOG_KEEP // HEAVY_BYTES)
            self.writer.heavy = False
        alarm = self.until(lambda: (status := self.of_leader()) and status["backup"]["error"], "the leader's alarm")
        self.say(f"alarm: {alarm}")
        if kill:
            self.restart("kill")
        self.way.outage = None
        self.counts[f"outages ({mode})"] += 1

    def broken_requests(self):
        self.say("one request in five breaks")
        chance = random.Random(self.random.random())
        troubles = ("cut request", "cut answer", error_answer("500 Internal Server Error", "InternalError", "Please try again."),
                    error_answer("503 Slow Down", "SlowDown", "Please reduce your request rate."))
        self.way.rule = lambda request: chance.choice(troubles) if chance.random() < 0.2 else None
        self.write((30 if LONG else 3) * PER_SECOND)
        self.way.rule = lambda request: None

    def step(self, hours):
        """No transaction is under way near the step, so each has its times on one side of it."""
        with self.writer.turn:
            self.pause(1.5)
            self.clock.step(int(hours * 3600))
            self.pause(1.5)
        self.stepped = time.monotonic()
        self.counts["steps of the clock"] += 1
        self.say(f"the clock has stepped by {hours:.1f} hours")

    def random_fault(self):
        draw = self.random.random
        self.random.choice((lambda: self.restart("kill"), lambda: self.restart("kill", of_leader=False), lambda: self.restart("stop", draw() < 0.7),
                            lambda: self.outage(self.random.choice(OUTAGES), gap=True, kill=draw() < 0.3),
                            lambda: self.outage(self.random.choice(OUTAGES), gap=False, kill=draw() < 0.3), self.broken_requests))()

    def removed(self):
        """Of the objects that the server has taken and no longer has: how many were full backups, and pieces of the log that a larger one holds."""
        stored = {request.key for request in self.way.requests[:] if request.has_stored()}
        gone = stored - set(self.s3.keys())
        pieces = sorted((int(found[1]), -int(found[2]), key) for key in stored if (found := PIECE.match(key)))
        joined, reach = 0, 0
        for _, negative_last, key in pieces:  # each comes after all that hold it
            joined += -negative_last <= reach and key in gone
            reach = max(reach, -negative_last)
        return sum(key.endswith("/manifest.json") for key in gone), joined

    def run(self):
        self.beside(self.writer.run)
        self.beside(self.checker.run, 2 if LONG else 0.3)
        self.settle()
        for fault in (lambda: self.outage(self.random.choice(("reset", "503")), gap=True), lambda: self.restart("kill"), self.broken_requests):
            fault()
            self.settle()
        if LONG:
            self.calm(90)  # for sixty pieces in a row
        while time.monotonic() - self.began < SECONDS:
            if time.monotonic() - self.stepped > STEP_EVERY_S:
                self.step(self.random.uniform(10, 14))
            self.random_fault()
            self.settle()
            self.calm(self.random.choice((1, 5, 15, 70) if LONG else (1, 3)))
        if self.clock.offset_s * 1000 <= KEPT_MS:
            self.step(25)
        self.until(lambda: self.removed()[0], "a backup to expire")
        self.settle()
        self.calm(2)
        self.until(lambda: self.checker.counts["moments of ranges"] and self.checker.counts["indexes of a status"], "restores of each kind")
        self.join()
        self.finish()

    def finish(self):
        self.settle()
        status = self.until(lambda: (status := self.of_leader()) and status["backup"]["restorable_lag_ms"] == 0 and status, "a lag of 0")
        assert status["backup"]["restorable_index"] >= self.writer.indexes[-1][0], status
        self.checker.restorable(status["backup"])
        self.cluster.leader().run("backup", "--verify", timeout=20 * PATIENCE)
        expired, joined = self.removed()
        counts = {**self.counts, **self.checker.counts, "transactions sent again": self.writer.repeated, "requests": len(self.way.requests),
                  "broken requests": self.way.meddled, "most ranges": self.most_ranges, "expired backups": expired, "joined pieces": joined}
        self.say("done\n" + "\n".join(f"{count:8}  {name}" for name, count in counts.items()))
        assert self.most_ranges > 1, "no outage has left a gap"
        assert expired and self.counts["kills"], counts
        assert joined or not LONG, "no pieces of the log were joined"
        self.cluster.stop()

    def close(self):
        self.ended.set()
        self.cluster.kill()
        for server in self.servers:
            self.clock.clean_after(server.process)


def backups_through_faults(workspace):
    seed = new_seed()
    print(f"HQL_SEED={seed} HQL_BACKUP_SECONDS={SECONDS}", flush=True)
    soak = Soak(workspace, seed)
    try:
        soak.run()
    finally:
        soak.close()


SCENES = scenes(backups_through_faults, outside=True)
