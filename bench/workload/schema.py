"""The tables of the write benchmarks, and their statements. ?1 is a random key.

`t` and `session` have what the tables of applications have: a foreign key, an index on it, and a default timestamp. `bare` has none of them.
bench.cc has a copy of `account` and `t`.
"""
KEYS = 10_000  # a key is a number from 1 to this; kKeys in load.h
VALUE = "'a value of about forty characters, as rows are'"
FOREIGN_KEYS = "PRAGMA foreign_keys = ON"  # each SQLite connection needs it


def schema(generated_id: str = "INTEGER") -> tuple[str, ...]:
    """`generated_id` is the type of a primary key that the database chooses."""
    columns = (f"id {generated_id} PRIMARY KEY, k INTEGER NOT NULL REFERENCES account(id), v TEXT, "
               "written_at TIMESTAMP NOT NULL DEFAULT CURRENT_TIMESTAMP")
    return (
        "CREATE TABLE account(id INTEGER PRIMARY KEY, n INTEGER)",
        f"WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s WHERE i < {KEYS}) INSERT INTO account SELECT i, 0 FROM s",
        f"CREATE TABLE t({columns})",
        "CREATE INDEX t_k ON t(k)",
        f"CREATE TABLE session({columns}, token INTEGER UNIQUE, hits INTEGER NOT NULL DEFAULT 1)",
        "CREATE INDEX session_k ON session(k)",
        f"INSERT INTO session(token, k, v) SELECT id, id, {VALUE} FROM account",
        f"CREATE TABLE bare(id {generated_id} PRIMARY KEY, k INTEGER, v TEXT)",
    )


READ = "SELECT n FROM account WHERE id = ?1"
UPDATE = "UPDATE account SET n = n + 1 WHERE id = ?1"
INSERT = f"INSERT INTO t(k, v) VALUES (?1, {VALUE})"
INSERT_RETURNING = f"{INSERT} RETURNING id"
INSERT_BARE = f"INSERT INTO bare(k, v) VALUES (?1, {VALUE})"
READ_SESSION = "SELECT * FROM session WHERE token = ?1"
# The row gets another parent, so the statement checks the foreign key and changes the index.
SET_SESSION = f"SET hits = session.hits + 1, k = session.k % {KEYS} + 1, written_at = CURRENT_TIMESTAMP"
UPDATE_SESSION = f"UPDATE session {SET_SESSION} WHERE token = ?1"
# An even key gives the token NULL, which never conflicts. So half of the upserts insert, however fast a system is and however long it runs.
UPSERT_SESSION = f"INSERT INTO session(token, k, v) VALUES (nullif(?1 % 2, 0) * ?1, ?1, {VALUE}) ON CONFLICT (token) DO UPDATE {SET_SESSION}"

# Each write above to one of these tables adds 1 to the result of its query.
COUNT_T = "SELECT count(*) FROM t"
COUNT_BARE = "SELECT count(*) FROM bare"
COUNT_HITS = "SELECT sum(hits) FROM session"
