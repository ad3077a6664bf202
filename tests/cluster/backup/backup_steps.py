"""What the test_backup_*.py scenes share."""
import datetime
import glob
import itertools
import json
import os
import threading

from harness import PATIENCE, read_plain, wait_until

NUMBERS = itertools.count()


def now():
    return datetime.datetime.now(datetime.UTC).strftime("%Y-%m-%dT%H:%M:%S.%fZ")


def state(server):
    return server.status()["backup"]


def restorable(server):
    """Waits until every target can restore all that is committed."""
    def reached():
        committed = server.status()["commit_index"]
        status = server.status()
        targets = status["backup"]["targets"]
        return all((target["restorable_index"] or 0) >= max(committed, status["commit_index"]) for target in targets) and status["backup"]
    return wait_until(reached, "the log to be restorable")


def write(server, value):
    """Inserts a row into t(v), and waits until it is restorable. So each call has a piece of the log of its own."""
    server.execute(f"INSERT INTO t VALUES ({value})")
    return restorable(server)


def restored(server, *words, sql="SELECT group_concat(v) FROM t"):
    path = f"{server.config}.{next(NUMBERS)}.db"
    server.run("restore", "-o", path, *words)
    return read_plain(path, sql)[0]


def refused(server, *words):
    done = server.run("restore", "-o", server.config + ".refused", *words, check=False)
    assert done.returncode != 0, done.stdout
    assert not glob.glob(server.config + ".refused*"), "a refused restore left a file"
    return done.stderr


def ranges(server, *words):
    return json.loads(server.run("backup", "--list", "--ranges", "--json", *words).stdout)


def pieces(folder):
    return sorted(glob.glob(os.path.join(folder, "log", "*", "*.zst")))


def spoil(path):
    """Changes one bit, and keeps the size."""
    with open(path, "r+b") as file:
        file.seek(os.path.getsize(path) // 2)
        byte = file.read(1)[0]
        file.seek(-1, os.SEEK_CUR)
        file.write(bytes([byte ^ 4]))


class Hold:
    """A rule for s3.Way: requests for which `chosen` is true wait until release()."""

    def __init__(self, chosen):
        self.chosen, self.reached, self.released = chosen, threading.Event(), threading.Event()

    def __call__(self, request):
        if self.chosen(request):
            self.reached.set()
            self.released.wait()

    def wait(self):
        assert self.reached.wait(2 * PATIENCE), "no such request came"

    def release(self):
        self.released.set()
