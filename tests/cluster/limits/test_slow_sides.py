"""One side of a call is slow: a client that does not read, a node that is paused, a stream that works for long."""
import concurrent.futures
import contextlib
import json
import os
import socket
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import PATIENCE, PATIENCE_MS, scenes, wait_until  # noqa: E402
from harness.hosts import Refused  # noqa: E402
from harness.http_client import ask, single  # noqa: E402
from harness.many_users import Client, shared  # noqa: E402
from harness.remote import SECRET, process  # noqa: E402

NUMBERS = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT {}) "


def slow_readers_leave_threads_to_others(workspace):
    server, address = single(workspace, "statement_timeout_ms = 600000\n")
    server.start().execute("CREATE TABLE t AS SELECT 7")
    body = json.dumps([NUMBERS.format(-1) + "SELECT printf('%.*c', 100000, 'x') FROM n"])
    host, port = address.split(":")
    with contextlib.ExitStack() as stack:
        readers = [stack.enter_context(socket.create_connection((host, port), timeout=40)) for _ in range(34)]
        for reader in readers:
            reader.sendall(f"POST /db/query HTTP/1.1\r\nHost: localhost\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())
        for reader in readers:  # before the node closes the first ones, after a minute
            assert reader.recv(1) == b"H"
        assert server.execute("SELECT * FROM t").stdout == "7\n"
        assert "[[7]]" in ask(address, "/db/query", "POST", '["SELECT * FROM t"]')[1]
    server.stop()


def poll_returns_while_its_node_is_paused(workspace):
    server, address = single(workspace, f'secret_api = "{SECRET}"\n')
    server.start()
    python = process(workspace, "http://" + address)
    python.ask("SELECT hql_listen('t'), hql_notify('t', 'first'), hql_notify('t', 'second')")
    poll = "SELECT hql_poll(?) ->> 'payload'"
    server.pause()
    assert [python.ask(poll, 10) for _ in range(2)] == [[[None]]] * 2
    server.go_on()
    assert [python.ask(poll, wait_ms) for wait_ms in (0, PATIENCE_MS, 0)] == [[["first"]], [["second"]], [[None]]]
    server.pause()
    assert python.ask(poll, 10) == [[None]]
    server.go_on()
    server.run("exec", "SELECT hql_status()")
    python.ask("SELECT hql_notify('t', 'third')")
    assert python.ask(poll, PATIENCE_MS) == [["third"]], "a late answer without a message ends no poll"

    def is_told():
        try:
            return python.ask(poll, 100) != [[None]]
        except Refused as error:
            return "hql_listen() again" in str(error)
    server.pause()
    wait_until(is_told, "the error for a node that stays silent")
    server.go_on()
    python.end()
    server.stop()


def stream_works_beyond_the_idle_limit(workspace):
    """With full access it keeps the write lock. Another user does not, or one statement after the other would keep it for long."""
    server = shared(workspace, settings="idle_transaction_timeout_ms = 2000\n").servers[0]
    for user, keeps in ("admin", True), ("writer", False):
        client = Client(server, user)
        busy = {"type": "execute", "stmt": {"sql": NUMBERS.format(-1) + "SELECT count(*) FROM n"}}
        begin = [{"type": "execute", "stmt": {"sql": sql}} for sql in ("BEGIN IMMEDIATE", "INSERT INTO t VALUES (1)")]
        baton = json.loads(client.post("v3/pipeline?db_timeout=5s", {"requests": begin}))["baton"]
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            waiter = pool.submit(server.execute, "INSERT INTO t VALUES (2)", "own.db", PATIENCE_MS)
            said = client.post("v3/pipeline?db_timeout=5s", {"baton": baton, "requests": [busy, {"type": "execute", "stmt": {"sql": "COMMIT"}}]})
            waiter.result(PATIENCE)
        assert (json.loads(said)["results"][1]["type"] == "ok") == keeps, said
        assert ("it has lost the write lock" in server.tail()) != keeps
    server.stop()


SCENES = scenes(slow=(slow_readers_leave_threads_to_others, poll_returns_while_its_node_is_paused, stream_works_beyond_the_idle_limit))
