"""The verdict of `hiqlite run --check` is that of the real run: for what goes round the preload library, and for what only looks so."""
import contextlib
import os
import signal

from applications.deployment import need
from launching import HIQLITE, PYTHON, Machine, ask, finish
from test_reach import STATIC, build, rows, with_sources

# isort: split
from harness import read_proc, scenes, wait_until
from support.mount import need_mount

READ = "import sqlite3; print(*sqlite3.connect('app.db').execute('SELECT x FROM t').fetchone())"
HEADER = "assert open('app.db', 'rb').read(15) == b'SQLite format 3'\n"
WORKER = f"import subprocess, sys; subprocess.run([sys.executable, '-c', {READ!r}], env={{}}, check=True)"
MOUNT_ADVICE = "The mount serves such programs"
BOTH_WAYS = [], ["--db", "app.db"]
HARMLESS = f"""
import os, sqlite3, subprocess, sys, threading
os.stat("app.db"), os.chmod("app.db", 0o644), open("app.db", "r+b").close(), open("data/upload.txt").read()
subprocess.run("touch app.db && flock app.db sqlite3 app.db 'SELECT x FROM t'", shell=True, check=True)
def query():
    sqlite3.connect("app.db").execute("SELECT x FROM t").fetchall()
pool = [threading.Thread(target=query) for _ in range(8)]
[thread.start() for thread in pool], [thread.join() for thread in pool]
subprocess.run([sys.executable, "-c", {READ!r}], check=True)
db = sqlite3.connect("app.db", isolation_level=None)
db.executescript("PRAGMA mmap_size = 100000; ATTACH 'data/ann.db' AS ann; CREATE TABLE IF NOT EXISTS ann.u(x); VACUUM INTO 'copy.db'")
if os.fork() == 0:
    os._exit(db.execute("SELECT x - 7 FROM t").fetchone()[0])
assert os.wait()[1] == 0
db.executescript("PRAGMA main.journal_mode = WAL; UPDATE t SET x = 7")
sqlite3.connect("empty.db")
"""
# A cipher as SQLCipher's, between SQLite and the file. The first CLEAR bytes stay readable.
CIPHER = """
#include <sqlite3.h>
#include <unistd.h>
static void flip(char* bytes, ssize_t size, off_t at) { while (size-- > 0) bytes[size] ^= at + size < CLEAR ? 0 : 0x5a; }
static ssize_t get(int fd, char* bytes, size_t size, off_t at) { ssize_t got = pread(fd, bytes, size, at); flip(bytes, got, at); return got; }
static ssize_t put(int fd, char* bytes, size_t size, off_t at) {
  flip(bytes, size, at);
  ssize_t done = pwrite(fd, bytes, size, at);
  flip(bytes, size, at);
  return done;
}
__attribute__((constructor)) static void encrypt(void) {
  sqlite3_vfs* vfs = sqlite3_vfs_find(0);
  vfs->xSetSystemCall(vfs, "pread", (sqlite3_syscall_ptr)get), vfs->xSetSystemCall(vfs, "pread64", (sqlite3_syscall_ptr)get);
  vfs->xSetSystemCall(vfs, "pwrite", (sqlite3_syscall_ptr)put), vfs->xSetSystemCall(vfs, "pwrite64", (sqlite3_syscall_ptr)put);
  sqlite3_shutdown();
}
"""


def with_database(workspace):
    machine = Machine(workspace)
    machine.call("sqlite3", "app.db", "CREATE TABLE t AS SELECT 7 AS x")
    return machine


def check(machine, options, *words, code=0):
    return machine.hiqlite("run", "--check", *options, "--", *words, code=code).stderr


def readers_of_the_file(workspace):
    mapped = "import mmap; file = open('app.db', 'rb'); mmap.mmap(file.fileno(), 16, prot=mmap.PROT_READ)\n"
    query = "sqlite3 app.db 'SELECT x FROM t'"
    programs = [[PYTHON, "-c", HEADER + READ], [PYTHON, "-c", f"{READ}\n{mapped}"], ["sh", "-c", f"head -c 15 <app.db; {query}"],
                ["sh", "-c", f"{query}; cat app.db >app.bak"]]
    with with_database(workspace) as machine:
        for options in BOTH_WAYS:
            for program in programs:
                said = check(machine, options, *program, code=1)
                assert f"reads {machine.path('app.db')} as an ordinary file" in said and MOUNT_ADVICE in said, said
        check(machine, ["--db", "other.db"], "sh", "-c", f"cat app.db >app.bak; {query}; sqlite3 other.db VACUUM")
        assert "AssertionError" in machine.run(*programs[0], options=["--import"], code=1).stderr


def children_with_their_own_environment(workspace):
    with with_database(workspace) as machine:
        for options in BOTH_WAYS:
            for program in [PYTHON, "-c", f"{READ}\n{WORKER}"], ["env", "-u", "LD_PRELOAD", "sqlite3", "app.db", "SELECT x FROM t"]:
                said = check(machine, options, *program, code=1)
                assert "NOT reached: it runs without LD_PRELOAD" in said and MOUNT_ADVICE in said, said
        check(machine, ["--db", "other.db"], PYTHON, "-c", f"{WORKER}\nimport sqlite3; sqlite3.connect('other.db').execute('VACUUM')")
        assert "file is not a database" in machine.run(PYTHON, "-c", f"{READ}\n{WORKER}", options=["--import"], code=1).stderr


def encrypted_files(workspace):
    with with_sources(workspace) as machine:
        machine.write("cipher.c", CIPHER)
        for clear in 0, 32:
            program = build(machine, "program", "cipher.c", f"-DCLEAR={clear}", "-lsqlite3")
            for options in BOTH_WAYS:
                said = check(machine, options, program, code=1)
                assert "app.db is not a plain SQLite file" in said and MOUNT_ADVICE not in said, said
            check(machine, ["--db", "other.db"], "sh", "-c", f"{program} && sqlite3 other.db VACUUM")
            os.remove(machine.path("app.db"))


def harmless_uses(workspace):
    with with_database(workspace) as machine:
        os.mkdir(machine.path("data"))
        machine.write("data/upload.txt", "no database")
        for options in [], ["--db", "app.db", "--db", "data/"]:
            said = check(machine, options, PYTHON, "-c", HARMLESS)
            assert "Result: ready. " in said and "incomplete" not in said and "mount" not in said.replace(machine.folder, ""), said
            os.remove(machine.path("copy.db"))


def unrelated_process(workspace):
    with with_database(workspace) as machine:
        launcher = machine.start_sql(options=["--check"])
        assert ask(launcher, "SELECT x FROM t") == "[(7,)]"
        machine.call(PYTHON, "-c", HEADER + READ)
        assert finish(launcher) == 0, machine.log()


def program_runs_as_usual(workspace):
    """The tracer passes signals on, lets a stopped process stay stopped, and leaves a daemon running."""
    script = 'trap "echo trapped" USR1; kill -USR1 $$; echo $$; kill -STOP $$; sqlite3 app.db VACUUM; exec 3<&0; (read line <&3; echo $line) &'
    with with_database(workspace) as machine:
        launcher = machine.start("sh", "-c", script, options=["--check"])
        assert launcher.stdout.readline() == "trapped\n"
        shell = int(launcher.stdout.readline())
        wait_until(lambda: read_proc(f"/proc/{shell}/stat").split()[2] in "tT", "the shell to stop")
        assert "the program opens" not in machine.log()
        with contextlib.suppress(ProcessLookupError):  # a stop for the tracer looks the same, so one signal may come too early
            wait_until(lambda: os.kill(shell, signal.SIGCONT) or launcher.poll() is not None, "the shell to end")
        assert launcher.wait() == 0 and ask(launcher, "alive") == "alive"
        assert "cannot run ./missing" in check(machine, [], "./missing", code=127)
        assert "Result" not in check(machine, [], "./app.db", code=126)


def without_tracing(workspace):
    """A process has one tracer at most, so the inner check has none. It also takes the notes away from the outer one."""
    with with_database(workspace) as machine:
        said = check(machine, [], HIQLITE, "run", "--check", "--", PYTHON, "-c", READ, code=1)
        inner, _, outer = said.partition("Result: ready. ")
        assert "The check is incomplete: the system refuses ptrace" in inner and "no SQLite was found" in outer, said


def static_programs(workspace):
    need_mount()
    with with_sources(workspace) as machine:
        program = build(machine, "fully", "-static", *STATIC)
        for options in BOTH_WAYS:
            for said in check(machine, options, program), check(machine, [*options, "--mount"], "sh", "-c", program):
                assert f"fully: reached through the mount\n  opens {machine.path('app.db')}\nResult: ready, through the mount" in said, said
            said = check(machine, options, "sh", "-c", f"sqlite3 app.db VACUUM; {program}", code=1)
            assert "fully statically" in said and "add --mount" in said, said
        assert "has not opened other.db" in check(machine, ["--db", "other.db"], program, code=1)
        os.remove(machine.path("app.db"))
        machine.run(program)
        assert rows(machine) == 1


def go_program_with_a_stub_of_the_c_driver(workspace):
    """Without cgo, mattn/go-sqlite3 is a stub beside the real driver. Empty modules stand for both."""
    need_mount()
    drivers = "github.com/ncruces/go-sqlite3", "github.com/mattn/go-sqlite3"
    main = 'func main() { text, _ := os.ReadFile("app.db"); os.Stdout.Write(text[:15]) }'
    with with_database(workspace) as machine:
        for at, driver in enumerate(drivers):
            os.makedirs(machine.path(str(at)))
            machine.write(f"{at}/go.mod", f"module {driver}\n")
            machine.write(f"{at}/driver.go", 'package driver\nfunc init() { print("") }\n')
        machine.write("go.mod", "module server\n" + "".join(f"require {name} v1.0.0\nreplace {name} => ./{at}\n" for at, name in enumerate(drivers)))
        machine.write("main.go", 'package main\nimport "os"\n' + "".join(f'import _ "{name}"\n' for name in drivers) + main)
        machine.call(need("go", "go"), "build", "-buildvcs=false", "-o", "server", ".", CGO_ENABLED="0", GOPROXY="off")
        assert machine.run("./server", options=["--import"]).stdout == "SQLite format 3"


def as_the_mount_would_serve_it(workspace):
    need_mount()
    program = [PYTHON, "-c", f"{HEADER}{READ}\n{WORKER}"]
    with with_database(workspace) as machine:
        for options in BOTH_WAYS:
            assert "ready, through the mount" in check(machine, [*options, "--mount"], *program)
            assert "file locks" in check(machine, [*options, "--mount"], "sqlite3", "file:app.db?nolock=1", "SELECT x FROM t", code=1)
        assert "no such function" in check(machine, ["--mount"], "sqlite3", "app.db", "SELECT hql_version()", code=1)
        assert machine.run(*program, options=["--mount", "--import"]).stdout == "7\n7\n"
        assert "not ready" in check(machine, ["--mount"], "sh", "-c", "sqlite3 app.db 'SELECT x FROM t'; true", code=1)
    with with_sources(workspace, "encrypted") as machine:
        machine.write("cipher.c", CIPHER)
        assert "not a plain SQLite file" in check(machine, ["--mount"], build(machine, "program", "cipher.c", "-DCLEAR=0", "-lsqlite3"), code=1)


def what_the_mount_refuses(workspace):
    """Each program works on its plain files. What the check calls ready works on the mount."""
    need_mount()
    prelude = ("import mmap, os, shutil, socket, sqlite3\n"
               "def sql(script, name='data/app.db'):\n"
               "    db = sqlite3.connect('file:' + name, uri=True); db.executescript(script); return db\n")
    read, write, exclusive = "sql('SELECT * FROM t')", "UPDATE t SET x = x + 1", "PRAGMA locking_mode = EXCLUSIVE"
    single, folder = ["--db", "data/app.db"], ["--db", "data/*.db"]
    maps = "shutil.copy('/bin/true', 'data/store'); mmap.mmap(os.open('data/store', os.O_RDWR), 0"
    refused = [
        (single, f"sql('{exclusive};{write}').close()", "EXCLUSIVE"),
        (single, f"db = sql('PRAGMA journal_mode = DELETE;{exclusive};SELECT * FROM t')", "EXCLUSIVE"),
        (single, "db = sql('PRAGMA journal_mode = WAL;PRAGMA locking_mode = ' + 'EVISULCXE'[::-1] + ';DELETE FROM t')", "EXCLUSIVE"),
        (single, "sql('SELECT * FROM t', 'data/app.db?vfs=unix-excl')", "unix-excl"),
        (single, f"{read}.close(); sql('SELECT * FROM t', 'data/app.db?nolock=1')", "nolock=1"),
        (single, f"{read}.close(); shutil.copy('template', 'data/app.db')", "as to an ordinary file"),
        (single, f"{read}.close(); os.remove('data/app.db')", "deletes, renames"),
        (single, f"{read}.close(); os.replace('template', 'data/app.db')", "deletes, renames"),
        (single, f"{read}.close(); os.rename('data', 'old')", "renames the folder"),
        (single, f"{read}.close(); mmap.mmap(os.open('data/app.db', os.O_RDWR), 0)", "shared memory"),
        (["--db", "data/new.db"], "sql('ATTACH \"template\" AS o;BEGIN;CREATE TABLE t(x);DELETE FROM o.t;COMMIT', 'data/new.db')",
         "two transactions"),
        (single, "sql('PRAGMA page_size = 512;VACUUM')", "page size"),
        (["--db", "site/app.db"], "os.system('mkdir site') == 0 or exit(1)", "If an installer wants to create it"),
        (folder, f"{read}; shutil.copy('data/app.db', 'data/copy.db')", "Give --import"),
        (folder, f"{read}; {maps})", "makes a shared mapping of"),
        (folder, f"{read}; os.mkfifo('data/pipe')", "creates the pipe"),
        (folder, f"{read}; os.system('tar --one-file-system -cf /dev/null .')", "would leave it out"),
        (["--db", "data/new.db"], "shutil.copy('template', 'data/new.db'); sql('SELECT * FROM t', 'data/new.db')", "adopt it with --import"),
        (["--db", "data/new.db"], "open('data/new.db', 'x'); sql('VACUUM', 'data/new.db')", "O_EXCL"),
        (["--db", "data/new.db"], "sql('PRAGMA journal_mode = OFF;CREATE TABLE t AS SELECT randomblob(5000000)', 'data/new.db')", "page cache"),
        (folder, f"{read}; open('note', 'w').close(); os.rename('note', 'data/note')", "two file systems"),
        (folder, f"{read}; socket.socket(socket.AF_UNIX).bind('data/socket')", "creates the socket"),
    ]
    served = [
        (folder, f"{read}; os.system('flock data true')"),
        (single, f"{read}; {maps})"),
        (folder, f"{read}; {maps}, mmap.MAP_PRIVATE); "
                 "sql('PRAGMA journal_mode = WAL;PRAGMA mmap_size = 99999;CREATE TABLE t(x);PRAGMA wal_checkpoint;SELECT * FROM t', 'data/local')"),
        (single, f"sql('ATTACH \"template\" AS o;BEGIN;{write};DELETE FROM o.t;COMMIT'); os.system('tar --one-file-system -cf /dev/null .')"),
        (["--db", "site/app.db"], "os.makedirs('site', exist_ok=True); sql('VACUUM', 'site/app.db')"),
        (folder, f"{read}; os.system('tar -cf all.tar data; tar -xf all.tar -O >/dev/null; mv all.tar data')"),
        (single, f"a, b = sql('PRAGMA journal_mode = WAL;{write}'), sql('{write};PRAGMA wal_checkpoint'); a.close(); b.close()"),
        (single, f"db = sql('PRAGMA journal_mode = MEMORY;PRAGMA mmap_size = 99999;{write};VACUUM;BEGIN;SELECT * FROM t')"),
        (single, f"db = sql('BEGIN EXCLUSIVE;{write};COMMIT;PRAGMA locking_mode = NORMAL'); "
                 "shutil.copytree('data', 'copy'); os.remove('copy/app.db')"),
        (single, f"{read}; os.rename('template', 'data/other'); socket.socket(socket.AF_UNIX).bind('data/socket')"),
        (folder, "open('data/new.db', 'x'); sql('CREATE TABLE t(x)', 'data/new.db'); open('data/a', 'w'); os.rename('data/a', 'data/b')"),
    ]
    for at, (options, program, *objection) in enumerate(refused + served):
        with Machine(workspace, f"machine{at}") as machine:
            prepare = "sh", "-ec", "rm -rf copy data; mkdir data; cp seed template; cp seed data/app.db"
            machine.call("sqlite3", "seed", "CREATE TABLE t AS SELECT 7 AS x")
            machine.call(*prepare)
            said = check(machine, [*options, "--mount"], PYTHON, "-c", prelude + program, code=len(objection))
            assert (objection or ["ready, through the mount"])[0] in said.partition("Result: ")[2] and "Traceback" not in said, (program, said)
            if not objection:
                machine.call(*prepare)
                machine.hiqlite("run", *options, "--mount", "--import", "--", PYTHON, "-c", prelude + program)


def obstacles_of_the_mount(workspace):
    with with_database(workspace) as machine:
        options = ["--db", "app.db", "--allow-reset"]
        assert "--allow-reset" in check(machine, [*options, "--mount"], "touch", "started", code=1)
        said = check(machine, options, PYTHON, "-c", HEADER + READ, code=1)
        assert "--allow-reset" in said.partition(MOUNT_ADVICE)[2] and "add --mount" not in said, said
        assert not os.path.exists(machine.path("started"))


def machine_without_the_device(workspace):
    need_mount()
    hidden = ["unshare", "--mount", *(["--map-root-user"] if os.geteuid() else []), "sh", "-c", 'mount -t tmpfs none /dev && exec "$@"', "sh"]
    with with_database(workspace) as machine:
        for options in ["--mount"], []:
            said = machine.call(*hidden, HIQLITE, "run", "--check", *options, "--", PYTHON, "-c", HEADER + READ, code=1).stderr
            assert "/dev/fuse" in said and "add --mount" not in said, said


SCENES = scenes(encrypted_files, unrelated_process, program_runs_as_usual, without_tracing, obstacles_of_the_mount, machine_without_the_device,
                slow=(readers_of_the_file, children_with_their_own_environment, harmless_uses, static_programs, as_the_mount_would_serve_it,
                      what_the_mount_refuses), outside=(go_program_with_a_stub_of_the_c_driver,))
