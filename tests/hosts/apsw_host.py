# pip install apsw
import sys

import apsw

boot = apsw.Connection(":memory:")
boot.enable_load_extension(True)
boot.load_extension("./libhiqlite")
boot.execute("SELECT hql_start()").fetchall()

flags = apsw.SQLITE_OPEN_URI | apsw.SQLITE_OPEN_READWRITE | apsw.SQLITE_OPEN_CREATE
db = apsw.Connection("file:app.db?vfs=hiqlite", flags)
with db:
    db.execute("CREATE TABLE IF NOT EXISTS t(id INTEGER PRIMARY KEY, name TEXT)")
    db.execute("INSERT INTO t(name) VALUES (?)", ("from apsw",))
print("SQLite %s, rows %d" % db.execute("SELECT sqlite_version(), count(*) FROM t").fetchone())

# Each line of the input is a query. Print its value, or its error.
for sql in sys.stdin:
    try:
        print(db.execute(sql).fetchall()[0][0], flush=True)
    except apsw.Error as error:
        print(error, flush=True)
