"""Machines as network namespaces on one bridge, inside a namespace of the test."""
import contextlib
import os
import signal
import subprocess

from harness.own_namespaces import own_namespaces
from skips import skip


def shell(script):
    subprocess.run(["sh", "-ec", script], check=True)


def make_lan():
    """From here on the test has the address 10.7.0.254."""
    try:
        own_namespaces(network=True)
    except OSError as error:
        skip(f"no private namespace: {error}")
    shell("ip link set lo up; ip link add lan type bridge; ip addr add 10.7.0.254/16 dev lan; ip link set lan up")


class Network:
    """The network of one machine. `inside` are the words before a command that runs there."""

    def __init__(self, name, address):
        self.name, self.address = name, address
        self.holder = subprocess.Popen(["unshare", "--net", "sh", "-c", "echo; exec cat"], stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self.holder.stdout.readline()
        self.inside = ["nsenter", "-t", str(self.holder.pid), "-n"]
        shell(f"ip link add {name} type veth peer name eth0 netns {self.holder.pid}; ip link set {name} master lan up")
        self.ip("link set lo up", f"addr add {address}/16 dev eth0", "link set eth0 up")

    def ip(self, *commands):
        shell(";".join(" ".join([*self.inside, "ip", command]) for command in commands))

    def readdress(self, address):
        self.address = address
        self.ip("addr flush dev eth0", f"addr add {address}/16 dev eth0")

    def plug(self, is_in):
        shell(f"ip link set {self.name} {'up' if is_in else 'down'}")

    def kill_processes(self):
        """Until none is left: a process may start another meanwhile."""
        network, has_found = os.readlink(f"/proc/{self.holder.pid}/ns/net"), True
        while has_found:
            has_found = False
            for pid in map(int, filter(str.isdigit, os.listdir("/proc"))):
                with contextlib.suppress(OSError):
                    if pid != self.holder.pid and os.readlink(f"/proc/{pid}/ns/net") == network:
                        os.kill(pid, signal.SIGKILL)
                        has_found = True
