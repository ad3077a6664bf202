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
import re
import shlex
import shutil
import signal
import socket
import ssl
import stat
import struct
import subprocess
import sys
import threading
import time
from pathlib import Path

from sandbox import CHECKOUT, PATH, first_process, make_root, run

# isort: split
from harness import PATIENCE, Server, wait_until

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
    for link in folder.iterdir():
        if not link.exists():
            link.unlink()


def make_bundle(folder):
    """What `scripts/packages tar` makes of the build, and the Dockerfile unpacks."""
    for file in Path("/run/product").glob("*/*"):
        (folder / file.parent.name).mkdir(parents=True, exist_ok=True)
        run("objcopy", "--strip-all", file, folder / file.parent.name / file.name)
    run(CHECKOUT / "scripts/carry.py", folder, "/", f"{platform.machine()}-linux-gnu")


def make_foreign_root(root):
    """Somebody else's image: the programs of this machine, without the product and without the libraries that only it needs."""
    make_root(root)
    hidden = root.with_name("hidden")
    for pattern in "libuv.so*", "libcsv.so*", "libmsgpackc.so*", "libsodium.so*":
        for library in Path("/usr/lib").glob(f"*/{pattern}"):
            place = hidden / library.relative_to("/usr")
            place.parent.mkdir(parents=True, exist_ok=True)
            os.mknod(place, stat.S_IFCHR, 0)  # a whiteout
    run("umount", root / "usr")
    run("mount", "-t", "overlay", "-o", f"ro,lowerdir={hidden}:/usr", "overlay", root / "usr")
    (root / "tmp").chmod(0o1777)
    (root / "app").mkdir()
    shutil.copyfile(CHECKOUT / "packages/docker/application/app.py", root / "app/app.py")


def expand(text, variables):
    """$(NAME) and $$, in a command or a variable."""
    return re.sub(r"\$\$|\$\((\w+)\)", lambda found: variables.get(found[1], found[0]) if found[1] else "$", text)


def serve_names(server, addresses):
    """Answers DNS queries for IPv4 addresses (RFC 1035). `addresses()`: {name: address}."""
    while True:
        query, client = server.recvfrom(512)
        labels, at = [], 12
        while size := query[at]:
            labels.append(query[at + 1:at + 1 + size].decode())
            at += 1 + size
        address = addresses().get(".".join(labels).removesuffix(".default.svc.cluster.local"))
        answers = bool(address) and query[at + 1:at + 3] == b"\0\1"
        record = struct.pack(">HHHIH", 0xC00C, 1, 1, 1, 4) + socket.inet_aton(address) if answers else b""
        server.sendto(query[:2] + struct.pack(">5H", 0x8180 if address else 0x8183, 1, answers, 0, 0) + query[12:at + 5] + record, client)


class Machine:
    """A node of Kubernetes. `network`: "ipv4", "ipv6", or "ipv4-kernel" for a kernel without IPv6.
    `storage`: "ext4", a new file system for each claim, or "folder", as a provisioner of host paths makes it: open to all, without fsGroup."""

    def __init__(self, folder, network="ipv4", storage="ext4"):
        self.folder, self.network, self.storage = Path(folder), network, storage
        self.number = next(numbers)
        self.bridge, self.mounts = f"bridge{self.number}", Path(f"/run/machine{self.number}")
        self.root = self.mounts / "root"
        self.foreign_root = None
        self.secrets, self.config_maps = {}, {}  # by name: {key: text}
        self.addresses = {}
        self.mounts.mkdir()
        make_root(self.root)
        run("ip", "link", "add", "name", self.bridge, "up", "type", "bridge")
        run("ip", "address", "add", *self.address(1), "dev", self.bridge)

    def address(self, number):
        """The words for `ip address add`."""
        if self.network == "ipv6":
            return [f"fd00:{self.number}::{number}/64", "nodad"]
        return [f"10.{self.number % 256}.{number // 256}.{number % 256}/16"]

    def add_foreign_image(self):
        """For every image but ours. HAProxy reads no hosts file while it runs, so there is a name server too. Only for IPv4."""
        self.foreign_root = self.mounts / "foreign"
        make_foreign_root(self.foreign_root)
        make_bundle(self.root / "opt/hiqlite")
        server = socket.socket(type=socket.SOCK_DGRAM)
        server.bind((self.address(1)[0].split("/")[0], 53))
        threading.Thread(target=serve_names, args=(server, lambda: self.addresses), daemon=True).start()
        (self.foreign_root / "etc/resolv.conf").write_text(f"nameserver {server.getsockname()[0]}\n")
        return self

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
        self.addresses = addresses
        for root in filter(None, [self.root, self.foreign_root]):
            (root / "etc/hosts.new").write_text("127.0.0.1 localhost\n" + "".join(f"{ip} {name}\n" for name, ip in addresses.items()))
            (root / "etc/hosts.new").replace(root / "etc/hosts")

    def close(self):
        run("ip", "link", "delete", self.bridge)
        for folder in self.mounts.iterdir():
            if folder.is_mount():
                run("umount", "--lazy", folder)


class Container:
    """One container of a pod. It runs from start() on."""

    def __init__(self, pod, spec):
        assert set(spec.get("lifecycle", {})) <= {"preStop"} and "args" not in spec, "not known here"
        self.pod, self.spec, self.name = pod, spec, spec["name"]
        self.is_ours = spec["image"].startswith("hiqlite:")
        self.root = pod.machine.root if self.is_ours else pod.machine.foreign_root
        self.security = pod.spec.get("securityContext", {}) | spec.get("securityContext", {})
        self.process, self.environment, self.started, self.alive_at, self.signalled = None, None, False, None, False

    def _environment(self):
        found = {"PATH": PATH, "HOSTNAME": self.pod.name} | (image()["ENV"] if self.is_ours else {})
        for source in self.spec.get("envFrom", []):
            found |= self.pod.machine.secrets[source["secretRef"]["name"]]
        own = self.spec.get("env", [])
        assert len({variable["name"] for variable in own}) == len(own), own
        for variable in own:
            is_address = variable.get("valueFrom") == {"fieldRef": {"fieldPath": "status.podIP"}}
            found[variable["name"]] = self.pod.ip if is_address else expand(variable["value"], found)
        return found

    def _as_user(self, words):
        user, group = image()["USER"].split(":")
        user, group = self.security.get("runAsUser", int(user)), self.security.get("runAsGroup", int(group))
        assert user != 0 or not self.security.get("runAsNonRoot")
        # Of a runtime's default capabilities, those that concern files and users.
        kept = "" if self.security.get("capabilities") == {"drop": ["ALL"]} else ",+chown,+dac_override,+fowner,+setuid,+setgid,+kill"
        return ["chroot", str(self.root), "setpriv", f"--reuid={user}", f"--regid={group}", f"--groups={self.security.get('fsGroup', group)}",
                "--no-new-privs", f"--bounding-set=-all{kept}", "env", "-i", *(f"{name}={value}" for name, value in self.environment.items()), *words]

    def start(self):
        pod, root = self.pod, self.root
        self.environment = self._environment()
        # With bindv6only, "[::]" takes no IPv4 client unless the program asks for that.
        steps = [f"echo {pod.name} >/proc/sys/kernel/hostname", "echo 1 >/proc/sys/net/ipv6/bindv6only", f"mount -t proc proc {root}/proc"]
        if not self.is_ours:  # the containers share their root, so this stands for the layer that each may write to
            steps += [f"mount -t tmpfs -o mode=1777 tmpfs {root}/tmp", f"mount -t tmpfs -o mode=755 tmpfs {root}/var"]
        for mount in self.spec["volumeMounts"]:
            place = Path(f"{root}{mount['mountPath']}")
            place.mkdir(parents=True, exist_ok=True)
            steps.append(f"mount --bind -o {'ro' if mount.get('readOnly') else 'rw'} {pod.volumes[mount['name']]} {place}")
        if self.security.get("readOnlyRootFilesystem"):
            steps.append(f"mount -o remount,bind,ro {root}")
        command = [expand(word, self.environment) for word in self.spec.get("command", [])]
        steps.append("exec " + shlex.join(self._as_user(command or json.loads(image()["ENTRYPOINT"]) + json.loads(image()["CMD"]))))
        kernel = [sys.executable, "-c", WITHOUT_IPV6, SOCKET_CALL[platform.machine()]] if pod.machine.network == "ipv4-kernel" else []
        with pod.log.open("a") as log:
            os.fchown(log.fileno(), self.security.get("runAsUser", -1), -1)  # a runtime gives the standard streams to the user
            print(f"--- {self.name} of {pod.name} starts at {pod.ip}", file=log, flush=True)
            self.process = subprocess.Popen([*kernel, "nsenter", f"--net=/run/netns/{pod.link}", "unshare", "--uts", "--mount", "--pid",
                                             "--kill-child", "sh", "-ec", "\n".join(steps)], stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        Server.started.append(self.process)
        self.alive_at = time.monotonic()

    def runs(self):
        return self.process is not None and self.process.poll() is None

    def exec(self, *words, check=True):
        """`kubectl exec`."""
        return run("nsenter", "--target", first_process(self.process), "--net", "--uts", "--mount", "--pid", *self._as_user(words), check=check)

    def passes(self, name):
        if name not in self.spec:
            return True
        probe = self.spec[name]
        get = probe["httpGet"]
        port = next((port["containerPort"] for port in self.spec["ports"] if port["name"] == get["port"]), get["port"])
        return 200 <= self.pod.request(get.get("scheme", "HTTP"), port, get["path"], probe.get("timeoutSeconds", 1))[0] < 400

    def look(self):
        """Whether it is ready."""
        assert self.runs(), f"{self.name} has the exit status {self.process.returncode}: {self.pod.tail()}"
        name = "livenessProbe" if self.started else "startupProbe"
        if self.passes(name):
            self.started, self.alive_at = True, time.monotonic()
        probe = self.spec.get(name, {})
        assert time.monotonic() - self.alive_at < probe.get("periodSeconds", 10) * probe.get("failureThreshold", 3), f"{name}: {self.pod.tail()}"
        return self.started and self.passes("readinessProbe")

    def signal(self, number):
        if number == signal.SIGTERM and not self.started:  # the kernel drops it until a first process has blocked or handled it
            wait_until(lambda: not self.runs() or self.passes("startupProbe"), f"the start of {self.pod.name}")
        self.signalled = True
        with contextlib.suppress(ProcessLookupError):
            if pid := first_process(self.process):
                os.kill(pid, number)


class Pod:
    """A pod with one main container, after its init containers and sidecars. `claims`: the names of its persistent volumes, by the name in
    `volumeMounts`. `container`, `process`, `environment` and exec() are those of the node's container, or else of the main one."""

    def __init__(self, machine, name, template, claims):
        spec = template["spec"]
        self.machine, self.name, self.template, self.spec = machine, name, copy.deepcopy(template), spec
        assert len(spec["containers"]) == 1 and "hostNetwork" not in spec, "not known here"
        self.security = spec.get("securityContext", {})
        self.link = f"pod{next(numbers)}"
        self.log = machine.folder / f"{name}.log"
        self.ready, self.started, self.deleted_at, self.kill_at = False, False, None, None
        self.ip = self._connect()
        self.volumes = self._volumes(claims)
        self.deliver_secrets()
        self.containers = {}  # in the order of their start
        for each in [*spec.get("initContainers", []), *spec["containers"]]:
            container = Container(self, each)
            if each in spec["containers"] or each.get("restartPolicy") == "Always":
                self.containers[container.name] = container
            else:
                assert not self.containers, "not known here"
                container.start()
                assert container.process.wait(4 * PATIENCE) == 0, self.tail()
        self._start_next()
        node = self.containers.get("hiqlite") or self.containers[spec["containers"][0]["name"]]
        self.container, self.process, self.environment, self.exec = node.spec, node.process, node.environment, node.exec

    def _start_next(self):
        """A container waits for the startup probe of the sidecar before it."""
        for container in self.containers.values():
            if container.process is None:
                container.start()
            if "startupProbe" in container.spec and not container.started:
                return

    def deliver_secrets(self):
        """The kubelet does this some time after a Secret has changed. The environment stays."""
        for volume in self.spec.get("volumes", []):
            if source := volume.get("secret") or volume.get("configMap"):
                data = self.machine.secrets[source["secretName"]] if "secret" in volume else self.machine.config_maps[source["name"]]
                if "items" in source:
                    data = {item["path"]: data[item["key"]] for item in source["items"] if item["key"] in data or not source.get("optional")}
                write_secret(self.volumes[volume["name"]], data, source.get("defaultMode", 0o644), self.security.get("fsGroup"))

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
            assert {"secret", "configMap", "emptyDir"} & set(volume), f"{volume} is not known here"
            if group is not None:
                give_to_group(folder, group, "Always", 0o660 if "emptyDir" in volume else 0o440)
        return folders

    def tail(self):
        return f"{self.name}:\n" + "".join(self.log.read_text(errors="replace").splitlines(keepends=True)[-25:])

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

    def _stop_next(self):
        """The main container after its hook, then the sidecars in reverse order. False: all have ended."""
        running = [container for container in self.containers.values() if container.runs()]
        if running and not running[-1].signalled:
            hook = running[-1].spec.get("lifecycle", {}).get("preStop")
            if not hook or time.monotonic() >= self.deleted_at + hook["sleep"]["seconds"]:
                running[-1].signal(signal.SIGTERM)
        return bool(running)

    def look(self):
        """Runs the probes, without waiting for their periods. What would make the kubelet restart a container fails the test.
        False: the pod has gone."""
        if self.kill_at is not None:
            if self._stop_next():
                assert time.monotonic() < self.kill_at, f"it outlasts its grace period: {self.tail()}"
                return True
            run("ip", "-batch", "-", text=f"link delete {self.link}\nnetns delete {self.link}\n")
            return False
        ready = [container.process is not None and container.look() for container in self.containers.values()]
        self._start_next()
        self.ready, self.started = all(ready), all(container.started for container in self.containers.values())
        return True

    def delete(self, number=signal.SIGTERM):
        if self.kill_at is None:
            self.ready, self.deleted_at = False, time.monotonic()
            self.kill_at = self.deleted_at + self.spec.get("terminationGracePeriodSeconds", 30)
            if number == signal.SIGKILL:
                self._crash()
            self._stop_next()

    def _crash(self):
        """As its machine fails: no container sees another one end. So the sidecars pause, and the main container has ended before they do."""
        running = [container for container in self.containers.values() if container.runs()]
        for container in running[:-1]:
            container.signal(signal.SIGSTOP)
        for container in reversed(running):
            container.signal(signal.SIGKILL)
            container.process.wait(4 * PATIENCE)
