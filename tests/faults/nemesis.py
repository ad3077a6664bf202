"""The faults. Each is a context manager: it injects the fault and confirms it, yields while the fault lasts, and then repairs.

A first round has each given kind once. After it the kinds are random, last longer at times, and a second fault may overlap the first.
After each fault, every client must work again on the connection that it had before.
"""
import contextlib
import dataclasses
import glob
import os
import signal
import time

import plain_readers
from client import DOCUMENTED
from harness import PATIENCE, wait_until
from history import NEVER
from nodes import DELAY_S, send_signal, thread_states

# These wait for no leader, so they can happen during another fault.
OVERLAPPING = ("kill_attached", "kill_owner", "kill_node", "pause_attached", "pause_owner", "pause_node", "cut_node", "stall_node", "cut_one_link")
KINDS = (*OVERLAPPING, "kill_leader", "kill_cluster", "pause_leader", "partition_leader", "slow_links", "wipe", "fall_behind",
         "transfer_leader", "demote", "replace_member", "lose_quorum", "interrupt_snapshot")
USE_LINKS = ("cut_node", "stall_node", "cut_one_link", "partition_leader", "fall_behind", "lose_quorum")
TO_WIPED, TO_RUNNING = "snapshot transfer to a wiped node", "snapshot transfer to a running node"
EFFECTS = {"wipe": TO_WIPED, "fall_behind": TO_RUNNING, "interrupt_snapshot": plain_readers.CHECKED}  # what must be seen at least once

SHORT_S = (0.2, 0.6)
LONG_S = ((0.2, 1), (1, 4), (1, 4), (10, 14))  # the last one is beyond commit_timeout_ms and session_timeout_ms
# So much log makes a snapshot cheaper than a replay. A node that has a log replays up to 128 MiB, which is also the reach of /changes.
WIPED_LOG_MIB, BEHIND_LOG_MIB, LOG_STEP_MIB = 22, 132, 22
WRITE_BALLAST = f"""WITH RECURSIVE step(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM step WHERE n < {LOG_STEP_MIB})
    SELECT sum(hql_execute('UPDATE ballast SET bytes = randomblob(1048576)')) FROM step"""
# The call of a function makes `hiqlite exec` ask its own node.
SNAPSHOT_INSTALLED = "SELECT count(*) FROM hql_events WHERE kind = 'copy' AND text LIKE 'snapshot installed%' AND hql_version() != ''"


@dataclasses.dataclass
class Fault:
    nodes: set
    begin: int
    end: int = NEVER


class Nemesis:
    RANDOM_KINDS = (*KINDS, *3 * ["lose_quorum"])
    TRANSIENT_ERRORS = tuple(DOCUMENTED.values())

    def __init__(self, nodes, follower, rng):
        self.nodes, self.rng, self.links, self.clock, self.report = nodes, rng, nodes.links, nodes.clock, nodes.report
        self.follower, self.faults = follower, []  # a run may have no follower
        self.rebuilt_at = 0  # from this index on, every node has the log

    def run(self, kinds, seconds):
        end = time.monotonic() + seconds
        self.nodes.all[0].ask("CREATE TABLE ballast AS SELECT 0 AS bytes", "--db", "ballast.db")
        for statement in plain_readers.SCHEMA:
            self.nodes.all[0].ask(statement, "--db", plain_readers.DATABASE)
        self.prove("the start")
        for kind in self.rng.sample(kinds, len(kinds)):
            self.round([kind], self.rng.uniform(*SHORT_S))
        while time.monotonic() < end:
            first = self.rng.choice(self.RANDOM_KINDS)
            fitting = [kind for kind in OVERLAPPING if not (kind in USE_LINKS and first in USE_LINKS)]
            overlap = first != "kill_cluster" and self.rng.random() < 0.4
            self.round([first, self.rng.choice(fitting)] if overlap else [first], self.rng.uniform(*self.rng.choice(LONG_S)))

    def round(self, kinds, seconds):
        with contextlib.ExitStack() as stack:
            for kind in kinds:
                self.faults.append(Fault(set(), self.clock.now()))
                stack.enter_context(contextlib.contextmanager(getattr(self, kind))())
                self.report.counts[kind] += 1
                print(f"{self.faults[-1].begin / 1e9:8.1f} s  {kind} {sorted(self.faults[-1].nodes)} for {seconds:.1f} s", flush=True)
            time.sleep(seconds)  # tidy: allow(sleep) the length of a fault
        self.prove(" and ".join(kinds))
        for fault in self.faults[-len(kinds):]:
            fault.end = self.clock.now()

    def prove(self, after):
        for node, clients in self.nodes.late_clients("prove").items():
            for client in clients:
                self.report.violation("a client did not work again", f"at {self.clock.now() / 1e9:.3f} s, after {after}: {client}")
            print(f"restarting node {node.id}, whose clients do not work: {clients}\nits status: {node.status()}", flush=True)
            self.faults.append(Fault({node.id}, self.clock.now()))
            node.kill_all()
            node.start()
            self.faults[-1].end = self.clock.now()

    def hit(self, node):
        self.faults[-1].nodes.add(node.id)
        return node

    def victim(self):
        """Any node that no other fault has hit at present."""
        taken = {node for fault in self.faults[-2:] if fault.end == NEVER for node in fault.nodes}
        return self.hit(self.choose([node for node in self.nodes.all if node.id not in taken]))

    def choose(self, candidates):
        return self.rng.choice(candidates)

    def others(self, *nodes):
        return [node for node in self.nodes.all if node not in nodes]

    def elect_without(self, *nodes):
        self.nodes.leader(self.others(*nodes))
        self.report.counts["election"] += 1

    # Kills

    def kill_attached(self):
        node = self.victim()
        node.kill([self.rng.choice(node.attached())])
        yield
        node.start()

    def kill_owner(self):
        node = self.victim()
        node.kill([node.owner()])
        wait_until(node.status, f"a successor to run node {node.id}")
        yield
        node.start()

    def kill_node(self):
        node = self.victim()
        node.kill_all()
        yield
        node.start()

    def kill_leader(self):
        node = self.hit(self.nodes.leader())
        node.kill_all()
        self.elect_without(node)
        yield
        node.start()

    def kill_cluster(self):
        for node in self.nodes.all:
            for pid in self.hit(node).pids():
                send_signal(pid, signal.SIGSTOP)  # all nodes end at one moment
        for node in self.nodes.all:
            node.kill_all()
        yield
        for node in self.nodes.all:
            node.start()

    # Pauses

    @staticmethod
    @contextlib.contextmanager
    def paused(pids):
        for pid in pids:
            send_signal(pid, signal.SIGSTOP)
            wait_until(lambda pid=pid: thread_states(pid) <= {"T", "Z"}, f"process {pid} to stand still")
        yield
        for pid in pids:
            send_signal(pid, signal.SIGCONT)

    def pause_attached(self):
        with self.paused([self.rng.choice(self.victim().attached())]):
            yield

    def pause_owner(self):
        with self.paused([self.victim().owner()]):
            yield

    def pause_node(self):
        node = self.victim()
        with self.paused([node.owner(), *node.attached()]):
            yield

    def pause_leader(self):
        node = self.hit(self.nodes.leader())
        with self.paused([node.owner()]):
            self.elect_without(node)
            yield

    # The network

    def separate(self, how, *nodes):
        how([node.id for node in nodes], [node.id for node in self.others(*nodes)])

    def cut_node(self):
        self.separate(self.links.cut, self.victim())
        yield
        self.links.heal()

    def stall_node(self):
        self.separate(self.links.stall, self.victim())
        yield
        self.links.heal()

    def cut_one_link(self):
        self.links.cut([self.victim().id], [self.victim().id])
        yield
        self.links.heal()

    def largest_minority(self):
        """The leader comes first."""
        return [self.hit(self.nodes.leader()), *(self.victim() for _ in range(len(self.nodes.all) // 2 - 1))]

    def partition_leader(self):
        minority = self.largest_minority()
        self.separate(self.rng.choice((self.links.cut, self.links.stall)), *minority)
        self.elect_without(*minority)
        yield
        self.links.heal()

    def lose_quorum(self):
        """The leader has not noticed that it is in a minority. It proposes a commit, and statements run behind that commit."""
        self.nodes.wait_redundant()
        minority = self.largest_minority()

        def overtake(sql, database):
            """Without this write, the old leader would propose its commit again."""
            self.elect_without(*minority)
            self.order(self.others(*minority)[0], sql, "--db", database)
        with self.nodes.lost_commit(minority[0], self.rng, lambda: self.separate(self.links.stall, *minority), overtake):
            yield
            self.links.heal()

    def slow_links(self):
        self.links.delay_s = self.rng.uniform(0.005, 0.1)
        yield
        self.links.delay_s = DELAY_S

    # Lost data and snapshots

    def wait_for_follower(self, index):
        """/changes promises only the log that some node still has. So its client must not lag when that log goes."""
        if self.follower:
            wait_until(lambda: self.follower.position >= index, f"the client of /changes to reach entry {index}", 2 * PATIENCE)

    def sync_points(self, nodes):
        """A leader measures the log from one sync point to another."""
        for node in nodes:
            self.order(node, "SELECT hql_barrier(), hql_snapshot()")

    def grow_log(self, nodes, mib):
        """Grows the log of `nodes`, but not their databases."""
        node, marks = self.nodes.leader(nodes), []
        self.sync_points(nodes)
        for _ in range(mib // LOG_STEP_MIB):
            marks.append(int(self.order(node, "SELECT hql_last_index()")))
            if len(marks) >= 3:
                self.wait_for_follower(marks[-3])
            self.order(node, WRITE_BALLAST, "--db", "ballast.db")
        self.sync_points(nodes)

    def wiped_victim(self):
        self.nodes.wait_redundant()
        self.wait_for_follower(self.rebuilt_at)
        node = self.victim()
        node.wipe()
        return node

    def caught_up(self, node, effect, snapshots_before=0):
        self.rebuilt_at = int(self.order(node, "SELECT hql_barrier()"))
        self.report.counts[effect] += max(0, self.snapshots(node) - snapshots_before)  # a restart forgets the events

    def snapshots(self, node):
        return int(self.order(node, SNAPSHOT_INSTALLED))

    def wipe(self):
        node = self.wiped_victim()
        self.grow_log(self.others(node), WIPED_LOG_MIB)
        node.start()
        yield
        self.nodes.wait_redundant()
        self.caught_up(node, TO_WIPED)

    def interrupt_snapshot(self):
        """A wiped node dies when its databases are in place, and resumes under plain readers."""
        node = self.wiped_victim()
        other = self.others(node)[0]
        self.grow_log(self.others(node), WIPED_LOG_MIB)
        obstacle = os.path.join(node.server.data_dir, "shared")  # the shared state is saved after the databases
        os.mkdir(node.server.data_dir, 0o700)
        os.symlink("missing", obstacle)
        node.start()
        wait_until(lambda: obstacle in node.status().get("last_error", ""), f"the installation on node {node.id} to fail")
        node.kill_all()
        os.remove(obstacle)
        accounts = plain_readers.PlainReader(node.server.file(plain_readers.DATABASE), plain_readers.check_accounts, self.report)
        readers = [accounts, *(plain_readers.PlainReader(path, plain_readers.check_structure, self.report)
                               for path in glob.glob(node.server.file("*.db")) if path != accounts.path)]
        node.start()
        yield
        self.nodes.wait_redundant()
        euro = self.clock.now()
        self.order(other, f"UPDATE small SET euro = {euro}", "--db", plain_readers.DATABASE)
        self.caught_up(node, TO_WIPED)
        node.server.run("shell", plain_readers.DATABASE, "PRAGMA wal_checkpoint", check=False)
        accounts.await_value(euro)
        for reader in readers:
            reader.stop()

    def fall_behind(self):
        """The applications of this node keep their connections while it installs a snapshot."""
        self.wait_for_follower(self.rebuilt_at)
        node = self.victim()
        before = self.snapshots(node)
        self.separate(self.links.cut, node)
        self.grow_log(self.others(node), BEHIND_LOG_MIB)
        yield
        self.links.heal()
        self.caught_up(node, TO_RUNNING, before)

    # Members

    def order(self, node, sql, *words):
        """Repeats an idempotent statement while there is no leader or its outcome is unknown."""
        deadline = time.monotonic() + 2 * PATIENCE
        while (done := node.server.run("exec", *words, sql, check=False)).returncode != 0:
            documented = any(name in done.stderr for name in self.TRANSIENT_ERRORS)
            assert documented and time.monotonic() < deadline, f"{sql} on node {node.id}: {done.stderr}"
        return done.stdout

    def wait_role(self, node, role):
        def roles():
            return {member["id"]: member["role"] for member in self.nodes.leader().status().get("members", [])}
        wait_until(lambda: (seen := roles()) and seen.get(node.id) == role, f"node {node.id} to have the role {role}")

    def transfer_leader(self):
        self.nodes.wait_redundant()
        node = self.rng.choice(self.others(self.nodes.leader()))
        self.order(node, f"SELECT hql_transfer_leader({node.id})")
        yield

    def demote(self):
        self.nodes.wait_redundant()
        node = self.victim()
        self.order(node, f"SELECT hql_member_demote({node.id})")
        self.wait_role(node, "learner")
        yield
        self.order(node, f"SELECT hql_member_promote({node.id})")
        self.nodes.wait_redundant()

    def replace_member(self):
        """An operator retires a machine, and later adds an empty one."""
        node = self.wiped_victim()
        other = self.rng.choice(self.others(node))
        self.nodes.leader()
        self.order(other, f"SELECT hql_member_remove({node.id})")
        self.wait_role(node, None)
        yield
        node.start()
        self.order(other, f"SELECT hql_member_add({node.id}, '127.0.0.1:{node.raft_port}', '127.0.0.1:{node.api_port}')")
        self.nodes.wait_redundant()
        self.caught_up(node, TO_WIPED)
