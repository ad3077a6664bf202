"""Machines of a LAN (lan.py) that run `hiqlite` with its defaults, and a program that writes all the time.

The program drops and creates its table whenever it finds none. It obeys the files `fail` in its folder and `pause` above that.
"""
import contextlib
import itertools
import os
import re
import shutil
import subprocess

from harness import BUILD, PATIENCE, host_environment, status_of, wait_until

PROGRAM = """
import contextlib, os, select, sqlite3, sys
while not os.path.exists("fail"):
    select.select([], [], [], 0.1)
    if os.path.exists("../pause"):
        os.write(1, b"pauses\\n")
        continue
    with contextlib.suppress(sqlite3.Error), contextlib.closing(sqlite3.connect("app.db", timeout=5, isolation_level=None)) as db:
        if not db.execute("SELECT * FROM sqlite_master").fetchall():
            db.executescript("BEGIN IMMEDIATE; DROP TABLE IF EXISTS t; CREATE TABLE t(key); COMMIT")
        key = os.urandom(8).hex()
        db.execute("INSERT INTO t VALUES (?)", (key,))
        os.write(1, f"stored {key}\\n".encode())
sys.exit(3)
"""


def environment():
    variables = host_environment(PATH=f"{os.path.abspath(BUILD)}/bin:{os.environ['PATH']}")
    del variables["HIQLITE_HINT_HOST"]
    return variables


class Host:
    def __init__(self, top, number, network):
        self.number, self.network, self.addresses = number, network, (f"10.7.{number}.{n}" for n in itertools.count(1))
        self.folder, self.log, self.process = top / f"host{number}", top / f"host{number}.log", None
        self.folder.mkdir()
        self.log.touch()
        self.readdress()

    def readdress(self):
        self.network.readdress(next(self.addresses))

    def begin(self, command, output):
        with self.log.open("a") as log:
            print(f"$ {command}", file=log, flush=True)
            return subprocess.Popen([*self.network.inside, "sh", "-c", f"exec env {command}"], cwd=self.folder, env=environment(), text=True,
                                    stdin=subprocess.DEVNULL, stdout=output or log, stderr=log)

    def call(self, command):
        """Its output; None if it has failed."""
        process = self.begin(command, subprocess.PIPE)
        output = process.communicate(timeout=2 * PATIENCE)[0]
        return output.strip() if process.returncode == 0 else None

    def crash(self):
        """As a power cut: the other machines get no reset."""
        self.network.plug(False)
        if self.process:
            self.process.kill()  # it may not have entered the network yet
            self.process.wait()
        self.network.kill_processes()
        self.process = None
        self.network.plug(True)

    def lose(self):
        self.crash()
        shutil.rmtree(self.folder)
        self.folder.mkdir()

    def status(self):
        assert self.process.poll() is None, f"the launcher of {self.folder} has ended"
        return status_of(str(self.folder / "hiqlite-data"), PATIENCE) or {}

    def awaits(self, text):
        """Until the log has this text once more."""
        size = self.log.stat().st_size
        wait_until(lambda: self.status() is not None and text.encode() in self.log.read_bytes()[size:], f'"{text}" on {self.folder}')


def acknowledged(hosts):
    return {key for host in hosts for key in re.findall(r"stored (\w{16})\n", host.log.read_text())}


@contextlib.contextmanager
def paused_programs(hosts):
    pause = hosts[0].folder.parent / "pause"
    pause.touch()
    for host in hosts:
        host.awaits("pauses")
    yield
    pause.unlink()


def await_whole_cluster(hosts):
    def is_whole():
        statuses = [host.status() for host in hosts]
        addresses = sorted(f"{host.network.address}:8100" for host in hosts)
        return all(status.get("redundant") and status["copies"] == 3 and status["survives"] == 1 and not status["backup"]["error"] and
                   sorted(member["raft_addr"] for member in status["members"]) == addresses for status in statuses) and statuses
    assert len({status["cluster_id"] for status in wait_until(is_whole, "three redundant nodes")}) == 1
