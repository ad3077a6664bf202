"""Each rule of freshness.py can fail: small histories of one list and one counter."""
import unittest

from freshness import STALE, UNCOMMITTED, WENT_BACK, wrong_reads
from history import CURRENT, FAILED, NEVER, OK, UNKNOWN, Op

# What a key holds after none, one and both of its writes.
VALUES = {"list": ("", "<a>", "<a><b>"), "counter": (0, 5, 12)}
WRITES = {"list": ("append", "<a>", "<b>"), "counter": ("add", "5", "7")}


def verdicts(model, reads, commits=2, **second):
    """One write runs from 10 to 20, and one from 30 to 60; `second` changes that one. A read is (node, call, writes seen), and takes 2."""
    f, *args = WRITES[model]
    done = {"outcome": OK, "acknowledged": True}
    ops = [Op(model, "k", f, args[0], call=10, end=20, **done), Op(model, "k", f, args[1], **{"call": 30, "end": 60, **done, **second})]
    ops += [Op(CURRENT, "k", model, out=str(VALUES[model][seen]), node=node, call=call, end=call + 2, outcome=OK) for node, call, seen in reads]
    return [kind for kind, _ in wrong_reads(ops, {model: {"k": VALUES[model][commits]}})]


class Freshness(unittest.TestCase):
    def check(self, expected, reads, **more):
        self.assertEqual({model: verdicts(model, reads, **more) for model in VALUES}, dict.fromkeys(VALUES, expected))

    def test_Read_WithoutAnAcknowledgedWrite_IsRejected(self):
        self.check([STALE], [(1, 21, 0)])
        self.check([STALE], [(1, 61, 1)])

    def test_Read_WithoutAWriteThatAnAcknowledgedOneFollows_IsRejected(self):
        for model, out in (("list", None), ("counter", "12")):
            f, first, second = WRITES[model]
            ops = [Op(model, "k", f, first, call=10), Op(model, "k", f, second, out=out, call=30, end=40, outcome=OK, acknowledged=True),
                   Op(CURRENT, "k", model, out={"list": "<a>", "counter": "7"}[model], call=50, end=52, outcome=OK)]
            self.assertEqual([kind for kind, _ in wrong_reads(ops, {model: {"k": VALUES[model][2]}})], [STALE], model)

    def test_Read_OfAWriteThatNeverCommits_IsRejected(self):
        for outcome in (FAILED, UNKNOWN):
            self.check([UNCOMMITTED], [(1, 40, 2)], commits=1, outcome=outcome, acknowledged=False, end=NEVER)

    def test_Read_OfALaterWrite_IsRejected(self):
        self.check([UNCOMMITTED], [(1, 22, 2)])

    def test_Read_ThatGoesBackOnOneNode_IsRejected(self):
        self.check([WENT_BACK], [(1, 40, 2), (1, 50, 1)])

    def test_Read_ThatGoesBackOnAnotherNode_IsAccepted(self):
        self.check([], [(1, 40, 2), (2, 50, 1)])

    def test_Read_ThatOverlapsTheNewerOne_IsAccepted(self):
        self.check([], [(1, 40, 2), (1, 41, 1)])

    def test_Read_ThatBeginsBeforeTheAcknowledgement_IsAccepted(self):
        self.check([], [(1, 19, 0), (1, 59, 1), (1, 62, 2)])

    def test_Read_WithoutAWriteThatEndedWithAnError_IsAccepted(self):
        self.check([], [(1, 70, 1)], acknowledged=False)  # HQL_COMMITTED
        self.check([], [(1, 70, 1)], acknowledged=False, outcome=UNKNOWN, end=NEVER)
