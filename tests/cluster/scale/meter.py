"""What a step of a life costs: wall time, CPU time, peak memory and peak disk space."""
import collections
import contextlib
import os
import stat
import time
from pathlib import Path

from harness import read_proc

MIB = 1 << 20
WALK_SHARE = 0.02  # of one core, for measuring the disk space


def time_of_day(moment=None):
    return time.strftime("%H:%M:%S", time.gmtime(moment))


def cpu_of(pid):
    return time.clock_gettime(~pid << 3 | 2)  # the clock as clock_getcpuclockid(3) makes it


def proc_field(pid, file, name):
    """0 if the process has ended."""
    with contextlib.suppress(PermissionError):
        return next((int(line.split()[1]) for line in read_proc(f"/proc/{pid}/{file}").splitlines() if line.startswith(name)), 0)
    return 0


def with_descendants(pid):
    return [pid, *(each for child in read_proc(f"/proc/{pid}/task/{pid}/children").split() for each in with_descendants(int(child)))]


def files_in(folder):
    with contextlib.suppress(FileNotFoundError, ProcessLookupError, PermissionError), os.scandir(folder) as entries:
        for entry in entries:
            with contextlib.suppress(FileNotFoundError):
                yield from files_in(entry.path) if entry.is_dir(follow_symlinks=False) else [entry.stat()]


def unlinked_files(pid):
    return [file for file in files_in(f"/proc/{pid}/fd") if stat.S_ISREG(file.st_mode) and file.st_nlink == 0]


def space_of(files):
    return sum({(file.st_dev, file.st_ino): file.st_blocks * 512 for file in files}.values())


class Meter:
    """Measures from its creation. Call sample() often, and before a node ends. The counters have the names of the nodes' folders as keys."""

    def __init__(self, name, folder, servers):
        self.name, self.folder, self.servers = name, folder, servers
        self.began = self.ended = time.time()
        self.node_cpu, self.memory, self.disk = collections.Counter(), collections.Counter(), collections.Counter()
        self.command = None  # the id of the process that runs now
        self.command_cpu = self.all_disk = self.file_count = self.next_walk = 0
        self.cpu_seen = {pid: cpu_of(pid) for pid in self.nodes().values()}
        self.io_seen = {}
        for pid in self.cpu_seen:
            Path(f"/proc/{pid}/clear_refs").write_text("5")  # resets VmHWM

    def nodes(self):
        return {os.path.basename(server.data_dir): server.process.pid for server in self.servers if server.alive()}

    def sample(self):
        self.ended = time.time()
        nodes, commands = self.nodes(), with_descendants(self.command) if self.command else []
        for name, pid in nodes.items():
            before, self.cpu_seen[pid] = self.cpu_seen.get(pid, 0), cpu_of(pid)
            self.node_cpu[name] += self.cpu_seen[pid] - before
            self.memory[name] = max(self.memory[name], proc_field(pid, "status", "VmHWM") << 10)
        for pid in [*nodes.values(), *commands]:
            self.io_seen[pid] = max(self.io_seen.get(pid, 0), proc_field(pid, "io", "rchar") + proc_field(pid, "io", "wchar"))
        if time.monotonic() >= self.next_walk:
            self.walk(nodes, commands)

    def walk(self, nodes, commands):
        began = time.thread_time()
        files = {each.name: list(files_in(each)) for each in Path(self.folder).iterdir() if each.is_dir()}
        for name, pid in [*nodes.items(), *(("command", pid) for pid in commands)]:
            files.setdefault(name, []).extend(unlinked_files(pid))
        self.disk |= collections.Counter({name: space_of(files[name]) for name in nodes})
        self.all_disk = max(self.all_disk, space_of(file for some in files.values() for file in some))
        self.file_count = sum(map(len, files.values()))
        self.next_walk = time.monotonic() + (time.thread_time() - began) / WALK_SHARE

    def finish(self):
        self.next_walk = 0
        self.sample()

    def cpu(self):
        return self.command_cpu + self.node_cpu.total()

    def __str__(self):
        def each(counter, unit, digits=0):
            return " / ".join(f"{counter[name] / unit:,.{digits}f}" for name in sorted(counter)) or "0"
        return (f"{self.ended - self.began:.1f} s; CPU: nodes {each(self.node_cpu, 1, 1)} s, commands {self.command_cpu:.1f} s; "
                f"peak memory {each(self.memory, MIB)} MiB; peak disk {each(self.disk, MIB)} MiB, in all {self.all_disk / MIB:,.0f} MiB")
