"""The three machines of docs/operations/deploy.md, as folders and terminals on this one. Shell functions stand in for systemd.
As root, the service runs as `nobody`, so that the commands meet the permissions of a real installation."""
import contextlib
import json
import os
import shutil
import tomllib
from pathlib import Path

from manual import ROOT, Page, Ports, Terminal

# isort: split
from harness import BUILD, STEADY, wait_until
from harness.s3 import BUCKET, S3, Way

PAGES = {path.stem: Page(path.relative_to(ROOT)) for path in sorted((ROOT / "docs" / "operations").glob("*.md"))}

USER = os.getuid() or 65534
AS_USER = "" if os.getuid() else f"setpriv --reuid {USER} --regid {USER} --clear-groups "  # unlike runuser it keeps the process id

SYSTEMD = """
export PATH=$PWD/../bin:$PATH
mkfifo ready
journalctl() { tail -n 50 journal.log; }
systemctl() {
  case $1 in
    start | enable)
      install -d -o hiqlite -m 700 data
      runuser -u hiqlite -- hiqlite serve --ready-fd 3 3>ready >>journal.log 2>&1 & service=$!
      read -r <ready || { cat journal.log; false; } ;;
    stop) kill $service; wait $service ;;
    kill) kill -9 $service; wait $service || true ;;
    restart) systemctl stop; systemctl start ;;
    *) false ;;
  esac
}
"""


class Machine(Terminal):
    def __init__(self, folder, ports, replacements):
        self.etc, self.data = Path(folder, "etc"), Path(folder, "data")
        super().__init__(folder, ports, {"/etc/hiqlite": self.etc, "/var/lib/hiqlite": self.data, "runuser -u hiqlite -- ": AS_USER,
                                         "chown hiqlite": f"chown {USER}", "-o hiqlite": f"-o {USER}", **replacements})
        self.etc.mkdir()
        self.config = self.etc / "hiqlite.toml"
        self.sh(SYSTEMD)
        self.run(*PAGES["deploy"].take("Deploy"))

    def configure(self, text):
        """Adds or replaces these keys."""
        keys = tomllib.loads(self.config.read_text()) | tomllib.loads(self.put(text))
        self.config.write_text("".join(f"{key} = {json.dumps(value)}\n" for key, value in keys.items()))

    def ask(self, sql, db="app.db"):
        return self.sh(f'hiqlite exec --timeout 60000 --db {db} "{sql}"').splitlines()

    def local(self, sql):
        """What this node's own file has, once it is current."""
        return self.write(f"SELECT hql_barrier(); {sql}").splitlines()[1:]

    def write(self, sql):
        return self.sh(f'runuser -u hiqlite -- hiqlite shell app.db "{sql}"')

    def status(self):
        return json.loads(self.sh("hiqlite status --json"))

    def wait(self, state):
        self.sh(f"hiqlite status --wait {state} --timeout 60000")

    def lose(self):
        self.sh("systemctl kill")
        shutil.rmtree(self.data)


class Deployment(contextlib.ExitStack):
    def __init__(self, workspace):
        super().__init__()
        self.folder, self.ports, self.s3 = workspace.path, Ports(), S3(workspace)
        self.way = Way(self.s3)
        os.chmod(self.folder, 0o755)
        # The build may be out of that user's reach.
        for name in ("bin/hiqlite", "lib/libhiqlite.so", "lib/libhiqlite-core.so", "lib/libhiqlite-preload.so"):
            Path(self.folder, name).parent.mkdir(exist_ok=True)
            shutil.copy(Path(BUILD, name), Path(self.folder, name))
        self.settings = {"<first secret>": os.urandom(32).hex(), "<second secret>": os.urandom(32).hex(), "my-backups": BUCKET,
                         "https://s3.eu-central-1.amazonaws.com": self.way.url, "eu-central-1": "us-east-1",
                         "<access key>": self.s3.key, "<secret key>": self.s3.secret}
        self.machines = []

    def add(self):
        number = len(self.machines) + 1
        machine = self.enter_context(Machine(f"{self.folder}/machine{number}", self.ports, self.settings))
        [config] = PAGES["deploy"].take("2. Configure")
        machine.config.write_text(machine.put(config.text).replace("node_id = 1", f"node_id = {number}"))
        machine.configure(STEADY)  # /ready fails during an election, and a new leader has none of the former one's alarms
        self.machines.append(machine)
        return machine

    def start(self):
        """Returns the three machines, with a table that has one row."""
        while len(self.machines) < 3:
            self.add()
        for machine in self.machines:
            machine.run(*PAGES["deploy"].take("3. Start"))
        self.machines[0].run(*PAGES["deploy"].take("4. Check"))
        self.machines[0].ask("INSERT INTO person(name) VALUES ('Ada')")
        return tuple(self.machines)

    def leader(self):
        return wait_until(lambda: next((machine for machine in self.machines[:3] if machine.status()["role"] == "leader"), None), "a leader")

    def wait_for_backup(self):
        """Until a restore has all that is committed now."""
        index = int(self.machines[0].ask("SELECT hql_barrier()")[0])
        wait_until(lambda: (self.leader().status()["backup"]["restorable_index"] or 0) >= index, "the log in the bucket")
