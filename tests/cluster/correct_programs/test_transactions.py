"""Correct programs beside commits that fail."""
import json

from judged_by_releases import correct_programs

# isort: split
from harness import PATIENCE, host_environment, wait_until
from harness.hosts import Python, Refused
from launching import PYTHON, ask, finish

FENCED = 26131
# Argument 1: the extension. 2: the configuration. One worker has lost its lock, and writes until the three others are done.
FORMER_HOLDER = f"""
import json, sqlite3, sys, threading
boot = sqlite3.connect(":memory:")
boot.enable_load_extension(True)
boot.load_extension(sys.argv[1])
boot.execute("SELECT hql_start(?)", (sys.argv[2],))
def connect(more=""):
    return sqlite3.connect("file:app.db?vfs=hiqlite" + more, uri=True, isolation_level=None, timeout={PATIENCE})
db = connect()
db.executescript("CREATE TABLE t(id INTEGER PRIMARY KEY, n); INSERT INTO t VALUES (1, 0), (2, 0)")
(token,) = db.execute("SELECT hql_lock('job', 600000)").fetchone()
db.execute("SELECT hql_unlock('job', ?)", (token,))
codes = {{1: [], 2: []}}
def write(row, more, goes_on):
    db = connect(more)
    while goes_on():
        try:
            db.execute("UPDATE t SET n = n + 1 WHERE id = ?", (row,))
            codes[row].append(0)
        except sqlite3.Error as error:
            codes[row].append(error.sqlite_errorcode)
def goes_on():
    return len(codes[1]) < 30 or len(codes[2]) < 60
threads = [threading.Thread(target=write, args=(*each, goes_on)) for each in [(1, f"&fence={{token}}:job"), *3 * [(2, "")]]]
[thread.start() for thread in threads], [thread.join() for thread in threads]
print(json.dumps([codes[1], codes[2], [n for (n,) in db.execute("SELECT n FROM t")]]))
"""
# Runs each line of its input: the name of a connection, and SQL. With "&" before the name, a thread runs it; "join" waits for that thread.
TWO_CONNECTIONS = f"""
import sqlite3, sys, threading
connections = {{name: sqlite3.connect("app.db", timeout={PATIENCE}, isolation_level=None, check_same_thread=False) for name in "ab"}}
def attempt(name, sql):
    try:
        for statement in sql.split(";"):
            connections[name].execute(statement).fetchall()
        return "ok"
    except sqlite3.Error as error:
        return str(error)
for line in sys.stdin:
    name, _, sql = line.strip().partition(" ")
    if name.startswith("&"):
        thread = threading.Thread(target=attempt, args=(name[1:], sql))
    print(thread.start() if name.startswith("&") else thread.join() if name == "join" else attempt(name, sql), flush=True)
"""


def former_holder_fails_nobody_else(release, workspace):
    """In the process that owns the node, and in one that is attached."""
    cluster = release.cluster(workspace, 3).start().wait_healthy()
    with release.machine(workspace) as machine:
        for server in cluster.servers[:2]:
            if server is cluster.servers[1]:
                server.stop()
            done = machine.call(PYTHON, "-c", FORMER_HOLDER.replace("app.db", f"app{server.node_id}.db"), release.extension, server.config)
            of_holder, of_others, rows = json.loads(done.stdout)
            assert set(of_others) == {0}
            assert FENCED in of_holder
            assert rows == [0, len(of_others)]


def busy_commit_beside_an_attached_database_is_repeated(release, workspace):
    cluster = release.cluster(workspace, 2, "transaction_timeout_ms = 300\n").start().wait_healthy()
    here, there = cluster.servers
    here.execute("CREATE TABLE t(x)", db="app.db")
    here.execute("CREATE TABLE archive(x)", db="other.db")
    program = Python(workspace.path, env=host_environment(HQL_BIN="", HQL_LOG_LEVEL="error"), errors=f"{workspace.path}/program.log",
                     extension=release.extension)
    try:
        program.ask("SELECT hql_start(?)", here.config)
        program.open("db", "file:app.db?vfs=hiqlite")
        move = ("BEGIN IMMEDIATE", "INSERT INTO archive SELECT * FROM staged", "DELETE FROM staged")
        for sql in (f"PRAGMA busy_timeout = {PATIENCE * 1000}", "ATTACH 'file:other.db?vfs=hiqlite' AS other",
                    "CREATE TEMP TABLE staged AS VALUES (1), (2), (3)", *move):
            program.ask(sql, on="db")
        there.execute("INSERT INTO t VALUES ('first')", db="app.db")
        there.execute("INSERT INTO archive VALUES (0)", db="other.db")
        try:
            program.ask("COMMIT", on="db")
        except Refused as refused:
            assert refused.code & 0xFF == 5, refused
        else:
            raise AssertionError("an overtaken transaction has committed")
        for sql in (*move, "COMMIT"):
            program.ask(sql, on="db")
        assert program.ask("SELECT x FROM archive ORDER BY x", on="db") == [[0], [1], [2], [3]]
    finally:
        program.kill()


def write_after_a_busy_rollback_succeeds(release, workspace):
    cluster = release.cluster(workspace, 2, "commit_timeout_ms = 3000\n").start().wait_healthy()
    leader, (follower,) = cluster.leader(), cluster.followers()
    with release.machine(workspace, server=leader) as machine:
        program = machine.start(PYTHON, "-c", TWO_CONNECTIONS, options=("--consistency", "local", "--pipeline", "full"))
        for line in ("a CREATE TABLE t(x)", "b SELECT * FROM t", "a BEGIN IMMEDIATE", "a INSERT INTO t VALUES (1)"):
            assert ask(program, line) == "ok"
        follower.pause()
        ask(program, "&b BEGIN IMMEDIATE; SELECT * FROM t")
        wait_until(lambda: "waiting" in leader.execute("SELECT state FROM hql_activity").stdout, "the second writer to wait")
        assert ask(program, "a COMMIT") != "ok"
        ask(program, "join")
        assert ask(program, "b ROLLBACK") == ("database is locked" if release.is_current else "ok")
        follower.go_on()
        cluster.wait_healthy()
        wait_until(lambda: ask(program, "b INSERT INTO t VALUES (2)") == "ok", "a write to succeed", 30)
        assert finish(program) == 0


SCENES = correct_programs({
    former_holder_fails_nobody_else: ("0.4",),
    busy_commit_beside_an_attached_database_is_repeated: ("0.4",),
    write_after_a_busy_rollback_succeeds: ("0.4",),
}, slow=(former_holder_fails_nobody_else, write_after_a_busy_rollback_succeeds))
