"""A command without --db takes the default database, and says so where the node has others."""
import gzip
import os
import shutil
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "cluster"))
from cli_test import run, serving  # noqa: E402
from harness import BIN, host_environment, scenes  # noqa: E402

WARNING = "warning: there is no --db, so this uses the default database hiqlite.db, not shop.db\n"


def with_two_databases(workspace):
    server = serving(workspace)
    for name in ("hiqlite.db", "shop.db"):
        server.execute(f"CREATE TABLE t AS SELECT '{name}' AS name", db=name)
    return server


def every_command_warns(workspace):
    server, folder = serving(workspace), Path(workspace.path)
    (folder / "rows.csv").write_text("name\nAda\n")
    (folder / "migrations").mkdir()
    (folder / "migrations/1_u.sql").write_text("CREATE TABLE u(a);")
    server.execute("CREATE TABLE t AS SELECT 7")
    restore = ["restore", "--dry-run", "-o", str(folder / "restored.db")]
    commands = [["exec", "PRAGMA optimize"], ["shell", "SELECT * FROM t"], ["export", "--table", "t"],
                ["import", "--replace", "--quiet", str(folder / "rows.csv")], ["migrate", str(folder / "migrations")], restore]
    server.run("backup")
    for words in commands:
        assert server.run(*words).stderr == "", words
    server.execute("CREATE TABLE t(a)", db="shop.db")
    server.run("backup")
    for words in commands:
        warned, named = server.run(*words), server.run(*words, "--db", "hiqlite.db")
        assert (warned.stderr, named.stderr) == (WARNING, "") and warned.stdout == named.stdout, words
    assert server.run("shell", "hiqlite.db", "SELECT 1").stderr == ""
    server.stop()
    assert WARNING in server.run("export").stderr
    shutil.rmtree(os.path.join(server.data_dir, "db"))
    assert WARNING in server.run(*restore).stderr, "on a new machine the backup tells the databases"


def sql_about_no_database_is_quiet(workspace):
    server = with_two_databases(workspace)
    for sql in ("SELECT 1", "SELECT value FROM json_each('[1]')", "SELECT name FROM hql_databases", "SELECT hql_counter_add('n')",
                "WITH m AS (SELECT id FROM hql_members) SELECT count(*) FROM m",
                """SELECT hql_execute_opts('{"db":"shop.db"}', 'DELETE FROM t')"""):
        assert server.run("exec", sql).stderr == "", sql
    for sql in ("SELECT count(*) FROM t", "SELECT count(*) FROM sqlite_master", "SELECT * FROM missing", "PRAGMA user_version", "VACUUM", "ANALYZE",
                "SELECT * FROM pragma_table_info('t')", "CREATE TABLE u(a)", "DROP TABLE IF EXISTS u", "SELECT * FROM hql_migrations",
                "SELECT hql_execute('DELETE FROM t')", "SELECT hql_execute_opts('{}', 'DELETE FROM t')"):
        assert server.run("exec", sql, check=False).stderr.startswith(WARNING), sql
    server.run("exec", "SELECT hql_drop_database('shop.db')")
    assert server.run("exec", "SELECT count(*) FROM t").stderr == ""


def replace_spares_the_default_database(workspace):
    server, folder = with_two_databases(workspace), Path(workspace.path)
    server.run("export", "--db", "shop.db", "-o", str(folder / "shop.db"))
    content = (folder / "shop.db").read_bytes()
    for name, data in (("shop.db", content), ("shop.db.bak", content), ("shop.db.gz", gzip.compress(content))):
        (folder / name).write_bytes(data)
        assert "add --db shop.db, or --db hiqlite.db" in run("import", "-c", server.config, "--replace", str(folder / name), code=1).stderr
    with open(folder / "shop.db", "rb") as file:
        done = subprocess.run([BIN, "import", "-c", server.config, "--replace", "-"], stdin=file, capture_output=True, env=host_environment())
    assert done.returncode == 1 and b"add --db shop.db" in done.stderr
    assert server.execute("SELECT name FROM t").stdout == "hiqlite.db\n"

    (folder / "shop.db.csv").write_text("name\nrow\n")
    server.run("import", "--replace", "--table", "t", str(folder / "shop.db.csv"))
    for name, words in (("shop.db", ["--db", "hiqlite.db"]), ("hiqlite.db", []), ("workshop.db", [])):
        (folder / name).write_bytes(content)
        server.execute("DELETE FROM t")
        server.run("import", "--replace", *words, str(folder / name))
        assert server.execute("SELECT name FROM t").stdout == "shop.db\n"


SCENES = scenes(every_command_warns, sql_about_no_database_is_quiet, replace_spares_the_default_database)
