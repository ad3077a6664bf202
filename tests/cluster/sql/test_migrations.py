"""hql_migrate() and `hiqlite migrate`: ordered files, each applied once for the whole cluster."""
import hashlib
import json
import os
import shutil
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import BIN, PATIENCE, STEADY, Cluster, host_environment, scenes  # noqa: E402
from harness.hosts import Python  # noqa: E402
from harness.programs import fails  # noqa: E402

INIT = "CREATE TABLE users(id INTEGER PRIMARY KEY, name TEXT);\nINSERT INTO users(name) VALUES ('root');\n"


def write(folder, **files):
    os.makedirs(folder, exist_ok=True)
    for name, text in files.items():
        with open(os.path.join(folder, name[1:] + ".sql"), "w", encoding="utf-8") as file:
            file.write(text)
    return folder


def several_nodes_at_once(workspace):
    """All nodes of a new version migrate when they start: each file is applied once, and everybody goes on with all of them."""
    cluster = Cluster(workspace, 3, STEADY).start().wait_healthy()
    folder = write(os.path.join(workspace.path, "sql"), _1_init=INIT, _2_age="ALTER TABLE users ADD COLUMN age INTEGER;",
                   _3_more="INSERT INTO users(name, age) VALUES ('one more', 3);")
    running = [subprocess.Popen([BIN, "migrate", "-c", server.config, folder], stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
                                env=host_environment()) for server in cluster.servers]
    applied = 0
    for process in running:
        out, errors = process.communicate(timeout=4 * PATIENCE)
        assert process.returncode == 0, errors
        applied += int(out.split()[0])
    assert applied == 3, applied
    rows = json.loads(cluster.servers[1].run("exec", "--json", "SELECT id, name FROM _migrations").stdout)
    assert rows == [{"id": 1, "name": "init"}, {"id": 2, "name": "age"}, {"id": 3, "name": "more"}], rows

    write(folder, _1_init=INIT + "-- a late thought\n")
    done = cluster.servers[0].run("migrate", folder, check=False)
    assert done.returncode != 0 and "init" in done.stderr and "new migration" in done.stderr, done.stderr
    write(folder, _1_init=INIT, _4_wrong="CREATE TABLE kept(a); INSERT INTO nowhere VALUES (1);")
    done = cluster.servers[2].run("migrate", folder, check=False)
    assert done.returncode != 0 and "nowhere" in done.stderr, done.stderr
    assert cluster.servers[2].execute("SELECT count(*) FROM sqlite_master WHERE name = 'kept'").stdout.strip() == "0"
    write(folder, _4_wrong="CREATE TABLE kept(a); COMMIT; INSERT INTO nowhere VALUES (1);")
    done = cluster.servers[2].run("migrate", folder, check=False)
    assert done.returncode != 0 and "COMMIT" in done.stderr, done.stderr
    assert cluster.servers[2].execute("SELECT count(*) FROM sqlite_master WHERE name = 'kept'").stdout.strip() == "0", "a half was committed"
    cluster.stop()


def inside_a_program(workspace):
    """From any language: a folder, or JSON for scripts that are part of the program."""
    program = Python(workspace.path)
    program.ask("SELECT hql_start(?)", json.dumps({"data_dir": workspace.path + "/data"}))
    program.open("app", "file:app.db?vfs=hiqlite")
    scripts = json.dumps([{"id": 1, "name": "init", "sql": INIT}, {"id": 2, "name": "more", "sql": "CREATE TABLE more(a);"}])
    assert program.ask("SELECT hql_migrate(?)", scripts, on="app") == [[2]]
    assert program.ask("SELECT hql_migrate(?)", scripts, on="app") == [[0]]
    assert program.ask("SELECT name FROM hql_migrations", on="app") == [["init"], ["more"]]
    assert program.ask("SELECT count(*) FROM users", on="app") == [[1]]
    assert program.end() == 0


def foreign_keys(workspace):
    """The caller's setting counts. A connection in memory migrates filename_db, and shows its migrations."""
    program = Python(workspace.path)
    program.ask("SELECT hql_start(?)", json.dumps({"data_dir": workspace.path + "/data"}))
    assert program.ask("SELECT id FROM hql_migrations") == [] and program.ask("SELECT name FROM hql_databases") == []
    scripts = json.dumps([
        {"id": 1, "sql": "CREATE TABLE p(i INTEGER PRIMARY KEY); CREATE TABLE c(i REFERENCES p ON DELETE CASCADE);"
                         "INSERT INTO p VALUES (1), (2); INSERT INTO c VALUES (1), (2); DELETE FROM p WHERE i = 1"},
        {"id": 2, "sql": "PRAGMA foreign_keys = OFF; DROP TABLE p; PRAGMA foreign_keys = ON"}])
    program.ask("PRAGMA foreign_keys = ON")
    fails(program, "SELECT hql_migrate(?)", 'table "c" has 1 row without a parent in "p"', parameters=[scripts])
    program.ask("PRAGMA foreign_keys = OFF")
    assert program.ask("SELECT hql_migrate(?)", scripts) == [[1]]
    assert program.ask("SELECT id FROM hql_migrations") == [[1], [2]]
    program.open("app", "file:hiqlite.db?vfs=hiqlite")
    assert program.ask("SELECT i FROM c", on="app") == [[2]]
    assert program.end() == 0


class Folders:
    """`hiqlite migrate` on one node, with a folder for each database."""

    def __init__(self, workspace, settings=""):
        self.path = workspace.path
        self.server = Cluster(workspace, 1, settings).start().wait_healthy().servers[0]

    def migrate(self, db, files):
        """The exit code, and what was printed."""
        folder = os.path.join(self.path, db)
        shutil.rmtree(folder, ignore_errors=True)
        os.mkdir(folder)
        for name, content in files.items():
            with open(os.path.join(folder, name), "wb") as file:
                file.write(content if isinstance(content, bytes) else content.encode())
        os.symlink("user@host.123", os.path.join(folder, ".#1_a.sql"))  # the lock of Emacs
        done = self.server.run("migrate", "--db", db, folder, check=False)
        return done.returncode, done.stderr + done.stdout

    def expect(self, db, files, fails_with=(), warns=(), applied=None):
        code, said = self.migrate(db, files)
        assert (code != 0) == bool(fails_with) and all(words in said for words in (*fails_with, *warns)), (db, code, said)
        assert ("warning" in said) == bool(warns) and (applied is None or said.endswith(f"{applied} applied\n")), (db, said)

    def ask(self, db, sql):
        return self.server.execute(sql, db=db).stdout.strip()

    def tables(self, db):
        done = self.server.execute("SELECT name FROM sqlite_master ORDER BY name", db=db, check=False)
        return done.stdout.split()


TEXT = "-- people\nCREATE TABLE person(\n  name TEXT\n);\nINSERT INTO person VALUES ('José\nPeña');\n"
SPELLINGS = {"lf": TEXT.encode(), "crlf": TEXT.replace("\n", "\r\n").encode(), "cr": TEXT.replace("\n", "\r").encode(),
             "bom": TEXT.encode("utf-8-sig"), "bom-crlf": TEXT.replace("\n", "\r\n").encode("utf-8-sig")}
ENCODINGS = {"cp1252": TEXT.replace("\n", "\r\n").encode("cp1252"), "utf16": TEXT.replace("\n", "\r\n").encode("utf-16"),
             "utf16be": TEXT.encode("utf-16-be"), "mixed": TEXT.replace("\n", "\r\n", 1).encode()}


def as_people_save_them(workspace):
    folders = Folders(workspace, 'log_level = "error"\n')
    state = "SELECT hex(name), (SELECT hex(sql) FROM sqlite_master WHERE name = 'person') FROM person"
    for db, content in {**SPELLINGS, **ENCODINGS}.items():
        folders.expect(db, {"1_a.sql": content}, warns=["1_a.sql", "Windows-1252"] if db == "cp1252" else [], applied=1)
        assert folders.ask(db, state) == folders.ask("lf", state), db
        # Hiqlite and earlier releases have the hash of the bytes.
        assert db in ENCODINGS or folders.ask(db, "SELECT hash FROM _migrations") == hashlib.sha256(content).hexdigest(), db
        for other in (content, SPELLINGS["lf"], SPELLINGS["bom-crlf"], ENCODINGS["utf16"]):
            folders.expect(db, {"1_a.sql": other}, applied=0)
        folders.expect(db, {"1_a.sql": TEXT.replace("Peña", "Pena")}, fails_with=["another text"])
    side_files = dict.fromkeys(["._1_a.sql", "1_a.sql~", "3_gone.sql~", ".DS_Store", ".1_a.sql.swp", "1_a.sql.bak", "README.md"], b"\0\5\x16\7")
    files = {"1_a.sql": "CREATE TABLE a(x)", "2_b.SQL": "CREATE TABLE b(x)", **side_files}
    folders.expect("names", files, applied=2)
    folders.expect("names", {**files, "3_c.sql.txt": "CREATE TABLE c(x)"}, warns=["3_c.sql.txt is not applied"], applied=0)
    folders.expect("names", {**files, "2_b - Copy.sql": ""}, fails_with=["twice", "2_b.SQL", "2_b - Copy.sql"])
    assert folders.tables("names") == ["_migrations", "a", "b"]
    folders.server.stop()


def mistakes_are_named(workspace):
    folders = Folders(workspace)
    zero = b"CREATE TABLE b(x);\n\0\nCREATE TABLE c(x);\n"
    for content, cause in ((zero, "zero byte"), ("CREATE TABLE b(x);\nINSERT INTO b VALUES ('Привет');".encode("cp1251"), "UTF-8")):
        folders.expect("unread", {"1_a.sql": "CREATE TABLE a(x)", "2_b.sql": content}, fails_with=["2_b.sql", "line 2", cause])
        assert folders.tables("unread") == []
    for wrong, cause in (("SELEC 1", "syntax error"), ("INSERT INTO a\nVALUES (1)", "UNIQUE"), ("COMMIT", "leave BEGIN")):
        script = f"CREATE TABLE a(x UNIQUE); INSERT INTO a VALUES (1); -- one\r\n\r\n/* two;\r\n */\r\n{wrong};\r\nSELECT 1;\r\n"
        folders.expect("wrong", {"1_a.sql": script}, fails_with=["1_a.sql", "line 5:", cause])
        assert folders.tables("wrong") == []
    # What an earlier release has applied does not stop the next migrations.
    folders.expect("old", {"1_a.sql": "", "2_b.sql": ""}, applied=2)
    for number, content in enumerate((zero, ENCODINGS["cp1252"]), 1):
        folders.ask("old", f"UPDATE _migrations SET hash = '{hashlib.sha256(content).hexdigest()}' WHERE id = {number}")
    folders.expect("old", {"1_a.sql": zero, "2_b.sql": TEXT.encode("cp1252"), "3_c.sql": ""}, warns=["1_a.sql", "in part"], applied=1)
    folders.server.stop()


MARKERS = [("-- +goose Up\n-- +goose StatementBegin", "-- +goose StatementEnd\n-- +goose Down"), ("--+GOOSE UP", "  --\t+goose  down "),
           ("-- +migrate Up", "-- +migrate Down notransaction"), ("-- migrate:up", "--migrate:down transaction:false"),
           ("", "---- create above / drop below ----"), ("", "-- //@UNDO"), ("------\n-- Up\n------", "-- Down"), ("", "--\xa0+goose Down")]


def down_parts_never_run(workspace):
    folders = Folders(workspace)
    scripts = [f"{up}\nINSERT INTO t VALUES ({number})\n{down}\nDROP TABLE t;\n" for number, (up, down) in enumerate(MARKERS)]
    scripts += ["-- +migrate Down\nit's no SQL\n-- +migrate Up\nINSERT INTO t VALUES (8)\n"
                "-- +migrate Down\n-- up\nDROP TABLE t;\n-- +migrate Up\nINSERT INTO t VALUES (9)",
                "SELECT '\n-- +goose Down\n'; /*\n-- migrate:down\n*/\n-- down with it\n-- migrate: one more\nINSERT INTO t VALUES (10)",
                "-- +goose Up\n-- +goose ENVSUB ON\nSELECT '$.a';\n-- +goose ENVSUB OFF\nINSERT INTO t VALUES (7 + length('${A}'))"]
    files = {"01_t.up.sql": "CREATE TABLE t(a)", "01_t.down.sql": "DROP TABLE t",
             **{f"{number:02}_row.sql": script for number, script in enumerate(scripts, 2)}}
    folders.expect("lf", {**files, "down.sql": "DROP TABLE t"}, applied=12)
    folders.expect("utf16", {name: text.replace("\n", "\r\n").encode("utf-16") for name, text in files.items()}, applied=12)
    embedded = [{"id": int(name[:2]), "name": name[3:-4], "sql": "\ufeff" + text.replace("\n", "\r\n")} for name, text in files.items()]
    assert folders.ask("hiqlite.db", "SELECT hql_migrate('" + json.dumps(embedded).replace("'", "''") + "')") == "12"
    for db in ("lf", "utf16", "hiqlite.db"):
        assert folders.ask(db, "SELECT a FROM t").split() == [str(number) for number in range(12)], db
    # Earlier releases have the hash of the whole file. The manual says how to repeat one.
    assert folders.ask("lf", "SELECT hash FROM _migrations WHERE id = 2") == hashlib.sha256(scripts[0].encode()).hexdigest()
    folders.ask("lf", "DELETE FROM _migrations WHERE id = 2")
    folders.expect("lf", files, applied=1)
    directives_are_reported(folders)
    folders.server.stop()


def directives_are_reported(folders):
    warned = ["\n-- +goose NO TRANSACTION", "\n-- +migrate Up notransaction", "\n-- migrate:up transaction:false", "\n---- tern: disable-tx ----",
              "SELECT 1;\n-- +migrate Up", "SELECT 1;\n-- Down", "SELECT '{{.a}}';\n---- create above / drop below ----"]
    files = {f"{number}_a.sql": script for number, script in enumerate(warned, 1)}
    folders.expect("warned", files, warns=[name + "): line 2:" for name in files], applied=len(files))
    folders.expect("warned", files, applied=0)
    folders.expect("refused", {"1_a.sql": "-- +migrate Down\nSELECT 1;\n-- +migrate Up\nSELEC 1;"}, fails_with=["1_a.sql", "line 4:"])
    folders.expect("old", {"1_a.sql": "CREATE TABLE a(x)", "2_b.sql": ""}, applied=2)
    for name, script, cause in (("2_b.sql", "-- +goose Up\n-- +goose Dwon\nDROP TABLE a", 'line 2: "-- +goose Dwon"'),
                                ("2_b.sql", "-- migrate:down is not needed\nDROP TABLE a", "line 1:"),
                                ("2_b.sql", "-- +goose Up\n-- +goose ENVSUB ON\nSELECT '${A}'", 'line 3: "+goose ENVSUB ON"'),
                                ("2_b.DOWN.sql", "DROP TABLE a", "down file")):
        files = {"1_a.sql": "CREATE TABLE a(x)", name: script}
        folders.expect("refused", files, fails_with=[name, cause])
        folders.ask("old", f"UPDATE _migrations SET hash = '{hashlib.sha256(script.encode()).hexdigest()}' WHERE id = 2")
        folders.expect("old", files, warns=["applied earlier", cause], applied=0)
    assert folders.tables("refused") == []


FAMILY = """CREATE TABLE p(i INTEGER PRIMARY KEY); CREATE TABLE q(i INTEGER PRIMARY KEY);
            CREATE TABLE Child(p REFERENCES P ON DELETE CASCADE, q REFERENCES q ON DELETE CASCADE);
            CREATE TABLE late(p REFERENCES p DEFERRABLE INITIALLY DEFERRED);
            INSERT INTO p VALUES (1), (2); INSERT INTO q VALUES (1); INSERT INTO child VALUES (1, 1), (2, 1);"""


def rebuild(table, condition="1"):
    return f"""CREATE TABLE new(i INTEGER PRIMARY KEY, more); INSERT INTO new(i) SELECT i FROM {table} WHERE {condition};
               DROP TABLE {table}; ALTER TABLE new RENAME TO {table};"""


def rebuilds(folders):
    """As Drizzle and Prisma write them. No child is deleted."""
    files = {"1_a.sql": FAMILY,
             "2_drizzle.sql": f"PRAGMA foreign_keys=OFF; {rebuild('p')} PRAGMA foreign_keys=ON; {rebuild('q')}",
             "3_prisma.sql": f"""PRAGMA defer_foreign_keys=ON; PRAGMA foreign_keys=OFF; {rebuild('p')} PRAGMA foreign_key_check;
                                 PRAGMA foreign_keys=ON; PRAGMA defer_foreign_keys=OFF;"""}
    folders.expect("app", files, applied=3)
    assert folders.ask("app", "SELECT count(*) FROM child") == "2"
    return files


LOSES_A_PARENT = "PRAGMA foreign_keys = OFF;" + rebuild("p", "i = 1")
ORPHAN = 'table "Child" has 1 row without a parent in "P"'


def violations_are_reported(workspace):
    folders = Folders(workspace)
    files = {**rebuilds(folders), "4_d.sql": LOSES_A_PARENT}
    folders.expect("app", files, warns=["4_d.sql", ORPHAN], applied=1)
    files["5_e.sql"] = "CREATE TABLE other(i)"
    folders.expect("app", files, applied=1)
    files["6_f.sql"] = "CREATE TABLE odd(i REFERENCES other(i))"
    folders.expect("app", files, warns=["6_f.sql", "foreign key mismatch"], applied=1)
    folders.server.stop()


def violations_are_refused(workspace):
    folders = Folders(workspace, "foreign_keys = true\n")
    files = rebuilds(folders)
    folders.expect("app", {**files, "4_d.sql": LOSES_A_PARENT}, fails_with=["4_d.sql", ORPHAN])
    folders.expect("app", {**files, "4_d.sql": "INSERT INTO late VALUES (8), (9)"}, fails_with=['"late" has 2 rows without a parent in "p"'])
    assert folders.ask("app", "SELECT count(*) FROM p") == "2"
    # The next file enforces them again. Violations from before do not stop a rebuild.
    folders.server.run("shell", "app", "PRAGMA foreign_keys = OFF; INSERT INTO child VALUES (7, 1)")
    files.update({"4_d.sql": "PRAGMA foreign_keys = OFF;" + rebuild("p"), "5_e.sql": "DELETE FROM p"})
    folders.expect("app", files, warns=[ORPHAN], applied=2)
    assert folders.ask("app", "SELECT p FROM child") == "7"
    folders.server.stop()


SCENES = scenes(several_nodes_at_once, inside_a_program, foreign_keys, mistakes_are_named, violations_are_reported, violations_are_refused,
                slow=(as_people_save_them, down_parts_never_run), attached=True)
