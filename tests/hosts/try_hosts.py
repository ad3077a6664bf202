"""The programs of this folder, one for each kind of host, with the extension of a build: each is run twice in a fresh folder, writes a row each
time, exits with 0, and finds the row of the time before. A third run uses the SQL functions and the HTTP API (features.py).

    try_hosts.py    all, and docs/guides/languages.md is written from what happened (scripts/hosts)
    try_hosts.py <program>...   these only, nothing is written

HQL_BUILD names the build.
"""
import glob
import os
import re
import shutil
import subprocess
import sys
import tempfile

HERE = os.path.dirname(os.path.abspath(__file__))
ROOT = os.path.dirname(os.path.dirname(HERE))
sys.path.append(os.path.join(ROOT, "tests", "house"))
from packages import cache_folder, install, npm_modules, npm_program, npm_words, pin_crates, pinned, pip_packages, sqlite_jdbc  # noqa: E402

BUILD = os.path.abspath(os.environ.setdefault("HQL_BUILD", os.path.join(ROOT, "build", "release")))
sys.path.insert(0, os.path.join(ROOT, "tests", "cluster"))
from features import check_features  # noqa: E402
from nullable import check_against  # noqa: E402
from product_environment import product_environment  # noqa: E402
from skips import Missing, skip  # noqa: E402

PAGE = os.path.join(ROOT, "docs", "guides", "languages.md")
PATIENCE_S = 600
ANSWER = re.compile(r"^SQLite ([\d.]+), rows (\d+)$", re.MULTILINE)


def program(name):
    return os.path.join(HERE, name)


def need(name):
    return shutil.which(name) or missing(f"{name} is not installed")


def missing(why):
    skip(why, "registries")


def cached(name, *commands, **environment):
    folder = cache_folder(name, commands)
    trouble = install(folder, *commands, **environment)
    return missing(trouble) if trouble else folder


# --- how each host is had: (words that run the program, words that print its version) --------------------------------------------------------

def pip(package, name):
    def setup():
        python = os.path.join(pip_packages(package), "bin", "python")
        return [python, program(name + "_host.py")], [python, "-c", f"import importlib.metadata as m; print(m.version('{package}'))"]
    return setup


def node_of(package):
    binary = os.path.join(npm_modules(package), "node", "bin", "node")
    return binary if os.path.exists(binary) else missing(f"npm installed {package} without its program")


def node_sqlite():
    node = node_of("node@22")
    return [node, program("node_sqlite.mjs")], [node, "--version"]


def better_sqlite3(package, node_package):
    """Version 12 is compiled here, with the headers in Node's package."""
    def setup():
        node = node_of(node_package)
        headers, *_ = glob.glob(glob.escape(npm_modules(node_package)) + "/**/include/node", recursive=True)
        words = ["env", f"npm_config_nodedir={headers}/../..", "npm_config_build_from_source=true", "CFLAGS=-O0", "CXXFLAGS=-O0",
                 *npm_words(need("npm"), pinned("npm", package))]
        modules = cached("better-sqlite3", words, PATH=f"{os.path.dirname(node)}:{os.environ['PATH']}") + "/node_modules"
        check_against(modules + "/better-sqlite3/deps/sqlite3/sqlite3.c")
        run = ["/usr/bin/env", f"NODE_PATH={modules}", node]
        return [*run, program("better_sqlite3.cjs")], [*run, "-p", "require('better-sqlite3/package.json').version"]
    return setup


def javascript_runtime(package, *words):
    def setup():
        binary = npm_program(package)
        return [binary, *words, program(package + ".mjs")], [binary, "--version"]
    return setup


def php(name):
    def setup():
        words = [need("php"), "-d", "sqlite3.extension_dir=" + os.path.join(BUILD, "lib")]
        if subprocess.run([*words, "-r", "exit(class_exists('SQLite3') && class_exists('PDO') ? 0 : 1);"], check=False).returncode != 0:
            missing("php has no SQLite (php-sqlite3)")
        return [*words, program(name)], [words[0], "-r", "echo PHP_VERSION;"]
    return setup


def interpreter(name, file, probe, version):
    """One that Debian's packages bring; `probe` and `version` are the words of a program that wants its SQLite."""
    def setup():
        path = need(name)
        if subprocess.run([path, *probe], capture_output=True, stdin=subprocess.DEVNULL, check=False).returncode != 0:
            missing(f"{name} has no SQLite package")
        return [path, program(file)], [path, *version]
    return setup


def tcl():
    path = need("tclsh")
    look = "puts [package require sqlite3]"
    done = subprocess.run([path], input=look, capture_output=True, text=True, check=False)
    return [path, program("tcl.tcl")], ["/bin/echo", done.stdout if done.stdout.strip() else missing("tclsh has no package sqlite3")]


def java():
    need("javac")
    jar = sqlite_jdbc()
    return [need("java"), "-cp", jar, program("Java.java")], ["/bin/echo", os.path.basename(jar)]


def go():
    words = [need("go")]
    folder = cached("go", [*words, "mod", "init", "host"], [*words, "get", pinned("go", "github.com/mattn/go-sqlite3")])
    shutil.copy(program("go.go"), folder + "/main.go")
    build(["env", "CGO_CFLAGS=-O0", *words, "build", "-o", "host", "."], folder)
    return [folder + "/host"], [*words, "-C", folder, "list", "-m", "-f", "{{.Version}}", "github.com/mattn/go-sqlite3"]


def rust():
    cargo = need("cargo")
    folder = cached("rust", [cargo, "init", "--name", "host", "--vcs", "none", "."],
                    [cargo, "add", pinned("cargo", "rusqlite"), "--features", "bundled,load_extension"])
    shutil.copy(program("rust.rs"), folder + "/src/main.rs")
    pin_crates(folder)
    build([cargo, "build", "-q"], folder)
    return [folder + "/target/debug/host"], [cargo, "pkgid", "--manifest-path", folder + "/Cargo.toml", "rusqlite"]


def build(words, folder):
    done = subprocess.run(words, cwd=folder, capture_output=True, text=True, check=False)
    assert done.returncode == 0, f"{' '.join(words)}: {' '.join(done.stderr.split())[-300:]}"


PROBE_PERL = ["-MDBD::SQLite", "-e", "print $DBD::SQLite::VERSION"]
PROBE_RUBY = ["-rsqlite3", "-e", "puts SQLite3::VERSION"]
PYTHON_VERSION = ["-c", "import platform, sqlite3; print(platform.python_version())"]

# title, program, how it is had
HOSTS = [
    ("`sqlite3`, the shell", "shell.sql", interpreter("sqlite3", "shell.sql", ["--version"], ["--version"])),
    ("Python, `sqlite3`", "python_host.py", interpreter("/usr/bin/python3", "python_host.py", PYTHON_VERSION, PYTHON_VERSION)),
    ("Python, `apsw`", "apsw_host.py", pip("apsw", "apsw")),
    ("Python, `pysqlite3-binary`", "pysqlite3_host.py", pip("pysqlite3-binary", "pysqlite3")),
    ("Node.js, `node:sqlite`", "node_sqlite.mjs", node_sqlite),
    ("Node.js 20, `better-sqlite3`", "better_sqlite3.cjs", better_sqlite3("better-sqlite3@12", "node@20")),
    ("Node.js 22, `better-sqlite3`", "better_sqlite3.cjs", better_sqlite3("better-sqlite3", "node@22")),
    ("Bun, `bun:sqlite`", "bun.mjs", javascript_runtime("bun")),
    ("Deno, `node:sqlite`", "deno.mjs", javascript_runtime("deno", "run", "--allow-all")),
    ("PHP, PDO", "php_pdo.php", php("php_pdo.php")),
    ("PHP, class `SQLite3`", "php_sqlite3.php", php("php_sqlite3.php")),
    ("Ruby, `sqlite3`", "ruby.rb", interpreter("ruby", "ruby.rb", PROBE_RUBY, PROBE_RUBY)),
    ("Perl, `DBD::SQLite`", "perl.pl", interpreter("perl", "perl.pl", PROBE_PERL, PROBE_PERL)),
    ("Tcl, `sqlite3`", "tcl.tcl", tcl),
    ("Java, `sqlite-jdbc`", "Java.java", java),
    ("Go, `mattn/go-sqlite3`", "go.go", go),
    ("Rust, `rusqlite`", "rust.rs", rust),
]


def run_once(words, folder, rows):
    """The version of the host's SQLite; AssertionError names what was not as it should be."""
    given = None
    if words[-1].endswith(".sql"):  # the shell reads what a person types
        with open(words.pop(), encoding="utf-8") as file:
            given = file.read()
    environment = product_environment()
    try:
        done = subprocess.run(words, cwd=folder, input=given or "", capture_output=True, text=True, timeout=PATIENCE_S, env=environment, check=False)
    except subprocess.TimeoutExpired:
        raise AssertionError(f"did not end within {PATIENCE_S} s") from None
    said = " ".join((done.stderr or done.stdout).split())[-400:]
    assert done.returncode == 0, f"ended with {done.returncode}: {said}"
    answer = ANSWER.search(done.stdout)
    assert answer, f"printed no answer: {said}"
    assert int(answer.group(2)) == rows, f"found {answer.group(2)} rows instead of {rows}"
    return answer.group(1)


def try_host(setup):
    """(version of the host, of its SQLite, what happened)"""
    words, look = setup()
    printed = subprocess.run(look, capture_output=True, text=True, stdin=subprocess.DEVNULL, check=False).stdout
    version = (re.findall(r"\d+(?:\.\d+)+", printed) or ["?"])[0]
    folder = tempfile.mkdtemp(prefix="hql-host-")
    try:
        os.symlink(os.path.join(BUILD, "lib", "libhiqlite.so"), os.path.join(folder, "libhiqlite.so"))
        run_once(list(words), folder, 1)
        sqlite = run_once(list(words), folder, 2)
        assert os.path.exists(folder + "/hiqlite-data/db/app.db"), "wrote no replicated database"
        if os.path.exists(folder + "/app.db"):
            with open(folder + "/app.db", "rb") as file:
                assert file.read().startswith(b"This file is a placeholder"), "wrote a plain file"
        check_features(words, folder)
        return version, sqlite, "works"
    finally:
        shutil.rmtree(folder)


def write_page(results):
    """Replaces the table of drivers."""
    names = {title: name for title, name, _ in HOSTS}
    head = "| program | version | its SQLite | result |\n"
    rows = "".join(f"| [{title}](../../tests/hosts/{names[title]}) | {version} | {sqlite} | {what} |\n" for title, version, sqlite, what in results)
    with open(PAGE, encoding="utf-8") as page:
        before, table = page.read().split(head)
    with open(PAGE, "w", encoding="utf-8") as page:
        page.write(before + head + "|---|---|---|---|\n" + rows + table[table.index("\n\n") + 1:])
    print(f"written: {os.path.relpath(PAGE)}")


def choose(words):
    """The programs that `words` name; all when there are none."""
    names = {name for _, name, _ in HOSTS}
    chosen = set(words)
    if unknown := chosen - names:
        sys.exit(f"no such program: {', '.join(sorted(unknown))}; there are {', '.join(sorted(names))}")
    return chosen or names


def main(words):
    chosen = choose(words)
    results = []
    print(f"{'host':<28} {'version':<12} {'SQLite':<9} result", flush=True)
    for title, name, setup in HOSTS:
        if name not in chosen:
            continue
        try:
            version, sqlite, what = try_host(setup)
        except AssertionError as error:
            version, sqlite, what = "", "", f"**fails**: {error}"
        except Missing as reason:
            print(reason, file=sys.stderr)
            version, sqlite, what = "", "", "not tried"
        results.append((title, version, sqlite, what))
        print(f"{title.replace('`', ''):<28} {version:<12} {sqlite:<9} {what}", flush=True)
    if not words:
        write_page(results)
    if any(what.startswith("**fails**") for *_, what in results):
        sys.exit(1)
    if all(what == "not tried" for *_, what in results):
        sys.exit("no host is installed")


if __name__ == "__main__":
    main(sys.argv[1:])
