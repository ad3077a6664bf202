"""How the launcher chooses the mount, who may use it, and how its processes end."""
import os
import signal

from harness import PATIENCE, host_environment, prepared, read_proc, scenes, wait_until
from mount.mounted import MOUNT, machines, start_python, with_own_device
from run.launching import AS_NOBODY, HIQLITE, NOBODY, PYTHON, Machine, ask, descendant, finish, image, is_running, without_waits
from support.mount import need_mount

SOURCE = os.path.join(os.path.dirname(os.path.abspath(__file__)), "programs", "sql_lines.c")
LOW_PORT, CAP_MKNOD = 80, 27
WRITE = "sqlite3 data/app.db 'CREATE TABLE IF NOT EXISTS t(x); INSERT INTO t VALUES (1); SELECT count(*) FROM t'"


def options_work_with_a_static_program(workspace):
    with machines(workspace, 1) as (_, (machine,)):
        machine.call("cc", "-static", SOURCE, "-o", "static", "-lsqlite3", "-lm")
        machine.call("sqlite3", "app.db", "CREATE TABLE t AS SELECT 'imported' AS x")
        init = "echo \"INSERT INTO t VALUES ('init')\" | ./static app.db >/dev/null"
        program = machine.start("./static", "app.db", options=["--import", "--init", init, "--init-exclusive", "--singleton", "one"])
        assert ask(program, "SELECT group_concat(x) FROM t") == "ok imported,init"
        standby = machine.start("./static", "app.db", options=["--singleton", "one"])
        machine.wait_for_log("standing by")
        assert ask(program, "INSERT INTO t VALUES ('first')") == "ok" and finish(program) == 0
        assert ask(standby, "SELECT group_concat(x) FROM t") == "ok imported,init,first"
        assert machine.is_placeholder() and machine.sql("SELECT count(*) FROM t") == ["3"]
        assert "on the mount of a launcher already" in machine.run(HIQLITE, "run", "--db", "app.db", "--", "true", options=MOUNT, code=1).stderr
        for option, remedy in ("--allow-reset", "leave out"), ("--pipeline full", "leave that"):
            said = machine.run("./static", options=option.split(), code=1).stderr
            assert "fully statically" in said and remedy in said, said


def launcher_ends_as_its_program(workspace):
    counts = """
import signal, sys
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGRTMIN, signal.SIGRTMIN + 1])
print(flush=True)
sys.exit(sum(1 for _ in iter(lambda: signal.sigwait([signal.SIGRTMIN, signal.SIGRTMIN + 1]), signal.SIGRTMIN + 1)))
"""
    with machines(workspace, 1) as (_, (machine,)):
        for options in MOUNT, [*MOUNT, "--singleton", "one"]:
            preloaded = machine.run("sh", "-c", 'printf %s "$LD_PRELOAD"; exit 7', options=options, code=7).stdout
            assert preloaded == host_environment().get("LD_PRELOAD", "")
            assert "cannot run missing" in machine.run("missing", options=options, code=127).stderr
            assert "left processes behind" in machine.run("sh", "-c", "tail -f /dev/null &", options=options).stderr
            program = machine.start(PYTHON, "-c", counts, options=options)
            program.stdout.readline()
            for number in signal.SIGRTMIN, signal.SIGRTMIN, signal.SIGRTMIN + 1:
                program.send_signal(number)
            assert program.wait(PATIENCE) == 2
            program = machine.start("cat", options=options)
            assert ask(program, "runs") == "runs"
            program.terminate()
            assert program.wait(PATIENCE) == -signal.SIGTERM


def wrong_path_is_reported(workspace):
    warning = "has not opened app.db"
    with machines(workspace, 1) as (_, (machine,)):
        assert warning in machine.run("sqlite3", "typo.db", "CREATE TABLE t(x)", options=MOUNT).stderr
        assert machine.run("sqlite3", "app.db", "PRAGMA user_version", options=[*MOUNT, "--db", "spare.db", "--init", "true"]).stderr == ""
        machine.start("cat", options=MOUNT)
        machine.wait_for_log(warning)


def other_files_and_kept_locks_are_reported(workspace):
    """The innocent program begins first, so its launcher has looked as often."""
    plain, kept = "is open as a plain file", "has kept its read lock"
    with machines(workspace, 3) as (_, (machine, innocent, _)):
        machine.sql("CREATE TABLE t AS SELECT 1 AS x UNION SELECT 2")
        innocent.write("text", "x" * 4096)
        quiet = start_python(innocent)
        for line in ("text, wal, idle, busy = open('text'), connect(), connect(), connect()",
                     "[one(db, 'PRAGMA journal_mode = DELETE') for db in (idle, busy)]; one(idle, 'SELECT x FROM t')",
                     f"of_node = open({innocent.server.file('app.db')!r})",
                     "wal.execute('BEGIN'); one(wal, 'SELECT x FROM t')",
                     "idle.executescript('CREATE TEMP TABLE u AS SELECT zeroblob(9000000)')"):
            assert ask(quiet, line) == "ok", line
        program = start_python(machine, db="new.db")
        for line in ("a, b, db = connect('wal.db'), connect('journal.db'), connect('new.db')",
                     "a.executescript('PRAGMA journal_mode = WAL;CREATE TABLE t(x)'); b.execute('CREATE TABLE t(x)')",
                     "db.executescript('PRAGMA locking_mode = EXCLUSIVE;SELECT * FROM sqlite_master')"):
            assert ask(program, line) == "ok", line
        wait_until(lambda: ask(quiet, "one(busy, 'SELECT x FROM t')") == "1" and kept in machine.log(), "the warning", 4 * PATIENCE)
        assert [machine.log().count(f"{machine.path(name)} {plain}") for name in ("wal.db", "journal.db")] == [1, 1]
        assert machine.log().count(plain) == 2 and plain not in innocent.log() and kept not in innocent.log()


def kills_leave_no_mount(workspace):
    with machines(workspace, 1) as (_, (machine,)):
        machine.sql("CREATE TABLE t(x)")
        for victim in "launcher", "hql-mount", "python3":
            program = start_python(machine)
            assert ask(program, "db = connect(); db.execute('BEGIN'); db.execute('INSERT INTO t VALUES (0)')") == "ok"
            assert ask(program, "from subprocess import *; "
                                "holder = Popen(['flock', '-F', 'app.db', 'sh', '-c', 'echo && exec sleep 999'], stdout=PIPE)") == "ok"
            assert ask(program, "holder.stdout.readline() and None") == "ok"
            processes = {"launcher": program.pid} | {name: descendant(program.pid, name) for name in ("hql-mount", "python3")}
            processes["holder of a lock"] = int(ask(program, "holder.pid"))
            machine.write("log", "")
            assert "fuse.hiqlite" in read_proc(f"/proc/{processes['python3']}/mounts") and workspace.path not in read_proc("/proc/self/mounts")
            os.kill(processes[victim], signal.SIGKILL)
            wait_until(lambda pids=processes: not any(map(is_running, pids.values())), f"all to end with {victim}")
            assert ("which serves the mount, has died by signal 9" in machine.log()) == (victim == "hql-mount")
            assert machine.is_placeholder() and machine.sql("INSERT INTO t VALUES (1); SELECT min(x) FROM t") == ["1"]


def runs_without_root(workspace):
    with image(workspace) as machine:
        machine.call("sh", "-ec", f"mkdir -m 755 dev data node; chown {NOBODY}:{NOBODY} data node")

        def run(user, program, mode="666", code=0):
            launcher = f"{user} bin/hiqlite run -c {{}} --data-dir node --db data/app.db --mount -- {program}"
            return machine.call("unshare", "-m", "sh", "-ec", f"{with_own_device(mode)}; exec {launcher}", code=code)

        done = run(AS_NOBODY, WRITE)
        assert done.stdout == "1\n" and without_waits(done.stderr) == "", done
        identity = "sh -c 'id -u; grep CapEff /proc/self/status'"
        assert run(AS_NOBODY, identity).stdout.split() == [str(NOBODY), "CapEff:", "0" * 16]
        port = "--inh-caps +net_bind_service{0} --ambient-caps +net_bind_service{0}"
        assert "no capabilities" in run(f"{AS_NOBODY} {port.format('')}", WRITE).stderr
        assert run(f"{AS_NOBODY} {port.format(',+sys_admin')}", identity).stdout.split()[2] == "0000000000000400"
        assert "chmod 666 /dev/fuse" in run(AS_NOBODY, WRITE, mode="600", code=1).stderr
        machine.call("sh", "-ec", "cp /bin/true setuid; chmod 4755 setuid")
        assert os.statvfs(machine.folder).f_flag & os.ST_NOSUID or "lose its privileges" in run(AS_NOBODY, "./setuid", code=1).stderr


def root_without_the_right_to_mount(workspace):
    """It keeps its users and their files, and gains no capability."""
    launcher = "setpriv", "--bounding-set", "-sys_admin,-mknod", "bin/hiqlite", "run", "-c", "{}", "--db", "data/app.db", "--mount"
    listens = f"import socket, sqlite3; sqlite3.connect('plain.db').execute('VACUUM'); socket.socket().bind(('', {LOW_PORT}))"
    with image(workspace) as machine:
        machine.call("install", "-d", "-o", str(NOBODY), "data")
        done = machine.call(*launcher, "--", "sh", "-ec", f"grep CapBnd /proc/self/status; exec {AS_NOBODY} {WRITE}")
        _, bounds, count = done.stdout.split()
        assert count == "1" and not int(bounds, 16) >> CAP_MKNOD & 1 and "add CAP_SYS_ADMIN" in done.stderr, done
        check = "unshare", "-n", *launcher[:5], "--check", "--mount", "--", PYTHON, "-c", listens  # a network of its own
        assert f"listens on port {LOW_PORT}; give the launcher CAP_SYS_ADMIN" in machine.call(*check, code=1).stderr
        assert "Result: ready" in machine.call(*check[:2], *check[5:]).stderr


def only_the_owner_of_the_folder_is_admitted(workspace):
    other = "setpriv --reuid=65533 --regid=65533 --clear-groups"
    with image(workspace) as machine:
        for data_dir in "node", "data/node":
            def run(script, code=0, data_dir=data_dir):
                return machine.call("bin/hiqlite", "run", "--data-dir", data_dir, "--db", "data/app.db", "--mount", "--", "sh", "-ec", script,
                                    code=code)

            machine.call("sh", "-ec", "rm -rf data; mkdir -m 755 data")
            entry = f"chown -R {NOBODY}:{NOBODY} data; exec {AS_NOBODY} {WRITE}"
            assert [run(entry).stdout for _ in range(3)] == ["1\n", "2\n", "3\n"]
            done = run(f"{other} cat data/app.db", code=1)
            assert done.stdout == "" and "Permission denied" in done.stderr and "user 65533 may not use it" in done.stderr, done
        program = machine.start("cat", db="data/app.db", options=["--data-dir", "data/node", *MOUNT])
        assert ask(program, "runs") == "runs"
        inside = f"/proc/{descendant(program.pid, 'cat')}/root"
        assert "Permission denied" in machine.call("sh", "-c", f"{other} ls {inside}/run/hiqlite-mount/", code=None).stderr
        assert "It has no data" in machine.call("sh", "-c", f"{other} cat data/app.db").stdout


def message_names_what_is_missing(workspace):
    hide_library = "for f in $(/sbin/ldconfig -p | sed -n 's/.*libfuse3.so.*=> //p'); do mount --bind /dev/null $f; done"
    take_right = "echo 0 > /proc/sys/user/max_user_namespaces; set -- setpriv --bounding-set -sys_admin --inh-caps -sys_admin \"$@\""
    with Machine(workspace) as machine:
        machine.call("cc", "-static", SOURCE, "-o", "static", "-lsqlite3", "-lm")
        missing = {hide_library: "package fuse3", "mount -t tmpfs dev /dev": "--device /dev/fuse", take_right: "right to mount"}
        for step, remedy in missing.items():
            for words in ["--", "./static"], ["--mount", "--", "true"]:
                without = "unshare", "-Urm", "sh", "-ec", f'{step}; exec "$@"', "sh"
                said = machine.call(*without, HIQLITE, "run", "--db", "app.db", *words, code=1).stderr
                assert [each for each in missing.values() if each in said] == [remedy], said
        assert os.listdir(machine.folder) == ["static"]


SCENES = scenes(*prepared(need_mount, kills_leave_no_mount),
                slow=prepared(need_mount, options_work_with_a_static_program, launcher_ends_as_its_program, runs_without_root,
                              root_without_the_right_to_mount,
                              only_the_owner_of_the_folder_is_admitted, message_names_what_is_missing, wrong_path_is_reported,
                              other_files_and_kept_locks_are_reported),
                memory=True)
