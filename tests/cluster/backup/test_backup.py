"""Backups that restore: under load, to any moment, with changed keys, and a whole cluster that is lost (docs/operations/backup-restore.md)."""
import base64
import datetime
import glob
import json
import os
import shutil
import sqlite3
import sys
import threading

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import STEADY, Cluster, Server, host_environment, read_plain, scaled, scenes, wait_until  # noqa: E402
from harness.hosts import Python, Refused  # noqa: E402
from harness.http_client import ask as ask_http, single  # noqa: E402

ACCOUNTS = 50
NUMBERS = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT {})"


def one_node(workspace, name, **values):
    config = os.path.join(workspace.path, name + ".toml")
    with open(config, "w", encoding="utf-8") as file:
        file.write(f'data_dir = "{name}"\nlisten_addr_api = "none"\n')
        for key, value in values.items():
            file.write(f"{key} = {json.dumps(value)}\n")
    return Server(config, os.path.join(workspace.path, name), 1)


def restore(server, out, *words):
    """`hiqlite restore` into a new file. Returns its path."""
    path = os.path.join(os.path.dirname(server.config), out)
    server.run("restore", "-o", path, "--integrity-check", *words)
    return path


def refused(server, *words):
    done = server.run("restore", "-o", server.config + ".refused", *words, check=False)
    assert done.returncode != 0, done.stdout
    assert not glob.glob(server.config + ".refused*"), "a refused restore left a file"
    return done.stderr


def log_pieces(server):
    return sorted(glob.glob(os.path.join(server.data_dir, "backup", "log", "*", "*.zst")))


def stored(server):
    """Waits until the log is stored as far as it is committed."""
    def reached():
        status = server.status()
        return status and (status["backup"]["log_index"] or 0) >= status["commit_index"] and status
    return wait_until(reached, "the log to be stored")


def counter(server, name):
    return server.run("exec", f"SELECT hql_counter_get('{name}')", check=False).stdout.strip()


def restored(server, sql, db="hiqlite.db"):
    """What a client sees who comes while a cluster is restored: it waits, and on a slow machine asks again."""
    def ask():
        done = server.execute(sql, db=db, check=False)
        assert done.returncode == 0 or "HQL_BUSY" in done.stderr, done.stderr
        return done.stdout.strip()
    return wait_until(ask, "the restore")


def backup_under_load(workspace):
    """Money moves between accounts all the time: a backup has the sum that every moment had."""
    cluster = Cluster(workspace, 3, STEADY).start().wait_healthy()
    leader, follower = cluster.leader(), cluster.followers()[0]
    leader.execute("CREATE TABLE account(id INTEGER PRIMARY KEY, money INTEGER, note TEXT)")
    leader.execute(f"INSERT INTO account {NUMBERS.format(ACCOUNTS)} SELECT i, 100, hex(randomblob(500)) FROM n")
    ended = threading.Event()
    moved, backups = [], scaled(3, 3, 3, few=1)

    def move():
        while not ended.is_set():
            leader.execute(f"UPDATE account SET money = money + CASE id WHEN {len(moved) % ACCOUNTS + 1} THEN 1 ELSE -1 END "
                           f"WHERE id IN ({len(moved) % ACCOUNTS + 1}, {(len(moved) + 7) % ACCOUNTS + 1})")
            moved.append(1)
    writer = threading.Thread(target=move)
    writer.start()
    try:
        for number in range(backups):
            wait_until(lambda seen=len(moved): len(moved) > seen, "another transfer")
            name = follower.run("backup").stdout.strip()
            path = restore(follower, f"copy{number}.db", "--id", name)
            assert read_plain(path, "SELECT sum(money), count(*) FROM account") == [f"{100 * ACCOUNTS}|{ACCOUNTS}"]
    finally:
        ended.set()
        writer.join()
    assert "may have a later state" in follower.run("restore", "-o", path + ".latest").stderr
    listed = json.loads(follower.run("backup", "--list", "--json").stdout)
    assert len(listed) == backups and all(row["node"] == follower.node_id and row["target"] == "local" for row in listed), listed
    cluster.stop()


def any_second(workspace):
    """A table that was dropped by mistake comes back as it was just before. A gap in the stored log is refused by name."""
    server = one_node(workspace, "n", backup_continuous=True).start()
    server.execute("CREATE TABLE t(id INTEGER PRIMARY KEY, v TEXT)")
    wait_until(lambda: server.status()["backup"]["last"], "the automatic backup")
    server.run("backup")
    moments = []
    for number in range(5):
        server.execute(f"INSERT INTO t VALUES ({number}, hex(randomblob(100)))")
        stored(server)
        moments.append(server.status()["commit_index"])
    before = datetime.datetime.now(datetime.timezone.utc).strftime("%Y-%m-%dT%H:%M:%S.%fZ")
    # A large transaction goes through the log in parts.
    server.execute(f"INSERT INTO t {NUMBERS.format(700)} SELECT i + 100, hex(randomblob(3000)) FROM n")
    large = server.status()["commit_index"]
    server.execute("DROP TABLE t")
    stored(server)
    assert read_plain(restore(server, "before.db", "--time", before), "SELECT count(*) FROM t") == ["5"]
    assert read_plain(restore(server, "large.db", "--index", str(large)), "SELECT count(*), sum(length(v)) FROM t") == [f"705|{700 * 6000 + 5 * 200}"]
    assert read_plain(restore(server, "third.db", "--index", str(moments[2])), "SELECT count(*) FROM t") == ["3"]
    assert read_plain(restore(server, "last.db"), "SELECT count(*) FROM sqlite_master") == ["0"]
    rows = server.run("exec", "SELECT hql_restore(NULL, '" + json.dumps({"time": before, "as": "again.db"}) + "')").stdout
    assert "again.db" in rows, rows
    assert server.execute("SELECT count(*) FROM t", db="again.db").stdout.strip() == "5"

    program = Python(workspace.path)  # a program of its own, whose node takes over the files
    server.stop()
    program.ask("SELECT hql_start(?)", server.config)
    program.open("then", f"file:hiqlite.db?vfs=hiqlite&at={before}")
    assert program.ask("SELECT count(*) FROM t", on="then") == [[5]]
    try:
        program.ask("DELETE FROM t", on="then")
        raise AssertionError("the past was changed")
    except Refused as refusal:
        assert "readonly" in refusal.text, refusal.text
    try:
        program.open("now", "file:hiqlite.db?vfs=hiqlite&at=")
        raise AssertionError("an empty time opened the database of now")
    except Refused as refusal:
        assert "a time such as" in refusal.last, refusal
    assert program.end() == 0
    server.start().stop()  # a running node would close the gap with a new backup

    os.remove(next(path for path in log_pieces(server) if int(os.path.basename(path)[17:33]) >= moments[1]))
    text = refused(server)
    assert "without a gap" in text and "--index" in text, text
    assert read_plain(restore(server, "second.db", "--index", str(moments[0])), "SELECT count(*) FROM t") == ["1"]


def doubtful_times(workspace):
    """A time without a zone, or in the future, may give the state after the accident. Every entry point says so."""
    server = one_node(workspace, "n").start()
    server.execute("CREATE TABLE t(a)")
    server.run("backup")
    now = datetime.datetime.now(datetime.UTC).strftime("%Y-%m-%dT%H:%M:%S.%f")
    server.stop()  # `at` works only in the process that runs the node
    errors = os.path.join(workspace.path, "errors")
    program = Python(workspace.path, errors, host_environment(HQL_LOG_LEVEL="warn"))
    program.ask("SELECT hql_start(?)", server.config)
    times = {now + "Z": [], now + "-00:00": [], now: ["no zone"], "2999-01-01T00:00+02:00": ["future"], "2999-01-01": ["no zone", "future"]}
    for number, (moment, expected) in enumerate(times.items()):
        checked = one_node(workspace, "new", backup_restore="time:" + moment, backup_dir=os.path.join(server.data_dir, "backup")).run("check-config")
        said = [checked.stdout + checked.stderr]
        for more in (["--dry-run"], []):
            said.append(server.run("restore", "--time", moment, "-o", os.path.join(workspace.path, f"{number}.db"), *more).stderr)
        if "future" not in expected:
            said.append(program.ask("SELECT hql_restore(NULL, ?)", json.dumps({"time": moment, "as": f"then{number}.db"}))[0][0])
            program.open("then", f"file:hiqlite.db?vfs=hiqlite&at={moment}")
            with open(errors, encoding="utf-8") as file:
                said.append("".join(line for line in file if "URI parameter at" in line))
        for text in said:
            assert [word for word in ("no zone", "future") if word in text] == expected, (moment, text)
    assert program.end() == 0


def log_alone(workspace):
    """Nobody asks for a backup: the log is stored, so a first one is made. Tables may use functions that only the application has."""
    theirs = os.path.join(workspace.path, "theirs.db")
    with sqlite3.connect(theirs) as db:
        db.create_function("shout", 1, lambda text: text.upper(), deterministic=True)
        db.execute("CREATE TABLE t(a TEXT CHECK (shout(a) = a))")
        db.execute("CREATE INDEX shouted ON t(shout(a))")
        db.execute("INSERT INTO t VALUES ('HERE')")
    server = one_node(workspace, "n", backup_continuous=True).start()
    server.run("exec", f"SELECT hql_import('{theirs}', 'hiqlite.db')")
    wait_until(lambda: server.status()["backup"]["last"], "a backup")
    path = os.path.join(workspace.path, "copy.db")
    rows = server.run("exec", "SELECT hql_restore(NULL, '{\"as\":\"again.db\"}')").stdout
    assert "again.db" in rows, rows
    server.run("backup")
    server.run("restore", "-o", path)
    assert read_plain(path, "SELECT a FROM t") == ["HERE"]
    later = server.run("exec", "SELECT hql_restore(NULL, '{\"time\":\"2999-01-01\",\"as\":\"no.db\"}')", check=False)
    assert later.returncode != 0 and "still to come" in later.stderr, later.stderr
    server.stop()


def whole_cluster(workspace):
    """All nodes and their disks are lost. A new cluster begins with the last backup, once."""
    folder = os.path.join(workspace.path, "kept")
    wanted = f'backup_dir = "{folder}"\n'
    cluster = Cluster(workspace, 3, wanted).start().wait_healthy()
    server = cluster.followers()[0]
    server.execute("CREATE TABLE t(id INTEGER PRIMARY KEY, v TEXT)")
    server.execute("INSERT INTO t(v) VALUES ('kept')")
    server.execute("CREATE TABLE other(a)", db="second.db")
    server.run("exec", "SELECT hql_cache_put('c', 'key', 'value')")
    server.run("exec", "SELECT hql_counter_add('n', 42)")
    server.run("backup")
    cluster.kill()
    for each in cluster.servers:
        shutil.rmtree(each.data_dir)
    cluster.start(HQL_BACKUP_RESTORE="latest")
    # The leader hangs while it restores, or just after: the next one does it, or sees that it was done. Then the first one goes on.
    first = wait_until(lambda: next((each for each in cluster.servers if (each.status() or {}).get("role") == "leader" and
                                     "1" in (counter(each, "hiqlite:restoring"), counter(each, "hiqlite:restored:0"))), None), "a restore")
    first.pause()
    for each in [server for server in cluster.servers if server is not first]:
        assert restored(each, "SELECT count(*) FROM sqlite_master", "second.db") == "1"
        assert restored(each, "SELECT v FROM t") == "kept"
    first.go_on()
    cluster.wait_healthy()
    # Who comes at once waits, and sees everything.
    for each in cluster.servers:
        assert restored(each, "SELECT v FROM t") == "kept"
        assert each.run("exec", "SELECT hql_cache_get('c', 'key') || hql_counter_get('n')").stdout.strip() == "value42"
    assert server.execute("SELECT count(*) FROM sqlite_master", db="second.db").stdout.strip() == "1"
    cluster.wait_equal()
    server.execute("INSERT INTO t(v) VALUES ('later')")
    cluster.stop()
    cluster.start(HQL_BACKUP_RESTORE="latest").wait_healthy()
    assert server.execute("SELECT count(*) FROM t").stdout.strip() == "2"
    cluster.stop()


def lost_disk(workspace):
    """A node starts empty by mistake, then with a wrong backup_restore. Neither hides the backup that has the data."""
    server, address = single(workspace, 'backup_continuous = true\nbackup_dir = "kept"\n')
    server.start().execute("CREATE TABLE t AS SELECT 'kept' AS v")
    server.run("backup")
    metrics = dict(line.rsplit(" ", 1) for line in ask_http(address, "/metrics")[1].splitlines())
    assert float(metrics["hiqlite_backup_last_success_timestamp_seconds"]) > 0
    server.stop()
    shutil.rmtree(server.data_dir)
    stored(server.start())  # an automatic backup would now be in the queue before the list
    assert all(row["databases"] == 1 for row in json.loads(server.run("backup", "--list", "--json").stdout))
    server.stop()
    server.start(HQL_BACKUP_RESTORE="local:typo")
    wait_until(lambda: "backup_restore has failed" in ask_http(address, "/ready")[1], "the reason in /ready")
    assert ask_http(address, "/ready")[0] == ask_http(address, "/readyz")[0] == 503
    assert "\nhiqlite_backup_failing 1\n" in ask_http(address, "/metrics")[1]
    server.stop()
    server.start(HQL_BACKUP_RESTORE="latest")
    wait_until(lambda: ask_http(address, "/ready")[0] == 200, "the restore")
    assert restored(server, "SELECT v FROM t") == "kept"
    server.stop()


def wrong_wishes(workspace):
    """What cannot be done as it was asked for is refused."""
    server = one_node(workspace, "n").start()
    server.execute("CREATE TABLE t(a)")
    name = server.run("exec", "SELECT hql_backup(?)", '{"target":"local"}').stdout.strip()
    assert server.run("exec", "SELECT id FROM hql_backups('local')").stdout.strip() == name
    for sql, word in (("hql_backup(json_object('target', 's3'))", "s3_url"), ("hql_backup(json_object('to', 's3'))", "expected the options"),
                      ("* FROM hql_backups('tape')", "expected local"), (f"hql_restore('{name}', json_object('index', 1))", "only one of")):
        assert word in server.run("exec", "SELECT " + sql, check=False).stderr, sql
    server.stop()
    assert "only one of" in refused(server, "--id", name, "--time", "2020-01-01")
    assert 'no database "nope"' in refused(server, "--dry-run", "--db", "nope")
    for suffix in ("-wal", "-journal"):
        out = os.path.join(workspace.path, suffix[1:] + ".db")
        with open(out + suffix, "wb"):
            assert out + suffix in server.run("restore", "-o", out, check=False).stderr and not os.path.exists(out)
    for key, value in (("backup_cron", "x"), ("backup_restore", "bogus"), ("backup_restore", "s3:" + name), ("enc_keys", ["x"])):
        done = one_node(workspace, "wrong", **{key: value}).run("check-config", check=False)
        assert done.returncode != 0 and key in done.stderr, (key, done.stderr)


def changed_keys(workspace):
    """Encrypted backups: old ones can be read as long as their key is known; a wrong byte and a cut file are refused."""
    first, second = (name + "/" + base64.b64encode(os.urandom(32)).decode() for name in ("old", "new"))
    server = one_node(workspace, "n", enc_keys=[first]).start()
    server.execute("CREATE TABLE secret_table(v); ")
    old = server.run("backup").stdout.strip()
    server.stop()
    server = one_node(workspace, "n", enc_keys=[first, second], enc_key_active="new").start()
    new = server.run("backup").stdout.strip()
    for name in (old, new):
        assert read_plain(restore(server, name + ".db", "--id", name), "SELECT name FROM sqlite_master") == ["secret_table"]
    checked = server.run("exec", f"SELECT hql_backup_verify('{new}')").stdout
    assert "databases" in checked, checked
    files = glob.glob(os.path.join(server.data_dir, "backup", "full", "*", "databases", "*"))
    assert len(files) == 2
    for path in files:
        with open(path, "rb") as file:
            assert b"secret_table" not in file.read()
    server.stop()
    server = one_node(workspace, "n", enc_keys=[second])
    text = refused(server, "--id", old)
    assert '"old"' in text and "enc_keys" in text and first[4:] not in text, text

    path = next(path for path in files if new in path)
    with open(path, "rb") as file:
        whole = file.read()
    for wrong in (whole[:-1], whole[: len(whole) // 2], whole[:60] + bytes([whole[60] ^ 1]) + whole[61:]):
        with open(path, "wb") as file:
            file.write(wrong)
        text = refused(server, "--id", new)
        assert "HQL_CORRUPT" in text, text


def by_the_clock(workspace):
    """backup_cron makes backups by itself, on one node; old ones go, the newest stays."""
    cluster = Cluster(workspace, 3, STEADY + 'backup_cron = "* * * * * *"\n').start().wait_healthy()
    # Until the nodes knew each other and their leader, any of them could take itself for the one. Backups begin with the first table.
    wait_until(lambda: all(member["reachable"] for server in cluster.servers for member in server.status()["members"]), "all links")
    cluster.leader().execute("CREATE TABLE t(a)")
    worker = min(cluster.followers(), key=lambda server: server.node_id)

    def backups(server):
        return json.loads(server.run("backup", "--list", "--json").stdout)
    before = {server: len(backups(server)) for server in cluster.servers}
    wait_until(lambda: len(backups(worker)) >= before[worker] + 2, "two more backups")
    assert backups(worker)[-1]["node"] == worker.node_id, backups(worker)
    for server in cluster.servers:
        if server is not worker:
            assert len(backups(server)) == before[server], server.node_id
    # A learner comes first: no commit waits for it.
    learner = max(cluster.followers(), key=lambda server: server.node_id)
    cluster.leader().run("exec", f"SELECT hql_member_demote({learner.node_id})")
    wait_until(lambda: len(backups(learner)) > before[learner], "a backup of the learner")
    cluster.stop()


def month_of_nights(workspace):
    """A backup every night, a new key every week, and what is older than ten days goes: every backup that is left restores."""
    nights, kept = 30, 10
    keys = [f"week{week}/" + base64.b64encode(os.urandom(32)).decode() for week in range(5)]
    made = {}
    for night in range(nights):
        known = keys[max(0, night // 7 - 2):night // 7 + 1]  # of the last three weeks
        server = one_node(workspace, "n", enc_keys=known, enc_key_active=f"week{night // 7}", backup_keep_days_local=kept)
        server.start(LD_PRELOAD="/usr/$LIB/faketime/libfaketime.so.1", HQL_NO_DEEPBIND="1", FAKETIME=f"+{night}d",
                     FAKETIME_DONT_FAKE_MONOTONIC="1")
        server.execute("CREATE TABLE IF NOT EXISTS t(night)")
        server.execute(f"INSERT INTO t VALUES ({night})")
        made[server.run("backup").stdout.strip()] = night + 1
        server.stop()
    left = os.listdir(os.path.join(server.data_dir, "backup", "full"))
    assert kept <= len(left) <= kept + 1 and set(left) <= set(made), left
    for name in left:
        assert read_plain(restore(server, name + ".db", "--id", name), "SELECT count(*) FROM t") == [str(made[name])]


SCENES = scenes(doubtful_times, log_alone, lost_disk, wrong_wishes, changed_keys,
                slow=(backup_under_load, any_second, whole_cluster, month_of_nights, by_the_clock),
                threads=(backup_under_load, any_second))
