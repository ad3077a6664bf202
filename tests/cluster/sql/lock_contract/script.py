"""Scripts, and the generator that makes one from a seed.

Every list of steps is a script: reference.py postpones or drops a step that cannot run. So the generator needs no model of SQLite, and the
shrinker may remove any step.
"""
import random
from collections.abc import Callable
from dataclasses import dataclass, replace
from enum import Enum

from lock_contract.libsqlite import CHECKPOINT_MODES

CONNECTION_COUNT_MAX = 4
THREAD_COUNT = 4
SHORT_TIMEOUT_MS = 20
HANDLER_RETRIES = 3
LARGE_BYTES = 20_000_000  # enough for the node to checkpoint and shorten its -wal by itself
SPILLED_BYTES = 200_000  # more than the page cache of SMALL_CACHE

SCHEMA = (
    "BEGIN IMMEDIATE",
    "CREATE TABLE t(id INTEGER PRIMARY KEY, v NOT NULL, pad)",
    "CREATE TABLE stock(key TEXT UNIQUE COLLATE NOCASE, n DEFAULT 1 CHECK (n >= 0))",
    "CREATE TABLE orders(key TEXT REFERENCES stock(key) ON DELETE CASCADE, at DEFAULT CURRENT_TIMESTAMP)",
    "CREATE TABLE sales(key TEXT)",
    """CREATE TRIGGER sell BEFORE INSERT ON sales BEGIN
        SELECT RAISE(ABORT, 'sold out') FROM stock WHERE key = new.key AND n = 0;
        UPDATE stock SET n = n - 1 WHERE key = new.key;
    END""",
    "INSERT INTO t(v) VALUES (1), (2), (3), (4)",
    "INSERT INTO stock(key) VALUES (1), (2), (3)",
    "COMMIT",
)
CONTENT = ("SELECT id, v, length(pad) FROM t UNION ALL SELECT rowid, key, n FROM stock UNION ALL SELECT rowid, key, 'order' FROM orders "
           "UNION ALL SELECT rowid, key, 'sale' FROM sales UNION ALL SELECT name, 0, 0 FROM sqlite_master")
# What these do depends on the writes before them.
CONTENDED = (
    "INSERT INTO stock(key) VALUES (?1)",
    "INSERT OR IGNORE INTO stock(key) VALUES (?1)",
    "INSERT OR FAIL INTO stock(key) VALUES (?1)",
    "INSERT OR FAIL INTO stock(key) VALUES (NULL), (?1)",  # commits its first row, and then reports the error
    "INSERT OR ROLLBACK INTO stock(key) VALUES (?1)",
    "INSERT INTO stock(key) VALUES (?1) ON CONFLICT DO NOTHING",
    "INSERT INTO stock(key) VALUES (?1) ON CONFLICT DO UPDATE SET n = n + 1",
    "REPLACE INTO stock(key, n) VALUES (?1, 2)",
    "INSERT INTO stock(key) VALUES (?1) ON CONFLICT DO UPDATE SET n = n - 1",
    "UPDATE stock SET n = n - 1 WHERE key = ?1",
    "UPDATE stock SET n = n - 1 WHERE key = ?1 AND n > 0",
    "UPDATE stock SET n = n + 1 WHERE key = ?1 RETURNING n",
    "WITH gone(key) AS (SELECT ?1) DELETE FROM stock WHERE key IN (SELECT '' || key FROM gone)",
    "DELETE FROM stock WHERE key = ?1",
    "INSERT INTO orders(key) VALUES (?1)",
    "INSERT INTO sales VALUES (?1)",
)
DATA_VERSION = "PRAGMA data_version"
SMALL_CACHE = "PRAGMA cache_size = 10"


class Wait(Enum):
    """What a connection does about a lock that is taken."""
    NONE = "timeout 0"
    SHORT = f"timeout {SHORT_TIMEOUT_MS} ms"
    LONG = "long timeout"
    SHORT_HANDLER = f"handler, {HANDLER_RETRIES} retries"
    LONG_HANDLER = "endless handler"

    @property
    def blocks(self) -> bool:
        return self in (Wait.LONG, Wait.LONG_HANDLER)


class Action(Enum):
    RUN = "run"  # the statement `text`, to its end
    OPEN_CURSOR = "open cursor"  # the statement `text`, to its first row; a connection has one cursor at most
    STEP_CURSOR = "step cursor"
    CLOSE_CURSOR = "close cursor"
    CHECKPOINT = "sqlite3_wal_checkpoint_v2"  # in the mode `text`
    CLOSE = "sqlite3_close"  # the connection's next step opens it again
    IDLE = "idle"  # for `number` ms, so that timers and background work of the node get a chance to interfere


@dataclass(frozen=True)
class Step:
    action: Action
    text: str = ""
    number: int = 0  # the value of ?1
    connection: int = 0
    thread: int = 0
    wait: Wait = Wait.NONE

    @property
    def checkpoint_mode(self) -> str | None:
        if self.action is Action.CHECKPOINT:
            return self.text
        return next((mode for mode in CHECKPOINT_MODES if self.text == checkpoint_pragma(mode)), None)

    @property
    def subject(self) -> str:
        """A name for the steps of its kind."""
        if self.checkpoint_mode:
            mode = "passive" if self.checkpoint_mode == "PASSIVE" else "waiting"
            return f"{mode} checkpoint by {'call' if self.action is Action.CHECKPOINT else 'pragma'}"
        if self.text.startswith("PRAGMA"):
            return self.text.split()[1]
        return "statement" if self.action in (Action.RUN, Action.OPEN_CURSOR) else self.action.value

    def __str__(self) -> str:
        if self.action is Action.IDLE:
            return f"idle for {self.number} ms"
        text = self.text.replace("?1", str(self.number))
        what = text if self.action is Action.RUN else f"{self.action.value} {text}".strip()
        return f"{'ABCD'[self.connection]}, thread {self.thread}, {self.wait.value}: {what}"


def checkpoint_pragma(mode: str) -> str:
    return f"PRAGMA wal_checkpoint({mode})"


def run(sql: str, number: int = 0) -> Step:
    return Step(Action.RUN, sql, number)


# A phrase is a few steps of one connection. The generator interleaves the phrases of all connections.
Phrase = Callable[[random.Random], list[Step]]


def read(rng: random.Random) -> list[Step]:
    return [run(rng.choice((CONTENT, "SELECT v FROM t WHERE id = ?1", "SELECT count(*) FROM sqlite_master")), rng.randint(1, 8))]


def contended_write(rng: random.Random) -> list[Step]:
    return [run(rng.choice(CONTENDED), rng.randint(3, 4))]


def write(rng: random.Random) -> list[Step]:
    if rng.random() < 0.5:
        return contended_write(rng)
    sql = rng.choice((
        "INSERT INTO t(v) VALUES (?1)",
        "INSERT INTO t(v) VALUES (?1)",
        "INSERT INTO t(v) VALUES (?1) RETURNING id",
        "UPDATE t SET v = v + 1 WHERE id = ?1",
        "UPDATE t SET v = v + 1 WHERE id <= ?1 RETURNING id, v",
        "DELETE FROM t WHERE id = ?1 + 4",
        "DELETE FROM t WHERE id = -?1",  # matches nothing
        "UPDATE t SET v = v WHERE id = ?1",  # changes nothing
        "INSERT INTO t(id, v) VALUES (1, ?1)",  # this one and the rest fail a constraint
        "INSERT OR FAIL INTO t(v) VALUES (?1), (NULL)",
        "INSERT OR ROLLBACK INTO t(v) VALUES (?1), (NULL)",
    ))
    return [run(sql, rng.randint(1, 8))]


def end(rng: random.Random) -> list[Step]:
    return [run(rng.choice(("COMMIT", "COMMIT", "COMMIT", "ROLLBACK")))]


def statements(rng: random.Random) -> list[Step]:
    return [step for _ in range(rng.randint(0, 3)) for step in rng.choice((read, write, write, data_version))(rng)]


def transaction(rng: random.Random) -> list[Step]:
    return [run(f"BEGIN {rng.choice(('DEFERRED', 'IMMEDIATE', 'EXCLUSIVE'))}"), *statements(rng), *end(rng)]


def savepoints(rng: random.Random) -> list[Step]:
    steps = [run("SAVEPOINT a"), *statements(rng), run("SAVEPOINT b"), *statements(rng)]
    steps += [run(rng.choice(("ROLLBACK TO a", "ROLLBACK TO b", "RELEASE b"))), *statements(rng), run("RELEASE a")]
    return steps if rng.random() < 0.6 else [run("BEGIN"), *steps, *end(rng)]


def habit(rng: random.Random) -> list[Step]:
    """The same read-then-write transaction several times, and then one that begins alike and only reads."""
    start, change = [run("BEGIN"), *read(rng)], write(rng)
    return rng.randint(1, 4) * [*start, *change, run("COMMIT")] + [*start, *read(rng), *read(rng), *end(rng)]


def repeated_write(rng: random.Random) -> list[Step]:
    return rng.randint(2, 4) * write(rng) + read(rng)


def create_if_missing(rng: random.Random) -> list[Step]:
    """The statement writes at most once. Later it only reads."""
    start = [run("BEGIN"), run(f"CREATE TABLE IF NOT EXISTS u{rng.randint(1, 4)}(a)")]
    return [*start, run("COMMIT"), *start, *read(rng), *read(rng), *end(rng)]


def cursor(rng: random.Random) -> list[Step]:
    sql = rng.choice(("SELECT id, v FROM t", "SELECT id, v FROM t", "INSERT INTO t(v) VALUES (?1), (0) RETURNING id"))
    steps = [Step(Action.OPEN_CURSOR, sql, rng.randint(1, 8))]
    for _ in range(rng.randint(1, 3)):
        steps += [*rng.choice((read, write, transaction, data_version))(rng), Step(Action.STEP_CURSOR)]
    return [*steps, Step(Action.CLOSE_CURSOR)]


def checkpoint(rng: random.Random) -> list[Step]:
    mode = rng.choice(CHECKPOINT_MODES)
    return [rng.choice((Step(Action.CHECKPOINT, mode), run(checkpoint_pragma(mode))))]


def data_version(_: random.Random) -> list[Step]:
    return [run(DATA_VERSION)]


def watched(rng: random.Random) -> list[Step]:
    return [run(DATA_VERSION), *rng.choice((write, checkpoint, checkpoint, transaction))(rng), run(DATA_VERSION)]


def spill(rng: random.Random) -> list[Step]:
    return [run(SMALL_CACHE), run("BEGIN"), run("INSERT INTO t(v, pad) VALUES (0, zeroblob(?1))", SPILLED_BYTES), *statements(rng), *end(rng)]


def memory_map(rng: random.Random) -> list[Step]:
    return [run(f"PRAGMA mmap_size = {rng.choice((0, 1 << 16, 1 << 28))}"), *read(rng)]


def close(_: random.Random) -> list[Step]:
    return [Step(Action.CLOSE)]


def stray(rng: random.Random) -> list[Step]:
    """A step out of its place. Most are errors; the others end a transaction early, or leave one open."""
    return [rng.choice((run("BEGIN"), run("BEGIN IMMEDIATE"), run("COMMIT"), run("ROLLBACK"), run("RELEASE a"), Step(Action.CLOSE)))]


BASICS: tuple[Phrase, ...] = (read, write, write, transaction)
# The seed chooses what a script has much of. So any len(THEMES) seeds in a row have everything.
THEMES: tuple[tuple[Phrase, ...], ...] = (
    (transaction, savepoints, stray),
    (habit, habit, repeated_write),
    (create_if_missing, create_if_missing, repeated_write),
    (cursor, cursor, savepoints),
    (checkpoint, checkpoint, checkpoint, transaction, cursor),
    (watched, watched, data_version, savepoints, close),
    (spill, memory_map, cursor, watched),
    (savepoints, habit, repeated_write, create_if_missing, cursor, checkpoint, watched, spill, memory_map, close, stray),
)
WAITS = (*Wait, Wait.NONE, Wait.LONG)
LARGE_COMMIT_EVERY = 3 * len(THEMES) - 1  # seeds; no multiple of len(THEMES), so that it meets every theme


def large_commit() -> list[Step]:
    insert = run("INSERT INTO t(v, pad) VALUES (0, zeroblob(?1))", LARGE_BYTES)
    return [run(DATA_VERSION), insert, Step(Action.IDLE, number=500), run(DATA_VERSION)]


def duel(rng: random.Random, holder: int, rival: int, threads: list[int]) -> list[Step]:
    """A rival meets an open transaction. Random interleaving alone seldom keeps one open for the right step."""
    def by(connection: int, thread: int, steps: list[Step]) -> list[Step]:
        wait = rng.choice(WAITS)
        return [replace(step, connection=connection, thread=thread, wait=wait) for step in steps]

    begin, first = rng.choice((("BEGIN IMMEDIATE", read), ("BEGIN EXCLUSIVE", write), ("BEGIN", write), ("BEGIN", read)))
    history = rng.randint(0, 2) * [run(begin), run("INSERT INTO t(v) VALUES (0)"), run("COMMIT")]
    steps = by(holder, threads[holder], [*history, run(begin), *first(rng)])
    steps += by(rival, threads[rng.choice((holder, rival))], rng.choice((write, write, transaction, checkpoint, checkpoint))(rng))
    return steps + by(holder, threads[holder], [*end(rng), *rng.choice((read, write))(rng)])


def handover(rng: random.Random, first: int, second: int) -> list[Step]:
    """The second writer gets the write lock while the commit of the first is in flight."""
    def by(connection: int, thread: int, *steps: Step) -> list[Step]:
        return [replace(step, connection=connection, thread=thread, wait=Wait.LONG) for step in steps]

    key = rng.randint(3, 4)
    one, other = (run(sql, key) for sql in rng.choices(CONTENDED, k=2))
    begin, commit = by(first, first, run("BEGIN IMMEDIATE"), one), by(first, first, run("COMMIT"))
    if rng.random() < 0.7:
        return begin + by(second, second, other) + commit
    return begin + by(second, second, run("BEGIN IMMEDIATE")) + commit + by(second, second, other, *end(rng))


def generate(seed: int, length: int = 80) -> list[Step]:
    rng = random.Random(seed)
    phrases = BASICS + THEMES[seed % len(THEMES)]
    count = rng.randint(2, CONNECTION_COUNT_MAX)
    one_thread = rng.random() < 0.35  # until a step blocks it
    threads = [0] * count if one_thread else list(range(count))
    move_chance, switch_chance = 0 if one_thread else rng.choice((0, 0.05, 0.5)), rng.choice((0.15, 0.4, 0.8))
    # A probe comes between the steps of the others. It shows who has the write lock at that moment.
    probe, probe_chance = checkpoint if checkpoint in phrases else write, rng.choice((0.2, 0.7))
    waits = [rng.choice(WAITS) for _ in range(count)]
    queues: list[list[Step]] = [[] for _ in range(count)]
    script = large_commit() if seed % LARGE_COMMIT_EVERY == 0 else []
    connection = 0
    while len(script) < length:
        resting = [number for number in range(count) if not queues[number]]
        if len(resting) >= 2 and rng.random() < (0.5 if len(resting) == count else 0.1):
            pair = rng.sample(resting, 2)
            script += duel(rng, *pair, threads) if one_thread or rng.random() < 0.6 else handover(rng, *pair)
            continue
        if rng.random() < switch_chance:
            connection = rng.randrange(count)
        if rng.random() < move_chance:
            threads[connection] = rng.randrange(THREAD_COUNT)
        if rng.random() < 0.1:
            waits[connection] = rng.choice(WAITS)
        if rng.random() < 0.01:
            script.append(Step(Action.IDLE, number=rng.choice((5, 30, 120))))
        queues[connection] = queues[connection] or rng.choice(phrases)(rng)
        script.append(replace(queues[connection].pop(0), connection=connection, thread=threads[connection], wait=waits[connection]))
        other = rng.randrange(count)
        if other != connection and not queues[other] and rng.random() < probe_chance:
            script += [replace(step, connection=other, thread=threads[other], wait=rng.choice(WAITS)) for step in rng.choice((write, probe))(rng)]
    return script
