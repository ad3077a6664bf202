"""What a test runner reads and writes for the script that has started it (scripts/run_record.sh, scripts/steps.sh).

The import takes these variables out of the environment, because a test may start a runner of its own.
"""
import os
from collections.abc import Iterable
from pathlib import Path

RECORD, STEP_LEFT, MAY_REPEAT = (os.environ.pop(name, "") for name in ("CI_RECORD", "CI_STEP_LEFT", "CI_MAY_REPEAT"))
ALL = "*"


def failed_before() -> list[str]:
    """The tests to which --failed limits this step. Empty: all of its tests run."""
    return [name for name in Path(STEP_LEFT).read_text(encoding="utf-8").splitlines() if name != ALL] if STEP_LEFT else []


def note_failed(names: Iterable[str]) -> None:
    """Call it after a step that has failed, if all of its tests have run. Without a name, the whole step is left to do."""
    if STEP_LEFT:
        Path(STEP_LEFT).write_text("".join(f"{name}\n" for name in names) or f"{ALL}\n", encoding="utf-8")


def tell_at_end(text: str) -> None:
    """The script prints it below the table of its steps."""
    if os.environ.get("FAILURES"):
        with open(os.environ["FAILURES"], "a", encoding="utf-8") as file:
            file.write(text + "\n")
