"""The gate's one repetition and .ci/run --failed: the real scripts, on a run of small tests that fail on demand."""
import fcntl
import os
import shutil
import subprocess
from pathlib import Path

import pytest
from plugins import inner_run

ROOT = inner_run.ROOT
pytestmark = pytest.mark.slow

RUN = """
set -uo pipefail
. scripts/testing.sh
full() {
  step "first"
  python_tests release -m "not slow and not analysis" -n 0
  step "build"
  if is_needed release; then must sh -c 'echo build >>ran; test ! -e build.fails'; fi
  step "second"
  python_tests release -m "slow or analysis" -n 0
  step "other"
  other_test sh -c 'echo other >>ran; test ! -e other.fails'
}
gate() {
  local -x CI_MAY_REPEAT=1
  full
}
if [ "$1" = --failed ]; then resume gate full; else begin "$1"; fi
finish
"""
TESTS = """
import pathlib, pytest
from plugins.sanitizers import HAS_REPORTED
TREE = pathlib.Path(__file__).parents[1]
@pytest.mark.parametrize("name", [*"abcd", pytest.param("later", marks=pytest.mark.slow), pytest.param("lint", marks=pytest.mark.analysis)])
def test_it(name, workspace):
    with open(TREE / "ran", "a") as ran:
        print(name, file=ran)
    pathlib.Path(workspace.path, "node.log").write_text(f"the log of {name}")
    assert not (TREE / f"{name}.fails").exists()
    if (once := TREE / f"{name}.fails-once").exists():
        why = once.read_text().format(report=HAS_REPORTED)
        once.unlink()
        pytest.fail(why or "bad luck")
"""
FIRST = ["a", "b", "c", "d"]
ALL = [*FIRST, "build", "later", "lint", "other"]


class Tree:
    def __init__(self, workspace):
        self.path, self.environment = Path(workspace.path, "tree"), inner_run.environment(workspace)
        shutil.copytree(ROOT / "scripts", self.path / "scripts")
        for folder in ("tests", "build"):
            (self.path / folder).mkdir()
        (self.path / "build" / "release").symlink_to(os.environ["HQL_BUILD"])
        (self.path / "build" / "collected.txt").touch()
        shutil.copy(ROOT / "pytest.ini", self.path)
        (self.path / "tests" / "test_inner.py").write_text(TESTS)

    def run(self, word, *files):
        """The exit code and what has run. Each of `files` exists during the run. self.end has the output from the table of steps on."""
        for path in (*self.path.glob("*.fails*"), *self.path.glob("ran")):
            path.unlink()
        for name, _, text in (each.partition("=") for each in ("ran", *files)):
            (self.path / name).write_text(text)
        done = subprocess.run(["bash", "-c", RUN, "run", word], cwd=self.path, env=self.environment, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, text=True, check=False)
        print(done.stdout)
        self.end = done.stdout.rpartition(" seconds\n")[2]
        return done.returncode, (self.path / "ran").read_text().split()


def test_gate_repeats_once_and_reports_a_flaky_test(workspace):
    tree = Tree(workspace)
    assert tree.run("gate", "b.fails-once") == (0, [*FIRST, "b", *ALL[4:]])
    assert all(text in tree.end for text in ("test_it[b] is flaky", "bad luck", "the log of b")), tree.end
    assert tree.run("gate", "b.fails", "c.fails-once") == (1, [*FIRST, "b", "c", *ALL[4:]])
    assert "test_it[b] failed" in tree.end and "test_it[c] is flaky" in tree.end
    assert tree.run("--failed") == (0, ["b"])


def test_gate_repeats_no_finding_no_report_and_no_mass_failure(workspace):
    tree = Tree(workspace)
    assert tree.run("gate", "a.fails-once={report}", "lint.fails-once") == (1, ALL)
    assert "test_it[a] failed" in tree.end and "test_it[lint] failed" in tree.end
    assert tree.run("gate", *(f"{name}.fails-once" for name in FIRST)) == (1, ALL)


def test_failed_repeats_only_what_has_failed(workspace):
    tree = Tree(workspace)
    assert tree.run("--failed") == (2, [])
    assert tree.run("full", "b.fails-once", "d.fails", "other.fails") == (1, ALL)
    assert tree.run("--failed", "d.fails", "other.fails") == (1, ["b", "d", "build", "other"])
    assert tree.run("--failed", "other.fails") == (1, ["d", "other"]) and "result: FAILED" in tree.end
    assert tree.run("--failed") == (0, ["other"]) and tree.end.endswith("result: passed\n")
    assert tree.run("--failed") == (0, [])


def test_failed_runs_what_did_not_run(workspace):
    tree = Tree(workspace)
    assert tree.run("full", "build.fails") == (3, [*FIRST, "build"]) and "ENDED EARLY" in tree.end
    assert tree.run("--failed", "later.fails") == (1, ALL[4:])
    inner = tree.path / "tests" / "test_inner.py"
    inner.write_text("broken(")
    assert tree.run("--failed") == (1, ["build"]) and "did not run all of its tests" in tree.end
    inner.write_text(TESTS)
    assert tree.run("--failed", "later.fails") == (1, ["build", "later", "lint"])
    inner.write_text(TESTS.replace("test_it", "test_renamed"))
    assert tree.run("--failed") == (0, ["build", "later", "lint"])


def test_second_run_in_a_checkout_is_refused(workspace):
    tree = Tree(workspace)
    assert tree.run("full", "other.fails") == (1, ALL)
    with open(tree.path / "build" / "ci" / "lock") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        assert tree.run("full") == (2, []) and "another run is active" in tree.end
    assert tree.run("--failed") == (0, ["other"])
