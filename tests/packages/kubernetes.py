"""The Helm chart against the API server of Kubernetes: it takes every object, and has no warning for them, in a namespace for restricted pods too.

Wants helm, kubectl, kube-apiserver and etcd in the PATH, and is skipped without. To have them:
micromamba create -p k8s -c conda-forge kubernetes-server kubernetes-client kubernetes-helm etcd"""
import os
import re
import shutil
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "cluster"))
from harness import PATIENCE, Server, free_ports, main, wait_until  # noqa: E402
from harness.hosts import skip  # noqa: E402

CHART = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "packages", "helm", "hiqlite")
SECRETS = ["--set", "secretRaft=0123456789abcdef", "--set", "secretApi=0123456789abcdef"]
MORE = ["--set", "replicas=5", "--set", "existingSecret=mine", "--set", "storage.className=fast", "--set", "config.HQL_BACKUP_CRON=0 30 2 * * *"]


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


def chart(workspace):
    kubectl = api_server(workspace)
    run(*kubectl, "create", "namespace", "careful")
    run(*kubectl, "label", "namespace", "careful", "pod-security.kubernetes.io/enforce=restricted", "pod-security.kubernetes.io/warn=restricted")
    for name, values in (("small", SECRETS), ("large", MORE)):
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


missing = [name for name in ("helm", "kubectl", "kube-apiserver", "etcd") if shutil.which(name) is None]
if missing:
    skip(f"{', '.join(missing)} not installed", "kubernetes")
main(chart)
