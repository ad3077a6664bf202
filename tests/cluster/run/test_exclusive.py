"""--init and --singleton of `hiqlite run`. All nodes are on one machine, so flock(1) on a shared file shows whether two processes ever overlap."""
import contextlib
import functools
import os
import signal
import subprocess

from launching import HIQLITE, PYTHON, Machine, ask, finish, is_running

# isort: split
from harness import PATIENCE, STEADY, Cluster, host_environment, scenes, wait_until
from harness.files import Files

# Its child has the lock too, so a process that is left behind counts. That child leaves the session, and its parent.
WORKER = 'exec 9>../flock; flock -n 9 || echo overlap >> ../starts; echo "$0 $$" >> ../starts; setsid -f tail -f /dev/null; tail -f /dev/null & wait'
# A stalled disk must not end a program that should go on.
PATIENT = ["--singleton", "cron", "--lease-ms", "20000"]


@contextlib.contextmanager
def three_machines(workspace):
    cluster = Cluster(workspace, 3, STEADY).start().wait_healthy()  # each election renews every lease
    with contextlib.ExitStack() as stack:
        yield cluster, [stack.enter_context(Machine(workspace, f"machine{server.node_id}", server)) for server in cluster.servers]


def init_on_all_nodes_at_once(workspace):
    migrate = "flock -n ../flock sh -ec \"test -e app.db || sqlite3 app.db 'CREATE TABLE t(x)'; sqlite3 app.db 'INSERT INTO t VALUES (1)'\""
    with three_machines(workspace) as (_, machines):
        launchers = [machine.start("sqlite3", "app.db", "SELECT count(*) > 0 FROM t", options=["--init", migrate]) for machine in machines * 2]
        assert [(finish(launcher), launcher.stdout.read()) for launcher in launchers] == [(0, "1\n")] * 6
        assert machines[0].sql("SELECT count(*) FROM t") == ["6"]
        assert "left processes behind" in machines[0].run("setsid", "-f", "tail", "-f", "/dev/null", options=PATIENT).stderr
        said = machines[0].run("touch", "started", options=["--init", "exit 3"], code=3).stderr
        assert "--init has failed" in said and not os.path.exists(machines[0].path("started"))


def ctrl_c_ends_a_shell_and_its_child(workspace):
    script = "sh -c 'touch running; exec tail -f /dev/null'; true"
    for at, words in enumerate((["--init", script, "--", "true"], [*PATIENT, "--", "sh", "-c", script])):
        with Machine(workspace, f"machine{at}") as machine:
            keyboard, terminal = os.openpty()
            machine.launchers.append(subprocess.Popen(["setsid", "--ctty", HIQLITE, "run", "--db", "app.db", *words], cwd=machine.folder,
                                                      env=host_environment(), stdin=terminal))
            wait_until(functools.partial(os.path.exists, machine.path("running")), "the shell's child")
            os.write(keyboard, b"\x03")
            assert machine.launchers[0].wait(timeout=PATIENCE) == -signal.SIGINT, words
            os.close(keyboard)
            os.close(terminal)


def singleton_fails_over(workspace):
    with three_machines(workspace) as (_, machines):
        launchers = [machine.start("sh", "-c", WORKER, str(at), options=["--singleton", "cron", "--lease-ms", "6000"])
                     for at, machine in enumerate(machines)]

        def started(count):
            """The machine and the process of that start."""
            starts = wait_until(lambda: len(lines := machines[0].lines("../starts")) >= count and lines, f"start {count}")
            assert len(starts) == count and "overlap" not in starts, starts
            return map(int, starts[-1].split())

        first, _ = started(1)
        for machine in machines[:first] + machines[first + 1:]:
            machine.wait_for_log("standing by: cron runs elsewhere")
        launchers[first].terminate()
        assert launchers[first].wait(timeout=PATIENCE) == -signal.SIGTERM
        second, _ = started(2)
        launchers[second].kill()
        third, pid = started(3)
        assert {first, second, third} == {0, 1, 2}
        os.kill(pid, signal.SIGKILL)
        assert launchers[third].wait(timeout=PATIENCE) == 128 + signal.SIGKILL


def singleton_stops_without_its_node(workspace):
    """A node that stands still is cut off from the others, and says nothing."""
    with three_machines(workspace) as (_, machines):
        old, new, _ = machines
        old.start("sh", "-c", f"trap '' TERM; {WORKER}", "old", options=PATIENT)
        pid = int(wait_until(lambda: old.lines("../starts"), "the first start")[0].split()[1])
        standby = new.start("sh", "-c", WORKER, "new", options=PATIENT)
        old.server.pause()
        wait_until(lambda: len(old.lines("../starts")) > 1, "the failover", 2 * PATIENCE)
        assert not is_running(pid)
        old.wait_for_log("its lock was not renewed in time")
        old.server.go_on()
        standby.terminate()
        wait_until(lambda: len(old.lines("../starts")) > 2, "the return to the first machine")
        assert [line.split()[0] for line in old.lines("../starts")] == ["old", "new", "old"]


def watchdog_of(launcher):
    words = ["pgrep", "-P", str(launcher.pid), "hql-watchdog"]
    return int(wait_until(lambda: subprocess.run(words, capture_output=True, check=False).stdout, "a watchdog"))


def singleton_ends_with_a_stopped_launcher_or_watchdog(workspace):
    """The launcher wakes a stopped watchdog, so the program gets its SIGTERM."""
    with three_machines(workspace) as (_, machines):
        for count, machine in enumerate(machines, 1):
            machine.start("sh", "-c", f"trap 'touch warned' TERM; {WORKER}; wait", str(count), options=PATIENT)
            if count > 1:
                machine.wait_for_log("standing by")
                former = machines[count - 2]
                if count == 2:
                    former.launchers[0].send_signal(signal.SIGSTOP)
                else:
                    os.kill(watchdog_of(former.launchers[0]), signal.SIGSTOP)
                    former.server.pause()
            wait_until(lambda count=count: any(line.startswith(f"{count} ") for line in machines[0].lines("../starts")), f"start {count}")
        machines[1].server.go_on()
        assert "overlap" not in machines[0].lines("../starts") and os.path.exists(machines[1].path("warned"))


def former_holder_is_fenced(workspace):
    """Neither the launcher nor its watchdog runs, so the program outlives its lease."""
    with three_machines(workspace) as (_, (old, new, other)):
        former = old.start_sql(options=["--singleton", "cron", "--lease-ms", "6000"])
        bystander = other.start_sql()
        assert ask(former, "CREATE TABLE t AS SELECT 'old' AS x") == "[]"
        assert ask(former, """SELECT hql_execute_opts('{"db":"x"}', 'CREATE TABLE t(x)'), hql_drop_database('x')""") == "[(0, 1)]"
        watchdog = watchdog_of(former)
        former.send_signal(signal.SIGSTOP)
        os.kill(watchdog, signal.SIGSTOP)
        try:
            assert ask(new.start_sql(options=PATIENT), "INSERT INTO t VALUES ('new')") == "[]"
            assert ask(former, "INSERT INTO t VALUES ('late')") == "error: constraint failed" and "HQL_FENCED" in old.log()
            for sql in "BEGIN IMMEDIATE", "INSERT INTO t VALUES ('late')", "SELECT hql_counter_add('late')":
                assert ask(former, sql).startswith("[")
            assert ask(former, "COMMIT") == "error: constraint failed", "a command does not displace the fence"
            assert "HQL_FENCED" in ask(former, "SELECT hql_execute('INSERT INTO t VALUES (?)', 'forwarded')")
            own = ask(former, "SELECT json_object('fence', json_array('own', hql_lock('own', 600000)))")[3:-4]
            assert "singleton/cron" in ask(former, f"SELECT hql_execute_opts('{own}', 'DELETE FROM t')"), "nor does a fence of the program"
            for call in "hql_drop_database('app.db')", "hql_restore('latest')":
                assert "HQL_FENCED" in ask(former, "SELECT " + call)
            assert ask(bystander, "INSERT INTO t VALUES ('other')") == "[]"
            assert ask(former, "SELECT group_concat(x) FROM t") == "[('old,new,other',)]"
        finally:
            os.kill(watchdog, signal.SIGCONT)
        wait_until(lambda: not is_running(watchdog), "the watchdog to end the program, and itself")


def every_way_to_a_mapped_database_is_fenced(workspace):
    program = """
import os, sqlite3, subprocess, sys
hiqlite, config = sys.argv[1:]
environment = dict(os.environ)
os.environ.clear()
def attempt(path, sql, *values):
    try:
        sqlite3.connect(path, uri=True, isolation_level=None).execute(sql, values).fetchall()
        return "ok"
    except sqlite3.Error as error:
        return "fenced" if "HQL_FENCED" in str(error) or str(error) == "constraint failed" else "refused"
def command(name, *words):
    done = subprocess.run([hiqlite, name, "-c", config, *words], input="x\\n7\\n", env=environment, capture_output=True, text=True)
    return "ok" if done.returncode == 0 else "fenced" if "HQL_FENCED" in done.stderr else repr(done.stderr)
for path in "app.db", "users/ann.db":
    attempt(path, "CREATE TABLE t(x)")
attempt(":memory:", "SELECT hql_default_vfs(1, 'app.db')")
insert = "INSERT INTO t VALUES (1)"
for line in sys.stdin:
    if line.strip():
        print(attempt(line.strip(), "CREATE TABLE t(x)"), flush=True)
        continue
    print(*[attempt(path, insert) for path in ("file:app.db?fence=1:own", "app.db", "file:users--ann.db?vfs=hiqlite")],
          attempt(":memory:", "SELECT hql_execute_opts(?, ?)", '{"db":"app.db"}', insert), command("exec", "--db", "app.db", insert),
          command("shell", "app.db", insert), command("import", "--db", "app.db", "--table", "t", "--format", "csv", "-"), flush=True)
"""
    with three_machines(workspace) as (_, (old, new, _)):
        os.mkdir(old.path("users"))
        former = old.start(PYTHON, "-c", program, HIQLITE, old.server.config,
                           options=["--db", "users/*.db", "--singleton", "cron", "--lease-ms", "6000"])
        assert (said := ask(former, "")) == "refused" + " ok" * 6 and "would replace the fence" in old.log(), said
        watchdog = watchdog_of(former)
        former.send_signal(signal.SIGSTOP)
        os.kill(watchdog, signal.SIGSTOP)
        try:
            successor = new.start_sql(options=PATIENT)
            assert ask(successor, "DELETE FROM t") == "[]"
            assert (said := ask(former, "")) == "refused" + " fenced" * 6, said
            assert ask(successor, "SELECT * FROM t") == "[]"
            assert ask(former, "file:late.db?vfs=hiqlite") == "fenced"
            assert ask(successor, "SELECT name FROM hql_databases WHERE name = 'late.db'") == "[]"
        finally:
            os.kill(watchdog, signal.SIGCONT)
        wait_until(lambda: not is_running(watchdog), "the watchdog to end the program, and itself")


def server_does_not_inherit_a_fence(workspace):
    """A program can start a replacement server, which outlives the program's lock."""
    cluster = Cluster(workspace, 1)
    stale = {"HIQLITE_RUN_FENCE": f"{cluster.servers[0].data_dir} 7:job"}
    cluster.start(**stale).wait_healthy()
    assert Files(workspace, cluster).put("x\n1\n", table="t")["rows"] == 1
    with Machine(workspace, server=cluster.servers[0]) as machine:
        assert "HQL_FENCED" in machine.hiqlite("exec", "DELETE FROM t", code=None, **stale).stderr


def singleton_outlives_elections_and_restarts(workspace):
    with three_machines(workspace) as (cluster, machines):
        leader = cluster.leader()
        machine, standby = (each for each in machines if each.server is not leader)
        launcher = machine.start_sql(options=PATIENT)
        assert [ask(launcher, sql) for sql in ("CREATE TEMP TABLE mine AS SELECT 1", "CREATE TABLE t(x)")] == ["[]", "[]"]
        standby.start("touch", "started", options=PATIENT)
        standby.wait_for_log("standing by")
        for server, end in (leader, leader.kill), (machine.server, machine.server.stop), (machine.server, machine.server.kill):
            end()
            server.start()
            cluster.wait_healthy()
            assert ask(launcher, "INSERT INTO t SELECT * FROM mine") == "[]"
            assert ask(launcher, "SELECT hql_execute('INSERT INTO t VALUES (2)')") == "[(1,)]"
        holder = "SELECT node FROM hql_locks WHERE key = 'hiqlite-run/singleton/cron'"
        assert ask(launcher, holder) == f"[({machine.server.node_id},)]" and not os.path.exists(standby.path("started"))
        assert "stop that launcher" in ask(launcher, holder.replace("node", "hql_unlock(key, token)"))
        assert finish(launcher) == 0 and finish(standby.launchers[0]) == 0


def fenced_commits_share_entries(workspace):
    program = """
import sqlite3, threading
def write():
    db = sqlite3.connect("app.db", isolation_level=None, timeout=60)
    for _ in range(100):
        db.execute("INSERT INTO t VALUES (1)")
db = sqlite3.connect("app.db")
db.execute("CREATE TABLE t(x)")
before = db.execute("SELECT hql_last_index()").fetchone()[0]
threads = [threading.Thread(target=write) for _ in range(8)]
[thread.start() for thread in threads], [thread.join() for thread in threads]
print(*db.execute("SELECT count(*), hql_last_index() - ? FROM t", (before,)).fetchone())
"""
    with three_machines(workspace) as (_, machines):
        rows, entries = map(int, machines[0].run(PYTHON, "-c", program, options=PATIENT).stdout.split())
        assert rows == 800 > entries, (rows, entries)


SCENES = scenes(ctrl_c_ends_a_shell_and_its_child, singleton_stops_without_its_node, server_does_not_inherit_a_fence,
                slow=(init_on_all_nodes_at_once, singleton_fails_over, singleton_ends_with_a_stopped_launcher_or_watchdog, former_holder_is_fenced,
                      every_way_to_a_mapped_database_is_fenced, singleton_outlives_elections_and_restarts, fenced_commits_share_entries))
