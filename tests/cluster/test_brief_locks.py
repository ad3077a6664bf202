"""The life of a --singleton or of hql_lock() does not hang on a disk. There are still never two holders."""
import signal

from brief_stage import Stage, ask, is_running, last_for
from harness import STEADY, named, scenes, wait_until
from harness.members import newcomer

LEASE_S = 6
OVER_LEASE_S = LEASE_S + 2
SHORT_SESSIONS = STEADY + f"session_timeout_ms = {LEASE_S * 1000}\n"
# All nodes are on one machine, so flock(1) shows whether two programs overlap. The program echoes its input.
WORKER = 'exec 9>../flock; flock -n 9 || echo overlap 0 >> ../starts; echo "$0 $$" >> ../starts; exec cat'


class Singleton:
    """It runs on `server`. Another launcher stands by on the node `standby`."""

    def __init__(self, stage, server, standby=None):
        self.stage, self.server = stage, server
        self.launcher = self.launch(server, "first")
        self.pid = int(wait_until(self.starts, "the singleton to start")[0][1])
        if standby:
            self.launch(standby, "standby")
            stage.machines[standby].wait_for_log("standing by")

    def launch(self, server, name):
        return self.stage.machines[server].start("sh", "-c", WORKER, name, options=["--singleton", "job", "--lease-ms", str(LEASE_S * 1000)])

    def starts(self):
        return [line.split() for line in self.stage.machines[self.server].lines("../starts")]

    def runs_on(self):
        last_for(LEASE_S / 3)  # the end of a fault may end it too
        assert is_running(self.pid) and self.starts() == [["first", str(self.pid)]]
        assert ask(self.launcher, "alive") == "alive"

    def is_replaced(self):
        wait_until(lambda: len(self.starts()) > 1, "the standby to start")
        assert [name for name, _ in self.starts()] == ["first", "standby"]


class Lock:
    def __init__(self, stage, server, rival):
        self.holder, self.rival = stage.program(server), stage.program(rival)
        self.token = int(ask(self.holder, "SELECT hql_lock('job', 600000)").strip("[(,)]"))

    def is_held(self):
        assert ask(self.rival, "SELECT hql_try_lock('job')") == "[(None,)]"
        assert ask(self.holder, f"SELECT hql_lock_check('job', {self.token})") == "[(1,)]"


def holders_survive_disk_stall(whose, workspace):
    with Stage(workspace, SHORT_SESSIONS, links=None) as stage:
        own = stage.leader if whose == "own_leading" else stage.followers[0]
        singleton, lock = Singleton(stage, own, stage.followers[1]), Lock(stage, own, stage.followers[1])
        with stage.stalled_disks({"leaders": [stage.leader], "every": stage.servers}.get(whose, [own])):
            last_for(OVER_LEASE_S)
        singleton.runs_on()
        lock.is_held()


def singleton_starts_with_slow_syncs(workspace):
    """Three commits would outlast its lease."""
    with Stage(workspace, links=None) as stage:
        stage.disks.delay(stage.servers, 0.4 * LEASE_S)
        Singleton(stage, stage.followers[0]).runs_on()


def idle_holders_add_no_log_entry(workspace):
    with Stage(workspace, SHORT_SESSIONS, links=None) as stage:
        singleton, lock = Singleton(stage, *stage.followers), Lock(stage, *stage.followers)
        last_for(OVER_LEASE_S)  # the session of the standby's attempt expires, which is an entry
        singleton.runs_on()
        index = stage.leader.status()["commit_index"]
        last_for(LEASE_S)
        singleton.runs_on()
        assert stage.leader.status()["commit_index"] == index
        lock.is_held()


def reads_go_on_with_stalled_disk(workspace):
    """Nobody writes. A renewal in the log would be an entry that the reader's node cannot apply."""
    with Stage(workspace, links=None) as stage:
        singleton = Singleton(stage, stage.followers[1])
        for server in stage.followers[0], stage.leader:
            reader = stage.program(server)
            stage.machines[server].hiqlite("exec", "SELECT hql_barrier()")
            with stage.disks.stalled([server]):
                for _ in range(4):
                    last_for(LEASE_S / 8)
                    assert ask(reader, "SELECT count(*) FROM t") == "[(0,)]"
        singleton.runs_on()


def cut_off_singleton_is_replaced(role, workspace):
    with Stage(workspace) as stage:
        singleton = Singleton(stage, stage.leader if role == "leader" else stage.followers[0], stage.followers[1])
        stage.links.stall(*stage.apart(singleton.server))
        singleton.is_replaced()


def only_voter_keeps_singleton(what, workspace):
    with Stage(workspace, count=1, links=None) as stage:
        singleton = Singleton(stage, stage.leader, stage.leader)
        paused = stage.leader.process if what == "node" else singleton.launcher
        paused.send_signal(signal.SIGSTOP)
        last_for(OVER_LEASE_S)
        paused.send_signal(signal.SIGCONT)
        singleton.runs_on()
        singleton.launcher.kill()
        singleton.is_replaced()


def second_voter_brings_the_lease_back(workspace):
    with Stage(workspace, count=1, links=None) as stage:
        singleton = Singleton(stage, stage.leader)
        singleton.launcher.send_signal(signal.SIGSTOP)  # so its program has no timer
        newcomer(stage.cluster, 2).start(command=("join", stage.leader.status()["raft_addr"]))
        wait_until(lambda: "the second voter waits" in stage.leader.tail(), "the promotion to wait for the launcher")
        assert stage.leader.status()["quorum"]["voters"] == 1
        singleton.launcher.send_signal(signal.SIGCONT)
        wait_until(lambda: stage.leader.status()["quorum"]["voters"] == 2, "a second voter")
        singleton.runs_on()
        stage.leader.pause()
        wait_until(lambda: not is_running(singleton.pid), "the program to end")
        stage.machines[stage.leader].wait_for_log("its node did not answer")
        stage.leader.go_on()
        wait_until(lambda: len(singleton.starts()) > 1, "the program to start again")
        assert [name for name, _ in singleton.starts()] == ["first", "first"]


SCENES = scenes(slow=(
    *(named(f"holders_survive_stall_of_{whose}_disk", holders_survive_disk_stall, whose) for whose in ("own", "own_leading", "leaders", "every")),
    *(named(f"singleton_on_cut_off_{role}_is_replaced", cut_off_singleton_is_replaced, role) for role in ("follower", "leader")),
    *(named(f"only_voter_keeps_singleton_with_paused_{what}", only_voter_keeps_singleton, what) for what in ("node", "launcher")),
    singleton_starts_with_slow_syncs, idle_holders_add_no_log_entry, reads_go_on_with_stalled_disk, second_voter_brings_the_lease_back))
