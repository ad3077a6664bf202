"""What users expect of any command line: one option for one thing, pipes, suggestions, and servers that outlive SIGHUP."""
import json
import os
import signal
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "cluster"))
from cli_test import run, serving  # noqa: E402
from harness import BIN, free_ports, host_environment, read_plain, scenes  # noqa: E402


def suggestions(_):
    for typed, meant in {"stats": '"status"', "exce": '"exec"', "rnu": '"run"', "server": '"serve"', "check": '"check-config"',
                         "ex": '"exec" or "export"', "--verison": '"version"', "status --jsn": '"--json"', "status -json": '"--json"',
                         "exec --database=a": '"--db"', "exec --bd": '"--db"', "restore --out x": '"--output"',
                         "serve --data_dir": '"--data-dir"'}.items():
        assert f"did you mean {meant}?" in run(*typed.split(), code=2).stderr, typed
    for typed in ("frobnicate", "-c", "-", "status --frobnicate", "status -x", "exec --PARAMETERS"):
        assert "did you mean" not in run(*typed.split(), code=2).stderr, typed


def db_option(workspace):
    server = serving(workspace)
    for name in ("app.db", "hiqlite.db"):
        server.execute(f"CREATE TABLE t AS SELECT '{name}'", db=name)
    for words, name in ((["--db", "app.db"], "app.db"), (["app.db"], "app.db"), ([], "hiqlite.db")):
        assert run("shell", "-c", server.config, *words, "SELECT * FROM t").stdout == name + "\n"
        assert run("shell", "-c", server.config, *words, stdin="SELECT * FROM t;").stdout == name + "\n"
    assert "only argument" in run("shell", "--db", "a", "b", "SELECT 1", code=2).stderr
    assert "once" in run("rebuild", "--db", "a", "b", code=2).stderr
    server.stop()
    assert 'rebuilds "app.db"' in server.run("rebuild", "--db", "app.db").stdout


def script_on_standard_input(workspace):
    server = serving(workspace)

    def script(text, *words, code=0):
        done = run("exec", "-c", server.config, *words, stdin=text, code=code)
        return done.stderr if code else done.stdout

    assert script("\ufeff-- a comment\r\nCREATE TABLE t(a UNIQUE); CREATE TRIGGER r AFTER DELETE ON t BEGIN SELECT 1; END;\n"
                  "INSERT INTO t VALUES ('a;b'); INSERT INTO t VALUES (2)") == "2\n"
    assert "UNIQUE" in script("INSERT INTO t VALUES (3); INSERT INTO t VALUES (2);", code=1)
    for text, line in (("INSERT INTO t VALUES ('x\ny');\r\n/* a\nb */\nINSERT INTO t\nVALUES (2);\nSELECT 1;", 5), ("SELECT 1;\n\nSELEC 2;", 3),
                       ("-- alone\nSELECT missing;", 2), ("SELECT hql_version();\nSELECT json('{');", 2), ("SELECT 1;\nATTACH '' AS b;", 2),
                       ("PRAGMA foreign_keys=OFF;\nBEGIN;\nCREATE TABLE t(a);\nCOMMIT;", 3)):
        said = script(text, code=1)
        assert f"at line {line}" in said and said.count("at line") == 1, said
    assert "inside a transaction" in script("BEGIN; DELETE FROM t;", code=1)
    assert "zero byte" in script("DELETE FROM t\0 WHERE 0", code=1) and "zero byte" in script("SELECT hql_version();\0 x", code=1)
    assert "standard input" in script("", "DELETE FROM t; SELECT 1", code=1)
    assert script("SELECT a FROM t ORDER BY 1; SELECT count(*) AS n FROM t;", "--header") == "a\n2\na;b\nn\n2\n"
    assert script("SELECT ? AS v;\n", "--json", "-", "7") == '[{"v":7}]\n'
    assert [each["rows"] for each in json.loads(script("SELECT 1 AS a; SELECT 2 AS b", "--json"))] == [[{"a": 1}], [{"b": 2}]]
    assert script("SELECT hql_counter_add('n'); SELECT hql_counter_get('n')") == "1\n1\n"
    assert script("PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\nCREATE TABLE d(a);\nINSERT INTO d VALUES(1);\nCOMMIT;\n", "--db", "new.db") == "1\n"
    assert "hiqlite import" in script(" " * (65 << 20), code=1)
    server.stop()


def dash_is_standard_output(workspace):
    server = serving(workspace)
    server.execute("CREATE TABLE t AS SELECT randomblob(1500000) AS b")
    server.run("backup")
    empty = os.path.join(workspace.path, "empty")
    os.mkdir(empty)

    def write(path, *words):
        with open(path, "wb") as file:
            return subprocess.run([BIN, *words, "-c", server.config, "-o", "-"], stdout=file, stderr=subprocess.PIPE, text=True, cwd=empty,
                                  env=host_environment(TMPDIR=empty), check=False)

    for words in (("restore", "--integrity-check"), ("export", "--format", "sqlite")):
        path = os.path.join(workspace.path, words[0] + ".db")
        assert write(path, *words).returncode == 0
        assert os.path.getsize(path) % 4096 == 0 and read_plain(path, "SELECT length(hex(b)) FROM t") == ["3000000"]
        full = write("/dev/full", *words)
        assert full.returncode == 1 and "HQL_FULL: standard output" in full.stderr, full
    assert "secret_raft" in run("generate-config", "--out", "-", cwd=empty).stdout
    reader, writer = os.pipe()
    os.close(reader)
    assert write(writer, "restore").returncode != 0 and not os.listdir(empty)
    server.stop()


def servers_outlive_sighup(workspace):
    """A process that dies of it has no exit code 0."""
    port = free_ports(2)
    server = serving(workspace, f'listen_addr_api = "127.0.0.1:{port}"')
    with subprocess.Popen([BIN, "proxy", "--listen", f"127.0.0.1:{port + 1}", f"http://127.0.0.1:{port}"], stdout=subprocess.PIPE,
                          env=host_environment()) as proxy:
        proxy.stdout.readline()
        proxy.send_signal(signal.SIGHUP)
        proxy.terminate()
    assert proxy.returncode == 0
    server.signal(signal.SIGHUP)
    server.execute("CREATE TABLE t(a)")
    server.stop()


SCENES = scenes(suggestions, db_option, dash_is_standard_output, servers_outlive_sighup, slow=(script_on_standard_input,), memory=True)
