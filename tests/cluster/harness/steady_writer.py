"""A steady writer, and the checks that a cluster has all its rows."""
import threading

from harness import EXTENSION, STEADY, read_plain, sqlite_shell, wait_until

SHORT_LOGS = STEADY + 'log_keep = "1MiB"\nwal_size = "256KiB"\nwal_file_max = "1MiB"\n'


class Writer:
    """Rows of 3,000 bytes, one after the other, until it is stopped; what was acknowledged. By the leader's process, or by `server`.
    With `rows_max` it rewrites the last rows from then on, so that the size of the database does not depend on the speed of the machine."""

    def __init__(self, cluster, server=None, rows_max=None):
        self.server, self.rows, self.ended, self.rows_max = server or cluster.leader(), 0, False, rows_max
        self.server.execute("CREATE TABLE IF NOT EXISTS t(id INTEGER PRIMARY KEY, v)")
        self.thread = threading.Thread(target=self.run)
        self.thread.start()

    def run(self):
        while not self.ended:
            if self.rows_max and self.rows >= self.rows_max:
                self.server.execute(f"UPDATE t SET v = randomblob(3000) WHERE id > {self.rows - 20}")
                continue
            self.server.execute(f"WITH RECURSIVE n(i) AS (SELECT {self.rows + 1} UNION ALL SELECT i + 1 FROM n WHERE i < {self.rows + 20}) "
                                "INSERT INTO t SELECT i, randomblob(3000) FROM n")
            self.rows += 20

    def until(self, rows):
        wait_until(lambda: self.rows >= rows, f"{rows} rows")

    def stop(self):
        self.ended = True
        self.thread.join()
        return self.rows


def ask(server, sql):
    """A query in a stock shell that uses the server's node; its lines."""
    done = sqlite_shell(f".load {EXTENSION}\nSELECT hql_remote('unix:{server.data_dir}');\n{sql};\n")
    assert done.returncode == 0 and not done.stderr, done.stderr
    return done.stdout.splitlines()[1:]


def copies_of(server):
    return ask(server, "SELECT text FROM hql_events WHERE kind = 'copy'")


def floor_of(server):
    return int(ask(server, "SELECT floor_index FROM hql_raft")[0])


def check(cluster, rows):
    cluster.wait_equal()
    for server in cluster.servers:
        assert read_plain(server.file(), "SELECT count(*), max(id) FROM t") == [f"{rows}|{rows}"], server.node_id
        assert read_plain(server.file(), "PRAGMA integrity_check") == ["ok"], server.node_id
