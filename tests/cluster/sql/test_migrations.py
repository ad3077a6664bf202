"""hql_migrate() and `hiqlite migrate`: ordered files, each applied once for the whole cluster."""
import json
import os
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import BIN, PATIENCE, Cluster, host_environment, main  # noqa: E402
from harness.hosts import Python, Refused  # noqa: E402

INIT = "CREATE TABLE users(id INTEGER PRIMARY KEY, name TEXT);\nINSERT INTO users(name) VALUES ('root');\n"


def write(folder, **files):
    os.makedirs(folder, exist_ok=True)
    for name, text in files.items():
        with open(os.path.join(folder, name[1:] + ".sql"), "w", encoding="utf-8") as file:
            file.write(text)
    return folder


def several_nodes_at_once(workspace):
    """All nodes of a new version migrate when they start: each file is applied once, and everybody goes on with all of them."""
    cluster = Cluster(workspace, 3).start().wait_healthy()
    folder = write(os.path.join(workspace.path, "sql"), _1_init=INIT, _2_age="ALTER TABLE users ADD COLUMN age INTEGER;",
                   _3_more="INSERT INTO users(name, age) VALUES ('one more', 3);")
    running = [subprocess.Popen([BIN, "migrate", "-c", server.config, folder], stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
                                env=host_environment()) for server in cluster.servers]
    applied = 0
    for process in running:
        out, errors = process.communicate(timeout=4 * PATIENCE)
        assert process.returncode == 0, errors
        applied += int(out.split()[0])
    assert applied == 3, applied
    rows = json.loads(cluster.servers[1].run("exec", "--json", "SELECT id, name FROM _migrations").stdout)
    assert rows == [{"id": 1, "name": "init"}, {"id": 2, "name": "age"}, {"id": 3, "name": "more"}], rows

    write(folder, _1_init=INIT + "-- a late thought\n")
    done = cluster.servers[0].run("migrate", folder, check=False)
    assert done.returncode != 0 and "init" in done.stderr and "new migration" in done.stderr, done.stderr
    write(folder, _1_init=INIT, _4_wrong="CREATE TABLE kept(a); INSERT INTO nowhere VALUES (1);")
    done = cluster.servers[2].run("migrate", folder, check=False)
    assert done.returncode != 0 and "nowhere" in done.stderr, done.stderr
    assert cluster.servers[2].execute("SELECT count(*) FROM sqlite_master WHERE name = 'kept'").stdout.strip() == "0"
    write(folder, _4_wrong="CREATE TABLE kept(a); COMMIT; INSERT INTO nowhere VALUES (1);")
    done = cluster.servers[2].run("migrate", folder, check=False)
    assert done.returncode != 0 and "COMMIT" in done.stderr, done.stderr
    assert cluster.servers[2].execute("SELECT count(*) FROM sqlite_master WHERE name = 'kept'").stdout.strip() == "0", "a half was committed"
    cluster.stop()


def inside_a_program(workspace):
    """From any language: a folder, or JSON for scripts that are part of the program."""
    program = Python(workspace.path)
    program.ask("SELECT hql_start(?)", json.dumps({"data_dir": workspace.path + "/data"}))
    program.open("app", "file:app.db?vfs=hiqlite")
    scripts = json.dumps([{"id": 1, "name": "init", "sql": INIT}, {"id": 2, "name": "more", "sql": "CREATE TABLE more(a);"}])
    assert program.ask("SELECT hql_migrate(?)", scripts, on="app") == [[2]]
    assert program.ask("SELECT hql_migrate(?)", scripts, on="app") == [[0]]
    assert program.ask("SELECT name FROM hql_migrations", on="app") == [["init"], ["more"]]
    assert program.ask("SELECT count(*) FROM users", on="app") == [[1]]
    assert program.end() == 0


def foreign_keys(workspace):
    """The caller's setting counts. A connection in memory migrates filename_db, and shows its migrations."""
    program = Python(workspace.path)
    program.ask("SELECT hql_start(?)", json.dumps({"data_dir": workspace.path + "/data"}))
    assert program.ask("SELECT id FROM hql_migrations") == [] and program.ask("SELECT name FROM hql_databases") == []
    scripts = json.dumps([
        {"id": 1, "sql": "CREATE TABLE p(i INTEGER PRIMARY KEY); CREATE TABLE c(i REFERENCES p ON DELETE CASCADE);"
                         "INSERT INTO p VALUES (1), (2); INSERT INTO c VALUES (1), (2); DELETE FROM p WHERE i = 1"},
        {"id": 2, "sql": "PRAGMA foreign_keys = OFF; DROP TABLE p; PRAGMA foreign_keys = ON"}])
    program.ask("PRAGMA foreign_keys = ON")
    try:
        program.ask("SELECT hql_migrate(?)", scripts)
        raise AssertionError("the script ran with foreign keys, which it had turned off")
    except Refused as refusal:
        assert "before hql_migrate()" in refusal.text, refusal
    program.ask("PRAGMA foreign_keys = OFF")
    assert program.ask("SELECT hql_migrate(?)", scripts) == [[1]]
    assert program.ask("SELECT id FROM hql_migrations") == [[1], [2]]
    program.open("app", "file:hiqlite.db?vfs=hiqlite")
    assert program.ask("SELECT i FROM c", on="app") == [[2]]
    assert program.end() == 0


main(several_nodes_at_once, inside_a_program, foreign_keys)
