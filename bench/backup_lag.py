#!/usr/bin/python3
"""Steady commits, and an S3 server at a distance: how long after its acknowledgement does the server have a commit, and how many requests does
that take? Beside Litestream, else beside one upload by `curl`.

A relay notes when the server has taken each object. A restore up to that object then tells which commits it has.
"""
import argparse
import statistics
import time
from typing import Any

from backup_setup import Hiqlite, Litestream, Subject, count_rows, curl, measure, of_tests, parse, s3_server

QUIET_S = 3  # after the last commit, so that no stop hurries it to the server


def write(subject: Subject, rate: int, seconds: int) -> list[float]:
    """The moment of each acknowledgement."""
    began, acknowledged = time.monotonic(), []
    for number in range(rate * seconds):
        time.sleep(max(0.0, began + number / rate - time.monotonic()))  # tidy: allow(sleep) the rate of the commits
        subject.commit()
        acknowledged.append(time.monotonic())
    return acknowledged


def arrivals(subject: Subject, requests: list[Any]) -> list[float]:
    """For each commit: from when on the server had it, and all before it."""
    taken: dict[int, float] = {}
    for request in requests:
        if request.has_stored() and (position := subject.position(request.key)) is not None:
            taken[position] = min(request.answered, taken.get(position, request.answered))
    found: list[float] = []
    complete = 0.0
    for position, moment in sorted(taken.items()):
        file = subject.folder / f"{position}.db"
        subject.restore(file, position)
        complete = max(complete, moment)
        found += [complete] * (count_rows(file, "t") - len(found))
    return found


def lag(subject: Subject, options: argparse.Namespace) -> tuple[float, float]:
    """Prints a line; returns p50 and p99."""
    way = of_tests("harness.s3").Way(subject.s3, delay=options.delay_ms / 1000)
    subject.fill(0)
    subject.replicate(way.url)
    acknowledged = write(subject, options.rate, options.seconds)
    time.sleep(QUIET_S)  # tidy: allow(sleep) part of what is measured
    subject.finish()
    lags = [stored - at for stored, at in zip(arrivals(subject, way.requests), acknowledged, strict=True)]
    if min(lags) < -1:
        raise RuntimeError(f"{subject.name}: a restore up to an object has commits that were made after it")
    median, high = statistics.median(lags), statistics.quantiles(lags, n=100, method="inclusive")[-1]
    methods = [request.method for request in way.requests if acknowledged[0] <= request.time <= acknowledged[-1]]
    took = acknowledged[-1] - acknowledged[0]
    print(f"{subject.name:10}  p50 {median * 1000:4.0f} ms, p99 {high * 1000:4.0f} ms, worst {max(lags) * 1000:4.0f} ms; in a second "
          f"{len(lags) / took:.0f} commits, {methods.count('PUT') / took:.2f} PUTs, {len(methods) / took:.2f} requests in all", flush=True)
    return median, high


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seconds", type=int, default=30, help="of commits, for each program")
    parser.add_argument("--rate", type=int, default=100, help="commits in a second")
    parser.add_argument("--delay-ms", type=float, default=100, help="of a round trip to the server")
    options = parse(parser)
    with s3_server() as (folder, s3):
        median, high = lag(Hiqlite(folder, s3), options)
        if options.litestream:
            their_median, their_high = lag(Litestream(folder, s3, options.litestream), options)
            print(f"hiqlite / litestream: p50 {median / their_median:.2f}, p99 {high / their_high:.2f}")
        else:
            way = of_tests("harness.s3").Way(s3, delay=options.delay_ms / 1000)
            upload = statistics.median(measure(curl(s3, "by-hand", "-X", "PUT", "-d", "x", url=way.url))[0] for _ in range(5))
            print(f"hiqlite / one upload by curl ({upload * 1000:.0f} ms): p50 {median / upload:.1f}, p99 {high / upload:.1f}")


if __name__ == "__main__":
    main()
