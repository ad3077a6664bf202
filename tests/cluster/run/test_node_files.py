"""Programs that treat the node's own file as theirs, and the import of a file that another program still uses."""
import contextlib
import os
import sqlite3
import sys

from launching import HIQLITE, PYTHON, Machine

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import scenes  # noqa: E402
from skips import skip  # noqa: E402

LEARNS_PATH = """
import os, shutil, sqlite3
db = sqlite3.connect("app.db", isolation_level=None)
db.executescript("CREATE TABLE IF NOT EXISTS t(v); INSERT INTO t VALUES (1)")
path = db.execute("PRAGMA database_list").fetchone()[2]
"""
INNOCENT = """
db.execute("VACUUM INTO 'vacuumed.db'")
db.close()
sqlite3.connect("file:app.db?mode=ro", uri=True).close()
for uri in ("file:app.db?mode=ro", f"file:{path}?mode=ro", f"file:{path}?mode=ro&vfs=unix"):
    db = sqlite3.connect(uri, uri=True)
    db.execute("SELECT * FROM t").fetchall()
    db.close()
sqlite3.connect("app.db").execute("SELECT hql_drop_database('app.db')")
"""


def own_file_is_copied_or_deleted(workspace):
    with Machine(workspace) as machine:
        def said(code):
            return machine.run(PYTHON, "-c", LEARNS_PATH + code).stderr
        assert "own file, was read as a plain file" in said("shutil.copyfile(path, 'copy.db')")
        beside_a_reader = "with open(path, 'rb'): sqlite3.connect('app.db').execute('SELECT * FROM t').connection.close()"
        assert "own file, was read as a plain file" in said(beside_a_reader)
        assert "own file, was deleted" in said("db.close(); os.remove(path)")
        assert machine.sql("SELECT count(*) FROM t") == ["3"]
        assert "own file" not in said(INNOCENT)


def import_without_the_right_to_a_lease(workspace):
    """As root in a container, and as a user who does not own the file."""
    if os.geteuid() != 0:
        skip("needs root", "root")
    with Machine(workspace) as machine:
        for number, (lacks, mode) in enumerate((("-lease", "DELETE"), ("-lease,-setuid", "WAL"), ("-lease,-setuid", "DELETE"))):
            name = f"app{number}.db"
            limited = ("setpriv", "--bounding-set", lacks, "--inh-caps", lacks)
            launcher = (HIQLITE, "run", "--db", name, "--import", "--", "true")
            with contextlib.closing(sqlite3.connect(machine.path(name))) as db:
                db.executescript(f"PRAGMA journal_mode = {mode}; CREATE TABLE t(v)")
                os.chown(machine.path(name), 65534, 65534)
                # Without a lease and a lock, only /proc shows a user, and only one without more rights.
                holder = ("sh", "-c", f'exec 7<{name}; ("$@" 7<&-); exit $?', "sh") if number == 2 else ()
                assert "is open in another process" in machine.call(*limited, *holder, *launcher, code=1).stderr
            said = machine.call(*limited, *launcher).stderr
            assert ("no file lease" in said) == ("setuid" in lacks) and machine.is_placeholder(name), said


def copy_of_a_file_in_use_is_reported(workspace):
    with Machine(workspace) as machine:
        with contextlib.closing(sqlite3.connect(machine.path("old.db"))) as db:
            db.executescript("PRAGMA journal_mode = WAL; CREATE TABLE t AS SELECT 'only in the -wal'")
            machine.call("sh", "-c", '"$0" import --db app.db - < old.db', HIQLITE)
            assert machine.sql("SELECT * FROM t") == ["only in the -wal"]
            assert "is open in another process" in machine.hiqlite("import", "--db", "a.db", "old.db").stderr
        assert "another process" not in machine.hiqlite("import", "--db", "b.db", "old.db").stderr


SCENES = scenes(own_file_is_copied_or_deleted, copy_of_a_file_in_use_is_reported, slow=(import_without_the_right_to_a_lease,))
