"""The workload for the level `current`: it reads a row and a counter again and again while others write them. freshness.py judges it.

Readers come and go (Client.has_readers), so that the run has times with read leases and times without.
"""
import json
import os

from client import URI, Client
from history import CURRENT, OK, Op
from workloads import READ
from writers import BEAT_NS

READS = {"list": READ, "counter": "SELECT ifnull(hql_counter_get(?), 0)"}
LEVEL = os.environ.get("FAULTS_READ_LEVEL", "current")  # with `local` the run must fail
LEASE_HELD, LEASE_IDLE = "read_lease held", "read_lease idle"


def how(model, process):
    return f"current {model} read in {process}"


class Readers(Client):
    BEATS_MAX = 3  # between two steps
    ROUNDS = 15
    ROUND_PAUSES_S = (0.001, 0.006)  # the writes of a beat are answered within milliseconds, or after the wait for a lost holder
    OWNER, ATTACHED = "an owner", "an attached process"
    COUNTED = (how("list", OWNER), how("counter", OWNER), how("list", ATTACHED), how("counter", ATTACHED))

    def connect(self):
        super().connect()
        self.current = self.open(f"{URI}&consistency={LEVEL}")
        self.process = self.look_at_node()
        return True

    def pause(self):
        beats = 1 if self.hurries() else self.rng.randint(1, self.BEATS_MAX)
        return self.app.stopping.wait((beats * BEAT_NS - self.clock.now() % BEAT_NS) / 1e9)

    def rest(self):
        return False  # it does not load the leader

    def step(self):
        beat, counter = self.clock.now() // BEAT_NS, self.key()
        if self.has_readers():
            if self.rng.random() < 0.1:  # the other workloads add to a counter at other moments, or inside a transaction
                with self.operation("counter", counter, "add", self.rng.randrange(1, 1000), how="hql_counter_add") as op:
                    op.out = str(self.one("SELECT hql_counter_add(?, ?)", op.key, int(op.arg)))
            self.watch([("list", f"beat-{beat - 1}"), ("list", f"beat-{beat}"), ("counter", counter)])
        if self.rng.random() < 0.25:
            self.process = self.look_at_node()
        return True

    def look_at_node(self):
        status = json.loads(self.one("SELECT hql_status()", on=self.plain))
        self.recorder.count(f"read_lease {status['read_lease']}")
        return self.OWNER if status["pid"] == os.getpid() else self.ATTACHED

    def watch(self, keys):
        """Of equal reads in a row it records the first and the last. A read between them cannot break a rule that both keep."""
        values, unrecorded, pause_s = {}, {}, self.rng.choice(self.ROUND_PAUSES_S)
        try:
            for _ in range(self.ROUNDS):
                for model, key in keys:
                    read = self.read(model, key)
                    if values.get(key) == read.out:
                        unrecorded[key] = read
                        continue
                    if key in unrecorded:
                        self.recorder.whole(unrecorded.pop(key))
                    self.recorder.whole(read)
                    values[key] = read.out
                self.app.stopping.wait(pause_s)
        finally:
            for read in unrecorded.values():
                self.recorder.whole(read)

    def read(self, model, key):
        call = self.clock.now()
        out = str(self.one(READS[model], key, on=self.current))
        return Op(CURRENT, key, model, out=out, how=how(model, self.process), client=self.name, node=self.app.node, call=call,
                  end=self.clock.now(), outcome=OK)
