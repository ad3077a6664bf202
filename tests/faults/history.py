"""The history of a run: how an application records it, and how it becomes one history per key for the checker.

Each application appends JSON lines to a file of its own. It records a call before it makes it, so a killed process leaves an open call.
Times are nanoseconds since the start of the run, by the monotonic clock that all processes of a machine share.
"""
import collections
import dataclasses
import glob
import itertools
import json
import os
import time

NEVER = 2**62  # the return time of an operation that may take effect at any time after its call
OK, FAILED, UNKNOWN = "ok", "failed", "unknown"
CURRENT = "current"  # the model of a read at that level


class Clock:
    def __init__(self, start=None):
        self.start = start or time.monotonic_ns()

    def now(self):
        return time.monotonic_ns() - self.start


@dataclasses.dataclass(slots=True)
class Op:
    model: str  # these five are explained in checker/models.go
    key: str
    f: str
    arg: str = ""
    expect: str = ""
    out: str | None = None
    how: str = ""  # the way through the product, such as "hql_execute"
    ttl_ns: int = 0  # of a lock
    client: str = ""
    node: int = 0
    call: int = 0
    end: int = NEVER
    outcome: str = UNKNOWN
    acknowledged: bool = False  # it returned without an error. After HQL_COMMITTED the outcome is OK too.

    def for_checker(self):
        return {"client": self.client, "call": self.call, "return": self.end, "f": self.f, "arg": self.arg, "expect": self.expect, "out": self.out}


class Recorder:
    """Any thread may call it: each line is one write to a file in append mode."""

    def __init__(self, folder, name, clock):
        self.fd = os.open(os.path.join(folder, f"history-{name}.jsonl"), os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o600)
        self.clock, self.numbers = clock, itertools.count()

    def write(self, **record):
        os.write(self.fd, json.dumps(record).encode() + b"\n")

    def begin(self, op):
        number = next(self.numbers)
        op.call = op.call or self.clock.now()
        self.write(begin=number, op={name: value for name in Op.__slots__ if (value := getattr(op, name)) and name not in ("end", "outcome")})
        return number

    def end(self, number, op, outcome):
        self.write(end=number, at=self.clock.now(), outcome=outcome, arg=op.arg, out=op.out, acknowledged=op.acknowledged)

    def whole(self, op):
        """An operation that has ended, and that has no effect."""
        self.write(whole={name: getattr(op, name) for name in ("model", "key", "f", "out", "how", "client", "node", "call", "end", "outcome")})

    def count(self, what):
        self.write(count=what)

    def violation(self, kind, text):
        self.write(violation=kind, text=f"at {self.clock.now() / 1e9:.3f} s, {text}")


def load(folder, report):
    """All operations of the run. Counts and violations go to `report`."""
    ops = []
    for path in sorted(glob.glob(os.path.join(folder, "history-*.jsonl"))):
        begun = {}
        with open(path, encoding="utf-8") as file:
            # The last line may be cut short by a kill, or still be written. Then its rest would come as another line.
            for record in map(json.loads, itertools.takewhile(lambda line: line.endswith("\n"), file)):
                if "begin" in record:
                    begun[record["begin"]] = Op(**record["op"])
                    ops.append(begun[record["begin"]])
                elif "end" in record:
                    op = begun.pop(record["end"])
                    op.outcome, op.arg = record["outcome"], record["arg"]
                    if op.outcome == OK:
                        op.end, op.out, op.acknowledged = record["at"], record["out"], record["acknowledged"]
                        report.counts[op.how] += 1
                elif "whole" in record:
                    ops.append(Op(**record["whole"]))
                    report.counts[ops[-1].how] += 1
                elif "count" in record:
                    report.counts[record["count"]] += 1
                else:
                    report.violation(record["violation"], record["text"])
    report.counts["unknown outcome"] = sum(op.outcome == UNKNOWN for op in ops)
    return ops


def by_key(ops, final_values, now, faults):
    """{(model, key): operations}. Each key ends with a read of its final value, if the run got that far.

    A failed operation is left out, so any trace of it makes the history illegal.
    """
    histories = collections.defaultdict(list)
    for op in (op for op in ops if op.model not in ("sighting", CURRENT)):  # sightings.py and freshness.py check these
        histories[op.model, op.key] += [op] if op.outcome == OK or (op.outcome == UNKNOWN and op.f not in ("read", "check")) else []
    for model, values in (final_values or {}).items():
        for key in values:
            histories.setdefault((model, key), [])
    for (model, key), kept in histories.items():
        if model == "lock":
            kept[:] = with_expiries(kept, faults)
        elif final_values:
            final = str(final_values[model].get(key, 0 if model in ("counter", "topic", "insert") else ""))
            kept.append(Op(model, key, "read", out=final, client="final state", call=now, end=now + 1, outcome=OK))
        if model == "list":
            # An open append that nobody has seen can always be ordered last. Without it the search is much shorter.
            kept[:] = [op for op in kept if op.outcome == OK or any(op.arg in (other.out or "") for other in kept)]
    return histories


def with_expiries(ops, faults):
    """Keeps the granted locks. Adds an open "expire" for each one that may have ended without an unlock.

    A lock may end after half of its time to live (the cluster's clock is coarse), or when a fault hits its node. Any earlier loss is illegal.
    """
    ops = [op for op in ops if op.arg]
    unlocked = {op.arg for op in ops if op.f == "unlock" and op.out == "1"}
    for op in [op for op in ops if op.f == "lock" and op.arg not in unlocked]:
        hits = [fault.begin for fault in faults if op.node in fault.nodes and fault.end >= op.call]
        earliest = max(op.call, min([op.call + op.ttl_ns // 2, *hits]))
        ops.append(Op("lock", op.key, "expire", op.arg, client=f"expiry of {op.arg}", call=earliest))
    return ops
