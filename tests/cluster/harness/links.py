"""Links between the nodes of a cluster that a test can delay, and cut or stall one pair or one connection at a time.

Each node is reached through a door of its own: a proxy at the address that the configuration names, while the node listens beside it. The first
bytes of a connection say which node dials (docs/internals/formats.md, "Wire"), so the door knows which link it is.
"""
import collections
import contextlib
import queue
import re
import socket
import struct
import threading
import time

from harness import free_ports, wait_until

GREETING = 8 + 120  # frame header and greeting; the id of the dialler is at byte 16 of the greeting
CHANNELS = {1: "control", 2: "data"}  # by byte 11 of the greeting


def sleep_until(moment):
    time.sleep(max(0, moment - time.monotonic()))  # tidy: allow(sleep) the delay of a link


def pairs_between(groups):
    return {frozenset((a, b)) for group in groups for other in groups if other is not group for a in group for b in other}


class Connection:
    """One TCP connection between two nodes."""

    def __init__(self, pair, channel, sockets):
        self.pair, self.channel, self.sockets = pair, channel, sockets
        self.drops = False  # neither bytes nor a close get through
        self.abandoned = threading.Event()  # one of its ends is closed

    def shut_down(self, how=socket.SHUT_RDWR):
        for each in self.sockets:
            with contextlib.suppress(OSError):
                each.shutdown(how)

    def stall(self):
        """For good, as after a lost NAT entry. A new connection works."""
        self.drops = True

    def reset(self):
        """Both nodes get RST. The bytes on the way are lost."""
        self.drops = True
        for each in self.sockets:
            with contextlib.suppress(OSError):
                each.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        self.shut_down(socket.SHUT_RD)  # sends nothing, but wakes the threads that close the sockets


class Links:
    def __init__(self, cluster, delay_s=0):
        """Before the nodes start: changes their configurations. `delay_s` is for each way."""
        self.delay_s = delay_s
        self.farther_s = {}  # {node: what its links take longer, each way}
        self.bytes_to = collections.Counter()  # by node, counted before their delivery
        self.ports = []  # where the nodes listen
        self.greeting = None  # the last one that passed
        self.cut_pairs, self.open, self.lock, self.doors = set(), [], threading.Lock(), []
        self.stalled_pairs, self.healed = set(), threading.Condition(self.lock)
        self.deaf = None  # the node to which no bytes are delivered
        for behind, server in enumerate(cluster.servers, free_ports(len(cluster.servers))):
            with open(server.config, encoding="utf-8") as file:
                text = file.read()
            address = re.search(rf'"{server.node_id} 127\.0\.0\.1:(\d+) ', text)
            door = socket.create_server(("127.0.0.1", int(address[1])))
            with open(server.config, "w", encoding="utf-8") as file:
                file.write(f'listen_addr_raft = "127.0.0.1:{behind}"\n' + text)
            self.ports.append(behind)
            self.doors.append(door)
            threading.Thread(target=self.serve, args=(door, server.node_id, behind), daemon=True).start()

    def serve(self, door, node, behind):
        while True:
            try:
                outside, _ = door.accept()
            except OSError:
                return
            threading.Thread(target=self.connect, args=(outside, node, behind), daemon=True).start()

    def connect(self, outside, node, behind):
        try:
            greeting = b""
            while len(greeting) < GREETING:
                more = outside.recv(GREETING - len(greeting))
                if not more:
                    return outside.close()
                greeting += more
            self.greeting = greeting
            sleep_until(time.monotonic() + 3 * self.delay_s)  # SYN, its answer, and the greeting
            (dialler,) = struct.unpack_from("<Q", greeting, 8 + 16)
            pair = frozenset((node, dialler))
            inside = socket.create_connection(("127.0.0.1", behind))  # not under the lock: a flooded port may take seconds
            with self.lock:
                if pair in self.cut_pairs:
                    inside.close()
                    return outside.close()
                connection = Connection(pair, CHANNELS.get(greeting[8 + 11]), (outside, inside))
                self.open.append(connection)
        except OSError:
            return outside.close()
        back = threading.Thread(target=self.copy, args=(connection, dialler, inside, outside), daemon=True)
        back.start()
        self.copy(connection, node, outside, inside, greeting)
        back.join()
        with self.lock:
            self.open = [each for each in self.open if each is not connection]
        inside.close()
        return outside.close()

    def copy(self, connection, receiver, one, other, first=b""):
        on_the_way = queue.SimpleQueue()
        on_the_way.put((0, first))
        delivery = threading.Thread(target=self.deliver, args=(connection, receiver, on_the_way, other), daemon=True)
        delivery.start()
        try:
            while data := one.recv(65536):
                on_the_way.put((time.monotonic() + self.delay_s + sum(self.farther_s.get(node, 0) for node in connection.pair), data))
        except OSError:
            pass
        connection.abandoned.set()
        on_the_way.put(None)
        delivery.join()

    def wait_while_stalled(self, pair, receiver):
        with self.healed:
            self.healed.wait_for(lambda: pair not in self.stalled_pairs and receiver != self.deaf)

    def deliver(self, connection, receiver, on_the_way, other):
        try:
            other.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            for due, data in iter(on_the_way.get, None):
                sleep_until(due)
                self.wait_while_stalled(connection.pair, receiver)
                if connection.drops:
                    continue
                with self.lock:
                    self.bytes_to[receiver] += len(data)
                other.sendall(data)
        except OSError:
            pass
        self.wait_while_stalled(connection.pair, receiver)
        if not connection.drops:
            connection.shut_down()

    def connection(self, one, other, channel):
        """The "control" or "data" connection between two nodes, once there is exactly one that works."""
        def find():
            with self.lock:
                found = [each for each in self.open if (each.pair, each.channel) == ({one, other}, channel)
                         and not each.drops and not each.abandoned.is_set()]
            return len(found) == 1 and found[0]
        return wait_until(find, f"a {channel} connection between nodes {one} and {other}")

    def cut(self, *groups):
        """Nodes of different groups do not reach each other any more."""
        with self.lock:
            self.cut_pairs = pairs_between(groups)
            gone = [each for each in self.open if each.pair in self.cut_pairs]
            self.open = [each for each in self.open if each.pair not in self.cut_pairs]
        for connection in gone:
            connection.shut_down()

    def stall(self, *groups):
        """As cut(), but no connection is closed: the bytes arrive after heal(), as when a network drops packets for a while."""
        with self.lock:
            self.stalled_pairs = pairs_between(groups)

    def stall_to(self, node):
        """As stall(), in one direction: what `node` sends still arrives."""
        with self.lock:
            self.deaf = node

    def heal(self):
        with self.lock:
            self.cut_pairs, self.stalled_pairs, self.deaf = set(), set(), None
            self.healed.notify_all()

    def close(self):
        for door in self.doors:
            door.close()
