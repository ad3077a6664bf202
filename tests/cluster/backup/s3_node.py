"""A single node that makes backups to an S3 server, for the test_s3_*.py scenes."""
import json
import os

from harness import Server, read_plain

LARGE = 18_000  # rows of 1000 random bytes: two parts of an upload


def node(workspace, settings, name="n"):
    config, data = os.path.join(workspace.path, name + ".toml"), os.path.join(workspace.path, name)
    with open(config, "w", encoding="utf-8") as file:
        for key, value in {"data_dir": data, "listen_addr_api": "none", **settings}.items():
            file.write(f"{key} = {json.dumps(value)}\n")
    return Server(config, data, 1)


def fill(server, rows):
    numbers = f"WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n LIMIT {rows})"
    server.execute(f"CREATE TABLE t AS {numbers} SELECT i, randomblob(1000) b FROM n")
    return server


def backup(server):
    """To the S3 server alone. Its id."""
    return server.run("exec", "--timeout", "120000", "SELECT hql_backup(json_object('target', 's3'))").stdout.strip()


def refused_backup(server):
    done = server.run("backup", check=False)
    assert done.returncode != 0, done.stdout
    return done.stderr


def restored_rows(server):
    path = server.config + ".db"
    server.run("restore", "-o", path, "--from", "s3")
    rows = read_plain(path, "SELECT count(*) FROM t")
    os.remove(path)
    return int(rows[0])


def refused_restore(server, *words):
    done = server.run("restore", "-o", server.config + ".no", "--from", "s3", *words, check=False)
    assert done.returncode != 0, done.stdout
    return done.stderr
