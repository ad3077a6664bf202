"""The mount where the system lets the launcher see less of its program, as in a container."""
import fcntl
import os
import subprocess

from harness import PATIENCE, prepared, scenes, wait_until
from mount.mounted import LOST_WRITE_STATUS, MOUNT, PYTHON_LOOP, forbidding, waiters_at
from run.launching import PYTHON, ask, finish, image
from support.mount import need_mount

BUSY = "Resource temporarily unavailable"
WARNING = "locked for other processes"
# After this, only CAP_SYS_PTRACE shows the descriptors and the memory of a process.
HIDE = "ctypes.CDLL(None).prctl(4, 0)"
NO_TRACING = "setpriv", "--bounding-set", "-sys_ptrace"
# What comes before the launcher, and the program's first line.
SYSTEMS = {"no descriptors": (forbidding("pidfd_getfd", "kill"), "None"),
           "no inspection": (NO_TRACING, HIDE),
           "no listener": (forbidding("seccomp", "error"), "None")}


def start(machine, prefix, first, *options, db="data/*.db"):
    program = machine.spawn(*prefix, "bin/hiqlite", "run", "-c", "{}", *MOUNT, "--db", db, *options, "--", PYTHON, "-c", PYTHON_LOOP)
    assert ask(program, f"from fcntl import *; import threading; {first}") == "ok"
    return program


def is_free(machine, name):
    return subprocess.run(["flock", "-n", machine.path(name), "true"], check=False).returncode == 0


def lock_on_a_folder_has_one_holder(workspace):
    with image(workspace) as machine:
        os.makedirs(machine.path("data/sub"))
        for system, (prefix, first) in SYSTEMS.items():
            machine.write("log", "")
            program = start(machine, prefix, first)
            outside = os.open(machine.path("data"), os.O_RDONLY)
            fcntl.flock(outside, fcntl.LOCK_EX)
            # The innocent calls: a listing, and locks on a file there and on a folder elsewhere.
            assert ask(program, "fd = os.open('data', os.O_RDONLY); assert 'sub' in os.listdir('data'); "
                                "flock(open('data/file', 'w'), LOCK_EX); flock(os.open('bin', os.O_RDONLY), LOCK_SH)") == "ok", system
            assert system != "no descriptors" or WARNING not in machine.log()
            assert ask(program, "flock(fd, LOCK_SH | LOCK_NB)") == BUSY and WARNING in machine.log(), system
            # A close ends the wait of the launcher.
            assert ask(program, "os.close(fd)") == "ok"
            wait_until(lambda: waiters_at(machine.path("data")) == 0, "the end of the wait")
            assert ask(program, "fd = os.open('data', os.O_RDONLY); waiter = threading.Thread(target=flock, args=(fd, LOCK_EX)); "
                                "waiter.start()") == "ok"
            wait_until(lambda: waiters_at(machine.path("data")) == 2, "the thread and the launcher in their queues")
            os.close(outside)
            assert ask(program, f"waiter.join({PATIENCE}) or waiter.is_alive()") == "False", system
            assert ask(program, "os.listdir('data') and flock(other := os.open('data', os.O_RDONLY), LOCK_EX | LOCK_NB)") == BUSY
            assert not is_free(machine, "data") and is_free(machine, "data/sub")
            assert ask(program, "os.close(fd); os.close(other)") == "ok"
            wait_until(lambda: is_free(machine, "data"), "the end of the lock")
            again = "[(fd := os.open('data', os.O_RDONLY), flock(fd, LOCK_EX | LOCK_NB), os.close(fd)) for _ in range(200)] and None"
            assert ask(program, again) == "ok" and finish(program) == 0, system


def lock_ends_although_the_folder_stays_open(workspace):
    """With one open file it ends at once. The innocent folder keeps its lock, and has had as many looks."""
    with image(workspace) as machine:
        program = start(machine, forbidding("pidfd_getfd", "error"), "None")
        assert ask(program, "fd = os.open('data', os.O_RDONLY); flock(fd, LOCK_EX)") == "ok" and not is_free(machine, "data")
        assert ask(program, "flock(fd, LOCK_UN)") == "ok" and is_free(machine, "data")
        assert ask(program, "flock(fd, LOCK_SH); other = os.open('data', os.O_RDONLY); flock(other, LOCK_SH); flock(fd, LOCK_UN)") == "ok"
        assert ask(program, "os.mkdir('data/sub'); flock(os.open('data/sub', os.O_RDONLY), LOCK_SH)") == "ok" and not is_free(machine, "data")
        assert ask(program, "flock(other, LOCK_UN)") == "ok"
        wait_until(lambda: is_free(machine, "data"), "the end of the lock")
        outside = os.open(machine.path("data"), os.O_RDONLY)
        fcntl.flock(outside, fcntl.LOCK_EX)
        assert ask(program, "flock(fd, LOCK_EX | LOCK_NB)") == BUSY
        os.close(outside)
        wait_until(lambda: is_free(machine, "data"), "the end of the lock for a call that has failed")
        assert not is_free(machine, "data/sub")
        assert ask(program, "flock(fd, LOCK_EX | LOCK_NB)") == "ok" and not is_free(machine, "data") and finish(program) == 0


def check_names_a_lock_on_a_folder(workspace):
    with image(workspace) as machine:
        check = *forbidding("pidfd_getfd", "kill"), "bin/hiqlite", "run", "--check", *MOUNT, "--db", "data/*.db", "--"
        assert WARNING in machine.call(*check, "flock", "data", "sqlite3", "data/a.db", "VACUUM", code=1).stderr


def process_hides_while_it_has_a_lock(workspace):
    """The launcher has passed that lock on. Only an exclusive one can become the lock for all open files."""
    with image(workspace) as machine:
        for kind, answer in ("LOCK_EX", "ok"), ("LOCK_SH", "No locks available"):
            program = start(machine, NO_TRACING, "None")
            assert ask(program, f"fd, other = (os.open('data', os.O_RDONLY) for _ in '12'); flock(fd, {kind}); {HIDE}") == "ok"
            assert ask(program, "os.close(fd) if flock(open('file', 'w'), LOCK_EX) is None else 0") == answer
            assert not is_free(machine, "data") and finish(program) == 0
        assert "so a flock fails; give the launcher CAP_SYS_PTRACE" in machine.log()


COUNTS = ("[(fd := os.open('data', os.O_RDONLY), flock(fd, LOCK_EX), count := int(open('count').read()), os.listdir('data'), "
          "open('count', 'w').write(str(count + 1)), os.close(fd)) for _ in range(100)] and None")


def launchers_take_turns(workspace):
    with image(workspace) as machine:
        machine.write("count", "0")
        programs = [start(machine, *system) for system in [((), "None"), *SYSTEMS.values()]]
        for program in programs:
            assert ask(program, f'both = [threading.Thread(target=eval, args=("{COUNTS}", dict(globals()))) for _ in "12"]; '
                                "[each.start() for each in both]") == "ok"
        for program in programs:
            assert ask(program, f"[each.join({PATIENCE}) or each.is_alive() for each in both]") == "[False, False]"
        assert machine.text("count") == "800"
        assert [finish(program) for program in reversed(programs)] == [0] * 4


def lack_of_descriptors_is_named(workspace):
    with image(workspace) as machine:
        for system, (prefix, first) in SYSTEMS.items():
            machine.write("log", "")
            program = start(machine, ("prlimit", "--nofile=200", *prefix), first)
            assert ask(program, f"[os.mkdir(name := f'data/{system}{{at}}') or os.open(name, 0) for at in range(150)]") in (
                "Too many open files", "No locks available")
            assert "raise the launcher's hard limit" in machine.log() and "CAP_SYS_PTRACE" not in machine.log() and finish(program) == 0


def option_ends_a_reader_in_an_unknown_mode(workspace):
    """Both keep a lock on the empty file. Without the option, the innocent reader goes on."""
    tables = "one(db, 'SELECT count(*) FROM sqlite_master')"
    with image(workspace) as machine:
        spared, reader = (start(machine, NO_TRACING, HIDE, *options, db="app.db") for options in ([], ["--lost-write", "strict"]))
        for program, first in (spared, "BEGIN"), (reader, "PRAGMA locking_mode = EXCLUSIVE"):
            assert ask(program, f"db = connect(); db.executescript('{first}')") == "ok" and ask(program, tables) == "0"
        assert ask(spared, "os.system('sqlite3 app.db \"CREATE TABLE t(x)\"')") == "0"
        assert reader.wait(PATIENCE) == LOST_WRITE_STATUS
        wait_until(lambda: machine.log().count("cannot tell the locking mode") == 2, "the warning of each launcher")
        assert ask(spared, "db.execute('COMMIT')") == "ok" and ask(spared, tables) == "1" and finish(spared) == 0


LOCKS = prepared(need_mount, lock_on_a_folder_has_one_holder, process_hides_while_it_has_a_lock, launchers_take_turns,
                 lock_ends_although_the_folder_stays_open)
SCENES = scenes(slow=LOCKS + prepared(need_mount, check_names_a_lock_on_a_folder, lack_of_descriptors_is_named,
                                      option_ends_a_reader_in_an_unknown_mode),
                memory=True, threads=LOCKS)
