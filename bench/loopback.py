"""Processes of a benchmark on loopback: its own C++ programs, servers that end with it, and the relay that delays their links."""
import argparse
import contextlib
import os
import random
import shlex
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path
from typing import Any

REPO = Path(__file__).resolve().parent.parent
TOOLS = REPO / "build" / "bench"
HOST, DOOR = "127.0.0.1", "127.0.0.2"  # a server listens at HOST; its peers dial the same port at DOOR
PATIENCE_S = 120
UNUSED_PORTS = random.sample(range(11000, 21000), 10000)  # below those of the tests and of outgoing connections


class Failed(Exception):
    """The benchmark cannot go on."""


def run_main(main: Callable[[], None]) -> None:
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that the servers end too
    try:
        main()
    except Failed as failure:
        sys.exit(f"{Path(sys.argv[0]).name}: {failure}")


def build_folder(text: str) -> Path:
    if not Path(text, "bin/hiqlite").exists() or not Path(text, "lib/libhiqlite.so").exists():
        raise argparse.ArgumentTypeError(f"{text} lacks bin/hiqlite or lib/libhiqlite.so; build the target `extension`")
    return Path(text).resolve()


def parser_with_build(description: str, epilog: str | None = None) -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(description=description, epilog=epilog, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("build", nargs="?", type=build_folder, default=os.environ.get("HQL_BUILD", str(REPO / "build/release")),
                        help="default: $HQL_BUILD, else build/release")
    return parser


@contextlib.contextmanager
def scratch(name: str) -> Iterator[Path]:
    """A folder for the servers' files. After a failure it stays."""
    folder = Path(tempfile.mkdtemp(prefix=f"hql-{name}-", dir=os.environ.get("TMPDIR", "/var/tmp")))  # a disk, where /tmp may be memory
    folder.chmod(0o711)  # PostgreSQL may run as another user
    print(f"{name}: files in {folder}", file=sys.stderr)
    yield folder
    shutil.rmtree(folder)


def environment(**more: str) -> dict[str, str]:
    """The product warns of HQL_BUILD. PG* variables could lead to another PostgreSQL server."""
    return {name: value for name, value in os.environ.items() if name != "HQL_BUILD" and not name.startswith("PG")} | more


def run(*words: object, **options: Any) -> str:
    command = [str(word) for word in words]
    done = subprocess.run(command, capture_output=True, text=True, check=False, **{"env": environment(), **options})
    if done.returncode != 0:
        raise Failed(f"{shlex.join(command)} ended with {done.returncode}: {done.stderr or done.stdout}")
    return str(done.stdout).strip()


def start(stack: contextlib.ExitStack, *words: object, **options: Any) -> "subprocess.Popen[str]":
    """The process ends with `stack`."""
    process = stack.enter_context(subprocess.Popen([str(word) for word in words], text=True, **{"env": environment(), **options}))
    stack.callback(stop, process)
    return process


def start_server(stack: contextlib.ExitStack, log: Path, *words: object, **options: Any) -> "subprocess.Popen[str]":
    with log.open("a") as file:
        return start(stack, *words, stdin=subprocess.DEVNULL, stdout=file, stderr=file, **options)


def stop(process: "subprocess.Popen[str]") -> None:
    process.terminate()
    try:
        process.wait(PATIENCE_S)
    except subprocess.TimeoutExpired:
        process.kill()


def expect_ready(process: "subprocess.Popen[str]") -> None:
    assert process.stdout
    if (line := process.stdout.readline()) != "ready\n":
        raise Failed(f'{process.args!r} printed {line!r} instead of "ready"')


def wait_until(condition: Callable[[], object], what: str) -> None:
    deadline = time.monotonic() + PATIENCE_S
    while not condition():
        if time.monotonic() > deadline:
            raise Failed(f"waited {PATIENCE_S} s for {what}")
        time.sleep(0.05)  # tidy: allow(sleep) polls another process


def free_ports(count: int) -> list[int]:
    found: list[int] = []
    while len(found) < count:
        port = UNUSED_PORTS.pop()
        with contextlib.suppress(OSError), socket.create_server((HOST, port)), socket.create_server((DOOR, port)):
            found.append(port)
    return found


def program(name: str) -> Path:
    """bench/<name>.cc, compiled."""
    path, source = TOOLS / name, REPO / "bench" / f"{name}.cc"
    if not path.exists() or path.stat().st_mtime < max(each.stat().st_mtime for each in (source, source.with_name("load.h"))):
        TOOLS.mkdir(parents=True, exist_ok=True)
        run("c++", "-std=c++20", "-O2", "-pthread", "-I", REPO, "-o", path, source, "-Wl,--as-needed", "-lsqlite3")
    return path


def start_relay(stack: contextlib.ExitStack, delay_s: float, ports: Iterable[int]) -> None:
    """`delay_s` is for each direction."""
    expect_ready(start(stack, program("relay"), round(delay_s * 1e6), *ports, stdout=subprocess.PIPE))
