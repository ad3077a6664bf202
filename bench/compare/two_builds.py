#!/usr/bin/python3
"""What a change costs a read and a commit: two builds, in short alternating rounds, through Python's sqlite3.

    two_builds.py BUILD_BEFORE BUILD_AFTER

Each build runs a node alone on tmpfs, so that no disk and no network hides processor time. The same build twice shows the noise.
"""
import contextlib
import json
import statistics
import subprocess
import sys
import tempfile

STARTS = 5  # the memory layout of one process can move its time by some percent
ROUNDS = 20
WORK = {"read": ("SELECT v FROM t WHERE id = 1 + ? % 100", 3000),
        "commit": ("INSERT INTO t(v) VALUES (?)", 100),
        "forwarded commit": ("SELECT hql_execute('INSERT INTO t(v) VALUES (?)', ?)", 100)}
HOST = """
import json, sqlite3, sys, time
first = sqlite3.connect(":memory:")
first.enable_load_extension(True)
first.load_extension(sys.argv[1] + "/lib/libhiqlite")
first.execute("SELECT hql_start(?)", [json.dumps({"data_dir": sys.argv[2]})]).fetchall()
db = sqlite3.connect("file:hiqlite.db?vfs=hiqlite", uri=True, isolation_level=None)
db.execute("CREATE TABLE IF NOT EXISTS t(id INTEGER PRIMARY KEY, v)")
for line in sys.stdin:
    sql, count = json.loads(line)
    began = time.perf_counter()
    for number in range(count):
        db.execute(sql, (number,)).fetchall()
    print((time.perf_counter() - began) / count * 1e6, flush=True)
"""


def measure(host: "subprocess.Popen[str]", work: str) -> float:
    """Microseconds for one statement."""
    assert host.stdin and host.stdout
    print(json.dumps(WORK[work]), file=host.stdin, flush=True)
    return float(host.stdout.readline())


def one_start(builds: list[str], times: dict[str, list[list[float]]]) -> None:
    with contextlib.ExitStack() as stack:
        folder = stack.enter_context(tempfile.TemporaryDirectory(dir="/dev/shm"))
        for role in ("owner", "attached"):  # the second process on a data directory attaches
            hosts = [stack.enter_context(subprocess.Popen([sys.executable, "-c", HOST, build, f"{folder}/{side}"],
                                                          stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True))
                     for side, build in enumerate(builds)]
            for host in hosts:
                measure(host, "commit")
            for work in WORK:
                for order in (1, -1) * (ROUNDS // 2):
                    times.setdefault(f"{work}, {role}", []).append([measure(host, work) for host in hosts[::order]][::order])


def main(builds: list[str]) -> None:
    if len(builds) != 2:
        sys.exit(__doc__)
    times: dict[str, list[list[float]]] = {}
    for start in range(STARTS):
        print(f"start {start + 1} of {STARTS}", file=sys.stderr)
        one_start(builds, times)
    print("| work | before, µs | after, µs | median ratio of the rounds |\n|---|---|---|---|")
    for name, pairs in times.items():
        before, after = (statistics.median(pair[side] for pair in pairs) for side in (0, 1))
        print(f"| {name} | {before:.2f} | {after:.2f} | {statistics.median(pair[1] / pair[0] for pair in pairs):.3f} |")


if __name__ == "__main__":
    main(sys.argv[1:])
