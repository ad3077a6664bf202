"""Two lives on three nodes, under a site that reads and writes throughout: one large database, and many small ones.

docs/internals/test-suites.md ("Lives at scale") has the steps and the variables.
"""
import contextlib
import os
import shutil
import types

from harness import PATIENCE, STEADY, patient, scenes
from harness.steady_writer import copies_of
from scale import documents
from scale.deployment import OTHER, Large, Many, database_of
from scale.meter import MIB
from scale.probes import ON_DATA, ON_OTHER, SINGLETON, Probes, Request, during, failed_requests, grouped, longest_waits, wrong_writes

STEPS = ("migration", "vacuum", "replace", "backup", "restore")
MEMORY_MAX = 256 * MIB
ROUND_TRIP_S = 0.03
INTERRUPTIBLE_BYTES = 1000 * MIB  # a snapshot of this size lasts for many polls
FAILURES_SHOWN = 100


class Life:
    def __init__(self, deployment, chosen=STEPS, busy_s=10):
        self.deployment, self.servers, self.is_large = deployment, deployment.cluster.servers, isinstance(deployment, Large)
        self.chosen = [name for name in STEPS if name in chosen and (self.is_large or name != "vacuum")]
        self.probes = Probes(deployment, busy_s, pause_s=0.5)
        self.steps, self.failures, self.checksums, self.restored = {}, [], {}, None

    def live(self):
        work = {"generate": self.generate, "start": self.start, "import": self.adopt, **{name: getattr(self, name) for name in self.chosen},
                "compare": self.compare}
        with contextlib.closing(self.deployment):
            try:
                for name, action in work.items():
                    self.step(name, action)
            finally:
                failures = self.all_failures()
                print("", *(f"{name:10}{step}" for name, step in self.steps.items()), sep="\n")
                print(*(f"FAILED {line}" for line in failures[:FAILURES_SHOWN]), sep="\n", flush=True)
        assert not failures, f"{len(failures)} failures; the first: {failures[0]}"

    def step(self, name, action):
        try:
            with self.deployment.step(name) as self.steps[name]:
                action()
                self.probes.wait_for_round()
                if term := self.deployment.status(self.deployment.first).get("term"):
                    self.deployment.say(f"ends in Raft term {term}")
        finally:
            for line in longest_waits(during(self.probes.read(), self.deployment.meter)):
                print(line, flush=True)

    def all_failures(self):
        steps = self.steps.values()
        locking = [step for step in steps if self.is_large and step.name in ("migration", "vacuum")]
        memory = [f"{step.name}: the node in {node} used {peak // MIB} MiB"
                  for step in steps for node, peak in step.memory.items() if peak >= MEMORY_MAX]
        return memory + self.probes.failures + self.probes.singleton_restarts() + failed_requests(self.probes.read(), steps, locking) + self.failures

    def generate(self):
        self.deployment.generate()
        read = documents.read_as_migrated if "migration" in self.chosen else documents.read
        self.checksums = {OTHER: None} | {path: read(self.deployment.operator / path)[0] for path in self.deployment.paths}

    def start(self):
        self.deployment.start()
        self.probes.start(self.servers[0], SINGLETON)  # it runs on the node that is never replaced
        self.probes.wait_for_round()
        for server in self.servers[1:]:
            self.probes.start(server, SINGLETON)
        for server in self.servers:
            self.probes.start(server, ON_OTHER)

    def adopt(self):
        self.deployment.adopt()
        for server in self.servers:
            self.probes.start(server, ON_DATA)

    def migration(self):
        if self.is_large:
            self.deployment.compact()  # frees disk space
        self.deployment.migrate()

    def vacuum(self):
        self.deployment.compact()
        self.deployment.vacuum()

    def replace(self):
        deployment = self.deployment
        deployment.compact()
        server = deployment.spare_node()
        self.probes.stop(server)
        shutil.rmtree(self.probes.folder(server))
        deployment.wipe(server)
        del deployment.meter.disk[os.path.basename(server.data_dir)]  # the peak is that of the new node
        deployment.say(f"node {server.node_id} is wiped")
        if not self.is_large:
            deployment.join(server)
        elif not deployment.join_with_restart(server) and deployment.size > INTERRUPTIBLE_BYTES:
            self.failures.append("replace: the status never showed half of the snapshot, so the restart came too late")
        deployment.say(f"node {server.node_id} votes; its last snapshot events: {copies_of(server)[-10:]}")
        for probes in (SINGLETON, ON_OTHER, ON_DATA):
            self.probes.start(server, probes)

    def backup(self):
        self.deployment.back_up()

    def restore(self):
        self.restored = self.deployment.restore()

    def compare(self):
        for server in reversed(self.servers):  # the singleton last, or another launcher would start it
            self.probes.stop(server)
        self.deployment.settle()
        self.deployment.wait(self.compare_digests, "equal applied indexes")
        for server in self.servers:
            self.deployment.stop_node(server)
        writes = grouped([request for request in self.probes.read() if request.probe.startswith("write")], lambda request: request.path)
        for server in self.servers:
            self.check_copy(f"node {server.node_id}", server.file(""), writes)
        if self.restored:
            self.check_copy("the restored copy", self.restored, writes, self.steps["backup"])

    def compare_digests(self):
        """False while the nodes show different indexes."""
        copies = [server.status()["databases"] for server in self.servers]
        if len({frozenset((row["name"], row["applied_index"]) for row in rows) for rows in copies}) > 1:
            return False
        for name, rows in grouped([row for copy in copies for row in copy], lambda row: row["name"]).items():
            if {(row["state"], row["digest"]) for row in rows} != {("ok", rows[0]["digest"])}:
                self.failures.append(f"the copies of {name} differ: {rows}")
        return True

    def check_copy(self, name, folder, writes, backup=None):
        for path, expected in self.checksums.items():
            checksum, tokens = documents.read(os.path.join(folder, database_of(path)))
            wrong = wrong_writes(writes[path], tokens, backup) + ([] if checksum == expected else ["wrong documents"])
            self.failures += [f"{name}: {path} has {what}" for what in wrong]
        self.deployment.say(f"{name} is compared with the original and {sum(map(len, writes.values())):,} writes")


def chosen_steps():
    """The import is part of every life."""
    chosen = os.environ.get("HQL_SCALE_STEPS", "").split() or STEPS
    assert set(chosen) <= {"import", *STEPS}, f"HQL_SCALE_STEPS: the steps are import {' '.join(STEPS)}"
    return [*chosen, "backup"] if "restore" in chosen else chosen


def large(workspace):
    Life(Large(workspace, int(os.environ.get("HQL_SCALE_MB") or 5000)), chosen_steps()).live()


def many(workspace):
    databases, imported = int(os.environ.get("HQL_SCALE_DATABASES") or 10_000), int(os.environ.get("HQL_SCALE_IMPORTED") or 1000)
    Life(Many(workspace, databases, "", ROUND_TRIP_S, imported), chosen_steps()).live()


def large_sample(workspace):
    Life(Large(workspace, 12, patient(STEADY)), busy_s=PATIENCE).live()


def many_sample(workspace):
    Life(Many(workspace, 8, patient(STEADY), ROUND_TRIP_S, imported=3), busy_s=PATIENCE).live()


def checks_reject_a_spoiled_record(_):
    def write(token, began, error=""):
        return Request("write_data", 1, 1, "large.db", token, began, began + 1, error)
    step = types.SimpleNamespace(name="step", began=10, ended=20)
    busy, unknown = write("busy", 12, "SQLITE_BUSY: database is locked"), write("unknown", 12, "SQLITE_IOERR: disk I/O error")
    writes = [write("early", 1), busy, unknown, write("late", 30)]
    assert wrong_writes(writes, ["early", "unknown", "late"]) == wrong_writes(writes, ["early"], step) == []
    assert wrong_writes(writes, ["early", "early", "busy"]) == [
        "1 lost writes, such as late", "1 unexpected writes, such as busy", "1 doubled writes, such as early"]
    assert wrong_writes(writes, ["late"], step) == ["1 lost writes, such as early", "1 unexpected writes, such as late"]
    assert not failed_requests([busy], [step], [step])
    for request in (unknown, busy._replace(probe="read_data"), busy._replace(began=21, ended=22)):
        assert failed_requests([request], [step], [step])


SCENES = scenes(checks_reject_a_spoiled_record, slow=(large_sample, many_sample), soak=(large, many))
