"""The Helm chart against the API server of Kubernetes: it takes every object, and has no warning for them, in a namespace for restricted pods too.
And the real StatefulSet controller replaces pods in the order that release.py assumes.

Wants helm, kubectl, kube-apiserver, kube-controller-manager and etcd in the PATH, and is skipped without. To have them:
micromamba create -p k8s -c conda-forge kubernetes-server kubernetes-client kubernetes-helm etcd"""
import datetime
import json
import os
import re
import shutil
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "cluster"))
from harness import PATIENCE, Server, free_ports, prepared, scenes, wait_until  # noqa: E402
from harness.hosts import skip  # noqa: E402

CHART = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "packages", "helm", "hiqlite")
SECRETS = ["--set", "secretRaft=0123456789abcdef", "--set", "secretApi=0123456789abcdef"]
MORE = ["--set", "replicas=5", "--set", "existingSecret=mine", "--set", "storage.className=fast", "--set", "config.HQL_BACKUP_CRON=0 30 2 * * *",
        "--set", "secretMounts.tls=mine-tls", "--set", "config.HQL_TLS_AUTO_CERTIFICATES=true",
        "--set", "serviceAccount.create=true,serviceAccount.annotations.seconds=86400,service.sessionAffinity=ClientIP"]
APP = ["--set", "app.image=site,app.command={serve},app.db=/tmp/a.db,app.port=8000,app.init=migrate,app.env.A=1"]


def run(*words, text=None, check=True):
    done = subprocess.run(words, input=text, capture_output=True, text=True, timeout=2 * PATIENCE, check=False)
    assert done.returncode == 0 or not check, f"{' '.join(words)}: {done.stderr}"
    return done


def api_server(workspace):
    """etcd and the API server, alone: nothing runs pods. Returns the words of kubectl that reach it."""
    etcd, peers, port = (free_ports(1) for _ in range(3))
    inside = workspace.path + "/"
    run("openssl", "genrsa", "-out", inside + "accounts.key", "2048")
    with open(inside + "tokens", "w", encoding="ascii") as file:
        file.write("for-this-test,admin,1,system:masters\n")
    with open(inside + "log", "wb") as log:
        for words in (["etcd", "--data-dir", inside + "etcd", "--listen-client-urls", f"http://127.0.0.1:{etcd}", "--advertise-client-urls",
                       f"http://127.0.0.1:{etcd}", "--listen-peer-urls", f"http://127.0.0.1:{peers}"],
                      ["kube-apiserver", "--etcd-servers", f"http://127.0.0.1:{etcd}", "--bind-address", "127.0.0.1",
                       "--advertise-address", "127.0.0.1",
                       "--secure-port", str(port), "--cert-dir", inside + "certificates", "--token-auth-file", inside + "tokens",
                       "--service-account-issuer", "https://test", "--service-account-key-file", inside + "accounts.key",
                       "--service-account-signing-key-file", inside + "accounts.key", "--authorization-mode", "RBAC",
                       "--service-cluster-ip-range", "10.0.0.0/24", "--disable-admission-plugins", "ServiceAccount"]):
            Server.started.append(subprocess.Popen(words, stdin=subprocess.DEVNULL, stdout=log, stderr=log, cwd=workspace.path))
    kubectl = ["kubectl", "--server", f"https://127.0.0.1:{port}", "--token", "for-this-test", "--insecure-skip-tls-verify"]
    wait_until(lambda: run(*kubectl, "get", "namespace", "default", check=False).returncode == 0, "the API server", 4 * PATIENCE)
    return kubectl


def kubeconfig(workspace, kubectl):
    config = os.path.join(workspace.path, "kubeconfig")
    with open(config, "w", encoding="ascii") as file:
        json.dump({"apiVersion": "v1", "kind": "Config", "current-context": "c",
                   "clusters": [{"name": "c", "cluster": {"server": kubectl[2], "insecure-skip-tls-verify": True}}],
                   "users": [{"name": "c", "user": {"token": kubectl[4]}}],
                   "contexts": [{"name": "c", "context": {"cluster": "c", "user": "c"}}]}, file)
    return config


def chart(workspace):
    kubectl = api_server(workspace)
    run(*kubectl, "create", "namespace", "careful")
    run(*kubectl, "label", "namespace", "careful", "pod-security.kubernetes.io/enforce=restricted", "pod-security.kubernetes.io/warn=restricted")
    for name, values in (("small", SECRETS), ("large", MORE), ("site", [*SECRETS, *APP, "--set", "secretApiPrevious=fedcba9876543210"]),
                         ("single", [*MORE, *APP, "--set", "app.singleton=true"])):
        manifests = run("helm", "template", name, CHART, *values).stdout
        kinds = re.findall(r"^kind: (\w+)", manifests, re.M)
        done = run(*kubectl, "-n", "careful", "apply", "--dry-run=server", "--validate=strict", "-f", "-", text=manifests)
        assert done.stdout.count("created (server dry run)") == len(kinds) >= 4, done.stdout
        assert "Warning" not in done.stderr, done.stderr
        run(*kubectl, "-n", "careful", "apply", "-f", "-", text=manifests)
        # What an upgrade changes must be allowed to change.
        newer = run("helm", "template", name, CHART, *values, "--set", "image.tag=9.9.9", "--set", "config.HQL_LOG_LEVEL=warn").stdout
        run(*kubectl, "-n", "careful", "apply", "-f", "-", text=newer)
    done = run("helm", "template", "none", CHART, check=False)
    assert done.returncode != 0 and "secretRaft" in done.stderr, done.stderr


def upgrades(workspace):
    """`helm upgrade` takes a new Raft secret only where the running pods see it. A value that is removed has no effect any more."""
    kubectl = api_server(workspace)
    helm = ["helm", "--kubeconfig", kubeconfig(workspace, kubectl)]
    run(*helm, "install", "db", os.path.join(os.path.dirname(os.path.abspath(__file__)), "first_chart"), *SECRETS)
    for name in "second", "third":
        run(*kubectl, "create", "secret", "generic", name, "--from-literal", f"HQL_SECRET_RAFT={name}-0123456789abcdef")
    for values, refused in (("secretRaft=second-0123456789abcdef", "secretRaft"), ("replicas=3", None), ("secretRaft=second-0123456789abcdef", None),
                            ("existingSecret=third", 'existingSecret "third"'), ("existingSecret=second", None),
                            ("config.HQL_SECRET_RAFT=third-0123456789abcdef", "config.HQL_SECRET_RAFT"),
                            ("config.HQL_SECRET_RAFT=third-0123456789abcdef,config.HQL_SECRET_RAFT_PREVIOUS=second-0123456789abcdef", None),
                            ("existingSecret=third,restartOnSecretChange=false", None)):
        done = run(*helm, "upgrade", "db", CHART, "--reuse-values", "--set", values, check=refused is None)
        assert refused is None or f"{refused}: the running pods would not see" in done.stderr, (values, done.stderr)
    for values, expected in ("serviceAccount.create=true,service.sessionAffinity=ClientIP", "dbClientIP"), ("replicas=3", "None"):
        run(*helm, "upgrade", "db", CHART, "--set", f"existingSecret=third,{values}")
        found = run(*kubectl, "get", "statefulset/db", "service/db-api", "-o", "jsonpath={..serviceAccountName}{..sessionAffinity}").stdout
        assert found == expected, found


def order_of_rollout(workspace):
    """This test plays the kubelet: it says when a pod is ready, and when it has ended."""
    kubectl = api_server(workspace)
    config = kubeconfig(workspace, kubectl)
    with open(os.path.join(workspace.path, "log"), "ab") as log:
        words = ["kube-controller-manager", "--kubeconfig", config, "--controllers", "statefulset", "--leader-elect=false", "--secure-port", "0"]
        Server.started.append(subprocess.Popen(words, stdin=subprocess.DEVNULL, stdout=log, stderr=log))

    def pods():
        return {int(pod["metadata"]["name"][3:]): pod for pod in json.loads(run(*kubectl, "get", "pods", "-o", "json").stdout)["items"]}

    def expect(there, ending):
        """Also after the controller has had another turn, which a new annotation gives it."""
        def holds():
            found = pods()
            return set(found) == there and {ordinal for ordinal, pod in found.items() if "deletionTimestamp" in pod["metadata"]} == ending
        wait_until(holds, f"pods {there}, of which {ending} end")
        run(*kubectl, "annotate", "--overwrite", "statefulset", "db", f"turn={os.urandom(4).hex()}")
        assert holds(), (there, ending)

    def ready(*ordinals):
        since = (datetime.datetime.now(datetime.UTC) - datetime.timedelta(minutes=1)).strftime("%Y-%m-%dT%H:%M:%SZ")  # for minReadySeconds
        for ordinal in ordinals:
            run(*kubectl, "create", "-f", "-", text=json.dumps({"apiVersion": "v1", "kind": "Binding", "metadata": {"name": f"db-{ordinal}"},
                                                                "target": {"kind": "Node", "name": "machine"}}))
            status = {"phase": "Running", "conditions": [{"type": "Ready", "status": "True", "lastTransitionTime": since}]}
            run(*kubectl, "patch", "pod", f"db-{ordinal}", "--subresource", "status", "-p", json.dumps({"status": status}))

    def ended(*ordinals):
        run(*kubectl, "delete", "pod", "--force", "--grace-period", "0", "--wait=false", *(f"db-{ordinal}" for ordinal in ordinals))

    def scale(replicas):
        run(*kubectl, "apply", "-f", "-", text=run("helm", "template", "db", CHART, *SECRETS, "--set", f"replicas={replicas}").stdout)

    def replace(there, *ordinals):
        for ordinal in ordinals:
            expect(there, {ordinal})
            ended(ordinal)
            expect(there, set())
            ready(ordinal)

    three, five = set(range(3)), set(range(5))
    scale(3)
    expect(three, set())
    ready(0, 1, 2)
    scale(5)
    for new in (4, 3):
        expect(five, set())
        ready(new)
    replace(five, 2, 1, 0)
    scale(3)
    expect(five, {2, 3, 4})  # a majority is away at once
    ended(3, 4)
    replace(three, 2, 1, 0)


def skip_without_programs():
    if missing := [name for name in ("helm", "kubectl", "kube-apiserver", "kube-controller-manager", "etcd") if shutil.which(name) is None]:
        skip(f"{', '.join(missing)} not installed", "kubernetes")


SCENES = scenes(*prepared(skip_without_programs, chart, upgrades, order_of_rollout), soak=True)
