"""The build, every package and the table of releases have one version. Only that table names a release by its commit."""
import os
import re
import sys
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "cluster"))
from harness import BUILD, scenes  # noqa: E402
from harness.previous_release import release_history, version_of  # noqa: E402

ROOT = Path(__file__).resolve().parents[2]
# Each file, and what stands before the version in it. The Go module has its version only as a git tag.
PLACES = (("CMakeLists.txt", r"^project\(libhiqlite VERSION "), ("base/version.h", '^#define HQL_VERSION "'), ("pyproject.toml", '^version = "'),
          ("package.json", '^  "version": "'), ("packages/npm/package.json", '^  "version": "'), ("packages/rust/Cargo.toml", '^version = "'),
          ("packages/ruby/hiqlite.gemspec", r"gem\.version = '"), ("packages/helm/hiqlite/Chart.yaml", "^version: "),
          ("packages/helm/hiqlite/Chart.yaml", "^appVersion: "), ("tests/downloads.cargo.lock", '^name = "libhiqlite"\nversion = "'),
          ("docs/openapi.yaml", "^  version: "), ("docs/install.md", "`hiqlite "), ("docs/install.md", "build/release-"), ("README.md", "Version "))


def found_in(path, pattern):
    return re.findall(pattern, (ROOT / path).read_text(encoding="utf-8"), re.M)


def packages_agree(workspace):
    version = version_of(BUILD)
    wrong = [(path, found) for path, before in PLACES if (found := set(found_in(path, before + r"(\d+\.\d+\.\d+)"))) != {version}]
    assert not wrong, f"the build is {version}: {wrong}"


def table_ends_with_this_release(workspace):
    releases = release_history.releases()
    assert releases[-1].number == version_of(BUILD).rpartition(".")[0], releases
    assert [str(releases[-1].format)] == found_in("base/format.h", r"kFormatKnown = (\d+)"), releases
    assert found_in("CHANGELOG.md", r"^## (\S+)") == [release.number for release in reversed(releases)]


def manual_names_releases_by_number(workspace):
    commits = [release.commit for release in release_history.releases()[:-1]]
    found = {page: named for page in (*ROOT.glob("*.md"), *ROOT.glob("docs/**/*.md")) if (named := found_in(page, "|".join(commits)))}
    assert found == {release_history.TABLE: commits}, found


SCENES = scenes(packages_agree, table_ends_with_this_release, manual_names_releases_by_number)
