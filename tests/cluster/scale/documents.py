"""The data of the lives: accounts and their documents. A document has 1 KB, and compresses to a third."""
import contextlib
import sqlite3
import zlib

ROW_BYTES = 1024
CHUNK_ROWS = 1000
VISITS = "CREATE TABLE visit(id INTEGER PRIMARY KEY, token TEXT NOT NULL)"  # not unique, so that a doubled write shows
SCHEMA = f"""
CREATE TABLE legacy(id INTEGER PRIMARY KEY, settings BLOB);
CREATE TABLE account(id INTEGER PRIMARY KEY, email TEXT NOT NULL UNIQUE);
CREATE TABLE document(id INTEGER PRIMARY KEY, account INTEGER NOT NULL REFERENCES account, created INTEGER NOT NULL,
                      revision INTEGER NOT NULL, title TEXT NOT NULL, thumbnail BLOB, body TEXT NOT NULL);
CREATE INDEX document_by_account ON document(account, created);
{VISITS};
"""
# The dropped table is at the start of the file, so a later VACUUM moves every page.
# With OR ROLLBACK and no function, SQLite needs no statement journal, which would be one more copy on the disk.
MIGRATION = """
BEGIN IMMEDIATE;
ALTER TABLE document ADD COLUMN language TEXT;
UPDATE OR ROLLBACK document SET revision = revision + 1, language = 'en', body = body || ' (v2)';
DROP TABLE legacy;
COMMIT;
"""
BODY = "This document is confidential. " * 21


def generate(path, rows):
    with contextlib.closing(sqlite3.connect(path)) as db:
        db.executescript(f"""
            PRAGMA journal_mode = off; PRAGMA synchronous = off; BEGIN; {SCHEMA}
            INSERT INTO legacy VALUES (1, randomblob({rows}));
            WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT {rows})
            INSERT INTO document SELECT i, i / 100, 1700000000 + i, 1, 'Report ' || i, randomblob(290), '{BODY}' FROM n;
            INSERT INTO account SELECT DISTINCT account, 'user' || account || '@example.org' FROM document;
            COMMIT;""")


def read(path, changing="revision, body"):
    """With plain SQLite: a checksum of the accounts and documents, and the tokens of the visits. `changing` is what the migration changes."""
    with contextlib.closing(sqlite3.connect(f"file:{path}?mode=rw", uri=True)) as db:
        db.execute("PRAGMA synchronous = off")
        tokens = [token for token, in db.execute("SELECT token FROM visit ORDER BY id")]
        if not db.execute("PRAGMA table_info(document)").fetchall():
            return None, tokens
        checksum = zlib.crc32(repr(db.execute("SELECT * FROM account ORDER BY id").fetchall()).encode())
        chunk = (f"SELECT CAST(group_concat(printf('%d %d %d %s %d %s', id, account, created, title, {changing}) || thumbnail) AS BLOB) "
                 "FROM document WHERE id >= ? AND id < ?")
        for first in range(0, db.execute("SELECT max(id) FROM document").fetchone()[0] + 1, CHUNK_ROWS):
            checksum = zlib.crc32(db.execute(chunk, (first, first + CHUNK_ROWS)).fetchone()[0] or b"", checksum)
        return checksum, tokens


def read_as_migrated(path):
    return read(path, "revision + 1, body || ' (v2)'")
