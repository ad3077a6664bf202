"""conda-forge's Gitea, a stripped Go program with a SQLite of its own. A note is an issue, made through the API.

Its settings are those of docs/guides/run-gitea.md.
"""
import base64
import json
import os
import pwd
import re
import shlex
import shutil
from pathlib import Path

from applications.deployment import SOURCES, Application, need, run
from harness import BUILD

from packages import conda_program

PAGE = Path(SOURCES).parents[3] / "docs" / "guides" / "run-gitea.md"
PASSWORD = "a-password-for-the-test"
ISSUES = "/api/v1/repos/ada/notes/issues"
# In Gitea's files a later key overrides an earlier one.
TEST_SETTINGS = """
[server]
HTTP_ADDR = 127.0.0.1
HTTP_PORT = {port}
ROOT_URL = http://127.0.0.1:{port}/
[api]
MAX_RESPONSE_ITEMS = 1000000
[cron.update_checker]
ENABLED = false
[log]
LEVEL = Warn
"""
# Several active copies share only the database and the repositories. LevelDB, which stores the queues, admits one process.
# Each copy has its own cache and locks. That is enough for new issues, whose numbers come from the database. OAuth2 would need a shared key.
ALL_ACTIVE_SETTINGS = """
[server]
APP_DATA_PATH = {folder}/data
[repository]
ROOT = {shared}/gitea-repositories
[oauth2]
ENABLED = false
"""


class Gitea(Application):
    databases = ("gitea.db",)
    exit_code = 0

    def __init__(self, workspace, more_settings=""):
        super().__init__()
        need("git", "git")
        self.more_settings = more_settings
        self.program = conda_program("gitea")
        self.user = pwd.getpwuid(os.geteuid())
        if self.user.pw_uid == 0:
            self.become_nobody(workspace)
        self.environment = {"USER": self.user.pw_name}
        self.secrets = {name: run([*self.as_user, self.program, "generate", "secret", name], "/", **self.environment).strip()
                        for name in ("SECRET_KEY", "INTERNAL_TOKEN", "JWT_SECRET")}
        self.words = [self.program, "--config", "app.ini"]
        gitea = shlex.join(self.words)
        self.init = (f"{gitea} migrate && users=$({gitea} admin user list) && case $users in *ada@example.com*) ;; *) "
                     f"{gitea} admin user create --admin --username ada --email ada@example.com --password {PASSWORD} ;; esac")
        self.shared = self.authorization = None

    def become_nobody(self, workspace):
        """Gitea refuses to run as root. Another user may be unable to read the build and the downloads, so it gets copies."""
        self.user = pwd.getpwnam("nobody")
        self.as_user = (need("setpriv", "util-linux"), f"--reuid={self.user.pw_uid}", f"--regid={self.user.pw_gid}", "--clear-groups")
        programs = Path(workspace.path, "programs")
        for folder in ("bin", "lib"):
            (programs / folder).mkdir(parents=True)
        for library in Path(BUILD, "lib").glob("libhiqlite*.so*"):
            shutil.copy(library, programs / "lib")
        self.hiqlite, self.program = (shutil.copy(path, programs / "bin") for path in (self.hiqlite, self.program))
        self.give_to_user(workspace.path)

    def give_to_user(self, folder):
        if self.as_user:
            run(["chown", "-R", f"{self.user.pw_uid}:{self.user.pw_gid}", folder], "/")

    def generate(self, folder):
        self.shared, self.authorization = os.path.join(os.path.dirname(folder), "shared"), None
        os.mkdir(self.shared)

    def configure(self, copy):
        settings = re.search(r"^```text\n(RUN_USER.*?)^```", PAGE.read_text(encoding="utf-8"), re.M | re.S)[1]
        replacements = {"RUN_USER = git": f"RUN_USER = {self.user.pw_name}", "/var/lib/gitea": copy.folder, "/mnt/gitea": self.shared}
        for old, new in (replacements | {f"<{name}>": secret for name, secret in self.secrets.items()}).items():
            assert old in settings, f"{PAGE.name} has no {old}"
            settings = settings.replace(old, new)
        settings += (TEST_SETTINGS + self.more_settings).format(port=copy.port, folder=copy.folder, shared=self.shared)
        Path(copy.folder, "app.ini").write_text(settings, encoding="utf-8")
        self.give_to_user(os.path.join(copy.folder, "app.ini"))

    def command(self, copy):
        self.configure(copy)
        return [*self.words, "web"]

    def headers(self):
        return {"Authorization": self.authorization}

    def log_in(self, copy):
        """The token and the repository of a run on plain files must still work after the import."""
        if self.authorization:
            return
        self.authorization = "Basic " + base64.b64encode(f"ada:{PASSWORD}".encode()).decode()
        token = json.loads(self.ask(copy, "/api/v1/users/ada/tokens", {"name": "test", "scopes": ["all"]}, expected=201))["sha1"]
        self.authorization = f"token {token}"
        self.ask(copy, "/api/v1/user/repos", {"name": "notes"}, expected=201)

    def encode(self, form):
        return "application/json", json.dumps(form)

    def write(self, copy, note):
        self.ask(copy, ISSUES, {"title": note}, expected=201)

    def read(self, copy):
        issues = json.loads(self.ask(copy, f"{ISSUES}?limit=1000000"))
        numbers = sorted(issue["number"] for issue in issues)
        assert numbers == list(range(1, len(issues) + 1)), f"a number is missing or repeated: {numbers}"
        return [issue["title"] for issue in issues]

    def git_url(self, copy):
        return f"http://ada:{PASSWORD}@127.0.0.1:{copy.port}/ada/notes.git"

    def branches(self, copy):
        """The last commit message of each branch. Gitea takes the names from its database, and the messages from the repository."""
        return {branch["name"]: branch["commit"]["message"].strip() for branch in json.loads(self.ask(copy, "/api/v1/repos/ada/notes/branches"))}

    def versions(self, copy):
        return f"Gitea {json.loads(self.ask(copy, '/api/v1/version'))['version']}"
