"""What the benchmarks of backups share: their options, the S3 server, the programs that are compared, and the measuring."""
import argparse
import contextlib
import importlib
import json
import os
import re
import shutil
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

REPO = Path(__file__).resolve().parent.parent
PATIENCE = 1800
ROW_BYTES = 100_000


def parse(parser: argparse.ArgumentParser) -> argparse.Namespace:
    parser.formatter_class = argparse.RawDescriptionHelpFormatter
    parser.add_argument("build", nargs="?", default=os.environ.get("HQL_BUILD", REPO / "build" / "release"),
                        help="default: $HQL_BUILD, else build/release")
    parser.add_argument("--litestream", default=shutil.which("litestream"), help="the program, version 0.5; default: the one on PATH, if any")
    options = parser.parse_args()
    os.environ["HQL_BUILD"] = os.path.abspath(options.build)
    os.environ.setdefault("TMPDIR", "/var/tmp")  # a disk, where /tmp may be memory
    sys.path.insert(0, str(REPO / "tests" / "cluster"))
    return options


def of_tests(module: str) -> Any:
    """A module of tests/cluster, after parse(). These have no type annotations."""
    return importlib.import_module(module)


@contextlib.contextmanager
def s3_server() -> Iterator[tuple[Path, Any]]:
    """A folder to work in, and the server. Both go afterwards, and so does every process in `Server.started` of the harness."""
    harness = of_tests("harness")
    workspace = harness.Workspace("bench-backup")
    try:
        yield Path(workspace.path), of_tests("harness.s3").S3(workspace)
        print(f"load average {os.getloadavg()[0]:.1f}")
    finally:
        for process in harness.Server.started:
            process.kill()
            process.wait()
        workspace.clean(False)


def wait_until(condition: Callable[[], object], what: str) -> None:
    deadline = time.monotonic() + PATIENCE
    while not condition():
        if time.monotonic() > deadline:
            raise TimeoutError(f"waiting for {what}")
        time.sleep(0.2)  # tidy: allow(sleep) polls another process


def memory_mib(pid: int, field: str) -> float:
    """0 for a process that has ended."""
    with contextlib.suppress(OSError):
        if found := re.search(rf"^{field}:\s*(\d+)", Path(f"/proc/{pid}/status").read_text(), re.M):
            return int(found[1]) / 1024
    return 0


def watch(pid: int, field: str, work: Callable[[], object]) -> tuple[float, float]:
    """The seconds that `work` takes, and the highest value of a field of /proc/PID/status meanwhile."""
    ended, seen = threading.Event(), [memory_mib(pid, field)]

    def sample() -> None:
        while not ended.wait(0.01):
            seen.append(memory_mib(pid, field))
    threading.Thread(target=sample, daemon=True).start()
    began = time.monotonic()
    try:
        work()
    finally:
        ended.set()
    return time.monotonic() - began, max(seen)


def measure(words: list[str], env: dict[str, str] | None = None) -> tuple[float, float]:
    """Runs a program: its seconds, and its peak RSS in MiB. That of getrusage() would include this process's own, from before the exec."""
    with subprocess.Popen(words, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, env=env) as process:
        said: list[str] = []
        result = watch(process.pid, "VmHWM", lambda: said.append(process.communicate()[0]))
    if process.returncode != 0:
        raise RuntimeError(f"{words[0]} {words[1]}: exit {process.returncode}: {said[0][-2000:]}")
    return result


def curl(s3: Any, key: str, *words: str, url: str | None = None) -> list[str]:
    return ["curl", "-sSf", "--aws-sigv4", "aws:amz:us-east-1:s3", "--user", f"{s3.key}:{s3.secret}", "-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD",
            *words, f"{url or s3.url}/{s3.settings()['s3_bucket']}/{key}"]


def pack_and_send(s3: Any, file: Path) -> float:
    """The seconds that `zstd` and `curl` take to make the object by-hand.zst of a file."""
    packed = file.with_suffix(".zst")
    seconds = measure(["zstd", "-q", str(file), "-o", str(packed)])[0] + measure(curl(s3, "by-hand.zst", "-T", str(packed)))[0]
    packed.unlink()
    return seconds


def count_rows(file: Path, table: str) -> int:
    """By the stock shell."""
    return int(of_tests("harness").read_plain(file, f"SELECT count(*) FROM {table}")[0])


class Subject:
    """A database in a Python program, and something that stores its commits on the S3 server."""

    name: str
    host: Any

    def __init__(self, folder: Path, s3: Any) -> None:
        self.folder, self.s3 = folder / self.name, s3
        self.folder.mkdir()

    def open_host(self) -> None:
        self.host = of_tests("harness.hosts").Python(self.folder, errors=self.folder / "host.log")
        of_tests("harness").Server.started.append(self.host.process)

    def execute(self, sql: str, *parameters: object) -> Any:
        return self.host.ask(sql, *parameters, on="db")

    def fill(self, mib: int) -> int:
        """Makes the table `t`, and `big` with rows that cannot be compressed. Returns how many these are."""
        rows = -(-(mib << 20) // ROW_BYTES)
        self.execute("CREATE TABLE t(id INTEGER PRIMARY KEY, v)")
        self.execute("CREATE TABLE big(id INTEGER PRIMARY KEY, v)")
        for first in range(0, rows, 80):
            self.execute("WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT ?) INSERT INTO big(v) SELECT randomblob(?) FROM n",
                         min(80, rows - first), ROW_BYTES)
        return rows

    def commit(self) -> None:
        self.execute("INSERT INTO t(v) VALUES (hex(randomblob(50)))")

    def replicate(self, url: str) -> None:
        """Begins to store, by way of `url`. Returns when the server has a full copy."""
        raise NotImplementedError

    def finish(self) -> None:
        """Returns when the server has every commit, and nothing runs any more."""
        raise NotImplementedError

    def position(self, key: str) -> int | None:
        """Up to where an object has commits; None for another kind of object."""
        raise NotImplementedError

    def restore(self, file: Path, position: int | None = None) -> tuple[float, float]:
        """Straight from the server. Returns what measure() does."""
        raise NotImplementedError


class Hiqlite(Subject):
    """One node, inside the program. `settings` go into its configuration."""

    name = "hiqlite"

    def __init__(self, folder: Path, s3: Any, **settings: object) -> None:
        super().__init__(folder, s3)
        self.settings = {"data_dir": "data", "listen_addr_api": "none", "scrub_interval_ms": 0, **settings}
        self.start()

    def config(self, **more: object) -> str:
        path = self.folder / "node.toml"
        path.write_text("".join(f"{key} = {json.dumps(value)}\n" for key, value in {**self.settings, **more}.items()))
        return str(path)

    def start(self, **more: object) -> None:
        self.open_host()
        self.host.ask("SELECT hql_start(?)", self.config(**more))
        self.host.open("db", "file:hiqlite.db?vfs=hiqlite")

    def replicate(self, url: str) -> None:
        self.host.end()
        self.start(backup_continuous=True, **self.s3.settings(url))
        wait_until(lambda: (backup := json.loads(self.host.ask("SELECT hql_status()")[0][0])["backup"])["last"] and not backup["running"]
                   and backup["restorable_time"], "the first backup")

    def finish(self) -> None:
        index = self.execute("SELECT hql_last_index()")[0][0]
        wait_until(lambda: any((self.position(key) or 0) >= index for key in self.s3.keys("log/")), "the log to be stored")
        self.host.end()
        if sum(key.endswith("/manifest.json") for key in self.s3.keys("full/")) != 1:
            raise RuntimeError("a second full backup has taken the place of commits in the log")

    def position(self, key: str) -> int | None:
        return int(found[1]) if (found := re.match(r"log/\w+/\d+-(\d+)", key)) else None

    def restore(self, file: Path, position: int | None = None) -> tuple[float, float]:
        limit = [] if position is None else ["--index", str(position)]
        return measure([of_tests("harness").BIN, "restore", "-c", self.config(**self.s3.settings()), "-o", str(file), *limit])


class Litestream(Subject):
    """Plain SQLite in WAL mode, and Litestream with its default settings beside it."""

    name = "litestream"
    environment = {"AWS_EC2_METADATA_DISABLED": "true"}

    def __init__(self, folder: Path, s3: Any, program: str, synchronous: str = "FULL", file: Path | None = None) -> None:
        super().__init__(folder, s3)
        self.program, self.file = program, file or self.folder / "app.db"
        self.open_host()
        self.host.open("db", f"file:{self.file}")
        for pragma in ("busy_timeout = 60000", "journal_mode = WAL", f"synchronous = {synchronous}"):
            self.execute(f"PRAGMA {pragma}")

    def words(self, command: str, url: str, *more: str) -> list[str]:
        replica = {"type": "s3", "endpoint": url, "bucket": self.s3.settings()["s3_bucket"], "path": self.name, "region": "us-east-1",
                   "force-path-style": True, "access-key-id": self.s3.key, "secret-access-key": self.s3.secret}
        path = self.folder / "litestream.yml"
        path.write_text(json.dumps({"logging": {"level": "error", "stderr": True}, "dbs": [{"path": str(self.file), "replica": replica}]}))
        return [self.program, command, "-config", str(path), *more]

    def store_once(self) -> tuple[float, float]:
        """The first time this is a full copy. Returns what measure() does."""
        return measure(self.words("replicate", self.s3.url, "-once"), self.environment)

    def replicate(self, url: str) -> None:
        self.daemon = subprocess.Popen(self.words("replicate", url), stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, env=self.environment)
        of_tests("harness").Server.started.append(self.daemon)
        wait_until(lambda: self.s3.keys(f"{self.name}/0000/") or self.daemon.poll() is not None, "Litestream's first copy")

    def finish(self) -> None:
        self.daemon.terminate()  # it stores the rest before it ends
        if self.daemon.wait(PATIENCE) != 0:
            raise subprocess.CalledProcessError(self.daemon.returncode, self.daemon.args)
        self.host.end()

    def position(self, key: str) -> int | None:
        return int(found[1], 16) if (found := re.match(rf"{self.name}/\d+/\w+-(\w+)\.ltx", key)) else None

    def restore(self, file: Path, position: int | None = None) -> tuple[float, float]:
        limit = [] if position is None else ["-txid", f"{position:016x}"]
        return measure(self.words("restore", self.s3.url, "-o", str(file), *limit, str(self.file)), self.environment)
