"""rqlite's API by hand, and its clients from their registries."""
import http.client
import json
import os
import shutil
import sys

from harness import BUILD
from harness.hosts import Driver, skip
from packages import install, npm_words


def api_port(cluster, node):
    return cluster.first_port + 100 + node - 1


class Api:
    """One connection to a node. ask() gives the status and what the body says."""

    def __init__(self, port):
        self.connection = http.client.HTTPConnection("127.0.0.1", port, timeout=60)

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
    folder = os.path.join(BUILD, "pyrqlite")
    words = ["python3", "-m", "pip", "install", "-q", "--disable-pip-version-check", "--root-user-action=ignore", "--target", folder, "pyrqlite"]
    trouble = install(folder, words)
    if trouble:
        skip(f"pip could not install pyrqlite: {trouble}", "pip")
    sys.path.append(folder)
    import pyrqlite.dbapi2
    return pyrqlite.dbapi2


def javascript(workspace, hosts):
    folder = os.path.join(BUILD, "rqlite-js")
    node, npm = shutil.which("node"), shutil.which("npm")
    if node is None or npm is None:
        skip("npm or node is not installed", "npm")
    packages = ["rqlite-js", "@babel/runtime"]  # the first needs the second, and does not say so
    trouble = install(folder, npm_words(npm, *packages))
    if trouble:
        skip(f"npm could not install rqlite-js: {trouble}", "npm")
    program = os.path.join(workspace.path, "client.js")
    with open(program, "w", encoding="utf-8") as file:
        file.write(JAVASCRIPT)
    return Driver([node, program, ",".join(hosts)], workspace.path, env=dict(os.environ, NODE_PATH=os.path.join(folder, "node_modules")))
