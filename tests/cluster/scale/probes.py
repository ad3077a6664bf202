"""Runs programs/probe.py under `hiqlite run` on the nodes, and judges its record."""
import collections
import json

from harness import BIN
from scale.deployment import OTHER, PROGRAMS, PYTHON
from scale.meter import time_of_day

Request = collections.namedtuple("Request", "probe node pid path token began ended error")
Launcher = collections.namedtuple("Launcher", "server probes process")
ON_DATA = ("read_data", "write_data")
ON_OTHER = ("read_other", "write_other", "read_http", "write_http", "lock", "ready")
SINGLETON = ("write_singleton",)


def grouped(requests, key):
    groups = collections.defaultdict(list)
    for request in requests:
        groups[key(request)].append(request)
    return groups


def during(requests, step):
    return [request for request in requests if request.began < step.ended and request.ended > step.began]


def longest(requests):
    return max(requests, key=lambda request: request.ended - request.began)


def longest_waits(requests):
    for probe, some in sorted(grouped(requests, lambda request: request.probe).items()):
        worst = longest(some)
        yield (f"    {probe:16}{worst.ended - worst.began:7.2f} s at {time_of_day(worst.began)} on node {worst.node}; "
               f"{len(some):,} requests, {sum(bool(request.error) for request in some):,} errors")


def failed_requests(requests, steps, locking):
    """A line for each step, probe and kind of error. The steps in `locking` hold the write lock of the data."""
    def allowed(request):
        return request.probe == "write_data" and request.error.startswith("SQLITE_BUSY:") and any(during([request], step) for step in locking)

    def kind(request):
        return [step.name for step in steps if step.began <= request.ended][-1], request.probe, request.error[:30]
    failed = [request for request in requests if request.error and not allowed(request)]
    return [f"{step}: {probe} failed {len(some)} times on nodes {sorted({request.node for request in some})}, "
            f"first at {time_of_day(some[0].ended)}: {some[0].error}" for (step, probe, _), some in grouped(failed, kind).items()]


def wrong_writes(writes, tokens, backup=None):
    """Compares the tokens of a database with the record. A restored database has the state of some moment in the step `backup`."""
    required = {write.token for write in writes if not write.error and (not backup or write.ended < backup.began)}
    possible = {write.token for write in writes if not write.error.startswith("SQLITE_BUSY") and (not backup or write.began < backup.ended)}
    found = {"lost": required - set(tokens), "unexpected": set(tokens) - possible,
             "doubled": {token for token, count in collections.Counter(tokens).items() if count > 1}}
    return [f"{len(some)} {what} writes, such as {min(some)}" for what, some in found.items() if some]


class Probes:
    def __init__(self, deployment, busy_s, pause_s):
        self.deployment, self.busy_s, self.pause_s = deployment, busy_s, pause_s
        self.record = deployment.folder / "requests.jsonl"
        self.record.touch()
        self.offset, self.requests, self.launchers, self.failures = 0, [], [], []

    def folder(self, server):
        return self.deployment.folder / f"site{server.node_id}"

    def start(self, server, probes):
        deployment = self.deployment
        settings = {"record": str(self.record), "node": server.node_id, "api": deployment.api[server], "busy_s": self.busy_s,
                    "pause_s": self.pause_s, "path": deployment.path, "count": deployment.count, "rows": deployment.rows}
        options = ["--db", deployment.mapping, "--no-functions"] if probes[0] in ON_DATA else ["--db", OTHER]
        if probes == SINGLETON:
            options += ["--singleton", "scheduler"]
        process = deployment.spawn(self.folder(server), f"{self.folder(server)}.log", BIN, "run", "-c", server.config, "--attach", *options,
                                   "--", *PYTHON, PROGRAMS / "probe.py", json.dumps(settings), *probes)
        self.launchers.append(Launcher(server, probes, process))

    def read(self):
        with open(self.record, "rb") as file:
            file.seek(self.offset)
            lines = [line for line in file.read().splitlines(keepends=True) if line.endswith(b"\n")]
        self.offset += sum(map(len, lines))
        self.requests += [Request(*json.loads(line)) for line in lines]
        return self.requests

    def note_ended_launchers(self):
        for launcher in [launcher for launcher in self.launchers if launcher.process.poll() is not None]:
            self.launchers.remove(launcher)
            self.failures.append(f"{self.deployment.meter.name}: the launcher of {launcher.probes[0]} on node {launcher.server.node_id} "
                                 f"has ended with {launcher.process.returncode}")

    def wait_for_round(self):
        """Waits until each probe has ended one more request. So no step passes unwatched, and no hanging request stays out of the record."""
        def key(probe, node):
            return probe if probe in SINGLETON else (probe, node)

        def complete():
            self.note_ended_launchers()
            seen = {key(request.probe, request.node) for request in self.read()[known:]}
            return all(key(probe, launcher.server.node_id) in seen for launcher in self.launchers for probe in launcher.probes)
        known = len(self.read())
        self.deployment.wait(complete, "a request of each probe")

    def stop(self, server):
        self.note_ended_launchers()
        processes = [launcher.process for launcher in self.launchers if launcher.server is server]
        self.launchers = [launcher for launcher in self.launchers if launcher.server is not server]
        for process in processes:
            process.terminate()
        self.deployment.wait(lambda: all(process.poll() is not None for process in processes), "the end of the programs")

    def singleton_restarts(self):
        runs = grouped([request for request in self.read() if request.probe in SINGLETON], lambda request: request.pid)
        return [f"the singleton started again at {time_of_day(first.began)} on node {first.node}" for first, *_ in list(runs.values())[1:]]
