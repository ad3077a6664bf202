"""Where the credentials for S3 come from, and their renewal (docs/operations/s3.md). The issuers are servers of the test, on loopback."""
import hashlib
import hmac
import http.server
import json
import os
import re
import ssl
import subprocess
import sys
import threading
import time
import urllib.parse

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import BIN, EXTENSION, PATIENCE, host_environment, scenes, wait_until
from harness.s3 import BUCKET, S3, Way
from harness.s3_relay import error_answer
from s3_node import backup, fill, node, refused_backup

TOKEN = "a-session-token/for+tests="
EXPIRED = error_answer("400 Bad Request", "ExpiredToken", "The provided token has expired.")


class Issuer:
    """STS (POST) and a container's agent (GET). The session token of the n-th answer ends in n. `asked`: each form, or Authorization header."""

    def __init__(self):
        self.asked, self.life_s, self.status = [], 3600, 200
        issuer = self

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                self.reply(json.dumps(issuer.issue(self.headers["Authorization"], "Token")))

            def do_POST(self):
                form = dict(urllib.parse.parse_qsl(self.rfile.read(int(self.headers["Content-Length"])).decode()))
                fields = "".join(f"<{name}>{value}</{name}>" for name, value in issuer.issue(form, "SessionToken").items())
                self.reply(f"<AssumeRoleWithWebIdentityResponse><AssumeRoleWithWebIdentityResult><Credentials>{fields}</Credentials>"
                           "</AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>")

            def reply(self, body):
                self.send_response(issuer.status)
                self.end_headers()
                self.wfile.write(body.encode() if issuer.status == 200 else b"")

            def log_message(self, *_):
                pass
        server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        self.url = f"http://127.0.0.1:{server.server_port}"
        threading.Thread(target=server.serve_forever, daemon=True).start()

    def issue(self, asked, token_name):
        self.asked.append(asked)
        return {"AccessKeyId": S3.key, "SecretAccessKey": S3.secret, token_name: f"{TOKEN}{len(self.asked)}",
                "Expiration": time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() + self.life_s))}


def is_signed(request):
    """Whether the signature is right, and covers the session token."""
    scope, names, signature = re.fullmatch(r"AWS4-HMAC-SHA256 Credential=[^/]+/(.+),SignedHeaders=(.+),Signature=(.+)",
                                           request.headers["authorization"]).groups()
    path, _, query = request.path.partition("?")
    canonical = "\n".join([request.command, path, query, *(f"{name}:{request.headers[name]}" for name in names.split(";")), "", names,
                           request.headers["x-amz-content-sha256"]])
    key = b"AWS4" + S3.secret.encode()
    for part in scope.split("/"):
        key = hmac.digest(key, part.encode(), "sha256")
    text = "\n".join(["AWS4-HMAC-SHA256", request.headers["x-amz-date"], scope, hashlib.sha256(canonical.encode()).hexdigest()])
    return "x-amz-security-token" in names and hmac.digest(key, text.encode(), "sha256").hex() == signature


class TokenGateway:
    """versitygw has no session tokens. This server checks a request that has one, and repeats it there with the permanent key."""

    def __init__(self, s3, tls=None):
        class Handler(http.server.BaseHTTPRequestHandler):
            def carry(self):
                url, body = urllib.parse.urlsplit(self.path), self.rfile.read(int(self.headers.get("Content-Length", 0)))
                key, query = urllib.parse.unquote(url.path)[len(BUCKET) + 2:], dict(urllib.parse.parse_qsl(url.query, keep_blank_values=True))
                status, answer = s3.ask(self.command, key, body, query=query) if is_signed(self) else (403, b"")
                self.send_response(status)
                self.send_header("Content-Length", str(len(answer)))
                self.send_header("Connection", "close")
                self.end_headers()
                self.wfile.write(answer)
            do_GET = do_PUT = do_DELETE = carry

            def log_message(self, *_):
                pass
        server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        if tls:
            server.socket = tls.wrap_socket(server.socket, server_side=True)
        self.port = server.server_port
        threading.Thread(target=server.serve_forever, daemon=True).start()


def write(workspace, name, text):
    """Behind a link, as Kubernetes mounts a token."""
    path = os.path.join(workspace.path, name)
    os.makedirs(os.path.dirname(path), exist_ok=True)
    new = f"{path}.new{threading.get_ident()}"  # the relay's rules write from several threads
    with open(new, "w", encoding="utf-8") as file:
        file.write(text)
    os.replace(new, path + ".real")
    if not os.path.islink(path):
        os.symlink(path + ".real", path)
    return path


def keyless(workspace, url, **variables):
    """A running node whose configuration has no key."""
    return fill(node(workspace, {"s3_url": url, "s3_bucket": BUCKET}).start(HOME=workspace.path, **variables), 10)


def last_token(way):
    return way.requests[-1].header("x-amz-security-token")


def refuse_token(way, token):
    way.rule = lambda request: EXPIRED if request.header("x-amz-security-token") == token else None


def stop_without_secrets(server, *texts):
    told = "\n".join([*texts, json.dumps(server.status()), server.run("exec", "SELECT group_concat(value) FROM hql_config").stdout])
    server.stop()
    assert TOKEN not in told + server.tail(1000) and S3.secret not in told + server.tail(1000), told


def session_token_in_the_configuration(workspace):
    s3 = S3(workspace)
    way = Way(TokenGateway(s3))
    server = fill(node(workspace, {**s3.settings(way.url), "s3_session_token": TOKEN}).start(AWS_ACCESS_KEY_ID="not used"), 10)
    backup(server)
    assert last_token(way) == TOKEN
    way.rule = lambda request: error_answer("400 Bad Request", "InvalidToken", f"{TOKEN} is malformed.")
    text = refused_backup(server)
    assert "InvalidToken" in text and "s3_key" in text, text
    stop_without_secrets(server, text)


def no_source_is_an_error(workspace):
    server = node(workspace, {"s3_url": Issuer().url, "s3_bucket": BUCKET})
    done = subprocess.run([BIN, "serve", "-c", server.config], env=host_environment(HOME=workspace.path), capture_output=True, text=True,
                          timeout=PATIENCE, check=False)
    for word in ("HQL_CONFIG", "s3_key", "AWS_ACCESS_KEY_ID", "AWS_WEB_IDENTITY_TOKEN_FILE", ".aws/credentials", "AWS_CONTAINER_CREDENTIALS"):
        assert done.returncode != 0 and word in done.stderr, done.stderr


def variables_reach_the_replacement_server(workspace):
    """Everything but the bucket comes from the environment. The owner goes, and an attached process starts its replacement."""
    s3 = S3(workspace)
    way = Way(TokenGateway(s3))
    variables = {"AWS_ENDPOINT_URL_S3": way.url, "AWS_ACCESS_KEY_ID": s3.key, "AWS_SECRET_ACCESS_KEY": s3.secret, "AWS_SESSION_TOKEN": TOKEN}
    server = fill(node(workspace, {"s3_bucket": BUCKET}).start(**variables), 10)
    with subprocess.Popen(["sqlite3", "-bail"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, bufsize=1,
                          env=host_environment(HQL_BIN=BIN, **variables)) as host:
        print(f".load {EXTENSION}\nSELECT hql_start('{server.config}');", file=host.stdin)
        assert host.stdout.readline() == "1\n"
        server.kill()
        wait_until(server.status, "the replacement server")
        name = backup(server)
    assert s3.keys(f"full/{name}/") and last_token(way) == TOKEN


def credentials_file_is_read_again(workspace):
    s3 = S3(workspace)
    way = Way(TokenGateway(s3))

    def rotate(token):
        write(workspace, ".aws/credentials", "[default]\naws_access_key_id = other\naws_secret_access_key = other\n"
              f"[backups]\naws_access_key_id = {s3.key}\naws_secret_access_key = {s3.secret}\naws_session_token = {token}\n")
    rotate(TOKEN + "1")
    server = keyless(workspace, way.url, AWS_PROFILE="backups")
    backup(server)
    assert last_token(way) == TOKEN + "1"

    def expire(request):
        if request.header("x-amz-security-token") != TOKEN + "1":
            return None
        rotate(TOKEN + "2")
        return EXPIRED
    way.rule = expire
    backup(server)
    assert last_token(way) == TOKEN + "2"
    rotate(TOKEN + "3")
    backup(server)
    assert last_token(way) == TOKEN + "3"
    stop_without_secrets(server)


def web_identity_is_renewed(workspace):
    s3, issuer = S3(workspace), Issuer()
    way = Way(TokenGateway(s3))
    role = "arn:aws:iam::123456789012:role/backups"
    server = keyless(workspace, way.url, AWS_WEB_IDENTITY_TOKEN_FILE=write(workspace, "token", "first\n"), AWS_ROLE_ARN=role,
                     AWS_ROLE_SESSION_NAME="node-1", AWS_ENDPOINT_URL_STS=issuer.url)
    backup(server)
    backup(server)
    assert issuer.asked == [{"Action": "AssumeRoleWithWebIdentity", "Version": "2011-06-15", "RoleArn": role, "RoleSessionName": "node-1",
                             "WebIdentityToken": "first"}], issuer.asked
    # After ExpiredToken, with the token that the file has now.
    write(workspace, "token", "second")
    issuer.life_s = 1
    refuse_token(way, TOKEN + "1")
    backup(server)
    assert issuer.asked[1]["WebIdentityToken"] == "second"
    # Without being told.
    issuer.life_s, asked = 3600, len(issuer.asked)
    wait_until(lambda: backup(server) and len(issuer.asked) > asked, "a renewal")
    issuer.status = 403
    refuse_token(way, f"{TOKEN}{len(issuer.asked)}")
    text = refused_backup(server)
    assert role in text and "403" in text, text
    stop_without_secrets(server, text)


def container_credentials_outlast_their_agent(workspace):
    s3, issuer = S3(workspace), Issuer()
    way = Way(TokenGateway(s3))
    issuer.life_s = 4
    server = keyless(workspace, way.url, AWS_CONTAINER_CREDENTIALS_FULL_URI=issuer.url + "/v1/credentials",
                     AWS_CONTAINER_AUTHORIZATION_TOKEN="not used", AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE=write(workspace, "token", "pod\n"))
    backup(server)
    assert issuer.asked[0] == "pod"

    def renewal_fails():
        """On a slow machine the credentials may expire between two requests: then the next ones get their turn."""
        issuer.status = 403
        if server.run("backup", "--list", check=False).returncode != 0:
            issuer.status = 200
            backup(server)
        return "the old ones are used" in server.tail(1000)
    wait_until(renewal_fails, "a renewal that fails")
    assert last_token(way).startswith(TOKEN)
    stop_without_secrets(server)


def own_certificate_authority(workspace):
    s3 = S3(workspace)
    key, certificate = (os.path.join(workspace.path, name) for name in ("key.pem", "certificate.pem"))
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-keyout", key, "-out", certificate, "-subj", "/CN=test",
                    "-addext", "subjectAltName=IP:127.0.0.1"], check=True, capture_output=True)
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(certificate, key)
    settings = {**s3.settings(f"https://127.0.0.1:{TokenGateway(s3, tls).port}"), "s3_session_token": TOKEN}
    server = fill(node(workspace, settings).start(AWS_CA_BUNDLE=certificate), 10)
    assert s3.keys(f"full/{backup(server)}/")
    server.stop()


SCENES = scenes(no_source_is_an_error,
                outside=(session_token_in_the_configuration, variables_reach_the_replacement_server, credentials_file_is_read_again,
                         web_identity_is_renewed, container_credentials_outlast_their_agent, own_certificate_authority))
