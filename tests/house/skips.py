"""What a test does when this machine lacks something. Scripts and benchmarks share modules with the tests, and end instead."""
import os
import sys
from typing import NoReturn


class Missing(SystemExit):
    """Ends a program other than pytest, with the reason."""


def skip(reason: str, wants: str = "") -> NoReturn:
    """`wants`: the one word for what is missing although scripts/setup, or the rights that this process has, should give it.
    Where CI=true that is a failure, unless HQL_CI_WITHOUT=<word>[,<word>] names it."""
    __tracebackhide__ = True
    if pytest := sys.modules.get("pytest"):
        if wants and os.environ.get("CI") == "true" and wants not in os.environ.get("HQL_CI_WITHOUT", "").split(","):
            pytest.fail(f"{reason}; CI may not leave this test out without HQL_CI_WITHOUT={wants}")
        pytest.skip(reason)
    raise Missing(reason)


def outside_judge(what: str) -> None:
    """Call it before a download, a service or a browser. It fails in a test that may not have them (tests/plugins/processes.py)."""
    if "PLAIN_CHECK" in os.environ:
        raise AssertionError(f"plain scripts/check must run without {what}: give the test the marker `outside`")
