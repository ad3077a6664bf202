"""What S3 services demand (docs/operations/s3.md): signed headers, checksums, an endpoint's path, storage class, encryption and Object Lock."""
import os
import sys
from xml.etree import ElementTree

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from backup_steps import restored, state, write
from harness import free_ports, scenes
from harness.s3 import BUCKET, S3, Way
from harness.s3_relay import error_answer, kind, with_headers
from s3_node import LARGE, backup, fill, node, refused_backup, refused_restore, restored_rows

KMS_KEY = "arn:aws:kms:us-east-1:111122223333:alias/backups"


def gateway(s3, path):
    """A rule that serves S3 below `path`. It demands a signature over that path and every header, and signs again for the server."""
    def rule(request):
        names = {line.partition(":")[0].lower() for line in request.head.decode().split("\r\n")[1:]}
        headers = {name: request.header(name) for name in names - {"authorization", "content-length"}}
        target, _, query = request.path.partition("?")
        if not target.startswith(path + "/") or request.header("authorization") != s3.authorization(request.method, target, query, headers):
            return error_answer("403 Forbidden", "SignatureDoesNotMatch", " ".join(headers))
        signature = s3.authorization(request.method, target.removeprefix(path), query, headers)
        request.head = with_headers(request.head.replace(path.encode(), b"", 1), {"Authorization": signature})
        return None
    return rule


def each_request_has_its_headers(workspace):
    """The server checks the value of Content-MD5."""
    s3 = S3(workspace, lock_days=1)
    way = Way(s3, gateway(s3, "/my%20storage/v1"))
    settings = s3.settings(way.url + "/my%20storage/v1/")
    server = node(workspace, {**settings, "s3_storage_class": "STANDARD_IA", "s3_sse": "aws:kms", "s3_sse_kms_key_id": KMS_KEY})
    small = backup(fill(server.start(), 1))
    server.run("exec", f"SELECT hql_backup_delete('{small}')")
    server.execute("DROP TABLE t")
    backup(fill(server, LARGE))
    server.stop()
    server.start(HQL_BACKUP_CONTINUOUS="true")
    write(server, "0, 0")
    server.stop()
    assert restored_rows(server) == LARGE + 1
    assert way.meddled == 0 and s3.keys("log/")
    assert {kind(request) for request in way.requests} >= {"put", "create", "part", "complete", "get", "list", "delete"}
    for request in way.requests:
        creates = kind(request) in ("put", "create")
        assert bool(request.header("content-md5")) == (request.method == "PUT"), request.head
        assert request.header("x-amz-storage-class") == ("STANDARD_IA" if creates and "/full/" in request.path else ""), request.head
        assert request.header("x-amz-server-side-encryption") == ("aws:kms" if creates else ""), request.head
        assert request.header("x-amz-server-side-encryption-aws-kms-key-id") == (KMS_KEY if creates else ""), request.head

    url = settings.pop("s3_url")
    other = node(workspace, settings, "other").start(AWS_ENDPOINT_URL=url)
    assert int(other.execute("SELECT count(*) FROM hql_backups('s3')").stdout) > 0
    other.stop()
    assert "must serve S3 at /folder" in refused_restore(node(workspace, s3.settings(s3.url + "/folder")))


def locked_bucket_keeps_what_expires(workspace):
    s3 = S3(workspace, lock_days=1)
    server = node(workspace, {**s3.settings(), "backup_keep_days": 1})
    server.start(LD_PRELOAD="/usr/$LIB/faketime/libfaketime.so.1", HQL_NO_DEEPBIND="1", FAKETIME="-3d", FAKETIME_DONT_FAKE_MONOTONIC="1")
    server.execute("CREATE TABLE t AS SELECT 1 v")
    old = f"full/{backup(server)}/"
    server.stop()
    keys = s3.keys(old)
    backup(server.start())
    assert keys and not s3.keys(old) and not state(server)["error"], state(server)
    server.stop()
    versions = ElementTree.fromstring(s3.ask("GET", "", query={"versions": "", "prefix": old})[1])
    for element in ("Version", "DeleteMarker"):
        assert {key.text for key in versions.findall(f"{{*}}{element}/{{*}}Key")} == set(keys), element

    server.start(HQL_BACKUP_CONTINUOUS="true")
    index = write(server, 2)["restorable_index"]
    write(server, 3)
    server.run("backup", "--verify")
    server.stop()
    assert (restored(server, "--index", str(index)), restored(server)) == ("1,2", "1,2,3")


def refusals_name_the_fix(workspace):
    s3 = S3(workspace)
    way = Way(s3)
    server = fill(node(workspace, s3.settings(way.url)).start(), 1)
    backup(server)
    for step, status, code, message, fix in (
            ("put", 403, "AccessDenied", "User: u is not authorized to perform: kms:GenerateDataKey", "kms:Decrypt on the KMS key"),
            ("put", 403, "AccessDenied", "Access Denied", "policy demands s3_sse"),
            ("put", 400, "KMS.NotFoundException", "Invalid keyId", "check s3_sse and s3_sse_kms_key_id"),
            ("put", 501, "NotImplemented", "Server side encryption specified but KMS is not configured", "check s3_sse"),
            ("put", 400, "InvalidArgument", "The encryption method is not supported", "check s3_sse"),
            ("put", 400, "InvalidStorageClass", "Invalid storage class.", "set s3_storage_class"),
            ("put", 400, "InvalidRequest", "Content-MD5 is required with Object Lock parameters", "proxy pass the header"),
            ("put", 403, "AccessDenied", "Access Denied because object protected by object lock.", "with versioning"),
            ("get", 400, "KMS.DisabledException", "The key is disabled.", "enable the KMS key"),
            ("get", 403, "InvalidObjectState", "Not valid for the object's storage class", "is archived")):
        refusal = error_answer(f"{status} Refused", code, message)
        way.rule = lambda request, step=step, refusal=refusal: refusal if kind(request) == step else None
        text = refused_backup(server) if step == "put" else refused_restore(server)
        assert code in text and fix in text, (fix, text)
    server.stop()


def directory_bucket_gets_no_md5(workspace):
    s3 = S3(workspace)
    way = Way(s3)
    bucket = "backups--use1-az4--x-s3"
    os.rename(s3.folder, os.path.join(os.path.dirname(s3.folder), bucket))
    server = fill(node(workspace, {**s3.settings(way.url), "s3_bucket": bucket}).start(), 1)
    backup(server)
    server.stop()
    assert {request.header("content-md5") for request in way.requests} == {""}


def bad_settings_are_refused(workspace):
    url = f"http://127.0.0.1:{free_ports(1)}"
    settings = {"s3_url": url, "s3_bucket": BUCKET, "s3_key": S3.key, "s3_secret": S3.secret}
    for key, value, fix in (
            ("s3_url", f"{url}/{BUCKET}/", "remove the bucket"), ("s3_url", url + "/a?b", "remove the part"),
            ("s3_url", url + "/a/%2E%2E", "segment"), ("s3_url", url + "/100%", "%25"),
            ("s3_storage_class", "GLACIER", "GLACIER_IR"), ("s3_storage_class", "deep-archive", "GLACIER_IR"),
            ("s3_storage_class", "standard-ia", 'write "STANDARD_IA"'), ("s3_storage_class", "a b", "name of a class"),
            ("s3_sse", "kms", '"aws:kms"'), ("s3_sse_kms_key_id", KMS_KEY, "set s3_sse"), ("s3_sse_kms_key_id", "a b", "alias or ARN")):
        server = node(workspace, {**settings, key: value})
        for text in (refused_restore(server), server.run("check-config", check=False).stderr):
            assert f"{key}: " in text and fix in text, (value, text)
    assert "s3_" not in node(workspace, {**settings, "s3_storage_class": "cold-hdd", "s3_sse": "AES256"}).run("check-config").stderr


SCENES = scenes(bad_settings_are_refused,
                outside=(each_request_has_its_headers, locked_bucket_keeps_what_expires, refusals_name_the_fix, directory_bucket_gets_no_md5))
