"""The connections of one run of a script, and the threads that use them. One driver thread calls Players; it makes no call that can block."""
import threading
import time
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from dataclasses import dataclass, field, replace

from harness import PATIENCE, PATIENCE_MS

from lock_contract.libsqlite import BUSY, CODE_NAMES, CONSTRAINT, DONE, OK, ROW, TXN_NONE, Connection, Row, Statement
from lock_contract.script import CONNECTION_COUNT_MAX, DATA_VERSION, HANDLER_RETRIES, SCHEMA, SHORT_TIMEOUT_MS, THREAD_COUNT, Action, Step, Wait

CHANGED, UNCHANGED = (("changed",),), (("unchanged",),)
WRITES = ("INSERT", "UPDATE", "DELETE", "REPLACE", "WITH")
State = tuple[bool, int]  # sqlite3_get_autocommit(), sqlite3_txn_state()


@dataclass(frozen=True)
class Outcome:
    """What a step returned. Two are equal if their primary codes, rows, counts of changes and constraint errors are."""
    code: int
    rows: tuple[Row, ...] = ()
    error: str = field(default="", compare=False)
    extended_code: int = field(default=0, compare=False)
    seconds: float = field(default=0, compare=False)
    handler_gave_up: bool = field(default=False, compare=False)
    changes: int | None = None  # of a write that succeeded
    texts: tuple[str, ...] = field(default=(), compare=False)  # of an error, before and after the reset of its statement
    constraint: tuple[int | str, ...] = ()  # the extended code and the texts of a constraint error

    @property
    def locked(self) -> bool:
        return self.code == BUSY or self.rows == (("busy=1",),)

    def __str__(self) -> str:
        rows = " ".join("|".join(map(str, row)) for row in self.rows)
        changes = "" if self.changes is None else f"changes={self.changes}"
        return " ".join(filter(None, (CODE_NAMES.get(self.code, str(self.code)), rows, changes, self.error and f"({self.error})")))


class Player:
    """One connection. `try_again` replaces every way to wait but Wait.NONE; the reference uses that."""

    def __init__(self, uri: str, setup: tuple[str, ...], keeps_statements: bool, try_again: Callable[["Player"], bool] | None) -> None:
        self.uri, self.setup, self.keeps_statements, self.try_again = uri, setup, keeps_statements, try_again
        self.db: Connection | None = None
        self.statements: dict[str, Statement] = {}
        self.cursor: Statement | None = None
        self.wait: Wait | None = None
        self.data_version: tuple[Row, ...] = ()
        self.handler_gave_up = False
        self.prepared = threading.Event()  # the step no longer depends on when it began

    def state(self) -> State:
        return (self.db.autocommit(), self.db.txn_state()) if self.db else (True, TXN_NONE)

    def perform(self, step: Step) -> Outcome:
        try:
            if step.action is Action.CLOSE:
                self.close()
                return Outcome(OK)
            self.open()
            self.set_wait(step.wait)
            self.handler_gave_up = False
            began = time.monotonic()
            outcome = self.dispatch(step)
            return replace(outcome, seconds=time.monotonic() - began, handler_gave_up=self.handler_gave_up)
        finally:
            self.prepared.set()

    def open(self) -> None:
        if self.db is None:
            self.db = Connection(self.uri)
            for sql in (*self.setup, "PRAGMA foreign_keys = ON"):
                self.db.query(sql)
            self.db.query("SELECT count(*) FROM t")  # a connection that has never read ignores sqlite3_wal_checkpoint_v2()
            self.wait, self.data_version = None, ()

    def close(self) -> None:
        for statement in filter(None, (self.cursor, *self.statements.values())):
            statement.finalize()
        if self.db:
            self.db.close()
        self.db, self.cursor, self.statements = None, None, {}

    def set_wait(self, wait: Wait) -> None:
        if wait is self.wait:
            return
        self.wait = wait
        if wait is not Wait.NONE and self.try_again:
            self.db.set_busy_handler(lambda _: self.note_answer(self.try_again(self)))
        elif wait is Wait.SHORT_HANDLER:
            self.db.set_busy_handler(lambda calls: self.note_answer(calls < HANDLER_RETRIES))
        elif wait is Wait.LONG_HANDLER:
            self.db.set_busy_handler(pause_and_retry)
        else:
            self.db.set_busy_timeout({Wait.NONE: 0, Wait.SHORT: SHORT_TIMEOUT_MS, Wait.LONG: PATIENCE_MS}[wait])

    def note_answer(self, try_again: bool) -> bool:
        self.handler_gave_up |= not try_again
        return try_again

    def outcome(self, code: int, rows: tuple[Row, ...] = ()) -> Outcome:
        return Outcome(code, rows) if code in (OK, ROW, DONE) else Outcome(code, rows, self.db.error(), self.db.extended_code())

    def dispatch(self, step: Step) -> Outcome:
        if step.action is Action.CHECKPOINT:
            self.prepared.set()
            return self.outcome(self.db.checkpoint(step.text))
        if step.action is Action.STEP_CURSOR:
            return self.step_cursor()
        if step.action is Action.CLOSE_CURSOR:
            cursor, self.cursor = self.cursor, None
            return self.outcome(cursor.finalize())
        # Many pragmas act while they are prepared, so they are never kept.
        keep = self.keeps_statements and step.action is Action.RUN and not step.text.startswith("PRAGMA")
        code, statement = (OK, self.statements[step.text]) if keep and step.text in self.statements else self.db.prepare(step.text)
        if statement is None:
            return self.outcome(code)
        statement.bind(step.number)
        self.prepared.set()
        if step.action is Action.OPEN_CURSOR:
            self.cursor = statement
            return self.step_cursor()
        code, rows = statement.run()
        outcome, text = self.outcome(code, self.comparable(step, rows)), self.db.error_text()
        if keep:
            self.statements[step.text] = statement
            statement.reset()
        else:
            statement.finalize()
        if code == OK:
            return replace(outcome, changes=self.db.changes()) if step.text.startswith(WRITES) else outcome
        texts = (text, self.db.error_text())
        return replace(outcome, texts=texts, constraint=(outcome.extended_code, *texts) if code == CONSTRAINT else ())

    def step_cursor(self) -> Outcome:
        code = self.cursor.step()
        if code == ROW:
            return Outcome(ROW, (self.cursor.row(),))
        outcome = self.outcome(code)
        self.cursor.finalize()
        self.cursor = None
        return outcome

    def comparable(self, step: Step, rows: tuple[Row, ...]) -> tuple[Row, ...]:
        """Leaves out the frame counts of a checkpoint, and the value of data_version."""
        if rows and step.checkpoint_mode:
            return ((f"busy={rows[0][0]}",),)
        if rows and step.text == DATA_VERSION:
            before, self.data_version = self.data_version, rows
            return () if not before else UNCHANGED if rows == before else CHANGED
        return rows


def pause_and_retry(_calls: int) -> bool:
    time.sleep(0.002)  # tidy: allow(sleep) this is what an application's busy handler does
    return True


def create_database(uri: str, setup: tuple[str, ...]) -> Connection:
    db = Connection(uri)
    db.set_busy_timeout(PATIENCE_MS)
    for sql in (*setup, "PRAGMA journal_mode = wal", *SCHEMA):
        db.query(sql)
    return db


class Players:
    """Creates the database at `uri`. Each connection runs `setup` when it opens."""

    def __init__(self, uri: str, setup: tuple[str, ...] = (), try_again: Callable[[Player], bool] | None = None, is_mounted: bool = False) -> None:
        self.has_full_pipeline, self.is_mounted = "pipeline=full" in uri, is_mounted
        self.threads = [ThreadPoolExecutor(1) for _ in range(THREAD_COUNT)]
        # It stays open. Otherwise the last close would checkpoint a plain file and delete its WAL.
        # Thread 0 uses it, so that a script on that thread is a program with one thread.
        self.creator = self.threads[0].submit(create_database, uri, setup).result(PATIENCE)
        # Some drivers keep their prepared statements, and some do not.
        self.all = [Player(uri, setup, number % 2 == 0, try_again) for number in range(CONNECTION_COUNT_MAX)]
        self.last_steps: dict[int, Future[Outcome]] = {}

    def start(self, step: Step) -> Future[Outcome]:
        player = self.all[step.connection]
        player.prepared.clear()
        self.last_steps[step.connection] = self.threads[step.thread].submit(player.perform, step)
        return self.last_steps[step.connection]

    def states(self, blocked: Step | None) -> dict[int, State]:
        return {number: player.state() for number, player in enumerate(self.all) if blocked is None or number != blocked.connection}

    def close(self) -> None:
        """Rolls everything back. Each connection closes as soon as its step has ended, and so lets the steps of the others end."""
        def close_after_step(number: int) -> None:
            if number in self.last_steps:
                self.last_steps[number].result(PATIENCE)
            self.all[number].close()

        closers = ThreadPoolExecutor(len(self.all))
        for closed in [closers.submit(close_after_step, number) for number in range(len(self.all))]:
            closed.result(2 * PATIENCE)
        for pool in (closers, *self.threads):
            pool.shutdown()
        self.creator.close()
