"""Imports, exports and migrations beside other processes: a user of the file, a service, another command."""
import contextlib
import os
import signal
import sqlite3
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "cluster"))
from cli_test import serving  # noqa: E402
from harness import BIN, PATIENCE, Cluster, Server, host_environment, read_proc, scenes, wait_until  # noqa: E402

IN_USE = "is open in another process"


@contextlib.contextmanager
def started(server, command, *words):
    with subprocess.Popen([BIN, command, "-c", server.config, *words], stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                          text=True, env=host_environment()) as process:
        try:
            yield process
        finally:
            process.kill()


def file_in_use_gets_a_warning(workspace):
    server, path = serving(workspace), os.path.join(workspace.path, "old.db")

    def warnings(name):
        said = [server.run("exec", f"SELECT hql_import('{path}', '{name}.db')").stderr]
        for given in ("-", "/dev/stdin"):
            with open(path, "rb") as file:
                said.append(subprocess.run([BIN, "import", "-c", server.config, "--db", "copy.db", "--replace", given], stdin=file,
                                           capture_output=True, text=True, env=host_environment(), check=True).stderr)
        return [IN_USE in each for each in said]

    for mode in ("delete", "wal"):
        with contextlib.closing(sqlite3.connect(path)) as program:
            program.executescript(f"PRAGMA journal_mode = {mode}; CREATE TABLE {mode}_table(a)")
            assert warnings(mode) == [True] * 3
        assert warnings(mode + "-closed") == [False] * 3


def service_waits_for_an_import(workspace):
    server = serving(workspace)
    server.stop()
    with started(server, "import", "--table", "t", "-") as command:
        wait_until(server.status, "the import to run the node")
        server.start(wait_ready=False)
        wait_until(lambda: "waiting for the end of" in server.tail(), "the service to wait")
        command.communicate("a\n7\n", PATIENCE)
        assert command.returncode == 0
    server.run("status", "--wait", "healthy")
    assert server.execute("SELECT a FROM t").stdout == "7\n"


def commands_wait_for_the_next_owner(workspace):
    """Without a quorum each command waits in its first request. So the owner surely ends during that request."""
    first, second, third = Cluster(workspace, 3).start().wait_healthy().servers
    first.execute("CREATE TABLE t AS SELECT 7 AS a")
    for server in (second, third):
        server.stop()
    wait_until(lambda: first.status()["leader_id"] is None, "the loss of the quorum")
    file = Path(workspace.path, "u.csv")
    file.write_text("a\n8\n")
    with started(first, "export", "--table", "t") as export, started(first, "import", str(file)) as importing:
        for command in (export, importing):
            threads = Path(f"/proc/{command.pid}/task")
            wait_until(lambda threads=threads: "hql-" in "".join(map(read_proc, threads.glob("*/comm"))), "an attached command")
        first.stop()
        first.start()
        second.start()
        for command in (export, importing):
            said = command.communicate(timeout=PATIENCE)
            assert command.returncode == 0, said
    assert first.execute("SELECT a FROM u").stdout == "8\n"


def commands_start_while_a_service_takes_over(workspace):
    service, file, imports = serving(workspace), Path(workspace.path, "t.csv"), 0
    file.write_text("a\n7\n")
    service.execute("CREATE TABLE t(a)")
    for _ in range(5):
        service.stop()
        replacement = Server(service.config, service.data_dir, 1).start(command=("serve", "--while-used"))
        service.start(wait_ready=False)
        while replacement.alive():
            with started(service, "import", str(file)) as importing, started(service, "export", "--query", "SELECT 1") as export:
                for command in (importing, export):
                    said = command.communicate(timeout=PATIENCE)
                    assert command.returncode == 0, said
            imports += 1
        wait_until(lambda: (service.status() or {}).get("pid") == service.process.pid, "the service")
    assert service.execute("SELECT count(*) FROM t").stdout == f"{imports}\n"


def migration_outwaits_another_command(workspace):
    server, folder = serving(workspace, "idle_transaction_timeout_ms = 0"), Path(workspace.path)
    for name, sql in (("endless", "CREATE TABLE t AS WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i FROM n) SELECT count(*) FROM n;"),
                      ("short", "CREATE TABLE u(a);")):
        (folder / name).mkdir()
        (folder / name / "1_first.sql").write_text(sql)
    with started(server, "migrate", str(folder / "endless")) as holder:
        wait_until(lambda: "RECURSIVE" in server.execute("SELECT sql FROM hql_activity WHERE state = 'writing'").stdout, "the first migration")
        holder.send_signal(signal.SIGSTOP)
        assert "raise --timeout" in server.run("migrate", "--timeout", "100", str(folder / "short"), check=False).stderr
        with started(server, "migrate", str(folder / "short")) as waiter:
            assert "still waits" in waiter.stderr.readline()  # after a minute
            holder.kill()
            assert waiter.communicate(timeout=PATIENCE)[0] == "1 applied\n"


SCENES = scenes(file_in_use_gets_a_warning, slow=(service_waits_for_an_import, commands_wait_for_the_next_owner,
                                                  commands_start_while_a_service_takes_over, migration_outwaits_another_command))
