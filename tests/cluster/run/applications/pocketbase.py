"""PocketBase on three machines, with the commands of docs/guides/run-pocketbase.md. A note is a record, made through the API."""
import glob
import json
import os
import re
import shlex
from pathlib import Path

from applications.deployment import SOURCES, Application, Deployment
from go_programs import pocketbase
from harness import PATIENCE, wait_until

PAGE = Path(SOURCES).parents[3] / "docs" / "guides" / "run-pocketbase.md"
EMAIL, PASSWORD = "ada@example.com", "a-password-for-the-test"
RECORDS = "/api/collections/notes/records"
MIGRATION = """migrate((app) => app.save(new Collection({
  type: "base", name: "%s", listRule: "", viewRule: "", createRule: "", fields: [{name: "text", type: "text"}, {name: "file", type: "file"}],
})))
"""


def block_with(text):
    """The only code block of the page that has this text."""
    block, = (block for block in re.findall(r"^```text\n(.*?)^```", PAGE.read_text(encoding="utf-8"), re.M | re.S) if text in block)
    return block


class PocketBase(Application):
    databases = ("pb_data/data.db",)
    exit_code = 0

    def __init__(self):
        super().__init__()
        self.program = pocketbase()
        self.init = shlex.join([self.program, "--dir", "pb_data", "superuser", "upsert", EMAIL, PASSWORD])
        self.token = ""

    def generate(self, folder):
        for name in ("pb_data/storage", "pb_data/backups", "pb_hooks", "pb_migrations"):
            os.makedirs(os.path.join(folder, name))
        Path(folder, "pb_migrations", "1_notes.js").write_text(MIGRATION % "notes", encoding="utf-8")

    def command(self, copy):
        """On plain files."""
        return [self.program, "--dir", os.path.join(copy.folder, "pb_data"), "serve", "--http", f"127.0.0.1:{copy.port}"]

    def words(self, copy, line):
        """A command of the page, with the paths and the port of `copy`."""
        whole = {"hiqlite": self.hiqlite, "/usr/bin/hiqlite": self.hiqlite, "/etc/hiqlite/hiqlite.toml": copy.node.config, "PASSWORD": PASSWORD,
                 "0.0.0.0:8090": f"127.0.0.1:{copy.port}"}
        launcher, dashes, program = line.partition(" -- pocketbase ")
        words = [*shlex.split(launcher), *(["--", self.program] if dashes else []), *shlex.split(program)]
        words = [whole.get(word, word.replace("/var/lib/pocketbase", copy.folder)) for word in words]
        return [each for word in words for each in (glob.glob(word) if word.endswith("*") else [word])]

    def headers(self):
        return {"Authorization": self.token}

    def encode(self, form):
        """A form with the key "file" is an upload of that text."""
        if "file" not in form:
            return "application/json", json.dumps(form)
        return "multipart/form-data; boundary=end", ('--end\r\nContent-Disposition: form-data; name="file"; filename="a.txt"\r\n\r\n'
                                                     f"{form['file']}\r\n--end--\r\n")

    def log_in(self, copy):
        self.token = json.loads(self.ask(copy, "/api/collections/_superusers/auth-with-password", {"identity": EMAIL, "password": PASSWORD}))["token"]

    def write(self, copy, note):
        self.ask(copy, RECORDS, {"text": note})

    def read(self, copy):
        """The newest 1,000 notes."""
        return [item["text"] for item in json.loads(self.ask(copy, f"{RECORDS}?sort=-@rowid&perPage=1000&fields=text&skipTotal=1"))["items"]]

    def versions(self, copy):
        return copy.run(self.program, "--version").strip()


class Recipe(Deployment):
    """The nodes run as services, with default settings. Entering starts them, but no copy of PocketBase."""

    def __init__(self, workspace):
        super().__init__(workspace, PocketBase())

    def __enter__(self):
        for copy in self.copies:
            copy.node.start()
        return self

    def run(self, copy, text):
        """Runs the block of the page that has this text."""
        for line in block_with(text).splitlines():
            copy.run(*self.application.words(copy, line))

    def start_units(self, *copies):
        for copy in copies or self.copies:
            copy.seen.clear()  # the system may have given these ids to other processes
            copy.spawn(self.application.words(copy, re.search("^ExecStart=(.*)", block_with("ExecStart="), re.M)[1]))

    def stop_units(self, *copies):
        """Those that stand by stop first, so that none of them takes over."""
        for copy in sorted(copies or self.copies, key=self.application.listens):
            was_active = self.application.listens(copy)
            copy.launcher.terminate()
            code = copy.launcher.wait(timeout=4 * PATIENCE)
            assert code == 0 or not was_active, f"launcher {copy.node.node_id} ended with {code}"

    def wait_for_active(self, *candidates):
        """As the load balancer finds it."""
        def listening():
            for copy in candidates or self.copies:
                assert copy.launcher.poll() is None, f"launcher {copy.node.node_id} ended with {copy.launcher.returncode}"
            return [copy for copy in self.copies if self.application.listens(copy)]

        active, *others = wait_until(listening, "an active PocketBase")
        assert not others, "several copies are active"
        self.application.ask(active, "/api/health")
        return active

    def others(self, copy):
        return [other for other in self.copies if other is not copy]

    def crash(self, copy):
        """Kills all processes of the machine: the node, the launcher, the mount and PocketBase."""
        copy.node.pause()  # so that it cannot release the lock of a launcher that dies first
        copy.kill()
        copy.node.kill()
        copy.seen.clear()
        wait_until(lambda: not self.application.listens(copy), "the last thread of PocketBase to end")
