"""Ends a run with the CPU times of its tests. Keeps a note on skipped mounts for the end of the script (scripts/steps.sh)."""
import os

from support.mount import SKIPPED

SHORT_CPU_S = 5  # a report, never a failure: machines differ
SHOWN = 10


def notes_on_mounts(skipped):
    """One line if tests were skipped for want of a mount."""
    reasons = [report.longrepr[2].partition(SKIPPED)[2] for report in skipped if SKIPPED in report.longrepr[2]]
    return [f"note: skipped {len(reasons)} of the tests, those of `hiqlite run --mount`, because {SKIPPED}{reasons[0]}"] if reasons else []


def pytest_terminal_summary(terminalreporter):
    if hasattr(terminalreporter.config, "workerinput"):  # the controller of xdist has the reports of all workers
        return
    stats, write = terminalreporter.stats, terminalreporter.write_line
    facts = {report.nodeid: dict(report.user_properties) for reports in stats.values() for report in reports
             if getattr(report, "user_properties", None)}
    costs = sorted(((each["cpu_seconds"], name) for name, each in facts.items()), reverse=True)
    if len(costs) > SHOWN:
        terminalreporter.section(f"{sum(seconds for seconds, _ in costs):.0f} s of CPU time; the most")
        for seconds, name in costs[:SHOWN]:
            write(f"{seconds:6.1f} s  {name}")
    for seconds, name in costs:
        if facts[name]["kind"] == "short" and seconds > SHORT_CPU_S:
            write(f"note: {name} took {seconds:.0f} s of CPU time; above {SHORT_CPU_S} s a test should have the marker `slow`")
    notes = notes_on_mounts(stats.get("skipped", ()))
    for note in notes:
        write(note, yellow=True)
    if os.environ.get("FAILURES"):
        with open(os.environ["FAILURES"], "a", encoding="utf-8") as file:
            file.writelines(f"\n{note}\n" for note in notes)
