"""Single rows, written one after the other while something else is measured."""
import os
import threading
import time

from harness.hosts import Python


class Writes(threading.Thread):
    """A program that stays, and a row of the table t each time."""

    def __init__(self, folder, server):
        super().__init__(daemon=True)
        self.host, self.times, self.ended = Python(folder, errors=os.devnull), [], False
        self.host.ask("SELECT hql_remote(?)", "unix:" + server.data_dir)

    def run(self):
        while not self.ended:
            began = time.monotonic()
            self.host.ask("SELECT hql_execute('INSERT INTO t(v) VALUES (1)')")
            self.times.append(time.monotonic() - began)

    def during(self, work):
        """What `work` returns, after a line about the writes beside it."""
        self.times.clear()
        result = work()
        times = sorted(self.times)
        print(f"  {len(times)} writes: median {1000 * times[len(times) // 2]:.1f} ms, p99 {1000 * times[len(times) * 99 // 100]:.1f} ms, "
              f"worst {1000 * times[-1]:.0f} ms", flush=True)
        return result
