"""Imports and exports through pipes and uploads: their temporary files, and the -wal that a stream cannot carry."""
import contextlib
import gzip
import json
import os
import signal
import socket
import sqlite3
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "cluster"))
from cli_test import run, serving
from harness import BIN, PATIENCE, host_environment, scenes, wait_until
from harness.http_client import ask, single

NO_HTTP = 'listen_addr_api = "none"'
ROWS = 3000  # more than the 1 MiB that an import reads at once
WARNING = "carries no -wal file"


def copies_in(server):
    return set(Path(server.data_dir).glob("http-copy-*"))


def piped(server, *words):
    return subprocess.Popen([BIN, *words, "-c", server.config], stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                            env=host_environment())


def begin_import(server):
    """Returns the process, which waits for more input, and its temporary files."""
    before = copies_in(server)
    process = piped(server, "import", "--table", "t", "-")
    process.stdin.write(b"a\n" + (b"x" * 1000 + b"\n") * ROWS)
    process.stdin.flush()
    return process, wait_until(lambda: copies_in(server) - before, "the temporary file")


def finish_import(server, process):
    said, _ = process.communicate(b"last\n", timeout=PATIENCE)
    assert process.returncode == 0, said
    assert server.execute("SELECT count(*) FROM t").stdout == f"{ROWS + 1}\n"
    assert not copies_in(server)


def late_http_server_spares_an_import(workspace):
    server, address = single(workspace)
    with socket.create_server(("127.0.0.1", int(address.split(":")[1]))):
        process, _ = begin_import(server.start())
    wait_until(lambda: ask(address, "/ready")[0] == 200, "the HTTP server")
    finish_import(server, process)
    server.stop()


def restart_removes_only_abandoned_files(workspace):
    server = serving(workspace, NO_HTTP)
    killed, _ = begin_import(server)
    process, files = begin_import(server)
    killed.kill()
    killed.wait()
    process.send_signal(signal.SIGSTOP)  # or it would start a replacement server
    os.waitid(os.P_PID, process.pid, os.WSTOPPED)
    try:
        server.kill()
        server.start().run("status", "--wait", "healthy")
    finally:
        process.send_signal(signal.SIGCONT)
    assert copies_in(server) == files
    finish_import(server, process)
    server.stop()


def closed_pipe_leaves_no_copy(workspace):
    server = serving(workspace, NO_HTTP)
    server.execute("CREATE TABLE t AS SELECT randomblob(3000000)")
    with piped(server, "export", "--format", "sqlite") as process:
        assert process.stdout.read(6) == b"SQLite"
    assert process.returncode != 0 and not copies_in(server)
    server.stop()


def empty_pipe_is_reported(workspace):
    server = serving(workspace, NO_HTTP)
    assert "has no statement" in run("import", "-c", server.config, "-").stderr
    assert "has no statement" not in run("import", "-c", server.config, "-", stdin="CREATE TABLE t(a);").stderr
    server.stop()


def stream_in_wal_mode_is_reported(workspace):
    server, address = single(workspace)
    server.start().run("status", "--wait", "healthy")
    live, copy = Path(workspace.path, "live.db"), Path(workspace.path, "copy.db")
    with contextlib.closing(sqlite3.connect(live)) as db:
        db.executescript(f"CREATE TABLE t(a); PRAGMA journal_mode = WAL; INSERT INTO t VALUES (1); VACUUM INTO '{copy}'")
        for file, warns in ((copy, False), (live, True)):
            assert WARNING not in server.run("import", "--replace", str(file)).stderr
            content, packed = file.read_bytes(), file.with_suffix(".gz")
            packed.write_bytes(gzip.compress(content))
            assert ask(address, "/db/load?replace", "POST", content) == (200, '{"results":[]}')
            said = {"pipe": piped(server, "import", "--replace", "-").communicate(content, timeout=PATIENCE)[0].decode(),
                    "gzip": server.run("import", "--replace", str(packed)).stderr, "log": server.tail(1000)}
            for route in ("import?replace", "import?preview", f"load?db={file.name}&tables=[%22t%22]"):
                status, text = ask(address, "/db/" + route, "POST", content)
                assert status == 200, text
                said[route] = str(json.loads(text).get("warnings"))
            assert all((WARNING in text) == warns for text in said.values()), said
            assert server.execute("SELECT count(*) FROM t").stdout == ("0\n" if warns else "1\n")
        assert WARNING in server.run("import", "--table", "newer", str(packed), check=False).stderr
    server.stop()


SCENES = scenes(late_http_server_spares_an_import, restart_removes_only_abandoned_files, closed_pipe_leaves_no_copy, empty_pipe_is_reported,
                slow=(stream_in_wal_mode_is_reported,))
