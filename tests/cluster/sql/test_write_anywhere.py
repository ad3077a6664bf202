"""Plain SQL on every node (ARCHITECTURE 5.2): programs that are nodes themselves write to one database at the same time, while
leaders change and die."""
import os
import signal
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import EXTENSION, PATIENCE, STEADY, Cluster, host_environment, read_plain, scaled, scenes, wait_until  # noqa: E402
from harness.hosts import Python  # noqa: E402

ACCOUNTS = 5
START = 1000  # on each account

# A program as people write it: it knows nothing of nodes but its configuration. It says "ready", then "<how> <id>" for each transaction that
# was acknowledged, or "unknown <id>". Money moves between accounts by SELECT and UPDATE in one transaction, which is run again when SQLite says so.
WRITER = r"""
import os, random, sqlite3, sys
extension, config, name = sys.argv[1:4]
accounts, databases = int(sys.argv[4]), sys.argv[5:]
boot = sqlite3.connect(":memory:", isolation_level=None)
boot.enable_load_extension(True)
boot.load_extension(extension)
boot.execute("SELECT hql_start(?)", (config,)).fetchall()
boot.execute("SELECT hql_wait_healthy(60000)").fetchall()
connections = [(each, sqlite3.connect(f"file:{each}?vfs=hiqlite", uri=True, isolation_level=None, timeout=30)) for each in databases]

def say(text):
    os.write(1, (text + "\n").encode())

def insert(id):
    db.execute("INSERT INTO t VALUES (?)", (id,))

def forward(id):
    boot.execute("SELECT hql_execute_opts(json_object('db', ?, 'timeout_ms', 30000), 'INSERT INTO t VALUES (?1)', ?)", (database, id)).fetchall()

def move(id):
    a, b = random.sample(range(accounts), 2)
    db.execute("BEGIN")
    had = dict(db.execute("SELECT id, money FROM account WHERE id IN (?, ?)", (a, b)))
    db.execute("UPDATE account SET money = ? WHERE id = ?", (had[a] - 1, a))
    db.execute("UPDATE account SET money = ? WHERE id = ?", (had[b] + 1, b))
    db.execute("INSERT INTO t VALUES (?)", (id,))
    db.execute("COMMIT")

say("ready")
for number, line in enumerate(sys.stdin):
    id = f"{name}-{line.strip()}"
    how = [insert, move, forward][number % 3]
    database, db = connections[number % len(connections)]
    while True:
        try:
            how(id)
            say(f"{how.__name__} {id}")
            break
        except sqlite3.Error as error:
            why = boot.execute("SELECT hql_last_error()").fetchone()[0] or ""
            if db.in_transaction:
                db.execute("ROLLBACK")
            if "UNKNOWN" in why or "COMMITTED" in why or "disk I/O" in str(error):
                say(f"unknown {id}")
                break
            if "locked" not in str(error) and "HQL_" not in str(error) + why:
                say(f"surprise {error} {why}")
                break
"""


class Writer:
    def __init__(self, cluster, node, boot, databases=("app.db",)):
        self.errors = open(os.path.join(cluster.dir, f"writer{node}-{boot}.err"), "w+", encoding="utf-8")
        self.node, self.name, self.acknowledged, self.unknown = node, f"{node}.{boot}", set(), set()
        self.process = subprocess.Popen(["/usr/bin/python3", "-c", WRITER, EXTENSION, cluster.config(node), self.name, str(ACCOUNTS), *databases],
                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=self.errors, text=True, bufsize=1,
                                        env=host_environment())

    def ready(self):
        assert self.process.stdout.readline() == "ready\n", self.tail()
        return self

    def tail(self):
        self.errors.seek(0)
        return self.errors.read()[-3000:]

    def begin(self, numbers):
        for number in numbers:
            self.process.stdin.write(f"{number}\n")

    def end(self, numbers):
        for _ in numbers:
            if not self.take():
                return

    def take(self):
        line = self.process.stdout.readline().split()
        if not line:
            return False
        assert line[0] != "surprise", (line, self.tail())
        (self.unknown if line[0] == "unknown" else self.acknowledged).add(line[1])
        return True

    def kill(self):
        self.process.kill()
        while self.take():
            pass
        self.process.wait()

    def stop(self):
        self.process.stdin.close()
        assert self.process.wait(timeout=4 * PATIENCE) == 0, self.tail()


def check(cluster, writers, databases=("app.db",)):
    """On every node: each acknowledged row once, no row twice, and no money made or lost."""
    acknowledged = set().union(*(writer.acknowledged for writer in writers))
    for database in databases:
        cluster.wait_equal(database)
    for server in cluster.servers:
        rows = []
        for database in databases:
            money, *ids = read_plain(server.file(database), "SELECT sum(money) FROM account; SELECT id FROM t")
            assert money == str(ACCOUNTS * START)
            rows += ids
        assert len(rows) == len(set(rows)), "a transaction was applied twice"
        missing = acknowledged - set(rows)
        assert not missing, f"{len(missing)} acknowledged rows are gone: {sorted(missing)[:5]}"
    return len(acknowledged)


def prepared(workspace):
    """A cluster that has the tables, stopped: its nodes will live in the writers."""
    cluster = Cluster(workspace, 3).start()
    cluster.wait_healthy()
    leader = cluster.leader()
    leader.execute("CREATE TABLE t(id TEXT)", db="app.db")  # no unique constraint: a transaction that is applied twice makes two rows
    leader.execute("CREATE TABLE account(id INTEGER PRIMARY KEY, money INTEGER)", db="app.db")
    for account in range(ACCOUNTS):
        leader.execute(f"INSERT INTO account VALUES ({account}, {START})", db="app.db")
    cluster.wait_equal("app.db")
    cluster.stop()
    return cluster


def leader_of(cluster):
    """Any living program answers for its node, whoever owns it."""
    for server in cluster.servers:
        status = server.status()
        if status and status["state"] == "healthy":
            return status["leader_id"]
    return 0


def three_programs_write_while_leaders_change(workspace):
    """The leader is killed, then a follower, then the leader stands still for longer than an election takes."""
    cluster = prepared(workspace)
    count = scaled(150, 3000, 30000)
    boots = [Writer(cluster, node, 1) for node in (1, 2, 3)]
    writers = {writer.node: writer.ready() for writer in boots}
    try:
        for number, event in enumerate(("leader killed", "follower killed", "leader stopped", "nothing")):
            for writer in writers.values():
                writer.begin(range(number * count, (number + 1) * count))
            for writer in writers.values():  # all are in the middle of their work
                writer.end(range(count // 3))
            leader = wait_until(lambda: leader_of(cluster), "a leader")
            victim = writers[leader % 3 + 1 if event == "follower killed" else leader]
            if event == "leader stopped":
                victim.process.send_signal(signal.SIGSTOP)
                others = [server for server in cluster.servers if server.node_id != victim.node]
                wait_until(lambda: any((server.status() or {}).get("leader_id") in (other.node_id for other in others) for server in others),
                           "another leader")
                victim.process.send_signal(signal.SIGCONT)
            elif event != "nothing":
                victim.kill()
            for writer in writers.values():
                if writer is not victim or "killed" not in event:
                    writer.end(range(count - count // 3))
            if "killed" in event:
                boots.append(Writer(cluster, victim.node, number + 2))
                writers[victim.node] = boots[-1].ready()
        for writer in writers.values():
            writer.stop()
    finally:
        for writer in boots:
            writer.process.kill()
    cluster.start()
    cluster.wait_healthy()
    print(f"{check(cluster, boots)} acknowledged transactions, {sum(len(writer.unknown) for writer in boots)} unknown")
    cluster.stop()


def five_nodes_write_to_ten_databases(workspace):
    """A program is attached to each node. Each writes to every database in all three ways."""
    cluster = Cluster(workspace, 5, STEADY).start().wait_healthy()
    databases = [f"app{number}.db" for number in range(10)]
    numbers = range(scaled(30, 3000, 30000))
    writers = []
    try:
        leader = cluster.leader()
        accounts = ", ".join(f"({account}, {START})" for account in range(ACCOUNTS))
        for database in databases:
            leader.execute("CREATE TABLE t(id TEXT)", db=database)
            leader.execute(f"CREATE TABLE account AS SELECT column1 AS id, column2 AS money FROM (VALUES {accounts})", db=database)
        for server in cluster.servers:
            server.run("exec", "SELECT hql_barrier()")
            writers.append(Writer(cluster, server.node_id, 1, databases))
        for writer in writers:
            writer.ready()
        for first in numbers[::30]:  # in portions, so that no pipe gets full
            for writer in writers:
                writer.begin(numbers[first:first + 30])
            for writer in writers:
                writer.end(numbers[first:first + 30])
        for writer in writers:
            writer.stop()
            assert writer.acknowledged
        print(f"{check(cluster, writers, databases)} acknowledged transactions")
    finally:
        for writer in writers:
            writer.process.kill()
        cluster.kill()


def only_writer_on_a_follower_is_never_busy(workspace):
    """BEGIN; SELECT; INSERT; COMMIT without a busy timeout, and nothing is tried again."""
    cluster = Cluster(workspace, 3, STEADY)
    program = Python(workspace.path)
    try:
        for server in cluster.servers[:2]:
            server.start()
        program.ask("SELECT hql_start(?)", cluster.config(3))
        program.ask("SELECT hql_wait_healthy(60000)")
        if program.ask("SELECT hql_leader()") == [[3]]:
            cluster.servers[2].run("status", "--wait", "redundant")
            program.ask("SELECT hql_transfer_leader(1)")
        program.open("app", "file:app.db?vfs=hiqlite")
        program.ask("CREATE TABLE t(n)", on="app")
        program.ask("PRAGMA busy_timeout = 0", on="app")
        for number in range(scaled(100, 3000, 30000)):
            program.ask("BEGIN", on="app")
            assert program.ask("SELECT count(*) FROM t", on="app") == [[number]]
            program.ask("INSERT INTO t VALUES (?)", number, on="app")
            program.ask("COMMIT", on="app")
    finally:
        program.kill()
        cluster.kill()


SCENES = scenes(only_writer_on_a_follower_is_never_busy, slow=(three_programs_write_while_leaders_change, five_nodes_write_to_ten_databases))
