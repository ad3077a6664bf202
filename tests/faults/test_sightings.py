"""Each rule of sightings.py can fail: small histories of one key, in which the writer of <lost> has failed."""
import unittest

from history import FAILED, OK, Op
from sightings import false_sightings


def is_rejected(f, words, commits):
    """Of a sighting at time 50. `commits` is {word: the time of its call}."""
    ops = [Op("list", "k", "append", "<lost>", call=40, outcome=FAILED),
           *(Op("list", "k", "append", word, call=call, end=call + 20, outcome=OK) for word, call in commits.items()),
           Op("sighting", "k", f, words, call=50, end=50, outcome=OK)]
    return any(false_sightings(ops, {"k": "".join(commits)} if commits else {}))


class Sightings(unittest.TestCase):
    def test_Conflict_WithARowThatNeverCommits_IsRejected(self):
        assert is_rejected("longer", "", {})

    def test_Conflict_WithAChangeThatNeverCommits_IsRejected(self):
        assert is_rejected("longer", "<a>", {"<a>": 10})

    def test_Conflict_ThatOnlyALaterWriteExplains_IsRejected(self):
        assert is_rejected("longer", "", {"<a>": 60})
        assert is_rejected("longer", "<a>", {"<a>": 10, "<b>": 60})

    def test_Read_OfAWordThatNeverCommits_IsRejected(self):
        assert is_rejected("read", "<lost>", {})
        assert is_rejected("read", "<a><lost>", {"<a>": 10, "<b>": 45})

    def test_Read_OfAnotherOrder_IsRejected(self):
        assert is_rejected("read", "<b>", {"<a>": 10, "<b>": 20})

    def test_Sighting_OfAWriteThatCommitsLater_IsAccepted(self):
        assert not is_rejected("longer", "", {"<a>": 45})
        assert not is_rejected("read", "<a>", {"<a>": 45})

    def test_Read_ThatIsStale_IsAccepted(self):
        assert not is_rejected("read", "", {"<a>": 10})
        assert not is_rejected("read", "<a>", {"<a>": 10, "<b>": 20})
