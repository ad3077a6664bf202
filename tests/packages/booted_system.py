"""The real systemd, as the first process of namespaces of its own (sandbox.py). It knows hiqlite.service, and no unit of this machine."""
import os
import shutil
import subprocess
from pathlib import Path

from sandbox import CHECKOUT, PATH, first_process, make_root, run

# isort: split
from harness import Server, wait_until
from harness.hosts import skip

UNIT = CHECKOUT / "packages/debian/hiqlite.service"
LOG = "StandardOutput=append:/var/log/hiqlite\nStandardError=inherit"  # there is no journal
BOOT = """
echo $$ >"$1/cgroup.procs"
cd "$2"
exec unshare --cgroup --mount --uts --ipc --pid --kill-child sh -ec '
  mount -t proc proc proc
  mount --bind -o ro proc/sys proc/sys
  mount -t sysfs -o ro sysfs sys
  mount -t cgroup2 cgroup2 sys/fs/cgroup
  mount -t tmpfs -o mode=755 tmpfs run
  pivot_root . mnt
  umount --lazy /mnt
  mount --make-rshared /
  exec env -i container=test SYSTEMD_UNIT_PATH=/etc/systemd/system SYSTEMD_GENERATOR_PATH=/none /lib/systemd/systemd --log-target=console'
"""


def new_cgroup(name):
    """Below the one of this process."""
    mount = Path("/run/cgroup")
    if not mount.exists():
        mount.mkdir()
        run("mount", "-t", "cgroup2", "cgroup2", mount)
    own = next((line[4:] for line in Path("/proc/self/cgroup").read_text().splitlines() if line.startswith("0::/")), "")
    try:
        (mount / own / name).mkdir()
    except OSError as error:
        skip(f"systemd needs a cgroup: {error}", "cgroup")
    return mount / own / name


class System:
    """Booted for the time of a `with`. `root` is its file system, with the files of the Debian package."""

    def __init__(self, workspace):
        self.name = Path(workspace.path).name
        self.root = Path("/run") / self.name
        make_root(self.root)
        for folder in "etc/systemd/system/hiqlite.service.d", "etc/hiqlite", "var/lib", "var/log", "var/tmp", "var/backups", "mnt", "home", "dev/pts":
            (self.root / folder).mkdir(parents=True)
        for folder in "tmp", "var/tmp":
            (self.root / folder).chmod(0o1777)
        self.units = self.root / "etc/systemd/system"
        shutil.copy(UNIT, self.units)
        shutil.copy(UNIT.with_name("hiqlite.toml"), self.root / "etc/hiqlite")
        for target in "default", "sysinit", "basic", "network-online":
            (self.units / f"{target}.target").write_text("[Unit]\n")
        self.drop_in("log", LOG)

    def drop_in(self, name, lines, unit="hiqlite"):
        (self.units / f"{unit}.service.d").mkdir(exist_ok=True)
        (self.units / f"{unit}.service.d/{name}.conf").write_text(f"[Service]\n{lines}\n")

    def __enter__(self):
        self.cgroup = new_cgroup(self.name)
        with (self.root / "var/log/hiqlite").open("a") as log:
            self.process = subprocess.Popen(["sh", "-ec", BOOT, "sh", self.cgroup, self.root], stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        Server.started.append(self.process)
        self.pid = first_process(self.process)
        wait_until(lambda: self.process.poll() is not None or Path(f"/proc/{self.pid}", "root", "run/systemd/private").exists(), "systemd")
        wait_until(lambda: self.process.poll() is not None or self.sh("systemctl show --property Version", check=False).returncode == 0,
                   "systemd to listen on its socket")
        assert self.process.poll() is None, self.log()
        return self

    def __exit__(self, failure, *_):
        if failure:
            print(self.log())
        self.process.kill()
        self.process.wait()
        wait_until(lambda: "populated 0" in (self.cgroup / "cgroup.events").read_text(), "the end of its processes")
        for folder, _, _ in os.walk(self.cgroup, topdown=False):
            os.rmdir(folder)

    def log(self):
        return (self.root / "var/log/hiqlite").read_text(errors="replace")

    def sh(self, script, check=True):
        """As root, with the variable of docs/operations/deploy.md."""
        return run("nsenter", "--target", self.pid, "--mount", "--pid", "--cgroup", "env", "-i", f"PATH={PATH}",
                   "HQL_CONFIG=/etc/hiqlite/hiqlite.toml", "sh", "-ec", script, check=check)

    def show(self, name, unit="hiqlite"):
        return self.sh(f"systemctl show --value --property {name} {unit}").stdout.strip()
