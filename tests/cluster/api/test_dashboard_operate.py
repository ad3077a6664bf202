"""What an operator does on the dashboard (docs/guides/dashboard.md), and the route behind its backups."""
import concurrent.futures
import contextlib
import json
import pathlib
import socket
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1]))
from harness import PATIENCE_MS, STEADY, Cluster, read_plain, scenes, wait_until  # noqa: E402
from harness.browser import ENTER, Browser  # noqa: E402
from harness.hosts import Python, Refused  # noqa: E402
from harness.http_client import SECRET, api, ask, single  # noqa: E402

MARKUP = '"<img src=x><b>t</b>"'  # the name of a table
ADMIN = "<i>ada"
USERS = {
    ADMIN: {"perms": ["all"]},
    "operator": {"perms": ["status", "backup", "snapshot"]},
    "reader": {"perms": ["all"], "read_only": True},
    "tenant": {"perms": ["all"], "databases": ["own.db"]},
    "snapshots": {"perms": ["snapshot"]},
}


def with_users(workspace):
    """The settings for USERS. With a secret, sessions outlast a restart."""
    pathlib.Path(workspace.path, "users.json").write_text(json.dumps([{"username": name, "password": "pw", **rest} for name, rest in USERS.items()]))
    return f'secret_api = "{SECRET}"\napi_users_file = "users.json"\n'


def login(user):
    return {"Authorization": f"Bearer {user}:pw"}


def log_in(page, user):
    page.fill("#user", user)
    page.fill("#secret", "pw")
    page.click(".login .main")
    page.wait_gone(".login")


def change_user(page, user):
    page.log_out()
    log_in(page, user)


def backup_route(workspace):
    server, address = single(workspace, with_users(workspace))
    server.start().execute("CREATE TABLE t AS SELECT 'a row' AS a")

    def last():
        return json.loads(ask(address, "/backup", headers=login("operator"))[1])
    for method in "GET", "POST":
        assert ask(address, "/backup", method)[0] == 401
        for user in "reader", "tenant", "snapshots":
            assert ask(address, "/backup", method, headers=login(user))[0] == 403, user
    assert ask(address, "/backup", "POST", '{"target": "s3"}', login("operator"))[0] == 400
    assert last() == {"state": "none"}
    assert ask(address, "/backup", "POST", headers=login("operator"))[0] == 202
    wait_until(lambda: last()["state"] != "running", "the backup")
    server.run("restore", "--id", last()["id"], "-o", server.config + ".db")
    assert read_plain(server.config + ".db", "SELECT a FROM t") == ["a row"]
    server.stop()


def backup_button(workspace):
    server, address = single(workspace, with_users(workspace))
    server.start().execute("CREATE TABLE t(a)")
    obstacle = pathlib.Path(server.data_dir, "backup", "full")
    with Browser() as page, socket.create_server(("127.0.0.1", 0)) as silent_store:
        def back_up():
            page.press(".backup button", ENTER)  # a new alarm can move the button
            page.wait("dialog", str(obstacle.parent))
            page.click("dialog .main")
        page.open(f"http://{address}/")
        log_in(page, "reader")
        page.wait(".warnings", "No backup is configured on node 1")
        page.wait_gone(".backup")
        change_user(page, "operator")
        obstacle.parent.mkdir(exist_ok=True)
        obstacle.touch()
        back_up()
        page.wait(".backup .error", str(obstacle))
        obstacle.unlink()
        back_up()
        page.wait(".backup .done")
        assert page.text(".backup .done") == f"Backup {server.status()['backup']['last']} is complete."

        server.stop()
        server.start(HQL_S3_URL=f"http://127.0.0.1:{silent_store.getsockname()[1]}", HQL_S3_BUCKET="bucket", HQL_S3_REGION="here",
                     HQL_S3_PATH_STYLE="true", HQL_S3_KEY="key", HQL_S3_SECRET="secret").run("status", "--wait", "healthy")
        page.wait_gone(".backup .done")
        back_up()
        page.wait(".backup progress")
        page.ask("POST", "/refresh", {})
        page.wait(".backup p", "Backing up: storing in")
        page.wait(".backup button:disabled")
        assert ask(address, "/backup", "POST", headers=login("operator"))[0] == 409
        server.kill()
        page.wait(".backup p", "No news of the backup")
        server.start()
        page.wait(".backup .warning", "outcome of the backup is unknown")
    server.stop()


def begin_and_forget(program, value):
    program.ask("BEGIN IMMEDIATE", on="app")
    program.ask(f"INSERT INTO {MARKUP} VALUES ('{value}')", on="app")


def check_all_is_text(page):
    assert page.texts(":is(main, dialog) :is(img, b, i)") == [] and "private" not in page.text("body")


def forgotten_transaction(workspace):
    """A program on one node forgets to commit, and a writer on a second node waits. The dashboard of the third finds and ends it."""
    settings = f"{STEADY}{with_users(workspace)}transaction_timeout_ms = {4 * PATIENCE_MS}\n"
    cluster = Cluster(workspace, 3, settings).start().wait_healthy()
    leader, (own, other) = cluster.leader(), cluster.followers()
    other.execute(f"CREATE TABLE {MARKUP}(a)", db="app.db")
    holder = ".activity [data-state=writing]"
    with Browser() as page, concurrent.futures.ThreadPoolExecutor() as pool, contextlib.ExitStack() as stack:
        page.open(f"http://{api(own)}/")
        log_in(page, ADMIN)
        program = Python(workspace.path, errors=other.config + ".program")
        stack.callback(program.kill)
        program.ask("SELECT hql_start(?)", other.config)
        program.open("app", "file:app.db?vfs=hiqlite")
        program.ask(f"PRAGMA busy_timeout = {PATIENCE_MS}", on="app")
        begin_and_forget(program, "private, forgotten")
        writer = pool.submit(ask, api(leader), f"/db/execute?db=app.db&timeout={PATIENCE_MS}ms", "POST",
                             json.dumps([f"INSERT INTO {MARKUP} VALUES ('private, waited')"]), login(ADMIN))
        page.wait(".verdict.warn", "Writers are blocked")
        page.wait(".warnings", str(program.process.pid))
        page.run("document.querySelector('.warnings a').click()")  # in one step: another warning replaces the list
        page.wait(holder + ".blocker", f"{other.node_id}app.dbpython3, pid {program.process.pid}")
        page.wait(".activity [data-state=waiting]", f"INSERT INTO {MARKUP}")
        page.press(holder + " button", ENTER)
        page.wait("dialog", f"pid {program.process.pid} on node {other.node_id}")
        check_all_is_text(page)
        page.cancel_dialog()
        assert not writer.done()

        page.press(holder + " button", ENTER)
        page.click("dialog .grave")
        page.wait(".heading .done", "Cancelled the transaction")
        assert '"rows_affected":1' in writer.result()[1], writer.result()
        try:
            program.ask("COMMIT", on="app")
            raise AssertionError("the cancelled transaction has committed")
        except Refused as refused:
            assert "cancel" in refused.last, refused
        page.wait_gone(holder)
        page.wait(".slow_log tr:has(td:nth-child(3) strong)", f"INSERT INTO {MARKUP}")  # most of its time was the wait for the lock
        page.wait(".slow_log", f"user {ADMIN}")
        check_all_is_text(page)

        # The transaction ends while the page asks. The next one of that connection is another.
        program.open("app", "file:app.db?vfs=hiqlite")
        begin_and_forget(program, "private, late")
        page.press(holder + " button", ENTER)
        program.ask("COMMIT", on="app")
        begin_and_forget(program, "private, next")
        page.click("dialog .grave")
        page.wait(".heading .warning", "Nothing was cancelled")
        change_user(page, "tenant")
        page.wait(".activity", "Nothing holds")
        page.wait(".slow_log", "Nothing took longer")
        program.ask("COMMIT", on="app")
        assert program.ask(f"SELECT a FROM {MARKUP}", on="app") == [["private, waited"], ["private, late"], ["private, next"]]

        program.kill()
        leader.kill()
        other.kill()
        page.wait(".activity .warning", "no answer from node {}, node {}".format(*sorted((leader.node_id, other.node_id))))
    cluster.kill()


SCENES = scenes(backup_route, outside=(backup_button, forgotten_transaction))
