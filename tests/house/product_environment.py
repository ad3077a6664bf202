"""Keeps the variables that configure the tests (HQL_BUILD, HQL_SEED, ...) from the product, which warns of every HQL_* variable it does not use.
The developer's AWS_* variables stay away too: they would send a test's backups to a real account.

Importing this module removes them from the real environment of the process. So neither a node in this process nor a child that inherits the
environment sees them. They stay in `os.environ`, for the tests to read: give that to a child that is itself a test script.
"""
import os
import re


def product_variables():
    """Those that somebody may set on purpose for a run, such as HQL_LOG_SYNC for a benchmark."""
    with open(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "node", "config", "config_keys.cc"), encoding="utf-8") as file:
        keys = re.findall(r'^    \{"(\w+)",', file.read(), re.M)
    assert "data_dir" in keys, "node/config/config_keys.cc no longer has the table of keys"
    return {"HQL_" + key.upper() for key in keys} | {"HQL_BIN", "HQL_FAULT", "HQL_NO_DEEPBIND"}


HIDDEN = {name for name in os.environ if name.startswith("HQL_")} - product_variables()
HIDDEN |= {name for name in os.environ if name.startswith("AWS_")}
for hidden in HIDDEN:
    os.unsetenv(hidden)

# From 3.12 on, Python warns of a fork beside threads. Hosts do that on purpose, and tests read what they print.
os.environ["PYTHONWARNINGS"] = "ignore:This process:DeprecationWarning"
os.environ["HIQLITE_HINT_HOST"] = "127.0.0.1"  # a first start would listen on all interfaces


def product_environment():
    """A copy of `os.environ` for a process of the product."""
    return {name: value for name, value in os.environ.items() if name not in HIDDEN}
