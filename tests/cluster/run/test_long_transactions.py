"""A transaction that works keeps the write lock while others wait, and a forgotten one loses it (ARCHITECTURE 5.2).

All cases of a scene run at once, each on a database of its own. A function that sleeps stands for the size of the data.
"""
import concurrent.futures
import contextlib
import os
import signal
import sqlite3
import subprocess

from launching import HIQLITE, PYTHON, Machine, ask

# isort: split
from harness import PATIENCE, STEADY, Cluster, host_environment, read_plain, scenes, wait_until
from harness.http_client import api
from harness.http_client import ask as ask_http
from harness.users import basic, write_users

# hold(name) creates the file `name`, and returns when that file is gone.
HOLD = """
#include <fcntl.h>
#include <sqlite3ext.h>
#include <unistd.h>
SQLITE_EXTENSION_INIT1
static void hold(sqlite3_context* call, int count, sqlite3_value** values) {
  const char* path = (const char*)sqlite3_value_text(values[0]);
  close(creat(path, 0600));
  while (access(path, F_OK) == 0) usleep(200000);
  sqlite3_result_int(call, count);
}
int sqlite3_hold_init(sqlite3* db, char** error, const sqlite3_api_routines* api) {
  SQLITE_EXTENSION_INIT2(api);
  return sqlite3_create_function(db, "hold", 1, SQLITE_UTF8 | SQLITE_DETERMINISTIC | SQLITE_INNOCUOUS, 0, hold, 0, 0);
}
"""
PRELUDE = """
import os, sqlite3, threading, time
db = sqlite3.connect({database!r}, isolation_level=None, timeout=120, check_same_thread=False)
db.enable_load_extension(True)
db.load_extension({extension!r})
run = db.execute
def repeat(sql):
    open({flag!r}, "w").close()
    while os.path.exists({flag!r}):
        if sql: run(sql).fetchall()
        time.sleep(0.2)  # tidy: allow(sleep) the pause is the subject
def spin(sql):
    open({flag!r}, "w").close()
    while os.path.exists({flag!r}): run(sql) if sql else sum(range(9999))
print(os.getpid(), file=open({flag!r} + ".pid", "w"), flush=True)
"""
# For each line of its input: a thread that writes to this database, with the busy timeout of most drivers, until it succeeds.
SITE = """
import sqlite3, sys, threading
sqlite3.connect("app.db").close()  # it loads the VFS
def visit(name):
    db = sqlite3.connect(f"file:{name}?vfs=hiqlite", uri=True, isolation_level=None, timeout=5)
    while True:
        try:
            return db.execute("INSERT INTO visit VALUES (1)")
        except sqlite3.OperationalError as error:
            assert "locked" in str(error), error
for line in sys.stdin:
    threading.Thread(target=visit, args=[line.strip()]).start()
    print(flush=True)
"""
# A handle without a mutex, as most drivers of Node.js and Rust open it. Only the pages that it spills show its work.
WITHOUT_MUTEX = """
import ctypes
lib, handle, (flag,) = ctypes.CDLL("libsqlite3.so.0"), ctypes.c_void_p(), run("SELECT flag FROM t").fetchall()[0]
@ctypes.CFUNCTYPE(None, ctypes.c_void_p, ctypes.c_int, ctypes.c_void_p)
def goes_on(call, count, _):
    if count: open(flag, "w").close()
    time.sleep(0.2)  # tidy: allow(sleep) it stands for a sort
    lib.sqlite3_result_int(ctypes.c_void_p(call), os.path.exists(flag))
assert lib.sqlite3_open_v2(flag.replace(".holds", ".db").encode(), ctypes.byref(handle), 0x8002, None) == 0
lib.sqlite3_create_function(handle, b"goes_on", -1, 1, None, goes_on, None, None)
assert lib.sqlite3_exec(handle, b"PRAGMA cache_size = 1; BEGIN; UPDATE t SET n = goes_on('begins'); CREATE TABLE large AS "
    b"WITH c(x) AS (SELECT 1 UNION ALL SELECT 1 FROM c WHERE goes_on()) SELECT zeroblob(9000) FROM c; COMMIT", None, None, None) == 0
"""
INDEX = "CREATE INDEX i ON t(hold(flag))"
UPDATE = "UPDATE t SET n = hold(flag)"
BEGUN = "run('BEGIN IMMEDIATE'); run('UPDATE t SET n = 1'); "
FAILED = "database is locked"


class Case:
    """One write transaction. Each way to run it returns "" if it has committed, and otherwise the error."""

    def __init__(self, world, machine, name):
        self.world, self.machine, self.name = world, machine, name
        self.database, self.flag = name + ".db", machine.path(name + ".holds")
        self.outcome = None

    def command(self, command, *words):
        done = subprocess.run([HIQLITE, command, *self.machine.options, "--db", self.database, *words], cwd=self.machine.folder,
                              env=host_environment(), stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
        return "" if done.returncode == 0 else f"{done.returncode}: {done.stderr}"

    def script(self, code):
        self.machine.write(self.name + ".py", PRELUDE.format(database=self.database, extension=self.world.extension, flag=self.flag) + code)
        return PYTHON, "-IS", self.name + ".py"

    def program(self, code):
        return self.command("run", "--", *self.script(code))

    def init(self, code):
        return self.command("run", "--init", " ".join(self.script(code)), "--", "true")

    def migrate(self, sql):
        os.mkdir(self.machine.path(self.name))
        self.machine.write(self.name + "/1_slow.sql", sql + ";")
        return self.command("migrate", self.name)

    def import_file(self, sql):
        self.machine.write(self.name + ".sql", sql + ";")
        return self.command("import", self.name + ".sql")

    def import_as(self, user):
        headers = {**basic(user, "pw"), "Content-Type": "text/plain"}
        status, text = ask_http(api(self.machine.server), f"/db/import?format=sql&db={self.database}", "POST", UPDATE + ";", headers, timeout=None)
        return "" if status == 200 else f"{status}: {text}"

    def holds(self):
        assert not self.outcome.done(), f"{self.name}: {self.outcome.result()}"
        return os.path.exists(self.flag)

    def signal(self, number):
        os.kill(int(self.machine.text(self.name + ".holds.pid")), number)

    def visits(self):
        with contextlib.closing(sqlite3.connect(f"file:{self.machine.server.file(self.database)}?mode=ro", PATIENCE, uri=True)) as db:
            return db.execute("SELECT count(*) FROM visit").fetchone()[0]

    def await_visits(self):
        wait_until(lambda: self.visits() == len(self.world.sites), f"the writers behind {self.name}")

    def commits(self):
        assert self.visits() == 0, f"{self.name} has lost the write lock"
        os.remove(self.flag)
        assert self.outcome.result(PATIENCE) == "", f"{self.name}: {self.outcome.result()}"
        self.await_visits()
        changed = "SELECT n > 0 OR EXISTS (SELECT 1 FROM sqlite_master WHERE name = 'i') FROM t"
        assert read_plain(self.machine.server.file(self.database), changed) == ["1"], self.name

    def loses_the_lock(self, error=FAILED):
        self.await_visits()
        os.remove(self.flag)
        assert error in self.outcome.result(PATIENCE), f"{self.name}: {self.outcome.result()}"
        assert read_plain(self.machine.server.file(self.database), "SELECT n FROM t") == ["0"], self.name


class World(contextlib.ExitStack):
    """A machine with a site for each node, the leader's first."""

    def __init__(self, workspace, nodes, settings, default_limits=False):
        super().__init__()
        self.extension = workspace.path + "/hold.so"
        subprocess.run(["cc", "-shared", "-fPIC", "-xc", "-o", self.extension, "-"], input=HOLD, text=True, check=True)
        users = [{"username": "admin", "perms": ["all"]}, {"username": "guest", "perms": ["execute", "load"]}]
        write_users(workspace.path + "/users.json", [dict(user, password="pw") for user in users])
        settings += f'extensions = ["{self.extension}"]\napi_users_file = "{workspace.path}/users.json"\n'
        cluster = Cluster(workspace, nodes, settings, default_limits).start().wait_healthy()
        self.threads = self.enter_context(concurrent.futures.ThreadPoolExecutor(32))
        self.machines = [self.enter_context(Machine(workspace, f"m{each.node_id}", each)) for each in (cluster.leader(), *cluster.followers())]
        self.sites = [machine.start(PYTHON, "-c", SITE) for machine in self.machines]

    def begin(self, place, name, way, argument):
        """Returns when the transaction has the write lock, and every site wants it."""
        case = Case(self, self.machines[place], f"{name}{place}")
        for sql in ("CREATE TABLE visit(x)", f"CREATE TABLE t AS SELECT '{case.flag}' AS flag, 0 AS n"):
            case.machine.server.execute(sql, db=case.database)
        case.outcome = self.threads.submit(way, case, argument)
        self.callback(lambda: os.path.exists(case.flag) and os.remove(case.flag))
        wait_until(case.holds, f"{case.name} to have the write lock")
        for site in self.sites:
            ask(site, case.database)
        return case

    def outlast_the_limit(self, name="idle"):
        """Every transaction that began before this call is then older than the limit."""
        self.begin(0, name, Case.program, BEGUN + "repeat(''); run('COMMIT')").loses_the_lock()


WORKING = (("statement", Case.program, f"run({UPDATE!r}); assert len(os.listdir('/proc/self/task')) == 1"),
           ("index", Case.program, f"run('BEGIN'); run({INDEX!r}); run('COMMIT')"),
           ("pages", Case.program, WITHOUT_MUTEX),
           ("migrate", Case.migrate, INDEX),
           ("import", Case.import_file, UPDATE),
           ("http", Case.import_as, "admin"))
LIMIT = STEADY + "idle_transaction_timeout_ms = 4000\n"
SLOW_INIT = ("init", Case.init, BEGUN + f"run({UPDATE!r}); run('COMMIT')")


def working_transactions_commit(workspace):
    with World(workspace, 2, LIMIT) as world:
        cases = [world.begin(number % 2, *each) for number, each in enumerate((*WORKING, SLOW_INIT))]
        world.outlast_the_limit()
        for case in cases:
            case.commits()
        batches = world.begin(0, "batches", Case.init, BEGUN + "repeat('UPDATE t SET n = n + 1'); run('COMMIT')")
        world.outlast_the_limit("later")
        batches.commits()


def work_in_the_page_cache_is_not_idle(workspace):
    """No page is read or written. A busy thread counts only if the transaction is its own."""
    in_thread = "def work(): {}\nthread = threading.Thread(target=work); thread.start(); thread.join()\n"
    loop = BEGUN + "spin('UPDATE t SET n = n + 1'); run('COMMIT')"
    with World(workspace, 1, LIMIT) as world:
        cases = [world.begin(0, "main", Case.program, loop), world.begin(0, "thread", Case.program, in_thread.format(loop))]
        world.begin(0, "other", Case.program, BEGUN + "\n" + in_thread.format("spin('')") + "run('COMMIT')").loses_the_lock()
        for case in cases:
            case.commits()


def forgotten_transactions_lose_the_lock(workspace):
    with World(workspace, 1, LIMIT) as world:
        cases = [world.begin(0, *each) for each in (
            ("cursor", Case.program, BEGUN + "rows = run('SELECT * FROM sqlite_master'); repeat(''); run('COMMIT')"),
            ("returning", Case.program, "rows = run('INSERT INTO t(n) VALUES (1), (2), (3) RETURNING n'); repeat(''); rows.fetchall()"),
            ("goes_on", Case.program, BEGUN + "repeat('INSERT INTO t VALUES (1, 1)'); run('COMMIT')"),
            ("sampled", Case.program, "run('BEGIN'); run('CREATE INDEX i ON t(abs(n))'); repeat('UPDATE t SET n = n + 1'); run('COMMIT')"),
            ("init", Case.init, BEGUN + "repeat('SELECT * FROM t'); run('COMMIT')"))]
        guest = world.begin(0, "guest", Case.import_as, "guest")
        stopped = [world.begin(0, *each) for each in WORKING[:2]]
        with contextlib.ExitStack() as stack:
            for case in stopped:
                case.signal(signal.SIGSTOP)
                stack.callback(case.signal, signal.SIGCONT)
            for case in stopped:
                case.await_visits()
        for case in cases + stopped:
            case.loses_the_lock()
        guest.loses_the_lock("4000 ms (idle_transaction_timeout_ms)")


def limit_of_the_age_ends_work_too(workspace):
    with World(workspace, 1, "transaction_timeout_ms = 1000\n") as world:
        keys = world.machines[0].server.execute("SELECT value FROM hql_config WHERE key = 'idle_transaction_timeout_ms'").stdout
        assert "0" in keys and "60000" not in keys, keys
        world.begin(0, "migrate", Case.migrate, UPDATE).loses_the_lock("1000 ms (transaction_timeout_ms)")


def ten_minutes_with_the_defaults(workspace):
    with World(workspace, 3, "", default_limits=True) as world:
        cases = [world.begin(place, *each) for place in (0, 1) for each in WORKING] + [world.begin(1, *SLOW_INIT)]
        for minute in range(10):
            world.outlast_the_limit(f"minute{minute}_")
        for case in cases:
            case.commits()


SCENES = scenes(slow=(working_transactions_commit, work_in_the_page_cache_is_not_idle,
                      forgotten_transactions_lose_the_lock, limit_of_the_age_ends_work_too),
                soak=(ten_minutes_with_the_defaults,))
