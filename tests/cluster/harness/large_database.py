"""A large database, and what its snapshot transfer has sent."""
from harness import read_plain
from harness.steady_writer import copies_of


def grow(server, size):
    """Rows of 100 KB that cannot be compressed, 8 MB in a transaction."""
    server.execute("CREATE TABLE IF NOT EXISTS big(id INTEGER PRIMARY KEY, v)")
    while (have := int(read_plain(server.file(), "SELECT count(*) FROM big")[0])) * 100_000 < size:
        server.execute(f"WITH RECURSIVE n(i) AS (SELECT {have + 1} UNION ALL SELECT i + 1 FROM n WHERE i < {have + 80}) "
                       "INSERT INTO big SELECT i, randomblob(100000) FROM n")


def pages_came(server):
    return [int(text.split("; ")[1].split()[0]) for text in copies_of(server) if " pages received" in text]
