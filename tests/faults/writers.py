"""The workload for group commit: several threads of each process write by plain SQL at the same moments, and collide on one key.

A write that changes a row goes to Porcupine. A transaction that changes nothing has still read something, and goes to sightings.py.
"""
import sqlite3

from client import Client
from history import FAILED
from sightings import EMPTY_COMMIT, IGNORED, NO_MATCH, ROLLED_BACK, UNIQUE_ERROR, WORD
from workloads import READ, WRITE

BEAT_NS = 200_000_000  # all writers start on these, and move on to a new key. So nobody writes a key long after a false answer about it.


class Writers(Client):
    THREADS = 3
    COUNTED = ("blind INSERT", "INSERT", "INSERT OR IGNORE", "UPDATE", "read-modify-write",
               UNIQUE_ERROR, IGNORED, NO_MATCH, EMPTY_COMMIT, ROLLED_BACK)

    def pause(self):
        return self.app.stopping.wait((BEAT_NS - self.clock.now() % BEAT_NS) / 1e9)

    def step(self):
        weights = {self.insert_blindly: 4, self.insert: 3, self.insert_or_ignore: 2, self.update: 3, self.read_modify_write: 1,
                   self.read_and_commit: 1, self.read_and_roll_back: 1}
        (call,) = self.rng.choices(list(weights), list(weights.values()))
        call(f"beat-{self.clock.now() // BEAT_NS}")
        return True

    def saw(self, how, key, f, words):
        with self.operation("sighting", key, f, words, how=how):
            pass

    def insert_blindly(self, _):
        """The table has no index, so nothing stops a row from being there twice."""
        word = self.word()
        with self.operation("insert", word, "add", 1, how="blind INSERT"):
            self.one("INSERT INTO inserts VALUES (?)", word)

    def insert(self, key):
        self.append_to("", key, "INSERT INTO lists VALUES (:key, :word)", "INSERT", UNIQUE_ERROR)

    def insert_or_ignore(self, key):
        self.append_to("", key, "INSERT OR IGNORE INTO lists VALUES (:key, :word)", "INSERT OR IGNORE", IGNORED)

    def update(self, key):
        """Without a row it tries the key of the beat before. Where commits take longer than that, it makes the row first."""
        if not self.update_row(key) and not self.update_row(f"beat-{int(key.removeprefix('beat-')) - 1}"):
            self.insert(key)
            self.update_row(key)

    def update_row(self, key):
        """Whether there was a row. The statement matches only a list that still has one word."""
        if first := WORD.match(self.one(READ, key)):
            self.append_to(first[0], key, "UPDATE lists SET words = words || :word WHERE key = :key AND words = :words", "UPDATE", NO_MATCH)
        return bool(first)

    def append_to(self, words, key, sql, how, how_not):
        """`sql` appends a word if the list is `words`. Else it changes nothing, which says that the list has grown."""
        with self.operation("list", key, "append", self.word(), how=how) as op:
            self.statement, op.out = sql, words
            try:
                changed = self.db.execute(sql, {"key": key, "word": op.arg, "words": words}).rowcount
            except sqlite3.IntegrityError as error:
                if error.sqlite_errorcode != sqlite3.SQLITE_CONSTRAINT_PRIMARYKEY or how_not != UNIQUE_ERROR:
                    raise
                changed = 0
            if not changed:
                op.outcome = FAILED
        if not changed:
            self.saw(how_not, key, "longer", words)

    def read_modify_write(self, key):
        with self.operation("list", key, "append", self.word(), how="read-modify-write") as op, self.transaction():
            op.out = self.one(READ, key)
            self.one(WRITE, key, op.out + op.arg)

    def read_and_commit(self, key):
        with self.transaction():
            words = self.one(READ, key)
        self.saw(EMPTY_COMMIT, key, "read", words)

    def read_and_roll_back(self, key):
        self.one("BEGIN IMMEDIATE")
        try:
            self.saw(ROLLED_BACK, key, "read", self.one(READ, key))
        finally:
            self.db.rollback()
