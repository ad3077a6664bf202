"""Applications for test_power.py that provoke group commit, and the check of their history. Both are those of the fault test (tests/faults)."""
import json
import os
import sys

from harness import EXTENSION, PATIENCE, host_environment
from harness.hosts import Driver

FAULTS = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "faults")
sys.path.append(FAULTS)
import history  # noqa: E402
from final_state import rows_of  # noqa: E402
from increments import wrong_increments  # noqa: E402
from porcupine import Porcupine  # noqa: E402
from report import Report  # noqa: E402
from sightings import false_sightings  # noqa: E402
from workloads import SCHEMA  # noqa: E402
from writers import Writers  # noqa: E402


class Applications:
    """Two for each node: the first one runs it, and the second one attaches."""

    def __init__(self, cluster, seed):
        self.cluster, self.seed, self.running, self.starts = cluster, seed, [], 0
        self.clock, self.report, self.porcupine = history.Clock(), Report(cluster.dir), Porcupine(cluster.dir)

    def start(self):
        for server in self.cluster.servers * 2:
            self.starts += 1
            words = [EXTENSION, server.config, server.node_id, f"n{server.node_id}p{self.starts}", self.seed, self.clock.start, "Writers"]
            self.running.append(Driver(["/usr/bin/python3", "-B", os.path.join(FAULTS, "application.py"), *map(str, words)], self.cluster.dir,
                                       host_environment(HQL_LOG_LEVEL="info"), server.log_path))
            self.running[-1].line()
        for server in self.cluster.servers:
            server.run("status", "--wait", "healthy", "--timeout", str(int(PATIENCE * 1000)))

    def create_tables(self):
        for statement in SCHEMA:
            self.cluster.servers[0].execute(statement)

    def write(self):
        """Returns when every client has worked."""
        for app in self.running:
            app.send(f"go\nprove {2 * PATIENCE}")
        late = [client for app in self.running for client in json.loads(app.line())]
        assert not late, f"clients do not work: {late}"
        for app in self.running:
            app.send("resume")

    def kill(self):
        """Returns a function that waits for their end. The attached ones go first, or they would start a replacement server."""
        killed, self.running = self.running[::-1], []
        for app in killed:
            if app.process.poll() is not None:
                self.report.violation("an application ended by itself", f"{app.process.args}: {app.process.returncode}")
            app.process.kill()
        return lambda: [app.process.communicate() for app in killed]

    def check(self):
        """While nobody writes."""
        for server in self.cluster.servers:
            server.execute("SELECT hql_barrier()")
        first, *others = (rows_of(server.file(), self.report) for server in self.cluster.servers)
        if any(other != first for other in others):
            self.report.violation("nodes differ", "in their rows")
        ops = history.load(self.cluster.dir, self.report)
        self.porcupine.check(history.by_key(ops, {model: first[model] for model in ("list", "insert")}, self.clock.now(), []), self.report)
        for text in false_sightings(ops, first["list"]):
            self.report.violation("saw what never committed", text)
        for text in wrong_increments(first):
            self.report.violation("an increment was lost or doubled", text)
        self.report.counts["writes"] = sum(self.report.counts[how] for how in Writers.COUNTED)
        self.report.require({"writes": 1, "linearizable operations": 1})
        self.report.conclude(self.seed)
