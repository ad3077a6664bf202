"""The workload for group commit: several threads of each process write by plain SQL at the same moments, and collide on one key.

A write that changes a row goes to Porcupine, and an increment also to increments.py. A transaction that changes nothing has still read
something, and goes to sightings.py.
"""
import contextlib
import functools
import sqlite3

from client import FENCED, Client
from history import FAILED
from sightings import WORD
from workloads import READ, WRITE

BEAT_NS = 200_000_000  # all writers start on these, and move on to a new key. So nobody writes a key long after a false answer about it.
DUPLICATE = sqlite3.SQLITE_CONSTRAINT_PRIMARYKEY
TAKEN = "EXISTS (SELECT 1 FROM lists WHERE key = :key)"

# name: (SQL, its error if the key has a list). Without an error it then changes nothing.
# A claim creates the list.
CLAIMS = {
    "UNIQUE error": ("INSERT INTO lists VALUES (:key, :word)", DUPLICATE),
    "UNIQUE error of OR FAIL": ("INSERT OR FAIL INTO lists VALUES (:key, :word)", DUPLICATE),
    "UNIQUE error of OR ROLLBACK": ("INSERT OR ROLLBACK INTO lists VALUES (:key, :word)", DUPLICATE),
    "ignored INSERT": ("INSERT OR IGNORE INTO lists VALUES (:key, :word)", None),
    "upsert that does nothing": ("INSERT INTO lists VALUES (:key, :word) ON CONFLICT DO NOTHING", None),
    "error of a trigger": ("INSERT INTO claims (key, word) VALUES (:key, :word)", sqlite3.SQLITE_CONSTRAINT_TRIGGER),
}
# A probe changes only the one row of `scratch`.
PROBES = {
    "foreign key error": (f"UPDATE scratch SET word = :word, parent = 1 + {TAKEN}", sqlite3.SQLITE_CONSTRAINT_FOREIGNKEY),
    "CHECK error": (f"REPLACE INTO scratch VALUES (1 + {TAKEN}, :word, 1)", sqlite3.SQLITE_CONSTRAINT_CHECK),
    "UPDATE without a match": (f"UPDATE scratch SET word = :word WHERE NOT {TAKEN}", None),
    "DELETE without a match": (f"DELETE FROM scratch WHERE id = 1 AND NOT {TAKEN}", None),
}
INCREMENTS = {
    "increment by UPDATE": "UPDATE tally SET n = n + 1, word = ?1",
    "increment by upsert": "INSERT INTO tally VALUES (1, 1, ?1) ON CONFLICT DO UPDATE SET n = n + 1, word = ?1",
}
PLAIN_INSERT, SECOND_CONNECTION = "INSERT without a key", "increment through a second connection"
LOST_FENCE = "write with a lost fence"
ENDS = ("COMMIT", "ROLLBACK")


class Writers(Client):
    THREADS = 3
    COUNTED = (PLAIN_INSERT, "claim", "UPDATE", "read-modify-write", *INCREMENTS, SECOND_CONNECTION, LOST_FENCE)
    SIGHTINGS = (*CLAIMS, *PROBES, *(f"{what} before {end}" for what in ("read", "UNIQUE error") for end in ENDS))

    def connect(self):
        super().connect()
        self.one("PRAGMA foreign_keys = ON")
        self.second = self.open(self.URI)
        self.former_holder = self.open(self.URI + "&fence=1:ended")
        return True

    def pause(self):
        return self.app.stopping.wait((BEAT_NS - self.clock.now() % BEAT_NS) / 1e9)

    def step(self):
        common = [self.insert_without_key, self.update, self.update, self.increment_through_second_connection, self.insert_with_lost_fence]
        self.rng.choice([*self.self_contained_writes(), *self.transactions(), *2 * common])(f"beat-{self.clock.now() // BEAT_NS}")
        return True

    def self_contained_writes(self):
        """Functions of a key. Each runs one statement, which may begin behind a pending commit also with `safe`."""
        kinds = ((self.claim, CLAIMS), (self.probe, PROBES), (self.increment, INCREMENTS))
        return [self.insert_without_key, *(functools.partial(call, name) for call, names in kinds for name in names)]

    def transactions(self):
        """Functions of a key. These may begin behind a pending commit only with `full`."""
        return [self.read_modify_write, *(functools.partial(call, end) for call in (self.read_and_end, self.claim_and_end) for end in ENDS)]

    def saw(self, how, key, f, words):
        with self.operation("sighting", key, f, words, how=how):
            pass

    def changes(self, sql, error_code, **values):
        """False if the statement changes nothing, or fails with that code."""
        self.statement = sql
        try:
            return self.db.execute(sql, values).rowcount > 0
        except sqlite3.IntegrityError as error:
            if error.sqlite_errorcode != error_code:
                raise
            return False

    # In autocommit mode

    def insert_without_key(self, _):
        """The table has no index, so nothing stops a row from being there twice."""
        word = self.word()
        with self.operation("insert", word, "add", 1, how=PLAIN_INSERT):
            self.one("INSERT INTO inserts VALUES (?)", word)

    def insert_with_lost_fence(self, _):
        """A writer that began behind it would get HQL_FENCED too, which is a violation there."""
        word = self.word()
        try:
            with self.operation("insert", word, "add", 1, how=LOST_FENCE):
                self.one("INSERT INTO inserts VALUES (?)", word, on=self.former_holder)
        except sqlite3.Error as error:
            if error.sqlite_errorcode != FENCED:
                raise
            self.recorder.count(LOST_FENCE)
        else:
            self.violation("a write has committed without the lock of its fence", word)

    def claim(self, name, key):
        self.append_to("", key, *CLAIMS[name], "claim", name)

    def probe(self, name, key):
        if not self.changes(*PROBES[name], key=key, word=self.word()):
            self.saw(name, key, "longer", "")

    def increment(self, name, _):
        word = self.word()
        with self.operation("insert", word, "add", 1, how=name):
            self.one(INCREMENTS[name], word)

    def update(self, key):
        """Without a row it tries the key of the beat before. Where commits take longer than that, it makes the row first."""
        if not self.update_row(key) and not self.update_row(f"beat-{int(key.removeprefix('beat-')) - 1}"):
            self.claim("UNIQUE error", key)
            self.update_row(key)

    def update_row(self, key):
        """Whether there was a row. The statement matches only a list that still has one word."""
        if first := WORD.match(self.one(READ, key)):
            sql = "UPDATE lists SET words = words || :word WHERE key = :key AND words = :words"
            self.append_to(first[0], key, sql, None, "UPDATE", "UPDATE without a match")
        return bool(first)

    def append_to(self, words, key, sql, error_code, how, how_not):
        """`sql` appends a word if the list is `words`. Else it changes nothing, which says that the list has grown."""
        with self.operation("list", key, "append", self.word(), how=how) as op:
            op.out = words
            if not self.changes(sql, error_code, key=key, word=op.arg, words=words):
                op.outcome = FAILED
        if op.outcome == FAILED:
            self.saw(how_not, key, "longer", words)

    # In a transaction

    def read_modify_write(self, key):
        with self.operation("list", key, "append", self.word(), how="read-modify-write") as op, self.transaction():
            op.out = self.one(READ, key)
            self.one(WRITE, key, op.out + op.arg)

    def increment_through_second_connection(self, _):
        word = self.word()
        with self.operation("insert", word, "add", 1, how=SECOND_CONNECTION), self.transaction():
            self.one("UPDATE tally SET n = ?, word = ?", self.one("SELECT n + 1 FROM tally", on=self.second), word)

    @contextlib.contextmanager
    def watched_transaction(self, end):
        """Yields a function like saw(). With `full` its sightings count only once `end` has succeeded."""
        unconfirmed = []
        with self.transaction(end=end):
            yield (lambda *sighting: unconfirmed.append(sighting)) if self.app.sees_pending else self.saw
        for sighting in unconfirmed:
            self.saw(*sighting)

    def read_and_end(self, end, key):
        with self.watched_transaction(end) as saw:
            saw(f"read before {end}", key, "read", self.one(READ, key))

    def claim_and_end(self, end, key):
        with self.operation("list", key, "append", self.word(), how="claim") as op, self.watched_transaction(end) as saw:
            op.out, claimed = "", self.changes(*CLAIMS["UNIQUE error"], key=key, word=op.arg)
            if not claimed:
                saw(f"UNIQUE error before {end}", key, "longer", "")
            if not claimed or end == "ROLLBACK":
                op.outcome = FAILED
