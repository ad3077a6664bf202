"""Runs pytest, with the plugins of this folder, on a file that a test has written."""
import os
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]


def environment(workspace):
    """For a pytest with our plugins that knows nothing of the one that runs this test."""
    outer = ("PYTEST_", "CI", "HQL_CI_", "STEPS", "FAILURES", "PLAIN_CHECK")
    return {name: value for name, value in os.environ.items() if not name.startswith(outer)} | {
        "TMPDIR": workspace.path, "PYTEST_PLUGINS": "conftest",
        "PYTHONPATH": ":".join(f"{ROOT}/{folder}" for folder in ("tests", "tests/house", "tests/cluster", "scripts"))}


def run_pytest(workspace, text, *words, **variables):
    """The exit status and the output."""
    Path(workspace.path, "test_inner.py").write_text(text)
    done = subprocess.run([sys.executable, "-m", "pytest", "-c", ROOT / "pytest.ini", "-p", "no:cacheprovider", "-v", "test_inner.py", *words],
                          cwd=workspace.path, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False,
                          env=environment(workspace) | variables)
    return done.returncode, done.stdout
