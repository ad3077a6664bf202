#!/usr/bin/python3
"""A restore from an S3 server of a full backup and many single-row commits after it: its time and peak memory. Beside `litestream restore` of the
same load, else beside `curl` and `zstd -d` of the finished file. The commits are not synced one by one, which only shortens the setup.
"""
import argparse
import os
import shutil
import time
from pathlib import Path

from backup_setup import Hiqlite, Litestream, Subject, count_rows, curl, measure, pack_and_send, parse, s3_server


def restore(subject: Subject, file: Path, options: argparse.Namespace) -> tuple[float, float]:
    """Makes the load, stores it and restores it into `file`. Prints a line; returns the seconds and the peak RSS of the restore."""
    rows = subject.fill(options.mib)
    subject.replicate(subject.s3.url)
    began = time.monotonic()
    for _ in range(options.commits):
        subject.commit()
    writing = time.monotonic() - began
    subject.finish()
    os.sync()  # the restore is not to wait for the writes of the setup
    seconds, mib = subject.restore(file)
    found = count_rows(file, "big"), count_rows(file, "t")
    if found != (rows, options.commits):
        raise RuntimeError(f"{subject.name} has restored {found} rows of {(rows, options.commits)}")
    print(f"{subject.name:10}  {seconds:6.2f} s, peak RSS {mib:4.0f} MiB; all rows are there; the commits were made in {writing:.1f} s", flush=True)
    shutil.rmtree(subject.folder)
    return seconds, mib


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--mib", type=int, default=1024, help="of the full backup")
    parser.add_argument("--commits", type=int, default=100_000)
    options = parse(parser)
    with s3_server() as (folder, s3):
        file = folder / "restored.db"
        seconds, mib = restore(Hiqlite(folder, s3, log_sync="interval_1000"), file, options)
        if options.litestream:
            their_seconds, their_mib = restore(Litestream(folder, s3, options.litestream, synchronous="NORMAL"), folder / "theirs.db", options)
            print(f"hiqlite / litestream: time {seconds / their_seconds:.2f}, memory {mib / their_mib:.2f}")
        else:
            pack_and_send(s3, file)
            os.sync()
            packed = str(folder / "by-hand.zst")
            by_hand = measure(curl(s3, "by-hand.zst", "-o", packed))[0] + measure(["zstd", "-q", "-d", packed])[0]
            print(f"hiqlite / curl and zstd ({by_hand:.2f} s): time {seconds / by_hand:.2f}")


if __name__ == "__main__":
    main()
