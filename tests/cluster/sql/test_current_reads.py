"""The promise of the level `current` (ARCHITECTURE 8): a read has every acknowledged write, however that was answered and the level was chosen."""
import json
import os
import signal
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from far_reader import SELECT, UPDATE, URI, connect, events, hold_lease, lease, read, send, status, three_nodes  # noqa: E402
from harness import BIN, PATIENCE, PATIENCE_MS, host_environment, scaled, scenes, wait_until, without_sanitizer  # noqa: E402
from harness.entry_points import execute, stream_body  # noqa: E402
from harness.hosts import Driver, Refused  # noqa: E402
from harness.http_client import api, ask  # noqa: E402

ROUNDS = scaled(1, 40, 400)
COUNTER, CACHE = "SELECT hql_counter_get('n')", "SELECT hql_cache_get('c', 'n')"
LAUNCHED = """
import sqlite3, sys
db = sqlite3.connect("hiqlite.db", isolation_level=None, timeout=120)
for line in sys.stdin:
    print(db.execute(line).fetchall()[0][0], flush=True)
"""


def http(address, path, body=None):
    code, text = ask(address, path, "GET" if body is None else "POST", body)
    assert code == 200 and '"error"' not in text, text
    return text


def run(program, *statements, on="local"):
    """A function that runs the statements with a number in place of each {n}."""
    return lambda n: [program.ask(sql.format(n=n), on=on) for sql in statements]


def plain_writes(program):
    """{kind of answer: (a function that writes a number, the query that gives it)}"""
    update = "UPDATE t SET n = {n}"
    return {"autocommit": (run(program, update), SELECT),
            "COMMIT": (run(program, "BEGIN IMMEDIATE", update, "COMMIT"), SELECT),
            "a counter in a transaction": (run(program, "BEGIN IMMEDIATE", update, "SELECT hql_counter_set('n', {n})", "COMMIT"), COUNTER)}


def calls(program):
    """As plain_writes(), for what a remote client can do too."""
    def collect(n):
        assert program.ask("SELECT hql_collect(?)", program.ask("SELECT hql_submit(?, ?)", UPDATE, n)[0][0]) == [[1]]
    return {"hql_execute": (run(program, "SELECT hql_execute('UPDATE t SET n = {n}')", on=""), SELECT),
            "hql_batch": (run(program, "SELECT hql_batch('UPDATE t SET n = 0; UPDATE t SET n = {n}')", on=""), SELECT),
            "hql_collect": (collect, SELECT),
            "hql_counter_set": (run(program, "SELECT hql_counter_set('n', {n})", on=""), COUNTER),
            "hql_cache_put": (run(program, "SELECT hql_cache_put('c', 'n', {n})", on=""), CACHE)}


def requests(address):
    def pipeline(*statements):
        return lambda n: http(address, "/v3/pipeline?level=none", stream_body(*(execute(sql.format(n=n)) for sql in statements)))
    return {"/db/execute": (lambda n: http(address, "/db/execute", json.dumps([[UPDATE, n]])), SELECT),
            "libSQL, forwarded": (pipeline("UPDATE t SET n = {n}"), SELECT),
            "libSQL, a transaction": (pipeline("BEGIN IMMEDIATE", "UPDATE t SET n = {n}", "COMMIT"), SELECT)}


def named(origin, writes):
    return {f"{name} {origin}": write for name, write in writes.items()}


def remote_client(nodes, server):
    program = nodes.host()
    program.ask("SELECT hql_remote(?, ?)", f"http://{api(server)}", json.dumps({"timeout_ms": PATIENCE_MS}))
    return program


def check_answers(nodes, reader, writes):
    """The control comes first: while nobody holds a lease, a local read can miss each of these writes."""
    def is_seen(write, query, on):
        write(n := nodes.next())
        return reader.ask(query, on=on) == [[n]]
    for name, (write, query) in writes.items():
        wait_until(lambda write=write, query=query: not is_seen(write, query, "local"), f"a local read to miss {name}")
    for name, (write, query) in [*writes.items()] * ROUNDS:
        hold_lease(reader)
        assert is_seen(write, query, "fresh"), f"a stale read after {name}"


def after_each_kind_of_answer(workspace):
    with three_nodes(workspace, owners=(1, 2, 3)) as nodes:
        writes = {}
        for origin, server in (("on the leader", nodes.leader), ("on a follower", nodes.near)):
            for kind, program in (("in the owner", nodes.owners[server.node_id]), ("attached", nodes.attach(server))):
                writes |= named(f"{kind} {origin}", plain_writes(program) | calls(program))
            writes |= named(origin, requests(api(server)))
        writes |= named("of a remote client", calls(remote_client(nodes, nodes.near)))
        check_answers(nodes, nodes.owners[3], writes)


def after_commits_with_pipeline_full(workspace):
    with three_nodes(workspace, 'pipeline = "full"\n', owners=(1, 2)) as nodes:
        writers = {"in the leader": nodes.owners[1], "in a follower": nodes.owners[2], "attached to the leader": nodes.attach(nodes.leader),
                   "attached to a follower": nodes.attach(nodes.near)}
        writes = {name: write for origin, program in writers.items() for name, write in named(origin, plain_writes(program)).items()}
        check_answers(nodes, nodes.attach(nodes.far), writes)


def after_an_idempotent_repeat(workspace):
    """Two nodes send the same write at once. Each answer counts, also that of the repeat, while the other one is still held back."""
    with three_nodes(workspace, owners=(3,)) as nodes:
        reader, writers = nodes.owners[3], [nodes.writer, nodes.attach(nodes.near)]
        for first, second in [writers, writers[::-1]] * 3 * ROUNDS:
            hold_lease(reader)
            n = nodes.next()
            for program in (first, second):
                send(program, "SELECT hql_execute_opts(?, 'UPDATE t SET n = n + 1')", json.dumps({"idempotency_key": f"key {n}"}))
            for program in (second, first):
                assert program.take_answer() == [[1]]
                assert read(reader) == n


def after_create_and_drop(workspace):
    with three_nodes(workspace, owners=(3,)) as nodes:
        reader, address = nodes.owners[3], api(nodes.far)
        for writer in [nodes.writer, nodes.attach(nodes.near)] * ROUNDS:
            for by_opening in (False, True):
                name = f"new{nodes.next()}.db"
                path = f"/db/{name}/query?level=current&q=SELECT+count(*)+FROM+sqlite_schema"
                hold_lease(reader)
                if by_opening:
                    writer.open(name, f"file:{name}?vfs=hiqlite")
                    writer.ask("CREATE TABLE u(a)", on=name)
                else:
                    writer.ask("SELECT hql_execute_opts(?, 'CREATE TABLE u(a)')", json.dumps({"db": name}))
                assert '"values":[[1]]' in http(address, path)
                reader.open(name, f"file:{name}?vfs=hiqlite&consistency=current")
                assert reader.ask("SELECT count(*) FROM u", on=name) == [[0]]
                hold_lease(reader)
                writer.ask("SELECT hql_drop_database(?)", name)
                assert "HQL_DROPPED" in refusal(reader, "SELECT count(*) FROM u", on=name)


def refusal(program, sql=None, on=""):
    """Without `sql`: of the statement that was sent last."""
    try:
        rows = program.ask(sql, on=on) if sql else program.take_answer()
    except Refused as refused:
        return str(refused)
    raise AssertionError(f"a read gave {rows}")


def after_an_outcome_from_the_next_owner(workspace):
    """The owner of the writer's node dies when the log has decided the write. The next owner answers."""
    with three_nodes(workspace, owners=(3,)) as nodes:
        reader, writer = nodes.owners[3], nodes.attach(nodes.near)
        for point, sql in (("attached.outcome", "UPDATE t SET n = ?"), ("service.answer", "SELECT hql_execute('UPDATE t SET n = ?', ?)")):
            nodes.restart(nodes.near, HQL_FAULT=f"{point}:kill")
            hold_lease(reader)
            send(writer, sql, nodes.next(), on="local")
            assert nodes.near.process.wait(timeout=PATIENCE) == -signal.SIGKILL
            nodes.restart(nodes.near)
            writer.take_answer()
            assert read(reader) == nodes.n, point


def value(program, sql, on=""):
    return lambda: program.ask(sql, on=on)[0][0]


def shared_reads(program, on):
    """{way: a function that gives the number}, for the level of the connection. write_everywhere() writes what they read."""
    queries = {"hql_query": f"SELECT row ->> 'n' FROM hql_query('{SELECT}')", "hql_counter_get": COUNTER, "hql_cache_get": CACHE,
               "hql_counters": "SELECT value FROM hql_counters WHERE name = 'n'",
               "hql_cache_keys": "SELECT count(*) FROM hql_cache_keys('keys')",
               "hql_caches": "SELECT sum(entries) FROM hql_caches WHERE name = 'keys'",
               "hql_cache_ttl": "SELECT CAST(round(hql_cache_ttl('c', 'n') / 1e7) AS INTEGER)"}
    return {name: value(program, sql, on) for name, sql in queries.items()}


def write_everywhere(nodes):
    run(nodes.writer, "BEGIN IMMEDIATE", "UPDATE t SET n = {n}",
        "SELECT hql_counter_set('n', {n}), hql_cache_put('c', 'n', {n}, {n} * 10000000), hql_cache_put('keys', 'k{n}', 1)", "COMMIT")(nodes.next())
    return nodes.n


def reads_without_a_file(program, level):
    assert program.ask("SELECT hql_consistency()") == [["local"]]
    assert program.ask("SELECT hql_consistency(?)", level) == [[level]]
    return shared_reads(program, "")


def reads_of_a_process(program):
    def after_barrier():
        program.ask("SELECT hql_barrier('current')", on="local")
        return read(program, "local")

    def in_a_transaction():
        return run(program, "BEGIN", SELECT, "COMMIT", on="fresh")(0)[1][0][0]
    program.open("set", URI)
    assert program.ask("SELECT hql_consistency('current')", on="set") == program.ask("SELECT hql_consistency()", on="fresh") == [["current"]]
    return {"the URI": value(program, SELECT, "fresh"), "a transaction": in_a_transaction, "hql_consistency": value(program, SELECT, "set"),
            "hql_barrier": after_barrier,
            "the level of hql_query": value(program, f"SELECT row ->> 'n' FROM hql_query('{SELECT}', NULL, 'current')", "local"),
            **shared_reads(program, "fresh"), **named("without a file", reads_without_a_file(program, "current"))}


def reads_over_http(address):
    def rqlite(route):
        return lambda: json.loads(http(address, f"/db/{route}?level=current", json.dumps([SELECT])))["results"][0]["values"][0][0]

    def libsql():
        results = json.loads(http(address, "/v3/pipeline?level=current", stream_body(execute(SELECT))))["results"]
        return int(results[0]["response"]["result"]["rows"][0][0]["value"])
    return {"/db/query": rqlite("query"), "/db/request": rqlite("request"), "libSQL": libsql,
            "/db/export": lambda: json.loads(http(address, "/db/export?level=current&table=t&format=json"))[0]["n"]}


def launch(nodes):
    """A program under `hiqlite run`, which has no option for the level."""
    words = [os.path.abspath(BIN), "run", "-c", nodes.far.config, "--db", "hiqlite.db", "--", "/usr/bin/python3", "-c", LAUNCHED]
    program = Driver(words, nodes.folder, host_environment(), os.path.join(nodes.folder, "launcher.log"))
    nodes.programs.append(program)
    return program


def check_reads(nodes, holder, reads):
    """With a lease each way is fresh, and can do without a message."""
    for name, way in [*reads.items()] * ROUNDS:
        hold_lease(holder)
        assert write_everywhere(nodes) == way(), f"a stale read by {name}"
    for name, way in reads.items():
        wait_until(lambda way=way: nodes.is_read_without_a_message(way), f"a read without a message by {name}")


def check_reads_without_a_lease(nodes, reads):
    """Node 3 is too far away for a lease now. So no write waits for it, and a way that ignores its level is stale."""
    nodes.links.farther_s = {3: 0.026}
    for name, way in reads.items():
        assert write_everywhere(nodes) == way(), f"a stale read by {name}"


def through_each_way_to_choose_it(workspace):
    with three_nodes(workspace, owners=(3,)) as nodes:
        owner, remote = nodes.owners[3], remote_client(nodes, nodes.far)
        reads = {**named("in the owner", reads_of_a_process(owner)), **named("attached", reads_of_a_process(nodes.attach(nodes.far))),
                 **named("of a remote client", reads_without_a_file(remote, "current")), **reads_over_http(api(nodes.far))}
        check_reads(nodes, owner, reads)
        check_reads_without_a_lease(nodes, reads)


def default_of_the_launcher(workspace):
    with three_nodes(workspace) as nodes:
        program = launch(nodes)

        def launched():
            program.send(SELECT)
            return int(program.line())
        launched()
        check_reads(nodes, nodes.attach(nodes.far), {"the launcher": launched})
        check_reads_without_a_lease(nodes, {"the launcher": launched})
        assert program.end() == 0


def caches_and_counters_follow_linearizable(workspace):
    with three_nodes(workspace, owners=(3,)) as nodes:
        owner = nodes.owners[3]
        connect(owner, "linearizable")
        reads = {**named("in the owner", shared_reads(owner, "fresh")),
                 **named("attached", shared_reads(nodes.attach(nodes.far, "linearizable"), "fresh")),
                 **named("of a remote client", reads_without_a_file(remote_client(nodes, nodes.far), "linearizable"))}
        for name, way in reads.items():
            assert write_everywhere(nodes) == way(), f"a stale read by {name}"
            assert not nodes.is_read_without_a_message(way), name
        assert lease(owner) == "idle"


def without_a_quorum(workspace):
    """The node was cut off while it held a lease."""
    with three_nodes(workspace, owners=(3,), environments={3: {"HQL_COMMIT_TIMEOUT_MS": "5000"}}) as nodes:
        readers = {nodes.owners[3]: SELECT, nodes.attach(nodes.far): SELECT, nodes.attach(nodes.far): COUNTER}
        for program in readers:
            hold_lease(program)
            program.ask("PRAGMA busy_timeout = 0", on="fresh")
        nodes.links.cut([3], [1, 2])
        write_everywhere(nodes)
        for program, sql in readers.items():
            send(program, sql, on="fresh")
        for program in readers:
            assert "HQL_NO_QUORUM" in (said := refusal(program)), said
            assert read(program, "local") == 0
        nodes.links.heal()
        wait_until(lambda: status(nodes.owners[3])["state"] == "healthy", "node 3 to be back")
        for program, sql in readers.items():
            program.ask(f"PRAGMA busy_timeout = {PATIENCE_MS}", on="fresh")
            assert program.ask(sql, on="fresh") == [[nodes.n]]


def held_at_format_2(workspace):
    """One member has format_max. The format rises when it restarts without the key, and stays when the key comes back."""
    with three_nodes(workspace, environments={1: {"HQL_FORMAT_MAX": "2"}}) as nodes:
        reader = nodes.attach(nodes.far)
        for _ in range(5 * ROUNDS):
            assert nodes.write() == read(reader)
            assert not nodes.is_read_without_a_message(lambda: read(reader))
        for server in nodes.cluster.servers:
            assert ((now := server.status())["cluster_format"], now["read_lease"]) == (2, "unavailable"), now
        nodes.leader.stop()
        nodes.restart(nodes.leader)
        wait_until(lambda: status(reader)["cluster_format"] == nodes.near.status()["cluster_format"] == 3, "format 3")
        hold_lease(reader)
        nodes.restart(nodes.near, HQL_FORMAT_MAX="2")
        member = nodes.attach(nodes.near)
        wait_until(lambda: any("format_max = 2 has no effect" in text for text in events(member, "config")), "the event")
        assert "format_max = 2 has no effect" in nodes.near.tail()
        hold_lease(member)
        assert nodes.write() == read(member) == read(reader)


SCENES = scenes(*without_sanitizer(default_of_the_launcher),
                slow=(after_each_kind_of_answer, after_commits_with_pipeline_full, after_an_idempotent_repeat, after_create_and_drop,
                      after_an_outcome_from_the_next_owner, through_each_way_to_choose_it, caches_and_counters_follow_linearizable, without_a_quorum,
                      held_at_format_2))
