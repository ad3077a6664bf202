"""The Helm chart, as helm renders it and as a kubelet runs it: user, volumes, probes, TLS, IPv6 and values. Scaling is in test_scaling.py."""
import json
import os
import re
import socket
import ssl
from pathlib import Path

from kubelet import image
from release import CHART, SECRETS, Release, Writes, helm, of_kind, render
from sandbox import CHECKOUT, USER, isolated, run

# isort: split
import yaml
from harness import BIN, PATIENCE, prepared, scenes

FIRST_CHART = Path(__file__).resolve().parent / "first_chart"  # as it was before it could start on a volume of root
PAGE = (CHECKOUT / "docs/operations/kubernetes.md").read_text()


def example(first_key):
    return re.search(rf"```yaml\n({first_key}:.*?)```", PAGE, re.S)[1]


def template(values):
    return of_kind(render(SECRETS + values), "StatefulSet")[0]["spec"]["template"]


def container(values, *words):
    return of_kind(render(SECRETS + values, *words), "StatefulSet")[0]["spec"]["template"]["spec"]["containers"][0]


def variables(values, *words):
    return {each["name"]: each["value"] for each in container(values, *words)["env"]}


def values_as_written(_):
    run(helm(), "lint", "--strict", CHART, "--set", "existingSecret=mine")
    written = {"HQL_LOG_KEEP": "1073741824", "HQL_COMMIT_TIMEOUT_MS": "1000000", "HQL_KV_WEIGHT": "0", "HQL_KV_FILE": "false",
               "HQL_CACHE_SIZE_MAX": "64MiB", "HQL_S3_PREFIX": "9007199254740991"}
    from_file = variables("config:\n" + "".join(f"  {name}: {value}\n" for name, value in written.items()))
    assert from_file == variables("", "--set", ",".join(f"config.{name}={value}" for name, value in written.items()))
    assert from_file.items() >= written.items(), from_file
    assert variables("config: {HQL_WEBHOOK_TABLES: [a, 20261227]}")["HQL_WEBHOOK_TABLES"] == "a,20261227"
    assert [each["value"] for each in container("config: {HQL_NODES: x}")["env"] if each["name"] == "HQL_NODES"] == ["x"]
    assert container("image: {tag: 20261227}")["image"] == "hiqlite:20261227"
    objects = render("secretRaft: 1234567890123456\nsecretApi: '123456789012345678901234'\nstorage: {size: 10737418240, className: 1000000}")
    assert of_kind(objects, "Secret")[0]["stringData"] == {"HQL_SECRET_RAFT": "1234567890123456", "HQL_SECRET_API": "123456789012345678901234"}
    claim = of_kind(objects, "StatefulSet")[0]["spec"]["volumeClaimTemplates"][0]["spec"]
    assert (claim["resources"]["requests"]["storage"], claim["storageClassName"]) == ("10737418240", "1000000")
    placed = {"imagePullSecrets": [{"name": "mine"}], "nodeSelector": {"disk": "ssd"}, "tolerations": [{"operator": "Exists"}]}
    assert of_kind(render(SECRETS + yaml.safe_dump(placed)), "StatefulSet")[0]["spec"]["template"]["spec"].items() >= placed.items()
    for values, said in (("image: {tag: 1.10}", "image.tag: .* put it in quotes"), ("config: {HQL_S3_KEY: 12345678901234567890}", "put it in quotes"),
                         ("replicas: three", "replicas"), ("probeScheme: tls", "probeScheme"), ("replicaCount: 5", "replicaCount: the chart has no"),
                         ("serviceAccount: {annotations: {a: b}}", "serviceAccount.create=true"), ("service: {type: a}", "service.type"),
                         ("serviceAccount: {create: maybe}", "neither true nor false"), ("service: {sessionAffinity: true}", "ClientIP"),
                         ("storage: {class: a}", "storage.class"), ("storage: {size: 20}", "20Gi"), ("config: {log_level: info}", "HQL_LOG_LEVEL")):
        done = run(helm(), "template", "db", CHART, "-f", "-", text=SECRETS + values, check=False)
        assert done.returncode != 0 and re.search(said, done.stderr), (values, done.stderr)


def account_and_affinity(_):
    for values, name, created in (("null", None, []), ("{name: mine, create: 'false'}", "mine", []), ("{create: true}", "db", ["db"]),
                                  ("{create: true, name: 20261227}", "20261227", ["20261227"])):
        objects = render(f"{SECRETS}serviceAccount: {values}")
        assert of_kind(objects, "StatefulSet")[0]["spec"]["template"]["spec"].get("serviceAccountName") == name, values
        assert [each["metadata"]["name"] for each in of_kind(objects, "ServiceAccount")] == created, values
    irsa = example("serviceAccount")
    (account,) = of_kind(render(SECRETS + irsa, "--set", "serviceAccount.annotations.seconds=86400"), "ServiceAccount")
    assert account["metadata"]["annotations"] == yaml.safe_load(irsa)["serviceAccount"]["annotations"] | {"seconds": "86400"}
    assert variables(irsa).items() >= yaml.safe_load(irsa)["config"].items()
    for values, affinity in ("service: null", None), ("service: {sessionAffinity: ClientIP}", "ClientIP"):
        services = of_kind(render(SECRETS + values), "Service")
        assert {each["metadata"]["name"]: each["spec"].get("sessionAffinity") for each in services} == {"db": None, "db-api": affinity}


def causes_of_a_rollout(_):
    irsa, by_hand, api = example("serviceAccount"), "restartOnSecretChange: false\n", "secretApi: new-0123456789abcdef"
    assert render(SECRETS + irsa) == render(SECRETS + irsa)
    assert template(irsa) != template(irsa.replace("role/db-backups", "role/other"))
    assert template("restartOnSecretChange: null") == template("") != template(api)
    assert template("") == template("secretRaft: new-0123456789abcdef") != template("secretRaftPrevious: old-0123456789abcdef")
    assert template(by_hand) == template(by_hand + api) and "lifecycle" not in container("")


def reloaded_secrets(_):
    """A file would win over the variable that `config` sets."""
    def files(values):
        (volume,) = (each for each in template(values)["spec"]["volumes"] if each["name"] == "environment")
        return {item["path"] for item in volume["secret"]["items"]}
    assert files("") - files("config: {HQL_SECRET_RAFT: own-0123456789abcdef}") == {"HQL_SECRET_RAFT"} and len(files("")) == 4
    done = run(helm(), "template", "db", CHART, "--set", "existingSecret=mine,secretApiPrevious=old", check=False)
    assert done.returncode != 0 and "add the key HQL_SECRET_API_PREVIOUS" in done.stderr, done.stderr


def schemes_of_probes(_):
    for values, scheme in (("", "HTTP"), ("config: {HQL_TLS_AUTO_CERTIFICATES: false}", "HTTP"), ("config: {HQL_TLS_RAFT_CERT: a}", "HTTP"),
                           ("config: {HQL_TLS_AUTO_CERTIFICATES: 'true'}", "HTTPS"), ("config: {HQL_TLS_AUTO_CERTS: true}", "HTTPS"),
                           ("config: {HQL_TLS_API_CERT: a}", "HTTPS"), ("probeScheme: https", "HTTPS")):
        assert [probe["httpGet"]["scheme"] for name, probe in container(values).items() if name.endswith("Probe")] == [scheme] * 3, values


def fresh_volumes(workspace):
    """A new ext4 whose root stays root's. The second start finds every file writable for the group."""
    with Release(workspace) as release, Writes(release.apply("config: {HQL_LOG_KEEP: 1073741824}").roll_out()) as writes:
        pod, volume = release.pods[0], release.machine.claim("data-db-0")
        assert (volume.stat().st_uid, volume.stat().st_mode & 0o7777, (volume / "lost+found").is_dir()) == (0, 0o2775, True)
        assert pod.exec("id", "-u").stdout == f"{USER}\n"
        pod.exec("hiqlite", "status", "--wait", "redundant")
        pod.exec(*json.loads(image()["HEALTHCHECK"].removeprefix("CMD ")))
        pod.exec("hiqlite", "shell", "hiqlite.db", "CREATE TABLE by_shell AS SELECT 7")
        pod.exec("hiqlite", "backup")
        checked = pod.exec("hiqlite", "check-config")
        assert re.search(r"^log_keep +environment +1073741824$", checked.stdout, re.M), checked
        assert re.fullmatch("warning: .* unencrypted .*\n", checked.stderr), checked
        del release.spec["template"]["spec"]["securityContext"]["fsGroupChangePolicy"]
        release.spec["template"]["spec"] = release.spec["template"]["spec"] | {"restarted": True}
        release.roll_out()
        writes.check()
        assert release.rows(release.pods[2], "SELECT * FROM by_shell") == [[7]]
        assert (volume / "db/hiqlite.db").stat().st_mode & 0o777 == 0o600
        release.pods[0].exec("hiqlite", "backup")
        # Root does not take the node over: it would leave files that the pod cannot open.
        release.lose(0)
        refused = run(BIN, "serve", "-c", json.dumps({"data_dir": str(volume)}), check=False)
        assert refused.returncode == 8 and "belongs to user" in refused.stderr, refused
        release.down.clear()
        release.roll_out()


def host_path_without_ipv6(workspace):
    """Such a volume is open to all and ignores fsGroup. Some file systems bring a hidden folder, and the pod's user may have put files there."""
    with Release(workspace, storage="folder", network="ipv4-kernel") as release:
        (release.machine.claim("data-db-0") / ".snapshot").mkdir(0o700)
        (release.machine.claim("data-db-0") / "seed.db").touch()
        os.chown(release.machine.claim("data-db-0") / "seed.db", USER, USER)
        with Writes(release.apply("replicas: 1").roll_out()):
            assert release.ask(release.pods[0], "/status")["api_addr"] == "0.0.0.0:8200"
            release.pods[0].exec("hiqlite", "backup")
            release.restart(0)


def volume_of_the_first_chart(workspace):
    """That chart started only where somebody had given the volume to its user."""
    with Release(workspace) as release:
        for ordinal in range(3):
            os.chown(release.machine.claim(f"data-db-{ordinal}"), USER, USER)
        with Writes(release.apply("", FIRST_CHART).roll_out()):
            before = [release.ask(release.pods[ordinal], "/status")["incarnation"] for ordinal in range(3)]
            release.apply("").roll_out()
            assert [ordinal for what, ordinal in release.history if what == "delete"] == [2, 1, 0]
            assert [release.ask(release.pods[ordinal], "/status")["incarnation"] for ordinal in range(3)] == before


def tls_over_ipv6(workspace):
    with Release(workspace, network="ipv6") as release, Writes(release.apply("config: {HQL_TLS_AUTO_CERTIFICATES: true}").roll_out()):
        status = release.ask(release.pods[0], "/status")
        assert ":" in release.pods[0].ip and status["api_tls"] and status["raft_tls"], status


def files_from_secrets(workspace):
    """Mutual TLS, users and secrets, in the files that the kubelet makes of a Secret."""
    folder = Path(workspace.path)
    for command in re.findall(r"^openssl .*", PAGE.replace("\\\n", ""), re.M):
        run("env", "-C", folder, "sh", "-c", command)
    values = yaml.safe_load(example("secretMounts")) | {"existingSecret": "mine"}
    values["secretMounts"]["more"] = "db-more"
    values["config"] |= {f"HQL_{name}": f"/etc/hiqlite/{file}" for name, file in (
        ("TLS_RAFT_CERT", "tls/tls.crt"), ("TLS_RAFT_KEY", "tls/tls.key"), ("TLS_CA", "tls/ca.crt"), ("API_USERS_FILE", "more/users.json"),
        ("SECRETS_FILE", "more/secrets.toml"))}
    with Release(workspace) as release:
        release.machine.secrets["db-tls"] = {name: (folder / name).read_text() for name in ("ca.crt", "tls.crt", "tls.key")}
        release.machine.secrets["db-more"] = {"users.json": '[{"username": "app", "password": "word", "perms": ["status"]}]',
                                              "secrets.toml": 'webhook_secret = "from a file"\nsecret_raft = "old-0123456789abcdef"'}
        release.machine.secrets["mine"] = {"HQL_SECRET_API": "api-0123456789abcdef"}
        with Writes(release.apply(yaml.safe_dump(values)).roll_out()):
            pod = release.pods[0]
            pod.exec("curl", "-sf", "--cacert", "/etc/hiqlite/tls/ca.crt", "-u", "app:word", "https://db-1.db:8200/status")
            checked = pod.exec("hiqlite", "check-config")
            assert re.search(r"^webhook_secret +/etc/hiqlite/more/secrets.toml", checked.stdout, re.M) and not checked.stderr, checked
            strict = ssl.create_default_context(cafile=folder / "ca.crt")
            strict.verify_flags |= ssl.VERIFY_X509_STRICT
            strict.wrap_socket(socket.create_connection((pod.ip, 8200)), server_hostname="db-api.default.svc").close()
            release.machine.secrets["db-more"]["secrets.toml"] = 'secret_raft = "new-0123456789abcdef"'
            for each in release.pods.values():
                each.deliver_secrets()
            release.restart(2)  # it knows only the new secret


def accepted(pod, *secrets):
    return [pod.request("HTTP", 8200, "/status", PATIENCE, headers={"Authorization": f"Bearer {secret}"})[0] == 200 for secret in secrets]


def deliver_one_by_one(release, writes, has_reloaded=lambda _: True):
    """No write fails meanwhile, and no pod is replaced."""
    first = len(writes.acknowledged)
    for pod in release.pods.values():
        pod.deliver_secrets()
        release.wait(lambda pod=pod: has_reloaded(pod), f"the reload of {pod.name}")
        writes.go_on(50)
    numbers = writes.acknowledged[first:]
    assert numbers == list(range(numbers[0], numbers[-1] + 1)) and "delete" not in dict(release.history), (numbers, release.history)


def changed_secret_value(workspace):
    old_api, new_api = "api-0123456789abcdef", "new-api-0123456789abcdef"
    with Release(workspace) as release, Writes(release.apply("").roll_out()) as writes:
        deliver_one_by_one(release.apply("secretRaft: second-0123456789abcdef"), writes)
        release.restart(2)  # it knows only the new secret
        assert release.pods[2].environment["HQL_SECRET_RAFT"] == "second-0123456789abcdef"
        release.restart(1).restart(0)
        # With the previous values, the rollout does not wait for the kubelets.
        values = f"secretRaft: third-0123456789abcdef\nsecretApi: {new_api}\n"
        release.apply(f"{values}secretRaftPrevious: second-0123456789abcdef\nsecretApiPrevious: {old_api}").roll_out()
        assert [accepted(pod, old_api, new_api) for pod in release.pods.values()] == [[True, True]] * 3
        release.apply(values).roll_out()
        assert [accepted(pod, old_api, new_api) for pod in release.pods.values()] == [[False, True]] * 3


def edited_existing_secret(workspace):
    """Helm takes no part. A secret that no node could start with stops none."""
    old, new = "old-0123456789abcdef", "new-'$(0123)'-456789abcdef"
    with Release(workspace) as release:
        secret = release.machine.secrets["mine"] = {"HQL_SECRET_RAFT": old, "HQL_SECRET_API": old, "HQL_NODES": "overridden", "HQL_a.b": ""}
        with Writes(release.apply("existingSecret: mine").roll_out()) as writes:
            secret["HQL_SECRET_API"] = "short"
            pod = release.pods[0]
            pod.deliver_secrets()
            release.wait(lambda: re.search("secret_api.*too weak", pod.tail(), re.I), "the warning")
            assert accepted(pod, old, "short") == [True, False]
            secret |= {"HQL_SECRET_RAFT": new + "-raft", "HQL_SECRET_API": new}
            # From inside the pod, because wrong passwords throttle their address.
            probe = ["curl", "-sf", "-H", f"Authorization: Bearer {new}", "127.0.0.1:8200/status"]
            deliver_one_by_one(release, writes, lambda each: each.exec(*probe, check=False).returncode == 0)
            assert [accepted(each, old, new) for each in release.pods.values()] == [[True, True]] * 3
            release.restart(2).restart(1).restart(0)
            assert [accepted(each, old, new) for each in release.pods.values()] == [[False, True]] * 3


def image_and_compose(_):
    """They agree with the chart, whose settings the other scenes run."""
    pod = of_kind(render(SECRETS), "StatefulSet")[0]["spec"]["template"]["spec"]
    assert image()["USER"] == "{runAsUser}:{runAsGroup}".format(**pod["securityContext"])
    listens = {name: value for name, value in variables("").items() if name.startswith("HQL_LISTEN")}
    services = yaml.safe_load((CHECKOUT / "packages/docker/compose.yaml").read_text())["services"]
    assert len(listens) == 2 and [service["environment"].items() >= listens.items() for service in services.values()] == [True] * 3


SCENES = scenes(*prepared(helm, values_as_written, account_and_affinity, causes_of_a_rollout, reloaded_secrets, schemes_of_probes, image_and_compose,
                *isolated(fresh_volumes, host_path_without_ipv6, volume_of_the_first_chart, tls_over_ipv6, files_from_secrets, changed_secret_value,
                edited_existing_secret)), outside=True)
