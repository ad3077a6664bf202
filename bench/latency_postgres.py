"""PostgreSQL in latency.py: a primary, and two standbys behind the relay, of which any one must have flushed a commit.

All else is Debian's default. Where our clients sit on all three nodes, a third of PostgreSQL's use the primary's Unix socket, and the others dial it
through the relay. So does the poller. In the other rows all use the socket, and only the commit pays for the delay.
"""
import collections
import contextlib
import dataclasses
import functools
import os
import shutil
import subprocess
import urllib.parse
from pathlib import Path

import latency_django
from latency_load import Measure, Result, summary
from latency_rows import REQUESTS_PER_WRITE, Row
from loopback import DOOR, HOST, REPO, Failed, environment, free_ports, run, start, start_relay, wait_until
from workload.schema import KEYS, schema

USER = "postgres" if os.geteuid() == 0 else None  # the server refuses to run as root
PRIMARY = 1  # as a node of Row.shares()
LOGINS_PER_S = 32  # on a slow machine. pgbench's duration includes the logins


@functools.cache
def programs() -> Path:
    def installed() -> list[Path]:
        return sorted(Path("/usr/lib/postgresql").glob("*/bin/initdb"), key=lambda path: float(path.parts[-3]))
    if not installed() and subprocess.run([REPO / "scripts/setup", "bench"], stdout=2, check=False).returncode != 0:
        raise Failed("could not install Debian's package postgresql; install it, or pass --no-peers")
    return installed()[-1].parent


@dataclasses.dataclass
class Request:
    """A line of pgbench's log."""
    is_read: bool
    took_ms: float
    end_s: float


def take_log(path: Path) -> list[Request]:
    """With --rate a line ends with the time that the request waited for its client. That is no latency of the server."""
    lines = [line.split() for line in path.read_text().splitlines()]
    path.unlink()
    return [Request(script == "1", (int(took_us) - sum(map(int, lag_us))) / 1000, int(end_s) + int(end_us) / 1e6)
            for _, _, took_us, script, end_s, end_us, *lag_us in lines]


def result_of_logs(logs: list[list[Request]]) -> Result:
    """Processes of pgbench cannot start together. So the figures are from the time in which all of them ran."""
    requests = [request for log in logs for request in log]
    commits = sum(not request.is_read for request in requests)
    if not all(logs) or (begin_s := max(log[0].end_s for log in logs)) >= (end_s := min(log[-1].end_s for log in logs)):
        return Result(commits, 0, None, None, {"the processes of pgbench never ran together; raise --seconds": 1})
    times_ms = collections.Counter(request.took_ms for request in requests if begin_s < request.end_s <= end_s)
    return summary(times_ms, end_s - begin_s, commits)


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
        self.password = os.urandom(16).hex()  # other users of the machine can reach the TCP port
        (folder / "password").write_text(self.password)
        self.run("initdb", "-U", "postgres", "--auth-local=trust", "--auth-host=scram-sha-256", "--pwfile=password", "--no-sync", "data0")
        self.serve(0)
        for standby in self.standbys:
            primary = f"host={DOOR} port={self.ports[0]} user=postgres password={self.password}"
            self.run("pg_basebackup", "-d", primary, "-D", f"data{standby}", "--write-recovery-conf", "--checkpoint=fast")
            self.serve(standby)
        if self.standbys:
            self.ask("ALTER SYSTEM SET synchronous_standby_names = 'ANY 1 (*)'")
            self.ask("SELECT pg_reload_conf()")
            quorum = "SELECT count(*) FROM pg_stat_replication WHERE sync_state = 'quorum'"
            wait_until(lambda: int(self.ask(quorum)) == len(self.standbys), "the quorum standbys")
        for statement in schema("BIGSERIAL"):
            self.ask(statement)

    def run(self, name: str, *words: object) -> str:
        return run(programs() / name, *words, user=USER, cwd=self.folder)

    def serve(self, server: int) -> None:
        self.run("pg_ctl", "start", "-D", f"data{server}", "-l", f"{server}.log", "-o", f"-h {HOST} -p {self.ports[server]} -k '{self.folder}'")
        self.stack.callback(self.run, "pg_ctl", "stop", "-D", f"data{server}", "-m", "immediate")

    def address(self, server: int) -> tuple[object, ...]:
        return "-h", self.folder, "-p", self.ports[server], "-U", "postgres"

    def ask(self, sql: str, server: int = 0) -> str:
        return self.run("psql", *self.address(server), "-XAtc", sql)

    def host(self, node: int) -> str:
        """Where a client on this node finds the primary."""
        return str(self.folder) if node == PRIMARY else DOOR

    def uri(self, node: int) -> str:
        """Without the password."""
        return f"postgresql://postgres@/postgres?host={urllib.parse.quote(self.host(node))}&port={self.ports[0]}"

    def site(self, row: Row, node: int = PRIMARY) -> dict[str, object]:
        """LATENCY_SITE (latency_site/settings.py)."""
        return {"database": {"ENGINE": "django.db.backends.postgresql", "NAME": "postgres", "USER": "postgres", "PASSWORD": self.password,
                             "HOST": self.host(node), "PORT": self.ports[0], "ATOMIC_REQUESTS": row.atomic_requests}}

    def prepare(self, stack: contextlib.ExitStack, row: Row, mode: str) -> Measure | None:
        if row.django:
            return latency_django.serve(stack, self.folder, row, [self.site(row, node) for node in (1, 2, 3)])
        return functools.partial(self.measure, row) if row.postgres else None

    def script(self, name: str, statements: tuple[str, ...]) -> str:
        lines = [statement if statement.startswith("\\") else f"{statement.replace('?1', ':k')};" for statement in statements]
        (self.folder / name).write_text("\n".join([f"\\set k random(1, {KEYS})", *lines, ""]))
        return name

    def start_pgbench(self, stack: contextlib.ExitStack, row: Row, node: int, clients: int, seconds: int) -> "subprocess.Popen[str]":
        words: list[object] = ["-f", self.script(f"main{node}.sql", row.postgres)]
        if row.read:
            words += ["-f", f"{self.script(f'read{node}.sql', (row.read,))}@{REQUESTS_PER_WRITE - 1}"]
        if row.pause_ms:
            words += ["--rate", clients * 1000 / row.pause_ms]
        return start(stack, programs() / "pgbench", "-h", self.host(node), "-p", self.ports[0], "-U", "postgres", "-n", "-M", "prepared", "--log",
                     "-c", clients, "-T", seconds, *words, user=USER, cwd=self.folder, env=environment(PGPASSWORD=self.password),
                     stdout=subprocess.DEVNULL, stderr=subprocess.PIPE)

    def measure(self, row: Row, seconds: int) -> Result:
        """An error ends pgbench, and with it the benchmark."""
        shares = row.shares(PRIMARY) if row.place == "all" else [(PRIMARY, row.clients)]
        jobs = [(row, *share) for share in shares] + ([(row.beside, *row.beside.shares(PRIMARY)[0])] if row.beside else [])
        login_s = row.clients // LOGINS_PER_S + (1 if row.place == "all" else 0)  # a remote login takes several round trips
        with contextlib.ExitStack() as stack:
            processes = [self.start_pgbench(stack, *job, seconds + login_s) for job in jobs]
            for process in processes:
                said = process.communicate()[1]
                if process.returncode != 0:
                    raise Failed(f"{process.args!r} ended with {process.returncode}: {said}")
        logs = [take_log(self.folder / f"pgbench_log.{process.pid}") for process in processes]
        return result_of_logs(logs[:len(shares)])

    def counts(self, row: Row) -> list[int]:
        end = self.ask("SELECT pg_current_wal_flush_lsn()")
        wait_until(lambda: all(self.ask(f"SELECT pg_last_wal_replay_lsn() >= '{end}'", standby) == "t" for standby in self.standbys), "the standbys")
        return [int(self.ask(query, server)) for server in range(len(self.ports)) for query in row.counters]
