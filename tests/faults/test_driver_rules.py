"""Each check of driver_rules.py can fail: a legal history is spoiled in one place."""
import unittest

import driver_rules as rules
from driver_rules import Call, Row

BUSY = {"error": "database is locked", "code": 5}
UNIQUE = {"error": "UNIQUE constraint failed: index 'claims'", "code": 2067}
UNKNOWN_OUTCOME = {"error": "disk I/O error", "code": 19466}


class Rules(unittest.TestCase):
    def setUp(self):
        self.calls = {call.token: call for call in (
            Call("one", "returning", ids=[1]),
            Call("two", "savepoints", ids=[2, 3]),
            Call("first", "increment", ids=[4], counted=1),
            Call("ended", "increment"),
            Call("third", "increment", ids=[6], counted=3),
            Call("busy", "transaction", **BUSY),
            Call("unknown", "transaction", **UNKNOWN_OUTCOME),
            Call("repeated", "commit_again", error="cannot commit - no transaction is active", code=1),
            Call("read", "read", rows=[[3, "two", 2], [2, "two", 1], [1, "one", 1]], fresh_id=3))}
        self.rows = [Row(1, "one", 1, None), Row(2, "two", 1, None), Row(3, "two", 2, None), Row(4, "first", 1, 1), Row(5, "ended", 1, 2),
                     Row(6, "third", 1, 3)]
        self.counter = 3

    def store(self, token, *parts):
        for part in parts:
            self.rows.append(Row(len(self.rows) + 1, token, part, None))

    def assert_finds(self, *kinds, pipeline="safe"):
        self.assertEqual([kind for kind, _ in rules.violations(self.calls.values(), self.rows, self.counter, pipeline)], list(kinds))

    def test_History_ThatIsLegal_IsAccepted(self):
        self.assert_finds()

    def test_Unknown_StoredWhole_IsAccepted(self):
        self.store("unknown", 1, 2)
        self.assert_finds()

    def test_Stored_ButMissing_IsRejected(self):
        self.calls["lost"] = Call("lost", "returning", ids=[6])
        self.assert_finds(rules.NOT_STORED)

    def test_Stored_Twice_IsRejected(self):
        self.store("one", 1)
        self.assert_finds(rules.NOT_STORED)

    def test_Stored_WithAnotherId_IsRejected(self):
        self.calls["one"].ids = [7]
        self.assert_finds(rules.NOT_STORED)

    def test_Stored_WithAnotherValue_IsRejected(self):
        self.calls["third"].counted = 2
        self.assert_finds(rules.NOT_STORED)

    def test_Stored_WithTheRowOfARolledBackSavepoint_IsRejected(self):
        self.calls["nested"] = Call("nested", "savepoints", ids=[7, 8])
        self.store("nested", 1, 0)
        self.assert_finds(rules.NOT_WHOLE)

    def test_Failed_ButStored_IsRejected(self):
        self.store("busy", 1, 2)
        self.store("repeated", 2)
        self.assert_finds(rules.LEFT_ROWS, rules.LEFT_ROWS)

    def test_LostWrite_ButStored_IsRejected(self):
        self.calls["unknown"].code = rules.LOST_WRITE
        self.assert_finds()
        self.store("unknown", 1, 2)
        self.assert_finds(rules.LEFT_ROWS)

    def test_Unknown_StoredInPart_IsRejected(self):
        self.store("unknown", 1)
        self.assert_finds(rules.NOT_WHOLE)

    def test_Unknown_StoredTwice_IsRejected(self):
        self.store("unknown", 1, 2, 1, 2)
        self.assert_finds(rules.NOT_WHOLE)

    def test_Row_OfNoCall_IsRejected(self):
        self.store("stranger", 1)
        self.assert_finds(rules.NOBODY_WROTE)

    def test_Increment_OfAStaleValue_IsRejected(self):
        self.calls["stale"] = Call("stale", "increment", ids=[7], counted=3)
        self.rows.append(Row(7, "stale", 1, 3))
        self.assert_finds(rules.LOST_INCREMENT)

    def test_Counter_ThatMissesAnIncrement_IsRejected(self):
        self.counter = 2
        self.assert_finds(rules.LOST_INCREMENT)

    def test_Read_OfARowThatNeverCommits_IsRejected(self):
        for row_id in (4, 7):  # another row has taken its id, or none has
            self.calls["read"].rows = [[row_id, "busy", 2]]
            self.assert_finds(rules.DIRTY_READ)

    def test_Read_OfHalfATransaction_IsRejected(self):
        self.calls["read"] = Call("read", "read", rows=[[2, "two", 1], [1, "one", 1]])
        self.assert_finds(rules.PARTIAL_READ)

    def test_Read_ThatMissesAnAcknowledgedRow_IsRejected(self):
        for rows in ([[1, "one", 1]], []):
            self.calls["read"].rows = rows
            self.assert_finds(rules.STALE_READ)

    def conflict_with(self, rival):
        self.calls |= {"rival": rival, "loser": Call("claim/loser", "insert", at_s=5, took_s=1, **UNIQUE)}

    def test_Conflict_WithACommittedRow_IsAccepted(self):
        self.conflict_with(Call("claim/rival", "insert", at_s=5.5, **UNKNOWN_OUTCOME))
        self.store("claim/rival", 1)
        self.assert_finds()

    def test_Conflict_WithARowThatNeverCommits_IsRejected(self):
        self.conflict_with(Call("claim/rival", "insert", at_s=4, **UNKNOWN_OUTCOME))
        self.assert_finds(rules.FALSE_CONFLICT, pipeline="full")

    def test_Conflict_ThatOnlyALaterWriteExplains_IsRejected(self):
        self.conflict_with(Call("claim/rival", "insert", at_s=7, ids=[7]))
        self.store("claim/rival", 1)
        self.assert_finds(rules.FALSE_CONFLICT)

    def test_Error_WithTheTextOfAnotherCode_IsRejected(self):
        for mixed in (BUSY | {"code": UNIQUE["code"]}, UNIQUE | {"code": BUSY["code"]}):
            self.calls["busy"] = Call("claim/busy", "insert", **mixed)
            self.assert_finds(rules.MIXED_ERROR)

    def test_Rollback_ThatFails_IsAcceptedOnlyIfBusyWithFull(self):
        self.calls["busy"].in_rollback = True
        self.assert_finds(pipeline="full")
        self.assert_finds(rules.FAILED_ROLLBACK)
        self.calls["busy"].code = rules.LOST_WRITE
        self.assert_finds(rules.FAILED_ROLLBACK, pipeline="full")

    def test_Error_ThatIsNeitherBusyNorUnknown_IsRejected(self):
        self.calls["busy"].code = 11
        self.assert_finds(rules.ODD_ERROR)
