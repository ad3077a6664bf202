"""A program keeps its library while its node is upgraded or downgraded. So a library of one release attaches to a node of another."""
import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import BUILD, PATIENCE_MS, Cluster, host_environment, read_plain, scenes  # noqa: E402
from harness.hosts import Python, Refused  # noqa: E402
from harness.previous_release import previous_build, version_of  # noqa: E402

CONSTRAINT_UNIQUE = 2067


def write_and_read(program, server):
    program.open("app", "file:hiqlite.db?vfs=hiqlite&consistency=linearizable")
    for sql in (f"PRAGMA busy_timeout = {PATIENCE_MS}", "INSERT INTO t VALUES ('plain')", "SELECT hql_execute('INSERT INTO t VALUES (?)', 'sent')",
                "BEGIN", "INSERT INTO t VALUES ('committed')", "SELECT hql_counter_add('n')", "COMMIT",
                "BEGIN", "INSERT INTO t VALUES ('undone')", "SELECT hql_counter_add('n')", "ROLLBACK", "SELECT hql_cache_put('c', 'k', 'v')"):
        program.ask(sql, on="app")
    try:
        program.ask("SELECT hql_execute('INSERT INTO t VALUES (?)', 'plain')")
    except Refused as refused:
        assert refused.code == CONSTRAINT_UNIQUE, refused
    else:
        raise AssertionError("the node's error did not reach the program")
    server.execute("INSERT INTO t VALUES ('command')")
    ((token,),) = program.ask("SELECT hql_lock('job', ?)", PATIENCE_MS)
    program.open("holder", f"file:hiqlite.db?vfs=hiqlite&fence={token}:job")
    program.ask("INSERT INTO t VALUES ('fenced')", on="holder")
    rows, query = ["plain", "sent", "committed", "command", "fenced"], "SELECT key FROM t ORDER BY rowid"
    assert program.ask(query, on="app") == [[row] for row in rows]
    assert read_plain(server.file(), query) == rows
    assert program.ask("SELECT hql_counter_get('n'), hql_cache_get('c', 'k')") == [[1, "v"]]


def attach(workspace, library, node):
    (server,) = Cluster(workspace, 1).servers
    server.program = os.path.join(node, "bin", "hiqlite")
    server.start().execute("CREATE TABLE t(key TEXT UNIQUE)")
    program = Python(workspace.path, errors=os.path.join(workspace.path, "program.log"), env=host_environment(HQL_BIN=""),
                     extension=os.path.join(os.path.abspath(library), "lib", "libhiqlite"))
    try:
        program.ask("SELECT hql_start(?)", server.config)
        who = program.ask("SELECT hql_version(), json_extract(hql_status(), '$.version'), json_extract(hql_status(), '$.pid')")
        assert who == [[version_of(library), version_of(node), server.process.pid]], who
        write_and_read(program, server)
        assert program.end() == 0
    finally:
        program.kill()
    server.stop()


def old_library_on_a_new_node(workspace):
    attach(workspace, library=previous_build(), node=BUILD)


def new_library_on_an_old_node(workspace):
    attach(workspace, library=BUILD, node=previous_build())


SCENES = scenes(outside=(old_library_on_a_new_node, new_library_on_an_old_node))
