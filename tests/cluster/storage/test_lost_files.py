"""Somebody deletes, replaces or overwrites the files of a database under a running node."""
import contextlib
import glob
import os
import shutil
import sqlite3
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from types import SimpleNamespace

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import EXTENSION, PATIENCE, PATIENCE_MS, STEADY, Cluster, host_environment, read_plain, scenes, wait_until  # noqa: E402
from harness.hosts import Python, Refused  # noqa: E402
from harness.steady_writer import ask, copies_of  # noqa: E402

NO_SCRUB = STEADY + "scrub_interval_ms = 0\n"
URI = "file:hiqlite.db?vfs=hiqlite"
COUNT = "SELECT count(*) FROM t"
SUFFIXES = ("", "-wal", "-shm", ".sums")


def other_database(path):
    """Its table is empty, and it is not in WAL mode."""
    other = os.path.join(os.path.dirname(path), "..", "..", "other.db")
    with contextlib.closing(sqlite3.connect(other)) as db:
        db.execute("CREATE TABLE IF NOT EXISTS t(v)")
    return other


def delete_and_read_shm(path):
    """The plain reader leaves a valid wal-index that nobody updates."""
    os.remove(path + "-shm")
    read_plain(path, COUNT)


HARMS = {
    **{f"delete db{suffix}": lambda path, suffix=suffix: os.remove(path + suffix) for suffix in SUFFIXES},
    **{f"replace db{suffix}": lambda path, suffix=suffix: os.rename(other_database(path), path + suffix) for suffix in SUFFIXES[:3]},
    "another wal-index": delete_and_read_shm,
}


@contextlib.contextmanager
def running(workspace, count, **how):
    cluster = Cluster(workspace, count, NO_SCRUB)
    try:
        cluster.start(**how).wait_healthy().leader().execute("CREATE TABLE t AS SELECT 0 AS v")
        cluster.wait_equal()
        yield cluster
    finally:
        cluster.kill()


@contextlib.contextmanager
def program(workspace, server, uri=URI):
    """It owns the node, unless that runs already."""
    host = Python(workspace.path, errors=os.path.join(workspace.path, "programs.log"))
    try:
        host.ask("SELECT hql_start(?)", server.config)
        host.open("app", uri)
        host.ask(f"PRAGMA busy_timeout = {PATIENCE_MS}", on="app")
        yield host
    finally:
        host.kill()


def restores(server):
    return server.tail(10000).count("is restored from")


def connections_go_on(workspace):
    """Old and new ones, of the owner and attached, without a wait for the repair."""
    with running(workspace, 1) as cluster:
        server, rows = cluster.servers[0], 1
        server.stop()
        with program(workspace, server) as owner, program(workspace, server) as guest:
            for name, harm in HARMS.items():
                for first in (owner, guest, None):
                    harm(server.file())
                    owner.ask("SELECT hql_execute('INSERT INTO t VALUES (1)')")
                    rows += 1
                    with contextlib.nullcontext(first) if first else program(workspace, server) as reader:
                        reader.open("new", URI)
                        assert reader.ask(COUNT, on="new") == [[rows]], name
                    owner.ask("PRAGMA wal_checkpoint", on="app")  # connections do not look at `.sums`
                    for host in (owner, guest):
                        assert host.ask(COUNT, on="app") == [[rows]], name
                        host.ask("INSERT INTO t VALUES (2)", on="app")
                        rows += 1
        server.start().run("status", "--wait", "healthy")
        assert read_plain(server.file(), f"{COUNT}; PRAGMA integrity_check") == [str(rows), "ok"]
        kept = glob.glob(server.file() + ".set-aside-" + "?" * 16)
        assert [read_plain(path, COUNT) for path in kept] == [["0"]] * 3


def open_transactions(workspace):
    """A reader keeps its snapshot, and cannot write on it. A writer does not delay the repair."""
    with running(workspace, 1) as cluster:
        server = cluster.servers[0]
        with program(workspace, server) as reader, program(workspace, server) as writer:
            for host, sql in ((reader, COUNT), (writer, "INSERT INTO t VALUES ('lost')")):
                host.ask("BEGIN", on="app")
                host.ask(sql, on="app")
            os.remove(server.file())
            wait_until(lambda: restores(server), "the repair")
            server.execute("INSERT INTO t VALUES (1)")
            assert reader.ask(COUNT, on="app") == [[1]]
            for host, sql in ((writer, "COMMIT"), (reader, "INSERT INTO t VALUES ('stale')")):
                with contextlib.suppress(Refused):
                    host.ask(sql, on="app")
                    raise AssertionError(f"{sql} succeeded")
            reader.ask("ROLLBACK", on="app")
            assert reader.ask("SELECT v FROM t", on="app") == [[0], [1]]


def writers_lose_nothing(workspace):
    """Only a busy error is allowed: the repair dooms a transaction that is open for long."""
    def write(host, sql):
        count = 0
        while not ended.is_set():
            try:
                host.ask(sql, on="app")
                count += 1
            except Refused as refused:
                assert "locked" in str(refused), refused
        return count

    ended, add = threading.Event(), "UPDATE t SET v = v + 1"
    with running(workspace, 1) as cluster, contextlib.ExitStack() as stack:
        server = cluster.servers[0]
        hosts = [(stack.enter_context(program(workspace, server)), sql) for sql in (add, add, f"SELECT hql_execute('{add}')")]
        pool = stack.enter_context(ThreadPoolExecutor())
        stack.callback(ended.set)
        writers = [pool.submit(write, *each) for each in hosts]
        for count, harm in enumerate(HARMS.values(), 1):
            if harm is not delete_and_read_shm:  # without the node's locks, that reader may fail
                harm(server.file())
                wait_until(lambda count=count: restores(server) == count, "the repair")
        ended.set()
        total = sum(each.result() for each in writers)
        assert read_plain(server.file(), "SELECT v FROM t") == [str(total)]


def deleted_while_a_connection_opens(workspace):
    script = os.path.join(os.path.dirname(__file__), "harmed_open.py")
    with running(workspace, 1) as cluster:
        server = cluster.servers[0]
        for victim in (*(server.file() + suffix for suffix in SUFFIXES[:3]), os.path.dirname(server.file())):
            server.execute("UPDATE t SET v = 0")
            done = subprocess.run(["/usr/bin/python3", script, EXTENSION, server.config, victim], cwd=workspace.path, capture_output=True,
                                  text=True, env=host_environment(), timeout=4 * PATIENCE, check=False)
            assert (done.returncode, done.stderr) == (0, ""), f"{victim}: {done.stderr}"
            assert int(done.stdout) > 3, "SQLite opens three files"
            assert read_plain(server.file(), "SELECT v FROM t; PRAGMA integrity_check") == [done.stdout.strip(), "ok"]


def members_notice_by_themselves(workspace):
    with running(workspace, 3) as cluster:
        leader, (follower, overwritten) = cluster.leader(), cluster.followers()
        with program(workspace, overwritten) as host:
            wait_until(lambda: host.ask("PRAGMA wal_checkpoint(TRUNCATE)", on="app")[0][0] == 0, "a checkpoint")
        os.remove(leader.file() + "-wal")
        os.rename(os.path.dirname(follower.file()), os.path.join(workspace.path, "moved"))
        shutil.copyfile(other_database(overwritten.file()), overwritten.file())
        wait_until(lambda: restores(leader) and restores(follower), "the files to be restored")
        wait_until(lambda: any("is repaired" in text for text in copies_of(overwritten)), "the repair from the leader")
        follower.execute("INSERT INTO t VALUES (1)")
        wait_until(lambda: all(server.status()["databases"][0]["state"] == "ok" for server in cluster.servers), "the repairs to end")
        cluster.wait_healthy().wait_equal()
        assert [read_plain(server.file(), COUNT) for server in cluster.servers] == [["2"]] * 3


def emptied_file_is_no_empty_database(workspace):
    with running(workspace, 3) as cluster:
        server = cluster.followers()[0]
        with program(workspace, server) as host:
            for _ in "all pages are in the -wal", "all are in the file":
                os.truncate(server.file(), 0)
                with contextlib.suppress(Refused):
                    host.open("new", URI)
                    assert host.ask("SELECT name FROM sqlite_master", on="new") == [["t"]]
                wait_until(lambda: os.path.getsize(server.file()) > 0 and server.status()["state"] == "healthy", "the repair")
                assert server.execute(COUNT).stdout == "1\n"
                wait_until(lambda: host.ask("PRAGMA wal_checkpoint(TRUNCATE)", on="app")[0][0] == 0, "a checkpoint")
            # A fresh read waits for the repair, also if the database has missed no transaction.
            repairs = server.tail(10000).count("HQL_DIVERGED")
            shutil.copyfile(other_database(server.file()), server.file())
            wait_until(lambda: server.tail(10000).count("HQL_DIVERGED") > repairs, "the node to notice")
            assert server.execute(COUNT).stdout == "1\n"


def overwritten_file_gives_no_foreign_rows(workspace):
    """The readers come before the node's own check. They wait on a member, and fail on a lone node."""
    for count in 3, 1:
        with running(SimpleNamespace(path=f"{workspace.path}/{count}"), count) as cluster:
            server = cluster.followers()[0] if count > 1 else cluster.leader()
            server.stop()
            other, older = other_database(server.file()), shutil.copy(server.file(), workspace.path)  # the same size and first page
            with program(workspace, server) as owner, program(workspace, server) as guest:
                def read(host, connection):
                    if connection == "new":
                        host.open("new", URI)
                        host.ask(f"PRAGMA busy_timeout = {PATIENCE_MS}", on="new")
                    return host.ask("SELECT v FROM t", on=connection)

                owner.ask("UPDATE t SET v = 1", on="app")
                assert read(owner, "app") == read(guest, "app") == [[1]]
                for host, connection, source in [(owner, "app", older), (guest, "new", other), (guest, "app", older)][:count]:
                    wait_until(lambda: owner.ask("PRAGMA wal_checkpoint(TRUNCATE)", on="app")[0][0] == 0, "a checkpoint")
                    host.ask("PRAGMA shrink_memory", on="app")
                    host.ask("SELECT hql_listen('silence'), hql_poll(20)")  # a connection looks at its file once a millisecond
                    shutil.copyfile(source, server.file())
                    if count > 1:
                        assert read(host, connection) == [[1]]
                if count == 1:
                    owner.ask("PRAGMA busy_timeout = 100", on="app")
                    try:
                        raise AssertionError(read(owner, "app"))
                    except Refused as refused:
                        assert "locked" in refused.text and "was overwritten" in refused.last, refused


def touched_file_keeps_no_reader_waiting(workspace):
    """Also beside an open write transaction, and with pages that only the -wal has. The file is too large for one comparison."""
    with running(workspace, 1) as cluster, program(workspace, cluster.servers[0]) as host:
        host.ask("CREATE TABLE large AS SELECT zeroblob(70 << 20)", on="app")
        wait_until(lambda: host.ask("PRAGMA wal_checkpoint(TRUNCATE)", on="app")[0][0] == 0, "a checkpoint")
        host.ask("UPDATE t SET v = 1", on="app")
        host.ask("BEGIN IMMEDIATE", on="app")
        os.utime(cluster.servers[0].file())
        host.open("new", URI)
        host.ask("PRAGMA busy_timeout = 0", on="new")
        assert host.ask(COUNT, on="new") == [[1]]


def idle_databases_of_a_lone_node(workspace):
    """This limit allows 8 open databases. A new time, mode or link is no loss."""
    low = {"before": ("prlimit", "--nofile=200:200")}
    with running(workspace, 1, **low) as cluster:
        server, names = cluster.servers[0], [f"user{number}.db" for number in range(20)]
        with program(workspace, server) as host:
            for name in names:
                host.open("user", f"file:{name}?vfs=hiqlite")
                host.ask("CREATE TABLE t AS SELECT randomblob(50000) AS v", on="user")
        os.utime(server.file(names[0]))
        os.chmod(server.file(names[0]), 0o600)
        os.link(server.file(names[0]), os.path.join(workspace.path, "link"))
        for name, harm in zip(names[1:], HARMS.values(), strict=False):
            harm(server.file(name))
        wait_until(lambda: restores(server) == len(HARMS), "the repairs")
        server.run("status", "--wait", "healthy")
        assert f"database {names[0]} is" not in server.tail(10000)
        server.kill()
        server.start(**low).run("status", "--wait", "healthy")
        server.pause()
        shutil.rmtree(os.path.dirname(server.file()))
        server.go_on()
        server.stop()  # before it has noticed
        server.start(**low).run("status", "--wait", "healthy")
        for name in ["hiqlite.db", *names]:
            assert read_plain(server.file(name), f"{COUNT}; PRAGMA integrity_check") == ["1", "ok"], name


def not_ready_until_repaired(workspace):
    with running(workspace, 1) as cluster:
        server = cluster.servers[0]
        obstacle = server.file(".hiqlite.db")  # the name of the copy
        os.mkdir(obstacle)
        os.remove(server.file())
        wait_until(lambda: "was deleted, and cannot be restored" in (server.status().get("state_reason") or ""), "the reason")
        assert server.status()["state"] == "degraded"
        assert ask(server, "SELECT count(*) > 0 FROM hql_events WHERE text LIKE '%hiqlite.db was deleted%'") == ["1"]
        os.rmdir(obstacle)
        wait_until(lambda: server.status()["state"] == "healthy", "the repair")
        assert read_plain(server.file(), COUNT) == ["1"]


def shm_is_deleted_between_two_owners(workspace):
    with running(workspace, 1) as cluster, program(workspace, cluster.servers[0]) as guest:
        server = cluster.servers[0]
        assert guest.ask(COUNT, on="app") == [[1]]
        server.stop()
        os.remove(server.file() + "-shm")
        server.start().execute("INSERT INTO t VALUES (1)")
        assert guest.ask(COUNT, on="app") == [[2]]


SCENES = scenes(not_ready_until_repaired, shm_is_deleted_between_two_owners, writers_lose_nothing,
                slow=(connections_go_on, open_transactions, members_notice_by_themselves, idle_databases_of_a_lone_node,
                      deleted_while_a_connection_opens,
                      emptied_file_is_no_empty_database, overwritten_file_gives_no_foreign_rows, touched_file_keeps_no_reader_waiting))
