"""What an operator does on the dashboard (docs/guides/dashboard.md), and the route behind its backups."""
import json
import pathlib
import socket
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1]))
from harness import main, read_plain, wait_until  # noqa: E402
from harness.browser import ENTER, Browser  # noqa: E402
from harness.http_client import SECRET, ask, single  # noqa: E402

USERS = {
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
    page.click("header button:not([hidden])")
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


if __name__ == "__main__":
    main(backup_route, outside=(backup_button,))
