#!/usr/bin/python3 -B
"""Runs the linters of the languages other than C++: ruff, mypy, ESLint, ShellCheck, gofmt, go vet, rustfmt, Clippy, RuboCop and actionlint.
Exit 0: no findings.

    scripts/lint.py [FILE ...]      default: every file of the checkout

Files that are older than these checks are named in scripts/lint_exempt.txt and stay out. mypy leaves out the tests. ShellCheck, Go, Rust and
RuboCop come with scripts/setup; the others are installed into ~/.cache/hiqlite at the first run, in the versions of tests/downloads.toml.
tests/packages/languages.py runs tsc.
"""
import os
import re
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
sys.path.insert(0, str(ROOT / "tests" / "house"))
from packages import cache_folder, cargo_target, install, npm_words, pin_crates, pinned, pip_constraints  # noqa: E402

EXEMPT = "scripts/lint_exempt.txt"
PIP_PACKAGES = [pinned("pip", name) for name in ("ruff", "mypy", "django-stubs", "sqlalchemy")]  # the last two: types for packages/python
NPM_PACKAGES = [pinned("npm", name) for name in ("eslint", "@eslint/js", "globals")]
ACTIONLINT = pinned("go", "github.com/rhysd/actionlint/cmd/actionlint")
TOOLS = cache_folder("lint", PIP_PACKAGES, npm_words("npm", *NPM_PACKAGES), ACTIONLINT, pip_constraints(), sys.version_info[:2])
SKIPPED_FOLDERS = {".git", "build", "node_modules", "target", "hiqlite-data", "__pycache__"}
SUFFIXES = {".py": "python", ".sh": "shell", ".bash": "shell",
            ".js": "javascript", ".mjs": "javascript", ".cjs": "javascript", ".go": "go", ".rs": "rust",
            ".rb": "ruby"}


def all_files() -> Iterator[Path]:
    for folder, folders, names in os.walk(ROOT):
        folders[:] = sorted(set(folders) - SKIPPED_FOLDERS)
        yield from (Path(folder, name) for name in sorted(names))


def language_of(path: Path) -> str | None:
    if path.suffix in SUFFIXES:
        return SUFFIXES[path.suffix]
    if path.parent.name == "workflows" and path.suffix in (".yml", ".yaml"):
        return "workflow"
    if not path.is_file():
        return None
    with path.open("rb") as file:
        interpreter = re.match(rb"#!.*?\b(python3?|bash|sh)\b", file.readline(200))
    if interpreter is None:
        return None
    return "python" if interpreter[1].startswith(b"python") else "shell"


def exempt_files() -> set[Path]:
    names = [line for line in (ROOT / EXEMPT).read_text(encoding="utf-8").splitlines() if not line.startswith("#")]
    gone = [name for name in names if not (ROOT / name).exists()]
    if gone:
        sys.exit(f"lint: {EXEMPT} names files that do not exist: {' '.join(gone)}. Write the new path of a moved file, or remove the line.")
    return {ROOT / name for name in names}


def install_tools() -> None:
    commands = ([sys.executable, "-m", "venv", "."],
                ["bin/pip", "install", "--quiet", "--disable-pip-version-check", *PIP_PACKAGES],
                npm_words("npm", *NPM_PACKAGES),
                ["env", f"GOBIN={TOOLS}/bin", "CGO_ENABLED=0", "go", "install", ACTIONLINT])
    if trouble := install(TOOLS, *commands):
        sys.exit(f"lint: cannot install the linters: {trouble}")


def passes(name: str, words: list[str], files: list[Path]) -> bool:
    good = not files or subprocess.run([*words, *files], cwd=ROOT, check=False).returncode == 0
    return tell(name, files, good)


def tell(name: str, files: list[Path], good: bool) -> bool:
    print(f"{name}: {len(files)} files, {'no findings' if good else 'FAILED'}", flush=True)
    return good


def gofmt_passes(files: list[Path]) -> bool:
    if not files:
        return tell("gofmt", files, True)
    done = subprocess.run(["gofmt", "-d", *files], stdout=subprocess.PIPE, text=True, check=False)
    print(done.stdout, end="")
    return tell("gofmt", files, done.returncode == 0 and not done.stdout)  # older versions exit with 0 after a difference


def go_vet_passes(files: list[Path]) -> bool:
    """It checks whole packages, and needs their dependencies. So it leaves out a folder without a go.sum."""
    files = [file for file in files if file.with_name("go.sum").exists()]
    folders = sorted({file.parent for file in files})
    # With this tag, mattn/go-sqlite3 does not compile its own SQLite.
    codes = [subprocess.run(["go", "vet", "-tags", "libsqlite3"], cwd=folder, check=False).returncode for folder in folders]
    return tell("go vet", files, not any(codes))


def clippy_passes(files: list[Path]) -> bool:
    """It checks whole crates, with the system's SQLite. The variable keeps the crate from building the extension."""
    crates = {file: folder for file in files for folder in reversed(file.parents) if (folder / "Cargo.toml").exists()}
    words = ["cargo", "clippy", "--quiet", "--no-default-features", "--lib", "--bins", "--test=*", "--", "--deny=warnings"]
    codes = []
    for folder in sorted(set(crates.values())):
        pin_crates(ROOT / "packages" / "rust")
        with cargo_target("clippy", folder) as variables:
            environment = dict(os.environ, **variables, HIQLITE_EXTENSION="libhiqlite")
            codes.append(subprocess.run(words, cwd=folder, env=environment, check=False).returncode)
    return tell("Clippy", list(crates), not any(codes))


def main(names: list[str]) -> int:
    exempt = exempt_files()
    files = [Path(name).resolve() for name in names] or list(all_files())
    python, shell, javascript, go, rust, ruby, workflows = ([file for file in files if file not in exempt and language_of(file) == language]
                                                            for language in ("python", "shell", "javascript", "go", "rust", "ruby", "workflow"))
    install_tools()
    os.environ["MYPYPATH"] = str(ROOT / "tests" / "house")
    os.environ["NODE_PATH"] = f"{TOOLS}/node_modules"
    results = [
        passes("ruff", [f"{TOOLS}/bin/ruff", "check", "--quiet", "--no-cache", "--config", "ruff.toml"], python),
        passes("mypy", [f"{TOOLS}/bin/mypy", "--strict", "--scripts-are-modules", "--follow-imports=silent", "--no-error-summary",
                        f"--cache-dir={TOOLS}/mypy"], [file for file in python if not file.is_relative_to(ROOT / "tests")]),
        passes("ESLint", [f"{TOOLS}/node_modules/.bin/eslint", "--max-warnings=0"], javascript),
        passes("ShellCheck", ["shellcheck", "--external-sources"], shell),
        gofmt_passes(go),
        go_vet_passes(go),
        passes("rustfmt", ["rustfmt", "--check", "--edition=2021", "--config=max_width=150,use_small_heuristics=Max"], rust),
        clippy_passes(rust),
        passes("RuboCop", ["rubocop", "--lint", "--cache=false", "--format=quiet", "--disable-pending-cops"], ruby),
        passes("actionlint", [f"{TOOLS}/bin/actionlint"], workflows),
    ]
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
