"""Unmodified PocketBase through the mount, on three nodes with default settings: docs/guides/run-pocketbase.md, and 100 failovers.

scripts/soak mount runs these. HQL_FAILOVERS gives another number of failovers.
"""
import collections
import contextlib
import ctypes
import itertools
import json
import os
import random
import shutil
import stat
import statistics
import sys
import threading
import time
import urllib.parse
import zipfile
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from applications.deployment import Failed, is_running  # noqa: E402
from applications.pocketbase import MIGRATION, RECORDS, Recipe, block_with  # noqa: E402
from harness import new_seed, read_plain, read_proc, scenes, wait_until  # noqa: E402
from support.mount import call, enter_private_namespace, need_mount  # noqa: E402

MS_BIND, MNT_DETACH = 0x1000, 2
WRITERS = 4
WRITER_PAUSE_S = 0.02


@contextlib.contextmanager
def shared_storage(recipe):
    """Mounts one folder at the pb_data/storage of all machines, and one at pb_data/backups."""
    enter_private_namespace()
    with contextlib.ExitStack() as stack:
        for name, copy in itertools.product(("storage", "backups"), recipe.copies):
            shared, place = Path(recipe.folder, name), Path(copy.folder, "pb_data", name)
            shared.mkdir(exist_ok=True)
            call("mount", bytes(shared), bytes(place), None, ctypes.c_ulong(MS_BIND), None)
            stack.callback(call, "umount2", bytes(place), MNT_DETACH)
        yield


def notes_of(copy):
    """As the node of that machine has them."""
    copy.node.run("status", "--wait", "healthy")
    copy.node.execute("SELECT hql_barrier()", db="data.db")
    assert read_plain(copy.node.file("data.db"), "PRAGMA integrity_check") == ["ok"]
    return read_plain(copy.node.file("data.db"), "SELECT text FROM notes ORDER BY rowid")


def new_installation(workspace):
    """The superuser command works beside an active copy. A token and an upload outlive a crash."""
    need_mount()
    recipe = Recipe(workspace)
    app, copies = recipe.application, recipe.copies
    with shared_storage(recipe), recipe:
        recipe.run(copies[0], "superuser upsert")
        recipe.start_units()
        first = recipe.wait_for_active()
        app.log_in(first)
        recipe.run(recipe.others(first)[0], "superuser upsert")
        app.ask(first, "/api/settings", expected=401)  # a new password ends the old tokens
        app.log_in(first)
        upload = json.loads(app.ask(first, RECORDS, {"file": "an upload"}))

        recipe.crash(first)
        second = recipe.wait_for_active(*recipe.others(first))
        app.ask(second, "/api/settings")
        assert app.ask(second, f"/api/files/notes/{upload['id']}/{upload['file']}") == "an upload"

        for copy in copies:
            Path(copy.folder, "pb_migrations", "2_tasks.js").write_text(MIGRATION % "tasks", encoding="utf-8")
        app.ask(second, "/api/collections", {"name": "drafts"})
        recipe.stop_units(second)
        recipe.start_units(second)
        third = recipe.wait_for_active(*recipe.others(first))
        for name in ("tasks", "drafts"):
            app.ask(third, f"/api/collections/{name}/records")
        assert sorted(os.listdir(Path(second.folder, "pb_migrations"))) == ["1_notes.js", "2_tasks.js"]


def adopt_and_leave(workspace):
    """The plain PocketBase is killed, so that its newest notes are only in the WAL. The other machines start too early, and wait."""
    need_mount()
    recipe = Recipe(workspace)
    app, first, last = recipe.application, recipe.copies[0], recipe.copies[-1]
    with recipe:
        first.run("sh", "-c", app.init)
        first.spawn(app.command(first))
        app.log_in(recipe.wait_for_active(first))
        app.write(first, "Plain")
        first.kill()
        assert Path(first.folder, "pb_data", "data.db-wal").stat().st_size > 0

        recipe.start_units(*recipe.others(first))
        wait_until(lambda: all("hiqlite run: waiting" in copy.node.tail() for copy in recipe.others(first)), "the launchers to wait for data")
        assert not any(map(app.listens, recipe.copies))
        recipe.run(first, "--import")
        assert not list(Path(first.folder, "pb_data").glob("data.db?*"))
        active = recipe.wait_for_active(*recipe.others(first))
        recipe.start_units(first)
        app.ask(active, "/api/settings")
        app.write(active, "Replicated")
        recipe.stop_units()

        recipe.run(last, "hiqlite leave")
        for copy in recipe.copies:
            copy.node.stop()
        last.spawn(app.command(last))
        app.write(recipe.wait_for_active(last), "Left")
        assert app.read(last) == ["Left", "Replicated", "Plain"]


def restore_error(app, copy, name):
    """Asks PocketBase for a restore, which it accepts. Returns the error that it logs later."""
    app.ask(copy, f"/api/backups/{name}/restore", {"key": name}, expected=204)
    query = urllib.parse.urlencode({"filter": f"message = 'Failed to restore backup' && data.key = '{name}'"})
    return wait_until(lambda: json.loads(app.ask(copy, f"/api/logs?{query}"))["items"], "the restore to fail")[0]["data"]["error"]


def backup_and_restore(workspace):
    """PocketBase's restore never leaves it on a plain file, with a backup from before the import or from the mount. The page's restore works."""
    need_mount()
    recipe = Recipe(workspace)
    app, first = recipe.application, recipe.copies[0]
    with recipe:
        with first.without_launcher():
            app.log_in(first)
            app.write(first, "Plain")
            app.ask(first, "/api/backups", {"name": "plain.zip"}, expected=204)
        recipe.run(first, "--import")
        recipe.start_units(first)
        recipe.wait_for_active(first)
        recipe.start_units(*recipe.others(first))
        app.write(first, "Monday")
        app.ask(first, "/api/backups", {"name": "monday.zip"}, expected=204)
        with zipfile.ZipFile(Path(first.folder, "pb_data", "backups", "monday.zip")) as backup:
            assert stat.S_ISREG(backup.getinfo("data.db").external_attr >> 16)

        assert "data.db: device or resource busy" in restore_error(app, first, "plain.zip")
        assert "data.db: device or resource busy" in restore_error(app, first, "monday.zip")
        app.write(first, "Tuesday")
        assert [notes_of(copy) for copy in recipe.copies] == [["Plain", "Monday", "Tuesday"]] * 3

        def is_refused():
            """PocketBase loads a new hook by executing itself again."""
            with contextlib.suppress(Failed):
                return "--db data.db --replace" in app.ask(first, "/api/backups/none.zip/restore", {"key": "none.zip"}, expected=400)
            return False

        hook = Path(first.folder, "restore.pb.js")
        hook.write_text(block_with("routerUse"), encoding="utf-8")
        shutil.move(hook, Path(first.folder, "pb_hooks"))
        wait_until(is_refused, "the hook to refuse a restore")
        assert "--db data.db --replace" in app.ask(first, "/api/backups/plain.zip/restore", {"key": "plain.zip"}, expected=400)
        app.ask(first, "/api/backups", {"name": "tuesday.zip"}, expected=204)

        recipe.stop_units()
        recipe.run(first, "--replace restored")
        recipe.start_units()
        app.write(recipe.wait_for_active(), "Wednesday")
        assert [notes_of(copy) for copy in recipe.copies] == [["Plain", "Monday", "Wednesday"]] * 3


class Writers:
    """Each sends one note after the other, and tries the next machine when it gets no answer. No note is sent twice."""

    def __init__(self, recipe):
        self.recipe = recipe
        self.acknowledged, self.failed, self.crashes = [], {}, []
        self.stopping = threading.Event()
        self.threads = [threading.Thread(target=self.write, args=(number,), daemon=True) for number in range(WRITERS)]

    def __enter__(self):
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_):
        self.stopping.set()
        for thread in self.threads:
            thread.join()
        assert not self.crashes, self.crashes

    def write(self, writer):
        copies, numbers = itertools.cycle(self.recipe.copies), itertools.count()
        copy = next(copies)
        while not self.stopping.wait(WRITER_PAUSE_S):
            note = f"{writer}-{next(numbers)}"
            try:
                self.recipe.application.write(copy, note)
                self.acknowledged.append(note)
            except Failed as error:
                if not isinstance(error.__cause__, ConnectionRefusedError):
                    self.failed[note] = str(error)
                copy = next(copies)
            except Exception as error:  # a fault of the test; __exit__ reports it
                self.crashes.append(repr(error))
                return

    def wait_for_writes(self, count, active):
        wanted = len(self.acknowledged) + count
        wait_until(lambda: self.crashes or len(self.acknowledged) >= wanted or active.launcher.poll() is not None, f"{count} more notes")
        assert active.launcher.poll() is None, f"launcher {active.node.node_id} ended with {active.launcher.returncode}"


def make_leader(recipe, copy):
    for each in recipe.copies:
        each.node.run("status", "--wait", "redundant")
    if copy.node.status()["role"] != "leader":
        copy.node.run("exec", "--db", "data.db", f"SELECT hql_transfer_leader({copy.node.node_id})")
        wait_until(lambda: copy.node.status()["role"] == "leader", f"node {copy.node.node_id} to lead")


def pocketbase_process(copy):
    pid, = (pid for pid in copy.processes() if read_proc(f"/proc/{pid}/comm") == "pocketbase\n")
    return pid


def failovers(workspace):
    """The active machine crashes under writes, in turn as the leader and as a follower. Before a follower crashes, it loses its leader."""
    need_mount()
    seed, count = new_seed(), int(os.environ.get("HQL_FAILOVERS", "100"))
    print(f"HQL_SEED={seed}", flush=True)
    dice, gaps, ended = random.Random(seed), collections.defaultdict(list), []
    with Recipe(workspace) as recipe:
        recipe.run(recipe.copies[0], "superuser upsert")
        recipe.start_units()
        active = recipe.wait_for_active()
        with Writers(recipe) as writers:
            for number in range(1, count + 1):
                pid = pocketbase_process(active)
                leader = active if number % 2 else dice.choice(recipe.others(active))
                make_leader(recipe, leader)
                writers.wait_for_writes(dice.randint(10, 40), active)
                if leader is not active:
                    recipe.crash(leader)
                    writers.wait_for_writes(dice.randint(10, 40), active)
                    leader.node.start()
                    recipe.start_units(leader)
                    make_leader(recipe, leader)
                    writers.wait_for_writes(dice.randint(10, 40), active)
                if not is_running(pid):  # the test fails, after it has checked the data too
                    ended.append(number)
                    print(f"PocketBase was ended on node {active.node.node_id}, at a load of {os.getloadavg()[0]:.0f}:\n{active.node.tail(12)}")
                active = recipe.wait_for_active()

                lost, role, began = active, active.node.status()["role"], time.monotonic()
                recipe.crash(lost)
                newest = writers.acknowledged[-100:]
                active = recipe.wait_for_active(*recipe.others(lost))
                gaps[role].append(time.monotonic() - began)
                assert not (missing := set(newest) - set(recipe.application.read(active))), f"the next copy does not show {missing}"
                print(f"failover {number}: node {lost.node.node_id}, a {role}, {gaps[role][-1]:.1f} s; {len(writers.acknowledged)} notes", flush=True)
                lost.node.start()
                recipe.start_units(lost)
        recipe.stop_units()
        notes, *others = map(notes_of, recipe.copies)
    for role, seconds in gaps.items():
        print(f"{len(seconds)} times a {role}: the next copy answers after {statistics.median(seconds):.1f} s, at worst {max(seconds):.1f} s")
    print(f"{len(writers.acknowledged)} notes acknowledged; {len(writers.failed)} failed, of which {len(writers.failed.keys() & notes)} are stored")
    for error, times in collections.Counter(writers.failed.values()).most_common():
        print(f"  {times} {error}")
    assert others == [notes, notes], "the nodes differ"
    assert not (missing := set(writers.acknowledged) - set(notes)), f"acknowledged and lost: {sorted(missing)}"
    assert len(set(notes)) == len(notes), "a note was written twice"
    assert not (unknown := set(notes) - set(writers.acknowledged) - set(writers.failed)), f"never sent: {sorted(unknown)}"
    assert not ended, f"PocketBase was ended on a machine that survived, before the failovers {ended}"


SCENES = scenes(new_installation, adopt_and_leave, backup_and_restore, failovers, soak=True)
