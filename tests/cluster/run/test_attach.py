"""`hiqlite run --attach`: neither the launcher nor its program starts a node."""
import os
import signal

from launching import HIQLITE, Machine, ask, finish

# isort: split
from harness import EXTENSION, PATIENCE, STEADY, Cluster, scenes

WAITING = "--attach starts none"


def launcher_comes_before_its_sidecar(workspace):
    """It knows only the data directory, and that is not of node 1."""
    cluster = Cluster(workspace, 3, STEADY)
    own = cluster.servers[1]
    with Machine(workspace) as machine:
        machine.options = ["--attach", "--data-dir", own.data_dir]
        stopped = machine.start("true")
        machine.wait_for_log(WAITING)
        stopped.terminate()
        assert stopped.wait(timeout=PATIENCE) == -signal.SIGTERM
        machine.write("log", "")
        machine.call("sqlite3", "app.db", "CREATE TABLE t AS SELECT 1 AS x")
        launcher = machine.start_sql(options=["--import", "--init", f"'{HIQLITE}' export --db app.db -o out.db >&2"])
        machine.wait_for_log(WAITING)
        assert not os.path.exists(own.data_dir)
        cluster.start()
        assert ask(launcher, "INSERT INTO t VALUES (2)") == "[]"
        assert cluster.servers[0].execute("SELECT sum(x) FROM t", db="app.db").stdout.split()[-1] == "3"
        assert finish(launcher) == 0 and own.alive()


def nobody_takes_over(workspace):
    """Each process has the whole configuration, and could run the node."""
    server = Cluster(workspace, 1).start().servers[0]
    script = """
        start() { sqlite3 -bail :memory: ".load $2" "SELECT hql_start($1)" >&2; echo $?; }
        start "'$1'" "$2"
        LD_PRELOAD= start "" "$2"
        read -r stopped
        "$0" run -c "$1" --db app.db -- sqlite3 app.db "CREATE TABLE t AS SELECT 'nested'; SELECT * FROM t" &
        "$0" serve --while-used -c "$1"; echo $?
        start "'$1'" "$2"
        wait
    """
    with Machine(workspace, server=server) as machine:
        launcher = machine.start("sh", "-c", script, HIQLITE, server.config, os.path.abspath(EXTENSION), options=["--attach"])
        assert [launcher.stdout.readline() for _ in range(2)] == ["0\n", "0\n"]
        server.stop()
        assert ask(launcher, "stopped") == "6" and launcher.stdout.readline() != "0\n"
        machine.wait_for_log(WAITING)
        assert "HQL_NOT_STARTED" in machine.log() and server.status() is None and not os.path.exists(machine.path("hiqlite-data"))
        server.start()
        assert launcher.stdout.readline() == "nested\n" and finish(launcher) == 0


SCENES = scenes(nobody_takes_over, slow=(launcher_comes_before_its_sidecar,))
