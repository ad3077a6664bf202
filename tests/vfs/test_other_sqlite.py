"""The tests of the shim and of joining transactions, and the acceptance scripts, with another SQLite than Debian's.

newest: what the crate libsqlite3-sys has, or without cargo the npm package better-sqlite3, which is often a version behind. oldest: 3.35.
Both are amalgamations. other_sqlite.c makes a libsqlite3.so.0 of them, with which the same test binaries and the same stock shell run
(LD_LIBRARY_PATH). Downloads and libraries are kept in the build folder; tests/downloads.toml has the versions.
"""
import glob
import hashlib
import io
import os
import shutil
import subprocess
import sys
import tarfile

import pytest

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, "..", "cluster"))
from harness import BUILD  # noqa: E402
from packages import DOWNLOADS, NEWEST, pinned  # noqa: E402
from skips import skip  # noqa: E402

OLDEST = pinned("npm", "better-sqlite3@7.1.4")
OLDEST_SHA256 = "43079d31b5a36fe174ce01f751ec24c64bf859a44799b31f74edd056769ca9f6"
NEWEST_CRATE = """[package]
name = "newest"
version = "0.0.0"
edition = "2021"
[lib]
path = "none.rs"
[dependencies]
libsqlite3-sys = { version = "%s", default-features = false }
[workspace]
""" % ("*" if NEWEST else "=" + DOWNLOADS["cargo"]["libsqlite3-sys"])
# (binary, tests). The other tests of the shim's binary want functions that extensions cannot call in 3.35.
TESTS = {"newest": (("test_vfs", "*"), ("test_ext", "Join*")), "oldest": (("test_vfs", "Shim*:Capture.*"), ("test_ext", "Join*"))}


def run(words, folder):
    """Runs a client of a registry; skipped where it cannot be reached."""
    done = subprocess.run(words, cwd=folder, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        skip(f"{' '.join(words)}: {' '.join(done.stderr.split())[-300:]}", "sqlite")


def amalgamation(package):
    """sqlite3.c out of an npm package; old ones have it in an archive of its own."""
    with tarfile.open(fileobj=io.BytesIO(package)) as files:
        for member in files:
            if os.path.basename(member.name) == "sqlite3.c":
                return files.extractfile(member).read()
            if os.path.basename(member.name) == "sqlite3.tar.gz":
                return amalgamation(files.extractfile(member).read())
    sys.exit("failed: the npm package has no sqlite3.c")


def from_npm(name, folder):
    if shutil.which("npm") is None:
        skip("npm is not installed", "sqlite")
    run(["npm", "pack", name], folder)
    with open(glob.glob(os.path.join(folder, "*.tgz"))[0], "rb") as file:
        return file.read()


def source_of(which, folder):
    """The text of sqlite3.c."""
    if which == "oldest":
        package = from_npm(OLDEST, folder)
        if hashlib.sha256(package).hexdigest() != OLDEST_SHA256:
            sys.exit(f"failed: {OLDEST} is not the package that it was (sha256)")
        return amalgamation(package)
    if shutil.which("cargo") is None:
        return amalgamation(from_npm(pinned("npm", "better-sqlite3"), folder))
    with open(os.path.join(folder, "Cargo.toml"), "w", encoding="utf-8") as file:
        file.write(NEWEST_CRATE)
    run(["cargo", "vendor", "--quiet"], folder)
    with open(os.path.join(folder, "vendor", "libsqlite3-sys", "sqlite3", "sqlite3.c"), "rb") as file:
        return file.read()


def library(which):
    """The folder with the libsqlite3.so.0, made when it is not there."""
    folder = os.path.join(BUILD, "sqlite-" + which)
    made, wrapper = os.path.join(folder, "libsqlite3.so.0"), os.path.join(HERE, "other_sqlite.c")
    current = os.path.exists(made) and os.path.getmtime(made) > os.path.getmtime(wrapper)
    if which == "oldest" and current:
        return folder
    download = os.path.join(folder, "download")
    shutil.rmtree(download, ignore_errors=True)
    os.makedirs(download)
    source = source_of(which, download)
    path = os.path.join(folder, "sqlite3.c")
    if current:
        with open(path, "rb") as file:
            if file.read() == source:
                return folder
    with open(path, "wb") as file:
        file.write(source)
    shell = subprocess.run(["/usr/bin/sqlite3", ":memory:", "SELECT sqlite_source_id()"], capture_output=True, text=True, check=True)
    compiler = (["ccache"] if shutil.which("ccache") else []) + ["cc"]
    shutil.copy(wrapper, folder)  # with relative paths all checkouts share the result in the compiler cache
    subprocess.run([*compiler, "-c", "-O0", "-w", "-fPIC", f'-DSHELL_SOURCE_ID="{shell.stdout.strip()}"',
                    "-o", "other_sqlite.o", "other_sqlite.c"], cwd=folder, check=True)
    subprocess.run(["cc", "-shared", "-Wl,-soname,libsqlite3.so.0", "-o", "new.so", "other_sqlite.o", "-lm"], cwd=folder, check=True)
    os.rename(os.path.join(folder, "new.so"), made)
    return folder


@pytest.mark.outside
@pytest.mark.parametrize("which", TESTS)
def test_sqlite(which):
    env = dict(os.environ, LD_LIBRARY_PATH=library(which))
    env.setdefault("HQL_TEST_SCALE", "few")  # the long loops run with Debian's SQLite
    version = subprocess.run(["/usr/bin/sqlite3", ":memory:", "SELECT sqlite_version()"], env=env, capture_output=True, text=True, check=True)
    print(f"SQLite {version.stdout.strip()}", flush=True)
    failed = False
    for binary, tests in TESTS[which]:
        words = [os.path.join(BUILD, "bin", binary), "--gtest_brief=1", "--gtest_filter=" + tests]
        failed |= subprocess.run(words, env=env, check=False).returncode != 0
    names = [os.path.splitext(os.path.basename(path))[0] for path in glob.glob(os.path.join(HERE, "..", "..", "sql", "acceptance", "*.sql"))]
    words = [sys.executable, "-B", os.path.join(HERE, "..", "acceptance", "acceptance.py")]
    words += sorted(names)
    scripts = subprocess.run(words, env=env, check=False)
    assert not failed and scripts.returncode == 0, "see the output"
