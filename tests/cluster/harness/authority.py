"""A certificate authority of a test."""
import os
import subprocess


def openssl(*words):
    done = subprocess.run(["openssl", *words], capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr


class Authority:
    """Signs certificates in `folder`, with the names that a user's own would have."""

    def __init__(self, folder, name="authority"):
        self.folder, self.ca = folder, os.path.join(folder, name + ".pem")
        self.config = os.path.join(folder, name + ".cnf")
        with open(self.config, "w", encoding="utf-8") as file:
            file.write("[req]\ndistinguished_name = dn\n[dn]\n"
                       "[ca]\nbasicConstraints = critical, CA:TRUE\nkeyUsage = critical, keyCertSign\nsubjectKeyIdentifier = hash\n"
                       "[node]\nsubjectAltName = IP:127.0.0.1\nauthorityKeyIdentifier = keyid\n")
        self.make(name, "ca")

    def make(self, name, kind, *words, days=10):
        """`<name>.key` and `<name>.pem`, each replaced at once."""
        path = os.path.join(self.folder, name)
        openssl("req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-config", self.config, "-extensions", kind,
                "-subj", f"/CN={name}", "-days", str(days), "-keyout", path + ".key.new", "-out", path + ".pem.new", *words)
        for end in (".key", ".pem"):
            os.replace(path + end + ".new", path + end)

    def issue(self, name, days=10):
        self.make(name, "node", "-CA", self.ca, "-CAkey", self.ca.replace(".pem", ".key"), days=days)
