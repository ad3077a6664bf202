"""A data directory of Hiqlite is taken over or refused, and never changed (docs/guides/from-hiqlite.md, "Move your data")."""
import fcntl
import hashlib
import os
import shutil
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from backup_steps import state
from harness import BIN, EXTENSION, PATIENCE, STEADY, Cluster, Server, Workspace, host_environment, scenes, sqlite_shell, wait_until
from harness.hiqlite_files import BACKUP, BLANK, WRITE, fingerprint, make_directory, write_log
from harness.http_client import api, ask
from s3_node import node

TAKE = {"HQL_BACKUP_RESTORE": "local:hiqlite"}
ADVICE = "HQL_BACKUP_RESTORE=local:hiqlite"


def rows(server: Server, db: str = "hiqlite.db") -> str:
    return str(wait_until(lambda: server.execute("SELECT group_concat(v) FROM t", db, check=False).stdout.strip(), "the rows"))


def command(*words: str, cwd: str | None = None, **env: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run([BIN, *words], capture_output=True, text=True, cwd=cwd, env=host_environment(**env), stdin=subprocess.DEVNULL,
                          timeout=PATIENCE, check=False)


def refused(server: Server, *texts: str, **env: str) -> None:
    for name in ("serve", "check-config"):
        done = command(name, "-c", server.config, cwd=None, **env)
        assert done.returncode != 0 and all(text in done.stderr for text in texts), (name, texts, done.stderr)


def stop_when_noted(server: Server) -> None:
    wait_until(Path(server.data_dir, "hiqlite-position").exists, "the note")
    server.stop()


def no_entry_point_starts_empty(workspace: Workspace) -> None:
    server = node(workspace, {})
    make_directory(server.data_dir, 2)
    Path(workspace.path, "1_a.sql").write_text("CREATE TABLE a(b)")
    before = fingerprint(server.data_dir)
    refused(server, ADVICE, server.data_dir)
    refused(server, ADVICE, HQL_BACKUP_RESTORE="latest_or_empty")
    for words in (["export", "-o", f"{workspace.path}/out.db"], ["migrate", workspace.path], ["import", f"{workspace.path}/1_a.sql"]):
        done = server.run(*words, check=False)
        assert done.returncode != 0 and ADVICE in done.stderr, (words, done.stderr)
    assert ADVICE in sqlite_shell(f".load {EXTENSION}\nSELECT hql_start('{server.config}');\n").stderr
    opened = sqlite_shell(f".load {EXTENSION}\n.open file:hiqlite.db?vfs=hiqlite\n", env=host_environment(HQL_DATA_DIR=server.data_dir))
    assert ADVICE in opened.stderr, opened.stderr
    assert fingerprint(server.data_dir) == before and sorted(os.listdir(server.data_dir)) == ["logs", "state_machine"]


def found_where_hiqlite_has_it(workspace: Workspace) -> None:
    """Its default is ./data, and a relative data_dir is in the current directory."""
    old, config = os.path.join(workspace.path, "data"), Path(workspace.path, "etc", "node.toml")
    make_directory(old, 2)
    config.parent.mkdir()
    for env in ({}, TAKE):
        assert f"HQL_DATA_DIR={old}" in command("serve", cwd=workspace.path, **env).stderr, env
    for text in ("", 'data_dir = "data"', f'data_dir = "{old}/inside"'):
        config.write_text(text)
        assert ADVICE in command("check-config", "-c", str(config), cwd=workspace.path).stderr, text
    Path(workspace.path, "node.toml").write_text('defaults = "hiqlite"')
    assert f"HQL_DATA_DIR={old}" in command("check-config", "-c", f"{workspace.path}/node.toml", cwd=str(config.parent)).stderr
    config.write_text(f'data_dir = "{workspace.path}/elsewhere"')
    assert command("check-config", "-c", str(config), cwd=workspace.path).returncode == 0
    program = f".load {EXTENSION}\n.open file:hiqlite.db?vfs=hiqlite\nSELECT sum(v) FROM t;"
    assert sqlite_shell(program, env=host_environment(HQL_DATA_DIR=old, **TAKE)).stdout == "3\n"


def taken_over_once(workspace: Workspace) -> None:
    """Entries that change no database do not count as writes. The setting may stay or go, until Hiqlite writes again."""
    server = node(workspace, {})
    make_directory(server.data_dir, 2, log=[WRITE, WRITE, BLANK, BACKUP])
    before = fingerprint(server.data_dir)
    assert rows(server.start(**TAKE)) == "1,2"
    server.execute("INSERT INTO t VALUES ('new')")
    stop_when_noted(server)
    for env in (TAKE, {}):
        assert rows(server.start(**env)) == "1,2,new"
        server.stop()
    assert fingerprint(server.data_dir) == before
    make_directory(server.data_dir, 5)
    refused(server, "Hiqlite has written", "hiqlite-position", **TAKE)
    again = node(workspace, {}, "n/again").start(**TAKE)
    assert rows(again) == "1,2,3,4,5"
    again.stop()
    os.remove(os.path.join(server.data_dir, "hiqlite-position"))
    assert rows(server.start()) == "1,2,new" and "which is not used" in server.tail()


def incomplete_is_refused(workspace: Workspace) -> None:
    server = node(workspace, {})
    old = Path(server.data_dir)
    file = make_directory(server.data_dir, 2, log=[WRITE, WRITE, WRITE, BLANK, BLANK])
    for env in ({}, TAKE, {"HQL_BACKUP_RESTORE": f"file:{file}"}):
        refused(server, "has entry 2 of its log, which goes on to entry 3", **env)
    shutil.rmtree(old / "logs")
    make_directory(server.data_dir, 2, voters=3)
    refused(server, "start 2 or more `nodes`", **TAKE)
    make_directory(server.data_dir, 2)
    (old / "logs" / "0000000000000002.wal").write_bytes(b"HQL_WAL\2" + bytes(100))
    refused(server, "0000000000000002.wal is damaged", **TAKE)
    (old / "state_machine" / "lock").touch()
    with open(old / "logs" / "lock.hql", "wb") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        refused(server, "still runs", **TAKE)
    refused(server, "not shut down cleanly", "file:COPY/", **TAKE)
    shutil.copytree(file.parent, Path(workspace.path, "copy"))
    assert rows(server.start(HQL_BACKUP_RESTORE=f"file:{workspace.path}/copy/hiqlite.db")) == "1,2"
    assert "may be newer" in server.tail()


def other_name_and_no_wal(workspace: Workspace) -> None:
    server = node(workspace, {}, "a %41?#")
    make_directory(server.data_dir, 1, name="app.db", in_wal=False)
    before = fingerprint(server.data_dir)
    refused(server, ADVICE, "HQL_FILENAME_DB=app.db")
    refused(server, "HQL_FILENAME_DB=app.db", **TAKE)
    assert rows(server.start(HQL_FILENAME_DB="app.db", **TAKE), "app.db") == "1"
    assert fingerprint(server.data_dir) == before


def only_caches(workspace: Workspace) -> None:
    server = node(workspace, {})
    refused(server, "there is no data directory of Hiqlite", **TAKE)
    write_log(Path(server.data_dir, "logs_cache"), [WRITE])
    refused(server, "only caches", ADVICE)
    stop_when_noted(server.start(**TAKE))
    server.start().execute("CREATE TABLE t(v)")


def imports_leave_it_untouched(workspace: Workspace) -> None:
    server, old = node(workspace, {}).start(), os.path.join(workspace.path, "old")
    file = make_directory(old, 2)
    os.remove(f"{file}-shm")
    before = fingerprint(old)
    server.run("import", "--db", "a.db", str(file))
    assert server.run("shell", "a.db", f"SELECT hql_import('{file}', 'b.db') > 0").stdout == "1\n"
    assert (rows(server, "a.db"), rows(server, "b.db"), fingerprint(old)) == ("1,2", "1,2", before)
    write_log(Path(old, "logs"), [WRITE] * 3)
    assert "goes on to entry 3" in server.run("import", "--db", "c.db", str(file), check=False).stderr


def its_migrations_go_on(workspace: Workspace) -> None:
    """It hashes the bytes of a file, whatever they are, follows links, and has an index of its log in `ts`."""
    files = {"01_a b.sql": b"CREATE TABLE a(x);\r\n-- mixed\n", "2_.sql": b"", "3_c_d.sql": b"-- \xff\x81\nSELECT 1"}
    server, folder = node(workspace, {}), Path(workspace.path, "migrations")
    folder.mkdir()
    sql = ""
    for number, (name, text) in enumerate(files.items(), 1):
        Path(workspace.path, name).write_bytes(text)
        (folder / name).symlink_to(f"../{name}")
        sql += f"INSERT INTO _migrations VALUES ({number}, '{name.split('_', 1)[1][:-4]}', 7, '{hashlib.sha256(text).hexdigest()}');"
    make_directory(server.data_dir, 1, sql=sql)
    rows(server.start(**TAKE))
    (folder / "4_new.sql").write_text("INSERT INTO t VALUES ('migrated')")
    assert "; leave the file as it is" in server.run("migrate", str(folder)).stderr
    assert rows(server) == "1,migrated"
    (folder / "2_.sql").write_text("SELECT 2")
    assert "was applied with another text" in server.run("migrate", str(folder), check=False).stderr


def waits_with(server: Server, text: str) -> None:
    wait_until(lambda: text in state(server)["error"], text)
    assert ask(api(server), "/ready")[0] == 503
    waited = server.run("status", "--wait", "healthy", "--timeout", "200", check=False)
    assert waited.returncode != 0, waited.stdout
    assert "clients wait for backup_restore" in server.run("status").stdout


def newest_of_three_is_taken(workspace: Workspace) -> None:
    """Two nodes are a quorum, and know of a write that only the third has applied. Meanwhile a program attaches, and is refused as the owner."""
    cluster = Cluster(workspace, 3)
    one, two, three = cluster.servers
    for server, applied, logged in ((one, 1, 1), (two, 2, 3), (three, 3, 3)):
        make_directory(server.data_dir, applied, log=[WRITE] * logged, voters=3)
    before = [fingerprint(server.data_dir) for server in cluster.servers]
    os.rename(three.data_dir, three.data_dir + ".away")
    cluster.start(**TAKE)
    waits_with(one, "no node has all writes so far; start node 3")
    assert sqlite_shell(f".load {EXTENSION}\nSELECT hql_start('{two.config}');\n").stdout == "2\n"
    three.stop()
    shutil.copytree(three.data_dir + ".away", three.data_dir, dirs_exist_ok=True)
    two.stop()
    refused(two, ADVICE)
    two.start(**TAKE)
    cluster.leader()
    three.start(**TAKE)
    assert [rows(server) for server in cluster.servers] == ["1,2,3"] * 3
    one.execute("INSERT INTO t VALUES ('new')")
    cluster.stop()
    assert [fingerprint(server.data_dir) for server in cluster.servers] == before
    shutil.rmtree(three.data_dir)
    assert [rows(server) for server in cluster.start(**TAKE).servers] == ["1,2,3,new"] * 3


def equal_directories_keep_their_leader(workspace: Workspace) -> None:
    """Each node could restore. A transfer of leadership voids the reports, so nodes that all ask for one would never finish."""
    cluster = Cluster(workspace, 3, STEADY)
    for server in cluster.servers:
        make_directory(server.data_dir, 2, voters=3)
    cluster.start(**TAKE).wait_healthy()
    for server in cluster.servers:
        assert server.execute("SELECT group_concat(v) FROM t").stdout == "1,2\n"
        assert "transferring leadership" not in server.tail(1000)


def one_directory_of_three_proves_nothing(workspace: Workspace) -> None:
    """Nor does a report from before Hiqlite ran again."""
    cluster = Cluster(workspace, 3)
    one, two, three = cluster.servers
    make_directory(one.data_dir, 1, voters=3)
    cluster.start(**TAKE)
    waits_with(one, "too few nodes")
    cluster.stop()
    make_directory(one.data_dir, 2, voters=3)
    make_directory(two.data_dir, 1, voters=3)
    two.start(**TAKE)
    three.start(**TAKE)
    waits_with(two, "too few nodes")
    one.start(**TAKE)
    assert [rows(server) for server in cluster.servers] == ["1,2"] * 3


SCENES = scenes(no_entry_point_starts_empty, found_where_hiqlite_has_it, taken_over_once, incomplete_is_refused, other_name_and_no_wal, only_caches,
                imports_leave_it_untouched, its_migrations_go_on,
                slow=(newest_of_three_is_taken, equal_directories_keep_their_leader, one_directory_of_three_proves_nothing))
