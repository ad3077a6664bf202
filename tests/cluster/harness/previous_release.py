"""The previous release as a judge: its build from the git history, as scripts/build-release makes it."""
import functools
import os
import subprocess
import sys
from pathlib import Path

from skips import outside_judge, skip

from harness import BUILD, host_environment

sys.path.append(str(Path(__file__).resolve().parents[3] / "scripts"))
import release_history  # noqa: E402


def version_line(build):
    return subprocess.run([Path(build, "bin", "hiqlite"), "version"], stdout=subprocess.PIPE, text=True, check=True, env=host_environment()).stdout


def version_of(build):
    return version_line(build).split()[1]


def built_from_history(number=None):
    """The folder with bin, lib and source of that release, or of the previous one.
    Without the history the scene skips, also in CI: no setup can bring it."""
    outside_judge("a build of an earlier release")
    release = release_history.earlier_release(number)
    try:
        folder = release_history.build(release)
    except release_history.NoHistoryError as error:
        skip(str(error))
    said = version_line(folder)
    assert f"(commit {release_history.full_commit(release)})" in said, f"{folder} is not release {release.number}, but {said}; delete it"
    return folder


@functools.cache
def previous_build():
    """The folder with bin and lib. HQL_PREVIOUS names that of another earlier release. Its version always differs from ours."""
    folder = os.path.abspath(os.environ.get("HQL_PREVIOUS") or built_from_history())
    assert version_of(folder) != version_of(BUILD), f"{folder} is no earlier release: it is {version_of(folder)}, like the build under test"
    return folder


def release_0_4():
    """The last release without tokens, the rotation of secrets, `read_lease_ms` and --init-exclusive. It may still be a member."""
    return str(built_from_history("0.4"))


def is_release_0_4(build):
    """Or an earlier one: they all have this version."""
    return version_of(build) == "0.1.0"
