"""A node in a SQLite that lacks routines (nullable.py). The host is Debian's Python; a small library nulls them in the table that we get."""
import concurrent.futures
import http.client
import json
import os
import pathlib
import re
import socket
import struct
import subprocess
import sys

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parent.parent
sys.path += [str(ROOT / "tests" / "cluster"), str(ROOT / "scripts")]
from cpp_text import code_only  # noqa: E402
from features import ENDLESS_READ, ENDLESS_WRITE, LIMIT, NUMBERS, Host, check_features, expect, expect_in  # noqa: E402
from harness import EXTENSION, PATIENCE, host_environment, read_proc, scenes, wait_until  # noqa: E402
from harness.http_client import single  # noqa: E402
from nullable import NULLABLE, OPTIONAL, REFUSED  # noqa: E402

PYTHON = ["/usr/bin/python3", str(HERE / "python_host.py")]
LIBRARY = """
#include <dlfcn.h>
#include <sqlite3ext.h>
static sqlite3_api_routines table, *const sqlite3_api = &table;
int sqlite3_extension_init(sqlite3* db, char** message, const sqlite3_api_routines* api) {
  table = *api;
%s
  sqlite3_loadext_entry entry = (sqlite3_loadext_entry)dlsym(dlopen(%s, RTLD_NOW), "sqlite3_hiqlite_init");
  return entry(db, message, %s);
}
"""


def omit(workspace, names, table="&table"):
    """Makes the ./libhiqlite that python_host.py loads. The system's SQLite may be older than a name."""
    nulls = "".join(f"#ifdef sqlite3_{name}\n  sqlite3_{name} = 0;\n#endif\n" for name in names)
    source = LIBRARY % (nulls, json.dumps(os.path.abspath(EXTENSION) + ".so"), table)
    subprocess.run(["cc", "-shared", "-fPIC", "-o", "libhiqlite.so", "-xc", "-"], input=source, text=True, cwd=workspace.path, check=True)


def run(workspace, words):
    return subprocess.run(words, cwd=workspace.path, input="", capture_output=True, text=True, timeout=4 * PATIENCE, env=host_environment())


def host_without(workspace, *names):
    omit(workspace, names)
    return Host(PYTHON, workspace.path)


def unguarded_uses(source):
    """The optional routines that a function uses before it has compared them with null."""
    use = re.compile(rf"(?:\bsqlite3_|api->)({'|'.join(OPTIONAL)})\b(\s*[=!]= (?:nullptr|NULL))?")
    if not use.search(source):
        return []
    found = []
    for function in code_only(source).split("\n}"):
        first_uses = dict(reversed(use.findall(function)))
        found += [name for name, comparison in first_uses.items() if not comparison]
    return found


def optional_routines_are_guarded(_):
    guarded = "void f() {\n  if (sqlite3_complete != nullptr) sqlite3_complete(sql);\n}\n"
    expect(unguarded_uses(guarded), [])
    expect(unguarded_uses(guarded + "void g() {\n  sqlite3_complete(sql);\n}\nvoid h() { api->serialize(db); }"), ["complete", "serialize"])
    folders = [file.parent for file in ROOT.glob("*/CMakeLists.txt") if file.parent.name not in ("tests", "bench", "packages")]
    files = [file for folder in folders for file in folder.rglob("*") if file.suffix in (".c", ".cc", ".h")]
    assert ROOT / "ext" / "preload" / "stand_in.c" in files
    found = [f"{file.relative_to(ROOT)}: sqlite3_{name}" for file in files for name in unguarded_uses(file.read_text(encoding="utf-8"))]
    assert not found, f"these routines are null in some hosts; compare them with nullptr first: {found}"


def load_is_refused_without_required_routines(workspace):
    for option in [*REFUSED, "SQLITE_OMIT_LOAD_EXTENSION"]:
        omit(workspace, NULLABLE.get(option, []), "&table" if option in NULLABLE else "0")
        done = run(workspace, PYTHON)
        assert done.returncode == 1 and re.search(f"HQL_REFUSED: .* built with {option};", done.stderr), (option, done)


def features_work_without_optional_routines(workspace):
    omit(workspace, [name for name in OPTIONAL if name != "set_authorizer"])
    check_features(PYTHON, workspace.path)


def only_plain_sql_works_without_the_authorizer(workspace):
    with host_without(workspace, "set_authorizer") as host:
        expect_in("rows 1", host.value("1"))  # the program's own INSERT
        expect(host.value("hql_counter_add('n', 5)"), "5")
        insert = "INSERT INTO t(id) VALUES (2)"
        for answer in (host.value(f"hql_execute('{insert}')"), host.value("SELECT row FROM hql_query('SELECT 1')"),
                       host.value(f"""hql_migrate('[{{"id":1,"name":"init","sql":"{insert}"}}]')"""),
                       host.results("/db/execute", insert), host.results("/db/query", "SELECT 1"), host.stream(insert),
                       host.http("/db/import?format=sql", insert + ";"), host.http("/db/export?q=SELECT+1")):
            expect_in("SQLITE_OMIT_AUTHORIZATION", answer)
        expect(host.value("SELECT group_concat(id) FROM t"), "1")
        host.finish()


def missing_column_metadata_warns_once(workspace):
    omit(workspace, ["column_decltype", "column_table_name"])
    with Host(["env", "HQL_LOG_LEVEL=warn", *PYTHON], workspace.path) as host:
        host.create_table()
        for result in host.results("/db/query?qualify_columns", "SELECT id FROM t", "SELECT id FROM t"):
            expect(result, {"columns": ["id"], "types": ["integer"], "values": [[1]]})
        expect(re.findall(r"SQLITE_\w+", host.value("1")), ["SQLITE_OMIT_DECLTYPE", "SQLITE_ENABLE_COLUMN_METADATA"])


def explain_writes_is_refused_without_trace(workspace):
    omit(workspace, ["trace_v2"])
    server = single(workspace)[0].start()
    server.execute("CREATE TABLE t(x)")
    attach = f"""SELECT hql_remote('unix:{server.data_dir}', '{{"explain_writes":true}}')"""
    done = run(workspace, ["sqlite3", "-readonly", server.file(), ".load ./libhiqlite", attach])
    assert re.search("HQL_REFUSED: .*SQLITE_OMIT_TRACE", done.stderr), done
    server.stop()


def many_short_steps_keep_their_limit(workspace):
    with host_without(workspace, "progress_handler") as host:
        host.create_table()
        expect_in("ran longer than its limit", host.results("/db/execute?" + LIMIT, NUMBERS + "SELECT i FROM n; DELETE FROM t"))
        expect(host.value("hql_execute('DELETE FROM t')"), "1")


def interrupt_spares_the_next_statement(workspace):
    """R*Tree keeps a blob handle open, and with it SQLite keeps its interrupt flag."""
    with host_without(workspace, "progress_handler") as host:
        host.create_table()
        expect(host.stream("CREATE VIRTUAL TABLE box USING rtree(id, low, high)"), [None])
        first, second = (f"INSERT INTO box VALUES ({number}, 0, 1)" for number in (1, 2))
        expect_in("HQL_TIMEOUT", host.results("/db/execute?transaction&" + LIMIT, first, ENDLESS_READ))
        expect(host.value("hql_execute('DELETE FROM box')"), "0")
        errors = host.stream("BEGIN", first, ENDLESS_READ, second, "COMMIT", limit="db_timeout=3s")
        expect_in("HQL_TIMEOUT", errors.pop(2))
        expect(errors, [None] * 4)
        expect(host.value("SELECT count(*) || rtreecheck('box') FROM box"), "2ok")


def interrupted_write_ends_its_transaction(workspace):
    with host_without(workspace, "progress_handler") as host:
        host.create_table()
        insert = "INSERT INTO item(value) VALUES (1)"
        for error in host.stream("BEGIN", insert, ENDLESS_WRITE, insert, "COMMIT", limit="db_timeout=3s")[3:]:  # BEGIN has this limit too
            expect_in("rolled back", error)
        expect(host.value("SELECT count(*) FROM item"), "0")


def outcomes_near_the_limit_are_true(workspace):
    """Three clients lengthen their write after a success, and shorten it after a timeout. A fourth has no limit, and shares their batches."""
    def write(client):
        applied, length = [], 1000
        for number in range(client * 100, client * 100 + 50):
            sql = f"{NUMBERS} INSERT INTO item SELECT {number}, count(*) FROM (SELECT i FROM n LIMIT {length})" + " RETURNING id" * (number % 2)
            if client == 0:
                expect(host.results("/db/execute", sql)[0].get("error"), None)
                applied.append(number)
                continue
            limit = "db_timeout=20ms"
            error = host.stream("SELECT 1", sql, limit=limit)[1] if client == 1 else host.results("/db/execute?" + limit, sql)[0].get("error")
            if error is None:
                applied.append(number)
            else:
                assert re.search("HQL_TIMEOUT|another transaction writes", error), error
            length = length * 2 // 3 if error else length * 3 // 2 + 1
        return applied

    with host_without(workspace, "progress_handler") as host, concurrent.futures.ThreadPoolExecutor(4) as pool:
        host.create_table()
        applied = [number for numbers in pool.map(write, range(4)) for number in numbers]
        assert len(applied) < 200, "no statement has met its limit"
        expect(json.loads(host.value("SELECT json_group_array(id) FROM item")), applied)


def start_endless(host, path, body):
    """Returns the client's connection, once the statement computes. Its close() is a reset: a client that only ends its side may still wait."""
    def cpu_seconds():
        return int(read_proc(f"/proc/{host.process.pid}/stat").rsplit(")", 1)[1].split()[11]) / os.sysconf("SC_CLK_TCK")

    before = cpu_seconds()
    client = http.client.HTTPConnection(host.address, timeout=PATIENCE)
    client.request("POST", path, body)
    client.sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    wait_until(lambda: cpu_seconds() > before + 0.3, "the statement to run")
    return client


def statement_ends_with_its_client(workspace):
    with host_without(workspace, "progress_handler") as host:
        host.create_table()
        start_endless(host, "/db/import?db=app.db&format=sql", ENDLESS_WRITE + ";").close()
        expect(host.value("hql_execute('DELETE FROM item')"), "0")


def stop_ends_statements_and_the_thread(workspace):
    with host_without(workspace, "progress_handler") as host:
        host.create_table()
        reader = start_endless(host, "/db/query?db=app.db", json.dumps([ENDLESS_READ]))
        writer = start_endless(host, "/db/execute?db=app.db&timeout=1h", json.dumps([ENDLESS_WRITE]))
        expect(interrupt_threads(host), 1)
        expect(host.value("hql_stop()"), "1")
        wait_until(lambda: interrupt_threads(host) == 0, "the thread to end")
        host.finish()
        reader.close()
        writer.close()


def interrupt_threads(host):
    tasks = f"/proc/{host.process.pid}/task"
    return [read_proc(f"{tasks}/{task}/comm") for task in os.listdir(tasks)].count("hql-interrupt\n")


def host_with_the_handler_gets_no_thread(workspace):
    with host_without(workspace) as host:
        host.create_table()
        expect_in("HQL_TIMEOUT", host.results("/db/query?" + LIMIT, ENDLESS_READ))
        expect(interrupt_threads(host), 0)


SCENES = scenes(load_is_refused_without_required_routines, only_plain_sql_works_without_the_authorizer, missing_column_metadata_warns_once,
                explain_writes_is_refused_without_trace, many_short_steps_keep_their_limit, interrupted_write_ends_its_transaction,
                statement_ends_with_its_client, host_with_the_handler_gets_no_thread,
                slow=(optional_routines_are_guarded, features_work_without_optional_routines, interrupt_spares_the_next_statement,
                      outcomes_near_the_limit_are_true, stop_ends_statements_and_the_thread),
                threads=(outcomes_near_the_limit_are_true, stop_ends_statements_and_the_thread))
