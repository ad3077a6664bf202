"""Other users of the same machine: they read no file of a node, lock none, take no node's place in its cluster, and have no file written through a
link; members of `data_group` read the databases. `nobody` is the other user, so this takes root: skipped with the reason elsewhere."""
import contextlib
import json
import os
import pwd
import select
import shutil
import stat
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import (  # noqa: E402
    BIN,
    EXTENSION,
    PATIENCE,
    STEADY,
    Cluster,
    Server,
    free_ports,
    host_environment,
    prepared,
    read_plain,
    scenes,
    wait_until,
)
from harness.hosts import Python  # noqa: E402
from skips import skip  # noqa: E402

OTHER = "nobody"
PERMISSION, CONFIGURATION = 8, 3  # exit codes of hiqlite
LOCK = """
import fcntl, sys
for mode, kind in (("rb", fcntl.LOCK_SH), ("r+b", fcntl.LOCK_EX)):
    for path in sys.argv[1:]:
        try:
            with open(path, mode) as file:
                fcntl.lockf(file, kind | fcntl.LOCK_NB)
            print("locked", path)
        except PermissionError:
            pass
"""


def as_other(*words, env=None):
    """A command run by the other user, who is in no group but his own."""
    user = pwd.getpwnam(OTHER)
    return subprocess.run(["setpriv", f"--reuid={user.pw_uid}", f"--regid={user.pw_gid}", "--clear-groups", *words], cwd="/", text=True,
                          capture_output=True, env=env or host_environment(), timeout=4 * PATIENCE, check=False)


def read_as_other(path, sql, more=""):
    return as_other("sqlite3", "-cmd", ".timeout 20000", f"file:{path}?mode=ro{more}", sql, env=dict(os.environ))


def single(workspace, more=""):
    """A node alone, in a directory through which every user may pass."""
    os.chmod(workspace.path, 0o755)
    data = os.path.join(workspace.path, "data")
    config = os.path.join(workspace.path, "node.toml")
    with open(config, "w", encoding="utf-8") as file:
        file.write(f'data_dir = "{data}"\nwal_size = "256KiB"\n{more}')
    return Server(config, data, 1)


def stats(directory):
    """Everything below `directory`, itself included, with its lstat()."""
    found = {".": os.stat(directory)}
    for folder, folders, names in os.walk(directory):
        for name in folders + names:
            path = os.path.join(folder, name)
            with contextlib.suppress(FileNotFoundError):  # a running node renames its temporary files
                found[os.path.relpath(path, directory)] = os.lstat(path)
    return found


def files_are_private(workspace):
    server = single(workspace, 'secret_raft = "0123456789abcdef"\n')
    umask = os.umask(0)
    try:
        server.start()
        assert f"every user of this machine read it: chmod 600 {server.config}" in server.tail()
        server.execute("CREATE TABLE t(id INTEGER PRIMARY KEY)")
        for round_number in range(2):
            server.execute("INSERT INTO t DEFAULT VALUES")
            found = {name: stat.S_IMODE(info.st_mode) for name, info in stats(server.data_dir).items()}
            assert {"db/hiqlite.db", "db/hiqlite.db-wal", "db/hiqlite.db-shm", "log", "meta", "lock", "sock"} <= set(found), found
            assert not {name: oct(mode) for name, mode in found.items() if mode & 0o077}, found
            assert read_as_other(server.file(), "SELECT * FROM t").returncode != 0
            locked = as_other("/usr/bin/python3", "-c", LOCK, *(os.path.join(server.data_dir, name) for name in found), env=dict(os.environ))
            assert (locked.returncode, locked.stdout) == (0, ""), locked
            assert read_plain(server.file(), "SELECT count(*) FROM t") == [str(round_number + 1)]  # the same user goes on reading
            if round_number == 0:
                server.kill()
                for name in found:  # as an earlier version left them
                    path = os.path.join(server.data_dir, name)
                    if os.path.exists(path):
                        os.chmod(path, 0o755 if os.path.isdir(path) else 0o644)
                server.start()
        server.stop()
    finally:
        os.umask(umask)
        server.kill()


def group_reads(workspace):
    """A plain reader with a `-shm` that it may only read, through commits, restarts of the WAL and of the node."""
    server = single(workspace, 'data_group = "nogroup"\n')
    program = program_for_all(workspace)
    foreign = as_other(program, "check-config", "-c", json.dumps({"data_dir": server.data_dir + "-new", "data_group": "root"}))
    assert foreign.returncode == PERMISSION and "must be a member" in foreign.stderr, foreign
    umask = os.umask(0o077)
    try:
        server.start()
        server.execute("CREATE TABLE t(id INTEGER PRIMARY KEY, v)")
        for number in range(1, 7):
            server.execute(f"INSERT INTO t VALUES ({number}, randomblob(100000))")
            done = read_as_other(server.file(), "SELECT count(*) FROM t; PRAGMA integrity_check")
            assert (done.stdout, done.stderr) == (f"{number}\nok\n", ""), (number, done)
            if number == 2:
                wait_until(lambda: server.run("exec", "--db", "other.db", "CREATE TABLE IF NOT EXISTS o(x)"), "a second database")
                assert (done := read_as_other(server.file("other.db"), "SELECT count(*) FROM o")).stdout == "0\n", done
            if number == 3:
                server.kill()
                server.start()
            if number == 5:
                server.stop()
                server.start()
        assert "readonly" in as_other("sqlite3", server.file(), "DELETE FROM t", env=dict(os.environ)).stderr
        shell = as_other(program, "shell", "-c", json.dumps({"data_dir": server.data_dir}), "hiqlite.db", "SELECT count(*) FROM t; DELETE FROM t")
        assert shell.stdout == "6\n" and "readonly" in shell.stderr, shell
        assert as_other("ls", server.data_dir).returncode != 0
        for name in ("meta", "lock", "sock", "log", "db/hiqlite.db.sums"):
            assert as_other("test", "-r", os.path.join(server.data_dir, name)).returncode == 1, name
        server.stop()
        assert read_as_other(server.file(), "SELECT count(*) FROM t", "&immutable=1").stdout == "6\n"
    finally:
        os.umask(umask)
        server.kill()


def program_for_all(workspace):
    """The command and its libraries where every user may run them."""
    os.chmod(workspace.path, 0o755)
    for path in (BIN, EXTENSION + ".so", EXTENSION + "-core.so"):
        folder = os.path.join(workspace.path, "program", os.path.basename(os.path.dirname(path)))
        os.makedirs(folder, exist_ok=True)
        shutil.copy(path, folder)
    return os.path.join(workspace.path, "program", "bin", "hiqlite")


def directories_of_others(workspace):
    """Neither user starts a node in the other's directory, and a link there has no file written."""
    program = program_for_all(workspace)
    own, other, victim = (os.path.join(workspace.path, name) for name in ("own", "other", "victim"))
    os.mkdir(own)
    os.mkdir(other)
    shutil.chown(other, OTHER)
    with open(victim, "w", encoding="ascii") as file:
        file.write("precious")
    os.symlink(victim, os.path.join(other, "lock"))
    done = as_other(program, "serve", "-c", json.dumps({"data_dir": own}))
    assert done.returncode == PERMISSION and f'data_dir "{own}" belongs to user root' in done.stderr and "user nobody" in done.stderr, done
    words = {"capture_output": True, "text": True, "env": host_environment(), "timeout": 4 * PATIENCE, "check": False}
    done = subprocess.run([BIN, "serve", "-c", json.dumps({"data_dir": other})], **words)
    assert done.returncode == PERMISSION and f'data_dir "{other}" belongs to user nobody' in done.stderr, done
    for name in ("lock", "id", "meta"):
        os.symlink(victim, os.path.join(own, name))
        done = subprocess.run([BIN, "serve", "-c", json.dumps({"data_dir": own})], **words)
        assert done.returncode == PERMISSION and f"{own}/{name}" in done.stderr and "is a link" in done.stderr, done
        os.unlink(os.path.join(own, name))
    with open(victim, encoding="ascii") as file:
        assert file.read() == "precious"


def directory_of_root(workspace):
    """Root's directory serves a user who may write to it, as a volume of Kubernetes does. Then the node is that user's."""
    server = single(workspace, 'listen_addr_api = "none"\n')
    server.program = program_for_all(workspace)
    os.chmod(server.config, 0o644)
    user = pwd.getpwnam(OTHER)
    os.mkdir(server.data_dir)
    os.chown(server.data_dir, 0, user.pw_gid)

    def refused(said):
        for command in ("serve", "check-config"):
            done = as_other(server.program, command, "-c", server.config)
            assert done.returncode == PERMISSION and said in done.stderr, done
    os.chmod(server.data_dir, 0o2755)
    refused("data_dir")
    os.chmod(server.data_dir, 0o1777)
    os.mkdir(os.path.join(server.data_dir, "other"))
    refused("every user may write")
    os.chmod(server.data_dir, 0o2775)
    os.rename(os.path.join(server.data_dir, "other"), os.path.join(server.data_dir, "db"))
    refused('"db", which belongs to user root')
    os.rmdir(os.path.join(server.data_dir, "db"))
    server.start(before=("setpriv", f"--reuid={user.pw_uid}", f"--regid={user.pw_gid}", "--clear-groups"))
    host = Python(workspace.path)
    try:
        host.ask("SELECT hql_remote(?)", "unix:" + server.data_dir)
        host.open("own", "file:hiqlite.db?vfs=hiqlite")
        host.ask("CREATE TABLE by_root(v)", on="own")
    finally:
        host.kill()
    server.stop()
    assert "run check-config as that user" in server.run("check-config").stderr
    done = server.run("serve", check=False)
    assert done.returncode == PERMISSION and "belongs to user nobody" in done.stderr, done
    assert {os.lstat(os.path.join(server.data_dir, name)).st_uid for name in os.listdir(server.data_dir)} == {user.pw_uid}


def root_leaves_no_file(workspace):
    """Root runs every command on the node of another user, and attaches to it, while it runs and after its stop."""
    server = single(workspace, 'listen_addr_api = "none"\n')
    server.program = program_for_all(workspace)
    os.chmod(server.config, 0o644)
    os.mkdir(server.data_dir)
    shutil.chown(server.data_dir, OTHER)
    user = pwd.getpwnam(OTHER)
    become = ("setpriv", f"--reuid={user.pw_uid}", f"--regid={user.pw_gid}", "--clear-groups")

    def check(what):
        others = [name for name, info in stats(server.data_dir).items() if info.st_uid != user.pw_uid]
        assert not others, (what, others)

    def run_all():
        for words in (("shell", "hiqlite.db", "SELECT * FROM t"), ("exec", "SELECT hql_status()"), ("status",), ("backup",), ("dump",),
                      ("verify",), ("restore", "-o", os.path.join(workspace.path, "restored.db"), "--if-not-exists"), ("check-config",),
                      ("migrate", workspace.path), ("bootstrap", "--force"), ("rebuild", "hiqlite.db"), ("serve",),
                      ("join", f"127.0.0.1:{free_ports(1)}")):
            server.run(*words, check=False)
            check(words)

    server.start(before=become)
    server.execute("CREATE TABLE t(v)")
    run_all()
    host = Python(workspace.path)
    try:
        host.ask("SELECT hql_remote(?)", "unix:" + server.data_dir)
        for name in ("hiqlite.db", "new.db"):
            host.open(name, f"file:{name}?vfs=hiqlite")
            host.ask("CREATE TABLE by_root(v)", on=name)
        check("the extension")
    finally:
        host.kill()
    server.stop()
    os.unlink(os.path.join(server.data_dir, "server"))  # a node that only applications have run has none
    run_all()
    server.start(before=become).execute("INSERT INTO by_root VALUES (1)")
    server.stop()


def node_is_impersonated(workspace):
    """While node 1 is down, the other user starts a "node 1" of the same cluster, without and with a secret of his own."""
    program = program_for_all(workspace)
    cluster = Cluster(workspace, 3, STEADY)
    impostor = None
    try:
        cluster.start().wait_healthy()
        real = cluster.servers[0]
        assert stat.S_IMODE(os.stat(real.config).st_mode) == 0o600
        assert as_other("cat", real.config).returncode != 0
        cluster.leader().execute("CREATE TABLE t(id INTEGER PRIMARY KEY)")
        incarnation = real.status()["incarnation"]
        real.stop()
        leader = wait_until(lambda: cluster.leader(), "a leader of the other two")
        place = os.path.join(workspace.path, "impostor")
        os.mkdir(place)
        shutil.chown(place, OTHER)
        nodes = [f"{i} 127.0.0.1:{cluster.first_port + i - 1} 127.0.0.1:{cluster.first_port + 99 + i}" for i in (1, 2, 3)]
        config = {"node_id": 1, "nodes": nodes, "data_dir": os.path.join(place, "data")}
        done = as_other(program, "serve", "-c", json.dumps(config))
        assert done.returncode == CONFIGURATION and "secret_raft: missing" in done.stderr and "generate-config" in done.stderr, done
        user = pwd.getpwnam(OTHER)
        impostor = subprocess.Popen(["setpriv", f"--reuid={user.pw_uid}", f"--regid={user.pw_gid}", "--clear-groups", program, "serve", "-c",
                                     json.dumps({**config, "secret_raft": "a secret that he made up"})], cwd="/", env=host_environment(),
                                    stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        wait_until(lambda: "HQL_AUTH" in leader.status()["last_error"] or "secret" in leader.status()["last_error"], "the leader to refuse him")
        leader.execute("INSERT INTO t VALUES (1)")
        impostor.terminate()
        impostor.wait()
        real.start()
        cluster.wait_healthy()
        cluster.wait_equal()
        assert real.status()["incarnation"] == incarnation
        cluster.stop()
    finally:
        if impostor is not None:
            impostor.kill()
            impostor.wait()
        cluster.kill()


def long_script_for_an_unknown_database(workspace):
    """Another process sends 3 MB of SQL for a database that is not there: the node answers others while it is compiled."""
    server = single(workspace)
    hosts = []
    try:
        server.start()
        server.run("status", "--wait", "healthy")
        for _ in range(2):
            hosts.append(Python(workspace.path))
            hosts[-1].ask("SELECT hql_remote(?)", "unix:" + server.data_dir)
        slow, quick = hosts
        script = "replace(hex(zeroblob(?)), '00', 'SELECT 1;')"
        slow.send(json.dumps({"on": "", "sql": f"SELECT hql_execute_opts(?, {script})",
                              "parameters": ['{"db": "typo.db", "timeout_ms": 600000}', 3_000_000 // 9]}))
        answers = 0
        while not select.select([slow.process.stdout], [], [], 0)[0]:
            assert quick.ask("SELECT json_extract(hql_status(), '$.state')") == [["healthy"]]
            answers += 1
        assert 'no database "typo.db"' in json.loads(slow.line())["error"]
        assert answers > 20, answers
        server.stop()
    finally:
        for host in hosts:
            host.kill()
        server.kill()


def skip_without_other_users():
    if os.geteuid() != 0:
        skip("another user can only be played by root", "root")
    if shutil.which("setpriv") is None:
        skip("setpriv (package util-linux) is not installed", "setpriv")


SCENES = scenes(*prepared(skip_without_other_users, files_are_private, group_reads, directories_of_others, directory_of_root, root_leaves_no_file,
                node_is_impersonated),
                slow=(long_script_for_an_unknown_database,))
