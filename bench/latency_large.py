"""The rows of latency.py that have a large table, each on nodes of its own.

The scan reads the same checkpointed table on a single node and in a plain SQLite file. For the snapshot, a follower of an idle cluster loses its
data directory, and receives the database through the relay. copies.py measures writes beside a transfer, without a delay.
"""
import contextlib
import re
import shutil
from pathlib import Path

from latency_load import Result
from latency_nodes import Nodes, start_cluster
from loopback import Failed, stop

SCAN_TABLE = (  # 32 MB
    "CREATE TABLE big(id INTEGER PRIMARY KEY, k INTEGER, v BLOB)",
    "WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s WHERE i < 32000) INSERT INTO big SELECT i, i, randomblob(1000) FROM s",
)
SNAPSHOT_BATCHES = 32
SNAPSHOT_BATCH = (  # 8 MB
    "WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s WHERE i < 80) INSERT INTO big(v) SELECT randomblob(100000) FROM s"
)
PAGES_PER_MIB = 256
TRANSFER = re.compile(r"(\d+)\|snapshot transfer from .*?(\d+)\|snapshot installed [^;]*; (\d+) pages received", re.DOTALL)


def start_scan_node(stack: contextlib.ExitStack, folder: Path, build: Path) -> Nodes:
    """SQLite maps no page that is in the WAL. A restart empties the WAL."""
    nodes = Nodes(stack, folder, build, [{"listen_addr_api": "none"}])
    for statement in SCAN_TABLE:
        nodes.ask(1, "exec", statement)
    stop(nodes.servers[1])
    nodes.serve(1)
    nodes.settle()
    if (wal := Path(f"{nodes.file(1)}-wal")).exists() and wal.stat().st_size > nodes.file(1).stat().st_size / 100:
        raise Failed(f"{wal} still has {wal.stat().st_size} bytes after a restart")
    return nodes


def start_snapshot_nodes(stack: contextlib.ExitStack, folder: Path, build: Path, delay_s: float) -> Nodes:
    """The log is too short to replay the table."""
    nodes = start_cluster(stack, folder, build, delay_s, {"log_keep": "16MiB", "scrub_interval_ms": 0})
    for statement in ("CREATE TABLE big(id INTEGER PRIMARY KEY, v BLOB)", *[SNAPSHOT_BATCH] * SNAPSHOT_BATCHES):
        nodes.ask(1, "exec", statement)
    nodes.settle()
    return nodes


def measure_snapshot(nodes: Nodes) -> Result:
    """The rate is in MiB, between the follower's own events for the start of the transfer and for the installed snapshot."""
    follower = nodes.leader() % 3 + 1
    stop(nodes.servers[follower])
    shutil.rmtree(nodes.data_dir(follower))
    nodes.serve(follower)
    nodes.settle()
    events = nodes.ask(follower, "shell", "hiqlite.db", "SELECT time_ms || '|' || text FROM hql_events WHERE kind = 'copy'")
    if not (found := TRANSFER.search(events)):
        raise Failed(f"node {follower} of {nodes.build} caught up without a snapshot transfer; its events: {events!r}")
    begin_ms, end_ms, pages = map(int, found.groups())
    return Result(0, pages / PAGES_PER_MIB / ((end_ms - begin_ms) / 1000), None, None)
