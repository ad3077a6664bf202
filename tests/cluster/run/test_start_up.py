"""What programs do at their start gives the same output on mapped files as on plain ones. The mapped run uses a follower of three nodes."""
from launching import PYTHON, Machine

# isort: split
from harness import STEADY, Cluster, scenes

PRELUDE = """
import os, sqlite3, sys
A, B = sys.argv[1:]
def connect(path=A, **options):
    return sqlite3.connect(path, isolation_level=None, **options)
def show(db, *statements):
    for sql in statements:
        try:
            print(sql, db.execute(sql).fetchall())
        except sqlite3.Error as error:
            print(sql, error)
FILL = "CREATE TABLE t(x); INSERT INTO t VALUES ('Zoë'), (zeroblob(50000));"
FORM = "PRAGMA page_size", "PRAGMA auto_vacuum", "PRAGMA encoding", "PRAGMA page_count", "PRAGMA integrity_check", "SELECT x FROM t LIMIT 1"
"""
SAME = {
    **{f"first pragmas {at}": f"""
db = connect()
db.executescript({pragmas!r} + FILL)
show(db, *FORM, "DELETE FROM t WHERE rowid = 2", "PRAGMA freelist_count")
show(connect(), *FORM)
""" for at, pragmas in enumerate([
        "PRAGMA page_size = 8192;", "PRAGMA auto_vacuum = FULL;", "PRAGMA encoding = 'UTF-16be';",
        "PRAGMA page_size = 512; PRAGMA encoding = 'UTF-16le'; PRAGMA auto_vacuum = 2; PRAGMA journal_mode = WAL;",
        "SELECT * FROM sqlite_schema; PRAGMA user_version; PRAGMA foreign_keys = ON; PRAGMA page_size = 65536; PRAGMA auto_vacuum = 1;",
        "PRAGMA journal_mode = WAL; PRAGMA page_size = 1024;", "PRAGMA page_size = 1000;"])},
    **{f"{pragma} {mode}": f"""
db = connect()
db.execute("PRAGMA {pragma} = {mode}").fetchall()
db.executescript(FILL)
db.execute("PRAGMA {pragma} = {mode}").fetchall()
show(db, "BEGIN", "INSERT INTO t VALUES (3)", "COMMIT", "SELECT count(*) FROM t")
db.close()
show(connect(), *FORM)
""" for pragma, modes in (("journal_mode", "DELETE TRUNCATE PERSIST MEMORY WAL OFF"), ("locking_mode", "EXCLUSIVE NORMAL"))
       for mode in modes.split()},
    "empty file": """
print(os.path.exists(A))
db = connect()
print(os.path.exists(A))
show(db, "SELECT * FROM sqlite_schema", "PRAGMA user_version", "SELECT * FROM t")
show(db, "BEGIN", "SELECT 1 FROM sqlite_schema", "CREATE TABLE u(x)", "ROLLBACK")
other = connect()
show(other, "SELECT * FROM sqlite_schema")
db.executescript(FILL)
show(other, "SELECT count(*) FROM t")
""",
    "modes of a missing file": """
for mode in "ro", "rw":
    try:
        connect(f"file:{A}?mode={mode}", uri=True)
    except sqlite3.OperationalError as error:
        print(error, error.sqlite_errorcode & 255, os.path.exists(A))
""",
    "shared cache": """
one, two = (connect(f"file:{A}?cache=shared&mode=rwc", uri=True) for _ in range(2))
one.executescript(FILL)
show(two, "INSERT INTO t VALUES (3)")
show(one, "SELECT count(*) FROM t")
show(connect(f"file:{A}?cache=shared", uri=True), "INSERT INTO t VALUES (4)", "SELECT count(*) FROM t")
""",
    "shared memory": """
def in_memory():
    return connect("file:x?mode=memory&cache=shared", uri=True)
first = in_memory()
first.executescript(FILL)
connect().executescript(FILL)
show(in_memory(), "SELECT count(*) FROM t")
""",
    "first savepoint": """
show(connect(), "SAVEPOINT s", "CREATE TABLE u(x)", "ROLLBACK TO s", "CREATE TABLE t(x)", "RELEASE s", "SELECT name FROM sqlite_schema")
""",
    "attached for reading": """
connect(B).executescript(FILL)
db = connect()
db.execute("ATTACH ? AS b", (B,))
show(db, "CREATE TABLE u(x)")
for begin in "BEGIN IMMEDIATE", "BEGIN EXCLUSIVE", "BEGIN":
    show(db, begin, "INSERT INTO u SELECT length(x) FROM b.t", "COMMIT", begin, "INSERT INTO b.t SELECT count(*) FROM u", "COMMIT")
    show(db, begin, "DELETE FROM u", "ROLLBACK", begin, "COMMIT")
show(connect(), "SELECT * FROM u")
show(connect(B), "SELECT count(*) FROM t")
""",
    "backup out": """
db = connect()
db.executescript("PRAGMA page_size = 2048;" + FILL)
for target in "copy.db", ":memory:":
    copy = connect(target)
    db.backup(copy, pages=5)
    show(copy, *FORM)
""",
    **{f"backup in, pages of {size}, {before or 'new'}": f"""
source, db = connect(":memory:"), connect()
source.executescript("PRAGMA page_size = {size};" + FILL)
db.executescript("{before}")
source.backup(db)
show(db, *FORM)
show(connect(), *FORM)
""" for size, before in ((1024, ""), (4096, ""), (4096, "CREATE TABLE old(x)"))},
    "vacuum into": """
db = connect()
db.executescript("PRAGMA page_size = 2048; PRAGMA auto_vacuum = 1;" + FILL)
show(db, "VACUUM", "VACUUM INTO 'vacuumed.db'", "VACUUM INTO 'vacuumed.db'")
print(open("vacuumed.db", "rb").read(15))
show(connect("vacuumed.db"), *FORM)
""",
    "vacuum into the mapped path": """
db = connect(":memory:")
db.executescript(FILL)
db.execute("VACUUM INTO ?", (A,))
show(connect(), *FORM)
""",
}

# What cannot work; and our sentence.
REFUSED = {
    "connect(f'file:{A}?immutable=1', uri=True)": "immutable=1 would bypass the locks",
    "connect(f'file:{A}?nolock=1', uri=True)": "nolock=1 would bypass the locks",
    "db = connect(); db.execute('ATTACH ? AS b', (B,)); db.executescript('BEGIN IMMEDIATE; DELETE FROM t; DELETE FROM b.t; COMMIT')":
        "write to them in two transactions",
    "db = connect(); db.execute('ATTACH ? AS b', (B,)); db.executescript('BEGIN; DELETE FROM t; DELETE FROM b.t; COMMIT')":
        "write to them in two transactions",
    "source = connect(':memory:'); source.executescript('PRAGMA page_size = 1024;' + FILL); source.backup(connect())": "page size",
}


def run_mapped(machine, program, a, b, code=0):
    return machine.run(PYTHON, "-c", PRELUDE + program, a, b, db=a, options=["--db", b], code=code)


def same_as_on_plain_files(workspace):
    server = Cluster(workspace, 3, STEADY).start().wait_healthy().followers()[0]
    different = []
    for at, (title, program) in enumerate(SAME.items()):
        a, b = f"a{at}.db", f"b{at}.db"
        with Machine(workspace, f"plain{at}") as plain, Machine(workspace, f"mapped{at}", server) as mapped:
            wanted, got = plain.call(PYTHON, "-c", PRELUDE + program, a, b).stdout, run_mapped(mapped, program, a, b)
            assert wanted and mapped.is_placeholder(a) == (title != "modes of a missing file"), title
            if got.stdout != wanted:
                different.append(f"--- {title}\n{wanted}--- mapped\n{got.stdout}{got.stderr}")
    assert not different, "\n".join(different)


def refusals_have_our_sentence(workspace):
    with Machine(workspace) as machine:
        run_mapped(machine, "connect().executescript(FILL); connect(B).executescript(FILL)", "a.db", "b.db")
        for program, sentence in REFUSED.items():
            said = run_mapped(machine, program, "a.db", "b.db", code=1).stderr
            logged, _, raised = said.partition("Traceback")
            assert sentence in logged, said
            assert sentence in raised or not program.startswith("connect("), said  # SQLite takes a text of ours only from an open
        assert [machine.sql("SELECT count(*) FROM t", db=db) for db in ("a.db", "b.db")] == [["2"], ["2"]]


SCENES = scenes(refusals_have_our_sentence, slow=(same_as_on_plain_files,))
