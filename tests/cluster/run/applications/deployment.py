"""Three copies of an application, each under its own `hiqlite run`, and the scenario of test_applications.py and test_runtimes.py.

Every application keeps notes. A note is a short text that is sent once and never again, so each row can be traced to one request.
"""
import collections
import contextlib
import http.client
import http.cookies
import itertools
import json
import os
import re
import shlex
import shutil
import signal
import subprocess
import threading
import types
import urllib.parse

from harness import BIN, PATIENCE, Cluster, free_ports, host_environment, read_plain, read_proc, scaled, wait_until
from skips import skip

SOURCES = os.path.dirname(os.path.abspath(__file__))
WRITERS_PER_COPY = 2
# What SQLite may report under load and during a failover. The last one follows a failed COMMIT, which has rolled back already.
EXPECTED_ERRORS = re.compile("database is locked|disk I/O error|cannot rollback - no transaction is active")


class Failed(Exception):
    """The application did not answer a request with success."""


class Application:
    """What the scenario needs to know of an application. Paths are relative to the folder of a copy."""

    databases = ("notes.db",)  # the first one has the notes
    environment = {}
    options = ("--no-functions",)  # of every launcher, as in the guides
    process_count = 1
    exit_code = -signal.SIGTERM  # after SIGTERM; the launcher ends by the same signal as its program
    init = ""
    hiqlite = os.path.abspath(BIN)
    as_user = ()  # the words before each command, if the application needs another user than the test's

    def __init__(self):
        self.cookies = {}  # one browser, whichever copy it talks to

    def generate(self, folder):
        """Writes the files that all copies share into the empty `folder`."""

    def give_to_user(self, folder):
        """With `as_user`, makes that user the owner of all files in `folder`."""

    def command(self, copy):
        """The words that start the server of `copy`."""
        raise NotImplementedError

    def listens(self, copy):
        return is_listening(copy.port)

    def log_in(self, copy):
        """Runs once, on one copy."""

    def write(self, copy, note):
        """Returns when the application has acknowledged the note. Raises Failed otherwise."""
        raise NotImplementedError

    def read(self, copy):
        """All notes, as a list."""
        raise NotImplementedError

    def versions(self, copy):
        raise NotImplementedError

    def ask(self, copy, path, form=None, expected=200):
        """One GET, or one POST of `form`; the body of the answer. Follows no redirect and never asks twice."""
        headers, content = self.headers(), None
        if form:
            headers["Content-Type"], content = self.encode(form)
        if self.cookies:
            headers["Cookie"] = "; ".join(f"{name}={value}" for name, value in self.cookies.copy().items())
        connection = http.client.HTTPConnection("127.0.0.1", copy.port, timeout=4 * PATIENCE)
        try:
            connection.request("POST" if form else "GET", path, content, headers)
            answer = connection.getresponse()
            body = answer.read().decode()
        except (OSError, http.client.HTTPException) as error:
            raise Failed(f"no answer: {error!r}") from error
        finally:
            connection.close()
        if answer.status != expected:
            raise Failed(f"{answer.status} {self.reason(copy, body)}")
        for header in answer.headers.get_all("Set-Cookie", []):
            self.keep_cookies({name: cookie.coded_value for name, cookie in http.cookies.SimpleCookie(header).items()})
        return body

    def headers(self):
        return {}

    def encode(self, form):
        """The content type and the body of a POST."""
        return "application/x-www-form-urlencoded", urllib.parse.urlencode(form)

    def keep_cookies(self, cookies):
        """An application that needs some adds them to `self.cookies`."""

    def reason(self, _copy, body):
        """The error in the body of an unexpected answer, in one line."""
        return " ".join(body.split())[:200]

    def errors(self, _copies, reasons):
        """The texts with SQLite's errors. `reasons` has one for each failed request."""
        return reasons


class NotesService(Application):
    """One of the small programs in this folder. Each has a SQLite of its own, and all have the same commands and URLs."""

    def __init__(self, name, words, **environment):
        super().__init__()
        self.name, self.words, self.environment = name, words, environment
        self.init = shlex.join([*words, "migrate"])

    def command(self, copy):
        return [*self.words, str(copy.port)]

    def write(self, copy, note):
        self.ask(copy, "/notes", {"text": note}, expected=201)

    def read(self, copy):
        return json.loads(self.ask(copy, "/notes"))

    def versions(self, copy):
        return f"{self.name}, SQLite {json.loads(self.ask(copy, '/version'))[0]}"


def need(program, package):
    """The path of a program of Debian's; ends the test as skipped when it is missing."""
    path = shutil.which(program, path=os.environ["PATH"] + ":/usr/sbin")
    if path is None:
        skip(f"{program} is not installed; scripts/setup installs {package}", package)
    return path


def is_listening(port):
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=PATIENCE)
    with contextlib.closing(connection), contextlib.suppress(ConnectionRefusedError):
        connection.connect()
        return True
    return False


def run(words, folder, **environment):
    """The output of a command that must succeed."""
    done = subprocess.run(words, cwd=folder, env=host_environment(**environment), stdin=subprocess.DEVNULL, capture_output=True, text=True,
                          timeout=30 * PATIENCE, check=False)
    assert done.returncode == 0, f"{words}: exit code {done.returncode}\n{done.stdout}{done.stderr}"
    return done.stdout


def state_and_parent(pid):
    """("", 0) for a process that does not exist."""
    fields = read_proc(f"/proc/{pid}/stat").rpartition(")")[2].split()
    return (fields[0], int(fields[1])) if fields else ("", 0)


def is_running(pid):
    return state_and_parent(pid)[0] not in ("", "Z", "X")


def descendants(pid):
    parents = {int(name): state_and_parent(name)[1] for name in os.listdir("/proc") if name.isdigit()}
    found = set()
    while more := {child for child, parent in parents.items() if parent == pid or parent in found} - found:
        found |= more
    return set(filter(is_running, found))


class Copy:
    """What one machine would have: a node, a folder with the application, and the launcher that runs both."""

    def __init__(self, application, node, folder, port):
        self.application, self.node, self.folder, self.port = application, node, folder, port
        self.launcher = None
        self.seen = set()  # every process that was found below the launcher

    def run_words(self, *options):
        databases = [word for path in self.application.databases for word in ("--db", path)]
        return [*self.application.as_user, self.application.hiqlite, "run", "-c", self.node.config, *databases,
                *self.application.options, *options, "--"]

    def start(self, *options):
        self.spawn([*self.run_words(*options), *self.application.command(self)])

    def spawn(self, words):
        with open(self.node.log_path, "ab") as log:
            self.launcher = subprocess.Popen(words, cwd=self.folder, env=host_environment(HOME=self.folder, **self.application.environment),
                                             stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def run(self, *words):
        """The output of a command that must succeed, in the application's folder and environment."""
        return run(words, self.folder, HOME=self.folder, **self.application.environment)

    @contextlib.contextmanager
    def without_launcher(self):
        """Runs the application on plain files, and stops it with SIGTERM."""
        application = self.application
        command = application.command(self)
        self.run(*application.as_user, "sh", "-c", application.init)
        self.spawn([*application.as_user, *command])
        try:
            wait_until(lambda: self.launcher.poll() is not None or application.listens(self), "the application on plain files")
            assert self.launcher.poll() is None, self.node.tail()
            yield
            self.launcher.terminate()
            assert self.launcher.wait(timeout=4 * PATIENCE) == application.exit_code, self.node.tail()
        finally:
            self.kill()

    def status(self):
        """Of the node; empty while it is down."""
        assert self.launcher.poll() is None, f"launcher {self.node.node_id} ended with {self.launcher.returncode}"
        return self.node.status() or {}

    def processes(self):
        found = descendants(self.launcher.pid)
        self.seen |= found
        return found

    def application_processes(self):
        return self.processes() - {self.status().get("pid")}

    def is_ready(self):
        return self.status() and self.application.listens(self) and len(self.application_processes()) >= self.application.process_count

    def kill(self):
        if self.launcher is None:
            return
        if self.launcher.poll() is None:
            self.launcher.send_signal(signal.SIGSTOP)  # or it would restart its node
            self.processes()
        for pid in filter(is_running, self.seen):
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
        self.launcher.kill()
        self.launcher.wait()


class Load:
    """Writers that send one note after the other through every copy. A note that failed is counted and not sent again."""

    def __init__(self, application, copies):
        self.application, self.copies = application, copies
        self.acknowledged = {copy: [] for copy in copies}
        self.failed = []  # (note, what the test was doing when the answer came, node, error)
        self.phase = "before the kill"
        self.stopping = threading.Event()
        self.crashes = []
        self.writers = [threading.Thread(target=self.write, args=(copy, f"Load-{copy.node.node_id}-{number}"), daemon=True)
                        for copy in copies for number in range(WRITERS_PER_COPY)]

    def __enter__(self):
        for writer in self.writers:
            writer.start()
        return self

    def __exit__(self, *_):
        self.stopping.set()
        for writer in self.writers:
            writer.join()
        print(f"{sum(map(len, self.acknowledged.values()))} requests acknowledged, {len(self.failed)} failed")
        for (phase, node_id, error), count in collections.Counter(failure[1:] for failure in self.failed).items():
            print(f"  {count} {phase}, node {node_id}: {error}")
        assert not self.crashes, self.crashes

    def write(self, copy, prefix):
        for number in itertools.takewhile(lambda _: not self.stopping.is_set(), itertools.count()):
            note = f"{prefix}-{number}"
            try:
                self.application.write(copy, note)
                self.acknowledged[copy].append(note)
            except Failed as error:
                self.failed.append((note, self.phase, copy.node.node_id, str(error)))
            except Exception as error:  # a fault of the test; __exit__ reports it
                self.crashes.append(repr(error))
                return

    def wait_for_writes(self):
        """Until every copy has acknowledged some more notes."""
        more = scaled(10, 100, 1000)
        wanted = {copy: len(self.acknowledged[copy]) + more for copy in self.copies}
        wait_until(lambda: self.crashes or all(len(self.acknowledged[copy]) >= wanted[copy] for copy in self.copies),
                   f"{more} writes through every node {self.phase}", PATIENCE * more / 2)


class Deployment:
    """Starts the copies on all nodes at once. Leaving it kills what still runs, and prints the logs after a failure."""

    def __init__(self, workspace, application, name=""):
        """`name`: a folder in the workspace, for a scene with several deployments."""
        self.application = application
        self.notes = []  # acknowledged
        self.options = ["--init", application.init, "--init-exclusive"]
        self.plain_versions = None
        self.folder = os.path.join(workspace.path, name)
        template = os.path.join(self.folder, "template")
        os.makedirs(template)
        application.generate(template)
        first_port = free_ports(3)
        self.copies = []
        for number, node in enumerate(Cluster(types.SimpleNamespace(path=self.folder), 3, default_limits=True).servers):
            folder = shutil.copytree(template, os.path.join(self.folder, f"copy{node.node_id}"))
            self.copies.append(Copy(application, node, folder, first_port + number))
        application.give_to_user(self.folder)

    def write_plain_notes(self):
        """The first copy runs without the launcher. Its files stay as the application leaves them, perhaps with a WAL."""
        first = self.copies[0]
        with first.without_launcher():
            self.application.log_in(first)
            self.plain_versions = self.application.versions(first)
            for number in range(3):
                self.application.write(first, f"Plain-{number}")
                self.notes.append(f"Plain-{number}")

    def prepare_import(self):
        """Call it before entering. All copies get the same plain files, because any launcher may be the first to start its program."""
        self.write_plain_notes()
        for copy in self.copies[1:]:
            shutil.copytree(self.copies[0].folder, copy.folder, dirs_exist_ok=True)
        self.application.give_to_user(self.folder)
        self.options.append("--import")
        return self

    def __enter__(self):
        for copy in self.copies:
            copy.start(*self.options)
        return self

    def __exit__(self, failure, *_):
        for copy in self.copies:
            copy.kill()
            if failure:
                print(f"--- launcher {copy.node.node_id}\n{copy.node.tail(30)}", flush=True)

    def wait_ready(self):
        wait_until(lambda: all([copy.is_ready() for copy in self.copies]), "the application on every node", 4 * PATIENCE)
        self.application.log_in(self.copies[0])
        versions = self.application.versions(self.copies[0])
        print(versions, flush=True)
        assert self.plain_versions in (None, versions), f"without the launcher it is {self.plain_versions}"

    def read_own_writes(self, prefix):
        """A note that one node has acknowledged is in the very next read through another node. No request may fail."""
        for writer, reader in itertools.permutations(self.copies, 2):
            note = f"{prefix}-{writer.node.node_id}-{reader.node.node_id}"
            self.application.write(writer, note)
            self.notes.append(note)
            assert note in self.application.read(reader), f"node {reader.node.node_id} does not show {note}"

    def kill_leader_under_load(self):
        """Returns the notes that failed. Each may have been written or not."""
        def find_leader():
            return next(((copy, status["pid"]) for copy in self.copies if (status := copy.status()).get("role") == "leader"), None)

        with Load(self.application, self.copies) as load:
            load.wait_for_writes()
            leader, pid = wait_until(find_leader, "a leader")
            assert pid in leader.processes(), "the launcher does not run the node"
            print(f"killing the leader, node {leader.node.node_id}", flush=True)
            load.phase = "during the failover"
            os.kill(pid, signal.SIGKILL)
            wait_until(lambda: leader.status().get("pid", pid) != pid, "the launcher to restart its node")
            wait_until(lambda: all(copy.status().get("state") == "healthy" for copy in self.copies), "three healthy nodes")
            assert leader.status()["pid"] in leader.processes(), "the launcher does not run the new node"
            load.wait_for_writes()
            load.phase = "after the failover"
            load.wait_for_writes()
        errors = self.application.errors(self.copies, [reason for *_, reason in load.failed])
        assert not (unexpected := {error for error in errors if not EXPECTED_ERRORS.search(error)}), f"unexpected errors: {unexpected}"
        self.notes += itertools.chain(*load.acknowledged.values())
        return {note for note, *_ in load.failed}

    def check_notes(self, failed):
        lists = [sorted(self.application.read(copy)) for copy in self.copies]
        assert lists[0] == lists[1] == lists[2], f"the nodes differ: {[len(notes) for notes in lists]} notes"
        counts = collections.Counter(lists[0])
        assert not (lost := set(self.notes) - set(counts)), f"acknowledged and lost: {sorted(lost)}"
        assert not (repeated := [note for note, count in counts.items() if count > 1]), f"written more than once: {repeated}"
        assert not (unknown := set(counts) - set(self.notes) - failed), f"never sent: {sorted(unknown)}"
        if failed:
            print(f"  {len(failed & set(counts))} of the failed requests were committed")

    def stop(self):
        """SIGTERM to the launchers ends the applications and the nodes."""
        for copy in self.copies:
            copy.processes()
            copy.launcher.terminate()
        codes = [copy.launcher.wait(timeout=4 * PATIENCE) for copy in self.copies]
        assert codes == [self.application.exit_code] * 3, codes
        for copy in self.copies:
            assert not (left := list(filter(is_running, copy.seen))), f"launcher {copy.node.node_id} left processes behind: {left}"
            assert copy.node.status() is None, f"node {copy.node.node_id} still runs"

    def check_files(self):
        """The data is in the nodes' files. Each copy has only placeholders."""
        for copy, database in itertools.product(self.copies, self.application.databases):
            assert read_plain(copy.node.file(os.path.basename(database)), "PRAGMA integrity_check") == ["ok"]
            path = os.path.join(copy.folder, database)
            with open(path, "rb") as file:
                assert b"hiqlite" in file.read(200), f"{path} is no placeholder"
            assert not [suffix for suffix in ("-journal", "-wal", "-shm") if os.path.exists(path + suffix)], path
            assert os.path.exists(path + ".before-hiqlite") == ("--import" in self.options), path

    def play(self, more=None):
        """The scenario. `more` is called before the kill, with the application running on all nodes."""
        self.wait_ready()
        self.read_own_writes("First")
        self.check_notes(failed=set())
        if more:
            more(self)
        before = [copy.application_processes() for copy in self.copies]
        failed = self.kill_leader_under_load()
        self.read_own_writes("Last")
        self.check_notes(failed)
        after = [copy.application_processes() for copy in self.copies]
        assert after == before, f"the application's processes changed from {before} to {after}"
        self.stop()
        self.check_files()
