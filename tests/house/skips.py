"""How a scene ends: it passes, fails, or skips itself because this machine lacks something. The next scene runs in each case."""
import functools
import os
import sys
import time
import traceback
from collections.abc import Callable, Iterable
from typing import NoReturn

OK, FAILED, SKIPPED = 0, 1, 77  # exit statuses, as ctest reads them
PLAIN_CHECK = "PLAIN_CHECK" in os.environ  # tests/tests.cmake sets it for the tests of plain scripts/check

scene = ""  # the name of the running scene


def skip(reason: str, wants: str = "") -> NoReturn:
    """Ends the scene as skipped; scripts/check prints the line. `wants`: the one word for what is missing although scripts/setup, or the rights
    that this process has, should give it. Where CI=true that is a failure, unless HQL_CI_WITHOUT=<word>[,<word>] names it."""
    if wants and os.environ.get("CI") == "true" and wants not in os.environ.get("HQL_CI_WITHOUT", "").split(","):
        print(f"failed: {reason}; CI may not leave this test out without HQL_CI_WITHOUT={wants}", file=sys.stderr, flush=True)
        sys.exit(FAILED)
    print(f"skipped: {os.path.basename(sys.argv[0])}{' ' + scene if scene else ''}: {reason}", file=sys.stderr, flush=True)
    sys.exit(SKIPPED)


def skipping(scenes: Iterable[Callable[..., object]], reason: str, wants: str) -> list[Callable[..., object]]:
    """Scenes of the same names that only skip themselves."""
    return [functools.wraps(each)(lambda _: skip(reason, wants)) for each in scenes]


def outside_judge(what: str) -> None:
    """Call it before a download, a service or a browser. It fails in a test of plain scripts/check."""
    if PLAIN_CHECK:
        raise AssertionError(f"plain scripts/check must run without {what}: name the scene in `outside=` of main(), "
                             "or give the test the label `outside`")


def run_scene(name: str, play: Callable[[], object]) -> int:
    """Prints the outcome, and returns OK, FAILED or SKIPPED."""
    global scene
    scene, status, began = name, OK, time.monotonic()
    try:
        play()
    except (Exception, SystemExit) as error:
        status = SKIPPED if isinstance(error, SystemExit) and error.code == SKIPPED else FAILED
        if status == FAILED:
            traceback.print_exc()
    scene = ""
    print({OK: "ok", FAILED: "FAILED", SKIPPED: "skip"}[status], name, f"{time.monotonic() - began:.1f} s", sep="  ", flush=True)
    return status


def exit_status(outcomes: list[int]) -> int:
    """A test counts as skipped only if all of its scenes were."""
    if not outcomes:
        sys.exit("no test to run")
    return FAILED if FAILED in outcomes else min(outcomes)
