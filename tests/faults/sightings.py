"""Checks what transactions without a change have seen: it may be stale, but it must stem from transactions that did commit.

Lists only grow, so the final list of a key has all its committed words, in order. A sighting is an operation of the model "sighting":

    read WORDS      the list was WORDS
    longer WORDS    the list had more than WORDS; this is what a constraint error or a statement without a match says

With pipeline = "full", a client records the sightings of an explicit transaction only once its COMMIT or ROLLBACK has succeeded.
"""
import re

WORD = re.compile("<.*?>")


def false_sightings(ops, lists):
    """Yields a text for each. `lists` is the final state."""
    calls = {op.arg: op.call for op in ops if op.f == "append"}
    for op in ops:
        if op.model != "sighting":
            continue
        final, seen = WORD.findall(lists.get(op.key, "")), WORD.findall(op.arg)
        needed = len(seen) + (op.f == "longer")
        what = f"{op.how} of {op.client} at {op.end / 1e9:.3f} s: {op.key} was {'longer than ' if op.f == 'longer' else ''}{op.arg!r}"
        if final[:len(seen)] != seen or len(final) < needed:
            yield f"{what}, but the commits left {''.join(final)!r}"
        elif late := [word for word in final[:needed] if calls.get(word, 0) > op.end]:
            yield f"{what}, but {late[0]} was written later"
