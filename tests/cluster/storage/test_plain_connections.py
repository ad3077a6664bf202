"""Connections of a plain SQLite that stay open while the node replaces or removes a database (ARCHITECTURE 7, "One set of files")."""
import glob
import os
import shutil
import sqlite3
import sys

import pytest

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import PATIENCE, STEADY, Cluster, scenes, wait_until  # noqa: E402
from harness.hosts import Python, Refused  # noqa: E402
from harness.steady_writer import ask, floor_of  # noqa: E402

BOTH = "SELECT ann.euro, bob.euro FROM ann, bob"


def open_bank(server, db):
    server.execute("CREATE TABLE ann AS SELECT 100 AS euro", db=db)
    server.execute("CREATE TABLE bob AS SELECT 100 AS euro", db=db)
    server.execute("CREATE TRIGGER pay AFTER UPDATE ON ann BEGIN UPDATE bob SET euro = 200 - new.euro; END", db=db)


def pay(server, db, left):
    server.execute(f"UPDATE ann SET euro = {left}", db=db)


def checkpoint(server, db):
    server.execute("SELECT hql_barrier()")
    server.run("shell", db, "PRAGMA wal_checkpoint")


def plain(server, db, mode="ro", timeout=PATIENCE):
    return sqlite3.connect(f"file:{server.file(db)}?mode={mode}", uri=True, isolation_level=None, timeout=timeout)


def compact(servers):
    end = max(server.status()["commit_index"] for server in servers)
    for server in servers:
        while floor_of(server) < end:
            server.execute("CREATE TABLE IF NOT EXISTS filler AS SELECT 1 AS v", db="filler.db")
            server.execute("UPDATE filler SET v = randomblob(300000)", db="filler.db")


def resumed_snapshot_keeps_the_files(workspace):
    """A link that leads nowhere fails the installation when all databases are in place. One of them changes before it resumes."""
    cluster = Cluster(workspace, 3, STEADY + 'log_keep = "1MiB"\nwal_size = "256KiB"\n').start().wait_healthy()
    leader, (node, other) = cluster.leader(), cluster.followers()
    node.kill()
    names = ("same.db", "changed.db")
    for db in names:
        open_bank(leader, db)
    compact([leader, other])
    shutil.rmtree(node.data_dir + "/shared", ignore_errors=True)
    os.symlink("missing", node.data_dir + "/shared")
    node.start(wait_ready=False)
    wait_until(lambda: "snapshot transfer failed" in (node.status() or {}).get("last_error", ""), "the installation to fail")
    node.kill()
    os.remove(node.data_dir + "/shared")

    readers, writers = {db: plain(node, db) for db in names}, {db: plain(node, db, "rw", timeout=0) for db in names}
    for connection in (*readers.values(), *writers.values()):
        assert connection.execute("SELECT euro FROM ann").fetchall() == [(100,)]
    pay(leader, "changed.db", 90)
    ask(leader, "SELECT hql_snapshot()")
    node.start().run("status", "--wait", "healthy")
    for db in names:
        pay(leader, db, 70)
        checkpoint(node, db)
        assert readers[db].execute(BOTH).fetchall() == [(70, 130)], db
        with pytest.raises(sqlite3.OperationalError, match="locked"):
            writers[db].execute("UPDATE ann SET euro = 0")
        cluster.wait_equal(db)
    assert not glob.glob(node.file("*set-aside*"))


def drop_and_create(server):
    ask(server, "SELECT hql_drop_database('bank.db')")
    open_bank(server, "bank.db")


def delete_shm(server):
    os.remove(server.file("bank.db-shm"))
    server.run("shell", "bank.db", "SELECT * FROM ann")


def rebuild(server):
    server.stop()
    server.run("rebuild", "bank.db")
    server.start().run("status", "--wait", "healthy")


def replaced_files_keep_one_state(workspace):
    """The reader has only one of the two tables in its cache. What the writer does to the old files, and its close, harm nothing."""
    server = Cluster(workspace, 1).start().wait_healthy().servers[0]
    open_bank(server, "bank.db")
    for replace in (drop_and_create, delete_shm, rebuild):
        pay(server, "bank.db", 60)
        reader, writer = plain(server, "bank.db"), plain(server, "bank.db", "rw", timeout=0)
        for connection in (reader, writer):
            assert connection.execute("SELECT euro FROM ann").fetchall() == [(60,)]
        replace(server)
        pay(server, "bank.db", 70)
        checkpoint(server, "bank.db")
        assert reader.execute(BOTH).fetchall() == [(60, 140)], replace.__name__
        reader.close()
        writer.execute("UPDATE ann SET euro = 0")
        writer.close()
        assert server.execute(BOTH, db="bank.db").stdout == "70|130\n", replace.__name__
        assert os.path.exists(server.file("bank.db-wal"))


def first_read_of_replaced_files_fails(workspace):
    """It would take the pages of the new -wal for those of the old file."""
    server = Cluster(workspace, 1).start().wait_healthy().servers[0]
    open_bank(server, "bank.db")
    for replace in (drop_and_create, delete_shm):
        checkpoint(server, "bank.db")
        unread = plain(server, "bank.db", timeout=0)
        replace(server)
        pay(server, "bank.db", 70)
        with pytest.raises(sqlite3.OperationalError, match="locked"):
            unread.execute(BOTH)
        unread.close()
        descriptors = f"/proc/{server.process.pid}/fd/*"
        wait_until(lambda pattern=descriptors: not any(os.path.realpath(fd).endswith("bank.db (deleted)") for fd in glob.glob(pattern)),
                   "the node to close the old file")


def first_read_through_the_extension_is_not_locked_out(workspace):
    server = Cluster(workspace, 1).start().wait_healthy().servers[0]
    open_bank(server, "bank.db")
    host = Python(workspace.path, errors=os.path.join(workspace.path, "host.err"))
    try:
        host.ask("SELECT hql_start(?)", server.config)
        host.open("repaired", "file:bank.db?vfs=hiqlite")
        delete_shm(server)
        assert host.ask(BOTH, on="repaired") == [[100, 100]]
        host.open("dropped", "file:bank.db?vfs=hiqlite")
        drop_and_create(server)
        with pytest.raises(Refused, match="HQL_DROPPED"):
            host.ask(BOTH, on="dropped")
    finally:
        host.kill()


SCENES = scenes(replaced_files_keep_one_state, first_read_of_replaced_files_fails, first_read_through_the_extension_is_not_locked_out,
                slow=(resumed_snapshot_keeps_the_files,))
