"""Jobs that import, export and migrate, and secrets as editors save them."""
import base64
import gzip
import subprocess
import urllib.request
from pathlib import Path

from judged_by_releases import correct_programs

# isort: split
from harness import PATIENCE, host_environment
from harness.rqlite import api_port

KEY = "k1/" + base64.b64encode(bytes(range(32))).decode()


def running(release, workspace):
    return release.cluster(workspace, 1).start().wait_healthy().servers[0]


def imported(server, table, text):
    """The rows of the table after an import of this CSV, as literals."""
    file = Path(server.data_dir).parent / f"{table}.csv"
    file.write_text(text)
    server.run("import", str(file))
    return server.execute(f"SELECT quote(a) FROM {table}").stdout.split()


def lists_beside_decimal_points_stay_text(release, workspace):
    server = running(release, workspace)
    assert imported(server, "commas", 'a,price\n"38,40",10.95\n"42,44",11.95\n') == ["'38,40'", "'42,44'"]
    assert imported(server, "tabs", "a\tprice\n38,40\t10.95\n42,44\t11.95\n") == ["'38,40'", "'42,44'"]


def decimal_commas_become_numbers(release, workspace):
    server = running(release, workspace)
    assert imported(server, "alone", 'a,name\n"19,25",x\n"7,50",y\n') == ["19.25", "7.5"]
    assert imported(server, "proven", 'a,weight\n"0,25",10.95\n"7,50",11.95\n') == ["0.25", "7.5"]
    assert imported(server, "versions", "a\tversion\n19,25\t1.5\n7,50\t2.5\n") == ["19.25", "7.5"]
    assert imported(server, "semicolons", "a;weight\n19,25;10.95\n7,50;11.95\n") == ["19.25", "7.5"]


def column_of_words_keeps_them(release, workspace):
    server = running(release, workspace)
    server.execute("CREATE TABLE account(a boolean DEFAULT 'f')")
    server.execute("INSERT INTO account VALUES ('t')")
    assert imported(server, "account", "a\nt\nf\n") == ["'t'", "'t'", "'f'"]


def words_become_numbers_elsewhere(release, workspace):
    server = running(release, workspace)
    server.execute("CREATE TABLE fresh(a BOOLEAN)")
    assert imported(server, "fresh", "a\nt\nno\n") == ["1", "0"]
    server.execute("CREATE TABLE migrated(a BOOLEAN DEFAULT 'f')")
    server.execute("INSERT INTO migrated VALUES (1)")
    assert imported(server, "migrated", "a\nt\nf\n") == ["1", "1", "0"]


def stopped_node_needs_no_secret_of_its_service(release, workspace):
    server = release.cluster(workspace, 1).servers[0].start(HQL_ENC_KEYS=KEY, HQL_SECRET_API="5f0c1a9e7b3d48c2a6e1")
    server.execute("CREATE TABLE t AS SELECT 7 AS x")
    server.stop()
    folder = Path(workspace.path, "migrations")
    folder.mkdir()
    (folder / "1_more.sql").write_text("INSERT INTO t VALUES (8);")
    server.run("migrate", str(folder))
    assert server.run("export", "--table", "t").stdout.split() == ["x", "7", "8"]


def job_replaces_the_default_database(release, workspace):
    server, file = running(release, workspace), Path(workspace.path, "nightly.db")
    server.execute("CREATE TABLE t AS SELECT 'new'", db="staging.db")
    server.execute("CREATE TABLE t AS SELECT 'old'")
    server.run("export", "--db", "staging.db", "-o", str(file))
    server.run("import", "--replace", str(file))
    assert server.run("exec", "SELECT * FROM t").stdout == "new\n"
    subprocess.run([release.command, "import", "-c", server.config, "--replace", "-"], input=gzip.compress(file.read_bytes()),
                   env=host_environment(), check=True, capture_output=True)


def secret_keeps_its_byte_order_mark(release, workspace):
    secret, cluster = "\ufeff5f0c1a9e7b3d48c2a6e1", release.cluster(workspace, 1)
    cluster.start(HQL_SECRET_API=secret).wait_healthy()
    login = {"Authorization": "Basic " + base64.b64encode(f"admin:{secret}".encode()).decode()}
    with urllib.request.urlopen(urllib.request.Request(f"http://127.0.0.1:{api_port(cluster, 1)}/status", headers=login), timeout=PATIENCE) as answer:
        assert answer.status == 200


SCENES = correct_programs({lists_beside_decimal_points_stay_text: ("0.4",), decimal_commas_become_numbers: ("0.5",), column_of_words_keeps_them: (),
                           words_become_numbers_elsewhere: ("0.4", "0.5"), stopped_node_needs_no_secret_of_its_service: ("0.4",),
                           job_replaces_the_default_database: ("0.4", "0.5"), secret_keeps_its_byte_order_mark: ("0.4", "0.5")})
