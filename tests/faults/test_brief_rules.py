"""Each rule of brief_rules.py rejects a spoiled history, and accepts its look-alike."""
from dataclasses import replace

from brief_rules import Request, is_stale, may_fail, row_violations

STORED = Request("a", 1, "transaction", began=10, acknowledged_id=5, ended=11, was_open=True, ids=[6, 7])
UNKNOWN = replace(STORED, ids=None, error="disk I/O error")
REFUSED = replace(UNKNOWN, error="database is locked", busy=True)


def kinds(request, *ids):
    return [kind for kind, _, _ in row_violations([request], [(each, "a") for each in ids])]


def test_rows():
    assert kinds(STORED, 6, 7) == kinds(UNKNOWN, 6, 7) == kinds(UNKNOWN) == kinds(REFUSED) == []
    assert kinds(STORED) == kinds(STORED, 6) == kinds(STORED, 8, 9) == ["a lost row"]
    assert kinds(STORED, 6, 7, 8, 9) == ["a doubled row"]
    assert kinds(REFUSED, 6, 7) == kinds(UNKNOWN, 6) == ["a row of a failed request"]
    assert kinds(replace(REFUSED, token="b"), 6) == ["a row of no request"]


def test_reads():
    assert [is_stale(replace(STORED, idiom="read", ids=[seen])) for seen in (4, 5, 6)] == [True, False, False]


def test_deposed_leader():
    assert [may_fail(REFUSED, 9, moments) for moments in ([], [8], [9.5], [10.5], [12])] == [False, False, True, True, False]
    assert not may_fail(replace(REFUSED, was_open=False), 9, [10.5])
    assert [may_fail(replace(UNKNOWN, exit_status=status), 9, [10.5]) for status in (74, 139)] == [True, False]
