"""Every test runs: pytest knows each scene, and the gate, the full run or scripts/soak selects each test of pytest and of ctest."""
import ast
import os
import subprocess
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[2]
PRESETS = ("release", "dev", "tsan", "fuzz")
INSTALLED = {"pytest", "_pytest", "msgpack", "yaml"}  # by `scripts/setup tests`


def listed(commands):
    """{(how it runs, test)} for these commands of a shell (scripts/testing.sh)."""
    env = {name: value for name, value in os.environ.items() if not name.startswith(("HQL_", "CI_", "PYTEST_", "STEPS", "FAILURES"))}
    done = subprocess.run(["bash", "-c", commands], cwd=ROOT, env=env | {"HQL_LIST": "1"}, capture_output=True, text=True, check=False)
    assert done.returncode == 0, f"a command fails, or selects no test:\n{done.stdout[-2000:]}{done.stderr}"
    return {tuple(line.split(" ", 2)[1:]) for line in done.stdout.splitlines() if line.startswith("test ")}


def existing(*commands):
    return listed("; ".join(["set -o pipefail", ". scripts/testing.sh", *commands, "finish"]))


def names(tests):
    return {name for _, name in tests}


@pytest.mark.analysis
def test_some_command_selects_each_test():
    native = (f"configure {preset}; native_tests {preset}" for preset in PRESETS)
    every = names(existing(*native, "python_tests tsan -m ''"))  # only tsan has tests/threads
    again = existing("python_tests release -m '' --attached", "python_tests dev -m 'memory and not soak'", "python_tests tsan -m threads")
    in_gate, in_full, in_soak = listed(".ci/run"), listed(".ci/run full"), listed("scripts/soak all")
    in_ci = in_gate | in_full
    assert not sorted(in_gate & in_full), "the full run has only the rest"
    assert not sorted(listed("scripts/check all") - in_ci)
    assert not sorted(every - names(in_ci | in_soak))
    assert not sorted(again - in_ci - in_soak), "these do not run in the way that their marker promises"
    assert every - names(in_ci) and every - names(in_soak), "the check can fail: neither command has all tests"
    assert any(how == "dev" and "/mount/" in name for how, name in in_gate), "the gate runs the mount under the address sanitizer"


def unused_scenes(text):
    """The functions of one parameter that nothing in their file names."""
    tree = ast.parse(text)
    used = {node.id for node in ast.walk(tree) if isinstance(node, ast.Name)}
    return [node.name for node in tree.body if isinstance(node, ast.FunctionDef) and not node.name.startswith("test_") and node.name not in used
            and [each.arg for each in node.args.args] in (["workspace"], ["folder"], ["_"])]


def imports(text):
    statements = [node for node in ast.parse(text).body if isinstance(node, ast.Import | ast.ImportFrom)]
    return {getattr(node, "module", each.name).partition(".")[0] for node in statements for each in node.names}


def test_each_scene_is_collected(pytestconfig):
    ours = {path.stem for path in (ROOT / "tests").rglob("*")} | {path.stem for path in ROOT.glob("*/*.py")}
    assert unused_scenes("def a(workspace): pass\ndef b(workspace): pass\nSCENES = scenes(a)") == ["b"]
    for path in (ROOT / "tests").rglob("*.py"):
        if any(path.match(pattern) for pattern in pytestconfig.getini("python_files")):
            assert not unused_scenes(path.read_text()), f"{path}: add these to SCENES"
            assert not imports(path.read_text()) - ours - INSTALLED - sys.stdlib_module_names, f"{path}: import outside judges in a function"
        else:
            assert "\nSCENES = " not in path.read_text(), f"pytest does not collect {path}; name it test_*.py"
