"""A service that knows nothing of hiqlite, for test_run.py: unmodified_service.py FILE EXIT_CODE

It adds a row when it starts, one at SIGTERM, and one when SIGUSR1 lets it end. So a test can look at it in the middle of its stop.
"""
import os
import signal
import socket
import sqlite3
import sys


def note(event):
    db.execute("INSERT INTO events VALUES (?)", [event])
    print(f"program: {event}", flush=True)


signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGTERM, signal.SIGUSR1})
db = sqlite3.connect(sys.argv[1], isolation_level=None)
db.execute("CREATE TABLE IF NOT EXISTS events(event)")
note("started")
if "NOTIFY_SOCKET" in os.environ:
    socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM).sendto(b"READY=1", os.environ["NOTIFY_SOCKET"])
signal.sigwait({signal.SIGTERM})
note("stopping")
signal.sigwait({signal.SIGUSR1})
note("stopped")
db.close()
sys.exit(int(sys.argv[2]))
