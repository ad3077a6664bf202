"""Programs keep working: the previous release's own SQL, CLI and launcher tests run on this build, unchanged.

expected_differences.toml lists the scenes that may fail. Such a scene ends at its difference; only today's version of it runs the rest.
"""
import collections
import concurrent.futures
import fnmatch
import os
import shutil
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "cluster"))
from differences import expected_differences, outcomes_of, surprises  # noqa: E402
from harness import BUILD, scenes  # noqa: E402
from harness.previous_release import built_from_history  # noqa: E402

ROOT = Path(__file__).resolve().parents[2]
SCRIPTS = {"acceptance": "tests/acceptance/acceptance.py", "sql": "tests/cluster/sql/test_*.py", "cli": "tests/cli/*_test.py",
           "launcher": "tests/cluster/run/test_*.py"}
SCRIPTS_AT_ONCE = min(len(os.sched_getaffinity(0)) + 1, 8)
TIMEOUT_S = 3600  # it only catches a hang; some scripts install applications


def run_script(source, script):
    log_path = source.parent / (Path(script).stem + ".out")
    environment = dict(os.environ, HQL_BUILD=os.path.abspath(BUILD))
    environment.pop("PYTHONPATH", None)  # it must import its own harness
    with log_path.open("wb") as log:
        try:
            code = subprocess.run(["/usr/bin/python3", "-u", source / script], cwd=source, stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                  env=environment, timeout=TIMEOUT_S, check=False).returncode
        except subprocess.TimeoutExpired:
            code = f"none after {TIMEOUT_S} s"
    return outcomes_of(script, log_path.read_text(encoding="utf-8", errors="replace"), code)


def listed_for(pattern):
    return {name: entry for name, entry in expected_differences().items() if fnmatch.fnmatch(name, pattern + "::*")}


def run_group(workspace, pattern):
    source = shutil.copytree(built_from_history() / "source", Path(workspace.path, "source"), symlinks=True)
    shutil.copy(ROOT / "CMakeLists.txt", source)  # the tests read the version of the build there
    scripts = sorted(str(path.relative_to(source)) for path in source.glob(pattern))
    assert scripts, f"the previous release has no {pattern}"
    outcomes = {}
    pool = concurrent.futures.ThreadPoolExecutor(SCRIPTS_AT_ONCE)
    try:
        runs = {pool.submit(run_script, source, script): script for script in scripts}
        for count, run in enumerate(concurrent.futures.as_completed(runs), 1):
            outcomes |= run.result()
            verdicts = collections.Counter(outcome.verdict for outcome in run.result().values())
            print(f"[{count}/{len(scripts)}] {runs[run]}:", ", ".join(f"{n} {verdict}" for verdict, n in verdicts.items()), flush=True)
    finally:
        pool.shutdown(cancel_futures=True)
    print(*(outcome.output for outcome in outcomes.values() if outcome.verdict == "skip"), end="")
    listed = listed_for(pattern)
    found = list(surprises(outcomes, listed))
    assert not found, "\n\n".join(found)
    for name, entry in listed.items():
        print(f"expected difference in {name}: {entry['corrected']}")


def previous_acceptance_tests(workspace):
    run_group(workspace, SCRIPTS["acceptance"])


def previous_sql_tests(workspace):
    run_group(workspace, SCRIPTS["sql"])


def previous_cli_tests(workspace):
    run_group(workspace, SCRIPTS["cli"])


def previous_launcher_tests(workspace):
    run_group(workspace, SCRIPTS["launcher"])


def each_entry_belongs_to_a_group(workspace):
    assert {name for pattern in SCRIPTS.values() for name in listed_for(pattern)} == set(expected_differences())


def only_the_listed_failure_is_excused(workspace):
    excused = "ok  a  0.1 s\nAssertionError: 7\nFAILED  b  0.1 s\n"
    for script, scene, output, code, wanted in (
            ("x.py", "b", excused, 1, None),
            ("x.py", "b", "AssertionError: 7\nok  a  0.1 s\nAssertionError: 8\nFAILED  b  0.1 s\n", 1, "x.py::b fails in another way"),
            ("x.py", "b", excused + "AssertionError: 7\nFAILED  c  0.1 s\n", 1, "x.py::c fails, and is not listed"),
            ("x.py", "b", "ok  b  0.1 s\n", 0, "no longer differs"),
            ("x.py", "b", "ok  a  0.1 s\n", 0, "did not run;"),
            ("x.py", "b", excused, -9, "did not run all"),
            ("x.py", "b", excused + "Traceback (most recent call last):\n", 1, "did not run all"),
            ("x.py", None, "", 0, "did not run all"),
            ("acceptance.py", "b.sql", "FAILED b.sql\n+Error: 7\nok     c.sql\n2 scripts, 1 failed\n", 1, None),
            ("acceptance.py", "b.sql", "FAILED b.sql\n+Error: 7\n", 1, "did not run all")):
        found = list(surprises(outcomes_of(script, output, code), {f"{script}::{scene}": {"failure": "Error: 7"}} if scene else {}))
        assert (len(found) == 1 and wanted in found[0]) if wanted else not found, (output, found)


SCENES = scenes(each_entry_belongs_to_a_group, only_the_listed_failure_is_excused,
                soak=(previous_acceptance_tests, previous_sql_tests, previous_cli_tests, previous_launcher_tests))
