"""How fresh reads are (ARCHITECTURE 8): plain SELECTs on one node while another one writes."""
import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import STEADY, Cluster, scaled, scenes, wait_until  # noqa: E402
from harness.hosts import Python, Refused  # noqa: E402

URI = "file:app.db?vfs=hiqlite"


def levels(workspace):
    cluster = Cluster(workspace, 3, STEADY + "commit_timeout_ms = 3000\n")
    programs = [Python(workspace.path, errors=os.path.join(workspace.path, f"host{node}.err")) for node in (1, 2, 3)]
    try:
        for node, program in enumerate(programs, 1):
            program.ask("SELECT hql_start(?)", cluster.config(node))
        writer, reader, other = programs
        for program in programs:
            program.ask("SELECT hql_wait_healthy(60000)")
        writer.open("app", URI)
        writer.ask("CREATE TABLE t(n INTEGER)", on="app")
        writer.ask("INSERT INTO t VALUES (0)", on="app")
        reader.ask("SELECT hql_barrier()")
        reader.open("app", URI)
        reader.open("sure", URI + "&consistency=linearizable")
        assert reader.ask("SELECT hql_consistency()", on="app") == [["local"]]
        assert reader.ask("SELECT hql_consistency()", on="sure") == [["linearizable"]]
        late = 0
        for n in range(1, scaled(200, 5000, 50000)):
            writer.ask("UPDATE t SET n = ?", n, on="app")
            late += reader.ask("SELECT n FROM t", on="app") != [[n]]
            assert reader.ask("SELECT n FROM t", on="sure") == [[n]]
        print(f"{late} local reads were late")
        # In a write transaction of its own, and behind it.
        reader.ask("BEGIN IMMEDIATE", on="sure")
        reader.ask("UPDATE t SET n = -1", on="sure")
        assert reader.ask("SELECT n FROM t", on="sure") == [[-1]]
        reader.ask("COMMIT", on="sure")
        assert reader.ask("SELECT hql_consistency('bounded:100000')", on="sure") == [["bounded:100000"]]
        for level in ("", "bounded", "bounded:0", "bounded:1s", "strong"):
            try:
                reader.ask("SELECT hql_consistency(?)", level, on="sure")
                raise AssertionError(f"{level} was taken")
            except Refused as refused:
                assert "use local, bounded:<ms>" in refused.text, refused
        assert reader.ask("SELECT n FROM t", on="sure") == [[-1]]
        # Without a quorum: what the node has, as long as that is fresh enough; nothing that only might be.
        for program in (writer, other):
            program.end()
        wait_until(lambda: reader.ask("SELECT hql_leader()") == [[None]], "the leader to be gone")
        assert reader.ask("SELECT n FROM t", on="app") == [[-1]]
        assert cluster.servers[1].run("shell", "app.db", "SELECT n FROM t").stdout == "-1\n"
        assert reader.ask("SELECT n FROM t", on="sure") == [[-1]], "within the bound"
        reader.ask("SELECT hql_consistency('linearizable')", on="sure")
        try:
            reader.ask("SELECT n FROM t", on="sure")
            raise AssertionError("a read that nobody confirmed")
        except Refused as refused:
            assert "NO_QUORUM" in refused.last, refused
    finally:
        for program in programs:
            program.kill()
        cluster.kill()


SCENES = scenes(levels, attached=True)
