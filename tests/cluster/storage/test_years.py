"""A cluster that runs for years, in minutes: small budgets, so that each is used up many times. All nodes are restarted in turn under load; one stays
away, somebody reads for hours, one database is idle and another one stops again and again. Log, -wal and memory stay inside their budgets."""
import contextlib
import glob
import os
import sqlite3
import sys
import threading

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import STEADY, Cluster, read_plain, scaled, scenes, wait_until  # noqa: E402
from harness.hosts import Python, Refused  # noqa: E402
from harness.steady_writer import SHORT_LOGS, Writer, ask, check, copies_of  # noqa: E402

MIB = 1 << 20


class Client(threading.Thread):
    """A program that writes through the node of one server. As with a busy handler, what is busy is done again; nothing else may fail."""

    def __init__(self, folder, server, number):
        super().__init__(daemon=True)
        self.folder, self.server, self.number = folder, server, number
        self.rows, self.busy, self.failure = 0, 0, None
        self.turn, self.ended = threading.Lock(), False  # its server is restarted while somebody else has the turn

    def run(self):
        host = None
        try:
            while not self.ended:
                with self.turn:
                    if host is None or host.process.poll() is not None or self.reconnect:
                        host = Python(self.folder, errors=os.path.join(self.folder, f"client{self.number}.log"))
                        host.ask("SELECT hql_remote(?)", "unix:" + self.server.data_dir)
                        self.reconnect = False
                    try:
                        host.ask("SELECT hql_execute('INSERT INTO t VALUES (?, ?)', ?, ?)", self.number * 1_000_000 + self.rows, "x" * 100)
                        self.rows += 1
                    except Refused as refused:
                        if refused.code is None or refused.code & 0xFF != sqlite3.SQLITE_BUSY:
                            raise
                        self.busy += 1
        except Exception as error:
            self.failure = error
        finally:
            if host:
                host.kill()

    reconnect = False


def rolling_restart_under_load(workspace):
    cluster = Cluster(workspace, 3, STEADY).start()
    clients = []
    try:
        cluster.servers[0].run("status", "--wait", "redundant")
        cluster.leader().execute("CREATE TABLE t(id INTEGER PRIMARY KEY, v)")
        clients = [Client(workspace.path, server, number) for number, server in enumerate(cluster.servers, 1)]
        for client in clients:
            client.start()
        written = lambda: sum(client.rows for client in clients)
        for _ in range(scaled(1, 10, 100)):
            for client in clients:
                other = cluster.servers[client.number % 3]
                other.run("status", "--wait", "redundant")
                before = written()
                wait_until(lambda: written() > before + 30 or any(each.failure for each in clients), "writes")
                with client.turn:
                    client.server.stop()
                    client.server.start()
                    client.reconnect = True
        for client in clients:
            client.ended = True
            client.join()
            assert client.failure is None, f"client of node {client.number}: {client.failure}"
        print(f"{written()} rows, {sum(client.busy for client in clients)} times busy")
        cluster.wait_equal()
        for server in cluster.servers:
            assert read_plain(server.file(), "SELECT count(*) FROM t") == [str(written())], server.node_id
        cluster.stop()
    finally:
        for client in clients:
            client.ended = True
        cluster.kill()


def resident(server):
    with open(f"/proc/{server.process.pid}/status", encoding="ascii") as status:
        return next(int(line.split()[1]) * 1024 for line in status if line.startswith("VmRSS"))


def log_bytes(server):
    total = 0
    for path in glob.glob(os.path.join(server.data_dir, "log", "*")):
        with contextlib.suppress(FileNotFoundError):  # the node has just removed it
            total += os.path.getsize(path)
    return total


def years_in_minutes(workspace):
    # log_keep is 1 MiB, wal_file_max is 1 MiB, and a segment has 256 KiB; a row has 3,000 bytes.
    cluster = Cluster(workspace, 4, SHORT_LOGS + "scrub_interval_ms = 1000\n").start().wait_healthy()
    writer = reader = None
    try:
        cluster.leader().execute("CREATE TABLE idle(x)", db="idle.db")
        cluster.leader().execute("CREATE TABLE t(v)", db="ill.db")
        cluster.leader().execute("INSERT INTO t VALUES (hex(randomblob(40000)))", db="ill.db")
        cluster.wait_equal("ill.db")
        leader = cluster.leader()
        read, ill, dead = cluster.followers()
        wait_until(lambda: os.path.getsize(ill.file("ill.db")) > 10 * 4096, "a checkpoint of ill.db")
        writer = Writer(cluster, read)
        writer.until(200)
        dead.kill()
        reader = sqlite3.connect(f"file:{read.file()}?mode=ro", uri=True)
        seen = reader.execute("BEGIN") and reader.execute("SELECT count(*) FROM t").fetchone()[0]
        alive = [leader, read, ill]
        at_first, worst, stops = {server: resident(server) for server in alive}, {}, 0
        rows = scaled(4000, 200000, 2000000)  # 12 MB: each budget 12 times
        while writer.rows < rows:
            goal = min(rows, writer.rows + 1000)
            if stops < 10 and sum("is repaired" in text for text in copies_of(ill)) == stops:
                stops += 1
                with open(ill.file("ill.db"), "r+b") as file:  # it stops, and is mended; another page each time, since a mended one is in the -wal
                    file.seek((stops + 4) * 4096 + 100)
                    file.write(os.urandom(8))
            writer.until(goal)
            for server in alive:
                wal = os.path.getsize(server.file() + "-wal") if server is not read else 0  # the reader keeps that one
                now = (log_bytes(server), wal, resident(server) - at_first[server])
                worst[server] = tuple(map(max, now, worst.get(server, now)))
        assert reader.execute("SELECT count(*) FROM t").fetchone()[0] == seen
        reader.close()
        print("most of log, -wal and more memory, MiB:", [[round(each / MIB, 1) for each in worst[server]] for server in alive])
        for server in alive:
            log, wal, memory = worst[server]
            assert log < 5 * MIB, f"node {server.node_id}: {log} bytes of log"
            assert wal < 3 * MIB, f"node {server.node_id}: {wal} bytes of -wal"
            assert memory < 64 * MIB, f"node {server.node_id}: {memory} bytes more memory"
        wait_until(lambda: sum("is repaired" in text for text in copies_of(ill)) >= stops > 0, "ill.db to be mended")
        wait_until(lambda: os.path.getsize(read.file() + "-wal") < 3 * MIB or writer.rows > 2 * rows, "the -wal to begin anew")
        dead.start()
        leader.run("status", "--wait", "redundant")
        check(cluster, writer.stop())
        cluster.wait_equal("ill.db")
        cluster.wait_equal("idle.db")
        cluster.stop()
    finally:
        if writer:
            writer.ended = True
        cluster.kill()


def connected_node_loses_to_the_budget(workspace):
    """It stands still longer than the log waits for it. An event on the leader says so before the copy begins."""
    cluster = Cluster(workspace, 3, SHORT_LOGS).start().wait_healthy()
    writer = None
    try:
        leader = cluster.leader()
        slow = cluster.followers()[0]
        writer = Writer(cluster, leader)
        told = lambda: ask(leader, "SELECT text FROM hql_events WHERE kind = 'log'")
        while not told():
            slow.pause()
            before = writer.rows
            writer.until(before + 1200)
            slow.go_on()
            slow.run("status", "--wait", "healthy")
        text = told()[0]
        assert f"node {slow.node_id} (" in text and "log_keep is 1.0 MiB" in text and "needs a snapshot transfer" in text, text
        check(cluster, writer.stop())
        cluster.stop()
    finally:
        if writer:
            writer.ended = True
        cluster.kill()


SCENES = scenes(connected_node_loses_to_the_budget, slow=(rolling_restart_under_load, years_in_minutes))
