"""One client: a thread of an application that runs a workload on connections that it never reopens. Also what each error code means."""
import contextlib
import itertools
import random
import sqlite3
import threading
import traceback

from history import FAILED, OK, UNKNOWN, Op

URI = "file:hiqlite.db?vfs=hiqlite"
BUSY_TIMEOUT_S = 5
KEY_LIFE_NS = 2_000_000_000  # clients move on to new keys, so that the checker gets many short histories
KEYS_AT_ONCE = 2
# After a slow step a client rests this many times as long. So a slow machine gets less load, not an endless queue of writers.
REST_FACTOR, REST_MAX_S = 12, 3
# When the test has waited this long for some clients, the others make room. A few go on, because observers need commits.
MAKE_ROOM_AFTER_NS, MAKE_ROOM_MAX_S = 3_000_000_000, 20
# In each period of a cycle, a node has readers with this probability. A period outlasts the 10 s for which an unused lease is renewed.
READERS_PERIOD_NS, READERS_CYCLE = 15_000_000_000, (1, 0.5, 0, 1, 0.5)

# The extended codes of docs/reference/errors.md that a fault may cause. Any other one is a violation.
UNKNOWN_OUTCOME, COMMITTED, FENCED, STOPPED = 19466, 19978, 26131, 17429
NOT_APPLIED = {
    sqlite3.SQLITE_BUSY: "SQLITE_BUSY", sqlite3.SQLITE_BUSY_RECOVERY: "SQLITE_BUSY_RECOVERY", sqlite3.SQLITE_BUSY_SNAPSHOT: "SQLITE_BUSY_SNAPSHOT",
    18181: "HQL_NO_QUORUM", 18437: "HQL_WAITING_FOR_NODES", 18693: "HQL_TIMEOUT", 18949: "HQL_BUSY", 19205: "HQL_LEASE_LOST",
}
AFTER_A_FAILED_BASE = {19722: "HQL_LOST_WRITE", sqlite3.SQLITE_INTERRUPT: "SQLITE_INTERRUPT"}  # only with pipeline = "full"
DOCUMENTED = NOT_APPLIED | {UNKNOWN_OUTCOME: "HQL_UNKNOWN_OUTCOME", COMMITTED: "HQL_COMMITTED"}


class Client(threading.Thread):
    """A subclass is a workload. Its step() returns true when it has done its work, and raises the error of a statement."""

    PAUSE_S = 0.15  # the mean time between two steps
    THREADS = 1  # in each application
    URI = URI

    def __init__(self, app, thread):
        super().__init__(daemon=True, name=f"{app.name}.{type(self).__name__.lower()}{thread or ''}")
        self.app, self.recorder, self.clock = app, app.recorder, app.clock
        self.rng = random.Random(f"{app.seed} {self.name}")
        self.db = self.plain = self.statement = None
        self.words, self.abandoned = itertools.count(thread, self.THREADS), set()
        self.worked_at, self.last_error = -1, ""  # when the last successful step began
        self.rest_s = 0
        self.hurry_since, self.woken = -1, threading.Event()

    def run(self):
        try:
            self.plain = self.app.connect(":memory:")
            while not self.attempt(self.connect):
                self.pause()
            while not (self.rest() or self.pause()):
                began = self.clock.now()
                if self.attempt(self.step):
                    self.worked_at = began
                self.rest_s = min(REST_FACTOR * (self.clock.now() - began) / 1e9, REST_MAX_S) * self.rng.random()
        except Exception:
            self.violation("a client crashed", traceback.format_exc())

    def connect(self):
        self.one("SELECT hql_barrier()", on=self.plain)  # a new node has the tables after it
        self.db = self.open(self.URI)
        return True

    def open(self, uri):
        self.statement = f"open {uri}"
        return self.app.connect(uri, timeout=BUSY_TIMEOUT_S)

    def pause(self):
        """True when the run is over."""
        return self.app.stopping.wait(self.rng.uniform(0, 2 * self.PAUSE_S) / (4 if self.hurries() else 1))

    def rest(self):
        if not self.hurries():
            self.woken.wait(self.rest_s)
        self.woken.clear()
        if not self.hurries() and 0 <= self.hurry_since < self.clock.now() - MAKE_ROOM_AFTER_NS:
            self.woken.wait(self.rng.uniform(0, MAKE_ROOM_MAX_S))
        return self.app.stopping.is_set()

    def hurry(self, since):
        """The test waits for a successful step that begins after `since`. With -1 it waits no more."""
        self.hurry_since = since
        self.woken.set()

    def hurries(self):
        return self.worked_at < self.hurry_since

    def has_readers(self):
        """Whether the clients of this node may do what asks for a read lease. All its processes agree on that."""
        period = self.clock.now() // READERS_PERIOD_NS
        return random.Random(f"{self.app.seed} {self.app.node} {period}").random() < READERS_CYCLE[period % len(READERS_CYCLE)]

    def attempt(self, action):
        try:
            return action()
        except sqlite3.Error as error:
            code = error.sqlite_errorcode
            self.last_error = f"{self.statement}: {error} (code {code})"
            if code in DOCUMENTED and "constraint" in str(error):  # some frameworks go by the text
                self.violation("a refusal has the text of a constraint error", self.last_error)
            elif code in DOCUMENTED:
                self.recorder.count(DOCUMENTED[code])
            elif code in AFTER_A_FAILED_BASE and self.app.sees_pending:
                self.recorder.count(AFTER_A_FAILED_BASE[code])
            else:
                last = self.plain.execute("SELECT hql_last_error()").fetchone()[0]
                self.violation(f"undocumented error {code}", f"{self.last_error}; hql_last_error(): {last}")
            return False

    def violation(self, kind, text):
        self.recorder.violation(kind, f"{self.name}: {text}")

    def one(self, sql, *parameters, on=None):
        """The first value of the result, or None."""
        self.statement = sql
        rows = (on or self.db).execute(sql, parameters).fetchall()
        return rows[0][0] if rows else None

    @contextlib.contextmanager
    def transaction(self, begin="BEGIN IMMEDIATE", end="COMMIT"):
        try:
            self.one(begin)
            yield
            if end == "COMMIT":
                self.one(end)
        finally:
            self.roll_back()  # nothing after a commit

    def roll_back(self):
        """With `full` it is busy if the transaction saw a commit that failed. It still ends the transaction."""
        try:
            self.db.rollback()
        except sqlite3.Error as error:
            self.recorder.count("failed ROLLBACK")
            if not self.app.sees_pending or error.sqlite_errorcode not in NOT_APPLIED or self.db.in_transaction:
                self.violation("a ROLLBACK failed", f"{error} (code {error.sqlite_errorcode}); in a transaction: {self.db.in_transaction}")
            raise

    def word(self):
        """A value that nobody else writes, and that is no part of another one."""
        return f"<{self.name.partition('.')[0]}{type(self).__name__[0]}{next(self.words)}>"

    def key(self):
        """One of the keys that all clients use at this time."""
        period = self.clock.now() // KEY_LIFE_NS
        keys = (f"{period}.{number}" for number in itertools.count(self.rng.randrange(KEYS_AT_ONCE)))
        return next(key for key in keys if key not in self.abandoned)

    @contextlib.contextmanager
    def operation(self, model, key, f, arg="", **more):
        """Records the block as one operation. The block sets `out`; its error decides the outcome, unless it sets that to FAILED."""
        op = Op(model, key, f, str(arg), client=self.name, node=self.app.node, **more)
        number = self.recorder.begin(op)
        outcome = OK
        try:
            yield op
            if op.outcome == FAILED:
                outcome = FAILED
            op.acknowledged = outcome == OK
        except sqlite3.Error as error:
            code = error.sqlite_errorcode
            if code == FENCED and model == "lock":
                op.out = "0"
            elif code in NOT_APPLIED or code in AFTER_A_FAILED_BASE or code == FENCED:
                outcome = FAILED
            elif code != COMMITTED or f == "read":
                outcome = UNKNOWN
                self.abandoned.add(key.removeprefix("locked-"))  # each open operation on a key can double the checker's work
            raise
        finally:
            self.recorder.end(number, op, outcome)
