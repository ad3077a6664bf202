"""Python programs that start a node, and the errors that they get."""
import json

from harness.hosts import Python, Refused

URI = "file:app.db?vfs=hiqlite"


def fails(program, sql, *texts, on="", parameters=(), kind=None):
    """The statement fails with all of the texts in SQLite's message."""
    try:
        rows = program.ask(sql, *parameters, on=on)
    except Refused as refused:
        for text in texts:
            assert text in refused.text, (sql, text, refused.text)
        assert kind is None or refused.kind == kind, (sql, refused)
        return refused
    raise AssertionError(f"{sql} was not refused: {rows}")


def started(workspace, **values):
    program = Python(workspace.path)
    program.ask("SELECT hql_start(?)", json.dumps({"data_dir": workspace.path + "/data", **values}))
    program.ask("SELECT hql_wait_healthy()")
    program.open("app", URI)
    return program


def ended(program):
    code = program.end()
    assert code == 0, f"the host ended with {code}"
