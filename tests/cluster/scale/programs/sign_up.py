"""usage: sign_up.py FROM TO. Creates a database in the folder TO for each template in FROM, and prints how far it is."""
import contextlib
import sqlite3
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path


def create(template):
    with contextlib.closing(sqlite3.connect(":memory:")) as source:
        source.deserialize(template.read_bytes())
        with contextlib.closing(sqlite3.connect(Path(sys.argv[2], template.name), timeout=120)) as db:
            source.backup(db)


with ThreadPoolExecutor(4) as pool:
    for done, _ in enumerate(pool.map(create, Path(sys.argv[1]).iterdir()), 1):
        print(f"files done: {done}", flush=True)
