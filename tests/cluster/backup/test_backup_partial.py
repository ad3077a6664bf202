"""What counts as damage, and backups when a database or the store is damaged or unreadable (docs/operations/backup-restore.md)."""
import contextlib
import json
import os
import pathlib
import sqlite3
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from backup_steps import refused, restorable, restored, state
from harness import scenes, wait_until
from harness.http_client import api, ask
from s3_node import node

OWN_CODE = """
    CREATE TABLE t(v, small AS (lower(v)), own AS (twice(v)) NOT NULL);
    CREATE INDEX replaced ON t("LOWER"(v));
    CREATE UNIQUE INDEX added ON t(twice(v));
    CREATE INDEX generated ON t(small);
    CREATE TABLE u(v);
    CREATE INDEX partial ON u(v) WHERE lower(v) = 'émile';
    CREATE INDEX caseless ON u(v COLLATE NOCASE);
    CREATE INDEX "an index of its own" ON u(lower(v));
    CREATE TABLE w(v TEXT PRIMARY KEY COLLATE backwards, x UNIQUE) WITHOUT ROWID;
    CREATE TABLE plain(a, b);
    CREATE INDEX by_a ON plain(a);
    INSERT INTO t VALUES ('Émile'), ('éa'), ('Zoe'), ('Ölaf'), ('äb');
    INSERT INTO u SELECT v FROM t;
    INSERT INTO w SELECT v, rowid FROM t;
    INSERT INTO plain VALUES (1, 2);
"""
EDIT = "PRAGMA writable_schema = ON; UPDATE sqlite_master SET sql = "
WRONG_INDEX = EDIT + "'CREATE INDEX by_a ON plain(b)' WHERE name = 'by_a'"


def application_file(workspace, name, damage=""):
    path = os.path.join(workspace.path, name)
    with contextlib.closing(sqlite3.connect(path)) as db:
        db.create_function("lower", 1, str.lower, deterministic=True)
        db.create_function("twice", 1, lambda text: text * 2, deterministic=True)
        db.create_collation("NOCASE", lambda one, other: (one.lower() > other.lower()) - (one.lower() < other.lower()))
        db.create_collation("backwards", lambda one, other: (one < other) - (one > other))
        db.executescript(OWN_CODE)
        assert db.execute("PRAGMA integrity_check").fetchall() == [("ok",)]
        db.executescript(damage)
    return path


def failure(server, *words):
    done = server.run(*words, check=False)
    assert done.returncode != 0, done
    return done.stderr


def own_functions_and_collations_are_no_damage(workspace):
    server = node(workspace, {}).start()
    server.run("import", "--db", "app.db", application_file(workspace, "app.db"))
    server.run("backup")
    server.run("backup", "--verify")
    said = server.run("restore", "--db", "app.db", "--integrity-check", "-o", server.config + ".db").stderr
    assert "run PRAGMA integrity_check in the application" in said and not state(server)["error"], said
    server.run("export", "--db", "app.db", "--format", "sqlite", "-o", server.config + ".exported")
    server.stop()


def damage_beside_them_is_found(workspace):
    server = node(workspace, {}).start()
    lost_pages = application_file(workspace, "pages.db", "PRAGMA writable_schema = ON; DELETE FROM sqlite_master WHERE name = 'by_a'")
    assert "never used" in failure(server, "import", "--db", "pages.db", lost_pages)
    lost_entries = EDIT + "'CREATE INDEX partial ON u(lower(v))' WHERE name = 'partial'"
    for name, damage in (("keys.db", WRONG_INDEX), ("count.db", lost_entries)):
        server.run("import", "--db", name, application_file(workspace, name, damage))
    for said in (failure(server, "backup"), failure(server, "backup", "--verify")):
        assert "missing from index by_a" in said and "wrong # of entries in index partial" in said, said
    assert "by_a" in refused(server, "--db", "keys.db", "--integrity-check")
    server.stop()


def damaged_database_stops_no_other(workspace):
    store = os.path.join(workspace.path, "store")
    server = node(workspace, {"backup_dir": store}).start()
    server.execute("CREATE TABLE t AS SELECT 1 v")
    server.run("import", "--db", "bad.db", application_file(workspace, "bad.db", WRONG_INDEX))
    assert "has all other databases" in failure(server, "backup")
    assert "1 of 2 databases restore" in server.run("backup", "--list").stdout and restored(server) == "1"
    server.stop()
    server.start(HQL_BACKUP_CONTINUOUS="true").execute("INSERT INTO t VALUES (2)")
    wait_until(lambda: "by_a" in state(server)["error"], "an automatic retry")
    assert len(os.listdir(store + "/full")) == 1, "the retry is no better"
    wait_until(lambda: restored(server) == "1,2", "the log after the partial backup")
    successor = node(workspace, {"backup_dir": store, "backup_restore": "latest"}, "successor").start()
    successor.run("status", "--wait", "healthy")
    assert len(successor.status()["databases"]) == 2 and '"bad.db" is marked as damaged' in successor.tail(), successor.tail()
    successor.stop()
    server.execute("REINDEX by_a", "bad.db")
    restorable(server)
    wait_until(lambda: not state(server)["error"], "the end of the alarms")
    server.stop()


def stopped_database_is_not_dropped(workspace):
    store = os.path.join(workspace.path, "store")
    server = node(workspace, {"backup_dir": store}).start()
    for name in ("hiqlite.db", "stopped.db"):
        server.execute("CREATE TABLE t AS SELECT 1 v", name)
    complete = server.run("backup").stdout.strip()
    server.execute("INSERT INTO t VALUES (2)")
    server.execute("SELECT hql_snapshot(), hql_compact()")
    server.stop()
    with contextlib.closing(sqlite3.connect(server.file("stopped.db"))) as db:
        db.executescript("CREATE TABLE written_without_the_node(a)")
    assert '"stopped.db" was not copied' in failure(server.start(), "backup")
    assert restored(server) == "1,2" and "--id " + complete in refused(server, "--db", "stopped.db")
    assert restored(server, "--db", "stopped.db", "--id", complete) == "1"
    successor = node(workspace, {"backup_dir": store, "backup_restore": "latest_or_empty"}, "successor").start()
    wait_until(lambda: "stopped.db" in state(successor)["error"], "the refusal")
    assert state(successor)["restoring"] and "backup_restore has not finished" in failure(successor, "backup")
    successor.stop()
    server.execute("SELECT hql_drop_database('stopped.db')")
    server.run("backup")
    server.stop()


def readiness(server):
    address = api(server)
    return [ask(address, "/ready")[0] == 200, ask(address, "/readyz")[0] == 200, "\nhiqlite_healthy 1\n" in ask(address, "/metrics")[1],
            json.loads(ask(address, "/status")[1])["store"]["ready"]]


def unreadable_folder_is_not_empty(workspace):
    """Root ignores permissions, so links make the folder unreadable."""
    for target in ("unmounted", "full"):
        link = pathlib.Path(workspace.path, target + "-store", "full")
        link.parent.mkdir()
        link.symlink_to(target)
        server = node(workspace, {"backup_dir": str(link.parent), "backup_restore": "latest_or_empty", "listen_addr_api": "127.0.0.1:0"}, target)
        server.start()
        wait_until(lambda server=server: state(server)["error"] or not state(server)["restoring"], "a look into the store")
        assert "check backup_dir" in state(server)["error"] and state(server)["restoring"], state(server)
        assert readiness(server) == [False] * 4
        link.unlink()
        server.run("status", "--wait", "healthy")
        assert readiness(server) == [True] * 4
        server.stop()


SCENES = scenes(own_functions_and_collations_are_no_damage, damaged_database_stops_no_other, unreadable_folder_is_not_empty,
                slow=(damage_beside_them_is_found, stopped_database_is_not_dropped))
