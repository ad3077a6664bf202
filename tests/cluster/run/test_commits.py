"""What an unmodified program under `hiqlite run` is told when its commit fails."""
import contextlib

from launching import PYTHON, Machine, ask, finish

# isort: split
from harness import Cluster, scenes

# Runs each line of its input, and prints its value or its error.
PROGRAM = """
import sqlite3, sys
db = sqlite3.connect("app.db", timeout=60)
auto = sqlite3.connect("app.db", timeout=60, isolation_level=None)
kept = []
for line in sys.stdin:
    try:
        print(eval(line), flush=True)
    except sqlite3.Error as error:
        print(error, flush=True)
"""


@contextlib.contextmanager
def two_machines(workspace):
    """The second one can overtake a transaction that the first one leaves open."""
    cluster = Cluster(workspace, 2, "transaction_timeout_ms = 300\n").start().wait_healthy()
    with Machine(workspace, "first", cluster.servers[0]) as first, Machine(workspace, "second", cluster.servers[1]) as second:
        first.sql("CREATE TABLE t(x)")
        yield first, lambda: second.run("sqlite3", "-cmd", ".timeout 600000", "app.db", "INSERT INTO t VALUES ('other')")


def busy_commit_keeps_its_transaction(workspace):
    with two_machines(workspace) as (machine, overtake):
        program = machine.start(PYTHON, "-c", PROGRAM)
        for repeats in (1, 100):
            assert ask(program, "db.execute(\"INSERT INTO t VALUES ('lost')\").rowcount") == "1"
            overtake()
            assert ask(program, "db.commit()") == "database is locked"
            assert ask(program, "db.in_transaction") == "True"
            answers = (ask(program, "db.commit()") for _ in range(repeats))
            last = next((answer for answer in answers if answer != "database is locked"), "still locked")
            assert last == ("still locked" if repeats == 1 else "disk I/O error"), last
            assert ask(program, "db.rollback()") == "None"
        assert ask(program, "db.execute(\"INSERT INTO t VALUES ('kept')\").rowcount, db.commit()") == "(1, None)"
        assert finish(program) == 0
        assert machine.sql("SELECT x FROM t") == ["other", "other", "kept"]
        assert "run all of it again" in machine.log(), machine.log()


def lost_write_ends_the_program(workspace):
    """A cursor that is dropped before its last row commits inside sqlite3_reset(), whose result Python ignores."""
    with two_machines(workspace) as (machine, overtake):
        for options in ((), ("--lost-write", "error")):
            program = machine.start(PYTHON, "-c", PROGRAM, options=options)
            assert ask(program, "kept.append(auto.execute(\"INSERT INTO t VALUES ('lost') RETURNING rowid\"))") == "None"
            overtake()
            if options:
                assert ask(program, "kept.clear()") == "None"
                assert ask(program, "auto.execute('SELECT 1 FROM t')") == "disk I/O error"
                assert finish(program) == 0
            else:
                assert ask(program, "kept.clear()") == ""
                assert finish(program) == 74
                assert "HQL_LOST_WRITE" in machine.log() and "--lost-write error" in machine.log(), machine.log()
        assert machine.sql("SELECT x FROM t") == ["other", "other"]
        assert "expected exit or error" in machine.run("true", options=["--lost-write", "no"], code=None).stderr


SCENES = scenes(lost_write_ends_the_program, slow=(busy_commit_keeps_its_transaction,))
