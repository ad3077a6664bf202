"""Changes of caches, counters and messages inside a transaction, on real nodes (ARCHITECTURE 10): they are there with its rows, or none is, also
when the leader is killed in the middle. And a lock that really fences: whoever lost it cannot commit with its token."""
import json
import os
import random
import signal
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import STEADY, Cluster, new_seed, scaled, scenes, wait_until  # noqa: E402
from harness.hosts import Python, Refused  # noqa: E402

URI = "file:app.db?vfs=hiqlite"
FENCED = 19 | 102 << 8  # SQLITE_CONSTRAINT with our number: no driver repeats it by itself


class Programs:
    """Three Python programs, each of them a node with app.db open."""

    def __init__(self, workspace, overrides=""):
        self.workspace = workspace
        self.cluster = Cluster(workspace, 3, 'filename_db = "app.db"\n' + overrides)
        self.nodes = {}

    def __enter__(self):
        for number in (1, 2, 3):
            self.start(number)
        self.each("SELECT hql_wait_healthy()")
        self.leader().ask("CREATE TABLE t(id INTEGER PRIMARY KEY, who TEXT)", on="app")
        return self

    def __exit__(self, *_):
        for node in self.nodes.values():
            try:
                node.process.send_signal(signal.SIGCONT)
            finally:
                node.kill()

    def start(self, number):
        node = self.nodes[number] = Python(self.workspace.path, errors=os.path.join(self.workspace.path, f"errors{number}"))
        node.ask("SELECT hql_start(?)", self.cluster.config(number))

    def each(self, sql):
        return [node.ask(sql)[0][0] for node in self.nodes.values()]

    def leader(self):
        """The program that leads, with a connection `app` that can write."""
        def find():
            for node in self.nodes.values():
                if node.ask("SELECT hql_is_leader()") == [[1]]:
                    return node
            return None
        node = wait_until(find, "a leader")
        node.open("app", URI)
        return node

    def number_of(self, wanted):
        return next(number for number, node in self.nodes.items() if node is wanted)


def leader_killed_in_the_middle(workspace):
    """It is killed while it works through a pile of transactions. For each of them the others have all four changes, or none."""
    seed = new_seed()
    print(f"HQL_SEED={seed}", flush=True)
    rng = random.Random(seed)
    with Programs(workspace, STEADY) as programs:
        last, acknowledged = 0, set()
        for _ in range(scaled(3, 20, 200)):
            leader = programs.leader()
            others = [node for node in programs.nodes.values() if node is not leader]
            for node in others:
                node.ask("SELECT hql_barrier()")  # one that was just started would hear what it missed
                node.ask("SELECT hql_listen('rows')")
            pile = range(last + 1, last + 61)
            for id in pile:
                for sql in ("BEGIN", f"INSERT INTO t VALUES ({id}, 'x')", f"SELECT hql_cache_put('rows', {id}, {id})",
                            f"SELECT hql_notify('rows', {id}), hql_counter_add('rows')", "COMMIT"):
                    leader.send(json.dumps({"on": "app", "sql": sql, "parameters": []}))
            # It is killed after so many answers: in the middle of the next statement, whichever of the five it is.
            for answer in range(rng.randrange(5 * len(pile))):
                assert "error" not in json.loads(leader.line())
                if answer % 5 == 4:
                    acknowledged.add(pile[answer // 5])
            leader.kill()
            last = pile[-1]
            gone = programs.number_of(leader)
            del programs.nodes[gone]
            wait_until(lambda: others[0].ask("SELECT hql_leader()")[0][0] not in (None, gone), "another leader")
            others[0].ask("SELECT hql_notify('rows', 'end')")
            for node in others:
                heard = []
                while not heard or heard[-1] != "end":
                    heard.append(json.loads(node.ask("SELECT hql_poll(60000)")[0][0])["payload"])
                node.ask("SELECT hql_unlisten('rows')")
                node.open("app", URI)
                rows = [id for id, in node.ask("SELECT id FROM t ORDER BY id", on="app")]
                cached = sorted(int(key) for key, in node.ask("SELECT key FROM hql_cache_keys('rows')"))
                assert rows == cached, (rows, cached)
                assert [id for id in rows if id in pile] == heard[:-1], (rows, heard)
                assert node.ask("SELECT ifnull(hql_counter_get('rows'), 0)") == [[len(rows)]]
                assert acknowledged <= set(rows), acknowledged - set(rows)
            programs.start(gone)
            programs.nodes[gone].ask("SELECT hql_wait_healthy()")


def expect_fenced(ask, *words):
    try:
        ask(*words)
        raise AssertionError(f"not fenced: {words}")
    except Refused as refused:
        assert refused.code in (None, FENCED) and refused.kind == "IntegrityError", refused  # Python before 3.11 has no codes
        assert "HQL_FENCED: lock \"job\" is not held with token" in refused.last, refused


def holder_that_was_stopped_is_fenced(workspace):
    """SIGSTOP for longer than its session: others get its lock, and it does not know."""
    with Programs(workspace, STEADY + "session_timeout_ms = 5000\n") as programs:
        leader = programs.leader()
        holder, other = (node for node in programs.nodes.values() if node is not leader)
        insert = "SELECT hql_execute_opts(json_object('fence', json_array('job', ?)), 'INSERT INTO t(who) VALUES (?1)', ?)"
        old = holder.ask("SELECT hql_lock('job')")[0][0]
        assert holder.ask(insert, old, "holder") == [[1]]
        holder.process.send_signal(signal.SIGSTOP)
        new = other.ask("SELECT hql_lock('job', NULL, 60000)")[0][0]
        assert new > old, (old, new)
        assert other.ask(insert, new, "other") == [[1]]
        holder.process.send_signal(signal.SIGCONT)
        expect_fenced(holder.ask, insert, old, "too late")
        # Plain SQL: nothing of the transaction happens.
        leader.ask("BEGIN", on="app")
        leader.ask("INSERT INTO t(who) VALUES ('too late')", on="app")
        leader.ask("SELECT hql_counter_add('late'), hql_fence('job', ?)", old, on="app")
        expect_fenced(lambda: leader.ask("COMMIT", on="app"))
        leader.ask("BEGIN", on="app")
        leader.ask("INSERT INTO t(who) VALUES ('in time')", on="app")
        leader.ask("SELECT hql_counter_add('in time'), hql_fence('job', ?)", new, on="app")
        leader.ask("COMMIT", on="app")
        assert leader.ask("SELECT group_concat(who) FROM t", on="app") == [["holder,other,in time"]]
        assert leader.ask("SELECT hql_counter_get('late'), hql_counter_get('in time')") == [[None, 1]]


def refused(ask, *words, on=""):
    try:
        ask(*words, on=on)
    except Refused as error:
        return error.text
    raise AssertionError(f"not refused: {words}")


def from_a_follower(workspace):
    """As on the leader; and hql_execute() and its family take the whole transaction there."""
    with Programs(workspace, STEADY) as programs:
        leader = programs.leader()
        follower = next(node for node in programs.nodes.values() if node is not leader)
        follower.ask("SELECT hql_barrier()")
        follower.open("app", URI)
        follower.ask("BEGIN", on="app")
        follower.ask("INSERT INTO t VALUES (100, 'with its counter')", on="app")
        follower.ask("SELECT hql_counter_add('m')", on="app")
        assert follower.ask("SELECT hql_counter_get('m')") == [[None]]
        follower.ask("COMMIT", on="app")
        assert follower.ask("SELECT hql_counter_get('m')") == [[1]]
        batch = "SELECT json_extract(hql_batch(?), '$[0].rows_changed')"
        follower.ask("SELECT hql_cache_put('c', 1, 'old')")
        assert follower.ask(batch, "INSERT INTO t VALUES (1, 'a'); SELECT hql_cache_del('c', 1), hql_counter_add('n', 5)") == [[1]]
        assert follower.ask("SELECT hql_cache_get('c', 1), hql_counter_get('n')") == [[None, 5]]
        # What a request has called goes with it when it fails, whatever shares its batch.
        unique = "UNIQUE constraint failed: t.id"
        assert refused(follower.ask, batch, "SELECT hql_counter_add('n', 5); INSERT INTO t VALUES (1, 'b')") == unique
        assert refused(follower.ask, "SELECT hql_execute(?)", "SELECT hql_counter_add('n', 5), abs(-9223372036854775807 - 1)") == "integer overflow"
        token = follower.ask("SELECT hql_lock('job')")[0][0]
        fenced = "SELECT hql_execute_opts(json_object('fence', json_array('job', ?)), ?)"
        assert refused(follower.ask, fenced, token, "INSERT INTO t VALUES (1, 'b')") == unique
        # A fence counts also where no row changes.
        assert follower.ask(fenced, token, "DELETE FROM t WHERE id = 99") == [[0]]
        assert "HQL_FENCED" in refused(follower.ask, fenced, token + 1, "DELETE FROM t WHERE id = 99")
        assert "hql_execute_opts" in refused(follower.ask, "SELECT hql_execute(?)", "SELECT hql_fence('job', 1)")
        assert "can run twice" in refused(follower.ask, "SELECT hql_execute(?)", "SELECT hql_cache_take('c', 1)")
        follower.ask("SELECT hql_barrier()")
        assert follower.ask("SELECT hql_counter_get('n')") == [[5]]
        assert follower.ask("SELECT count(*) FROM t", on="app") == [[2]]


SCENES = scenes(from_a_follower,
                slow=(leader_killed_in_the_middle, holder_that_was_stopped_is_fenced),
                attached=(leader_killed_in_the_middle, from_a_follower))
