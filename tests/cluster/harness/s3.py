"""The S3 server of tests and benchmarks: versitygw on a folder, which scripts/install-s3-server builds. It checks signatures and the clock.
HQL_S3 may name another build of versitygw. s3_relay.py has a way to it on which things go wrong."""
import base64
import contextlib
import datetime
import functools
import hashlib
import hmac
import http.client
import os
import subprocess
import sys
import urllib.parse
from xml.etree import ElementTree

from skips import outside_judge, skip

from harness import PATIENCE, Server, free_ports, wait_until
from harness.s3_relay import Way

__all__ = ["BUCKET", "S3", "Way"]

BUCKET = "backups"
INSTALL = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "..", "scripts", "install-s3-server")


@functools.cache
def program():
    """The path of the server, or "" if it cannot be built. The first call may download."""
    outside_judge("an S3 server")
    if named := os.environ.get("HQL_S3"):
        return named
    done = subprocess.run([INSTALL], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=sys.stderr, text=True, check=False)
    return done.stdout.strip() if done.returncode == 0 else ""


def skip_without_s3():
    if not program():
        skip("scripts/install-s3-server could not build versitygw", "go")


class S3:
    """A running server with an empty bucket. Each object is a file under `folder`. With `lock_days`, the bucket is versioned and has Object Lock."""

    key, secret = "a-key-for-tests", "a-secret-for-tests-0123456789"

    def __init__(self, workspace, lock_days=0, host="127.0.0.1"):
        """`host` "": all interfaces, for a test that has its own network."""
        skip_without_s3()
        self.port = free_ports(1)
        root, users = os.path.join(workspace.path, "s3"), os.path.join(workspace.path, "s3-users")
        os.makedirs(root)
        os.makedirs(users)
        self.folder = os.path.join(root, BUCKET)
        # Only with a folder for users does it answer an unknown key as S3 does.
        words = [program(), "--port", f"{host}:{self.port}", "--keep-alive", "--iam-dir", users, "posix"]
        if lock_days:
            os.makedirs(root + "-versions")
            words += ["--versioning-dir", root + "-versions"]
        with open(os.path.join(workspace.path, "s3.log"), "wb") as log:
            self.process = subprocess.Popen([*words, root], stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                            env={"ROOT_ACCESS_KEY": self.key, "ROOT_SECRET_KEY": self.secret})
        Server.started.append(self.process)

        def made():
            assert self.process.poll() is None, f"versitygw has ended: see {log.name}"
            try:
                status, body = self.ask("PUT", "", headers={"x-amz-bucket-object-lock-enabled": "true"} if lock_days else None)
            except ConnectionRefusedError:
                return False
            assert status == 200, f"no bucket in {root}, whose file system must have extended attributes: {body}"
            return True
        wait_until(made, "versitygw")
        if lock_days:
            self._lock(lock_days)

    def _lock(self, days):
        rule = ("<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention>"
                f"<Mode>COMPLIANCE</Mode><Days>{days}</Days></DefaultRetention></Rule></ObjectLockConfiguration>").encode()
        md5 = base64.b64encode(hashlib.md5(rule).digest()).decode()
        status, body = self.ask("PUT", "", rule, query={"object-lock": ""}, headers={"content-md5": md5})
        assert status == 200, body

    @property
    def url(self):
        return f"http://127.0.0.1:{self.port}"

    def settings(self, url=None):
        """The keys of a node's configuration. `url`: that of a way to the server."""
        return {"s3_url": url or self.url, "s3_bucket": BUCKET, "s3_key": self.key, "s3_secret": self.secret}

    def stop(self):
        self.process.kill()
        self.process.wait()

    def ask(self, method, key, body=b"", line=None, query=None, headers=None):
        """The status and the body of the answer. `line`: an http.client.HTTPConnection that is used again. `query`: such as {"uploads": ""}."""
        path = "/" + BUCKET + ("/" + urllib.parse.quote(key) if key else "")
        asked = urllib.parse.urlencode(sorted((query or {}).items()), quote_via=urllib.parse.quote)
        with contextlib.ExitStack() as own:
            line = line or own.enter_context(contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.port, timeout=PATIENCE)))
            line.request(method, f"{path}?{asked}" if asked else path, body=body, headers=self._signed(method, path, asked, body, headers or {}))
            answer = line.getresponse()
            return answer.status, answer.read()

    def keys(self, prefix=""):
        """Of all objects that begin with `prefix`, as the server lists them."""
        found, query = [], {"list-type": "2", "prefix": prefix}
        while True:
            status, body = self.ask("GET", "", query=query)
            assert status == 200, body
            page = ElementTree.fromstring(body)
            found += [key.text for key in page.findall("{*}Contents/{*}Key")]
            if page.findtext("{*}IsTruncated") != "true":
                return found
            query["continuation-token"] = page.findtext("{*}NextContinuationToken")

    def _signed(self, method, path, query, body, further):
        now = datetime.datetime.now(datetime.UTC).strftime("%Y%m%dT%H%M%SZ")
        digest = hashlib.sha256(body).hexdigest()
        headers = {"host": f"127.0.0.1:{self.port}", "x-amz-content-sha256": digest, "x-amz-date": now, **further}
        return {**headers, "authorization": self.authorization(method, path, query, headers)}

    def authorization(self, method, path, query, headers):
        """The header that signs a request with all of `headers`, whose names are in lower case."""
        headers = dict(sorted(headers.items()))
        now, digest = headers["x-amz-date"], headers["x-amz-content-sha256"]
        names = ";".join(headers)
        request = "\n".join([method, path, query, *(f"{name}:{value}" for name, value in headers.items()), "", names, digest])
        scope = f"{now[:8]}/us-east-1/s3/aws4_request"
        text = "\n".join(["AWS4-HMAC-SHA256", now, scope, hashlib.sha256(request.encode()).hexdigest()])
        key_bytes = b"AWS4" + self.secret.encode()
        for part in scope.split("/"):
            key_bytes = hmac.new(key_bytes, part.encode(), "sha256").digest()
        signature = hmac.new(key_bytes, text.encode(), "sha256").hexdigest()
        return f"AWS4-HMAC-SHA256 Credential={self.key}/{scope},SignedHeaders={names},Signature={signature}"
