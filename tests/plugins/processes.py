"""Runs each test in a process and a folder of its own, under tests/house/supervise.py. A failure gets the logs of that folder.

So a test may change limits, variables and namespaces, and none of its threads or processes reaches the next test.
"""
import gc
import os
import pickle
import re
import signal
import sys
import tempfile
import traceback
from pathlib import Path

import pytest
import supervise
from _pytest.runner import runtestprotocol
from plugins.collection import kind_of, markers_of

WORKSPACE = pytest.StashKey()
LOG_LINES, LOG_BYTES = 40, 1 << 16


def pytest_addoption(parser):
    parser.addini("hang_timeout", "seconds after which a test fails, unless it has the marker `soak`", default="1800")


@pytest.fixture
def workspace(request):
    """The test's folder. Its servers end with the test."""
    yield request.node.stash[WORKSPACE]
    request.node.stash[WORKSPACE].end_servers()


def fork(work, file):
    """The id of a child that writes the result of work() into the file."""
    sys.stdout.flush()
    if child := os.fork():
        return child
    status = 1
    try:
        pickle.dump(work(), file)
        file.flush()
        sys.stdout.flush()
        status = 0
    except Exception:
        traceback.print_exc()
    finally:
        os._exit(status)


def result_in(file):
    file.seek(0)
    return pickle.load(file) if file.peek(1) else None


def run_here(item, timeout_s):
    """The reports, as plain data."""
    for number in supervise.SIGNALS | {signal.SIGQUIT}:  # a background job inherits that some are ignored
        signal.signal(number, signal.SIG_DFL)
    signal.pthread_sigmask(signal.SIG_SETMASK, ())
    signal.signal(signal.SIGALRM, lambda *_: pytest.fail(f"the test did not end within {timeout_s} s"))
    signal.alarm(timeout_s)
    if not {"outside", "soak", "analysis"} & markers_of(item):
        os.environ.update(PLAIN_CHECK="1", PATH=f"{os.environ['HQL_BUILD']}/not_in_plain_check:{os.environ['PATH']}")
    os.chdir(os.environ["HQL_BUILD"])
    return [item.ihook.pytest_report_to_serializable(config=item.config, report=report) for report in runtestprotocol(item, log=False)]


def run_supervised(item):
    """The reports as plain data, what else went wrong, and the CPU time of all processes."""
    timeout_s = 7 * 86400 if "soak" in markers_of(item) else int(item.config.getini("hang_timeout"))
    supervise.become_subreaper()
    with tempfile.TemporaryFile() as file:
        status = supervise.reap(timeout_s + supervise.GRACE_S, fork(lambda: run_here(item, timeout_s), file))
        reports = result_in(file) or []
    failed = not reports or any(report["outcome"] == "failed" for report in reports)
    trouble = supervise.trouble_after(1 if status == 0 and failed else status, timeout_s)
    if not reports and not trouble:
        trouble = f"the test's process ended with status {status}, without a result"
    killed = supervise.kill_descendants()
    return reports, trouble and "\n".join([trouble, *killed]), supervise.cpu_seconds()


def logs_in(folder):
    """A title and the last lines of each log."""
    for parent, _, names in sorted(os.walk(folder)):
        for path in (Path(parent, name) for name in sorted(names) if name.endswith(".log")):
            if path.is_file() and os.access(path, os.R_OK) and (size := path.stat().st_size):
                with path.open("rb") as file:
                    file.seek(max(0, size - LOG_BYTES))
                    yield f"end of {path.relative_to(folder)}", "\n".join(file.read().decode(errors="replace").splitlines()[-LOG_LINES:])


def run_apart(item):
    """The reports of the test."""
    gc.freeze()  # a collection in the child would copy every page
    with tempfile.TemporaryFile() as file:
        supervisor = fork(lambda: run_supervised(item), file)
        try:
            os.waitpid(supervisor, 0)
        except KeyboardInterrupt:
            os.kill(supervisor, signal.SIGTERM)
            os.waitpid(supervisor, 0)
            item.stash[WORKSPACE].clean(failed=False)
            raise
        data, trouble, cpu_seconds = result_in(file) or ([], "the test's supervisor has died", 0)
    reports = [item.ihook.pytest_report_from_serializable(config=item.config, data=each) for each in data]
    if trouble:
        reports = [report for report in reports if report.failed] + [pytest.TestReport(item.nodeid, item.location, {}, "failed", trouble, "call")]
    reports[-1].user_properties = [("cpu_seconds", round(cpu_seconds, 2)), ("kind", kind_of(item))]
    return reports


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_protocol(item):
    from harness import Workspace

    item.ihook.pytest_runtest_logstart(nodeid=item.nodeid, location=item.location)
    folder = item.stash[WORKSPACE] = Workspace(re.sub(r"[^\w.-]", "_", item.name)[:60])
    reports = run_apart(item)
    failure = next((report for report in reports if report.failed), None)
    if failure and os.path.isdir(folder.path) and os.listdir(folder.path):
        failure.sections += [*logs_in(folder.path), ("files kept", folder.path)]
    else:
        folder.clean(failed=False)
    for report in reports:
        item.ihook.pytest_runtest_logreport(report=report)
    item.ihook.pytest_runtest_logfinish(nodeid=item.nodeid, location=item.location)
    return True
