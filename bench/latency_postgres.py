"""PostgreSQL in latency.py: a primary, and two standbys behind the relay, of which any one must have flushed a commit.

All else is Debian's default. Clients use the primary's Unix socket, so only the commit pays for the delay.
"""
import collections
import contextlib
import functools
import os
import re
import shutil
import subprocess
from pathlib import Path

import latency_django
from latency_load import Measure, Result, percentile
from latency_rows import KEYS, SCHEMA, Row
from loopback import DOOR, HOST, REPO, Failed, free_ports, run, start_relay, wait_until

USER = "postgres" if os.geteuid() == 0 else None  # the server refuses to run as root


@functools.cache
def programs() -> Path:
    def installed() -> list[Path]:
        return sorted(Path("/usr/lib/postgresql").glob("*/bin/initdb"), key=lambda path: float(path.parts[-3]))
    if not installed() and subprocess.run([REPO / "scripts/setup", "bench"], stdout=2, check=False).returncode != 0:
        raise Failed("could not install Debian's package postgresql; install it, or pass --no-peers")
    return installed()[-1].parent


class Postgres:
    name = "PostgreSQL"

    def __init__(self, stack: contextlib.ExitStack, folder: Path, delay_s: float, servers: int = 3) -> None:
        self.stack, self.folder, self.ports = stack, folder, free_ports(servers)
        self.standbys = range(1, servers)
        programs()  # its package creates the user
        folder.mkdir(mode=0o700)
        if USER:
            shutil.chown(folder, USER)
        start_relay(stack, delay_s, self.ports[:1])
        password = os.urandom(16).hex()  # other users of the machine can reach the TCP port
        (folder / "password").write_text(password)
        self.run("initdb", "-U", "postgres", "--auth-local=trust", "--auth-host=scram-sha-256", "--pwfile=password", "--no-sync", "data0")
        self.serve(0)
        for standby in self.standbys:
            primary = f"host={DOOR} port={self.ports[0]} user=postgres password={password}"
            self.run("pg_basebackup", "-d", primary, "-D", f"data{standby}", "--write-recovery-conf", "--checkpoint=fast")
            self.serve(standby)
        if self.standbys:
            self.ask("ALTER SYSTEM SET synchronous_standby_names = 'ANY 1 (*)'")
            self.ask("SELECT pg_reload_conf()")
            quorum = "SELECT count(*) FROM pg_stat_replication WHERE sync_state = 'quorum'"
            wait_until(lambda: int(self.ask(quorum)) == len(self.standbys), "the quorum standbys")
        for statement in SCHEMA:
            self.ask(statement.replace("t(id INTEGER PRIMARY KEY, k", "t(id BIGSERIAL PRIMARY KEY, k"))

    def run(self, name: str, *words: object) -> str:
        return run(programs() / name, *words, user=USER, cwd=self.folder)

    def serve(self, server: int) -> None:
        self.run("pg_ctl", "start", "-D", f"data{server}", "-l", f"{server}.log", "-o", f"-h {HOST} -p {self.ports[server]} -k '{self.folder}'")
        self.stack.callback(self.run, "pg_ctl", "stop", "-D", f"data{server}", "-m", "immediate")

    def address(self, server: int) -> tuple[object, ...]:
        return "-h", self.folder, "-p", self.ports[server], "-U", "postgres"

    def ask(self, sql: str, server: int = 0) -> str:
        return self.run("psql", *self.address(server), "-XAtc", sql)

    def site(self) -> dict[str, object]:
        """LATENCY_SITE (latency_site/settings.py)."""
        return {"database": {"ENGINE": "django.db.backends.postgresql", "NAME": "postgres", "USER": "postgres", "HOST": str(self.folder),
                             "PORT": self.ports[0]}}

    def prepare(self, stack: contextlib.ExitStack, row: Row, mode: str) -> Measure | None:
        if row.django:
            return latency_django.serve(stack, self.folder, row, [self.site()] * 3)
        return functools.partial(self.measure, row) if row.postgres else None

    def measure(self, row: Row, seconds: int) -> Result:
        """An error ends pgbench, and with it the benchmark."""
        script = "".join(f"{statement.replace('?1', ':k')};\n" for statement in row.postgres)
        (self.folder / "script.sql").write_text(f"\\set k random(1, {KEYS})\n{script}")
        said = self.run("pgbench", *self.address(0), "-n", "-M", "prepared", "-c", row.clients, "-T", seconds, "-f", "script.sql", "--log")
        (log,) = self.folder.glob("pgbench_log.*")
        times_ms = collections.Counter(int(line.split()[2]) / 1000 for line in log.read_text().splitlines())
        log.unlink()
        (rate,) = re.findall(r"tps = ([\d.]+)", said)
        return Result(times_ms.total(), float(rate), percentile(times_ms, 0.5), percentile(times_ms, 0.99))

    def counts(self, row: Row) -> list[int]:
        end = self.ask("SELECT pg_current_wal_flush_lsn()")
        wait_until(lambda: all(self.ask(f"SELECT pg_last_wal_replay_lsn() >= '{end}'", standby) == "t" for standby in self.standbys), "the standbys")
        return [int(self.ask(f"SELECT count(*) FROM {table}", server)) for server in range(len(self.ports)) for table in row.tables]
