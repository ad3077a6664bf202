"""A command that a message advises works as printed: in another shell, after the node has ended with its launcher, and with any path."""
import os
import re

from launching import HIQLITE, Machine, ask, finish

# isort: split
from harness import named, scenes

FILL = "CREATE TABLE t AS SELECT 'old'"
ROWS = "SELECT * FROM t"
ODD = "Ann's $files"
# How the launcher names its node: options, and variables that the next shell does not have.
SETUPS = {"readme": ([], {}), "data_dir": (["--data-dir", ODD + "/data"], {}), "config": (["-c", ODD + "/node.toml"], {}),
          "variable": ([], {"HQL_DATA_DIR": ODD + "/data"})}


def follow(machine, said, pattern):
    advice = re.search(pattern, said)
    assert advice, said
    return machine.call("sh", "-ec", advice[1], PATH=os.path.dirname(HIQLITE) + ":" + os.environ["PATH"]).stdout


def advice_of_the_launcher(setup, workspace):
    with Machine(workspace) as machine:
        machine.options, variables = SETUPS[setup]
        os.mkdir(machine.path(ODD))
        machine.write(ODD + "/node.toml", f'data_dir = "{machine.path(ODD)}/data"\n')
        path = ODD + "/app.db"

        def run(script, *arguments, code=0):
            return machine.run("sh", "-ec", script, path, *arguments, db=path, code=code, **variables)

        def sql(text):
            return run('sqlite3 "$0" "$1"', text).stdout.split()

        sql(FILL)
        follow(machine, run('cat "$0"').stderr, r"`(hiqlite export .*?)`")
        assert machine.call("sqlite3", "copy.db", ROWS, "UPDATE t SET \"'old'\" = 'copy'").stdout == "old\n"

        follow(machine, run('cp copy.db new; mv new "$0"', code=1).stderr, r"(hiqlite import .*?), and then move it away")
        os.remove(machine.path(path))
        assert sql(ROWS) == ["copy"]

        said = run('rm "$0"', code=1).stderr
        follow(machine, said, r"(hiqlite exec .*?);")
        assert sql("SELECT count(*) FROM sqlite_master") == ["0"]
        os.rename(machine.path("copy.db"), machine.path("FILE"))
        follow(machine, said, r"(hiqlite import .*?);")
        assert sql(ROWS) == ["copy"]

        follow(machine, machine.hiqlite("leave", "--db", path, **variables).stdout, r"(hiqlite exec .*)")
        assert "app.db" not in machine.hiqlite("exec", "--start", "SELECT name FROM hql_databases", **variables).stdout


def exec_starts_only_on_request(workspace):
    with Machine(workspace) as machine:
        machine.options = ["--data-dir", ODD]
        assert "creates none" in machine.hiqlite("exec", "--start", "SELECT 1", code=1).stderr and not os.path.exists(machine.path(ODD))
        machine.sql(FILL)
        said = machine.hiqlite("exec", "--db", "app.db", ROWS, code=1).stderr
        assert "HQL_NOT_STARTED" in said, said
        assert machine.hiqlite("exec", "--start", "--db", "app.db", ROWS).stdout == "old\n"
        machine.hiqlite("status", code=1)  # that node has ended

        serve = re.search(r"`(hiqlite serve.*?)`", said)[1]
        script = f'{serve} >&2 & "$0" status --data-dir "$1" --wait healthy >&2; "$0" exec --data-dir "$1" --db app.db "$2"; kill $!; wait'
        assert machine.call("sh", "-c", script, HIQLITE, ODD, ROWS, PATH=os.path.dirname(HIQLITE) + ":" + os.environ["PATH"]).stdout == "old\n"

        launcher = machine.start_sql()
        assert ask(launcher, ROWS) == "[('old',)]"
        assert machine.hiqlite("exec", "--start", "--db", "app.db", ROWS).stdout == "old\n"
        assert ask(launcher, ROWS) == "[('old',)]" and finish(launcher) == 0 and "starting it" not in machine.log()


def advised_options(workspace):
    """`--db` and `chmod`, with paths that need quotes."""
    with Machine(workspace) as machine:
        os.mkdir(machine.path(ODD))
        said = machine.run("true", db=ODD + "/my data.db", code=2).stderr
        follow(machine, "hiqlite run " + re.search(r"--db '.*=app.db'", said)[0] + " -- true", "(.*)")

        said = machine.run("sqlite3", ODD + "/other.db", FILL).stderr
        follow(machine, re.search(r"`(hiqlite run --db .*?)`", said)[1] + " --import -- true", "(.*)")
        assert machine.is_placeholder(ODD + "/other.db")

        machine.write(ODD + "/node.toml", 'secret_api = "0123456789abcdefghijklmnopqrstuv"\n')
        os.chmod(machine.path(ODD + "/node.toml"), 0o644)
        done = machine.hiqlite("run", "-c", ODD + "/node.toml", "--db", "third.db", "--", "true")
        follow(machine, done.stderr, r"(chmod 600 .*)")
        assert os.stat(machine.path(ODD + "/node.toml")).st_mode & 0o777 == 0o600


def advice_of_the_node(workspace):
    with Machine(workspace) as machine:
        machine.options = ["--data-dir", ODD]
        machine.sql(FILL)
        machine.write(ODD + "/db/app.db", "damaged" * 1000)
        said = machine.run("true", code=None).stderr
        follow(machine, said, r"`(hiqlite rebuild .*?)`")
        assert machine.sql(ROWS) == ["old"]


def launchers_read_no_placeholder(workspace):
    """Each launcher reads the placeholder when it starts. The others must not advise a backup command for that."""
    with Machine(workspace) as machine:
        machine.sql(FILL)
        server = machine.start_sql()
        assert ask(server, ROWS) == "[('old',)]"
        others = [machine.start("sh", "-c", 'for _ in 1 2 3; do "$0" run --db app.db -- true; done', HIQLITE) for _ in range(6)]
        assert [finish(launcher) for launcher in (*others, server)] == [0] * 7
        assert "was read as a plain file" not in machine.log()


README, *OTHERS = (named(f"advice_with_{setup}", advice_of_the_launcher, setup) for setup in SETUPS)
SCENES = scenes(README, slow=(*OTHERS, exec_starts_only_on_request, advised_options, advice_of_the_node,
                              launchers_read_no_placeholder))
