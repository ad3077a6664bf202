#!/usr/bin/env python3
"""Large transactions: how long they take, and how much more memory each node has at its peak than before.

usage: bench/large.py [--nodes 1|3] [--mb 200] [BUILD_DIR]      BUILD_DIR: default build/release

The process that writes is a Python program that owns node 1 and leads; the others are `hiqlite serve`.
"""
import argparse
import json
import os
import sys
import time

repo = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
parser = argparse.ArgumentParser()
parser.add_argument("--nodes", type=int, default=3)
parser.add_argument("--mb", type=int, default=200)
parser.add_argument("--only", default="", help="one step; hql_import comes first in any case")
parser.add_argument("build", nargs="?", default=os.path.join(repo, "build", "release"))
options = parser.parse_args()
os.environ["HQL_BUILD"] = os.path.abspath(options.build)
os.environ.setdefault("TMPDIR", "/var/tmp")  # a disk, where /tmp may be memory
sys.path.insert(0, os.path.join(repo, "tests", "cluster"))
from harness import Cluster, Workspace  # noqa: E402
from harness.large import Leader, Memory, make_source  # noqa: E402

STEPS = [
    ("hql_import", "", "SELECT hql_import('{source}', 'big.db')"),
    ("INSERT ... SELECT", "big", "INSERT INTO t(a, b) SELECT a, b FROM t WHERE id % 2"),
    ("CREATE INDEX", "big", "CREATE INDEX t_b ON t(b)"),
    ("VACUUM", "big", "VACUUM"),
]


def measure(workspace):
    source = os.path.join(workspace.path, "source.db")
    make_source(source, options.mb)
    cluster = Cluster(workspace, options.nodes) if options.nodes > 1 else None
    others = cluster.servers[1:] if cluster else []
    for server in others:
        server.start(wait_ready=False)
    host = Leader(workspace.path, cluster)
    print(f"{options.nodes} nodes, {options.mb} MB | seconds | MiB more memory, each node | term", flush=True)
    for name, on, sql in STEPS:
        if options.only not in name and on:
            continue
        memory = Memory([host.process.pid, *(server.process.pid for server in others)])
        began = time.monotonic()
        host.ask(sql.format(source=source), on=on)
        took = time.monotonic() - began
        term = json.loads(host.ask("SELECT hql_status()")[0][0])["term"]
        print(f"{name:24} | {took:7.2f} | {memory.more()} | {term}", flush=True)
        if not on:
            host.open("big", "file:big.db?vfs=hiqlite")
    host.kill()
    for server in others:
        server.kill()


if __name__ == "__main__":
    folder = Workspace("large")
    try:
        measure(folder)
    finally:
        folder.end_servers()
    folder.clean(failed=False)
