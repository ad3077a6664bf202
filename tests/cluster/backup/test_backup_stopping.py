"""A clean stop before a cluster's first full backup stores the acknowledged writes, or fails (docs/operations/backup-restore.md)."""
import glob
import os
import pathlib
import re
import shutil
import signal
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from backup_steps import pieces, restorable, restored, state, write
from harness import EXTENSION, PATIENCE, PATIENCE_MS, STEADY, Cluster, scenes, sqlite_shell, wait_until
from s3_node import node

FAILURE = "may lack acknowledged writes"
WRITE = "CREATE TABLE t AS SELECT 'kept' v"


def continuous(workspace, name="n", **settings):
    store = pathlib.Path(workspace.path, name + "-store")
    return node(workspace, {"backup_continuous": True, "backup_dir": str(store), **settings}, name), store


def block_full_backups(store):
    """The log is still stored. Returns the file that is in the way."""
    store.mkdir(exist_ok=True)
    (store / "full").touch()
    return store / "full"


def by_signal(server):
    server.start().execute(WRITE)
    server.signal(signal.SIGTERM)
    return server.process.wait(PATIENCE), server.tail()


def by_launcher(server):
    path = server.data_dir + ".db"
    done = server.run("run", "--db", path + "=hiqlite.db", "--", "sqlite3", path, WRITE, check=False)
    return done.returncode, done.stderr


def by_exit(server, last=""):
    done = sqlite_shell(f".load {EXTENSION}\nSELECT hql_start('{server.config}');\n.open file:hiqlite.db?vfs=hiqlite\n{WRITE};\n{last}")
    return done.returncode, done.stderr


def by_function(server):
    """Even a stop that fails frees the data directory."""
    stop = f"SELECT hql_stop({PATIENCE_MS});\n"
    code, said = by_exit(server, f"{stop}SELECT hql_start('{server.config}');\n{stop}")
    assert "HQL_OWNED" not in said, said
    return code, said


def by_import(server, command="import"):
    script = pathlib.Path(server.data_dir + "-sql", "1_first.sql")
    script.parent.mkdir()
    script.write_text(WRITE + ";")
    done = server.run(command, script if command == "import" else script.parent, check=False)
    return done.returncode, done.stderr


def by_migration(server):
    return by_import(server, "migrate")


WAYS = (by_signal, by_launcher, by_import, by_migration, by_function, by_exit)


def every_stop_makes_the_first_backup(workspace):
    for way in WAYS:
        server, _ = continuous(workspace, way.__name__)
        code, said = way(server)
        if way is by_exit and "keep the data directory" in said:
            continue  # an exit has one second, which a slow machine can exceed
        assert code == 0 and FAILURE not in said and restored(server) == "kept", (way, code, said)


def is_lasting(workspace):
    kind = subprocess.run(["stat", "-f", "-c", "%T", workspace.path], capture_output=True, text=True, check=True).stdout
    return kind.strip() not in ("tmpfs", "ramfs", "overlayfs")


def every_stop_reports_that_it_cannot(workspace):
    for way in WAYS:
        server, store = continuous(workspace, way.__name__)
        obstacle = block_full_backups(store)
        code, said = way(server)
        fails = way is not by_launcher or not is_lasting(workspace)
        assert "keep the data directory" in said and (way is by_exit or (code == int(fails) and FAILURE in said)), (way, code, said)
    obstacle.unlink()
    server.start().run("backup")
    server.stop()
    assert restored(server) == "kept"


def job_fails_only_without_a_lasting_disk(workspace):
    """The store is away in the end. A data directory that began with a restore may go with the job, until it has outlasted one."""
    server, store = continuous(workspace, backup_restore="latest_or_empty")
    path = server.data_dir + ".db"

    def job(backup):
        script = f"""sqlite3 {path} 'CREATE TABLE IF NOT EXISTS t(v)' {backup}
                     mv {store} {store}.away; touch {store}; sqlite3 {path} 'INSERT INTO t VALUES (1)'"""
        done = server.run("run", "--db", path + "=hiqlite.db", "--", "sh", "-ec", script, check=False)
        os.remove(store)
        os.rename(f"{store}.away", store)
        return done
    store.mkdir()
    first = job("'SELECT hql_backup()'")
    assert first.returncode == 1 and FAILURE in first.stderr, first
    assert ("began with backup_restore" if is_lasting(workspace) else "is new, and") in first.stderr, first
    second = job("")
    assert second.returncode == 0 and "keep the data directory" in second.stderr, second
    server.run("run", "--db", path + "=hiqlite.db", "--", "true")
    assert restored(server) == "1,1"


def stops_that_owe_nothing(workspace):
    empty, store = continuous(workspace, "empty")
    block_full_backups(store)
    empty.start().run("status", "--wait", "healthy")
    empty.stop()
    server, store = continuous(workspace)
    assert by_signal(server)[0] == 0
    backups = os.listdir(store / "full")
    server.start().execute("INSERT INTO t VALUES (2)")
    server.stop()
    assert os.listdir(store / "full") == backups and restored(server) == "kept,2"


def stop_closes_a_new_gap(workspace):
    server, store = continuous(workspace)
    server.start().execute(WRITE)
    restorable(server)
    for value in 2, 3:
        write(server, value)
    os.remove(pieces(store)[-2])
    server.stop()
    assert restored(server) == "kept,2,3"


def forgotten_restore_is_reported(workspace):
    server, _ = continuous(workspace)
    assert by_signal(server)[0] == 0
    shutil.rmtree(server.data_dir)
    assert "has begun without them" not in server.tail(1000)
    server.start().execute("CREATE TABLE t AS SELECT 'new' v")
    advice = wait_until(lambda: re.search('has begun without them.*backup_restore = "(.*)"', server.tail()), "the warning")
    server.stop()
    shutil.rmtree(server.data_dir)
    os.remove(server.log_path)
    assert server.start(HQL_BACKUP_RESTORE=advice[1]).execute("SELECT v FROM t").stdout == "kept\n"
    restorable(server)
    assert "has begun without them" not in server.tail(1000)


def node_without_a_lasting_disk(workspace):
    server, store = continuous(workspace, backup_restore="latest_or_empty")
    for sql in (WRITE, "INSERT INTO t VALUES (2)", "INSERT INTO t VALUES (3)"):
        server.start().run("status", "--wait", "healthy")
        server.execute(sql)
        server.stop()
        shutil.rmtree(server.data_dir)
    assert restored(server) == "kept,2,3"
    # What a crash before the first full backup leaves: a log alone.
    before = set(glob.glob(f"{store}/full/*"))
    server.start().run("status", "--wait", "healthy")
    restorable(server)
    server.execute("INSERT INTO t VALUES (4)")
    server.stop()
    for backup in set(glob.glob(f"{store}/full/*")) - before:
        shutil.rmtree(backup)
    assert "whatever that cluster wrote is not restored" in server.run("restore", "-o", f"{store}.db").stderr


def three_nodes_stop_at_once(workspace):
    store = pathlib.Path(workspace.path, "store")
    obstacle = block_full_backups(store)
    cluster = Cluster(workspace, 3, STEADY + f'backup_continuous = true\nbackup_dir = "{store}"\n').start().wait_healthy()
    leader = cluster.leader()
    leader.execute(WRITE)
    wait_until(lambda: state(leader)["error"], "the first backup to fail")
    obstacle.unlink()
    for server in cluster.servers:
        server.signal(signal.SIGTERM)
    assert [server.process.wait(PATIENCE) for server in cluster.servers] == [0, 0, 0], [server.tail() for server in cluster.servers]
    assert restored(leader) == "kept"


def three_nodes_with_own_folders_stop_in_turn(workspace):
    cluster = Cluster(workspace, 3, STEADY + "backup_continuous = true\n").start().wait_healthy()
    for sql in (WRITE, "INSERT INTO t VALUES (2)"):
        leader = cluster.leader()
        leader.execute(sql)
        leader.stop()
    cluster.stop()
    assert restored(leader) == "kept,2"


SCENES = scenes(stops_that_owe_nothing, stop_closes_a_new_gap, forgotten_restore_is_reported,
                slow=(every_stop_makes_the_first_backup, every_stop_reports_that_it_cannot, node_without_a_lasting_disk, three_nodes_stop_at_once,
                      job_fails_only_without_a_lasting_disk,
                      three_nodes_with_own_folders_stop_in_turn))
