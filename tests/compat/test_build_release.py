"""scripts/build-release, with git and CMake, in a small repository whose releases take no time to build."""
import concurrent.futures
import os
import shutil
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "cluster"))
from harness import PATIENCE, scenes  # noqa: E402

ROOT = Path(__file__).resolve().parents[2]
PROJECT = """cmake_minimum_required(VERSION 3.25)
project(small NONE)
add_custom_target(extension COMMAND mkdir bin lib COMMAND cp ../../number bin COMMAND test ! -e $ENV{XDG_CACHE_HOME}/../broken)
"""


def run(tree, *words, code=0):
    environment = {"PATH": os.environ["PATH"], "XDG_CACHE_HOME": str(tree.parent / "cache"), "CI": "true"}
    done = subprocess.run(words, cwd=tree, env=environment, capture_output=True, text=True, timeout=PATIENCE, check=False)
    assert done.returncode == code, done
    return done


def repository(workspace):
    """It has the releases 1.0 and 1.1, and main is 1.2."""
    tree = Path(workspace.path, "full")
    for folder in ("scripts", "docs"):
        (tree / folder).mkdir(parents=True)
    for name in ("build-release", "release_history.py", "source_commit.py"):
        shutil.copy(ROOT / "scripts" / name, tree / "scripts")
    (tree / "CMakeLists.txt").write_text(PROJECT)
    run(tree, "git", "init")
    table = "\n## Releases\n| release | commit | format |\n|---|---|---|\n"
    for number in ("1.0", "1.1", "1.2"):
        (tree / "number").write_text(number)
        (tree / "docs/compatibility.md").write_text(f"{table}| {number} | main | 2 |\n")
        run(tree, "git", "add", ".")
        run(tree, "git", "-c", "user.name=Ada", "-c", "user.email=ada@example.org", "commit", "-m", number)
        table += f"| {number} | {run(tree, 'git', 'rev-parse', 'HEAD').stdout[:7]} | 2 |\n"
    return tree


def built_number(done):
    return Path(done.stdout.strip(), "bin", "number").read_text()


def builds_once_also_after_a_failure(workspace):
    tree, broken = repository(workspace), Path(workspace.path, "broken")
    broken.touch()
    failed = run(tree, "scripts/build-release", code=1)
    assert not failed.stdout and "ninja failed for release 1.1" in failed.stderr, failed
    broken.unlink()
    with concurrent.futures.ThreadPoolExecutor(3) as pool:
        runs = list(pool.map(lambda _: run(tree, "scripts/build-release"), range(3)))
    assert [built_number(done) for done in runs] == ["1.1"] * 3
    assert sum("building release" in done.stderr for done in runs) == 1, runs
    assert built_number(run(tree, "scripts/build-release", "1.0")) == "1.0"


def skips_only_without_history(workspace):
    tree, copy = repository(workspace), Path(workspace.path, "copy")
    run(tree, "git", "clone", "--depth=1", tree.as_uri(), copy)
    assert "git fetch --unshallow" in run(copy, "scripts/build-release", code=77).stderr
    shutil.rmtree(copy / ".git")
    assert "no git history of release 1.1" in run(copy, "scripts/build-release", code=77).stderr
    assert "choose one of 1.0, 1.1\n" in run(tree, "scripts/build-release", "1.2", code=1).stderr
    table = tree / "docs/compatibility.md"
    table.write_text(table.read_text().replace("| 1.1 | ", "| 1.1 | 0000000"))
    assert "is not in the history" in run(tree, "scripts/build-release", code=1).stderr


SCENES = scenes(skips_only_without_history, slow=(builds_once_also_after_a_failure,))
