"""Processes without a node."""
import json

from harness import PATIENCE_MS, host_environment
from harness.hosts import Python

SECRET = "a secret of the clients 0123456789"
OPTIONS = json.dumps({"secret": "$TEST_SECRET", "timeout_ms": PATIENCE_MS})


def process(workspace, where=None, options=OPTIONS):
    python = Python(workspace.path, env=host_environment(HQL_LOG_LEVEL="error", TEST_SECRET=SECRET))
    if where:
        assert python.ask("SELECT hql_remote(?, ?)", where, options) == [[1]]
    return python
