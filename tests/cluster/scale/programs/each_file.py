"""usage: each_file.py PATTERN SQL. Runs the script on each file, as a migration tool does, and prints how far it is."""
import contextlib
import glob
import sqlite3
import sys
from concurrent.futures import ThreadPoolExecutor


def run(path):
    with contextlib.closing(sqlite3.connect(path, isolation_level=None, timeout=120)) as db:
        db.executescript(sys.argv[2])


with ThreadPoolExecutor(4) as pool:
    for done, _ in enumerate(pool.map(run, sorted(glob.glob(sys.argv[1]))), 1):
        print(f"files done: {done}", flush=True)
