"""The drivers of test_drivers.py: how each program of programs/ is installed and started, and the ways in which it reaches its database."""
import dataclasses
import os
import shutil
import subprocess
import sys

from harness import BIN, EXTENSION, skips
from harness.hosts import node22

from packages import cache_folder, install, npm_modules, pinned, pip_packages

PROGRAMS = os.path.join(os.path.dirname(os.path.abspath(__file__)), "programs")
DATABASE = "app.db"

# The ways. With the extension they differ in what a failed commit leaves: no transaction, or an open one, as under the launcher.
LAUNCHER, ROLLED_BACK, LEFT_OPEN = "launcher", "extension", "extension-open"
WAYS = (LAUNCHER, ROLLED_BACK, LEFT_OPEN)
# Each names failed_commit only where that is not the default.
URI_PARAMETERS = {ROLLED_BACK: "lost_write=exit", LEFT_OPEN: "lost_write=exit&failed_commit=open"}
MAPPING_PARAMETERS = {ROLLED_BACK: "lost_write=exit&failed_commit=rollback", LEFT_OPEN: "lost_write=exit"}


@dataclasses.dataclass
class Program:
    name: str
    words: list
    environment: dict = dataclasses.field(default_factory=dict)
    ways: tuple = WAYS
    takes_uri: bool = True
    commits_in_reset: bool = True  # its one fetch of RETURNING does not step to the end
    needs_open: tuple = ()  # idioms that are safe only if a failed commit leaves the transaction open

    def command(self, way, config, folder):
        """The words and the variables."""
        path = os.path.join(folder, DATABASE)
        if way == LAUNCHER:
            launcher = [os.path.abspath(BIN), "run", "-c", config, "--db", f"{path}={DATABASE}", "--"]
            return [*launcher, *self.words], self.environment | {"DATABASE": path}
        start = f"SELECT hql_start('{config}'); SELECT hql_barrier();"  # a new node has the tables after the barrier
        if self.takes_uri:
            path = f"file:{DATABASE}?vfs=hiqlite&{URI_PARAMETERS[way]}"
        else:
            start += f"SELECT hql_default_vfs(1, 'file:{path}?{MAPPING_PARAMETERS[way]}');"
        return self.words, self.environment | {"DATABASE": path, "EXTENSION": os.path.abspath(EXTENSION), "START": start}


def source(name):
    return os.path.join(PROGRAMS, name)


def need(name):
    return shutil.which(name) or skips.skip(f"{name} is not installed", name)


def python(mode, interpreter="/usr/bin/python3", ways=WAYS):
    """Without an open transaction commit() does nothing, so a second call would succeed."""
    return Program(f"python-{mode}", [interpreter, "-B", source("with_sqlite3.py"), mode], ways=ways, commits_in_reset=False,
                   needs_open=("commit_again",))


def python_implicit():
    return python("implicit")


def python_manual():
    return python("manual")


def python_pep249():
    """The module begins the next transaction only after its own COMMIT or ROLLBACK has succeeded. So it needs the transaction left open."""
    if sys.version_info >= (3, 12):  # noqa: UP036 Debian 12 has 3.11
        return python("pep249", ways=(LAUNCHER, LEFT_OPEN))
    words = [need("micromamba"), "create", "--yes", "--quiet", "--no-rc", "--prefix", "./env", "--override-channels", "--channel", "conda-forge",
             pinned("conda", "python")]
    folder = cache_folder("python", words[1:])
    if trouble := install(folder, words):
        skips.skip(f"micromamba could not install Python: {trouble}", "micromamba")
    return python("pep249", os.path.join(folder, "env", "bin", "python"), (LAUNCHER, LEFT_OPEN))


def sqlalchemy():
    interpreter = os.path.join(pip_packages("sqlalchemy"), "bin", "python")
    return Program("sqlalchemy", [interpreter, "-B", source("with_sqlalchemy.py")], commits_in_reset=False)


def node_sqlite():
    return Program("node:sqlite", [node22(), "--no-warnings", source("with_node.cjs"), "node:sqlite"])


def better_sqlite3():
    modules = npm_modules("better-sqlite3", PATH=f"{os.path.dirname(node22())}:{os.environ['PATH']}")
    return Program("better-sqlite3", [node22(), source("with_node.cjs"), "better-sqlite3"], {"NODE_PATH": modules}, takes_uri=False)


def pdo():
    folder = os.path.dirname(os.path.abspath(EXTENSION))
    return Program("pdo", [need("php"), "-d", f"sqlite3.extension_dir={folder}", "-d", "display_errors=stderr", source("with_pdo.php")])


def go(folder):
    """Builds the program into `folder`."""
    program = os.path.join(folder, "with_go")
    fetched = subprocess.run([need("go"), "mod", "download"], cwd=source("go"), capture_output=True, text=True, check=False)
    if fetched.returncode != 0:
        skips.skip(f"go could not download mattn/go-sqlite3: {fetched.stderr.strip()}", "go")
    subprocess.run(["go", "build", "-buildvcs=false", "-o", program], cwd=source("go"), check=True)
    return Program("go", [program])
