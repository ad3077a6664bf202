"""Caches, counters, locks and messages on real nodes: what one node puts the others have, and nothing is stuck when somebody dies.

A client is a process of its own that uses the node beside it (hql_remote); killed with SIGKILL, it says no goodbye.
"""
import json
import os
import subprocess
import sys
import threading

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import EXTENSION, PATIENCE, STEADY, Cluster, host_environment, scaled, scenes, wait_until, without_sanitizer  # noqa: E402
from harness.hosts import Python, Refused  # noqa: E402

# So long that no test waits for it: what ends a lock is not the end of its node's session.
LONG_SESSION = "session_timeout_ms = 3600000\n"


def client(workspace, server):
    python = Python(workspace.path)
    python.ask("SELECT hql_remote(?)", "unix:" + server.data_dir)
    return python


def begin(python, sql, *parameters):
    """Asks and does not wait; finish() has the answer."""
    python.send(json.dumps({"on": "", "sql": sql, "parameters": parameters}))


def finish(python):
    answer = json.loads(python.line())
    if "error" in answer:
        raise Refused(answer)
    return answer["rows"][0][0]


def one(python, sql, *parameters):
    return python.ask(sql, *parameters)[0][0]


def wait_in_line(python, key, count):
    wait_until(lambda: python.ask("SELECT waiting FROM hql_locks WHERE key = ?", key) == [[count]], f"{count} in line for {key}")


def put_here_read_there(workspace):
    cluster = Cluster(workspace, 3, STEADY).start().wait_healthy()
    try:
        clients = [client(workspace, server) for server in cluster.servers]
        first, second, third = clients
        assert one(first, "SELECT hql_cache_put('c', 'k', 'v', 3600000)") == 1
        assert one(second, "SELECT hql_barrier() > 0") == 1
        assert second.ask("SELECT hql_cache_get('c', 'k'), hql_cache_ttl('c', 'k') BETWEEN 3000000 AND 3600000") == [["v", 1]]
        totals = [one(python, "SELECT hql_counter_add('n', 10)") for python in clients]
        assert totals == [10, 20, 30], totals
        assert one(third, "SELECT hql_cache_take('c', 'k')") == "v"
        assert one(first, "SELECT hql_barrier() > 0") == 1
        assert one(first, "SELECT hql_cache_get('c', 'k')") is None
        # A shell and one command are clients, too.
        shell = cluster.servers[0].run("exec", "SELECT hql_cache_put('c', ?1, 7), hql_cache_get('c', ?1)", "'k2'")
        assert shell.stdout == "1|7\n", shell
        assert one(second, "SELECT hql_barrier() > 0") == 1
        assert second.ask("SELECT key FROM hql_cache_keys('c')") == [["k2"]]
        # More than one answer of the node has room for.
        count = 1500
        one(first, "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ?) "
                   "SELECT sum(hql_cache_put('many', i, zeroblob(10))) FROM n", count)
        assert first.ask("SELECT count(*), count(DISTINCT key), count(DISTINCT rowid) FROM hql_cache_keys('many')") == [[count] * 3]
        for python in clients:
            python.end()
        cluster.stop()
    finally:
        cluster.kill()


def killed_client_frees_its_locks(workspace):
    """The next in line gets them at once, and so does who asks afterwards."""
    cluster = Cluster(workspace, 3, STEADY + LONG_SESSION).start().wait_healthy()
    try:
        holder, waiter, later = (client(workspace, server) for server in cluster.servers)
        token = one(holder, "SELECT hql_lock('job')")
        alone = one(holder, "SELECT hql_lock('alone')")
        assert one(later, "SELECT hql_try_lock('job')") is None
        begin(waiter, "SELECT hql_lock('job', NULL, 3600000)")
        wait_in_line(holder, "job", 1)
        holder.kill()
        passed_on = finish(waiter)
        assert passed_on > token, (token, passed_on)
        assert later.ask("SELECT hql_lock_check('job', ?), hql_lock_check('job', ?)", token, passed_on) == [[0, 1]]
        assert one(later, "SELECT hql_lock('alone', NULL, 3600000)") > alone
        # Who waits and is killed leaves the line.
        begin(later, "SELECT hql_lock('job', NULL, 3600000)")
        wait_in_line(waiter, "job", 1)
        later.kill()
        wait_in_line(waiter, "job", 0)
        waiter.end()
        cluster.stop()
    finally:
        cluster.kill()


def killed_node_loses_its_locks(workspace):
    """Its session ends by time, on the nodes that are left. A stopped node ends it itself."""
    cluster = Cluster(workspace, 3, STEADY + "session_timeout_ms = 5000\n").start().wait_healthy()
    try:
        leader = cluster.leader()
        gone, stays = cluster.followers()
        holder, waiter = client(workspace, gone), client(workspace, stays)
        token = one(holder, "SELECT hql_lock('job')")
        begin(waiter, "SELECT hql_lock('job', NULL, 3600000)")
        wait_in_line(holder, "job", 1)
        gone.kill()
        passed_on = finish(waiter)
        assert passed_on > token, (token, passed_on)
        gone.start()
        cluster.wait_healthy()
        try:
            holder.ask("SELECT hql_lock_renew('job', ?)", token)
            raise AssertionError("renewed a lock of another holder")
        except Refused as refused:
            assert "HQL_LOCK_LOST" in refused.text, refused
        del leader
        waiter.end()
        holder.end()
        cluster.stop()
    finally:
        cluster.kill()


def listeners_hear_all_in_order(workspace):
    """While the leader is killed. Whoever sends hears the number of each message, or that it is not known."""
    cluster = Cluster(workspace, 3).start().wait_healthy()
    try:
        leader = cluster.leader()
        followers = [server for server in cluster.servers if server is not leader]
        listeners = [client(workspace, server) for server in (*followers, followers[0])]
        for listener in listeners:
            one(listener, "SELECT hql_listen('news')")
        sender = client(workspace, followers[1])
        count = scaled(200, 1000, 5000, few=60)
        sent = {}
        for number in range(count):
            if number == count // 2:
                leader.kill()
            try:
                sent[one(sender, "SELECT hql_notify('news', ?)", number)] = number
            except Refused as refused:
                assert "HQL_UNKNOWN_OUTCOME" in refused.text, refused
        last = one(sender, "SELECT hql_notify('news', 'end')")
        heard = []
        for listener in listeners:
            messages = []
            while not messages or messages[-1]["payload"] != "end":
                message = one(listener, "SELECT hql_poll(3600000)")
                messages.append(json.loads(message))
            heard.append([(message["number"], message["payload"]) for message in messages])
        assert heard[0] == heard[1] == heard[2]
        assert [number for number, _ in heard[0]] == list(range(1, last + 1))
        assert sent.items() <= dict(heard[0]).items()
        for python in (*listeners, sender):
            python.end()
    finally:
        cluster.kill()


FILL = r"""
import json, sqlite3, sys
boot = sqlite3.connect(":memory:", isolation_level=None)
boot.enable_load_extension(True)
boot.load_extension(sys.argv[1])
boot.execute("SELECT hql_start(?)", (json.dumps({"data_dir": sys.argv[2] + "/data"}),)).fetchall()
def connect():
    return sqlite3.connect("file:app.db?vfs=hiqlite", uri=True, isolation_level=None)
reader, writer = connect(), connect()
def one(db, sql, *parameters):
    return db.execute(sql, parameters).fetchone()[0]
writer.execute("CREATE TABLE price(id INTEGER PRIMARY KEY, euro)")
writer.execute("INSERT INTO price VALUES (7, 100)")
GET, PUT, DEL = "SELECT hql_cache_get('prices', 7)", "SELECT hql_cache_put('prices', 7, ?)", "SELECT hql_cache_del('prices', 7)"
def change(euro):
    writer.execute("UPDATE price SET euro = ?", (euro,))
    return one(writer, DEL)

# The price changes between the look into the table and the put.
assert one(reader, GET) is None
old = one(reader, "SELECT euro FROM price")
change(110)
print("late", one(reader, PUT, old), one(reader, GET))

# The snapshot is from before the change, the miss is from after it.
reader.execute("BEGIN")
old = one(reader, "SELECT euro FROM price")
change(120)
boot.execute("SELECT hql_barrier()").fetchall()
assert one(reader, GET) is None
print("old snapshot", one(reader, PUT, old), one(reader, GET))
reader.execute("COMMIT")

# Two fill the same miss: the second one has nothing to add.
assert one(reader, GET) is None and one(writer, GET) is None
boot.execute("SELECT hql_barrier()").fetchall()
assert one(reader, GET) is None
print("in time", one(reader, PUT, one(reader, "SELECT euro FROM price")), one(writer, PUT, 0), one(reader, GET))

# After a write of its own a put is no fill: it has what was written.
change(130)
boot.execute("SELECT hql_barrier()").fetchall()
assert one(reader, GET) is None and one(writer, GET) is None
assert one(writer, PUT, one(writer, "SELECT euro FROM price")) == 1
reader.execute("UPDATE price SET euro = 140")
print("own write", one(reader, PUT, 140), one(writer, GET))
assert one(writer, DEL) == 1 and one(reader, GET) is None
one(writer, PUT, 140)
one(reader, "SELECT hql_execute('UPDATE price SET euro = 150')")
print("own hql_execute", one(reader, PUT, 150), one(writer, GET))

# Every statement is over, the node is stopped, connections are still open: closing them is nothing special.
one(reader, "SELECT hql_lock('kept')")
boot.execute("SELECT hql_stop()").fetchall()
reader.close()
print("closed")
"""


def late_fill_brings_nothing_back(workspace):
    done = subprocess.run(["/usr/bin/python3", "-c", FILL, EXTENSION, workspace.path], capture_output=True, text=True, env=host_environment())
    assert done.returncode == 0 and not done.stderr, (done.returncode, done.stdout, done.stderr)
    assert done.stdout.splitlines() == [
        "late 0 None", "old snapshot 0 None", "in time 1 0 120", "own write 1 140", "own hql_execute 1 150", "closed"], done.stdout


def attached_process_fills_inside_a_read_transaction(workspace):
    server = Cluster(workspace, 1).start().wait_healthy().servers[0]
    server.execute("CREATE TABLE price AS SELECT 100 AS euro")
    python = Python(workspace.path)
    python.ask("SELECT hql_start(?)", server.config)
    python.open("main", "file:hiqlite.db?vfs=hiqlite")
    python.ask("ATTACH 'file:hiqlite.db?vfs=hiqlite' AS shop")

    def fill(on, meanwhile=None):
        python.ask("BEGIN", on=on)
        euro = python.ask("SELECT euro FROM price", on=on)[0][0]
        if meanwhile:
            meanwhile()
        assert python.ask("SELECT hql_cache_get('prices', 7)", on=on) == [[None]]
        taken = python.ask("SELECT hql_cache_put('prices', 7, ?)", euro, on=on)[0][0]
        python.ask("COMMIT", on=on)
        return taken

    def change():
        server.execute("UPDATE price SET euro = euro + 1")
        server.execute("SELECT hql_cache_del('prices', 7)")

    for on in ("main", ""):
        change()
        assert fill(on) == 1, on
        change()
        assert fill(on, change) == 0, on  # its snapshot has the old price
        assert fill(on, lambda: server.execute("UPDATE price SET euro = euro + 1")) == 1, on  # the key was deleted before
    python.end()


THREADS = r"""
import json, sqlite3, sys, threading
boot = sqlite3.connect(":memory:", isolation_level=None)
boot.enable_load_extension(True)
boot.load_extension(sys.argv[1])
boot.execute("SELECT hql_start(?)", (json.dumps({"data_dir": sys.argv[2] + "/data"}),)).fetchall()
failures, heard = [], []
def one(db, sql, *parameters):
    return db.execute(sql, parameters).fetchone()[0]
def listen(ready):
    db = sqlite3.connect(":memory:", isolation_level=None)
    one(db, "SELECT hql_listen('done')")
    ready.release()
    while len(heard) < 8:
        heard.append(json.loads(one(db, "SELECT hql_poll(60000)"))["payload"])
def work(number):
    try:
        db = sqlite3.connect(":memory:", isolation_level=None)
        for _ in range(20):
            token = one(db, "SELECT hql_lock('total', NULL, 600000)")
            one(db, "SELECT hql_cache_put('c', 'total', ifnull(hql_cache_get('c', 'total'), 0) + 1)")
            assert one(db, "SELECT hql_unlock('total', ?)", token) == 1
            one(db, "SELECT hql_counter_add('total')")
        one(db, "SELECT hql_notify('done', ?)", number)
        if number % 2:
            one(db, "SELECT hql_lock(?)", f"of {number}")
        db.close()
    except Exception as error:
        failures.append(repr(error))
ready = threading.Semaphore(0)
listener = threading.Thread(target=listen, args=(ready,))
listener.start()
ready.acquire()
threads = [threading.Thread(target=work, args=(n,)) for n in range(8)]
[t.start() for t in threads]
[t.join() for t in threads]
listener.join()
print(failures, one(boot, "SELECT hql_cache_get('c', 'total')"), one(boot, "SELECT hql_counter_get('total')"), sorted(heard))
while one(boot, "SELECT count(*) FROM hql_locks"):
    one(boot, "SELECT hql_barrier()")
print("free")
"""


def threads_of_one_process(workspace):
    done = subprocess.run(["/usr/bin/python3", "-c", THREADS, EXTENSION, workspace.path], capture_output=True, text=True, env=host_environment())
    assert done.stdout.splitlines() == ["[] 160 160 [0, 1, 2, 3, 4, 5, 6, 7]", "free"], (done.returncode, done.stdout, done.stderr)
    assert done.returncode == 0 and not done.stderr, (done.returncode, done.stderr)


EXIT = r"""
import json, sqlite3, sys, threading
boot = sqlite3.connect(":memory:", isolation_level=None)
boot.enable_load_extension(True)
boot.load_extension(sys.argv[1])
boot.execute("SELECT hql_start(?)", (json.dumps({"data_dir": sys.argv[2] + "/data", "session_timeout_ms": 5000}),)).fetchall()
# On a slow disk the process before this one had no time to end its session.
assert boot.execute("SELECT hql_listen('news'), hql_lock('job', NULL, 3600000)").fetchone()[1] is not None
def wait(sql):
    db = sqlite3.connect(":memory:", isolation_level=None)
    db.execute("SELECT hql_listen('news')").fetchall()
    ready.release()
    db.execute(sql).fetchall()
ready = threading.Semaphore(0)
for sql in ("SELECT hql_lock('job', NULL, 3600000)", "SELECT hql_poll(3600000)"):
    threading.Thread(target=wait, args=(sql,), daemon=True).start()
    ready.acquire()
if sys.argv[3] == "waiting":
    while boot.execute("SELECT sum(waiting) FROM hql_locks").fetchone() != (1,):
        pass
print("ends", flush=True)
"""


def exits_while_others_wait(workspace):
    """Nobody keeps the process from ending, and the next one gets the lock."""
    for _ in range(scaled(5, 50, 200, few=2)):
        for how in ("waiting", "at once"):
            done = subprocess.run(["/usr/bin/python3", "-c", EXIT, EXTENSION, workspace.path, how], capture_output=True, text=True,
                                  env=host_environment(), timeout=4 * PATIENCE)
            assert (done.returncode, done.stdout) == (0, "ends\n") and "Fatal" not in done.stderr, (done.returncode, done.stdout, done.stderr)


def forked_child_leaves_the_locks_alone(workspace):
    """A worker that was forked from an attached process, and lives on, does not keep the locks of its dead parent."""
    cluster = Cluster(workspace, 1, LONG_SESSION).start().wait_healthy()
    program = r"""
import os, sqlite3, sys
db = sqlite3.connect(":memory:", isolation_level=None)
db.enable_load_extension(True)
db.load_extension(sys.argv[1])
db.execute("SELECT hql_remote(?)", ("unix:" + sys.argv[2],)).fetchall()
db.execute("SELECT hql_lock('job')").fetchall()
if os.fork() == 0:
    sys.stdin.read()
    os._exit(0)
print("forked", flush=True)
os.kill(os.getpid(), 9)
"""
    try:
        server = cluster.servers[0]
        parent = subprocess.Popen(["/usr/bin/python3", "-c", program, EXTENSION, server.data_dir], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                  text=True, env=host_environment())
        assert parent.stdout.readline() == "forked\n"
        parent.wait()
        other = client(workspace, server)
        assert one(other, "SELECT hql_lock('job', NULL, 3600000)") > 0
        parent.stdin.close()  # the child ends
        other.end()
        cluster.stop()
    finally:
        cluster.kill()


SCENES = scenes(killed_node_loses_its_locks, late_fill_brings_nothing_back, threads_of_one_process,
                *without_sanitizer(forked_child_leaves_the_locks_alone),
                slow=(put_here_read_there, killed_client_frees_its_locks, listeners_hear_all_in_order,
                      attached_process_fills_inside_a_read_transaction, exits_while_others_wait), attached=True, memory=True)
