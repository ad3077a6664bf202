"""The Compose example of an application: its command lines and its haproxy.cfg, with the real HAProxy, in the containers of kubelet.py."""
import re
import shlex
import shutil
import signal

import yaml
from guest_book import Guests, request
from kubelet import Machine, Pod
from sandbox import CHECKOUT, isolated, run

# isort: split
from harness import PATIENCE, scenes, wait_until

EXAMPLE = CHECKOUT / "packages/docker/application"
APPS = ["app1", "app2", "app3"]


class Project:
    """For the time of a `with`. `variables`: those of the shell that runs Compose."""

    def __init__(self, workspace, **variables):
        variables |= {"HQL_SECRET_RAFT": "raft-0123456789abcdef", "HQL_SECRET_API": "api-0123456789abcdef"}
        text = re.sub(r"\$\{(\w+):([-?])(.*?)}", lambda found: variables[found[1]] if found[2] == "?" else variables.get(found[1], found[3]),
                      (EXAMPLE / "compose.yaml").read_text())
        self.services = yaml.safe_load(text)["services"]
        self.machine = Machine(workspace.path, storage="folder").add_foreign_image()
        self.pods = {}
        steps = (EXAMPLE / "Dockerfile").read_text()
        source, place = re.search(r"^COPY --from=hiqlite /(\S+) /(\S+)$", steps, re.M).groups()
        shutil.copytree(self.machine.root / source, self.machine.foreign_root / place)
        self.user = int(re.search(r"^USER (\d+):\1$", steps, re.M)[1])

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.stop(*self.pods, number=signal.SIGKILL)
        self.machine.close()

    def up(self, *names):
        """Each gets a new address."""
        for name in names:
            service = self.services[name]
            source, place = service["volumes"][0].split(":")[:2]
            container = {"name": name, "image": "foreign", "command": shlex.split(service["command"].replace("$", "$$")),
                         "env": [{"name": key, "value": value} for key, value in service.get("environment", {}).items()],
                         "volumeMounts": [{"name": "own", "mountPath": place}]}
            if source.startswith("./"):
                container["volumeMounts"][0]["mountPath"], file = place.rsplit("/", 1)
                shutil.copyfile(EXAMPLE / source, self.machine.claim(name) / file)
            spec = {"containers": [container], "securityContext": {"runAsUser": self.user, "runAsGroup": self.user},
                    "terminationGracePeriodSeconds": int(service.get("stop_grace_period", "10s").removesuffix("s"))}
            self.pods[name] = Pod(self.machine, name, {"spec": spec}, {"own": name})
            self.machine.publish({each: pod.ip for each, pod in self.pods.items()})
        return self

    def stop(self, *names, number=signal.SIGTERM):
        for name in names:
            self.pods[name].delete(number)
        self.wait(lambda: not set(names) & set(self.pods), "the end of the containers")

    def route(self, name, action):
        """"add" cuts it off from the other nodes, and "delete" ends that. The balancer still reaches it."""
        for other in set(APPS) - {name}:
            run("ip", "-netns", self.pods[name].link, "route", action, "blackhole", self.pods[other].ip)

    def wait(self, condition, what):
        def step():
            self.pods = {name: pod for name, pod in self.pods.items() if pod.look()}
            return condition()
        return wait_until(step, what, 4 * PATIENCE)

    def balancer(self):
        return [(self.pods["balancer"].ip, int(self.services["balancer"]["ports"][0].rsplit(":", 1)[1]))]

    def wait_for_log(self, text, action):
        """Until the balancer has logged `text` after `action`."""
        log = self.pods["balancer"].log
        before = len(log.read_text())
        action()
        self.wait(lambda: text in log.read_text()[before:], text)


def three_copies(workspace):
    with Project(workspace) as project:
        # A cold start: the first start needs all nodes, so no request reaches a program.
        project.up("balancer", "app1", "app2")
        project.wait(lambda: request(project.balancer()[0])[0] == 503, "the balancer")
        project.wait(lambda: "waits for its node" in project.pods["app1"].request("HTTP", 8300, "/ready", PATIENCE)[1], "the launcher")
        with Guests(project.balancer, project.wait) as guests:
            project.up("app3")
            assert guests.settle(3) == set(APPS)
            assert {(status, name) for status, name, _ in guests.failures()} <= {(503, None)}

            project.wait_for_log("app/app2 is DOWN", lambda: project.route("app2", "add"))
            assert "its state is no_quorum" in project.pods["app2"].request("HTTP", 8300, "/ready", PATIENCE)[1]
            assert guests.settle(2) == {"app1", "app3"}
            project.route("app2", "delete")
            guests.settle(3)

            project.wait_for_log("app/app1 is DOWN", lambda: project.stop("app1", number=signal.SIGKILL))
            assert guests.settle(2) == {"app2", "app3"}
            project.up("app1")
            guests.settle(3)


def singleton_moves(workspace):
    with Project(workspace, RUN_OPTIONS="--singleton site") as project, Guests(project.up(*APPS, "balancer").balancer, project.wait) as guests:
        (first,) = guests.settle(1)
        project.stop(first)
        (second,) = guests.settle(1)
        project.up(first)
        project.wait(lambda: project.pods[first].request("HTTP", 8300, "/ready?standby", PATIENCE) == (200, "standing by\n"), "the standby")
        assert guests.settle(1) == {second} != {first}
        project.stop(second, number=signal.SIGKILL)
        assert guests.settle(1) != {second}
        assert all(name is None for _, name, _ in guests.failures()), "a program has failed a request"


SCENES = scenes(*isolated(three_copies, singleton_moves), outside=True)
