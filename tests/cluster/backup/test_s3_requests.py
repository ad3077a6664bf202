"""The requests to an S3 server (docs/operations/s3.md): prefix, ranges, retries, answers that must not be believed, and unfinished uploads."""
import email.utils
import os
import subprocess
import sys
import threading
import time
from xml.etree import ElementTree

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import BIN, PATIENCE, host_environment, scenes, wait_until
from harness.s3 import BUCKET, S3, Way
from harness.s3_relay import error_answer, kind, query
from s3_node import LARGE, backup, fill, node, refused_restore, restored_rows


def answer(status, body=b"", headers=""):
    return f"HTTP/1.1 {status}\r\n{headers}Content-Length: {len(body)}\r\nConnection: close\r\n\r\n".encode() + body


def count(way, wanted):
    return sum(kind(request) == wanted for request in way.requests)


def once_each(troubles):
    """A rule. `troubles`: for each kind of request, what happens to the next ones. The lists become empty."""
    def rule(request):
        try:
            return troubles.get(kind(request), []).pop(0)
        except IndexError:
            return None
    return rule


def open_uploads(s3):
    status, body = s3.ask("GET", "", query={"uploads": ""})
    assert status == 200, body
    return sorted(key.text for key in ElementTree.fromstring(body).findall("{*}Upload/{*}Key"))


def prefixes_keep_clusters_apart(workspace):
    s3 = S3(workspace)
    servers = [node(workspace, {**s3.settings(), "s3_prefix": prefix}, name) for name, prefix in (("a", "/prod/a b&c"), ("b", "prod/"))]
    for rows, server in enumerate(servers, 1):
        backup(fill(server.start(), rows))
        server.stop()
    assert {key.split("full/")[0] for key in s3.keys()} == {"prod/a b&c/", "prod/"}, s3.keys()
    assert [restored_rows(server) for server in servers] == [1, 2]
    assert f"bucket {BUCKET}/other/ at" in refused_restore(node(workspace, {**s3.settings(), "s3_prefix": "other"}))
    assert "s3_prefix" in refused_restore(node(workspace, {**s3.settings(), "s3_prefix": "a/../b"}))


def passing_errors_are_retried(workspace):
    s3 = S3(workspace)
    troubles = {"create": [error_answer("429 Too Many Requests", "TooManyRequests", "Wait.")],
                "put": [error_answer("400 Bad Request", "KMS.ThrottlingException", "Rate exceeded.")],
                "part": [error_answer("400 Bad Request", "RequestTimeout", "Too slow."), error_answer("503 Slow Down", "SlowDown", "Wait.")],
                "complete": [error_answer("200 OK", "InternalError", "Try again."), "cut answer"]}
    way = Way(s3, once_each(troubles))
    server = fill(node(workspace, s3.settings(way.url)).start(), LARGE)
    backup(server)
    assert not any(troubles.values()), troubles
    assert count(way, "create") == 2, "an upload whose last answer is lost is not sent again"

    for step, trouble in (("part", error_answer("404 Not Found", "NoSuchUpload", "Gone.")),
                          ("complete", error_answer("400 Bad Request", "InvalidPart", "Gone."))):
        way.requests.clear()
        troubles[step] = [trouble]
        backup(server)
        assert count(way, "create") == 2, step
    assert open_uploads(s3) == []
    server.stop()

    troubles["get"] = ["short answer", None, "cut answer"]
    assert restored_rows(server) == LARGE
    assert not troubles["get"]
    assert all(request.header("range") for request in way.requests if kind(request) == "get")

    def ignore_range(request):
        return answer("200 OK", s3.ask("GET", request.path.removeprefix(f"/{BUCKET}/"))[1]) if kind(request) == "get" else None
    way.rule = ignore_range
    assert restored_rows(server) == LARGE


def wrong_answers_are_no_empty_store(workspace):
    s3 = S3(workspace)
    way = Way(s3)
    server = fill(node(workspace, s3.settings(way.url)).start(), 10)
    backup(server)
    server.stop()
    for step, trouble, expected in (
            ("list", answer("200 OK"), "ListBucketResult"),
            ("list", answer("200 OK", b"<html><body>Please log in<br></body></html>"), "ListBucketResult"),
            ("list", answer("404 Not Found"), "check s3_url"),
            ("list", answer("200 OK", b"<ListBucketResult><IsTruncated>true</IsTruncated></ListBucketResult>"), "more objects"),
            ("list", answer("301 Moved Permanently", headers="x-amz-bucket-region: eu-west-3\r\n"), "region eu-west-3"),
            ("get", answer("307 Temporary Redirect", headers=f"Location: {s3.url}\r\n"), "redirects are not followed"),
            ("get", error_answer("404 Not Found", "NoSuchBucket", "Gone."), "create the bucket")):
        way.rule = lambda request, step=step, trouble=trouble: trouble if kind(request) == step else None
        text = refused_restore(server)
        assert expected in text and "HQL_NOT_FOUND" not in text, (expected, text)
    text = refused_restore(node(workspace, {**s3.settings(), "s3_bucket": "missing"}))
    assert "NoSuchBucket" in text and "HQL_NOT_FOUND" not in text, text


def stop_aborts_the_upload(workspace):
    """Both parts are in flight, and the server is silent."""
    s3 = S3(workspace)
    stopped = threading.Event()

    def hold_parts(request):
        if kind(request) == "part":
            stopped.wait(4 * PATIENCE)
    way = Way(s3, hold_parts)
    server = fill(node(workspace, s3.settings(way.url)).start(), LARGE)
    with subprocess.Popen([BIN, "backup", "-c", server.config], stderr=subprocess.DEVNULL, env=host_environment()) as command:
        wait_until(lambda: count(way, "part") == 2, "two parts at once")
        assert len(open_uploads(s3)) == 1
        server.stop()
        command.kill()
    wait_until(lambda: open_uploads(s3) == [], "the abort")
    stopped.set()


def stale_uploads_are_aborted(workspace):
    s3 = S3(workspace)
    ours = "app/full/20200101T000000000Z-7/databases/{}.db.zst"
    dead, running = [ours.format(name) for name in "ab"], ours.format("running")
    foreign = ["app/video.mp4", ours.format("a").replace("app/", "other/")]
    for key in (*dead, running, *foreign):
        upload = ElementTree.fromstring(s3.ask("POST", key, query={"uploads": ""})[1]).findtext("{*}UploadId")
        assert s3.ask("PUT", key, b"part", query={"partNumber": "1", "uploadId": upload})[0] == 200
    way = Way(s3)
    server = fill(node(workspace, {**s3.settings(way.url), "s3_prefix": "app"}).start(), 10)

    def sweep(minutes_later):
        """By the clock of the server. The running upload has just got a part."""
        def rule(request):
            if kind(request) == "list uploads" and "key-marker" not in query(request):
                return first_page(s3, minutes_later)
            if "running" not in request.path:
                request.answer_headers["Date"] = date_in(minutes_later)
            return None
        way.rule = rule
        backup(server)
        return open_uploads(s3)
    assert sweep(10) == sorted([*dead, running, *foreign])
    assert sweep(20) == sorted([running, *foreign])

    way.rule = lambda request: error_answer("403 Forbidden", "AccessDenied", "No.") if kind(request) == "list uploads" else None
    backup(server)
    backup(server)
    assert not server.status()["backup"].get("error")
    server.stop()
    assert server.tail(1000).count("s3:ListBucketMultipartUploads") == 1, server.tail()


def date_in(minutes):
    return email.utils.formatdate(time.time() + 60 * minutes, usegmt=True)


def first_page(s3, minutes_later):
    """Of the open uploads, with only one of them."""
    body = s3.ask("GET", "", query={"uploads": "", "prefix": "app/", "max-uploads": "1"})[1]
    return answer("200 OK", body, f"Date: {date_in(minutes_later)}\r\n")


def bucket_without_url_is_reported(workspace):
    server = node(workspace, {"s3_bucket": BUCKET}).start()
    server.stop()
    assert "s3_bucket is not used" in server.tail(), server.tail()


SCENES = scenes(bucket_without_url_is_reported,
                outside=(prefixes_keep_clusters_apart, passing_errors_are_retried, wrong_answers_are_no_empty_store, stop_aborts_the_upload,
                         stale_uploads_are_aborted))
