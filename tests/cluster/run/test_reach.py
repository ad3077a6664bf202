"""Which copies of SQLite `hiqlite run` reaches, and what it and --check say of the others. The programs are linked with the system's libsqlite3.a."""
import os
import shutil
import sqlite3
import struct

from launching import PYTHON, Machine

# isort: split
from harness import read_plain, scenes

WRITER = """
#include <sqlite3.h>
#include <stdio.h>
int write_row(void) {
  sqlite3* db;
  if (sqlite3_config(SQLITE_CONFIG_SERIALIZED) != SQLITE_OK) return 3;  // it fails once SQLite is initialised
  int rc = sqlite3_open("app.db", &db);
  if (rc == SQLITE_OK) rc = sqlite3_exec(db, "CREATE TABLE IF NOT EXISTS t(x); INSERT INTO t VALUES (1)", 0, 0, 0);
  if (rc != SQLITE_OK) fprintf(stderr, "%s\\n", sqlite3_errmsg(db));
  sqlite3_close(db);
  return rc != SQLITE_OK;
}
"""
MAIN = "int write_row(void);\nint main(void) { return write_row(); }\n"
# As sqlite-jdbc, it may delete the library that it has loaded.
LOADER = """
#include <dlfcn.h>
#include <unistd.h>
int main(int count, char** words) {
  void* const library = dlopen("libwriter.so", RTLD_NOW | RTLD_DEEPBIND);
  if (count > 1) unlink(words[1]);
  return library ? ((int (*)(void))dlsym(library, "write_row"))() : 4;
}
"""
STATIC = ["-l:libsqlite3.a", "-lm"]
VERSION = sqlite3.sqlite_version


def with_sources(workspace, folder="machine"):
    machine = Machine(workspace, folder)
    for name, text in ("writer.c", WRITER), ("main.c", MAIN), ("loader.c", LOADER):
        machine.write(name, text)
    return machine


def build(machine, name, *options):
    machine.call("cc", "main.c", "writer.c", "-o", name, *options)
    return "./" + name


def rows(machine):
    assert machine.is_placeholder()
    return int(read_plain(machine.path("hiqlite-data/db/app.db"), "SELECT count(*) FROM t")[0])


def content(machine, name):
    with open(machine.path(name), "rb") as file:
        return file.read()


def stripped_copies(workspace):
    kinds = [[], ["-s"], ["-s", "-no-pie"], ["-s", "-Wl,--gc-sections,-z,norelro"], ["-s", "-no-pie", "-Wl,-z,noseparate-code,-z,norelro"]]
    with with_sources(workspace) as machine:
        for count, options in enumerate(kinds, 1):
            before = content(machine, build(machine, "program", *options, *STATIC))
            machine.run("sh", "-c", "./program")
            assert rows(machine) == count and content(machine, "program") == before, options


def functions_on_a_plain_file(workspace):
    with with_sources(workspace) as machine:
        machine.write("writer.c", WRITER.replace("app.db", "plain.db").replace("VALUES (1)", "VALUES (hql_version())"))
        for options in STATIC, ["-lsqlite3"]:
            assert "plain.db was opened as a plain file" in machine.run(build(machine, "program", *options)).stderr
        assert read_plain(machine.path("plain.db"), "SELECT count(x) FROM t") == ["2"]


def library_found_by_runpath(workspace):
    with with_sources(workspace) as machine:
        os.mkdir(machine.path("own"))
        machine.call("cc", "loader.c", "-o", "loader", "-Wl,--enable-new-dtags,-rpath,$ORIGIN/own")
        machine.call("cc", "writer.c", "-shared", "-fPIC", "-o", "own/libwriter.so", "-lsqlite3")
        machine.run("./loader", "own/libwriter.so")
        assert rows(machine) == 1 and not os.listdir(machine.path("own"))


def interposed_copy(workspace):
    """Two libraries export the same names, so the second is never initialised."""
    with with_sources(workspace) as machine:
        shutil.copy(machine.call("cc", "-print-file-name=libsqlite3.so").stdout.strip(), machine.path("second.so"))
        machine.call("sed", "-i", r"s/libsqlite3\.so\.0/libsqlite4.so.0/", "second.so")
        os.rename(machine.path("second.so"), machine.path("libsqlite4.so.0"))
        libraries = ["-Wl,--no-as-needed", "-lsqlite3", "-L.", "-l:libsqlite4.so.0", "-Wl,-rpath,$ORIGIN"]
        machine.run(build(machine, "program", *libraries))
        machine.write("address.c", "int sqlite3_libversion_number(void);\nvoid* address(void) { return sqlite3_libversion_number; }\n")
        machine.run(build(machine, "without_pie", "address.c", "-fno-pie", "-no-pie", *libraries))
        assert rows(machine) == 2
        os.remove(machine.path("app.db"))
        said = machine.hiqlite("run", "--check", "--", "./program").stderr
        assert "libsqlite4.so.0: found; it has opened no file" in said, said


def two_copies(workspace):
    """The stripped copy opens a file first, and before the system's is loaded. Only the system's opens the mapped file."""
    with with_sources(workspace) as machine:
        machine.call("cc", "writer.c", "-shared", "-fPIC", "-o", "libwriter.so", "-lsqlite3")
        own = 'int sqlite3_open(const char*, void**); void* db; sqlite3_open("own.db", &db);\n  void* const library'
        machine.write("loader.c", LOADER.replace("void* const library", own))
        machine.call("cc", "loader.c", "-s", "-o", "loader", "-Wl,-rpath,$ORIGIN", *STATIC)
        assert "ready" in machine.run("./loader", options=["--check"]).stderr
        assert "two copies of SQLite" in machine.hiqlite("run", "--check", "--", "./loader", code=1).stderr
        os.remove(machine.path("app.db"))
        assert "own.db was opened as a plain file" in machine.run("./loader").stderr and rows(machine) == 1


def doubtful_tables_are_refused(workspace):
    """No function of such a table is called, and no plain file appears."""
    with with_sources(workspace) as machine:
        for name in "one", "two":
            machine.call("cc", "-r", "-nostdlib", "writer.c", "-l:libsqlite3.a", "-o", f"{name}.o")
            machine.call("objcopy", "--keep-global-symbol=write_row" if name == "one" else "--keep-global-symbol=none", f"{name}.o")
        machine.call("cc", "main.c", "one.o", "two.o", "-lm", "-s", "-o", "ambiguous")
        number = sum(int(part) * factor for part, factor in zip(VERSION.split("."), (1000000, 1000, 1), strict=True))
        code = {"x86_64": struct.pack("<BI", 0xB8, number), "aarch64": struct.pack("<I", 0x72A00000 | number >> 16 << 5)}[os.uname().machine]
        whole = content(machine, build(machine, "versionless", "-s", *STATIC))
        with open(machine.path("versionless"), "wb") as file:
            file.write(whole.replace(code, code[:1] + bytes(2) + code[3:]) if len(code) == 4 else whole.replace(code, b"\xb8\1\0\0\0"))
        for program, reason in ("ambiguous", "several copies of SQLite"), ("versionless", "SQLITE_OMIT_LOAD_EXTENSION"):
            said = machine.run("./" + program, code=1).stderr
            assert f"the SQLite in {machine.path(program)}" in said and reason in said and "Go" not in said, said
            assert not os.path.exists(machine.path("app.db"))
            said = machine.hiqlite("run", "--check", "--", "./" + program, code=1).stderr
            assert f"{program}: NOT reached" in said and reason in said and f"opens {machine.path('app.db')}" in said, said
            os.remove(machine.path("app.db"))


def programs_out_of_reach(workspace):
    with with_sources(workspace) as machine:
        build(machine, "fully", "-static", *STATIC)
        build(machine, "alpine", "-lsqlite3", "-Wl,--dynamic-linker=/lib/ld-musl-x86_64.so.1")
        machine.write("script", "#!/usr/bin/env ./fully\n")
        os.chmod(machine.path("script"), 0o755)
        for program, reason in ("./fully", "fully statically"), ("./script", "fully statically"), ("./alpine", "glibc"):
            # The mount serves no reset.
            assert reason in machine.run(program, options=["--allow-reset"], code=1).stderr
            assert reason in machine.hiqlite("run", "--check", "--db", "app.db", "--allow-reset", "--", program, code=1).stderr
        assert not os.path.exists(machine.path("app.db"))
        # Behind a shell only the path shows it.
        for options in [], ["--import"]:
            said = machine.run("sh", "-c", "./fully; exec tail -f /dev/null", options=options, code=1).stderr
            assert "has become a plain file" in said and "--check" in said, said
            machine.call("rm", "-f", "app.db", "app.db-journal")
        machine.sql("CREATE TABLE t(x)")
        said = machine.run("sh", "-c", "./fully", code=1).stderr
        assert "file is not a database" in said and "its SQLite was not reached" in said, said
        assert rows(machine) == 0


def check_changes_nothing(workspace):
    program = "import sqlite3; db = sqlite3.connect('app.db'); db.execute(\"ATTACH 'data/ann.db' AS ann\"); print(*db.execute('SELECT x FROM t'))"
    with with_sources(workspace) as machine:
        os.mkdir(machine.path("data"))
        for path in "app.db", "data/ann.db":
            machine.call("sqlite3", path, "CREATE TABLE t AS SELECT 7 AS x")
        before = sorted(os.listdir(machine.folder)), content(machine, "app.db")
        done = machine.hiqlite("run", "--check", "--db", "app.db", "--db", "data/", "--import", "--", PYTHON, "-c", program)
        assert done.stdout == "(7,)\n" and (sorted(os.listdir(machine.folder)), content(machine, "app.db")) == before
        for text in f"SQLite {VERSION} in /", "libsqlite3.so", ": reached\n", f"  opens {machine.path('data/ann.db')}\n", "not used: --import":
            assert text in done.stderr, done.stderr
        assert "has not opened other.db" in machine.hiqlite("run", "--check", "--db", "other.db", "--", PYTHON, "-c", program, code=1).stderr
        assert "immutable=1" in machine.hiqlite("run", "--check", "--", "sqlite3", "file:app.db?immutable=1", ".tables", code=1).stderr
        assert "failed with exit code 1" in machine.hiqlite("run", "--check", "--", "sqlite3", "app.db", "SELECT y", code=1).stderr
        assert "no SQLite was found" in machine.hiqlite("run", "--check", "--", "true", code=1).stderr
        said = machine.hiqlite("run", "--check", "--", "sh", "-c", build(machine, "stripped", "-s", *STATIC)).stderr
        assert f"SQLite {VERSION} in {machine.path('stripped')}: reached" in said, said


def check_of_a_server(workspace):
    """It ends by a signal. A script has started its static program."""
    with with_sources(workspace) as machine:
        machine.write("main.c", MAIN.replace("return write_row();", "write_row(); extern int pause(void); return pause();"))
        build(machine, "fully", "-static", *STATIC)
        launcher = machine.start("sh", "-c", "exec ./fully", options=["--check"])
        machine.wait_for_log("fully is out of reach")
        launcher.terminate()
        assert launcher.wait() == 1 and "fully statically" in machine.log(), machine.log()


SCENES = scenes(library_found_by_runpath, interposed_copy, two_copies, check_of_a_server,
                slow=(stripped_copies, functions_on_a_plain_file, doubtful_tables_are_refused, programs_out_of_reach, check_changes_nothing))
