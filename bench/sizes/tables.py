"""The tables of scaling.py: what it costs to operate one large database and many small ones, and what a waiting writer costs.

The steps are those of the lives in tests/cluster/scale/.
"""
import contextlib
import importlib
import json
import os
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any, NamedTuple

os.environ["HQL_BUILD"] = os.path.abspath(os.environ.get("HQL_BUILD", "build/release"))
sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "tests" / "cluster"))
harness: Any = importlib.import_module("harness")  # these have no type annotations
deployments: Any = importlib.import_module("scale.deployment")
meters: Any = importlib.import_module("scale.meter")
probing: Any = importlib.import_module("scale.probes")

CLIENT = str(Path(__file__).resolve().parent / "program.py")
WATCH_S = 5


class Figure(NamedTuple):
    name: str
    unit: str
    value: float
    has_limit: bool = True


@contextlib.contextmanager
def deployed(kind: Any, size: int) -> Iterator[Any]:
    """Its progress goes to standard error."""
    workspace, failed = harness.Workspace("bench-scaling"), True
    try:
        with contextlib.redirect_stdout(sys.stderr), contextlib.closing(kind(workspace, size, harness.STEADY)) as deployment:
            deployment.generate()
            deployment.start()
            yield deployment
        failed = False
    finally:
        workspace.clean(failed)


def cpu_ms(deployment: Any, name: str, work: Callable[[], object]) -> float:
    """With the checkpoints that follow the work. Otherwise the next step would pay for them."""
    with deployment.step(name) as meter:
        work()
        before = -meters.MIB
        while (io := sum(meter.io_seen.values())) - before >= meters.MIB:
            before = io
            time.sleep(0.3)  # tidy: allow(sleep) the interval of a rate
            meter.sample()
    return float(1000 * meter.cpu())


def watch(server: Any) -> tuple[float, float]:
    """What a node uses in a second: milliseconds of CPU time, and MiB that it reads. The median leaves out work that happens once."""
    pid, seconds = server.process.pid, []
    for _ in range(WATCH_S):
        cpu, read = meters.cpu_of(pid), meters.proc_field(pid, "io", "rchar")
        time.sleep(1)  # tidy: allow(sleep) the interval of a rate
        seconds.append((1000 * (meters.cpu_of(pid) - cpu), (meters.proc_field(pid, "io", "rchar") - read) / meters.MIB))
    return sorted(seconds)[WATCH_S // 2]


def client_ms(deployment: Any, work: str, path: str, count: int) -> float:
    with deployment.step(work):
        nodes = [server.process.pid for server in deployment.running]
        deployment.launch("--", *deployments.PYTHON, CLIENT, work, path, str(count), json.dumps(nodes))
    return float((deployment.operator / "result").read_text())


def migration(deployment: Any) -> tuple[float, float]:
    """Milliseconds of CPU time, and of the longest read on a follower."""
    probes, server = probing.Probes(deployment, busy_s=10, pause_s=0.05), deployment.spare_node()
    probes.start(server, ("read_data",))
    probes.wait_for_round()
    used = cpu_ms(deployment, "migration", deployment.migrate)
    probes.stop(server)
    reads = probing.during(probes.read(), deployment.meter)
    failures = probes.failures + [read.error for read in reads if read.error]
    assert not failures, failures
    longest = probing.longest(reads)
    return used, 1000 * (longest.ended - longest.began)


def restart_ms(deployment: Any, server: Any, **environment: str) -> float:
    """Of that node, until it has caught up."""
    deployment.kill_node(server)
    deployment.start_node(server, **environment)
    deployment.settle()
    return float(1000 * meters.cpu_of(server.process.pid))


def life(deployment: Any, amount: float, unit: str) -> Iterator[Figure]:
    per_unit = f"CPU ms per {unit}"
    yield Figure("import", per_unit, cpu_ms(deployment, "import", deployment.adopt) / amount)
    used, longest = migration(deployment)
    yield Figure("migration", per_unit, used / amount)
    yield Figure("longest read beside it", "ms", longest, has_limit=False)
    if isinstance(deployment, deployments.Large):
        yield Figure("`VACUUM`", per_unit, cpu_ms(deployment, "vacuum", deployment.vacuum) / amount)
    deployment.compact()
    deployment.wipe(server := deployment.spare_node())
    yield Figure("join", per_unit, cpu_ms(deployment, "join", lambda: deployment.join(server)) / amount)
    yield Figure("peak disk of the new node", "times the data", deployment.meter.disk[Path(server.data_dir).name] / deployment.size)
    yield Figure("backup", per_unit, cpu_ms(deployment, "backup", deployment.back_up) / amount)
    yield Figure("restore", per_unit, cpu_ms(deployment, "restore", deployment.restore) / amount)
    yield Figure("small commit", "CPU ms", client_ms(deployment, "commits", deployment.paths[0], 500))
    idle, idle_read = watch(server)
    yield Figure("idle follower", "CPU ms per second", idle)
    yield Figure("restart after `kill -9`", per_unit, restart_ms(deployment, server) / amount)
    if isinstance(deployment, deployments.Large):
        restart_ms(deployment, server, HQL_SCRUB_INTERVAL_MS="1000")
        used, read = watch(server)
        assert read - idle_read > 0.01, "the scrub has read nothing"
        yield Figure("scrub", per_unit, (used - idle) / (read - idle_read))
    else:
        yield Figure("one more tenant", "CPU ms", client_ms(deployment, "tenants", deployment.path, 30))


def large_database(megabytes: int) -> list[Figure]:
    with deployed(deployments.Large, megabytes) as deployment:
        return list(life(deployment, deployment.size / meters.MIB, "MiB"))


def many_databases(count: int) -> list[Figure]:
    with deployed(deployments.Many, count) as deployment:
        return list(life(deployment, count, "database"))


def waiting_writers(count: int) -> tuple[list[Figure], list[Figure]]:
    """On a plain file, and on a replicated one."""
    with deployed(deployments.Large, 1) as deployment:
        words = [*deployments.PYTHON, CLIENT, "waiting", deployment.path, str(count), "[]"]
        assert deployment.spawn(deployment.operator, deployment.folder / "plain.log", *words).wait() == 0, "see plain.log"
        plain = float((deployment.operator / "result").read_text())
        deployment.adopt()
        ours = client_ms(deployment, "waiting", deployment.path, count)
    return [Figure("each writer", "CPU ms per second", plain)], [Figure("each writer", "CPU ms per second", ours)]


class Table(NamedTuple):
    size: int
    unit: str
    heading: str  # with the size, and ten times that
    columns: Callable[[int], tuple[list[Figure], list[Figure]]]


TABLES = {
    "large_database": Table(30, "MB", "one database | unit | {:,} MB | {:,} MB", lambda size: (large_database(size), large_database(10 * size))),
    # A node keeps up to 42 databases open here, and checks the files of up to 256 a second. Both sizes are above these limits.
    "many_databases": Table(300, "databases", "small databases | unit | {:,} | {:,}", lambda size: (many_databases(size), many_databases(10 * size))),
    "waiting_writers": Table(40, "processes", "{} waiting writers | unit | plain file | `hiqlite run`", waiting_writers),
}


def print_table(table: Table, size: int, rounds: int, ratio_max: float) -> int:
    """As Markdown. Returns the number of rows over the limit."""
    runs = [table.columns(size) for _ in range(rounds)]
    print(f"\n| {table.heading.format(size, 10 * size)} | ratio |\n|---|---|---|---|---|")
    missed = 0
    for row, figure in enumerate(runs[0][0]):
        left, right = (min(run[column][row].value for run in runs) for column in (0, 1))
        is_over = figure.has_limit and right > ratio_max * left
        missed += is_over
        print(f"| {figure.name} | {figure.unit} | {left:,.2f} | {right:,.2f} | {right / left:.2f}{', over the limit' * is_over} |", flush=True)
    return missed
