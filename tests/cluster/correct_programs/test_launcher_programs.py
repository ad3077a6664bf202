"""Correct programs under `hiqlite run`."""
import os

from judged_by_releases import correct_programs

PYTHON = "/usr/bin/python3"
CONNECT = "import sqlite3; db = sqlite3.connect('app.db', isolation_level=None, timeout=60); db.execute('CREATE TABLE t(x)')\n"


def authorizer_denies_pragmas(release, workspace):
    program = CONNECT + """
db.set_authorizer(lambda action, *_: sqlite3.SQLITE_DENY if action == sqlite3.SQLITE_PRAGMA else sqlite3.SQLITE_OK)
db.execute("INSERT INTO t VALUES (1)")
print(*db.execute("SELECT hql_counter_add('visits'), hql_lock('report') > 0 FROM t").fetchone())
"""
    with release.machine(workspace) as machine:
        assert machine.run(PYTHON, "-c", program).stdout == "1 1\n"


def reader_uses_the_cache(release, workspace):
    program = CONNECT + """
db.execute("SELECT hql_cache_put('pages', '/', 'home')")
reader = sqlite3.connect("file:app.db?mode=ro", uri=True)
print(*reader.execute("SELECT hql_cache_get('pages', '/'), hql_wait_healthy(), json_valid(hql_status())").fetchone())
"""
    with release.machine(workspace) as machine:
        assert machine.run(PYTHON, "-c", program, HIQLITE_READER_FUNCTIONS="1").stdout == "home 1 1\n"


def job_without_its_backup_volume(release, workspace):
    book = "CREATE TABLE IF NOT EXISTS booking(x); INSERT INTO booking VALUES (1)"
    with release.machine(workspace) as machine:
        os.makedirs(machine.path("volume/backups"))
        os.symlink("volume/backups", machine.path("backups"))
        machine.write("node.toml", 'data_dir = "data"\nbackup_dir = "backups"\nbackup_continuous = true\n')
        machine.options = ["-c", "node.toml"]
        machine.run("sqlite3", "app.db", book, "SELECT hql_backup()")
        os.rename(machine.path("volume"), machine.path("away"))
        assert "backup" in machine.run("sqlite3", "app.db", book).stderr
        os.rename(machine.path("away"), machine.path("volume"))
        assert machine.sql("SELECT count(*) FROM booking") == ["2"]


def program_relies_on_the_launchers_folders(release, workspace):
    with release.machine(workspace) as machine:
        machine.run("sh", "-ec", "sqlite3 var/data/a.db 'CREATE TABLE t(x)'; touch var/data/lock", db="var/data/a.db")
        for number, first in enumerate(("echo > {}/lock", "touch ./{}//lock", "mkdir $PWD/{}/uploads/", "cd {}",
                                        "sqlite3 :memory: '.output {}/log' 'SELECT 1'; test -s {}/log", "python3 -c \"open('{}/log', 'a')\"")):
            machine.run("sh", "-ec", first.replace("{}", f"first{number}/db"), db=f"first{number}/db/app.db=first{number}")
        machine.run("chmod", "700", "private", db="private/c.db")
        machine.run("sqlite3", "users/ann.db", "CREATE TABLE t(x)", db="users/*.db")
        machine.call("sh", "-ec", "rm -r var; sqlite3 template.db 'CREATE TABLE t(x)'")
        machine.run("touch", "var/data/lock", db="var/data/a.db")
        machine.run("cp", "template.db", "new/b.db", db="new/b.db", options=["--import"])


SCENES = correct_programs({authorizer_denies_pragmas: ("0.4",), reader_uses_the_cache: ("0.4",), job_without_its_backup_volume: ("0.4",),
                           program_relies_on_the_launchers_folders: ("0.5",)},
                          slow=(job_without_its_backup_volume, program_relies_on_the_launchers_folders))
