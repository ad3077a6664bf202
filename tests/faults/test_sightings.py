"""Each rule of sightings.py can fail: small histories of one key, in which the writer of <lost> has failed."""
import unittest

from history import FAILED, OK, Op
from sightings import EMPTY_COMMIT, IGNORED, NO_MATCH, ROLLED_BACK, UNIQUE_ERROR, false_sightings

MODES = ["off", "safe", "full"]
CONFLICTS, READS = (UNIQUE_ERROR, IGNORED, NO_MATCH), (ROLLED_BACK, EMPTY_COMMIT)
REJECTED_BY = {UNIQUE_ERROR: ["off", "safe"], ROLLED_BACK: ["off", "safe"], IGNORED: MODES, NO_MATCH: MODES, EMPTY_COMMIT: MODES}


def rejecting(how, words, commits):
    """The modes that reject a sighting at time 50. `commits` is {word: the time of its call}."""
    ops = [Op("list", "k", "append", "<lost>", call=40, outcome=FAILED),
           *(Op("list", "k", "append", word, call=call, end=call + 20, outcome=OK) for word, call in commits.items()),
           Op("sighting", "k", "read" if how in READS else "longer", words, how=how, call=50, end=50, outcome=OK)]
    return [mode for mode in MODES if any(false_sightings(ops, {"k": "".join(commits)} if commits else {}, mode))]


class Sightings(unittest.TestCase):
    def check_rejected(self, hows, words, commits):
        self.assertEqual({how: rejecting(how, words, commits) for how in hows}, {how: REJECTED_BY[how] for how in hows})

    def test_Conflict_WithARowThatNeverCommits_IsRejected(self):
        self.check_rejected(CONFLICTS, "", {})

    def test_Conflict_WithAChangeThatNeverCommits_IsRejected(self):
        self.check_rejected([NO_MATCH], "<a>", {"<a>": 10})

    def test_Conflict_ThatOnlyALaterWriteExplains_IsRejected(self):
        self.check_rejected(CONFLICTS, "", {"<a>": 60})
        self.check_rejected([NO_MATCH], "<a>", {"<a>": 10, "<b>": 60})

    def test_Read_OfAWordThatNeverCommits_IsRejected(self):
        self.check_rejected(READS, "<lost>", {})
        self.check_rejected(READS, "<a><lost>", {"<a>": 10, "<b>": 45})

    def test_Read_OfAnotherOrder_IsRejected(self):
        self.check_rejected(READS, "<b>", {"<a>": 10, "<b>": 20})

    def test_Sighting_OfAWriteThatCommitsLater_IsAccepted(self):
        for how in CONFLICTS + READS:
            self.assertEqual(rejecting(how, "<a>" if how in READS else "", {"<a>": 45}), [], how)

    def test_Read_ThatIsStale_IsAccepted(self):
        for how in READS:
            self.assertEqual(rejecting(how, "", {"<a>": 10}) + rejecting(how, "<a>", {"<a>": 10, "<b>": 20}), [], how)
