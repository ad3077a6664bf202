"""Runs a recorded script with real timeouts, and compares each step with the record.

Waiting where SQLite says "locked" is allowed. Nothing can be compared after such a wait, so it ends the script. Every other difference is a
mismatch, unless ALLOWED has it. A slow machine can hide a mismatch, but cannot cause one before the patience is over.
"""
import concurrent.futures
import time
from collections import Counter
from collections.abc import Callable
from concurrent.futures import Future
from dataclasses import dataclass

from lock_contract.libsqlite import BUSY_SNAPSHOT, CONSTRAINT, OK, ROW
from lock_contract.players import CHANGED, UNCHANGED, Outcome, Players
from lock_contract.reference import Record
from lock_contract.script import SHORT_TIMEOUT_MS, Action, Wait

BLOCKED_SECONDS = 0.04  # a step that must block gets this long to reach its wait, or to end too early
LOCKED_SECONDS = 1.0  # a step that is "locked" in SQLite counts as waiting after this long
WAITS_INSTEAD = 'A step waits where SQLite says "locked".'


@dataclass(frozen=True)
class Allowed:
    reason: str
    applies: Callable[[Record, Outcome], bool]
    ends_script: bool = False
    only_with_full_pipeline: bool = False


ALLOWED = (
    Allowed("data_version may stay the same if other connections changed no content, as with a TRUNCATE checkpoint.",
            lambda plain, ours: plain.outcome.rows == CHANGED and ours.rows == UNCHANGED and not plain.others_changed_content),
    Allowed("data_version may change at a connection's own incomplete checkpoint, after the rollback of a spill.",
            lambda plain, ours: plain.outcome.rows == UNCHANGED and ours.rows == CHANGED and plain.checkpointed_after_spill),
    Allowed("With pipeline=full, data_version may change once more after a transaction that began behind a commit in flight.",
            lambda plain, ours: plain.outcome.rows == UNCHANGED and ours.rows == CHANGED and plain.last_reading_had_waited,
            only_with_full_pipeline=True),
    Allowed("A write after a read may succeed instead of SQLITE_BUSY_SNAPSHOT if other connections left the content as it was.",
            lambda plain, ours: plain.outcome.extended_code == BUSY_SNAPSHOT and plain.has_newest_content and ours.code in (OK, ROW, CONSTRAINT),
            ends_script=True),
    Allowed("A checkpoint that has reached its goal succeeds at once, also where SQLite waits for another transaction.",
            lambda plain, ours: plain.step.checkpoint_mode is not None and ours.code == OK and not ours.locked
            and (plain.outcome.locked or plain.blocked_until is not None)),
)


@dataclass(frozen=True)
class Mismatch:
    kind: str  # the same for all mismatches that look alike
    index: int  # of the step
    detail: str


class Comparison:
    def __init__(self, players: Players, records: list[Record], patience: float) -> None:
        self.players, self.records, self.patience = players, records, patience
        self.mismatches: list[Mismatch] = []
        self.counts: Counter[str] = Counter()
        self.blocked: tuple[int, Future[Outcome]] | None = None
        self.diverged = False  # the two databases or their locks may differ, so later steps prove nothing

    def play(self) -> None:
        for index, record in enumerate(self.records):
            self.counts["steps"] += 1
            if record.step.action is Action.IDLE:
                time.sleep(record.step.number / 1000)  # tidy: allow(sleep) idle time is an input of the script; nothing waits for it
                continue
            for part in (self.check_still_blocked, self.perform, self.await_unblocked, self.compare_states):
                part(index)
                if self.diverged:
                    return

    def report(self, index: int, difference: str, detail: str) -> None:
        record = self.records[index]
        step = record.step
        company = " beside a writer" if record.beside_writer else " beside a reader" if record.beside_reader else " alone"
        self.mismatches.append(Mismatch(f"{step.subject}{company if 'locked' in difference else ''}: {difference}", index, detail))
        self.diverged |= not (step.checkpoint_mode or step.text.startswith("PRAGMA"))

    def is_allowed(self, record: Record, ours: Outcome) -> bool:
        candidates = (allowed for allowed in ALLOWED if self.players.has_full_pipeline or not allowed.only_with_full_pipeline)
        allowed = next((allowed for allowed in candidates if allowed.applies(record, ours)), None)
        if allowed:
            self.counts[allowed.reason] += 1
            self.diverged |= allowed.ends_script
        return allowed is not None

    def check_still_blocked(self, _index: int) -> None:
        if self.blocked and self.blocked[1].done():
            (index, future), self.blocked = self.blocked, None
            ours = future.result()
            if not self.is_allowed(self.records[index], ours):
                self.report(index, "locked where SQLite waits" if ours.locked else "ends where SQLite waits", str(ours))

    def perform(self, index: int) -> None:
        record = self.records[index]
        future = self.players.start(record.step)
        if record.blocked_until is not None:
            self.counts["blocked"] += 1
            self.blocked = (index, future)
            if self.players.all[record.step.connection].prepared.wait(self.patience):
                ends_within(future, BLOCKED_SECONDS)
            else:
                self.report_hang(index)
        elif record.outcome.locked and not ends_within(future, LOCKED_SECONDS):
            self.counts[WAITS_INSTEAD] += 1
            self.diverged = True
        else:
            self.await_outcome(index, future)

    def await_unblocked(self, index: int) -> None:
        if self.blocked and self.records[self.blocked[0]].blocked_until == index:
            blocked, self.blocked = self.blocked, None
            self.await_outcome(*blocked)

    def await_outcome(self, index: int, future: Future[Outcome]) -> None:
        if ends_within(future, self.patience):
            self.compare_outcome(index, future.result())
        else:
            self.report_hang(index)

    def report_hang(self, index: int) -> None:
        self.report(index, "blocks where SQLite goes on", f"no answer within {self.patience:g} s")
        self.diverged = True

    def compare_outcome(self, index: int, ours: Outcome) -> None:
        record = self.records[index]
        plain = record.outcome
        if ours == plain:
            self.counts["locked"] += plain.locked
            if plain.locked and plain.handler_gave_up:
                self.check_wait_before_failure(index, ours)
        elif not self.is_allowed(record, ours):
            self.report(index, name_difference(record, ours), str(ours))

    def check_wait_before_failure(self, index: int, ours: Outcome) -> None:
        wait = self.records[index].step.wait
        if wait is Wait.SHORT and ours.seconds < SHORT_TIMEOUT_MS / 1000:
            self.report(index, "locked before the busy timeout is over", f"{ours} after {ours.seconds * 1000:.1f} ms")
        if wait is Wait.SHORT_HANDLER and not ours.handler_gave_up:
            self.report(index, "locked before the busy handler gives up", str(ours))

    def compare_states(self, index: int) -> None:
        for number, plain in self.records[index].states.items():
            if (ours := self.players.all[number].state()) != plain:
                self.report(index, "another transaction state", f"(autocommit, txn_state) of {'ABCD'[number]} is {ours}, and {plain} in SQLite")
                self.diverged = True


def ends_within(future: Future[Outcome], seconds: float) -> bool:
    return bool(concurrent.futures.wait([future], seconds).done)


def name_difference(record: Record, ours: Outcome) -> str:
    plain = record.outcome
    if ours.locked and not plain.locked:
        return "locked where SQLite is not" if record.blocked_until is None else "locked where SQLite waits"
    if plain.locked and not ours.locked:
        return "not locked where SQLite is"
    if ours.code != plain.code:
        return "another code"
    if ours.rows == plain.rows:
        return "another constraint error" if ours.constraint else "another count of changes"
    return f"{ours.rows[0][0]} where SQLite's is {plain.rows[0][0]}" if ours.rows in (CHANGED, UNCHANGED) and plain.rows else "other rows"


def compare(players: Players, records: list[Record], patience: float) -> Comparison:
    comparison = Comparison(players, records, patience)
    comparison.play()
    players.close()
    return comparison
