"""What the test and the benchmark of large transactions share: a host program that leads, a database to import, and peaks of memory."""
import json
import os
import random
import sqlite3

from harness import wait_until
from harness.hosts import Python


class Leader(Python):
    """A Python program that owns node 1 of `cluster` (None: an embedded node) and leads. `server` runs commands on it, and asks for its status."""

    def __init__(self, directory, cluster=None):
        super().__init__(directory, errors=os.path.join(directory, "host.err"))
        self.server = cluster.servers[0] if cluster else None
        self.ask("SELECT hql_start(?)", cluster.config(1) if cluster else json.dumps({"data_dir": os.path.join(directory, "data1")}))
        if cluster:
            self.server.process = self.process
            self.lead(cluster)

    def lead(self, cluster):
        cluster.wait_healthy()
        if cluster.leader() is not self.server:
            self.ask("SELECT hql_transfer_leader(1)")
        wait_until(lambda: cluster.leader() is self.server, "node 1 to lead")

    def begin(self, sql, *parameters, on=""):
        """Sends a statement; the program can do nothing else before take_answer()."""
        self.send(json.dumps({"on": on, "sql": sql, "parameters": parameters}))


class Memory:
    """The peak of each process from now on, over what it has now (VmHWM, VmRSS)."""

    def __init__(self, pids):
        self.before = {}
        for pid in pids:
            with open(f"/proc/{pid}/clear_refs", "w", encoding="ascii") as reset:
                reset.write("5")
            self.before[pid] = self.read(pid, "VmRSS")

    @staticmethod
    def read(pid, name):
        with open(f"/proc/{pid}/status", encoding="ascii") as status:
            return next(int(line.split()[1]) for line in status if line.startswith(name)) / 1024

    def more(self):
        """MiB, in the order of the pids."""
        return [round(self.read(pid, "VmHWM") - before) for pid, before in self.before.items()]


def make_source(path, megabytes):
    """A plain database of about that size. Half of each row is random, so it compresses a little, as data of people does."""
    db = sqlite3.connect(path)
    db.execute("PRAGMA synchronous=OFF")
    db.execute("CREATE TABLE t(id INTEGER PRIMARY KEY, a, b)")
    dice = random.Random(1)
    rows = ((dice.randbytes(500), f"{i:0500d}") for i in range(megabytes * 1000))
    db.executemany("INSERT INTO t(a, b) VALUES (?, ?)", rows)
    db.commit()
    db.close()
