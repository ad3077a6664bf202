"""The API of each language package: a program uses it as node 1 of a cluster of three, and a type checker reads that program.

The programs are in programs/ and packages/rust/tests/. Each prints "? REQUEST" and reads one line:

    sql SQL      runs it on node 2, with linearizable reads; the first value as JSON
    until SQL    the same, until that value is true
    cut, heal    stops nodes 2 and 3 with SIGSTOP; lets them go on

HQL_PYTHON names another Python for the scene `python`.
"""
import json
import os
import shutil
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "tests" / "cluster"))
from harness import BUILD, STEADY, Cluster, host_environment, scenes, wait_until  # noqa: E402
from harness.hosts import Driver, Python, node22, skip  # noqa: E402

from packages import cache_folder, cargo_target, npm_modules, pin_crates, pip_packages  # noqa: E402

PROGRAMS = ROOT / "tests" / "packages" / "programs"
MYPY_CACHE = cache_folder("mypy-of-package")
LIB = Path(BUILD).resolve() / "lib"
EXTENSION = str(LIB / "libhiqlite.so")
# Each call without a quorum takes this long.
COMMIT_TIMEOUT_MS = "3000"


def need(program):
    return shutil.which(program) or skip(f"{program} is not installed", program)


def run(words, folder, **environment):
    done = subprocess.run(words, cwd=folder, env={**os.environ, **environment}, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    assert done.returncode == 0, f"{words}: {done.stdout[-4000:]}{done.stderr[-4000:]}"
    return done.stdout


def answer(request, cluster, other):
    verb, _, sql = request.partition(" ")

    def value():
        rows = other.ask(sql, on="app")
        return rows[0][0] if rows else None
    if verb == "sql":
        return value()
    if verb == "until":
        return wait_until(lambda: other.ask("SELECT hql_barrier()") and value(), sql)
    for server in cluster.servers[1:]:
        {"cut": server.pause, "heal": server.go_on}[verb]()
    if verb == "heal":
        cluster.servers[0].run("status", "--wait", "healthy")
    return None


def play(workspace, words, *more, **environment):
    """Runs the program to its end. Returns what it wrote to standard error."""
    folder, log = Path(workspace.path, "program"), Path(workspace.path, "program.log")
    folder.mkdir()
    cluster = Cluster(workspace, 3, STEADY)
    for server in cluster.servers[1:]:
        server.start(wait_ready=False)
    env = host_environment(HQL_COMMIT_TIMEOUT_MS=COMMIT_TIMEOUT_MS, HIQLITE_EXTENSION=EXTENSION, **environment)
    # It starts when the cluster has formed, so that the short timeout does not have to cover an election.
    cluster.servers[0].start()
    cluster.wait_healthy()
    cluster.servers[0].stop()
    other = Python(workspace.path)
    other.ask("SELECT hql_start(?)", cluster.config(2))
    other.ask("SELECT hql_wait_healthy()")
    other.open("app", "file:app.db?vfs=hiqlite&consistency=linearizable")
    program = Driver([*words, cluster.config(1), *more], folder, env=env, errors=log)
    try:
        requests = []
        while line := next_line(program):
            assert line.startswith("? "), line
            requests.append(line[2:])
            program.send(json.dumps(answer(line[2:], cluster, other)))
        assert program.end() == 0 and requests[-1] == "heal", f"after {requests[-1:]}:\n{log.read_text()[-4000:]}"
        assert answer("sql SELECT count(*) FROM t WHERE v IN ('refused', 'late')", cluster, other) == 0, "what was not applied is not there"
        made = [path for path in folder.iterdir() if not (path.is_file() and path.read_bytes().startswith(b"This file is a placeholder of hiqlite"))]
        assert not made, "it made a plain file or another node"
        return log.read_text()
    finally:
        program.kill()
        other.kill()
        cluster.kill()


def next_line(program):
    """None at its end."""
    try:
        return program.line()
    except AssertionError:
        if program.process.poll() is None:
            raise
        return None


def codes(_):
    run([ROOT / "scripts" / "gen_error_codes.py", "--check"], ROOT)


def python_package(workspace):
    """(a Python with mypy and the frameworks, the PYTHONPATH of the package)"""
    tools = Path(pip_packages("mypy", "django", "sqlalchemy"))
    site = Path(workspace.path, "site")
    shutil.copytree(ROOT / "packages" / "python" / "src", site)
    (site / "hiqlite" / "lib").symlink_to(LIB)
    return tools / "bin" / "python", str(site)


def python(workspace):
    interpreter, site = python_package(workspace)
    # mypy takes PYTHONPATH for installed packages, so it wants py.typed.
    run([interpreter, "-m", "mypy", "--strict", f"--cache-dir={MYPY_CACHE}", PROGRAMS / "python_user.py"], workspace.path, PYTHONPATH=site)
    play(workspace, [os.environ.get("HQL_PYTHON", interpreter), PROGRAMS / "python_user.py"], PYTHONPATH=site)


def frameworks(workspace):
    interpreter, site = python_package(workspace)
    play(workspace, [interpreter, PROGRAMS / "frameworks_user.py"], PYTHONPATH=site)


def compiled_typescript(workspace):
    """The program, beside the files that `npm pack` takes."""
    tools = Path(npm_modules("typescript@5", "@types/node@22"))
    project = Path(workspace.path, "project")
    package = project / "node_modules" / "hiqlite"
    package.mkdir(parents=True)
    run([need("npm"), "pack", "--ignore-scripts", ROOT / "packages" / "npm"], project)
    run(["tar", "-xf", next(project.glob("*.tgz")), "--strip-components=1", "-C", package], project)
    (package / "lib").symlink_to(LIB)
    (project / "node_modules" / "@types").symlink_to(tools / "@types")
    shutil.copy(PROGRAMS / "node_user.mts", project)
    tsc = [node22(), tools / "typescript" / "bin" / "tsc", "--strict"]
    run([*tsc, "--module", "nodenext", "--target", "es2022", "node_user.mts"], project)
    run([*tsc, "--noEmit", "--target", "es2015", package / "index.d.ts"], workspace.path)  # without Node's types
    return project / "node_user.mjs"


def node(workspace):
    play(workspace, [node22(), compiled_typescript(workspace)], "node:sqlite")


def better_sqlite3(workspace):
    modules = npm_modules("better-sqlite3", PATH=f"{os.path.dirname(node22())}:{os.environ['PATH']}")
    play(workspace, [node22(), compiled_typescript(workspace)], "better-sqlite3", NODE_PATH=modules)


def bun(workspace):
    play(workspace, [Path(npm_modules("bun"), ".bin", "bun"), compiled_typescript(workspace)], "bun:sqlite")


def ruby(workspace):
    lib = Path(workspace.path, "lib")
    shutil.copytree(ROOT / "packages" / "ruby" / "lib", lib)
    (lib / "libhiqlite.so").symlink_to(EXTENSION)
    log = play(workspace, [need("ruby"), "-w", "-I", lib, PROGRAMS / "ruby_user.rb"])
    assert 'HQL_LOCK_LOST: lock "b"' in log and f"{lib}/" not in log, log


def go(workspace):
    program = Path(workspace.path, "user")
    run([need("go"), "build", "-buildvcs=false", "-race", "-tags", "libsqlite3", "-o", program], PROGRAMS / "go")  # the system's SQLite saves minutes
    play(workspace, [program])


def rust(workspace):
    words = [need("cargo"), "build", "--no-default-features", "--test=cluster", "--message-format=json-render-diagnostics"]  # the system's SQLite
    pin_crates(ROOT / "packages" / "rust")
    with cargo_target("test", ROOT / "packages" / "rust") as variables:
        built = run(words, ROOT / "packages" / "rust", **variables, HIQLITE_EXTENSION=EXTENSION)
        [program] = [each["executable"] for each in map(json.loads, built.splitlines()) if each.get("target", {}).get("kind") == ["test"]]
        program = shutil.copy(program, workspace.path)
    assert 'HQL_LOCK_LOST: lock "dropped"' in play(workspace, [program])


SCENES = scenes(codes, outside=(python, frameworks, node, ruby, go, rust), soak=(better_sqlite3, bun))
