"""The rule for drivers: what a program was told is stored, is stored. What it was told has failed, has left nothing.

Each write inserts rows (id, token, part, counted) with a token of its own. No index keeps a token from being there twice. Its parts count from 1.
Part 0 is a row that it rolls back to a savepoint. An increment also stores the counter's new value in `counted`.

A token may begin with a claim and a slash. Claims are unique, and several programs insert the same one. A UNIQUE error says "stored already".
"""
import collections
import dataclasses
import math

from history import FAILED, OK, UNKNOWN

SCHEMA = ("CREATE TABLE entries (id INTEGER PRIMARY KEY, token TEXT, part INTEGER, counted INTEGER)",
          "CREATE UNIQUE INDEX claims ON entries (substr(token, 1, instr(token, '/'))) WHERE instr(token, '/')",
          "CREATE TABLE counter (n INTEGER, touched)", "INSERT INTO counter VALUES (0, 0)")
# How many rows each idiom stores.
PARTS = {"insert": 1, "returning": 1, "increment": 1, "transaction": 2, "savepoints": 2, "commit_again": 2, "release_again": 2,
         "read": 0, "read_and_roll_back": 0}
REPEAT_A_COMMIT = ("commit_again", "release_again")
SQLITE_BUSY, SQLITE_IOERR, SQLITE_CONSTRAINT = 5, 10, 19
LOST_WRITE = 19722  # an I/O error that says "not applied" to a driver that shows extended codes

NOT_STORED = "told stored, but not stored once with its ids"
LEFT_ROWS = "told failed, but rows are left"
NOT_WHOLE = "a transaction is not whole"
NOBODY_WROTE = "rows that nobody wrote"
LOST_INCREMENT = "an increment was lost"
DIRTY_READ = "read a row that never committed"
PARTIAL_READ = "read a part of a transaction"
STALE_READ = "a linearizable read was stale"
ODD_ERROR = "an error that no fault explains"
FALSE_CONFLICT = "a UNIQUE error without a committed row"
MIXED_ERROR = "the code and the text of an error disagree"
FAILED_ROLLBACK = "a ROLLBACK failed"

Row = collections.namedtuple("Row", "id token part counted")


@dataclasses.dataclass(slots=True)
class Call:
    """A request, and what the application saw. Without an answer its process has ended."""

    token: str
    idiom: str
    client: str = ""
    at_s: float = 0
    took_s: float | None = None
    fresh_id: int = 0  # a read must see this row, or a later one
    ids: list | None = None
    counted: int | None = None
    rows: list | None = None  # the newest ones, as [id, token, part]; the newest first
    error: str | None = None
    code: int = 0
    in_rollback: bool = False  # the error is that of the ROLLBACK after another error

    @property
    def claim(self):
        return self.token.rpartition("/")[0]

    @property
    def has_conflict(self):
        return self.code & 0xFF == SQLITE_CONSTRAINT

    @property
    def outcome(self):
        if self.error is not None:
            return UNKNOWN if self.code & 0xFF == SQLITE_IOERR and self.code != LOST_WRITE else FAILED
        return UNKNOWN if self.ids is None and self.rows is None else OK


def check_outcome(call, rows):
    parts = [row.part for row in rows]
    if call.outcome == OK and [(row.id, row.counted) for row in rows] != [(row_id, call.counted) for row_id in call.ids or []]:
        yield NOT_STORED
    elif call.outcome == FAILED and rows:
        yield LEFT_ROWS
    elif (rows or call.outcome == OK) and parts != list(range(1, PARTS[call.idiom] + 1)):
        yield NOT_WHOLE


def check_error(call, claimed_at_s, pipeline):
    """`claimed_at_s` is {claim: when the call began that stored it}."""
    code = call.code & 0xFF
    if call.has_conflict != ("constraint" in call.error):  # some frameworks go by the text
        yield MIXED_ERROR
    elif call.has_conflict:
        if claimed_at_s.get(call.claim, math.inf) > call.at_s + call.took_s:
            yield FALSE_CONFLICT
    elif code not in (SQLITE_BUSY, SQLITE_IOERR) and call.idiom not in REPEAT_A_COMMIT:
        yield ODD_ERROR
    if call.in_rollback and (pipeline != "full" or code != SQLITE_BUSY):
        yield FAILED_ROLLBACK


def check_read(call, by_id):
    newest = call.rows[0] if call.rows else [0, "", 0]
    if any(by_id.get(row[0], ())[:3] != tuple(row) for row in call.rows):
        yield DIRTY_READ
    elif (following := by_id.get(newest[0] + 1)) and following.token == newest[1]:
        yield PARTIAL_READ
    if newest[0] < call.fresh_id:
        yield STALE_READ


def check_increments(rows, counter):
    last = 0
    for row in (row for row in rows if row.counted is not None):
        if row.counted != last + 1:
            yield f"{row} follows the value {last}"
        last = row.counted
    if counter != last:
        yield f"the counter is {counter}, but the last increment stored {last}"


def violations(calls, rows, counter, pipeline):
    """Yields (kind, text). `rows` and `counter` are the final state; the rows are in the order of their ids."""
    by_id, by_token = {row.id: row for row in rows}, collections.defaultdict(list)
    for row in rows:
        by_token[row.token].append(row)
    claimed_at_s = {call.claim: call.at_s for call in calls if call.claim and call.token in by_token}
    for call in calls:
        stored = by_token.pop(call.token, [])
        for kind in (*check_outcome(call, stored), *(check_read(call, by_id) if call.rows is not None else ()),
                     *(check_error(call, claimed_at_s, pipeline) if call.error is not None else ())):
            yield kind, f"{call}; stored: {stored}"
    for stored in by_token.values():
        yield NOBODY_WROTE, str(stored)
    for text in check_increments(rows, counter):
        yield LOST_INCREMENT, text
