"""The releases, as the table in docs/compatibility.md lists them, and their builds from the git history."""
import fcntl
import hashlib
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path
from typing import NamedTuple

from source_commit import ROOT, git

TABLE = ROOT / "docs" / "compatibility.md"
OPTIONS = ("-GNinja", "-DHQL_TOGETHER=ON", "-DHQL_TOGETHER_KB=200", "-DCMAKE_C_FLAGS=-O0", "-DCMAKE_CXX_FLAGS=-O0")


class Release(NamedTuple):
    number: str
    commit: str  # "main" in the last row
    format: int  # the newest that it writes


class ReleaseError(Exception):
    pass


class NoHistoryError(ReleaseError):
    """This tree is a shallow clone or a source archive."""


def releases() -> list[Release]:
    """Oldest first. The last one is this tree."""
    section = TABLE.read_text(encoding="utf-8").partition("\n## Releases\n")[2].partition("\n## ")[0]
    found = []
    for row in [line for line in section.splitlines() if line.startswith("|")][2:]:
        if not (cells := re.match(r"\| (\d+\.\d+) \| ([0-9a-f]{7,40}|main) \| (\d+) \|", row)):
            raise ReleaseError(f'{TABLE}: expected "| NUMBER | COMMIT | FORMAT |", not "{row}"')
        found.append(Release(cells[1], cells[2], int(cells[3])))
    if len(found) < 2 or [release for release in found if release.commit == "main"] != found[-1:]:
        raise ReleaseError(f'{TABLE}: the table under "Releases" must end with one row for main')
    return found


def earlier_release(number: str | None = None) -> Release:
    """Without a number, the previous release."""
    earlier = releases()[:-1]
    for release in reversed(earlier):
        if number in (None, release.number):
            return release
    raise ReleaseError(f'there is no earlier release "{number}"; choose one of {", ".join(release.number for release in earlier)}')


def find_commit(name: str) -> str | None:
    if not (ROOT / ".git").exists():
        return None
    try:
        return git("rev-parse", "--quiet", "--verify", name + "^{commit}")
    except subprocess.CalledProcessError as error:
        if error.returncode != 1:  # such as a checkout of another user
            raise
        return None


def full_commit(release: Release) -> str:
    if commit := find_commit(release.commit):
        return commit
    if find_commit(releases()[0].commit):  # the history is complete, so a skip would hide a wrong row
        raise ReleaseError(f"commit {release.commit} of release {release.number} is not in the history; correct {TABLE}")
    raise NoHistoryError(f"this tree has no git history of release {release.number}; use a full clone, or run `git fetch --unshallow`")


def compile_into(folder: Path, release: Release, lock_fd: int) -> None:
    source, log_path = folder / "source", folder / "build.log"
    source.mkdir(parents=True)
    git("archive", f"--output={folder / 'source.tar'}", release.commit)
    target = "product" if release.number == "0.1" else "extension"
    with log_path.open("wb") as log:
        for words in (["tar", "-xf", "../source.tar"], ["cmake", "-B", "build/release", *OPTIONS],
                      ["ninja", "-C", "build/release", f"-j{len(os.sched_getaffinity(0))}", target]):
            # A compiler that outlives this process keeps the lock.
            done = subprocess.run(words, cwd=source, stdin=subprocess.DEVNULL, stdout=log, stderr=log, pass_fds=[lock_fd], check=False)
            if done.returncode != 0:
                end = log_path.read_text(encoding="utf-8", errors="replace")[-3000:]
                raise ReleaseError(f"{words[0]} failed for release {release.number}; {log_path} ends with:\n{end}")
    for name in ("bin", "lib"):
        (source / "build" / "release" / name).rename(folder / name)
    shutil.rmtree(source / "build")
    (folder / "source.tar").unlink()


def build(release: Release) -> Path:
    """The folder with bin, lib and source of this release. The first caller builds it, and the others wait. It appears by one rename."""
    system = subprocess.run(["c++", "--version"], stdout=subprocess.PIPE, check=True).stdout  # another system has other shared libraries
    key = hashlib.sha256(repr((full_commit(release), OPTIONS, system, os.uname().machine)).encode()).hexdigest()[:12]
    folder = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache", "hiqlite", "releases", f"{release.number}-{key}").absolute()
    folder.parent.mkdir(parents=True, exist_ok=True)
    with open(f"{folder}.lock", "ab") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not folder.exists():
            new = Path(f"{folder}.new")
            print(f"building release {release.number}, which takes minutes; progress is in {new}/build.log", file=sys.stderr, flush=True)
            if new.exists():
                shutil.rmtree(new)
            compile_into(new, release, lock.fileno())
            new.rename(folder)
    return folder
