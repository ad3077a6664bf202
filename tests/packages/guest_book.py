"""A client of packages/docker/application/app.py."""
import contextlib
import http.client
import itertools
import json
import threading

from sandbox import PATIENCE


def request(address, text=None):
    """(status, the container that has answered, the body); the status is 0 without an answer."""
    with contextlib.closing(http.client.HTTPConnection(*address, timeout=4 * PATIENCE)) as client:
        try:
            client.request("POST" if text else "GET", "/", text)
            answer = client.getresponse()
            return answer.status, answer.getheader("Served-By"), answer.read().decode()
        except (OSError, http.client.HTTPException) as error:
            return 0, None, str(error)


class Guests:
    """For the time of a `with`, they write numbered entries to `addresses()` in turn. At the end each acknowledged one is there, once.
    `wait(condition, what)` runs the containers meanwhile."""

    def __init__(self, addresses, wait):
        self.addresses, self.wait = addresses, wait
        self.answers = []  # (status, container, body); the place is the number of the entry
        self.stopping = threading.Event()
        self.thread = threading.Thread(target=self._write, daemon=True)

    def _write(self):
        for turn in itertools.count():
            if self.stopping.wait(0.02):
                return
            if addresses := self.addresses():
                self.answers.append(request(addresses[turn % len(addresses)], str(len(self.answers))))

    def __enter__(self):
        self.thread.start()
        return self

    def failures(self, since=0):
        return [answer for answer in self.answers[since:] if answer[0] != 200]

    def settle(self, count):
        """Waits until 20 new requests in a row have succeeded, on `count` containers. Returns their names."""
        first = len(self.answers)

        def served():
            last = self.answers[first:][-20:]
            names = {name for _, name, _ in last}
            return len(last) == 20 and all(status == 200 for status, _, _ in last) and len(names) == count and names
        return self.wait(served, f"requests that succeed on {count} containers")

    def __exit__(self, failure, *_):
        self.stopping.set()
        if failure is None:
            self.thread.join()
            acknowledged = {str(number) for number, answer in enumerate(self.answers) if answer[0] == 200}
            status, _, body = request(self.addresses()[0])
            assert status == 200, body
            found = json.loads(body)
            assert len(found) == len(set(found)) and acknowledged <= set(found), (acknowledged - set(found), found)
