"""A thread of test_brief_soak.py that drives one program under `hiqlite run`. It starts a launcher again that has ended.

All lines are JSON. The program says {"started": pid}, and then gets requests: [idiom, token, milliseconds of work under the write lock].
It says {"token", "open"} when it has that lock, and answers with {"token", "ids"} or {"token", "error", "busy"}.
"""
import contextlib
import itertools
import json
import os
import random
import select
import subprocess
import threading
import time

from brief_rules import Request
from drivers import DATABASE
from harness import BIN, PATIENCE, host_environment
from nodes import thread_states

REST_S = 0.3  # between two requests, on average
WORK_MS = (0, 0, 0, 5, 20)
SLOW_WORK_MS = 300
POLL_S = 0.5


class BriefClient(threading.Thread):
    def __init__(self, journal, server, kind, options, words, environment):
        super().__init__(name=f"{kind}{server.node_id}", daemon=True)
        self.journal, self.server, self.is_singleton = journal, server, kind == "singleton"
        self.rng, self.numbers = random.Random(f"{journal.seed} {self.name}"), itertools.count()
        path = os.path.join(journal.report.folder, self.name, DATABASE)
        os.mkdir(os.path.dirname(path))
        self.log_path = os.path.dirname(path) + ".log"
        options = [*options, "--singleton", "job"] if self.is_singleton else options
        self.words = [BIN, "run", "-c", server.config, "--db", f"{path}={DATABASE}", *options, "--", *words, path]
        self.environment = host_environment(**environment)
        self.launcher, self.buffer = None, b""
        self.pid = None  # of the program, while it runs
        self.wrote_at = 0  # when its last successful write began
        self.slow_work = None  # an Event: the next request is a slow write, and sets it under the write lock
        self.stopping = threading.Event()

    def run(self):
        with self.journal.report.part(self.name), open(self.log_path, "ab") as log:
            while not self.stopping.wait(self.rng.uniform(0, 2 * REST_S)):
                if self.pid:
                    self.journal.add(self.request())
                    continue
                if not self.launcher:
                    self.launcher = subprocess.Popen(self.words, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, bufsize=0,
                                                     env=self.environment)
                message = self.receive()
                if "exit_status" in message:
                    self.journal.violation("an ended program", f"{self.name}: {message['error']}")

    def receive(self):
        """The next message, or {} after POLL_S. The end of the program is a message with an error."""
        while b"\n" not in self.buffer:
            if not select.select([self.launcher.stdout], [], [], POLL_S)[0]:
                # The launcher of a singleton outlives its program, and stands by again.
                return self.ending(-1) if self.is_singleton and self.pid and thread_states(self.pid) <= {"Z"} else {}
            if not (more := self.launcher.stdout.read(65536)):
                with self.launcher as launcher:
                    self.launcher = None
                return self.ending(launcher.returncode)
            self.buffer += more
        line, self.buffer = self.buffer.split(b"\n", 1)
        message = json.loads(line)
        if pid := message.get("started"):
            message = self.ending(-1) if self.pid else {}
            self.pid = pid
            self.journal.started(self)
        return message

    def ending(self, status):
        self.pid = None
        with open(self.log_path, encoding="utf-8", errors="replace") as log:
            return {"exit_status": status, "error": f"ended with status {status}: {' | '.join(log.read().splitlines()[-2:])}"}

    def request(self):
        slow_work, self.slow_work = self.slow_work, None
        idiom = self.rng.choice(["autocommit", "transaction"] + ([] if slow_work else ["read", "read"]))
        request = Request(f"{self.name}-{next(self.numbers)}", self.server.node_id, idiom, time.time(), self.journal.acknowledged_id)
        with contextlib.suppress(BrokenPipeError):  # receive() reports the end
            self.launcher.stdin.write(json.dumps([idiom, request.token, SLOW_WORK_MS if slow_work else self.rng.choice(WORK_MS)]).encode() + b"\n")
        while request.ids is None and not request.error:
            message = self.receive() if time.time() < request.began + PATIENCE else {"error": "no answer", "was_open": False}
            if message.get("token", request.token) != request.token:
                continue
            if message.pop("open", False):
                request.was_open = True
                if slow_work:
                    slow_work.set()
            vars(request).update(message)
        request.ended = time.time()
        if idiom != "read" and not request.error:
            self.wrote_at = request.began
        return request

    def end_launcher(self):
        if self.launcher:
            self.launcher.terminate()
            self.launcher.wait(PATIENCE)
