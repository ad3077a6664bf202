"""Several users of one node, who ask at the same time."""
import concurrent.futures
import json
import os

from harness import STEADY, Cluster
from harness.http_client import api, ask
from harness.users import basic, write_users

USERS = [{"username": "admin", "perms": ["all"]},
         {"username": "writer", "perms": ["query", "execute", "load"], "databases": ["own*"]},
         {"username": "reader", "perms": ["query", "status"], "databases": ["own*"]},
         {"username": "limited", "perms": ["query", "execute"], "limits": {"bytes": 100000, "statements_per_s": 5}}]


class Client:
    """One user at one node. Each call returns the text of the answer."""

    def __init__(self, server, user, database="own.db"):
        self.address, self.login, self.database = api(server), basic(user, user), database

    def post(self, action, body):
        return ask(self.address, f"/db/{self.database}/{action}", "POST", body if isinstance(body, bytes) else json.dumps(body), self.login)[1]

    def query(self, *statements, options=""):
        return self.post("query?" + options, statements)

    def execute(self, *statements, options=""):
        return self.post("execute?" + options, statements)

    def stream(self, *requests, options=""):
        requests = [{"type": "execute", "stmt": {"sql": each}} if isinstance(each, str) else each for each in requests]
        return self.post("v3/pipeline?" + options, {"requests": requests + [{"type": "close"}]})

    def value(self, statement):
        said = self.query(statement)
        assert '"values"' in said, said
        return json.loads(said)["results"][0]["values"][0][0]


def shared(workspace, count=1, settings="", limits=(f"--data={3 << 30}",)):
    """Nodes with two databases and these users. `limits`: options of prlimit."""
    write_users(os.path.join(workspace.path, "users.json"), [{**user, "password": user["username"]} for user in USERS])
    cluster = Cluster(workspace, count, f'{STEADY}api_users_file = "users.json"\n{settings}')
    cluster.start(before=("prlimit", *limits)).wait_healthy()
    for name in ("own.db", "other.db"):
        cluster.servers[0].execute("CREATE TABLE t(x)", db=name)
    return cluster


def at_once(calls):
    with concurrent.futures.ThreadPoolExecutor(len(calls)) as pool:
        return list(pool.map(lambda call: call(), calls))


def starts_of(server):
    return server.tail(10000).count("hiqlite: ready")
