"""Points pytest at the build in HQL_BUILD, by default build/release, and loads the plugins of tests/plugins/.

No plugin imports `harness` when it is loaded: that takes HQL_* out of the environment, which the workers have yet to inherit.
"""
import os
import sys
from pathlib import Path

import pytest
from _pytest.assertion import rewrite

TESTS = Path(__file__).resolve().parent
BUILD = Path(os.environ.get("HQL_BUILD") or TESTS.parent / "build" / "release").absolute()

os.environ["HQL_BUILD"] = str(BUILD)
if (BUILD / "tests.env").exists():  # an unpacked release has none
    os.environ.update(line.split("=", 1) for line in (BUILD / "tests.env").read_text().splitlines())

# Without bytecode, each worker would rewrite all assertions again.
sys.dont_write_bytecode, sys.pycache_prefix = False, str(TESTS.parent / "build" / "pycache")
# The assertions of shared modules show their values too.
pytest.register_assert_rewrite("harness", "lock_contract", "applications",
                               *{path.stem for pattern in ("*/*.py", "cluster/*/*.py") for path in TESTS.glob(pattern)})
# pytest shortens a message that is no string, such as a finished process or a status, and no option prevents that.
format_message = rewrite._format_assertmsg
rewrite._format_assertmsg = lambda message: format_message(str(message))

collect_ignore = [path for path, sanitizer in (("threads", "thread"), ("plugins/test_sanitizers.py", "address"))
                  if os.environ.get("HQL_SANITIZE") != sanitizer]


def pytest_addoption(pluginmanager):
    for name in ("collection", "processes", "summary", "sanitizers", "outcomes"):
        pluginmanager.import_plugin(f"plugins.{name}")


def pytest_configure(config):
    if not BUILD.is_dir():
        raise pytest.UsageError(f"there is no build in {BUILD}; run scripts/check, or set HQL_BUILD to another folder")
