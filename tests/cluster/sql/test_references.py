"""A statement uses what an earlier one of its request returned (docs/reference/sql.md, "References")."""
import json
import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import STEADY, Cluster, remote, scenes  # noqa: E402
from harness.entry_points import rqlite  # noqa: E402
from harness.hosts import Python, Refused  # noqa: E402
from harness.rqlite import Api, api_port  # noqa: E402

TABLES = "CREATE TABLE parent(id INTEGER PRIMARY KEY)", "CREATE TABLE child(a, b, c)"
PARENT = "INSERT INTO parent VALUES (random()) RETURNING id"
CHILD = "INSERT INTO child(a) VALUES (?1)"


def ref(statement, column):
    return {"statement": statement, "column": column}


def by_function(python):
    """Gives a function from statements to the rows of the last one, or to the text of the error."""
    def run(*statements):
        try:
            return json.loads(python.ask("SELECT hql_txn(?)", json.dumps(statements))[0][0])[-1].get("rows")
        except Refused as error:
            return error.text
    return run


def by_http(api, route):
    def run(*statements):
        named = [each if isinstance(each, str) else [each[0], dict(enumerate(each[1:], 1))] for each in statements]
        answer, body = api.raw("POST", f"{route}?transaction&associative", json.dumps(named))
        last = json.loads(body) if answer.status == 400 else json.loads(body)["results"][-1]
        return last.get("error", last.get("rows"))
    return run


def check_values(run):
    joined = "SELECT b FROM child JOIN parent ON id = a AND id = c WHERE id = ?1"
    child = ["INSERT INTO child VALUES (?1, ?2, ?3) RETURNING c", ref(0, "ID"), "plain", ref(0, 0)]
    assert run(PARENT, child, [joined, ref(1, "c")]) == [{"b": "plain"}]
    for value in ("NULL", "-9223372036854775807", "0.1", "1.0", "''", "x''", "x'00ff'", "CAST(x'ff0041' AS TEXT)"):
        same = f"SELECT ?1 IS {value} AND typeof(?1) = typeof({value}) AS same"
        assert run(f"VALUES (7, {value}), (8, 'second row')", [same, ref(0, 1)]) == [{"same": 1}], value


def check_errors(run):
    count = "SELECT (SELECT count(*) FROM parent) + (SELECT count(*) FROM child) AS n"
    before = run(count)
    malformed = ref(-1, 0), ref(0, -1), ref("0", 0), ref(0, 0.5), ref(0, False), ref(0, [0]), ref(2**63, 0), {"column": 0}, {**ref(0, 0), "row": 1}
    for wrong, why in [(ref(0, "di"), 'statement [4] refers to column "di" of statement [0], which has no such column'),
                       (ref(0, 1), "index from 0 to 0"), (ref(1, 0), "returned no row"), (ref(2, 0), "returned no row"),
                       (ref(3, "x"), "several columns"), (ref(4, 0), "does not run before"), (ref(99, 0), "does not run before"),
                       *((each, "expected is a reference") for each in malformed)]:
        said = run(PARENT, [CHILD, 1], "SELECT 1 WHERE 0", "SELECT 1 AS x, 2 AS X", [CHILD, wrong])
        assert why in said, (wrong, said)
    assert "does not run before" in run([CHILD, ref(0, 0)])
    assert run(count) == before


def check_http(api):
    use = ["SELECT :v", {"v": ref(0, 0)}]
    fails_at_second_row = "SELECT abs(column1) FROM (VALUES (1), (-9223372036854775807 - 1))"
    failed, dependent, parent, child = api.results("/db/execute", fails_at_second_row, use, PARENT, ["SELECT :v", {"v": ref(2, 0)}])
    assert "overflow" in failed["error"] and "which has failed" in dependent["error"] and child["values"] == parent["values"]
    assert rqlite(api, "/db/request", "SELECT 1; SELECT 2", ["SELECT ?; SELECT :v", 5, {"v": ref(0, 0)}])["values"] == [[2]]
    assert "/db/request" in api.results("/db/query", "SELECT 1", use)[1]["error"]
    assert b"empty statement" in api.raw("POST", "/db/execute", json.dumps(["", "SELECT 1", use]))[1]
    # Outside an object of names, these two keys are names of parameters.
    assert rqlite(api, "/db/request", "SELECT 7", ["SELECT :statement, :column", ref(0, 0)])["values"] == [[0, 0]]


def through_a_follower(workspace):
    cluster = Cluster(workspace, 3, STEADY).start().wait_healthy()
    server = cluster.followers()[0]
    port = api_port(cluster, server.node_id)
    api = Api(port)
    rqlite(api, "/db/execute", *TABLES)
    check_http(api)
    attached = Python(workspace.path)
    attached.ask("SELECT hql_remote(?)", "unix:" + server.data_dir)
    far = remote.process(workspace, f"http://127.0.0.1:{port}", "{}")
    for run in (by_http(api, "/db/execute"), by_http(api, "/db/request"), by_function(attached), by_function(far)):
        check_values(run)
        check_errors(run)
    assert attached.end() == far.end() == 0


def in_the_owner(workspace):
    owner = Python(workspace.path)
    owner.ask("SELECT hql_start()")
    run = by_function(owner)
    assert run(*TABLES) is None
    check_values(run)
    check_errors(run)
    assert owner.end() == 0


SCENES = scenes(in_the_owner, slow=(through_a_follower,), memory=True)
