"""Reads what a test script of the previous release printed, and compares its failures with expected_differences.toml."""
import re
import tomllib
from pathlib import Path
from typing import NamedTuple

LIST = Path(__file__).with_name("expected_differences.toml")
KEYS = ("corrected", "file", "scenes", "failure")
SKIPPED = 77


class Outcome(NamedTuple):
    verdict: str  # ok, FAILED or skip
    output: str


def expected_differences():
    """The entry of each listed FILE::SCENE."""
    listed = {}
    for title, entry in tomllib.loads(LIST.read_text(encoding="utf-8")).items():
        assert set(entry) == set(KEYS) and all(entry.values()), f"{LIST}: [{title}] needs the keys {KEYS}"
        assert not re.search(entry["failure"], "AssertionError"), f"{LIST}: the pattern of [{title}] fits any failure"
        for name in (f"{entry['file']}::{scene}" for scene in entry["scenes"]):
            assert name not in listed, f"{LIST}: {name} is listed twice"
            listed[name] = entry
    return listed


def outcomes_of(script, output, exit_code):
    """By FILE::SCENE. A script that runs no scene, or does not reach its end, is a failure of its own."""
    if script.endswith("acceptance.py"):  # its verdict comes before the details
        _, *parts = re.split(r"(?m)^(ok|FAILED) +(\S+\.sql)$", output)
        scenes = zip(parts[0::3], parts[1::3], parts[2::3], strict=True)
        ended = re.search(r"(?m)^\d+ scripts, \d+ failed$", output)
    else:
        *parts, rest = re.split(r"(?m)(ok|FAILED|skip)  (\S+)  \d+\.\d s$", output)
        scenes = zip(parts[1::3], parts[2::3], parts[0::3], strict=True)
        ended = "Traceback" not in rest
    found = {}
    for verdict, scene, text in scenes:
        name = f"{script}::{scene}"
        while name in found:  # generated scenes can share a name
            name += "+"
        found[name] = Outcome(verdict, text)
    failed = any(outcome.verdict == "FAILED" for outcome in found.values())
    if not (found and ended and exit_code in ((1,) if failed else (0, SKIPPED))):
        found[script] = Outcome("FAILED", f"{output}\nit did not run all of its scenes; exit code: {exit_code}")
    return found


def surprises(outcomes, listed):
    """One message for each outcome that `listed` does not foresee, and for each stale entry."""
    for name in sorted(listed.keys() - outcomes.keys()):
        yield f"{name} is listed, but did not run; correct {LIST.name}"
    for name, (verdict, output) in outcomes.items():
        if verdict == "ok" and name in listed:
            yield f"{name} no longer differs; remove it from {LIST.name}"
        elif verdict == "FAILED" and name not in listed:
            yield f"{name} fails, and is not listed:\n{output}"
        elif verdict == "FAILED" and not re.search(listed[name]["failure"], output):
            yield f"{name} fails in another way than /{listed[name]['failure']}/:\n{output}"
