"""A client of /changes that moves from node to node, and the check that it got every commit once and in order."""
import contextlib
import http.client
import json
import threading
import time

STAY_S = (0.5, 3)  # at one node
PATIENCE_MIN_S, PATIENCE_MAX_S = 1, 16  # with a node that tells nothing new; it doubles each time
RETRY_S = 0.05


class Follower(threading.Thread):
    def __init__(self, nodes, rng):
        super().__init__(daemon=True)
        self.nodes, self.rng, self.report = nodes, rng, nodes.report
        self.position, self.commits = "", []  # a commit is (index, [(table, before, after), ...])
        self.last_answer, self.stopping = "", threading.Event()

    def run(self):
        node, patience = None, PATIENCE_MIN_S
        while not self.stopping.wait(RETRY_S):
            node = self.rng.choice([other for other in self.nodes.all if other is not node])
            before, began = len(self.commits), time.monotonic()
            try:
                self.follow(node, patience)
            except (OSError, http.client.HTTPException) as error:
                self.last_answer = f"node {node.id}: {error!r}"
            if len(self.commits) > before:
                patience = PATIENCE_MIN_S
            elif time.monotonic() - began >= patience:
                patience = min(2 * patience, PATIENCE_MAX_S)
            self.report.counts[f"/changes from node {node.id}"] += len(self.commits) - before

    def follow(self, node, patience):
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", node.api_port, timeout=patience)) as connection:
            connection.request("GET", f"/changes?tables=lists,inserts,total&from={self.position}")
            answer = connection.getresponse()
            self.last_answer = f"node {node.id}: {answer.status}"
            if answer.status == 200:
                self.read_events(answer, patience)
                return
            self.last_answer += f" {answer.read().decode()}"
            self.report.counts[f"/changes answered {answer.status}"] += 1
            if answer.status not in (404, 410, 503):  # a node that was wiped lacks the database, and then the old log; others have both
                self.report.violation("/changes: undocumented answer", self.last_answer)

    def read_events(self, answer, patience):
        """A commit counts when its id has come, as for a client that stores both together."""
        events, before, leave_at = [], len(self.commits), time.monotonic() + patience
        for line in answer:
            if not line.endswith(b"\n") or line.startswith(b"event: end"):
                return
            if line.startswith(b"data: "):
                events.append(json.loads(line[6:]))
                if "reset" in events[-1]:  # this node cannot tell the rows; another one must
                    self.report.counts["/changes reset"] += 1
                    self.last_answer += f" {events[-1]}"
                    return
            elif line.startswith(b"id: "):
                if events:
                    if len(self.commits) == before:
                        leave_at = time.monotonic() + self.rng.uniform(*STAY_S)
                    changes = [change for event in events for change in event.get("changes", [])]
                    self.commits.append((events[0]["index"], [(each["table"], each.get("before"), each.get("after")) for each in changes]))
                self.position, events = int(line[4:]), []
                if time.monotonic() > leave_at or self.stopping.is_set():
                    return


def mistakes(commits, state):
    """Replays the commits. Rows only grow, so a commit that is missing, repeated or misplaced breaks the chain of a row."""
    rows, last = {("total", None): {"n": 0}}, 0
    for index, changes in commits:
        if index <= last:
            yield f"commit {index} came after commit {last}"
        last = index
        for table, before, after in changes:
            row = (table, (after or before).get("key"))
            if rows.get(row) != before:
                yield f"commit {index} changes {before}, but the commits before it left {rows.get(row)}"
            rows[row] = after
    expected = {("lists", key): {"key": key, "words": words} for key, words in state["list"].items()}
    expected |= {("inserts", key): {"key": key} for key in state["insert"]} | {("total", None): {"n": state["total"]}}
    if different := [row for row in expected | rows if expected.get(row) != rows.get(row)]:
        yield f"{len(different)} rows differ from the database after the last commit {last}, such as {different[0]}"
