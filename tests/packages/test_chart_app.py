"""The Helm chart runs the user's image, which has nothing of ours, under the launcher."""
import re

import yaml
from guest_book import Guests
from release import CHART, SECRETS, Release, helm, of_kind, render
from sandbox import CHECKOUT, isolated, run

# isort: split
from harness import prepared, scenes

PAGE = (CHECKOUT / "docs/operations/kubernetes.md").read_text()
LEAST = {"image": "site", "command": ["serve"], "db": "a.db"}


def values(db="/tmp/app.db", **more):
    program = ["python3", "/app/app.py", "$(DATABASE)"]
    return yaml.safe_dump({"app": {"image": "site", "command": [*program, 8000], "db": db, "port": 8000, "env": {"DATABASE": db},
                                   "init": 'python3 /app/app.py "$DATABASE" migrate', "stopDelaySeconds": 1} | more})


def pod_of(text):
    return of_kind(render(SECRETS + text), "StatefulSet")[0]["spec"]["template"]["spec"]


def app_of(**more):
    return pod_of(yaml.safe_dump({"app": LEAST | more}))["containers"][0]


def app_values(_):
    example = re.search(r"```yaml\n(app:.*?)```", PAGE, re.S)[1]
    run(helm(), "lint", "--strict", CHART, "-f", "-", text=SECRETS + example)
    assert [each["name"] for each in pod_of(example)["initContainers"]] == ["launcher", "hiqlite"]
    assert "initContainers" not in pod_of("app: null")
    assert app_of()["command"][7:] == ["--db", "a.db", "--no-functions", "--", "serve"] and "lifecycle" not in app_of()
    assert app_of(db=["a", "b"], functions=True, init="echo $$ $(id)", initExclusive=False, options=["--lease-ms", 1000000])["command"][7:] == [
        "--db", "a", "--db", "b", "--init", "echo $$$$ $$(id)", "--lease-ms", "1000000", "--", "serve"]
    assert "--init-exclusive" in app_of(init="true")["command"]
    secret = {"secretKeyRef": {"name": "site", "key": "key"}}
    assert app_of(env={"A": 1073741824, "B": secret})["env"] == [{"name": "A", "value": "1073741824"}, {"name": "B", "valueFrom": secret}]
    probe = {"tcpSocket": {"port": "http"}}
    probed = app_of(port=80, livenessProbe=probe)
    assert probed["livenessProbe"] == probe and probed["startupProbe"]["httpGet"]["path"] == "/ready"
    objects = render(SECRETS + values(service={"type": "LoadBalancer", "port": 8080}))
    (service,) = (each["spec"] for each in of_kind(objects, "Service") if each["metadata"]["name"] == "db-app")
    assert (service["type"], service["ports"]) == ("LoadBalancer", [{"name": "http", "port": 8080, "targetPort": "http"}])
    for wrong, said in (({"image": ""}, "app.image"), ({"command": "serve"}, "app.command"), ({"db": []}, "app.db"), ({"ports": 1}, "app.ports"),
                        ({"port": "http"}, "app.port"), ({"port": 8200}, "has one twice"), ({"port": 8301, "singleton": True}, "has one twice"),
                        ({"singleton": "site"}, "neither true"), ({"singleton": True, "livenessProbe": probe}, "app.livenessProbe"),
                        ({"service": {"port": 80}}, "only with app.port"), ({"init": ["a"]}, "app.init"), ({"env": [{"name": "A"}]}, "app.env"),
                        ({"volumes": [{"name": "data"}]}, "app.volumes"), ({"stopDelaySeconds": 90}, "no time for the stop")):
        done = run(helm(), "template", "db", CHART, "-f", "-", text=SECRETS + yaml.safe_dump({"app": LEAST | wrong}), check=False)
        assert done.returncode != 0 and said in done.stderr, (wrong, done.stderr)
    assert "1.30" in run(helm(), "template", "db", CHART, "--kube-version", "1.29.0", "-f", "-", text=SECRETS + values(), check=False).stderr


def guests_of(release):
    """Through the Service: the port named http of each ready pod."""
    def addresses():
        return [(pod.ip, port["containerPort"]) for pod in list(release.pods.values()) if pod.ready
                for port in pod.containers["app"].spec["ports"] if port["name"] == "http"]
    return Guests(addresses, release.wait)


def rolling_update(workspace):
    """No request fails. The new version runs as root, with its file in a folder of root."""
    with Release(workspace) as release:
        release.machine.add_foreign_image()
        with guests_of(release.apply(values()).roll_out()) as guests:
            guests.settle(3)
            old = list(release.pods.values())
            app = old[0].containers["app"]
            assert app.exec("sh", "-c", "command -v hiqlite", check=False).returncode != 0
            assert "SECRET" not in app.exec("cat", "/proc/1/environ").stdout and "hiqlite-environment" not in app.exec("cat", "/proc/mounts").stdout
            release.apply(values("/var/app.db", runAsUser=0)).roll_out()
            guests.settle(3)
            assert not guests.failures()
            assert [container.process.returncode for pod in old for container in pod.containers.values()] == [0] * 6
            assert release.pods[0].containers["app"].exec("id", "-u").stdout == "0\n"


def singleton(workspace):
    """Each pod is ready and takes requests, and one runs the program. The standbys block no rolling update."""
    with Release(workspace) as release:
        release.machine.add_foreign_image()
        with guests_of(release.apply(values(singleton=True, runAsUser=1000)).roll_out()) as guests:
            guests.settle(1)
            release.apply(values(singleton=True, runAsUser=1000, options=["--consistency", "linearizable"])).roll_out()
            (active,) = guests.settle(1)
            release.lose(int(active.removeprefix("db-")))
            assert guests.settle(1) != {active}
            assert all(name is None for _, name, _ in guests.failures()), "a program has failed a request"


SCENES = scenes(*prepared(helm, app_values, *isolated(rolling_update, singleton)), outside=True)
