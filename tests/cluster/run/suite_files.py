"""Loaded into each Python process of a foreign test suite (test_suites.py). It wraps sqlite3.connect(), and records what the tests did.

A database in memory becomes a new file. Under `hiqlite run`, each file is also mapped to a replicated database before it is opened.

    SUITE_FOLDER    holds the new files, the name of each path's database, and the records `connections` and `outcomes` (JSON lines)
    SUITE_MAPPED    the launcher's own --db path; not set in the run on plain files
"""
import functools
import hashlib
import json
import os
import sqlite3
import sys
import unittest
import urllib.parse
import uuid

FOLDER = os.environ["SUITE_FOLDER"]
MAPPED = os.environ.get("SUITE_MAPPED")
PATHS_MAX = 16  # ATTACH needs the paths that a test opened earlier, and an SQL function takes at most 127 arguments

real_connect = sqlite3.connect
recent = {}  # the argument of hql_default_vfs() by path, oldest first


def record(kind, **fields):
    with open(os.path.join(FOLDER, kind), "a", encoding="utf-8") as file:
        file.write(json.dumps(fields) + "\n")


def on_disk(database):
    """`database`, or a file in place of memory. Connections that would share their memory share the file and its cache."""
    if database == ":memory:":
        return os.path.join(FOLDER, f"{uuid.uuid4().hex}.db")
    if isinstance(database, str) and database.startswith("file:") and database.endswith("?mode=memory&cache=shared"):
        return f"file:{urllib.parse.quote(FOLDER)}/{database.removeprefix('file:').replace('mode=memory&', '')}"
    return database


def path_of(database):
    """Absolute, as bytes. Debian's SQLite takes a name that starts with `file:` as a URI, even without uri=True."""
    name = os.fsencode(database)
    if name.startswith(b"file:"):
        name = urllib.parse.unquote_to_bytes(name.removeprefix(b"file:").partition(b"?")[0])
    return os.path.abspath(name)


def name_of(path):
    """The database of `path`; a new one if the file is missing. The name is in a file, because a child process must find the same one."""
    note = os.path.join(FOLDER, hashlib.sha256(path).hexdigest())
    if not os.path.exists(path) or not os.path.exists(note):
        with open(note, "w", encoding="utf-8") as file:
            file.write(f"suite-{uuid.uuid4().hex}.db")
    with open(note, encoding="utf-8") as file:
        return file.read()


@functools.cache
def control():
    real_connect(MAPPED).close()  # the first open of a file loads the extension
    return real_connect(":memory:", check_same_thread=False)


def map_path(path):
    recent.pop(path, None)
    for old in [old for at, old in enumerate(reversed(recent), 1) if at >= PATHS_MAX or not os.path.exists(old)]:
        del recent[old]
    recent[path] = f"file:{urllib.parse.quote(path)}?name={name_of(path)}&consistency=linearizable"
    control().execute(f"SELECT hql_default_vfs(1{', ?' * len(recent)})", list(recent.values())).fetchall()


def file_of(connection):
    """The file that SQLite really opened. The pragma takes no lock, so it creates no database."""
    text_factory, connection.text_factory = connection.text_factory, os.fsdecode
    try:
        return connection.execute("PRAGMA database_list").fetchall()[0][2]
    finally:
        connection.text_factory = text_factory


def connect(database, *arguments, **options):
    database = on_disk(database)
    if MAPPED:
        map_path(path_of(database))
    connection = real_connect(database, *arguments, **options)
    try:
        if file := file_of(connection):  # a test's factory may open memory instead
            record("connections", test=os.environ.get("SUITE_TEST"), file=file)
    except sqlite3.ProgrammingError as error:  # a test's factory has opened nothing
        if "__init__ not called" not in str(error):
            raise
    return connection


def wrap_connect():
    sqlite3.connect = sqlite3.dbapi2.connect = connect


class UnittestResult(unittest.TestResult):
    def startTest(self, test):
        super().startTest(test)
        os.environ["SUITE_TEST"] = test.id().removeprefix("test.test_sqlite3.")
        self.failures, self.errors, self.skipped = [], [], []

    def stopTest(self, test):
        traces = [trace for _, trace in self.failures + self.errors]
        outcome = "failed" if traces else "skipped" if self.skipped else "passed"
        record("outcomes", test=os.environ["SUITE_TEST"], outcome=outcome, trace="".join(traces))
        super().stopTest(test)


class PytestPlugin:
    def pytest_runtest_logstart(self, nodeid):
        os.environ["SUITE_TEST"] = ascii(nodeid.removeprefix("tests/"))[1:-1][:1000]
        self.reports = []

    def pytest_runtest_logreport(self, report):
        self.reports.append(report)

    def pytest_runtest_logfinish(self):
        traces = [report.longreprtext for report in self.reports if report.failed]
        outcome = "failed" if traces else "skipped" if any(report.skipped for report in self.reports) else "passed"
        record("outcomes", test=os.environ["SUITE_TEST"], outcome=outcome, trace="".join(traces))


def run_unittest(*names):
    unittest.defaultTestLoader.loadTestsFromNames(names).run(UnittestResult())


def run_pytest(*words):
    import hypothesis
    import pytest
    hypothesis.settings.register_profile("same", derandomize=True, database=None, deadline=None, suppress_health_check=list(hypothesis.HealthCheck))
    hypothesis.settings.load_profile("same")
    code = pytest.main(["-q", "--tb=short", "-p", "no:cacheprovider", f"--basetemp={FOLDER}/pytest", *words], plugins=[PytestPlugin()])
    sys.exit(0 if code in (pytest.ExitCode.OK, pytest.ExitCode.TESTS_FAILED) else code)
