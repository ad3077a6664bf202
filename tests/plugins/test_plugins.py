"""What pytest makes of scenes: outcomes, markers, logs, and processes that remain."""
import re
from pathlib import Path

import pytest
from inner_run import run_pytest

FILE = """
import harness, os, signal, subprocess, supervise
from harness import hosts, scenes
from support import mount
supervise.GRACE_S = int(os.environ.get("GRACE_S", supervise.GRACE_S))
def passes(_): assert "CHANGED" not in os.environ
def changes(_): os.environ["CHANGED"] = "1"
def fails(workspace):
    status = harness.Cluster(workspace, 1).start().servers[0].status()
    assert status["node_id"] == 2, list(range(200))
def lacks(_):
    harness.Server.started.append(subprocess.Popen(["sleep", "600"]))
    hosts.skip("no such thing", "thing")
def runs_elsewhere(_): hosts.skip("the release build runs it")
def mounts(_):
    mount.trial = lambda: "fuse no such device"
    mount.need_mount()
def downloads(_): hosts.node22()
def runs_node(_): subprocess.run(["node", "--version"], check=True)
def crashes(_): os.kill(os.getpid(), signal.SIGKILL)
def exits(_): os._exit(0)
def leaves(_): subprocess.Popen(["sleep", "600"], start_new_session=True)
def hangs(_): signal.pause()
def attaches(_): assert harness.EXTENSION.endswith("libattaching")
"""


def played(workspace, scenes, *words, **variables):
    """The outcome of each scene, and all output."""
    status, text = run_pytest(workspace, f"{FILE}SCENES = scenes({scenes})", *words, **variables)
    outcomes = dict(re.findall(r"::(\w+) (PASSED|FAILED|SKIPPED|ERROR)", text))
    assert status == ("FAILED" in outcomes.values()), text
    return outcomes, text


def test_failure_shows_its_values_and_the_log(workspace):
    outcomes, text = played(workspace, "fails, changes, passes", "--outcomes=outcomes.json")
    assert outcomes == {"fails": "FAILED", "changes": "PASSED", "passes": "PASSED"}
    assert "assert 1 == 2" in text and "assert 1 == 2" in Path(workspace.path, "outcomes.json").read_text()
    assert str(list(range(200))) in text
    (kept,) = Path(workspace.path).glob("hql-*")
    assert str(kept) in text and (kept / "node1.toml.log").read_text().splitlines()[-1] in text


@pytest.mark.slow
@pytest.mark.parametrize(("ci", "without", "outcome"), [("", "", "SKIPPED"), ("true", "other", "FAILED"), ("true", "other,thing", "SKIPPED")])
def test_skip_fails_where_ci_should_have_the_thing(workspace, ci, without, outcome):
    outcomes, text = played(workspace, "lacks, runs_elsewhere, passes", CI=ci, HQL_CI_WITHOUT=without)
    assert outcomes == {"lacks": outcome, "runs_elsewhere": "SKIPPED", "passes": "PASSED"}
    assert "no such thing" in text and ("HQL_CI_WITHOUT=thing" in text) == (outcome == "FAILED")


@pytest.mark.slow
@pytest.mark.parametrize(("ci", "outcome"), [("", "SKIPPED"), ("true", "FAILED")])
def test_download_without_npm(workspace, ci, outcome):
    outcomes, text = played(workspace, "outside=(downloads,)", XDG_CACHE_HOME=workspace.path, PATH="/nonexistent", CI=ci)
    assert outcomes == {"downloads": outcome} and "npm could not install" in text


def test_run_ends_with_a_note_on_skipped_mounts(workspace):
    outcomes, text = played(workspace, "mounts, runs_elsewhere", FAILURES=f"{workspace.path}/failures")
    note = "note: skipped 1 of the tests, those of `hiqlite run --mount`, because nothing can be mounted here: no such device"
    assert outcomes == {"mounts": "SKIPPED", "runs_elsewhere": "SKIPPED"}
    assert note in text and note in Path(workspace.path, "failures").read_text()


def test_plain_scene_has_no_outside_judge(workspace):
    outcomes, text = played(workspace, "downloads, runs_node", PATH="/usr/bin")
    assert outcomes == {"downloads": "FAILED", "runs_node": "FAILED"}
    assert "must run without a download" in text and "must run without node" in text


def test_scene_that_ends_badly_fails(workspace):
    outcomes, text = played(workspace, "crashes, exits, leaves, passes", GRACE_S="0")
    assert outcomes == {"crashes": "FAILED", "exits": "FAILED", "leaves": "FAILED", "passes": "PASSED"}
    assert "ended by a signal" in text and "without a result" in text
    assert not Path("/proc", re.search(r"killed: process (\d+)", text)[1]).exists()


def test_hang_fails(workspace):
    assert "did not end within 1 s" in run_pytest(workspace, FILE + "SCENES = scenes(hangs)", "-o", "hang_timeout=1")[1]


@pytest.mark.slow
@pytest.mark.parametrize(("words", "chosen"), [("", "passes changes"), ("-m slow", "changes"), ("-m soak", "runs_elsewhere")])
def test_markers_select(workspace, words, chosen):
    assert list(played(workspace, "passes, slow=(changes,), soak=(runs_elsewhere,)", *words.split())[0]) == chosen.split()


def test_misspelt_marker_is_refused(workspace):
    status, text = run_pytest(workspace, "def test_a(): pass", "-m", "not slwo")
    assert status != 0 and "no marker slwo" in text


def test_attached_hosts(workspace):
    assert played(workspace, "passes, attached=(attaches,)", "--attached")[0] == {"attaches": "PASSED"}
