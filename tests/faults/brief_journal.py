"""What happens in test_brief_soak.py: faults, requests and failures. It prints each failure with the fault of its time. Any thread calls it."""
import collections
import dataclasses
import datetime
import json
import os
import threading
import time

from brief_rules import is_stale, may_fail

TICK_S = 0.05


def clock(moment):
    return datetime.datetime.fromtimestamp(moment, datetime.UTC).strftime("%H:%M:%S.%f")[:-3]


def deposed_at(server):
    with open(server.log_path, encoding="utf-8", errors="replace") as log:
        return [datetime.datetime.fromisoformat(line.split()[0]).timestamp() for line in log if "no longer leader of term" in line]


@dataclasses.dataclass
class Fault:
    """The last three fields include the calm after it."""
    kind: str
    target: str = ""
    leader: int = 0
    planned_s: float = 0
    began: float = dataclasses.field(default_factory=time.time)
    lasted_s: float = 0
    new_terms: int = 0
    longest_request_s: float = 0
    test_stall_s: float = 0  # the longest time for which the test itself, and so every link, did not run

    def __str__(self):
        return (f"{self.kind} {self.target} at {clock(self.began)} for {self.lasted_s:.2f} s (planned {self.planned_s:.2f}), leader {self.leader}, "
                f"{self.new_terms} new terms, longest request {self.longest_request_s:.2f} s, test stalled {self.test_stall_s:.2f} s")


class Journal:
    def __init__(self, report, seed, servers):
        self.report, self.seed, self.servers = report, seed, servers
        self.lock = threading.RLock()
        self.faults, self.requests, self.judged_count, self.acknowledged_id = [Fault("no fault")], [], 0, 0
        threading.Thread(target=self.measure_stalls, daemon=True).start()

    def measure_stalls(self):
        while True:
            due = time.monotonic() + TICK_S
            time.sleep(TICK_S)  # tidy: allow(sleep) measures how late it wakes
            fault = self.faults[-1]
            fault.test_stall_s = max(fault.test_stall_s, time.monotonic() - due)

    def add(self, request):
        with self.lock:
            self.requests.append(request)
            if request.idiom != "read" and request.ids:
                self.acknowledged_id = max(self.acknowledged_id, *request.ids)
            fault = self.faults[-1]
            fault.longest_request_s = max(fault.longest_request_s, request.ended - request.began)

    def started(self, client):
        with self.lock:
            self.report.counts["singleton starts"] += client.is_singleton
            if client.is_singleton and self.report.counts["singleton starts"] > 1:
                self.violation("the singleton started again", f"on node {client.server.node_id}")

    def fault_at(self, moment):
        return next(fault for fault in reversed(self.faults) if fault.began <= moment)

    def describe(self, text, request):
        moment = request.ended if request else time.time()
        if request:
            text = (f"node {request.node}, {request.token}, {request.idiom}{' (open)' * request.was_open}, "
                    f"after {request.ended - request.began:.2f} s: {text}")
        return f"{clock(moment)} {text} [{self.fault_at(moment)}]"

    def violation(self, kind, text, request=None):
        with self.lock:
            self.report.violation(kind, text := self.describe(text, request))
            print(f"FAILURE {kind}: {text}", flush=True)

    def judge_new_requests(self):
        with self.lock:
            new, self.judged_count = self.requests[self.judged_count:], len(self.requests)
        self.save("requests.jsonl", new)
        for request in new:
            kind = "a failed request" if request.exit_status is None else "an ended program"
            if is_stale(request):
                self.violation("a stale read", f"saw id {request.ids[0]}, but {request.acknowledged_id} was acknowledged", request)
            elif not request.error:
                self.report.counts[request.idiom] += 1
            elif may_fail(request, self.fault_at(request.ended).began, deposed_at(self.servers[request.node - 1])):
                self.report.counts[f"{kind} on a deposed leader"] += 1
                print(f"ALLOWED {kind} on a deposed leader: {self.describe(request.error, request)}", flush=True)
            else:
                self.violation(kind, request.error, request)

    def save(self, name, records):
        with open(os.path.join(self.report.folder, name), "a", encoding="utf-8") as file:
            file.writelines(json.dumps(vars(record)) + "\n" for record in records)

    def end_round(self):
        self.judge_new_requests()
        self.save("faults.jsonl", self.faults[-1:])
        with self.lock:
            failures = sum(map(len, self.report.violations.values()))
        print(f"{time.time() - self.faults[0].began:5.0f} s, {len(self.requests):,} requests, {failures} failures: {self.faults[-1]}", flush=True)

    def print_summary(self):
        by_kind = collections.defaultdict(list)
        for fault in self.faults[1:]:
            by_kind[fault.kind].append(fault)
        for kind, faults in sorted(by_kind.items()):
            print(f"{kind}: {len(faults)} times, up to {max(each.lasted_s for each in faults):.2f} s, "
                  f"{sum(each.new_terms for each in faults)} new terms, longest request {max(each.longest_request_s for each in faults):.2f} s")
