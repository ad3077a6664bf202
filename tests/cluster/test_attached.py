"""Several processes of one machine on one node (ARCHITECTURE 9): plain SQL in all of them, whoever owns the node, and when the owner dies."""
import os
import signal
import subprocess
import sys

sys.path.insert(0, os.path.dirname(__file__))
from harness import BIN, EXTENSION, PATIENCE, STEADY, Cluster, host_environment, main, read_plain, scaled, sqlite_shell, wait_until  # noqa: E402
from hosts import Python, Refused  # noqa: E402

URI = "file:app.db?vfs=hiqlite"

# A worker as web servers have them. It neither knows nor asks whether another process owns the node. It says each id that was committed.
WORKER = r"""
import os, sqlite3, sys
extension, config, name, count = sys.argv[1:5]
boot = sqlite3.connect(":memory:", isolation_level=None)
boot.enable_load_extension(True)
boot.load_extension(extension)
assert boot.execute("SELECT hql_start(?)", (config,)).fetchone() == (1,)
db = sqlite3.connect("file:app.db?vfs=hiqlite", uri=True, isolation_level=None, timeout=60)
db.execute("CREATE TABLE IF NOT EXISTS t(id TEXT, n INTEGER)")
os.write(1, b"ready\n")
for number in range(int(count)):
    if number in (0, int(count) // 4 * 2 - 1, int(count) - 1):  # however quick it is, some work is left for each owner
        sys.stdin.readline()
    while True:
        try:
            db.execute("BEGIN")
            seen = db.execute("SELECT count(*) FROM t").fetchone()[0]
            db.execute("INSERT INTO t VALUES (?, ?)", (f"{name}-{number}", seen))
            db.execute("COMMIT")
            os.write(1, f"{name}-{number}\n".encode())
            break
        except sqlite3.OperationalError as error:
            if db.in_transaction:
                db.execute("ROLLBACK")
            why = boot.execute("SELECT hql_last_error()").fetchone()[0] or ""
            if "UNKNOWN" in why or "disk I/O" in str(error):
                os.write(1, f"unknown {name}-{number}\n".encode())
                break
            if "locked" not in str(error) and "HQL_" not in str(error) + why:
                raise
sys.stdin.readline()
"""


class Worker:
    def __init__(self, config, name, count):
        self.process = subprocess.Popen(["/usr/bin/python3", "-c", WORKER, EXTENSION, config, name, str(count)], stdin=subprocess.PIPE,
                                        stdout=subprocess.PIPE, text=True, bufsize=1, env=host_environment(HQL_BIN=BIN))
        self.count, self.done = count, []

    def ready(self):
        assert self.process.stdout.readline() == "ready\n"
        return self

    def go(self):
        self.process.stdin.write("\n")

    def take(self, count):
        for _ in range(count):
            line = self.process.stdout.readline()
            if not line:
                return
            self.done.append(line.strip())

    def kill(self):
        self.process.kill()
        self.take(self.count)
        self.process.wait()

    def end(self):
        self.take(self.count - len(self.done))
        assert len(self.done) == self.count, (len(self.done), self.count)
        self.process.stdin.close()
        assert self.process.wait(timeout=4 * PATIENCE) == 0


def check(path, workers):
    rows = read_plain(path, "SELECT id FROM t")
    acknowledged = {line for worker in workers for line in worker.done if not line.startswith("unknown")}
    assert len(rows) == len(set(rows)), "a transaction was applied twice"
    assert not acknowledged - set(rows), sorted(acknowledged - set(rows))[:5]
    # Each transaction saw exactly those that were committed before it.
    assert read_plain(path, "SELECT count(*) FROM (SELECT n, row_number() OVER (ORDER BY rowid) - 1 AS place FROM t) WHERE n <> place") == ["0"]
    assert read_plain(path, "PRAGMA integrity_check") == ["ok"]
    return len(acknowledged)


def workers_of_one_node(workspace):
    """The first one owns the node. It is killed, then whoever owns it after it; the others go on."""
    config = '{"data_dir":"' + workspace.path + '/data","filename_db":"app.db"}'
    count = scaled(150, 2000, 20000)
    workers = [Worker(config, f"w{number}", count).ready() for number in range(4)]
    data = os.path.join(workspace.path, "data")

    def owner():
        shown = subprocess.run([BIN, "status", "--data-dir", data, "--field", "pid"], capture_output=True, text=True, env=host_environment())
        return int(shown.stdout) if shown.returncode == 0 and shown.stdout.strip() else 0
    try:
        assert owner() == workers[0].process.pid
        for worker in workers:
            worker.go()
        for worker in workers:
            worker.take(count // 4)
        workers[0].kill()
        for worker in workers[1:]:
            worker.go()
        for worker in workers[1:]:
            worker.take(count // 4)
        started = wait_until(owner, "the next owner")
        assert started not in [worker.process.pid for worker in workers], "a process of its own has taken the node over"
        os.kill(started, signal.SIGKILL)
        for worker in workers[1:]:
            worker.go()
        for worker in workers[1:]:
            worker.end()
        last = wait_until(owner, "an owner")
        print(f"{check(os.path.join(data, 'db', 'app.db'), workers)} acknowledged transactions")
        # Nobody uses the node any more.
        wait_until(lambda: not os.path.exists(f"/proc/{last}"), "the last owner to end", 4 * PATIENCE)
    finally:
        for worker in workers:
            worker.process.kill()
        if owner():
            os.kill(owner(), signal.SIGKILL)


def killed_in_a_write_transaction(workspace):
    """Nothing of it is left, and the others write. A process that stands still in one keeps the database until its limit."""
    cluster = Cluster(workspace, 3, STEADY + 'transaction_timeout_ms = 1000\n').start()
    programs = []
    try:
        cluster.wait_healthy()
        for name in ("one", "two"):
            programs.append(Python(workspace.path, errors=os.path.join(workspace.path, name)))
            assert programs[-1].ask("SELECT hql_start(?)", cluster.config(1)) == [[1]]
            programs[-1].open("app", URI)
        one, two = programs
        one.ask("CREATE TABLE t(id INTEGER PRIMARY KEY, who TEXT)", on="app")
        one.ask("BEGIN IMMEDIATE", on="app")
        one.ask("INSERT INTO t(who) VALUES ('killed')", on="app")
        assert two.ask("SELECT count(*) FROM t", on="app") == [[0]], "nobody sees it"
        one.kill()
        two.ask("INSERT INTO t(who) VALUES ('two')", on="app")
        assert cluster.servers[2].execute("INSERT INTO t(who) VALUES ('server')", db="app.db").stdout == "1\n"
        assert two.ask("SELECT hql_execute('INSERT INTO t(who) VALUES (''forwarded'')')", on="app") == [[1]]
        assert two.ask("SELECT group_concat(who) FROM t", on="app") == [["two,server,forwarded"]]
        # DDL, triggers, savepoints and a large transaction, from a process that owns nothing.
        two.ask("CREATE TRIGGER shout AFTER INSERT ON t WHEN new.who LIKE 'p%' BEGIN UPDATE t SET who = upper(who) WHERE id = new.id; END", on="app")
        two.ask("BEGIN", on="app")
        two.ask("INSERT INTO t(who) VALUES ('plain')", on="app")
        two.ask("SAVEPOINT s", on="app")
        two.ask("INSERT INTO t(who) VALUES ('gone')", on="app")
        two.ask("ROLLBACK TO s", on="app")
        two.ask("COMMIT", on="app")
        two.ask("CREATE TABLE big AS WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 1000) "
                "SELECT i, randomblob(8000) AS v FROM n", on="app")
        two.ask("VACUUM", on="app")
        assert two.ask("SELECT group_concat(who) FROM t", on="app") == [["two,server,forwarded,PLAIN"]]
        assert sqlite_shell(f".load {EXTENSION}\nSELECT hql_remote('unix:{cluster.servers[0].data_dir}');\n.open {URI}\n"
                            "INSERT INTO t(who) VALUES ('shell') RETURNING who;\nSELECT sum(length(v)) FROM big;\n").stdout == "1\nshell\n8000000\n"
        cluster.wait_equal("app.db")
        for server in cluster.servers:
            assert read_plain(server.file("app.db"), "SELECT count(*) FROM t") == ["5"]
        assert two.end() == 0
        cluster.stop()
    finally:
        for program in programs:
            program.kill()
        cluster.kill()


def owner_dies_before_the_commit(workspace):
    """The commit is refused as a lost lock is, which applications try again, and the next one finds a new owner."""
    config = '{"data_dir":"' + workspace.path + '/data","filename_db":"app.db"}'
    owner = Python(workspace.path)
    guest = Python(workspace.path, errors=os.path.join(workspace.path, "guest"), env=host_environment(HQL_BIN=BIN))
    try:
        for program in (owner, guest):
            assert program.ask("SELECT hql_start(?)", config) == [[1]]
            program.open("app", URI)
        guest.ask("CREATE TABLE t(v)", on="app")
        guest.ask("BEGIN IMMEDIATE", on="app")
        guest.ask("INSERT INTO t VALUES ('lost')", on="app")
        owner.kill()
        try:
            guest.ask("COMMIT", on="app")
            raise AssertionError("it was committed without a node")
        except Refused as refused:
            assert refused.text == "database is locked" and "HQL_LEASE_LOST" in refused.last, refused
        guest.ask("INSERT INTO t VALUES ('kept')", on="app")
        assert guest.ask("SELECT group_concat(v) FROM t", on="app") == [["kept"]]
        assert guest.end() == 0
    finally:
        owner.kill()
        guest.kill()


def start_again_after_the_owner_has_ended(workspace):
    """A worker of PHP-FPM calls hql_start() in every request. It stays attached."""
    config = '{"data_dir":"' + workspace.path + '/data"}'
    owner = Python(workspace.path)
    guest = Python(workspace.path, errors=os.path.join(workspace.path, "guest"), env=host_environment(HQL_BIN=BIN))
    try:
        for program in (owner, guest):
            program.ask("SELECT hql_start(?)", config)
        owner.kill()
        assert guest.ask("SELECT hql_start(?)", config) == [[1]]
        guest.open("app", URI)
        guest.ask("CREATE TABLE t(v)", on="app")
        assert guest.end() == 0
    finally:
        owner.kill()
        guest.kill()


def reader_and_writer_on_one_thread(workspace):
    """WRITER is reserved for a reader that is expected to write. Another connection of its thread writes all the same."""
    config = '{"data_dir":"' + workspace.path + '/data"}'
    owner, guest = Python(workspace.path), Python(workspace.path)
    try:
        for program in (owner, guest):
            program.ask("SELECT hql_start(?)", config)
        guest.open("app", URI)
        for sql in ("CREATE TABLE t(v)", "BEGIN", "INSERT INTO t VALUES (0)", "COMMIT"):
            guest.ask(sql, on="app")
        for number, begin in enumerate(("BEGIN", "BEGIN IMMEDIATE")):
            guest.open("reader", URI)
            guest.ask("BEGIN", on="reader")
            assert guest.ask("SELECT v FROM t", on="reader") == [[number]]
            for sql in (begin, "UPDATE t SET v = v + 1", "COMMIT"):
                guest.ask(sql, on="app")
            assert guest.ask("SELECT v FROM t", on="reader") == [[number]]
            guest.ask("COMMIT", on="reader")
        assert guest.ask("UPDATE t SET v = v + 1 RETURNING v", on="reader") == [[3]]
    finally:
        guest.kill()
        owner.kill()


if __name__ == "__main__":
    main(workers_of_one_node, killed_in_a_write_transaction, owner_dies_before_the_commit, start_again_after_the_owner_has_ended,
         reader_and_writer_on_one_thread)
