"""Checks conditional_commit.pml with spin: no assertion fails within the bounds, and one fails for each mutant.

    check_model.py [--soak]      --soak: the larger bounds, without the mutants
"""
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
from typing import NamedTuple

MODEL = pathlib.Path(__file__).resolve().with_name("conditional_commit.pml")


class Bounds(NamedTuple):
    nodes: int
    terms: int
    length: int


QUICK = [Bounds(3, 2, 2), Bounds(3, 1, 3), Bounds(4, 1, 3)]
SOAK = [Bounds(3, 3, 2), Bounds(3, 2, 3), Bounds(4, 2, 2)]
MUTANTS = {
    "NO_LEADER_SYNC": Bounds(3, 1, 1),
    "NO_FOLLOWER_SYNC": Bounds(3, 1, 1),
    "NO_VOTER_CHECK": Bounds(4, 1, 1),
    "NO_PAUSE_IN_CHANGE": Bounds(4, 1, 2),
    "NO_ASKER_TERM": Bounds(3, 2, 2),
    "NO_ENTRY_TERM_CHECK": Bounds(3, 3, 2),
    "NO_END_WITH_TERM": Bounds(3, 2, 1),
    "NO_READ_COVER": Bounds(3, 1, 2),
    "NO_READ_WAIT": Bounds(3, 1, 2),
}


def search(bounds: Bounds, mutant: str = "") -> str:
    """The output of an exhaustive search, which ends at the first error."""
    macros = [f"-D{name.upper()}={value}" for name, value in bounds._asdict().items()] + ([f"-D{mutant}"] if mutant else [])
    with tempfile.TemporaryDirectory() as folder:
        shutil.copy(MODEL, folder)
        subprocess.run(["spin", *macros, "-a", MODEL.name], cwd=folder, check=True)
        level = "-O1" if bounds in SOAK and not mutant else "-O0"
        subprocess.run(["gcc", level, "-w", "-DSAFETY", "-DNOREDUCE", "-DMEMLIM=4000", "-o", "pan", "pan.c"], cwd=folder, check=True)
        return subprocess.run(["./pan", "-E", "-n", "-w22"], cwd=folder, check=False, capture_output=True, text=True).stdout


def main() -> int:
    if not shutil.which("spin"):
        sys.exit("check_model: spin is not installed; scripts/setup installs it")
    soak = sys.argv[1:] == ["--soak"]
    failed = False
    for bounds in SOAK if soak else QUICK:
        output = search(bounds)
        states = re.search(r"(\S+) states, stored", output)
        holds = "errors: 0" in output and not re.search("Search not completed|too small|out of memory", output)
        print(f"{bounds}: holds in {states[1]} states" if holds and states else f"{bounds}: FAILED\n{output}", flush=True)
        failed |= not holds
    for mutant, bounds in {} if soak else MUTANTS.items():
        output = search(bounds, mutant)
        found = "assertion violated" in output and "invalid array index" not in output
        print(f"{mutant}: found" if found else f"{mutant}: NOT FOUND\n{output}", flush=True)
        failed |= not found
    return int(failed)


if __name__ == "__main__":
    sys.exit(main())
