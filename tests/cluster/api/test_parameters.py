"""A parameter is obeyed or reported (http.md, "Parameters"), and repeated column names lose no value (sql.md, "Repeated column names")."""
import contextlib
import http.client
import json
import os
import random
import re
import sqlite3
import sys

import yaml

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import PATIENCE, host_environment, new_seed, scenes  # noqa: E402
from harness.hosts import Python  # noqa: E402
from harness.http_client import single  # noqa: E402
from harness.routes import ROOT  # noqa: E402


def ask(address, path, body=None, method=None):
    """(status, the header with the warnings, the body)"""
    with contextlib.closing(http.client.HTTPConnection(address, timeout=2 * PATIENCE)) as client:
        client.request(method or ("POST" if body else "GET"), path, body if body is None or isinstance(body, str) else json.dumps(body))
        answer = client.getresponse()
        return answer.status, answer.getheader("X-Hiqlite-Warning", ""), answer.read().decode(errors="replace")


def typos_are_in_the_body(address):
    for path, words in (("/db/execute?transacton", 'did you mean "transaction"'), ("/db/hiqlite.db/request?Transaction", 'mean "transaction"'),
                        ("/db/query/?atomic=hush", '"atomic" is not known'), ("/db/execute?queue&transaction=flase", "any value turns it on"),
                        ("/db/execute?foreign_keys=flase", "counts as true"), ("/db/load?replce", 'did you mean "replace"')):
        status, warning, body = ask(address, path, "DELETE FROM t;" if "load" in path else ["SELECT 1"])
        assert status == 200 and words in warning and json.loads(body)["warnings"] == [warning], (path, warning, body)


def habits_of_clients_leave_the_body_alone(address):
    plain = ask(address, "/db/query", ["SELECT 1"])[2]
    for query, words in (("transaction=false", "any value turns it on"), ("_=17", '"_"'), ("vtypes", "no effect"), ("nonvoters", "no effect"),
                         ("level=none&level=strong", "several values"), ("q=SELECT+2", "beside a body")):
        status, warning, body = ask(address, "/db/query?" + query, ["SELECT 1"])
        assert (status, body) == (200, plain) and words in warning, (query, warning, body)
    for query in ("transaction=True&foreign_keys=off", "level=none&level=none", "wait&redirect=false&retries=2&noleader&noparse&norwrandom&norwtime"):
        assert ask(address, "/db/query?" + query, ["SELECT 1"]) == (200, "", plain), query


def other_routes_warn(address):
    for path, words in (("/readyz?sync&timeout=5", "no duration"), ("/nodes?ver=v2", "write 1 or 2"), ("/history?after=noon", "no whole number"),
                        ("/db/backup?vaccum", '"vacuum"'), ("/db/export?table=t&compress=0", "turns it on"), ("/ping?a%0D%0Ab%FF", '"a??b?"')):
        assert words in ask(address, path)[1], path
    status, warning, _ = ask(address, "/db/hiqlite.db//v2/pipeline?level=none&transaction", {"requests": [{"type": "close"}]})
    assert status == 200 and warning == 'the parameter "transaction" has no effect on this route; leave it out', warning
    assert len(ask(address, "/ping?" + "&".join(f"{n}{'x' * 200}" for n in range(200)))[1]) < 1000


def described_routes():
    """{(method, path): the names of its query parameters} of openapi.yaml"""
    description = yaml.safe_load((ROOT / "docs/openapi.yaml").read_text())
    assert set(description["x-with-database-name"]) <= set(description["paths"])
    routes = {}
    for path, methods in description["paths"].items():
        for method, operation in methods.items():
            listed = [description["components"]["parameters"][each["$ref"].split("/")[-1]] if "$ref" in each else each
                      for each in operation.get("parameters", [])]
            routes[method.upper(), path] = names = sorted(each["name"] for each in listed if each["in"] == "query")
            if path in description["x-with-database-name"]:
                routes[method.upper(), "/db/{name}" + path.removeprefix("/db")] = names
    return routes


def table_of_routes():
    """The same of the server's table, without the dashboard's pages and the rows that only refuse."""
    source = (ROOT / "server/api_server_routes.cc").read_text()
    lists = dict(re.findall(r"QueryParameters (of_\w+\(\)) \{(.*?);", source, re.S))
    table = re.search(r" rows = \{\n(.*?)\n  \};", source, re.S)[1]
    rows = re.findall(r'\{"([A-Z]+)",\s+"(\S+)",\s+\S+,\s+(.*?),\s+k(?:Small|Large|File),\s+(.*?)\},$', table, re.S | re.M)
    assert len(rows) == len(re.findall(r"^      \{", table, re.M)), "a row was not understood"
    return {(method, form.replace("...", "")): sorted(re.findall(r'"(\w+)"', lists.get(parameters, parameters)))
            for method, path, parameters, handler in rows if "refuse_" not in handler and path not in ("/", "/dashboard", "/dashboard/")
            for form in (re.sub(r"\[.*\]", "", path), re.sub(r"[][]", "", path))}


def description_equals_the_table(_workspace):
    assert described_routes() == table_of_routes()


def described_parameters_are_known(address):
    for (method, path), names in described_routes().items():
        if not names:
            continue
        # No database has this name, so nothing runs.
        query = "&".join(name + "=" + {"timeout": "1ms", "db": "no/name"}.get(name, "1") for name in names)
        _, warning, body = ask(address, f"{path.format(topic='news', name='app.db')}?{query}&zzz", method=method)
        assert (warning or json.loads(body)["error"]).startswith('the parameter "zzz" is not known'), (path, warning, body)


def http_parameters(workspace):
    server, address = single(workspace)
    server.start().execute("CREATE TABLE t(a)")
    for check in (typos_are_in_the_body, typos_are_in_the_body, habits_of_clients_leave_the_body_alone, other_routes_warn,
                  described_parameters_are_known):
        check(address)
    server.stop()
    with open(server.log_path, encoding="utf-8") as file:
        log = file.read()
    assert log.count('"transacton"') == 1 and "hush" not in log and sum("the parameter" in line for line in log.splitlines()) == 20, log


def blocked_libsql_write_obeys_timeout(workspace):
    """Without `timeout`, each write would outlast the idle transaction, and succeed."""
    server, address = single(workspace)
    server.start().execute("CREATE TABLE t(a)")

    def pipeline(query, *statements, baton=None):
        requests = [{"type": "execute", "stmt": {"sql": sql}} if sql else {"type": "close"} for sql in statements]
        return json.loads(ask(address, "/v2/pipeline" + query, {"baton": baton, "requests": requests})[2])

    baton = pipeline("", "BEGIN IMMEDIATE")["baton"]
    pipeline("", "SELECT 1", None)  # leaves a connection with the default
    for statements in (["INSERT INTO t VALUES (1)"], ["INSERT INTO t VALUES (2)", "SELECT 1"]):
        result = pipeline("?timeout=300ms", *statements, None)["results"][0]
        assert result["type"] == "error", result
    assert pipeline("", "COMMIT", None, baton=baton)["results"][0]["type"] == "ok"
    server.stop()


def uri_parameters(workspace):
    server, _ = single(workspace)
    errors = os.path.join(workspace.path, "errors")
    program = Python(workspace.path, errors, host_environment(HQL_LOG_LEVEL="warn"))
    program.ask("SELECT hql_start(?)", server.config)
    for query in ("consistancy=current", "consistancy=local", "hql_pipeline=off", "mode=rwc&cache=private&_busy_timeout=5&consistency=current"):
        program.open("app", "file:app.db?vfs=hiqlite&" + query)
    program.ask("PRAGMA hql_consistency = current", on="app")
    assert program.end() == 0
    with open(errors, encoding="utf-8") as file:
        told = file.read()
    assert told.count("URI parameter \"") == 2 and 'mean "consistency"' in told and 'mean "pipeline"' in told, told
    assert "PRAGMA hql_consistency" in told, told


def repeated_column_names(workspace):
    server, address = single(workspace)
    server.start().execute("CREATE TABLE t(a)")
    attached, remote = Python(workspace.path), Python(workspace.path)
    attached.ask("SELECT hql_start(?)", server.config)
    remote.ask("SELECT hql_remote(?)", "http://" + address)

    def rows_of(sql):
        yield json.loads(server.run("exec", "--json", sql).stdout)
        for route in ("query", "execute"):
            result = json.loads(ask(address, f"/db/{route}?associative", [sql])[2])["results"][0]
            assert list(result["types"]) == list(result["rows"][0])
            yield result["rows"]
        for program in (attached, remote):
            yield [json.loads(row) for _, row in program.ask("SELECT * FROM hql_query(?)", sql)]
            yield json.loads(program.ask("SELECT hql_execute_returning(?)", sql)[0][0])
            for call in ("hql_batch(?)", "hql_txn(json_array(?))"):
                yield json.loads(program.ask("SELECT " + call, sql)[0][0])[0]["rows"]

    chance = random.Random(new_seed())
    with contextlib.closing(sqlite3.connect(":memory:")) as stock:
        for _ in range(6):
            names = chance.choices(["a", "a:1", "a:2", "", 'q":{\\', "rows"], k=8)
            sql = " UNION ALL ".join("SELECT " + ", ".join(f"'{row}\":}},{n}\\' AS [{name}]" for n, name in enumerate(names)) for row in range(2))
            for rows in rows_of(sql):
                for row, values in zip(rows, stock.execute(sql), strict=True):
                    assert set(row.values()) == set(values) and dict(zip(names, values, strict=True)).items() <= row.items(), (sql, row)
    sql = "SELECT 1.0 AS a, x'00' AS a"
    assert server.run("exec", "--json", sql).stdout == '[{"a:1":1.0,"a":{"$blob":"AA=="}}]\n'
    text = attached.ask("SELECT * FROM hql_query(?)", sql)[0][1]
    assert attached.ask("SELECT ?1 ->> 'a', ?1 ->> 'a:1', ?1 ->> 'a:2'", text) == [[1.0, 1.0, '{"$blob":"AA=="}']]
    assert attached.end() == 0 and remote.end() == 0
    server.stop()


SCENES = scenes(description_equals_the_table, http_parameters, blocked_libsql_write_obeys_timeout, uri_parameters, slow=(repeated_column_names,))
