"""hql_activity, hql_cancel() and the slow log, through Python's driver, the command line and both HTTP APIs."""
import concurrent.futures
import contextlib
import json
import os
import random
import signal
import sqlite3
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import BIN, PATIENCE_MS, STEADY, Cluster, new_seed, read_plain, remote, scaled, scenes, wait_until, without_sanitizer
from harness.files import Files
from harness.hosts import Driver, Python, Refused
from harness.http_client import api, ask, single
from harness.links import Links
from harness.programs import ended, fails, started
from harness.users import basic, write_users

COUNT = "WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c{}) SELECT count(*) FROM c"
ENDLESS = COUNT.format("")
PATIENT = "transaction_timeout_ms = 0\n"
USERS = [{"username": "admin", "perms": ["all"]},
         {"username": "ada", "perms": ["query", "execute"]},
         {"username": "monitor", "perms": ["status"]},
         {"username": "tenant", "perms": ["all"], "databases": ["own.db"]},
         {"username": "keeper", "perms": ["backup"]}]
background = concurrent.futures.ThreadPoolExecutor(8)


def with_users(workspace):
    write_users(workspace.path + "/users.json", [dict(user, password="pw") for user in USERS])
    return PATIENT + f'api_users_file = "{workspace.path}/users.json"\n'


class Web:
    def __init__(self, address, user="admin"):
        self.address, self.user = address, user

    def call(self, path, body=None, method=None):
        status, text = ask(self.address, path, method or ("POST" if body else "GET"), body and json.dumps(body), basic(self.user, "pw"))
        assert status, text
        return status, json.loads(text)

    def later(self, path, body):
        return background.submit(lambda: json.dumps(self.call(path, body)[1]))

    def rows(self, of="activity", **wanted):
        return [row for row in self.call("/" + of)[1][of] if wanted.items() <= row.items()]

    def row(self, of="activity", **wanted):
        return wait_until(lambda: self.rows(of, **wanted), f"a row of {of} with {wanted}")[0]

    def cancel(self, row):
        status, answer = self.call("/activity/" + row["id"], method="DELETE")
        return answer["cancelled"] if status == 200 else status

    def warnings(self):
        return [warning for warning in self.call("/status")[1]["warnings"] if warning["kind"] == "blocked_writers"]


def alone(workspace, extra="", **env):
    server, address = single(workspace, with_users(workspace) + extra)
    server.start(**env).execute("CREATE TABLE t(a)")
    return server, Web(address)


def three(workspace):
    cluster = Cluster(workspace, 3, STEADY + with_users(workspace)).start().wait_healthy()
    cluster.servers[0].execute("CREATE TABLE t(a)")
    cluster.wait_equal()
    return cluster.leader(), *cluster.followers()


@contextlib.contextmanager
def attached(workspace, server, **how):
    program = Python(workspace.path, **how)
    try:
        program.ask("SELECT hql_start(?)", server.config)
        program.open("db", "file:hiqlite.db?vfs=hiqlite")
        program.ask(f"PRAGMA busy_timeout = {PATIENCE_MS}", on="db")
        yield program
    finally:
        program.kill()


def forget(program, on="db"):
    program.ask("BEGIN", on=on)
    program.ask("INSERT INTO t VALUES ('secret') -- secret", on=on)


def interrupted(program, sql, on="db"):
    return background.submit(fails, program, sql, "interrupted", on=on)


def forgotten_transaction(workspace):
    leader, near, far = three(workspace)
    web = Web(api(near))
    with attached(workspace, far) as holder, attached(workspace, near) as waiter:
        forget(holder)
        pid = holder.process.pid
        os.kill(pid, signal.SIGSTOP)
        held = web.row(state="writing", node=far.node_id, pid=pid, program="python3", database="hiqlite.db")
        assert held["sql"].strip() == "INSERT INTO t VALUES (?)", held

        waiting = interrupted(waiter, "INSERT INTO t VALUES (1)")
        waits = web.row(state="waiting", pid=waiter.process.pid, blocked_by=held["id"], sql="INSERT INTO t VALUES (?)")
        (warning,) = wait_until(web.warnings, "the warning")
        named = f"process {pid} (python3) on node {far.node_id}"
        assert warning["node"] == far.node_id and named in warning["text"], warning
        assert 'hiqlite_warning{kind="blocked_writers"} 1' in ask(api(far), "/metrics", headers=basic("admin", "pw"))[1]
        wait_until(lambda: web.cancel(web.row(state="waiting", pid=waits["pid"])), "the cancel of the waiter")
        assert "hql_cancel()" in waiting.result().last

        waiter.ask("PRAGMA busy_timeout = 300", on="db")
        errors = [fails(waiter, "INSERT INTO t VALUES (2)", "locked", on="db").last,
                  str(web.call("/db/execute?timeout=10s", ["INSERT INTO t VALUES (2)"]))]  # the leader has the last tenth to answer
        assert all(named in error and held["id"] in error for error in errors), errors
        shown = leader.run("status").stdout
        assert "INSERT INTO t VALUES (?)" in shown and held["id"] in shown and "secret" not in shown, shown

        writing = web.later("/db/execute", ["INSERT INTO t VALUES (3)"])
        web.row(state="waiting", user="admin", node=near.node_id, blocked_by=held["id"])
        assert waiter.ask("SELECT hql_cancel(id) FROM hql_activity WHERE pid = ?", pid) == [[1]]
        assert "rows_affected" in writing.result()
        web.row(id=held["id"], state="cancelled")
        wait_until(lambda: not web.warnings(), "the end of the warning")
        os.kill(pid, signal.SIGCONT)
        assert "hql_cancel()" in fails(holder, "COMMIT", "interrupted", on="db").last
        holder.ask("INSERT INTO t VALUES (4)", on="db")
        assert holder.ask("SELECT a FROM t", on="db") == [[3], [4]]
        assert web.cancel(held) is False

        forget(holder)
        waiter.kill()  # it would start a replacement for its node
        leader.kill()
        near.kill()
        wait_until(lambda: far.status()["state"] == "no_quorum", "the loss of the quorum")
        assert Web(api(far)).call("/activity")[1]["missing"] == sorted([leader.node_id, near.node_id])
        assert holder.ask("SELECT count(*) FROM hql_activity WHERE state = 'unreachable'") == [[2]]
        fails(holder, "SELECT hql_cancel(?)", "is not connected", parameters=[waits["id"]])
        assert "yes1" in far.execute(f"SELECT 'yes' || hql_cancel(id) FROM hql_activity WHERE pid = {pid}").stdout
        fails(holder, "COMMIT", "interrupted", on="db")


def statements_of_the_server(workspace):
    server, web = alone(workspace)
    ada, monitor, tenant, keeper = (Web(web.address, user["username"]) for user in USERS[1:])
    for path, body in (("/db/query", [ENDLESS]), ("/db/export", [ENDLESS]), ("/v1/execute", {"stmt": {"sql": ENDLESS}})):
        reading = ada.later(path, body)
        row = wait_until(lambda: [row for row in web.rows(state="running", user="ada") if row["age_ms"] > 300], "the statement")[0]
        assert row["sql"] == ENDLESS.replace("1", "?") and monitor.rows(id=row["id"], sql=None, user=None), row
        assert tenant.rows() == [] and keeper.call("/activity")[0] == 403
        assert [user.cancel(row) for user in (monitor, tenant, keeper, ada)] == [403, 403, 403, True]
        assert "hql_cancel()" in reading.result()
    assert "some of them only" in str(tenant.call("/db/own.db/execute", ["CREATE TABLE c AS SELECT * FROM hql_events"]))
    assert "some of them only" in str(tenant.call("/db/own.db/query", ["SELECT * FROM hql_activity"]))
    assert "DELETE /activity" in str(ada.call("/db/query", ["SELECT hql_cancel('1-000000000000')"]))
    assert [web.cancel({"id": text}) for text in ("7", "9-000000000000", "1-00000000000g", "1-000000000000")] == [400, 400, 400, False]

    # An idle stream holds the lock, so three forwarded writes come to share a batch.
    def stream(baton, *texts):
        return ada.call("/v2/pipeline", {"baton": baton, "requests": [{"type": "execute", "stmt": {"sql": sql}} for sql in texts]})[1]
    baton = stream(None, "BEGIN", "INSERT INTO t VALUES ('stream')")["baton"]
    writes = []
    for source in ("VALUES ('withdrawn')", "VALUES ('before')", ENDLESS, "VALUES ('after')", "VALUES ('queued')"):
        writes.append(web.later("/db/execute", ["INSERT INTO t " + source]))
        wait_until(lambda: len(web.rows(state="waiting")) == len(writes), "the next waiter")
        baton = stream(baton, "SELECT 1")["baton"]
    waiting = web.rows(state="waiting")
    assert ada.cancel(waiting[0]) == 403
    assert web.cancel(waiting[0]) is True and web.cancel(waiting[-1]) is True
    assert web.cancel(web.row(state="writing", user="ada")) is True
    results = stream(baton, "INSERT INTO t VALUES ('stream')", "COMMIT", "SELECT 1")["results"]
    assert ["hql_cancel()" in str(result) for result in results] == [True, True, False], results
    assert web.cancel(web.row(state="writing", id=waiting[2]["id"])) is True
    assert ["hql_cancel()" in write.result() for write in writes] == [True, False, True, False, True]
    assert read_plain(server.file(), "SELECT a FROM t") == ["before", "after"]
    server.stop()


def remote_clients(workspace):
    server, web = alone(workspace, f'secret_api = "{remote.SECRET}"\n')
    client, operator = (remote.process(workspace, "http://" + web.address) for _ in range(2))
    for state, sql in (("running", ENDLESS), ("writing", "INSERT INTO t " + ENDLESS)):
        sent = background.submit(fails, client, f"SELECT hql_execute('{sql}')", "hql_cancel()")
        row = wait_until(lambda state=state: [row for row in web.rows(state=state) if row["age_ms"] > 300], "the statement")[0]
        assert operator.ask("SELECT hql_cancel(id) FROM hql_activity WHERE id = ?", row["id"]) == [[1]]
        sent.result()
    assert read_plain(server.file(), "SELECT a FROM t") == []
    ended(client)
    ended(operator)


def connections_of_the_owner(workspace):
    program = started(workspace)
    program.ask("CREATE TABLE t(a)", on="app")
    program.ask("CREATE VIRTUAL TABLE r USING rtree(id, low, high)", on="app")
    program.open("other", "file:app.db?vfs=hiqlite")
    program.ask("CREATE TABLE uncached(a)", on="other")
    program.ask("PRAGMA cache_size = 20", on="app")
    cancel = "SELECT hql_cancel(id) FROM hql_activity WHERE state = 'writing'"
    for begin, end in (("BEGIN", "COMMIT"), ("BEGIN", "ROLLBACK"), ("SAVEPOINT s", "RELEASE s")):
        for sql in (begin, "INSERT INTO t VALUES (zeroblob(50000))", "INSERT INTO r VALUES (1, 2, 3)"):
            program.ask(sql, on="app")
        assert program.ask(cancel) == [[1]]
        program.ask("INSERT INTO t VALUES (?)", end, on="other")
        # An error here would let the next statement of a script commit by itself. The first one also spills.
        program.ask("INSERT INTO uncached VALUES (zeroblob(500000))", on="app")
        program.ask("INSERT INTO t VALUES ('rest')", on="app")
        program.ask(end, on="app") if end == "ROLLBACK" else fails(program, end, "interrupted", on="app")
        assert program.ask("SELECT count(*) FROM r", on="app") == [[0]]
    assert program.ask("SELECT a FROM t", on="app") == [["COMMIT"], ["ROLLBACK"], ["RELEASE s"]]
    assert program.ask("PRAGMA integrity_check", on="app") == [["ok"]]
    assert program.ask("SELECT count(*) FROM hql_events WHERE kind = 'cancel'") == [[3]]
    ended(program)


def readers_and_restarts(workspace):
    server, web = alone(workspace)
    server.execute("CREATE TABLE uncached AS SELECT 1")
    with attached(workspace, server) as program, contextlib.closing(sqlite3.connect(f"file:{server.file()}?mode=ro", uri=True)) as plain:
        plain.execute("BEGIN").execute("SELECT * FROM t").fetchall()
        server.execute("INSERT INTO t VALUES (1)")
        program.ask("BEGIN", on="db")
        program.ask("SELECT * FROM t WHERE a = 7", on="db")
        assert web.cancel(web.row(state="reading", pid=program.process.pid, sql="SELECT * FROM t WHERE a = ?")) is True
        fails(program, "SELECT * FROM uncached", "aborted", on="db")
        for _ in range(2):
            assert "hql_cancel()" in fails(program, "INSERT INTO t VALUES (2)", "aborted", on="db").last
        program.ask("ROLLBACK", on="db")
        row = web.row(state="reading", pid=os.getpid(), sql=None)
        assert "end the process" in str(web.call("/activity/" + row["id"], method="DELETE"))
        plain.rollback()
        wait_until(lambda: not web.rows(), "the end of both readers")

        server.stop()
        server.start()
        forget(program)
        assert web.cancel(web.row(state="writing", pid=program.process.pid)) is True
        fails(program, "COMMIT", "interrupted", on="db")

        def shows_sql():
            forget(program)
            sql = web.row(state="writing")["sql"]
            program.ask("ROLLBACK", on="db")
            return sql
        wait_until(shows_sql, "the slots at the new owner")
        computing = interrupted(program, ENDLESS + ", t")
        assert web.cancel(web.row(state="reading", pid=program.process.pid)) is True
        computing.result()
        sent = background.submit(fails, program, f"SELECT hql_execute('{ENDLESS}')", "hql_cancel()")
        assert web.cancel(web.row(state="running", pid=program.process.pid, program="python3")) is True
        sent.result()
        forget(program)
    wait_until(lambda: not web.rows(), "the end of the killed process")


def cancel_races_with_commits(workspace):
    """Whatever a cancel hits: the client's answer is true, and each cancel that returned 1 has failed one write."""
    server, web = alone(workspace)
    chance, wanted, hits, acknowledged, failed = random.Random(new_seed()), scaled(60, 1000, 10000, few=15), set(), [], []

    def write(program, name, forwards):
        while len(hits) < wanted:
            value = f"{name}{len(acknowledged) + len(failed)}"
            sql = f"INSERT INTO t SELECT '{value}' FROM ({COUNT.format(f' LIMIT {chance.randrange(1, 40000)}')})"
            try:
                program.ask("SELECT hql_execute(?)", sql) if forwards else program.ask(sql, on="db")
                acknowledged.append(value)
            except Refused as refused:
                assert refused.code & 0xff == sqlite3.SQLITE_INTERRUPT, refused
                failed.append(value)

    with contextlib.ExitStack() as stack:
        writers = [background.submit(write, stack.enter_context(attached(workspace, server)), name, name in "cd") for name in "abcd"]
        while len(hits) < wanted and not any(writer.done() for writer in writers):
            # A cancelled request that is slow to end gets a second row, of the node's process.
            rows = [row for row in web.rows() if row["state"] in ("writing", "committing") and row["pid"] != server.process.pid]
            hits.update(row["id"] for row in rows if web.cancel(row) is True)
        for writer in writers:
            writer.result()
    assert sorted(read_plain(server.file(), "SELECT a FROM t")) == sorted(acknowledged)
    assert len(failed) == len(hits), (len(failed), len(hits))
    print(f"{len(acknowledged)} committed, {len(failed)} cancelled")


def cancel_outlasts_the_leader(workspace):
    """The client's node does not hear the leader's refusal. It would send the request to the next leader."""
    cluster = Cluster(workspace, 3, STEADY + with_users(workspace))
    with contextlib.closing(Links(cluster)) as links:
        cluster.start().wait_healthy().servers[0].execute("CREATE TABLE t(a)")
        leader, origin, other = cluster.leader(), *cluster.followers()
        web, writes = Web(api(other)), []
        with attached(workspace, leader) as holder:
            forget(holder)
            for value in ("unknown", "cancelled"):
                writes.append(Web(api(origin)).later("/db/execute", [f"INSERT INTO t VALUES ('{value}')"]))
                wait_until(lambda: len(web.rows(state="waiting")) == len(writes), "the next waiter")
            first, second = web.rows(state="waiting")
            links.cut([leader.node_id], [origin.node_id])
            said = str(Web(api(leader)).call("/activity/" + first["id"], method="DELETE"))
            assert web.cancel(second) is True
            leader.kill()
        assert "hql_cancel()" in writes[1].result(), writes[1].result()
        assert "HQL_UNKNOWN_OUTCOME" in said and f"node {origin.node_id}" in said, said
        assert "rows_affected" in writes[0].result(), writes[0].result()
        assert read_plain(origin.file(), "SELECT a FROM t") == ["unknown"]


def cancel_outlasts_a_schema_change(workspace):
    """SQLite runs a statement again if it finds a new schema. The lock of a plain file holds the statement just before that."""
    server, web = alone(workspace)
    path = workspace.path + "/plain.db"
    with attached(workspace, server) as program, contextlib.closing(sqlite3.connect(path, isolation_level=None)) as plain:
        plain.execute("CREATE TABLE source AS SELECT 1 AS a")
        program.ask(f"ATTACH 'file:{path}?vfs=unix' AS plain", on="db")
        for state, sql in (("writing", "INSERT INTO t SELECT a FROM source"), ("reading", "SELECT * FROM t, source")):
            plain.execute("BEGIN EXCLUSIVE").execute(f"CREATE TABLE {state}(a)")
            running = interrupted(program, sql)
            # Until the program has heard that it has the lock, the lock is a row of its own, without SQL.
            assert web.cancel(web.row(state=state, pid=program.process.pid, **({"sql": sql} if state == "writing" else {}))) is True
            plain.commit()
            running.result()
            program.ask(sql, on="db")
        assert program.ask("SELECT a FROM t", on="db") == [[1]]

        # The program's own second try is not cancelled, although SQLite compiles this statement again too.
        sql = f"CREATE TABLE counted AS {COUNT.format(' LIMIT (SELECT a FROM t)')}"
        server.execute("UPDATE t SET a = -1")
        running = interrupted(program, sql)
        row = wait_until(lambda: [row for row in web.rows(state="writing") if row["sql"] and row["age_ms"] > 300], "the statement")[0]
        assert web.cancel(row) is True
        running.result()
        server.execute("UPDATE t SET a = 3")
        program.ask(sql, on="db")
        assert program.ask("SELECT * FROM counted", on="db") == [[3]]


def blocked_imports(workspace):
    """Each kind of import names the holder. `timeout` outlasts commit_timeout_ms."""
    cluster = Cluster(workspace, 1, PATIENT, default_limits=True).start().wait_healthy()
    files = Files(workspace, cluster)
    files.load("CREATE TABLE t(a)")
    web, copy = Web(api(files.server)), files.http("backup")
    kinds = [("import", "a\n1\n", {"table": "t"}), ("load", "INSERT INTO t VALUES (1)", {}), ("load", copy, {"replace": ""})]
    with attached(workspace, files.server) as holder:
        forget(holder)
        named = f"hql_cancel('{web.row(state='writing')['id']}')"
        patient = background.submit(files.put, "a\n1\n", table="t", timeout="5m")
        web.row(state="waiting")
        commands = [background.submit(files.command, "import", *words, code=1)
                    for words in (["--table", "t", files.path("a\n1\n")], ["--replace", files.path(copy)])]
        for command in commands:
            assert named in (said := command.result().stderr.decode()) and "commit_timeout_ms" in said, said
        for action, body, options in kinds:
            said = files.refusal(action, body, 503, timeout="1s", **options)
            assert named in said and "1000 ms, the limit of the parameter timeout" in said, said
        holder.ask("ROLLBACK", on="db")
        assert patient.result()["rows"] == 1


def blocked_import_of_a_limited_user(workspace):
    """`timeout` does not lift the user's own limit."""
    settings = with_users(workspace)
    write_users(workspace.path + "/users.json", [{"username": "ada", "password": "pw", "perms": ["all"], "limits": {"time_ms": 2000}}])
    server, address = single(workspace, settings)
    server.start().execute("CREATE TABLE t(a)")
    with attached(workspace, server) as holder:
        forget(holder)
        said = ask(address, "/db/import?table=t&timeout=20s", "POST", "a\n1\n", basic("ada", "pw"))[1]
    assert "2000 ms, the limit of `time_ms` of the user" in said, said


def blocked_migrations(workspace):
    """The caller says how long to wait. A command that is cancelled meanwhile says so once."""
    files = Files(workspace, Cluster(workspace, 1, "commit_timeout_ms = 600000\ntransaction_timeout_ms = 0\n").start().wait_healthy())
    files.load("CREATE TABLE t(a)")
    web = Web(api(files.server))
    os.mkdir(folder := files.path())
    path = files.path("INSERT INTO t VALUES (1)", folder + "/1_row.sql")
    with attached(workspace, files.server) as holder, attached(workspace, files.server) as waiter:
        forget(holder)
        for words in (["migrate", folder], ["exec", f"SELECT hql_migrate('{folder}')"]):
            assert b"waited 150 ms" in (said := files.command(*words, "--timeout", "150", code=1).stderr), said
        holder.open("empty", "file:empty.db?vfs=hiqlite")
        holder.ask("BEGIN IMMEDIATE", on="empty")
        assert b"locked" in files.command("exec", "--timeout", "150", f"SELECT hql_import('{files.copy()}', 'empty.db')", code=1).stderr
        waiter.open("hasty", "file:hiqlite.db?vfs=hiqlite&timeout_ms=200")
        for busy_ms, waited in ((100, "waited 200 ms"), (300, "waited 300 ms")):
            waiter.ask(f"PRAGMA busy_timeout = {busy_ms}", on="hasty")
            fails(waiter, "SELECT hql_migrate(?)", waited, parameters=[folder], on="hasty")
        for words in (["migrate", folder], ["import", path]):
            wait_until(lambda: not web.rows(state="waiting"), "the end of the last wait")
            running = background.submit(files.command, *words, code=1)
            assert web.cancel(web.row(state="waiting")) is True
            assert (said := running.result().stderr).count(b"hql_cancel()") == 1, said


def running_imports_and_migrations(workspace):
    """The endless statement reads no page, and is not the first of its transaction."""
    cluster = Cluster(workspace, 1, PATIENT).start().wait_healthy()
    files = Files(workspace, cluster)
    files.load("CREATE TABLE t(a)")
    web, script = Web(api(files.server)), f"INSERT INTO t VALUES (1);\nINSERT INTO t {ENDLESS};"
    os.mkdir(folder := files.path())
    path = files.path(script, folder + "/1_endless.sql")

    def command(*words):
        return files.command(*words, code=1).stderr.decode()

    for work in ((command, "import", path), (command, "migrate", folder), (command, "export", "--query", ENDLESS),
                 (files.refusal, "import", script, 409), (files.refusal, "load", script, 409), (files.refusal, "export", json.dumps([ENDLESS]), 409)):
        running = background.submit(*work)
        row = wait_until(lambda: [row for row in web.rows() if "RECURSIVE" in str(row["sql"]) and row["age_ms"] > 300], f"{work[1:]}")[0]
        assert web.cancel(row) is True
        assert "hql_cancel()" in running.result(), running.result()
    assert read_plain(files.server.file(), "SELECT a FROM t") == []


def long_commit_is_named(workspace):
    """The holder's node hears nothing, so its commit does not end."""
    cluster = Cluster(workspace, 3, "election_timeout_ms = 10000\nheartbeat_ms = 60\n" + with_users(workspace))
    with contextlib.closing(Links(cluster)) as links:
        cluster.start().wait_healthy().servers[0].execute("CREATE TABLE t(a)")
        leader, far = cluster.leader(), cluster.followers()[0]
        with attached(workspace, far) as holder, attached(workspace, leader) as waiter:
            forget(holder)
            links.stall_to(far.node_id)
            commit = background.submit(holder.ask, "COMMIT", on="db")
            waiter.ask("PRAGMA busy_timeout = 100", on="db")
            named = f"process {holder.process.pid} (python3) on node {far.node_id}, whose commit"
            wait_until(lambda: named in fails(waiter, "INSERT INTO t VALUES (1)", "locked", on="db").last, "the name in the error")
            links.heal()
            commit.result()


def slow_log(workspace):
    """The test makes each part of the time itself, so the bounds hold on a machine of any speed."""
    server, web = alone(workspace, "slow_log_ms = 50\nlog_statements = true\n", HQL_FAULT="wal.sync:delay_ms=60")
    errors = workspace.path + "/errors"
    with attached(workspace, server, errors=errors) as holder, attached(workspace, server, errors=errors) as waiter:
        forget(holder)
        writes = [background.submit(waiter.ask, "INSERT INTO t SELECT 1", on="db"), web.later("/db/execute", ["INSERT INTO t SELECT 1 + 2"])]
        wait_until(lambda: sum(row["age_ms"] > 400 for row in web.rows(state="waiting")) == 2, "two old waiters")
        holder.ask("COMMIT", on="db")
        for write in writes:
            write.result()
        for part, who in (("run_ms", {"pid": holder.process.pid}), ("lock_ms", {"pid": waiter.process.pid, "sql": "INSERT INTO t SELECT ?"}),
                          ("lock_ms", {"user": "admin", "sql": "INSERT INTO t SELECT ? + ?"})):
            row = wait_until(lambda who=who: [row for row in web.rows("slow_log", **who) if row["replication_ms"] >= 60], f"the commit of {who}")[0]
            assert row[part] > 0 and row["total_ms"] == row["lock_ms"] + row["run_ms"] + row["replication_ms"], row
        web.call("/db/query?db_timeout=200ms", [ENDLESS])
        assert web.rows("slow_log", sql=ENDLESS.replace("1", "?"), user="admin", lock_ms=0, replication_ms=0)
        assert Web(web.address, "tenant").rows("slow_log") == []
        assert holder.ask("SELECT sql FROM hql_slow_log LIMIT 1") == [[ENDLESS.replace("1", "?")]]
        forget(holder)
        texts = ["UPDATE t SET a = a", "UPDATE t SET a = -a"]  # in a batch, and in the queue behind it
        for sql in texts:
            web.later("/db/execute", [sql])
            wait_until(lambda sql=sql: any(row["age_ms"] > 100 for row in web.rows(sql=sql)), "an old waiter")
        for sql in reversed(texts):
            assert web.cancel(web.row(sql=sql)) is True and len(web.rows("slow_log", sql=sql, run_ms=0)) == 1
        waiter.ask("PRAGMA busy_timeout = 200", on="db")
        fails(waiter, "DELETE FROM t", "locked", on="db")
    assert web.row("slow_log", sql="DELETE FROM t")["run_ms"] == 0  # its process was killed
    with open(errors, encoding="utf-8") as file:
        own, log = file.read(), server.tail(1000)
    assert "statement: hiqlite.db: INSERT INTO t VALUES (?)" in own, own
    assert "statement: hiqlite.db: INSERT INTO t SELECT ? + ?" in log and f"pid={holder.process.pid}" in log, log
    assert "'secret'" not in own + log
    server.stop()


FORKING = """
import os, sqlite3
db = sqlite3.connect("app.db")
db.execute("CREATE TABLE t(a)")
if os.fork() == 0:
    traced = []
    db.set_trace_callback(traced.append)
    db.execute("INSERT INTO t VALUES (?)", ["secret"])
    print(os.getpid(), flush=True)
    input()
    try:
        db.commit()
    except sqlite3.OperationalError as error:
        db.rollback()
        for _ in range(1000000):  # the thread that has printed a warning ends by itself
            if len(os.listdir("/proc/self/task")) == 1:
                break
            os.sched_yield()
        print(error, db.execute("SELECT count(*) FROM t").fetchall(), len(traced), len(os.listdir("/proc/self/task")), flush=True)
    os._exit(0)
os.wait()
"""


def unmodified_program(workspace):
    """A forked worker is named and cancelled. It keeps its trace hook, and gets no thread."""
    server, web = alone(workspace)
    program = Driver([BIN, "run", "-c", server.config, "--db", "app.db", "--", "/usr/bin/python3", "-c", FORKING], workspace.path, errors=os.devnull)
    assert web.cancel(web.row(state="writing", pid=int(program.line()), sql="INSERT INTO t VALUES (?)")) is True
    program.send("")
    assert (told := program.line()) == "interrupted [(0,)] 4 1", told
    ended(program)


SCENES = scenes(statements_of_the_server, connections_of_the_owner, cancel_outlasts_a_schema_change, remote_clients,
                blocked_import_of_a_limited_user, blocked_migrations, slow_log, *without_sanitizer(unmodified_program),
                slow=(forgotten_transaction, cancel_races_with_commits, cancel_outlasts_the_leader, blocked_imports, long_commit_is_named,
                      running_imports_and_migrations, readers_and_restarts), memory=True)
