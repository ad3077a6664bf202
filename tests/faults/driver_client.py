"""The user and the supervisor of one program: a thread that sends it requests, records its answers, and restarts it when it ends.

A program opens the path or URI in the variable DATABASE. If EXTENSION is set, it first loads that and runs the SQL in START.
PIPELINE names the mode.
Then both sides write JSON lines:

    program   {"idioms": [NAME, ...], "concurrency": N}         once; it takes N requests at a time
    client    {"idiom", "token", "work_ms", "attempts"}         after SQLITE_BUSY it runs the idiom again, `attempts` times in all
    program   {"working": TOKEN}                                it has the write lock, and now spends `work_ms` on other work
    program   {"token", "ids", "counted"}, {"token", "rows"} or {"token", "error", "code"}      as in Call (driver_rules.py)

After an error the program rolls back. If that fails too, it reports the second error instead, with "in_rollback".
"""
import contextlib
import dataclasses
import itertools
import json
import os
import random
import re
import threading
import traceback

from driver_rules import PARTS, Call
from drivers import LAUNCHER, ROLLED_BACK
from harness import host_environment
from harness.hosts import Driver
from history import OK

REQUESTS_PER_S = 40  # of all clients together, at most
HURRY_FACTOR = 4
WORK_MS, SLOW_WORK_MS = (0, 10), (500, 3000)  # the longest outlasts an election
SLOW_WORK_WAIT_S = 10
RESTART_S = 0.2
CLAIM_LIFE_NS, CLAIM_SHARE = 500_000_000, 0.2  # that share of the requests inserts the claim of its period
LOST_WRITE_STATUS = 74
LOST_WRITE_EXIT, FAILED_START = "exit after a lost write", "start without a quorum"
NO_QUORUM = re.compile(r"HQL_(NO_QUORUM|WAITING_FOR_NODES|TIMEOUT|BUSY)|database is locked")


class Ended(Exception):
    """The process of the program has ended."""


class DriverClient(threading.Thread):
    def __init__(self, nodes, node, program, way):
        super().__init__(daemon=True, name=f"{program.name}.{way}")
        self.nodes, self.node, self.program, self.way, self.report = nodes, node, program, way, nodes.report
        self.rng, self.numbers = random.Random(f"{nodes.seed} {self.name}"), itertools.count(1)
        self.folder = os.path.join(nodes.folder, self.name.replace(":", "-"))
        self.log_path, self.log_offset = os.path.join(self.folder, "stderr.log"), 0
        os.mkdir(self.folder)
        self.app = None  # the process: the program, or its launcher. It changes under nodes.lock.
        self.wanted, self.woken, self.stopping = threading.Event(), threading.Event(), False
        self.idioms, self.open_calls, self.last_error = [], {}, ""
        self.worked_at, self.hurry_since = {}, -1  # by idiom, when its last successful call began; see hurry()
        self.slow_work = None  # see begin_slow_work()
        self.rush = None  # see join_rush()

    def run(self):
        try:
            while self.wanted.wait() and not self.stopping:
                if app := self.launch():
                    self.use(app)
        except Exception as error:
            traceback.print_exc()
            self.report.violation("a client crashed", f"{self.name}: {error!r}")

    def launch(self):
        words, variables = self.program.command(self.way, self.node.server.config, self.folder)
        with self.nodes.lock:
            if not self.wanted.is_set():
                return None
            self.log_offset = os.path.getsize(self.log_path) if os.path.exists(self.log_path) else 0
            environment = host_environment(HQL_LOG_LEVEL="info", PIPELINE=self.nodes.pipeline, **variables)
            self.app = Driver(words, self.folder, environment, self.log_path)
            self.app.killed = self.app.ready = False
            return self.app

    def use(self, app):
        try:
            greeting = self.receive(app)
            self.idioms = sorted(set(greeting["idioms"]) - set(self.program.needs_open if self.way == ROLLED_BACK else ()))
            app.ready = True
            while self.pause(greeting["concurrency"]):
                if self.rush:
                    self.take_part(app, greeting["concurrency"])
                else:
                    self.exchange(app, [self.next_request() for _ in range(greeting["concurrency"])])
        except Ended:
            self.judge_exit(app)
            with self.nodes.lock:
                self.app, self.open_calls = None, {}
            self.woken.wait(RESTART_S)

    def receive(self, app):
        try:
            return json.loads(app.line())
        except AssertionError:
            if app.process.returncode is None:
                raise
            raise Ended from None

    def judge_exit(self, app):
        app.process.stdout.close()
        with contextlib.suppress(BrokenPipeError):
            app.process.stdin.close()
        with open(self.log_path, "rb") as log:
            log.seek(self.log_offset)
            said = log.read()[-2000:].decode(errors="replace")
        status, idioms = app.process.returncode, [call.idiom for call in self.open_calls.values()]
        if app.killed:
            return
        if status == LOST_WRITE_STATUS and "returning" in idioms and self.program.commits_in_reset and "hiqlite" in said:
            self.report.counts[LOST_WRITE_EXIT] += 1
        elif not app.ready:
            assert status > 0 and NO_QUORUM.search(said), f"the program did not start; status {status}: {said[-500:]}"
            self.report.counts[FAILED_START] += 1
        else:
            self.report.violation("a program ended by itself",
                                  f"at {self.nodes.clock.now() / 1e9:.3f} s, {self.name}, status {status}, in {idioms}: {said[-500:]}")

    def pause(self, requests):
        """False when the run is over."""
        mean_s = requests * len(self.nodes.clients) / REQUESTS_PER_S / (HURRY_FACTOR if self.unproven() else 1)
        self.woken.wait(self.rng.uniform(0, 2 * mean_s))
        self.woken.clear()
        return not self.stopping

    def next_request(self):
        idioms, work_ms = self.unproven() or self.idioms, WORK_MS
        token = f"{self.name}.{next(self.numbers)}"
        if self.slow_work and self.slow_work.token is None:
            self.slow_work.token = token
            idioms, work_ms = [self.slow_work.idiom], SLOW_WORK_MS
        elif not self.unproven() and self.rng.random() < CLAIM_SHARE:
            idioms, token = ["insert"], f"{self.nodes.clock.now() // CLAIM_LIFE_NS}/{token}"
        return {"idiom": self.rng.choice(idioms), "token": token, "work_ms": self.rng.randint(*work_ms), "attempts": self.rng.choice((1, 3))}

    def take_part(self, app, concurrency):
        rush = self.rush
        try:
            rush.waiting.add(self)
            rush.begun.wait()
            if self.node is rush.node:
                tokens = [f"{rush.claim}/{self.name}.{next(self.numbers)}" for _ in range(concurrency)]
                self.exchange(app, [{"idiom": "insert", "token": token, "work_ms": 0, "attempts": 1} for token in tokens])
            else:
                rush.ended.wait()
        finally:
            self.rush = None

    def exchange(self, app, requests):
        began = self.nodes.clock.now()
        for request in requests:
            linearizable = self.way == LAUNCHER and not PARTS[request["idiom"]]
            call = Call(request["token"], request["idiom"], self.name, began / 1e9, fresh_id=self.nodes.acknowledged_id if linearizable else 0)
            self.nodes.calls.append(call)
            self.open_calls[call.token] = call
            with contextlib.suppress(BrokenPipeError):  # receive() sees the end
                app.send(json.dumps(request))
        while self.open_calls:
            message = self.receive(app)
            if (slow := self.slow_work) and slow.token == (message.get("working") or message["token"]):
                slow.has_begun |= "working" in message
                slow.heard.set()
            if "token" in message:
                self.record(self.open_calls.pop(message.pop("token")), message, began)

    def record(self, call, answer, began):
        call.took_s = (self.nodes.clock.now() - began) / 1e9
        for name, value in answer.items():
            setattr(call, name, value)
        if call.outcome == OK:
            self.worked_at[call.idiom] = began
            self.nodes.acknowledged_id = max(self.nodes.acknowledged_id, *call.ids or [0])
        else:
            self.last_error = f"{call.idiom}: {call.error} (code {call.code})"

    # For the main thread

    def hurry(self, since):
        """The test waits for a successful call of each idiom that begins after `since`. With -1 it waits no more."""
        self.hurry_since = since
        self.woken.set()

    def unproven(self):
        return [idiom for idiom in self.idioms if self.worked_at.get(idiom, -1) < self.hurry_since]

    def begin_slow_work(self, idiom):
        """The next request keeps the write lock for long. Waits until it has the lock. False if it did not get it."""
        slow = self.slow_work = SlowWork(idiom)
        self.woken.set()
        return slow.heard.wait(SLOW_WORK_WAIT_S) and slow.has_begun

    def join_rush(self, rush):
        self.rush = rush
        self.woken.set()

    def stop(self):
        self.stopping = True
        self.woken.set()
        self.wanted.set()

    def describe(self):
        return f"{self.name}, in {list(self.open_calls.values())}, still to prove {self.unproven()}; its last error: {self.last_error or 'none'}"


@dataclasses.dataclass
class Rush:
    """All programs rest. Then those of one node insert the same claim at once."""

    node: object
    claim: str
    waiting: set = dataclasses.field(default_factory=set)
    begun: threading.Event = dataclasses.field(default_factory=threading.Event)
    ended: threading.Event = dataclasses.field(default_factory=threading.Event)


@dataclasses.dataclass
class SlowWork:
    idiom: str
    token: str | None = None
    has_begun: bool = False
    heard: threading.Event = dataclasses.field(default_factory=threading.Event)
