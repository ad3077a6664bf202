"""Files as people save them: each gives the rows of the clean file, or an error with its line, and changes nothing (import-export.md)."""
import base64
import concurrent.futures
import csv
import gzip
import io
import json
import os
import subprocess
import sys
import threading

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import PATIENCE, SANITIZED, STEADY, Cluster, host_environment, scaled, scenes, wait_until  # noqa: E402
from harness.awkward import connect, shell  # noqa: E402
from harness.files import Files  # noqa: E402
from harness.large import Memory  # noqa: E402
from harness.rqlite import Api  # noqa: E402

TABLE = "CREATE TABLE item(id INTEGER PRIMARY KEY, größe TEXT, unit_price REAL, code TEXT)"
NAMES = ["id", "größe", "unit_price", "code"]
ROWS = [(1, "Café", 19.25, "007"), (2, 'a, "b"; c\nd', 1234.5, "3.10"), (3, '5" disk', -0.5, None)]
CLEAN = 'id,größe,unit_price,code\n1,Café,19.25,007\n2,"a, ""b""; c\nd",1234.5,3.10\n3,5" disk,-0.5,\n'
GERMAN = 'id;größe;unit_price;code\r\n1;Café;19,25;007\r\n2;"a, ""b""; c\nd";1.234,50;3.10\r\n3;"5"" disk";-0,5;\r\n'
SCRIPT = TABLE + """;
-- the rows
INSERT INTO item VALUES (1, 'Café', 19.25, '007'), (2, 'a, "b"; c
d', 1234.5, '3.10');
INSERT INTO item VALUES (3, '5" disk', -0.5, NULL);
"""


def written(rows=(NAMES, *ROWS), **dialect):
    text = io.StringIO()
    csv.writer(text, **dialect).writerows(rows)
    return text.getvalue()


def encodings_of(text):
    return [text.encode(name) for name in ("utf-8", "utf-8-sig", "cp1252", "utf-16", "utf-16-le", "utf-16-be", "utf-32")]


def saved_forms():
    objects = [dict(zip(NAMES, row, strict=True)) for row in ROWS]
    return [
        *encodings_of(CLEAN), *encodings_of(GERMAN), *encodings_of(json.dumps(objects, ensure_ascii=False)), CLEAN.rstrip("\n"), CLEAN + "\x1a",
        written(lineterminator="\r"), written(delimiter="\t"), written(delimiter="|"), "sep=;\r\n" + GERMAN,
        "Stock, May\n\n" + CLEAN, "Stock;;;\r\n;;;\r\n" + GERMAN + ";;;\r\n\r\n", CLEAN.replace("\n3,", "\n\n,,,\nid,größe,unit_price,code\n3,"),
        written([("", *row, "", "") for row in (NAMES, *ROWS)]), CLEAN.replace("1234.5", '"1,234.50"'),
        written([NAMES, *((*row[:2], str(row[2]).replace(".", ","), row[3]) for row in ROWS)]),
        'id, größe, unit_price, code\n1, Café, 19.25, 007\n2, "a, ""b""; c\nd", 1234.5, 3.10\n3, 5" disk, -0.5, \n',
        json.dumps(objects), json.dumps(objects, indent=2).replace("\n", "\r\n"), "".join(json.dumps(each) + "\n\n" for each in objects),
        json.dumps([{key: value for key, value in each.items() if value is not None} for each in objects])]


class Node(Files):
    def __init__(self, workspace, settings="", **how):
        self.cluster = Cluster(workspace, 1, settings).start(**how).wait_healthy()
        super().__init__(workspace, self.cluster)

    def rows(self, sql="SELECT * FROM item", db="hiqlite.db"):
        return connect(self.copy(db)).execute(sql).fetchall()

    def databases(self):
        return json.loads(Api(self.port).raw("GET", "/databases")[1])["databases"]


def rows_as_saved(workspace):
    node = Node(workspace)
    node.load(TABLE)
    only_for_old_table = [CLEAN.replace("id,größe,unit_price", "ID,GRÖßE,Unit Price"), written([row[::-1] for row in (NAMES, *ROWS)]),
                          json.dumps([dict(zip(["Id", "Größe", "UNIT_PRICE", "code"], row, strict=True)) for row in ROWS])]
    for content in saved_forms() + only_for_old_table:
        assert node.put(content, table="item", replace="")["rows"] == 3 and node.rows() == ROWS, (content, node.rows())
    for number, content in enumerate(saved_forms()):
        said = node.put(content, table=f"new{number}")
        assert said["created"] and [each["type"] for each in said["columns"]] == ["INTEGER", "TEXT", "REAL", "TEXT"], (content, said)
        assert node.rows(f"SELECT id, größe, unit_price, code FROM new{number}") == ROWS, content
    said = node.put('"Stock\rof\rMay"\r\r' + written(lineterminator="\r"), table="item", replace="")
    assert said["header_line"] == 5 and len(said["warnings"]) == 1 and node.rows() == ROWS, said
    for blank in " \t":  # between CR and LF it is a line of its own
        said = node.put(f"Stock\r{blank}\n" + CLEAN, table="item", replace="")
        assert said["header_line"] == 3 and len(said["warnings"]) == 1 and node.rows() == ROWS, said
        assert "line 4" in node.refusal("import", f"id, code\n7, a\r{blank}\n8, b, c\n", table="item")
    for words in (["-csv", "-header"], ["-json"]):
        node.put(shell(":memory:", *words, SCRIPT + "SELECT * FROM item"), table="item", replace="")
        assert node.rows() == ROWS, words
    for content, options, row in [
            ("id;unit_price\n1;1.234\n", {"decimal": ","}, (1, None, 1234.0, None)),
            ("id;unit_price\n1;1.234\n", {"decimal": "."}, (1, None, 1.234, None)),
            ("1,Москва\n".encode("cp1251"), {"encoding": "windows-1251", "columns": "id, größe"}, (1, "Москва", None, None)),
            ("id,unit_price,code\n1,NA,NA\n", {"null": "NA"}, (1, None, None, None)),
            ("a,b\nid:code\n1:a,b\n", {"skip": 1, "separator": ":"}, (1, None, None, "a,b")),
            ("id,Note,code\n1,x,a\n", {"ignore": "note"}, (1, None, None, "a")),
            ('{"x":[1],"id":1,"y":2.5}', {"ignore": "x,y"}, (1, None, None, None)),
            ("id,unit_price,code\n1,n/a,'=1\n", {"raw": ""}, (1, None, "n/a", "'=1")),
            ('"id","unit_price","code"\n"1","",""\n', {}, (1, None, None, "")),
            ('{"id":1,"größe":{"$hex":"00ff"},"unit_price":true,"code":{"a": [1.10, "b c"]}}', {}, (1, b"\0\xff", 1.0, '{"a":[1.10,"b c"]}'))]:
        node.put(content, table="item", replace="", **options)
        assert node.rows() == [row], (content, node.rows())
    node.put("ip,phone,long,hex,price\n192.168.100.200,+49301234,12345678901234567890,12e3,2\n10.200.100.100,555 123 456,1,1,2.5\n", table="codes")
    assert node.rows("SELECT * FROM codes")[0] == ("192.168.100.200", "+49301234", "12345678901234567890", "12e3", 2.0)
    node.cluster.stop()


def ambiguous_and_broken_rows(workspace):
    node = Node(workspace)
    node.load(SCRIPT + "CREATE TABLE part(id INTEGER PRIMARY KEY, of REFERENCES part)")
    far = "id,unit_price\n" + "".join(f"{n},1.234\n" for n in range(10, 100_000))
    for content, *words in [
            ("id;unit_price\n7;2\n8;1.234\n", "line 3", '"1.234"', "`decimal`"), ('id,unit_price\n7,"1,234"\n', "line 2", "`decimal`"),
            (far + '7,"1.234,5"\n', "line 99992", "decimal mark"), ("id,unit_price\n7,1\n8,€5\n", "line 3", '"€5"', "not a number"),
            ("id,code\n7,Москва\n".encode("cp1251"), "line 2", "`encoding`"), ("id,code\n7,Café\n".encode("mac-roman"), "line 2", "`encoding`"),
            ("id,code\n7,é\n".encode() + b"8,\xe9\n", "line 3", "`encoding`"), ("id,code\n7,a\0\n8,b\n", "line 2", "zero byte"),
            ("id,code\n7,a\n".encode("utf-16")[:-1], "line 2", "UTF-16"), ("id,colour\n7,red\n", "line 1", 'no column "colour"'),
            ("7,a\n8,b\n", "line 1", "`columns`"), ("7,a\nid,code\n8,b\n", "line 1", "`skip`"), ("id,code,ID\n7,a,7\n", "twice"),
            ('id,code\n7,"a\nb"\n8,c,d\n', "line 4", "3 fields"), ("id,code\n7\n", "line 2", "1 field"), ("id,,code\n7,x,a\n", "line 2", "no name"),
            ('id,code\n7,"a\n8,b\n', "line 2", "quote"), ('id,code\n7,"a"b\n8,"c"\n', "line 2", "quote"), ("id,code\n7,a\n1,b\n", "line 3", "UNIQUE"),
            ("", "empty"), ('[{"id":7},\n{"id":8}', "line 2", "cut off"), ('{"id":7}\n{"id":8,}', "line 2", '"{"id":8,}"'),
            ('// rows\n[{"id":7}]', "line 1", "JSON"), ('{"id":7,"ID":8}', "twice"),
            ("[[7]]", "line 1", "not expected"), ('{"id":7,"code":{"$blob":"?"}}', "no blob"), ('{"id":7,"code":[1 2]}', "JSON"),
            (gzip.compress(b"id\n7\n")[:-1], "cut off"), (b"PK\x03\x04", "save the sheet as CSV"), (b"\0\x05\x16\x07\0\2", "side file"),
            (SCRIPT, "`table`")]:
        said = node.refusal("import", content, table="item", replace="false")
        assert all(word in said for word in words) and said.endswith("nothing was changed"), (content[:80], said)
    for end in (b"\n", b"\r\n", b"\r"):
        for lines, options in [([b"id,code", b"7,a", "8,Café".encode("mac-roman")], {"table": "item"}),
                               ([b"id,code", b"7,a", b"8,\0"], {"table": "item"}), ([b"id,code", b"7,a", b"8"], {"table": "item"}),
                               ([b'[{"id":7,', b'"code":"a"},', b"8]"], {"table": "item"}), ([b"SELECT 1;", b"", b"SELECT '\0';"], {})]:
            said = node.refusal("import", end.join(lines) + end, **options)
            assert "line 3:" in said, (end, lines, said)
    for option, value in (("separator", "ab"), ("decimal", ";"), ("skip", "-1"), ("format", "xml"), ("encoding", "klingon"), ("raw", "maybe")):
        assert value in node.refusal("import", CLEAN, table="item", **{option: value}), option
    assert "`table`" in node.refusal("import", CLEAN) and "for CSV" in node.refusal("import", "[]", table="item", separator=";")
    assert "line 3" in node.refusal("import", "id,of\n1,1\n2,9\n3,1\n", table="part", foreign_keys="")
    assert "`skip`" in node.refusal("import", "name\nSmith, John\nDoe, Jane\n", table="people")
    assert "line 3" in node.refusal("import", "a,b\n1,2\n3\n", table="t", db="absent")
    assert node.rows() == ROWS and node.rows("SELECT count(*) FROM sqlite_master") == [(2,)] and node.databases() == ["hiqlite.db"]
    assert node.put("id,of\n1,2\n2,1\n", table="part", foreign_keys="")["rows"] == 2
    node.cluster.stop()


def previews_and_warnings(workspace):
    node = Node(workspace)
    said = node.put(("Stock\r\n\r\n" + GERMAN).encode("cp1252"), table="item", preview="")
    assert {key: said[key] for key in ("format", "encoding", "separator", "decimal", "header_line", "rows", "created")} == {
        "format": "csv", "encoding": "Windows-1252", "separator": ";", "decimal": ",", "header_line": 3, "rows": 3, "created": True}
    assert [(each["type"], each["text"]) for each in said["sample"][0]] == [("integer", "1"), ("text", "Café"), ("real", "19.25"), ("text", "007")]
    assert [each[:6] for each in said["warnings"]] == ["line 1", "line 4", "line 3"] and node.put(SCRIPT, preview="")["statements"] == 3
    assert len(node.put(CLEAN[:CLEAN.index("c\nd")], table="item", preview="partial")["sample"]) == 1
    assert node.databases() == [] and connect(node.copy()).execute("PRAGMA page_count").fetchall() == [(1,)]
    node.load("CREATE TABLE t(n INTEGER UNIQUE ON CONFLICT IGNORE, s TEXT DEFAULT 'none', twice AS (2 * n))")
    for content, warning in [("n\n1\n1\n", "line 3: a row was ignored"), ("n\n" + "9" * 20, "lost digits"), ('{"n":' + "8" * 20 + "}", "lost digits"),
                             ('{"n":"19,25"}', "got text"), ("n,s\n2,'=1\n", "apostrophe"), ("n,twice\n3,0\n", "generated"),
                             ("n\n4\n\n5\n", "empty row")]:
        (got,) = node.put(content, table="t")["warnings"]
        assert warning in got, (content, got)
    assert node.rows("SELECT * FROM t WHERE n IN (2, 3)") == [(2, "=1", 4), (3, "none", 6)]
    (got,) = node.put("n\n1\nn/a\n", table="mixed")["warnings"]
    assert got == 'line 3: "n/a" is not a plain number, so the column "n" is TEXT'
    *steps, last = map(json.loads, node.http("import", "n\n6\n", table="t", progress="").splitlines())
    assert steps[-1]["step"] == "committing" and last["rows"] == 1
    assert "line 2" in json.loads(node.http("import", "n\nx\n", table="t", progress="").splitlines()[-1])["error"]
    # The name of the file is the table.
    done = node.command("import", node.path(GERMAN.encode("cp1252"), "Item.CSV"))
    assert done.stdout.startswith(b"imported 3 rows into the new table Item") and b"warning: line 1 is not UTF-8" in done.stderr, done
    target = node.path("old", "out.JSON")
    assert b"--force" in node.command("export", "--table", "item", "-o", target, code=1).stderr
    node.command("export", "--query", "SELECT id FROM item WHERE id > 2", "-o", target, "--force")
    with open(target, encoding="utf-8") as file:
        assert json.load(file) == [{"id": 3}]
    assert node.http("export", json.dumps([["SELECT code FROM item WHERE id = ?", 1]])) == b"code\r\n'007\r\n"
    assert "only reads" in node.refusal("export", q="DELETE FROM item RETURNING *") and node.rows() == ROWS
    node.cluster.stop()


def scripts_as_saved(workspace):
    node = Node(workspace, "statement_timeout_ms = 3000\n")
    frames = ["-- tables\npragma foreign_keys = off;\nbegin;\n%s\nend transaction;\n-- done", "/* a; */BEGIN IMMEDIATE;%sCOMMIT",
              "SAVEPOINT s;%sRELEASE s;",
              "PRAGMA journal_mode = OFF; PRAGMA synchronous = 0;%s"]
    for number, content in enumerate([*encodings_of(SCRIPT), *encodings_of(SCRIPT.replace("\n", "\r\n")), SCRIPT.replace("\n", "\r"),
                                      *(frame % SCRIPT for frame in frames)]):
        node.load(content, db=f"d{number}")
        assert node.rows(db=f"d{number}") == ROWS, content
    # As newer shells write it, and a CR LF that is data.
    node.load("PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\nCREATE TABLE t(v);\nINSERT INTO t VALUES(unistr('a\\u000a\\\\\\+01F600')), ('a\r\nb');\n"
              "PRAGMA writable_schema=ON;\nCREATE TABLE IF NOT EXISTS sqlite_sequence(name,seq);\nDELETE FROM sqlite_sequence;\nCOMMIT;\n")
    assert node.rows("SELECT v FROM t") == [("a\n\\😀",), ("a\r\nb",)]
    assert node.load("BEGIN;\nPRAGMA foreign_keys = ON; COMMIT; PRAGMA page_size = 512;")["warnings"] == [
        "line 2: PRAGMA foreign_keys = ON has no effect inside a transaction; put it before BEGIN",
        "line 2: PRAGMA page_size was skipped: the node decides that"]
    before = node.databases()
    endless = "SELECT 1;\nCREATE TABLE u AS WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT max(i) FROM n;"
    schema = "PRAGMA writable_schema=ON;\nINSERT INTO sqlite_schema VALUES('table', 't', 't', 0, '%s');"
    for content, options, status, *words in [
            (SCRIPT + "\n/* ; */\nINSERT INTO none VALUES (1);", {}, 400, "line 8", "no such table"), (SCRIPT[:-25], {}, 400, "line 5", "cut off"),
            ("BEGIN;\n" + SCRIPT, {}, 400, "COMMIT"), (SCRIPT + ".mode csv\n", {}, 400, "line 6", "sqlite3 shell"),
            (SCRIPT + "\0SELECT 1;", {}, 400, "line 6", "zero byte"), (SCRIPT + "INSERT INTO item(id) VALUES (?);", {}, 400, "line 6", "parameter"),
            (schema % "CREATE TABLE t(a CHECK (hql_stop()))", {}, 400, "only the row of a virtual table"),
            (schema % "CREATE VIRTUAL TABLE other USING fts5(a)", {}, 400, "malformed"),
            ("CREATE TABLE t(a);" + schema % "CREATE VIRTUAL TABLE t USING fts5(a)", {}, 400, "already exists"),
            ("CREATE TABLE t(a); PRAGMA writable_schema=ON; UPDATE sqlite_master SET sql = ''", {}, 400, "may not be modified"),
            ("CREATE TABLE p(id PRIMARY KEY); CREATE TABLE c(p REFERENCES p); INSERT INTO c VALUES (1)", {"foreign_keys": ""}, 400, "FOREIGN KEY"),
            (endless, {}, 504, "line 2", "3000 ms", "statement_timeout_ms"), (endless, {"db_timeout": "50ms"}, 504, "50 ms", "db_timeout"),
            (endless, {"timeout": "3100ms"}, 504, "3100 ms", "parameter timeout")]:
        said = node.refusal("import", content, status, db="absent", **options)
        assert all(word in said for word in words), (content, said)
    assert node.ask("load", SCRIPT[:-25], db="absent")[0] == 400 and node.databases() == before
    node.load("SELECT hql_counter_add('loads', 1); CREATE TABLE t(a)", db="counted")
    assert node.server.execute("SELECT hql_counter_get('loads')").stdout == "1\n"
    node.cluster.stop()


def children_survive(workspace):
    node = Node(workspace, "foreign_keys = true\n")
    node.load("""CREATE TABLE p(id INTEGER PRIMARY KEY); CREATE TABLE c(p REFERENCES P ON DELETE CASCADE);
                 INSERT INTO p VALUES (1), (2); INSERT INTO c VALUES (1), (2); PRAGMA foreign_keys = OFF; INSERT INTO c VALUES (9);""")
    node.command("import", "--replace", node.path("id\n2\n1\n3\n", "p.csv"))
    assert 'rows of "c" would have no parent in "P"' in node.refusal("import", "id\n1\n", table="p", replace="")
    assert 'rows of "c"' in node.refusal("import", "p\n7\n8\n", table="c", replace="")
    node.load("""BEGIN; PRAGMA foreign_keys = OFF; CREATE TABLE p2(id INTEGER PRIMARY KEY, more); INSERT INTO p2(id) SELECT id FROM p;
                 DROP TABLE p; ALTER TABLE p2 RENAME TO p; COMMIT;""")
    assert node.rows("SELECT * FROM c") == [(1,), (2,), (9,)] and node.rows("SELECT id FROM p") == [(1,), (2,), (3,)]
    node.cluster.stop()


def mistakes_of_people(workspace):
    node = Node(workspace)
    assert '"dry_run" is not known' in node.refusal("import", CLEAN, table="item", dry_run="")
    assert '"fmt" is not known' in node.refusal("export", table="item", fmt="json") and "/db/import" in node.refusal("load", SCRIPT, preview="")
    for content, options in ((CLEAN, {"table": "item"}), (SCRIPT, {})):
        assert "--data-binary" in node.refusal("import", content.replace("\n", "").replace('"', ""), **options)
    for kind in ("multipart/form-data; boundary=x", "application/msgpack"):
        assert b"the file itself" in node.ask("import", "--x\r\nid\r\n", {"Content-Type": kind}, table="item")[1]
    assert node.databases() == []
    assert [each.split(":")[0] for each in node.load(SCRIPT + "VACUUM;\nDELETE FROM item WHERE id = 9")["warnings"]] == ["line 6", "line 7"]
    assert "another database" in node.refusal("import", SCRIPT)
    assert node.http("backup", format="sql", table="item").startswith(b"PRAGMA")
    assert b"--format" in node.command("export", "--table", "item", "-o", node.path(name="item.xlsx"), code=2).stderr
    node.put('{"id":4,"größe":1.10,"unit_price":-2e0,"code":12345678901234567890123}', table="item")
    node.put(",id\n0,5\n", table="item", ignore="")
    assert node.rows()[3:] == [(4, "1.10", -2.0, "12345678901234567890123"), (5, None, None, None)]
    node.put('a\tb\n"1,234.50"\t12345678901234567.89\n', table="tabs")
    assert node.rows("SELECT * FROM tabs") == [(1234.5, "12345678901234567.89")]
    node.cluster.stop()


def failed_import_creates_no_database(workspace):
    """Whatever words its error has. A script that needs the node cannot be tried first, and is still imported."""
    node = Node(workspace)
    for script, words in [("INSERT INTO hql_x VALUES (1);", "no such table: hql_x"), ("SELECT hql_stop();", "connection of your own"),
                          ("CREATE TABLE hql_x(a UNIQUE); INSERT INTO hql_x VALUES (1), (1);", "hql_x.a"), ("SELECT hql_x();", "no such function")]:
        said = node.refusal("import", script, db="absent", format="sql")
        assert words in said and said.count("nothing was changed") == 1 and node.databases() == [], (said, node.databases())
    assert node.refusal("import", "SAVEPOINT a;" * 1001, 413, db="absent", format="sql").count("nothing was changed") == 1
    assert "line 3" in node.refusal("import", "a,b\n1,2\n3\n", table="hql_x", db="absent")
    node.command("import", "-", "--db", "absent", given=b"INSERT INTO hql_x VALUES (1);", code=1)
    assert node.databases() == []
    node.put("CREATE TABLE hql_x(a); SELECT hql_counter_add('n'); INSERT INTO hql_x VALUES (7);", db="effects")
    assert node.rows("SELECT a FROM hql_x", db="effects") == [(7,)]


def rows_beyond_the_memory_limit(workspace):
    limit = ("prlimit", f"--data={224 << 20}")
    node = Node(workspace, STEADY, before=limit, MALLOC_MMAP_THRESHOLD_="131072")  # freed buffers do not count for the limit
    mebibyte = gzip.compress(b"x" * 2**20)
    for kind, begin, end, fitting_mib in [("json", b'[{"a":"', b'"}]', 24), ("csv", b"a\n", b"\n", 24),
                                          ("sql", b"CREATE TABLE t(a); INSERT INTO t VALUES ('", b"');", 6)]:
        options = {"db": kind} if kind == "sql" else {"db": kind, "table": "t"}
        huge, large, fitting = (gzip.compress(begin) + mebibyte * mib + gzip.compress(end) for mib in (70, 50, fitting_mib))
        for content in (huge, large):
            said = node.refusal("import", content, 413, **options)
            assert all(words in said for words in ("HQL_TOO_LARGE", "224 MiB of memory: raise", "nothing was changed")), (kind, said)
            assert content is large or "longer than 61 MiB" in said, (kind, said)
        done = subprocess.run([*limit, node.server.program, "import", "-c", node.server.config, node.path(huge), "--format", kind],
                              capture_output=True, env=host_environment(), timeout=4 * PATIENCE, check=False)
        assert done.returncode == 1 and b"HQL_TOO_LARGE" in done.stderr and b"224 MiB of memory" in done.stderr, done
        node.put(fitting, **options)
        assert node.rows("SELECT length(a) FROM t", db=kind) == [(fitting_mib << 20,)]
    spaced = gzip.compress(b'{"a":') + gzip.compress(b" " * 2**20) * 70 + gzip.compress(b"1}")
    assert node.put(spaced, table="t", db="json")["rows"] == 1


def tables_of_a_file(workspace):
    node = Node(workspace, "api_load_replaces = true\n")
    path = node.path()
    shell(path, SCRIPT + "CREATE VIRTUAL TABLE f USING fts5(a); INSERT INTO f VALUES ('pear'); CREATE TABLE f_notes(a); CREATE TABLE \"a,b\"(a)")
    with open(path, "rb") as file:
        content = file.read()
    node.load("CREATE TABLE kept(a)")
    node.command("import", "--table", "F", path)
    node.load(content, tables=json.dumps(["a,b", "item"]))
    assert node.rows("SELECT * FROM f('pear')") == [("pear",)] and node.rows() == ROWS
    assert node.rows("SELECT name FROM sqlite_master WHERE name IN ('kept', 'f_notes', 'a,b') ORDER BY 1") == [("a,b",), ("kept",)]
    assert "?replace" in node.refusal("import", content, 409) and node.ask("load", content, replace="false")[0] == 409
    node.load(content)
    assert node.rows("SELECT name FROM sqlite_master WHERE name IN ('kept', 'f_notes')") == [("f_notes",)]
    node.cluster.stop()


def only_who_may(workspace):
    users = os.path.join(workspace.path, "users.json")
    with open(os.open(users, os.O_WRONLY | os.O_CREAT, 0o600), "w", encoding="utf-8") as file:
        json.dump([{"username": "reader", "password": "pw", "perms": ["query"], "limits": {"rows": 2}},
                   {"username": "writer", "password": "pw", "perms": ["execute", "query"], "databases": ["hiqlite.db"],
                    "limits": {"bytes": 5000}}], file)
    node = Node(workspace, f'api_users_file = "{users}"\n')
    reader, writer = ({"Authorization": "Basic " + base64.b64encode(name + b":pw").decode()} for name in (b"reader", b"writer"))
    assert node.ask("import", CLEAN, writer, table="item")[0] == node.ask("export", None, writer, table="item")[0] == 200
    for action, body, login, options in [("import", CLEAN, reader, {"table": "item"}), ("import", "DROP TABLE item", writer, {}),
                                         ("import", CLEAN, writer, {"table": "item", "db": "other"}), ("export", None, writer, {"format": "SQL"}),
                                         ("export", None, reader, {"format": "db"}), ("export", None, writer, {"table": "item", "db": "other"})]:
        assert node.ask(action, body, login, **options)[0] in (401, 403), (action, options)
    status, said = node.ask("import", gzip.compress(b"code\n" + b"x\n" * 3000), writer, table="item")
    assert status == 413 and b"unpacked" in said, said
    assert b"2 rows" in node.ask("export", None, reader, table="item")[1]
    assert b"all databases share" in node.ask("export", None, writer, table="hql_databases")[1]
    node.cluster.stop()


class Writer(threading.Thread):
    """One row after the other. While an import has the write lock, a write may fail, and must say that it was not applied."""

    def __init__(self, files):
        super().__init__(daemon=True)
        self.files, self.acknowledged, self.errors, self.ended = files, 0, [], False
        files.load("CREATE TABLE t(v)")
        self.start()

    def run(self):
        while not self.ended:
            said = self.files.ask("execute", '["INSERT INTO t VALUES (1)"]', timeout="2m")[1]
            if b"error" in said:
                self.errors.append(said)
            else:
                self.acknowledged += 1

    def stop(self):
        more = self.acknowledged + 40
        wait_until(lambda: self.acknowledged >= more, "writes after the imports")
        self.ended = True
        self.join()
        assert all(b"HQL_TIMEOUT" in each or b"HQL_BUSY" in each for each in self.errors), self.errors
        return self.acknowledged


def large_files_under_load(workspace):
    """With default limits of size, beside a writer of the same database."""
    cluster = Cluster(workspace, 3, STEADY + "transaction_timeout_ms = 300000\n").start().wait_healthy()
    first, second = (Files(workspace, cluster, server.node_id) for server in cluster.followers())
    count = scaled(80_000, 300_000, 1_000_000)
    text = "".join(f'{n},"{n:01000}\n;"\n' for n in range(count))
    writer = Writer(Files(workspace, cluster, cluster.leader().node_id))
    memory = Memory([first.server.process.pid])
    assert first.put("id,v\n" + text, table="by_csv")["rows"] == count
    dump = second.http("export", table="by_csv", format="sql").replace(b'"by_csv"', b"by_dump")
    # The same request at two nodes at once is applied once. The second waits for the whole first import.
    with concurrent.futures.ThreadPoolExecutor() as pool:
        answers = list(pool.map(lambda files: files.ask("load", dump, {"Idempotency-Key": "one"}, timeout="2m"), (first, second)))
    assert answers[0] == answers[1] and json.loads(answers[0][1])["results"][0]["rows_affected"] == count, answers
    assert b"another request" in second.ask("load", "SELECT 1", {"Idempotency-Key": "one"})[1]
    assert SANITIZED or memory.more()[0] < 64, memory.more()
    lines = second.command("export", "--table", "by_dump", "--format", "jsonl").stdout
    assert first.command("import", "--table", "by_json", "-", given=lines).stdout.startswith(f"imported {count} rows".encode())
    written_rows = writer.stop()
    cluster.wait_equal()
    db = connect(second.copy())
    assert db.execute("SELECT count(*) FROM t").fetchall() == [(written_rows,)]
    for table in ("by_csv", "by_dump", "by_json"):
        assert db.execute(f"SELECT count(*), sum(v = printf('%01000d', id) || char(10) || ';') FROM {table}").fetchall() == [(count, count)]
    cluster.stop()


def commit_longer_than_its_timeout(workspace):
    """commit_timeout_ms limits each wait for a quorum, not the replication of a whole large transaction."""
    cluster = Cluster(workspace, 3, STEADY + "commit_timeout_ms = 3000\n").start(HQL_FAULT="wal.sync:delay_ms=200").wait_healthy()
    files = Files(workspace, cluster, cluster.leader().node_id)
    text = "v\n" + ("v" * 3999 + "\n") * 12_000
    assert files.put(text, table="t")["rows"] == 12_000
    files.command("import", "--db", "other.db", "--table", "t", files.path(text[:2 + 4000 * 5000]))
    for db, count in (("hiqlite.db", 12_000), ("other.db", 5000)):
        cluster.wait_equal(db)
        assert connect(files.copy(db)).execute("SELECT count(*) FROM t").fetchall() == [(count,)]
    cluster.kill()


def leader_dies_meanwhile(workspace):
    """The import is whole or absent, as its response says. A repeat with the same key gives it once."""
    cluster = Cluster(workspace, 3, STEADY).start().wait_healthy()
    count = 200_000
    text = "id,v\n" + "".join(f"{n},{n:050}x\n" for n in range(count))
    for step in ("importing", "committing"):
        leader = cluster.leader()
        files = Files(workspace, cluster, cluster.followers()[0].node_id)
        files.load(f"CREATE TABLE {step}(id, v)")
        connection = Api(files.port).connection
        connection.request("POST", f"/db/import?table={step}&progress", text, {"Idempotency-Key": step})
        lines = map(json.loads, connection.getresponse())
        assert any(line.get("step") == step for line in lines)
        leader.kill()
        *_, last = lines
        cluster.leader()
        rows = connect(files.copy()).execute(f"SELECT count(*) FROM {step}").fetchone()[0]
        assert rows in ([count] if "rows" in last else [0, count] if "UNKNOWN_OUTCOME" in last["error"] else [0]), (last, rows)
        assert json.loads(files.ask("import", text, {"Idempotency-Key": step}, table=step)[1])["rows"] == count
        leader.start()
        cluster.wait_healthy().wait_equal()
        assert connect(files.copy()).execute(f"SELECT count(*) FROM {step}").fetchall() == [(count,)]
        print(step, last.get("error", "committed"))
    cluster.stop()


SCENES = scenes(previews_and_warnings, children_survive, mistakes_of_people, tables_of_a_file, only_who_may, failed_import_creates_no_database,
                slow=(rows_as_saved, ambiguous_and_broken_rows, scripts_as_saved, large_files_under_load, commit_longer_than_its_timeout,
                      leader_dies_meanwhile, rows_beyond_the_memory_limit),
                memory=(rows_as_saved, ambiguous_and_broken_rows, previews_and_warnings, scripts_as_saved, children_survive, mistakes_of_people,
                        tables_of_a_file, only_who_may))
