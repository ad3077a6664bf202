"""The Django rows of latency.py: the project in latency_site/ under three gunicorn servers.

Each worker has one client. A lone client sends its requests to the three servers in turn.

The rows `shop` and `shop_light` are an application's mix. Four requests of five read: ten queries by key or index, in autocommit mode. The fifth
reads two rows and inserts two in one transaction. Each of three machines has a server with four workers, and four clients.
- libhiqlite: Django's own SQLite back end under `hiqlite run` with default settings, and IMMEDIATE transactions.
- PostgreSQL: psycopg 3 with its C extension, and two quorum standbys. The workers on the primary's machine use its Unix socket, and the others
  reach it through the relay. All reads go to the primary, since a standby would return stale rows.
- Both keep their connections, sync each commit on two of three servers, and show a read every acknowledged write. Neither has ATOMIC_REQUESTS,
  which would cost PostgreSQL two more round trips for each reading request.
- In `shop_light` the clients follow a schedule, so both systems get the same number of requests, a third on each machine. The load leaves most of
  two processors idle. Latency is from sending a request to its answer.
- In `shop` no client pauses. The processors are then the limit, and Django takes most of them. Faster workers answer more of the requests.
"""
import contextlib
import functools
import json
import sys
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path

from latency_load import Measure, Result, generate
from latency_rows import Row
from loopback import HOST, REPO, TOOLS, Failed, environment, free_ports, program, run, start_server, wait_until

PACKAGES = ["django~=5.2", "gunicorn>=23", "psycopg[binary]~=3.2"]


@functools.cache
def python() -> Path:
    """Debian's Python can load extensions."""
    folder = TOOLS / "django"
    stamp = folder / "installed"
    if not stamp.exists() or stamp.read_text() != repr(PACKAGES):
        print(f"installing {' '.join(PACKAGES)} into {folder}", file=sys.stderr)
        run("/usr/bin/python3", "-m", "venv", folder)
        run(folder / "bin/python", "-m", "pip", "install", "--quiet", *PACKAGES)
        stamp.write_text(repr(PACKAGES))
    return folder / "bin/python"


def site_environment(folder: Path, site: Mapping[str, object]) -> dict[str, str]:
    return environment(LATENCY_SITE=json.dumps(site), DJANGO_SETTINGS_MODULE="latency_site.settings", PYTHONPATH=str(REPO / "bench"),
                       PYTHONDONTWRITEBYTECODE="1", HOME=str(folder))


def sqlite_site(name: object, row: Row) -> dict[str, object]:
    """The same settings for a plain file and for a mapped one."""
    return {"database": {"ENGINE": "django.db.backends.sqlite3", "NAME": str(name), "ATOMIC_REQUESTS": row.atomic_requests,
                         "OPTIONS": {"timeout": 30, "transaction_mode": row.django, "init_command": "PRAGMA journal_mode = WAL"}}}


def start_sites(stack: contextlib.ExitStack, folder: Path, row: Row, sites: Sequence[Mapping[str, object]],
                launchers: Sequence[Sequence[object]] = ()) -> Callable[[str, int], Result]:
    """`sites` has LATENCY_SITE (latency_site/settings.py) for each node, and `launchers` the words in front of each node's commands.
    The returned function measures a view's path for some seconds."""
    launchers = launchers or [()] * len(sites)
    run(*launchers[0], python(), "-m", "latency_site.create", env=site_environment(folder, sites[0]))
    ports, workers = free_ports(len(sites)), max(1, row.clients // len(sites))
    log = folder / f"gunicorn-{ports[0]}.log"
    servers = [start_server(stack, log, *launcher, python(), "-m", "gunicorn", "--workers", workers, "--bind", f"{HOST}:{port}", "latency_site.wsgi",
                            env=site_environment(folder, site), cwd=folder) for port, site, launcher in zip(ports, sites, launchers, strict=True)]

    def ready() -> bool:
        if any(server.poll() is not None for server in servers):
            raise Failed(f"gunicorn has ended: {log.read_text()[-2000:]}")
        return log.read_text().count("worker is ready") >= workers * len(sites)
    wait_until(ready, "the workers of gunicorn")
    targets = [",".join(map(str, ports))] if row.clients == 1 else list(map(str, ports))
    read = (row.read, "?1") if row.read else ()
    return lambda path, seconds: generate((program("load_http"), workers, seconds, row.pause_ms, target, path, "?1", *read) for target in targets)


def serve(stack: contextlib.ExitStack, folder: Path, row: Row, sites: Sequence[Mapping[str, object]],
          launchers: Sequence[Sequence[object]] = ()) -> Measure:
    return functools.partial(start_sites(stack, folder, row, sites, launchers), "/buy")
