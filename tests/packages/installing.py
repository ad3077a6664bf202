"""What the tests of the packages share."""
import os
import re
import subprocess
import sys
import tempfile

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
PACKAGES = os.path.join(ROOT, "build", "packages")
sys.path.insert(0, os.path.join(ROOT, "tests", "hosts"))
from run import Missing, need, node22, npm_words  # noqa: E402, I001
from harness.hosts import skip  # noqa: E402

__all__ = ["Missing", "need", "node22", "npm_words"]


def attempt(words, folder, user=None, **environment):
    env = {key: value for key, value in os.environ.items() if not key.startswith(("HQL_", "HIQLITE_"))}
    return subprocess.run(words, cwd=folder, capture_output=True, text=True, timeout=1800, env={**env, **environment}, user=user,
                          stdin=subprocess.DEVNULL, check=False)


def run(words, folder, **environment):
    done = attempt(words, folder, **environment)
    assert done.returncode == 0, f"{' '.join(words)}: {done.stdout[-1000:]}{done.stderr[-2000:]}"
    return done.stdout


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


def check_command(hiqlite, **environment):
    """The command finds its extension, and its exit status arrives."""
    with tempfile.TemporaryDirectory() as folder:
        os.mkdir(folder + "/sql")
        write(folder, "sql/1_init.sql", "CREATE TABLE u(a);")
        assert run([hiqlite, "migrate", "sql"], folder, **environment) == "1 applied\n"
        assert attempt([hiqlite, "no-such-command"], folder, **environment).returncode == 2


def check_symbols(package, archive):
    """With the archive, an address of each stripped file leads to its source file; without it, to none."""
    with tempfile.TemporaryDirectory() as folder:
        run(["tar", "-xf", archive], folder)
        for name, symbol, source in (("lib/libhiqlite.so", "sqlite3_hiqlite_init", "ext/loader/stub.c"), ("bin/hiqlite", "main", "cli/main.cc"),
                                     ("lib/libhiqlite-core.so", "hiqlite_core_init", "ext/loader/core_entry.cc")):
            file = os.path.join(package, name)
            build_id = re.search(r"Build ID: (\w+)", run(["readelf", "-n", file], folder, LC_ALL="C"))[1]
            symbols = f".build-id/{build_id[:2]}/{build_id[2:]}.debug"
            address = re.search(rf"^(\w+) [Tt] {symbol}$", run(["nm", symbols], folder), re.M)[1]
            assert source in run(["addr2line", "-e", file, address], folder)  # it looks for .build-id/ in the current folder
            assert source not in run(["addr2line", "-e", file, address], package)


def minimal_debian(folder, suite, *packages):
    if os.geteuid() != 0:
        raise Missing("a chroot needs root")
    need("ip")
    base = os.path.join(folder, suite)
    run([need("mmdebstrap"), "--quiet", "--variant=minbase", "--include=" + ",".join(packages), suite, base,
         f"deb http://deb.debian.org/debian {suite} main"], folder)
    return base


def run_scenes(scenes, names):
    """Each one in a folder of its own, outside the checkout."""
    lacking = []
    for name in names or scenes:
        with tempfile.TemporaryDirectory(prefix="hql-package-") as folder:
            try:
                scenes[name](folder)
                print(f"ok  {name}", flush=True)
            except Missing as why:
                lacking.append(str(why))
    if lacking:
        skip("; ".join(lacking), "registries")
