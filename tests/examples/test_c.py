"""The installed C header, and the example of packages/c with the commands of its README."""
import re
import shutil
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "tests" / "cluster"))
from harness import BUILD, PATIENCE, host_environment, read_plain, scenes  # noqa: E402

PACKAGE = ROOT / "packages" / "c"
STRICT = ["-Wall", "-Wextra", "-Wconversion", "-pedantic", "-Werror", "-Iprefix/include"]


def run(workspace, *words):
    return subprocess.run(words, cwd=workspace.path, env=host_environment(PREFIX=f"{workspace.path}/prefix"), stdout=subprocess.PIPE, text=True,
                          timeout=10 * PATIENCE, check=True).stdout


def install(workspace):
    run(workspace, "cmake", "--install", Path(BUILD).resolve(), "--component", "extension", "--prefix", f"{workspace.path}/prefix")


def example_runs_as_documented(workspace):
    install(workspace)
    shutil.copy(PACKAGE / "example.c", workspace.path)
    run(workspace, "cc", "-std=c99", *STRICT, "-fsyntax-only", "example.c")
    commands, output = re.findall(r"```\w+\n(.*?)```", (PACKAGE / "README.md").read_text(), re.DOTALL)
    assert run(workspace, "sh", "-ec", commands) == output
    assert read_plain(f"{workspace.path}/hiqlite-data/db/app.db", "SELECT count(*) FROM report") == ["1"]


def header_has_the_promised_numbers(workspace):
    """In C and in C++. None of SQLite's own codes is taken for one of ours."""
    install(workspace)
    ours = re.findall(r"^error (\w+) number (\d+) sqlite (\d+)", (ROOT / "tests/compat/golden/surface.txt").read_text(), re.MULTILINE)
    macros = run(workspace, "cc", "-E", "-dM", "-include", "sqlite3.h", "-xc", "/dev/null")
    theirs = re.findall(r"#define (SQLITE_\w+) \(SQLITE_\w+ *\| *\(\d+<<8\)\)", macros)
    assert len(ours) > 30 and len(theirs) > 30
    checks = [f"assert({name} == {number} && hql_error_number({extended}) == {name});" for name, number, extended in ours]
    checks += [f"assert(hql_error_number({name}) == 0);" for name in ["SQLITE_OK", "SQLITE_BUSY", "SQLITE_DONE", *theirs]]
    lines = ["#include <hiqlite.h>", "#include <assert.h>", "#include <sqlite3.h>", "int main(void) {", *checks, "}", ""]
    Path(workspace.path, "numbers.c").write_text("\n".join(lines))
    for compiler in (["cc", "-std=c99"], ["c++", "-std=c++11", "-xc++"]):
        run(workspace, *compiler, *STRICT, "numbers.c", "-o", "numbers")
        run(workspace, "./numbers")


SCENES = scenes(example_runs_as_documented, header_has_the_promised_numbers)
