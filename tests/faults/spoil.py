"""Canaries: each function plants one anomaly in a copy of a real, legal history of one key. The checker must reject the result.

A function returns false when the history has no place for its anomaly. The last operation of a history, except a lock's, is the final read.
"""
import copy
import dataclasses
import itertools

from history import CURRENT, OK

SAMPLES_MAX = 3  # of each anomaly


def acknowledged(ops, f):
    return [op for op in ops if op.f == f and op.outcome == OK]


def lost_write(ops):
    for op in acknowledged(ops, "append"):
        if ops[-1].out.endswith(op.arg):
            ops[-1].out = ops[-1].out.removesuffix(op.arg)
            return True
    return False


def double_apply(ops):
    for op in acknowledged(ops, "append"):
        ops[-1].out += op.arg
        return True
    return False


def failed_write_applied(ops):
    for op in acknowledged(ops, "append"):
        ops.remove(op)
        return True
    return False


def stale_read(ops):
    """The value was true once. Only the real-time order forbids it."""
    for write, read in itertools.product(acknowledged(ops, "append"), acknowledged(ops[:-1], "read")):
        if write.end < read.call:
            read.out = read.out.partition(write.arg)[0]
            return True
    return False


def stale_cache_read(ops):
    puts = [op for op in ops if op.f in ("put", "cas") and op.out == "1"]
    for old, new, read in itertools.product(puts, puts, acknowledged(ops, "read")):
        if old.end < new.call and new.end < read.call:
            read.out = old.arg
            return True
    return False


def lost_increment(ops):
    """Two holders of a lock have read the same value."""
    adds = [op for op in acknowledged(ops, "add") if op.how == "counter under a lock" and op.out]
    if len(adds) > 1:
        adds[1].out = adds[0].out
    return len(adds) > 1


def double_increment(ops):
    if all(op.outcome == OK for op in ops):
        for op in acknowledged(ops, "add"):
            ops[-1].out = str(int(ops[-1].out) + int(op.arg))
            return True
    return False


def lost_insert(ops):
    ops[-1].out = "0"
    return bool(acknowledged(ops, "add"))


def double_insert(ops):
    return double_increment(ops)


def two_lock_holders(ops):
    unlocks = {op.arg: op for op in acknowledged(ops, "unlock") if op.out == "1"}
    for first, second in itertools.permutations(acknowledged(ops, "lock"), 2):
        if first.arg in unlocks and int(second.arg) > int(first.arg):
            second.call, second.end = first.end + 1, unlocks[first.arg].call - 1
            return True
    return False


def stale_fence_accepted(ops):
    for unlock, fence in itertools.product(acknowledged(ops, "unlock"), acknowledged(ops, "check")):
        if fence.arg == unlock.arg and unlock.end < fence.call:
            fence.out = "1"
            return True
    return False


ANOMALIES = {
    lost_write: "list", double_apply: "list", failed_write_applied: "list", stale_read: "list", stale_cache_read: "cache",
    lost_increment: "counter", double_increment: "counter", two_lock_holders: "lock", stale_fence_accepted: "lock",
    lost_insert: "insert", double_insert: "insert",
}


def spoiled_histories(anomaly, legal):
    """Up to SAMPLES_MAX (model, key, operations), made from those of `legal`."""
    copies = ((model, key, [copy.copy(op) for op in ops]) for model, key, ops in legal if model == ANOMALIES[anomaly])
    return list(itertools.islice((history for history in copies if anomaly(history[2])), SAMPLES_MAX))


def stale_current_reads(ops):
    """{model: a read at the level `current` and the acknowledged write that it lacks}."""
    writes = {(op.model, op.key): op for op in reversed(ops) if op.f in ("append", "add") and op.acknowledged}
    spoiled = {}
    for read in (op for op in ops if op.model == CURRENT and op.f not in spoiled):
        if (write := writes.get((read.f, read.key))) and write.end < read.call:
            spoiled[read.f] = [write, dataclasses.replace(read, out=read.out.partition(write.arg)[0] if read.f == "list" else "0")]
    return spoiled


def sightings_of_lost_writes(ops, lists):
    """{how: a real sighting of that kind, moved to a write that never committed}"""
    lost = next((op for op in ops if op.f == "append" and op.key not in lists), None)
    sightings = {op.how: op for op in ops if op.model == "sighting" and lost}
    return {how: [lost, dataclasses.replace(op, key=lost.key, arg=lost.arg if op.f == "read" else "")] for how, op in sightings.items()}


def spoiled_increments(state):
    """{anomaly: state} for increments.py."""
    def with_step(step):
        return {"increments": state["increments"] | {"<spoiled>": state["tally"] + step}, "tally": state["tally"] + step}
    return {"lost update": with_step(0), "doubled update": with_step(2), "counter without its last update": state | {"tally": state["tally"] - 1}}


def spoiled_changes(commits):
    """{anomaly: commits} for the check of /changes."""
    at = len(commits) // 2
    before, (one, other), after = commits[:at], commits[at:at + 2], commits[at + 2:]
    return {
        "missing commit": [*before, other, *after],
        "repeated commit": [*before, one, one, other, *after],
        "swapped commits": [*before, other, one, *after],
        "missing last commit": commits[:-1],
    }
