"""Go programs without cgo, for tests and benchmarks. They are linked statically, and kept in the cache of packages.py."""
import os
from pathlib import Path

from skips import skip

from packages import cache_folder, install, pinned


def build(name: str, commands: list[list[str]]) -> str:
    """The folder in which the commands have run."""
    folder = cache_folder(name, commands)
    if trouble := install(folder, *commands, CGO_ENABLED="0", GOBIN=folder):
        skip(f"go could not build {name}: {trouble}", "go")
    return folder


def pocketbase() -> str:
    """The path of PocketBase. Its releases are builds of the package examples/base."""
    module = pinned("go", "github.com/pocketbase/pocketbase/examples/base")
    return os.path.join(build("pocketbase", [["go", "install", module], ["mv", "base", "pocketbase"]]), "pocketbase")


def with_module(source: Path, module: str) -> str:
    """The path of the program in the file `source`, which imports `module`. It has no go.mod, because the linters' Go may be too old for it."""
    commands = [["sh", "-c", 'printf %s "$0" >main.go', source.read_text(encoding="utf-8")], ["go", "mod", "init", "program"],
                ["go", "get", pinned("go", module)], ["go", "mod", "tidy"], ["go", "build", "-buildvcs=false"]]
    return os.path.join(build(source.stem, commands), "program")
