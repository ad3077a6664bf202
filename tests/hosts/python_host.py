# apt install python3
import sqlite3
import sys

boot = sqlite3.connect(":memory:")
boot.enable_load_extension(True)
boot.load_extension("./libhiqlite")
boot.execute("SELECT hql_start()")

db = sqlite3.connect("file:app.db?vfs=hiqlite", uri=True)
with db:
    db.execute("CREATE TABLE IF NOT EXISTS t(id INTEGER PRIMARY KEY, name TEXT)")
    db.execute("INSERT INTO t(name) VALUES (?)", ("from Python",))
print("SQLite %s, rows %d" % db.execute("SELECT sqlite_version(), count(*) FROM t").fetchone())

# Each line of the input is a query. Print its value, or its error.
for sql in sys.stdin:
    try:
        print(db.execute(sql).fetchall()[0][0], flush=True)
    except sqlite3.Error as error:
        print(error, flush=True)
