"""Every answer is true: "committed" for what is stored, "dropped" for what was dropped, "unknown" only when nobody can know."""
import concurrent.futures
import contextlib
import json
import os
import shutil
import signal
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import PATIENCE, PATIENCE_MS, STEADY, Cluster, host_environment, read_plain, scenes, wait_until  # noqa: E402
from harness.entry_points import execute, stream_body  # noqa: E402
from harness.hosts import Python, Refused  # noqa: E402
from harness.http_client import api, ask, single  # noqa: E402

SQLITE_BUSY = 5


def uri(database="hiqlite.db", more=""):
    return f"file:{database}?vfs=hiqlite{more}"


@contextlib.contextmanager
def programs(workspace):
    """A function that starts a Python program on the node of a server, or as a remote client of it. The program starts no server."""
    started = []

    def start(server, remote=None, **env):
        started.append(Python(workspace.path, errors=os.path.join(workspace.path, "programs.log"), env=host_environment(HQL_BIN="", **env)))
        if remote:
            started[-1].ask("SELECT hql_remote(?, ?)", f"http://{remote}", json.dumps({"timeout_ms": PATIENCE_MS}))
        else:
            started[-1].ask("SELECT hql_start(?)", server.config)
        return started[-1]
    try:
        yield start
    finally:
        for program in started:
            program.kill()


def said(program, sql, *parameters, on=""):
    """The rows, or the error."""
    try:
        return program.ask(sql, *parameters, on=on)
    except Refused as refused:
        return str(refused)


def post(address, path, statements, **headers):
    return ask(address, path, "POST", json.dumps(statements), headers)[1]


def rolled_back_on_a_node_that_lags(workspace):
    """The follower cannot apply anything, so each request ends at its deadline."""
    cluster = Cluster(workspace, 3, STEADY).start().wait_healthy()
    leader, follower = cluster.leader(), cluster.followers()[0]
    leader.execute("CREATE TABLE t(a UNIQUE)")
    cluster.wait_equal()
    follower.stop()
    follower.start(HQL_FAULT="image.publish:eio", HQL_COMMIT_TIMEOUT_MS="3000")
    cluster.wait_healthy()
    address = api(follower)
    insert = "INSERT INTO t VALUES ({})".format
    with programs(workspace) as start, concurrent.futures.ThreadPoolExecutor(8) as pool:
        script, swapper = start(follower), start(follower)
        leader.execute(insert(1))
        asked = [pool.submit(post, address, "/db/execute?transaction", [insert(2), insert(1)]),
                 pool.submit(post, address, "/db/execute", [insert(3), insert(1)]),
                 pool.submit(post, address, "/db/execute", [insert(4)]),
                 pool.submit(said, script, "SELECT hql_batch(?)", f"BEGIN; {insert(5)}; ROLLBACK; {insert(6)}"),
                 pool.submit(said, swapper, "SELECT hql_cache_cas('c', 'k', 'another', 'mine')")]
        rolled_back, half, whole, undone, not_swapped = (each.result() for each in asked)
    assert "UNIQUE constraint failed" in rolled_back and "HQL_" not in rolled_back, rolled_back
    assert "HQL_UNKNOWN_OUTCOME: some statements" in half, half
    assert "HQL_COMMITTED" in whole, whole
    assert "HQL_UNKNOWN_OUTCOME: some statements" in undone, undone
    assert "HQL_TIMEOUT: the command changed nothing" in not_swapped, not_swapped
    assert leader.execute("SELECT a FROM t ORDER BY a").stdout.split() == ["1", "3", "4", "6"]


def rolled_back_without_its_results(workspace):
    """A repeat with an idempotency key gets no results that are large, as a request does whose leader has died."""
    server, address = single(workspace)
    server.start().execute("CREATE TABLE t(a UNIQUE)")
    large, insert = "SELECT hex(zeroblob(50000))", "INSERT INTO t VALUES ({})".format
    for key, (path, statements, expected) in enumerate((("/db/execute", [large, insert(1)], "HQL_COMMITTED"),
                                                        ("/db/execute?transaction", [large, insert(2), insert(1)], "nothing was changed"),
                                                        ("/db/execute", [large, insert(3), insert(1)], "HQL_UNKNOWN_OUTCOME"))):
        first, repeat = (post(address, path, statements, **{"Idempotency-Key": str(key)}) for _ in range(2))
        assert "0000" in first and expected in repeat and repeat.count("HQL_COMMITTED") in (0, len(statements)), repeat
        assert ("HQL_COMMITTED" in repeat) == (expected == "HQL_COMMITTED"), repeat
    assert read_plain(server.file(), "SELECT a FROM t ORDER BY a") == ["1", "3"]


def writes_that_never_began(workspace):
    """They wait behind an open transaction: each alone in the executor's batch, or in its queue."""
    server, address = single(workspace)
    server.start().execute("CREATE TABLE t(a)")
    insert = "INSERT INTO t VALUES (1)"
    in_sql = ("""SELECT hql_execute_opts('{"timeout_ms":200}', ?)""", insert)
    with programs(workspace) as start:
        holder, attached, remote = start(server), start(server), start(server, remote=address)
        holder.open("app", uri())
        for write in (lambda: said(attached, *in_sql), lambda: said(remote, *in_sql), lambda: post(address, "/db/execute?timeout=200ms", [insert]),
                      lambda: server.execute(insert, timeout_ms=200, check=False).stderr):
            holder.ask("BEGIN IMMEDIATE", on="app")
            for _ in range(2):
                assert "HQL_TIMEOUT" in (answer := write()), answer
            holder.ask("ROLLBACK", on="app")
            assert server.execute("DELETE FROM t").stdout == "0\n"


def write_that_never_began_across_a_failover(workspace):
    """It waits behind an open transaction when its leader dies. So the next leader gives it a process of its own, where it waits again."""
    cluster = Cluster(workspace, 3, STEADY).start().wait_healthy()
    leader, followers = cluster.leader(), cluster.followers()
    leader.execute("CREATE TABLE t(a)")
    cluster.wait_equal()
    with programs(workspace) as start, concurrent.futures.ThreadPoolExecutor(1) as pool:
        holder, writer = start(followers[0]), start(followers[1])
        holder.open("app", uri())
        holder.ask("BEGIN IMMEDIATE", on="app")
        asked = pool.submit(said, writer, """SELECT hql_execute_opts('{"timeout_ms":10000}', 'INSERT INTO t VALUES (1)')""")
        assert not concurrent.futures.wait([asked], timeout=0.5).done
        leader.kill()
        assert "HQL_TIMEOUT" in (answer := asked.result()), answer
        holder.ask("ROLLBACK", on="app")
        assert followers[1].execute("DELETE FROM t").stdout == "0\n"


def write_until_stored(program, database, sql):
    def stored():
        try:
            if database not in opened:
                program.open(database, uri(database))
                opened.add(database)
            return program.ask(sql, on=database) == []
        except Refused as refused:
            assert refused.code & 0xff == SQLITE_BUSY, refused
            return False
    opened = program.__dict__.setdefault("opened", set())
    wait_until(stored, f"{sql} to be stored")


def writes_during_a_snapshot_install(workspace):
    """Node 3 loses its disk twice. Connections open while it installs its databases, and one is open from before."""
    cluster = Cluster(workspace, 3, STEADY + 'log_keep = "1MiB"\nwal_size = "256KiB"\n').start().wait_healthy()
    leader, lost = cluster.leader(), cluster.followers()[0]
    for database in ("a.db", "b.db"):
        leader.execute("CREATE TABLE t(v)", db=database)
    cluster.wait_equal("b.db")
    slow = {"HQL_FAULT": "image.sync_point:delay_ms=300:1,image.sync_point:delay_ms=300:2"}
    with programs(workspace) as start:
        old, control = start(lost), start(leader)
        write_until_stored(old, "a.db", "INSERT INTO t VALUES ('before')")
        [[had]] = control.ask("SELECT hql_barrier()")

        def compacted():
            leader.execute("INSERT INTO t VALUES (randomblob(300000))", db="b.db")
            control.ask("SELECT hql_compact()")
            return control.ask("SELECT floor_index > ? FROM hql_raft", had) == [[1]]
        wait_until(compacted, "the leader to compact its log")
        for kind in ("attached", "owner"):
            lost.kill()
            shutil.rmtree(lost.data_dir)
            new = start(lost.start(**slow)) if kind == "attached" else start(lost, **slow)
            wait_until(lambda: os.path.exists(lost.file("a.db")), "the first file of the snapshot")
            write_until_stored(new, "a.db", f"INSERT INTO t VALUES ('{kind}')")
            write_until_stored(old, "a.db", f"INSERT INTO t VALUES ('after {kind}')")
            leader.run("status", "--wait", "redundant")
        rows = [["before"], ["attached"], ["after attached"], ["owner"], ["after owner"]]
        assert old.ask("SELECT v FROM t", on="a.db") == rows
        control.ask("SELECT hql_drop_database('a.db')")
        old.ask("SELECT hql_barrier()")
        assert "HQL_DROPPED" in said(old, "SELECT v FROM t", on="a.db")


def fresh_reads_wait_for_a_repair(workspace):
    """Before each read a page rots on the follower, and a write to it stops the database there."""
    cluster = Cluster(workspace, 3, STEADY + "scrub_interval_ms = 0\n").start().wait_healthy()
    follower, text = cluster.followers()[0], "a text that rots"
    with programs(workspace) as start:
        writer = start(cluster.leader())
        writer.ask("SELECT hql_batch(?)", f"CREATE TABLE t(n, v); INSERT INTO t VALUES (0, '{text}')")
        follower.stop()
        owner = start(follower)
        attached, address, select = start(follower), api(follower), "SELECT n FROM t"
        remote = start(follower, remote=address)
        reads = {"remote": lambda _: json.loads(remote.ask("SELECT row FROM hql_query(?, NULL, 'linearizable')", select)[0][0])["n"],
                 "rqlite": lambda _: json.loads(post(address, "/db/query?level=linearizable", [select]))["results"][0]["values"][0][0],
                 "libSQL": lambda _: int(json.loads(ask(address, "/v3/pipeline?level=linearizable", "POST", stream_body(execute(select)))[1])
                                         ["results"][0]["response"]["result"]["rows"][0][0]["value"])}
        for name, program in (("owner", owner), ("attached", attached)):
            program.ask("SELECT hql_barrier()")
            program.open("local", uri())
            program.open("fresh", uri(more="&consistency=linearizable"))
            reads[name] = lambda _, p=program: p.ask(select, on="fresh")[0][0]
            reads[f"{name}, barrier"] = lambda _, p=program: p.ask("SELECT hql_barrier()") and p.ask(select, on="local")[0][0]
            reads[f"{name}, index"] = lambda at, p=program: p.ask("SELECT hql_wait_index(?)", at, on="local") and p.ask(select, on="local")[0][0]
        repairs = "SELECT count(*) FROM hql_events WHERE text LIKE 'the database is repaired%'"
        for n, (name, read) in enumerate(reads.items(), 1):
            follower.rot(text.encode())
            writer.ask("SELECT hql_execute('UPDATE t SET n = ?1', ?)", n)
            assert read(writer.ask("SELECT hql_last_index()")[0][0]) == n, name
            wait_until(lambda n=n: owner.ask(repairs) == [[n]], f"the repair for {name}")


def stopped_database_fills_no_cache(workspace):
    """The follower's database stops before a write that also deletes the cached row. An open read keeps the repair waiting."""
    cluster = Cluster(workspace, 3, STEADY + "scrub_interval_ms = 0\n").start().wait_healthy()
    follower, text = cluster.followers()[0], "a text that rots"
    with programs(workspace) as start:
        writer = start(cluster.leader())
        writer.ask("SELECT hql_batch(?)", f"CREATE TABLE t(n, v); INSERT INTO t VALUES (0, '{text}')")
        follower.stop()
        readers = {"owner": start(follower), "attached": start(follower)}
        for reader in readers.values():
            reader.ask("SELECT hql_barrier()")
            reader.open("app", uri())
            reader.ask("BEGIN", on="app")
            reader.ask("SELECT n FROM t", on="app")
            reader.open("filler", uri())
        follower.rot(text.encode())
        writer.ask("SELECT hql_execute('UPDATE t SET n = 1')")
        for key, reader in readers.items():
            writer.ask("SELECT hql_cache_put('rows', ?, 1)", key)
            writer.ask("SELECT hql_cache_take('rows', ?)", key)
            writer.ask("SELECT hql_counter_add(?, 1)", key)
            wait_until(lambda r=reader, k=key: r.ask("SELECT hql_counter_get(?)", k) == [[1]], "the follower to apply that")
            assert reader.ask("SELECT hql_cache_get('rows', ?)", key, on="filler") == [[None]]
            [[n]] = reader.ask("SELECT n FROM t", on="filler")  # 0 until the repair
            reader.ask("SELECT hql_cache_put('rows', ?, ?)", key, n, on="filler")
            assert writer.ask("SELECT hql_cache_get('rows', ?)", key) in ([[None]], [[1]]), key


def damaged_database_blocks_only_its_readers(workspace):
    """A node alone cannot repair the database that another program has written to."""
    server, address = single(workspace, "commit_timeout_ms = 3000\n")
    server.start()
    for database in ("hiqlite.db", "bad.db"):
        server.execute("CREATE TABLE t(a)", db=database)
    server.kill()
    subprocess.run(["sqlite3", server.file("bad.db"), "INSERT INTO t VALUES ('foreign')"], check=True, timeout=PATIENCE)
    server.start()
    with programs(workspace) as start:
        program = start(server)
        program.open("good", uri(more="&consistency=linearizable"))
        assert program.ask("SELECT count(*), hql_wait_index(hql_barrier()) > 0 FROM t", on="good") == [[0, 1]]
        assert '"values":[[0]]' in post(address, "/db/query?level=linearizable", ["SELECT count(*) FROM t"])
        assert "CREATE TABLE t" in server.run("export", "--format", "sql").stdout
        assert "HQL_TIMEOUT: database bad.db" in (answer := said(program, "SELECT hql_barrier()")), answer
        assert "awaits repair" in (answer := post(address, "/db/bad.db/query?level=linearizable&timeout=50ms", ["SELECT 1"])), answer


INSERT = "INSERT INTO t VALUES (NULL)"
UP_TO = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < {})".format
SUBMIT_20 = UP_TO(20) + ", tickets AS MATERIALIZED (SELECT hql_submit(?) AS ticket FROM n) SELECT sum(hql_collect(ticket)) FROM tickets"
POINTS = ("service.write", "service.answer")  # the owner dies before a write is sent, or before its answer is told


def arm(server, point):
    server.kill()
    server.start(HQL_FAULT=f"{point}:kill")


def outcome(server, program, sql, *parameters, meanwhile=lambda: None, on=""):
    """What `sql` gives when it kills the armed owner. The program stands still until the next owner runs, and `meanwhile` is done."""
    program.send(json.dumps({"on": on, "sql": sql, "parameters": parameters}))
    assert server.process.wait(timeout=PATIENCE) == -signal.SIGKILL, sql
    program.process.send_signal(signal.SIGSTOP)
    server.start()
    meanwhile()
    program.process.send_signal(signal.SIGCONT)
    try:
        return program.take_answer()
    except Refused as refused:
        return str(refused)


def outcomes_after_the_owners_death(workspace):
    """Each write counts once, and has its result. A fenced one loses its lock before it can be repeated."""
    server = single(workspace)[0].start()
    server.execute("CREATE TABLE t(a INTEGER PRIMARY KEY)")
    with programs(workspace) as start:
        program, other = start(server), start(server)
        for before, point in enumerate(POINTS):
            program.ask("SELECT hql_cache_put('jobs', 'k', ?)", point)
            server.execute("CREATE TABLE t(a)", db="gone.db")
            for sql, parameters, expected in (("hql_counter_add('c', 1)", (), before + 1), ("hql_cache_take('jobs', 'k')", (), point),
                                              ("json_extract(hql_txn(json_array(?)), '$[0].rows[0].a')", (INSERT + " RETURNING a",), 2 * before + 1),
                                              ("hql_collect(hql_submit(?))", (INSERT,), 1), ("hql_drop_database('gone.db')", (), 1)):
                arm(server, point)
                assert (answer := outcome(server, program, f"SELECT {sql}", *parameters)) == [[expected]], (point, sql, answer)
            arm(server, point)
            [[token]] = program.ask("SELECT hql_lock('job')")
            fenced = outcome(server, program, "SELECT hql_execute_opts(?, ?)", json.dumps({"fence": ["job", token]}), INSERT,
                             meanwhile=lambda token=token: other.ask("SELECT hql_unlock('job', ?)", token))
            assert "HQL_FENCED" in fenced if point == "service.write" else fenced == [[1]], (point, fenced)
        assert program.ask("SELECT hql_counter_get('c'), (SELECT count(*) FROM hql_databases)") == [[2, 1]]
        assert server.execute("SELECT count(*) FROM t").stdout == "5\n"


def outcomes_after_the_death_of_a_follower(workspace):
    """The leader lives on. Of the submitted writes it has none, or all."""
    cluster = Cluster(workspace, 3, STEADY).start().wait_healthy()
    server = cluster.followers()[0]
    server.execute("CREATE TABLE t(a INTEGER PRIMARY KEY)")
    with programs(workspace) as start:
        program = start(server)
        for before, point in enumerate(POINTS):
            arm(server, point)
            assert (answer := outcome(server, program, "SELECT hql_counter_add('c', 1)")) == [[before + 1]], (point, answer)
            arm(server, point)
            assert (answer := outcome(server, program, SUBMIT_20, INSERT)) == [[20]], (point, answer)
    assert server.execute("SELECT count(*) FROM t").stdout == "40\n"


def submitted_writes_of_a_remote_client(workspace):
    """Its server dies with none of them, or after the first commit."""
    server, address = single(workspace)
    server.start().execute("CREATE TABLE t(a INTEGER PRIMARY KEY)")
    with programs(workspace) as start:
        for point in POINTS:
            arm(server, point)
            assert (answer := outcome(server, start(server, remote=address), SUBMIT_20, INSERT)) == [[20]], (point, answer)
    assert server.execute("SELECT count(*) FROM t").stdout == "40\n"


def server_dies_while_a_write_is_submitted(workspace):
    """The write is larger than the buffers of the socket, so a paused server never has all of it."""
    server, address = single(workspace)
    server.start().execute("CREATE TABLE t(a)")
    submit = "SELECT hql_collect(hql_submit('INSERT INTO t SELECT length(?)', zeroblob(?)))"
    with programs(workspace) as start, concurrent.futures.ThreadPoolExecutor(1) as pool:
        for how in {}, {"remote": address}:
            program = start(server, **how)
            assert program.ask(submit, 1) == [[1]]
            server.pause()
            asked = pool.submit(program.ask, submit, 8_000_000)
            assert not concurrent.futures.wait([asked], timeout=0.5).done
            server.kill()
            server.start()
            assert asked.result() == [[1]]
    assert server.execute("SELECT count(*) FROM t").stdout == "4\n"


def submitted_writes_without_room_for_their_keys(workspace):
    """Large answers use up the room for the keys of calls, which is 128 MiB."""
    server = single(workspace)[0].start()
    server.execute("CREATE TABLE t(a INTEGER PRIMARY KEY)")
    server.execute("CREATE TABLE c AS SELECT 0 AS n")
    with programs(workspace) as start:
        program = start(server)
        large_answer = "UPDATE c SET n = n + 1 RETURNING hex(zeroblob(32000))"
        program.ask(UP_TO(2200) + " SELECT count(hql_txn(json_array(?, 'SELECT ' || i))) FROM n", large_answer)
        assert program.ask(SUBMIT_20, INSERT) == [[20]]
        # With room for its key, this write would be repeated.
        arm(server, "service.answer")
        assert "HQL_" in (answer := outcome(server, program, "SELECT hql_collect(hql_submit(?))", INSERT)), answer
    assert server.execute("SELECT count(*), (SELECT n FROM c) FROM t").stdout == "20|2200\n"


def owner_dies_with_a_part_of_a_large_transaction(workspace):
    """Without its final entry the transaction is in no log. So it goes to the next owner, and counts once."""
    server = single(workspace)[0].start()
    server.execute("CREATE TABLE t(a)")
    with programs(workspace) as start:
        program = start(server)
        program.open("app", uri())
        for before, point in enumerate(POINTS):
            arm(server, point)
            answer = outcome(server, program, UP_TO(30) + " INSERT INTO t SELECT randomblob(100000) FROM n", on="app")
            assert answer == [], (point, answer)
            assert program.ask("SELECT count(*) FROM t", on="app") == [[30 * (before + 1)]]


SCENES = scenes(rolled_back_without_its_results, writes_that_never_began, damaged_database_blocks_only_its_readers,
                submitted_writes_of_a_remote_client,
                slow=(server_dies_while_a_write_is_submitted,
                      rolled_back_on_a_node_that_lags, write_that_never_began_across_a_failover, writes_during_a_snapshot_install,
                      fresh_reads_wait_for_a_repair, outcomes_after_the_owners_death, outcomes_after_the_death_of_a_follower,
                      submitted_writes_without_room_for_their_keys, owner_dies_with_a_part_of_a_large_transaction, stopped_database_fills_no_cache))
