"""Connections that outlive a request notice ANALYZE and dropped databases, and PRAGMA optimize works on them."""
import contextlib
import json
import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import Cluster, scenes, wait_until  # noqa: E402
from harness.entry_points import entry_points, execute, rqlite  # noqa: E402
from harness.remote import process  # noqa: E402
from harness.rqlite import Api, api_port  # noqa: E402

NUMBERS = "WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c WHERE x < 500) "


@contextlib.contextmanager
def clients(workspace):
    cluster = Cluster(workspace, 1).start().wait_healthy()
    server, api = cluster.servers[0], Api(api_port(cluster, 1))
    python, remote = process(workspace), process(workspace, f"http://127.0.0.1:{api_port(cluster, 1)}", "{}")
    try:
        python.ask("SELECT hql_start(?)", server.config)
        python.open("app", "file:hiqlite.db?vfs=hiqlite")
        yield server, api, python, *entry_points(api, python, remote)
    finally:
        python.kill()
        remote.kill()
    cluster.stop()


def analyze_by_others(workspace):
    with clients(workspace) as (_, api, python, _, readers):
        kept = {"baton": None}

        def one_stream(sql):
            kept.update(json.loads(api.raw("POST", "/v3/pipeline", json.dumps({"baton": kept["baton"], "requests": [execute(sql)]}))[1]))
            return kept["results"]

        readers |= {"executor": lambda sql: rqlite(api, "/db/request", "DELETE FROM t WHERE 0", sql), "one stream": one_stream}
        rqlite(api, "/db/execute", "CREATE TABLE t(a, b)", "CREATE INDEX by_a ON t(a)", "CREATE INDEX by_b ON t(b)",
               NUMBERS + "INSERT INTO t SELECT 1, x FROM c")
        for index in ("by_a", "by_b", "by_a"):
            python.ask("UPDATE t SET a = b, b = a", on="app")
            python.ask("ANALYZE", on="app")
            for name, read in readers.items():
                wait_until(lambda read=read, index=index: index in str(read("EXPLAIN QUERY PLAN SELECT * FROM t WHERE a = 1 AND b = 1")),
                           f"{name} to use {index}")


def pragma_optimize(workspace):
    """No connection has queried the tables."""
    indexes = {"plain": "(a DESC, b)", "of expression": "(coalesce(a, 0) + 1 DESC)", "partial": "(a COLLATE NOCASE) WHERE b > 0 -- why"}
    tables = [*indexes, "with constraint"]
    with clients(workspace) as (server, api, python, writers, _):
        writers |= {"request": lambda sql: rqlite(api, "/db/request", sql), "exec": server.execute,
                    "query": lambda sql: rqlite(api, "/db/query", sql),
                    "limit": lambda sql: rqlite(api, "/db/execute", "PRAGMA analysis_limit = 1000", sql)}
        for name, write in writers.items():
            rqlite(api, "/db/execute", *(f"DROP TABLE IF EXISTS [{table}]" for table in tables), "CREATE TABLE [with constraint](a, b, UNIQUE(a, b))",
                   *(f"CREATE TABLE [{table}](a, b); CREATE INDEX [({table}] ON [{table}]{index}" for table, index in indexes.items()),
                   *(NUMBERS + f"INSERT INTO [{table}] SELECT x, x FROM c" for table in tables))
            write("PRAGMA optimize")
            assert python.ask("SELECT DISTINCT tbl FROM sqlite_stat1 ORDER BY 1", on="app") == [[table] for table in sorted(tables)], name
        assert rqlite(api, "/db/request", "DELETE FROM plain", "PRAGMA analysis_limit")["values"] == [[0]]


def open_files(pid, name):
    found = []
    for entry in os.scandir(f"/proc/{pid}/fd"):
        with contextlib.suppress(FileNotFoundError):
            found.append(os.readlink(entry))
    return [path for path in found if name in path]


def dropped_database(workspace):
    with clients(workspace) as (server, api, python, _, readers):
        server.execute("CREATE TABLE t(a)")
        server.execute("CREATE TABLE t(a)", db="other.db")
        for read in readers.values():
            read("SELECT * FROM t")
        assert open_files(server.process.pid, "hiqlite.db")
        python.ask("SELECT hql_drop_database('hiqlite.db')")
        # One descriptor locks the file against first reads, while the program's connection "app" has it open.
        wait_until(lambda: rqlite(api, "/db/other.db/query", "SELECT * FROM t") and len(open_files(server.process.pid, "hiqlite.db")) <= 1,
                   "the files to be closed, also by a thread that stays busy")
        python.kill()
        wait_until(lambda: not open_files(server.process.pid, "hiqlite.db"), "the last descriptor to be closed")


SCENES = scenes(analyze_by_others, pragma_optimize, slow=(dropped_database,))
