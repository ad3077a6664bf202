#!/usr/bin/python3
"""Commits per second with and without somebody who listens to GET /changes, in turns: an embedded node, autocommit INSERT through the VFS.

    HQL_BUILD=build/release bench/changes.py [turns] [seconds]
"""
import os
import shutil
import sqlite3
import subprocess
import sys
import tempfile
import time

BUILD = os.path.abspath(os.environ.pop("HQL_BUILD", "build/release"))
LISTENER = """
import http.client, sys
client = http.client.HTTPConnection(sys.argv[1])
client.request("GET", "/changes?db=app.db")
answer, events = client.getresponse(), 0
print("ready", flush=True)
while line := answer.readline():
    events += line.startswith(b"data:")
    if b'"name":"last"' in line:
        break
print(events, flush=True)
"""


def insert(db, seconds):
    """(commits per second, microseconds of processor time for each)"""
    done, end, used = 0, time.monotonic() + seconds, time.process_time()
    while time.monotonic() < end:
        db.execute("INSERT INTO t(name, n) VALUES (?, ?)", (f"some text {done}", done))
        done += 1
    return done / seconds, (time.process_time() - used) / done * 1e6


def measure(listens, seconds):
    """One node, which begins with an empty database. (rate, processor time, what the listener says)"""
    folder = tempfile.mkdtemp(prefix="hql-bench-changes-")
    config = os.path.join(folder, "node.toml")
    with open(config, "w", encoding="utf-8") as file:
        file.write('data_dir = "data"\nlisten_addr_api = "127.0.0.1:0"\n')
    shell = sqlite3.connect(":memory:")
    shell.enable_load_extension(True)
    shell.load_extension(os.path.join(BUILD, "lib/libhiqlite"))
    shell.execute("SELECT hql_start(?)", (config,)).fetchall()
    address = shell.execute("SELECT json_extract(hql_status(), '$.api_addr')").fetchone()[0]
    db = sqlite3.connect("file:app.db?vfs=hiqlite", uri=True, isolation_level=None)
    db.execute("CREATE TABLE t(id INTEGER PRIMARY KEY, name TEXT, n)")
    insert(db, 0.5)
    said = ""
    if listens:
        with subprocess.Popen([sys.executable, "-c", LISTENER, address], stdout=subprocess.PIPE, text=True) as listener:
            listener.stdout.readline()
            rate, processor = insert(db, seconds)
            began = time.monotonic()
            db.execute("INSERT INTO t(name) VALUES ('last')")
            said = f"{int(listener.stdout.readline())} events, the last one after {(time.monotonic() - began) * 1000:.0f} ms"
    else:
        rate, processor = insert(db, seconds)
    db.close()
    shell.execute("SELECT hql_stop()").fetchall()
    shutil.rmtree(folder, ignore_errors=True)
    return rate, processor, said


def main():
    turns, seconds = [int(each) for each in [*sys.argv[1:], *["7", "3"][len(sys.argv) - 1:]]]
    compared = []
    for _ in range(turns):
        alone, heard = measure(False, seconds), measure(True, seconds)
        compared.append((heard[0] / alone[0], heard[1] - alone[1]))
        print(f"alone {alone[0]:6.0f}/s {alone[1]:4.0f} us   heard {heard[0]:6.0f}/s {heard[1]:4.0f} us   ratio {compared[-1][0]:.2f}   "
              f"{heard[2]}", flush=True)
    rate, processor = [sorted(each)[turns // 2] for each in zip(*compared)]
    print(f"medians: ratio {rate:.2f}, {processor:+.0f} us of processor time for a commit")


if __name__ == "__main__":
    main()
