"""Checks reads at the level `current` against the times of acknowledgements. They need not be linearizable, so Porcupine does not get them.

Lists only grow, and counters only rise. So each value has a place in the life of its key: the length of the list, or the number itself.

    stale         a read lacks a write that was acknowledged before the read began
    uncommitted   a read has what the commits did not leave, or what nobody had written yet
    went back     a read has less than one that had ended on the same node before it began
"""
import bisect
import collections
import itertools

from history import CURRENT, FAILED, OK
from sightings import WORD

STALE, UNCOMMITTED, WENT_BACK = "a current read was stale", "a current read saw what was not committed", "a current read went back"


class HighestBefore:
    """Of (time, place) pairs: the highest place before a time, or 0."""

    def __init__(self, pairs):
        pairs = sorted(pairs)
        self.times = [time for time, _ in pairs]
        self.highest = [0, *itertools.accumulate((place for _, place in pairs), max)]

    def __call__(self, time):
        return self.highest[bisect.bisect_left(self.times, time)]


class ListKey:
    def __init__(self, writes, final):
        self.words = WORD.findall(final or "")
        places = {word: place for place, word in enumerate(self.words, 1)}
        self.acknowledged = HighestBefore((op.end, places.get(op.arg, len(places) + 1)) for op in writes if op.acknowledged)
        self.calls = {op.arg: op.call for op in writes}

    def place(self, read):
        return len(WORD.findall(read.out))

    def is_committed(self, read):
        seen = WORD.findall(read.out)
        return seen == self.words[:len(seen)] and all(self.calls.get(word, 0) <= read.end for word in seen)


class CounterKey:
    """An addition tells the new value, unless it is part of a transaction. Then only the sum of the amounts is known."""

    def __init__(self, writes, final):
        done = sorted((op for op in writes if op.acknowledged), key=lambda op: op.end)
        sums = itertools.accumulate(int(op.arg) for op in done)
        self.acknowledged = HighestBefore((op.end, max(total, int(op.out or 0))) for op, total in zip(done, sums, strict=True))
        self.writes, self.final = [op for op in writes if op.outcome != FAILED], final or 0

    def place(self, read):
        return int(read.out)

    def is_committed(self, read):
        return int(read.out) <= min(self.final, sum(int(op.arg) for op in self.writes if op.call <= read.end))


KEYS = {"list": ListKey, "counter": CounterKey}


def wrong_reads(ops, final):
    """Yields (kind, text) for each. `final` is {model: {key: value}}. The `f` of a read names the model of its key."""
    reads, writes = collections.defaultdict(list), collections.defaultdict(list)
    for op in ops:
        if op.model == CURRENT and op.outcome == OK:
            reads[op.f, op.key].append(op)
        elif op.f in ("append", "add"):
            writes[op.model, op.key].append(op)
    for (model, name), of_key in reads.items():
        key = KEYS[model](writes[model, name], final[model].get(name))
        seen_on = {node: HighestBefore((op.end, key.place(op)) for op in of_key if op.node == node) for node in {op.node for op in of_key}}
        for read in of_key:
            what = f"{read.how} of {read.client} from {read.call / 1e9:.6f} to {read.end / 1e9:.6f} s: {model} {name} was {read.out!r}"
            if not key.is_committed(read):
                yield UNCOMMITTED, f"{what}; in the end it is {final[model].get(name)!r}"
            elif key.place(read) < (place := key.acknowledged(read.call)):
                yield STALE, f"{what}, but it was acknowledged up to {place}"
            elif key.place(read) < (place := seen_on[read.node](read.call)):
                yield WENT_BACK, f"{what}, but this node had shown it up to {place}"
