"""An application process. It runs its node, or attaches to the process that does, and has clients of each workload, or of those named.

    application.py EXTENSION CONFIG NODE NAME SEED CLOCK_START [WORKLOAD ...]

It prints a line when hql_start() has returned. Then it obeys lines on standard input:

    go          starts the clients
    resume      ends a proof: every application has answered
    prove S     waits up to S seconds until each client has done a new step; answers with a JSON list of those that have not
    stop S      as prove, for the end of each client
    lose STEP   runs that method of LostCommit; answers with a line
"""
import functools
import json
import os
import sqlite3
import sys
import threading
import time

from history import Clock, Recorder
from lost_commit import LostCommit
from readers import Readers
from visibility import Joined, Observer
from workloads import Caches, Locks, Rows
from writers import Writers

WORKLOADS = (Rows, Caches, Locks, Joined, Observer, Writers, Readers)
POLL_S = 0.02


class Application:
    def __init__(self, extension, config, node, name, seed, clock_start, *only):
        self.extension, self.node, self.name, self.seed = extension, int(node), name, seed
        self.clock = Clock(int(clock_start))
        self.recorder = Recorder(os.path.dirname(config), name, self.clock)
        self.stopping = threading.Event()
        with open(config, encoding="utf-8") as file:
            self.sees_pending = 'pipeline = "full"' in file.read()
        self.first = self.connect(":memory:")
        self.first.execute("SELECT hql_start(?)", (config,))
        self.clients = [workload(self, thread) for workload in WORKLOADS if not only or workload.__name__ in only
                        for thread in range(workload.THREADS)]

    def connect(self, uri, **options):
        db = sqlite3.connect(uri, uri=True, isolation_level=None, check_same_thread=False, **options)
        if uri == ":memory:":
            db.enable_load_extension(True)
            db.load_extension(self.extension)
        return db

    @functools.cached_property
    def lost_commit(self):
        return LostCommit(self)

    def wait_for_clients(self, done, seconds):
        deadline = time.monotonic() + seconds
        while (late := [client for client in self.clients if not done(client)]) and time.monotonic() < deadline:
            time.sleep(POLL_S)  # tidy: allow(sleep) the poll interval of a wait on a condition
        return [f"{client.name}, at {client.statement!r}; its last error: {client.last_error or 'none'}" for client in late]

    def prove(self, seconds):
        since = self.clock.now()
        for client in self.clients:
            client.hurry(since)
        return self.wait_for_clients(lambda client: client.worked_at > since, seconds)

    def stop(self, seconds):
        self.stopping.set()
        for client in self.clients:
            client.woken.set()
        return self.wait_for_clients(lambda client: not client.is_alive(), seconds)

    def serve(self):
        self.recorder.count(f"process with SQLite {sqlite3.sqlite_version}")
        print("started", flush=True)
        for command, *arguments in map(str.split, sys.stdin):
            if command == "go":
                for client in self.clients:
                    client.start()
            elif command == "resume":
                for client in self.clients:
                    client.hurry(-1)
            elif command == "lose":
                getattr(self.lost_commit, arguments[0])()
                print("done", flush=True)
            else:
                print(json.dumps({"prove": self.prove, "stop": self.stop}[command](float(arguments[0]))), flush=True)


if __name__ == "__main__":
    Application(*sys.argv[1:]).serve()
