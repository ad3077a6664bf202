"""Files that a user names: links are followed, and a replaced file keeps its permissions."""
import concurrent.futures
import contextlib
import errno
import os
import sqlite3
import struct
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import BIN, Cluster, host_environment, read_plain, scenes, wait_until
from harness.files import Files


def link_to(target, name):
    """Two links in a row, the second one relative, as in a ConfigMap."""
    between = target.with_name(name + ".link")
    between.symlink_to(target.name)
    link = target.parent.parent / name
    link.symlink_to(between)
    return link


def inputs(files, real):
    (real / "monday").write_text("a,b\n1,x\n")
    files.command("import", link_to(real / "monday", "t.csv"))
    with contextlib.closing(sqlite3.connect(real / "open.db", isolation_level=None)) as db:
        db.executescript("PRAGMA journal_mode = WAL; CREATE TABLE t(a); INSERT INTO t VALUES (1)")
        link = link_to(real / "open.db", "source.db")
        files.command("import", "--db", "command", link)
        files.server.execute(f"SELECT hql_import('{link}', 'function')")
        for form in ("sqlite", "sql"):
            assert b"-wal" in files.command("export", "--force", "--format", form, "-o", link, code=1).stderr
    for name in ("hiqlite.db", "command", "function"):
        assert files.server.execute("SELECT a FROM t", db=name).stdout == "1\n", name
    (real / "sql").mkdir()
    (real / "sql/1_a.sql").symlink_to("../script")
    folder = link_to(real / "sql", "migrations")
    assert b"1_a.sql" in files.command("migrate", folder, code=1).stderr
    (real / "script").write_text("CREATE TABLE m(a)")
    assert files.command("migrate", folder).stdout == b"1 applied\n"


def outputs(files, real):
    """Each link leads to a file that does not exist yet."""
    links = {name: link_to(real / name, name) for name in ("export.db", "function.db", "restore.db")}
    files.command("export", "-o", links["export.db"])
    files.server.execute(f"SELECT hql_export('hiqlite.db', '{links['function.db']}')")
    files.command("backup")
    (real / "restore.db-wal").touch()
    assert b"restore.db-wal" in files.command("restore", "-o", links["restore.db"], code=1).stderr
    (real / "restore.db-wal").unlink()
    files.command("restore", "-o", links["restore.db"])
    for name, link in links.items():
        assert link.is_symlink() and read_plain(str(real / name), "SELECT a FROM t") == ["1"], name
    (real / "node1.toml").symlink_to("secret")
    subprocess.run([BIN, "generate-config", "--out", real], env=host_environment(), capture_output=True, check=True)
    assert (real / "secret").stat().st_mode & 0o777 == 0o600
    (real / "loop").symlink_to("loop")
    assert b"symbolic links" in files.command("export", "--force", "-o", real / "loop", code=1).stderr


def replacements(files, real):
    owner = (1234, 4321) if os.geteuid() == 0 else (os.geteuid(), os.getegid())
    for name, mode in (("private.sql", 0o600), ("shared.db", 0o664), ("fixed.db", 0o440)):
        (real / name).touch()
        (real / name).chmod(mode)
        os.chown(real / name, *owner)
        files.command("export", "--force", "-o", link_to(real / name, name))
        after = (real / name).stat()
        assert after.st_size > 0 and (after.st_mode & 0o777, after.st_uid, after.st_gid) == (mode, *owner), (name, after)
    # user::rw-, user:<this one>:r--, group::---, mask::r--, other::---
    acl = struct.pack("<I" + "HHi" * 5, 2, 1, 6, -1, 2, 4, os.geteuid(), 4, 0, -1, 16, 4, -1, 32, 0, -1)
    try:
        os.setxattr(real / "private.sql", "system.posix_acl_access", acl)
    except OSError as error:
        if error.errno != errno.ENOTSUP:
            raise
        print("this file system has no ACLs")
    else:
        files.command("export", "--force", "-o", real / "private.sql")
        assert os.getxattr(real / "private.sql", "system.posix_acl_access") == acl


def unfinished_export(files, real):
    (real / "kept.csv").write_text("old")
    endless = "WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c) SELECT count(*) FROM c"
    with concurrent.futures.ThreadPoolExecutor(1) as background:
        running = background.submit(files.command, "export", "--force", "--query", endless, "-o", real / "kept.csv", code=1)
        statement = wait_until(lambda: files.server.execute("SELECT id FROM hql_activity WHERE sql LIKE 'WITH%'").stdout.strip(), "the export")
        modes = [each.stat().st_mode & 0o077 for each in real.glob("*.partial-*")]
        files.server.execute(f"SELECT hql_cancel('{statement}')")
        running.result()
    assert modes == [0] and not list(real.glob("*.partial-*")) and (real / "kept.csv").read_text() == "old", modes


def files_of_the_node(files, real):
    database = Path(files.server.file())
    data = database.parent.parent
    for own in (database, Path(f"{database}-wal"), data / "meta", next(data.glob("log/*.seg"))):
        (real / own.name).symlink_to(own)
        for path in (own, real / own.name):
            assert b"file of a node" in files.command("export", "--force", "--format", "sql", "-o", path, code=1).stderr
    (data / "users.sql").touch()
    files.command("export", "--force", "-o", data / "users.sql")


def links_and_modes(workspace):
    os.umask(0o022)
    cluster = Cluster(workspace, 1).start().wait_healthy()
    real = Path(workspace.path, "real")
    real.mkdir()
    for step in (inputs, outputs, replacements, unfinished_export, files_of_the_node):
        step(Files(workspace, cluster), real)
    cluster.stop()


SCENES = scenes(links_and_modes)
