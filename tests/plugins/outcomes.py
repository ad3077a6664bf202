"""--outcomes=FILE: writes the outcome of each test as JSON, for scripts/run_pytest.py."""
import json
import re
from pathlib import Path

from plugins.sanitizers import HAS_REPORTED


def pytest_addoption(parser):
    parser.addoption("--outcomes", metavar="FILE", help="write the outcome of each test into this file")


def pytest_configure(config):
    if config.getoption("--outcomes") and not hasattr(config, "workerinput"):  # the controller of xdist has the reports of all workers
        config.pluginmanager.register(Outcomes(Path(config.getoption("--outcomes"))))


def outcome_of(name, reports):
    facts = {key: value for report in reports for key, value in report.user_properties}
    failures = [report for report in reports if report.failed]
    failure = "\n".join(report.longreprtext for report in failures)
    return {"name": re.sub(r"@\w+$", "", name),  # xdist appends the group
            "kind": facts.get("kind", ""), "cpu_seconds": facts.get("cpu_seconds", 0), "failure": failure,
            "verdict": "failed" if failures else "skipped" if any(report.skipped for report in reports) else "passed",
            "logs": "\n".join(f"-- {title}\n{text}" for report in failures for title, text in report.sections),
            "is_certain": facts.get("kind") == "analysis" or HAS_REPORTED in failure}


class Outcomes:
    def __init__(self, path):
        self.path, self.reports, self.is_collected = path, {}, True

    def pytest_collectreport(self, report):
        self.is_collected &= not report.failed

    def pytest_runtest_logreport(self, report):
        self.reports.setdefault(report.nodeid, []).append(report)

    def pytest_sessionfinish(self, session):
        self.path.write_text(json.dumps({"outcomes": [outcome_of(name, reports) for name, reports in self.reports.items()],
                                         "is_complete": self.is_collected and len(self.reports) == session.testscollected}))
