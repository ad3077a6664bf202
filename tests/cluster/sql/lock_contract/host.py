"""The program that runs the seeds, in its working directory. It exits with 1 after a mismatch.

    test_lock_contract.py --host SCENE FIRST_SEED COUNT [CONFIG PIPELINE]

With CONFIG it starts that node, or attaches to it. Without, it compares a plain file with a plain file.
The scene `lost_quorum` runs one seed, on nodes of its own. The scene `mount` runs under a launcher that mounts MOUNTED_PATH.
"""
import contextlib
import itertools
import os
import sys
import tempfile
import time
import traceback
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager
from dataclasses import replace
from typing import NoReturn

from harness import BUILD, EXTENSION, PATIENCE, PATIENCE_MS

from lock_contract.comparison import Comparison, Mismatch, compare
from lock_contract.libsqlite import Connection, library, quote
from lock_contract.lost_quorum import run_lost_quorum
from lock_contract.players import Players
from lock_contract.reference import PLAIN_SETUP, record_script
from lock_contract.script import Step, generate

STEP_PATIENCE = float(os.environ.get("HQL_PATIENCE_SECONDS", PATIENCE))
SHRINK_SECONDS = float(os.environ.get("HQL_SHRINK_SECONDS", 10))  # for each kind of mismatch
SHRINK_PATIENCE = 2.0  # the test has failed by then, so a wrong verdict only spoils the example
HANGS_MAX = 2  # each one costs the whole patience
MOUNTED_PATH = "mounted.db"

Subject = Callable[[], AbstractContextManager[Players]]  # gives an empty database each time


@contextlib.contextmanager
def plain_uri() -> Iterator[str]:
    with tempfile.TemporaryDirectory(dir=".") as folder:
        yield f"file:{folder}/plain.db"


@contextlib.contextmanager
def plain_subject() -> Iterator[Players]:
    with plain_uri() as uri:
        yield Players(uri, PLAIN_SETUP)


def replicated_subject(config: str, pipeline: str) -> Subject:
    control = Connection(":memory:")
    control.load_extension(EXTENSION)
    control.query(f"SELECT hql_start({quote(config)})")
    control.query(f"SELECT hql_wait_healthy({PATIENCE_MS})")
    numbers = itertools.count()

    @contextlib.contextmanager
    def subject() -> Iterator[Players]:
        name = f"run{next(numbers)}.db"
        yield Players(f"file:{name}?vfs=hiqlite&pipeline={pipeline}")
        control.query(f"SELECT hql_drop_database({quote(name)})")
    return subject


@contextlib.contextmanager
def mounted_subject() -> Iterator[Players]:
    """A launcher mounts a fixed list of paths, so all scripts use one database."""
    yield Players(MOUNTED_PATH, is_mounted=True)
    db = Connection(MOUNTED_PATH)
    db.set_busy_timeout(PATIENCE_MS)
    drops = [f"DROP TABLE {name}" for (name,) in db.query("SELECT name FROM sqlite_master WHERE type = 'table'")]
    for sql in ("BEGIN IMMEDIATE", *drops, "COMMIT", "VACUUM"):
        db.query(sql)
    db.close()


def judge(subject: Subject, script: list[Step], patience: float) -> Comparison:
    with plain_uri() as uri:
        records = record_script(uri, script)
    with subject() as players:
        return compare(players, records, patience)


def steps_to_show(comparison: Comparison, mismatch: Mismatch) -> int:
    """Up to the step that differs, or to the end of its wait."""
    return (comparison.records[mismatch.index].blocked_until or mismatch.index) + 1


def shrink(subject: Subject, comparison: Comparison, mismatch: Mismatch) -> tuple[Comparison, Mismatch]:
    """Removes ever shorter runs of steps, as long as a mismatch of the same kind remains."""
    deadline = time.monotonic() + SHRINK_SECONDS
    script = [record.step for record in comparison.records[:steps_to_show(comparison, mismatch)]]

    def still_fails(candidate: list[Step]) -> bool:
        nonlocal comparison, mismatch, script
        if time.monotonic() > deadline:
            return False
        attempt = judge(subject, candidate, SHRINK_PATIENCE)
        same = next((found for found in attempt.mismatches if found.kind == mismatch.kind), None)
        if same:
            comparison, mismatch, script = attempt, same, candidate
        return same is not None

    for connection in sorted({step.connection for step in script}):
        still_fails([step for step in script if step.connection != connection])
    for size in (16, 8, 4, 2, 1, 1):
        for end in range(len(script), 0, -size):
            still_fails(script[:max(0, end - size)] + script[end:])
    still_fails([replace(step, thread=step.connection) for step in script])
    return comparison, mismatch


def show(comparison: Comparison, mismatch: Mismatch) -> None:
    for index, record in enumerate(comparison.records[:steps_to_show(comparison, mismatch)]):
        wait = "" if record.blocked_until is None else f"waits for step {record.blocked_until}, then "
        print(f"  {index:3} {record.step}" + (f"  -> {wait}{record.outcome}" if record.outcome else ""))
        if index == mismatch.index:
            print(f"      ^^^ here instead: {mismatch.detail}")


def run_seeds(scene: str, subject: Subject, seeds: range) -> bool:
    """Shows the first mismatch of each kind. True if there was none."""
    print(f"  seeds {seeds[0]} to {seeds[-1]}")
    counts: Counter[str] = Counter()
    failed: dict[str, list[int]] = {}
    for seed in seeds:
        repeat = f"HQL_BUILD={BUILD} HQL_SEED={seed} HQL_SEEDS=1 scripts/pytest tests/cluster/sql/test_lock_contract.py::{scene}"
        if other_sqlite := os.environ.get("LD_LIBRARY_PATH"):
            repeat = f"LD_LIBRARY_PATH={other_sqlite} {repeat}"
        try:
            comparison = judge(subject, generate(seed), STEP_PATIENCE)
        except BaseException:
            print(f"seed {seed} did not finish. Repeat it with\n  {repeat}")
            raise
        counts += comparison.counts
        for mismatch in comparison.mismatches:
            if mismatch.kind not in failed:
                print(f"MISMATCH in seed {seed}, step {mismatch.index}: {mismatch.kind}\n  {repeat}")
                show(*shrink(subject, comparison, mismatch))
            failed.setdefault(mismatch.kind, []).append(seed)
        if STEP_PATIENCE >= PATIENCE and sum(len(found) for kind, found in failed.items() if "blocks where" in kind) >= HANGS_MAX:
            print(f"  stopped after seed {seed}; a smaller HQL_PATIENCE_SECONDS gets through the rest")
            break
    for what, count in counts.items():
        print(f"  {count:6} {what}")
    for kind, found in sorted(failed.items()):
        print(f"  FAILED {kind}; seeds {' '.join(map(str, sorted(set(found))[:12]))}")
    return not failed


def host_main(scene: str, first_seed: str, count: str, *node: str) -> NoReturn:
    try:
        print(f"  SQLite {library.sqlite3_libversion().decode()}")
        if scene == "lost_quorum":
            passed = run_lost_quorum(int(first_seed))
        else:
            subject = replicated_subject(*node) if node else mounted_subject if scene == "mount" else plain_subject
            passed = run_seeds(scene, subject, range(int(first_seed), int(first_seed) + int(count)))
    except BaseException:
        traceback.print_exc()
        os._exit(1)  # a normal exit would wait for the threads that are blocked
    sys.exit(0 if passed else 1)
