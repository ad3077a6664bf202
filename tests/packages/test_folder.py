"""The self-contained folder of `scripts/packages folder`, in a root without a C library, a shell or /tmp. Needs root (sandbox.py)."""
import http.server
import os
import queue
import re
import shlex
import shutil
import socket
import ssl
import sys
import threading
from pathlib import Path
from types import SimpleNamespace

import pytest
from installing import ROOT, attempt, check_command, need
from kubelet import serve_names
from sandbox import CHECKOUT, isolated, run

# isort: split
from harness import PATIENCE, STEADY, Cluster, prepared, read_plain, scenes, wait_until
from harness.authority import Authority
from support.mount import need_mount

pytestmark = pytest.mark.xdist_group("packages")  # they share build/stage

FOLDER = CHECKOUT / "build/folder"
ENTER = CHECKOUT / "tests/packages/programs/enter_root.py"
PLACE = "/any where/tools"
DATA = Path("/run/data")  # the same folder inside and outside the root
# Adds a row to its file, and prints how many there are, and then its environment.
ROWS = r"""
#include <sqlite3.h>
#include <stdio.h>

static int print_row(void* unused, int count, char** values, char** names) { return puts(values[0]) < 0; }

int main(int count, char** words, char** environment) {
  sqlite3* db = NULL;
  const char* const sql = "CREATE TABLE IF NOT EXISTS t(a); INSERT INTO t VALUES (1); SELECT count(*) FROM t";
  if (count != 2 || sqlite3_open(words[1], &db) != SQLITE_OK || sqlite3_busy_timeout(db, 120000) != SQLITE_OK ||
      sqlite3_exec(db, sql, print_row, NULL, NULL) != SQLITE_OK) {
    fprintf(stderr, "%s\n", sqlite3_errmsg(db));
    return 1;
  }
  while (*environment != NULL) puts(*environment++);
  return sqlite3_close(db);
}
"""


def make_folder():
    need("patchelf")
    done = attempt(["scripts/packages", "--built", "folder"], ROOT)
    assert done.returncode == 0, done.stderr


class EmptyRoot:
    """The folder at PLACE, /proc, /dev, and DATA. The script `hiqlite` runs the folder's command in there."""

    def __init__(self):
        self.path = Path("/run/root")
        for name in "", "proc", "dev", "run/data":
            (self.path / name).mkdir(parents=True)
            if not name:
                run("mount", "-t", "tmpfs", "-o", "mode=755", "tmpfs", self.path)
        run("mount", "-t", "proc", "proc", self.path / "proc")
        run("cp", "-a", *(device for device in ("/dev/null", "/dev/urandom", "/dev/fuse") if os.path.exists(device)), self.path / "dev")
        DATA.symlink_to(self.path / "run/data")
        shutil.copytree(FOLDER, f"{self.path}{PLACE}")
        self.enter = [sys.executable, "-I", "-S", str(ENTER), str(self.path)]
        self.hiqlite = Path("/run/hiqlite")
        self.hiqlite.write_text(f'#!/bin/sh\nexec {shlex.join([*self.enter, PLACE + "/bin/hiqlite"])} "$@"\n')
        self.hiqlite.chmod(0o755)

    def write(self, name, text):
        (self.path / name).parent.mkdir(parents=True, exist_ok=True)
        (self.path / name).write_text(text)


def serve_webhook(authority):
    """Returns the URL of an HTTPS server, and the queue of the bodies that it gets."""
    bodies = queue.Queue()

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_POST(self):
            bodies.put(self.rfile.read(int(self.headers["Content-Length"])))
            self.send_response(204)
            self.end_headers()

    authority.issue("webhook")
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(f"{authority.folder}/webhook.pem", f"{authority.folder}/webhook.key")
    server = http.server.HTTPServer(("127.0.0.1", 0), Handler)
    server.socket = context.wrap_socket(server.socket, server_side=True)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return f"https://127.0.0.1:{server.server_port}/", bodies


def cluster_with_names_and_tls(workspace):
    """One peer's name is in /etc/hosts, and the other's in the DNS. The image's own libcurl is not for our C library."""
    root, authority = EmptyRoot(), Authority(workspace.path)
    names = socket.socket(type=socket.SOCK_DGRAM)
    names.bind(("127.0.0.1", 53))
    threading.Thread(target=serve_names, args=(names, lambda: {"second": "127.0.0.1"}), daemon=True).start()
    root.write("etc/hosts", "127.0.0.1 first\n")
    root.write("etc/resolv.conf", "nameserver 127.0.0.1\n")
    root.write("etc/ssl/certs/ca-certificates.crt", Path(authority.ca).read_text())
    for folder in "usr/lib", "usr/lib64":
        root.write(f"{folder}/libcurl.so.4", "another system's library")
    url, bodies = serve_webhook(authority)
    cluster = Cluster(SimpleNamespace(path=str(DATA)), 2, STEADY + f'tls_auto_certificates = true\nwebhook_url = "{url}"\n')
    for server in cluster.servers:
        config = Path(server.config)
        config.write_text(config.read_text().replace('"1 127.0.0.1:', '"1 first:').replace('"2 127.0.0.1:', '"2 second:'))
        server.program = str(root.hiqlite)
    first, second = cluster.start().wait_healthy().servers
    assert re.search(r"first:\d+.*second:\d+", first.run("status").stdout, re.S)
    first.execute("CREATE TABLE t(a)")

    def is_posted():
        second.execute("INSERT INTO t VALUES ('posted')")  # the webhook begins with the changes after its start
        return not bodies.empty()
    wait_until(is_posted, "a post to the webhook")
    assert b"posted" in bodies.get(timeout=PATIENCE)
    assert "posted" in first.execute("SELECT a FROM t").stdout
    assert run(root.hiqlite, "hash-password", text="a-password\n").stdout.startswith("$argon2id$")
    assert Path(f"/proc/{first.process.pid}/comm").read_text() == "hiqlite\n"
    cluster.stop()


def static_program_on_the_mount(workspace):
    """The launcher starts itself again as the node, the import, the watchdog and the mount."""
    root = EmptyRoot()
    run("cc", "-static", "-xc", "-", "-o", root.path / "rows", "-lsqlite3", "-lm", text=ROWS)
    rows = ["/rows", DATA / "app.db"]
    count, *environment = run(*root.enter, *rows).stdout.splitlines()
    assert count == "1"
    launcher = [root.hiqlite, "run", "--data-dir", DATA / "node", "--db", DATA / "app.db"]
    for options, expected in (["--import"], "2"), (["--singleton", "rows"], "3"), ([], "4"):
        count, *given = run(*launcher, *options, "--", *rows).stdout.splitlines()
        assert count == expected
        assert not [variable for variable in set(given) - set(environment) if not variable.startswith(("HQL_", "HIQLITE_RUN_"))], given
    assert read_plain(DATA / "node/db/app.db", "SELECT count(*) FROM t") == ["4"]
    refused = run(*launcher, "--init", "true", "--", *rows, check=False)
    assert refused.returncode == 127 and "cannot run /bin/sh" in refused.stderr, refused


def beside_a_glibc(workspace):
    """The folder also preloads into this system's programs. It has its licences, and names a file that a copy has lost."""
    folder = Path(shutil.copytree(FOLDER, workspace.path + "/tools"))
    os.symlink(folder / "bin/hiqlite", link := workspace.path + "/hiqlite")
    check_command(link)
    assert {"libc6", "libfuse3-3", "libcurl4", "libuv1", "LGPL-2.1", "SOURCES"} <= set(os.listdir(folder / "licenses"))
    os.truncate(folder / "libexec/hiqlite", 100_000)
    done = run(link, "version", check=False)
    assert done.returncode == 127 and f"{folder}/libexec/hiqlite is damaged" in done.stderr, done
    (folder / "libexec/hiqlite").unlink()
    done = run(link, "version", check=False)
    assert done.returncode == 127 and f"{folder}/libexec/hiqlite cannot be opened; copy the whole folder" in done.stderr, done


SCENES = scenes(outside=prepared(make_folder, beside_a_glibc, *isolated(cluster_with_names_and_tls),
                                 *prepared(need_mount, *isolated(static_program_on_the_mount))))
