#!/usr/bin/python3
"""Imports CSV and a SQL dump into three nodes, and compares the rate with that of stock sqlite3 on a plain file.

usage: HQL_BUILD=build/release bench/imports.py [--mb 1000] [--only csv|sql] [--way http|command]
Each import runs at that size and at a tenth of it, on new nodes. Memory is the highest peak of any node or of the command, in all (VmHWM).
"""
import argparse
import os
import random
import shutil
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Any

os.environ["HQL_BUILD"] = os.path.abspath(os.environ.get("HQL_BUILD", "build/release"))
os.environ.setdefault("TMPDIR", "/var/tmp")  # a disk, where /tmp may be memory
sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "tests" / "cluster"))
harness: Any = __import__("harness")  # it has no type annotations

TABLE = "CREATE TABLE sale(id INTEGER PRIMARY KEY, day TEXT, customer TEXT, count INTEGER, price REAL, note TEXT)"


def write_csv(path: Path, megabytes: int) -> int:
    """Rows of about 100 bytes. Returns how many."""
    dice = random.Random(1)
    words = [dice.randbytes(dice.randint(2, 5)).hex() for _ in range(5000)]
    rest = [f'2026-{dice.randint(1, 12):02}-{dice.randint(1, 28):02},{dice.choice(words)},{dice.randint(1, 99)},{dice.randint(1, 99999) / 100},'
            f'"{", ".join(dice.choices(words, k=7))}"\n' for _ in range(100_000)]
    rows = 0
    with path.open("w", encoding="ascii") as file:
        file.write("id,day,customer,count,price,note\n")
        while file.tell() < megabytes * 1_000_000:
            file.write("".join(f"{rows + n + 1},{each}" for n, each in enumerate(dice.choices(rest, k=10_000))))
            rows += 10_000
    return rows


def timed(*words: str | Path) -> tuple[float, float]:
    """Seconds, and the peak memory in MiB."""
    os.sync()
    began = time.monotonic()
    with tempfile.TemporaryFile("w+") as output:
        with subprocess.Popen(words, stdout=output, stderr=output) as process:
            _, status, usage = os.wait4(process.pid, 0)
        seconds = time.monotonic() - began
        if status != 0:
            output.seek(0)
            sys.exit(f"failed after {seconds:.0f} s: {' '.join(map(str, words))}\n{output.read()[-2000:]}")
    return seconds, usage.ru_maxrss / 1024


def peak_of(pid: int) -> float:
    return next(int(line.split()[1]) for line in Path(f"/proc/{pid}/status").read_text().splitlines() if line.startswith("VmHWM")) / 1024


def into_cluster(path: Path, rows: int, way: str) -> tuple[float, float]:
    workspace = harness.Workspace("bench-imports")
    cluster = harness.Cluster(workspace, 3).start().wait_healthy()
    try:
        leader = cluster.leader()
        is_csv = path.suffix == ".csv"
        leader.execute(TABLE if is_csv else "CREATE TABLE other(a)")
        url = f"http://{leader.status()['api_addr']}/db/import{'?table=sale' * is_csv}"
        curl = ["curl", "-sS", "--fail-with-body", "-X", "POST", "-T", path, url]
        command = curl if way == "http" else [harness.BIN, "import", "-c", leader.config, path]
        seconds, own_peak = timed(*command)
        count = leader.execute("SELECT count(*) FROM sale", timeout_ms=600_000).stdout
        if int(count) != rows:
            sys.exit(f"{count.strip()} rows arrived, of {rows}")
        harness.wait_until(lambda: len({server.status()["applied_index"] for server in cluster.servers}) == 1, "the followers", 600)
        return seconds, max(own_peak if way == "command" else 0, *(peak_of(server.process.pid) for server in cluster.servers))
    finally:
        cluster.kill()
        workspace.clean(False)


def measure(megabytes: int, forms: list[str], way: str) -> dict[str, float]:
    folder = Path(harness.Workspace("bench-imports").path)
    table, dump, plain = folder / "sale.csv", folder / "sale.sql", folder / "plain.db"
    taken = {}
    try:
        for form in forms:
            rows = write_csv(table, megabytes if form == "csv" else megabytes * 4 // 5)  # a dump is longer
            stock, _ = timed("sqlite3", plain, TABLE, f".import --csv --skip 1 {table} sale")
            if form == "sql":
                timed("sqlite3", plain, f".output {dump}", ".dump")
                plain.unlink()
                stock, _ = timed("sqlite3", plain, f".read {dump}")
            plain.unlink()
            path = table if form == "csv" else dump
            taken[form], peak = into_cluster(path, rows, way)
            print(f"{form}  {path.stat().st_size / 1e6:5.0f} MB   sqlite3 {stock:5.1f} s   three nodes {taken[form]:5.1f} s   "
                  f"ratio {stock / taken[form]:.2f}   memory {peak:.0f} MiB", flush=True)
    finally:
        shutil.rmtree(folder)
    return taken


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--mb", type=int, default=1000)
    parser.add_argument("--only", choices=["csv", "sql"])
    parser.add_argument("--way", choices=["http", "command"], default="http")
    options = parser.parse_args()
    forms = [options.only] if options.only else ["csv", "sql"]
    small, large = (measure(size, forms, options.way) for size in (options.mb // 10, options.mb))
    print("ten times the input: " + ", ".join(f"{form} {large[form] / small[form]:.1f} times as long" for form in forms))


if __name__ == "__main__":
    main()
