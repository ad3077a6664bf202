"""A release of the Helm chart: the real helm renders it, and pods of kubelet.py run it in the order of the StatefulSet controller."""
import functools
import itertools
import json
import signal
import subprocess
import threading

import yaml
from kubelet import Machine, Pod
from sandbox import CHECKOUT, run

# isort: split
from harness import PATIENCE, wait_until
from harness.hosts import skip

CHART = CHECKOUT / "packages/helm/hiqlite"
SECRETS = "secretRaft: raft-0123456789abcdef\nsecretApi: api-0123456789abcdef\n"


@functools.cache
def helm():
    """The first call may download, so it comes before isolated()."""
    done = subprocess.run([CHECKOUT / "scripts/install-helm"], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True, check=False)
    if done.returncode != 0:
        skip("scripts/install-helm could not install helm", "helm")
    return done.stdout.strip()


def render(values, *words, chart=CHART):
    """The objects for the text of a values file."""
    return [each for each in yaml.safe_load_all(run(helm(), "template", "db", chart, "-f", "-", *words, text=values).stdout) if each]


def of_kind(objects, kind):
    return [each for each in objects if each["kind"] == kind]


class Release:
    """For the time of a `with`. The cluster acts only during wait(). `down`: the ordinals of pods that cannot be scheduled."""

    def __init__(self, workspace, **machine):
        self.machine = Machine(workspace.path, **machine)
        self.pods, self.down = {}, set()
        self.spec, self.service = None, None
        self.history = []  # ("create" | "ready" | "delete", ordinal)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for pod in self.pods.values():
            for process in filter(None, (container.process for container in pod.containers.values())):
                process.kill()
                process.wait()
        self.machine.close()

    def apply(self, values, chart=CHART):
        """`helm upgrade --install`, without waiting."""
        objects = render(SECRETS + values, chart=chart)
        for secret in of_kind(objects, "Secret"):
            self.machine.add_secret(secret)
        self.machine.config_maps = {each["metadata"]["name"]: each["data"] for each in of_kind(objects, "ConfigMap")}
        (stateful_set,) = of_kind(objects, "StatefulSet")
        self.spec = stateful_set["spec"]
        (self.service,) = (each for each in of_kind(objects, "Service") if each["metadata"]["name"] == self.spec["serviceName"])
        assert self.spec["podManagementPolicy"] == "Parallel" and "updateStrategy" not in self.spec, "only this order is known here"
        self.history.clear()
        return self

    def _delete(self, ordinal):
        if self.pods[ordinal].kill_at is None:
            self.history.append(("delete", ordinal))
            self.pods[ordinal].delete()

    def _step(self):
        """Missing pods are created, and surplus pods deleted, all at once. The rolling update does not wait for the surplus ones to go. It replaces
        the highest outdated pod when those above it are ready. minReadySeconds is left out: not all versions obey it with `Parallel`."""
        for ordinal, pod in list(self.pods.items()):
            was_ready = pod.ready
            if not pod.look():
                del self.pods[ordinal]
            if pod.ready and not was_ready:
                self.history.append(("ready", ordinal))
        wanted, template = range(self.spec["replicas"]), self.spec["template"]
        for ordinal in sorted(set(wanted) - set(self.pods) - self.down):
            claims = {each["metadata"]["name"]: f"{each['metadata']['name']}-db-{ordinal}" for each in self.spec["volumeClaimTemplates"]}
            self.pods[ordinal] = Pod(self.machine, f"db-{ordinal}", template, claims)
            self.history.append(("create", ordinal))
        for ordinal in sorted(set(self.pods) - set(wanted), reverse=True):
            self._delete(ordinal)
        for ordinal in reversed(wanted):
            if ordinal in self.pods and self.pods[ordinal].template != template:
                self._delete(ordinal)
            if ordinal not in self.pods or not self.pods[ordinal].ready:
                break
        everyone = self.service["spec"].get("publishNotReadyAddresses")
        self.machine.publish({f"{pod.name}.{self.spec['serviceName']}": pod.ip for pod in self.pods.values() if everyone or pod.ready})

    def wait(self, condition, what):
        try:
            return wait_until(lambda: self._step() or condition(), what, 4 * PATIENCE)
        except AssertionError as error:
            raise AssertionError("\n".join([f"{error}; {self.history}", *(pod.tail() for pod in self.pods.values())])) from None

    def is_updated(self):
        return (set(self.pods) == set(range(self.spec["replicas"])) - self.down
                and all(pod.template == self.spec["template"] and pod.started and pod.kill_at is None for pod in self.pods.values()))

    def roll_out(self):
        """`kubectl rollout status`."""
        self.wait(lambda: self.is_updated() and all(pod.ready for pod in self.pods.values()), "the rollout")
        return self

    def restart(self, *ordinals):
        """`kubectl delete pod`."""
        for ordinal in ordinals:
            self._delete(ordinal)
        return self.roll_out()

    def lose(self, *ordinals):
        """Their machines fail, until the ordinals are taken out of `down`."""
        self.down |= set(ordinals)
        for ordinal in ordinals:
            self.pods[ordinal].delete(signal.SIGKILL)
        self.wait(lambda: not self.down & set(self.pods), "the end of the pods")

    def ask(self, pod, path, *statements, seconds=PATIENCE):
        """The JSON that the API answers; None for an error."""
        scheme = pod.container["readinessProbe"]["httpGet"].get("scheme", "HTTP")
        headers = {"Authorization": f"Bearer {pod.environment['HQL_SECRET_API']}", "Content-Type": "application/json"}
        status, text = pod.request(scheme, 8200, path, seconds, json.dumps(statements) if statements else None, headers)
        answer = json.loads(text) if status == 200 else None
        return None if answer is None or "error" in answer or any("error" in each for each in answer.get("results", [])) else answer

    def rows(self, pod, sql):
        """From the pod's own copy, with everything that was committed."""
        answer = self.wait(lambda: self.ask(pod, "/db/query?level=linearizable", sql), f"{sql} on {pod.name}")
        return answer["results"][0].get("values", [])

    def wait_for_voters(self, count):
        """Every pod says that the members are the first `count` nodes, and that they all vote."""
        def agree():
            statuses = [self.ask(pod, "/status") for pod in self.pods.values()]
            wanted = [(node, "voter") for node in range(1, count + 1)]
            return all(status and sorted((member["id"], member["role"]) for member in status["members"]) == wanted for status in statuses)
        self.wait(agree, f"{count} voters")


class Writes:
    """For the time of a `with`, a client inserts numbered rows through the ready pods. At the end each pod has every acknowledged one, once."""

    def __init__(self, release):
        self.release, self.acknowledged, self.stopping = release, [], threading.Event()
        self.thread = threading.Thread(target=self._write, daemon=True)

    def _write(self):
        for number in itertools.count():
            if self.stopping.wait(0.01):
                return
            ready = [pod for pod in list(self.release.pods.values()) if pod.ready]
            # A pod that has lost its address never answers. Such a write is not acknowledged, and the next row goes to another pod.
            if ready and self.release.ask(ready[number % len(ready)], "/db/execute", ["INSERT INTO written VALUES (?)", number], seconds=5):
                self.acknowledged.append(number)

    def __enter__(self):
        self.release.wait(lambda: self.release.ask(self.release.pods[0], "/db/execute", "CREATE TABLE IF NOT EXISTS written(n)"), "the table")
        self.thread.start()
        self.go_on()
        return self

    def go_on(self, rows=10):
        wanted = len(self.acknowledged) + rows
        self.release.wait(lambda: len(self.acknowledged) >= wanted, "acknowledged writes")

    def check(self):
        self.go_on()
        for pod in list(self.release.pods.values()):
            acknowledged = set(self.acknowledged)
            found = [number for (number,) in self.release.rows(pod, "SELECT n FROM written")]
            assert len(found) == len(set(found)), f"{pod.name} has a row twice"
            assert acknowledged <= set(found), f"{pod.name} has lost the rows {sorted(acknowledged - set(found))}"

    def __exit__(self, failure, *_):
        try:
            if failure is None:
                self.check()
        finally:
            self.stopping.set()
        if failure is None:
            self.thread.join()
