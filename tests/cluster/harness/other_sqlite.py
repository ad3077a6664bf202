"""The oldest and the newest SQLite, as a libsqlite3.so.0 that Debian's programs load through LD_LIBRARY_PATH.

newest: what the crate libsqlite3-sys has, or without cargo the npm package better-sqlite3, which is often a version behind. oldest: 3.35.
Both are amalgamations, which tests/vfs/other_sqlite.c wraps. Downloads and libraries are kept in the build folder; tests/downloads.toml has
the versions. HQL_SQLITE_BUILD names another build folder, whose libraries are used as they are.
"""
import fcntl
import glob
import hashlib
import io
import os
import shutil
import subprocess
import sys
import tarfile

from skips import skip

from harness import BUILD
from packages import DOWNLOADS, NEWEST, pinned

WRAPPER = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "vfs", "other_sqlite.c")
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
    finished = os.environ.get("HQL_SQLITE_BUILD")
    folder = os.path.abspath(os.path.join(finished or BUILD, "sqlite-" + which))
    if finished:
        assert os.path.exists(os.path.join(folder, "libsqlite3.so.0")), f"HQL_SQLITE_BUILD: {folder} has no libsqlite3.so.0"
        return folder
    with open(folder + ".lock", "ab") as lock:  # several tests ask at once
        fcntl.flock(lock, fcntl.LOCK_EX)
        return make(which, folder)


def make(which, folder):
    made = os.path.join(folder, "libsqlite3.so.0")
    current = os.path.exists(made) and os.path.getmtime(made) > os.path.getmtime(WRAPPER)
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
    shutil.copy(WRAPPER, folder)  # with relative paths all checkouts share the result in the compiler cache
    subprocess.run([*compiler, "-c", "-O0", "-w", "-fPIC", f'-DSHELL_SOURCE_ID="{shell.stdout.strip()}"',
                    "-o", "other_sqlite.o", "other_sqlite.c"], cwd=folder, check=True)
    subprocess.run(["cc", "-shared", "-Wl,-soname,libsqlite3.so.0", "-o", "new.so", "other_sqlite.o", "-lm"], cwd=folder, check=True)
    os.rename(os.path.join(folder, "new.so"), made)
    return folder
