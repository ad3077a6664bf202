"""The checkout passes its linters. clang-tidy needs HQL_BUILD to be a configured preset `dev`."""
import os
import subprocess
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[2]
OF_THE_GATE = ("tests/tidy.py", "scripts/lint.py", "tests/house/static_analysis.py format", "tests/house/static_analysis.py changed")


@pytest.mark.analysis
@pytest.mark.parametrize("command", [*(pytest.param(each, marks=pytest.mark.gate) for each in OF_THE_GATE), "tests/house/static_analysis.py tidy"])
def test_no_findings(command):
    done = subprocess.run([sys.executable, "-B", *command.split()], cwd=ROOT, env=os.environ, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        pytest.fail(done.stdout + done.stderr, pytrace=False)
    print(done.stdout, end="")
