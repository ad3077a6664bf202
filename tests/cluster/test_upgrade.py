"""The operations of docs/INSTALL.md. The upgrade: three nodes get a new version one after the other, while applications on each of them write. These
have a busy timeout, as every SQLite program should, and notice nothing; nothing is lost. Then a backup is restored, and a machine replaced.

HQL_PREVIOUS names a build of an earlier version (a folder with bin and lib). Without it the earlier version is this one with another number."""
import os
import re
import shutil
import subprocess
import sys
import threading

sys.path.insert(0, os.path.dirname(__file__))
from harness import BUILD, STEADY, Cluster, host_environment, main, read_plain, scaled, wait_until  # noqa: E402

FILES = ("bin/hiqlite", "lib/libhiqlite.so", "lib/libhiqlite-core.so")
ROWS = scaled(20, 200, 2000)  # of each application, before each restart

# It handles no error: whatever its busy timeout does not absorb ends it. But once it may be told to run a transaction again: on a machine that
# has too much to do, the leader may change in the middle of it without being asked.
APPLICATION = r"""
import sqlite3, sys
extension, config, name = sys.argv[1:]
boot = sqlite3.connect(":memory:")
boot.enable_load_extension(True)
boot.load_extension(extension)
boot.execute("SELECT hql_start(?)", (config,)).fetchone()
db = sqlite3.connect("file:hiqlite.db?vfs=hiqlite", uri=True, timeout=120)
number, again = 0, False
while True:
    try:
        with db:
            db.execute("INSERT INTO t VALUES (?, ?)", (name, number))
    except sqlite3.Error as error:
        why = boot.execute("SELECT hql_last_error()").fetchone()[0]
        print(f"row {number}: {error}; {why}", file=sys.stderr)
        if again or "run the transaction again" not in why:
            raise
        again = True
        continue
    print(number, flush=True)
    number += 1
"""


class Application(threading.Thread):
    def __init__(self, server, folder):
        super().__init__(daemon=True)
        self.name, self.rows = f"node{server.node_id}", 0
        self.errors = server.config + ".application"
        words = ["/usr/bin/python3", "-c", APPLICATION, os.path.join(folder, "lib", "libhiqlite"), server.config, self.name]
        with open(self.errors, "wb") as log:
            self.process = subprocess.Popen(words, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=log, text=True, env=host_environment())
        self.start()

    def run(self):
        for _ in self.process.stdout:
            self.rows += 1

    def wait_for_rows(self, count):
        before = self.rows
        wait_until(lambda: self.rows >= before + count or not self.is_alive(), f"{count} rows of the application on {self.name}", 180)
        with open(self.errors, encoding="utf-8") as log:
            assert self.is_alive(), f"{self.name}: {log.read()}"


def install(source, folder, version=None):
    """As a package manager does it: each file is there all the time, the old one or the new one. `version`: written over that of the build."""
    for name in FILES:
        os.makedirs(os.path.dirname(os.path.join(folder, name)), exist_ok=True)
        new = os.path.join(folder, name + ".new")
        shutil.copy(os.path.join(source, name), new)
        if version:
            with open(new, "rb") as file:
                code = file.read()
            with open(new, "wb") as file:
                file.write(code.replace(VERSION.encode() + b"\0", version.encode() + b"\0"))
        os.replace(new, os.path.join(folder, name))


def version_of(program):
    return subprocess.run([program, "version"], capture_output=True, text=True, check=True, env=host_environment()).stdout.split()[1]


VERSION = version_of(os.path.join(BUILD, "bin", "hiqlite"))
PAGE = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "docs", "INSTALL.md")
done = set()  # commands, as the page has them


def operate(server, *words):
    done.add(" ".join(["hiqlite", words[0], "-c FILE", *map(os.path.basename, words[1:])]))
    return server.run(*words)


def check_page():
    with open(PAGE, encoding="utf-8") as page:
        operations = page.read().split("\n## Operations\n")[1].split("\n## ")[0]
    wanted = set(re.findall(r"^hiqlite .*", operations, re.M))
    assert wanted and wanted <= done, wanted - done


def node_by_node(workspace):
    cluster = Cluster(workspace, 3, STEADY)
    folders = {server: os.path.join(workspace.path, f"installed{server.node_id}") for server in cluster.servers}
    applications = []
    try:
        for server, folder in folders.items():
            install(os.environ.get("HQL_PREVIOUS") or BUILD, folder, None if os.environ.get("HQL_PREVIOUS") else "0" * (len(VERSION) - 4) + ".0.0")
            server.program = os.path.join(folder, "bin", "hiqlite")
        before = version_of(cluster.servers[0].program)
        assert before != VERSION or os.environ.get("HQL_PREVIOUS")
        cluster.start()
        for server in cluster.servers:
            operate(server, "status", "--wait", "healthy")
        cluster.leader().execute("CREATE TABLE t(name TEXT, number INTEGER, PRIMARY KEY(name, number)) WITHOUT ROWID")
        cluster.wait_equal()
        applications = [Application(server, folder) for server, folder in folders.items()]
        for server, folder in folders.items():
            for application in applications:
                application.wait_for_rows(ROWS)
            operate(server, "status", "--wait", "redundant")
            install(BUILD, folder)
            server.stop()
            if server is cluster.servers[0]:
                applications[0].wait_for_rows(1)  # it has started an owner for the node, which makes room for the service
            server.start()
        for application in applications:
            application.wait_for_rows(ROWS)
        for server in cluster.servers:
            status = server.status()
            assert (status["version"], status["pid"]) == (VERSION, server.process.pid), status
        for application in applications:
            application.process.kill()
            application.join()
        cluster.servers[0].execute("CREATE TABLE last(x)")  # it comes after the commits that they had on their way
        operate(cluster.servers[0], "status", "--wait", "redundant")
        operate(cluster.servers[0], "backup")
        copy = os.path.join(workspace.path, "before.db")
        operate(cluster.servers[0], "restore", "-o", copy)
        assert read_plain(copy, "SELECT count(*) FROM t") == read_plain(cluster.servers[0].file(), "SELECT count(*) FROM t")
        replaced = cluster.servers[2]
        replaced.stop()
        shutil.rmtree(replaced.data_dir)
        replaced.start()
        operate(replaced, "status", "--wait", "redundant")
        check_page()
        cluster.wait_equal()
        for server in cluster.servers:
            rows = dict(line.split("|") for line in read_plain(server.file(), "SELECT name, count(*) || ' ' || max(number) FROM t GROUP BY 1"))
            for application in applications:
                count, last = map(int, rows[application.name].split())
                assert count == last + 1 and application.rows <= count <= application.rows + 1, (application.name, application.rows, rows)
        print(f"{sum(application.rows for application in applications)} rows while {before} became {VERSION}")
        cluster.stop()
    finally:
        for application in applications:
            application.process.kill()
        cluster.kill()


main(node_by_node)
