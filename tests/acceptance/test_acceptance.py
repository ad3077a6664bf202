"""Each script of sql/acceptance/ prints its .out (acceptance.py), in a shell that owns the node and in an attached one."""
from pathlib import Path

import hosts
import pytest
from acceptance import ROOT, check

FOLDER = Path(ROOT, "sql", "acceptance").resolve()


# An .out without its script fails too.
@pytest.mark.parametrize("name", sorted({path.stem for path in FOLDER.iterdir() if path.suffix in (".sql", ".out")}))
@pytest.mark.parametrize("library", [pytest.param("libhiqlite", id="owner", marks=pytest.mark.memory), pytest.param("libattaching", id="attached")])
def test_script(library, name):
    difference = check(str(FOLDER / f"{name}.sql"), rewrite=False, extension=f"{hosts.LIB_DIR}/{library}")
    assert not difference, difference
