#!/usr/bin/python3
"""What a writer notices while others send harmful statements to another database of the same three nodes.

usage: bench/neighbour.py [BUILD_DIR]      BUILD_DIR: default build/release
"""
import functools
import os
import sys

REPO = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))


def main():
    os.environ["HQL_BUILD"] = os.path.abspath(sys.argv[1] if len(sys.argv) > 1 else os.path.join(REPO, "build", "release"))
    os.environ.setdefault("TMPDIR", "/var/tmp")  # a disk, where /tmp may be memory
    sys.path.insert(0, os.path.join(REPO, "tests", "cluster"))
    from harness import Workspace, wait_until
    from harness.harmful_sql import ENDLESS, MEMORY_BOMB
    from harness.many_users import Client, at_once, shared, starts_of
    from harness.http_client import api, ask
    from harness.users import basic
    from writes import Writes
    workspace = Workspace("bench-neighbour")
    cluster, failed = shared(workspace, 3, "statement_timeout_ms = 5000", ["--data=unlimited"]), True
    try:
        follower = cluster.followers()[0]
        follower.execute("CREATE TABLE t(id INTEGER PRIMARY KEY, v)")
        writes = Writes(workspace.path, follower)
        writes.start()

        def strangers(send, sql, together=1, rounds=1):
            """At the leader; until it is back, if it begins anew."""
            if cluster.leader() is follower:  # the writer's own node has to stay
                assert ask(api(follower), "/leader", "POST", headers=basic("admin", "admin"))[0] == 200
            leader = cluster.leader()
            client, starts = Client(leader, "writer"), starts_of(leader)
            for _ in range(rounds):
                said = at_once(together * [lambda: send(client, sql)])[0]
            print("  strangers are told:", said.strip()[:130])
            if sql is ENDLESS:
                wait_until(lambda: starts_of(leader) > starts, "the node to begin anew", patience=120)
                cluster.wait_healthy()

        long_read = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n) SELECT count(*) FROM n"
        for name, *how in (
                ("nothing harmful", Client.execute, "SELECT 1", 1, 2000),
                ("16 long reads", Client.query, long_read, 16),
                ("large results", Client.execute, "SELECT hex(zeroblob(15000000))", 1, 5),
                ("a function that never ends, a write", Client.execute, ENDLESS),
                ("a function that never ends, 16 reads", Client.query, ENDLESS, 16),
                ("all memory, a write", Client.execute, MEMORY_BOMB, 1, 2),
                ("all memory, 4 reads", Client.query, MEMORY_BOMB, 4)):
            print(name)
            writes.during(functools.partial(strangers, *how))
        writes.ended = True
        writes.join()
        failed = False
    finally:
        cluster.kill()
        workspace.clean(failed)


if __name__ == "__main__":
    main()
