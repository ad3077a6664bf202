"""Restores and verifications (docs/operations/backup-restore.md): beside a running cluster, and from a store with damaged objects."""
import base64
import concurrent.futures
import contextlib
import ctypes
import glob
import json
import os
import pty
import shutil
import signal
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from backup_steps import Hold, now, pieces, ranges, refused, restorable, restored, spoil, state, write
from harness import BIN, EXTENSION, PATIENCE, host_environment, read_plain, scenes, sqlite_shell, wait_until
from harness.s3 import S3, Way
from s3_node import node


def started(workspace, **settings):
    server = node(workspace, {"backup_continuous": True, **settings}).start()
    server.execute("CREATE TABLE t(v)")
    restorable(server)
    return server


def fetches_a_database(request):
    return request.method == "GET" and "/databases/" in request.key


def clock_of(piece):
    """The field `clock` of a small piece of the log (server/backup/log/entries.h)."""
    with open(piece, "rb") as file:
        packed, plain = file.read(), ctypes.create_string_buffer(1 << 20)
    ctypes.CDLL("libzstd.so.1").ZSTD_decompress(plain, ctypes.c_size_t(len(plain)), packed, ctypes.c_size_t(len(packed)))
    assert plain[:4] == b"HQLG", piece
    return plain[16:24]


def beside_compaction(workspace):
    """The pieces of the plan are joined while the backup is fetched. Meanwhile the log is stored too."""
    s3 = S3(workspace)
    nodes_way = Way(s3)
    server = started(workspace, **s3.settings(nodes_way.url))
    write(server, 0)
    # Only pieces with the same clock are joined, and a slow commit changes the clock.
    wait_until(lambda: write(server, 1) and len(set(map(clock_of, pieces(s3.folder)[-2:]))) == 1, "two pieces with one clock")
    count = int(read_plain(server.file(), "SELECT count(*) FROM t")[0])
    moment, planned = now(), set(pieces(s3.folder)[-2:])
    hold = Hold(fetches_a_database)
    reader = node(workspace, s3.settings(Way(s3, hold).url), "reader")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        try:
            rows = pool.submit(restored, reader, "--time", moment, sql="SELECT count(*) FROM t")
            hold.wait()
            nodes_way.rule = compaction = Hold(lambda request: request.method == "DELETE")
            for _ in range(5):  # together they make the run due, whatever lies before the planned pieces
                write(server, "randomblob(5200000)")
            compaction.wait()
            write(server, 2)
            compaction.release()
            wait_until(lambda: not planned & set(pieces(s3.folder)), "the small pieces to go")
        finally:
            hold.release()
        assert rows.result() == str(count)
    assert restored(server, sql="SELECT count(*) FROM t") == str(count + 6)
    server.stop()


def beside_retention(workspace):
    """The backup that is being read becomes due to expire. It goes after the restore."""
    s3 = S3(workspace)
    server = node(workspace, {**s3.settings(), "backup_keep_days": 1})
    server.start(LD_PRELOAD="/usr/$LIB/faketime/libfaketime.so.1", HQL_NO_DEEPBIND="1", FAKETIME="-3d", FAKETIME_DONT_FAKE_MONOTONIC="1")
    server.execute("CREATE TABLE t AS SELECT 'old' v")
    old = server.run("backup").stdout.strip()
    server.stop()
    server.start().execute("UPDATE t SET v = 'new'")
    hold = Hold(fetches_a_database)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        try:
            rows = pool.submit(restored, node(workspace, s3.settings(Way(s3, hold).url), "reader"), "--id", old)
            hold.wait()
            server.run("backup")
        finally:
            hold.release()
        assert rows.result() == "old"
    server.run("backup")
    assert not s3.keys(f"full/{old}")
    server.stop()


def only_what_the_moment_needs(workspace):
    s3 = S3(workspace)
    server = node(workspace, {**s3.settings(), "backup_continuous": True}).start()
    server.execute("CREATE TABLE t(v)")
    server.execute("CREATE TABLE other(v)", db="other.db")
    restorable(server)
    server.run("backup")
    first = write(server, 1)
    for value in range(2, 6):
        write(server, value)
    server.stop()
    spoil(pieces(s3.folder)[-1])
    way = Way(s3)
    reader = node(workspace, s3.settings(way.url), "reader")
    for words, most in ((("--time", first["restorable_time"]), 3), (("--index", str(first["restorable_index"])), 1)):
        way.requests.clear()
        assert restored(reader, *words) == "1"
        fetched = [request.key for request in way.requests if request.key]
        assert not [key for key in fetched if "other.db" in key] and 1 <= sum(key.startswith("log/") for key in fetched) <= most, fetched
    text = refused(reader)
    assert os.path.basename(pieces(s3.folder)[-1]) in text and "damaged" in text, text
    assert restored(reader, "--index", text.split("--index ")[1].split(",")[0]) == "1,2,3,4"


def damage_and_wrong_keys(workspace):
    key, other = ("k/" + base64.b64encode(os.urandom(32)).decode() for _ in range(2))
    server = started(workspace, enc_keys=[key])
    write(server, 1)
    newest = server.run("backup").stdout.strip()
    write(server, 2)
    server.stop()
    damaged = f"full/{newest}/databases/hiqlite.db.zst"
    spoil(os.path.join(server.data_dir, "backup", damaged))
    assert damaged in refused(server, "--id", newest)
    path = server.config + ".db"
    assert damaged in server.run("restore", "-o", path).stderr and restored(server) == "1,2", "the backup before it, and the log"
    text = refused(node(workspace, {"enc_keys": [other]}))
    assert "shared.zst" in text and 'key "k" in enc_keys' in text, text
    # A node with the wrong key takes nothing for damaged, and does not go on with that key.
    before = pieces(os.path.join(server.data_dir, "backup"))
    wrong = node(workspace, {"enc_keys": [other], "backup_continuous": True}).start()
    wait_until(lambda: "storing the log" in state(wrong)["error"] and 'key "k" in enc_keys' in state(wrong)["error"], "the alarm")
    assert wrong.execute(f"SELECT hql_backup_verify('{newest}')", check=False).returncode != 0
    wrong.kill()
    assert not glob.glob(server.data_dir + "/backup/**/*.damaged", recursive=True) and pieces(os.path.join(server.data_dir, "backup")) == before
    # With the right key, a damaged last piece is marked, and the log goes on.
    spoil(before[-1])
    server = node(workspace, {"enc_keys": [key], "backup_continuous": True}).start()
    write(server, 3)
    wait_until(lambda: os.path.exists(before[-1] + ".damaged"), "the mark")
    server.stop()
    assert restored(server) == "1,2,3"
    text = refused(node(workspace, {}))
    assert "shared.zst" in text and "not in enc_keys" in text, text


def progress_bar_and_interrupt(workspace):
    s3 = S3(workspace)
    started(workspace, **s3.settings()).stop()
    hold = Hold(fetches_a_database)
    reader = node(workspace, s3.settings(Way(s3, hold).url), "reader")
    ours, theirs = pty.openpty()
    out = os.path.join(workspace.path, "out.db")
    with subprocess.Popen([BIN, "restore", "-c", reader.config, "-o", out], stderr=theirs, env=host_environment()) as process:
        os.close(theirs)
        shown = b""
        while b"fetching backup" not in shown:
            shown += os.read(ours, 4096)
        process.send_signal(signal.SIGINT)
        assert process.wait(PATIENCE) == 1
    with contextlib.suppress(OSError):  # the end of a terminal
        shown += os.read(ours, 4096)
    os.close(ours)
    hold.release()
    assert b"\r\x1b[K[" in shown and b"%" in shown and b"interrupted" in shown and not glob.glob(out + "*"), shown


def verification(workspace):
    """Damage that no listing shows is found, and a new backup replaces it."""
    server = started(workspace)
    server.execute("CREATE TABLE other(v)", db="other.db")
    server.execute("INSERT INTO t VALUES (1)")
    status = server.status()
    found = json.loads(server.run("backup", "--verify", "--json").stdout)
    assert found["index"] >= status["commit_index"] and state(server)["verified_time"], found
    assert found["databases"] == [{"name": each["name"], "digest": each["digest"], "compared_with": "cluster"} for each in status["databases"]]
    folder = os.path.join(server.data_dir, "backup")
    write(server, 2)
    damaged = pieces(folder)[-1]
    write(server, 3)
    spoil(damaged)
    done = server.run("backup", "--verify", check=False)
    assert done.returncode == 4 and os.path.basename(damaged) in done.stderr, done
    wait_until(lambda: state(server)["restorable_lag_ms"] == 0 and not state(server)["error"], "a new backup")
    assert server.run("backup", "--verify").stdout.startswith("ok: ") and restored(server) == "1,2,3"
    assert os.listdir(os.path.join(server.data_dir, "verify-work")) == []
    server.stop()
    assert server.run("backup", "--verify", check=False).returncode not in (0, 4), "no node"


def damage_is_remembered_by_the_store(workspace):
    """By a restarted node, and by a list without any. A restore tries the object all the same."""
    server = node(workspace, {}).start()
    server.execute("CREATE TABLE t AS SELECT 1 v")
    server.run("backup")
    (path,) = glob.glob(os.path.join(server.data_dir, "backup", "full", "*", "databases", "*"))
    shutil.copy(path, server.config + ".whole")
    spoil(path)
    assert server.run("backup", "--verify", check=False).returncode == 4
    server.stop()
    assert "UNUSABLE" in server.run("backup", "--list").stdout and ranges(server) == []
    server.start()
    wait_until(lambda: "backup alarm: unusable backup" in server.run("status").stdout, "the alarm")
    assert state(server)["restorable_time"] is None
    shutil.copy(server.config + ".whole", path)
    assert restored(server) == "1"
    server.run("backup")
    assert not state(server)["error"] and "backups: restorable up to" in server.run("status").stdout
    server.stop()


def verification_finds_what_sqlite_finds(workspace):
    """The cluster's own database is broken: its digest is right, and only integrity_check can tell."""
    server = started(workspace)
    server.execute("INSERT INTO t VALUES (NULL)")
    assert server.run("backup", "--verify").returncode == 0
    script = ".dbconfig defensive off\nPRAGMA writable_schema = ON; UPDATE sqlite_master SET sql = 'CREATE TABLE t(v NOT NULL)';"
    done = sqlite_shell(f".load {EXTENSION}\nSELECT hql_start('{server.config}');\n.open file:hiqlite.db?vfs=hiqlite\n{script}\n")
    assert done.returncode == 0, done
    done = server.run("backup", "--verify", check=False)
    assert done.returncode == 4 and "NULL value in t.v" in done.stderr, done
    server.stop()


def verification_compares_with_the_cluster(workspace):
    """The backup is whole, but of another history: the data directory was rolled back after it."""
    server = node(workspace, {"backup_dir": os.path.join(workspace.path, "kept")}).start()
    server.execute("CREATE TABLE t(v)")
    server.stop()
    shutil.copytree(server.data_dir, server.data_dir + ".old")
    server.start().execute("INSERT INTO t VALUES (1)")
    server.run("backup")
    server.execute("INSERT INTO t VALUES (2)")
    assert "equals the cluster's" in server.run("backup", "--verify").stdout, "by the log, since the database has changed"
    server.run("exec", "SELECT hql_snapshot(), hql_compact()")
    assert "equals the recorded one" in server.run("backup", "--verify").stdout
    server.stop()
    shutil.rmtree(server.data_dir)
    os.rename(server.data_dir + ".old", server.data_dir)
    server.start()
    for value in (3, 4):
        server.execute(f"INSERT INTO t VALUES ({value})")
        done = server.run("backup", "--verify", check=False)
        assert done.returncode == 4 and "but the cluster had" in done.stderr, done
    server.stop()


def verification_on_a_schedule(workspace):
    server = started(workspace, backup_verify_cron="* * * * * *")
    wait_until(lambda: state(server)["verified_time"], "a verification")
    for path in glob.glob(os.path.join(server.data_dir, "backup", "full", "*", "databases", "*")):
        spoil(path)
    wait_until(lambda: 'the alarm "verification" has ended' in server.tail(200), "the alarm and its end")
    assert "verification: full/" in server.tail(200), server.tail()
    wait_until(lambda: not state(server)["error"], "the end of the alarm about the unusable backup")
    server.stop()
    done = node(workspace, {"backup_verify_cron": "often"}).run("check-config", check=False)
    assert done.returncode != 0 and "backup_verify_cron" in done.stderr, done.stderr
    for key, value in (("backup_cron", "0 0 31 2 *"), ("s3_bucket", "s3://b")):
        done = node(workspace, {key: value}).run("check-config")
        assert f"warning: {key}: " in done.stderr, done.stderr


SCENES = scenes(verification, damage_is_remembered_by_the_store, verification_finds_what_sqlite_finds, verification_compares_with_the_cluster,
                verification_on_a_schedule,
                slow=(damage_and_wrong_keys,),
                outside=(beside_compaction, beside_retention, only_what_the_moment_needs, progress_bar_and_interrupt))
