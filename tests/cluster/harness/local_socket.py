"""Asks a node for its status without starting a process (docs/internals/formats.md, "Local socket").

Each poll has a connection of its own. A kept one would count as a user of the node, and take one of its descriptors.
"""
import json
import os
import socket
import struct

HEADER = struct.Struct("<IB3xQ")
REQUEST, REPLY = 1, 2
STATUS, DATABASES = 1, 46


def ask(connection, call):
    connection.sendall(HEADER.pack(len(call), REQUEST, 1) + call)
    with connection.makefile("rb") as stream:
        if len(header := stream.read(HEADER.size)) == HEADER.size:
            size, kind, _ = HEADER.unpack(header)
            if kind == REPLY and len(body := stream.read(size)) == size:
                return json.loads(body)
    raise ConnectionError("the node has closed the connection, or answered with an error")


def status_of(data_dir, timeout_s):
    """What `hiqlite status --json` prints; None if no node answers."""
    assert data_dir, "this Server does not know its data_dir"
    try:
        with socket.socket(socket.AF_UNIX) as connection:
            connection.settimeout(timeout_s)
            folder = os.open(data_dir, os.O_PATH)  # the whole path may be too long for an address
            try:
                connection.connect(f"/proc/self/fd/{folder}/sock")
            finally:
                os.close(folder)
            status = ask(connection, bytes([STATUS]))
            if status.get("database_count", 0) > len(status["databases"]):
                pages = []
                while (after := pages[-1].get("next") if pages else 0) or not pages:
                    pages.append(ask(connection, struct.pack("<BQ", DATABASES, after)))
                status["databases"] = [row for page in pages for row in page["rows"]]
            return status
    except OSError:
        return None
