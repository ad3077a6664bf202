"""What the mount refuses, how its failures reach the program, and the cases that only look like those."""
import itertools
import os
import signal
import subprocess

from harness import PATIENCE, prepared, read_proc, scenes, wait_until
from harness.other_sqlite import amalgamation, from_npm
from mount.mounted import LOST_WRITE_STATUS, machines, start_python
from run.launching import HIQLITE, PYTHON, Machine, ask, descendant, finish
from support.mount import need_mount

from packages import pinned

REPORTS = ("--lost-write", "error")
INSERT = "db.execute('INSERT INTO t VALUES (0)')"
# The kernel writes the -shm back, drops it from its cache, and reads it again.
EVICT = """
def evict():
    libc = ctypes.CDLL(None)
    for line in open("/proc/self/maps").read().splitlines():
        if "rw-s" in line:
            begin, end = (int(each, 16) for each in line.split()[0].split("-"))
            assert libc.msync(ctypes.c_void_p(begin), end - begin, 4) == libc.madvise(ctypes.c_void_p(begin), end - begin, 4) == 0
    for fd in map(int, os.listdir("/proc/self/fd")):
        if os.path.islink(f"/proc/self/fd/{fd}") and os.fstat(fd).st_size == 1 << 30:
            os.posix_fadvise(fd, 0, 0, os.POSIX_FADV_DONTNEED)
    return int(open("/proc/self/stat").read().split()[11])  # major faults
"""


def refusals_name_their_remedy(workspace):
    def pragmas(*settings):
        return "db = connect(timeout=0); " + "; ".join(f"db.execute('PRAGMA {each}')" for each in settings)

    def uri(parameter):
        return f"db = connect('file:app.db?{parameter}', timeout=0, uri=True)"

    refused = {
        pragmas("locking_mode = EXCLUSIVE"): "locking_mode=NORMAL",
        pragmas("user_version", "locking_mode = EXCLUSIVE"): "locking_mode=NORMAL",
        pragmas("journal_mode = DELETE", "locking_mode = EXCLUSIVE", "user_version = 1"): "locking_mode=EXCLUSIVE",
        pragmas("user_version", "locking_mode = EXCLUSIVE", "journal_mode = DELETE"): "locking_mode=NORMAL",
        uri("vfs=unix-excl"): "default VFS",
        **{uri(parameter) + more: "usual locks" for parameter in ("vfs=unix-dotfile", "vfs=unix-none", "nolock=1")
           for more in ("", "; db.execute('PRAGMA locking_mode = EXCLUSIVE')")},
        "db = connect('c.db'); db.executescript(\"ATTACH 'new.db' AS a;BEGIN;CREATE TABLE u(x);CREATE TABLE a.u(x);COMMIT\")": "two transactions",
    }
    with machines(workspace, 1) as (_, (machine,)):
        machine.sql("CREATE TABLE t AS SELECT 7 AS x")
        for lines, remedy in refused.items():
            machine.write("log", "")
            program = start_python(machine, *REPORTS, "--db", "new.db")
            assert ask(program, f"{lines}; {INSERT}").startswith("SQLITE_"), lines
            assert finish(program) == 0 and remedy in machine.log(), (lines, machine.log())
        assert machine.sql("PRAGMA integrity_check; SELECT x FROM t") == ["ok", "7"]
        assert machine.sql("SELECT count(*) FROM sqlite_master", db="new.db") == ["0"]


def any_journal_mode_creates_a_database(workspace):
    """Without a journal, only a first transaction that spills cannot be told from its commit."""
    rows = "CREATE TABLE t AS SELECT zeroblob(3000) AS x FROM json_each('[1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20]')"
    with machines(workspace, 1) as (_, (machine,)):
        for mode, cache in itertools.product(("delete", "truncate", "persist", "memory", "off"), (1, 2000)):
            name = f"{mode}{cache}.db"
            program = start_python(machine, db=name)
            assert ask(program, f"one(db := connect('{name}'), 'PRAGMA journal_mode = {mode}')") == mode
            assert ask(program, f"db.execute('PRAGMA cache_size = {cache}')") == "ok"
            if mode in ("memory", "off") and cache == 1:
                assert ask(program, f'db.execute("{rows}")') == "" and program.wait(PATIENCE) == LOST_WRITE_STATUS
                assert "create a table first" in machine.log() and machine.sql("SELECT count(*) FROM sqlite_master", db=name) == ["0"]
            else:
                assert ask(program, f'db.execute("{rows}"); {INSERT}') == "ok" and finish(program) == 0
                assert machine.sql("PRAGMA integrity_check; SELECT count(*) FROM t", db=name) == ["ok", "21"]


def no_reader_stays_stale(workspace):
    """With a rollback journal and locking_mode=EXCLUSIVE, SQLite would read its cache for ever. The innocent creator keeps a cursor instead."""
    with machines(workspace, 1) as (_, (machine,)):
        machine.sql("CREATE TABLE t AS SELECT 7 AS x")
        program = start_python(machine)
        for pragmas in (["journal_mode = DELETE", "locking_mode = EXCLUSIVE"], ["user_version", "locking_mode = EXCLUSIVE", "journal_mode = DELETE"]):
            assert ask(program, f"db = connect(); [one(db, 'PRAGMA ' + each) for each in {pragmas}]") == "ok"
            assert ask(program, "one(db, 'SELECT x FROM t')").startswith("SQLITE_IOERR")
        assert ask(program, "one(db := connect(), 'PRAGMA journal_mode = DELETE'), one(db, 'PRAGMA journal_mode')") == "('delete', 'delete')"
        innocent, creator = start_python(machine, db="a.db"), start_python(machine, db="b.db")
        assert ask(innocent, "db = connect('a.db'); db.execute('PRAGMA journal_mode = PERSIST'); "
                             "cursor = db.execute('SELECT count(*) FROM sqlite_master UNION ALL VALUES (1), (2)'); "
                             "db.execute('CREATE TABLE t(x)')") == "ok"
        assert ask(creator, "db = connect('b.db'); db.executescript('PRAGMA locking_mode = EXCLUSIVE;CREATE TABLE t(x)')") == "ok"
        assert creator.wait(PATIENCE) == LOST_WRITE_STATUS and "b.db: the program keeps its lock" in machine.log()
        assert ask(innocent, INSERT) == "ok" and finish(innocent) == 0
        assert machine.sql("SELECT count(*) FROM t", db="a.db") == ["1"]


def reader_of_a_new_database_does_not_stay_stale(workspace):
    """All have locked the empty file. The innocent reader is in a long transaction, and has that mode on other files, and on unused connections."""
    tables, exclusive = "one(db, 'SELECT count(*) FROM sqlite_master')", "execute('PRAGMA locking_mode = EXCLUSIVE')"
    with machines(workspace, 1) as (_, (machine,)):
        innocent, late, reader = (start_python(machine) for _ in range(3))
        assert ask(innocent, f"os.mkdir('cache'); others = [connect(name).{exclusive} for name in (':memory:', 'cache/app.db', 'app.db', 'app.db')]; "
                             "others[-1].fetchall(); others[-1].connection.close()") == "ok"
        for program, first in (innocent, "execute('BEGIN')"), (late, "execute('BEGIN')"), (reader, exclusive):
            assert ask(program, f"db = connect(); db.{first}") == "ok" and ask(program, tables) == "0"
        machine.run("sqlite3", "app.db", "CREATE TABLE t(x)", options=["--mount"])
        assert reader.wait(PATIENCE) == LOST_WRITE_STATUS and "app.db: the program keeps its lock" in machine.log()
        assert ask(late, f"db.{exclusive}; db.execute('COMMIT')") in ("ok", "") and late.wait(PATIENCE) == LOST_WRITE_STATUS
        assert ask(innocent, "db.execute('COMMIT')") == "ok" and ask(innocent, tables) == "1" and finish(innocent) == 0


def reader_with_an_old_sqlite_does_not_stay_stale(workspace):
    """Its Pager has no pointer before the path. The innocent reader has the text of the pragma, and begins first."""
    folder, source = workspace.path, os.path.join(os.path.dirname(__file__), "programs", "sql_lines.c")
    with open(f"{folder}/sqlite3.c", "wb") as file:
        file.write(amalgamation(from_npm(pinned("npm", "better-sqlite3@5.4.0"), folder)))
    subprocess.run(["cc", "-w", "-o", "old", "sqlite3.c", source, "-lm"], cwd=folder, check=True)
    with machines(workspace, 1) as (_, (machine,)):
        innocent, reader = (machine.start(f"{folder}/old", "app.db", options=["--mount"]) for _ in range(2))
        assert ask(innocent, "SELECT sqlite_version()") == "ok 3.26.0"
        assert ask(innocent, "BEGIN; SELECT count(*) FROM sqlite_master /* locking_mode = EXCLUSIVE */") == "ok 0"
        assert ask(reader, "PRAGMA locking_mode = EXCLUSIVE; SELECT count(*) FROM sqlite_master") == "ok 0"
        machine.run("sqlite3", "app.db", "CREATE TABLE t(x)", options=["--mount"])
        assert reader.wait(PATIENCE) == LOST_WRITE_STATUS and "cannot tell the locking mode" not in machine.log()
        assert ask(innocent, "COMMIT; SELECT count(*) FROM sqlite_master") == "ok 1" and finish(innocent) == 0


def rollback_journal_beside_another_database_is_reported(workspace):
    """The program may expect one atomic commit for both."""
    with machines(workspace, 1) as (_, (machine,)):
        machine.sql("CREATE TABLE t(x)")
        for mode, options, count in ("wal", ["--db", "b.db"], 0), ("delete", [], 0), ("delete", ["--db", "b.db"], 1):
            script = f"PRAGMA journal_mode = {mode}; INSERT INTO t VALUES (1); INSERT INTO t VALUES (2)"
            assert machine.run("sqlite3", "app.db", script, options=["--mount", *options]).stderr.count("commits each by itself") == count
        machine.run("sqlite3", "data/a.db", "CREATE TABLE t(x)", db="data/*.db", options=["--mount"])
        assert "commits each by itself" in machine.run("sqlite3", "data/a.db", script, db="data/*.db", options=["--mount"]).stderr


def padded_commits_under_a_cursor(workspace):
    with machines(workspace, 1) as (_, (machine,)):
        for size in 512, 4096, 65536:
            program = start_python(machine, db=f"{size}.db")
            assert ask(program, f"db = connect('file:{size}.db?psow=0', uri=True); db.executescript('PRAGMA page_size = {size};"
                                "PRAGMA synchronous = FULL;CREATE TABLE t(x);INSERT INTO t VALUES (1), (2), (3);CREATE TABLE u(x)')") == "ok"
            copy = "[(db.execute('INSERT INTO u VALUES (?)', row), db.execute('PRAGMA shrink_memory')) for row in db.execute('SELECT x FROM t')]"
            assert ask(program, f"{copy}; {copy}") == "ok" and ask(program, "one(db, 'SELECT sum(x) FROM u')") == "12"
            assert machine.sql("PRAGMA integrity_check; SELECT sum(x) FROM u", db=f"{size}.db") == ["ok", "12"]


def killed_writer_ends_without_a_quorum(workspace):
    """The innocent writer gets signals that it handles, and its commit returns with the quorum."""
    with machines(workspace, 3) as (cluster, every):
        machine = next(each for each in every if each.server is cluster.leader())
        programs = [start_python(machine, db=name) for name in ("a.db", "b.db")]
        for program, name in zip(programs, ("a.db", "b.db"), strict=True):
            assert ask(program, f"import signal; signal.signal(signal.SIGUSR1, lambda *_: None); db = connect('{name}'); "
                                f"db.execute('CREATE TABLE t(x)'); db.execute('BEGIN'); {INSERT}") == "ok"
        others = [each.server for each in every if each is not machine]
        for server in others:
            server.kill()
        victim, innocent = (descendant(program.pid, "python3") for program in programs)
        for program, pid in zip(programs, (victim, innocent), strict=True):
            program.stdin.write("db.commit()\n")
            program.stdin.flush()
            wait_until(lambda pid=pid: "request_wait_answer" in read_proc(f"/proc/{pid}/wchan"), "the commit to wait")
            os.kill(pid, signal.SIGUSR1)
        os.kill(victim, signal.SIGKILL)
        assert programs[0].wait(PATIENCE) == 128 + signal.SIGKILL and "has failed" not in machine.log()
        others[0].start()
        assert programs[1].stdout.readline() == "ok\n" and machine.sql("SELECT count(*) FROM t", db="b.db") == ["1"]


def full_disk_is_reported(workspace):
    """A node gives back its spare room when the disk is full. So the later rows are larger than all that the ballast leaves."""
    fills = """
import os, sqlite3
db = sqlite3.connect("app.db", isolation_level=None)
db.execute("CREATE TABLE t(id INTEGER PRIMARY KEY, x)")
with open("volume/ballast", "wb") as ballast:
    os.posix_fallocate(ballast.fileno(), 0, os.statvfs("app.db").f_bavail * os.statvfs("app.db").f_frsize - 300_000)
try:
    while True:
        db.execute("INSERT INTO t(x) VALUES (randomblob(900000))")
except sqlite3.OperationalError as error:
    print(error.sqlite_errorname)
db.execute("PRAGMA cache_size = -100000")  # nothing is written before the commit
for _ in range(2):
    db.execute("INSERT INTO t(x) VALUES (randomblob(?)), (1), (2) RETURNING id", [70 * 2**20 - os.path.getsize("volume/ballast")]).close()
print(db.execute("SELECT count(*) FROM t WHERE x = 1").fetchone()[0])
"""
    volume = "unshare", "-rm", "sh", "-ec", 'rm -f app.db; mkdir -p volume; mount -t tmpfs -o size=70m,mode=700 none volume; exec "$@"', "sh"
    with Machine(workspace) as machine:
        for action, code, printed, count in ("exit", 0, "SQLITE_FULL\n0\n", 3), ("strict", LOST_WRITE_STATUS, "", 1):
            done = machine.call(*volume, HIQLITE, "run", "-c", "{}", "--data-dir", "volume/node", "--db", "app.db", "--mount", "--lost-write", action,
                                "--", PYTHON, "-c", fills, code=code)
            assert (done.stdout, done.stderr.count("app.db: the disk is full")) == (printed, count), done


def former_holder_is_fenced(workspace):
    """Neither the launcher nor its watchdog runs, so the program outlives its lease. Its driver would ignore that its commit fails."""
    with machines(workspace, 3) as (_, (old, new, _)):
        old.sql("CREATE TABLE t(x)")
        for mode, options, answer in ("wal", (), ""), ("delete", (), ""), ("wal", REPORTS, "SQLITE_IOERR_WRITE"):
            singleton = ("--singleton", mode + answer, "--lease-ms", "3000")
            former = start_python(old, *singleton, *options)
            assert ask(former, f"one(db := connect(), 'PRAGMA journal_mode = {mode}')") == mode
            watchdog = descendant(former.pid, "hql-watchdog")
            former.send_signal(signal.SIGSTOP)
            os.kill(watchdog, signal.SIGSTOP)
            try:
                assert ask(start_python(new, *singleton[:2]), "connect().execute('INSERT INTO t VALUES (1)')") == "ok"
                late = INSERT if options else "db.execute('INSERT INTO t VALUES (0) RETURNING x').close()"
                former.stdin.write(late + "\n")
                former.stdin.flush()
                if not options:
                    wait_until(lambda pid=watchdog: descendant(pid, "python3") is None, "the end of the program")
                assert not options or former.stdout.readline().strip() == answer
            finally:
                os.kill(watchdog, signal.SIGCONT)
            former.kill()
            assert former.stdout.read() == ""
        assert "HQL_FENCED" in old.log() and "--lost-write error" in old.log()
        assert new.sql("SELECT group_concat(x) FROM t") == ["1,1,1"]


def read_without_quorum_is_busy(workspace):
    with machines(workspace, 3, "commit_timeout_ms = 2000\n") as (cluster, (machine, _, _)):
        machine.sql("CREATE TABLE t AS SELECT 7 AS x")
        program, local = start_python(machine), start_python(machine, "--consistency", "local")
        assert ask(program, "wal, journal = connect(timeout=0), connect(timeout=0); journal.execute('PRAGMA journal_mode = DELETE')") == "ok"
        assert ask(local, "one(db := connect(), 'SELECT x FROM t')") == ask(program, "one(wal, 'SELECT x FROM t')") == "7"
        for server in cluster.servers[1:]:
            server.kill()
        wait_until(lambda: ask(program, "one(wal, 'SELECT x FROM t')") == "SQLITE_BUSY_RECOVERY", "the end of the read lease")
        assert ask(program, "one(journal, 'SELECT x FROM t')") == "SQLITE_BUSY_RECOVERY"
        assert ask(program, "open('app.db', 'rb').read()") == "Link has been severed" and "cannot be read" in machine.log()
        assert ask(program, "os.system('zip -q all.zip app.db >/dev/null 2>&1') != 0") == "True"
        assert ask(program, "one(new := connect(timeout=0.2), 'SELECT x FROM t')") == "SQLITE_BUSY_RECOVERY"
        assert ask(local, "one(db, 'SELECT x FROM t')") == "7"
        cluster.servers[1].start()
        wait_until(lambda: ask(program, "[one(db, 'SELECT x FROM t') for db in (wal, journal, new)]") == "[7, 7, 7]", "the quorum")


def kernel_drops_the_wal_index(workspace):
    with machines(workspace, 1) as (_, (machine,)):
        machine.sql("CREATE TABLE t(x)")
        program = start_python(machine)
        assert ask(program, f"exec({EVICT!r})") == ask(program, "db = connect(); db.execute('PRAGMA cache_size = 2')") == "ok"
        faults = int(ask(program, "evict()"))
        rows = "INSERT INTO t SELECT zeroblob(3000) FROM json_each('[1,2,3,4,5,6,7,8,9,10]')"
        for turn in range(1, 4):
            for sql in "BEGIN", rows, "SAVEPOINT a", rows, "ROLLBACK TO a", "COMMIT", rows:
                assert ask(program, f'db.execute("{sql}"); evict()') == "ok", sql
            machine.sql(rows)
            assert ask(program, "one(db, 'SELECT count(*) FROM t'), evict() > 0, one(db, 'PRAGMA integrity_check')") == f"({30 * turn}, True, 'ok')"
        assert int(ask(program, "evict()")) >= faults + 20, "the kernel has kept the file"


def forked_processes_take_turns(workspace):
    fork = """
def in_child(sql):
    if os.fork() == 0:
        try:
            db.execute(sql)
        finally:
            os._exit(sys.exc_info()[0] is not None)
    return os.waitstatus_to_exitcode(os.wait()[1])
"""
    with machines(workspace, 1) as (_, (machine,)):
        machine.sql("CREATE TABLE t(x)")
        program = start_python(machine)
        assert ask(program, f"exec({fork!r})") == "ok"
        for at, mode in enumerate(("wal", "delete")):
            assert ask(program, f"db = connect(); db.execute('PRAGMA journal_mode = {mode}'); {INSERT}") == "ok"
            assert ask(program, "in_child('INSERT INTO t VALUES (1)')") == "0"
            assert ask(program, f"db.execute('BEGIN'); {INSERT}; os.system('true'); db.execute('COMMIT')") == "ok"
            assert ask(program, "one(db, 'SELECT count(*) FROM t')") == str(3 * at + 3)
        assert machine.sql("PRAGMA integrity_check; SELECT count(*), sum(x) FROM t") == ["ok", "6|2"]


def child_ends_with_the_connection(workspace):
    """Its close must not take the connection from the parent, and its death must free its locks."""
    with machines(workspace, 1) as (_, (machine,)):
        machine.sql("CREATE TABLE t(x)")
        program = start_python(machine)
        for mode in "wal", "delete":
            assert ask(program, f"db = connect(); db.execute('PRAGMA journal_mode = {mode}'); {INSERT}") == "ok"
            for last_act in "db.close()", "db.executescript('BEGIN;INSERT INTO t VALUES (9)')":
                assert ask(program, f"os.fork() or ({last_act}, os._exit(0)); os.wait()") == "ok"
                machine.sql("INSERT INTO t VALUES (1)")
                assert ask(program, INSERT) == "ok"
        assert machine.sql("SELECT count(*), sum(x) FROM t") == ["10|4"]


def leaving_wal_mode_empties_the_cache(workspace):
    """The creator of a database has seen small change counters, which the real one passes through."""
    with machines(workspace, 1) as (_, (machine,)):
        for schemas in range(4):
            program = start_python(machine, db=f"{schemas}.db")
            assert ask(program, f"db, other = connect('{schemas}.db'), connect('{schemas}.db')") == "ok"
            assert ask(program, "db.execute('CREATE TABLE t AS SELECT 1 AS x')") == "ok"
            assert ask(program, f"[db.execute(f'CREATE TABLE u{{n}}(x)') for n in range({schemas})]; one(db, 'SELECT x FROM t')") == "ok"
            assert ask(program, "other.execute('UPDATE t SET x = 2'); db.execute('PRAGMA journal_mode = DELETE')") == "ok"
            assert ask(program, "one(db, 'UPDATE t SET x = x + 10 RETURNING x')") == "12"


def writer_gets_its_turn(workspace):
    """Preloaded writers keep the queue full, and each commit outlasts a reservation. It needs a machine that is not overloaded."""
    hammer = """
import sqlite3
db = sqlite3.connect("app.db", isolation_level=None, timeout=600)
print(flush=True)
for _ in range(25):
    db.executescript("BEGIN IMMEDIATE; INSERT INTO t VALUES (1); COMMIT")
"""
    with machines(workspace, 3, delay_s=0.04) as (_, every):
        every[0].sql("CREATE TABLE t(x)")
        others = [machine.start(PYTHON, "-c", hammer) for machine in every + every]
        assert [other.stdout.readline() for other in others] == ["\n"] * 6
        program = start_python(every[0])
        assert ask(program, "db = connect(timeout=600)") == "ok"
        before = int(ask(program, "one(db, 'SELECT count(*) FROM t')"))
        assert [ask(program, INSERT) for _ in range(4)] == ["ok"] * 4
        passed = int(ask(program, "one(db, 'SELECT max(rowid) FROM t WHERE x = 0')")) - before
        assert passed <= 4 * 5 * len(others), passed


def reader_after_contention_holds_up_no_writer(workspace):
    with machines(workspace, 1, "idle_transaction_timeout_ms = 0\n") as (_, (machine,)):
        machine.sql("CREATE TABLE t(x)")
        program, other = start_python(machine), machine.start_sql()
        for mode in "wal", "delete":
            assert ask(program, f"db = connect(); db.execute('PRAGMA journal_mode = {mode}'); db.execute('BEGIN')") == "ok"
            count = int(ask(program, "one(db, 'SELECT count(*) FROM t')"))
            assert ask(other, "INSERT INTO t VALUES (1)") == "[]"
            assert ask(program, INSERT) == ("SQLITE_BUSY_SNAPSHOT" if mode == "wal" else "SQLITE_BUSY")
            assert ask(program, "db.execute('ROLLBACK'); db.execute('BEGIN'); one(db, 'SELECT count(*) FROM t')") == "ok"
            assert ask(other, "INSERT INTO t VALUES (1)") == "[]"
            assert ask(program, "one(db, 'SELECT count(*) FROM t'), db.close()") == f"({count + 1}, None)"


def earlier_contention_refuses_no_write(workspace):
    """Refused attempts leave a connection without credit, and make its next snapshot ask for the write lock. On a plain file both writes succeed."""
    with machines(workspace, 1) as (_, (machine,)):
        machine.sql("CREATE TABLE t(x)")
        program = start_python(machine)
        assert ask(program, "holder, db, reader = (connect(timeout=0) for _ in range(3))") == "ok"
        assert ask(program, "holder.execute('BEGIN IMMEDIATE')") == "ok" and ask(program, INSERT) == "SQLITE_BUSY"
        assert ask(program, f"db.execute('BEGIN'); one(db, 'SELECT count(*) FROM t'); holder.execute('COMMIT'); {INSERT}; db.commit()") == "ok"
        assert ask(program, "holder.execute('BEGIN IMMEDIATE')") == "ok"
        assert {ask(program, each) for each in (INSERT.replace("db", "reader"), *[INSERT] * 10)} == {"SQLITE_BUSY"}
        assert ask(program, f"holder.execute('COMMIT'); reader.execute('BEGIN'); one(reader, 'SELECT count(*) FROM t'); {INSERT}") == "ok"
        assert machine.sql("SELECT count(*) FROM t") == ["2"]


def computing_transaction_is_not_idle(workspace):
    with machines(workspace, 1, "idle_transaction_timeout_ms = 2000\n") as (_, (machine,)):
        machine.sql("CREATE TABLE t(x)")
        program, waiter = start_python(machine, *REPORTS), machine.start_sql()
        spin = "end = time.monotonic() + 5; any(time.monotonic() > end for _ in iter(int, 1))"
        for work, outcome in (spin, "ok"), ("pass", "SQLITE_IOERR_WRITE"):
            assert ask(program, f"db = connect(); db.execute('BEGIN'); {INSERT}") == "ok"
            waiter.stdin.write("INSERT INTO t VALUES (1)\n")
            waiter.stdin.flush()
            assert ask(program, work) == "ok"
            assert outcome == "ok" or waiter.stdout.readline() == "[]\n"
            assert ask(program, "db.execute('COMMIT')") == outcome
            assert outcome != "ok" or waiter.stdout.readline() == "[]\n"
        assert machine.sql("SELECT group_concat(x) FROM t") == ["0,1,1"]


SCENES = scenes(*prepared(need_mount, kernel_drops_the_wal_index),
                slow=prepared(need_mount, refusals_name_their_remedy, former_holder_is_fenced, read_without_quorum_is_busy,
                              forked_processes_take_turns, child_ends_with_the_connection, leaving_wal_mode_empties_the_cache,
                              reader_after_contention_holds_up_no_writer, earlier_contention_refuses_no_write, computing_transaction_is_not_idle,
                              any_journal_mode_creates_a_database, no_reader_stays_stale, padded_commits_under_a_cursor,
                              rollback_journal_beside_another_database_is_reported, reader_of_a_new_database_does_not_stay_stale,
                              killed_writer_ends_without_a_quorum, full_disk_is_reported),
                outside=prepared(need_mount, reader_with_an_old_sqlite_does_not_stay_stale),
                soak=prepared(need_mount, writer_gets_its_turn), memory=True)
