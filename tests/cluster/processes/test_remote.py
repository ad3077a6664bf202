"""Processes without a node: hql_remote('https://...') with every family of functions, when the node dies, when it is refused; and `hiqlite proxy`."""
import http.client
import json
import os
import signal
import socket
import subprocess
import sys
import threading

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import BIN, EXTENSION, PATIENCE, PATIENCE_MS, STEADY, Cluster, Server, free_ports, host_environment, scenes, wait_until  # noqa: E402
from harness.hosts import Driver, Refused  # noqa: E402
from harness.rqlite import api_port, javascript, pyrqlite  # noqa: E402
from harness.authority import Authority  # noqa: E402
from harness.remote import OPTIONS, SECRET, process  # noqa: E402


def addresses(cluster, scheme="http", first=1):
    """All nodes, that one first."""
    count = len(cluster.servers)
    return f"{scheme}://" + ",".join(f"127.0.0.1:{api_port(cluster, (first - 1 + i) % count + 1)}" for i in range(count))


def one(python, sql, *parameters):
    return python.ask(sql, *parameters)[0][0]


def refused(python, sql, *parameters):
    try:
        rows = python.ask(sql, *parameters)
    except Refused as error:
        return str(error)
    raise AssertionError(f"{sql} was not refused: {rows}")


def every_family(python, other):
    """`other` is another process of the same kind."""
    assert one(python, "SELECT hql_execute('CREATE TABLE t(id INTEGER PRIMARY KEY, name TEXT UNIQUE, data)')") == 0
    assert one(python, "SELECT hql_execute('INSERT INTO t(name, data) VALUES (?1, ?2)', 'é', x'00ff')") == 1
    assert json.loads(one(python, "SELECT hql_execute_returning('INSERT INTO t(name) VALUES (''b'') RETURNING id')")) == [{"id": 2}]
    assert one(python, """SELECT hql_execute_opts('{"db":"other.db"}', 'CREATE TABLE o(n)')""") == 0
    assert len(json.loads(one(python, "SELECT hql_batch('INSERT INTO t(name) VALUES (''c''); DELETE FROM t WHERE name = ''c''')"))) == 2
    assert len(json.loads(one(python, """SELECT hql_txn('[["INSERT INTO t(name) VALUES (?)", "d"]]')"""))) == 1
    assert "UNIQUE" in refused(python, "SELECT hql_execute('INSERT INTO t(name) VALUES (''b'')')")
    rows = [json.loads(row) for row, in python.ask("SELECT row FROM hql_query('SELECT * FROM t WHERE id < ? ORDER BY id', '[3]')")]
    assert rows == [{"id": 1, "name": "é", "data": {"$blob": "AP8="}}, {"id": 2, "name": "b", "data": None}], rows
    for level in ("local", "bounded:1000", "linearizable"):
        assert python.ask("SELECT idx, row FROM hql_query('SELECT count(*) AS n FROM t', NULL, ?)", level) == [[1, '{"n":3}']]
    assert python.ask("SELECT row FROM hql_query('SELECT 1 WHERE 0')") == []
    assert "only reads" in refused(python, "SELECT * FROM hql_query('DELETE FROM t')")
    assert "no such table" in refused(python, "SELECT * FROM hql_query('SELECT * FROM missing')")
    # Many writes on their way.
    for n in range(100):
        assert one(python, "SELECT hql_submit('INSERT INTO t(name) VALUES (?1)', ?)", f"ticket {n}") == n + 1
    assert sum(one(python, "SELECT hql_collect(?)", n + 1) for n in range(100)) == 100
    # Caches and counters.
    assert one(python, "SELECT hql_cache_put('c', 'k', 7)") == 1 and one(python, "SELECT hql_cache_get('c', 'k')") == 7
    assert one(python, "SELECT hql_cache_cas('c', 'k', 7, 8)") == 1 and one(python, "SELECT hql_cache_take('c', 'k')") == 8
    assert one(python, "SELECT hql_cache_get('c', 'k')") is None
    assert one(python, "SELECT hql_counter_add('n', 5)") == 5 and one(python, "SELECT hql_counter_get('n')") == 5
    # A lock belongs to the connection.
    token = one(python, "SELECT hql_lock('job')")
    assert one(other, "SELECT hql_try_lock('job')") is None
    assert one(python, "SELECT hql_lock_check('job', ?)", token) == 1 and one(python, "SELECT hql_lock_renew('job', ?)", token) == 1
    fenced = json.dumps({"fence": ["job", token]})
    assert one(python, "SELECT hql_execute_opts(?, 'INSERT INTO t(name) VALUES (''fenced'')')", fenced) == 1
    assert one(python, "SELECT hql_unlock('job', ?)", token) == 1
    assert "HQL_FENCED" in refused(python, "SELECT hql_execute_opts(?, 'INSERT INTO t(name) VALUES (''late'')')", fenced)
    # Messages.
    assert one(python, "SELECT hql_listen('topic')") == 1 and one(other, "SELECT hql_notify('topic', 'hello')") == 1
    assert json.loads(one(python, f"SELECT hql_poll({PATIENCE_MS})"))["payload"] == "hello"
    # The node.
    status = json.loads(one(python, "SELECT hql_status()"))
    assert status["state"] == "healthy" and one(python, "SELECT hql_leader()") == status["leader_id"]
    assert one(python, "SELECT hql_barrier() > 0") == 1 and one(python, "SELECT hql_last_index() > 0") == 1
    assert one(python, "SELECT hql_wait_healthy()") == 1
    assert one(python, "SELECT count(*) FROM hql_members") == len(status["members"])
    assert [name for name, in python.ask("SELECT name FROM hql_databases ORDER BY name")] == ["hiqlite.db", "other.db"]
    for name in ("hql_raft", "hql_config", "hql_events", "hql_counters", "hql_topics"):
        assert one(python, f"SELECT count(*) > 0 FROM {name}") == 1, name
    assert one(python, "SELECT hql_drop_database('other.db')") == 1


def functions(workspace):
    """Every family of functions from processes that have no file of a node; a lock is free when its process is killed."""
    cluster = Cluster(workspace, 3, STEADY + f'secret_api = "{SECRET}"\n').start().wait_healthy()
    python, other = process(workspace, addresses(cluster)), process(workspace, addresses(cluster, first=2))
    every_family(python, other)
    assert one(other, "SELECT hql_lock('mine') > 0") == 1
    other.kill()
    assert one(python, "SELECT hql_lock('mine') > 0") == 1
    # What needs files says so, and what to use.
    python_error = refused_open(python)
    assert "hql_execute()" in python_error and "hql_query()" in python_error and "hql_start()" in python_error, python_error
    assert "hql_execute()" in refused(python, "SELECT hql_export('hiqlite.db', 'copy.db')")
    assert "hql_execute()" in refused(python, "SELECT hql_migrate('[]')") + refused(python, "SELECT * FROM hql_migrations")
    assert one(python, "SELECT hql_stop()") == 1
    assert "HQL_NOT_STARTED" in refused(python, "SELECT hql_status()")
    assert not os.path.exists(os.path.join(workspace.path, "hiqlite-data"))
    python.end()
    cluster.stop()


def refused_open(python):
    try:
        python.open("db", "file:app.db?vfs=hiqlite")
        python.ask("SELECT 1 FROM sqlite_schema", on="db")
    except Refused as error:
        return str(error)
    raise AssertionError("a process without files has opened a database")


def certificates(workspace):
    """Over TLS: the certificate is checked, by an authority of one's own, or not at all."""
    authority = Authority(workspace.path)
    authority.issue("api")
    stranger = Authority(workspace.path, "stranger")
    files = f'tls_api_cert = "{workspace.path}/api.pem"\ntls_api_key = "{workspace.path}/api.key"\n'
    cluster = Cluster(workspace, 1, files + f'secret_api = "{SECRET}"\n').start().wait_healthy()
    where = addresses(cluster, "https")
    python = process(workspace)
    text = refused(python, "SELECT hql_remote(?, ?)", where, OPTIONS)
    assert "HQL_AUTH" in text and where in text and "certificate" in text and "`ca`" in text, text
    text = refused(python, "SELECT hql_remote(?, ?)", where, json.dumps({"secret": SECRET, "ca": stranger.ca}))
    assert "certificate" in text, text
    text = refused(python, "SELECT hql_remote(?, ?)", where.replace("https", "http"), OPTIONS)
    assert "https://" in text, text
    for options in ({"ca": authority.ca}, {"danger_tls_no_verify": True}):
        secured = process(workspace, where, json.dumps({"secret": SECRET, **options}))
        assert one(secured, "SELECT hql_counter_add('tls')") > 0
        secured.end()
    secured, other = (process(workspace, where, json.dumps({"secret": SECRET, "ca": authority.ca})) for _ in range(2))
    every_family(secured, other)
    big = one(secured, "SELECT hql_execute_returning('SELECT hex(zeroblob(1000000)) AS x')")
    assert len(big) > 2_000_000
    python.end()
    cluster.stop()


def refusals(workspace):
    """Each error says which address failed, and why."""
    cluster = Cluster(workspace, 1, f'secret_api = "{SECRET}"\n').start().wait_healthy()
    python, where = process(workspace), addresses(cluster)
    text = refused(python, "SELECT hql_remote(?, ?)", where, '{"secret": "another secret of somebody"}')
    assert "HQL_AUTH" in text and where in text and "secret" in text and "another" not in text, text
    assert "HQL_AUTH" in refused(python, "SELECT hql_remote(?)", where)
    dead = free_ports(1)
    text = refused(python, "SELECT hql_remote(?, ?)", f"http://127.0.0.1:{dead},localhost:{dead}", OPTIONS)
    assert f"127.0.0.1:{dead}: Connection refused; http://localhost:{dead}: Connection refused" in text, text
    with socket.create_server(("127.0.0.1", 0)) as listener:
        something = f"http://127.0.0.1:{listener.getsockname()[1]}"

        def greet():
            client, _ = listener.accept()
            client.sendall(b"220 mail.example.com ESMTP\r\n\r\n")
            client.close()
        threading.Thread(target=greet, daemon=True).start()
        text = refused(python, "SELECT hql_remote(?, ?)", something, OPTIONS)
        assert "HQL_PROTOCOL" in text and something in text and "something else" in text, text
    for wrong, words in [("ftp://x:1", "https://"), ("http://x", "no port"), ("http://me:pw@x:1", "options"),
                         ("http://x:1,https://y:1", "either all")]:
        assert words in refused(python, "SELECT hql_remote(?)", wrong), wrong
    for wrong, words in [("[]", "JSON object"), ('{"scret": "x"}', '"scret": known are'), ('{"secret": "$NOT_SET"}', "environment")]:
        assert words in refused(python, "SELECT hql_remote(?, ?)", where, wrong), wrong
    operations(api_port(cluster, 1))
    python.end()
    cluster.stop()


def operations(port):
    """Who knows the secret gets no operation that needs files, and cannot hold the server up."""
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=PATIENCE)
    connection.request("GET", "/hiqlite", headers={"Authorization": "Bearer " + SECRET})
    assert connection.getresponse().status == 426
    upgrade = (f"GET /hiqlite HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: Upgrade\r\nUpgrade: hiqlite/1\r\nAuthorization: Bearer {SECRET}\r\n\r\n")

    def ask(payload, kind=1, size=None):
        with socket.create_connection(("127.0.0.1", port), timeout=PATIENCE) as line:
            line.sendall(upgrade.encode())
            answer = b""
            while not answer.endswith(b"\r\n\r\n"):
                answer += line.recv(1)
            assert answer.startswith(b"HTTP/1.1 101 "), answer
            line.sendall((size or len(payload)).to_bytes(4, "little") + bytes([kind, 0, 0, 0]) + (7).to_bytes(8, "little") + payload)
            return line.recv(1 << 16)
    status = ask(b"\x01")
    assert status[4] == 2 and b'"state":"healthy"' in status, status
    for operation, name in [(29, b"database"), (33, b"renew lease"), (39, b"end write")]:
        text = b"\0\0\0\0"
        answer = ask(bytes([operation]) + (text if operation != 39 else b""))
        assert answer[4] == 4 and b'"' + name + b'" needs the files' in answer, answer
    assert ask(b"", kind=2) == b""  # no request: the connection ends
    assert f"limit {65 << 20}".encode() in ask(b"", size=1 << 30)


# Writes until its input ends; says the number of each write that was acknowledged, and what else it heard.
WRITER = r"""
import os, sqlite3, sys
extension, where, options, name = sys.argv[1:5]
db = sqlite3.connect(":memory:", isolation_level=None)
db.enable_load_extension(True)
db.load_extension(extension)
db.execute("SELECT hql_remote(?, ?)", (where, options)).fetchone()
number = 0
while not os.path.exists(name + ".stop"):
    number += 1
    try:
        assert db.execute("SELECT hql_execute('INSERT INTO w VALUES (?1)', ?)", (f"{name}-{number}",)).fetchone() == (1,)
        print(f"{name}-{number}", flush=True)
        own = "SELECT row FROM hql_query('SELECT count(*) AS n FROM w WHERE id = ?', ?)"
        assert db.execute(own, (f'["{name}-{number}"]',)).fetchone() == ('{"n":1}',)
    except sqlite3.Error as error:
        # The write is done then, on a node that is late or about to stop.
        print(f"{name}-{number}" if "HQL_COMMITTED" in str(error) else f"error {name}-{number} {error}", flush=True)
"""


class Writers:
    def __init__(self, workspace, wheres, options=OPTIONS):
        env = host_environment(HQL_LOG_LEVEL="error", TEST_SECRET=SECRET)
        self.path = workspace.path
        self.drivers = [Driver(["/usr/bin/python3", "-c", WRITER, EXTENSION, where, options, f"w{i}"], self.path, env=env)
                        for i, where in enumerate(wheres)]
        self.lines = []

    def take(self, count):
        for driver in self.drivers:
            self.lines += [driver.line() for _ in range(count)]

    def end(self):
        """The writes that were acknowledged, and the errors."""
        for i in range(len(self.drivers)):
            with open(os.path.join(self.path, f"w{i}.stop"), "w", encoding="utf-8"):
                pass
        for driver in self.drivers:
            driver.process.stdin.close()
            rest = driver.buffer + driver.process.stdout.read()
            self.lines += rest.decode().splitlines()
            assert driver.process.wait(timeout=PATIENCE) == 0
        return [line for line in self.lines if line.startswith("w")], [line for line in self.lines if not line.startswith("w")]


def check_writes(cluster, done, errors):
    rows = next(server for server in cluster.servers if server.alive()).execute("SELECT id FROM w").stdout.split()
    assert len(rows) == len(set(rows)), "a write is there twice"
    assert set(done) <= set(rows), set(done) - set(rows)
    assert not errors, errors


def killed(workspace):
    """The node that they speak to is killed, again and again. Nobody notices: each write is there once, and each process reads its own."""
    cluster = Cluster(workspace, 3, f'secret_api = "{SECRET}"\n').start().wait_healthy()
    cluster.servers[0].execute("CREATE TABLE w(id TEXT)")
    writers = Writers(workspace, [addresses(cluster, first=1 + i % 3) for i in range(3)])
    for server in cluster.servers:
        writers.take(20)
        server.kill()
        writers.take(20)
        server.start()
        server.run("status", "--wait", "redundant", "--timeout", str(int(PATIENCE * 1000)))
    # One that is asked to stop gives its work back.
    writers.take(5)
    cluster.leader().stop()
    writers.take(20)
    check_writes(cluster, *writers.end())
    cluster.stop()


def losses(workspace):
    """With the connection go its lock and its topics, and whoever had them is told."""
    cluster = Cluster(workspace, 3, STEADY + f'secret_api = "{SECRET}"\nsession_timeout_ms = 5000\n').start().wait_healthy()
    python, other = process(workspace, addresses(cluster)), process(workspace, addresses(cluster, first=2))
    token = one(python, "SELECT hql_lock('job')")
    assert one(python, "SELECT hql_listen('news')") == 1
    cluster.servers[0].kill()
    assert one(python, "SELECT hql_lock_check('job', ?)", token) == 0
    assert "HQL_LOCK_LOST" in refused(python, "SELECT hql_lock_renew('job', ?)", token)
    assert "hql_listen() again" in refused(python, "SELECT hql_poll(10)")
    assert "HQL_MISUSE" in refused(python, "SELECT hql_poll(10)") and one(python, "SELECT hql_listen('news')") == 1
    assert one(other, "SELECT hql_notify('news', 1)") == 1
    assert json.loads(one(python, f"SELECT hql_poll({PATIENCE_MS})"))["payload"] == 1
    # The cluster gives the lock to the next one when the session of the dead node has ended.
    assert one(other, f"SELECT hql_lock('job', 0, {PATIENCE_MS}) > ?", token) == 1
    # A process that waits for a lock through a node that dies goes on waiting at the next one.
    python.send(json.dumps({"on": "", "sql": f"SELECT hql_lock('job', 0, {PATIENCE_MS}) > 0", "parameters": []}))
    wait_until(lambda: other.ask("SELECT waiting FROM hql_locks WHERE key = 'job'") == [[1]], "the second one in line")
    assert python.process.poll() is None
    other.end()
    assert python.take_answer() == [[1]]
    python.end()
    cluster.stop()


def forked(workspace):
    """A child uses the same nodes, over connections of its own."""
    cluster = Cluster(workspace, 1, f'secret_api = "{SECRET}"\n').start().wait_healthy()
    program = """
import os, sqlite3, sys
def connect():
    db = sqlite3.connect(":memory:", isolation_level=None)
    db.enable_load_extension(True)
    db.load_extension(sys.argv[1])
    return db
db = connect()
db.execute("SELECT hql_remote(?, ?)", sys.argv[2:4])
token, = db.execute("SELECT hql_lock('parent')").fetchone()
for _ in range(3):
    child = os.fork()
    if child == 0:
        own = connect()
        held, = own.execute("SELECT hql_try_lock('parent')").fetchone()
        total, = own.execute("SELECT hql_counter_add('children')").fetchone()
        os._exit(0 if held is None and total > 0 else 1)
    assert os.waitpid(child, 0)[1] == 0
    assert db.execute("SELECT hql_lock_check('parent', ?)", (token,)).fetchone() == (1,)
print(db.execute("SELECT hql_counter_get('children')").fetchone()[0])
"""
    done = subprocess.run(["/usr/bin/python3", "-c", program, EXTENSION, addresses(cluster), OPTIONS], capture_output=True, text=True,
                          cwd=workspace.path, env=host_environment(TEST_SECRET=SECRET), timeout=4 * PATIENCE, check=False)
    assert (done.returncode, done.stdout) == (0, "3\n"), done
    cluster.stop()


class Proxy:
    def __init__(self, where, *words):
        self.process = subprocess.Popen([BIN, "proxy", "--listen", "127.0.0.1:0", *words, where], stdout=subprocess.PIPE, text=True,
                                        env=host_environment())
        Server.started.append(self.process)
        self.url = self.process.stdout.readline().split()[2]
        self.port = int(self.url.rsplit(":", 1)[1])

    def ask(self, path):
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=PATIENCE)
        connection.request("GET", path)
        answer = connection.getresponse()
        return answer.status, json.loads(answer.read())

    def nodes(self):
        return self.ask("/proxy/status")[1]["nodes"]

    def wait(self, count):
        wait_until(lambda: sum(node["ready"] for node in self.nodes()) == count, f"{count} ready nodes: {self.nodes()}")
        return self

    def end(self):
        self.process.send_signal(signal.SIGTERM)
        assert self.process.wait(timeout=PATIENCE) == 0


def proxy(workspace):
    """Clients that know one address: rqlite's, and processes without a node. The node behind it dies, and they go on."""
    cluster = Cluster(workspace, 3, STEADY).start().wait_healthy()
    front = Proxy(addresses(cluster)).wait(3)
    leader = cluster.leader()
    wait_until(lambda: [node["leader"] for node in front.nodes()] == [server is leader for server in cluster.servers], "the proxy to know the leader")
    python = pyrqlite().connect(host="127.0.0.1", port=front.port)
    cursor = python.cursor()
    cursor.execute("CREATE TABLE w(id TEXT)")
    assert [node["connections"] for node in front.nodes()] == [int(server is leader) for server in cluster.servers]
    writers = Writers(workspace, [front.url])
    js = javascript(workspace, [front.url])
    for n in range(20):
        if n == 10:
            leader.kill()
            wait_until(lambda: [server.alive() for server, node in zip(cluster.servers, front.nodes()) if node["leader"]] == [True],
                       "the next leader")
            python.close()
            python = pyrqlite().connect(host="127.0.0.1", port=front.port)
            cursor = python.cursor()
        cursor.execute("INSERT INTO w VALUES (?)", (f"python-{n}",))
        js.send(json.dumps({"execute": [["INSERT INTO w VALUES (?)", f"js-{n}"]]}))
        assert not json.loads(js.line())["error"]
        writers.take(2)
    done, errors = writers.end()
    check_writes(cluster, done + [f"{kind}-{n}" for kind in ("python", "js") for n in range(20)], errors)
    js.end()
    # Nobody is there: an error that says so, and then they are there again.
    for server in cluster.servers:
        server.kill()
    front.wait(0)
    status, body = front.ask("/db/query?q=SELECT%201")
    assert status == 503 and "no node is ready" in body["error"] and "connection refused" in body["error"], body
    cluster.start().wait_healthy()
    front.wait(3)
    assert front.ask("/db/query?q=SELECT%20count(*)%20AS%20n%20FROM%20w")[0] == 200
    front.end()
    cluster.stop()


def memory_of(process):
    """In KiB."""
    with open(f"/proc/{process.pid}/status", encoding="ascii") as status:
        return next(int(line.split()[1]) for line in status if line.startswith("VmRSS"))


def proxy_tls(workspace):
    """TLS on both sides of the proxy. Clients that do not read cost it little, and --any spreads them over the nodes."""
    authority = Authority(workspace.path)
    authority.issue("front")
    cluster = Cluster(workspace, 3, STEADY + f'tls_auto_certificates = true\nsecret_api = "{SECRET}"\n').start().wait_healthy()
    where = addresses(cluster, "https")
    unsafe = Proxy(where)
    wait_until(lambda: all("certificate" in node["error"] for node in unsafe.nodes()), "the certificates of the nodes to be refused")
    unsafe.end()
    plain = Proxy(where, "--danger-tls-no-verify", "--any").wait(3)
    lines = [process(workspace, plain.url) for _ in range(3)]
    assert [node["connections"] for node in plain.nodes()] == [1, 1, 1], plain.nodes()
    assert one(lines[0], "SELECT hql_execute('CREATE TABLE t AS WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 200) "
                         "SELECT randomblob(100000) AS x FROM n')") == 0
    cluster.wait_equal()
    before = memory_of(plain.process)
    sleepers = []
    for _ in range(20):  # each could have 27 MB
        sleepers.append(socket.create_connection(("127.0.0.1", plain.port)))
        sleepers[-1].sendall("GET /db/query?level=none&q=SELECT%20x%20FROM%20t HTTP/1.1\r\n"
                             f"Host: x\r\nAuthorization: Bearer {SECRET}\r\n\r\n".encode())
    for sleeper in sleepers:
        assert sleeper.recv(1) == b"H"
    assert one(lines[1], "SELECT hql_counter_add('n')") == 1
    assert memory_of(plain.process) - before < 40_000, (before, memory_of(plain.process))
    whole = sleepers[0].makefile("rb").read(20_000_000)
    assert len(whole) == 20_000_000
    for each in sleepers:
        each.close()
    plain.end()
    os.symlink("front.pem", authority.folder + "/link.pem")
    front = Proxy(where, "--danger-tls-no-verify", "--cert", authority.folder + "/link.pem", "--key", authority.folder + "/front.key")
    secured = process(workspace)
    wait_until(lambda: secured.ask("SELECT hql_remote(?, ?)", front.url, json.dumps({"secret": SECRET, "ca": authority.ca})) == [[1]], "the proxy")
    one(secured, "SELECT hql_barrier()")  # it may be at another node than the one that has counted
    assert one(secured, "SELECT hql_counter_get('n')") == 1
    front.process.kill()
    cluster.stop()


SCENES = scenes(refusals, losses, forked, slow=(functions, certificates, killed, proxy_tls), outside=(proxy,))
