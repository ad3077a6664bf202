"""What a scene does when it needs more than every machine has: it skips itself, or it belongs to the tests with outside judges."""
import os
import sys
from typing import NoReturn

SKIPPED = 77  # the exit status that ctest shows as a skip

scene = ""  # the name of the running scene; its runner sets it


def skip(reason: str, wants: str = "") -> NoReturn:
    """Ends the scene as skipped; scripts/check prints the line. `wants`: the one word for what is missing although scripts/setup, or the rights
    that this process has, should give it. Where CI=true that is a failure, unless HQL_CI_WITHOUT=<word>[,<word>] names it."""
    if wants and os.environ.get("CI") == "true" and wants not in os.environ.get("HQL_CI_WITHOUT", "").split(","):
        print(f"failed: {reason}; CI may not leave this test out without HQL_CI_WITHOUT={wants}", file=sys.stderr, flush=True)
        sys.exit(1)
    print(f"skipped: {os.path.basename(sys.argv[0])}{' ' + scene if scene else ''}: {reason}", file=sys.stderr, flush=True)
    sys.exit(SKIPPED)


def outside_judge(what: str) -> None:
    """Call it before a download, a service or a browser. It fails in a test of plain scripts/check, for which CMake sets the variable."""
    if os.environ.get("HQL_PLAIN_CHECK"):
        raise AssertionError(f"plain scripts/check must run without {what}: name the scene in `outside=` of main(), "
                             "or give the test the label `outside`")
