"""Seeded databases with awkward names, values and features, and all that stock SQLite shows of a database, to compare two."""
import math
import sqlite3
import struct
import subprocess

NAMES = ["a", "Name", "order", "two words", 'qu"ote', "it's", "größe", "日本", "a,b", "x;y", "[z]", "`t`", "1", "=sum", " pad ", "a\nb", "--", "/*",
         "rowid", "oid", "a.b", "sep=;", "{k}", "insert into", "\\N", "a_b", "a b"]
TYPES = ["", "TEXT", "INTEGER", "REAL", "BLOB", "NUMERIC", "VARCHAR(10)", "DECIMAL(10,2)", "DATETIME", "BOOLEAN", "JSON", "TEXT COLLATE NOCASE"]
INTEGERS = [0, 1, -1, 7, 1234, 2**31, 2**53 + 1, 2**63 - 1, -2**63]
REALS = [0.0, -0.0, 0.1, 1.0, 1.234, 1234.5, 1e15, 1e21, 1798199924074991.0, 2.0**63, 5e-324, 2.2250738585072014e-308, 1.7976931348623157e308,
         math.inf, -math.inf]
TEXTS = ["", " ", "a", "3.10", "007", "12", "-5", "1e5", "1,234", "19,25", "1 234", "x'00ff'", "NULL", "\\N", "true", "Infinity", "=1+1",
         "'=1+1", "''@x",
         "'", "'007", "'90s", "+49 30", "\tx", "a,b", "a;b", "a|b", 'say "hi"', '"', "it's", "a\nb", "a\r\nb", "\r", "\n", ";\r\n",
         "\\n\n", "\\#n\n\\",
         " pad ", "\u00a0", "\ufeffx", "größe", "日本語", "😀", "\u2028", "\x1a", "\n\x1a", "\x01", '{"$blob":"AA=="}', "[1]", "go\n/\n.quit",
         "COMMIT;", "-- x", "/* y", "2024-05-01 10:00", "9" * 20]
BLOBS = [b"", b"\0", b"abc", b"\xff\x00\xfe", bytes(range(256))]
# Bytes that are stored as text: not every format holds them.
ODD_TEXTS = [b"a\0b", b"\0", b"caf\xe9", b"\xff\n\0", b"\xed\xa0\x80"]


def quoted(name):
    return '"' + name.replace('"', '""') + '"'


def value(dice):
    kind = dice.randrange(9)
    if kind == 0:
        return dice.randrange(-2**63, 2**63)
    if kind == 1:
        real = struct.unpack("d", dice.randbytes(8))[0]
        return None if math.isnan(real) else real
    if kind == 2:
        return "".join(dice.choices(TEXTS, k=3))
    return dice.choice([[None], INTEGERS, REALS, BLOBS, TEXTS, TEXTS][kind - 3])


def add_table(db, dice, name, width):
    names = dice.sample(NAMES, width) if width <= len(NAMES) else [f"c{n}" for n in range(width)]
    kind = dice.choice(["plain", "plain", "counted", "without rowid", "generated", "strict"]) if width < 1000 else "plain"
    columns = [f"{quoted(each)} {'ANY' if kind == 'strict' else dice.choice(TYPES)}" for each in names]
    more = {"counted": ["id INTEGER PRIMARY KEY AUTOINCREMENT"], "without rowid": ["id TEXT PRIMARY KEY DEFAULT (hex(randomblob(8)))"],
            "generated": [f"kind AS (typeof({quoted(names[0])}))", f"twin AS ({quoted(names[0])}) STORED"]}.get(kind, [])
    options = {"without rowid": "WITHOUT ROWID", "strict": "STRICT"}.get(kind, "")
    db.execute(f"CREATE TABLE {quoted(name)}({', '.join(columns + more)} -- a comment; 'with a quote\n) {options}")
    rows = [[None] * width, names] + [[value(dice) for _ in names] for _ in range(dice.choice([0, 3, 40, 250]) if width < 100 else 2)]
    dice.shuffle(rows)
    insert = f"INSERT INTO {quoted(name)}({', '.join(map(quoted, names))}) VALUES ({', '.join('?' * width)})"
    db.executemany(insert, rows)
    if kind != "without rowid" and width < 2000:
        db.execute(f"DELETE FROM {quoted(name)} WHERE _rowid_ % 7 = 3 OR _rowid_ > 200")
    return names


def add_tables(db, dice, width=None):
    """Returns the names of the tables, with those of their first columns."""
    names = dice.sample(NAMES, 4)
    return {name: add_table(db, dice, name, width if width and name == names[0] else dice.randint(1, 6))[0] for name in names}


def add_features(db, dice, tables):
    table, column = map(quoted, dice.choice(list(tables.items())))
    db.executescript(f"""
        PRAGMA user_version = {dice.randrange(1, 1000)}; PRAGMA application_id = 1196444487;
        CREATE TABLE odd(v TEXT); CREATE TABLE log(n INTEGER PRIMARY KEY AUTOINCREMENT, what);
        CREATE TABLE child(parent REFERENCES parent); CREATE TABLE parent(id INTEGER PRIMARY KEY); INSERT INTO child VALUES (9);
        CREATE INDEX "an index" ON {table}({column} DESC, length({column})) WHERE {column} IS NOT NULL;
        CREATE VIEW "a view" AS SELECT {column} AS v FROM {table} /* ; */;
        CREATE TRIGGER second AFTER INSERT ON odd BEGIN INSERT INTO log(what) VALUES (CASE WHEN 1 THEN 'a;' END); SELECT 1; END;
        CREATE TRIGGER first AFTER INSERT ON odd BEGIN INSERT INTO log(what) VALUES ('END;'); END;
        CREATE TRIGGER instead INSTEAD OF DELETE ON "a view" BEGIN DELETE FROM log; END;
        CREATE TABLE notes(body); INSERT INTO notes(rowid, body) VALUES (5, 'a ripe pear'), (70, 'an apple');
        CREATE VIRTUAL TABLE own USING fts5(body, tokenize = porter); INSERT INTO own VALUES ('two pears');
        INSERT INTO own(own, rank) VALUES ('rank', 'bm25(10.0)');
        CREATE VIRTUAL TABLE outer_text USING fts5(body, content = notes); INSERT INTO outer_text(outer_text) VALUES ('rebuild');
        CREATE VIRTUAL TABLE "no text" USING fts5(body, content = ''); INSERT INTO "no text"(rowid, body) VALUES (42, 'pear');
        CREATE VIRTUAL TABLE old USING fts4(body); INSERT INTO old VALUES ('pear');
        CREATE VIRTUAL TABLE words USING fts5vocab(own, row);
        CREATE VIRTUAL TABLE boxes USING rtree(id, x0, x1, +label); INSERT INTO boxes VALUES (3, 0.1, 0.7, 'box');""")
    db.executemany("INSERT INTO odd VALUES (CAST(? AS TEXT))", [(each,) for each in ODD_TEXTS])
    db.executescript("DELETE FROM log WHERE n > 3;" + dice.choice(["", "ANALYZE;", "VACUUM;"]))


def connect(path):
    db = sqlite3.connect(path, isolation_level=None)
    db.execute("PRAGMA synchronous = OFF")
    return db


def exact(cell):
    return (type(cell).__name__, struct.pack("d", cell) if isinstance(cell, float) else cell)


def rows_of(db, sql):
    """Each value with its type and all its bits. Text is a bytearray, since it need not be UTF-8."""
    db.text_factory = bytearray
    try:
        return [[exact(cell) for cell in row] for row in db.execute(sql)]
    finally:
        db.text_factory = str


def contents(path):
    """Everything that a program can see."""
    db = connect(path)
    seen = {"schema": sorted(db.execute("SELECT type, name, tbl_name, sql FROM sqlite_master"), key=str)}
    for sql in ("PRAGMA integrity_check", "PRAGMA user_version", "PRAGMA application_id", "SELECT rowid, rank FROM own('pear')",
                "SELECT rowid FROM outer_text('pear')", """SELECT rowid FROM "no text"('pear')""", "SELECT * FROM old WHERE old MATCH 'pear'",
                "SELECT * FROM words", "SELECT *, rtreecheck('boxes') FROM boxes WHERE x0 < 1", 'SELECT count(*) FROM "a view"'):
        seen[sql] = rows_of(db, sql)
    for name, has_no_rowid, width in db.execute("SELECT name, wr, ncol FROM pragma_table_list WHERE type IN ('table', 'shadow')").fetchall():
        if name.startswith("sqlite_") and name not in ("sqlite_sequence", "sqlite_stat1"):
            continue
        rowid = "" if has_no_rowid or width == 2000 or name.startswith("sqlite_") else "_rowid_, "
        seen["rows of " + name] = sorted(rows_of(db, f"SELECT {rowid}* FROM {quoted(name)}"), key=repr)
    db.execute("BEGIN")
    db.execute("INSERT INTO odd VALUES ('fires both triggers')")
    seen["triggers"] = rows_of(db, "SELECT * FROM log")
    db.close()
    return seen


def shell(path, *words, script=b""):
    """What the stock sqlite3 prints."""
    done = subprocess.run(["sqlite3", "-bail", "-cmd", "PRAGMA synchronous = OFF", path, *words], input=script, capture_output=True, check=False)
    assert done.returncode == 0 and not done.stderr, done.stderr
    return done.stdout


def assert_same(got, wanted, what):
    for key in sorted({*got, *wanted}):
        if got.get(key) != wanted.get(key):
            pairs = zip(got.get(key) or [None], wanted.get(key) or [None], strict=False)
            raise AssertionError(f"{what}: {key}: {str(next((pair for pair in pairs if pair[0] != pair[1]), 'another length'))[:1500]}")
