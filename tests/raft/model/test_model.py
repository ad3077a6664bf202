"""Checks conditional_commit.pml with spin: no assertion fails within the bounds, and one fails for each mutant."""
import pathlib
import re
import shutil
import subprocess
import tempfile
from typing import NamedTuple

import pytest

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


@pytest.mark.parametrize("bounds", [pytest.param(each, marks=pytest.mark.soak if each in SOAK else pytest.mark.slow) for each in QUICK + SOAK],
                         ids=lambda bounds: "-".join(map(str, bounds)))
def test_model_holds(bounds):
    output = search(bounds)
    assert "errors: 0" in output and not re.search("Search not completed|too small|out of memory", output), output


@pytest.mark.slow
@pytest.mark.parametrize("mutant", MUTANTS)
def test_mutant_is_found(mutant):
    output = search(MUTANTS[mutant], mutant)
    assert "assertion violated" in output and "invalid array index" not in output, output
