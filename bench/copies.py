#!/usr/bin/env python3
"""Three `hiqlite serve` on this machine with a database of some size: how long a restart after `kill -9` takes, how fast a wiped node takes the
database back, and how long single writes through another node take meanwhile, beside what they take without a copy.

usage: bench/copies.py [BUILD_DIR] [--mib N]      BUILD_DIR: default build/release; N: default 2048
"""
import argparse
import os
import shutil
import sys
import time

repo = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
arguments = argparse.ArgumentParser(usage=__doc__.split("usage: ")[1])
arguments.add_argument("build", nargs="?", default=os.path.join(repo, "build", "release"))
arguments.add_argument("--mib", type=int, default=2048)
options = arguments.parse_args()
os.environ["HQL_BUILD"] = os.path.abspath(options.build)
os.environ.setdefault("TMPDIR", "/var/tmp")  # a disk, where /tmp may be memory
sys.path[:0] = [os.path.join(repo, "tests", "cluster"), os.path.join(repo, "bench")]
from harness import STEADY, Cluster, Workspace, wait_until  # noqa: E402
from harness.large_database import grow, pages_came  # noqa: E402
from writes import Writes  # noqa: E402


def restart(server):
    server.kill()
    began = time.monotonic()
    server.start()
    return time.monotonic() - began


def take_back(leader, lost):
    lost.kill()
    shutil.rmtree(lost.data_dir)
    began = time.monotonic()
    lost.start(wait_ready=False)
    came = wait_until(lambda: lost.status() and pages_came(lost), "the copy", 3600)
    took = time.monotonic() - began
    leader.run("status", "--wait", "redundant", "--timeout", "600000")
    return sum(came), took


workspace = Workspace("bench-copies")
cluster = Cluster(workspace, 3, STEADY + 'log_keep = "16MiB"\nscrub_interval_ms = 0\n').start().wait_healthy()
try:
    leader = cluster.leader()
    lost, through = cluster.followers()
    leader.execute("CREATE TABLE t(id INTEGER PRIMARY KEY, v)")
    for mib in (2, options.mib):
        grow(leader, mib << 20)
        cluster.wait_equal()
        print(f"{mib} MiB: ready {', '.join(f'{restart(lost):.2f}' for _ in range(5))} s after kill -9", flush=True)
        cluster.wait_equal()
    writes = Writes(workspace.path, through)
    writes.start()
    print("without a copy:", flush=True)
    writes.during(lambda: time.sleep(10))  # tidy: allow(sleep) the time that is measured
    print("beside a copy:", flush=True)
    pages, took = writes.during(lambda: take_back(leader, lost))
    print(f"  {pages} pages in {took:.1f} s: {pages / 256 / took:.0f} MiB/s; load average {os.getloadavg()[0]:.1f}")
    writes.ended = True
    writes.join()
    cluster.stop()
finally:
    cluster.kill()
    workspace.clean(False)
