"""rqlite's API by hand, and its clients from their registries."""
import http.client
import json
import os
import sys

from harness import PATIENCE
from harness.hosts import Driver
from packages import npm_modules, pip_modules


def api_port(cluster, node):
    return cluster.first_port + 100 + node - 1


class Api:
    """One connection to a node. ask() gives the status and what the body says."""

    def __init__(self, port):
        self.connection = http.client.HTTPConnection("127.0.0.1", port, timeout=2 * PATIENCE)

    def raw(self, method, path, body=None):
        self.connection.request(method, path, body=body, headers={"Content-Type": "application/json"})
        answer = self.connection.getresponse()
        return answer, answer.read()

    def ask(self, path, *statements, method="POST"):
        answer, body = self.raw(method, path, json.dumps(statements) if method == "POST" else None)
        assert answer.status == 200, (path, answer.status, body)
        return json.loads(body)

    def results(self, path, *statements):
        return self.ask(path, *statements)["results"]


# Reads lines {"execute"|"query": [...]}, answers each with the results.
JAVASCRIPT = """
const { DataApiClient } = require('rqlite-js');
const client = new DataApiClient(process.argv[2].split(','));
require('readline').createInterface({ input: process.stdin }).on('line', async (line) => {
  const ask = JSON.parse(line);
  const answer = ask.query ? await client.query(ask.query, { level: 'linearizable' }) : await client.execute(ask.execute);
  console.log(JSON.stringify({ error: answer.hasError(), rows: answer.toArray() }));
});
"""


def pyrqlite():
    sys.path.append(pip_modules("pyrqlite"))
    import pyrqlite.dbapi2
    return pyrqlite.dbapi2


def javascript(workspace, hosts):
    modules = npm_modules("rqlite-js", "@babel/runtime")  # the first needs the second, and does not say so
    program = os.path.join(workspace.path, "client.js")
    with open(program, "w", encoding="utf-8") as file:
        file.write(JAVASCRIPT)
    return Driver(["node", program, ",".join(hosts)], workspace.path, env=dict(os.environ, NODE_PATH=modules))
