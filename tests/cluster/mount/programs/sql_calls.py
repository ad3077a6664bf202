"""Makes the calls of test_random_pages.py on one database file, with Python's sqlite3 or with apsw.

    sql_calls.py sqlite3|apsw PATH

Its input is a stream of pickled (method, arguments). It answers each with the pickled result, or with ("error", primary code, text).
"""
import hashlib
import os
import pickle
import random
import shutil
import subprocess
import sys

BUSY_TIMEOUT_S = 120
LENGTH_MAX = 400_000  # of a value; random SQL would double some again and again


class Sqlite3:
    def __init__(self):
        import sqlite3
        self.module, self.version = sqlite3, sqlite3.sqlite_version

    def connect(self, path):
        db = self.module.connect(path, timeout=BUSY_TIMEOUT_S, isolation_level=None)
        db.setlimit(self.module.SQLITE_LIMIT_LENGTH, LENGTH_MAX)
        db.create_function("randomblob", 1, repeatable_blob)
        db.text_factory = bytes
        return db

    def backup(self, source, target, pages):
        source.backup(target, pages=pages)

    def open_blob(self, db, row):
        return db.blobopen("large", "data", row)

    def code(self, error):
        return getattr(error, "sqlite_errorcode", 0) & 0xff


class Apsw:
    def __init__(self):
        import apsw
        self.module, self.version = apsw, apsw.sqlite_lib_version()

    def connect(self, path):
        db = self.module.Connection(path)
        db.set_busy_timeout(BUSY_TIMEOUT_S * 1000)
        db.limit(self.module.SQLITE_LIMIT_LENGTH, LENGTH_MAX)
        db.create_scalar_function("randomblob", repeatable_blob, 1)
        return db

    def backup(self, source, target, pages):
        with target.backup("main", source, "main") as backup:
            while not backup.done:
                backup.step(pages)

    def open_blob(self, db, row):
        return db.blob_open("main", "large", "data", row, True)

    def code(self, error):
        return getattr(error, "result", 0)


def repeatable_blob(size):
    return random.Random(size).randbytes(size)


def rows_of(db, sql):
    cursor = db.cursor()
    try:
        return list(cursor.execute(sql))
    finally:
        cursor.close()


def digest(rows):
    return len(rows), hashlib.sha256(repr(rows).encode()).hexdigest()[:12]


def content_of(db):
    """A digest of the schema and of each table. Text may be invalid UTF-8, so values are read as blobs."""
    content = {"schema": digest(rows_of(db, "SELECT name, rootpage, sql FROM sqlite_master"))}
    names = "SELECT m.name, group_concat('typeof(\"' || c.name || '\"), CAST(\"' || c.name || '\" AS BLOB)') " \
            "FROM sqlite_master AS m, pragma_table_info(m.name) AS c WHERE m.type = 'table' GROUP BY 1"
    for row in rows_of(db, names):
        table, columns = (text if isinstance(text, str) else text.decode() for text in row)
        content[table] = digest(rows_of(db, f"SELECT rowid, {columns} FROM {table} ORDER BY 1"))
    return content


class Calls:
    """Connections have numbers, and open at their first use. Each has at most one cursor."""

    def __init__(self, driver, path):
        self.driver, self.path, self.connections, self.cursors = driver, path, {}, {}

    def db(self, number):
        if number not in self.connections:
            self.connections[number] = self.driver.connect(self.path)
        return self.connections[number]

    def version(self):
        return self.driver.version

    def close(self, number):
        self.connections.pop(number).close()

    def run(self, number, sql):
        return rows_of(self.db(number), sql)

    def content(self, number):
        return content_of(self.db(number))

    def open_cursor(self, number, sql):
        self.cursors[number] = self.db(number).cursor().execute(sql)

    def step_cursor(self, number):
        return next(self.cursors[number], None)

    def close_cursor(self, number):
        self.cursors.pop(number).close()

    def change_blob(self, number, row, share, size):
        """Overwrites a part of it. A digest of what was there."""
        blob = self.driver.open_blob(self.db(number), row)
        try:
            before = blob.read()
            blob.seek(offset := int(share * len(before)))
            blob.write(repeatable_blob(min(size, len(before) - offset)))
        finally:
            blob.close()
        return digest([before])

    def copy(self, number, how, pages=-1):
        """Makes PATH.copy. Its integrity and its content."""
        path = self.path + ".copy"
        if os.path.exists(path):
            os.remove(path)
        if how == "cp":
            subprocess.run(["cp", self.path, path], check=True)
        elif how == "copyfile":
            shutil.copyfile(self.path, path)
        elif how == "vacuum":
            self.run(number, f"VACUUM INTO '{path}'")
        copy = self.driver.connect(path)
        try:
            if how == "backup":
                self.driver.backup(self.db(number), copy, pages)
            return rows_of(copy, "PRAGMA integrity_check"), content_of(copy)
        finally:
            copy.close()

    def restore(self, number, pages):
        """Replaces the database by PATH.copy."""
        copy = self.driver.connect(self.path + ".copy")
        try:
            self.driver.backup(copy, self.db(number), pages)
        finally:
            copy.close()


def main(driver_name, path):
    driver = {"sqlite3": Sqlite3, "apsw": Apsw}[driver_name]()
    calls = Calls(driver, path)
    while sys.stdin.buffer.peek(1):
        method, arguments = pickle.load(sys.stdin.buffer)
        try:
            result = getattr(calls, method)(*arguments)
        except (driver.module.Error, UnicodeDecodeError) as error:
            result = "error", driver.code(error), str(error)
        pickle.dump(result, sys.stdout.buffer)
        sys.stdout.buffer.flush()


main(*sys.argv[1:])
