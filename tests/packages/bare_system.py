"""A minimal system in a folder, such as a Debian 12. Needs root. Each command has namespaces of its own, so no mount and no process outlives it."""
import glob
import json
import os
import shlex
import shutil
import subprocess


class BareSystem:
    """A copy of the folder `base`, for the time of a `with`."""

    def __init__(self, base):
        self.root = base + "-copy"
        self.home = self.root + "/user"
        self.user = "root"
        self.environment = ["PATH=/usr/local/bin:/usr/sbin:/usr/bin:/bin", "HOME=/user", "DEBIAN_FRONTEND=noninteractive"]
        subprocess.run(["cp", "-a", base, self.root], check=True)
        os.mkdir(self.home)
        os.chmod(self.home, 0o1777)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        shutil.rmtree(self.root)

    def command(self, script, folder, network):
        # As on a booted system: the root is a mount point, and there are terminals and shared memory.
        prepare = ('mount --bind "$0" "$0"; mount -t proc proc "$0/proc"; mkdir -p "$0/dev/pts" "$0/dev/shm"; '
                   'mount -t devpts -o newinstance,ptmxmode=666 devpts "$0/dev/pts"; mount -t tmpfs tmpfs "$0/dev/shm"; '
                   + ("" if network else "ip link set lo up; ") + 'exec "$@"')
        return ["unshare", "--pid", "--kill-child", "--mount", *([] if network else ["--net"]), "sh", "-ec", prepare, self.root,
                "chroot", f"--userspec={self.user}", self.root, "/usr/bin/env", "-i", "-C", folder, *self.environment, "sh", "-ec", script]

    def show(self, script, folder):
        """Runs a long script with the network, and lets it print."""
        subprocess.run(self.command(script, folder, network=True), stdin=subprocess.DEVNULL, check=True)

    def run(self, script, folder="/user", network=False):
        """What a script of the shell prints. Every command of it must succeed."""
        done = subprocess.run(self.command(script, folder, network), stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
        assert done.returncode == 0, f"{script}: {done.stdout[-1000:]}{done.stderr[-2000:]}"
        return done.stdout

    def install(self, packages):
        self.run(f"apt-get update; apt-get install -y --no-install-recommends {packages}", network=True)

    def follow(self, dockerfile, context):
        """Does the steps of a Dockerfile. Returns the command of the container, and that of its health check."""
        with open(dockerfile, encoding="utf-8") as file:
            steps = [line.split(" ", 1) for line in file.read().replace("\\\n", "").splitlines() if line and line[0] != "#"]
        commands = {}
        for step, rest in steps:
            if step == "COPY":
                *patterns, place = rest.split()
                for path in (path for pattern in patterns for path in glob.glob(os.path.join(context, pattern))):
                    shutil.copy(path, self.root + place)
            elif step == "RUN":
                self.run(rest, "/", network=True)
            elif step == "USER":
                self.user = rest
            elif step == "ENV":
                self.environment.append(rest)
            elif step in ("ENTRYPOINT", "CMD", "HEALTHCHECK"):
                commands[step] = json.loads(rest.removeprefix("CMD "))
            else:
                assert step in ("FROM", "VOLUME", "EXPOSE"), f"{step} is not known here"
        return shlex.join(commands["ENTRYPOINT"] + commands["CMD"]), shlex.join(commands["HEALTHCHECK"])
