"""`hiqlite run` under a supervisor: what systemd passes to a service, and the users and capabilities of a container. libsystemd is the judge."""
import ctypes.util
import os
import shutil
import socket
import struct
import subprocess

from launching import AS_NOBODY, HIQLITE, NOBODY, PYTHON, Machine, image, without_waits

# isort: split
from harness import PATIENCE, host_environment, read_plain, scenes
from skips import skip

SERVICE = """
import ctypes, os, socket
systemd = ctypes.CDLL("libsystemd.so.0")
print(systemd.sd_watchdog_enabled(0, None), systemd.sd_listen_fds(0), "LISTEN_PIDFDID" in os.environ,
      os.environ["SYSTEMD_EXEC_PID"] == str(os.getpid()))
socket.socket(fileno=3).accept()[0].sendall(b"hello")
systemd.sd_notify(0, b"WATCHDOG=1")
"""
MANAGER = 'export WATCHDOG_PID=$$ LISTEN_PID=$$ SYSTEMD_EXEC_PID=$$; exec "$@" 3<&0 </dev/null'


def watchdog_and_socket_activation(workspace):
    if not ctypes.util.find_library("systemd"):
        skip("libsystemd is missing", "libsystemd")
    manager, listener = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM), socket.create_server(("127.0.0.1", 0))
    with Machine(workspace) as machine, manager, listener:
        manager.bind(machine.path("notify"))
        manager.settimeout(PATIENCE)
        environment = host_environment(NOTIFY_SOCKET=machine.path("notify"), WATCHDOG_USEC="60000000", LISTEN_FDS="1", LISTEN_PIDFDID="1")
        for options in [], ["--singleton", "job", "--lease-ms", "20000"]:
            with socket.create_connection(listener.getsockname(), PATIENCE) as client:
                done = subprocess.run(["sh", "-c", MANAGER, "sh", HIQLITE, "run", "--db", "app.db", *options, "--", PYTHON, "-c", SERVICE],
                                      check=True, cwd=machine.folder, env=environment, stdin=listener, stdout=subprocess.PIPE, text=True,
                                      timeout=PATIENCE)
                assert done.stdout == "1 1 False True\n" and client.recv(9) == b"hello", done
            assert manager.recv(99) == b"WATCHDOG=1"  # and nothing from the node


def entry_point_changes_its_user(workspace):
    write = "sqlite3 data/app.db 'CREATE TABLE IF NOT EXISTS t(x); INSERT INTO t VALUES (1)'"
    with image(workspace) as machine:
        def run(script, data_dir, *options, code=0):
            return machine.call("bin/hiqlite", "run", "--data-dir", data_dir, "--db", "data/app.db", *options, "--", "sh", "-ec", script, code=code)

        # The node's directory is beside the program's, inside it, or the same.
        for data_dir, options in ("node", []), ("data/node", ["--singleton", "job", "--lease-ms", "20000"]), ("data", []):
            machine.call("rm", "-rf", "data", "node")
            os.mkdir(machine.path("data"))
            os.chmod(machine.path("data"), 0o755)
            entry = f"{write}; chown -R {NOBODY}:{NOBODY} data; exec {AS_NOBODY} {write}"
            assert "restarting the node as that user" in run(entry, data_dir, *options).stderr
            assert without_waits(run(entry, data_dir, "-c", "{}", *options).stderr) == ""
            assert not machine.call("find", data_dir, "-user", "root").stdout
            assert read_plain(machine.path(f"{data_dir}/db/app.db"), "SELECT count(*) FROM t") == ["4"]

        machine.call("rm", "-rf", "data")
        machine.call("sqlite3", "template.db", "CREATE TABLE t AS SELECT 7 AS x")
        os.chmod(machine.path("template.db"), 0o644)
        run(f"chown {NOBODY} data; {AS_NOBODY} cp template.db data/app.db; exec {AS_NOBODY} {write}", "imported", "--import")
        machine.call("bin/hiqlite", "leave", "--data-dir", "imported", "--db", "data/app.db")
        assert read_plain(machine.path("data/app.db"), "SELECT sum(x) FROM t") == ["8"] and os.stat(machine.path("data/app.db")).st_uid == NOBODY

        machine.call("rm", "-rf", "data")
        said = run(f"chmod 755 data; exec {AS_NOBODY} {write}", "private", code=1).stderr
        assert "may not write to" in said, said
        entry = f"chown {NOBODY} data; exec {AS_NOBODY} {write}"
        machine.write("secret.toml", "")
        os.chmod(machine.path("secret.toml"), 0o600)
        assert "read the configuration" in run(entry, "private", "-c", "secret.toml", code=None).stderr
        machine.write("private/other", "")
        assert "with other files" in run(entry, "private", code=1).stderr
        assert not machine.call("find", "private", "!", "-user", "root").stdout


def root_follows_no_link_of_the_user(workspace):
    with image(workspace) as machine:
        machine.call("sh", "-ec", f"mkdir -m 700 data secret; sqlite3 secret/root.db 'CREATE TABLE t(x)'; ln -s ../secret/root.db data/app.db; "
                     f"chown -Rh {NOBODY} data")
        for db, code in ("data/app.db", 8), ("data/", 1):
            said = machine.call("bin/hiqlite", "run", "--data-dir", "data", "--db", db, "--import", "--", "true", code=code).stderr
            assert "follow" in said and os.listdir(machine.path("secret")) == ["root.db"], said


def file_capabilities(workspace):
    with image(workspace) as machine:
        os.chown(machine.folder, NOBODY, NOBODY)
        shutil.copy(shutil.which("sqlite3"), machine.path("program"))
        bind_service = struct.pack("<5I", 0x02000001, 1 << 10, 0, 0, 0)
        os.setxattr(machine.path("program"), "security.capability", bind_service)
        words = ["bin/hiqlite", "run", "--db", "app.db", "--", "./program", "app.db", "CREATE TABLE t(x)"]
        assert "setcap -r" in machine.call(*AS_NOBODY.split(), *words, code=1).stderr and not os.path.exists(machine.path("app.db"))
        os.removexattr(machine.path("program"), "security.capability")
        machine.call(*AS_NOBODY.split(), "--inh-caps=+net_bind_service", "--ambient-caps=+net_bind_service", *words)  # the remedy
        assert machine.is_placeholder()


SCENES = scenes(watchdog_and_socket_activation, root_follows_no_link_of_the_user, file_capabilities, slow=(entry_point_changes_its_user,))
