"""What an import guesses, reports and refuses, and the options that decide (import-export.md)."""
import gzip
import itertools
import json
import os
import random
import sys
import tarfile

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import Cluster, scenes  # noqa: E402
from harness.awkward import connect  # noqa: E402
from harness.files import Files  # noqa: E402

TABLES = (f"t{number}" for number in itertools.count())
LONG = "x" * 1000  # 1000 such rows end far behind the first part of a file


class Node(Files):
    def __init__(self, workspace):
        self.cluster = Cluster(workspace, 1).start().wait_healthy()
        super().__init__(workspace, self.cluster)

    def rows(self, table, db="hiqlite.db"):
        return connect(self.copy(db)).execute(f"SELECT * FROM {table}").fetchall()

    def gives(self, content, rows, *words, schema=None, **options):
        """The last rows, with their types. The summary has the words; without words it has no warning and no conversion."""
        table = next(TABLES)
        if schema:
            self.load(f"CREATE TABLE {table}({schema})")
        said = self.put(content, table=table, **options)
        got = self.rows(table)
        assert repr(got[-len(rows):] if LONG in content else got) == repr(rows), (content[-200:], got[-5:], said)
        notes = "\n".join(said["warnings"] + said["conversions"])
        assert all(word in notes for word in words) and bool(notes) == bool(words), (content[-200:], notes)
        return said

    def refuses(self, content, *words, table="refused", **options):
        said = self.refusal("import", content, table=table, **options)
        assert all(word in said for word in words), (content[-200:], said)
        assert "no such table" in self.refusal("export", table="refused")


def separators_and_quotes(workspace):
    node = Node(workspace)
    node.gives("Item;Price, net\nlamp;19,25\n", [("lamp", 19.25)], "`separator`")
    node.gives("Last, First\tn\nDoe, Jo\t1\n", [("Doe, Jo", 1)])
    node.gives('a;b\n1;"x,y\nz,w\nq,r"\n', [(1, "x,y\nz,w\nq,r")])
    node.gives("a,b;c\nx,y;z\n", [("x", "y;z")], "`separator`")
    node.gives("a,b;c\nx,y;z\n", [("x,y", "z")], separator=";")
    node.gives("a,\tb\n1,\t2\n", [(1, 2)], "spaces around")
    node.command("import", node.path("Stock\nid,name,n\n1,a,2\n", "stock.tsv"))
    assert node.rows("stock") == [(1, "a", 2)]
    node.gives("a,b;c\n" + f"x,y;{LONG}\n" * 1000 + "x;z\n", [("x", "z")])
    node.gives("name\nDoe, Jo\nRoe, Al\n", [("Doe, Jo",), ("Roe, Al",)], format="tsv")
    assert b"`separator`" in node.command("import", node.path("name\nDoe, Jo\nRoe, Al\n", "people.tsv")).stderr
    assert node.rows("people") == [("Doe, Jo",), ("Roe, Al",)]
    for separator, schema in itertools.product("\t|", (None, "n INTEGER, s TEXT")):
        def file(*texts, separator=separator):
            return f"n{separator}s\n" + "".join(f"1{separator}{text}\n" for text in texts)
        for texts in (['"Blue" paint', "b"], ['"open', "b"], ['"a"', '5" disk'], [LONG] * 1000 + ['"a" b']):
            node.gives(file(*texts), [(1, text) for text in texts], "quotes were kept", schema=schema)
        node.gives(file('"5"" disk"', '"a\nb"'), [(1, '5" disk'), (1, "a\nb")], schema=schema)
        node.gives(file('"a b"', '"c d"', "e"), [(1, "a b"), (1, "c d"), (1, "e")], "`quote`", schema=schema)
        node.gives(file("a", '"b', 'd"'), [(1, "a"), (1, f"b\n1{separator}d")], "line 3", "`quote`", "3 rows", schema=schema)
        node.gives(file('"Hello"', "b"), [(1, "Hello"), (1, "b")], "line 2", "`quote`", schema=schema)
        node.refuses(file('"5"" disk"', '"cut'), "line 3", "cut off")
        node.gives(file('"b', 'd"'), [(1, '"b'), (1, 'd"')], quote="none", schema=schema)
        node.gives(file('"Hello"', "b"), [(1, "Hello"), (1, "b")], quote="double", schema=schema)
    node.gives('"a" b\t1\n', [('"a" b', 1)], "quotes were kept", columns="s,n")
    node.refuses("a\n1\n", '"\'"', "double or none", quote="'")
    node.cluster.stop()


def headers(workspace):
    node = Node(workspace)
    for content, names in [(",total\nx,5\n", ["column1", "total"]), ('"","n"\n"x",5\n', ["column1", "n"]), (",0\nx,5\n", ["column1", "0"]),
                           ("a,A\nx,5\n", ["a", "A_2"]), (",column1\nx,5\n", ["column1_2", "column1"])]:
        said = node.gives(content, [("x", 5)], "so its column is")
        assert [column["name"] for column in said["columns"]] == names, said
        node.put(content, table=said["table"])
        assert node.rows(said["table"]) == [("x", 5)] * 2
    node.gives(",a,a\n0,x,y\n", [("x",)], ignore="column1,a_2")
    node.gives("a,b,\n" + f"1,{LONG},\n" * 1000 + "2,y,z\n", [(2, "y", "z")], "column3")
    for content in ("1,Ada\n2,Ben\n", "Ada\t\\N\nBen\tx\n", "Ada,\nBen,4\n", "Ada,,x\nBen,4,y\n"):
        node.refuses(content, "line 1", "`columns`", "`skip`")
    for content, row in [("Ada,3\nBen,4\n", ("Ben", 4)), ("Ada,1990\nBen,1985\n", ("Ben", 1985)), ('"Ada","3"\n"Ben","4"\n', ("Ben", 4)),
                         ("2024-01-01,a\n2024-01-02,b\n", ("2024-01-02", "b")), ("a@x.org\nb@x.org\n", ("b@x.org",)),
                         ("size,1,0\nS,7,8\n", ("S", 7, 8)), ("route,0.5,0.95\nhome,7,8\n", ("home", 7, 8))]:
        node.gives(content, [row], "line 1", "was taken as the name", "`columns`", "`skip` to 0")
    node.gives("Ada,3\nBen,4\n", [("Ada", 3), ("Ben", 4)], columns="name,n")
    node.gives("a,b\nx,y\n", [("a", "b"), ("x", "y")], "line 1", "`skip` to 1", columns="a,b")
    node.gives("a,b\nx,y\n", [("x", "y")], columns="a,b", skip=1)
    for content, rows in [("Staff,\nname,city\nBen,Lyon\n", [("Ben", "Lyon")]), ("Staff\na,b,c\nd,e,f\n", [("d", "e", "f")]),
                          ("By class,\nname,3\nBen,4\n", [("Ben", 4)]), ("Staff\na,b,c\n", []), (",Staff\nname,n\nBen,4\n", [("Ben", 4)]),
                          (",Staff\n,\nname,city\nBen,Lyon\n", [("Ben", "Lyon")])]:
        node.gives(content, rows, "line 1: skipped as a title", "`skip`")
    node.gives("tags\na,b,c\nd,e,f\n", [("a,b,c",), ("d,e,f",)], separator="tab")
    node.gives("name,\nAda,York\n", [("Ada", "York")], "column2", skip=0)
    node.gives(",n\nx,NA\ny,4\n", [("x", "NA"), ("y", "4")], "column1", "`skip`")
    node.gives("Ada,3\nBen,4\n", [("Ben", 4)], skip=0)
    node.gives("country,2019,2020\nA,1,2\n", [("A", 1, 2)], '"2019" was taken as the name')
    node.gives("Stock\nid,name,n\n1,a,2\n", [(1, "a", 2)], "title")
    for part in ("\ufeffa,b\r\nx,y\r\n", '\ufeff"a","b"\n"x","y"\n', '"a","b"\n"x","y"\n'):
        node.gives(part * 2, [("x", "y")] * 2, "line 3: a repeated header")
    node.gives("a,b\n1,2\n,\n", [(1, 2)], "line 3: an empty row")
    node.gives("a,b\n1,2\n\n", [(1, 2)])
    node.cluster.stop()


def numbers_and_words(workspace):
    node = Node(workspace)
    node.gives('teams,score\n"3,10",1.5\n"3,1",2\n', [("3,10", 1.5), ("3,1", 2.0)], "`decimal`")
    node.gives('a,b,c\n' + f'"3,10",1,{LONG}\n' * 1000 + '"3,10",1.5,y\n', [("3,10", 1.5, "y")], "`decimal`")
    for schema in (None, "a, b"):
        node.gives("a\tb\n3,10\tx\n4\ty\n", [(3.1, "x"), (4 if schema else 4.0, "y")], "line 2", "if it is a list", schema=schema)
        node.gives("a\tb\n2,4\t1.5\n", [("2,4", 1.5)], "`decimal`", schema=schema)
        node.gives("a\tb\n9,95\t1.5\n7,50\t2.5\n", [(9.95, 1.5), (7.5, 2.5)], "another with points", schema=schema)
        node.gives("a;b\n0,99;52.5\n", [(0.99, 52.5)], "another with points", schema=schema)
        node.gives("a;b\n3,10;0,25\n3,1;2,5\n", [("3,10", 0.25), ("3,1", 2.5)], "`decimal`", schema=schema)
        node.gives("a;b\n" + f"3,10;{LONG}\n" * 1000 + "1,2,3;y\n3,10;y\n", [("3,10", "y")], "`decimal`" if schema else "is TEXT", schema=schema)
    node.gives("a\tb\n3,10\tx\n", [("3,10", "x")], "is TEXT", decimal=".")
    node.gives("a;b;c\n0,25;1.5;1,234\n", [(0.25, 1.5, 1.234)], "read with decimals", "`decimal`")
    node.refuses("a\tb\n192.168.100.200\t1,234\n", '"1,234"', "`decimal`")
    node.gives("chapter;price\n3.10;0,99\n", [("3.10", 0.99)], "`decimal`", '"0,99" became 0.99 in the column "price" (decimal comma)')
    node.gives('a\n"3,10"\n"3,1"\n', [(3.1,), (3.1,)], "line 2, and 1 more", "the same number", decimal=",")
    node.gives('a\n"1,234,567"\n"12,345"\n', [("1,234,567",), ("12,345",)], "`decimal`")
    node.gives('a\n"1,234,567"\n"12,345"\n', [(1234567,), (12345,)], "thousands", decimal=".")
    node.gives("a;b\n192.168.100.200;1.234.567\n", [("192.168.100.200", 1234567)], "thousands", decimal=",")
    node.refuses("a\tb\n1,5\t1.234\n", '"1.234"', "`decimal`")
    node.gives('a,b,c\n1.5,1,1e-400\ninf,"",1\n', [(1.5, 1, "1e-400"), (float("inf"), None, "1")], '"inf" became', '"" became NULL')
    node.gives('a,b\n"3,5",1.5\n', [(3.5, 1.5)], "another with points", schema="a REAL, b REAL")
    for declared, field, value, note in [
            ("BOOLEAN", "TRUE", 1, "became 1"), ("BOOL", "f", 0, "became 0"), ("BOOLEAN", "maybe", "maybe", "got text"),
            ("INTEGER", "007", 7, "became 7"), ("STRING", "007", 7, "by its type"), ("REAL", "3.10", 3.1, "became 3.1"),
            ("REAL", str(2 ** 53 + 1), 2.0 ** 53, "by its type"), ("DECIMAL", "0.1000000000000000000001", 0.1, "rounded"),
            ("TEXT", "\\N", None, "became NULL"), ("TEXT", "x'00'", b"\0", "a blob"), ("INTEGER", "'x", "x", 'became "x"'),
            ("ENUM", "'open", "open", "apostrophe")]:
        node.gives(f"a\n{field}\n", [(value,)], note, schema=f"a {declared}")
    node.gives('"a","b"\n1,"true"\n', [(1, 1)], "became 1", schema="a, b BOOLEAN")
    node.gives("a\n1e-07\n", [(1e-7,)])
    node.gives("a\tb\n1\tx\\ny\n", [(1, "x\\ny")], "backslashes were kept")
    node.gives("a\nopen\n", [("open",)], schema="a ENUM")
    node.gives('{"a":"007","b":true,"c":[1]}', [(7, 1, "[1]")], "by its type", '"true" became 1', "JSON text", schema="a UUID, b, c")
    node.load("CREATE TABLE words(a BOOLEAN, b ENUM); INSERT INTO words VALUES ('true', '''x'), (1, 'y')")
    node.gives(node.http("export", table="words").decode(), node.rows("words"), "got text", schema="a BOOLEAN, b ENUM")
    assert b'\nconverted: line 2: "no" became 0' in node.command("import", node.path("a\nno\n", "words.csv")).stdout
    node.cluster.stop()


def lists_in_integer_columns(workspace):
    node = Node(workspace)
    schema = "n INT, x REAL, s TEXT"
    node.load(f"CREATE TABLE kept({schema})")
    for before in (0, 1000):
        node.refuses("n,x,s\n" + f"1,0.5,{LONG}\n" * before + '"5,7",0.5,a\n', f"line {before + 2}", '"5,7"', "`raw`", table="kept")
    assert node.rows("kept") == []
    node.gives('n,x,s\n"5,7",0.5,a\n', [("5,7", 0.5, "a")], schema=schema, raw="")
    for content in ('n,x,s\n"5,7",1,a\n', "n;x;s\n5,7;1.0;a\n"):
        node.gives(content, [(5.7, 1.0, "a")], 'line 2: the integer column "n"', "`decimal`", schema=schema)
        node.gives(content, [("5,7", 1.0, "a")], schema=schema, decimal=".", raw="")
    assert node.gives("n;x;s\n5,0;5,7;a\n", [(5, 5.7, "a")], "decimal comma", schema=schema)["warnings"] == []
    assert node.gives("n;x;s\n5,7;1;a\n", [(5.7, 1.0, "a")], "decimal comma", schema=schema, decimal=",")["warnings"] == []
    node.cluster.stop()


def evidence_of_file_and_table(workspace):
    node = Node(workspace)

    def table(schema, *values):
        name = next(TABLES)
        node.load(f"CREATE TABLE {name}({schema});" + "".join(f"INSERT INTO {name}(a) VALUES ({value});" for value in values))
        return name

    def stores(name, content, values, *warned, **options):
        said = node.put(content, table=name, **options)["warnings"]
        assert [row[0] for row in node.rows(name)][-len(values):] == values, (name, content)
        assert len(said) == len(warned) and all(word in text for word, text in zip(warned, said, strict=True)), (content, said)

    lists = ["38,40", "42,44", "46,50"]
    commas, tabs = "a,b\n" + "".join(f'"{each}",{{}}\n' for each in lists), "a\tb\n" + "".join(f"{each}\t{{}}\n" for each in lists)
    stores(next(TABLES), commas.format(1.5, 2.5, 3), lists, "keeps its text")
    stores(next(TABLES), tabs.format(10.95, 11.95, 12.95), lists, "keeps its text")
    stores(next(TABLES), commas.format("n/a", 11.95, 12.95), lists, "keeps its text", "is TEXT")
    stores(next(TABLES), commas.format("1.095E+01", "1.195E+01", "1.295E+01"), lists, "keeps its text")
    stores(next(TABLES), commas.format("beta", 1.5, 2.5), [38.4, 42.44, 46.5], "if it is a list", "is TEXT")
    stores(table("a, b REAL"), tabs.format(1.5, 2.5, 3), lists, "stayed text")
    stores(next(TABLES), commas.format(1, 2, 3), [38.4, 42.44, 46.5], "if it is a list")
    stores(next(TABLES), tabs.format("0,25", 2, 3), [38.4, 42.44, 46.5])
    stores(table("a, b", "'34,36'"), tabs.format(1, 2, 3), lists)
    stores(table("a, b", "'34,36'", 1.5), tabs.format(10.95, 11.95, 12.95), [38.4, 42.44, 46.5], "another with points")

    for name in (table("a BOOLEAN", "'f'"), table("a BOOLEAN", *["NULL"] * 300, "'t'"), table("a boolean DEFAULT 'f'"),
                 table("""a BOOLEAN CHECK ("a" IN ('t', 'f'))""")):
        stores(name, "a\nt\nf\n", ["t", "f"], replace="")
    stores(table("a BOOLEAN", "'true'"), '"a"\n"false"\n', ["false"])
    stores(table("a BOOLEAN", "'t'"), "a\ntrue\n", [1], 'has text such as "t"')
    stores(table("a BOOLEAN", "'t'"), '{"a":true}', [1], 'has text such as "t"')
    stores(table("a BOOLEAN", "'t'", *["NULL"] * 300, 1), "a\nt\n", [1], 'has text such as "t"')
    stores(table("a BOOLEAN"), "a\nt\n", [1], "`raw`")
    for name in (table("a BOOLEAN", 0), table("a BOOLEAN DEFAULT 0"), table("a BOOLEAN DEFAULT 'f'", 1), table("a BOOLEAN CHECK (a IN (0, 1))")):
        stores(name, "a\nt\n", [1])
    stores(table("a BOOLEAN"), "a\ntrue\n", [1])
    node.load("CREATE TABLE keyed(a BOOLEAN, k PRIMARY KEY) WITHOUT ROWID; INSERT INTO keyed VALUES ('t', 1)")
    stores("keyed", "a,k\nf,2\n", ["f"])
    node.cluster.stop()


def columns_of_type_any(workspace):
    node = Node(workspace)
    node.load("CREATE TABLE exact(a ANY) STRICT; CREATE VIEW broken AS SELECT * FROM absent;")
    for content, value in (("a\n007\n", 7), ("a\n+49\n", 49), ('a\n"3.10"\n', 3.1), ('{"a":"007"}', 7)):
        table = node.gives(content, [(value,)], f"became {value}", "by its type", schema="a any")["table"]
        assert node.put(content, table=table, preview="")["sample"][0][0]["text"] == str(value)
        assert node.put(content, table="Exact")["conversions"] == []
    assert node.rows("exact") == [("007",), ("+49",), ("3.10",), ("007",)]
    node.gives("a\n7\nx\n", [(7,), ("x",)], schema="a ANY")
    node.cluster.stop()


def options_that_name_no_column(workspace):
    node = Node(workspace)
    for content, options in [("a,b\n1,2\n", {}), ("1,2\n", {"columns": "a,b"}), ('[{"a":1,"b":2}]', {}), ('{"k":[{"a":1,"b":2}]}', {"key": "k"})]:
        for schema in (None, "a INTEGER"):
            node.gives(content, [(1,)], schema=schema, ignore="B", **options)
            said = node.gives(content, [(1,)], '`ignore` names "c"', schema=schema, ignore="b,c", **options)
            assert len(said["warnings"]) == 1, said
        for preview in ("", "partial"):
            assert '`ignore` names "c"' in node.put(content, table="shown", ignore="c", preview=preview, **options)["warnings"][0]
        node.gives(content, [(1, 2, None)], '`types` names "c"', schema="a, b, c TEXT", types="c:TEXT", **options)
        node.gives(content, [(1, "2")], schema="a, b TEXT", types="B:TEXT", **options)
    node.gives('{"a":1}\n{"a":2,"b":3}', [(1,), (2,)], ignore="b")
    node.gives("[]", [], schema="a TEXT", ignore="b", types="a:TEXT")
    assert b'warning: the option `ignore` names "c"' in node.command("import", "--ignore", "c", node.path("a\n1\n", "one.csv")).stderr
    node.cluster.stop()


def types_and_keys(workspace):
    node = Node(workspace)
    table = node.gives('v,"a, b",ok\n3.10,1,True\n', [("3.10", 1.0, 1)], "became 1", types="V:text, a, b:REAL,ok:BOOLEAN")["table"]
    assert node.put("v\n1\n", table=table, types="v:TEXT")["rows"] == 1
    node.refuses("v\n1\n", "the table exists", '"TEXT"', table=table, types="v:REAL")
    node.gives("a,b\n1,2\n", [(1, "2")], types="a:INTEGER,*:TEXT")
    node.gives('{"a":1.10}', [("1.10",)], types="a:TEXT")
    node.refuses("a\nx\n", "line 2", "not a number", types="a:INTEGER")
    for types, word in (("b:TEXT", 'no column "b"'), ("a", "COLUMN:TYPE"), ("a:TEXT); DROP TABLE t", "COLUMN:TYPE")):
        node.refuses("a\n1\n", word, types=types)
    rows = [{"a": 1}, {"a": 2}]
    for document, key in [({"meta": {"data": [{"a": 9}]}, "s": '"data":[', "data": rows, "z": []}, "data"), ({"größe": {"a.b": rows}}, "größe.a.b"),
                          ([{"rows": [{"a": 9}]}, {"rows": rows}], "1.rows")]:
        node.gives(json.dumps(document, indent=1), [(1,), (2,)], key=key)
        node.gives(json.dumps(document) * 2, [(1,), (2,)] * 2, key=key)
    node.gives('{"data":[{"a":1}]}', [('[{"a":1}]',)], '`key` to "data"')
    for content, *words in [('{"items":[],"meta":{}}', '"items", "meta"'), ('{"data":[{"a":1}]}\n{"data":null}', "line 2", "no rows there"),
                            ('{"x":\n1,\n"data":[\n7]}', "line 4"), ('{"data":[{"a":1}],"x":', "cut off"), ("a\n1\n", "for JSON")]:
        node.refuses(content, *words, key="data")
    node.cluster.stop()


def gzip_and_exports(workspace):
    node = Node(workspace)
    rows = [(1.5, "a;b"), (-2.25, "c\td")]
    node.command("import", node.path(gzip.compress(b"n,s\n1.5,a;") + gzip.compress(b"b\n-2.25,c\td\n") + bytes(9), "item.csv.gz"))
    assert node.rows("item") == rows
    for form in ("sql", "sqlite"):
        packed = node.http("export", format=form, compress="")
        node.load(packed, db=form)
        node.command("import", "--db", f"piped-{form}", "-", given=packed)
        assert node.rows("item", form) == node.rows("item", f"piped-{form}") == rows
    node.load(packed, db="chosen", tables="item")
    assert node.rows("item", "chosen") == rows and b'"item"' in node.http("load", packed, tables="")
    dice = random.Random(1)
    texts = [("x" + dice.randbytes(500).hex(),) for _ in range(1500)]
    packed = gzip.compress(("s\n" + "".join(f"{text}\n" for text, in texts)).encode())
    for content, word in ((packed[:-9000], "cut off"), (packed[:-8] + bytes(8), "damaged"), (packed + b"more", "damaged")):
        node.refuses(content, word)
    assert len(node.put(packed[:50_000], table="large", preview="partial")["sample"]) == 10
    node.put(packed, table="large")
    assert node.rows("large") == texts
    assert node.http("export", table="item", separator=";", decimal=",") == b'n;s\r\n1,5;"a;b"\r\n-2,25;"c\td"\r\n'
    node.command("export", "--table", "item", "-o", path := node.path(name="copy.tsv"))
    with open(path, "rb") as file:
        assert file.read() == node.http("export", table="item", format="tsv") == b'n\ts\r\n1.5\t"a;b"\r\n-2.25\t"c\td"\r\n'
    node.command("import", path)
    assert node.rows("copy") == rows
    assert b"gzip" in node.command("export", "--table", "item", "-o", path + ".gz", code=2).stderr
    with tarfile.open(path + ".tgz", "w:gz") as archive:
        archive.add(path)
    assert b"tar archive" in node.command("import", path + ".tgz", code=1).stderr
    assert "down part" in node.put("-- +goose Up\nCREATE TABLE a(x);\n-- +goose Down\nDROP TABLE a;\n", preview="")["warnings"][0]
    for options in ({"separator": "."}, {"decimal": ","}, {"separator": ";", "format": "json"}, {"separator": ";", "format": "tsv"}):
        assert "`separator`" in node.refusal("export", table="item", **options)
    node.cluster.stop()


SCENES = scenes(lists_in_integer_columns, columns_of_type_any, options_that_name_no_column, types_and_keys,
                slow=(evidence_of_file_and_table, separators_and_quotes, headers, numbers_and_words, gzip_and_exports), memory=True)
