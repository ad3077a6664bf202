"""A request that only reads takes no write lock, whichever way it comes."""
import glob
import json
import os
import signal
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import BIN, PATIENCE, STEADY, Cluster, host_environment, read_proc, scenes, wait_until  # noqa: E402
from harness.entry_points import rqlite  # noqa: E402
from harness.hosts import Refused  # noqa: E402
from harness.remote import process  # noqa: E402
from harness.rqlite import Api, api_port  # noqa: E402

COUNTING = "WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c) SELECT count(*) FROM c"


def script(server, text):
    return subprocess.run([BIN, "exec", "-c", server.config], input=text, text=True, stdout=subprocess.PIPE, check=True,
                          env=host_environment()).stdout


def refusal(program, *call):
    try:
        return program.ask(*call)
    except Refused as error:
        return str(error)


def ways_to_read(server, api, programs):
    ways = [lambda sql: server.execute(sql).stdout,
            lambda sql: script(server, f"BEGIN IMMEDIATE; PRAGMA user_version; EXPLAIN DELETE FROM t; {sql}; COMMIT"),
            lambda sql: script(server, f"CREATE TEMP TABLE report AS {sql}; SELECT * FROM report"),
            lambda sql: api.results("/db/execute", sql),
            lambda sql: api.results("/db/execute?transaction", "VALUES (1)", f"WITH w AS ({sql}) SELECT * FROM w"),
            lambda sql: api.results("/db/request", "BEGIN", "SELECT * FROM missing", sql, "COMMIT")]
    for program in programs:
        ways += [lambda sql, program=program, call=call: program.ask("SELECT " + call, sql)
                 for call in ("hql_execute(?1), hql_collect(hql_submit(?1)), hql_execute_returning(?1)", "hql_batch(?)", "hql_txn(json_array(?))")]
    return ways


def beside_an_open_transaction(workspace):
    cluster = Cluster(workspace, 3, STEADY).start().wait_healthy()
    leader, (follower, other) = cluster.leader(), cluster.followers()
    api = Api(api_port(cluster, follower.node_id))
    holder, attached = process(workspace), process(workspace)
    remote = process(workspace, f"http://127.0.0.1:{api_port(cluster, follower.node_id)}", "{}")
    try:
        leader.execute("CREATE TABLE t AS SELECT 'first' AS v")
        attached.ask("SELECT hql_start(?)", follower.config)
        holder.ask("SELECT hql_start(?)", leader.config)
        holder.open("app", "file:hiqlite.db?vfs=hiqlite")
        for number, read in enumerate(ways_to_read(follower, api, (attached, remote, holder))):
            follower.pause()  # so it is behind
            for sql in (f"UPDATE t SET v = 'committed {number}.'", "BEGIN IMMEDIATE", "UPDATE t SET v = 'open'"):
                holder.ask(sql, on="app")
            follower.go_on()
            assert f"committed {number}." in str(got := read("SELECT v FROM t")), (number, got)
            holder.ask("COMMIT", on="app")

        token = attached.ask("SELECT hql_lock('job')")[0][0]
        holder.ask("BEGIN IMMEDIATE", on="app")
        with_options = "SELECT hql_execute_opts(?, 'SELECT * FROM t')"
        assert attached.ask(with_options, json.dumps({"fence": ["job", token], "idempotency_key": "k"})) == [[0]]
        assert "HQL_FENCED" in refusal(attached, with_options, json.dumps({"fence": ["job", token + 1]}))
        # The leader says so 15 ms before the follower does, and either may be first.
        assert "the deadline passed before" in follower.execute("DELETE FROM t", timeout_ms=300, check=False).stderr, "the canary"
        about_the_node(follower)
        holder.ask("ROLLBACK", on="app")
    finally:
        for each in (holder, attached, remote):
            each.kill()
    leader.kill()
    other.kill()
    about_the_node(follower)
    members = follower.execute("SELECT count(*) FROM hql_members")
    assert members.stdout == "3\n" and "may be out of date" in members.stderr, members
    for sql in ("SELECT * FROM t", "SELECT count(*) FROM hql_events, t", "SELECT name FROM hql_events, sqlite_master"):
        assert follower.execute(sql, timeout_ms=200, check=False).returncode == 7, sql


def about_the_node(server):
    script(server, "SELECT * FROM hql_activity; SELECT * FROM hql_slow_log")
    assert server.execute("SELECT hql_status() ->> 'node_id'").stdout == f"{server.node_id}\n"
    assert server.execute("WITH e AS (SELECT * FROM hql_events, json_each('[1]')) SELECT count(*) > 0 FROM e").stdout == "1\n"
    assert script(server, "SELECT value FROM hql_config WHERE key = 'node_id'; SELECT count(*) FROM hql_raft") == f"{server.node_id}\n1\n"


def writes_that_look_like_reads(workspace):
    cluster = Cluster(workspace, 1).start().wait_healthy()
    server, api = cluster.servers[0], Api(api_port(cluster, 1))
    rqlite(api, "/db/execute", "CREATE TABLE t(v)")
    for sql in ("PRAGMA user_version = 7", "SELECT \"hql_counter_add\"('n')", " " * 70_000 + "INSERT INTO t VALUES (1)"):
        rqlite(api, "/db/execute", "SELECT 1", sql, "SELECT 2")
    assert server.execute("SELECT user_version, hql_counter_get('n'), (SELECT count(*) FROM t) "
                          "FROM pragma_user_version").stdout == "7|1|1\n"
    cluster.stop()


def reader_threads(server):
    """The state and the processor time, in ticks, of each."""
    stats = (read_proc(path) or "" for path in glob.glob(f"/proc/{server.process.pid}/task/*/stat"))
    return [(stat.split()[2], int(stat.split()[13])) for stat in stats if "(hql-read)" in stat]


def a_slow_read_ends(workspace):
    cluster = Cluster(workspace, 1, "statement_timeout_ms = 3600000").start().wait_healthy()
    server = cluster.servers[0]

    def begin_report():
        before = sum(ticks for _, ticks in reader_threads(server))
        report = subprocess.Popen([BIN, "exec", "-c", server.config, "--timeout", "3600000", COUNTING], env=host_environment(),
                                  stderr=subprocess.DEVNULL, preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL))
        wait_until(lambda: sum(ticks for _, ticks in reader_threads(server)) > before + 5, "the read to run")
        return report

    report = begin_report()
    server.execute("CREATE TABLE t(v)")
    assert server.execute("SELECT count(*) FROM t").stdout == "0\n" and report.poll() is None
    report.send_signal(signal.SIGINT)
    assert report.wait() == -signal.SIGINT
    client = Api(api_port(cluster, 1)).connection
    client.request("POST", "/db/execute?timeout=1h", json.dumps([COUNTING]))
    client.close()
    for sql in (COUNTING, COUNTING + ", hql_raft"):
        late = server.execute(sql, timeout_ms=300, check=False)
        assert late.returncode == 7 and "HQL_TIMEOUT" in late.stderr, late
    wait_until(lambda: all(state == "S" for state, _ in reader_threads(server)), "the reads to end")
    report = begin_report()
    found = server.execute("SELECT id FROM hql_activity LEFT JOIN t WHERE sql LIKE 'WITH%'").stdout.strip()
    server.execute(f"SELECT hql_cancel('{found}')")
    assert report.wait(PATIENCE) == 1
    report = begin_report()
    cluster.stop()
    assert report.wait() != 0


SCENES = scenes(writes_that_look_like_reads, slow=(beside_an_open_transaction, a_slow_read_ends))
