"""Every way in which SQL reaches a node, as functions of one shape."""
import json


def stream_body(*requests):
    return json.dumps({"requests": [*requests, {"type": "close"}]})


def execute(sql):
    return {"type": "execute", "stmt": {"sql": sql}}


def responses(body):
    results = json.loads(body)["results"]
    assert all(result["type"] == "ok" for result in results), results
    return [result["response"].get("result") for result in results]


def stream(api, *requests):
    return responses(api.raw("POST", "/v3/pipeline", stream_body(*requests))[1])


def rqlite(api, path, *statements):
    results = api.results(path, *statements)
    assert not any("error" in result for result in results), (path, results)
    return results[-1]


def entry_points(api, python, remote):
    """Those that write, and those that read. Each takes one statement, and raises at an error."""
    writers = {
        "execute": lambda sql: rqlite(api, "/db/execute", sql),
        "execute, script": lambda sql: rqlite(api, "/db/execute", f"{sql}; SELECT 1"),
        "load": lambda sql: rqlite_text(api, "/db/load", sql.encode()),
        "single write": lambda sql: stream(api, execute(sql)),
        "stream": lambda sql: stream(api, execute("SELECT 1"), execute(sql)),
        "deferred transaction": lambda sql: stream(api, execute("BEGIN"), execute(sql), execute("COMMIT")),
        "sequence": lambda sql: stream(api, {"type": "sequence", "sql": f"BEGIN IMMEDIATE; {sql}; COMMIT"}),
        "hql_execute": lambda sql: python.ask("SELECT hql_execute(?)", sql),
        "hql_batch": lambda sql: remote.ask("SELECT hql_batch(?)", sql),
    }
    readers = {
        "query": lambda sql: rqlite(api, "/db/query", sql),
        "request": lambda sql: rqlite(api, "/db/request", sql),
        "stream": lambda sql: stream(api, execute(sql)),
        "hql_execute_returning": lambda sql: python.ask("SELECT hql_execute_returning(?)", sql),
        "hql_query": lambda sql: python.ask("SELECT row FROM hql_query(?, NULL, 'linearizable')", sql, on="app"),
        "remote hql_query": lambda sql: remote.ask("SELECT row FROM hql_query(?, NULL, 'linearizable')", sql),
    }
    return writers, readers


def rqlite_text(api, path, body):
    answer, said = api.raw("POST", path, body)
    assert answer.status == 200 and b'"error"' not in said, said
