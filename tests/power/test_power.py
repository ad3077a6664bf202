"""Power cuts under real processes (R8, R9, R13): each node's data directory is on a disk that forgets what no flush has covered (disk.py). Clients
write numbered rows and this program notes which were acknowledged; after the cut and a restart each of them is there once, the databases are
whole, and the nodes have the same.

Only root may mount: skipped with the reason where that is not permitted. HQL_SEED repeats what is drawn, though not when the processes run.
HQL_PIPELINE sets the key `pipeline` in all scenes.
"""
import json
import os
import random
import sys
import tempfile
import threading

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "cluster"))
from disk import PROGRAM, Disk  # noqa: E402
from group_commit import Applications  # noqa: E402
from harness import BUILD, Cluster, host_environment, named, new_seed, prepared, read_plain, scaled, scenes, wait_until  # noqa: E402
from harness.hosts import Python, Refused, skip  # noqa: E402
from harness.own_namespaces import own_namespaces  # noqa: E402
from harness.small_disk import skip_without_mount  # noqa: E402
from harness.steady_writer import SHORT_LOGS, floor_of  # noqa: E402

CUTS = scaled(8, 40, 40)
GROUP_CUTS = scaled(1, 10, 10)
REPEATS = scaled(1, 25, 250)  # with new disks: with all its rows a scene would get slower and slower
DISK_SIZE = 1 << 30  # sparse; clusters keep their whole log
SMALL = {"wal_size": "256KiB", "wal_file_max": "1MiB"}  # segments end and checkpoints run within seconds
SETTINGS = "".join(f'{key} = "{value}"\n' for key, value in SMALL.items())
TABLES = ("CREATE TABLE t(number INTEGER, bytes BLOB)",  # no key: a row that is applied twice is seen
          "CREATE TABLE total(rows INTEGER, numbers INTEGER)",
          "INSERT INTO total VALUES (0, 0)",
          "CREATE TRIGGER counts AFTER INSERT ON t BEGIN UPDATE total SET rows = rows + 1, numbers = numbers + new.number; END")
INSERT = "INSERT INTO t VALUES (?1, randomblob(?2))"


def draw(scene):
    seed = new_seed()
    print(f"HQL_SEED={seed} {scene}", flush=True)
    return random.Random(seed)


class Lost(AssertionError):
    """An acknowledged row is missing, or a row is there that should not be."""


class Rows:
    """The numbers of all rows, and what their writers were told."""

    def __init__(self):
        self.mutex, self.last, self.acknowledged, self.unknown, self.refused = threading.Lock(), 0, set(), set(), {}

    def next(self):
        with self.mutex:
            self.last += 1
            self.unknown.add(self.last)  # until an answer comes
            return self.last

    def answered(self, number, refusal=None):
        with self.mutex:
            self.unknown.remove(number)
            if refusal is None:
                self.acknowledged.add(number)
            else:
                self.refused[number] = refusal

    def check(self, ask, who):
        """`ask` runs a query on one node and returns its rows."""
        there = [int(row[0]) for row in ask("SELECT number FROM t")]
        if missing := sorted(self.acknowledged - set(there)):
            raise Lost(f"{who}: {len(missing)} of {len(self.acknowledged)} acknowledged rows are missing: {missing[:20]}")
        if len(there) != len(set(there)):
            raise Lost(f"{who}: rows are there twice: {sorted(row for row in set(there) if there.count(row) > 1)[:20]}")
        if refused := sorted(set(there) - self.acknowledged - self.unknown):
            raise Lost(f"{who}: refused rows are there: {[(number, self.refused.get(number)) for number in refused[:20]]}")
        # In one snapshot: the last write of a killed client may still commit.
        sums = ask("SELECT * FROM total, (SELECT count(*), coalesce(sum(number), 0) FROM t)")[0]
        if sums[:2] != sums[2:]:
            raise Lost(f"{who}: a transaction is there in part: {sums[:2]}, not {sums[2:]}")
        whole = ask("PRAGMA integrity_check")
        if [list(row) for row in whole] != [["ok"]]:
            raise Lost(f"{who}: integrity_check: {whole[:5]}")


class Node:
    """A node with its disk: a Python program that is an embedded one, or one of a cluster (`server`) with a Python program that writes through it."""

    def __init__(self, folder, chance, server=None):
        self.folder, self.chance, self.server = folder, chance, server
        self.program, self.client, self.env = None, None, None
        self.sizes = (10, 100, 1000, 20000)
        self.data = server.data_dir if server else os.path.join(folder, "data")
        self.disk = Disk(self.data, DISK_SIZE, chance)

    def power_on(self):
        self.disk.on()
        if self.server:
            self.server.start()
        self.program = Python(self.folder, os.path.join(self.folder, "programs.err"), self.env)

    def start(self):
        """Returns when the files have what the node knew to be committed."""
        if self.server:
            self.program.ask("SELECT hql_remote(?)", "unix:" + self.data)
        else:
            self.program.ask("SELECT hql_start(?)", self.config())
            self.program.open("own", "file:hiqlite.db?vfs=hiqlite")

    def config(self):
        return json.dumps({"data_dir": self.data, **SMALL})

    def cut_while_it_starts(self):
        self.program.send(json.dumps({"on": "", "sql": "SELECT hql_start(?)", "parameters": [self.config()]}))
        self.disk.cut(self.chance.randrange(6))

    def read(self, sql):
        try:
            return [line.split("|") for line in read_plain(os.path.join(self.data, "db", "hiqlite.db"), sql)]
        except AssertionError as error:
            raise Lost(str(error)) from error

    def write(self, rows):
        self.client = threading.Thread(target=self.write_rows, args=[rows], daemon=True)
        self.client.start()

    def write_rows(self, rows):
        """Until the program is killed."""
        ways = [("", f"SELECT hql_execute('{INSERT}', ?, ?)")] + ([] if self.server else [("own", INSERT)])
        while True:
            number = rows.next()
            on, sql = self.chance.choice(ways)
            try:
                self.program.ask(sql, number, self.chance.choice(self.sizes), on=on)
                rows.answered(number)
            except Refused as refused:
                if "HQL_COMMITTED" in str(refused):  # the disk failed after the sync of the log
                    rows.answered(number)
                elif "HQL_UNKNOWN_OUTCOME" not in str(refused):
                    rows.answered(number, f"{sql}: {refused}")
            except (AssertionError, OSError):
                return
            if self.chance.random() < 0.3:
                self.disk.write_back()

    def stop_writing(self):
        self.program.kill()
        self.client.join()
        self.program = None

    def power_off(self):
        """After a cut, or at the end of a test, also when it is off already. Says what became of the last writes."""
        if self.disk.program is None:
            return ""
        processes = [each for each in (self.program, self.server) if each and each.process]
        crashed = [each.process.returncode for each in processes if each.process.poll()]
        for each in processes:
            each.process.kill()
        self.disk.fail()
        for each in processes:
            each.kill()
        if self.client:
            self.client.join()
        fate = self.disk.off()
        assert not crashed, f"a process of {self.data} ended by itself with {crashed}"
        return fate


def embedded_node(workspace, env=None):
    """Cut while it writes, and now and then while it starts. `env`: of its program from the second start on."""
    node, rows = Node(workspace.path, draw("embedded_node")), Rows()
    try:
        for cut in range(CUTS + 1):
            node.power_on()
            try:
                node.start()
            except Refused as refused:
                raise Lost(f"no start after cut {cut}") from refused
            if cut == 0:
                for sql in TABLES:
                    node.program.ask(sql, on="own")
            rows.check(node.read, f"after cut {cut}")
            if cut == CUTS:
                break
            node.write(rows)
            node.disk.cut(node.chance.randrange(200))
            if node.chance.random() < 0.4:  # the node lives to see that its disk fails (R13)
                seen = rows.last
                node.disk.fail()
                wait_until(lambda: rows.last > seen, "an answer to the write that met the failed disk")
            print(f"cut {cut + 1}: {node.power_off()}; {len(rows.acknowledged)} rows acknowledged", flush=True)
            node.env = env
            while node.chance.random() < 0.3:
                node.power_on()
                node.cut_while_it_starts()
                print(f"cut while it starts: {node.power_off()}", flush=True)
        assert node.program.end() == 0
    finally:
        node.power_off()


def node_that_does_not_sync(workspace):
    """The canary: the same, but the node's syncs do nothing."""
    env = host_environment(HQL_LOG_LEVEL="error", HQL_NO_DEEPBIND="1")
    env["LD_PRELOAD"] = " ".join([*env.get("LD_PRELOAD", "").split(), os.path.join(BUILD, "lib", "no_sync.so")])
    try:
        embedded_node(workspace, env)
    except Lost as noticed:
        print(f"noticed: {noticed} {noticed.__cause__ or ''}", flush=True)
        return
    raise AssertionError("a node that never syncs lost nothing: this test does not see what syncs do")


def begin_three(workspace, scene):
    cluster, chance = Cluster(workspace, 3, SETTINGS), draw(scene)
    return cluster, [Node(workspace.path, chance, server) for server in cluster.servers], chance


def check_three(cluster, nodes, rows, when):
    cluster.wait_healthy()
    cluster.leader().execute("SELECT 1 FROM total")  # after it the leader has applied all that was committed; and then the others have it
    cluster.wait_equal()
    for node in nodes:
        rows.check(node.read, f"node {node.server.node_id} {when}")


def three_nodes_at_once(workspace, sizes=None):
    (cluster, nodes, chance), rows = begin_three(workspace, "three_nodes_at_once"), Rows()
    cuts = scaled(2, 6, 6) if sizes else scaled(2, 20, 20)
    nodes[0].sizes = sizes or nodes[0].sizes
    try:
        for cut in range(cuts + 1):
            for node in nodes:
                node.power_on()
            cluster.wait_healthy()
            for node in nodes:
                node.start()
            if cut == 0:
                for sql in TABLES:
                    cluster.leader().execute(sql)
            check_three(cluster, nodes, rows, f"after cut {cut}")
            if cut == cuts:
                break
            for node in nodes:
                node.write(rows)
            chance.choice(nodes).disk.cut(chance.randrange(200))
            for node in nodes:
                node.disk.cut()
            for node in nodes:
                print(f"cut {cut + 1}, node {node.server.node_id}: {node.power_off()}; {len(rows.acknowledged)} rows acknowledged", flush=True)
        cluster.stop()
    finally:
        for node in nodes:
            node.power_off()


def large_transactions(workspace):
    """Chains (R15): the cuts meet staged frames, and checkpoints in steps."""
    three_nodes_at_once(workspace, sizes=(2_500_000, 7_000_000))


def one_of_three(workspace):
    """Again and again, any of them, while the others write on."""
    (cluster, nodes, chance), rows = begin_three(workspace, "one_of_three"), Rows()
    try:
        for node in nodes:
            node.power_on()
        cluster.wait_healthy()
        for sql in TABLES:
            cluster.leader().execute(sql)
        for node in nodes:
            node.start()
            node.write(rows)
        for cut in range(scaled(5, 40, 40)):
            node = chance.choice(nodes)
            node.disk.cut(chance.randrange(200))
            print(f"cut {cut + 1}, node {node.server.node_id}: {node.power_off()}; {len(rows.acknowledged)} rows acknowledged", flush=True)
            enough = len(rows.acknowledged) + 20
            node.power_on()
            node.start()
            node.write(rows)
            wait_until(lambda: len(rows.acknowledged) > enough, "20 more rows")
        for node in nodes:
            node.stop_writing()
        check_three(cluster, nodes, rows, "at the end")
        cluster.stop()
    finally:
        for node in nodes:
            node.power_off()


def snapshot_receiver(workspace):
    """Cuts at ever later moments of a snapshot with new databases, until it is installed."""
    cluster, chance = Cluster(workspace, 3, SHORT_LOGS), draw("snapshot_receiver")
    server = cluster.servers[2]
    node = Node(workspace.path, chance, server)
    names = [f"t{number}.db" for number in range(8)]
    try:
        for other in cluster.servers[:2]:
            other.start()
        node.power_on()
        cluster.wait_healthy()
        node.disk.cut()
        node.power_off()
        leader = cluster.leader()
        end = leader.status()["commit_index"]
        for name in names:
            leader.execute(f"CREATE TABLE t AS SELECT randomblob({5_000_000 if name == names[1] else 300_000})", db=name)
        wait_until(lambda: floor_of(leader) > end, "log compaction")
        leader.execute("SELECT hql_snapshot()")
        writes = 0
        while "snapshot installed" not in server.tail():
            node.power_on()
            wait_until(lambda: server.status()["state"] in ("copying", "healthy"), "the transfer")
            if floor_of(server) > end:
                node.disk.cut()
                node.power_off()
                break
            writes += chance.randrange(1, 12)
            node.disk.cut(writes)
            print(f"cut after {writes}: {node.power_off()}", flush=True)
        node.power_on()
        cluster.wait_healthy()
        for name in names:
            cluster.wait_equal(name)
            assert read_plain(server.file(name), "PRAGMA integrity_check") == ["ok"]
        assert not [name for name in os.listdir(server.file("")) if "set-aside" in name]
    finally:
        node.power_off()
        cluster.kill()


def group_commit(workspace, pipeline):
    """All three at once, under concurrent plain SQL of threads and attached processes."""
    seed, pipeline = new_seed(), os.environ.get("HQL_PIPELINE", pipeline)
    print(f"HQL_SEED={seed} HQL_PIPELINE={pipeline} group_commit", flush=True)
    cluster, chance = Cluster(workspace, 3, SETTINGS + f'pipeline = "{pipeline}"\n'), random.Random(seed)
    disks, apps = [Disk(server.data_dir, DISK_SIZE, chance) for server in cluster.servers], Applications(cluster, seed)

    def power_off():
        wait = apps.kill()
        for disk in disks:
            disk.fail()
        wait()
        return [disk.off() for disk in disks]

    try:
        for cut in range(GROUP_CUTS + 1):
            for disk in disks:
                disk.on()
            apps.start()
            if cut == 0:
                apps.create_tables()
            if cut == GROUP_CUTS:
                break
            apps.write()
            for disk in disks:
                disk.write_back()
            chance.choice(disks).cut(chance.randrange(40))
            for disk in disks:
                disk.cut()
            print(f"cut {cut + 1}: {power_off()}", flush=True)
        apps.check()
    finally:
        power_off()


def group_commit_safe(workspace):
    group_commit(workspace, "safe")


def group_commit_full(workspace):
    group_commit(workspace, "full")


def skip_without_disks():
    """Else this process goes on in its own namespaces."""
    skip_without_mount()
    if not os.path.exists(PROGRAM):
        skip("built without libfuse3-dev, so there is no disk to cut", "fuse")
    for device in ("/dev/fuse", "/dev/loop-control"):
        if not os.path.exists(device):
            skip(f"this machine has no {device}, so there is no disk to cut", "fuse")
    try:
        own_namespaces()
        with tempfile.TemporaryDirectory() as folder:
            Disk(os.path.join(folder, "disk"), 32 << 20, random).on().off()
    except (OSError, AssertionError) as error:
        skip(f"ext4 on a loop device on FUSE cannot be mounted here: {error}", "mount")


def on_disks(*listed):
    return [named(f"{scene.__name__}_{count}" if count else scene.__name__, scene)
            for count in range(REPEATS) for scene in prepared(skip_without_disks, *listed)]


SCENES = scenes(*on_disks(embedded_node),
                slow=on_disks(three_nodes_at_once, large_transactions, one_of_three, node_that_does_not_sync),
                soak=on_disks(snapshot_receiver),
                outside=on_disks(group_commit_safe, group_commit_full))
