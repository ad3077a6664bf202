"""The load of test_backup_soak.py: a clock that steps, numbered transactions, and a model that knows the rows after each of them."""
import base64
import bisect
import collections
import glob
import hashlib
import http.client
import json
import os
import random
import threading
import time

from harness import PATIENCE

PER_SECOND = 30
KEYS = 4000
HEAVY_KEYS, HEAVY_BYTES = 8, 60_000
SCHEMA = ["CREATE TABLE item(id INTEGER PRIMARY KEY, born INTEGER, changes INTEGER, body TEXT)", "CREATE INDEX by_birth ON item(born)",
          "CREATE TABLE progress AS SELECT 0 AS number"]
# What a client may hear while a node stops or a leader is elected.
PASSING = ("HQL_UNKNOWN_OUTCOME", "HQL_COMMITTED", "HQL_NO_QUORUM", "HQL_NOT_LEADER", "HQL_SUPERSEDED", "HQL_STOPPED", "HQL_TIMEOUT", "HQL_BUSY")


class Clock:
    """The wall clock of all processes that have `environment`. Their monotonic clock stays the true one."""

    def __init__(self, folder):
        self.path, self.offset_s = os.path.join(folder, "faketime"), 0
        self.environment = {"LD_PRELOAD": "/usr/$LIB/faketime/libfaketimeMT.so.1", "HQL_NO_DEEPBIND": "1", "FAKETIME_TIMESTAMP_FILE": self.path,
                            "FAKETIME_NO_CACHE": "1", "FAKETIME_DONT_FAKE_MONOTONIC": "1", "FAKETIME_FORCE_MONOTONIC_FIX": "0", "NO_FAKE_STAT": "1"}
        self.step(0)

    def step(self, seconds):
        self.offset_s += seconds
        with open(self.path + ".new", "w", encoding="ascii") as file:
            file.write(f"+{self.offset_s}\n")
        os.replace(self.path + ".new", self.path)

    def now_ms(self):
        return int((time.time() + self.offset_s) * 1000)

    @staticmethod
    def clean_after(process):
        """libfaketime leaves its shared memory behind when a process is killed."""
        for path in glob.glob(f"/dev/shm/*faketime_s??_{process.pid}"):
            os.remove(path)


class Model:
    """Makes the transactions 1, 2, ... and remembers every version of every row. One thread calls `make`, any other `rows`."""

    def __init__(self, seed):
        self.seed, self.random = seed, random.Random(seed)
        self.versions = [[(0, None)] for _ in range(HEAVY_KEYS + KEYS)]  # for each key: (transaction, (born, changes, size) or None)

    def body(self, born, size):
        return base64.b64encode(hashlib.shake_128(f"{self.seed} {born}".encode()).digest(size * 3 // 4)).decode()

    def make(self, number, heavy):
        """Its statements. They change nothing unless the transaction before is the last one applied, so they may be sent again."""
        put, changed, deleted = self.random.sample(range(HEAVY_KEYS, HEAVY_KEYS + KEYS), 3)
        size = self.random.choice((40, 200, 800, 800, 5000))
        if heavy:
            put, size = number % HEAVY_KEYS, HEAVY_BYTES
        self.versions[put].append((number, (number, 0, size)))
        if row := self.versions[changed][-1][1]:
            self.versions[changed].append((number, (row[0], row[1] + 1, row[2])))
        self.versions[deleted].append((number, None))
        due = "(SELECT number FROM progress) = ?1 - 1"
        return [[f"INSERT OR REPLACE INTO item SELECT ?2, ?1, 0, ?3 WHERE {due}", number, put, self.body(number, size)],
                [f"UPDATE item SET changes = changes + 1 WHERE id = ?2 AND {due}", number, changed],
                [f"DELETE FROM item WHERE id = ?2 AND {due}", number, deleted],
                ["UPDATE progress SET number = ?1 WHERE number = ?1 - 1", number]]

    def rows(self, number):
        """The table `item` after that transaction."""
        found = []
        for key, versions in enumerate(self.versions):
            if row := versions[bisect.bisect_right(versions, number, key=lambda version: version[0]) - 1][1]:
                found.append((key, row[0], row[1], self.body(row[0], row[2])))
        return found


class Writer:
    """Sends the model's transactions one after the other. Transaction 0 makes the tables. `sent_ms` and `acknowledged_ms` have the times of each;
    `indexes` has (index of the log, transaction) of those that were sent only once. Who holds `turn` keeps it between two transactions."""

    def __init__(self, addresses, clock, model):
        self.addresses, self.clock, self.model = collections.deque(addresses), clock, model
        self.sent_ms, self.acknowledged_ms, self.indexes = [], [], []
        self.heavy, self.repeated, self.turn = False, 0, threading.Lock()
        self.line = http.client.HTTPConnection(self.addresses[0], timeout=PATIENCE)
        self.sent_ms.append(clock.now_ms())
        answer, trouble = self._post(SCHEMA)
        assert answer, trouble
        self.indexes.append((answer["raft_index"], 0))
        self.acknowledged_ms.append(clock.now_ms())

    @property
    def last(self):
        return len(self.acknowledged_ms) - 1

    def run(self, ended):
        due = time.monotonic()
        while not ended.wait(max(0.002, due - time.monotonic())):
            due = time.monotonic() + 1 / PER_SECOND
            with self.turn:
                self._write(self.last + 1)

    def numbers_at_time(self, moment_ms, tolerance_ms):
        """The first and the last transaction that may be the newest one of that moment."""
        return bisect.bisect_left(self.acknowledged_ms, moment_ms - tolerance_ms) - 1, bisect.bisect_left(self.sent_ms, moment_ms + tolerance_ms) - 1

    def numbers_at_index(self, index):
        known, last_sent = self.indexes[:], len(self.sent_ms) - 1
        at = bisect.bisect_right(known, index, key=lambda pair: pair[0])
        return known[at - 1][1], known[at][1] - 1 if at < len(known) else last_sent

    def _write(self, number):
        statements = self.model.make(number, self.heavy)
        self.sent_ms.append(self.clock.now_ms())
        answer, trouble = self._post(statements)
        if answer:
            assert answer["results"][-1].get("rows_affected") == 1, f"transaction {number - 1} was acknowledged and is gone: {answer}"
            self.indexes.append((answer["raft_index"], number))
        else:
            self.repeated += 1
        deadline = time.monotonic() + 2 * PATIENCE
        while not answer:
            assert time.monotonic() < deadline, f"no node takes transaction {number}: {trouble}"
            time.sleep(0.1)  # tidy: allow(sleep) a client's pause before it tries the next node
            self.line.close()
            self.addresses.rotate()
            self.line = http.client.HTTPConnection(self.addresses[0], timeout=PATIENCE)
            answer, trouble = self._post(statements)
        self.acknowledged_ms.append(self.clock.now_ms())

    def _post(self, statements):
        """(answer, None), or (None, why) when the outcome is open."""
        try:
            self.line.request("POST", "/db/execute?transaction&raft_index", json.dumps(statements).encode(), {"Content-Type": "application/json"})
            response = self.line.getresponse()
            text = response.read().decode()
        except (OSError, http.client.HTTPException) as error:
            return None, repr(error)
        if response.status == 503 or any(code in text for code in PASSING):
            return None, text
        assert response.status == 200 and '"error"' not in text, (response.status, text)
        return json.loads(text), None
