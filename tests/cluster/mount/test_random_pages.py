"""Random SQL gives the same through the mount as on a plain file, and a preloaded reader on another node sees the same rows.

The SQL moves pages in every way that the mount must follow: spills, savepoints, rollbacks, commits under cursors, VACUUM, blobs, backups.
HQL_SEED is the first seed, and HQL_SEEDS their number. Any eight seeds in a row have each page size. A failure prints the last calls.

Three things are not compared:
- The journal mode. The mount accepts any, and stays in WAL mode. So the plain file stays in that mode too.
- The frame counts of a checkpoint, because the node makes the checkpoints.
- A copy of the plain file without its WAL, which lacks commits. A copy through the mount must equal a backup of the plain file.
"""
import collections
import contextlib
import os
import pickle
import random
import shutil
import subprocess

from harness import BIN, PATIENCE, STEADY, Cluster, host_environment, named, new_seed, read_plain, scaled, scenes
from harness.other_sqlite import library
from sql.test_random_sql import TABLES, Grammar, create
from support.mount import need_mount

from packages import pip_packages

PROGRAM = os.path.join(os.path.dirname(os.path.abspath(__file__)), "programs", "sql_calls.py")
PYTHON = "/usr/bin/python3"
PAGE_SIZES = [512 << shift for shift in range(8)]
MODES = "WAL", "DELETE", "TRUNCATE", "PERSIST"
AUTO_VACUUMS = "NONE", "FULL", "INCREMENTAL"
SETTINGS = {"cache_size": (1, 1, 5, 2000), "mmap_size": (0, 1 << 28), "synchronous": ("OFF", "NORMAL", "FULL", "EXTRA"),
            "journal_size_limit": (-1, 0, 5000), "wal_autocheckpoint": (0, 2, 1000)}
CONNECTIONS = 3
LARGE_ROWS = 30
CALLS_SHOWN = 40
BUSY = 5
SCHEMA = (*map(create, range(TABLES)), "CREATE TABLE large(id INTEGER PRIMARY KEY, size, data)", "CREATE INDEX by_size ON large(size)",
          "CREATE TABLE counter AS SELECT 0 AS n",
          "CREATE TABLE fixed AS WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 6) SELECT i, randomblob(3000 + i) AS data FROM n")
COUNT = "UPDATE counter SET n = n + 1"


class Program(contextlib.AbstractContextManager):
    """programs/sql_calls.py, in a folder of its own."""

    def __init__(self, folder, words):
        os.makedirs(folder)
        with open(folder + ".log", "ab") as log:
            self.process = subprocess.Popen([*words, "app.db"], cwd=folder, env=host_environment(), stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                            stderr=log)

    def __exit__(self, failure, *_):
        if failure:
            self.process.kill()
        with contextlib.suppress(BrokenPipeError):
            self.process.stdin.close()
        assert self.process.wait(PATIENCE) == 0 or failure

    def send(self, method, *arguments):
        pickle.dump((method, arguments), self.process.stdin)
        self.process.stdin.flush()

    def receive(self):
        assert self.process.stdout.peek(1), f"the program has ended with {self.process.wait(PATIENCE)}"
        return pickle.load(self.process.stdout)

    def call(self, method, *arguments):
        self.send(method, *arguments)
        return self.receive()


def is_error(result):
    return isinstance(result, tuple) and result[0] == "error"


class Run:
    """The calls of one seed. Each phrase takes two connections, and leaves no transaction open."""

    def __init__(self, seed, plain, mounted, reader):
        self.seed, self.rng, self.grammar = seed, random.Random(seed), Grammar(seed)
        self.plain, self.mounted, self.reader = plain, mounted, reader
        self.history, self.counts = collections.deque(maxlen=CALLS_SHOWN), collections.Counter()
        self.modes = {}

    def note(self, method, number, *arguments):
        self.history.append(f"{number} ({self.modes.get(number, 'new')}) {method} {' '.join(map(str, arguments))[:300]}")

    def each(self, *call):
        self.note(*call)
        self.mounted.send(*call)
        return self.plain.call(*call), self.mounted.receive()

    def both(self, *call):
        plain, mounted = self.each(*call)
        assert mounted == plain, self.history[-1]
        self.counts["errors" if is_error(plain) else "results"] += 1
        return plain

    def must(self, *call):
        result = self.both(*call)
        assert not is_error(result), (call, result)
        return result

    def run(self, number, *statements):
        for sql in statements:
            self.must("run", number, sql)

    def set_mode(self, number):
        mode = self.rng.choice(MODES)
        self.note("run", number, sql := f"PRAGMA journal_mode = {mode}")
        assert self.mounted.call("run", number, sql) in ([(mode.lower(),)], [(mode.lower().encode(),)])
        self.modes[number] = mode

    def set_up(self, number):
        self.set_mode(number)
        for name, values in SETTINGS.items():
            self.run(number, f"PRAGMA {name} = {self.rng.choice(values)}")
        self.run(number, f"PRAGMA secure_delete = {self.rng.choice(('ON', 'OFF', 'OFF'))}")  # without it SQLite does not write free pages
        self.plain.call("run", number, "PRAGMA synchronous = OFF")

    def create(self):
        if self.rng.random() < 0.5:
            assert self.must("run", 1, "SELECT * FROM sqlite_master") == []
        page_size = PAGE_SIZES[self.seed % len(PAGE_SIZES)]
        self.run(0, f"PRAGMA page_size = {page_size}", f"PRAGMA auto_vacuum = {AUTO_VACUUMS[self.seed % len(AUTO_VACUUMS)]}")
        self.plain.call("run", 0, "PRAGMA journal_mode = WAL")
        self.set_up(0)
        self.run(0, "BEGIN", *SCHEMA, "COMMIT")
        for number in range(1, CONNECTIONS):
            self.set_up(number)
        assert self.must("run", 1, "SELECT page_size FROM counter, pragma_page_size") == [(page_size,)]

    def change(self, number):
        """One statement, which may fail."""
        rng = self.rng
        row, size = rng.randrange(LARGE_ROWS), rng.choice((10, 700, 5000, 40_000, 150_000)) + rng.randrange(100)
        if rng.random() < 0.1:
            self.both("change_blob", number, rng.choice(self.must("run", number, "SELECT id FROM large") or [(0,)])[0], rng.random(), size)
            return
        self.both("run", number, rng.choice((
            self.grammar.statement, self.grammar.write, self.grammar.write, self.grammar.definition,
            lambda: create(rng.randrange(TABLES)),
            lambda: f"INSERT OR IGNORE INTO {self.grammar.table()}(a, b, c) SELECT id + {size}, size, substr(data, 1, 200) FROM large",
            lambda: f"REPLACE INTO large VALUES ({row}, {size}, randomblob({size})) RETURNING id",
            lambda: f"REPLACE INTO large SELECT ({row} + i) % {LARGE_ROWS}, {size // 4}, randomblob({size // 4} + i) FROM fixed",
            # It fails at its last row, so SQLite rolls the statement back.
            lambda: f"INSERT INTO large SELECT 100 + i % 5, {size}, randomblob({size}) FROM fixed",
            lambda: f"UPDATE large SET size = size + 1 WHERE id % 3 = {row % 3}",
            lambda: f"DELETE FROM large WHERE id % 4 = {row % 4}",
            lambda: f"PRAGMA incremental_vacuum({row})"))())

    def changes(self, number):
        for _ in range(self.rng.randint(1, 3)):
            self.change(number)

    def autocommit(self, own, _):
        self.changes(own)

    def transaction(self, own, other):
        self.run(own, f"BEGIN {self.rng.choice(('DEFERRED', 'IMMEDIATE', 'EXCLUSIVE'))}")
        self.changes(own)
        self.must("content", self.rng.choice((own, other)))
        self.run(own, self.rng.choice(("COMMIT", "COMMIT", "ROLLBACK")))

    def savepoints(self, own, _):
        for sql in "SAVEPOINT a", "SAVEPOINT b", self.rng.choice(("ROLLBACK TO a", "ROLLBACK TO b", "RELEASE b")):
            self.run(own, sql)
            self.changes(own)
        self.run(own, *self.rng.choice((["RELEASE a"], ["RELEASE a"], ["ROLLBACK TO a", "RELEASE a"], ["ROLLBACK"])))

    def under_cursor(self, own, other):
        self.must("open_cursor", own, "SELECT * FROM fixed")
        for _ in range(3):
            self.rng.choice((self.autocommit, self.autocommit, self.transaction, self.savepoints))(own, other)
            if is_error(self.both("step_cursor", own)):  # the rollback of a schema change ends it
                break
        self.both("close_cursor", own)

    def old_snapshot(self, own, other):
        self.run(other, "BEGIN")
        before = self.must("content", other)
        self.changes(own)
        self.run(own, COUNT)
        self.run(other, "PRAGMA shrink_memory")
        assert self.must("content", other) == before
        assert self.both("run", other, COUNT)[:2] == ("error", BUSY)
        self.run(other, "ROLLBACK")

    def data_version(self, own, other):
        before = self.each("run", own, "PRAGMA data_version")
        number, sql = self.rng.choice(((own, COUNT), (other, COUNT), (other, "SELECT * FROM counter")))
        self.run(number, sql)
        after = self.each("run", own, "PRAGMA data_version")
        assert [old != new for old, new in zip(before, after, strict=True)] == [(number, sql) == (other, COUNT)] * 2

    def vacuum(self, own, _):
        self.run(own, f"PRAGMA auto_vacuum = {self.rng.choice(AUTO_VACUUMS)}", "VACUUM")

    def checkpoint(self, own, _):
        """Without `main`, SQLite finds its own temporary database locked when it has just changed to WAL mode."""
        results = self.each("run", own, f"PRAGMA main.wal_checkpoint({self.rng.choice(('PASSIVE', 'FULL', 'RESTART', 'TRUNCATE'))})")
        assert [result[0][0] for result in results] == [0, 0], results

    def copy(self, own, _):
        how = self.rng.choice(("backup", "vacuum", "cp", "copyfile"))
        if how in ("backup", "vacuum"):
            self.must("copy", own, how, self.rng.choice((-1, 7)))
        else:
            self.note("copy", own, how)
            assert self.mounted.call("copy", own, how) == self.plain.call("copy", own, "backup")

    def restore(self, own, other):
        self.copy(other, own)
        self.changes(other)
        self.must("restore", own, self.rng.choice((-1, 7)))

    def change_mode(self, own, _):
        self.set_mode(own)

    def reopen(self, own, _):
        if self.rng.random() < 0.5:
            self.run(own, "BEGIN")
            self.changes(own)
        self.must("close", own)
        self.set_up(own)

    def compare_state(self, number):
        content = self.must("content", number)
        self.run(number, "SELECT * FROM pragma_page_count, pragma_freelist_count, pragma_auto_vacuum")
        assert self.reader.call("content", 0) == content, "the reader on another node"

    def play(self, rounds):
        """Each round has every phrase."""
        phrases = (*2 * (self.autocommit, self.transaction, self.savepoints, self.change_mode), self.under_cursor, self.old_snapshot,
                   self.data_version, self.vacuum, self.checkpoint, self.copy, self.restore, self.reopen)
        self.create()
        for _ in range(rounds):
            for phrase in self.rng.sample(phrases, len(phrases)):
                phrase(*self.rng.sample(range(CONNECTIONS), 2))
                self.compare_state(self.rng.randrange(CONNECTIONS))
            self.run(0, "PRAGMA integrity_check")


def words_of(sqlite):
    if sqlite == "apsw":  # it has SQLITE_ENABLE_SETLK_TIMEOUT, and so takes the write lock before the read lock
        return [os.path.join(pip_packages("apsw"), "bin", "python"), PROGRAM, "apsw"]
    return [*([] if sqlite == "system" else ["env", f"LD_LIBRARY_PATH={library(sqlite)}"]), PYTHON, PROGRAM, "sqlite3"]


def compare(sqlite, skipped, count, rounds, workspace):
    need_mount()
    words, cluster, first = words_of(sqlite), Cluster(workspace, 3, STEADY).start().wait_healthy(), new_seed()
    first += 0 if os.environ.get("HQL_SEED") else skipped
    for seed in range(first, first + int(os.environ.get("HQL_SEEDS") or count)):
        name, folder = f"seed{seed}.db", os.path.join(workspace.path, str(seed))
        own, other = (["run", "-c", server.config, "--db", f"app.db={name}"] for server in random.Random(seed).sample(cluster.servers, 2))
        with (Program(f"{folder}/plain", words) as plain, Program(f"{folder}/mounted", [BIN, *own, "--mount", "--", *words]) as mounted,
              Program(f"{folder}/reader", [BIN, *other, "--", *words]) as reader):
            run = Run(seed, plain, mounted, reader)
            try:
                run.play(rounds)
            except AssertionError:
                print(f"HQL_SEED={seed} HQL_SEEDS=1 repeats this. The last calls, each with its connection:", *run.history, sep="\n  ")
                raise
            print(f"seed {seed}, SQLite {plain.call('version')}: {run.counts['results']} results and {run.counts['errors']} errors are equal")
        cluster.wait_equal(name)
        assert read_plain(cluster.servers[seed % 3].file(name), "PRAGMA quick_check") == ["ok"]
        cluster.leader().execute(f"SELECT hql_drop_database('{name}')")
        shutil.rmtree(folder)


OTHER_SQLITES = "oldest", "newest", "apsw"
EXTREME_PAGES = [named("system_sqlite", compare, "system", 6, 2, 1)]  # the seeds with the largest and the smallest pages
SCENES = scenes(slow=EXTREME_PAGES, memory=EXTREME_PAGES,
                outside=[named(f"{sqlite}_sqlite", compare, sqlite, 0, 1, 1) for sqlite in OTHER_SQLITES],
                soak=[named(f"{sqlite}_sqlite_long", compare, sqlite, 0, scaled(24, 200, 2000), 5) for sqlite in ("system", *OTHER_SQLITES)])
