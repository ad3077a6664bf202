"""A file that sets only one of election_timeout_ms and heartbeat_ms starts: the other one follows it."""
import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import scenes  # noqa: E402
from harness.http_client import single  # noqa: E402
from harness.steady_writer import ask  # noqa: E402

# What the file says: the election timeout and the heartbeat that the node uses.
TIMEOUTS = {"": (250, 25), "heartbeat_ms = 300": (1000, 300), "heartbeat_ms = 50": (500, 50), "heartbeat_ms = 5": (250, 5),
            "election_timeout_ms = 50": (50, 5), "election_timeout_ms = 600": (600, 60), "election_timeout_ms = 5000": (5000, 100),
            "election_timeout_ms = 900\nheartbeat_ms = 30": (900, 30)}


def one_timeout_follows_the_other(workspace):
    for number, (text, expected) in enumerate(TIMEOUTS.items()):
        server = single(workspace, text + "\n", f"node{number}")[0].start()
        server.execute("CREATE TABLE t(a)")
        used = ask(server, "SELECT value FROM hql_config WHERE key IN ('election_timeout_ms', 'heartbeat_ms') ORDER BY key")
        assert tuple(map(int, used)) == expected, (text, used)
        server.stop()


SCENES = scenes(one_timeout_follows_the_other)
