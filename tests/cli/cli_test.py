"""`hiqlite <command>`: help, exit codes, and what each command prints (docs/reference/cli.md)."""
import json
import os
import re
import shutil
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "cluster"))
from harness import BIN, EXTENSION, PATIENCE, STEADY, Cluster, Server, host_environment, scenes, sqlite_shell, wait_until  # noqa: E402

COMMANDS = ["serve", "join", "status", "exec", "shell", "dump", "verify", "generate-config", "hash-password", "check-config", "bootstrap",
            "rebuild", "proxy", "fault-points", "version"]


def run(*words, code=0, cwd=None, stdin="", **env):
    done = subprocess.run([BIN, *words], capture_output=True, text=True, cwd=cwd, input=stdin, env=host_environment(**env),
                          timeout=4 * PATIENCE, check=False)
    assert done.returncode == code, (words, done)
    return done


def config_of(workspace, *lines):
    path = os.path.join(workspace.path, "node.toml")
    with open(path, "w", encoding="utf-8") as file:
        file.write("\n".join([f'data_dir = "{workspace.path}/data"', *lines, ""]))
    return path


def serving(workspace, *lines):
    if not any("listen_addr_api" in line for line in lines):  # the default port would change hands between tests
        lines += ('listen_addr_api = "127.0.0.1:0"',)
    return Server(config_of(workspace, *lines), workspace.path + "/data", 1).start()


def help_of_each_command(workspace):
    everything = run("--help").stdout
    for command in COMMANDS:
        assert re.search(rf"^  {command} +\S", everything, re.M), command
        for word in ("--help", "-h"):
            text = run(command, word).stdout
            assert text.startswith(f"usage: hiqlite {command}"), text
        if command not in ("hash-password", "fault-points", "version"):
            assert "options:" in text, text
    for code in range(9):
        assert f"{code} " in everything.split("exit codes:")[1]
    assert run(code=2).stdout == everything, "without a command: help, and the exit code says that nothing was done"
    version = run("version").stdout
    assert re.fullmatch(r"hiqlite \d+\.\d+\.\d+ \(commit [\w-]+\)\n", version) and run("--version").stdout == version
    assert not os.listdir(workspace.path)


def usage_errors(workspace):
    assert 'unknown command "stats"' in run("stats", code=2).stderr
    for words, text in ((("status", "--jsn"), 'unknown option "--jsn"'), (("status", "--field"), "--field needs a value (NAME)"),
                        (("status", "--json=1"), "--json takes no value"), (("status", "extra"), 'unexpected "extra"'),
                        (("status", "--timeout", "soon"), '--timeout "soon": expected a whole number'),
                        (("status", "--timeout", "-1"), '--timeout "-1": expected a whole number'),
                        (("status", "--wait", "happy"), '--wait "happy": expected "healthy"'), (("exec",), "one SQL statement is required"),
                        (("exec", "--json", "--csv", "SELECT 1"), "--json goes without --csv"), (("rebuild",), "the name of a database is required"),
                        (("bootstrap",), "--force"), (("generate-config", "--nodes", "0"), '--nodes "0"'),
                        (("generate-config", "--node-id", "4", "--nodes", "3"), '--node-id "4"'),
                        (("proxy",), "the addresses of the nodes are missing"),
                        (("proxy", "--cert", "x", "http://x:1"), "--cert and --key belong together"),
                        (("serve", "--ready-fd", "x"), '--ready-fd "x"')):
        done = run(*words, code=2, cwd=workspace.path)
        assert text in done.stderr and f"usage: hiqlite {words[0]}" in done.stderr and not done.stdout, (words, done)


def nothing_runs(workspace):
    config = config_of(workspace)
    for words in (("status",), ("exec", "SELECT 1"), ("bootstrap", "--force")):
        done = run(words[0], "-c", config, *words[1:], code=1)
        assert "HQL_NOT_STARTED" in done.stderr and "hiqlite serve" in done.stderr and not done.stdout, done
    assert "HQL_NOT_FOUND" in run("shell", "-c", config, code=1).stderr
    for command in ("dump", "verify"):
        done = run(command, workspace.path + "/nowhere", code=4 if command == "verify" else 1)
        assert "/nowhere" in done.stderr, done
    assert "HQL_CONFIG" in run("status", "-c", workspace.path + "/nowhere.toml", code=3).stderr
    for command in ("serve", "status", "check-config"):  # a variable of the shell that is not set is not the defaults
        done = run(command, "-c", "", code=3, cwd=workspace.path)
        assert 'HQL_CONFIG: the configuration "" is no file' in done.stderr and not done.stdout, done
    assert os.listdir(workspace.path) == ["node.toml"], "asking creates nothing"


def rows_and_parameters(config):
    """Rows look as in the sqlite3 shell, which prints the same values from a database of its own."""
    values = "SELECT 1 AS a, 2.5 AS a, NULL AS c, 'it''s, \"so\"' AS \"d e\", x'4142' AS f, '' AS g, 1e20 AS h, 0.1 + 0.2 AS i, 'ä' AS j, 3.0 AS k"
    two_rows = values + " UNION ALL SELECT '', 'x y', 'z|', 4, 5, 6, 7, 8, 9, 10"
    for sql in ("SELECT 'one'", values, two_rows, "SELECT 1 WHERE 0"):
        for ours, theirs in (([], []), (["--csv"], ["-csv"]), (["--csv", "--header"], ["-csv", "-header"]), (["--header"], ["-header"])):
            shell = subprocess.run(["sqlite3", *theirs, ":memory:", sql], capture_output=True, text=True, timeout=PATIENCE, check=True)
            assert run("exec", "-c", config, *ours, sql).stdout == shell.stdout, (sql, ours, shell.stdout)
    assert run("exec", "-c", config, "INSERT INTO t(name) VALUES ('r') RETURNING name").stdout == "r\n"
    assert run("exec", "-c", config, "DELETE FROM t WHERE name = ?", "r").stdout == "1\n"

    kinds = "SELECT typeof(?1), quote(?1)"
    for word, printed in (("1", "integer|1"), ("-5", "integer|-5"), ("2.5", "real|2.5"), ("abc", "text|'abc'"), ("", "text|''"),
                          ("NULL", "null|NULL"), ("'1'", "text|'1'"), ("'it''s'", "text|'it''s'"), ("it's", "text|'it''s'"),
                          ("x'00fF'", "blob|X'00FF'"), ("x'0'", "text|'x''0'''"), ("007", "text|'007'"), ("1.10", "text|'1.10'"),
                          ("12e4", "text|'12e4'"), ("inf", "text|'inf'"), ("9223372036854775807", "integer|9223372036854775807"),
                          ("99999999999999999999", "text|'99999999999999999999'")):
        assert run("exec", "-c", config, kinds, word).stdout == printed + "\n", word
    assert run("exec", "-c", config, "--", "SELECT ?, ?", "--json", "-x").stdout == "--json|-x\n"
    assert "the statement has 1 parameter, 2 values were given" in run("exec", "-c", config, "SELECT ?", "1", "2", code=1).stderr


def status_exec_and_shell(workspace):
    server = serving(workspace)
    config = server.config
    try:
        assert run("status", "-c", config, "--wait", "healthy", "--timeout", "20000").stdout.startswith("node 1: healthy, leader")
        status = json.loads(run("status", "-c", config, "--json").stdout)
        for name in ("version", "state", "node_id", "incarnation", "cluster_id", "role", "leader_id", "term", "pid", "data_dir", "raft_addr",
                     "api_addr", "log_sync", "acknowledged", "commit_index", "durable_index", "applied_index", "log_bytes", "term_changes",
                     "last_error", "managed", "members", "databases"):
            assert name in status, name
        assert (status["log_sync"], status["acknowledged"]) == ("immediate", "on disk on a quorum")
        assert "log_sync immediate: acknowledged means on disk on a quorum" in run("status", "-c", config).stdout
        assert status["pid"] == server.process.pid and status["state"] == "healthy" and status["node_id"] == 1
        # docs/internals/formats.md, "Owner".
        shown = json.loads(text_of(workspace.path + "/data/node.json"))
        assert shown == {name: status[name] for name in ("node_id", "pid", "version", "raft_addr", "api_addr", "incarnation")}
        lock = f"pid {server.process.pid}, node 1\n"
        assert text_of(workspace.path + "/data/lock") == lock
        assert run("status", "-c", config, "--field", "state").stdout == "healthy\n"
        assert run("status", "-c", config, "--field", "pid").stdout == f"{server.process.pid}\n"
        assert "known are version, format, cluster_format, state" in run("status", "-c", config, "--field", "stat", code=2).stderr
        named = subprocess.run([BIN, "status", "--field", "node_id"], capture_output=True, text=True, timeout=PATIENCE,
                               env={**host_environment(), "HQL_CONFIG": config}, check=False)
        assert named.stdout == "1\n", named
        assert run("status", "--field", "node_id", "--data-dir", workspace.path + "/data").stdout == "1\n"

        assert run("exec", "-c", config, "CREATE TABLE t(id INTEGER PRIMARY KEY, name TEXT)").stdout == "0\n"
        assert run("exec", "-c", config, "INSERT INTO t(name) VALUES ('a'), ('b')").stdout == "2\n"
        assert run("exec", "-c", config, "--json", "SELECT * FROM t").stdout == '[{"id":1,"name":"a"},{"id":2,"name":"b"}]\n'
        assert run("exec", "-c", config, "--json", "INSERT INTO t(name) VALUES ('c') RETURNING id").stdout == '[{"id":3}]\n'
        rows_and_parameters(config)
        assert run("exec", "-c", config, "--db", "second.db", "CREATE TABLE x(y)").stdout == "0\n"
        done = run("exec", "-c", config, "INSERT INTO nowhere VALUES (1)", code=1)
        assert "no such table: nowhere" in done.stderr and not done.stdout, done
        assert "HQL_ARGUMENT" in run("exec", "-c", config, "--db", "a/b", "SELECT 1", code=1).stderr
        for sql in ("SELECT 1", "SELEC 1", "INSERT INTO x VALUES (1)"):  # a name that is misspelt creates nothing
            for form in ((), ("--json",)):
                assert 'HQL_NOT_FOUND: no database "typo.db"' in run("exec", "-c", config, *form, "--db", "typo.db", sql, code=1).stderr
        assert [each["name"] for each in json.loads(run("status", "-c", config, "--field", "databases").stdout)] == ["hiqlite.db", "second.db"]

        assert run("shell", "-c", config, "hiqlite.db", "SELECT count(*) FROM t").stdout == "3\n"
        done = run("shell", "-c", config, "--db", "hiqlite.db",
                   stdin="SELECT hql_execute('INSERT INTO t(name) VALUES (?1)', 'd');\nSELECT name FROM t WHERE id = 4;\n"
                   "SELECT json_extract(hql_status(), '$.node_id');\nSELECT count(*) FROM hql_members;\n")
        assert done.stdout == "1\nd\n1\n1\n" and not done.stderr, done
        done = run("shell", "-c", config, "hiqlite.db", "BEGIN; INSERT INTO t(name) VALUES ('plain'); COMMIT")
        assert not done.stdout and not done.stderr, done
        assert run("exec", "-c", config, "SELECT name FROM t WHERE id = 5").stdout == "plain\n"
        # What the shell does for another user.
        done = sqlite_shell(f".open --readonly {workspace.path}/data/db/hiqlite.db\n.load {EXTENSION}\n"
                            f"SELECT hql_remote('unix:{workspace.path}/data', '{{\"explain_writes\":true}}');\nDELETE FROM t;\n")
        assert done.stderr.startswith("hiqlite: HQL_REFUSED: this shell only reads") and done.stderr.count("hiqlite: ") == 1, done
        assert "HQL_NOT_FOUND" in run("shell", "-c", config, "nothing.db", code=1).stderr
        # What is written goes to the database that is shown.
        done = run("shell", "-c", config, "second.db", stdin="SELECT hql_execute('INSERT INTO x VALUES (7)');\nSELECT y FROM x;\n")
        assert done.stdout == "1\n7\n" and not done.stderr, done
        # Functions of ours run in the command itself, over the node's own file.
        assert run("exec", "-c", config, "SELECT hql_cache_put('names', id, name) FROM t WHERE id = ?1", "2").stdout == "1\n"
        assert run("exec", "-c", config, "SELECT hql_cache_get('names', 2), hql_counter_add('n'), hql_counter_add('n')").stdout == "b|1|2\n"
        assert run("exec", "-c", config, "--json", "SELECT hql_cache_get('names', 2) AS name").stdout == '[{"name":"b"}]\n'
        assert "HQL_ARGUMENT: hql_unlock(): argument 2" in run("exec", "-c", config, "SELECT hql_unlock('a', 0)", code=1).stderr
        assert "HQL_REFUSED: hql_try_lock()" in run("exec", "-c", config, "INSERT INTO t(id) SELECT hql_try_lock('a')", code=1).stderr
        server.stop()
        assert not os.path.exists(workspace.path + "/data/node.json") and text_of(workspace.path + "/data/lock") == lock
        # Without a node the shell only reads.
        assert run("shell", "-c", config, "second.db", "SELECT y FROM x").stdout == "7\n"
        assert "readonly" in run("shell", "-c", config, "second.db", "DELETE FROM x", code=8).stderr  # sqlite3's own
    finally:
        server.kill()


def configuration_as_json(workspace):
    text = json.dumps({"data_dir": workspace.path + "/data", "commit_timeout_ms": 4321})
    assert re.search(r"^commit_timeout_ms .*4321$", run("check-config", "-c", text).stdout, re.M)
    server = Server(text, workspace.path + "/data", 1)
    server.log_path = workspace.path + "/log"
    try:
        server.start()
        server.run("status", "--wait", "healthy")
        assert server.status()["data_dir"] == workspace.path + "/data"
        server.stop()
    finally:
        server.kill()


def unusual_paths(workspace):
    """An install path and a data directory with what means something to the shell and in a URI."""
    folder = workspace.path + "/an \"install\" path"
    for name in ("bin/hiqlite", "lib/libhiqlite.so", "lib/libhiqlite-core.so"):
        os.makedirs(os.path.dirname(f"{folder}/{name}"), exist_ok=True)
        shutil.copy(os.path.join(os.path.dirname(BIN), "..", name), f"{folder}/{name}")
    config = workspace.path + "/node.toml"
    with open(config, "w", encoding="utf-8") as file:
        file.write(f"data_dir = '{workspace.path}/a?b#c%41 \"d\"'\n")
    server = Server(config, "", 1).start()
    try:
        server.run("status", "--wait", "healthy")
        server.execute("CREATE TABLE t(x)")
        for sql, answer in (("SELECT hql_execute('INSERT INTO t VALUES (7)')", "1\n"), ("SELECT x FROM t", "7\n")):
            done = subprocess.run([folder + "/bin/hiqlite", "shell", "-c", config, "hiqlite.db", sql], capture_output=True, text=True,
                                  env=host_environment(), timeout=4 * PATIENCE, check=False)
            assert (done.returncode, done.stdout, done.stderr) == (0, answer, ""), done
        server.stop()
    finally:
        server.kill()


def id_from_the_host_name(workspace):
    config = config_of(workspace, 'node_id_from = "k8s"')
    assert re.search(r"^node_id .* 3$", run("check-config", "-c", config, HOSTNAME="my-db-2").stdout, re.M)
    for name in ("db", "db-", "db-2x", "db-65535"):
        assert f'HOSTNAME is "{name}"' in run("check-config", "-c", config, code=3, HOSTNAME=name).stderr


def file_of_the_shared_state(workspace):
    server = serving(workspace)
    try:
        server.run("status", "--wait", "healthy")
        server.run("exec", "SELECT hql_counter_add('n', 5), hql_cache_put('c', 1, 2), hql_snapshot()")
        server.stop()
    finally:
        server.kill()
    dumped = run("dump", server.data_dir).stdout
    assert "\n  counter n value=5\n" in dumped and "\n  cache c entries=1 " in dumped, dumped
    path = re.search(r"^shared state (.*) index=", dumped, re.M).group(1)
    assert f"{path}: ok" in run("verify", server.data_dir).stdout
    flip(path, os.path.getsize(path) // 2)
    assert path in run("verify", server.data_dir, code=4).stderr
    assert "shared state hiqlite: HQL_CORRUPT" in run("dump", server.data_dir).stdout
    os.remove(path)
    assert path in run("verify", server.data_dir, code=4).stderr


def dump_and_verify(workspace):
    server = serving(workspace, "wal_size = 65536")
    config = server.config
    try:
        server.run("status", "--wait", "healthy")
        server.execute("CREATE TABLE t(id INTEGER PRIMARY KEY, body BLOB)")
        for _ in range(3):  # several segments, so that one of them is sealed; few enough that an embedded node keeps them when it has time
            server.execute("INSERT INTO t(body) VALUES (randomblob(30000))")
    finally:  # no clean stop, which would make room in the log
        server.kill()
    shared = re.findall(r"^shared state .*/(shared/\w+) index=", run("dump", "-c", config).stdout, re.M)  # if it had the time to write one
    whole = "".join(f"{workspace.path}/data/{name}: ok\n" for name in ("id", "meta", *shared, "db/hiqlite.db.sums", "log"))
    assert run("verify", "-c", config).stdout == whole
    assert run("verify", workspace.path + "/data").stdout == whole
    assert run("verify", workspace.path + "/data/log").stdout == f"{workspace.path}/data/log: ok\n", "a log alone"
    dumped = run("dump", "-c", config).stdout
    assert len(dumped.splitlines()) > 10, dumped
    assert run("dump", workspace.path + "/data").stdout == dumped
    assert dumped.endswith(run("dump", workspace.path + "/data/log").stdout)
    incarnation = re.match(r"id node=1 incarnation=([0-9a-f]{16})\n", dumped).group(1)
    for slot in (0, 1):
        assert re.search(rf"^meta slot {slot} generation=\d+ node=1 incarnation={incarnation} boot=\d+ cluster=1/{incarnation} "
                         r"promise=\S+ catalogue=\d+:\d+( formed)?$", dumped, re.M), dumped
    assert len(re.findall(r"^  floor=\d+:\d+ members=(?:\d+|none)$", dumped, re.M)) == 2, dumped
    assert re.search(r'^sums "hiqlite.db" generation=\d+ database=\d+ page_size=4096 pages=\d+ base=\d+:\d+ digest=[0-9a-f]{16} '
                     r"wal_before=[0-9a-f]{16} wal_newest=[0-9a-f]{16}$", dumped, re.M), dumped
    before = [snapshot(workspace.path + "/data" + folder) for folder in ("", "/log", "/db")]
    run("dump", "-c", config)
    run("verify", "-c", config)
    assert [snapshot(workspace.path + "/data" + folder) for folder in ("", "/log", "/db")] == before, "looking changes nothing"

    segments = sorted(name for name in os.listdir(workspace.path + "/data/log") if name.endswith(".seg"))
    assert len(segments) >= 3, segments
    copy = workspace.path + "/copy"
    shutil.copytree(workspace.path + "/data", copy, ignore=shutil.ignore_patterns("sock"))
    # What a node mends by itself is shown and is no error.
    flip(copy + "/meta", 30)
    flip(copy + "/db/hiqlite.db.sums", 3 * 4096)
    assert "\nmeta slot 0 hiqlite: HQL_CORRUPT: " in run("dump", copy).stdout
    assert re.search(r'^sums "hiqlite.db" .* unknown_blocks=0$', run("dump", copy).stdout, re.M)
    run("verify", copy)
    # One file after the other, the last ones first: verify stops at the first.
    for name, offsets in ((f"log/{segments[0]}", (20000,)), ("db/hiqlite.db.sums", (9, 4096 + 9)), ("meta", ((1 << 20) + 30,)), ("id", (9,))):
        for offset in offsets:
            flip(f"{copy}/{name}", offset)
        done = run("verify", copy, code=4)
        assert "HQL_CORRUPT" in done.stderr and name in done.stderr and f"{name}: ok" not in done.stdout, done
        assert name.startswith("log/") or "HQL_CORRUPT" in run("dump", copy).stdout
    assert run("verify", "-c", config).stdout.endswith("ok\n"), "the original is whole"


def text_of(path):
    with open(path, encoding="utf-8") as file:
        return file.read()


def flip(path, offset):
    with open(path, "r+b") as file:
        file.seek(offset)
        byte = file.read(1)
        file.seek(offset)
        file.write(bytes([byte[0] ^ 1]))


def snapshot(folder):
    return {name: (os.stat(os.path.join(folder, name)).st_size, os.stat(os.path.join(folder, name)).st_mtime_ns) for name in os.listdir(folder)}


def generated_configuration(workspace):
    text = run("generate-config").stdout
    path = os.path.join(workspace.path, "one.toml")
    with open(path, "w", encoding="utf-8") as file:
        file.write(text)
    rows = run("check-config", "-c", path).stdout
    keys = re.findall(r"^#? ?(\w+) = ", text, re.M)
    for key in keys:
        assert re.search(rf"^{key} +\S+ ", rows, re.M), (key, rows)
    assert len(rows.splitlines()) == len(keys) > 30, rows
    secret = re.search(r'secret_raft = "([0-9a-f]{64})"', text).group(1)
    assert secret not in rows and re.search(r"^secret_raft .*\*\*\*$", rows, re.M), "secrets are hidden"
    assert secret not in run("generate-config").stdout, "another secret each time"

    folder = workspace.path + "/cluster"
    files = run("generate-config", "--nodes", "3", "--port", "9100", "--out", folder).stdout.split()
    assert files == [f"{folder}/node{n}.toml" for n in (1, 2, 3)], files
    secrets = set()
    for number, path in enumerate(files, 1):
        rows = run("check-config", "-c", path).stdout
        assert re.search(rf"^node_id +\S+ +{number}$", rows, re.M) and f"127.0.0.1:{9099 + number}" in rows, rows
        with open(path, encoding="utf-8") as file:
            content = file.read()
        secrets.add(re.search(r'secret_raft = "(\w+)"', content).group(1))
        # Every commented default is a legal line too, and means the same.
        with open(path, "w", encoding="utf-8") as file:
            file.write(re.sub(r"^# (\w+) = ", r"\1 = ", content, flags=re.M))
        again = run("check-config", "-c", path).stdout
        assert [line.split()[0::2] for line in again.splitlines()] == [line.split()[0::2] for line in rows.splitlines()], (rows, again)
    assert len(secrets) == 1, "nodes share their secret"
    overridden = run("check-config", "-c", files[0], HQL_LOG_LEVEL="debug", HQL_COMMIT_TIMEOUT_MS="1234").stdout
    assert re.search(r"^commit_timeout_ms +environment +1234$", overridden, re.M), overridden
    assert re.search(r"^log_level +environment +debug$", overridden, re.M), overridden
    assert re.search(r"^log_level +environment +warn$", run("check-config", cwd=workspace.path, HQL_LOG_LEVEL="warn").stdout, re.M)


def generated_beside_others(workspace):
    """Any folder can be named, and a second time the files that are there stay as they are: their secret is nowhere else."""
    folder = workspace.path + "/a\"b\\c\td"
    run("generate-config", "--out", folder)
    rows = run("check-config", "-c", folder + "/node1.toml").stdout
    assert f"{folder}/data1\n" in rows, rows
    before = text_of(folder + "/node1.toml")
    for nodes in ("1", "3"):
        refused = run("generate-config", "--nodes", nodes, "--out", folder, code=1)
        assert "HQL_EXISTS: " + folder + "/node1.toml exists" in refused.stderr and not refused.stdout, refused
    assert text_of(folder + "/node1.toml") == before and os.listdir(folder) == ["node1.toml"]
    run("generate-config", "--nodes", "2", "--out", workspace.path + "/two")
    os.remove(workspace.path + "/two/node1.toml")
    assert "HQL_EXISTS" in run("generate-config", "--nodes", "2", "--out", workspace.path + "/two", code=1).stderr
    assert os.listdir(workspace.path + "/two") == ["node2.toml"], "all or none"


def data_dir_beside_its_file(workspace):
    """A node started from elsewhere goes on with the life that it has, and does not begin another one."""
    here, there = workspace.path + "/here", workspace.path + "/there"
    for folder in (here, there):
        os.makedirs(folder)
    run("generate-config", "--out", "cluster", cwd=here)
    server = Server(here + "/cluster/node1.toml", here + "/cluster/data1", 1)
    try:
        lives = set()
        for cwd in (here, there):
            server.start(cwd=cwd)
            lives.add(server.status()["incarnation"])
            server.stop()
        assert len(lives) == 1 and not os.listdir(there), (lives, os.listdir(there))
    finally:
        server.kill()
    relative = re.compile(r"^data_dir .* (\S+)$", re.M)
    assert relative.search(run("check-config", "-c", "cluster/node1.toml", cwd=here).stdout)[1] == "cluster/data1"
    assert relative.search(run("check-config", "-c", '{"data_dir": "x"}', cwd=here).stdout)[1] == "x"
    for given in (("--data-dir", "x"), ()):
        done = run("check-config", "-c", here + "/cluster/node1.toml", *given, cwd=there, **({} if given else {"HQL_DATA_DIR": "x"}))
        assert relative.search(done.stdout)[1] == "x", done
    run("generate-config", "--out", "named", "--data-dir", "x", cwd=here)
    assert f'data_dir = "{here}/x/node1"\n' in text_of(here + "/named/node1.toml")

    # A life that was begun when the current directory counted.
    os.rename(here + "/cluster/data1", there + "/data1")
    refused = run("serve", "-c", here + "/cluster/node1.toml", cwd=there, code=3)
    for text in ("HQL_CONFIG", f"{here}/cluster/data1,", f"{there}/data1,", "Move that one there"):
        assert text in refused.stderr, refused
    assert not os.path.exists(here + "/cluster/data1")
    os.rename(there + "/data1", here + "/cluster/data1")
    assert run("verify", "-c", here + "/cluster/node1.toml", cwd=there).stdout.endswith("ok\n")


def rebuilt_database(workspace):
    server = serving(workspace)
    try:
        server.run("status", "--wait", "healthy")
        server.execute("CREATE TABLE t(x)")
        server.execute("INSERT INTO t VALUES (1)")
        refused = run("rebuild", "-c", server.config, "hiqlite.db", code=6)
        assert "HQL_OWNED" in refused.stderr and f"pid {server.process.pid}," in refused.stderr, refused
        assert server.run("exec", "--json", "SELECT x FROM t").stdout == '[{"x":1}]\n'
        server.stop()
        assert "HQL_NOT_FOUND" in run("rebuild", "-c", server.config, "nothing.db", code=1).stderr
        before = snapshot(server.data_dir)
        for name in ("", "../log", "..", "hiqlite.db-wal"):
            assert f'HQL_ARGUMENT: database name "{name}"' in run("rebuild", "-c", server.config, name, code=1).stderr
        assert snapshot(server.data_dir) == before
        elsewhere = run("rebuild", "hiqlite.db", cwd=workspace.path, code=1)
        assert 'HQL_NOT_FOUND: data_dir "./hiqlite-data" does not exist' in elsewhere.stderr, elsewhere
        assert not os.path.exists(workspace.path + "/hiqlite-data")
        # Whole, without the file itself, and as a rebuild leaves it that was killed after its first step.
        for gone in ("", "hiqlite.db", "hiqlite.db.sums"):
            if gone:
                os.remove(os.path.join(server.data_dir, "db", gone))
            done = run("rebuild", "-c", server.config, "hiqlite.db")
            assert "set-aside" in done.stdout, (gone, done)
            assert not [name for name in os.listdir(server.data_dir + "/db") if "set-aside" not in name], gone
            server.start()
            server.run("status", "--wait", "healthy")
            assert server.run("exec", "--json", "SELECT x FROM t").stdout == '[{"x":1}]\n', gone
            assert server.status()["last_error"] == "", gone
            server.stop()
        server.start().execute("SELECT hql_compact(0)")
        server.stop()
        before = snapshot(server.data_dir + "/db")
        assert "the log was compacted" in run("rebuild", "-c", server.config, "hiqlite.db", code=1).stderr
        assert snapshot(server.data_dir + "/db") == before
    finally:
        server.kill()


def rebuild_needs_the_log_or_another_voter(workspace):
    cluster = Cluster(workspace, 2, STEADY).start().wait_healthy()
    server, other = cluster.servers
    server.run("status", "--wait", "complete")
    server.execute("CREATE TABLE t AS SELECT 1")
    cluster.wait_equal()
    for each in cluster.servers:
        each.execute("SELECT hql_compact(0)")
    server.stop()
    server.run("rebuild", "hiqlite.db")
    server.start().run("status", "--wait", "complete")
    assert server.execute("SELECT * FROM t").stdout == "1\n"

    def refused(node):
        node.stop()
        assert "the only voter, or was removed" in run("rebuild", "-c", node.config, "hiqlite.db", code=1).stderr

    server.execute("SELECT hql_member_demote(2)")
    server.execute("INSERT INTO t VALUES (2)")
    server.execute("INSERT INTO t VALUES (3)")
    cluster.wait_equal()
    server.execute("SELECT hql_member_remove(2)")
    wait_until(lambda: other.status()["state"] == "stopped", "the removal")
    refused(other)
    server.execute("SELECT hql_compact(0)")
    refused(server)
    assert server.start().execute("SELECT count(*) FROM t").stdout == "3\n"
    server.stop()


SCENES = scenes(help_of_each_command, usage_errors, nothing_runs, configuration_as_json, unusual_paths, dump_and_verify, id_from_the_host_name,
                file_of_the_shared_state, generated_configuration, generated_beside_others, data_dir_beside_its_file,
                slow=(status_exec_and_shell, rebuilt_database, rebuild_needs_the_log_or_another_voter), memory=True)
