#!/usr/bin/python3
"""Three `hiqlite serve` on this machine make a full backup, while a program writes single rows: how long it takes beside `zstd` and `curl` on the
same file, and beside Litestream's first copy; how much memory it wants; and how long the writes take meanwhile.
"""
import argparse
import os
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

from backup_setup import PATIENCE, Litestream, memory_mib, of_tests, pack_and_send, parse, s3_server, watch

BACKUPS = {"to S3": """SELECT hql_backup('{"target":"s3"}')""", "to the folder and S3": "SELECT hql_backup()"}


def beside(writes: Any, what: str, work: Callable[..., Any], *arguments: object) -> Any:
    os.sync()  # nothing is to wait for the writes of the step before it
    print(f"{what}:", flush=True)
    return writes.during(lambda: work(*arguments))


def back_up(worker: Any, sql: str) -> tuple[float, float]:
    """Its seconds, and how many MiB the node took for it, without pages of files."""
    before = memory_mib(worker.process.pid, "RssAnon")
    seconds, most = watch(worker.process.pid, "RssAnon", lambda: worker.run("exec", "--timeout", str(PATIENCE * 1000), sql, timeout=PATIENCE))
    return seconds, most - before


def compare(folder: Path, s3: Any, worker: Any, writes: Any, options: argparse.Namespace) -> None:
    beside(writes, "without a backup", time.sleep, options.quiet_seconds)
    others = {"zstd and curl": beside(writes, "zstd and curl", pack_and_send, s3, folder / "plain.db")}
    print(f"  {others['zstd and curl']:.2f} s")
    if options.litestream:
        litestream = Litestream(folder, s3, options.litestream, file=folder / "plain.db")
        others["Litestream"], mib = beside(writes, "Litestream", litestream.store_once)
        print(f"  {others['Litestream']:.2f} s, peak RSS {mib:.0f} MiB")
    for name, sql in BACKUPS.items():
        seconds, mib = beside(writes, f"a backup {name}, with its check", back_up, worker, sql)
        ratios = ", ".join(f"{seconds / theirs:.2f} times {other}" for other, theirs in others.items())
        print(f"  {seconds:.2f} s: {ratios}; {mib:.0f} MiB more RssAnon", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--mib", type=int, default=1024, help="of the database")
    parser.add_argument("--quiet-seconds", type=float, default=10, help="of writes without a backup")
    options = parse(parser)
    harness = of_tests("harness")
    with s3_server() as (folder, s3):
        settings = harness.STEADY + "scrub_interval_ms = 0\n" + "".join(f'{key} = "{value}"\n' for key, value in s3.settings().items())
        cluster = harness.Cluster(argparse.Namespace(path=str(folder)), 3, settings).start().wait_healthy()
        leader, worker = cluster.leader(), min(cluster.followers(), key=lambda server: server.node_id)
        leader.execute("CREATE TABLE t(id INTEGER PRIMARY KEY, v)")
        of_tests("harness.large_database").grow(leader, options.mib << 20)
        cluster.wait_equal()
        worker.run("exec", f"SELECT hql_export('hiqlite.db', '{folder}/plain.db')", timeout=PATIENCE)
        writes = __import__("writes").Writes(folder, leader)  # it needs the path that parse() has set
        harness.Server.started.append(writes.host.process)
        writes.start()
        try:
            compare(folder, s3, worker, writes, options)
        finally:
            writes.ended = True
            writes.join()


if __name__ == "__main__":
    main()
