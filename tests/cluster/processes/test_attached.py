"""Several processes of one machine on one node (ARCHITECTURE 9): plain SQL in all of them, whoever owns the node, and when the owner dies."""
import json
import os
import signal
import socket
import subprocess
import sys
import threading

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import (BIN, EXTENSION, PATIENCE, STEADY, Cluster, Server, host_environment, patient, scenes, read_plain, rotting, scaled,  # noqa: E402
                     sqlite_shell, wait_until)
from harness.hosts import Python, Refused  # noqa: E402
from harness.attached import check  # noqa: E402

URI = "file:app.db?vfs=hiqlite"

# A worker as web servers have them. It neither knows nor asks whether another process owns the node. It says each id that was committed.
WORKER = r"""
import os, sqlite3, sys
extension, config, name, count = sys.argv[1:5]
boot = sqlite3.connect(":memory:", isolation_level=None)
boot.enable_load_extension(True)
boot.load_extension(extension)
assert boot.execute("SELECT hql_start(?)", (config,)).fetchone() == (1,)
db = sqlite3.connect("file:app.db?vfs=hiqlite", uri=True, isolation_level=None, timeout=60)
db.execute("CREATE TABLE IF NOT EXISTS t(id TEXT, n INTEGER)")
os.write(1, b"ready\n")
for number in range(int(count)):
    if number in (0, int(count) // 4 * 2 - 1, int(count) - 1):  # however quick it is, some work is left for each owner
        sys.stdin.readline()
    while True:
        try:
            db.execute("BEGIN")
            seen = db.execute("SELECT count(*) FROM t").fetchone()[0]
            db.execute("INSERT INTO t VALUES (?, ?)", (f"{name}-{number}", seen))
            db.execute("COMMIT")
            os.write(1, f"{name}-{number}\n".encode())
            break
        except sqlite3.OperationalError as error:
            if db.in_transaction:
                db.execute("ROLLBACK")
            why = boot.execute("SELECT hql_last_error()").fetchone()[0] or ""
            if "UNKNOWN" in why or "disk I/O" in str(error):
                os.write(1, f"unknown {name}-{number}\n".encode())
                break
            if "locked" not in str(error) and "HQL_" not in str(error) + why:
                raise
sys.stdin.readline()
"""


class Worker:
    def __init__(self, config, name, count):
        self.process = subprocess.Popen(["/usr/bin/python3", "-c", WORKER, EXTENSION, config, name, str(count)], stdin=subprocess.PIPE,
                                        stdout=subprocess.PIPE, text=True, bufsize=1, env=host_environment(HQL_BIN=BIN))
        self.count, self.done = count, []

    def ready(self):
        assert self.process.stdout.readline() == "ready\n"
        return self

    def go(self):
        self.process.stdin.write("\n")

    def take(self, count):
        for _ in range(count):
            line = self.process.stdout.readline()
            if not line:
                return
            self.done.append(line.strip())

    def kill(self):
        self.process.kill()
        self.take(self.count)
        self.process.wait()

    def end(self):
        self.take(self.count - len(self.done))
        assert len(self.done) == self.count, (len(self.done), self.count)
        self.process.stdin.close()
        assert self.process.wait(timeout=4 * PATIENCE) == 0


def workers_of_one_node(workspace):
    """The first one owns the node. It is killed, then whoever owns it after it; the others go on."""
    config = '{"data_dir":"' + workspace.path + '/data","filename_db":"app.db"}'
    count = scaled(150, 2000, 20000)
    workers = [Worker(config, f"w{number}", count).ready() for number in range(4)]
    data = os.path.join(workspace.path, "data")

    def owner():
        shown = subprocess.run([BIN, "status", "--data-dir", data, "--field", "pid"], capture_output=True, text=True, env=host_environment())
        return int(shown.stdout) if shown.returncode == 0 and shown.stdout.strip() else 0
    try:
        assert owner() == workers[0].process.pid
        for worker in workers:
            worker.go()
        for worker in workers:
            worker.take(count // 4)
        workers[0].kill()
        for worker in workers[1:]:
            worker.go()
        for worker in workers[1:]:
            worker.take(count // 4)
        started = wait_until(owner, "the next owner")
        assert started not in [worker.process.pid for worker in workers], "a process of its own has taken the node over"
        os.kill(started, signal.SIGKILL)
        for worker in workers[1:]:
            worker.go()
        for worker in workers[1:]:
            worker.end()
        last = wait_until(owner, "an owner")
        print(f"{check(os.path.join(data, 'db', 'app.db'), workers)} acknowledged transactions")
        # Nobody uses the node any more.
        wait_until(lambda: not os.path.exists(f"/proc/{last}"), "the last owner to end", 4 * PATIENCE)
    finally:
        for worker in workers:
            worker.process.kill()
        if owner():
            os.kill(owner(), signal.SIGKILL)


def killed_in_a_write_transaction(workspace):
    """Nothing of it is left, and the others write. A process that stands still in one keeps the database until its limit."""
    cluster = Cluster(workspace, 3, STEADY + 'transaction_timeout_ms = 1000\n').start()
    programs = []
    try:
        cluster.wait_healthy()
        for name in ("one", "two"):
            programs.append(Python(workspace.path, errors=os.path.join(workspace.path, name)))
            assert programs[-1].ask("SELECT hql_start(?)", cluster.config(1)) == [[1]]
            programs[-1].open("app", URI)
        one, two = programs
        one.ask("CREATE TABLE t(id INTEGER PRIMARY KEY, who TEXT)", on="app")
        one.ask("BEGIN IMMEDIATE", on="app")
        one.ask("INSERT INTO t(who) VALUES ('killed')", on="app")
        assert two.ask("SELECT count(*) FROM t", on="app") == [[0]], "nobody sees it"
        one.kill()
        two.ask("INSERT INTO t(who) VALUES ('two')", on="app")
        assert cluster.servers[2].execute("INSERT INTO t(who) VALUES ('server')", db="app.db").stdout == "1\n"
        assert two.ask("SELECT hql_execute('INSERT INTO t(who) VALUES (''forwarded'')')", on="app") == [[1]]
        assert two.ask("SELECT group_concat(who) FROM t", on="app") == [["two,server,forwarded"]]
        # A large transaction, from a process that owns nothing.
        two.ask("CREATE TABLE big AS WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 1000) "
                "SELECT i, randomblob(8000) AS v FROM n", on="app")
        two.ask("VACUUM", on="app")
        assert sqlite_shell(f".load {EXTENSION}\nSELECT hql_remote('unix:{cluster.servers[0].data_dir}');\n.open {URI}\n"
                            "INSERT INTO t(who) VALUES ('shell') RETURNING who;\nSELECT sum(length(v)) FROM big;\n").stdout == "1\nshell\n8000000\n"
        cluster.wait_equal("app.db")
        for server in cluster.servers:
            assert read_plain(server.file("app.db"), "SELECT count(*) FROM t") == ["4"]
        assert two.end() == 0
        cluster.stop()
    finally:
        for program in programs:
            program.kill()
        cluster.kill()


def owner_dies_before_the_commit(workspace):
    """The commit is refused as a lost lock is, which applications try again, and the next one finds a new owner."""
    config = '{"data_dir":"' + workspace.path + '/data","filename_db":"app.db"}'
    owner = Python(workspace.path)
    guest = Python(workspace.path, errors=os.path.join(workspace.path, "guest"), env=host_environment(HQL_BIN=BIN))
    try:
        for program in (owner, guest):
            assert program.ask("SELECT hql_start(?)", config) == [[1]]
            program.open("app", URI)
        guest.ask("CREATE TABLE t(v)", on="app")
        guest.ask("BEGIN IMMEDIATE", on="app")
        guest.ask("INSERT INTO t VALUES ('lost')", on="app")
        owner.kill()
        try:
            guest.ask("COMMIT", on="app")
            raise AssertionError("it was committed without a node")
        except Refused as refused:
            assert refused.text == "database is locked" and "HQL_LEASE_LOST" in refused.last, refused
        guest.ask("INSERT INTO t VALUES ('kept')", on="app")
        assert guest.ask("SELECT group_concat(v) FROM t", on="app") == [["kept"]]
        assert guest.end() == 0
    finally:
        owner.kill()
        guest.kill()


def start_again_after_the_owner_has_ended(workspace):
    """A worker of PHP-FPM calls hql_start() in every request. It stays attached."""
    config = '{"data_dir":"' + workspace.path + '/data"}'
    owner = Python(workspace.path)
    guest = Python(workspace.path, errors=os.path.join(workspace.path, "guest"), env=host_environment(HQL_BIN=BIN))
    try:
        for program in (owner, guest):
            program.ask("SELECT hql_start(?)", config)
        owner.kill()
        assert guest.ask("SELECT hql_start(?)", config) == [[1]]
        guest.open("app", URI)
        guest.ask("CREATE TABLE t(v)", on="app")
        assert guest.end() == 0
    finally:
        owner.kill()
        guest.kill()


def reader_and_writer_on_one_thread(workspace):
    """WRITER is reserved for a reader that is expected to write. Another connection of its thread writes all the same."""
    config = '{"data_dir":"' + workspace.path + '/data"}'
    owner, guest = Python(workspace.path), Python(workspace.path)
    try:
        for program in (owner, guest):
            program.ask("SELECT hql_start(?)", config)
        guest.open("app", URI)
        for sql in ("CREATE TABLE t(v)", "BEGIN", "INSERT INTO t VALUES (0)", "COMMIT"):
            guest.ask(sql, on="app")
        for number, begin in enumerate(("BEGIN", "BEGIN IMMEDIATE")):
            guest.open("reader", URI)
            guest.ask("BEGIN", on="reader")
            assert guest.ask("SELECT v FROM t", on="reader") == [[number]]
            for sql in (begin, "UPDATE t SET v = v + 1", "COMMIT"):
                guest.ask(sql, on="app")
            assert guest.ask("SELECT v FROM t", on="reader") == [[number]]
            guest.ask("COMMIT", on="reader")
        assert guest.ask("UPDATE t SET v = v + 1 RETURNING v", on="reader") == [[3]]
    finally:
        guest.kill()
        owner.kill()


def server_alone(workspace, name="node", more=""):
    config, data = (os.path.join(workspace.path, name + end) for end in (".toml", "-data"))
    with open(config, "w", encoding="utf-8") as file:
        file.write(f'data_dir = "{data}"\nfilename_db = "app.db"\nlisten_addr_api = "none"\nwal_size = "1MiB"\n{patient(more)}')
    return Server(config, data, 1)


def attach(workspace, server, **env):
    guest = Python(workspace.path, errors=os.path.join(workspace.path, "guest"), env=host_environment(**env))
    guest.ask("SELECT hql_start(?)", server.config)
    guest.open("app", URI)
    return guest


def refusal(guest, sql, *parameters):
    try:
        guest.ask(sql, *parameters, on="app")
    except Refused as refused:
        return refused
    raise AssertionError(f"{sql} was not refused")


def same_limits_as_the_owner(workspace):
    """The node's own limit of a request counts, and there is none of connections."""
    server = server_alone(workspace).start()
    guest = attach(workspace, server)
    try:
        guest.ask("CREATE TABLE t(v)", on="app")
        insert = "SELECT hql_execute('INSERT INTO t VALUES (length(?))', zeroblob(?))"
        assert guest.ask(insert, (64 << 20) - 1000) == [[1]]
        text = refusal(guest, insert, 64 << 20).text
        assert "HQL_TOO_LARGE" in text and str(64 << 20) in text, text
        for number in range(300):
            guest.open(str(number), ":memory:")
            assert guest.ask("SELECT hql_listen('news')", on=str(number)) == [[1]]
    finally:
        guest.kill()


def damaged_page_is_repaired(workspace):
    """The write of an attached process finds it, before any scrub."""
    cluster = Cluster(workspace, 3, STEADY + "scrub_interval_ms = 0\n").start().wait_healthy()
    follower = cluster.followers()[0]
    guest = attach(workspace, follower)
    try:
        guest.ask("CREATE TABLE t AS SELECT 'good' AS v", on="app")
        wait_until(lambda: guest.ask("PRAGMA wal_checkpoint(TRUNCATE)", on="app")[0][0] == 0, "a checkpoint")
        with rotting(follower.file("app.db")) as file:
            file.seek(file.read().rindex(b"good"))
            file.write(b"w")
        guest.open("app", URI)
        assert "HQL_DIVERGED" in refusal(guest, "INSERT INTO t VALUES ('refused')").last
        wait_until(lambda: any("is repaired" in text for [text] in guest.ask("SELECT text FROM hql_events")), "the repair")
        guest.ask("INSERT INTO t VALUES ('new')", on="app")
        assert guest.ask("SELECT group_concat(v) FROM t", on="app") == [["good,new"]]
    finally:
        guest.kill()


def idle_process_starts_a_clean_server(workspace):
    """Nothing of the application reaches the replacement server. Old connections work with it, and with the service that takes its place."""
    server = server_alone(workspace).start()
    state = ("import signal, socket\nport = socket.create_server(('127.0.0.1', 0))\nport.set_inheritable(True)\n"
             "signal.signal(signal.SIGUSR2, signal.SIG_IGN)\nsignal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1])\n"
             "print(port.getsockname()[1], flush=True)\n")
    guest = Python(workspace.path, before=state)
    try:
        port = int(guest.line())
        guest.ask("SELECT hql_start(?)", server.config)
        guest.open("app", URI)
        guest.ask("SELECT hql_execute('CREATE TABLE t(v)'), hql_cache_put('c', 'k', 7)", on="app")
        server.kill()
        pid = wait_until(server.status, "a replacement server")["pid"]
        with open(f"/proc/{pid}/status", encoding="ascii") as file:
            fields = dict(line.split(":", 1) for line in file)
        ignored, blocked = ({n for n in range(1, 32) if int(fields[name], 16) >> (n - 1) & 1} for name in ("SigIgn", "SigBlk"))
        assert ignored == {signal.SIGHUP, signal.SIGPIPE} and blocked <= {signal.SIGINT, signal.SIGTERM}, (ignored, blocked)  # the server's own
        assert os.getsid(pid) != os.getsid(guest.process.pid) and os.readlink(f"/proc/{pid}/cwd") == "/"
        calls = ("SELECT hql_execute('INSERT INTO t VALUES (1)'), hql_cache_get('c', 'k'), hql_listen('news'), "
                 "hql_collect(hql_submit('DELETE FROM t'))")
        assert guest.ask(calls, on="app") == [[1, 7, 1, 1]]
        server.start()  # as a supervisor does
        assert guest.ask("SELECT json_extract(hql_status(), '$.pid')") == [[server.process.pid]]
        server.stop()
        assert guest.ask(calls, on="app") == [[1, 7, 1, 1]], "calls wait for the next owner"
        assert guest.end() == 0
        socket.create_server(("127.0.0.1", port)).close()
        assert server.status(), "the port is free while that owner runs"
    finally:
        guest.kill()


def service_meets_one_replacement(workspace):
    """Replacement servers start without a pause, as from a program with many threads. Only the one that ran before the service gets the node."""
    server = server_alone(workspace).start()
    server.stop()
    words = [BIN, "serve", "--while-used", "-c", server.config, "--data-dir", server.data_dir]
    first = Server(server.config, server.data_dir, 1).start(command=("serve", "--while-used"))
    losers, ends = [], threading.Event()

    def compete():
        while not ends.is_set():
            losers.append(subprocess.run(words, env=host_environment(), capture_output=True, text=True, timeout=4 * PATIENCE, check=False))

    threads = [threading.Thread(target=compete) for _ in range(3)]
    for thread in threads:
        thread.start()
    try:
        wait_until(lambda: losers, "a second replacement")
        server.start()
    finally:
        ends.set()
        for thread in threads:
            thread.join()
    assert first.process.wait(timeout=PATIENCE) == 0 and server.status()["pid"] == server.process.pid
    assert {(done.returncode, done.stdout.split(" of ")[0], done.stderr) for done in losers} == {(0, "hiqlite: another process runs the node", "")}


def commit_gets_its_outcome_from_the_log(workspace):
    """The owner is killed at each step of a commit. The next owner finds it in the log or lets it be proposed again: it counts once."""
    steps = [(point, f"INSERT INTO t VALUES (randomblob({size}))") for size in (1, 3_000_000) for point in ("attached.commit", "attached.outcome")]
    steps.append(("exec.batch", "SELECT hql_execute('INSERT INTO t VALUES (1)')"))
    server = server_alone(workspace).start()
    server.execute("CREATE TABLE t(v)", db="app.db")
    for count, (point, sql) in enumerate(steps, 1):
        server.stop()
        server.start(HQL_FAULT=f"{point}:kill")
        guest = attach(workspace, server)
        try:
            assert server.status()["pid"] == server.process.pid
            guest.ask(sql, on="app")
            assert server.process.wait(timeout=PATIENCE) == -signal.SIGKILL, point
            assert guest.ask("SELECT count(*) FROM t", on="app") == [[count]], point
        finally:
            guest.kill()
        server.start()
    assert read_plain(server.file("app.db"), "PRAGMA integrity_check; SELECT count(*) FROM t") == ["ok", str(len(steps))]


def commit_in_doubt_in_a_cluster(workspace):
    """The guest starts no server, so that another node can write first. Its commit succeeds, or surely fails."""
    cluster = Cluster(workspace, 3, STEADY).start().wait_healthy()
    cluster.leader().execute("CREATE TABLE t(v)", db="app.db")
    rows = []
    for leads, point, overtaken in ((False, "attached.outcome", True), (False, "attached.commit", True), (False, "attached.commit", False),
                                    (True, "attached.outcome", False), (False, "image.publish", False)):
        own, other = cluster.followers()
        own.stop()
        own.start(HQL_FAULT=f"{point}:kill")
        cluster.wait_healthy().wait_equal("app.db")
        guest = attach(workspace, own, HQL_BIN="")
        try:
            if leads:
                guest.ask("SELECT hql_transfer_leader(?)", own.node_id)
            insert = "INSERT INTO t VALUES ('guest')"
            forwards = point == "image.publish"  # the leader has committed the request, and this node has not answered
            guest.send(json.dumps({"on": "app", "sql": "SELECT hql_execute(?)" if forwards else insert, "parameters": [insert] * forwards}))
            assert own.process.wait(timeout=PATIENCE) == -signal.SIGKILL
            if overtaken:
                other.execute("INSERT INTO t VALUES ('other')", db="app.db")
            own.start()
            try:
                guest.take_answer()
                rows.append("guest")
                assert not (point == "attached.commit" and overtaken)
            except Refused as refused:
                assert point == "attached.commit" and overtaken and "HQL_LEASE_LOST" in refused.last, refused
                assert refused.text == "database is locked", refused
            rows += ["other"] * overtaken + ["next"]
            guest.ask("INSERT INTO t VALUES ('next')", on="app")
            assert guest.ask("SELECT v FROM t", on="app") == [[row] for row in rows]
        finally:
            guest.kill()
    cluster.wait_equal("app.db")
    for server in cluster.servers:
        assert read_plain(server.file("app.db"), "PRAGMA integrity_check; SELECT v FROM t") == ["ok", *rows]


def commit_in_doubt_without_an_answer(workspace):
    """Without an owner in time the outcome is unknown. And a process that stands still in doubt does not keep the database from the next owner."""
    server = server_alone(workspace, more="commit_timeout_ms = 3000\n").start(HQL_FAULT="attached.outcome:kill")
    server.execute("CREATE TABLE t(v)", db="app.db")
    guest = attach(workspace, server, HQL_BIN="")
    try:
        assert "HQL_UNKNOWN_OUTCOME" in refusal(guest, "INSERT INTO t VALUES (1)").last
        server.start(HQL_FAULT="attached.outcome:kill", HQL_COMMIT_TIMEOUT_MS="60000")
        guest.kill()
        guest = attach(workspace, server, HQL_BIN="")
        guest.send(json.dumps({"on": "app", "sql": "INSERT INTO t VALUES (2)", "parameters": []}))
        server.process.wait(timeout=PATIENCE)
        guest.process.send_signal(signal.SIGSTOP)
        server.start()
        server.execute("INSERT INTO t VALUES (3)", db="app.db", timeout_ms=int(PATIENCE * 1000))
        assert read_plain(server.file("app.db"), "PRAGMA integrity_check; SELECT v FROM t") == ["ok", "1", "2", "3"]
    finally:
        guest.kill()


SCENES = scenes(owner_dies_before_the_commit, start_again_after_the_owner_has_ended, reader_and_writer_on_one_thread,
                idle_process_starts_a_clean_server, service_meets_one_replacement, commit_in_doubt_without_an_answer,
                slow=(workers_of_one_node, killed_in_a_write_transaction, same_limits_as_the_owner, damaged_page_is_repaired,
                      commit_gets_its_outcome_from_the_log, commit_in_doubt_in_a_cluster))
