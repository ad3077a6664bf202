"""The test suites of CPython's sqlite3 and of sqlite-utils give the same results under `hiqlite run` as on plain files, except for DIFFERENCES.

Both suites mostly use databases in memory. In both runs suite_files.py turns those into files, so that most tests use a replicated database.
CPython's test_modifying_progress fails for that reason alone, in both runs: only a backup from memory restarts after its own connection's write.
"""
import collections
import json
import os
import re
import subprocess
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.dirname(HERE))
from harness import BIN, STEADY, Cluster, host_environment, scenes  # noqa: E402
from harness.hosts import skip  # noqa: E402

from packages import cache_folder, install, pinned, pip_packages  # noqa: E402  hosts.py has added its folder

SUITE_TIMEOUT_S = 7200

ALWAYS_WAL = "a replicated database is always in WAL mode"
PLACEHOLDER = "the path holds a placeholder, and the database is in the node's folder"

# The tests that pass on plain files and fail on mapped ones. `cases`: how many of the test's parameter sets fail. `pattern`: in each failure's text.
Difference = collections.namedtuple("Difference", "cases pattern reason")
DIFFERENCES = {
    "cpython": {
        "test_dbapi.MultiprocessTests.test_ctx_mgr_rollback_if_commit_failed": Difference(
            1, r"assertEqual\(proc.returncode, 0\)", f"{ALWAYS_WAL}, where a reader does not block a commit"),
        "test_dbapi.SerializeTests.test_serialize_deserialize": Difference(
            1, "unable to open database file", f"{ALWAYS_WAL}, and SQLite cannot deserialize such an image"),
    },
    "sqlite-utils": {
        "test_cli.py::test_enable_wal": Difference(1, "'wal' == 'delete'", ALWAYS_WAL),
        "test_cli.py::test_disable_wal": Difference(1, "'wal' == 'delete'", ALWAYS_WAL),
        "test_migrations_dry_run.py::test_dry_run_non_transactional_operations_fail": Difference(2, "'wal' != 'wal'|DID NOT RAISE", ALWAYS_WAL),
        "test_wal.py::test_enable_wal_inside_transaction_raises": Difference(1, "DID NOT RAISE", f"{ALWAYS_WAL}, so enable_wal() does nothing"),
        "test_wal.py::test_enable_disable_wal": Difference(1, "'test.db-wal' in", f"{PLACEHOLDER}, with its -wal"),
        "test_cli.py::test_create_database": Difference(2, "This file is a p", f"{PLACEHOLDER}; the test reads the file's header"),
        "test_cli_record.py::test_record_is_equivalent_to_running": Difference(
            20, "[Nn]o such (table|column)|(does not|doesn't) exist", f"{PLACEHOLDER}; the test copies the file, and the copy has no tables"),
    },
}

# Debian's libpython3.11-testsuite lacks test_sqlite3, so the suite comes from the source package. apt gets lists of its own, and needs no root.
FETCH_CPYTHON = f"""
. /etc/os-release
apt-get indextargets --no-release-info --format 'deb-src $(REPO_URI) $(RELEASE) main' "Release: $VERSION_CODENAME" 'Component: main' |
    head -n 1 > sources.list
mkdir -p lists/partial
set -- -o Dir::Etc::SourceList="$PWD/sources.list" -o Dir::Etc::SourceParts=- -o Dir::State::Lists="$PWD/lists" -o Dir::Cache="$PWD/lists"
apt-get "$@" update
apt-get "$@" source --download-only python3.{sys.version_info.minor}
tar xf python3*.orig.tar.?z --strip-components=2 --wildcards '*/Lib/test/__init__.py' '*/Lib/test/support' '*/Lib/test/test_sqlite3'
rm -r lists python3*
"""

# Python runs this at each start, so it reaches the tests' child processes too.
SITE_CUSTOMIZE = """
import suite_files
suite_files.wrap_connect()
"""


class Run:
    """One run of a suite. `call`: a function of suite_files.py and its arguments. `server`: the node that has the databases, or None."""

    def __init__(self, folder, python, call, modules, server=None):
        self.folder = os.path.realpath(folder)
        os.makedirs(os.path.join(folder, "site"))
        with open(os.path.join(folder, "site", "sitecustomize.py"), "w", encoding="utf-8") as file:
            file.write(SITE_CUSTOMIZE)
        env = host_environment(SUITE_FOLDER=self.folder, TMPDIR=self.folder, PYTHONDONTWRITEBYTECODE="1", PYTHONHASHSEED="0",
                               PYTHONPATH=os.pathsep.join([os.path.join(self.folder, "site"), HERE, *modules]))
        words = [python, "-c", f"import suite_files, sys; suite_files.{call[0]}(*sys.argv[1:])", *call[1:]]
        if server:
            env["SUITE_MAPPED"] = os.path.join(self.folder, "first.db")
            words = [os.path.abspath(BIN), "run", "-c", server.config, "--db", env["SUITE_MAPPED"], "--", *words]
        with open(os.path.join(folder, "log"), "w+", encoding="utf-8", errors="replace") as log:
            with subprocess.Popen(words, cwd=folder, env=env, stdin=subprocess.DEVNULL, stdout=log, stderr=log) as process:
                try:
                    process.wait(SUITE_TIMEOUT_S)
                finally:
                    process.terminate()  # the launcher forwards this signal; SIGKILL would leave the suite running
            log.seek(0)
            assert process.returncode == 0, f"the suite ended with {process.returncode}: {log.read()[-3000:]}"
        self.connections = self.records("connections")
        outcomes = self.records("outcomes")
        self.outcomes = {each["test"]: each["outcome"] for each in outcomes}
        self.traces = {each["test"]: each["trace"] for each in outcomes}
        assert len(self.outcomes) == len(outcomes), "two tests have one name"

    def records(self, kind):
        with open(os.path.join(self.folder, kind), encoding="utf-8") as file:
            return [json.loads(line) for line in file]

    def summary(self):
        return ", ".join(f"{count} {outcome}" for outcome, count in collections.Counter(self.outcomes.values()).most_common())


def digests(server):
    server.execute("SELECT hql_barrier()")
    return {each["name"]: each["digest"] for each in server.status()["databases"] if each["state"] == "ok"}


def check_replicated(suite, mapped, cluster, server):
    """Each connection had a file of its node open, and the nodes have equal databases. A path that nobody writes to gets no database."""
    folders = {os.path.dirname(os.path.normpath(each["file"])) for each in mapped.connections}
    assert folders == {os.path.realpath(os.path.dirname(server.file()))}, f"not replicated: {folders}"
    databases = digests(server)
    for node in cluster.servers:
        assert not (unequal := digests(node).items() ^ databases.items()), f"nodes {node.node_id} and {server.node_id} differ: {unequal}"
    used = [each for each in mapped.connections if os.path.basename(each["file"]) in databases]
    tests, names = {each["test"] for each in used} & set(mapped.outcomes), {os.path.basename(each["file"]) for each in used}
    print(f"{suite}: {len(tests)} of {len(mapped.outcomes)} tests made {len(used)} connections to {len(names)} replicated databases")
    assert len(tests) > len(mapped.outcomes) / 2


def check_differences(suite, plain, mapped):
    assert plain.outcomes.keys() == mapped.outcomes.keys(), plain.outcomes.keys() ^ mapped.outcomes.keys()
    listed, cases, problems = DIFFERENCES[suite], collections.Counter(), []
    for test, outcome in plain.outcomes.items():
        if mapped.outcomes[test] == outcome:
            continue
        name = test.partition("[")[0]
        if name in listed and outcome == "passed" and re.search(listed[name].pattern, mapped.traces[test]):
            cases[name] += 1
        else:
            problems.append(f"{test}: {outcome} on plain files, {mapped.outcomes[test]} on mapped ones\n{plain.traces[test]}{mapped.traces[test]}")
    for name, difference in listed.items():
        if cases[name] == difference.cases:
            print(f"  differs: {name} ({difference.cases}): {difference.reason}")
        else:
            problems.append(f"{name}: {cases[name]} cases differ in the expected way, but DIFFERENCES says {difference.cases}")
    assert not problems, "\n".join(["", *problems])


def compare(workspace, suite, tests_min, python, call, modules=()):
    """The mapped run uses a follower of three nodes. `tests_min` must pass on plain files: two runs that fail alike would show nothing."""
    plain = Run(os.path.join(workspace.path, "plain"), python, call, modules)
    print(f"{suite} on plain files: {plain.summary()}", flush=True)
    for test in (test for test, outcome in plain.outcomes.items() if outcome == "failed"):
        print(f"  fails on plain files: {test}")
    assert list(plain.outcomes.values()).count("passed") >= tests_min
    cluster = Cluster(workspace, 3, STEADY).start().wait_healthy()
    try:
        server = cluster.followers()[0]
        mapped = Run(os.path.join(workspace.path, "mapped"), python, call, modules, server)
        print(f"{suite} on mapped files: {mapped.summary()}", flush=True)
        check_replicated(suite, mapped, cluster, server)
        check_differences(suite, plain, mapped)
        cluster.stop()
    finally:
        cluster.kill()


def cpython(workspace):
    folder = cache_folder("suite-cpython", sys.version, FETCH_CPYTHON)
    if trouble := install(folder, ["sh", "-ec", FETCH_CPYTHON]):
        skip(f"the source of Python cannot be fetched: {trouble}", "registries")
    compare(workspace, "cpython", 400, "/usr/bin/python3", ["run_unittest", "test.test_sqlite3"], [folder])


def sqlite_utils(workspace):
    python = os.path.join(pip_packages("sqlite-utils", "pytest", "hypothesis"), "bin", "python")
    download = [python, "-m", "pip", "-q", "download", "--no-deps", "--no-binary", "sqlite-utils", pinned("pip", "sqlite-utils")]
    folder = cache_folder("suite-sqlite-utils", download)
    if trouble := install(folder, download, ["sh", "-ec", "mkdir -p source; tar xf sqlite_utils-*.tar.gz --strip-components=1 -C source"]):
        skip(f"sqlite-utils cannot be installed: {trouble}", "registries")
    compare(workspace, "sqlite-utils", 1850, python, ["run_pytest", os.path.join(folder, "source", "tests")])


SCENES = scenes(cpython, outside=True, soak=(sqlite_utils,))
