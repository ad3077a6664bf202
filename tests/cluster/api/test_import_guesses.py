"""What an import guesses, reports and refuses, and the options that decide (import-export.md)."""
import gzip
import itertools
import json
import os
import random
import sys
import tarfile

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import Cluster, main  # noqa: E402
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
    node.refuses("a,b;c\nx,y;z\n", "`separator`")
    node.gives("a,b;c\n" + f"x,y;{LONG}\n" * 1000 + "x;z\n", [("x", "z")])
    node.gives("name\nDoe, Jo\nRoe, Al\n", [("Doe, Jo",), ("Roe, Al",)], format="tsv")
    node.command("import", node.path("name\nDoe, Jo\nRoe, Al\n", "people.tsv"))
    assert node.rows("people") == [("Doe, Jo",), ("Roe, Al",)]
    for separator, schema in itertools.product("\t|", (None, "n INTEGER, s TEXT")):
        def file(*texts, separator=separator):
            return f"n{separator}s\n" + "".join(f"1{separator}{text}\n" for text in texts)
        for texts in (['"Blue" paint', "b"], ['"open', "b"], ['"a"', '5" disk'], [LONG] * 1000 + ['"a" b']):
            node.gives(file(*texts), [(1, text) for text in texts], "quotes were kept", schema=schema)
        node.gives(file('"5"" disk"', '"a\nb"'), [(1, '5" disk'), (1, "a\nb")], schema=schema)
        node.gives(file('"a b"', '"c d"', "e"), [(1, "a b"), (1, "c d"), (1, "e")], "`quote`", schema=schema)
        node.refuses(file("a", '"b', "c", 'd"'), "line 3", "`quote`")
        node.refuses(file('"Hello"', "b"), "line 2", "`quote`")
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
    for content in ("Ada,3\nBen,4\n", "Ada,1990\nBen,1985\n", "2024-01-01,a\n2024-01-02,b\n", "a@x.org\nb@x.org\n", '"Ada","3"\n"Ben","4"\n',
                    "Ada\t\\N\nBen\tx\n", "Ada,\nBen,4\n", "Ada,,x\nBen,4,y\n"):
        node.refuses(content, "line 1", "`columns`", "`skip`")
    for content in ("name,\nAda,York\nBen,Lyon\n", "tags\na,b,c\nd,e,f\n", "first name,\nAda,3\nBen,4\n"):
        node.refuses(content, "`skip`")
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
        node.gives("a\tb\n3,10\tx\n4\ty\n", [("3,10", "x"), (4 if schema else "4", "y")], "`decimal`", schema=schema)
        node.gives("a;b\n3,10;0,25\n3,1;2,5\n", [("3,10", 0.25), ("3,1", 2.5)], "`decimal`", schema=schema)
        node.gives("a;b\n" + f"3,10;{LONG}\n" * 1000 + "1,2,3;y\n3,10;y\n", [("3,10", "y")], "`decimal`" if schema else "is TEXT", schema=schema)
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


if __name__ == "__main__":
    main(separators_and_quotes, headers, numbers_and_words, types_and_keys, gzip_and_exports)
