"""A way to an S3 server on which things go wrong: an HTTP/1.1 relay on loopback."""
import contextlib
import socket
import struct
import threading
import time
import urllib.parse

OUTAGES = ("reset", "503", "hang")
PIECE = 1 << 20


def error_answer(status, code, message):
    """What a rule returns to refuse a request as S3 does. `status`: such as "403 Forbidden"."""
    body = f"<Error><Code>{code}</Code><Message>{message}</Message></Error>"
    return f"HTTP/1.1 {status}\r\nContent-Type: application/xml\r\nContent-Length: {len(body)}\r\nConnection: close\r\n\r\n{body}".encode()


def header_of(head, name):
    for line in head.split(b"\r\n")[1:]:
        if line.lower().startswith(name.lower().encode() + b":"):
            return line.split(b":", 1)[1].strip().decode()
    return ""


def with_headers(head, changes):
    """`changes`: names and their new values; None removes a header."""
    names = tuple(name.lower().encode() + b":" for name in changes)
    kept = [line for line in head.split(b"\r\n") if not line.lower().startswith(names)]
    return b"\r\n".join(kept + [f"{name}: {value}".encode() for name, value in changes.items() if value is not None])


class Side:
    """One of the two connections. Its end in the middle of something is a ConnectionError."""

    def __init__(self, connection):
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.connection, self.file, self.send = connection, connection.makefile("rb"), connection.sendall

    def line(self):
        line = self.file.readline()
        if not line.endswith(b"\n"):
            raise ConnectionError("closed")
        return line

    def head(self):
        return b"".join(iter(self.line, b"\r\n"))[:-2]

    def pieces(self, length):
        while length:
            piece = self.file.read1(min(length, PIECE))
            if not piece:
                raise ConnectionError("closed")
            length -= len(piece)
            yield piece

    def body(self, head):
        """The body that follows `head` in pieces, as it is on the wire."""
        if header_of(head, "transfer-encoding") != "chunked":
            yield from self.pieces(int(header_of(head, "content-length") or 0))
            return
        while size := int((line := self.line()).split(b";")[0], 16):
            yield line
            yield from self.pieces(size + 2)
        yield line + b"".join(iter(self.line, b"\r\n")) + b"\r\n"

    def reset_at_close(self):
        """As a router does that has forgotten the connection."""
        self.connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))

    def close(self):
        self.file.close()
        self.connection.close()


class Request:
    """What a client wants. `length`: of its body, which may come later. `first`: nobody has asked for the same thing before. `time`: when it came.
    `status` and `answered`: what the server said and when, None until then. Times are those of time.monotonic().

    A rule may put headers into `answer_headers`: they replace those of the server, and the value None removes one.
    It may replace `head`, which the server gets."""

    def __init__(self, head, seen):
        self.head, self.time = head, time.monotonic()
        self.status, self.answered, self.answer_headers = None, None, {}
        self.length = int(self.header("content-length") or 0)
        self.method, self.path, _ = head.split(b"\r\n")[0].decode().split(" ")
        self.first = (self.method, self.path) not in seen
        seen.add((self.method, self.path))

    def header(self, name):
        return header_of(self.head, name)

    @property
    def key(self):
        return urllib.parse.unquote(self.path.partition("?")[0][1:].partition("/")[2])

    def has_stored(self):
        """Whether the server has made an object of it: by a plain PUT, or by the end of an upload in parts."""
        return self.status == 200 and self.method == ("POST" if "uploadId=" in self.path else "PUT")


def query(request):
    return dict(urllib.parse.parse_qsl(urllib.parse.urlsplit(request.path).query, keep_blank_values=True))


def kind(request):
    asked = query(request)
    if "list-type" in asked:
        return "list"
    if "uploads" in asked:
        return {"POST": "create", "GET": "list uploads"}[request.method]
    if "uploadId" in asked:
        return {"PUT": "part", "POST": "complete", "DELETE": "abort", "GET": "list parts"}[request.method]
    return request.method.lower()


class Way:
    """Carries requests to a server. `rule(request)` may meddle with one: it returns None, "cut request", "cut answer", "short answer" (of which the
    length says nothing), or a whole answer, which ends the connection. A rule that blocks holds only its own request.

    `rule`, `delay` and `outage` may be set at any time. `delay`: seconds added to each round trip, half in each direction. `outage`: None, or what
    happens to every request: "reset", "503", or "hang", which is silence until the outage is over and then a reset.
    `requests` has all that came, `connections` counts the clients' connections."""

    def __init__(self, server, rule=lambda request: None, delay=0.0):
        self.server, self.rule, self.delay = server, rule, delay
        self.seen, self.meddled, self.requests, self.connections = set(), 0, [], 0
        self._outage, self._changed = None, threading.Condition()
        self.listener = socket.create_server(("127.0.0.1", 0), backlog=128)
        self.url = f"http://127.0.0.1:{self.listener.getsockname()[1]}"
        threading.Thread(target=self._accept, daemon=True).start()

    @property
    def outage(self):
        return self._outage

    @outage.setter
    def outage(self, mode):
        assert mode is None or mode in OUTAGES, mode
        with self._changed:
            self._outage = mode
            self._changed.notify_all()

    def _accept(self):
        while True:
            connection = self.listener.accept()[0]
            self.connections += 1
            threading.Thread(target=self._serve, args=(connection,), daemon=True).start()

    def _serve(self, connection):
        with contextlib.suppress(OSError), contextlib.closing(Side(connection)) as client:  # either end may go at any time
            with contextlib.closing(Side(socket.create_connection(("127.0.0.1", self.server.port)))) as server:
                while self._carry(client, server):
                    pass

    def _travel(self):
        if self.delay:
            time.sleep(self.delay / 2)  # tidy: allow(sleep) the distance to the server

    def _verdict(self, request):
        with self._changed:
            outage = self._outage
            self._changed.wait_for(lambda: self._outage != "hang")
        if outage is not None:
            return error_answer("503 Service Unavailable", "ServiceUnavailable", "Please try again.") if outage == "503" else "reset"
        what = self.rule(request)
        with self._changed:
            self.meddled += what is not None
        return what

    def _carry(self, client, server):
        """One request and its answer. Whether the connections go on."""
        head = client.head()
        with self._changed:
            request = Request(head, self.seen)
            self.requests.append(request)
        what = self._verdict(request)
        self._travel()
        if what == "reset":
            client.reset_at_close()
            return False
        if request.header("expect").lower() == "100-continue":
            client.send(b"HTTP/1.1 100 Continue\r\n\r\n")
        if isinstance(what, bytes):
            for _ in client.body(head):
                pass
            self._travel()
            client.send(what)
            return False
        server.send(request.head + b"\r\n\r\n")
        for piece in client.pieces(request.length // 2) if what == "cut request" else client.body(head):
            with contextlib.suppress(ConnectionError):  # a server that refuses early stops reading, and its answer is still to be carried
                server.send(piece)
        if what == "cut request":
            client.reset_at_close()
            server.reset_at_close()
            return False
        return self._answer(request, what, client, server)

    def _answer(self, request, what, client, server):
        while (status := int((head := server.head()).split()[1])) < 200:
            pass
        request.answered, request.status = time.monotonic(), status
        body = () if request.method == "HEAD" or status in (204, 304) else server.body(head)
        changes = request.answer_headers
        if what is not None:
            whole = b"".join(body)
            body = [whole[: len(whole) // 2]]
        if what == "short answer":
            changes = {**changes, "Content-Length": len(body[0]), "Transfer-Encoding": None}
        self._travel()
        client.send(with_headers(head, changes) + b"\r\n\r\n")
        for piece in body:
            client.send(piece)
        if what == "cut answer":
            client.reset_at_close()
            return False
        return "close" not in (header_of(head, "connection").lower(), request.header("connection").lower())
