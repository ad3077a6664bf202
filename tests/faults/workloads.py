"""The workloads whose histories Porcupine judges: rows, caches with counters and topics, and locks. Every application runs each of them."""
import json
import sqlite3

from client import FENCED, URI, Client

SCHEMA = (
    "CREATE TABLE lists(key TEXT PRIMARY KEY, words TEXT NOT NULL)",
    "CREATE TABLE inserts(key TEXT NOT NULL)",
    "CREATE TABLE total(n INTEGER NOT NULL)",
    "INSERT INTO total VALUES (0)",
    "CREATE TABLE padding AS SELECT '' AS text",
    # The rest is for writers.py.
    "CREATE TABLE claims(key TEXT REFERENCES lists, word TEXT, at DEFAULT CURRENT_TIMESTAMP)",
    "CREATE INDEX claims_by_key ON claims(key)",
    """CREATE TRIGGER claim BEFORE INSERT ON claims BEGIN
        SELECT RAISE(ABORT, 'constraint of a trigger') FROM lists WHERE key = new.key;
        INSERT INTO lists VALUES (new.key, new.word);
    END""",
    "CREATE TABLE tally(id INTEGER PRIMARY KEY, n INTEGER NOT NULL, word TEXT)",
    "INSERT INTO tally VALUES (1, 0, '')",
    "CREATE TABLE increments(word TEXT, n INTEGER)",
    """CREATE TRIGGER increment AFTER UPDATE ON tally BEGIN
        INSERT INTO increments VALUES (new.word, new.n);
        INSERT INTO inserts VALUES (new.word);
    END""",
    "CREATE TABLE scratch(id INTEGER PRIMARY KEY CHECK (id = 1), word TEXT, parent REFERENCES tally)",
    "INSERT INTO scratch VALUES (1, '', 1)",
    "CREATE TRIGGER refill AFTER DELETE ON scratch BEGIN INSERT INTO scratch VALUES (1, random(), 1); END",
)
READ = "SELECT ifnull((SELECT words FROM lists WHERE key = ?1), '') AS words"
WRITE = "INSERT INTO lists VALUES (?1, ?2) ON CONFLICT DO UPDATE SET words = ?2"
APPEND = "INSERT INTO lists VALUES (?1, ?2) ON CONFLICT DO UPDATE SET words = words || ?2"
APPEND_RETURNING = APPEND + " RETURNING words"  # appends without a result are rare, because the checker must try them in every order
PAD = "UPDATE padding SET text = printf('%.*c', 200000, char(65 + abs(random() % 26)))"  # other nodes take longer to apply such a commit


class Rows(Client):
    """Appends unique words to rows and reads them, in each way that the product offers."""

    PAUSE_S = 0.3
    WRITES = ("deferred transaction", "immediate transaction", "autocommit", "hql_execute", "hql_execute_returning")
    READS = ("linearizable connection", "read after hql_barrier", "hql_query")
    COUNTED = WRITES + READS

    def connect(self):
        super().connect()
        self.linearizable = self.open(URI + "&consistency=linearizable")
        return True

    def step(self):
        how, key = self.rng.choice(self.READS), self.key()
        with self.operation("list", key, "read", how=how) as op:
            op.out = self.read(how, key)
        how = self.rng.choice(self.WRITES if self.has_readers() else self.WRITES[1:])  # a deferred transaction asks for a read lease
        with self.operation("list", key, "append", self.word(), how=how) as op:
            op.out = self.append(how, key, op.arg)
        with self.operation("list", key, "read", how=self.READS[0]) as op:
            op.out = self.read(op.how, key)
        return True

    def read(self, how, key):
        if how == "linearizable connection":
            return self.one(READ, key, on=self.linearizable)
        if how == "hql_query":
            return json.loads(self.one("SELECT row FROM hql_query(?, json_array(?), 'linearizable')", READ, key))["words"]
        self.one("SELECT hql_barrier()")
        return self.one(READ, key)

    def append(self, how, key, word):
        """The list before the append, if this way tells it."""
        if how == "autocommit":
            return self.one(APPEND_RETURNING, key, word).removesuffix(word)
        if how == "hql_execute":
            if (changed := self.one("SELECT hql_execute(?, ?, ?)", APPEND, key, word)) != 1:
                self.violation("wrong result", f"hql_execute changed {changed} rows, expected 1")
            return None
        if how == "hql_execute_returning":
            rows = json.loads(self.one("SELECT hql_execute_returning(?, ?, ?)", APPEND_RETURNING, key, word))
            return rows[0]["words"].removesuffix(word)
        with self.transaction("BEGIN" if how == "deferred transaction" else "BEGIN IMMEDIATE"):
            before = self.one(READ, key)
            self.one(WRITE, key, before + word)
        return before


class Caches(Client):
    """Cache entries, counters and message numbers, outside of transactions."""

    CALLS = {  # name: model, operation, SQL with key, argument and expected value
        "hql_cache_get": ("cache", "read", "hql_cache_get('c', :key)"),
        "hql_cache_put": ("cache", "put", "hql_cache_put('c', :key, :arg)"),
        "hql_cache_take": ("cache", "take", "hql_cache_take('c', :key)"),
        "hql_cache_replace": ("cache", "replace", "hql_cache_replace('c', :key, :arg)"),
        "hql_cache_cas": ("cache", "cas", "hql_cache_cas('c', :key, nullif(:expect, ''), :arg)"),
        "hql_counter_add": ("counter", "add", "hql_counter_add(:key, CAST(:arg AS INTEGER))"),
        "hql_counter_get": ("counter", "read", "ifnull(hql_counter_get(:key), 0)"),
        "hql_notify": ("topic", "add", "hql_notify(:key, 'x')"),
    }
    COUNTED = tuple(CALLS)

    def step(self):
        how, key = self.rng.choice(self.COUNTED), self.key()
        model, f, call = self.CALLS[how]
        arg = "" if f in ("read", "take") else {"cache": self.word(), "counter": self.rng.randrange(1, 1000), "topic": 1}[model]
        expect = self.one("SELECT ifnull(hql_cache_get('c', ?), '')", key) if f == "cas" else ""
        with self.operation(model, key, f, arg, expect=expect, how=how) as op:
            if f == "read":
                self.one("SELECT hql_barrier()")
            self.statement = f"SELECT ifnull({call}, '')"
            op.out = str(self.db.execute(self.statement, {"key": key, "arg": op.arg, "expect": expect}).fetchall()[0][0])
        return f != "read"


class Locks(Client):
    """Reads a value under a lock, without a barrier, and writes its successor with a fence. Some holders write too late."""

    PAUSE_S = 0.3
    TTL_MS, SHORT_TTL_MS, WAIT_MS = 5000, 1, 300
    WRITES = ("row under a lock", "hql_execute under a lock", "counter under a lock")
    COUNTED = (*WRITES, "hql_lock", "hql_try_lock", "hql_lock_check", "hql_unlock", "HQL_FENCED")

    def step(self):
        key = self.key()
        (plan,) = self.rng.choices(("in time", "expires", "unlocks first"), (6, 1, 1))
        try:
            token = self.lock(key, self.SHORT_TTL_MS if plan == "expires" else self.TTL_MS)
            if token is None:
                if self.hurries():
                    self.abandoned.add(key)
                return False
            if plan == "unlocks first":
                self.ask("unlock", key, token)
            elif plan == "expires":
                self.ask("check", key, token)
            self.increment(key, token)
            self.ask("unlock", key, token)
            return True
        except sqlite3.Error:
            self.abandoned.add(key)  # this connection may still hold the lock
            raise

    def lock(self, key, ttl_ms):
        how = self.rng.choice(("hql_lock", "hql_lock", "hql_try_lock"))
        with self.operation("lock", key, "lock", how=how, ttl_ns=ttl_ms * 1_000_000) as op:
            token = self.one(f"SELECT hql_lock(?, ?, {self.WAIT_MS})" if how == "hql_lock" else "SELECT hql_try_lock(?, ?)", key, ttl_ms)
            op.arg = str(token or "")
        return token

    def ask(self, f, key, token):
        how = {"check": "hql_lock_check", "unlock": "hql_unlock"}[f]
        with self.operation("lock", key, f, token, how=how) as op:
            op.out = str(self.one(f"SELECT {how}(?, ?)", key, token))

    def increment(self, key, token):
        guarded = "locked-" + key
        how = "counter under a lock" if key.endswith(".1") else self.rng.choice(self.WRITES[:2])
        change = ("counter", guarded, "add", 1) if how == "counter under a lock" else ("list", guarded, "append", self.word())
        try:
            with self.operation("lock", key, "check", token, how="fence") as fence, self.operation(*change, how=how) as op:
                fence.out = "1"
                self.read_and_write(op, key, token)
        except sqlite3.Error as error:
            if error.sqlite_errorcode != FENCED:
                raise
            self.recorder.count("HQL_FENCED")

    def read_and_write(self, op, key, token):
        if op.model == "counter":
            op.out = str(self.one("SELECT ifnull(hql_counter_get(?), 0) + 1", op.key))
            write = ("SELECT hql_counter_set(?, ?)", op.key, int(op.out))
        else:
            op.out = self.one(READ, op.key)
            write = (WRITE, op.key, op.out + op.arg)
        if op.how == "hql_execute under a lock":
            self.one("SELECT hql_execute_opts(?, ?, ?, ?)", json.dumps({"fence": [key, token]}), *write)
            return
        with self.transaction():
            self.one(*write)
            self.one(PAD)
            self.one("SELECT hql_fence(?, ?)", key, token)
