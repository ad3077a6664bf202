"""`hiqlite run` as a process: arguments, exit codes, signals, and its node."""
import os
import re
import shutil
import signal

from launching import HIQLITE, PYTHON, SQL_LOOP, Machine, ask, finish, is_running, without_waits

# isort: split
from harness import PATIENCE, STEADY, Cluster, scenes, wait_until


def exit_codes_and_streams(workspace):
    with Machine(workspace) as machine:
        done = machine.run("sh", "-c", 'echo "$0" "$1" "$MINE"; echo aside >&2; exit 7', "--db", "a b", code=7, MINE="mine")
        assert done.stdout == "--db a b mine\n" and re.fullmatch("warning: there is no -c.*\naside\n", without_waits(done.stderr)), done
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
                            (["--db", "*.db", "--", "true"], "need a prefix"), (["--db", "data/**/x.db", "--", "true"], "*/ for each level"),
                            (["--db", "a/*.db=x", "--db", "b/=x", "--", "true"], "has the prefix x too"),
                            (["--db", "a.db", "--lease-ms", "5000", "--", "true"], "is for --singleton"),
                            (["--db", "a.db", "--singleton", "job", "--lease-ms", "5", "--", "true"], "from 1000"),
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


SCENES = scenes(exit_codes_and_streams, wrong_arguments, signals, two_launchers_share_a_node, waits_for_a_quorum, installed_in_an_unusual_folder,
                slow=(node_is_restarted_for_a_reader, attaches_and_sets_modes, lost_quorum_has_a_code_of_sqlite))
