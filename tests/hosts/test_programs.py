"""The program of each driver in docs/guides/languages.md works (try_hosts.py)."""
import pytest
from try_hosts import HOSTS, try_host

PLAIN = ("shell.sql", "python_host.py")
LONG_TO_INSTALL = ("bun.mjs", "deno.mjs", "perl.pl", "tcl.tcl", "Java.java", "go.go", "rust.rs")


def marks(name):
    return () if name in PLAIN else pytest.mark.soak if name in LONG_TO_INSTALL else pytest.mark.outside


@pytest.mark.parametrize("setup", [pytest.param(setup, id=name, marks=marks(name)) for _, name, setup in HOSTS])
def test_program(setup):
    assert try_host(setup)[-1] == "works"
