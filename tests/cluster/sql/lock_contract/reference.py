"""Runs a script on a plain WAL file, and records what SQLite does. No clock takes part.

The busy handler of a step that blocks parks its thread. After each later step the driver lets it try once more. So the record says exactly
which step ends the wait. To keep that true for a run with real timeouts, the script is adjusted:

- One step blocks at a time. A second one gets a timeout of 0.
- The steps of the blocked connection are postponed. Those of its thread move to another thread.
- A blocked checkpoint holds locks, and nobody can tell since when. So only steps that end transactions run beside it.
- At the end all transactions end, and each connection reads the whole content.
"""
import queue
from collections import deque
from dataclasses import dataclass, field, replace

from harness import PATIENCE

from lock_contract.libsqlite import TXN_NONE, TXN_READ, TXN_WRITE
from lock_contract.players import Outcome, Player, Players, State
from lock_contract.script import CONTENT, DATA_VERSION, LARGE_BYTES, SPILLED_BYTES, THREAD_COUNT, Action, Step, Wait, run

# No syncs, for speed. No automatic checkpoints, because ours come at other times.
PLAIN_SETUP = ("PRAGMA synchronous = OFF", "PRAGMA wal_autocheckpoint = 0")


@dataclass
class Record:
    """One step as it ran on the plain file."""
    step: Step
    outcome: Outcome | None = None  # None: Action.IDLE
    blocked_until: int | None = None  # the index of the step that ended its wait
    states: dict[int, State] = field(default_factory=dict)  # after it, and after a step whose wait it ended
    others_changed_content: bool = False  # for data_version: between the snapshots of the connection's last reading and of this one
    last_reading_had_waited: bool = False  # for data_version: the transaction of the connection's last reading had waited for the write lock
    checkpointed_after_spill: bool = False  # for data_version: since the last reading, beside a transaction, and with no commit since the spill
    has_newest_content: bool = False  # when it began, its connection had a read transaction, whose content equalled the newest
    beside_writer: bool = False  # when it began, another connection had a write transaction
    beside_reader: bool = False  # ... or a read transaction


class Reference:
    def __init__(self, uri: str) -> None:
        self.events: queue.Queue[Outcome | BaseException | None] = queue.Queue()  # of the awaited step; None: it has parked
        self.retries: queue.Queue[None] = queue.Queue()
        self.players = Players(uri, PLAIN_SETUP, self.try_again)
        self.records: list[Record] = []
        self.blocked: Record | None = None
        self.content = self.players.creator.query(CONTENT)
        # For each connection: the changes of content by others. All so far; those in its snapshot; those at its last data_version.
        count = len(self.players.all)
        self.changes, self.changes_in_snapshot, self.changes_at_reading = [0] * count, [0] * count, [0] * count
        self.content_in_snapshot = [self.content] * count
        # For each connection: whether its transaction has waited for the write lock; the same at its last data_version.
        self.has_waited, self.had_waited_at_reading = [False] * count, [False] * count
        self.has_spilled: set[int] = set()  # connections, since the last change of content
        self.checkpointed_after_spill: set[int] = set()

    def try_again(self, player: Player) -> bool:
        """The busy handler, on the thread of the step."""
        if not player.wait.blocks or (self.blocked and player is not self.players.all[self.blocked.step.connection]):
            return False
        self.events.put(None)
        self.retries.get()
        return True

    def play(self, script: list[Step]) -> None:
        todo, postponed = deque(script), []
        while todo or self.blocked:
            if self.blocked and (not todo or (self.blocked.step.checkpoint_mode and not self.only_ends(todo[0]))):
                todo.appendleft(self.ending_step())
            step = todo.popleft()
            if self.blocked and step.action is not Action.IDLE and step.connection == self.blocked.step.connection:
                postponed.append(step)
            elif self.is_possible(step):
                self.perform(step)
            if not self.blocked:
                todo.extendleft(reversed(postponed))
                postponed.clear()
        while step := self.ending_step():
            self.perform(step)
        for connection in sorted({step.connection for step in script}):
            self.perform(replace(run(CONTENT), connection=connection))
        self.perform(run("PRAGMA integrity_check"))

    def is_possible(self, step: Step) -> bool:
        has_cursor = self.players.all[step.connection].cursor is not None
        return {Action.OPEN_CURSOR: not has_cursor, Action.STEP_CURSOR: has_cursor, Action.CLOSE_CURSOR: has_cursor}.get(step.action, True)

    def only_ends(self, step: Step) -> bool:
        is_open = self.players.all[step.connection].db is not None
        return is_open and (step.action in (Action.CLOSE_CURSOR, Action.CLOSE) or step.text in ("COMMIT", "ROLLBACK"))

    def ending_step(self) -> Step | None:
        """A step towards the end of all transactions but the blocked step's. None if they have ended."""
        for number, (autocommit, _) in self.players.states(self.blocked and self.blocked.step).items():
            player = self.players.all[number]
            if player.cursor or not autocommit:
                return replace(Step(Action.CLOSE_CURSOR) if player.cursor else run("COMMIT"), connection=number, thread=number, wait=player.wait)
        assert not self.blocked, f"nobody is in the way of {self.blocked.step}"
        return None

    def perform(self, step: Step) -> None:
        if self.blocked and step.thread == self.blocked.step.thread:
            step = replace(step, thread=(step.thread + 1) % THREAD_COUNT)
        record = Record(step)
        self.records.append(record)
        if step.action is Action.IDLE:
            return
        states = self.players.states(self.blocked and self.blocked.step)
        others = {txn_state for number, (_, txn_state) in states.items() if number != step.connection}
        record.beside_writer = TXN_WRITE in others
        record.beside_reader = TXN_READ in others
        own = step.connection
        record.has_newest_content = states[own][1] == TXN_READ and self.content_in_snapshot[own] == self.content
        future = self.players.start(step)
        future.add_done_callback(lambda done: self.events.put(done.exception() or done.result()))
        if (outcome := self.next_event()) is None:
            self.blocked = record
        else:
            self.finish(record, outcome, states[own][1])
            if self.blocked:
                self.retry_blocked()
        record.states = self.players.states(self.blocked and self.blocked.step)

    def next_event(self) -> Outcome | None:
        event = self.events.get(timeout=PATIENCE)
        if isinstance(event, BaseException):
            raise event
        return event

    def retry_blocked(self) -> None:
        self.retries.put(None)
        if outcome := self.next_event():
            record, self.blocked = self.blocked, None
            record.blocked_until = len(self.records) - 1
            self.finish(record, outcome, TXN_NONE)  # SQLite calls the busy handler only without a snapshot

    def finish(self, record: Record, outcome: Outcome, txn_state_before: int) -> None:
        if outcome.handler_gave_up and record.step.wait.blocks:
            record.step, outcome = replace(record.step, wait=Wait.NONE), replace(outcome, handler_gave_up=False)
        record.outcome = outcome
        own = record.step.connection
        if txn_state_before == TXN_NONE:
            self.changes_in_snapshot[own] = self.changes[own]
            self.has_waited[own] = record.blocked_until is not None
        if record.step.number in (SPILLED_BYTES, LARGE_BYTES):
            self.has_spilled.add(own)
        if record.step.checkpoint_mode and own in self.has_spilled and (record.beside_reader or record.beside_writer):
            self.checkpointed_after_spill.add(own)
        if record.step.text == DATA_VERSION:
            record.checkpointed_after_spill = own in self.checkpointed_after_spill
            self.checkpointed_after_spill.discard(own)
            record.others_changed_content = self.changes_in_snapshot[own] != self.changes_at_reading[own]
            self.changes_at_reading[own] = self.changes_in_snapshot[own]
            record.last_reading_had_waited, self.had_waited_at_reading[own] = self.had_waited_at_reading[own], self.has_waited[own]
        before, self.content = self.content, self.players.creator.query(CONTENT)
        if txn_state_before == TXN_NONE or self.content != before:
            self.content_in_snapshot[own] = self.content
        if self.content != before:
            self.has_spilled.clear()
            self.changes = [count + (number != own) for number, count in enumerate(self.changes)]


def record_script(uri: str, script: list[Step]) -> list[Record]:
    reference = Reference(uri)
    reference.play(script)
    reference.players.close()
    return reference.records
