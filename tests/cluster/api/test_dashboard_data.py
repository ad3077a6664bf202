"""Values through the dashboard in a real Chromium: shown, edited, imported and exported. Python's sqlite3, csv and json modules judge."""
import contextlib
import csv
import gzip
import io
import json
import math
import os
import sqlite3
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import PATIENCE, scenes, wait_until  # noqa: E402
from harness.browser import Browser  # noqa: E402
from harness.http_client import ask, single  # noqa: E402


class Raw(bytes):
    """A text that is not UTF-8."""

    def __repr__(self):
        return f"Raw({bytes(self)})"


# A value; what the grid shows; its type and its text in the editor.
VALUES = [
    (None, "NULL", "null", ""),
    *((number, str(number), "integer", str(number)) for number in (2**63 - 1, -2**63, -1, -200, 70000)),
    *((float(text), text, "real", text) for text in ("1798199924074991.0", "5.0", "-0.0", "1e+308", "5e-324", "0.30000000000000004")),
    (math.inf, "Inf", "real", "Inf"),
    (-math.inf, "-Inf", "real", "-Inf"),
    *((text, text, "text", text) for text in ("", " a ", "\nb\t", "3.10", "1234567890123456", "x'00ff'", "NULL", "\ufeff<b>\\😀")),
    ("😀" * 201, "😀" * 200 + "…", "text", "😀" * 201),
    ("a\0b", "a\0b", "escaped", r"a\0b"),
    ("é\r\n\\\x1b", "é\r\n\\\x1b", "escaped", "é\\r\n\\\\\\x1b"),
    (Raw(b"Caf\xe9"), "Caf\ufffd", "escaped", r"Caf\xe9"),
    (b"", "0 B", "blob", ""),
    (bytes(range(9)), "9 B: 0001020304050607…", "blob", "000102030405060708"),
]


def text_of(raw):
    try:
        return raw.decode()
    except UnicodeDecodeError:
        return Raw(raw)


def rows_in(path, query):
    with contextlib.closing(sqlite3.connect(f"file:{path}?mode=ro", uri=True, timeout=PATIENCE)) as db:
        db.text_factory = text_of
        return db.execute(query).fetchall()


def same(got, wanted):
    """== takes 5 for 5.0, and 0.0 for -0.0."""
    assert repr(got) == repr(wanted), f"\n   got {got!r}\nwanted {wanted!r}"


class Session:
    """A node alone, and its dashboard."""

    def __init__(self, workspace, page):
        self.folder, self.page = workspace.path, page
        self.server, self.address = single(workspace)
        self.server.start()
        self.server.run("status", "--wait", "healthy")
        self.downloads = os.path.join(self.folder, "downloads")
        os.mkdir(self.downloads)
        page.open(f"http://{self.address}/dashboard/#/data")
        page.save_downloads_in(self.downloads)

    def make_file(self, name, script, values=()):
        """A SQLite file; `values` go into t(v)."""
        path = os.path.join(self.folder, name)
        with contextlib.closing(sqlite3.connect(path)) as db, db:
            db.executescript(script)
            for value in values:
                db.execute(f"INSERT INTO t(v) VALUES ({'CAST(? AS TEXT)' if isinstance(value, Raw) else '?'})", [value])
        return path

    def load(self, name, script, values=()):
        with open(self.make_file(name, script, values), "rb") as file:
            status, answer = ask(self.address, f"/db/load?db={name}", "POST", file.read())
        assert status == 200 and "error" not in answer, answer

    def rows(self, name, query):
        return rows_in(self.server.file(name), query)

    def show(self, name, table):
        self.page.run("location.hash = arguments[0]", f"#/data/{name}/{table}")
        self.page.wait(".tools .target", f"in {name}")
        self.page.wait(".content h1", table)

    def submit(self):
        """Sends the dialog; its error, or "" when it has closed and the grid is loaded."""
        return self.page.ask("POST", "/execute/async", {"args": [], "script": """const [done] = arguments;
            const dialog = document.querySelector('dialog'), error = dialog.querySelector('.error');
            const look = () => dialog.open && !error.hidden ? done(error.textContent) :
                               dialog.open || document.querySelector('[aria-busy]') ? setTimeout(look) : done('');
            dialog.querySelector('form').requestSubmit();
            look();"""})

    def cancel(self):
        self.page.cancel_dialog()

    def edit(self, row, column):
        """Opens the editor; its type and text."""
        return tuple(self.page.ask("POST", "/execute/async", {"args": [row, column], "script": """const [row, column, done] = arguments;
            document.querySelector(`td[data-row="${row}"][data-column="${column}"]`).dispatchEvent(new Event('dblclick', {bubbles: true}));
            const look = () => window.type ? done([window.type.value, window.value.value]) : setTimeout(look);
            look();"""}))

    def filter(self, column, text):
        """The first cell of each row that passes."""
        self.page.wait_gone("[aria-busy]")  # the rows of an earlier click would be taken for the answer
        self.page.run("document.querySelector('tbody').replaceChildren()")
        self.page.fill(f"[aria-label='Filter {column}']", text)
        self.page.wait("tbody td")
        return self.page.texts("td[data-column='0']")

    def query(self, script):
        self.page.fill("#sql", script)
        self.page.run("document.querySelector('.results').replaceChildren(); document.querySelector('.editor .main').click()")
        self.page.wait(".result")

    def choose(self, name, content=None, button="button.import"):
        path = os.path.join(self.folder, name)
        if content is not None:
            with open(path, "wb") as file:
                file.write(content)
        self.page.click(button)
        self.page.press("#file", path)

    def export(self, name, choice=None, for_spreadsheets=True, separator=None):
        """The path of the saved file."""
        path = os.path.join(self.downloads, name)
        with contextlib.suppress(FileNotFoundError):
            os.remove(path)
        self.page.click("button.export")
        if choice:
            self.page.fill("#format", choice)
        if separator:
            self.page.fill("#separator", separator)
        if not for_spreadsheets:
            self.page.click("#spreadsheet")
        same(self.submit(), "")
        wait_until(lambda: os.path.exists(path) and not any(each.endswith(".crdownload") for each in os.listdir(self.downloads)), name)
        return path


def in_session(workspace, *steps):
    with Browser() as page:
        session = Session(workspace, page)
        for step in steps:
            step(session)
    session.server.stop()


def show_and_edit(it):
    """Each value is shown, is the key of its row, survives an edit that changes nothing, is replaced, and is typed in again."""
    page = it.page
    it.load("v.db", "CREATE TABLE t(n INTEGER PRIMARY KEY, v); CREATE TABLE k(n, v PRIMARY KEY) WITHOUT ROWID; CREATE TABLE writes(n);"
                    "CREATE TRIGGER keys AFTER INSERT ON t WHEN new.v NOTNULL BEGIN INSERT OR IGNORE INTO k VALUES (new.n, new.v); END;"
                    "CREATE TRIGGER note AFTER UPDATE ON t BEGIN INSERT INTO writes VALUES (new.n); END", [each[0] for each in VALUES])
    it.show("v.db", "t")
    same(page.texts("td[data-column='1']"), [shown for _, shown, _, _ in VALUES])
    same(page.texts("td[title*='not valid UTF-8']"), ["Caf\ufffd"])
    for row, (_, _, kind, text) in enumerate(VALUES):
        same(it.edit(row, 1), (kind, text))
        same(it.submit(), "")
    same(it.rows("v.db", "SELECT * FROM writes"), [])
    moved = VALUES[1:] + VALUES[:1]
    for row, (_, _, kind, text) in enumerate(moved):
        it.edit(row, 1)
        page.fill("#type", kind)
        if kind != "null":
            page.fill("#value", text)
        same(it.submit(), "")
    same(it.rows("v.db", "SELECT v FROM t"), [each[:1] for each in moved])
    it.edit(0, 1)
    for kind, text in ("integer", str(2**63)), ("real", "1e400"), ("blob", "0"), ("escaped", r"\q"):
        page.fill("#type", kind)
        page.fill("#value", text)
        assert f"is no {kind.removesuffix('d')}" in (error := it.submit()), error
    it.cancel()

    it.show("v.db", "k")
    page.click("thead .choice input")
    page.click(".tools .grave")
    same(it.submit(), "")
    same(it.rows("v.db", "SELECT * FROM k"), [])


def filters(it):
    it.load("f.db", "CREATE TABLE t(n INTEGER PRIMARY KEY, v, s TEXT AS (v))",
            [3.1, "3.10", " a ", "a\0b", "x'00ff'", b"\0\xff", math.inf, 2**63 - 1, 2**63 - 2, "null", None])
    it.show("f.db", "t")
    for column, text, wanted in (("v", "3.10", "1 2"), ("v", "= x'00ff'", "5 6"), ("v", "= ' a '", "3"), ("v", "Inf", "7"), ("v", "null", "11"),
                                 ("v", "9223372036854775807", "8"), ("v", "= null", "10"), ("v", "b", "4"), ("v", "!null", "1 2 3 4 5 6 7 8 9 10"),
                                 ("s", "= 3.10", "2")):
        same((text, it.filter(column, text)), (text, wanted.split()))


def new_rows(it):
    page = it.page
    it.load("n.db", "CREATE TABLE t(s TEXT DEFAULT 'none', i INTEGER, r REAL, v)")
    it.show("n.db", "t")
    typed = {("3.10", "-9223372036854775808", "3.10", "3.10"): ("3.10", -2**63, 3.1, "3.10"),
             (" 'a' ", "null", "-Inf", "-0.0"): (" 'a' ", None, -math.inf, -0.0),
             ("NULL", "007", "5e-324", "007"): ("NULL", 7, 5e-324, "007"),
             ("x'00ff'", "", "9223372036854775808", "12"): ("x'00ff'", None, 2.0**63, 12),
             ("", "", "", "1e308"): ("none", None, None, 1e308)}
    for texts in typed:
        page.click(".tools .main")
        for number, text in enumerate(texts):
            page.fill(f"#field-{number}", text)
        same(it.submit(), "")
    page.click(".tools .main")
    page.fill("#type-0", "text")
    page.fill("#type-3", "blob")
    page.fill("#field-1", str(2**63))
    assert it.submit().startswith('i: "9223372036854775808" is no integer')
    page.fill("#type-1", "null")
    same(it.submit(), "")
    same(it.rows("n.db", "SELECT * FROM t"), [*typed.values(), ("", None, None, b"")])


def utf16_and_collations(it):
    it.load("u.db", "PRAGMA encoding = 'UTF-16be'; CREATE TABLE t(v TEXT COLLATE NOCASE, n, PRIMARY KEY (v COLLATE BINARY)) WITHOUT ROWID",
            ["A", "a", "é" * 500])
    it.show("u.db", "t")
    same(it.page.texts("td[data-column='0']"), ["A", "a", "é" * 200 + "…"])
    it.edit(1, 1)
    it.page.fill("#type", "text")
    it.page.fill("#value", "é")
    same(it.submit(), "")
    same(it.rows("u.db", "SELECT n FROM t"), [(None,), ("é",), (None,)])


def console(it):
    page = it.page
    it.load("c.db", "CREATE TABLE t(v); CREATE TABLE d(day DATE, flag BOOLEAN, data TEXT); INSERT INTO d VALUES ('2024-05-01', 2, x'ff')",
            [each[0] for each in VALUES])
    page.click("a[href='#/sql']")
    page.wait(".editor select", "c.db")
    page.fill("[aria-label=Database]", "c.db")
    it.query("SELECT v FROM t")
    same(page.texts(".result tbody td:first-child"),
         [f"x'{value.hex()}'" if kind == "blob" else shown if len(shown) < 60 else shown[:60] + "…" for value, shown, kind, _ in VALUES])
    same(page.run("return [...document.querySelectorAll('.result tbody td:first-child')].map((cell) => cell.classList[0])"),
         [kind.replace("escaped", "text") for _, _, kind, _ in VALUES])
    page.wait(".result .warning", 'Column "v" has text that is not valid UTF-8')
    it.query("SELECT * FROM d")
    same(page.texts(".result tbody td[class]"), ["2024-05-01", "2", "x'ff'"])


def import_rows(it):
    page = it.page
    it.choose("price list.csv", b"name,price\nlamp,19.5\n", ".nothing button")  # there is no database yet
    same(it.submit(), "")
    page.wait(".report", "Imported 1 row of price list.csv into price_list")
    same(it.rows("price_list.db", "SELECT name, price FROM price_list"), [("lamp", 19.5)])

    it.load("shop.db", "CREATE TABLE t(id INTEGER PRIMARY KEY, name TEXT, price REAL, parent REFERENCES t)")
    it.show("shop.db", "t")
    it.choose("excel.csv", 'Prices 2026\r\n\r\nID;Name;Price\r\n1;Café;19,25\r\n2;"a;\r\nb";\r\n3;007;1,5\r\n'.encode("cp1252"))
    page.wait("dialog [role=status]", "3 rows in excel.csv")
    same([each.lower() for each in page.texts(".understood dd")], ["csv", "windows-1252", "semicolon", "comma", "line 3"])
    same(page.texts(".sample tr:nth-child(-n+2) td"), ["1", "Café", "19.25", "2", "a;\r\nb", "NULL"])
    warnings = page.texts("dialog .warning")
    same(it.rows("shop.db", "SELECT * FROM t"), [])
    same(it.submit(), "")
    page.wait(".report", "Imported 3 rows")
    page.wait(".pager", "of 3")
    assert warnings and page.texts(".report .warning") == warnings, warnings
    before = [(1, "Café", 19.25, None), (2, "a;\r\nb", None, None), (3, "007", 1.5, None)]
    for content, why in (b"id,nobody\n4,a\n", "nobody"), (b"id\n4\n1\n", "UNIQUE"), (b"id,parent\n4,9\n", "FOREIGN KEY"):
        it.choose("wrong.csv", content)
        assert why in (error := it.submit()), error
        it.cancel()
    same(it.rows("shop.db", "SELECT * FROM t"), before)

    it.choose("bare.txt", "7|Москва|-\n".encode("cp1251"))
    page.wait("dialog .error")
    for option, value in ("encoding", "windows-1251"), ("separator", "|"), ("columns", "id,name,price"), ("null", "-"):
        page.fill(f"#option-{option}", value)
    page.wait(".preview:not([aria-busy]) td.null")
    page.click("#replace")
    same(it.submit(), "")
    same(it.rows("shop.db", "SELECT * FROM t"), [(7, "Москва", None, None)])

    it.choose("any.json", json.dumps([{"größe": 2**63 - 1, "code": "3.10"}]).encode(), "aside > button")
    page.fill("#table-name", "sizes")
    same(it.submit(), "")
    page.wait(".content h1", "sizes")
    same(it.rows("shop.db", "SELECT größe, code FROM sizes"), [(2**63 - 1, "3.10")])
    it.choose("sizes.jsonl", b'{"code": "again"}\n', "aside > button")
    assert "There is a table sizes already" in (error := it.submit()), error
    page.fill("#table", "sizes")
    same(it.submit(), "")
    same(it.rows("shop.db", "SELECT code FROM sizes"), [("3.10",), ("again",)])

    it.choose("flags.json.gz", gzip.compress(b'{"data": [{"v": 3.10, "ok": true}]}'), "aside > button")
    page.wait("dialog .warning", "`key`")
    page.click(".options summary")
    page.fill("#option-key", "data")
    page.fill("#option-types", "v:TEXT")
    page.wait(".preview:not([aria-busy]) .sample", "3.10")
    same(it.submit(), "")
    page.wait(".report .conversion", '"true" became 1')
    same(it.rows("shop.db", "SELECT * FROM flags"), [("3.10", 1)])


def import_databases(it):
    page = it.page
    path = it.make_file("old shop.sqlite", "CREATE TABLE customer(id INTEGER PRIMARY KEY, name TEXT); CREATE INDEX names ON customer(name);"
                                           "CREATE TABLE other(a); INSERT INTO customer VALUES (1, 'Bob''s')")
    with open(path, "rb") as file:
        it.choose("half.db", file.read(4096), "aside > button")
    page.wait("dialog .error", "cannot be read")
    page.press("#file", path)
    page.wait("dialog [role=status]", "2 tables in old shop.sqlite")
    page.fill("#into", "shop.db")
    page.wait(".preview:not([aria-busy])")
    page.click("dialog input[value=other]")
    same(it.submit(), "")
    page.wait(".content h1", "customer")
    same(it.rows("shop.db", "SELECT name FROM sqlite_schema WHERE tbl_name IN ('customer', 'other')"), [("customer",), ("names",)])

    with contextlib.closing(sqlite3.connect(path)) as db:
        dump = "\n".join(db.iterdump()).encode()
    with open(path, "rb") as file:
        packed = gzip.compress(file.read())
    for name, content, database in [("old shop.sqlite", None, "old_shop.db"), ("packed.db.gz", packed, "packed.db"),
                                    ("text.sql.gz", gzip.compress(dump), "text.db"), ("dump.sql", dump, "dump.db")]:
        it.choose(name, content, "aside > button")
        same(it.submit(), "")
        page.wait(".tools .target", database)
        for query in "SELECT * FROM customer", "SELECT name FROM sqlite_schema ORDER BY 1":
            same(it.rows(database, query), rows_in(path, query))
    it.choose("dump.sql", b"DELETE FROM customer;\nINSERT INTO other VALUES (1);\n", "aside > button")
    page.wait("dialog [role=status]", "2 statements")
    assert "There is a database dump.db already" in it.submit()
    page.fill("#into", "dump.db")
    same(it.submit(), "")
    same(it.rows("dump.db", "SELECT * FROM customer, other"), [])


def interruptions(it):
    """The file changes after its preview; the dialog is closed when the node has the file already."""
    page = it.page
    it.load("i.db", "CREATE TABLE t(v UNIQUE)")
    it.show("i.db", "t")
    it.choose("late.csv", b"v\na\n")
    page.wait(".sample")
    os.remove(os.path.join(it.folder, "late.csv"))
    assert "Choose it again" in (error := it.submit()), error
    it.cancel()
    for selector, text in ("dialog .done", "Imported 1 row"), ("dialog .error", "UNIQUE"):
        it.choose("late.csv", b"v\na\n")
        page.wait(".sample")
        _, answer = ask(it.address, "/db/i.db/v3/pipeline", "POST", '{"requests": [{"type": "execute", "stmt": {"sql": "BEGIN IMMEDIATE"}}]}')
        page.click("dialog .main")  # it waits for the write lock
        wait_until(lambda: (step := page.text("dialog .progress")) and not step.startswith("Uploading"), "the end of the upload")
        page.click("dialog [type=button]")
        page.wait_gone("dialog")  # only hidden while its import runs
        ask(it.address, "/db/i.db/v3/pipeline", "POST", json.dumps({"baton": json.loads(answer)["baton"], "requests": [{"type": "close"}]}))
        page.wait(selector, text)
        it.cancel()
    same(it.rows("i.db", "SELECT v FROM t"), [("a",)])


def csv_in(path):
    with open(path, "rb") as file:
        content = file.read()
    assert content.startswith(b"\xef\xbb\xbf"), content
    return list(csv.reader(io.StringIO(content.decode("utf-8-sig"), newline="")))


def export(it):
    page = it.page
    columns = "(n INTEGER PRIMARY KEY, v, twice AS (2 * n))"
    values = [value for value, _, _, _ in VALUES if not isinstance(value, Raw)] + ["=1+1"]
    it.load("e.db", f"CREATE TABLE t{columns}; CREATE TABLE copy{columns}", values)
    wanted = it.rows("e.db", "SELECT * FROM t")
    it.show("e.db", "t")
    same(rows_in(it.export("e.db", "sqlite"), "SELECT * FROM t"), wanted)
    for name, choice, tables in ("e.sql", "sql", 2), ("t.sql", "table", 1):
        with open(it.export(name, choice), encoding="utf-8", newline="") as file:
            path = it.make_file(name + ".db", file.read())
        same(rows_in(path, "SELECT * FROM t"), wanted)
        same(rows_in(path, "SELECT count(*) FROM sqlite_schema"), [(tables,)])
    page.click("button.export")
    assert "zero byte" in (error := it.submit()), error  # CSV cannot hold it
    it.cancel()
    it.server.execute("DELETE FROM t WHERE v = 'a' || char(0) || 'b'", db="e.db")
    wanted = it.rows("e.db", "SELECT * FROM t")
    files = [it.export("t.csv"), it.export("t.json", "json"), it.export("t.jsonl", "jsonl")]
    same(csv_in(files[0])[-1][1], "'=1+1")
    it.show("e.db", "copy")
    for path in files:
        it.choose(path)
        page.click("#replace")
        same(it.submit(), "")
        same((path, it.rows("e.db", "SELECT * FROM copy")), (path, wanted))

    # Filters and order; the filter is a text that JSON would bind as a blob.
    it.server.execute("INSERT INTO copy VALUES (100, 'x''00ff'''), (101, x'00ff')", db="e.db")
    page.click("th:nth-child(2) button")
    page.click("th:nth-child(2) button")
    passed = it.filter("v", "= 'x''00ff'''")
    same(passed, ["100", str(values.index("x'00ff'") + 1)])
    same([row[0] for row in csv_in(it.export("copy.csv"))], ["n", *passed])
    with open(it.export("copy.json", "json"), encoding="utf-8") as file:
        same([(row["n"], row["v"]) for row in json.load(file)], [(int(n), "x'00ff'") for n in passed])

    page.click("a[href='#/sql']")
    page.fill("[aria-label=Database]", "e.db")
    it.query("SELECT 5.0 AS \"a,b\", 'é' AS c")
    same(csv_in(it.export("result.csv")), [["a,b", "c"], ["5.0", "é"]])
    with open(it.export("result.csv", separator="semicolon, with decimal commas"), encoding="utf-8-sig") as file:
        same(file.read(), '"a,b";c\n5,0;é\n')
    it.query("SELECT '=1+1' AS a")
    with open(it.export("result.csv", for_spreadsheets=False), encoding="utf-8", newline="") as file:
        same(list(csv.reader(file)), [["a"], ["=1+1"]])
    it.query("WITH one AS (SELECT 1) INSERT INTO copy(v) SELECT * FROM one RETURNING n")
    same((page.texts(".result td.integer"), page.texts("button.export")), (["102"], []))
    it.query("INSERT INTO copy(v) VALUES (1); SELECT hql_counter_add('runs', 1)")
    page.click("button.export")
    assert it.submit(), "a query with an effect was exported"
    same(it.server.execute("SELECT hql_counter_get('runs')").stdout, "1\n")


def values(workspace):
    in_session(workspace, show_and_edit, filters, new_rows, utf16_and_collations, console)


def files(workspace):
    in_session(workspace, import_rows, import_databases, interruptions, export)


SCENES = scenes(values, files, outside=True)
