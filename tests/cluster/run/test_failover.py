"""A failover is a pause, not an error: the leader is killed under load, and no request fails on the surviving nodes (ARCHITECTURE 5.2).

The soak test has default settings and a busy timeout of 5 s. The applications (harness/failover_load.py) run on nodes 2 and 3: embedded,
attached and under `hiqlite run`. Node 1 takes leadership back before each kill, so the load meets as many planned transfers.
"""
import contextlib
import json
import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import EXTENSION, PATIENCE_MS, STEADY, Cluster, read_plain, scenes, wait_until  # noqa: E402
from harness.failover_load import COMMAND  # noqa: E402
from harness.hosts import Driver, Python  # noqa: E402
from harness.programs import URI, fails  # noqa: E402
from launching import HIQLITE  # noqa: E402

NAMES = ("embedded", "attached", "launched")
SCHEMA = ("CREATE TABLE t(id INTEGER PRIMARY KEY, who TEXT)", "CREATE TABLE counter AS SELECT 0 AS n")


def start_applications(workspace, cluster, stack):
    applications = {}
    for name in NAMES:
        words = [*COMMAND, name, EXTENSION, cluster.config(2)]  # the first one owns the node
        if name == "launched":
            words = [HIQLITE, "run", "-c", cluster.config(3), "--db", "app.db", "--db", f"{name}.db", "--", *COMMAND, name]
        applications[name] = Driver(words, workspace.path, errors=os.path.join(workspace.path, f"{name}.log"))
        stack.callback(applications[name].kill)
        assert applications[name].line() == "started"
    return applications


def reports(applications, word="report"):
    """The successful requests of each writer, all errors, and the seconds of the slowest request."""
    done, errors, slowest = {}, [], 0
    for application in applications.values():
        application.send(word)
        report = json.loads(application.line())
        done.update(report["done"])
        errors += report["errors"]
        slowest = max(slowest, report["slowest"])
    return done, errors, slowest


def wait_for_progress(applications):
    before = reports(applications)[0]
    wait_until(lambda: all(count > before[who] + 1 for who, count in reports(applications)[0].items()), "every writer to go on")


def check_rows(cluster, done):
    """Each successful request is stored once, and no increment is lost."""
    rows = {}
    for database in ("app.db", *(f"{name}.db" for name in NAMES)):
        cluster.wait_equal(database)
        path = cluster.servers[0].file(database)
        rows.update(line.split("|") for line in read_plain(path, "SELECT who, count(*) FROM t WHERE who != 'second row' GROUP BY who"))
        assert read_plain(path, "SELECT n - (SELECT count(*) FROM t WHERE who LIKE '% immediate' OR who LIKE '% deferred') FROM counter") == ["0"]
    assert {who: int(count) for who, count in rows.items()} == done


def kill_leader_under_load(workspace, cluster, kills):
    victim, _, third = cluster.servers
    with contextlib.ExitStack() as stack:
        stack.callback(cluster.kill)
        victim.start()
        third.start()
        applications = start_applications(workspace, cluster, stack)
        for database in ("app.db", *(f"{name}.db" for name in NAMES)):
            for sql in SCHEMA:
                third.execute(sql, db=database)
        wait_until(lambda: cluster.servers[1].status()["applied_index"] >= third.status()["applied_index"], "the tables on node 2")
        for application in applications.values():
            application.send("begin")
        for _ in range(kills):
            victim.run("status", "--wait", "redundant")
            victim.execute("SELECT hql_transfer_leader(1)")
            wait_for_progress(applications)
            victim.kill()
            wait_for_progress(applications)
            victim.start()
        done, errors, slowest = reports(applications, "stop")
        print(f"{kills} kills, {sum(done.values())} successful requests, {len(errors)} failed; the slowest took {slowest:.2f} s")
        assert not errors, "\n".join(errors)
        check_rows(cluster, done)


def open_transaction_keeps_its_lease(workspace):
    """The other node wants to write all the time. The transaction of the second round is so large that it commits in parts."""
    cluster = Cluster(workspace, 3, STEADY + 'filename_db = "app.db"\n').start()
    with contextlib.ExitStack() as stack:
        stack.callback(cluster.kill)
        cluster.wait_healthy().leader().execute("CREATE TABLE t(v)", db="app.db")
        for rows, size in enumerate((1, 5_000_000), 1):
            cluster.wait_equal("app.db")
            leader = cluster.leader()
            holder, rival = Python(workspace.path), Python(workspace.path)
            for program, server in zip((holder, rival), cluster.followers(), strict=True):
                stack.callback(program.kill)
                program.ask("SELECT hql_start(?)", server.config)
                program.open("app", URI)
            rival.ask("PRAGMA busy_timeout = 0", on="app")
            holder.ask("BEGIN IMMEDIATE", on="app")
            holder.ask("INSERT INTO t VALUES (randomblob(?))", size, on="app")
            leader.kill()
            cluster.leader()
            fails(rival, "DELETE FROM t", "database is locked", on="app")
            holder.ask("COMMIT", on="app")
            rival.ask(f"PRAGMA busy_timeout = {PATIENCE_MS}", on="app")
            assert rival.ask("UPDATE t SET v = 0 RETURNING v", on="app") == [[0]] * rows
            holder.kill()
            rival.kill()
            leader.start().run("status", "--wait", "redundant")


def leader_kills_fail_no_request(workspace):
    """The write lease of a silent node ends with the election timeout. A killed leader is noticed without that timer."""
    os.environ["BUSY_TIMEOUT_S"] = str(PATIENCE_MS / 1000)
    kill_leader_under_load(workspace, Cluster(workspace, 3, STEADY), 4)


def hundred_leader_kills_fail_no_request(workspace):
    kill_leader_under_load(workspace, Cluster(workspace, 3, default_limits=True), 100)


SCENES = scenes(open_transaction_keeps_its_lease, slow=(leader_kills_fail_no_request,), soak=(hundred_leader_kills_fail_no_request,))
