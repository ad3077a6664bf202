"""The tests of the shim and of joining transactions, and the acceptance scripts, with another SQLite than Debian's.

The same test binaries and the same stock shell run with the libraries of tests/cluster/harness/other_sqlite.py.
"""
import glob
import os
import subprocess
import sys

import pytest

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, "..", "cluster"))
from harness import BUILD  # noqa: E402
from harness.other_sqlite import library  # noqa: E402

# (binary, tests). The other tests of the shim's binary want functions that extensions cannot call in 3.35.
TESTS = {"newest": (("test_vfs", "*"), ("test_ext", "Join*")), "oldest": (("test_vfs", "Shim*:*ShimPostponed*:Capture.*"), ("test_ext", "Join*"))}


@pytest.mark.outside
@pytest.mark.parametrize("which", TESTS)
def test_sqlite(which):
    env = dict(os.environ, LD_LIBRARY_PATH=library(which))
    env.setdefault("HQL_TEST_SCALE", "few")  # the long loops run with Debian's SQLite
    version = subprocess.run(["/usr/bin/sqlite3", ":memory:", "SELECT sqlite_version()"], env=env, capture_output=True, text=True, check=True)
    print(f"SQLite {version.stdout.strip()}", flush=True)
    failed = False
    for binary, tests in TESTS[which]:
        words = [os.path.join(BUILD, "bin", binary), "--gtest_brief=1", "--gtest_filter=" + tests]
        failed |= subprocess.run(words, env=env, check=False).returncode != 0
    names = [os.path.splitext(os.path.basename(path))[0] for path in glob.glob(os.path.join(HERE, "..", "..", "sql", "acceptance", "*.sql"))]
    words = [sys.executable, "-B", os.path.join(HERE, "..", "acceptance", "acceptance.py")]
    words += sorted(names)
    scripts = subprocess.run(words, env=env, check=False)
    assert not failed and scripts.returncode == 0, "see the output"
