"""The dashboard in a real Chromium (docs/guides/dashboard.md): log in, browse and change rows, run SQL, lose the leader and the node of the page."""
import gzip
import http.client
import os
import re
import ssl
import sys
import tomllib

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness.browser import ENTER, Browser  # noqa: E402
from harness import PATIENCE, STEADY, Cluster, Server, free_ports, read_plain, scenes, sqlite_shell, wait_until  # noqa: E402
from harness.authority import Authority  # noqa: E402
from harness.grown import Folder  # noqa: E402
from harness.http_client import SECRET, api, single  # noqa: E402
from harness.links import Links  # noqa: E402
from harness.steady_writer import ask  # noqa: E402

sys.path.append(os.path.join(os.path.dirname(__file__), "..", "..", "house"))
from packages import npm_modules  # noqa: E402

SIZE_MAX = 220_000  # bytes of all files


def fetch(address, path, **headers):
    client = http.client.HTTPConnection(address)
    client.request("GET", path, headers={name.replace("_", "-"): value for name, value in headers.items()})
    answer = client.getresponse()
    body = answer.read()
    client.close()
    return answer.status, dict(answer.getheaders()), body


def post(address, path, body):
    client = http.client.HTTPConnection(address)
    client.request("POST", path, body, {"Content-Type": "application/json"})
    answer = client.getresponse().read()
    client.close()
    return answer


def check_files(address):
    """They need no login, are compressed, and are sent once."""
    assert fetch(address, "/")[1]["Location"] == "dashboard/"
    status, headers, page = fetch(address, "/dashboard/")
    assert status == 200 and b"main.js" in page and "default-src 'none'" in headers["Content-Security-Policy"], headers
    assert headers["X-Content-Type-Options"] == "nosniff" and "Content-Encoding" not in headers
    packed = fetch(address, "/dashboard/", Accept_Encoding="gzip, br")
    assert packed[1]["Content-Encoding"] == "gzip" and gzip.decompress(packed[2]) == page
    assert fetch(address, "/dashboard/", If_None_Match=headers["ETag"])[::2] == (304, b"")
    assert fetch(address, "/dashboard/nothing.js", Authorization=f"Bearer {SECRET}")[0] == 404
    folder = os.path.join(os.path.dirname(__file__), "..", "..", "..", "server", "dashboard")
    size = 0
    for name in os.listdir(folder):
        with open(os.path.join(folder, name), "rb") as file:
            content = file.read()
        assert fetch(address, "/dashboard/" + name)[::2] == (200, content), name
        size += len(content)
    assert size < SIZE_MAX, size


def check_session(page, address):
    """No script can read what keeps the page logged in; another page cannot use it; to log out ends it."""
    (cookie,) = page.ask("GET", "/cookie")
    assert cookie["httpOnly"] and cookie["sameSite"] == "Strict" and cookie["name"].startswith("hiqlite-"), cookie
    seen = page.run("return JSON.stringify([document.cookie, {...sessionStorage}, {...localStorage}])")
    assert SECRET not in seen and cookie["value"] not in seen, seen
    page.open(f"http://{address}/dashboard/")
    page.wait(".verdict", "Healthy")
    page.log_out()
    page.wait(".login h1", "Log in")
    assert fetch(address, "/status", Cookie=f"{cookie['name']}={cookie['value']}")[0] == 401
    page.type("#secret", SECRET)
    page.click(".login .main")
    page.wait(".verdict", "Healthy")


def change_rows(page, server):
    def value(sql):
        return server.execute(sql, db="shop.db").stdout.strip()
    page.click("a[href='#/data']")
    page.wait(".content h1", "first")
    page.click("aside nav a[href$='/product']")
    page.wait(".content h1", "product")
    page.wait(".pager", "1–100 of 1,001")
    page.type(".filters td:nth-child(4) input", "> 9007199254740992")
    page.wait(".pager", "1–1 of 1")
    page.wait("td[data-column='2']", "9007199254740993")  # not a digit is lost
    page.type(".filters td:nth-child(4) input", "= 7")
    page.wait("td[data-column='1']", "lamp 7")

    page.press("td[data-column='1']", ENTER)
    page.type("dialog textarea", "Bob's lamp")
    page.wait("dialog pre", "SET \"name\" = 'Bob''s lamp'")
    server.execute("UPDATE product SET name = 'changed meanwhile' WHERE id = 7", db="shop.db")
    page.click("dialog .main")
    page.wait("dialog .error", "somebody else has changed")
    assert value("SELECT name FROM product WHERE id = 7") == "changed meanwhile"
    page.cancel_dialog()
    page.press("td[data-column='1']", ENTER)
    page.type("dialog textarea", "Bob's lamp")
    page.click("dialog .main")
    page.wait("td[data-column='1']", "Bob's lamp")
    assert value("SELECT name FROM product WHERE id = 7") == "Bob's lamp"

    page.click("tbody .choice input")
    page.click(".tools .grave")
    page.wait("dialog pre", "rowid IN (7)")
    page.click("dialog .grave")
    page.wait(".pager", "no rows")
    page.click(".tools .main")
    page.type("#field-1", "desk")
    page.type("#field-2", "7")
    page.click("dialog .main")
    page.wait("td[data-column='1']", "desk")
    assert value("SELECT count(*), typeof(max(pieces)) FROM product") == "1001|integer"


def hear_topic(page, server):
    """Messages appear as they come; one is sent by hand; what was too much is told."""
    server.run("exec", "SELECT hql_notify('prices', 'lamp')")
    page.click(".shared a[href='#/topic/prices']")
    page.wait(".topic [role=status]", "Message 1 was the last")
    server.run("exec", "SELECT hql_notify('prices', 'desk <b>')")
    page.wait(".topic td.payload", "desk <b>")
    page.type("#message", "by hand")
    page.click(".topic form button")
    page.wait(".topic tr:first-child td.payload", "by hand")
    page.run("window.fetch = ((real) => async (path, options) => {"
             "  if (path.includes('listener=') && window.slow) await new Promise((done) => { window.go_on = done; });"
             "  return real(path, options); })(window.fetch); window.slow = true")
    server.run("exec", "SELECT hql_notify('prices', 'the page rests now')")
    wait_until(lambda: page.run("return Boolean(window.go_on)"), "the page rests")
    # One commit, because the node forgets a listener that rests for 30 s.
    ask(server, ".open file:shop.db?vfs=hiqlite\nBEGIN IMMEDIATE; SELECT count(hql_notify('prices', value)) FROM generate_series(1, 3000); COMMIT")
    page.run("window.slow = false; window.go_on()")
    page.wait(".topic tr:first-child td.payload", "3000")
    assert page.run("return document.querySelectorAll('.topic tbody tr').length") == 500


def run_sql(page, server):
    page.click("a[href='#/sql']")
    page.type("#sql", "SELECT count(*) AS \"all\" FROM product; SELECT * FROM nobody")
    page.click(".editor .main")
    page.wait(".result td", "1001")
    page.wait(".result .error", "no such table: nobody")
    page.type("#sql", "SELECT name FROM prod")
    page.wait(".complete .chosen", "product")
    page.type("#sql", "SELECT name FROM product WHERE pieces = 7")
    page.click(".editor .tools button:nth-of-type(2)")
    page.wait(".plan", "SCAN")
    page.type("#sql", "DELETE FROM product")
    page.click(".editor .main")
    page.wait("dialog", "deletes every row")
    page.cancel_dialog()
    assert server.execute("SELECT count(*) FROM product", db="shop.db").stdout.strip() == "1001"
    page.click("summary")
    page.wait(".history button", "nobody")


def files_are_served(workspace):
    server, address = single(workspace, f'secret_api = "{SECRET}"\n')
    server.start()
    server.run("status", "--wait", "healthy")
    check_files(address)
    server.stop()


def one_node(workspace):
    server, address = single(workspace, f'secret_api = "{SECRET}"\n')
    server.start()
    server.run("status", "--wait", "healthy")
    server.execute("CREATE TABLE first(id)", db="shop.db")
    server.execute("CREATE TABLE product(id INTEGER PRIMARY KEY, name TEXT, pieces)", db="shop.db")
    server.execute("INSERT INTO product SELECT value, 'lamp ' || value, value FROM (WITH RECURSIVE n(value) AS (SELECT 1 UNION ALL "
                   "SELECT value + 1 FROM n WHERE value < 1000) SELECT value FROM n) UNION ALL SELECT 2000, 'many', 9007199254740993", db="shop.db")
    with Browser() as page:
        page.open(f"http://{address}/")
        page.type("#secret", "wrong")
        page.click(".login .main")
        page.wait(".login .error", "not the secret")
        page.type("#secret", SECRET)
        page.click(".login .main")
        page.wait(".verdict", "Healthy")
        server.run("backup")
        page.wait("body", server.status()["backup"]["restorable_time"][:19].replace("T", " ") + " UTC")
        check_session(page, address)
        change_rows(page, server)
        run_sql(page, server)
        page.click("a[href='#/live']")
        page.wait(".chart output", "MiB")
        server.run("exec", "SELECT hql_counter_add('visits', 9007199254740993)")
        page.wait(".shared td", "9,007,199,254,740,993")
        hear_topic(page, server)
    server.stop()


def unknown_outcome(workspace):
    """The only follower is paused during a commit. The console says "Nothing was changed" only when that is sure."""
    cluster = Cluster(workspace, 2, STEADY, default_limits=True).start().wait_healthy()
    leader, (follower,) = cluster.leader(), cluster.followers()
    leader.execute("CREATE TABLE t(a)")
    with Browser() as page:
        page.open(f"http://{api(leader)}/dashboard/#/sql")
        page.type("#sql", "INSERT INTO t VALUES (1); INSERT INTO nobody VALUES (2)")
        page.click(".editor .main")
        page.wait(".outcome", "Nothing was changed")
        page.type("#sql", "INSERT INTO t VALUES (1); INSERT INTO t VALUES (2)")
        follower.pause()
        page.click(".editor .main")
        page.wait(".result .error", "HQL_UNKNOWN_OUTCOME")
        assert "Nothing was changed" not in page.text(".outcome"), page.text(".outcome")
    follower.go_on()
    wait_until(lambda: read_plain(leader.file(), "SELECT a FROM t") == ["1", "2"], "the rows of the second request")
    cluster.kill()


# Holds back the page's requests for one database while `window.held` is a list.
HOLD = """const [database] = arguments; window.held = []; window.real_fetch ||= window.fetch;
    window.fetch = async (path, options) => {
      if (window.held && path.includes('db=' + database)) await new Promise((go) => window.held.push(go));
      return window.real_fetch(path, options); }"""
RELEASE = "const all = window.held; window.held = null; all.forEach((go) => go())"


def chosen(page):
    return page.run("return document.querySelector('#database, [aria-label=Database]').value")


def create(server, database, rows):
    server.execute(f"CREATE TABLE t AS WITH RECURSIVE n(a) AS (SELECT 1 UNION ALL SELECT a + 1 FROM n WHERE a < {rows}) SELECT a FROM n", db=database)


def row_count(server, database):
    return int(server.execute("SELECT count(*) FROM t", db=database).stdout)


def drop(server, database):
    server.run("exec", f"SELECT hql_drop_database('{database}')")


def console_target(page, server):
    page.click("a[href='#/sql']")
    page.type("#sql", "DELETE FROM t WHERE a = 1")
    create(server, "prod.db", 5000)  # larger, and before test.db in the list
    page.wait(".editor select", "prod.db")
    page.click(".editor .main")
    page.wait(".outcome [role=status]", "test.db: 1 statement")
    assert (row_count(server, "test.db"), row_count(server, "prod.db")) == (2, 5000)
    page.ask("POST", "/refresh", {})
    page.wait(".editor select", "prod.db")
    assert chosen(page) == "test.db"

    # No entry moves in a list that may be open.
    options = "return [...document.querySelector('[aria-label=Database]').options].map((each) => each.value)"
    page.run("document.querySelector('[aria-label=Database]').focus()")
    create(server, "first.db", 3)
    page.wait(".editor select", "first.db")
    assert page.run(options) == ["prod.db", "test.db", "first.db"]

    # The database goes while the console asks.
    page.type("#sql", "DELETE FROM t")
    page.click(".editor .main")
    page.wait("dialog .target", "in test.db")
    drop(server, "test.db")
    page.wait(".editor select", "test.db (does not exist)")
    assert chosen(page) == "test.db" and page.run(options) == ["first.db", "prod.db", "test.db"]
    page.click("dialog .grave")
    page.wait(".results .error")
    assert (row_count(server, "first.db"), row_count(server, "prod.db")) == (3, 5000)


def data_target(page, server):
    page.click("a[href='#/data']")
    page.wait(".tools .target", "in first.db")
    page.click("tbody .choice input")
    create(server, "a.db", 7)  # the first of the list now
    page.wait("#database", "a.db")
    page.click(".tools .grave")  # the row is still chosen
    page.wait("dialog .target", "from first.db")
    page.click("dialog .grave")
    page.wait(".pager", "of 2")
    assert (row_count(server, "first.db"), row_count(server, "a.db")) == (2, 7)
    server.execute("CREATE TABLE another(a)", db="first.db")  # the first table now
    page.ask("POST", "/refresh", {})
    page.wait(".pager", "of 2")
    assert (chosen(page), page.text(".content h1")) == ("first.db", "t")
    for button, text in (".tools .main", "into first.db"), (".tools .import", "into first.db"), (".tools .export", "from first.db"):
        page.click(button)
        page.wait("dialog .target", text)
        page.cancel_dialog()

    # While another database loads, no button of the last one is left. Late answers change nothing.
    page.run(HOLD, "prod.db")
    page.run("location.hash = '#/data/prod.db'")
    page.wait(".content", "Loading")
    assert chosen(page) == "prod.db" and page.text(".content button") == ""
    page.run("location.hash = '#/data/a.db'")
    page.wait(".pager", "of 7")
    page.run(RELEASE)
    page.run(HOLD, "a.db")
    page.press("td[data-column='0']", ENTER)
    page.run("location.hash = '#/data/first.db/t'")
    page.wait(".pager", "of 2")
    page.run(RELEASE)

    server.execute("DROP TABLE t", db="first.db")
    page.click("aside nav a[href$='/another']")
    page.wait(".content h1", "another")
    page.ask("POST", "/back", {})
    page.wait(".content .error", "There is no table t")
    assert page.text("dialog") == ""
    drop(server, "first.db")
    page.wait(".content h1", "There is no database first.db")
    assert chosen(page) == "first.db"


def targets(workspace):
    """Only the user changes the database or table of a view, whatever other clients do. It stands beside the button that acts."""
    server, address = single(workspace, "")
    server.start()
    server.run("status", "--wait", "healthy")
    create(server, "test.db", 3)
    with Browser() as page:
        page.open(f"http://{address}/dashboard/")
        page.wait(".verdict", "Healthy")
        console_target(page, server)
        data_target(page, server)
        for number in range(101):  # the status lists a hundred
            assert b"error" not in post(address, f"/db/execute?db=tenant{number}.db", '["CREATE TABLE t(a)"]')
        page.wait("#database", "tenant100.db")
        assert chosen(page) == "first.db"
    server.stop()


def pending_restore(workspace):
    """The page calls the node neither healthy nor empty."""
    backup = os.path.join(workspace.path, "backup.db")
    server, address = single(workspace, f'backup_restore = "file:{backup}"\n')
    server.start()
    with Browser() as page:
        page.open(f"http://{address}/dashboard/")
        page.wait(".verdict.warn", "Clients wait for a restore")
        page.run("location.hash = '#/data'")
        page.wait(".nothing", "not known yet")
        page.run("location.hash = '#/data/other.db'")
        page.wait(".content h1", "other.db is not on this node yet")
        sqlite_shell("CREATE TABLE t(a);", backup + ".new")
        os.rename(backup + ".new", backup)
        page.wait(".content h1", "There is no database other.db")
    server.stop()


def reader(workspace):
    """A user who may not write sees everything and finds no buttons for it. A new password ends the session."""
    def users(password):
        with open(os.path.join(workspace.path, "users.json"), "w", encoding="utf-8") as file:
            file.write(f'[{{"username": "eve", "password": "{password}", "perms": ["all"], "read_only": true}}]')
    users("reads")
    server, address = single(workspace, 'api_users_file = "users.json"\n')
    server.start()
    server.run("status", "--wait", "healthy")
    server.execute("CREATE TABLE first(id)", db="shop.db")
    server.execute("INSERT INTO first VALUES ('a row')", db="shop.db")
    with Browser() as page:
        page.open(f"http://{address}/dashboard/#/data")
        page.type("#user", "eve")
        page.type("#secret", "reads")
        page.click(".login .main")
        page.wait("td[data-column='0']", "a row")
        page.wait(".hint", "You may read here, and not write.")
        page.press("td[data-column='0']", ENTER)
        page.wait_gone("dialog")
        page.wait_gone(".grid .tools .main")
        page.wait_gone("aside > button")
        page.click("a[href='#/sql']")
        page.type("#sql", "DELETE FROM first WHERE id = 1")
        page.click(".editor .main")
        page.wait(".results .error", "read_only")
        server.run("exec", "SELECT hql_notify('prices', 'first')")
        page.click("a[href='#/live']")
        page.click(".shared a[href='#/topic/prices']")
        page.wait(".topic [role=status]", "was the last")
        page.wait_gone(".topic form")
        server.run("exec", "SELECT hql_notify('prices', 'lamp')")
        page.wait(".topic td.payload", "lamp")
        users("reads again")
        page.wait(".login .error", "session has ended, or the password was changed")
    server.stop()


def every_node(workspace):
    """One node shows all: version, disk and lag of each, their last hour; and its login counts at the others."""
    cluster = Cluster(workspace, 3, STEADY + f'secret_api = "{SECRET}"\n').start().wait_healthy()
    own, other = cluster.followers()
    with Browser() as page:
        page.open(f"http://{api(own)}/dashboard/")
        page.type("#secret", SECRET)
        page.click(".login .main")
        for server in cluster.servers:
            page.wait(f"tbody tr:nth-child({server.node_id})", "free" + server.status()["version"])
        page.wait(f"tbody tr:nth-child({other.node_id}) td:nth-child(3)", "0 entries, ")
        cluster.leader().execute("CREATE TABLE t(a)")
        page.click("a[href='#/live']")
        page.click(f"a[href='#/live/{other.node_id}']")
        page.wait("[aria-current]", f"Node {other.node_id}")
        page.wait(".chart output", "MiB")
        seconds = "return document.querySelector('.curve').getAttribute('d')?.split('L').length || 0"
        wait_until(lambda: page.run(seconds) > 5, "some seconds")
        page.open(f"http://{api(own)}/dashboard/#/live/{other.node_id}")  # they are the node's, not the page's
        page.ask("POST", "/refresh", {})
        page.wait(".chart output", "MiB")
        assert page.run(seconds) > 5
        page.run("location.hash = '#/live/9'")
        page.wait(".heading [role=status]", "nothing was heard")
        assert page.run(seconds) == 0, "the curves of the node before are still shown"

        page.click("a[href='#/cluster']")
        page.press(f"tbody tr:nth-child({other.node_id}) a", ENTER)  # a warning that comes or goes moves the table
        page.wait("header .pill", f"node {other.node_id}")
        page.wait(".verdict.good")
        (cookie,) = page.ask("GET", "/cookie")
        page.click("header button:not([hidden])")
        page.wait(".login")
        ended = {"Cookie": f"{cookie['name']}={cookie['value']}"}
        wait_until(lambda: all(fetch(api(each), "/status", **ended)[0] == 401 for each in cluster.servers), "the end of the session at every node")
    cluster.kill()


def check_buttons_fit(page):
    """Also with the host names of Kubernetes. One script sets them and measures, because the page writes its cells again."""
    clipped = """const buttons = [...document.querySelectorAll('.cluster td.end button:not([hidden])')];
        if (arguments[0])
            for (const cell of document.querySelectorAll('.cluster td.mono')) (cell.firstElementChild || cell).textContent = arguments[0];
        const is_clipped = (button) => button.getBoundingClientRect().right > button.closest('.scroll').getBoundingClientRect().right + 1;
        return [buttons.length, buttons.filter(is_clipped).map((button) => button.textContent)]"""
    for address in "", "hiqlite-0.hiqlite-headless.production.svc.cluster.local:8200":
        for width in 1024, 1160, 1920, 1300:
            page.ask("POST", "/window/rect", {"width": width, "height": 900})
            wait_until(lambda width=width: page.run("return innerWidth") == width, "the new width")
            found = wait_until(lambda address=address: (seen := page.run(clipped, address))[0] == 4 and seen, "two buttons for each follower")
            assert found[1] == [], (width, address, found)


def missing_link(workspace):
    cluster = Cluster(workspace, 3, STEADY)
    links = Links(cluster)
    leader = cluster.start().wait_healthy().leader()
    one, other = (server.node_id for server in cluster.followers())
    with Browser() as page:
        page.open(f"http://{api(leader)}/dashboard/")
        page.wait(".verdict.good", "One node may fail")
        links.cut([one], [other])
        page.wait(".verdict.warn", f"Nodes {one} and {other} do not reach each other")
        assert "no further node may fail" in page.text(".verdict")
        links.heal()
        page.wait(".verdict.good", "One node may fail")


def two_machines(workspace):
    one = Folder(workspace, "one").serve_alone()
    two = Folder(workspace, "two").join(one.token("--lasting", "--address", one.address))
    with Browser() as page:
        page.open(f"https://{one.api}/dashboard/")
        page.type("#secret", one.call("secret").stdout.strip())
        page.click(".login .main")
        page.wait(".verdict.good", "Two nodes have each write")
        two.kill()
        page.wait(".verdict.warn", "Only node 1 has the latest writes")


def three_nodes(workspace):
    cluster = Cluster(workspace, 3, STEADY).start().wait_healthy()
    first = cluster.leader()
    own, other = cluster.followers()
    with Browser() as page:
        page.open(f"http://{api(own)}/dashboard/")
        page.wait(".verdict.good", "One node may fail")
        first.kill()
        page.wait(".node.gone", "unreachable")
        page.wait(".verdict.warn", f"took over as leader from node {first.node_id}")
        first.start()
        page.wait(".verdict.good", "One node may fail")

        # Leadership moves by the button of a node that does not lead.
        page.wait(f"tr:nth-child({first.node_id}).follower button")
        page.press(f"tr:nth-child({first.node_id}) button", ENTER)  # a warning that comes or goes moves the table
        page.click("dialog .main")
        page.wait("tr.leader th", str(first.node_id))
        check_buttons_fit(page)

        own.kill()
        page.wait("#banner", f"Node {own.node_id} does not answer")
        page.wait("#banner a", f"node {other.node_id}")
        own.start()
        page.wait_gone("#banner")
        page.wait(".verdict", "Healthy")
    cluster.kill()


def join_by_file(workspace, settings, certificates):
    """Starts a node from the file that the page offers. `certificates`: the new node's answers to the marked places about TLS."""
    with open(os.path.join(workspace.path, "users.json"), "w", encoding="utf-8") as file:
        file.write('[{"username": "ada", "password": "her password", "perms": ["all"]}]')
    login = f'secret_api = "{SECRET}"\napi_users_file = "users.json"\n'
    cluster = Cluster(workspace, 2, f'{STEADY}{login}filename_db = "shop.db"\nlog_keep = "2GiB"\n{settings}').start().wait_healthy()
    first = cluster.servers[0]
    first.execute("CREATE TABLE t AS SELECT 'a row' AS a", db="shop.db")
    with open(first.config, "rb") as file:
        known = tomllib.load(file)
    with Browser() as page:
        page.open(f"https://{api(first)}/dashboard/")
        page.type("#user", "ada")
        page.type("#secret", "her password")
        page.click(".login .main")
        page.press("button.add", ENTER)  # a warning that comes or goes moves the button
        page.wait("dialog", "hiqlite serve -c node3.toml")
        offered = page.text("dialog .file")
        status = page.ask("POST", "/execute/async", {"args": [], "script": "fetch('/status').then((answer) => answer.text()).then(arguments[0])"})
    assert "secret_api" in status and not any(secret in offered + status for secret in (SECRET, known["secret_raft"], "her password"))

    port = free_ports(1)
    answers = {"data_dir": "data3", "api_users_file": "users.json", **certificates}
    addresses = offered.replace("<Raft host:port>", f"127.0.0.1:{port}").replace("<HTTP host:port>", f"127.0.0.1:{port + 100}")
    filled = re.sub(r"^(\w+) = <(.*)>$", lambda place: f'{place[1]} = "{(known if place[2] == "as on node 1" else answers)[place[1]]}"',
                    addresses, flags=re.MULTILINE)
    new = Server(cluster.config(3), os.path.join(workspace.path, "data3"), 3)
    for text, usable in (addresses, False), (filled, True):
        with open(new.config, "w", encoding="utf-8") as file:
            file.write(text)
        assert (new.run("check-config", check=False).returncode == 0) == usable, text
    new.start()
    new.run("status", "--wait", "redundant", "--timeout", str(int(PATIENCE * 1000)))
    assert [member["role"] for member in new.status()["members"]] == ["voter"] * 3
    assert {each["key"]: each["value"] for each in new.status()["settings"]}["log_keep"] == str(2 << 30)
    for login, wanted in (f"Bearer {SECRET}", 200), ("Bearer ada:her password", 200), ("Bearer wrong", 401):
        client = http.client.HTTPSConnection("127.0.0.1", port + 100, context=ssl._create_unverified_context())
        client.request("GET", "/db/query?q=SELECT+a+FROM+t", headers={"Authorization": login})
        answer = client.getresponse()
        assert answer.status == wanted and (wanted != 200 or b"a row" in answer.read()), login
        client.close()


def add_node_with_self_signed_certificates(workspace):
    join_by_file(workspace, "tls_auto_certificates = true\n", {})


def add_node_with_own_ca(workspace):
    def files(name):
        authority.issue(name)
        return {"tls_ca": authority.ca, **{f"tls_{port}_{kind}": f"{name}.{end}" for port in ("raft", "api")
                                           for kind, end in (("cert", "pem"), ("key", "key"))}}
    authority = Authority(workspace.path)
    join_by_file(workspace, "".join(f'{key} = "{path}"\n' for key, path in files("old").items()), files("new"))


def everybody(workspace):
    """axe-core from the npm registry finds nothing that keeps somebody out, in light and dark."""
    with open(os.path.join(npm_modules("axe-core"), "axe-core", "axe.min.js"), encoding="utf-8") as file:
        axe = file.read()
    server, address = single(workspace, "")
    server.start()
    server.run("status", "--wait", "healthy")
    server.execute("CREATE TABLE product(id INTEGER PRIMARY KEY, name TEXT)", db="shop.db")
    server.execute("INSERT INTO product VALUES (1, 'lamp')", db="shop.db")
    rows = os.path.join(workspace.path, "rows.csv")
    with open(rows, "wb") as file:
        file.write(b'id;name\n2;"Caf\xe9\n"\n')
    with Browser() as page:
        def check(what):
            found = page.ask("POST", "/execute/async", {"args": [], "script": axe + """; const done = arguments[arguments.length - 1];
                axe.run(document).then(({violations}) => done(violations.map(({id, nodes}) => [id, nodes.map(({target}) => target.join(" "))])),
                                       (error) => done(String(error)));"""})
            assert found == [], (what, found)
        for scheme in ("light", "dark"):
            page.ask("POST", "/chromium/send_command", {"cmd": "Emulation.setEmulatedMedia",
                                                        "params": {"features": [{"name": "prefers-color-scheme", "value": scheme}]}})
            for view, ready in (("", ".verdict.good"), ("data/shop.db/product", "td[data-column='1']"),
                                ("data/shop.db/product/structure", ".structure"), ("sql", "#sql"), ("live", ".chart output"),
                                ("activity", ".slow_log"), ("topic/prices", ".topic td.payload")):
                page.open(f"http://{address}/dashboard/#/{view}")
                if view.startswith("topic"):
                    page.wait(".topic [role=status]", "was the last" if scheme == "dark" else "no message")
                    server.run("exec", "SELECT hql_notify('prices', 'lamp')")
                page.wait(ready)
                check((scheme, view))
                if ready.startswith("td"):
                    page.click(".tools .import")
                    page.press("#file", rows)
                    page.wait("dialog .sample")
                    page.click("dialog summary")
                    check((scheme, "import"))
                    page.cancel_dialog()
                    page.click(".tools .main")
                    check((scheme, "new row"))
                    page.cancel_dialog()
    server.stop()


SCENES = scenes(files_are_served,
                outside=(one_node, unknown_outcome, targets, reader, every_node, three_nodes, add_node_with_self_signed_certificates,
                         add_node_with_own_ca, everybody, pending_restore, missing_link, two_machines))
