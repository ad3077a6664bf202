"""The rows of latency.py: who sends which requests to which node."""
import dataclasses
from typing import Literal

from workload import schema as sql
from workload.schema import INSERT, READ, UPDATE, VALUE

REQUESTS_PER_WRITE = 5  # in a row that has `read`; kRequestsPerWrite in load.h
TRANSACTION = ("BEGIN IMMEDIATE", READ, UPDATE, INSERT, "COMMIT")
WORK = r"\sleep 300 us"  # what an ORM spends around a statement
ORM = ("BEGIN IMMEDIATE", READ, WORK, INSERT, WORK, INSERT, WORK, "COMMIT")
POLL = "DELETE FROM t WHERE id < 0"  # a worker finds its queue empty
EXECUTE = f"SELECT hql_execute('INSERT INTO t(k, v) VALUES (?1, ?2)', ?1, {VALUE})"
CACHE_PUT = f"SELECT hql_cache_put('c', ?1, {VALUE})"

Figure = Literal["rate", "latency", "locked", "scan", "snapshot"]  # what a row reports; each has a table of its own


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
    atomic_requests: bool = False  # Django's setting
    counter: str = sql.COUNT_T  # the query that shows what is stored
    writes: int = 1  # each commit adds so much to the result of each of `counters`
    launcher: bool = False  # our clients run under `hiqlite run`, with its default read level
    read: str = ""  # four requests out of five run this instead; with Django it is a view's path
    write_chance: float = 0  # replaces "four out of five": each request runs `statements` with this probability. Only for SQLite
    setup: str = ""  # each of our connections runs this first
    pause_ms: int = 0  # from the start of a client's request to that of its next one, on average; 0: it does not pause
    beside: "Row | None" = None  # other clients, in one process, that run at the same time; they have the same `counter`
    baseline: str = ""  # the name of a row; if both run, the ratio of their rates is reported too
    per_entry: bool = False  # also reports the transactions per log entry
    figure: Figure = "rate"

    @property
    def counters(self) -> tuple[str, ...]:
        if self.figure in ("scan", "snapshot"):
            return ("SELECT count(*) FROM big",)
        return ("SELECT count(*) FROM latency_site_purchase", "SELECT count(*) FROM latency_site_item") if self.django else (self.counter,)

    def shares(self, leader: int) -> list[tuple[int, int]]:
        """(node, clients) for each process of the load generator."""
        if self.place == "all":
            return [(node, (self.clients + node - 1) // 3) for node in (1, 2, 3)]
        node = leader % 3 + 1 if self.place == "follower" else leader
        return [(node, 1)] * self.clients if self.process_each else [(node, self.clients)]


def sixteen_writers(kind: str, statement: str, counter: str, place: Literal["leader", "all"] = "leader") -> Row:
    return Row(f"{kind}, 16 writers on {'three nodes' if place == 'all' else 'the leader'}", 16, place, (statement,), (statement,), counter=counter,
               baseline="bare16" if place == "leader" else "")


def twelve_programs(kind: str, statements: tuple[str, ...], counter: str) -> Row:
    return Row(f"{kind}, 12 processes under `hiqlite run` on the leader", 12, statements=statements, postgres=(), counter=counter,
               process_each=True, launcher=True, baseline="run_bare")


UPDATERS = Row("the updates", 4, statements=(sql.UPDATE_SESSION,), launcher=True, pause_ms=20)
# Both systems get the same load, because the share of locked transactions grows with the rate of commits.
DEFERRED = Row("800 deferred transactions/s, one in ten writing, beside 200 updates/s", 8, postgres=(), counter=sql.COUNT_HITS, launcher=True,
               statements=("BEGIN", sql.READ_SESSION, WORK, sql.UPDATE_SESSION, "COMMIT"), read=f"BEGIN;{sql.READ_SESSION};{WORK};COMMIT",
               write_chance=0.1, pause_ms=10, beside=UPDATERS, figure="locked")
POLLER = Row("the poller", 1, "follower", statements=(POLL,), postgres=(POLL,), writes=0, launcher=True, pause_ms=20)
ORM_ROW = Row("ORM, 4 writers on the leader", 4, statements=ORM, postgres=("BEGIN", *ORM[1:]), writes=2, launcher=True)
DJANGO_LIGHT = Row("Django, `ATOMIC_REQUESTS`, 20 % writes, 1 client", 1, "all", django="DEFERRED", atomic_requests=True, launcher=True,
                   read="/look", figure="latency")
SHOP = Row("Django, 80 % reads of 10 queries, 20 % writes; 12 clients", 12, "all", django="IMMEDIATE", launcher=True, read="/browse")
SHOP_REQUESTS_PER_S = 60
ROWS = {
    "leader1": Row("INSERT, 1 writer on the leader", 1),
    "follower1": Row("INSERT, 1 writer on a follower", 1, "follower"),
    "leader16": sixteen_writers("INSERT", INSERT, sql.COUNT_T),
    "leader64": Row("INSERT, 64 writers on the leader", 64),
    "processes16": Row("INSERT, 16 processes on the leader", 16, process_each=True),
    "spread16": sixteen_writers("INSERT", INSERT, sql.COUNT_T, "all"),
    "spread64": Row("INSERT, 64 writers on three nodes", 64, "all"),
    "bare16": sixteen_writers("bare INSERT", sql.INSERT_BARE, sql.COUNT_BARE),
    "update16": sixteen_writers("UPDATE", sql.UPDATE_SESSION, sql.COUNT_HITS),
    "update_spread16": sixteen_writers("UPDATE", sql.UPDATE_SESSION, sql.COUNT_HITS, "all"),
    "upsert16": sixteen_writers("upsert", sql.UPSERT_SESSION, sql.COUNT_HITS),
    "upsert_spread16": sixteen_writers("upsert", sql.UPSERT_SESSION, sql.COUNT_HITS, "all"),
    "returning16": dataclasses.replace(sixteen_writers("INSERT ... RETURNING", sql.INSERT_RETURNING, sql.COUNT_T), modes=("", "full")),
    "run_bare": twelve_programs("bare INSERT", (sql.INSERT_BARE,), sql.COUNT_BARE),
    "run_insert": twelve_programs("INSERT", (INSERT,), sql.COUNT_T),
    "run_session": twelve_programs("SELECT, then UPDATE", (sql.READ_SESSION, sql.UPDATE_SESSION), sql.COUNT_HITS),
    "deferred": DEFERRED,
    "transaction": Row("read, update, insert; 16 writers", 16, statements=TRANSACTION, postgres=("BEGIN", *TRANSACTION[1:]), modes=("", "full")),
    "execute": Row("`hql_execute`, 16 callers", 16, statements=(EXECUTE,)),
    "cache": Row("`hql_cache_put`, 16 callers", 16, statements=(CACHE_PUT,), writes=0),
    "django": Row("Django, 12 workers on three nodes", 12, "all", modes=("", "full"), django="IMMEDIATE", per_entry=True),
    "shop": SHOP,
    "mix": Row("80 % reads, 20 % INSERT; 16 clients on three nodes", 16, "all", launcher=True, read=READ),
    "orm": ORM_ROW,
    "orm_poller": dataclasses.replace(ORM_ROW, title=f"{ORM_ROW.title}, a {POLLER.pause_ms} ms poller on a follower", beside=POLLER),
    "orm_spread": dataclasses.replace(ORM_ROW, title="ORM, 12 writers on three nodes", clients=12, place="all", modes=("", "full"), per_entry=True),
    "shop_light": dataclasses.replace(SHOP, title=f"Django, 80 % reads of 10 queries, 20 % writes; {SHOP_REQUESTS_PER_S} requests/s",
                                      pause_ms=SHOP.clients * 1000 // SHOP_REQUESTS_PER_S, figure="latency"),
    "mix_light": Row("80 % reads, 20 % INSERT; light load", 3, "all", launcher=True, read=READ, pause_ms=50, figure="latency"),
    "orm_light": dataclasses.replace(ORM_ROW, title="ORM, light load", clients=3, place="all", pause_ms=50, figure="latency"),
    "django_light": DJANGO_LIGHT,
    "owner1": Row("INSERT, 1 writer in the leader's process", 1, "owner", postgres=()),
    "embedded1": Row("INSERT, 1 writer, embedded node", 1, "embedded", postgres=()),
    "read": Row("point read, 1 reader on the leader", 1, statements=(READ,), postgres=(), writes=0),
    "embedded_read": Row("point read, 1 reader, embedded node", 1, "embedded", statements=(READ,), postgres=(), writes=0),
}
ON_REQUEST = {
    "leader4": Row("INSERT, 4 writers on the leader", 4),
    "execute4": Row("`hql_execute`, 4 callers", 4, statements=(EXECUTE,)),
    "deferred_unpaced": dataclasses.replace(DEFERRED, title="deferred transactions, one in ten writing, beside updates; no pauses", pause_ms=0,
                                            beside=dataclasses.replace(UPDATERS, pause_ms=0)),
    "django_deferred": Row("Django without `IMMEDIATE`, 12 workers", 12, "all", modes=("", "full"), django="DEFERRED"),
    "django_light_immediate": dataclasses.replace(DJANGO_LIGHT, title=f"{DJANGO_LIGHT.title}, `IMMEDIATE`", django="IMMEDIATE"),
    "scan": Row("scan of 32 MB with `mmap_size`", 1, statements=("SELECT sum(k) FROM big",), postgres=(), writes=0,
                setup="PRAGMA mmap_size = 268435456", figure="scan"),
    "snapshot": Row("snapshot transfer of 256 MB", 0, statements=(), postgres=(), writes=0, figure="snapshot"),
}
