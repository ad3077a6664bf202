"""Stored data opens whole: the data directories and backups that earlier releases wrote (golden/, made by write_fixtures.py).

The judge is the stock sqlite3 shell. It runs the acknowledged statements on a plain database, and compares that with the files of each node.
"""
import contextlib
import functools
import glob
import hashlib
import json
import os
import signal
import socket
import struct
import subprocess
import sys
import tarfile
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "cluster"))
from harness import BIN, PATIENCE, STEADY, free_ports, host_environment, scenes, sqlite_shell, wait_until  # noqa: E402
from harness.grown import ask_tls  # noqa: E402
from write_fixtures import FIRST_PORT, GOLDEN, call, grown_address, join, write_grown_node, write_nodes  # noqa: E402

RELEASES = ("1", "2", "2-8d6e4a2", "3", "3-52a0b24", "3-0.5")  # as the golden files are named (write_fixtures.py)
WITH_TOKENS = RELEASES[5:]
FAKED_CLOCK = {"LD_PRELOAD": "/usr/$LIB/faketime/libfaketime.so.1", "HQL_NO_DEEPBIND": "1", "FAKETIME_DONT_FAKE_MONOTONIC": "1"}
CONTENT = ".sha3sum --schema"
WAIT_MS = str(int(PATIENCE * 1000))


def unpack(folder, name):
    with tarfile.open(os.path.join(GOLDEN, name + ".tar.xz")) as archive:
        archive.extractall(folder)
    with open(os.path.join(folder, "expected.json")) as file:
        return json.load(file)


def nodes_of(folder, name):
    """The servers of a fixture, at other addresses than those in its log; and what it must contain."""
    expected = unpack(folder, name)
    count = len(glob.glob(os.path.join(folder, "data?")))
    return write_nodes(folder, count, free_ports(count), more="kv_file = true\n" + (STEADY if count > 1 else "")), expected


@functools.cache
def content_after(script):
    judged = sqlite_shell(f"{script}{CONTENT}\n", "-bail")
    assert judged.returncode == 0 and judged.stdout, judged.stderr
    return judged.stdout


def assert_content(path, statements):
    found = sqlite_shell(f".timeout {WAIT_MS}\nPRAGMA integrity_check;\n{CONTENT}\n", "-bail", f"file:{path}?mode=ro")
    expected = "ok\n" + content_after("".join(f"{sql};\n" for sql in statements))
    assert found.stdout == expected, f"{path} has not the content of the acknowledged statements: {found.stdout} {found.stderr}"


def assert_whole(servers, expected):
    """Every node has every database and no other, and has put nothing aside."""
    for server in servers:
        server.run("status", "--wait", "healthy", "--timeout", WAIT_MS)
    index = max(wait_until(server.status, "a status")["commit_index"] for server in servers)
    for server in servers:
        queries = {f"SELECT hql_wait_index({index}, {WAIT_MS}) > 0": "1", **expected["queries"]}
        assert call(server, ";".join(queries)) == list(queries.values())
        rows = wait_until(server.status, f"the status of node {server.node_id}")["databases"]
        assert {row["name"]: row["state"] for row in rows} == dict.fromkeys(expected["databases"], "ok"), rows
        for name, statements in expected["databases"].items():
            assert_content(server.file(name), statements)
        assert not os.path.exists(server.file("dropped.db"))
        assert glob.glob(os.path.join(server.data_dir, "**", "*aside*"), recursive=True) == []


def write(server, expected):
    sql = "INSERT INTO t(v) VALUES ('after the upgrade')"
    server.execute(sql, "app.db", timeout_ms=WAIT_MS)
    expected["databases"]["app.db"].append(sql)


def start(servers):
    for server in servers:
        server.start()


def program(*words, **env):
    return subprocess.run([BIN, *words], capture_output=True, text=True, env=host_environment(**env), timeout=4 * PATIENCE)


def files_of(server):
    """What the node stores, without the files that say who runs it."""
    paths = glob.glob(os.path.join(server.data_dir, "**"), recursive=True)
    passing = ("lock", "node.json", "paths", "paths.mark", "reserve", "server", "server.protection", "users", "writers")
    hashes = {}
    for path in paths:
        if os.path.isfile(path) and os.path.basename(path) not in passing:
            with open(path, "rb") as file:
                hashes[path] = hashlib.sha256(file.read()).hexdigest()
    return hashes


def opens_whole(workspace, name):
    servers, expected = nodes_of(workspace.path, name)
    # Without the former leader first: its last entry was not acknowledged, and the others must have all that was.
    first = [server for server in servers if server.node_id != expected.get("leader")]
    start(first)
    write(first[0], expected)
    start(server for server in servers if server not in first)
    assert_whole(servers, expected)
    for server in servers:
        server.kill()
    start(servers)
    write(servers[-1], expected)
    assert_whole(servers, expected)
    for server in servers:
        wait_until(lambda server=server: (now := server.status())["cluster_format"] == now["format"], "the newest format")
    for server in servers:
        server.stop()
        assert "format 1" not in server.run("verify").stdout


def take_turn_at_grown_addresses():
    """The returned socket keeps other tests, also those of another checkout, from the addresses of the grown fixtures."""
    name = socket.socket(socket.AF_UNIX)

    def is_taken():
        with contextlib.suppress(OSError):
            name.bind("\0hiqlite-test-grown-fixture")
        return name.getsockname()
    wait_until(is_taken, "the addresses of the grown fixtures", 5 * PATIENCE)
    return name


def grown_cluster_goes_on(workspace, name):
    """Members, addresses, secrets and tokens are only in the data directories. The nodes run on the day on which the token was issued."""
    expected = unpack(workspace.path, name)
    *servers, new = (write_grown_node(workspace.path, number, "kv_file = true\n") for number in (1, 2, 3, 4))
    with take_turn_at_grown_addresses(), contextlib.ExitStack() as stack:
        stack.callback(workspace.end_servers)
        for server in servers:
            server.start(**FAKED_CLOCK, FAKETIME=f"{expected['issued_at'] - int(time.time()):+d}")
        write(servers[2], expected)
        assert_whole(servers, expected)
        for server in servers:
            status = server.status()
            assert status["raft_tls"] and [(each["id"], each["role"]) for each in status["members"]] == [(n, "voter") for n in (1, 2, 3)], status
            assert [ask_tls(grown_address(server.node_id, FIRST_PORT + 100), each) for each in (expected["password"], "")] == [200, 401]
        refused = new.run("serve", "--token", expected["revoked_token"], "--address", grown_address(4), check=False, timeout=PATIENCE)
        assert refused.returncode != 0 and "was revoked" in refused.stderr, refused
        join(new, expected["valid_token"])
        write(new, expected)
        wait_until(lambda: call(new, "SELECT hql_kv_get('early')") == ["kept early"], "the key-value store of the new node")
        assert_whole([*servers, new], expected)


def fixture_test(name, check=opens_whole):
    def test(workspace):
        check(workspace, name)
    test.__name__ = name.replace("-", "_").replace(".", "_")
    return test


def format1_is_verified_and_dumped_unchanged(workspace):
    (server,), _ = nodes_of(workspace.path, "format1-one-stopped")
    before = files_of(server)
    assert "format 1; the next start of the node migrates" in server.run("verify").stdout
    dump = server.run("dump").stdout
    for part in ("log format=1", '"app.db" created_term=', 'sums "large.db" generation=', "kind=data", "    first id="):
        assert part in dump, part
    assert "BAD" not in dump and "DAMAGED" not in dump and "HQL_CORRUPT" not in dump
    assert program("verify", os.path.join(server.data_dir, "log")).returncode == 0
    assert files_of(server) == before


def killed_in_each_step(workspace):
    """Real kills before the commit and after it. migration_test.cc cuts the power at every operation."""
    (server,), expected = nodes_of(workspace.path, "format1-one-killed")
    for fault in ("env.write:kill:3", "env.remove:kill:3", "env.rename:kill:2"):
        assert program("serve", "-c", server.config, HQL_FAULT=fault).returncode == -signal.SIGKILL, fault
        assert glob.glob(os.path.join(server.data_dir, "log", "*.migrated")), f"{fault} came after the migration"
    server.start()
    assert_whole([server], expected)


def damage_log(server):
    """Two blocks in a row, at the beginning of the second segment."""
    with open(sorted(glob.glob(os.path.join(server.data_dir, "log", "*.seg")))[1], "r+b") as segment:
        segment.seek(8192)
        segment.write(b"\xa5" * 8192)


def damaged_log_of_one_node_is_refused(workspace):
    (server,), _ = nodes_of(workspace.path, "format1-one-killed")
    damage_log(server)
    before = files_of(server)
    assert server.run("verify", check=False).returncode == 4
    done = server.run("serve", check=False)
    assert done.returncode == 4 and "was not migrated: the log is damaged" in done.stderr and "hql_import" in done.stderr, done.stderr
    assert files_of(server) == before


def damaged_log_of_a_member_is_repaired(workspace):
    servers, expected = nodes_of(workspace.path, "format1-three-stopped")
    damage_log(servers[0])
    start(servers)
    kept = glob.glob(os.path.join(servers[0].data_dir, "log", "*.aside-format1"))
    assert kept and "its segments are kept" in servers[0].tail(1000)
    for path in kept:
        os.remove(path)
    write(servers[1], expected)
    assert_whole(servers, expected)


def crc32c(data, crc=0):
    crc ^= 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ 0x82F63B78 * (crc & 1)
    return crc ^ 0xFFFFFFFF


def newer_files_are_refused(workspace):
    """Each file that has a version, with a later one and a valid checksum. The node is a member, so damage would make it set its data aside."""
    def identity(data):
        data[5:8] = b"099"
        struct.pack_into("<I", data, 24, crc32c(data[:24]))

    def meta(data):
        data[24] = 99
        struct.pack_into("<I", data, 20, crc32c(data[24:24 + struct.unpack_from("<I", data, 16)[0]], crc32c(data[:20])))

    def segment(data):
        data[8] = 99
        struct.pack_into("<I", data, 0, crc32c(data[4:4096]))

    def sums(data):
        data[4096 + 8] = 99
        struct.pack_into("<I", data, 4096 + 104, crc32c(data[4096:4096 + 104]))

    def shared(data):
        data[4] = 129
        struct.pack_into("<I", data, 16, crc32c(data[:16]))

    servers, _ = nodes_of(workspace.path, "format2-three-stopped")
    server = servers[0]
    for pattern, raise_version in (("id", identity), ("meta", meta), ("log/*.seg", segment), ("db/app.db.sums", sums), ("shared/*", shared)):
        with open(max(glob.glob(os.path.join(server.data_dir, pattern))), "r+b", buffering=0) as file:
            original = file.read()
            changed = bytearray(original)
            raise_version(changed)
            os.pwrite(file.fileno(), changed, 0)
            before = files_of(server)
            for command in ("serve", "verify"):
                done = server.run(command, check=False, timeout=PATIENCE)
                assert done.returncode != 0 and "HQL_NEWER_FORMAT" in done.stderr, f"{command} with a newer {pattern}: {done.stderr}"
            assert files_of(server) == before, pattern
            os.pwrite(file.fileno(), original, 0)


def restores(workspace, name):
    expected = unpack(workspace.path, name)
    more = f'backup_dir = "{workspace.path}/backup"\nbackup_keep_days_local = 36500\n{expected["config"]}'
    (server,) = write_nodes(workspace.path, 1, 0, more=more)
    for number, moment in enumerate(expected["moments"]):
        path = os.path.join(workspace.path, f"restored{number}.db")
        server.run("restore", "--db", "app.db", "-o", path, *moment["options"])
        assert_content(path, moment["statements"])
    server.start(HQL_BACKUP_RESTORE="latest")
    write(server, expected)
    assert_whole([server], expected)
    server.stop()


def format2_backups_list_and_expire(workspace):
    expected = unpack(workspace.path, "format2-backup-encrypted")
    (server,) = write_nodes(workspace.path, 1, 0, more=f'backup_dir = "{workspace.path}/backup"\n{expected["config"]}')
    old = json.loads(server.run("backup", "--list", "--json").stdout)
    assert [row["error"] for row in old] == ["", ""], old
    (whole,) = json.loads(server.run("backup", "--list", "--ranges", "--json").stdout)
    assert whole["from_index"] == old[0]["index"] < whole["to_index"], whole
    server.start(**FAKED_CLOCK, FAKETIME="+1000d")
    server.execute("CREATE TABLE t(a)")
    new = server.run("backup").stdout.strip()
    server.stop()
    assert sorted(os.listdir(f"{workspace.path}/backup/full")) == [old[1]["id"], new], "the newest one of each cluster stays"
    path = os.path.join(workspace.path, "restored.db")
    assert f"index {whole['to_index']}" in server.run("restore", "--db", "app.db", "-o", path, "--cluster", whole["cluster"]).stdout


def directories(count):
    return [fixture_test(f"format{release}-{count}-{end}") for release in RELEASES for end in ("stopped", "killed")]


BACKUPS = [fixture_test(f"format{release}-backup-{kind}", restores) for release in RELEASES[1:] for kind in ("plain", "encrypted")]
GROWN = [fixture_test(f"format{release}-grown-{end}", grown_cluster_goes_on) for release in WITH_TOKENS for end in ("stopped", "killed")]
SCENES = scenes(*directories("one"), format2_backups_list_and_expire, format1_is_verified_and_dumped_unchanged, killed_in_each_step,
                damaged_log_of_one_node_is_refused, newer_files_are_refused,
                slow=(*directories("three"), *BACKUPS, *GROWN, damaged_log_of_a_member_is_repaired))
