"""Packages of registries that tests run: their versions (tests/downloads.toml), and their installation into a cache that all checkouts share.

    packages.py pinned REGISTRY NAME    prints pinned(), for shell scripts
    packages.py pip NAME ...            prints the folder of pip_packages()

With HQL_NEWEST=1 the registries choose the versions, once a day.
"""
import contextlib
import datetime
import fcntl
import hashlib
import os
import shutil
import subprocess
import sys
import tomllib
from collections.abc import Iterator, Sequence
from pathlib import Path

from skips import outside_judge, skip

TESTS = Path(__file__).resolve().parent.parent
DOWNLOADS = tomllib.loads((TESTS / "downloads.toml").read_text(encoding="utf-8"))
NEWEST = os.environ.get("HQL_NEWEST") == "1"
CACHE = os.path.join(os.environ.get("XDG_CACHE_HOME") or os.path.expanduser("~/.cache"), "hiqlite",
                     f"newest-{datetime.date.today()}" if NEWEST else "pinned")
INSTALL_TIMEOUT_S = 3600
# Where Python may write no bytecode, each start of Django would compile it again. pip would compile the packages' own tests too.
COMPILE = "import compileall, re; compileall.compile_dir('../lib', rx=re.compile('/tests/'), quiet=2)"

# What each registry's client takes: for the exact version, and for the newest.
FORMS = {"pip": ("{name}=={version}", "{key}"), "npm": ("{name}@{version}", "{key}"), "cargo": ("{name}@={version}", "{key}"),
         "go": ("{name}@{version}", "{key}@latest"), "conda": ("{name}={version}", "{key}"), "maven": ("[{version}]", "[{version},)")}
POM = """<project><modelVersion>4.0.0</modelVersion><groupId>host</groupId><artifactId>host</artifactId><version>1</version>
<dependencies><dependency><groupId>org.xerial</groupId><artifactId>sqlite-jdbc</artifactId><version>%s</version></dependency></dependencies>
</project>
"""


def pinned(registry: str, key: str) -> str:
    """The argument for the registry's client, such as "apsw==3.55.0.0" or "node@22.24.0". For Maven it is the content of <version>."""
    if key not in DOWNLOADS[registry]:
        raise LookupError(f'"{key}" has no version; add it to [{registry}] in tests/downloads.toml')
    return FORMS[registry][NEWEST].format(key=key, name=key[0] + key[1:].partition("@")[0], version=DOWNLOADS[registry][key])


def cache_folder(name: str, *inputs: object) -> str:
    """Other `inputs` give another folder. So a checkout with other versions does not replace a program that this one runs."""
    return os.path.join(CACHE, f"{name.lstrip('@').replace('/', '-')}-{hashlib.sha256(repr(inputs).encode()).hexdigest()[:12]}")


def pip_constraints() -> dict[str, str]:
    """The variables with which pip takes the pinned version of each indirect dependency, also for a build."""
    if NEWEST:
        return {}
    text = "".join(f"{name}=={version}\n" for name, version in (DOWNLOADS["pip"] | DOWNLOADS["pip-indirect"]).items())
    path = Path(cache_folder("constraints", text) + ".txt")
    if not path.exists():
        path.parent.mkdir(parents=True, exist_ok=True)
        new = path.with_suffix(f".{os.getpid()}")
        new.write_text(text, encoding="utf-8")
        new.replace(path)
    return {"PIP_CONSTRAINT": path.as_uri(), "PIP_BUILD_CONSTRAINT": path.as_uri()}


def pin_crates(folder: str | Path) -> None:
    """Gives a Cargo project that is packages/rust, or depends on it, the versions of tests/downloads.cargo.lock."""
    lock = Path(folder, "Cargo.lock")
    if NEWEST:
        lock.unlink(missing_ok=True)
    else:
        lock.write_bytes((TESTS / "downloads.cargo.lock").read_bytes())


@contextlib.contextmanager
def cargo_target(purpose: str, crate: Path) -> Iterator[dict[str, str]]:
    """The variables with which cargo keeps compiled dependencies for all checkouts. The caller has the folder to itself meanwhile.
    The crate itself is removed from it, because cargo compares times and could take another checkout's build for this one's."""
    folder = cache_folder("cargo-" + purpose)
    os.makedirs(CACHE, exist_ok=True)
    with open(folder + ".lock", "ab") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        name = tomllib.loads((crate / "Cargo.toml").read_text(encoding="utf-8"))["package"]["name"]
        subprocess.run(["cargo", "clean", "--quiet", "--package", name, "--target-dir", folder], cwd=crate, check=True)
        yield {"CARGO_TARGET_DIR": folder, "CARGO_INCREMENTAL": "0", "CARGO_PROFILE_DEV_DEBUG": "0"}


def npm_words(npm: str, *packages: str) -> list[str]:
    """The command that installs into the current folder."""
    before = [] if NEWEST else [f"--before={DOWNLOADS['npm-indirect']['before']}"]
    return [npm, "install", "--no-save", "--no-audit", "--no-fund", *before, "--prefix", ".", *packages]


def install(folder: str, *commands: Sequence[str], timeout: int = INSTALL_TIMEOUT_S, **environment: str) -> str:
    """Runs `commands` in `folder` unless they succeeded there before. What went wrong in one line, or ''. Tests that run side by side
    come here at once: the first one installs, and what an interrupted installation left is not taken for a whole one."""
    outside_judge(f"a download into {folder}")
    whole = Path(folder, "installed")
    wanted = repr(commands)
    os.makedirs(folder, exist_ok=True)
    with open(os.path.join(folder, "lock"), "ab") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if whole.exists() and whole.read_text(encoding="utf-8") == wanted:
            return ""
        if not whole.exists():  # an installer may fail on its own remains
            for left in Path(folder).iterdir():
                if left.is_dir() and not left.is_symlink():
                    shutil.rmtree(left)
                elif left.name != "lock":
                    left.unlink()
        whole.unlink(missing_ok=True)
        for words in commands:
            try:
                done = subprocess.run(words, cwd=folder, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=timeout, check=False,
                                      env=dict(os.environ, PIP_COMPILE="0", **pip_constraints(), **environment))  # see COMPILE
            except subprocess.TimeoutExpired:
                return f"{words[0]} did not finish within {timeout} s"
            except OSError as error:
                return f"{words[0]}: {error.strerror}"
            if done.returncode != 0:
                return f"{' '.join(words)[:80]}: {' '.join((done.stderr or done.stdout).split())[-300:]}"
        whole.write_text(wanted, encoding="utf-8")
        return ""


def pip_packages(*names: str) -> str:
    """The folder of a virtual environment of this Python with these packages. Skips the scene if they cannot be installed."""
    folder = cache_folder(names[0], names, pip_constraints(), sys.version_info[:2])
    pip = ["bin/python", "-m", "pip", "install", "--quiet", "--disable-pip-version-check", *(pinned("pip", name) for name in names)]
    if trouble := install(folder, [sys.executable, "-m", "venv", "."], pip) or install(folder + "/bytecode", [sys.executable, "-c", COMPILE]):
        skip(f"pip could not install {names[0]}: {trouble}", "pip")
    return folder


def pip_modules(*names: str) -> str:
    """Like pip_packages(), but the folder for sys.path."""
    return os.path.join(pip_packages(*names), "lib", f"python3.{sys.version_info.minor}", "site-packages")


def npm_modules(*names: str, **environment: str) -> str:
    """The node_modules with these packages. Skips the scene if they cannot be installed."""
    words = npm_words("npm", *(pinned("npm", name) for name in names))
    folder = cache_folder(names[0], words, sorted(environment), DOWNLOADS["npm"]["node@22"])  # an addon is built for that Node
    if trouble := install(folder, words, timeout=INSTALL_TIMEOUT_S, **environment):
        skip(f"npm could not install {names[0]}: {trouble}", "npm")
    return os.path.join(folder, "node_modules")


def npm_program(name: str) -> str:
    """The path of bun or deno. The program is in the package of the platform, and the main package's script would only copy it."""
    words = npm_words("npm", pinned("npm", name), "--ignore-scripts")
    folder = cache_folder(name, words)
    if trouble := install(folder, words):
        skip(f"npm could not install {name}: {trouble}", "npm")
    programs = [path for path in sorted(Path(folder, "node_modules").rglob(name)) if path.is_file() and path.stat().st_size > 1 << 20]
    if not programs:
        skip(f"npm installed {name} without its program", "npm")
    return str(programs[0])


def sqlite_jdbc() -> str:
    """The path of the jar. Skips the scene if it cannot be installed."""
    write_pom = ["sh", "-c", 'printf %s "$0" >pom.xml', POM % pinned("maven", "sqlite-jdbc")]
    folder = cache_folder("sqlite-jdbc", write_pom)
    if trouble := install(folder, write_pom, ["mvn", "-q", "dependency:copy-dependencies", "-DoutputDirectory=jars"]):
        skip(f"Maven could not install sqlite-jdbc: {trouble}", "maven")
    return str(next(Path(folder, "jars").glob("sqlite-jdbc-*.jar")))


def conda_program(name: str) -> str:
    """The path of the program in conda-forge's package of that name. Skips the scene if it cannot be installed."""
    words = ["micromamba", "create", "--yes", "--quiet", "--no-rc", "--prefix", "./env", "--override-channels", "--channel", "conda-forge",
             pinned("conda", name)]
    folder = cache_folder(name, words[1:])
    if trouble := install(folder, words):
        skip(f"micromamba could not install {name}: {trouble}", "micromamba")
    return os.path.join(folder, "env", "bin", name)


if __name__ == "__main__":
    match sys.argv[1:]:
        case ["pinned", registry, key]:
            print(pinned(registry, key))
        case ["pip", *names] if names:
            print(pip_packages(*names))
        case _:
            sys.exit(__doc__)
