"""Runs pytest, with the plugins of this folder, on a file that a test has written."""
import os
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]


def run_pytest(workspace, text, *words, **variables):
    """The exit status and the output."""
    Path(workspace.path, "test_inner.py").write_text(text)
    env = {name: value for name, value in os.environ.items() if not name.startswith(("PYTEST_", "CI", "HQL_CI_", "FAILURES", "PLAIN_CHECK"))}
    done = subprocess.run([sys.executable, "-m", "pytest", "-c", ROOT / "pytest.ini", "-p", "conftest", "-p", "no:cacheprovider", "-v",
                           "test_inner.py", *words], cwd=workspace.path, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False,
                          env=env | {"TMPDIR": workspace.path, "PYTHONPATH": f"{ROOT}/tests:{ROOT}/tests/house"} | variables)
    return done.returncode, done.stdout
