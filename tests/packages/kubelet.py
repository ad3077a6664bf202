"""What a kubelet and a container runtime do with a pod's specification, as the documentation of Kubernetes says: user, volumes, environment,
hooks, probes and termination. The image is the build, with the settings of the Dockerfile. Each pod has its own namespaces, host name and address."""
import base64
import contextlib
import copy
import http.client
import itertools
import json
import os
import platform
import shlex
import signal
import ssl
import stat
import subprocess
import sys
import time
from pathlib import Path

from sandbox import CHECKOUT, PATH, first_process, make_root, run

# isort: split
from harness import Server, wait_until

# Runs its arguments as on a kernel without IPv6: a seccomp filter fails socket(AF_INET6, ...) with EAFNOSUPPORT.
WITHOUT_IPV6 = """
import ctypes, errno, os, socket, struct, sys
LOAD, JUMP_IF_EQUAL, RETURN, PR_SET_SECCOMP, FILTER = 0x20, 0x15, 0x06, 22, 2
steps = [(LOAD, 0, 0, 0), (JUMP_IF_EQUAL, 0, 3, int(sys.argv[1])), (LOAD, 0, 0, 16), (JUMP_IF_EQUAL, 0, 1, socket.AF_INET6),
         (RETURN, 0, 0, 0x50000 | errno.EAFNOSUPPORT), (RETURN, 0, 0, 0x7fff0000)]
code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *step) for step in steps))
assert ctypes.CDLL(None).prctl(PR_SET_SECCOMP, ctypes.c_ulong(FILTER), struct.pack("HP", len(steps), ctypes.addressof(code))) == 0
os.execvp(sys.argv[2], sys.argv[2:])
"""
SOCKET_CALL = {"x86_64": "41", "aarch64": "198"}
numbers = itertools.count(2)  # for addresses and names: a new pod never gets those of an old one


def image():
    """The steps of the Dockerfile that say how a container runs."""
    lines = (CHECKOUT / "packages/docker/Dockerfile").read_text().replace("\\\n", "").splitlines()
    steps = [line.split(" ", 1) for line in lines if line and line[0] != "#"]
    return dict(steps) | {"ENV": dict(rest.split("=", 1) for step, rest in steps if step == "ENV")}


def give_to_group(folder, group, policy, bits=0o660):
    """`fsGroup`, at every mount: the owner stays."""
    for_folders = bits | 0o110 | stat.S_ISGID
    if policy == "OnRootMismatch" and folder.stat().st_gid == group and folder.stat().st_mode & for_folders == for_folders:
        return
    for path in [folder, *folder.rglob("*")]:
        os.lchown(path, -1, group)
        if not path.is_symlink():
            path.chmod(stat.S_IMODE(path.stat().st_mode) | (for_folders if path.is_dir() else bits))


def write_secret(folder, data, mode, group):
    """Files of root, behind two links. A later call replaces all of them at once."""
    version = folder / f"..{next(numbers)}"
    version.mkdir()
    for name, text in data.items():
        (version / name).write_text(text)
        (version / name).chmod(mode)
    if group is not None:
        give_to_group(version, group, "Always", 0o440)
    (folder / "..data_tmp").symlink_to(version.name)
    (folder / "..data_tmp").replace(folder / "..data")
    for name in data.keys() - os.listdir(folder):
        (folder / name).symlink_to(f"..data/{name}")


class Machine:
    """A node of Kubernetes. `network`: "ipv4", "ipv6", or "ipv4-kernel" for a kernel without IPv6.
    `storage`: "ext4", a new file system for each claim, or "folder", as a provisioner of host paths makes it: open to all, without fsGroup."""

    def __init__(self, folder, network="ipv4", storage="ext4"):
        self.folder, self.network, self.storage = Path(folder), network, storage
        self.number = next(numbers)
        self.bridge, self.mounts = f"bridge{self.number}", Path(f"/run/machine{self.number}")
        self.root = self.mounts / "root"
        self.secrets = {}  # by name: {key: text}
        self.mounts.mkdir()
        make_root(self.root)
        run("ip", "link", "add", "name", self.bridge, "up", "type", "bridge")
        run("ip", "address", "add", *self.address(1), "dev", self.bridge)

    def address(self, number):
        """The words for `ip address add`."""
        if self.network == "ipv6":
            return [f"fd00:{self.number}::{number}/64", "nodad"]
        return [f"10.{self.number % 256}.{number // 256}.{number % 256}/16"]

    def add_secret(self, manifest):
        decoded = {key: base64.b64decode(value).decode() for key, value in manifest.get("data", {}).items()}
        self.secrets[manifest["metadata"]["name"]] = decoded | manifest.get("stringData", {})

    def claim(self, name):
        """The folder of a persistent volume. It is made at the first call, and outlives its pods."""
        folder = self.mounts / name
        if not folder.exists():
            folder.mkdir()
            if self.storage == "ext4":
                run("mkfs.ext4", "-q", self.folder / f"{name}.ext4", "512M")
                run("mount", "-o", "loop", self.folder / f"{name}.ext4", folder)
            else:
                folder.chmod(0o777)
        return folder

    def publish(self, addresses):
        """The cluster's DNS: {name: address}."""
        (self.root / "etc/hosts.new").write_text("127.0.0.1 localhost\n" + "".join(f"{ip} {name}\n" for name, ip in addresses.items()))
        (self.root / "etc/hosts.new").replace(self.root / "etc/hosts")

    def close(self):
        run("ip", "link", "delete", self.bridge)
        for folder in self.mounts.iterdir():
            if folder.is_mount():
                run("umount", "--lazy", folder)


class Pod:
    """A pod with one container. `claims`: the names of its persistent volumes, by the name in `volumeMounts`."""

    def __init__(self, machine, name, template, claims):
        spec = template["spec"]
        self.machine, self.name, self.template, self.spec = machine, name, copy.deepcopy(template), spec
        (self.container,) = spec["containers"]
        assert not {"initContainers", "hostNetwork"} & set(spec) and not {"command", "args"} & set(self.container), "not known here"
        assert set(self.container.get("lifecycle", {})) <= {"postStart"}, "not known here"
        self.security = spec.get("securityContext", {}) | self.container.get("securityContext", {})
        self.link = f"pod{next(numbers)}"
        self.log = machine.folder / f"{name}.log"
        self.kill_at, self.expects_restart = None, False
        self.ip = self._connect()
        self.volumes = self._volumes(claims)
        self._run_container()

    def _run_container(self):
        self.ready, self.started = False, False
        self.deliver_secrets()
        self.environment = self._environment()
        self.process = self._start()
        if hook := self.container.get("lifecycle", {}).get("postStart"):
            wait_until(lambda: self.process.poll() is not None or run("pgrep", "-P", self.process.pid, "-x", "hiqlite", check=False).stdout,
                       "the entry point")
            done = self.exec(*hook["exec"]["command"], check=False)
            assert done.returncode == 0, f"postStart fails: {done.stderr}: {self.tail()}"
        self.alive_at = time.monotonic()

    def deliver_secrets(self):
        """The kubelet does this some time after a Secret has changed. The environment stays."""
        for volume in self.spec.get("volumes", []):
            if secret := volume.get("secret"):
                write_secret(self.volumes[volume["name"]], self.machine.secrets[secret["secretName"]], secret.get("defaultMode", 0o644),
                             self.security.get("fsGroup"))

    def _connect(self):
        address = self.machine.address(int(self.link.removeprefix("pod")))
        run("ip", "-batch", "-", text=f"netns add {self.link}\nlink add name {self.link} up master {self.machine.bridge} "
                                      f"type veth peer name eth0 netns {self.link}\n")
        run("ip", "-netns", self.link, "-batch", "-", text=f"link set lo up\naddress add {' '.join(address)} dev eth0\nlink set eth0 up\n")
        return address[0].split("/")[0]

    def _volumes(self, claims):
        group, policy = self.security.get("fsGroup"), self.security.get("fsGroupChangePolicy", "Always")
        folders = {name: self.machine.claim(claim) for name, claim in claims.items()}
        if group is not None and self.machine.storage != "folder":
            for folder in folders.values():
                give_to_group(folder, group, policy)
        for volume in self.spec.get("volumes", []):
            folder = folders[volume["name"]] = self.machine.mounts / f"{self.link}-{volume['name']}"
            folder.mkdir()
            folder.chmod(0o777)
            assert "secret" in volume or "emptyDir" in volume, f"{volume} is not known here"
            if group is not None:
                give_to_group(folder, group, "Always", 0o440 if "secret" in volume else 0o660)
        return folders

    def _environment(self):
        found = {"PATH": PATH, "HOSTNAME": self.name} | image()["ENV"]
        for source in self.container.get("envFrom", []):
            found |= self.machine.secrets[source["secretRef"]["name"]]
        own = {variable["name"]: variable["value"] for variable in self.container["env"]}
        assert len(own) == len(self.container["env"]) and all(isinstance(value, str) for value in own.values()), self.container["env"]
        return found | own

    def _as_user(self, words):
        user, group = image()["USER"].split(":")
        user, group = self.security.get("runAsUser", int(user)), self.security.get("runAsGroup", int(group))
        assert user != 0 or not self.security.get("runAsNonRoot")
        return ["chroot", str(self.machine.root), "setpriv", f"--reuid={user}", f"--regid={group}", f"--groups={self.security.get('fsGroup', group)}",
                "--no-new-privs", "--bounding-set=-all", "env", "-i", *(f"{name}={value}" for name, value in self.environment.items()), *words]

    def _start(self):
        root = self.machine.root
        # With bindv6only, "[::]" takes no IPv4 client unless the program asks for that.
        steps = [f"echo {self.name} >/proc/sys/kernel/hostname", "echo 1 >/proc/sys/net/ipv6/bindv6only", f"mount -t proc proc {root}/proc"]
        for mount in self.container["volumeMounts"]:
            place = Path(f"{root}{mount['mountPath']}")
            place.mkdir(parents=True, exist_ok=True)
            steps.append(f"mount --bind -o {'ro' if mount.get('readOnly') else 'rw'} {self.volumes[mount['name']]} {place}")
        if self.security.get("readOnlyRootFilesystem"):
            steps.append(f"mount -o remount,bind,ro {root}")
        steps.append("exec " + shlex.join(self._as_user(json.loads(image()["ENTRYPOINT"]) + json.loads(image()["CMD"]))))
        kernel = [sys.executable, "-c", WITHOUT_IPV6, SOCKET_CALL[platform.machine()]] if self.machine.network == "ipv4-kernel" else []
        with self.log.open("a") as log:
            os.fchown(log.fileno(), self.security.get("runAsUser", -1), -1)  # a runtime gives the standard streams to the user
            print(f"--- {self.name} starts at {self.ip}", file=log, flush=True)
            process = subprocess.Popen([*kernel, "nsenter", f"--net=/run/netns/{self.link}", "unshare", "--uts", "--mount", "--pid", "--kill-child",
                                        "sh", "-ec", "\n".join(steps)], stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        Server.started.append(process)
        return process

    def tail(self):
        return f"{self.name}:\n" + "".join(self.log.read_text(errors="replace").splitlines(keepends=True)[-25:])

    def exec(self, *words, check=True):
        """`kubectl exec`."""
        return run("nsenter", "--target", first_process(self.process), "--net", "--uts", "--mount", "--pid", *self._as_user(words), check=check)

    def request(self, scheme, port, path, timeout, body=None, headers=None):
        """(status, text), or (0, why). As the kubelet, it verifies no certificate."""
        more = {"context": ssl._create_unverified_context()} if scheme == "HTTPS" else {}
        kind = http.client.HTTPSConnection if scheme == "HTTPS" else http.client.HTTPConnection
        with contextlib.closing(kind(self.ip, port, timeout=timeout, **more)) as client:
            try:
                client.request("POST" if body else "GET", path, body, headers or {})
                answer = client.getresponse()
                return answer.status, answer.read().decode()
            except (OSError, http.client.HTTPException) as error:
                return 0, str(error)

    def passes(self, name):
        probe = self.container[name]
        get = probe["httpGet"]
        port = next((port["containerPort"] for port in self.container["ports"] if port["name"] == get["port"]), get["port"])
        return 200 <= self.request(get.get("scheme", "HTTP"), port, get["path"], probe.get("timeoutSeconds", 1))[0] < 400

    def look(self):
        """Runs the probes, without waiting for their periods. What would make the kubelet restart the container fails the test,
        except one clean exit after `expects_restart` was set. False: the pod has gone."""
        if self.kill_at is not None:
            if self.process.poll() is None:
                assert time.monotonic() < self.kill_at, f"it outlasts its grace period: {self.tail()}"
                return True
            run("ip", "-batch", "-", text=f"link delete {self.link}\nnetns delete {self.link}\n")
            return False
        status = self.process.poll()
        if status == 0 and self.expects_restart:
            self.expects_restart = False
            self._run_container()
            return True
        assert status is None, f"exit status {self.process.returncode}: {self.tail()}"
        name = "livenessProbe" if self.started else "startupProbe"
        if self.passes(name):
            self.started, self.alive_at = True, time.monotonic()
        allowed = self.container[name].get("periodSeconds", 10) * self.container[name].get("failureThreshold", 3)
        assert time.monotonic() - self.alive_at < allowed, f"{name} fails: {self.tail()}"
        self.ready = self.started and self.passes("readinessProbe")
        return True

    def delete(self, number=signal.SIGTERM):
        if self.kill_at is None:
            if number == signal.SIGTERM and not self.started:  # the kernel drops it until a first process has blocked or handled it
                wait_until(lambda: self.process.poll() is not None or self.passes("startupProbe"), f"the start of {self.name}")
            self.ready, self.kill_at = False, time.monotonic() + self.spec.get("terminationGracePeriodSeconds", 30)
            with contextlib.suppress(ProcessLookupError):
                if pid := first_process(self.process):
                    os.kill(pid, number)
