"""Backups on bad days (backup-restore.md): a full disk, lines that break, keys that expire, wrong clocks, servers that answer with half of it. The
error says what to do, no half backup counts, writers notice nothing, and the next backup works. Nothing tells a secret."""
import glob
import http.client
import json
import os
import sys
import threading
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import PATIENCE, Server, read_plain, scenes, wait_until  # noqa: E402
from harness.s3 import S3, Way  # noqa: E402
from harness.small_disk import SmallDisk  # noqa: E402

MANY = 1200  # objects; a server lists 1000 at once
SMALL_DISK = "192m"


def node(workspace, name, server=None, url=None, **values):
    config = os.path.join(workspace.path, name + ".toml")
    data = os.path.join(workspace.path, name)
    keys = {"data_dir": data, "listen_addr_api": "none"}
    if server is not None:
        keys.update(server.settings(url))
    with open(config, "w", encoding="utf-8") as file:
        for key, value in {**keys, **values}.items():
            file.write(f"{key} = {json.dumps(value)}\n")
    return Server(config, keys["data_dir"] if "data_dir" not in values else values["data_dir"], 1)


def fill(server, rows=18000):
    numbers = f"WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n LIMIT {rows})"
    server.execute(f"CREATE TABLE t AS {numbers} SELECT i, randomblob(1000) b FROM n")


def backups(server):
    return [(row["id"], row["target"]) for row in json.loads(server.run("backup", "--list", "--json").stdout)]


def restored(server, *words):
    path = server.config + ".db"
    server.run("restore", "-o", path, "--integrity-check", *words)
    rows = read_plain(path, "SELECT count(*) FROM t")
    os.remove(path)
    return int(rows[0])


def refused(server, *words):
    done = server.run(*words, check=False)
    assert done.returncode != 0, done.stdout
    return done.stderr


def tells_nothing(server, *texts):
    """Neither a log nor an error has the secret, or a signature."""
    with open(server.log_path, encoding="utf-8", errors="replace") as log:
        told = "\n".join([log.read(), *texts, json.dumps(server.status())])
    with open(server.config, encoding="utf-8") as config:
        secret = next(line.split('"')[1] for line in config if line.startswith("s3_secret"))
    for word in ("AWS4-HMAC", "Signature=", *([secret] if len(secret) > 10 else [])):
        assert word not in told, word


def every_request_breaks(workspace):
    """Each part, each question and each answer is cut in the middle once. Then each answer is half of it, and says that this is all."""
    s3 = S3(workspace)
    for trouble in ("cut request", "cut answer", "short answer"):
        way = Way(s3, lambda request, trouble=trouble: trouble if request.first and (request.length or trouble != "cut request") else None)
        server = node(workspace, "n", s3, way.url).start()
        if not backups(server):
            fill(server)
        name = server.run("backup").stdout.strip()
        assert (name, "s3") in backups(server)
        assert way.meddled >= 5, (trouble, way.meddled)
        server.stop()
        way.seen.clear()
        assert restored(server, "--id", name) == 18000
        assert restored(server) == 18000
        tells_nothing(server)


def half_of_the_newest(workspace):
    """The server has only half of the newest manifest: a restore does not silently take the one before it."""
    s3 = S3(workspace)
    server = node(workspace, "n", s3).start()
    fill(server, 10)
    first = server.run("backup").stdout.strip()
    server.execute("INSERT INTO t SELECT * FROM t")
    last = server.run("backup").stdout.strip()
    server.stop()
    manifest = s3.ask("GET", f"full/{last}/manifest.json")[1]
    assert s3.ask("PUT", f"full/{last}/manifest.json", manifest[: len(manifest) // 2])[0] == 200
    text = refused(server, "restore", "-o", server.config + ".no")
    assert last in text and f"--id {first}" in text, text
    assert restored(server, "--id", first) == 10
    assert not glob.glob(server.config + ".no*")


def keys_that_expire(workspace):
    """In the middle of a backup. The folder has it all the same, and the error says so."""
    s3 = S3(workspace)
    expired = threading.Event()
    body = b"<Error><Code>ExpiredToken</Code><Message>The provided token has expired.</Message></Error>"
    answer = b"HTTP/1.1 400 Bad Request\r\nContent-Type: application/xml\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body)

    def rule(request):
        if "partNumber=2" in request.path:
            expired.set()
        return answer if expired.is_set() else None
    way = Way(s3, rule)
    server = node(workspace, "n", s3, way.url).start()
    fill(server, 40000)
    text = refused(server, "backup")
    assert "ExpiredToken" in text and "s3_key" in text and "is complete, but only in folder" in text, text
    assert "ExpiredToken" in server.status()["backup"]["error"]
    server.stop()
    tells_nothing(server, text)
    assert restored(server, "--from", "local") == 40000
    server = node(workspace, "n", s3)
    text = refused(server, "restore", "-o", server.config + ".no")
    assert "has no backup" in text, text
    server.start()
    name = server.run("backup").stdout.strip()
    assert [target for each, target in backups(server) if each == name] == ["local", "s3"], backups(server)
    name = server.run("exec", "SELECT hql_backup(json_object('target', 's3'))").stdout.strip()
    assert [target for each, target in backups(server) if each == name] == ["s3"], backups(server)
    assert server.run("exec", "SELECT DISTINCT target FROM hql_backups('s3')").stdout.strip() == "s3"
    server.stop()


def wrong_clock(workspace):
    """The clock of the node is two hours ahead. The server refuses such signatures; the node follows the clock of the server, and says so."""
    s3 = S3(workspace)
    server = node(workspace, "n", s3)
    server.start(LD_PRELOAD="/usr/$LIB/faketime/libfaketime.so.1", HQL_NO_DEEPBIND="1", FAKETIME="+2h", FAKETIME_DONT_FAKE_MONOTONIC="1")
    fill(server, 100)
    name = server.run("backup").stdout.strip()
    assert (name, "s3") in backups(server)
    server.stop()
    assert "ahead of that of the server" in server.tail(1000), server.tail()
    assert restored(server) == 100


def thousands_of_objects(workspace):
    """More backups than a server lists at once, and what others have left. All of that goes with the next backup."""
    s3 = S3(workspace)
    server = node(workspace, "n", s3, backup_keep_days=1).start()
    fill(server, 10)
    name = server.run("backup").stdout.strip()
    with open(os.path.join(server.data_dir, "backup", "full", name, "manifest.json"), encoding="utf-8") as file:
        manifest = json.load(file)
    line = http.client.HTTPConnection("127.0.0.1", s3.port, timeout=PATIENCE)
    day = 86_400
    taken = [1_577_836_800 + number * day for number in range(MANY)]  # from 2020 on; retention reads the time in the id
    ids = [time.strftime("%Y%m%dT000000000Z-1", time.gmtime(each)) for each in taken]
    count = MANY - 20
    for number in range(count, MANY):
        assert s3.ask("PUT", f"full/{ids[number]}/shared.zst", b"x", line)[0] == 200
    for number in range(count):
        manifest["id"] = ids[number]
        manifest["made_us"] = taken[number] * 1_000_000
        assert s3.ask("PUT", f"full/{manifest['id']}/manifest.json", json.dumps(manifest).encode(), line)[0] == 200
    began = time.monotonic()
    assert len(backups(server)) == count + 2
    listed = time.monotonic()
    assert restored(server) == 10
    found = time.monotonic()
    server.run("backup")
    gone = time.monotonic()
    print(f"{count} backups, {MANY} objects: listed in {listed - began:.1f} s, the newest found in {found - listed:.1f} s, "
          f"old ones gone in {gone - found:.1f} s")
    assert len([row for row in backups(server) if row[1] == "s3"]) == 2, "those of the last day"
    assert s3.ask("GET", f"full/{ids[-1]}/shared.zst")[0] == 404
    server.stop()


def full_disk(workspace):
    """A disk without room for another backup, or for a restore: refused at once, writers go on, and there is room again afterwards."""
    disk = SmallDisk(os.path.join(workspace.path, "disk"), SMALL_DISK)
    try:
        server = node(workspace, "n", data_dir=os.path.join(disk.path, "data"), wal_size="256KiB").start()
        fill(server)
        ended, failures, written = threading.Event(), [], [0]

        def write():
            while not ended.is_set():
                done = server.execute(f"UPDATE t SET b = randomblob(1000) WHERE i = {written[0] % 18000 + 1}", check=False)
                if done.returncode != 0:
                    failures.append(done.stderr)
                written[0] += 1
        writer = threading.Thread(target=write, daemon=True)
        writer.start()
        made = []
        while (done := server.run("backup", check=False)).returncode == 0:
            made.append(done.stdout.strip())
            assert len(made) < 10, "the disk is larger than thought"
        assert made and "HQL_FULL" in done.stderr and "MiB" in done.stderr and "make room" in done.stderr, done.stderr
        room = os.statvfs(disk.path)
        with open(os.path.join(disk.path, "filler"), "wb") as file:
            os.posix_fallocate(file.fileno(), 0, max(1, room.f_bavail * room.f_bsize - (70 << 20)))
        text = refused(server, "exec", "SELECT hql_restore(NULL, '{\"as\":\"copy.db\"}')")
        assert "HQL_FULL" in text and "make room" in text, text
        assert [name for name, _ in backups(server)] == made, "no half backup counts"
        count = written[0]
        wait_until(lambda: written[0] > count + 3, "the writer to go on")
        disk.free()
        for name in made:
            server.run("exec", f"SELECT hql_backup_delete('{name}')")
        made = [server.run("backup").stdout.strip()]
        ended.set()
        writer.join()
        assert not failures, failures[0]
        # Neither does a restore by hand leave anything.
        disk.fill()
        text = refused(server, "restore", "-o", os.path.join(disk.path, "out.db"))
        assert "No space left" in text and glob.glob(os.path.join(disk.path, "out.db*")) == [], text
        disk.free()
        assert restored(server) == 18000
        print(f"{written[0]} writes meanwhile")
        server.stop()
    finally:
        disk.unmount()


SCENES = scenes(slow=(full_disk,), outside=(half_of_the_newest, keys_that_expire, wrong_clock), soak=(every_request_breaks, thousands_of_objects))
