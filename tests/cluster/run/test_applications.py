"""Real applications that know nothing of replication, under `hiqlite run` on three nodes with default settings.

All play the scenario of applications/deployment.py: they migrate on all nodes at once, read each other's writes, and lose their leader under
load. Datasette, Django and MediaWiki run in CI. Rails, Node.js and Go need more packages or a compilation of SQLite: scripts/soak applications.
"""
import glob
import html
import json
import os
import re
import shlex
import subprocess
import sys
import urllib.parse

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from applications.deployment import SOURCES, Application, Deployment, Failed, NotesService, is_listening, need, run  # noqa: E402
from harness import PATIENCE, scenes  # noqa: E402
from harness.hosts import node22, skip  # noqa: E402

from packages import npm_modules, pip_packages  # noqa: E402  hosts.py has added its folder

MEDIAWIKI = "/usr/share/mediawiki"
PASSWORD = "a-password-for-the-test"


def python_program(name):
    return os.path.join(pip_packages("datasette", "sqlite-utils", "django", "gunicorn"), "bin", name)


def append(folder, name, text):
    path = os.path.join(folder, name)
    os.makedirs(os.path.dirname(path), exist_ok=True)
    with open(path, "a", encoding="utf-8") as file:
        file.write(text)


def hidden_field(page, name):
    return html.unescape(re.search(rf'name="{name}" value="([^"]+)"', page)[1])


class Datasette(Application):
    """sqlite-utils creates a table with a full-text index. Datasette serves it, and writes by a canned query."""

    def __init__(self):
        super().__init__()
        self.utils = python_program("sqlite-utils")
        self.init = (f"{shlex.quote(self.utils)} create-table notes.db notes id integer text text --pk id --ignore && "
                     f"{shlex.quote(self.utils)} enable-fts notes.db notes text --create-triggers --replace")

    def generate(self, folder):
        queries = {"add": {"sql": "INSERT INTO notes (text) VALUES (:text)", "write": True}}
        append(folder, "metadata.json", json.dumps({"databases": {"notes": {"queries": queries}}}))

    def command(self, copy):
        # The default limit of one second for a query would be an assertion on time.
        return [python_program("datasette"), "notes.db", "--metadata", "metadata.json", "--port", str(copy.port),
                "--setting", "sql_time_limit_ms", str(int(PATIENCE * 1000))]

    def write(self, copy, note):
        answer = json.loads(self.ask(copy, "/notes/add?_json=1", {"text": note}))
        if not answer["ok"]:
            raise Failed(answer["message"])

    def read(self, copy):
        query = urllib.parse.urlencode({"sql": "SELECT json_group_array(text) FROM notes", "_shape": "arrayfirst"})
        return json.loads(json.loads(self.ask(copy, f"/notes.json?{query}"))[0])

    def versions(self, copy):
        found = json.loads(self.ask(copy, "/-/versions.json"))
        utils = run([self.utils, "--version"], copy.folder).split()[-1]
        return f"Datasette {found['datasette']['version']}, sqlite-utils {utils}, SQLite {found['sqlite']['version']}"


def datasette(workspace):
    def insert_by_sqlite_utils(deployment):
        """A second launcher attaches to the node of the first. Another node's Datasette finds its row in the full-text index."""
        application, (writer, reader, _) = deployment.application, deployment.copies
        append(writer.folder, "more.csv", "text\nImported\n")
        run([*writer.run_words(), application.utils, "insert", "notes.db", "notes", "more.csv", "--csv"], writer.folder)
        deployment.notes.append("Imported")
        found = json.loads(application.ask(reader, "/notes/notes.json?_search=imported&_shape=array"))
        assert [row["text"] for row in found] == ["Imported"], found

    with Deployment(workspace, Datasette()) as deployment:
        deployment.play(insert_by_sqlite_utils)


DJANGO_FILES = {"mysite/settings.py": 'INSTALLED_APPS += ["notes"]\n', "notes/__init__.py": "", "notes/models.py": """
from django.db import models


class Note(models.Model):
    text = models.CharField(max_length=50)
""", "notes/admin.py": """
from django.contrib import admin

from notes.models import Note

admin.site.register(Note, list_display=["id", "text"], list_per_page=1_000_000)
""", "add_admin.py": f"""
from django.contrib.auth.models import User

if not User.objects.exists():
    User.objects.create_superuser("admin", password="{PASSWORD}")
"""}


class Django(Application):
    """The admin of a project from `startproject`, under gunicorn. The browser logs in on one node and uses that session on all."""

    databases = ("db.sqlite3",)
    process_count = 3
    exit_code = 0

    def __init__(self):
        super().__init__()
        self.python = python_program("python")
        self.init = f"{shlex.quote(self.python)} manage.py migrate && {shlex.quote(self.python)} manage.py shell -c 'import add_admin'"

    def generate(self, folder):
        run([python_program("django-admin"), "startproject", "mysite", "."], folder)
        for name, text in DJANGO_FILES.items():
            append(folder, name, text)
        run([self.python, "manage.py", "makemigrations", "notes"], folder)
        os.remove(os.path.join(folder, "db.sqlite3"))  # makemigrations leaves an empty file

    def command(self, copy):
        # The default of 30 seconds, after which gunicorn replaces a busy worker, would be an assertion on time.
        return [python_program("gunicorn"), "--workers", "2", "--timeout", "0", "--bind", f"127.0.0.1:{copy.port}", "mysite.wsgi"]

    def keep_cookies(self, cookies):
        self.cookies.update({name: value for name, value in cookies.items() if name in ("csrftoken", "sessionid")})

    def submit(self, copy, path, form):
        self.ask(copy, path, {**form, "csrfmiddlewaretoken": hidden_field(self.ask(copy, path), "csrfmiddlewaretoken")}, expected=302)

    def log_in(self, copy):
        self.submit(copy, "/admin/login/", {"username": "admin", "password": PASSWORD})

    def write(self, copy, note):
        self.submit(copy, "/admin/notes/note/add/", {"text": note})

    def read(self, copy):
        return re.findall(r'<td class="field-text">([^<]*)', self.ask(copy, "/admin/notes/note/"))

    def reason(self, copy, body):
        found = re.search(r'<title>(\w+).*?<pre class="exception_value">([^<]*)', body, re.S)
        return f"{found[1]}: {html.unescape(found[2])}" if found else super().reason(copy, body)

    def versions(self, copy):
        program = ("import django, gunicorn, sqlite3\n"
                   "print(f'Django {django.__version__}, gunicorn {gunicorn.__version__}, SQLite {sqlite3.sqlite_version}')")
        return run([self.python, "-c", program], copy.folder).strip()


def django_admin(workspace):
    with Deployment(workspace, Django()) as deployment:
        deployment.play()


# Debian's defaults for the cache and the logs are folders of the system.
MEDIAWIKI_SETTINGS = """
$wgCacheDirectory = __DIR__ . "/cache";
$wgTmpDirectory = __DIR__;
$wgDBerrorLog = __DIR__ . "/errors.log";
$wgDebugLogGroups = [ "exception" => $wgDBerrorLog, "error" => $wgDBerrorLog, "fatal" => $wgDBerrorLog ];
$wgShowExceptionDetails = true;
$wgRateLimits = [];
"""
PHP_FPM = """
[global]
error_log = {folder}/errors.log
[wiki]
{user}
listen = 127.0.0.1:{port}
pm = static
pm.max_children = 2
"""
NGINX = """
daemon off;
master_process off;
pid nginx.pid;
events {{}}
http {{
  access_log off;
  client_body_temp_path .; fastcgi_temp_path .; proxy_temp_path .; scgi_temp_path .; uwsgi_temp_path .;
  {servers}
}}
"""
NGINX_SERVER = """
  server {{
    listen 127.0.0.1:{port};
    location = /api.php {{
      include /etc/nginx/fastcgi_params;
      fastcgi_param SCRIPT_FILENAME {script};
      fastcgi_param MW_CONFIG_FILE {folder}/LocalSettings.php;
      fastcgi_pass 127.0.0.1:{fpm_port};
    }}
  }}
"""


class MediaWiki(Application):
    """Debian's MediaWiki under php-fpm, behind nginx. A note is a new page, made through the API. It has four databases."""

    databases = ("data/wiki.sqlite", "data/wikicache.sqlite", "data/wiki_jobqueue.sqlite", "data/wiki_l10n_cache.sqlite")
    process_count = 3
    exit_code = 0

    def __init__(self):
        super().__init__()
        if not os.path.isdir(MEDIAWIKI):
            skip("MediaWiki is not installed; scripts/setup installs it", "mediawiki")
        php = need("php", "mediawiki")
        self.fpm = need("php-fpm" + run([php, "-r", "echo PHP_MAJOR_VERSION, '.', PHP_MINOR_VERSION;"], "/"), "php-fpm")
        # The installer refuses to run when it finds settings, and fails on databases that have their tables.
        self.installer = (f"MW_CONFIG_FILE=$PWD/installed/LocalSettings.php {php} {MEDIAWIKI}/maintenance/install.php --confpath installed "
                          f"--dbtype sqlite --dbpath data --dbname wiki --server http://127.0.0.1 --scriptpath '' --skins Vector "
                          f"--pass {PASSWORD} Notes admin")
        self.init = f"test -e data/wiki.sqlite || {self.installer}"

    def generate(self, folder):
        """All copies need the same keys. So their settings come from one installation on plain files, whose databases are thrown away."""
        os.mkdir(os.path.join(folder, "installed"))
        run(["sh", "-c", self.installer], folder)
        generated = os.path.join(folder, "installed", "LocalSettings.php")
        with open(generated, encoding="utf-8") as file:
            settings = re.sub(r"^\$wgSQLiteDataDir = .*", '$wgSQLiteDataDir = __DIR__ . "/data";', file.read(), flags=re.M)
        append(folder, "LocalSettings.php", settings + MEDIAWIKI_SETTINGS)
        for path in [generated, *glob.glob(os.path.join(glob.escape(folder), "data", "*.sqlite*"))]:
            os.remove(path)

    @staticmethod
    def fpm_port(copy):
        return copy.port + 100  # free_ports() has reserved it too

    def command(self, copy):
        root = os.geteuid() == 0  # the workers must keep the node's user
        append(copy.folder, "fpm.conf", PHP_FPM.format(folder=copy.folder, port=self.fpm_port(copy), user="user = root" if root else ""))
        return [self.fpm, "--nodaemonize", "--fpm-config", os.path.join(copy.folder, "fpm.conf"), *(["--allow-to-run-as-root"] if root else [])]

    def listens(self, copy):
        return is_listening(self.fpm_port(copy)) and is_listening(copy.port)

    def api(self, copy, **form):
        answer = json.loads(self.ask(copy, "/api.php", {**form, "format": "json", "formatversion": 2}))
        if "error" in answer:
            text = re.sub(r"^\[\w+\] |\nFunction: .*", "", answer["error"]["info"], flags=re.S)  # without the request's id and its SQL
            raise Failed(f"{answer['error']['code']}: {' '.join(text.split())[-120:]}")
        return answer

    def write(self, copy, note):
        answer = self.api(copy, action="edit", title=note, appendtext=note, summary=note, token="+\\")  # the token of anonymous users
        assert answer["edit"]["result"] == "Success", answer

    def read(self, copy):
        """One entry for each revision, so that an edit that was applied twice shows."""
        notes, position = [], {}
        while position is not None:
            answer = self.api(copy, action="query", list="allrevisions", arvprop="ids", arvlimit="max", **position)
            notes += [page["title"] for page in answer["query"]["allrevisions"] for _ in page["revisions"] if page["title"] != "Main Page"]
            position = answer.get("continue")
        return notes

    def reason(self, copy, body):
        """MediaWiki commits after it has printed the answer. So the page for a failed commit follows the JSON of a success."""
        found = re.search(r"Error \d+: [^\n<]*", body)
        return html.unescape(found[0]) if found else super().reason(copy, body)

    def errors(self, copies, _reasons):
        """An answer may name only a later exception. The log has every failed query, also those that ran after the answer."""
        found = []
        for copy in copies:
            with open(os.path.join(copy.folder, "errors.log"), encoding="utf-8") as log:
                found += re.findall(r"\tError \d+ from .*", log.read())
        return found

    def versions(self, copy):
        found = self.api(copy, action="query", meta="siteinfo")["query"]["general"]
        return f"{found['generator']}, PHP {found['phpversion']} ({found['phpsapi']}), SQLite {found['dbversion']}"


def mediawiki(workspace):
    nginx = need("nginx", "nginx")
    with Deployment(workspace, MediaWiki()) as deployment:
        servers = [NGINX_SERVER.format(port=copy.port, fpm_port=MediaWiki.fpm_port(copy), folder=copy.folder, script=f"{MEDIAWIKI}/api.php")
                   for copy in deployment.copies]
        folder = os.path.join(workspace.path, "nginx")
        append(folder, "nginx.conf", NGINX.format(servers="".join(servers)))
        with subprocess.Popen([nginx, "-p", folder, "-c", "nginx.conf", "-e", "stderr"], stdin=subprocess.DEVNULL) as server:
            try:
                deployment.play()
            finally:
                server.kill()


class Rails(Application):
    """A scaffold from Debian's Rails, in production mode under Puma."""

    databases = ("db/production.sqlite3",)
    environment = {"RAILS_ENV": "production"}
    init = "bin/rails db:prepare"

    def generate(self, folder):
        need("puma", "puma")
        run([need("rails", "ruby-rails"), "new", ".", "--minimal", "--skip-bundle", "--skip-git", "--skip-javascript", "--skip-sprockets",
             "--skip-listen", "--skip-test"], folder)
        run(["bin/rails", "generate", "scaffold", "Note", "text:string", "--no-assets"], folder)
        append(folder, "config/initializers/errors.rb", "Rails.application.config.consider_all_requests_local = true\n")

    def command(self, copy):
        return ["bin/rails", "server", "--binding", "127.0.0.1", "--port", str(copy.port)]

    def keep_cookies(self, cookies):
        self.cookies = self.cookies or cookies  # the first session has the secret of all forms

    def write(self, copy, note):
        token = hidden_field(self.ask(copy, "/notes/new"), "authenticity_token")
        self.ask(copy, "/notes", {"note[text]": note, "authenticity_token": token}, expected=302)

    def read(self, copy):
        return re.findall(r"<tr>\s*<td>([^<]*)</td>", self.ask(copy, "/notes"))

    def reason(self, copy, body):
        found = re.search(r'<div id="container">.*?(?:<h2>|<div class="message">|<pre><code>)([^<]*)', body, re.S)
        return html.unescape(found[1]).strip() if found else super().reason(copy, body)

    def versions(self, copy):
        program = """sqlite = SQLite3::Database.new(":memory:").get_first_value("SELECT sqlite_version()")
                     puts "Rails #{Rails.version}, sqlite3 #{SQLite3::VERSION}, SQLite #{sqlite}\""""
        return run(["bundle", "exec", "ruby", "-rrails", "-rsqlite3", "-e", program], copy.folder).strip()


def rails(workspace):
    with Deployment(workspace, Rails()) as deployment:
        deployment.play()


def assert_static_sqlite(path):
    assert "libsqlite3" not in run(["readelf", "--dynamic", path], "/"), f"{path} uses the system's SQLite"


def node_better_sqlite3(workspace):
    node = os.path.abspath(node22())
    # The addon is compiled with the headers in Node's package, so that nothing comes from outside the npm registry.
    headers, *_ = glob.glob(os.path.join(glob.escape(os.path.dirname(node)), "..", "..", "**", "include", "node"), recursive=True)
    environment = {"npm_config_build_from_source": "true", "npm_config_nodedir": os.path.abspath(os.path.join(headers, "..", "..")),
                   "PATH": f"{os.path.dirname(node)}:{os.environ['PATH']}"}
    folder = os.path.dirname(npm_modules("better-sqlite3@12", **environment))
    assert_static_sqlite(os.path.join(folder, "node_modules", "better-sqlite3", "build", "Release", "better_sqlite3.node"))
    name = run([node, "-p", "`Node.js ${process.version}, better-sqlite3 ${require('better-sqlite3/package.json').version}`"], folder).strip()
    application = NotesService(name, [node, os.path.join(SOURCES, "notes.cjs")], NODE_PATH=os.path.join(folder, "node_modules"))
    with Deployment(workspace, application) as deployment:
        deployment.play()


def go_service(workspace, *flags):
    go, source, program = need("go", "go"), os.path.join(SOURCES, "go"), os.path.join(workspace.path, "notes")
    fetched = subprocess.run([go, "mod", "download"], cwd=source, capture_output=True, text=True, check=False)
    if fetched.returncode != 0:
        skip(f"go could not download mattn/go-sqlite3: {fetched.stderr.strip()}", "go")
    run([go, "build", "-buildvcs=false", *flags, "-o", program], source)
    assert_static_sqlite(program)
    name = run([go, "env", "GOVERSION"], source).strip() + ", " + run([go, "list", "-m", "github.com/mattn/go-sqlite3"], source).strip()
    return NotesService(name, [program])


def go_sqlite3(workspace):
    with Deployment(workspace, go_service(workspace)) as deployment:
        deployment.play()


def go_without_symbols(workspace):
    with Deployment(workspace, go_service(workspace, "-ldflags=-s -w")) as deployment:
        deployment.play()


SCENES = scenes(datasette, django_admin, mediawiki, outside=True, soak=(rails, node_better_sqlite3, go_sqlite3, go_without_symbols))
