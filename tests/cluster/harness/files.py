"""Imports and exports on one node, by each way."""
import itertools
import json
import os
import subprocess
import urllib.parse

from harness import PATIENCE, host_environment
from harness.rqlite import Api, api_port

NUMBERS = itertools.count()


class Files:
    def __init__(self, workspace, cluster, node=1):
        self.folder, self.server, self.port = workspace.path, cluster.servers[node - 1], api_port(cluster, node)

    def path(self, content=None, name=None):
        """Of a new file."""
        path = os.path.join(self.folder, name or f"file{next(NUMBERS)}")
        if content is not None:
            with open(path, "wb") as file:
                file.write(content.encode() if isinstance(content, str) else content)
        return path

    def ask(self, action, body=None, headers=None, **parameters):
        """The status and the body."""
        connection = Api(self.port).connection
        connection.request("GET" if body is None else "POST", f"/db/{action}?{urllib.parse.urlencode(parameters)}",
                           body.encode() if isinstance(body, str) else body, headers or {})
        answer = connection.getresponse()
        return answer.status, answer.read()

    def http(self, action, body=None, **parameters):
        status, said = self.ask(action, body, **parameters)
        assert status == 200, (action, parameters, status, said)
        return said

    def put(self, content, **parameters):
        return json.loads(self.http("import", content, **parameters))

    def load(self, content, **parameters):
        said = json.loads(self.http("load", content, **parameters))
        assert not any("error" in result for result in said["results"]), said
        return said

    def refusal(self, action, body=None, status=400, **parameters):
        got, said = self.ask(action, body, **parameters)
        assert got == status, (body, parameters, got, said)
        return json.loads(said)["error"]

    def command(self, name, *words, given=b"", code=0):
        done = subprocess.run([self.server.program, name, "-c", self.server.config, *words], input=given, capture_output=True,
                              env=host_environment(), timeout=4 * PATIENCE, check=False)
        assert done.returncode == code, (name, words, done.returncode, done.stderr)
        return done

    def copy(self, db="hiqlite.db"):
        """The path of a plain SQLite file with what that database has."""
        return self.path(self.http("backup", db=db))
