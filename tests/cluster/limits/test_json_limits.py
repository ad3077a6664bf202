"""JSON and TOML beyond the limits are refused with a clear message at every entry point, also on a host thread with a small stack."""
import json
import os
import sqlite3
import subprocess
import sys
import threading
import urllib.error
import urllib.request

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import BUILD, EXTENSION, PATIENCE, Cluster, host_environment, scenes, wait_until

STACK = (512 if os.environ.get("HQL_SANITIZE") else 128) << 10  # bytes; musl gives a thread 128 KiB
TOO_DEEP = "the JSON is nested deeper than the limit of 64 levels"


def arrays(depth):
    return "[" * depth + "]" * depth


def objects(depth):
    return '{"a":' * depth + "1" + "}" * depth


def refusal(db, sql, text):
    try:
        db.execute(sql, (text,)).fetchall()
    except sqlite3.Error as error:
        return str(error)
    raise AssertionError(f"{sql} was not refused")


def check_configurations(db):
    assert TOO_DEEP in refusal(db, "SELECT hql_start(?)", objects(100_000))
    many = ".a" * 100_000
    for text, expected in [("nodes = " + arrays(200), "nested value depth of 8"),
                           ("nodes = " + "{a = " * 100_000, "nested value depth of 8"),
                           (f"a{many} = 1", "node.toml:1: a dotted key has more parts than the limit of 8"),
                           (f"# it's\n[a{many}]", "node.toml:2: a dotted key"),
                           (f"x = {{a = '''\n'''', b = \"\\\"\", c = '\\', d{many} = 1}}", "node.toml:2: a dotted key"),
                           (f"# {many}\ndata_dir = \"\\\"{many}\"\nwrong = '''\n'{many}'''", 'unknown key "wrong"')]:
        with open("node.toml", "w") as file:
            file.write(text)
        assert expected in refusal(db, "SELECT hql_start(?)", "node.toml"), text[:40]


def check_functions(db):
    for sql in ["SELECT * FROM hql_query('SELECT ?', ?)", "SELECT hql_migrate(?)", "SELECT hql_txn(?)", "SELECT hql_execute_opts(?, 'SELECT 1')",
                "SELECT hql_backup(?)", "SELECT hql_restore(NULL, ?)", "SELECT hql_kv_get('k', ?)", "SELECT hql_remote('unix:data', ?)"]:
        for text in arrays(65), arrays(200_000), f"[{objects(200_000)}]":
            message = refusal(db, sql, text)
            assert "HQL_ARGUMENT" in message and TOO_DEEP in message and len(message) < 200, (sql, message[:300])
        for text in arrays(64), objects(64):
            assert TOO_DEEP not in refusal(db, sql, text), sql
    # Unknown members of a migration are ignored. With a search for each new member, the wide one would take minutes.
    wide = json.dumps(dict.fromkeys(map(str, range(200_000)), 0))
    migration = f'[{{"deep": {objects(62)}, "wide": {wide}, "id": 1, "sql": "CREATE TABLE t(a)"}}]'
    assert db.execute("SELECT hql_migrate(?)", (migration,)).fetchall() == [(1,)]


def host():
    """The host program. Every call runs on a thread with a small stack."""
    def calls():
        check_configurations(db)
        assert TOO_DEEP in refusal(db, "SELECT hql_remote('http://127.0.0.1:1', ?)", objects(200_000))
        db.execute("SELECT hql_start()")
        db.execute("SELECT hql_wait_healthy()")
        check_functions(sqlite3.connect("file:app.db?vfs=hiqlite", uri=True))
        print("passed")

    db = sqlite3.connect(":memory:", check_same_thread=False)
    db.enable_load_extension(True)
    db.load_extension(EXTENSION)
    threading.stack_size(STACK)
    thread = threading.Thread(target=calls)
    thread.start()
    thread.join()


def small_stack(workspace):
    env = host_environment(HQL_BUILD=BUILD, HQL_SANITIZE=os.environ.get("HQL_SANITIZE", ""))  # the host imports the harness too
    done = subprocess.run([sys.executable, "-B", os.path.abspath(__file__)], cwd=workspace.path, env=env,
                          capture_output=True, text=True, timeout=4 * PATIENCE)
    assert (done.returncode, done.stdout) == (0, "passed\n"), (done.returncode, done.stderr[-3000:])


def http_bodies(workspace):
    def send(method, path, body):
        request = urllib.request.Request(f"http://{address}{path}", body.encode(), {"Content-Type": "application/json"}, method=method)
        try:
            return 200, urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request).read().decode()
        except urllib.error.HTTPError as error:
            return error.code, error.read().decode()

    cluster = Cluster(workspace, 1).start()
    cluster.wait_healthy()
    address = cluster.servers[0].status()["api_addr"]
    deep = arrays(30_000)
    for method, path, body, expected in [("POST", "/leader", f'{{"id": {deep}}}', TOO_DEEP),
                                         ("DELETE", "/remove", f'{{"id": {deep}}}', TOO_DEEP),
                                         ("POST", "/db/execute", deep, "where it may not be"),
                                         ("POST", "/v2/pipeline", f'{{"unknown": {deep}}}', "limit of 256 levels")]:
        status, text = send(method, path, body)
        assert status == 400 and expected in text, (path, status, text)
    condition = {"type": "is_autocommit"}
    for _ in range(63):  # the deepest condition of a libSQL batch
        condition = {"type": "and", "conds": [condition]}
    batch = {"type": "batch", "batch": {"steps": [{"condition": condition, "stmt": {"sql": "SELECT 4711"}}]}}
    status, text = send("POST", "/v3/pipeline", json.dumps({"requests": [batch, {"type": "close"}]}))
    assert status == 200 and '"4711"' in text, text
    cluster.stop()


def users_file(workspace):
    users = os.path.join(workspace.path, "users.json")
    with open(os.open(users, os.O_WRONLY | os.O_CREAT, 0o600), "w") as file:
        file.write(arrays(200_000))
    cluster = Cluster(workspace, 1, f'api_users_file = "{users}"').start()
    wait_until(lambda: f"users.json: {TOO_DEEP}" in cluster.servers[0].tail(), "the refusal in the log")
    cluster.stop()


SCENES = scenes(http_bodies, users_file, slow=(small_stack,), memory=True)

if __name__ == "__main__":
    host()
