"""Users of the HTTP API (security.md, "Users"): permissions, limits, what they see of each other, secrets in files, and writes that are repeated."""
import http.client
import json
import os
import select
import socket
import struct
import subprocess
import sys
import threading

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import BIN, PATIENCE, STEADY, Cluster, host_environment, scenes, wait_until  # noqa: E402
from harness.http_client import SECRET, api, ask, single  # noqa: E402
from harness.rqlite import pyrqlite  # noqa: E402
from harness.users import basic, write_users  # noqa: E402

OWNER = {"Authorization": f"Bearer {SECRET}"}


def sql(address, path, headers, *statements):
    """(status, results, or the text of the error)"""
    status, text = ask(address, path, "POST", json.dumps(statements), headers)
    said = json.loads(text)
    return status, said.get("results", said.get("error"))


def pipeline(address, headers, *statements):
    """(status, what the answer says), by libSQL's protocol."""
    requests = [{"type": "execute", "stmt": {"sql": text}} for text in statements] + [{"type": "close"}]
    status, text = ask(address, "/v3/pipeline", "POST", json.dumps({"requests": requests}), headers)
    return status, json.loads(text)


def with_users(workspace, users, extra=""):
    path = os.path.join(workspace.path, "users.json")
    write_users(path, users)
    server, address = single(workspace, f'secret_api = "{SECRET}"\napi_users_file = "users.json"\n{extra}')
    server.start()
    server.run("status", "--wait", "healthy")
    return server, address, path


def hashed(password):
    made = subprocess.run([BIN, "hash-password"], input=password + "\n", capture_output=True, text=True, env=host_environment(), check=False)
    assert made.returncode == 0 and made.stdout.startswith("$argon2id$"), made
    return made.stdout.strip()


def login_of_pyrqlite(workspace):
    server, address, _ = with_users(workspace, [{"username": "bob", "password": hashed("bob's own"), "perms": ["query", "execute"]}])
    client = pyrqlite().connect(host="127.0.0.1", port=int(address.split(":")[1]), user="bob", password="bob's own")
    cursor = client.cursor()
    cursor.execute("CREATE TABLE t(id INTEGER PRIMARY KEY, name TEXT)")
    cursor.execute("INSERT INTO t(name) VALUES (?)", ("from bob",))
    cursor.execute("SELECT name FROM t")
    assert [tuple(row) for row in cursor.fetchall()] == [("from bob",)]
    client.close()
    server.stop()


def permissions(workspace):
    """As rqlite has them; a password that is hashed; a file that changes while the node runs."""
    bob = {"username": "bob", "password": hashed("bob's own"), "perms": ["query", "execute"]}
    users = [bob, {"username": "reader", "password": "r", "perms": ["all"], "read_only": True}, {"username": "*", "perms": ["status"]},
             {"username": "writer", "password": "w", "perms": ["execute"]},
             {"username": "replica", "password": "p", "perms": ["join", "join-read-only", "join-read-replica"]},
             {"username": "tenant", "password": "t", "perms": ["all"], "databases": ["t_*"]}]
    server, address, path = with_users(workspace, users)
    create = "CREATE TABLE t(id INTEGER PRIMARY KEY, name TEXT)", "INSERT INTO t(name) VALUES ('from bob')"
    assert sql(address, "/db/execute", basic("bob", "bob's own"), *create)[1][1]["rows_affected"] == 1
    two_requests_before_the_login_is_known(address)
    insert, select = "INSERT INTO t(name) VALUES ('x') RETURNING id", "SELECT count(*) FROM t"
    assert sql(address, "/db/execute", {"Authorization": "Bearer bob:bob's own"}, "DELETE FROM t WHERE id > 1")[0] == 200
    assert sql(address, "/db/query", basic("bob", "wrong"), select)[0] == 401

    status, why = sql(address, "/db/execute", basic("reader", "r"), insert)
    assert status == 403 and "read_only" in why and "execute" in why, why
    assert sql(address, "/db/request", basic("reader", "r"), insert)[0] == 403
    assert sql(address, "/db/request", basic("reader", "r"), select)[1][0]["values"] == [[1]]
    assert ask(address, "/snapshot", "POST", headers=basic("reader", "r"))[0] == 403
    # Who writes and may not read is told no rows.
    assert sql(address, "/db/execute", basic("writer", "w"), insert)[1] == [{"last_insert_id": 2, "rows_affected": 1}]
    assert sql(address, "/db/query", basic("writer", "w"), select)[0] == 403
    assert sql(address, "/db/execute", basic("reader", "r"), "VACUUM")[0] == sql(address, "/db/request", basic("reader", "r"), "VACUUM")[0] == 403
    assert sql(address, "/db/request", basic("reader", "r"), "SELECT 1; DELETE FROM t")[0] == 403
    # Everybody may see the status, and nothing else; errors of the node, which may quote others, are for those who may do everything.
    assert json.loads(ask(address, "/status")[1])["http"]["user"]["may"] == ["status"]
    assert ask(address, "/db/query?q=SELECT%201")[0] == 401 and ask(address, "/status", headers=basic("bob", "no"))[0] == 401
    one_tenant(address)
    streams(address)

    write_users(path, users[1:])
    wait_until(lambda: sql(address, "/db/query", basic("bob", "bob's own"), select)[0] == 401, "bob to be gone")
    write_users(path, '[{"username": "reader", "password": "hush"')
    events = "SELECT count(*) FROM hql_events WHERE kind = 'api' AND text LIKE '%users.json%valid JSON%stay%'"
    wait_until(lambda: sql(address, "/db/query", basic("reader", "r"), events)[1][0]["values"] == [[1]], "the mistake to be told")
    assert "hush" not in server.tail(1000)
    server.stop()


def streams(address):
    """The same users over libSQL's protocol."""
    def run(user, password, text, path="/v3/pipeline"):
        body = json.dumps({"requests": [{"type": "execute", "stmt": {"sql": text}}, {"type": "close"}]})
        status, answer = ask(address, path, "POST", body, headers=basic(user, password))
        return (status, json.loads(answer)["results"][0]) if status == 200 else (status, {})
    assert run("bob", "bob's own", "UPDATE t SET name = name")[1]["type"] == "ok"
    assert run("reader", "r", "SELECT count(*) FROM t")[1]["type"] == "ok"
    for write in ("DELETE FROM t", "WITH x AS (SELECT 1) DELETE FROM t", "DROP TABLE t", "SELECT hql_cache_clear()", "SELECT hql_notify('t', 1)"):
        refused = run("reader", "r", write)[1]
        assert refused["type"] == "error" and "only read" in refused["error"]["message"], refused
    assert run("writer", "w", "SELECT 1")[0] == 403 and run("bob", "wrong", "SELECT 1")[0] == 401
    assert run("tenant", "t", "SELECT 1")[0] == 403
    assert run("tenant", "t", "CREATE TABLE own(a)", "/db/t_1/v3/pipeline")[1]["type"] == "ok"
    assert run("tenant", "t", "SELECT name FROM hql_databases", "/db/t_1/v3/pipeline")[1]["type"] == "error"


def two_requests_before_the_login_is_known(address):
    """The hash takes a while. What the client sends meanwhile, and that it has ended its side, is not forgotten."""
    login = f"Host: {address}\r\nAuthorization: {basic('bob', 'another')['Authorization']}\r\n"
    write = f"POST /db/query HTTP/1.1\r\n{login}Content-Length: 12\r\n\r\n"
    right = login.replace(basic("bob", "another")["Authorization"], basic("bob", "bob's own")["Authorization"])
    for headers, status in ((login, "401"), (right, "200")):
        host, port = address.split(":")
        with socket.create_connection((host, int(port)), timeout=PATIENCE) as client:
            one = f"GET /db/query?q=SELECT%207 HTTP/1.1\r\n{headers}\r\n"
            client.sendall((one + write.replace(login, headers) + '["SELECT 7"]').encode())
            client.shutdown(socket.SHUT_WR)
            said = b"".join(iter(lambda: client.recv(1 << 16), b"")).decode()
        assert said.count("HTTP/1.1 " + status) == 2, said


def one_tenant(address):
    """A user of some databases sees nothing of the others, nor of what belongs to all; also when another user has just run the same text."""
    tenant = basic("tenant", "t")
    assert sql(address, "/db/t_1/execute", tenant, "CREATE TABLE o(n)")[1] == [{}]
    assert sql(address, "/db/query", tenant, "SELECT 1")[0] == 403
    status = json.loads(ask(address, "/status", headers=tenant)[1])
    assert [database["name"] for database in status["databases"]] == ["t_1"], status["databases"]
    assert [each["name"] for each in status["http"]["users"]] == ["tenant"], status["http"]
    for text in ("SELECT hql_counter_add('n', 1)", "SELECT count(*) AS n FROM hql_databases"):
        assert "error" not in sql(address, "/db/t_1/execute", OWNER, text)[1][0], text
        assert "what all databases share" in sql(address, "/db/t_1/execute", tenant, text)[1][0]["error"], text
    assert "what all databases share" in sql(address, "/db/t_1/query", tenant, "SELECT * FROM hql_config")[1][0]["error"]
    # The statements of others, with their values, are seen by nobody.
    for path, text in (("query", "SELECT sql FROM sqlite_stmt"), ("execute", "SELECT count(*) FROM sqlite_stmt")):
        assert "it shows what others do" in sql(address, f"/db/t_1/{path}", OWNER, text)[1][0]["error"], path


def limits(workspace):
    few = {"username": "few", "password": "f", "perms": ["all"], "limits": {"rows": 10, "parallel": 1, "bytes": 10000}}
    brief = {"username": "brief", "password": "b", "perms": ["all"], "limits": {"time_ms": 300}}
    slow = {"username": "slow", "password": "s", "perms": ["all"], "limits": {"requests_per_s": 1}}
    statements = {"username": "statements", "password": "s", "perms": ["all"], "limits": {"statements_per_s": 1}}
    server, address, _ = with_users(workspace, [few, brief, slow, statements])
    numbers = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n{}) SELECT i FROM n"
    results = sql(address, "/db/query", basic("few", "f"), numbers.format(" WHERE i < 10"), numbers.format(""))[1]
    assert len(results[0]["values"]) == 10 and "10 rows" in results[1]["error"], results
    endless = numbers.format("").replace("SELECT i FROM", "SELECT max(i) FROM")
    assert "HQL_TIMEOUT" in sql(address, "/db/query", basic("brief", "b"), endless)[1][0]["error"]
    assert sql(address, "/db/execute", basic("few", "f"), "SELECT " + " " * 10000 + "1")[0] == 413

    # A request that is answered runs no more.
    assert {sql(address, "/db/query", basic("few", "f"), "SELECT 1 WHERE 0")[0] for _ in range(1000)} == {200}
    # One request is on its way for as long as its body is not there.
    host, port = address.split(":")
    with socket.create_connection((host, int(port)), timeout=PATIENCE) as held:
        head = f"POST /db/query HTTP/1.1\r\nHost: {address}\r\nAuthorization: {basic('few', 'f')['Authorization']}\r\n"
        held.sendall((head + "Content-Length: 14\r\nExpect: 100-continue\r\n\r\n").encode())
        assert held.recv(100).startswith(b"HTTP/1.1 100")
        status, why = sql(address, "/db/query", basic("few", "f"), "SELECT 1")
        assert status == 429 and "parallel" in why, why
        held.sendall(b'["SELECT 1+1"]')
        assert b"[[2]]" in held.recv(10000)

    for user, path in (("slow", "/status"), ("statements", "/db/query?q=SELECT%201")):
        with socket.create_connection((host, int(port)), timeout=PATIENCE) as quick:
            one = f"GET {path} HTTP/1.1\r\nHost: {address}\r\nAuthorization: {basic(user, 's')['Authorization']}\r\n"
            quick.sendall((one + "\r\n").encode() * 100 + (one + "Connection: close\r\n\r\n").encode())
            said = b"".join(iter(lambda: quick.recv(1 << 20), b"")).decode()
        assert "HTTP/1.1 200" in said and "HTTP/1.1 429" in said and "Retry-After: 1" in said, said[-1000:]
    metrics = ask(address, "/metrics", headers=OWNER)[1]
    assert 'hiqlite_http_user_refused_total{user="few"} 2\n' in metrics, metrics
    assert 'hiqlite_http_user_rows_total{user="few"} 11\n' in metrics and 'user="slow"' in metrics
    server.stop()


def limits_of_streams(workspace):
    server, address, _ = with_users(workspace, [{"username": "few", "password": "f", "perms": ["all"], "limits": {"rows": 3, "bytes": 3000}}])

    def errors(*statements):
        return [each.get("error", {}).get("message") for each in pipeline(address, basic("few", "f"), *statements)[1]["results"]]
    assert not any(errors("CREATE TABLE t(v)", "INSERT INTO t VALUES (1), (2)"))
    first, second, _ = errors("SELECT v FROM t", "UPDATE t SET v = v + 10 RETURNING v")
    assert first is None and "3 rows" in second and "do not repeat it" in second, second
    assert "3000 bytes" in errors("SELECT zeroblob(5000)")[0]
    assert ask(address, "/hiqlite", headers={**basic("few", "f"), "Upgrade": "hiqlite/1"})[0] == 403
    once = {**OWNER, "Idempotency-Key": "one"}
    assert [pipeline(address, once, *count * ["INSERT INTO t VALUES (100)"])[0] for count in (1, 1, 2)] == [200, 200, 400]
    assert sql(address, "/db/query", OWNER, "SELECT sum(v) FROM t")[1][0]["values"] == [[123]]
    server.stop()


def greedy_neighbour(workspace):
    """One user keeps every thread and stream that it can get, by answers that it does not read. Another one is served all the same."""
    server, address, _ = with_users(workspace, [{"username": name, "password": "p", "perms": ["query"]} for name in ("greedy", "other")])
    sql(address, "/db/execute", OWNER, "CREATE TABLE t(v)")
    endless = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT zeroblob(10000) FROM n"
    for path, body, share in (("/db/query", [endless], 16), ("/v3/cursor", {"batch": {"steps": [{"stmt": {"sql": endless}}]}}, 64)):
        clients = [http.client.HTTPConnection(address, timeout=PATIENCE) for _ in range(2 * share + 5)]
        for client in clients:
            client.request("POST", path + "?db_timeout=10m", json.dumps(body), basic("greedy", "p"))

        def answered(all_of=clients):
            return len(select.select([client.sock for client in all_of], [], [], 0)[0])
        wait_until(lambda: answered() >= share, "the user to have its share")
        assert sql(address, "/db/query", basic("other", "p"), "SELECT 7")[1][0]["values"] == [[7]]
        assert pipeline(address, basic("other", "p"), "SELECT 7")[1]["results"][0]["type"] == "ok"
        assert answered() == share
        for client in clients:
            client.sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))  # a reset: nobody waits for the answer
            client.close()
    assert pipeline(address, basic("greedy", "p"), "SELECT 7")[1]["results"][0]["type"] == "ok"
    server.stop()


def secrets(workspace):
    """They may be in a file, a variable or a credential of systemd. No error quotes one."""
    def check(text, name="node.toml", **environment):
        path = os.path.join(workspace.path, name)
        with open(path, "w", encoding="utf-8") as file:
            file.write(text)
        done = subprocess.run([BIN, "check-config", "-c", path], capture_output=True, text=True, env=host_environment(**environment), check=False)
        assert SECRET not in done.stdout + done.stderr, done
        return done
    for text in (f'secrt_api = "{SECRET}"', f"secret_api = {SECRET}", f'secret_api = "{SECRET}', f'secret_api = ["{SECRET}"]', f'"{SECRET}"',
                 f'{{"secrt_api": "{SECRET}"}}', f'{{"secret_api": "{SECRET}"', f'[secret]\nsecret_api = "{SECRET}"', f"secret_api = '{SECRET}' x"):
        assert check(text).returncode == 3, text
    for given in (f'secret_api = "{SECRET}"', f'x.toml\n{SECRET}'):
        done = subprocess.run([BIN, "check-config", "-c", given], capture_output=True, text=True, env=host_environment(), check=False)
        assert done.returncode == 3 and SECRET not in done.stderr, done

    assert "https://***@example.org/***" in check(f'webhook_url = "https://me:{SECRET}@example.org/in?token={SECRET}"').stdout

    kept = os.path.join(workspace.path, "secrets.toml")
    with open(kept, "w", encoding="utf-8") as file:
        file.write(f'secret_api = "{SECRET}"\n')
    os.chmod(kept, 0o644)
    refused = check('secrets_file = "secrets.toml"')
    assert refused.returncode == 3 and "chmod 600" in refused.stderr, refused
    os.chmod(kept, 0o600)

    def origin(done):
        assert done.returncode == 0, done
        return next(line.split() for line in done.stdout.splitlines() if line.startswith("secret_api "))[1:]
    assert origin(check('secrets_file = "secrets.toml"')) == [kept, "***"]
    assert origin(check('secret_api = "$SECRETS"', SECRETS=SECRET))[-1] == "***"
    assert check('secret_api = "${SECRETS}"').returncode == 3
    credentials = os.path.join(workspace.path, "credentials")
    os.mkdir(credentials)
    with open(os.path.join(credentials, "secret_api"), "w", encoding="utf-8") as file:
        file.write(SECRET + "\n")
    os.chmod(file.name, 0o400)
    assert origin(check("", CREDENTIALS_DIRECTORY=credentials)) == [file.name, "***"]
    # A shell beside the service has no credentials, and needs none.
    server, address = single(workspace)
    server.start(CREDENTIALS_DIRECTORY=credentials)
    server.run("status", "--wait", "healthy")
    assert ask(address, "/status")[0] == 401 and ask(address, "/status", headers=OWNER)[0] == 200
    server.stop()


def repeated_writes(workspace):
    """The same Idempotency-Key, also at the same moment, on any node, and after the leader was killed: applied once, and always the same answer."""
    cluster = Cluster(workspace, 3, STEADY).start().wait_healthy()
    addresses = {server: api(server) for server in cluster.servers}
    assert sql(addresses[cluster.servers[0]], "/db/execute", {}, "CREATE TABLE t(id INTEGER PRIMARY KEY, n)")[1] == [{}]
    insert = "INSERT INTO t(n) VALUES (random()) RETURNING id, n"

    def send(server, key, text=insert, **more):
        return sql(addresses[server], "/db/execute", {"Idempotency-Key": key, **more}, text)[1]
    answers = []
    threads = [threading.Thread(target=lambda at=server: answers.append(send(at, "one"))) for server in cluster.servers * 3]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert len(answers) == 9 and "values" in answers[0][0] and all(answer == answers[0] for answer in answers), answers
    assert "another request" in send(cluster.servers[0], "one", "DELETE FROM t")[0]["error"]

    leader = cluster.leader()
    second = send(cluster.followers()[0], "two")
    leader.kill()
    for server in cluster.servers:
        if server is not leader:
            assert send(server, "one") == answers[0] and send(server, "two") == second
    left = next(server for server in cluster.followers() if server.alive())
    opts = "SELECT hql_execute_opts('{\"idempotency_key\":\"three\"}', 'INSERT INTO t(n) VALUES (3)')"
    assert [left.run("exec", opts).stdout.strip() for _ in range(2)] == ["1", "1"]
    assert sql(addresses[left], "/db/query", {}, "SELECT count(*) FROM t")[1][0]["values"] == [[3]]
    assert sql(addresses[left], "/db/query", {}, "SELECT count(*) FROM hql_caches")[1][0]["values"] == [[0]]
    cluster.kill()


SCENES = scenes(limits_of_streams, secrets, slow=(limits, greedy_neighbour, repeated_writes, permissions), outside=(login_of_pyrqlite,))
