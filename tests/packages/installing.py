"""What the tests of the packages share."""
import os
import re
import shlex
import shutil
import subprocess
import sys
import tempfile

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
PACKAGES = os.path.join(ROOT, "build", "packages")
BUILD = os.path.abspath(os.environ.setdefault("HQL_BUILD", os.path.join(ROOT, "build", "release")))
sys.path.insert(0, os.path.join(ROOT, "tests", "cluster"))
from harness import named  # noqa: E402, I001
from harness.hosts import node22  # noqa: E402
from packages import cache_folder, install, npm_words, pin_crates, pinned, pip_constraints  # noqa: E402
from skips import skip  # noqa: E402

__all__ = ["node22", "npm_words", "pin_crates", "pinned", "skip"]

FAST_GZIP = {"GZIP": "-1"}
# Programs that know nothing of hiqlite. Each adds a row to plain.db, and prints how many there are.
ADD_ROW = "CREATE TABLE IF NOT EXISTS t(a); INSERT INTO t VALUES (1)"
COUNT = "SELECT count(*) AS n FROM t"
UNMODIFIED = {
    "sqlite3": ["plain.db", ADD_ROW, COUNT],
    "python": ["-c", f'import sqlite3; db = sqlite3.connect("plain.db"); db.executescript("{ADD_ROW}"); print(*db.execute("{COUNT}").fetchone())'],
    "node": ["-e", f'const db = new (require("node:sqlite").DatabaseSync)("plain.db"); db.exec("{ADD_ROW}"); '
                   f'console.log(db.prepare("{COUNT}").get().n)'],
    "ruby": ["-rsqlite3", "-e", f'db = SQLite3::Database.new("plain.db"); db.execute_batch("{ADD_ROW}"); puts db.get_first_value("{COUNT}")'],
}
# Prints its parent, and the masks of its blocked and ignored signals.
STOPPED_BY_SIGNAL = """trap 'kill -KILL $!; wait; exit 7' TERM
sleep 60 >/dev/null 2>&1 &
echo $PPID $(sed -En 's/^Sig(Blk|Ign)://p' /proc/self/status)
wait"""


def need(program):
    return shutil.which(program) or skip(f"{program} is not installed", "registries")


def user_environment(more):
    return {key: value for key, value in os.environ.items() if not key.startswith(("HQL_", "HIQLITE_"))} | pip_constraints() | FAST_GZIP | more


def attempt(words, folder, user=None, **environment):
    return subprocess.run(words, cwd=folder, capture_output=True, text=True, env=user_environment(environment), user=user,
                          stdin=subprocess.DEVNULL, check=False)


def run(words, folder, **environment):
    done = attempt(words, folder, **environment)
    assert done.returncode == 0, f"{' '.join(words)}: {done.stdout[-1000:]}{done.stderr[-2000:]}"
    return done.stdout


def pip_install(folder, what):
    """Makes folder/venv, and returns the command that installs into it. All such environments share one pip, which takes seconds to install."""
    shared = cache_folder("pip", sys.version_info[:2])
    trouble = install(shared, [sys.executable, "-m", "venv", "."])
    assert not trouble, trouble
    run([sys.executable, "-m", "venv", "--without-pip", "venv"], folder)
    return [shared + "/bin/python", "-m", "pip", "--python", folder + "/venv", "install", "--disable-pip-version-check", "--no-cache-dir", what]


def copy_checkout(place):
    """The checkout as it is now, without its history and builds."""
    shutil.copytree(ROOT, place, ignore=shutil.ignore_patterns(".git", "build", "target", "node_modules", "hiqlite-data"), symlinks=True)


def program_of(language, block):
    """The program on the page of a package."""
    with open(os.path.join(ROOT, "packages", language, "README.md"), encoding="utf-8") as page:
        return re.search(rf"```{block}\n(.*?)```", page.read(), re.S).group(1)


def write(folder, name, text):
    path = os.path.join(folder, name)
    with open(path, "w", encoding="utf-8") as file:
        file.write(text)
    return path


def built(ending, folder=PACKAGES):
    """The newest package with that ending."""
    found = [os.path.join(folder, name) for name in os.listdir(folder) if name.endswith(ending)]
    return max(found, key=os.path.getmtime)


def twice(words, folder, **environment):
    """A program that adds a row and prints how many there are."""
    assert [run(words, folder, **environment).split() for _ in range(2)] == [["1"], ["2"]]


def replicated_run(hiqlite, kind, program=None):
    """A script that prints 1 and 3: a program of UNMODIFIED adds a row under `hiqlite run`, then the node itself, then the program again."""
    launcher = f"{shlex.quote(hiqlite)} run --data-dir plain-data --db plain.db --"
    return (f"{launcher} {shlex.join([program or kind, *UNMODIFIED[kind]])}; "
            f"{launcher} {shlex.quote(hiqlite)} exec --data-dir plain-data --db plain.db 'INSERT INTO t VALUES (2)' >&2; "
            f"{launcher} {shlex.join([program or kind, *UNMODIFIED[kind]])}")


def check_signals(hiqlite, folder, **environment):
    """No wrapper of a language stands between the caller and `hiqlite run`, or changes the signals of the program."""
    def stop(*launcher):
        with subprocess.Popen([*launcher, "sh", "-c", STOPPED_BY_SIGNAL], cwd=folder, env=user_environment(environment), stdin=subprocess.DEVNULL,
                              stdout=subprocess.PIPE, text=True) as process:
            parent, *masks = process.stdout.readline().split()
            process.terminate()
            assert process.wait() == 7 and int(parent) == (process.pid if launcher else os.getpid()), (process, parent)
            return [int(mask, 16) & 0x7fffffff for mask in masks]  # signals 32 and 33 are glibc's
    assert stop(hiqlite, "run", "--db", "other.db", "--") == stop()


def check_command(hiqlite, kind="sqlite3", program=None, **environment):
    """The command finds its libraries, and its exit status arrives. `kind`, `program`: as for replicated_run()."""
    with tempfile.TemporaryDirectory() as folder:
        os.mkdir(folder + "/sql")
        write(folder, "sql/1_init.sql", "CREATE TABLE u(a);")
        assert run([hiqlite, "migrate", "sql"], folder, **environment) == "1 applied\n"
        assert attempt([hiqlite, "no-such-command"], folder, **environment).returncode == 2
        assert run(["sh", "-ec", replicated_run(hiqlite, kind, program)], folder, **environment) == "1\n3\n"
        check_signals(hiqlite, folder, **environment)


def check_symbols(package, archive):
    """With the archive, an address of each stripped file leads to its source file; without it, to none."""
    with tempfile.TemporaryDirectory() as folder:
        run(["tar", "-xf", archive], folder)
        for name, symbol, source in (("lib/libhiqlite.so", "sqlite3_hiqlite_init", "ext/loader/stub.c"), ("bin/hiqlite", "main", "cli/main.cc"),
                                     ("lib/libhiqlite-core.so", "hiqlite_core_init", "ext/loader/core_entry.cc"),
                                     ("lib/libhiqlite-preload.so", "dlopen", "ext/preload/preload.c")):
            file = os.path.join(package, name)
            build_id = re.search(r"Build ID: (\w+)", run(["readelf", "-n", file], folder, LC_ALL="C"))[1]
            symbols = f".build-id/{build_id[:2]}/{build_id[2:]}.debug"
            address = re.search(rf"^(\w+) [Tt] {symbol}$", run(["nm", symbols], folder), re.M)[1]
            assert source in run(["addr2line", "-e", file, address], folder)  # it looks for .build-id/ in the current folder
            assert source not in run(["addr2line", "-e", file, address], package)


def minimal_debian(folder, suite, *packages):
    if os.geteuid() != 0:
        skip("a chroot needs root", "root")
    need("ip")
    base = os.path.join(folder, suite)
    run([need("mmdebstrap"), "--quiet", "--variant=minbase", "--include=" + ",".join(packages), suite, base,
         f"deb http://deb.debian.org/debian {suite} main"], folder)
    return base


def in_folders(*scenes):
    """For scenes that take the path of their workspace."""
    return [named(scene.__name__, lambda play, workspace: play(workspace.path), scene) for scene in scenes]
