"""Locks behave as in SQLite: random interleavings of several connections give the same on a replicated database as on a plain WAL file.

It compares rows, primary result codes, counts of changes, constraint errors, who blocks, how long a busy timeout lasts at least, and each
connection's transaction state. lock_contract/comparison.py has the differences that are allowed.
The scenes `mount*` reach the database through `hiqlite run --mount`. The mount has no group commit, so `lost_quorum` has no such form.

    HQL_SEED                the first seed
    HQL_SEEDS               how many seeds each scene runs
    HQL_PATIENCE_SECONDS    when a step counts as blocked for ever; make it small to get through a build with many hangs
    HQL_SHRINK_SECONDS      how long the script of each kind of mismatch is shrunk
"""
import os
import subprocess
import sys
from collections.abc import Callable

sys.path[:0] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), up) for up in ("..", "../..")]
from harness import BIN, BUILD, Cluster, Workspace, host_environment, named, new_seed, scaled, scenes  # noqa: E402
from harness.other_sqlite import library  # noqa: E402
from lock_contract.host import MOUNTED_PATH, host_main  # noqa: E402
from support.mount import REPORTING_MOUNT, need_mount  # noqa: E402

SUBJECTS = ("owner_safe", "owner_full", "attached_safe", "attached_full", "plain", "lost_quorum", "mount")
QUICK_SEEDS = 16
SOAK_SEEDS = scaled(400, 1500, 6000)
# Without a limit, a transaction that wrongly holds the write lock is not ended for the one that waits.
CONFIG = "transaction_timeout_ms = 0\n"


def run_host(workspace: Workspace, scene: str, count: int, *node: str, launcher: tuple[str, ...] = ()) -> None:
    # Only the host gets these: a launcher would warn of them.
    own = [f"{name}={os.environ[name]}" for name in ("HQL_PATIENCE_SECONDS", "HQL_SHRINK_SECONDS") if name in os.environ]
    host = [*launcher, "env", f"HQL_BUILD={os.path.abspath(BUILD)}", *own, sys.executable, "-B", "-u", os.path.abspath(__file__), "--host"]
    first_seed = new_seed() + (0 if os.environ.get("HQL_SEED") else SUBJECTS.index(scene) * count)  # each scene has scripts of its own
    words = [scene, str(first_seed), os.environ.get("HQL_SEEDS", str(count)), *node]
    done = subprocess.run([*host, *words], cwd=workspace.path, env=host_environment(HQL_LOG_LEVEL="error"), check=False)
    assert done.returncode == 0, f"the host ended with {done.returncode}; its output is above"


def plain(workspace: Workspace, count: int = QUICK_SEEDS // 2) -> None:
    """The control: SQLite with real timeouts agrees with its own record."""
    run_host(workspace, "plain", count)


def as_owner(workspace: Workspace, pipeline: str, count: int) -> None:
    run_host(workspace, f"owner_{pipeline}", count, Cluster(workspace, 1, CONFIG).config(1), pipeline)


def as_attached(workspace: Workspace, pipeline: str, count: int) -> None:
    cluster = Cluster(workspace, 1, CONFIG).start().wait_healthy()
    run_host(workspace, f"attached_{pipeline}", count, cluster.config(1), pipeline)
    cluster.stop()


def mount(workspace: Workspace, count: int = QUICK_SEEDS) -> None:
    need_mount()
    cluster = Cluster(workspace, 1, CONFIG).start().wait_healthy()
    run_host(workspace, "mount", count, launcher=(BIN, "run", "-c", cluster.config(1), *REPORTING_MOUNT, "--db", MOUNTED_PATH, "--"))
    cluster.stop()


def owner_safe(workspace: Workspace) -> None:
    as_owner(workspace, "safe", QUICK_SEEDS)


def owner_full(workspace: Workspace) -> None:
    as_owner(workspace, "full", QUICK_SEEDS)


def attached_safe(workspace: Workspace) -> None:
    as_attached(workspace, "safe", QUICK_SEEDS)


def attached_full(workspace: Workspace) -> None:
    as_attached(workspace, "full", QUICK_SEEDS)


def plain_long(workspace: Workspace) -> None:
    plain(workspace, SOAK_SEEDS)


def owner_safe_long(workspace: Workspace) -> None:
    as_owner(workspace, "safe", SOAK_SEEDS)


def owner_full_long(workspace: Workspace) -> None:
    as_owner(workspace, "full", SOAK_SEEDS)


def attached_safe_long(workspace: Workspace) -> None:
    as_attached(workspace, "safe", SOAK_SEEDS)


def attached_full_long(workspace: Workspace) -> None:
    as_attached(workspace, "full", SOAK_SEEDS)


def mount_long(workspace: Workspace) -> None:
    mount(workspace, SOAK_SEEDS)


def lost_quorum(workspace: Workspace) -> None:
    run_host(workspace, "lost_quorum", 1)


def with_sqlite(which: str, scene: Callable[[Workspace], None], workspace: Workspace) -> None:
    os.environ["LD_LIBRARY_PATH"] = library(which)
    scene(workspace)


def oldest_and_newest(*listed: Callable[[Workspace], None]) -> list[Callable[[Workspace], None]]:
    return [named(f"{scene.__name__}_{which}", with_sqlite, which, scene) for scene in listed for which in ("oldest", "newest")]


def owner_safe_short(workspace: Workspace) -> None:
    as_owner(workspace, "safe", QUICK_SEEDS // 2)


SCENES = scenes(plain,
                slow=(owner_safe, owner_full, attached_safe, attached_full, lost_quorum, mount),
                outside=oldest_and_newest(owner_safe_short, lost_quorum),
                soak=(plain_long, owner_safe_long, owner_full_long, attached_safe_long, attached_full_long, mount_long,
                      *oldest_and_newest(attached_safe_long, owner_full_long, mount_long)))

if __name__ == "__main__":
    host_main(*sys.argv[2:])
