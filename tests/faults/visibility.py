"""Atomic visibility. Each joined transaction raises one number in four places: a row, a counter, a cache entry and a message.

So a client that reads these places in any order, by local reads, must never see the number fall.
Writers commit on the ticks of the common clock. Observers read fast at these moments, and cost little in between.
"""
import json
import sqlite3

from client import STOPPED, Client
from workloads import APPEND_RETURNING

TICK_NS = 100_000_000
PLACES = {
    "row": "SELECT n FROM total",
    "counter": "SELECT ifnull(hql_counter_get('total'), 0)",
    "cache": "SELECT ifnull(hql_cache_get('c', 'total'), 0)",
}


class OnTicks(Client):
    TICKS_MAX = 0  # between two steps

    def pause(self):
        ticks = 1 if self.hurries() else self.rng.randint(1, self.TICKS_MAX)
        return self.app.stopping.wait((ticks * TICK_NS - self.clock.now() % TICK_NS) / 1e9)


class Joined(OnTicks):
    """Its transaction also changes a row and a counter of the other workloads, so Porcupine judges it too."""

    TICKS_MAX = 6
    COUNTED = ("joined transaction",)

    def step(self):
        key, word, amount = self.key(), self.word(), self.rng.randrange(1, 1000)
        with (self.operation("list", key, "append", word, how="joined transaction") as op,
              self.operation("counter", key, "add", amount, how="joined counter"), self.transaction()):
            n = self.one("UPDATE total SET n = n + 1 RETURNING n")
            op.out = self.one(APPEND_RETURNING, key, word).removesuffix(word)
            self.one("SELECT hql_counter_add(?2, ?3), hql_counter_add('total'), hql_cache_put('c', 'total', ?1), hql_notify('total', ?1)",
                     n, key, amount)
        return True


class Observer(OnTicks):
    TICKS_MAX = 5
    ROUNDS_MAX, ROUND_PAUSE_S, POLL_MS = 20, 0.0003, 100
    COUNTED = ("message", "commit seen while reading")

    def __init__(self, app, thread):
        super().__init__(app, thread)
        self.highest, self.highest_place = 0, None
        self.listening, self.heard = False, None  # the number of the last message; None before the first one

    def rest(self):
        return False  # it does not load the leader

    def step(self):
        if not self.listening:
            self.listening, self.heard = self.one("SELECT hql_listen('total')"), None
        heard_before = self.heard
        self.read_all()
        first = self.highest
        if self.rng.random() < 0.3:  # the message first, as early as it can be had
            self.poll(self.POLL_MS)
        for _ in range(self.ROUNDS_MAX):
            self.read_all()
            if self.highest > first:
                self.read_all()
                self.recorder.count("commit seen while reading")
                break
            self.app.stopping.wait(self.ROUND_PAUSE_S)
        return self.heard is not None and self.heard != heard_before

    def read_all(self):
        for place in self.rng.sample([*PLACES, "message"], len(PLACES) + 1):
            if place in PLACES:
                self.see(place, self.one(PLACES[place]))
                continue
            while self.poll(0):
                pass
            if self.heard is not None:
                self.see(place, self.heard)

    def see(self, place, number):
        if number < self.highest:
            self.violation(f"not atomic: {self.highest_place} before {place}", f"{self.highest_place} {self.highest}, then {place} {number}")
        self.highest, self.highest_place = number, place

    def poll(self, wait_ms):
        """Takes one message; false when there was none. Messages come once and in order, or a notice counts the lost ones."""
        try:
            text = self.one("SELECT hql_poll(?)", wait_ms) if self.listening else None
        except sqlite3.Error as error:
            if error.sqlite_errorcode != STOPPED or "hql_listen()" not in str(error):
                raise
            self.recorder.count("told to listen again")
            self.listening, self.heard = False, None
            return False
        if text is None:
            return False
        message = json.loads(text)
        if "lost" in message:
            self.recorder.count("notice of lost messages")
            self.heard = self.heard and self.heard + message["lost"]
            return True
        if message["payload"] != message["number"] or self.heard not in (None, message["number"] - 1):
            self.violation("messages out of order", f"{text} after number {self.heard}")
        self.recorder.count("message")
        self.heard = message["number"]
        if self.heard > self.highest:
            self.see("message", self.heard)
        return True
