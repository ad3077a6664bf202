"""Processes of a benchmark on loopback: its own C++ programs, servers that end with it, and the relay that delays their links."""
import contextlib
import os
import random
import shlex
import socket
import subprocess
import time
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Any

REPO = Path(__file__).resolve().parent.parent
TOOLS = REPO / "build" / "bench"
HOST, DOOR = "127.0.0.1", "127.0.0.2"  # a server listens at HOST; its peers dial the same port at DOOR
PATIENCE_S = 120
UNUSED_PORTS = random.sample(range(11000, 21000), 10000)  # below those of the tests and of outgoing connections


class Failed(Exception):
    """The benchmark cannot go on."""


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
