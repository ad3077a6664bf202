"""An application's part in the fault `lose_quorum`: each call of the workload Writers runs behind a commit that never finds its quorum.

Nothing begins behind a commit that has waited for 250 ms, so random load seldom gets there. These calls have a database of their own, where
no other client is ahead of them in the queue. Each call has its own key, so no later write can make a false answer true.
"""
import contextlib
import itertools
from concurrent.futures import ThreadPoolExecutor, wait

from workloads import READ, WRITE
from writers import INCREMENTS, Writers

DATABASE = "lost.db"
LOST, REFUSED = "commit without a quorum", "call refused behind a lost commit"
STAGGER_S = 0.003  # between two calls, so that they queue in their order


class Minority(Writers):
    """Its own thread never starts. LostCommit calls it."""

    URI = f"file:{DATABASE}?vfs=hiqlite"
    THREADS = 100  # more than there are calls, so that their words differ

    def calls(self):
        return [*self.self_contained_writes(), *self.transactions(), self.increment_through_second_connection]

    def read(self, key):
        self.saw("read after a lost commit", key, "read", self.one(READ, key))

    def succeeds(self, call, *arguments):
        return self.attempt(lambda: call(*arguments) or True)

    def insist(self, call, *arguments):
        while not self.succeeds(call, *arguments):
            self.pause()


class LostCommit:
    def __init__(self, app):
        self.app, self.rounds = app, itertools.count()
        self.first = Minority(app, 0)
        self.behind = [Minority(app, number + 1) for number in range(len(self.first.calls()))]
        self.pool = ThreadPoolExecutor(len(self.behind) + 1)
        self.keys, self.transaction, self.commit, self.answers = [], None, None, []
        for client in (self.first, *self.behind):
            client.plain = app.connect(":memory:")
            client.insist(client.connect)

    def prepare(self):
        """Each call first meets a committed row, and must work on its old connection. Then the transaction begins."""
        prefix = f"lost-{self.app.name}-{next(self.rounds)}"
        self.first.insist(self.first.read_modify_write, prefix)
        for number, client in enumerate(self.behind):
            client.insist(client.calls()[number], prefix)
        self.keys = [f"{prefix}.{number}" for number in range(len(self.behind))]
        self.first.insist(self.begin)

    def begin(self):
        first = self.first
        with contextlib.ExitStack() as stack:
            appends = [stack.enter_context(first.operation("list", key, "append", first.word())) for key in self.keys]
            increment = stack.enter_context(first.operation("insert", first.word(), "add", 1))
            stack.enter_context(first.transaction())
            for op in appends:
                first.one(WRITE, op.key, op.arg)
            first.one(INCREMENTS["increment by UPDATE"], increment.key)
            self.transaction = stack.pop_all()

    def start(self):
        """The node has lost its quorum. A call that waits with the write lock stops all later ones, so such calls come last."""
        numbers, rng = range(len(self.behind)), self.first.rng
        early = len(numbers) - 1 if self.app.sees_pending else len(self.first.self_contained_writes())
        self.commit, self.answers = self.pool.submit(self.first.succeeds, self.transaction.close), []
        for number in rng.sample(numbers[:early], early) + rng.sample(numbers[early:], len(numbers) - early):
            wait([self.commit], STAGGER_S)
            client = self.behind[number]
            self.answers.append(self.pool.submit(client.succeeds, client.calls()[number], self.keys[number]))

    def finish(self):
        """The majority has overtaken the commit, and the node is back. No connection may still read what was lost."""
        if self.commit.result():
            self.first.violation("a minority has committed", self.keys[0])
        else:
            self.app.recorder.count(LOST)
        for client, key, answer in zip(self.behind, self.keys, self.answers, strict=True):
            if not answer.result():
                self.app.recorder.count(REFUSED)
            client.insist(client.read, key)
        self.first.insist(self.first.read, self.keys[0])
