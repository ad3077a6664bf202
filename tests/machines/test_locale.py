"""A host that calls setlocale(). Turkish has a decimal comma, a dotless i and its own order of letters; Pashto has a decimal point of two bytes."""
import json
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "cluster"))
from harness import free_ports, host_environment, scenes, wait_until  # noqa: E402
from harness.hosts import Python, Refused, skip  # noqa: E402
from harness.http_client import ask  # noqa: E402
from harness.users import basic, write_users  # noqa: E402

TURKISH = "tr_TR", "ISO-8859-9"


def host_in(workspace, language, charset, **variables):
    """A host with a node and the connection "app", and its HTTP address."""
    if not Path("/usr/share/i18n/locales", language).exists():
        skip("the package locales is not installed", "locales")
    subprocess.run(["localedef", "-i", language, "-f", charset, f"{workspace.path}/{language}"], check=True)
    address = f"127.0.0.1:{free_ports(1)}"
    env = host_environment(LOCPATH=workspace.path, **variables)
    host = Python(workspace.path, f"{workspace.path}/errors", env, f"import locale; locale.setlocale(locale.LC_ALL, '{language}')")
    host.ask("SELECT hql_start(?)", json.dumps({"data_dir": f"{workspace.path}/data", "listen_addr_api": address}))
    host.open("app", "file:app.db?vfs=hiqlite")
    host.ask("CREATE TABLE t(x)", on="app")
    return host, address


def decimal_comma(workspace):
    host, address = host_in(workspace, *TURKISH)
    metrics = ask(address, "/metrics")[1]
    assert 'le="0.' in metrics, metrics
    assert any(float(line.split()[-1]) % 1 for line in metrics.splitlines() if not line.startswith("#"))

    def history_has_a_fraction():
        code, text = ask(address, "/history?node=1")
        if code == 404:  # nothing is measured yet
            return False
        history = json.loads(text)
        assert all(len(point) <= 1 + len(history["names"]) for point in history["points"]), history
        return any(number and number % 1 for point in history["points"] for number in point)

    host.ask("SELECT hql_backup()")
    [[moment]] = wait_until(lambda: host.ask("SELECT to_time FROM hql_backup_ranges"), "a range to restore")
    host.ask("SELECT hql_restore(NULL, ?)", json.dumps({"db": "app.db", "as": "then.db", "time": moment}))
    wait_until(history_has_a_fraction, "a fraction in /history")
    assert host.end() == 0


def decimal_point_of_two_bytes(workspace):
    host, address = host_in(workspace, "ps_AF", "UTF-8")
    insert = json.dumps([["INSERT INTO t VALUES (?)", 1.25]])
    host.ask("SELECT hql_txn(?)", insert, on="app")
    assert ask(address, "/db/app.db/execute", "POST", insert)[0] == 200
    answer = ask(address, "/db/app.db/query?q=SELECT+x+FROM+t")[1]
    assert json.loads(answer)["results"][0]["values"] == [[1.25], [1.25]], answer
    assert host.end() == 0


def turkish_letters(workspace):
    users = f"{workspace.path}/users.json"
    write_users(users, [{"username": "ali", "password": "secret", "perms": ["query"], "databases": ["[a-c]*"]}])
    host, address = host_in(workspace, *TURKISH, HQL_API_USERS_FILE=users, HQL_CACHE_SIZE_MAX="8MIB")
    login = {"AUTHORIZATION": basic("ali", "secret")["Authorization"].replace("Basic", "BASIC")}
    assert ask(address, "/db/app.db/query?q=SELECT+1")[0] == 401
    assert ask(address, "/db/app.db/query?q=SELECT+1", headers=login)[0] == 200
    assert ask(address, "/db/Bank.db/query?q=SELECT+1", headers=login)[0] == 403
    assert host.ask("PRAGMA LOCKING_MODE = EXCLUSIVE", on="app") == [["normal"]]
    try:
        answer = host.ask("SELECT hql_migrate(?)", f"{workspace.path}/missing", on="app")
    except Refused as refused:
        answer = refused.text
    assert "No such file or directory" in answer, answer
    assert host.end() == 0


SCENES = scenes(turkish_letters, slow=(decimal_comma, decimal_point_of_two_bytes))
