"""Servers in cgroups and PID namespaces. Plain files stand in for the cgroups, so that the test stays inside the limits of its own."""
import json
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "cluster"))
from harness import BIN, PATIENCE, SANITIZED, Server, host_environment, scenes  # noqa: E402
from harness.hosts import skip  # noqa: E402
from harness.http_client import ask, single  # noqa: E402
from namespaces import as_process_1, with_mounts  # noqa: E402

OWNED = 6  # the exit code
SMALL, LARGE = 64 << 20, 1 << 40
# The text of /proc/self/cgroup, the files in /sys/fs/cgroup, and whether a value of 30 MB fits.
CGROUPS = (
    ("0::/a.slice/db.service", {"a.slice/db.service/memory.max": SMALL, "a.slice/memory.max": "max"}, False),
    ("0::/a.slice/db:1.service", {"a.slice/db:1.service/memory.max": LARGE, "a.slice/memory.max": SMALL}, False),
    ("5:pids:/b\n4:cpu,memory:/a/db\n0::/", {"memory/a/memory.limit_in_bytes": SMALL}, False),
    ("4:memory:/docker/1f", {"memory/memory.limit_in_bytes": SMALL}, False),
    ("5:pids:/b\n0::/a", {"a/memory.max": "max", "b/memory.max": SMALL, "memory/b/memory.limit_in_bytes": SMALL}, True),
)


def memory_limits(workspace):
    for number, (membership, limits, fits) in enumerate(CGROUPS):
        root = Path(workspace.path, f"cgroup{number}")
        for name, text in {"own": membership, **limits}.items():
            (root / name).parent.mkdir(parents=True, exist_ok=True)
            (root / name).write_text(f"{text}\n")
        server, address = single(workspace)
        server.start(before=with_mounts({"/sys/fs/cgroup": root, "/proc/$$/cgroup": root / "own"}))
        server.execute("CREATE TABLE IF NOT EXISTS t(x)")
        answer = ask(address, "/db/query", "POST", json.dumps(["SELECT length(randomblob(30000000))"]))[1]
        assert ("[[30000000]]" if fits else "memory") in answer, (membership, answer)
        server.stop()


def run_in(container, *words, cwd=None):
    return subprocess.run([*container, BIN, *words], capture_output=True, text=True, env=host_environment(), cwd=cwd, timeout=2 * PATIENCE,
                          check=False)


def two_containers_on_one_volume(workspace):
    container = as_process_1("--mount-proc")
    first, _ = single(workspace)
    first.start(before=container)
    second = run_in(container, "serve", "-c", first.config)
    assert second.returncode == OWNED and "pid 1 of another container" in second.stderr and "ready" not in second.stdout, second
    first.execute("CREATE TABLE t(x)")


def service_takes_over_from_a_container(workspace):
    """The replacement server calls itself process 1. The service outside must signal it by another id."""
    replacement, _ = single(workspace)
    replacement.start(before=as_process_1("--mount-proc"), command=("serve", "--while-used"))
    service = Server(replacement.config, replacement.data_dir, 1).start()
    assert replacement.process.wait(timeout=PATIENCE) == 0
    assert service.status()["pid"] == service.process.pid
    service.stop()


def service_takes_over_from_another_container(workspace):
    """Neither can signal the other."""
    replacement, _ = single(workspace)
    replacement.start(before=as_process_1("--mount-proc"), command=("serve", "--while-used"))
    service = Server(replacement.config, replacement.data_dir, 1).start(before=as_process_1("--mount-proc"))
    assert replacement.process.wait(timeout=PATIENCE) == 0
    service.execute("CREATE TABLE t(x)")
    service.kill()


def launcher_with_the_outer_proc(workspace):
    """An exclusive command leaves a daemon behind. The launcher finds it in a /proc that has other ids, and kills it."""
    if SANITIZED:
        skip("a sanitizer needs the /proc of its own namespace")
    server, _ = single(workspace)
    check = "sh", "-ec", '"$@"; kill -0 "$(cat daemon)" || echo gone', "sh"
    command = "sh", "-c", "mkfifo born; setsid sh -c 'echo $$ >born; exec tail -f /dev/null' & cat born >daemon"
    done = run_in((*as_process_1(), *check), "run", "-c", server.config, "--db", "app.db", "--singleton", "job", "--", *command, cwd=workspace.path)
    assert (done.returncode, done.stdout) == (0, "gone\n"), done


SCENES = scenes(memory_limits, two_containers_on_one_volume, service_takes_over_from_a_container, service_takes_over_from_another_container,
                launcher_with_the_outer_proc)
