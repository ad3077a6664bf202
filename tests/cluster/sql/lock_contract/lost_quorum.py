"""Each contended write runs behind a commit that never finds its quorum. On the plain file that commit never happens.

The write must give what it gives on the plain file, or be refused with SQLITE_BUSY and "database is locked". After a refusal it runs again,
and then must give that. With pipeline=full, the results inside a transaction count only once its end has succeeded.
Each write has a database of its own, and all share one partition. A slow machine can hide a mismatch, but cannot cause one.
"""
import os
import random
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from types import SimpleNamespace

from harness import EXTENSION, PATIENCE, STEADY, Cluster, wait_until
from harness.links import Links

from lock_contract.comparison import BLOCKED_SECONDS, ends_within
from lock_contract.libsqlite import BUSY, OK, Connection, quote
from lock_contract.players import Outcome, Player, create_database
from lock_contract.reference import PLAIN_SETUP
from lock_contract.script import CONTENDED, CONTENT, Step, Wait, run

# For each write of CONTENDED, this transaction changes the result or the effect with one of KEYS.
LOST = ("BEGIN IMMEDIATE", "INSERT INTO stock(key) VALUES (5)", "DELETE FROM stock WHERE key = 1", "UPDATE stock SET n = 0 WHERE key = 2")
KEYS = (5, 1, 2)
OVERTAKE = "UPDATE t SET v = 0"  # by the majority. Otherwise the old leader would propose its commit again.


def perform(player: Player, steps: list[Step]) -> list[Outcome]:
    """Up to the first SQLITE_BUSY."""
    outcomes = []
    for step in steps:
        outcomes.append(player.perform(replace(step, wait=Wait.LONG)))
        if outcomes[-1].code == BUSY:
            break
    return outcomes


def on_plain_file(before: tuple[str, ...], steps: list[Step]) -> list[Outcome]:
    creator, player = create_database("plain.db", PLAIN_SETUP), Player("plain.db", PLAIN_SETUP, False, None)
    outcomes = perform(player, [*map(run, before), *steps])[len(before):]
    player.close()
    creator.close()
    os.remove("plain.db")
    return outcomes


def telling_step(sql: str) -> Step:
    """The write, with a key for which only the lost commit makes it fail or change nothing. Some writes always change a row."""
    steps = [run(sql, key) for key in KEYS]
    results = zip(steps, on_plain_file((), steps), on_plain_file((*LOST, "COMMIT"), steps), strict=True)
    return next((step for step, true, false in results if true.changes and not false.changes), steps[-1])


class Case:
    def __init__(self, name: str, pipeline: str, steps: list[Step], rng: random.Random) -> None:
        self.name, self.pipeline, self.steps, self.refused = name, pipeline, steps, False
        uri = f"file:{name}?vfs=hiqlite&pipeline={pipeline}"
        self.first, self.player = create_database(uri, ()), Player(uri, (), rng.random() < 0.5, None)
        self.player.open()

    def begin(self) -> None:
        for sql in LOST:
            self.first.query(sql)

    def commit(self) -> int:
        _, statement = self.first.prepare("COMMIT")
        code = statement.run()[0]
        statement.finalize()
        return code

    def start(self, pool: ThreadPoolExecutor) -> None:
        self.committed, self.answered = pool.submit(self.commit), pool.submit(perform, self.player, self.steps)
        ends_within(self.answered, BLOCKED_SECONDS)

    def mismatch(self) -> str | None:
        *plain, content = on_plain_file((OVERTAKE,), [*self.steps, run(CONTENT)])
        if self.committed.result(PATIENCE) == OK:
            return "a minority has committed"
        ours = self.answered.result(PATIENCE)
        if ours[-1].code == BUSY:
            self.refused = True
            if set(ours[-1].texts) - {"database is locked"}:
                return f"SQLITE_BUSY with the texts {ours[-1].texts}"
            if self.pipeline != "full" and ours[:-1] != plain[:len(ours) - 1]:
                return f"{describe(ours)} instead of {describe(plain)}"
            if not self.player.db.autocommit():
                if self.steps[len(ours) - 1].text == "ROLLBACK":
                    return "the transaction is open after its ROLLBACK"
                perform(self.player, [run("ROLLBACK")])
            ours = perform(self.player, self.steps)
        if ours != plain:
            return f"{describe(ours)} instead of {describe(plain)}"
        found = (self.first.query(CONTENT), self.player.db.query(CONTENT))
        return None if set(found) == {content.rows} else f"the connections then read {found} instead of {content.rows}"


def describe(outcomes: list[Outcome]) -> str:
    return f"[{'; '.join(map(str, outcomes))}]"


def make_cases(rng: random.Random) -> list[Case]:
    """Every write in autocommit mode with `safe`. Some also with `full`, and inside a transaction."""
    writes = [telling_step(sql) for sql in CONTENDED]
    plans = [("safe", [step]) for step in writes] + [("full", [step]) for step in rng.sample(writes, 4)]
    for end in ("COMMIT", "ROLLBACK"):
        for pipeline, step in (("safe", rng.choice(writes)), ("full", rng.choice(writes)), ("full", writes[0])):
            plans.append((pipeline, [run("BEGIN IMMEDIATE"), step, run(end)]))
    rng.shuffle(plans)
    return [Case(f"case{number}.db", *plan, rng) for number, plan in enumerate(plans)]


def lose_quorum(cluster: Cluster, links: Links, seed: int) -> list[Case]:
    own, control = cluster.leader(), Connection(":memory:")
    control.load_extension(EXTENSION)
    control.query(f"SELECT hql_start({quote(own.config)})")
    cases, others = make_cases(random.Random(seed)), [server for server in cluster.servers if server is not own]
    for case in cases:
        case.begin()
    groups, pool = ([own.node_id], [server.node_id for server in others]), ThreadPoolExecutor(2 * len(cases))
    links.stall(*groups)
    for case in cases:
        case.start(pool)
    links.cut(*groups)
    leader = wait_until(lambda: next((server for server in others if server.status()["role"] == "leader"), None), "a leader of the majority")
    for case in cases:
        leader.execute(OVERTAKE, case.name)
    links.heal()
    control.query("SELECT hql_barrier()")
    return cases


def run_lost_quorum(seed: int) -> bool:
    """Starts three nodes in the working directory, and attaches to the leader. True if there was no mismatch."""
    os.environ["HQL_BIN"] = ""  # no replacement server
    cluster = Cluster(SimpleNamespace(path=os.getcwd()), 3, STEADY)
    links = Links(cluster)
    try:
        cluster.start().leader().run("status", "--wait", "redundant")
        cases = lose_quorum(cluster, links, seed)
        wrong = [(case, text) for case in cases if (text := case.mismatch())]
    finally:
        for server in cluster.servers:
            if server.alive():
                server.kill()
    for case, text in wrong:
        print(f"MISMATCH with pipeline={case.pipeline}: {'; '.join(step.text.replace('?1', str(step.number)) for step in case.steps)}\n  {text}")
    print(f"  HQL_SEED={seed}: {len(cases)} writes, {sum(case.refused for case in cases)} refused, {len(wrong)} wrong")
    assert any(case.refused for case in cases), "no write was refused behind its lost commit"
    return not wrong
