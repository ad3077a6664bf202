"""Every clean-up removes our own leftovers and nothing else, also where a foreign name is nearly one of ours."""
import datetime
import http.client
import json
import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "cluster"))
from harness import EXTENSION, PATIENCE, Server, scenes, sqlite_shell, wait_until  # noqa: E402
from harness.s3 import BUCKET, S3  # noqa: E402

OLD = "20200101T000000000Z-1"
CRASHED = "20200102T000000000Z-1"
HEX = "00000000000000ff"


def plant(folder, names):
    for name in names:
        os.makedirs(os.path.dirname(os.path.join(folder, name)), exist_ok=True)
        with open(os.path.join(folder, name), "w", encoding="utf-8") as file:
            file.write(name)


def present(folder, names):
    return [name for name in names if os.path.lexists(os.path.join(folder, name))]


def node(workspace, **keys):
    config = os.path.join(workspace.path, "node.toml")
    with open(config, "w", encoding="utf-8") as file:
        file.writelines(f"{key} = {json.dumps(value)}\n" for key, value in {"data_dir": "data", "wal_size": "1MiB", **keys}.items())
    return Server(config, os.path.join(workspace.path, "data"), 1)


def retention(server, put, has):
    """`put(key, text)` and `has(key)` reach the store. An expired backup, a crashed one and an old piece of the log must go."""
    server.start()
    server.execute("CREATE TABLE t(a)")
    first = server.run("backup").stdout.strip()
    with open(os.path.join(server.data_dir, "backup", "full", first, "manifest.json"), encoding="utf-8") as file:
        manifest = json.load(file)
    log = "log/" + manifest["cluster"]
    piece = "0000000000000001-0000000000000001.zst"
    ours = [f"full/{OLD}/shared.zst", f"full/{OLD}/databases/hiqlite.db.zst", f"full/{CRASHED}/shared.zst", f"{log}/{piece}"]
    foreign = ["full/1.dump", "full/2019-12-31/other-system.dump", "full/zz/manifest.json", "full/2019/manifest.json", "full/2019/shared.zst",
               f"full/{OLD}.keep/shared.zst", "full/20200101T000000000Z-01/shared.zst", "full/20200101T000000Z-1/shared.zst",
               f"full/{OLD}/notes.txt", f"full/{OLD}/shared.zst.bak", f"full/{OLD}/databases/hiqlite.db", f"full/{OLD}/databases/x/a.zst",
               f"full/{CRASHED}/x/manifest.json", f"full/{first}/notes.txt", f"{log}/1-1.zst", f"{log}/{piece}.bak", f"{log}/kept/{piece}",
               "backup_node_1_1704153600.sqlite"]
    for key in ours + foreign:
        put(key, "x")
    put(f"full/{OLD}/manifest.json", json.dumps({**manifest, "id": OLD, "made_us": 1}))
    server.execute("INSERT INTO t VALUES (1)")  # beside backups of its own index, the old one would still serve the time up to them
    server.run("backup")
    assert server.status()["backup"]["error"] == ""
    assert not [key for key in [*ours, f"full/{OLD}/manifest.json"] if has(key)]
    assert "HQL_NOT_FOUND" in server.execute("SELECT hql_backup_delete('2019')", check=False).stderr
    server.run("restore", "-o", os.path.join(os.path.dirname(server.config), "restored.db"))
    server.execute(f"SELECT hql_backup_delete('{first}')")
    assert not has(f"full/{first}/shared.zst")
    assert not [key for key in foreign if not has(key)]
    server.stop()


def backup_folder(workspace):
    server = node(workspace)
    folder = os.path.join(server.data_dir, "backup")
    os.makedirs(folder + "/full/empty")
    os.symlink("nowhere", folder + "/full/latest")

    def put(key, text):
        plant(folder, [key])
        with open(os.path.join(folder, key), "w", encoding="utf-8") as file:
            file.write(text)
    retention(server, put, lambda key: os.path.exists(os.path.join(folder, key)))
    assert len(present(folder, ["full/empty", "full/latest"])) == 2


def bucket(workspace):
    s3 = S3(workspace)

    def put(key, text):
        assert s3.ask("PUT", key, text.encode())[0] == 200
    retention(node(workspace, s3_url=s3.url, s3_bucket=BUCKET, s3_key=s3.key, s3_secret=s3.secret), put, lambda key: s3.ask("GET", key)[0] == 200)


def data_directory(workspace):
    """The data directory may be a folder in which the user keeps other things."""
    server = node(workspace, listen_addr_api="127.0.0.1:0")
    server.start()
    server.execute("CREATE TABLE t(a)")
    server.stop()
    ours = ["http-copy-12", "http-copy-12-wal", "log/900.tmp", "log/901.free", "log/room.tmp", f"shared/{HEX}", f"shared/{HEX}.tmp",
            f"past/a.db-{HEX}.past", f"past/{HEX}/.7", "backup-work/.7.zst", "restore-work/.7-wal", "begin-work/.shared", "changes/feed-90/.7",
            "changes/standby/gone.db/.7", "changes/standby/gone.db/state"]
    foreign = ["http-copy-notes", "http-copy-12.sql", "http-copy-012", "log/app.tmp", "log/1.log.tmp", "log/disk.free", "log/007.tmp", "log/12",
               "shared/report.pdf", f"shared/{HEX}.bak", f"shared/{HEX.upper()}", "past/a.past", "past/2019/.7", f"past/{HEX[::-1]}/notes",
               *(f"past/{year}.db" for year in range(2000, 2020)), "backup-work/7", "backup-work/x/.7", "restore-work/hiqlite.db",
               "begin-work/.7.sql", "changes/feed-back/.7", "changes/feed-91", "changes/feed-1/notes", "changes/standby/notes.txt",
               "changes/standby/old/notes", "changes/standby/hiqlite.db/notes"]
    plant(server.data_dir, ours + foreign)
    server.start()
    server.execute("SELECT hql_counter_add('c', 1)")
    name = server.run("backup").stdout.strip()
    server.execute(f"""SELECT hql_restore('{name}', '{{"as": "again.db"}}')""")
    stream = http.client.HTTPConnection(server.status()["api_addr"], timeout=PATIENCE)
    stream.request("GET", "/changes")
    assert stream.getresponse().status == 200
    wait_until(lambda: not present(server.data_dir, ours), "the leftovers to go")
    stream.close()
    server.stop()
    now = datetime.datetime.now(datetime.UTC).strftime("%Y-%m-%dT%H:%M:%S.%fZ")
    past = sqlite_shell(f".load {EXTENSION}\nSELECT hql_start('{server.config}');\n"
                        f".open file:hiqlite.db?vfs=hiqlite&at={now}\nSELECT count(*) FROM t;\n")
    assert past.stdout.split() == ["1", "0"], past
    assert present(server.data_dir, foreign) == foreign, set(foreign) - set(present(server.data_dir, foreign))


SCENES = scenes(backup_folder, data_directory, outside=(bucket,))
