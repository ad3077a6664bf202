"""`hiqlite run` with more files than its guard checks in one turn: what one more costs, and that no change is missed."""
import os
import pathlib
import shutil

from launching import PYTHON, Machine, ask, finish

# isort: split
from harness import STEADY, Cluster, read_proc, scenes, wait_until

USERS = "site/users/*/db"
# Creates the users of each line, and prints how many bytes it has read for them.
CREATES = """
import os, sqlite3, sys
def bytes_read():
    return int(open("/proc/self/io").readline().split()[1])
for line in sys.stdin:
    before = bytes_read()
    for name in line.split():
        os.makedirs(f"site/users/{name}", exist_ok=True)
        db = sqlite3.connect(f"site/users/{name}/db", timeout=60)
        db.execute("CREATE TABLE t(x)")
        db.close()
    print(bytes_read() - before, flush=True)
"""


def start(machine, count=0, options=()):
    launcher = machine.start(PYTHON, "-c", CREATES, db=USERS, options=options)
    assert ask(launcher, " ".join(map(str, range(count))))
    return launcher


def has(machine, name):
    return os.path.exists(machine.path(f"site/users/{name}/db"))


def record_of_paths_is_read_once(workspace):
    server = Cluster(workspace, 1, STEADY).start().wait_healthy().servers[0]
    with open(os.path.join(server.data_dir, "paths"), "a", encoding="utf-8") as record:
        size = record.write("".join(f"path former--{n} /{'x' * 200}/{n}\n" for n in range(10_000)))
    with Machine(workspace, "one", server) as one, Machine(workspace, "two", server) as two:
        assert int(ask(start(one), "a b c d e")) < size, "a process that only creates databases does not read it at all"
        launcher = start(two)
        assert all(has(two, name) for name in "abcde")
        assert int(read_proc(f"/proc/{launcher.pid}/io").split()[1]) < 2 * size


def changes_among_many_files(workspace):
    server = Cluster(workspace, 1, STEADY).start().wait_healthy().servers[0]
    with Machine(workspace, "one", server) as one, Machine(workspace, "two", server) as two:
        idle, creator = start(two), start(one, 80, ["--import"])
        wait_until(lambda: all(has(two, n) for n in range(80)), "the placeholders on the other machine")
        one.hiqlite("exec", "SELECT hql_drop_database('users--40--db')")
        ask(creator, "new")  # as many as before
        wait_until(lambda: has(two, "new") and not has(two, 40) and not has(one, 40), "the drop and the creation")

        os.mkdir(one.path("template"))
        one.call("sqlite3", "template/db", "CREATE TABLE t(x)")
        os.rename(one.path("template"), one.path("site/users/unwatched"))
        two.text("site/users/7/db")
        two.wait_for_log("site/users/7/db was read as a plain file")
        one.wait_for_log("site/users/unwatched/db is now replicated")
        assert finish(creator) == 0

        shutil.move(two.path("site/users/55"), two.path("gone"))  # no event names the file
        two.wait_for_log("site/users/55/db was deleted")
        assert finish(idle) == 1


def switched_link_moves_all_files(workspace):
    with Machine(workspace) as machine:
        for n in range(40):
            os.makedirs(machine.path(f"next/users/{n}"))
        os.mkdir(machine.path("first"))
        os.symlink("first", machine.path("site"))
        launcher = start(machine, 40)
        machine.call("sh", "-c", "ln -s next link && mv -T link site")
        wait_until(lambda: all(has(machine, n) for n in range(40)), "the placeholders of the next release")
        assert finish(launcher) == 0


def kill_while_the_catalogue_is_not_recorded(workspace):
    cluster = Cluster(workspace, 1, STEADY).start().wait_healthy()
    server = cluster.servers[0]
    meta = pathlib.Path(server.data_dir, "meta")
    with Machine(workspace, server=server) as machine:
        assert finish(start(machine, 1500)) == 0  # each commit is a block of the log, which pays for 256 rows
        machine.hiqlite("exec", "SELECT hql_snapshot()")
        recorded = meta.read_bytes()
        machine.hiqlite("exec", "SELECT hql_drop_database('users--1--db')")
        machine.hiqlite("exec", "--db", "users--0--db", "INSERT INTO t VALUES ('kept')")
        first = server.status()["databases"][0]["applied_index"]
        wait_until(lambda: server.status()["databases"][0]["base_index"] == first, "a sync point")
        machine.hiqlite("exec", "--db", "users--0--db", "INSERT INTO t VALUES ('too')")
        assert meta.read_bytes() == recorded
        server.kill()
        cluster.start().wait_healthy()
        assert server.status()["database_count"] == 1499
        assert "kept,too" in machine.hiqlite("exec", "--db", "users--0--db", "SELECT group_concat(x) FROM t").stdout


def large_file_shows_its_commit(workspace):
    with Machine(workspace) as machine:
        machine.call("sqlite3", "app.db", "CREATE TABLE t AS SELECT zeroblob(34000000) AS x")
        done = machine.run("sqlite3", "app.db", "SELECT length(x) FROM t", options=["--import"])
        assert done.stdout == "34000000\n" and "\ncommitting\n" in done.stderr, done.stderr


SCENES = scenes(record_of_paths_is_read_once, slow=(changes_among_many_files, switched_link_moves_all_files, large_file_shows_its_commit),
                soak=(kill_while_the_catalogue_is_not_recorded,))
