"""The dashboard in Chromium behind nginx (docs/operations/security.md, "Reverse proxy"). Pages of other origins stay out."""
import contextlib
import os
import pathlib
import re
import shutil
import subprocess
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1]))
from harness import free_ports, scenes, wait_until  # noqa: E402
from harness.authority import Authority  # noqa: E402
from harness.browser import Browser  # noqa: E402
from harness.http_client import SECRET, ask, single  # noqa: E402
from skips import skip  # noqa: E402

MANUAL = (pathlib.Path(__file__).resolve().parents[3] / "docs/operations/security.md").read_text()
LOCATION, ALLOW_NAME = re.findall(r"```text\n(.*?)```", MANUAL.split("## Reverse proxy")[1], re.DOTALL)[:2]
NGINX = """
daemon off;
master_process off;
pid nginx.pid;
events {{}}
http {{
  log_format brief '$request_method $request_uri $http_sec_fetch_site $status';
  access_log access.log brief;
  client_body_temp_path .; fastcgi_temp_path .; proxy_temp_path .; scgi_temp_path .; uwsgi_temp_path .;
  server {{
    listen 127.0.0.1:{port};
    listen 127.0.0.1:{tls_port} ssl;
    ssl_certificate proxy.pem;
    ssl_certificate_key proxy.key;
    {manual}
    location / {{ proxy_pass http://{node}; }}
    location /bare/below/ {{ proxy_pass http://{node}/; proxy_redirect off; client_max_body_size 4k; }}
    location /host/ {{ proxy_pass http://{node}/; proxy_set_header Host $host; }}
    location /allowed/ {{ proxy_pass http://{node}/; {allow_name} }}
    location /other {{ default_type text/html; return 200 '<p>cookie: [$http_cookie]'; }}
  }}
}}
"""
# What a script can send: a simple request, the dashboard's header (the browser drops it), and requests that need a preflight.
WRITES = """const [url, done] = arguments;
    const dashboard = {'X-Requested-With': 'dashboard'}, json = {'Content-Type': 'application/json'};
    const ways = [{mode: 'no-cors'}, {mode: 'no-cors', headers: dashboard}, {mode: 'no-cors', referrerPolicy: 'no-referrer'},
                  ...[dashboard, json].flatMap((headers) => [{headers}, {headers, credentials: 'omit'}])];
    const sql = 'INSERT INTO t VALUES (1)';
    Promise.allSettled(ways.map((way) => fetch(url, {method: 'POST', credentials: 'include', ...way,
                                                     body: way.headers === json ? JSON.stringify([sql]) : sql}))).then(() => done(ways.length))"""


class Site:
    """A node behind nginx, and a browser for which all names in .test lead to that nginx."""

    def __init__(self, stack, workspace, settings):
        nginx = shutil.which("nginx", path=os.environ["PATH"] + ":/usr/sbin") or skip("nginx is not installed", "nginx")
        self.page = stack.enter_context(Browser("--host-resolver-rules=MAP *.test 127.0.0.1", "--no-proxy-server"))
        self.server, node = single(workspace, settings)
        self.server.start().execute("CREATE TABLE t(a)")
        self.node, self.folder = node, pathlib.Path(workspace.path)
        port = free_ports(2)
        self.local, self.plain, self.secure = f"http://localhost:{port}", f"http://db.shop.test:{port}", f"https://tls.shop.test:{port + 1}"
        self.others = f"http://blog.shop.test:{port}", f"http://127.0.0.1:{port}"  # the first is of the same site, so cookies are sent
        Authority(workspace.path).issue("proxy")
        (self.folder / "nginx.conf").write_text(NGINX.format(port=port, tls_port=port + 1, node=node, manual=LOCATION.replace("127.0.0.1:8200", node),
                                                             allow_name=ALLOW_NAME.replace("http://db.example", self.plain)))
        proxy = stack.enter_context(subprocess.Popen([nginx, "-p", workspace.path, "-c", "nginx.conf", "-e", "error.log"], stdin=subprocess.DEVNULL))
        stack.callback(proxy.kill)
        wait_until(lambda: ask(f"127.0.0.1:{port}", "/ping")[0] == 200, "nginx")

    def rows(self):
        return int(self.server.execute("SELECT count(*) FROM t").stdout)

    def wait_logged(self, pattern):
        wait_until(lambda: re.search(pattern, (self.folder / "access.log").read_text()), f"{pattern} in the log of nginx")

    def open(self, address, secret=None):
        self.page.open(address)
        if secret:
            self.page.fill("#secret", secret)
            self.page.click(".login .main")
        self.page.wait(".verdict", "Healthy")
        assert self.page.run("return location.href") == address.removesuffix("dashboard").rstrip("/") + "/dashboard/"
        self.page.click("a[href='#/sql']")

    def send(self, sql="INSERT INTO t VALUES (1)"):
        self.page.fill("#sql", sql)
        self.page.click(".editor .main")

    def check_writes(self, address, secret=None):
        before = self.rows()
        self.open(address, secret)
        self.send()
        self.page.wait(".outcome [role=status]", "1 statement")
        assert self.rows() == before + 1, address

    def writes_from(self, origin, base):
        """How many of WRITES get from a page of `origin` into the database."""
        before = self.rows()
        self.page.open(origin + "/other")
        self.page.ask("POST", "/execute/async", {"script": WRITES, "args": [base + "/db/execute"]})
        assert all("CORS policy" in line for line in self.page.complaints())
        return self.rows() - before

    def check_other_origins(self, origin, path):
        assert self.writes_from(origin, origin + path) > 0, "the requests are sound"
        for other in self.others:
            assert self.writes_from(other, origin + path) == 0, (other, origin, path)


def with_login(workspace):
    pathlib.Path(workspace.path, "users.json").write_text("[]")
    with contextlib.ExitStack() as stack:
        site = Site(stack, workspace, f'secret_api = "{SECRET}"\napi_users_file = "users.json"\n')
        page = site.page
        site.check_writes(site.secure + "/hiqlite", SECRET)
        assert [(cookie["path"], cookie["secure"]) for cookie in page.ask("GET", "/cookie")] == [("/hiqlite", True)]
        site.wait_logged(r"POST /hiqlite/db/request\S* same-origin 200")
        site.check_other_origins(site.secure, "/hiqlite")
        site.check_writes(site.plain + "/host/", SECRET)
        page.log_out()
        assert page.ask("GET", "/cookie") == []
        site.check_writes(site.plain + "/bare/below/dashboard", SECRET)
        site.wait_logged(r"POST /bare/below/db/request\S* - 200")
        site.check_other_origins(site.plain, "/bare/below")
        page.open(site.plain + "/other")
        page.wait("p", "cookie: []")

        # Now no cookie is needed, and the node answers preflights.
        (site.folder / "users.json").write_text('[{"username": "*", "perms": ["all"]}]')
        # Not by the browser: after a 401 it waits in its login window.
        wait_until(lambda: ask(site.node, "/status")[0] == 200, "the new users")
        assert site.writes_from(site.local, site.local) > 0
        for other in site.others:
            assert site.writes_from(other, site.plain) == 0
        assert site.writes_from(site.others[0], site.others[0]) == 0, "a foreign name for the proxy's address"


def without_login(workspace):
    with contextlib.ExitStack() as stack:
        site = Site(stack, workspace, "")
        page = site.page
        for origin, path in (site.local, ""), (site.secure, "/hiqlite"), (site.plain, "/allowed"):
            site.check_writes(origin + path + "/")
            site.check_other_origins(origin, path)
        assert site.writes_from(site.others[0], site.others[0] + "/allowed") == 0, "a foreign name for the proxy's address"
        site.open(site.plain + "/hiqlite/")
        site.send()
        page.wait(".results .error", "behind a proxy needs HTTPS")
        page.open(site.plain + "/host/")
        page.wait("#banner", "let a proxy send the address of the node as `Host`")

        # The proxy's own errors.
        site.open(site.local + "/bare/below/")
        site.send(f"SELECT '{'x' * 5000}'")
        page.wait(".results .error", "client_max_body_size")
        site.server.kill()
        page.wait("#banner", "does not answer")
        site.send()
        page.wait(".results .error", "it may have been applied: look before you repeat it. A proxy reports HTTP 502")


SCENES = scenes(with_login, without_login, outside=True)
