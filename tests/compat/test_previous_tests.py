"""Programs keep working: the previous release's own tests of real processes run on this build, unchanged.

expected_differences.toml lists the scenes that may fail. Such a scene ends at its difference; only today's version of it runs the rest.
"""
import os
import shutil
import subprocess
import sys
from pathlib import Path

from differences import expected_differences, outcomes_of, surprises
from harness import named, scenes
from harness.previous_release import built_from_history
from plugins.inner_run import run_pytest

ROOT = Path(__file__).resolve().parents[2]
# The folders whose tests use the product as a program or an operator does.
GROUPS = {"acceptance": "tests/acceptance", "cli": "tests/cli", "sql": "tests/cluster/sql", "launcher": "tests/cluster/run",
          "mount": "tests/cluster/mount", "http": "tests/cluster/api", "shared_state": "tests/cluster/shared_state",
          "members": "tests/cluster/members", "backup": "tests/cluster/backup"}
# .ci/run full has the short tests of every group, and the slow ones of these. scripts/soak has all others.
WITH_SLOW = ("cli", "sql", "launcher")
# The tests compare the build with these files of the product, so they get today's: its version, dashboard, alerts and their reference.
OF_THE_BUILD = ("CMakeLists.txt", "server/dashboard/*.*", "packages/prometheus/*.yml", "docs/reference/status.md", "docs/reference/metrics.md")
WORKERS = min(4 * len(os.sched_getaffinity(0)), 12)


def run_groups(groups, markers, workspace):
    source = shutil.copytree(built_from_history() / "source", Path(workspace.path, "source"), symlinks=True)
    for name in OF_THE_BUILD:
        for path in ROOT.glob(name):
            shutil.copy(path, source / path.relative_to(ROOT))
    report = Path(workspace.path, "report.xml")
    # The release must import its own harness. Without a git history, its tests of still earlier releases skip.
    environment = {name: value for name, value in os.environ.items() if not name.startswith(("PYTHONPATH", "PYTEST_", "FAILURES"))}

    def pytest(*words):
        return subprocess.run([sys.executable, "-m", "pytest", *words], cwd=source, env=environment, check=False).returncode

    status = pytest("-m", f"({markers}) and not soak", "-n", str(WORKERS), f"--junitxml={report}", *(GROUPS[group] for group in groups))
    outcomes = outcomes_of(report, status)
    # An entry counts if its test has run, or does not exist.
    listed = {name: entry for name, entry in expected_differences().items() if name in outcomes or pytest("--collect-only", "-qq", "-m", "", name)}
    found = list(surprises(outcomes, listed))
    assert not found, "\n\n".join(found)
    for name, entry in listed.items():
        print(f"expected difference in {name}: {entry['corrected']}")


def only_the_listed_failure_is_excused(workspace):
    report = Path(workspace.path, "report.xml")
    inner = "def test_a(): pass\ndef test_b(): assert 1 == 7\nclass TestSuite:\n    def test_c(self): assert 1 == 8\n"
    status, _ = run_pytest(workspace, inner, f"--junitxml={report}", "--rootdir=.")
    b, c = "test_inner.py::test_b", "test_inner.py::TestSuite::test_c"
    for listed, code, wanted in (({b: "== 7", c: "== 8"}, status, None),
                                 ({b: "== 7"}, status, f"{c} fails, and is not listed"),
                                 ({b: "== 8", c: "== 8"}, status, f"{b} fails in another way"),
                                 ({b: "== 7", c: "== 8", "test_inner.py::test_a": "x"}, status, "no longer differs"),
                                 ({b: "== 7", c: "== 8", "test_inner.py::gone": "x"}, status, "did not run;"),
                                 ({b: "== 7", c: "== 8"}, -9, "did not run all")):
        found = list(surprises(outcomes_of(report, code), {name: {"failure": pattern} for name, pattern in listed.items()}))
        assert (len(found) == 1 and wanted in found[0]) if wanted else not found, (listed, found)
    assert outcomes_of(report.with_name("missing.xml"), 0)["pytest"].verdict == "FAILED"


IN_FULL_RUN = [named("short_tests", run_groups, GROUPS, "not slow and not outside"),
               *(named(f"slow_{group}_tests", run_groups, [group], "slow and not outside") for group in WITH_SLOW)]
IN_SOAK = [named("other_slow_tests", run_groups, sorted(GROUPS.keys() - WITH_SLOW), "slow and not outside"),
           named("outside_tests", run_groups, GROUPS, "outside")]
SCENES = scenes(only_the_listed_failure_is_excused, outside=IN_FULL_RUN, previous=IN_FULL_RUN + IN_SOAK, soak=IN_SOAK)
