"""`hiqlite run` as the first process of a container, and in a unit of the real systemd. Needs root (sandbox.py)."""
import json
import os
import shlex
import shutil
import signal
import subprocess
from pathlib import Path

from booted_system import LOG, System
from kubelet import image
from sandbox import CHECKOUT, PATH, USER, first_process, isolated, make_root, run

# isort: split
from harness import PATIENCE, Server, read_plain, scenes, wait_until

PROGRAM = CHECKOUT / "tests/packages/programs/unmodified_service.py"
EVENTS = ["started", "stopping", "stopped"]

UNIT = """[Unit]
Description=My application
After=network-online.target
Wants=network-online.target

[Service]
Type=exec
ExecStart=/usr/bin/hiqlite run -c /etc/hiqlite/hiqlite.toml --db /var/lib/app/app.db -- /usr/bin/python3 /opt/app.py /var/lib/app/app.db 0
KillMode=mixed
User=hiqlite
StateDirectory=hiqlite app
StateDirectoryMode=0700
Restart=on-failure
NoNewPrivileges=yes
ProtectSystem=strict
PrivateTmp=yes

[Install]
WantedBy=multi-user.target
"""


def install_program(root):
    (root / "opt").mkdir()
    shutil.copyfile(PROGRAM, root / "opt/app.py")


def check_clean_stop(data_dir, log):
    """One node has run, and it stopped after the program. The last step of its stop removes node.json."""
    assert log.count("node: started") == 1 and log.index("program: stopped") < log.index("node: stopping") and "hiqlite run:" not in log, log
    assert not (data_dir / "node.json").exists(), log
    assert read_plain(data_dir / "db/app.db", "SELECT * FROM events") == EVENTS


class Container:
    """The image of the Dockerfile with `hiqlite run` as its entry point. Only the volume /data is writable."""

    def __init__(self, workspace, *command):
        self.root, self.log = Path("/run", Path(workspace.path).name), Path(workspace.path, "log")
        self.data = self.root / "data"
        if not self.root.exists():
            make_root(self.root)
            install_program(self.root)
            self.data.mkdir(0o700)
            os.chown(self.data, USER, USER)
        entry = self._as_user("hiqlite", "run", "--db", "/data/app.db", "--", *command)
        steps = [f"mount -t proc proc {self.root}/proc", f"mount --bind {self.data} {self.data}", f"mount -o remount,bind,ro {self.root}",
                 f"exec {shlex.join(entry)}"]
        with self.log.open("w") as log:
            self.process = subprocess.Popen(["unshare", "--mount", "--pid", "--kill-child", "sh", "-ec", "\n".join(steps)],
                                            stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        Server.started.append(self.process)

    def _as_user(self, *words):
        variables = {"PATH": PATH, "HQL_LOG_LEVEL": "info"} | image()["ENV"]
        return ["chroot", f"--userspec={image()['USER']}", str(self.root), "env", "-i", *map("=".join, variables.items()), *words]

    def exec(self, *words):
        """What `docker exec` prints."""
        return run("nsenter", "--target", first_process(self.process), "--mount", "--pid", *self._as_user(*words)).stdout

    def signal(self, number):
        os.kill(first_process(self.process), number)

    def wait_for(self, text):
        wait_until(lambda: self.process.poll() is not None or text in self.log.read_text(), text)
        assert text in self.log.read_text(), self.log.read_text()

    def check_exit(self, code):
        assert self.process.wait(PATIENCE) == code, f"exit code {self.process.returncode}: {self.log.read_text()}"


def container_stops_cleanly(workspace):
    container = Container(workspace, "python3", "/opt/app.py", "/data/app.db", "7")
    container.wait_for("program: started")
    assert container.exec("cat", "/proc/1/cmdline").startswith("hiqlite\0run\0")
    container.exec(*json.loads(image()["HEALTHCHECK"].removeprefix("CMD ")))
    container.signal(signal.SIGTERM)
    container.wait_for("program: stopping")
    assert (container.data / "node.json").exists()
    container.signal(signal.SIGUSR1)
    container.check_exit(7)
    check_clean_stop(container.data, container.log.read_text())

    # The next container on the volume has the same process ids.
    container = Container(workspace, "sqlite3", "/data/app.db", "SELECT 'rows: ' || count(*) FROM events")
    container.check_exit(0)
    assert "rows: 3\n" in container.log.read_text()


def container_reaps_orphans(workspace):
    """One orphan comes from the program, and one from `docker exec`. The exit code of neither is the container's."""
    orphan = "(sleep infinity >/dev/null 2>&1 & echo orphan $!)"
    container = Container(workspace, "sh", "-c", f"{orphan}; echo ready; exec sleep infinity")
    container.wait_for("ready\n")
    lines = container.log.read_text().splitlines() + container.exec("sh", "-c", orphan).splitlines()
    orphans = [line.split()[1] for line in lines if line.startswith("orphan ")]
    assert container.exec("ps", "-o", "ppid=", *orphans).split() == ["1", "1"]
    container.exec("kill", "-KILL", *orphans)
    wait_until(lambda: not set(orphans) & set(container.exec("ls", "/proc").split()), "the end of the zombies")
    # The program has no handler. The first process cannot end by the same signal, so its code is that of a shell.
    container.signal(signal.SIGTERM)
    container.check_exit(128 + signal.SIGTERM)
    assert not (container.data / "node.json").exists(), container.log.read_text()


def system_with(workspace, unit):
    system = System(workspace)
    install_program(system.root)
    (system.units / "app.service").write_text(unit)
    with (system.root / "etc/hiqlite/hiqlite.toml").open("a") as config:
        config.write('log_level = "info"\n')
    system.drop_in("log", LOG, "app")
    return system


def stop_unit(system):
    system.sh("systemctl stop --no-block app")
    wait_until(lambda: "program: stopping" in system.log(), "the program's SIGTERM")
    assert system.sh("hiqlite exec --db app.db 'SELECT count(*) FROM events'").stdout.split()[-1] == "2"
    system.sh("systemctl kill --kill-whom=main --signal=USR1 app")
    wait_until(lambda: system.show("ActiveState", "app") in ("inactive", "failed"), "the end of the unit")
    assert system.show("Result", "app") == "success"


def unit_runs_its_node(workspace):
    """KillMode=mixed sends SIGTERM to the launcher alone. The default would stop the node at the same time as the program."""
    with system_with(workspace, UNIT) as system:
        system.sh("systemctl start app")
        wait_until(lambda: "program: started" in system.log(), "the program")
        stop_unit(system)
        check_clean_stop(system.root / "var/lib/hiqlite", system.log())


def unit_beside_the_service(workspace):
    """The node is that of hiqlite.service, and outlives the program. The program itself tells systemd when it is ready."""
    unit = UNIT.replace("network-online.target", "hiqlite.service").replace("Type=exec", "Type=notify\nNotifyAccess=all")
    with system_with(workspace, unit.replace("hiqlite run", "hiqlite run --attach")) as system:
        system.sh("systemctl start app")
        assert "program: started" in system.log()
        stop_unit(system)
        assert json.loads(system.sh("hiqlite status --json").stdout)["pid"] == int(system.show("MainPID"))
        system.sh("systemctl stop hiqlite")
        check_clean_stop(system.root / "var/lib/hiqlite", system.log())


def unit_sees_how_the_program_ends(workspace):
    """To end by the SIGTERM of a stop is a success. An exit code is a failure."""
    with system_with(workspace, UNIT.replace("Restart=on-failure\n", "")) as system:
        start = "ExecStart=\nExecStart=/usr/bin/hiqlite run -c /etc/hiqlite/hiqlite.toml --db /var/lib/app/app.db -- sh -c "
        system.drop_in("program", start + "'echo program: started; exec sleep infinity'", "app")
        system.sh("systemctl daemon-reload; systemctl start app")
        wait_until(lambda: "program: started" in system.log(), "the program")
        system.sh("systemctl stop app")
        assert (system.show("ActiveState", "app"), system.show("Result", "app")) == ("inactive", "success")
        system.drop_in("program", start + "'exit 7'", "app")
        system.sh("systemctl daemon-reload; systemctl start app")
        wait_until(lambda: system.show("ActiveState", "app") == "failed", "the end of the unit")
        assert system.show("ExecMainStatus", "app") == "7"


SCENES = scenes(*isolated(container_stops_cleanly, container_reaps_orphans, unit_runs_its_node, unit_beside_the_service,
                unit_sees_how_the_program_ends), outside=True)
