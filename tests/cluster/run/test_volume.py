"""A node on the volume of a program: it says when it runs alone, and leaves the program's files as they are."""
import os
import sys
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import EXTENSION, Cluster, read_plain, scenes  # noqa: E402
from launching import Machine, without_waits  # noqa: E402


def plant(folder, names):
    for name in names:
        Path(folder, name).parent.mkdir(parents=True, exist_ok=True)
        Path(folder, name).write_text("of the program")
        Path(folder, name).chmod(0o644)


def check_untouched(folder, names):
    for name in names:
        assert Path(folder, name).read_text() == "of the program" and Path(folder, name).stat().st_mode & 0o777 == 0o644, name


def unconfigured_node_says_so(workspace):
    with Machine(workspace) as machine:
        def shell(line, **environment):
            return machine.call("sqlite3", ":memory:", f".load {os.path.abspath(EXTENSION)}", line, **environment)

        for environment in ({}, {"HQL_DATA_DIR": "volume"}):
            for done in (machine.run("true", **environment), shell("SELECT hql_start()", **environment),
                         shell(".open file:other.db?vfs=hiqlite", **environment)):
                assert done.stderr.count("embedded node") == 1 and "runs alone" in done.stderr, done
        assert not shell("SELECT hql_start('{}')").stderr
        assert not without_waits(machine.run("true", db="told.db", options=["-c", "{}"]).stderr)
        assert not without_waits(machine.run("true", db="listed.db", HQL_DATA_DIR="listed", HQL_NODES="1 127.0.0.1:0 127.0.0.1:0").stderr)
        sidecar = Cluster(workspace, 1).start().servers[0]
        assert "embedded" not in machine.run("true", db="attached.db", HQL_DATA_DIR=sidecar.data_dir).stderr


def first_start_refuses_taken_names(workspace):
    server = Cluster(workspace, 3).servers[0]
    for number, name in enumerate(("log/a.log", "db/site.db", "shared/a.txt", "kv/a", "users/ada/a", "id", "meta", "lock", "node.json", "reserve")):
        folder = f"{workspace.path}/volume{number}"
        plant(folder, [name])
        for command in ("check-config", "serve"):
            done = server.run(command, "--data-dir", folder, check=False)
            assert done.returncode == 3 and "directory of its own" in done.stderr, done
        check_untouched(folder, [name])
        assert len(os.listdir(folder)) == 1


def quarantine_moves_only_own_files(workspace):
    cluster = Cluster(workspace, 3, 'wal_size = "1MiB"\n')
    server = cluster.servers[0]
    before = ["uploads/a.txt", "db.sqlite3", "users.db", "server.py", "log.txt"]
    later = ["log/access.log", "db/schema.sql", "db/migrate/1.sql", "shared/contract.txt", "kv/notes"]
    plant(server.data_dir, before)
    cluster.start()
    server.execute("CREATE TABLE t AS SELECT 7 AS x", db="site")
    server.stop()
    plant(server.data_dir, later)
    os.remove(server.data_dir + "/meta")
    server.start().run("status", "--wait", "redundant")
    check_untouched(server.data_dir, before + later)
    (aside,) = Path(server.data_dir).glob("db.aside-*")
    assert read_plain(aside / "site", "SELECT x FROM t") == read_plain(server.file("site"), "SELECT x FROM t") == ["7"]


SCENES = scenes(first_start_refuses_taken_names, slow=(unconfigured_node_says_so, quarantine_moves_only_own_files))
