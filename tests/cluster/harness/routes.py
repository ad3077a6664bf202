"""The routes of the HTTP API, for tests that must cover a new route without a change."""
import json
import pathlib
import re
import urllib.parse

ROOT = pathlib.Path(__file__).resolve().parents[3]


def all_routes():
    """(method, path) of the OpenAPI description and of the public surface. tests/compat/test_surface.py keeps the latter complete."""
    recorded = re.findall(r"^route (\w+) (\S+)", (ROOT / "tests/compat/golden/surface.txt").read_text(), re.M)
    described = [(method.upper(), path) for path, text in re.findall(r"^  (/\S*):\n((?:   .*\n)+)", (ROOT / "docs/openapi.yaml").read_text(), re.M)
                 for method in re.findall(r"^    (get|post|put|patch|delete):", text, re.M)]
    assert ("POST", "/leader") in recorded and ("POST", "/leader") in described
    return sorted({(method, re.sub(r"\{\w+\}", "hiqlite.db", path)) for method, path in recorded + described})


def reads_of(sql):
    """(method, path, body) that run the query `sql`, for each route that takes one."""
    step = {"stmt": {"sql": sql}}
    batch = {"batch": {"steps": [step]}}
    bodies = {"/query": [sql], "/request": [sql], "/export": [sql], "/v1/execute": step, "/batch": batch, "/cursor": batch,
              "/pipeline": {"requests": [{"type": "execute", **step}, {"type": "close"}]}}
    return [(method, f"{path}?q={urllib.parse.quote(sql)}", b"") if method == "GET" else (method, path, json.dumps(body).encode())
            for method, path in all_routes() for ending, body in bodies.items() if path.endswith(ending)]
