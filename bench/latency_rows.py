"""The rows of latency.py: who sends which requests to which node."""
import dataclasses
from typing import Literal

KEYS = 10_000  # ?1 is a random number from 1 to this; kKeys in load.h
VALUE = "'a value of about forty characters, as rows are'"
INSERT = f"INSERT INTO t(k, v) VALUES (?1, {VALUE})"
READ = "SELECT n FROM account WHERE id = ?1"
TRANSACTION = ("BEGIN IMMEDIATE", READ, "UPDATE account SET n = n + 1 WHERE id = ?1", INSERT, "COMMIT")
EXECUTE = f"SELECT hql_execute('INSERT INTO t(k, v) VALUES (?1, ?2)', ?1, {VALUE})"
CACHE_PUT = f"SELECT hql_cache_put('c', ?1, {VALUE})"
SCHEMA = (
    "CREATE TABLE t(id INTEGER PRIMARY KEY, k INTEGER, v TEXT)",
    "CREATE TABLE account(id INTEGER PRIMARY KEY, n INTEGER)",
    f"WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s WHERE i < {KEYS}) INSERT INTO account SELECT i, 0 FROM s",
)


@dataclasses.dataclass(frozen=True)
class Row:
    title: str
    clients: int
    # "owner" is the leader's own process, and "embedded" that of a single node. All other clients attach to `hiqlite serve`.
    place: Literal["leader", "follower", "all", "owner", "embedded"] = "leader"
    statements: tuple[str, ...] = (INSERT,)
    postgres: tuple[str, ...] = (INSERT,)  # empty: not compared
    modes: tuple[str, ...] = ("",)  # of the URI parameter `pipeline`; "" leaves it out
    process_each: bool = False  # else the clients of a node are threads of one process
    django: str = ""  # the transaction_mode of the Django project, which then replaces the statements
    inserts: bool = True  # each commit adds a row to each of `tables`

    @property
    def tables(self) -> tuple[str, ...]:
        return ("latency_site_purchase", "latency_site_item") if self.django else ("t",)

    def shares(self, leader: int) -> list[tuple[int, int]]:
        """(node, clients) for each process of the load generator."""
        if self.place == "all":
            return [(node, (self.clients + node - 1) // 3) for node in (1, 2, 3)]
        node = leader % 3 + 1 if self.place == "follower" else leader
        return [(node, 1)] * self.clients if self.process_each else [(node, self.clients)]


ROWS = {
    "leader1": Row("INSERT, 1 writer on the leader", 1),
    "follower1": Row("INSERT, 1 writer on a follower", 1, "follower"),
    "leader16": Row("INSERT, 16 writers on the leader", 16),
    "leader64": Row("INSERT, 64 writers on the leader", 64),
    "processes16": Row("INSERT, 16 processes on the leader", 16, process_each=True),
    "spread16": Row("INSERT, 16 writers on three nodes", 16, "all"),
    "spread64": Row("INSERT, 64 writers on three nodes", 64, "all"),
    "transaction": Row("read, update, insert; 16 writers", 16, statements=TRANSACTION, postgres=("BEGIN", *TRANSACTION[1:]), modes=("", "full")),
    "execute": Row("`hql_execute`, 16 callers", 16, statements=(EXECUTE,)),
    "cache": Row("`hql_cache_put`, 16 callers", 16, statements=(CACHE_PUT,), inserts=False),
    "django": Row("Django, 12 workers on three nodes", 12, "all", modes=("", "full"), django="IMMEDIATE"),
    "owner1": Row("INSERT, 1 writer in the leader's process", 1, "owner", postgres=()),
    "embedded1": Row("INSERT, 1 writer, embedded node", 1, "embedded", postgres=()),
    "read": Row("point read, 1 reader on the leader", 1, statements=(READ,), postgres=(), inserts=False),
    "embedded_read": Row("point read, 1 reader, embedded node", 1, "embedded", statements=(READ,), postgres=(), inserts=False),
}
ON_REQUEST = {
    "leader4": Row("INSERT, 4 writers on the leader", 4),
    "execute4": Row("`hql_execute`, 4 callers", 4, statements=(EXECUTE,)),
    "django_deferred": Row("Django without `IMMEDIATE`, 12 workers", 12, "all", modes=("", "full"), django="DEFERRED"),
}
