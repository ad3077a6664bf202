"""`hiqlite run` keeps the node's secrets out of the program's environment, and its descendants can still read the configuration."""
import base64
import json
import os

from launching import HIQLITE, Machine
from test_supervised import AS_NOBODY, image

# isort: split
from harness import EXTENSION, free_ports, read_plain, scenes

SECRETS = {"HQL_SECRET_RAFT": "5f0c1a9e7b3d48c2a6e1", "LOGIN": "c47e90b2d61f3a85e0b9", "HQL_WEBHOOK_SECRET": "81d3b6f09ac2e7541b0d",
           "ENC_KEYS": "k1/" + base64.b64encode(bytes(range(32))).decode()}
CONFIG = 'filename_db = "app.db"\nsecret_api = "${LOGIN}"\n'


def secrets_in(text):
    assert "HIQLITE_RUN_SQL=" in text, text
    return [name for name, value in SECRETS.items() if value in text]


def program_sees_no_secret(workspace):
    with Machine(workspace) as machine:
        machine.write("hiqlite.toml", CONFIG + 's3_secret = "$AWS_SECRET_ACCESS_KEY"\n')
        for options in [], ["--init", "env", "--singleton", "job", "--lease-ms", "20000"], ["-c", '{"secret_api": "$LOGIN"}']:
            done = machine.run("env", options=options, AWS_SECRET_ACCESS_KEY="shared", MINE="mine", **SECRETS)
            assert not secrets_in(done.stdout + done.stderr) and "--keep-env LOGIN" in done.stderr, done
            assert {"AWS_SECRET_ACCESS_KEY=shared", "MINE=mine"} <= set(done.stdout.splitlines())
        done = machine.run("env", options=["--keep-env", "LOGIN", "--keep-env", "ENC_KEYS"], **SECRETS)
        assert secrets_in(done.stdout) == ["LOGIN", "ENC_KEYS"] and "--keep-env" not in done.stderr


def descendants_keep_working(workspace):
    with Machine(workspace) as machine:
        address = f"127.0.0.1:{free_ports(1)}"
        machine.write("hiqlite.toml", CONFIG + f'listen_addr_api = "{address}"\n')
        load = f".bail on\n.load {os.path.abspath(EXTENSION)}\n"
        machine.write("start.sql", load + "SELECT hql_start('hiqlite.toml'); SELECT hql_execute('INSERT INTO t VALUES (2)');")
        machine.write("remote.sql", load + f"SELECT hql_remote('http://{address}', '{json.dumps({'secret': '$LOGIN'})}');")
        script = """
            sqlite3 app.db 'CREATE TABLE t AS SELECT 1 AS x'
            sqlite3 <start.sql
            LD_PRELOAD= sqlite3 <remote.sql
            "$0" export -o exported.db
            "$0" backup
            "$0" restore -o restored.db
            HQL_TLS_KEY_PASSWORD=of-the-inner "$0" run --db app.db -- sh -ec 'env; "$0" restore -o nested.db' "$0"
        """
        said = machine.run("sh", "-ec", script, HIQLITE, **SECRETS).stdout
        assert not secrets_in(said) and "of-the-inner" not in said
        for name in "exported.db", "restored.db", "nested.db":
            assert read_plain(machine.path(name), "SELECT sum(x) FROM t") == ["3"]
        assert "k1" in machine.hiqlite("restore", "-o", "without.db", code=None).stderr


def descendant_of_another_user(workspace):
    with image(workspace) as machine:
        done = machine.call("bin/hiqlite", "run", "--db", "app.db", "--", *AS_NOBODY.split(), "bin/hiqlite", "check-config", "-c",
                            json.dumps({"secret_api": "$HQL_SECRET_RAFT", "data_dir": "/tmp/" + os.path.basename(workspace.path) + "-unused"}),
                            **SECRETS)
        assert "secret_api" in done.stdout


def descendant_outlives_the_launcher(workspace):
    """It must not take the secrets for absent."""
    with Machine(workspace) as machine:
        left = machine.run("printenv", "HIQLITE_RUN_WITHHELD", **SECRETS).stdout.strip()
        assert "does not answer" in machine.hiqlite("check-config", code=3, HIQLITE_RUN_WITHHELD=left).stderr


SCENES = scenes(program_sees_no_secret, descendants_keep_working, descendant_of_another_user, descendant_outlives_the_launcher)
