"""Writes and readers for tests that resume the stream of changes."""
import json

from harness.http_client import ask


def execute(address, *statements, db="hiqlite.db"):
    status, text = ask(address, f"/db/{db}/execute?raft_index&transaction", "POST", json.dumps(statements))
    assert status == 200 and "error" not in text, text
    return json.loads(text)["raft_index"]
