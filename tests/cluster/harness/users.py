"""Users of the HTTP API, and their logins."""
import base64
import json
import os


def basic(user, password):
    return {"Authorization": "Basic " + base64.b64encode(f"{user}:{password}".encode()).decode()}


def write_users(path, users):
    with open(path + ".new", "w", encoding="utf-8") as file:
        file.write(users if isinstance(users, str) else json.dumps(users))
    os.chmod(path + ".new", 0o600)
    os.replace(path + ".new", path)
