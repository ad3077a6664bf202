"""`hiqlite run` as a process: arguments, exit codes, signals, its node, and the copies of SQLite that it reaches."""
import os
import re
import shutil
import signal

from launching import HIQLITE, PYTHON, SQL_LOOP, Machine, ask, finish, is_running

# isort: split
from harness import PATIENCE, STEADY, Cluster, main, read_plain, wait_until

WRITER = """
#include <sqlite3.h>
#include <stdio.h>
int write_row(void) {
  sqlite3* db;
  if (sqlite3_config(SQLITE_CONFIG_SERIALIZED) != SQLITE_OK) return 3;
  int rc = sqlite3_open("app.db", &db);
  if (rc == SQLITE_OK) rc = sqlite3_exec(db, "CREATE TABLE IF NOT EXISTS t(x); INSERT INTO t VALUES (1)", 0, 0, 0);
  if (rc != SQLITE_OK) fprintf(stderr, "%s\\n", sqlite3_errmsg(db));
  sqlite3_close(db);
  return rc != SQLITE_OK;
}
int main(void) { return write_row(); }
"""
LOADER = """
#include <dlfcn.h>
int main(void) {
  void* const library = dlopen("libwriter.so", RTLD_NOW | RTLD_DEEPBIND);
  return library ? ((int (*)(void))dlsym(library, "write_row"))() : 4;
}
"""
# A real SQLite crashes only in some builds (tests/packages/portable.py has Debian 11's). This one exits whenever the launcher calls it.
INTERPOSED = """
#include <stdlib.h>
void sqlite3_free(void* memory) { free(memory); }
void (*destructor)(void*) = sqlite3_free;
void sqlite3_vfs_find(void) { _Exit(9); }
void (*routine)(void) = sqlite3_vfs_find;
void sqlite3_auto_extension(void) {}
void sqlite3_open_v2(void) {}
"""


def exit_codes_and_streams(workspace):
    with Machine(workspace) as machine:
        done = machine.run("sh", "-c", 'echo "$0" "$1" "$MINE"; echo aside >&2; exit 7', "--db", "a b", code=7, MINE="mine")
        assert done.stdout == "--db a b mine\n" and re.fullmatch("warning: there is no -c.*\naside\n", done.stderr), done
        machine.run("sh", "-c", "kill -KILL $$", code=128 + signal.SIGKILL)
        assert "no-such-program" in machine.run("no-such-program", code=127).stderr
        machine.write("text", "")
        machine.run("./text", code=126)
        assert not os.path.exists(machine.path("app.db")), "nobody has created the database"
        assert not workspace.replacement_servers()


def wrong_arguments(workspace):
    with Machine(workspace) as machine:
        for words, text in ((["--", "true"], "--db"), (["--db", "a.db"], "PROGRAM"),
                            (["--db", "a/x.db", "--db", "b/x.db", "--", "true"], "x.db"), (["--db", ".hidden", "--", "true"], "=NAME"),
                            (["--db", "a.db", "--consistency", "strong", "--", "true"], "linearizable"),
                            (["--db", "a.db", "--pipeline", "on", "--", "true"], "safe, full or off"),
                            (["--db", "a.db", "--singleton", "--", "true"], "--singleton needs a value"),
                            (["--db", "sqlite:///a.db", "--", "true"], "not a URL"),
                            (["--db", "a.db", "--init", "", "--", "true"], "--init")):
            assert text in machine.hiqlite("run", *words, code=2).stderr, words
        assert os.listdir(machine.folder) == []


def signals(workspace):
    program = """
import os, signal, sys
awaited = {signal.SIGHUP, signal.SIGUSR1, signal.SIGWINCH, signal.SIGINT}
assert not awaited & signal.pthread_sigmask(signal.SIG_BLOCK, awaited)
print(os.getpid(), flush=True)
while (number := signal.sigwait(awaited)) != signal.SIGINT:
    print(number.name, flush=True)
sys.exit(5)
"""
    with Machine(workspace) as machine:
        for last, code in ((signal.SIGINT, 5), (signal.SIGTERM, -signal.SIGTERM), (signal.SIGKILL, -signal.SIGKILL)):
            launcher = machine.start(PYTHON, "-c", program)
            pid = int(launcher.stdout.readline())
            for number in signal.SIGHUP, signal.SIGUSR1, signal.SIGWINCH:
                launcher.send_signal(number)
                assert launcher.stdout.readline().strip() == number.name
            launcher.send_signal(last)
            assert launcher.wait(timeout=PATIENCE) == code
            wait_until(lambda pid=pid: not is_running(pid) and not workspace.replacement_servers(), "the end of the program and its node")


def node_is_restarted_for_a_reader(workspace):
    cluster = Cluster(workspace, 3, STEADY)
    own, *others = cluster.servers
    for server in others:
        server.start()
    with Machine(workspace, server=own) as machine:
        launcher = machine.start_sql(options=["--consistency", "local"])
        assert ask(launcher, "CREATE TABLE t(x)") == "[]"
        for round_ in (1, 2):
            os.kill(own.status()["pid"], signal.SIGKILL)
            others[0].execute("INSERT INTO t VALUES (1)", db="app.db", timeout_ms=int(PATIENCE * 1000))
            wait_until(lambda wanted=f"[({round_},)]": ask(launcher, "SELECT count(*) FROM t") == wanted, "the row of another node")
            cluster.wait_healthy()
        assert "the node has died: Killed" in machine.log()
        assert finish(launcher) == 0
        assert own.status() is None


def attaches_and_sets_modes(workspace):
    cluster = Cluster(workspace, 3, STEADY).start().wait_healthy()
    with Machine(workspace, "one", cluster.leader()) as one, Machine(workspace, "two", cluster.followers()[0]) as two:
        writer, reader = one.start_sql(), two.start_sql()
        assert ask(reader, "SELECT count(*) FROM sqlite_schema") == "[(0,)]"
        assert ask(writer, "CREATE TABLE t(x)") == "[]"
        for count in range(1, 101):
            assert ask(writer, "INSERT INTO t VALUES (1)") == "[]"
            assert ask(reader, "SELECT count(*) FROM t") == f"[({count},)]"
        assert two.is_placeholder()
        assert one.sql("SELECT hql_consistency()", options=["--consistency", "bounded:500"]) == ["bounded:500"]
        assert (finish(writer), finish(reader)) == (0, 0)
        assert not workspace.replacement_servers() and all(server.alive() for server in cluster.servers)


def two_launchers_share_a_node(workspace):
    with Machine(workspace) as machine:
        first = machine.start_sql()
        assert ask(first, "CREATE TABLE t(x)") == "[]"
        second = machine.start_sql()
        assert ask(second, "INSERT INTO t VALUES (1)") == "[]"
        assert finish(first) == 0
        assert ask(second, "INSERT INTO t VALUES (2)") == "[]"
        assert ask(second, "SELECT sum(x) FROM t") == "[(3,)]"
        assert finish(second) == 0


def waits_for_a_quorum(workspace):
    cluster = Cluster(workspace, 3)
    with Machine(workspace, server=cluster.servers[0]) as machine:
        stopped = machine.start("touch", "started")
        machine.wait_for_log("waiting for a quorum")
        stopped.terminate()
        assert stopped.wait(timeout=PATIENCE) == -signal.SIGTERM and not os.path.exists(machine.path("started"))
        launcher = machine.start("touch", "started")
        for server in cluster.servers[1:]:
            server.start()
        assert finish(launcher) == 0 and os.path.exists(machine.path("started"))


def lost_quorum_has_a_code_of_sqlite(workspace):
    """Programs retry by the name of the extended code."""
    program = SQL_LOOP.replace('"error:", error', "error.sqlite_errorname").replace("timeout=60", "timeout=0.1")
    cluster = Cluster(workspace, 3, "commit_timeout_ms = 3000\n").start().wait_healthy()
    with Machine(workspace, server=cluster.servers[0]) as machine:
        writer, empty = (machine.start(PYTHON, "-c", program, db, db=db) for db in ("app.db", "empty.db"))
        assert ask(empty, "SELECT count(*) FROM sqlite_schema") == "[(0,)]"
        assert [ask(writer, sql) for sql in ("CREATE TABLE t(x)", "SELECT * FROM t")] == ["[]", "[]"]
        for server in cluster.servers[1:]:
            server.kill()
        wait_until(lambda: ask(writer, "SELECT * FROM t") != "[]", "a read to miss the quorum")
        for launcher, sql in (writer, "SELECT * FROM t"), (writer, "INSERT INTO t VALUES (1)"), (empty, "CREATE TABLE t(x)"):
            assert (got := ask(launcher, sql)) in ("SQLITE_BUSY", "SQLITE_BUSY_RECOVERY"), (sql, got)
        machine.wait_for_log("HQL_NO_QUORUM")


def static_copies(workspace):
    with Machine(workspace) as machine:
        machine.write("writer.c", WRITER)
        machine.call("cc", "writer.c", "-o", "static", "-l:libsqlite3.a", "-lm")
        machine.call("strip", "static", "-o", "stripped")
        machine.call("cc", "writer.c", "-static", "-o", "fully", "-l:libsqlite3.a", "-lm")
        for program, reason in (("./stripped", "without symbols"), ("./fully", "fully statically")):
            assert reason in machine.run(program, code=1).stderr
        assert not os.path.exists(machine.path("app.db"))
        # Behind a script only the path shows it.
        said = machine.run("sh", "-c", "./stripped; exec cat /dev/zero >/dev/null", code=1).stderr
        assert "has become a plain file" in said and "-tags libsqlite3" in said, said
        os.remove(machine.path("app.db"))
        machine.call("rm", "-f", "app.db-journal")
        machine.run("./static")
        said = machine.run("sh", "-c", "./stripped", code=1).stderr
        assert "file is not a database" in said and "its SQLite was not reached" in said, said
        assert read_plain(machine.path("hiqlite-data/db/app.db"), "SELECT count(*) FROM t") == ["1"] and machine.is_placeholder()


def library_found_by_runpath(workspace):
    with Machine(workspace) as machine:
        machine.write("writer.c", WRITER)
        machine.write("loader.c", LOADER)
        os.mkdir(machine.path("own"))
        machine.call("cc", "writer.c", "-shared", "-fPIC", "-o", "own/libwriter.so", "-lsqlite3")
        machine.call("cc", "loader.c", "-o", "loader", "-Wl,--enable-new-dtags,-rpath,$ORIGIN/own")
        machine.run("./loader")
        assert machine.sql("SELECT count(*) FROM t") == ["1"]


def interposed_copy(workspace):
    with Machine(workspace) as machine:
        machine.write("writer.c", WRITER)
        machine.write("second.c", INTERPOSED)
        machine.call("cc", "second.c", "-shared", "-fPIC", "-o", "libsecond.so")
        libraries = ["-Wl,--no-as-needed", "-lsqlite3", "-L.", "-lsecond", "-Wl,-rpath,$ORIGIN"]
        machine.call("cc", "writer.c", "-o", "writer", *libraries)
        machine.run("./writer")
        assert machine.sql("SELECT count(*) FROM t") == ["1"]
        machine.write("address.c", "void sqlite3_free(void*);\nvoid* destructor(void) { return sqlite3_free; }\n")
        machine.call("cc", "writer.c", "address.c", "-fno-pie", "-no-pie", "-o", "without_pie", *libraries)
        machine.run("./without_pie")
        assert machine.sql("SELECT count(*) FROM t") == ["2"]
        machine.call("cc", "second.c", "-shared", "-fPIC", "-Wl,-Bsymbolic", "-o", "libsecond.so")
        machine.run("./writer", code=9)  # a copy that uses its own functions is still reached


def installed_in_an_unusual_folder(workspace):
    with Machine(workspace, "it's [a] 100%: $HOME") as machine:
        lib = os.path.join(os.path.dirname(HIQLITE), "..", "lib")
        for folder, files in (("bin", [HIQLITE]), ("lib", [f"{lib}/libhiqlite.so", f"{lib}/libhiqlite-core.so"])):
            os.mkdir(machine.path(folder))
            for file in files:
                shutil.copy(file, machine.path(folder))
        words = ["bin/hiqlite", "run", "--db", "app.db", "--", "sqlite3", "app.db", "CREATE TABLE t(x)"]
        assert "libhiqlite-preload.so is missing" in machine.call(*words, code=1).stderr
        shutil.copy(f"{lib}/libhiqlite-preload.so", machine.path("lib"))
        machine.call(*words)
        assert machine.is_placeholder()


if __name__ == "__main__":
    main(exit_codes_and_streams, wrong_arguments, signals, node_is_restarted_for_a_reader, attaches_and_sets_modes, two_launchers_share_a_node,
         waits_for_a_quorum, lost_quorum_has_a_code_of_sqlite, static_copies, library_found_by_runpath, interposed_copy,
         installed_in_an_unusual_folder)
