"""A TCP relay on loopback that delays each direction by a fixed time, to about 50 microseconds.

One thread serves all connections. It sleeps in select(), whose timeout has microseconds; epoll's has only milliseconds.
"""
import collections
import contextlib
import ctypes
import select
import socket
import time

PR_SET_TIMERSLACK = 29


def sharpen_timers() -> None:
    """Linux may end a sleep 50 microseconds late, unless the process asks for less."""
    ctypes.CDLL(None).prctl(PR_SET_TIMERSLACK, ctypes.c_ulong(1), 0, 0, 0)


def relay(doors: dict[socket.socket, int], delay_s: float) -> None:
    """Connects whoever dials a listening socket of `doors` to that socket's port. Runs until its process is killed."""
    sharpen_timers()
    other_end: dict[socket.socket, socket.socket] = {}
    # All links have one delay, so the order of arrival is the order of delivery. Empty data closes the connection.
    on_the_way: collections.deque[tuple[float, socket.socket, bytes]] = collections.deque()
    while True:
        timeout = max(0.0, on_the_way[0][0] - time.monotonic()) if on_the_way else None
        readable, _, _ = select.select([*doors, *other_end], [], [], timeout)
        due = time.monotonic() + delay_s
        for source in readable:
            if source in doors:
                other_end.update(accept(source, doors[source]))
                continue
            data = receive(source)
            on_the_way.append((due, other_end[source], data))
            if not data:
                del other_end[source]
        while on_the_way and on_the_way[0][0] <= time.monotonic():
            _, target, data = on_the_way.popleft()
            with contextlib.suppress(OSError):  # the other end has gone, and its own read says so
                if data:
                    target.sendall(data)
                else:
                    target.shutdown(socket.SHUT_RDWR)


def accept(door: socket.socket, port: int) -> dict[socket.socket, socket.socket]:
    """Both directions of a new connection; none if nobody listens at `port` yet."""
    outside, _ = door.accept()
    try:
        inside = socket.create_connection(("127.0.0.1", port))
    except OSError:
        outside.close()
        return {}
    for end in (outside, inside):
        end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return {outside: inside, inside: outside}


def receive(source: socket.socket) -> bytes:
    try:
        return source.recv(1 << 16)
    except OSError:
        return b""
