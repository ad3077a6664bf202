"""Seeded databases go in by each way and out by each way. Stock SQLite, and Python's csv and json, are the judges (import-export.md)."""
import base64
import csv
import io
import json
import os
import random
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import STEADY, Cluster, new_seed, scaled, scenes  # noqa: E402
from harness.awkward import add_features, add_tables, assert_same, connect, contents, exact, quoted, rows_of, shell  # noqa: E402
from harness.files import Files  # noqa: E402

WIDTHS = [None, 1999, None, 2000, None, None]


def read(path):
    with open(path, "rb") as file:
        return file.read()


def from_dump(files, dump):
    path = files.path()
    shell(path, script=dump)
    return path


def exported_file(files, db, ending):
    path = files.path() + ending
    files.command("export", "--db", db, "-o", path)
    return path


def whole_database(into, out_of, dice, seed):
    source = into.path()
    db = connect(source)
    add_features(db, dice, add_tables(db, dice, WIDTHS[seed % len(WIDTHS)]))
    db.close()
    wanted, name = contents(source), f"whole{seed}"
    ways_in = {"load": lambda db, content: into.load(content, db=db), "import": lambda db, content: into.put(content, db=db),
               "command": lambda db, content: into.command("import", "--db", db, into.path(content)),
               "pipe": lambda db, content: into.command("import", "--db", db, "-", given=content)}
    into.load(read(source), db=name)
    ours = out_of.http("backup", db=name, fmt="sql")
    for way, path in {"backup": out_of.copy(name), "export": out_of.path(out_of.http("export", db=name, format="sqlite")),
                      "command": exported_file(out_of, name, ".sqlite"), "dump": from_dump(out_of, ours),
                      "pipe": out_of.path(out_of.command("export", "--db", name, "--format", "sqlite").stdout)}.items():
        assert_same(contents(path), wanted, f"seed {seed}, out by {way}")
    assert ours == out_of.http("export", db=name, format="sql") == out_of.command("export", "--db", name).stdout
    # .dump loses some values, so the shell says what it must give.
    stock = shell(source, ".dump --preserve-rowids" if seed % 4 == 0 else ".dump")
    for kind, content, expected in (("file", read(source), wanted), ("ours", ours, wanted), ("stock", stock, contents(from_dump(into, stock))),
                                    ("windows", ours.decode().replace("\n", "\r\n").encode("utf-16"), wanted)):
        for way in dice.sample(sorted(ways_in), 2):
            ways_in[way](f"{name}-{kind}-{way}", content)
            assert_same(contents(out_of.copy(f"{name}-{kind}-{way}")), expected, f"seed {seed}, {kind} in by {way}")


def whole_databases(workspace):
    cluster = Cluster(workspace, 3, STEADY).start().wait_healthy()
    first, second = (Files(workspace, cluster, server.node_id) for server in cluster.followers())
    for seed in range(new_seed(), new_seed() + scaled(4, 40, 200)):
        whole_database(first, second, random.Random(seed), seed)
    cluster.stop()


def dump_of_a_newer_shell_keeps_its_bytes(workspace):
    cluster = Cluster(workspace, 1).start().wait_healthy()
    files = Files(workspace, cluster, 1)
    files.put(b"/* WARNING: Script requires that SQLITE_DBCONFIG_DEFENSIVE be disabled */\nPRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\n"
              b"CREATE TABLE t(a);\nINSERT INTO t VALUES('caf\xe9');\nCOMMIT;\n", db="dumped")
    assert shell(files.copy("dumped"), "SELECT hex(a) FROM t") == b"636166E9\n"
    cluster.stop()


def judge_json(text, lines, names, rows):
    objects = [json.loads(line) for line in text.split(b"\n")[:-1]] if lines else json.loads(text)
    assert all(list(each) == names for each in objects)
    cells = [[base64.b64decode(cell["$blob"]) if isinstance(cell, dict) else bytearray(cell.encode()) if isinstance(cell, str) else cell
              for cell in each.values()] for each in objects]
    assert [[exact(cell) for cell in row] for row in cells] == rows


def judge_csv(raw, guarded, names, rows):
    header, *records = csv.reader(io.StringIO(raw.decode(), newline=""))
    assert header == names and len(records) == len(rows)
    for record, safe, row in zip(records, list(csv.reader(io.StringIO(guarded.decode(), newline="")))[1:], rows, strict=True):
        for field, shown, (kind, cell) in zip(record, safe, row, strict=True):
            if kind == "bytearray":
                assert field == cell.decode() and shown in (field, "'" + field) and not shown.lstrip(" ").startswith(tuple("=+-@\t\r")), shown
            elif kind == "NoneType":
                assert field in ("", "\\N")
            else:
                assert {"int": int, "float": lambda text: exact(float(text))[1], "bytes": lambda text: bytes.fromhex(text[2:-1])}[kind](field) == cell


def tables_of(files, dice, seed):
    source = files.path()
    db = connect(source)
    tables = add_tables(db, dice, WIDTHS[seed % len(WIDTHS)])
    name = f"rows{seed}"
    files.load(read(source), db=name)
    wanted = {table: rows_of(db, f"SELECT * FROM {quoted(table)}") for table in tables}
    for table, rows in wanted.items():
        names = [column[0] for column in db.execute(f"SELECT * FROM {quoted(table)}").description]
        for form in ("json", "jsonl"):
            judge_json(files.http("export", db=name, table=table, format=form), form == "jsonl", names, rows)
        judge_csv(files.http("export", db=name, table=table, raw=""), files.http("export", db=name, table=table), names, rows)
    for form in ("csv", "json", "jsonl"):
        files.load(shell(source, ".schema --nosys"), db=f"{name}-{form}")
        for table in tables:
            more = {"bom": ""} if form == "csv" and dice.random() < 0.5 else {}
            text = files.http("export", db=name, table=table, format=form, **more)
            if dice.random() < 0.7:
                assert files.put(text, db=f"{name}-{form}", table=table)["rows"] == len(wanted[table]), (seed, table, text[:300])
            else:
                assert text == files.command("export", "--db", name, f"--table={table}", "--format", form, *["--bom"] * len(more)).stdout
                files.command("import", "--db", f"{name}-{form}", f"--table={table}", files.path(text))
            if form == "csv" and dice.random() < 0.5:
                dialect = dice.choice([{"separator": ";", "decimal": ","}, *({"separator": each, "decimal": "."} for each in ";\t|: ")])
                text = files.http("export", db=name, table=table, **dialect)
                files.put(text, db=f"{name}-{form}", table=table, replace="", quote="double", **dialect)
        copy = connect(files.copy(f"{name}-{form}"))
        assert_same({table: rows_of(copy, f"SELECT * FROM {quoted(table)}") for table in tables}, wanted, f"seed {seed}, {form}")


def tables_as_rows(workspace):
    cluster = Cluster(workspace, 1).start().wait_healthy()
    for seed in range(new_seed(), new_seed() + scaled(12, 200, 1000)):
        tables_of(Files(workspace, cluster), random.Random(seed), seed)
    cluster.stop()


def what_rows_cannot_hold(workspace):
    cluster = Cluster(workspace, 1).start().wait_healthy()
    files = Files(workspace, cluster)
    files.load("CREATE TABLE zero(v); INSERT INTO zero VALUES ('a'), ('a' || char(0) || 'b');"
               "CREATE TABLE latin(v); INSERT INTO latin VALUES (CAST(x'e9' AS TEXT))")
    assert 'row 2, column "v": the text has a zero byte' in files.refusal("export", table="zero")
    assert json.loads(files.http("export", table="zero", format="json")) == [{"v": "a"}, {"v": "a\0b"}]
    assert 'row 1, column "v": the text is not UTF-8' in files.refusal("export", table="latin")
    files.put(files.http("export", table="latin", format="jsonl"), table="again")
    assert rows_of(connect(files.copy()), "SELECT v FROM again") == [[("bytearray", b"\xe9")]]
    assert 'two columns are named "a"' in files.refusal("export", q="SELECT 1 AS a, 2 AS a", format="json")
    target = files.path(name="latin.csv")
    assert b"not UTF-8" in files.command("export", "--table", "latin", "-o", target, code=1).stderr
    assert not [name for name in os.listdir(workspace.path) if name.startswith("latin.csv")]
    cluster.stop()


SCENES = scenes(dump_of_a_newer_shell_keeps_its_bytes, what_rows_cannot_hold, slow=(whole_databases, tables_as_rows))
