"""Read leases (ARCHITECTURE 8): who holds one and for how long, and that reads at the level `current` stay fresh when its holder fails."""
import os
import random
import signal
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from far_reader import SELECT, UPDATE, begin_read, events, hold_lease, lease, read, send, status, three_nodes  # noqa: E402
from harness import new_seed, read_proc, scaled, scenes, wait_until  # noqa: E402
from harness.hosts import Refused  # noqa: E402
from skips import skip  # noqa: E402

ROUNDS = scaled(2, 60, 600)
# Moves a Python program into a new time namespace, whose clocks differ by so many seconds.
SHIFT_CLOCKS = """
import ctypes, os
libc, CLONE_NEWTIME = ctypes.CDLL(None, use_errno=True), 0x80
assert libc.unshare(CLONE_NEWTIME) == 0, os.strerror(ctypes.get_errno())
with open("/proc/self/timens_offsets", "w") as offsets:
    offsets.write("monotonic {0} 0\\nboottime {0} 0\\n")
assert libc.setns(os.open("/proc/self/ns/time_for_children", os.O_RDONLY), CLONE_NEWTIME) == 0, os.strerror(ctypes.get_errno())
""".format


def check_fresh(nodes, *readers):
    for reader in readers * ROUNDS:
        assert nodes.write() == read(reader)


def check_needs_no_message(nodes, reader):
    """A renewal or a heartbeat may arrive during any one read."""
    hold_lease(reader)
    silent = []

    def count_silent_reads():
        silent.extend(filter(None, (nodes.is_read_without_a_message(lambda: read(reader)) for _ in range(50))))
        return len(silent) >= 100 * ROUNDS
    wait_until(count_silent_reads, "reads without a message")


def reads_with_a_lease_need_no_message(workspace):
    with three_nodes(workspace, owners=(3,)) as nodes:
        for reader in (nodes.owners[3], nodes.attach(nodes.far)):
            check_needs_no_message(nodes, reader)
        control = nodes.attach(nodes.far, "linearizable")
        assert not any(nodes.is_read_without_a_message(lambda: read(control)) for _ in range(10))


def lease_only_while_it_is_used(workspace):
    with three_nodes(workspace, owners=(1, 2, 3)) as nodes:
        def states():
            """While all nodes write, and read at other levels."""
            seen = set()
            for program in [*nodes.owners.values()] * 3:
                program.ask(UPDATE, nodes.next(), on="local")
                program.ask("SELECT hql_barrier(), n FROM t", on="local")
                seen |= {(node, lease(each)) for node, each in nodes.owners.items()}
            return seen
        idle = {(node, "idle") for node in nodes.owners}
        wait_until(lambda: all(status(owner)["cluster_format"] == 3 for owner in nodes.owners.values()), "format 3")
        assert states() == idle
        hold_lease(nodes.owners[3])
        assert {(node, state) for node, state in states() if node != 3} < idle
        wait_until(lambda: states() == idle, "the lease to end")


def paused_holder(workspace):
    """The write is answered while the holder stands still. The read is the first thing that the holder does afterwards."""
    with three_nodes(workspace, owners=(3,)) as nodes:
        holder = nodes.owners[3]
        for _ in range(ROUNDS):
            hold_lease(holder)
            holder.process.send_signal(signal.SIGSTOP)
            wait_until(lambda: ") T " in read_proc(f"/proc/{holder.process.pid}/stat"), "the holder to stand still")
            nodes.write()
            send(holder, SELECT, on="fresh")
            holder.process.send_signal(signal.SIGCONT)
            assert holder.take_answer() == [[nodes.n]]


def check_read_waits(nodes, reader, fault, repair):
    """The reader has learned of a lease just before the fault. It begins to read before the repair."""
    hold_lease(reader)
    read(reader)
    fault()
    nodes.write()
    begin_read(reader)
    repair()
    assert reader.take_answer() == [[nodes.n]]


def owner_fails_under_an_attached_reader(workspace):
    with three_nodes(workspace) as nodes:
        reader = nodes.attach(nodes.far)
        for _ in range(ROUNDS):
            check_read_waits(nodes, reader, nodes.far.pause, nodes.far.go_on)
            check_read_waits(nodes, reader, nodes.far.kill, lambda: nodes.restart(nodes.far))
            check_read_waits(nodes, reader, lambda: nodes.links.stall([3], [1, 2]), nodes.links.heal)


def read_without_an_owner_is_busy(workspace):
    with three_nodes(workspace, "commit_timeout_ms = 3000\n", environments={3: {"HQL_COMMIT_TIMEOUT_MS": "3000"}}) as nodes:
        reader = nodes.attach(nodes.far)
        hold_lease(reader)
        reader.ask("PRAGMA busy_timeout = 0", on="fresh")
        nodes.far.kill()
        nodes.write()
        try:
            answer = str(read(reader))
        except Refused as error:
            answer = str(error)
        assert "database is locked" in answer and "hiqlite serve" in answer, answer


def reader_in_another_time_namespace(workspace):
    """A reader that took the end of the lease from its owner's clock would trust it for too long, or never."""
    tried = subprocess.run(["/usr/bin/python3", "-c", SHIFT_CLOCKS(1)], capture_output=True, text=True, check=False)
    if tried.returncode != 0:
        skip(f"this process cannot make a time namespace: {tried.stderr.splitlines()[-1]}", "timens")
    with three_nodes(workspace) as nodes:
        for shift_s in (-int(float(read_proc("/proc/uptime").split()[0]) / 2), 100000):
            reader = nodes.attach(nodes.far, before=SHIFT_CLOCKS(shift_s))
            assert os.readlink(f"/proc/{reader.process.pid}/ns/time") != os.readlink("/proc/self/ns/time")
            check_needs_no_message(nodes, reader)
            check_fresh(nodes, reader)
            check_read_waits(nodes, reader, nodes.far.pause, nodes.far.go_on)


def holder_with_a_damaged_database(workspace):
    """A page rots on the holder, and the next write to it stops the database there until it is repaired."""
    with three_nodes(workspace, "scrub_interval_ms = 0\n", owners=(3,)) as nodes:
        owner, text = nodes.owners[3], "a text that rots"
        nodes.writer.ask("SELECT hql_batch(?)", f"ALTER TABLE t ADD v; UPDATE t SET v = '{text}'")
        repairs = "SELECT count(*) FROM hql_events WHERE text LIKE 'the database is repaired%'"
        for count, reader in enumerate([owner, nodes.attach(nodes.far)] * scaled(1, 10, 20), 1):
            hold_lease(reader)
            nodes.far.rot(text.encode())
            check_fresh(nodes, reader)
            wait_until(lambda count=count: owner.ask(repairs) == [[count]], "the repair")


def learner_asks_for_each_read(workspace):
    """It was a holder before."""
    with three_nodes(workspace, owners=(3,)) as nodes:
        readers = (nodes.owners[3], nodes.attach(nodes.far))
        hold_lease(readers[1])
        nodes.writer.ask("SELECT hql_member_demote(3)")
        check_fresh(nodes, *readers)
        wait_until(lambda: lease(readers[0]) == "unavailable", "the lease to end")
        check_fresh(nodes, *readers)
        for reader in readers:
            assert not nodes.is_read_without_a_message(lambda reader=reader: read(reader))
        nodes.writer.ask("SELECT hql_member_promote(3)")
        hold_lease(readers[0])
        check_fresh(nodes, *readers)


def voter_too_distant_for_a_lease(workspace):
    """Its reads are fresh all the same, and transactions of the level `local` that do not overlap are never "locked"."""
    seed = new_seed()
    print(f"seed {seed}")
    dice = random.Random(seed)
    with three_nodes(workspace, owners=(3,)) as nodes:
        nodes.links.farther_s = {3: 0.03}
        distant, near = (nodes.owners[3], nodes.attach(nodes.far)), (nodes.writer, nodes.attach(nodes.near))
        check_fresh(nodes, *distant)
        wait_until(lambda: read(distant[0]) and lease(distant[0]) == "slow", "the status to say why there is no lease")
        for program in (*distant, *near):
            program.ask("PRAGMA busy_timeout = 0", on="local")
        for programs in (near, distant) * 2 * ROUNDS:
            program = dice.choice(programs)
            program.ask("BEGIN", on="local")
            assert read(program, "local") == nodes.n
            program.ask(UPDATE, nodes.next(), on="local")
            program.ask("COMMIT", on="local")
            assert lease(distant[0]) != "held"


def slow_disk_gives_up_its_lease(workspace):
    """It gets a lease whenever nobody writes, and then cannot keep up. After a few lapses it pauses, and says so."""
    with three_nodes(workspace) as nodes:
        nodes.restart(nodes.far, HQL_FAULT="wal.sync:delay_ms=120")
        reader = nodes.attach(nodes.far)

        def gives_up():
            hold_lease(reader)
            assert nodes.write() == read(reader)
            return events(reader, "read_lease")
        assert "gives up its read lease" in wait_until(gives_up, "the event")[0]
        wait_until(lambda: nodes.write() and lease(reader) == "slow", "the status to say so")
        check_fresh(nodes, reader)


def wal_stays_bounded_beside_holders(workspace):
    """A writer keeps its read lock until its answer, which now comes a round trip later. The WAL must restart all the same."""
    limit, row_size = 1 << 20, 100000
    with three_nodes(workspace, f"wal_file_max = {limit}\n", owners=(1, 2, 3)) as nodes:
        nodes.writer.ask("ALTER TABLE t ADD v", on="local")
        writers = [(1, nodes.writer), (2, nodes.attach(nodes.near))]
        nodes.links.farther_s, nodes.links.delay_s = {}, 0.01
        for node, writer in writers:
            for _ in range(scaled(1, 20, 200)):
                for holder in (program for other, program in nodes.owners.items() if other != node):
                    hold_lease(holder)
                for _ in range(4 * limit // row_size):
                    writer.ask("UPDATE t SET v = randomblob(?)", row_size, on="local")
                    sizes = [os.path.getsize(server.file() + "-wal") for server in nodes.cluster.servers]
                    assert max(sizes) <= 2 * limit, f"node {node} writes: {sizes}"


SCENES = scenes(paused_holder, read_without_an_owner_is_busy,
                slow=(reads_with_a_lease_need_no_message, lease_only_while_it_is_used, owner_fails_under_an_attached_reader,
                      reader_in_another_time_namespace, holder_with_a_damaged_database, voter_too_distant_for_a_lease, slow_disk_gives_up_its_lease,
                      wal_stays_bounded_beside_holders, learner_asks_for_each_read))
