"""Forked processes: children of the process that runs a node, or of one that is attached to it, use that node (ARCHITECTURE 9)."""
import os
import signal
import socket
import subprocess
import sys
import threading

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import BIN, EXTENSION, PATIENCE, host_environment, read_plain, scaled, scenes, wait_until  # noqa: E402
from harness.hosts import Python  # noqa: E402
from harness.attached import check  # noqa: E402
from packages import pip_modules  # noqa: E402

URI = "file:app.db?vfs=hiqlite"

# What every program here begins with. write() adds rows that tell how many there were before.
COMMON = r"""
import multiprocessing, os, signal, sqlite3, subprocess, sys, threading

boot = sqlite3.connect(":memory:", isolation_level=None, check_same_thread=False)
boot.enable_load_extension(True)
boot.load_extension(os.environ["EXTENSION"])
assert boot.execute("SELECT hql_start(?)", (os.environ["CONFIG"],)).fetchone() == (1,)

def connect():
    return sqlite3.connect("file:app.db?vfs=hiqlite", uri=True, isolation_level=None, timeout=60, check_same_thread=False)

def write(name, count, say=lambda line: None):
    own = connect()
    for number in range(count):
        while True:
            try:
                own.execute("BEGIN")
                seen = own.execute("SELECT count(*) FROM t").fetchone()[0]
                own.execute("INSERT INTO t VALUES (?, ?)", (f"{name}-{number}", seen))
                own.execute("COMMIT")
                say(f"{name}-{number}")
                break
            except sqlite3.OperationalError as error:
                if own.in_transaction:
                    own.execute("ROLLBACK")
                why = own.execute("SELECT hql_last_error()").fetchone()[0] or ""
                if "UNKNOWN" in why or "disk I/O" in str(error):
                    say(f"unknown {name}-{number}")
                    break
                if "locked" not in str(error) and "HQL_" not in str(error) + why:
                    raise

db = connect()
db.execute("CREATE TABLE IF NOT EXISTS t(id TEXT, n INTEGER)")
"""

# A thread writes during all forks, so that some of them come while it holds locks.
FAMILY = COMMON + r"""
TURN, COUNT = sys.argv[1], int(sys.argv[2])
kept = sqlite3.connect("file:big.db?vfs=hiqlite", uri=True, isolation_level=None, timeout=60)
kept.execute("CREATE TABLE IF NOT EXISTS big(x)")
kept.execute("DELETE FROM big")

def code(run):
    try:
        return run()
    except sqlite3.Error:
        return boot.execute("SELECT hql_last_error()").fetchone()[0].split(":")[1].strip()

def child(name):
    # A connection that was idle goes on. A plain file of the node is refused. Everything else works, the grandchild too.
    db.executescript("BEGIN IMMEDIATE; UPDATE t SET n = n; SELECT count(*) FROM t; COMMIT")
    path = connect().execute("PRAGMA database_list").fetchone()[2]
    assert code(lambda: sqlite3.connect(f"file:{path}?mode=ro", uri=True).execute("SELECT 1")) == "HQL_FORKED"
    assert boot.execute("SELECT hql_execute_opts(?, ?)", ('{"db":"app.db"}', "UPDATE t SET n = n")).fetchone()[0] >= 0
    sqlite3.connect(name + ".db").execute("CREATE TABLE t(x)")  # a plain file of its own
    write(name, COUNT)
    if "child" in name and "grand" not in name:
        assert os.waitstatus_to_exitcode(os.waitpid(fork(name + "-grand"), 0)[1]) == 5

def fork(name):
    pid = os.fork()
    if pid == 0:
        child(name)
        sys.exit(5)  # in order: the interpreter closes the connections of the parent
    return pid

threads = [threading.Thread(target=write, args=(f"{TURN}-parent{n}", COUNT)) for n in range(2)]
for thread in threads:
    thread.start()
pids = [fork(f"{TURN}-child{n}") for n in range(2)]

# Children of a moment, while a thread makes random numbers: it has SQLite's mutex for them nearly all the time.
ends = threading.Event()
def draw():
    own = sqlite3.connect(":memory:")
    while not ends.is_set():
        own.execute("WITH RECURSIVE r(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM r WHERE i < 50) SELECT sum(length(randomblob(100000 + i))) FROM r")
drawer = threading.Thread(target=draw)
drawer.start()
for _ in range(10):
    pid = os.fork()
    if pid == 0:
        signal.alarm(60)
        sqlite3.connect(":memory:").execute("CREATE TABLE t AS SELECT randomblob(10000)")
        os._exit(3)
    assert os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1]) == 3
ends.set()
drawer.join()

# An open transaction that has spilled most of its pages, under children that do nothing and close everything.
kept.execute("PRAGMA cache_size=10")
kept.execute("BEGIN IMMEDIATE")
kept.execute("WITH RECURSIVE r(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM r WHERE i < 500) INSERT INTO big SELECT randomblob(2000) FROM r")
for _ in range(3):
    pid = os.fork()
    if pid == 0:
        sys.exit(7)
    assert os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1]) == 7
    assert subprocess.run(["true"], preexec_fn=lambda: None).returncode == 0
assert kept.execute("SELECT count(*), sum(length(x)) FROM big").fetchone() == (500, 1000000)
kept.execute("UPDATE big SET x = 1")
kept.execute("COMMIT")
assert kept.execute("SELECT sum(x) FROM big").fetchone() == (500,) and kept.execute("PRAGMA integrity_check").fetchone() == ("ok",)

# A connection that was not idle is refused.
kept.executescript("BEGIN; SELECT count(*) FROM big")
pid = os.fork()
if pid == 0:
    os._exit(9 if code(lambda: kept.execute("DELETE FROM big")) == "HQL_FORKED" else 1)
assert os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1]) == 9
kept.execute("COMMIT")

workers = [multiprocessing.get_context("fork").Process(target=child, args=(f"{TURN}-worker{n}",)) for n in range(2)]
for worker in workers:
    worker.start()
assert [os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1]) for pid in pids] == [5, 5]
for worker in workers:
    worker.join()
    assert worker.exitcode == 0
for thread in threads:
    thread.join()
write(f"{TURN}-last", 1)
print(db.execute("SELECT count(*) FROM t").fetchone()[0])
"""


def environment(workspace):
    config = '{"data_dir":"' + workspace.path + '/data","filename_db":"app.db"}'
    return config, host_environment(HQL_BIN=BIN, HQL_LOG_LEVEL="error", EXTENSION=EXTENSION, CONFIG=config)


def file_of(workspace):
    return os.path.join(workspace.path, "data", "db", "app.db")


class Done:
    """What check() wants to know of a writer."""

    def __init__(self, done):
        self.done = done


def children_write_beside_their_parent(workspace):
    """First the parent runs the node, then it is attached to that of another process."""
    config, env = environment(workspace)
    count = scaled(15, 200, 2000)
    rows = 8 * count + 1  # two threads, four children, two grandchildren
    for turn in (1, 2):
        owner = Python(workspace.path) if turn == 2 else None
        try:
            if owner:
                assert owner.ask("SELECT hql_start(?)", config) == [[1]]
            done = subprocess.run(["/usr/bin/python3", "-c", FAMILY, str(turn), str(count)], capture_output=True, text=True, env=env,
                                  cwd=workspace.path, timeout=4 * PATIENCE, check=False)
            assert (done.returncode, done.stdout, done.stderr) == (0, f"{turn * rows}\n", ""), done
            if owner:
                assert owner.end() == 0
        finally:
            if owner:
                owner.kill()
    check(file_of(workspace), [])


ORPHANS = COMMON + r"""
parent = os.getpid()
say = lambda line: os.write(1, line.encode() + b"\n")
for number in range(3):
    if os.fork() == 0:
        turn = 0
        while os.getppid() == parent:
            turn += 1
            write(f"w{number}-{turn}", 5, say)
        write(f"w{number}-after", int(sys.argv[1]), say)
        os._exit(0)
signal.pause()
"""


def parent_killed_while_children_write(workspace):
    """They go on with a new owner, which none of them is."""
    _, env = environment(workspace)
    count = scaled(40, 1000, 10000)
    command = ["/usr/bin/python3", "-c", ORPHANS, str(count)]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True, env=env, cwd=workspace.path) as parent:
        try:
            done = [parent.stdout.readline().strip() for _ in range(count)]
        finally:
            parent.kill()
        done += parent.stdout.read().split("\n")[:-1]  # until the last child has ended
    status = subprocess.run([BIN, "status", "--data-dir", os.path.join(workspace.path, "data"), "--field", "pid"], capture_output=True, text=True,
                            env=env, check=True)
    os.kill(int(status.stdout), signal.SIGKILL)
    assert sum("after" in line for line in done) == 3 * count, done[-5:]
    print(f"{check(file_of(workspace), [Done(done)])} acknowledged transactions")


# As people write them: the master loads the application, and with it the node; each worker opens the database when it first needs it.
WSGI = r"""
import os, sqlite3
boot = sqlite3.connect(":memory:")
boot.enable_load_extension(True)
boot.load_extension(os.environ["EXTENSION"])
boot.execute("SELECT hql_start(?)", (os.environ["CONFIG"],)).fetchone()
with sqlite3.connect("file:app.db?vfs=hiqlite", uri=True) as first:
    first.execute("CREATE TABLE IF NOT EXISTS hits(id TEXT)")
own = None

def application(environ, start_response):
    global own
    own = own or sqlite3.connect("file:app.db?vfs=hiqlite", uri=True, timeout=60)
    with own:
        own.execute("INSERT INTO hits VALUES (?)", (environ["PATH_INFO"],))
    start_response("200 OK", [("Content-Type", "text/plain")])
    return [str(os.getpid()).encode()]
"""


def get(path, name):
    """The answer; '' when the worker was killed before it came."""
    with socket.socket(socket.AF_UNIX) as line:
        line.settimeout(4 * PATIENCE)
        try:
            line.connect(path)
            line.sendall(f"GET {name} HTTP/1.0\r\n\r\n".encode())
            return b"".join(iter(lambda: line.recv(4096), b"")).decode()
        except ConnectionError:
            return ""


def gunicorn_preloads_the_node(workspace):
    """Its workers write, and some of them are killed; the master makes new ones."""
    packages = pip_modules("gunicorn")
    _, env = environment(workspace)
    with open(os.path.join(workspace.path, "application.py"), "w", encoding="utf-8") as file:
        file.write(WSGI)
    place = os.path.join(workspace.path, "http")
    command = ["/usr/bin/python3", "-m", "gunicorn", "--preload", "--workers", "3", "--bind", "unix:" + place, "--log-level", "critical",
               "--worker-tmp-dir", workspace.path, "application:application"]
    count = scaled(40, 500, 5000)
    acknowledged, killed, wrong = [], set(), []

    def client(number):
        for each in range(count):
            name = f"/{number}/{each}"
            answer = get(place, name)
            if " 200 OK" not in answer:
                wrong.extend([answer] if answer else [])
                continue
            acknowledged.append(name)
            pid = answer.rsplit("\r\n", 1)[-1]
            if each % 15 == number and pid not in killed:
                killed.add(pid)
                os.kill(int(pid), signal.SIGKILL)

    with subprocess.Popen(command, cwd=workspace.path, env=dict(env, PYTHONPATH=packages)) as master:
        try:
            wait_until(lambda: os.path.exists(place) and get(place, "/first"), "the first answer")
            clients = [threading.Thread(target=client, args=(number,)) for number in range(3)]
            for each in clients:
                each.start()
            for each in clients:
                each.join()
            shown = subprocess.run([BIN, "status", "--data-dir", os.path.join(workspace.path, "data"), "--field", "pid"], capture_output=True,
                                   text=True, env=env, check=True)
            assert int(shown.stdout) == master.pid, "the master has run the node all the time"
            master.terminate()
            assert master.wait(timeout=4 * PATIENCE) == 0
        finally:
            master.kill()
    rows = read_plain(file_of(workspace), "SELECT id FROM hits WHERE id <> '/first'")
    assert len(rows) == len(set(rows)) and not set(acknowledged) - set(rows), sorted(set(acknowledged) - set(rows))[:5]
    assert not wrong and len(killed) >= 3 and len(acknowledged) > count, (wrong[:1], killed, len(acknowledged))


SCENES = scenes(parent_killed_while_children_write, slow=(children_write_beside_their_parent,), outside=(gunicorn_preloads_the_node,))
