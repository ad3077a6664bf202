"""The checker of test_backup_soak.py: restores what the nodes say can be restored, and compares every row with the model."""
import bisect
import collections
import contextlib
import datetime
import itertools
import os
import random
import sqlite3
import subprocess

from harness import BIN, PATIENCE, host_environment

TOLERANCE_MS = 300
KEPT_MS = 86_400_000  # backup_keep_days = 1
EPOCH, MILLISECOND = datetime.datetime(1970, 1, 1, tzinfo=datetime.UTC), datetime.timedelta(milliseconds=1)


def to_ms(text):
    return (datetime.datetime.fromisoformat(text) - EPOCH) // MILLISECOND


def to_text(moment_ms):
    return (EPOCH + moment_ms * MILLISECOND).isoformat(timespec="milliseconds").replace("+00:00", "Z")


class Checker:
    """`config` leads to the S3 server by no relay. `ranges`: the last list of them, which the test renews between its faults."""

    def __init__(self, config, servers, writer, seed):
        self.config, self.servers, self.writer, self.clock = config, servers, writer, writer.clock
        self.random, self.ranges, self.counts = random.Random(seed), [], collections.Counter()

    def run(self, ended, pause_s):
        for check in itertools.cycle((self.moment_of_a_range, self.moment_of_a_range, self.moment_of_a_status)):
            if ended.wait(self.random.uniform(0, 2 * pause_s)):
                return
            check()

    def moment_of_a_range(self):
        with_tables = self.writer.acknowledged_ms[0] + TOLERANCE_MS + 1
        spans = [(max(to_ms(each["from_time"]), with_tables), to_ms(each["to_time"])) for each in self.ranges]
        if spans := [(first, last) for first, last in spans if first <= last]:
            self.by_time(self._moment_in(*self.random.choice(spans)), "moments of ranges")

    def _moment_in(self, first, last):
        """Mostly near a transaction: nearly all the time of a range is that which the clock has stepped over."""
        sent = self.writer.sent_ms
        inside = range(bisect.bisect_left(sent, first), bisect.bisect_right(sent, last))
        if inside and self.random.random() < 0.7:
            return min(last, sent[self.random.choice(inside)] + self.random.randrange(50))
        return self.random.choice((first, last, self.random.randint(first, last)))

    def moment_of_a_status(self):
        status = self.random.choice(self.servers).status()  # None of a node that is down
        if status and (status["backup"]["restorable_index"] or 0) >= self.writer.indexes[0][0]:
            self.restorable(status["backup"])

    def restorable(self, backup):
        moment_ms, index = to_ms(backup["restorable_time"]), backup["restorable_index"]
        self.by_time(moment_ms, "times of a status")
        self._check(("--index", str(index)), moment_ms, lambda: self.writer.numbers_at_index(index), "indexes of a status")

    def by_time(self, moment_ms, kind):
        self._check(("--time", to_text(moment_ms)), moment_ms, lambda: self.writer.numbers_at_time(moment_ms, TOLERANCE_MS), kind)

    def _check(self, words, moment_ms, allowed, kind):
        path, what = self.config + ".db", "restore " + " ".join(words)
        done = subprocess.run([BIN, "restore", "-c", self.config, "-o", path, *words], capture_output=True, text=True, check=False,
                              env=host_environment(**self.clock.environment), timeout=4 * PATIENCE)
        if done.returncode != 0:
            assert done.returncode > 0 and moment_ms < self.clock.now_ms() - KEPT_MS, (
                f"{what} ({kind}) at {to_text(self.clock.now_ms())}: exit {done.returncode}: {done.stderr}\nranges: {self.ranges}")
            self.counts["refused as expired"] += 1
            return
        with contextlib.closing(sqlite3.connect(path)) as db:
            assert db.execute("PRAGMA integrity_check").fetchall() == [("ok",)], what
            (number,), = db.execute("SELECT number FROM progress").fetchall()
            rows = db.execute("SELECT id, born, changes, body FROM item ORDER BY id").fetchall()
        first, last = allowed()
        assert first <= number <= last, f"{what} ({kind}) gave transaction {number}, not one of {first}..{last}: {done.stdout}{done.stderr}"
        expected = self.writer.model.rows(number)
        assert rows == expected, f"{what}: rows of transaction {number} differ: {sorted(row[:3] for row in set(rows) ^ set(expected))[:10]}"
        os.remove(path)
        self.counts[kind] += 1
