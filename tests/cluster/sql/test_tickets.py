"""hql_submit() and hql_collect(): writes of one connection that are on their way together, in a process that runs a node, in one that is attached to
it, and over hql_remote(). Every write counts once, its error comes where it is collected, and who does not collect loses nothing."""
import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import STEADY, Cluster, read_plain, scaled, scenes  # noqa: E402
from harness.hosts import Python, Refused  # noqa: E402

LIMIT = 1024
SUBMIT = "SELECT hql_submit('INSERT INTO t(name) VALUES (?1)', ?)"
COLLECT = "SELECT hql_collect(?)"


def refused(program, sql, *parameters, on="app"):
    try:
        answer = program.ask(sql, *parameters, on=on)
    except Refused as error:
        return error
    raise AssertionError(f"{sql} {parameters} was not refused: {answer}")


def write(program, name, count):
    """All on their way before the first is collected, which is the last."""
    tickets = [program.ask(SUBMIT, f"{name}{number}", on="app")[0][0] for number in range(count)]
    assert len(set(tickets)) == count
    for ticket in reversed(tickets):
        assert program.ask(COLLECT, ticket, on="app") == [[1]]
    assert program.ask("SELECT count(*) FROM t WHERE name GLOB ?", name + "[0-9]*", on="app") == [[count]], "who has collected can read it"


def errors(program):
    twice = program.ask(SUBMIT, "once", on="app") + program.ask(SUBMIT, "once", on="app")
    outcomes = []
    for [ticket] in twice:  # whichever came second
        try:
            outcomes.append(program.ask(COLLECT, ticket, on="app"))
        except Refused as error:
            outcomes.append((error.kind, error.text))
    assert [[1]] in outcomes and ("IntegrityError", "UNIQUE constraint failed: t.name") in outcomes, outcomes
    for [ticket] in twice:
        assert "HQL_ARGUMENT" in refused(program, COLLECT, ticket).text, "a ticket is collected once"
    program.ask("DELETE FROM t WHERE name = 'once'", on="app")


def transactions(program):
    """A submitted write waits for an open transaction, like everybody."""
    program.open("second", "file:app.db?vfs=hiqlite")
    program.ask("BEGIN IMMEDIATE", on="second")
    assert "HQL_MISUSE" in refused(program, SUBMIT, "x", on="second").text
    [[ticket]] = program.ask(SUBMIT, "waits", on="app")
    assert program.ask("SELECT hql_collect(?, 100)", ticket, on="app") == [[None]], "not decided"
    program.ask("COMMIT", on="second")
    assert program.ask(COLLECT, ticket, on="app") == [[1]]


def limit(program, name):
    """Who never collects hears of it; the writes happen, also those that the end of the connection finds on their way."""
    program.open("careless", "file:app.db?vfs=hiqlite")
    for number in range(LIMIT):
        program.ask(SUBMIT, f"{name}-{number}", on="careless")
    said = refused(program, SUBMIT, f"{name}-too many", on="careless").text
    assert "HQL_MISUSE" in said and str(LIMIT) in said, said
    program.call({"on": "careless", "open": ":memory:", "sql": None})  # the old connection is closed


def tickets(workspace):
    cluster = Cluster(workspace, 3, STEADY + 'filename_db = "app.db"\n').start().wait_healthy()
    programs = []
    try:
        leader, follower = cluster.leader(), cluster.followers()[0]
        leader.execute("CREATE TABLE t(id INTEGER PRIMARY KEY, name TEXT UNIQUE)", db="app.db")
        follower.stop()  # the first program runs that node in its place, the others attach
        count = scaled(100, 1000, 10000)
        for name, start, place in (("owner", "SELECT hql_start(?)", follower.config), ("attached", "SELECT hql_start(?)", follower.config),
                                   ("remote", "SELECT hql_remote(?)", "unix:" + leader.data_dir)):
            program = Python(workspace.path, errors=os.path.join(workspace.path, name))
            programs.append(program)
            program.ask(start, place)
            program.ask("SELECT hql_barrier()")
            program.open("app", "file:app.db?vfs=hiqlite")
            write(program, name, count)
            errors(program)
        transactions(programs[0])
        for name, program in (("here", programs[0]), ("there", programs[1])):
            limit(program, name)
        for program in reversed(programs):
            assert program.end() == 0
        follower.start()
        cluster.wait_healthy().wait_equal("app.db")
        for server in cluster.servers:
            assert read_plain(server.file("app.db"), "SELECT count(*) FROM t") == [str(3 * count + 1 + 2 * LIMIT)]
        cluster.stop()
    finally:
        for program in programs:
            program.kill()
        cluster.kill()


SCENES = scenes(tickets)
