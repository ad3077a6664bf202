"""hql_cache_swap() and hql_counter_clear(), which are made of several commands, at every entry point."""
import base64
import concurrent.futures
import json
import os
import sys
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import STEADY, Cluster, remote, scenes  # noqa: E402
from harness.entry_points import entry_points, rqlite  # noqa: E402
from harness.hosts import Python, Refused  # noqa: E402
from harness.http_client import SECRET, ask, single  # noqa: E402
from harness.rqlite import Api, api_port  # noqa: E402

OURS = ["hiqlite-run/imported/a.db", "hiqlite:restored:1"]


def one(python, call, on=""):
    return python.ask(f"SELECT {call}", on=on)[0][0]


def refusal(python, call, on=""):
    try:
        return f"returned {one(python, call, on)}"
    except Refused as error:
        return error.text


def counters(python):
    one(python, "hql_barrier()")
    return dict(python.ask("SELECT name, value FROM hql_counters WHERE name NOT GLOB 'hiqlite*'"))


def fill(python, prefix, count):
    numbers = f"WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < {count})"
    python.ask("SELECT hql_execute(?, ?)", f"{numbers} SELECT hql_counter_set(?1 || i, i) FROM n", prefix)


def check_swap(python):
    assert one(python, "hql_cache_replace('c', 'k', 0)") is None
    assert one(python, "hql_cache_swap('c', 'k', x'00ff', 86400000)") is None
    assert one(python, "hql_cache_ttl('c', 'k')") > 0
    assert one(python, "quote(hql_cache_swap('c', 'k', 1.5))") == "X'00FF'"
    assert one(python, "hql_cache_ttl('c', 'k')") is None
    assert "NULL cannot be put" in refusal(python, "hql_cache_swap('c', 'k', NULL)")
    assert one(python, "hql_cache_take('c', 'k')") == 1.5


def check_clear(python, count):
    fill(python, "a/", count)
    for name in ("'a/' || CAST(x'ff' AS TEXT)", "'b/' || CAST(x'ff' AS TEXT)", "'a'", *map(repr, OURS)):
        one(python, f"hql_counter_set({name}, 1)")
    for wrong in ("NULL", "''", "'*' || char(0)", "'a', 'b'"):
        assert "HQL_ARGUMENT" in refusal(python, f"hql_counter_clear({wrong})"), wrong
    assert [one(python, f"hql_counter_clear({glob})") for glob in ("'a/*'", "", "")] == [count + 1, 2, 0]
    assert sorted(name for name, in python.ask("SELECT name FROM hql_counters")) == OURS


def check_transaction(python):
    def run(*statements):
        for statement in statements:
            python.ask(statement, on="app")
        return counters(python)

    clear = "SELECT hql_counter_clear()"
    assert run("SELECT hql_counter_set('old', 5)", "BEGIN", clear, "ROLLBACK") == {"old": 5}
    assert run("SAVEPOINT s", clear, "ROLLBACK TO s", "RELEASE s") == {"old": 5}
    assert run("BEGIN", "SELECT hql_counter_add('new')", clear, "SELECT hql_counter_add('old')", "COMMIT") == {"old": 1}
    assert run(clear) == {}


def check_races(pythons):
    """Each value that goes in comes out exactly once, while the key comes and goes."""
    rounds = 40

    def race(number):
        calls = "SELECT hql_cache_swap('race', 'k', ?1), iif(?1 % 2, hql_cache_take('race', 'k'), NULL)"
        return [value for i in range(rounds) for value in pythons[number].ask(calls, number * rounds + i)[0] if value is not None]

    with concurrent.futures.ThreadPoolExecutor() as pool:
        seen = [value for values in pool.map(race, range(len(pythons))) for value in values]
    assert sorted(seen) == list(range(len(pythons) * rounds))


def through_a_follower(workspace):
    cluster = Cluster(workspace, 3, STEADY).start().wait_healthy()
    server, other = cluster.followers()
    attached = Python(workspace.path)
    attached.ask("SELECT hql_remote(?)", "unix:" + server.data_dir)
    attached.open("app", "file:hiqlite.db?vfs=hiqlite")
    far = remote.process(workspace, f"http://127.0.0.1:{api_port(cluster, other.node_id)}", "{}")
    for python in (attached, far):
        check_swap(python)
        check_clear(python, 300)
    check_transaction(attached)
    check_races([attached, far])
    api = Api(api_port(cluster, server.node_id))
    writers, _ = entry_points(api, attached, far)
    for name, write in {**writers, "exec": server.execute}.items():
        fill(far, "a/", 3)
        write("SELECT hql_counter_clear('a/[12]')")
        assert counters(far) == {"a/3": 3}, name
    assert "error" in api.results("/db/execute?transaction", "SELECT hql_counter_clear()", "SELEC")[1]
    assert "only reads" in api.results("/db/query", "SELECT hql_counter_clear()")[0]["error"]
    assert "can run twice" in api.results("/db/execute", "SELECT hql_cache_swap('c', 'k', 1)")[0]["error"]
    assert counters(far) == {"a/3": 3}
    rqlite(api, "/db/request", "SELECT hql_counter_clear()")
    assert counters(far) == {}
    assert attached.end() == far.end() == 0


def in_the_owner(workspace):
    owner = Python(workspace.path)
    owner.open("app", "file:hiqlite.db?vfs=hiqlite")
    check_swap(owner)
    check_clear(owner, 1100)  # more than one page of the list
    check_transaction(owner)
    # The transaction has room for only some of the removals.
    fill(owner, "x" * 1000, 300)
    owner.ask("BEGIN", on="app")
    for _ in range(4):
        one(owner, "hql_notify('t', zeroblob(1000000))", "app")
    assert "HQL_TOO_LARGE" in refusal(owner, "hql_counter_clear()", "app")
    owner.ask("COMMIT", on="app")
    assert one(owner, f"hql_counter_clear('{'x' * 1000}*')") == 300
    assert owner.end() == 0


def permissions(workspace):
    users = {"reader": {"perms": ["query"]}, "tenant": {"perms": ["all"], "databases": ["hiqlite.db"]}, "writer": {"perms": ["execute"]}}
    Path(workspace.path, "users.json").write_text(json.dumps([{"username": name, "password": "p", **user} for name, user in users.items()]))
    server, address = single(workspace, f'secret_api = "{SECRET}"\napi_users_file = "users.json"\n')
    server.start()
    server.run("status", "--wait", "healthy")
    server.execute("SELECT hql_counter_set('n', 1)")
    for name in users:
        login = {"Authorization": "Basic " + base64.b64encode(f"{name}:p".encode()).decode()}
        for route in ("query", "request", "execute"):
            ask(address, f"/db/{route}", "POST", '["SELECT hql_counter_clear()"]', login)
        assert server.execute("SELECT count(*) FROM hql_counters").stdout == ("0\n" if name == "writer" else "1\n"), name


SCENES = scenes(in_the_owner, permissions, slow=(through_a_follower,))
