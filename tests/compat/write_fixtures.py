#!/usr/bin/python3 -B
"""Writes the fixtures in golden/ with the programs of a release. Run it once for each release; a fixture is never written again.

    HQL_BUILD=<build folder of the release> tests/compat/write_fixtures.py FORMAT[-NUMBER] [FIXTURE ...]

NUMBER names a release that is not the first one of its format. The fixtures of 0.3 and 0.4 have their commit in its place.
FIXTURE names a function of this file. Without one it writes all, which needs release 0.5 or a later one.

An archive has the data directories data1 to dataN, and expected.json: for each database the statements that were acknowledged.
Stock SQLite makes the expected content of them.
"""
import base64
import datetime
import json
import os
import shutil
import stat
import sys
import tarfile
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "cluster"))
from harness import STEADY, Server, Workspace, sqlite_shell, wait_until  # noqa: E402

GOLDEN = os.path.join(os.path.dirname(os.path.abspath(__file__)), "golden")
# The log stores the addresses of the members, and a node dials them besides those of its configuration. No test listens on this host.
HOST, FIRST_PORT = "127.83.41.7", 19731
GROWN_HOST = "127.83.41.8"  # a node that has joined by a token has its address only in its data directory, so its test listens there
KEY = "fixture/" + base64.b64encode(bytes(range(32))).decode()


def format_of(release):
    return int(release.partition("-")[0])


def numbers(count):
    return f"WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < {count})"


def write_nodes(folder, count, first_port, host="127.0.0.1", more=""):
    """Servers for the data directories data1 to dataN in `folder`. One node has no address, like an embedded one."""
    nodes = [f"{i} {host}:{first_port + i - 1} {host}:{first_port + 99 + i}" for i in range(1, count + 1)] if count > 1 else []
    servers = []
    for i in range(1, count + 1):
        server = Server(os.path.join(folder, f"node{i}.toml"), os.path.join(folder, f"data{i}"), i)
        with open(os.open(server.config, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600), "w") as config:
            config.write(f'node_id = {i}\ndata_dir = "{server.data_dir}"\nwal_size = 65536\n{more}')
            if nodes:
                config.write(f'nodes = {json.dumps(nodes)}\nsecret_raft = "the secret of the fixtures"\n')
        servers.append(server)
    return servers


def call(server, sql):
    """SQL with the functions of the extension, in a process beside the server; the lines of its result."""
    extension = os.path.join(os.path.dirname(server.program), "..", "lib", "libhiqlite")
    done = sqlite_shell(f".bail on\n.load {extension}\n.once /dev/null\nSELECT hql_remote('unix:{server.data_dir}');\n{sql};\n")
    assert done.returncode == 0, f"{sql}: {done.stderr}"
    return done.stdout.splitlines()


class Fixture:
    def __init__(self, folder, count, release, more=""):
        self.folder, self.release, self.version = folder, release, format_of(release)
        self.expected = {"databases": {}, "queries": {}}
        self.servers = self.start(count, STEADY + ("kv_file = true\n" if self.version > 1 else "") + more)
        self.find_leader()

    def start(self, count, more):
        return [server.start() for server in write_nodes(self.folder, count, FIRST_PORT, HOST, more)]

    def find_leader(self):
        for server in self.servers:
            server.run("status", "--wait", "healthy", "--timeout", "60000")
            if self.version > 2:  # a new cluster starts at format 2
                wait_until(lambda server=server: server.status()["cluster_format"] == self.version, f"format {self.version}")
        self.leader = next(server for server in self.servers if server.status()["role"] == "leader")
        self.followers = [server for server in self.servers if server is not self.leader]

    def execute(self, db, sql):
        self.leader.execute(sql, db, timeout_ms=60000)
        self.expected["databases"].setdefault(db, []).append(sql)

    def drop(self, db):
        call(self.leader, f"SELECT hql_drop_database('{db}')")
        del self.expected["databases"][db]

    def share(self, name, store_keys=True):
        """A cache entry, a counter and a key of the leaderless store, where the release has them."""
        if self.version == 1:
            return
        call(self.leader, f"SELECT hql_cache_put('cache', '{name}', 'cached {name}'), hql_counter_add('{name}', 41)")
        self.expected["queries"][f"SELECT hql_cache_get('cache', '{name}'), hql_counter_get('{name}')"] = f"cached {name}|41"
        if store_keys:
            call(self.leader, f"SELECT hql_kv_put('{name}', 'kept {name}')")
            self.expected["queries"][f"SELECT hql_kv_get('{name}')"] = f"kept {name}"

    def sync(self):
        """Every node has applied everything, and its `meta` and databases say so."""
        index = self.leader.status()["commit_index"]
        for server in self.servers:
            call(server, f"SELECT hql_wait_index({index}, 60000); SELECT hql_snapshot()")

    def first_part(self):
        self.execute("app.db", "CREATE TABLE t(id INTEGER PRIMARY KEY, v)")
        self.execute("app.db", "INSERT INTO t(v) VALUES (1), (2.5), ('three'), (x'04'), (NULL)")
        self.execute("dropped.db", "CREATE TABLE t AS SELECT 'dropped' AS v")
        self.execute("again.db", "CREATE TABLE t AS SELECT 'of the first database of this name' AS v")
        self.execute("quiet.db", "CREATE TABLE t AS SELECT 'not written after the last sync point' AS v")
        self.drop("dropped.db")
        self.share("early")
        self.sync()

    def second_part(self):
        self.drop("again.db")
        self.execute("again.db", "CREATE TABLE u AS SELECT 'of the second database of this name' AS v")
        # Over 1 MiB, so a chain of parts.
        self.execute("large.db", f"CREATE TABLE t AS {numbers(320)} SELECT i, printf('%.3900c', 'x') AS v FROM n")
        # Longer than a segment also after compression, so an entry in fragments.
        self.execute("app.db", f"{numbers(17000)} INSERT INTO t(v) SELECT group_concat(i) FROM n")
        self.execute("app.db", "CREATE INDEX t_type ON t(typeof(v))")
        self.execute("app.db", "DELETE FROM t WHERE id = 2")
        self.share("late", store_keys=False)
        self.execute("app.db", "INSERT INTO t(v) VALUES ('the last acknowledged commit')")

    def pack(self, name, parts):
        def neutral(info):
            info.uid = info.gid = info.mtime = 0
            info.uname = info.gname = ""
            return info

        with open(os.path.join(self.folder, "expected.json"), "w") as file:
            json.dump(self.expected, file, indent=1)
        path = os.path.join(GOLDEN, f"format{self.release}-{name}.tar.xz")
        with tarfile.open(path, "x:xz", preset=9) as archive:
            for part in ["expected.json", *parts]:
                archive.add(os.path.join(self.folder, part), part, filter=neutral)
        with tarfile.open(path) as archive:
            for member in archive:
                assert not member.isfile() or self.folder.encode() not in archive.extractfile(member).read(), f"{member.name} has a path"
        print(f"{path}: {os.path.getsize(path)} bytes")

    def pack_nodes(self, name):
        self.pack(name, [os.path.basename(server.data_dir) for server in self.servers])


def write_grown_node(folder, number, more):
    """A server whose configuration names no other node, no address and no secret."""
    server = Server(os.path.join(folder, f"node{number}.toml"), os.path.join(folder, f"data{number}"), number)
    with open(server.config, "w") as config:
        config.write(f'data_dir = "{server.data_dir}"\nwal_size = 65536\n{more}')
    return server


def grown_address(number, port=FIRST_PORT):
    return f"{GROWN_HOST}:{port + number - 1}"


def join(server, token):
    server.start(command=("serve", "--token", token, "--address", grown_address(server.node_id)))
    server.run("status", "--wait", "healthy")


class GrownFixture(Fixture):
    """One node, until grow()."""

    def start(self, count, more):
        self.more = more
        return [write_grown_node(self.folder, 1, more).start(HQL_LISTEN_ADDR_API=grown_address(1, FIRST_PORT + 100))]

    def token(self, *options):
        return self.servers[0].run("token", *options).stdout.strip()

    def grow(self):
        used = self.token("--address", grown_address(1))
        for number in (2, 3):
            self.servers.append(write_grown_node(self.folder, number, self.more))
            join(self.servers[-1], used)
        for server in self.servers:
            wait_until(lambda server=server: server.status()["quorum"] == {"voters": 3, "reachable": 3, "needed": 2}, "three voters")
        self.token("--revoke", used)
        self.expected |= {"revoked_token": used, "valid_token": self.token(), "issued_at": int(time.time()),
                          "password": self.servers[0].run("secret").stdout.strip()}
        self.find_leader()


def remember_disk(server):
    """Copies the files of `server` but its log. The returned function puts them back after a kill, as if a power cut had lost
    every later write to them. The commits since then are only in the log."""
    def left_out(folder, names):
        return [name for name in names if name == "log" or stat.S_ISSOCK(os.lstat(os.path.join(folder, name)).st_mode)]

    def put_back():
        os.rename(os.path.join(server.data_dir, "log"), os.path.join(copy, "log"))
        shutil.rmtree(server.data_dir)
        os.rename(copy, server.data_dir)

    copy = server.data_dir + ".earlier"
    server.pause()
    shutil.copytree(server.data_dir, copy, ignore=left_out)
    server.go_on()
    return put_back


def wait_for_kv_file(fixture):
    """The file of the leaderless store is written in the background."""
    for server in fixture.servers if fixture.version > 1 else ():
        path = os.path.join(server.data_dir, "kv", "store.db")
        wait_until(lambda path=path: sqlite_shell("SELECT count(*) FROM entries;", f"file:{path}?mode=ro").stdout == "1\n", "the key in its file")


def one_stopped(folder, release):
    """The log is compacted, so `meta` has a floor with its configuration."""
    fixture = Fixture(folder, 1, release)
    fixture.first_part()
    assert call(fixture.leader, "SELECT hql_compact()") != ["0"]
    fixture.second_part()
    fixture.leader.stop()
    fixture.pack_nodes("one-stopped")


def one_killed(folder, release):
    fixture = Fixture(folder, 1, release)
    fixture.first_part()
    wait_for_kv_file(fixture)
    put_back = remember_disk(fixture.leader)
    fixture.second_part()
    fixture.leader.kill()
    put_back()
    fixture.pack_nodes("one-killed")


def three_stopped(folder, release):
    fixture = Fixture(folder, 3, release)
    fixture.first_part()
    fixture.second_part()
    fixture.sync()
    for server in [*fixture.followers, fixture.leader]:
        server.stop()
    fixture.pack_nodes("three-stopped")


def three_killed(folder, release):
    """Three logs of different length. One follower lacks the second part. The other one has it only in its log.
    The leader has one more entry, which was not acknowledged."""
    fixture = Fixture(folder, 3, release)
    fixture.first_part()
    wait_for_kv_file(fixture)
    behind, other = fixture.followers
    behind.kill()
    put_back = remember_disk(other)
    fixture.second_part()
    other.pause()
    before = fixture.leader.status()["durable_index"]
    assert fixture.leader.execute("INSERT INTO t(v) VALUES ('not acknowledged')", "app.db", timeout_ms=1000, check=False).returncode != 0
    assert fixture.leader.status()["durable_index"] == before + 1
    fixture.leader.kill()
    other.kill()
    put_back()
    fixture.expected["leader"] = fixture.leader.node_id
    fixture.pack_nodes("three-killed")


def grown(folder, release):
    """The first part is older than the second node. One token is revoked, and one is valid."""
    fixture = GrownFixture(folder, 1, release)
    fixture.first_part()
    fixture.grow()
    wait_for_kv_file(fixture)
    fixture.second_part()
    return fixture


def grown_stopped(folder, release):
    fixture = grown(folder, release)
    fixture.sync()
    for server in [*fixture.followers, fixture.leader]:
        server.stop()
    fixture.pack_nodes("grown-stopped")


def grown_killed(folder, release):
    fixture = grown(folder, release)
    for server in [*fixture.followers, fixture.leader]:
        server.kill()
    fixture.pack_nodes("grown-killed")


def backups(folder, release, name, more):
    """One full backup and the log after it. `moments`: what a restore by each option gives for app.db."""
    fixture = Fixture(folder, 1, release, f'backup_dir = "{folder}/backup"\nbackup_continuous = true\n{more}')
    fixture.expected["config"] = more
    moments = fixture.expected["moments"] = []

    def moment(*options):
        moments.append({"options": options, "statements": list(fixture.expected["databases"]["app.db"])})

    def wait_stored():
        index = fixture.leader.status()["commit_index"]
        wait_until(lambda: (fixture.leader.status()["backup"]["log_index"] or 0) >= index, "the log to be stored")

    def now():
        return datetime.datetime.now(datetime.UTC).replace(microsecond=0)

    fixture.execute("app.db", "CREATE TABLE t(id INTEGER PRIMARY KEY, v)")
    fixture.execute("other.db", "CREATE TABLE t AS SELECT 'other' AS v")
    fixture.share("early", store_keys=False)
    wait_stored()
    moment("--id", call(fixture.leader, "SELECT hql_backup()")[0])
    fixture.execute("app.db", "INSERT INTO t(v) VALUES ('only in the stored log')")
    moment("--index", str(fixture.leader.status()["commit_index"]))
    fixture.execute("app.db", "INSERT INTO t(v) VALUES ('before the time')")
    soon = now() + datetime.timedelta(seconds=2)
    moment("--time", soon.strftime("%Y-%m-%dT%H:%M:%SZ"))
    wait_until(lambda: now() > soon, "the time to pass")
    fixture.execute("app.db", "DELETE FROM t WHERE id = 1")
    fixture.share("late", store_keys=False)
    moment()
    wait_stored()
    fixture.leader.stop()
    fixture.pack(name, ["backup"])


def backup_plain(folder, release):
    backups(folder, release, "backup-plain", "")


def backup_encrypted(folder, release):
    backups(folder, release, "backup-encrypted", f'enc_keys = ["{KEY}"]\nenc_key_active = "fixture"\n')


def write(release, wanted):
    for fixture in (one_stopped, one_killed, three_stopped, three_killed, backup_plain, backup_encrypted, grown_stopped, grown_killed):
        if wanted and fixture.__name__ not in wanted:
            continue
        workspace = Workspace(fixture.__name__)
        try:
            fixture(workspace.path, release)
        finally:
            for process in Server.started:
                process.kill()
                process.wait()
        workspace.clean(failed=False)


if __name__ == "__main__":
    write(sys.argv[1], sys.argv[2:])
