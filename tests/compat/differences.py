"""Reads the outcomes of the previous release's tests, and compares its failures with expected_differences.toml."""
import re
import tomllib
from pathlib import Path
from typing import NamedTuple
from xml.etree import ElementTree

LIST = Path(__file__).with_name("expected_differences.toml")
KEYS = ("corrected", "file", "scenes", "failure")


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


def outcomes_of(report, exit_code):
    """By FILE::SCENE, from the JUnit report of pytest. A run without a test, or one that did not reach its end, is a failure of its own."""
    found = {}
    for case in ElementTree.parse(report).iter("testcase") if report.exists() else ():
        module, _, suite = re.fullmatch(r"([a-z\d_.]*?)(\.([A-Z]\w*))?", case.get("classname")).groups()
        name = "::".join(filter(None, (module.replace(".", "/") + ".py", suite, case.get("name"))))
        failures = [each.text or "" for each in case if each.tag in ("failure", "error")]
        if failures or name not in found:  # a failure of a test's fixture has an entry of its own
            found[name] = Outcome("FAILED" if failures else "ok" if case.find("skipped") is None else "skip", "\n".join(failures))
    if not found or exit_code != any(outcome.verdict == "FAILED" for outcome in found.values()):
        found["pytest"] = Outcome("FAILED", f"it did not run all of its tests; exit code: {exit_code}")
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
