"""What must hold for the requests of test_brief_soak.py. Moments are those of time.time(), as in the logs of the nodes."""
import collections
import dataclasses

ROWS = {"autocommit": 1, "transaction": 2, "read": 0}  # that each idiom inserts
LOST_WRITE_STATUS = 74
LOG_LAG_S = 0.5  # a node may fail a transaction before it logs its new role


@dataclasses.dataclass
class Request:
    token: str
    node: int
    idiom: str
    began: float
    acknowledged_id: int  # the highest one of any client when it began
    ended: float = 0
    was_open: bool = False  # it had the write lock
    ids: list | None = None
    error: str = ""
    busy: bool = False
    exit_status: int | None = None  # of a program that ended instead of answering


def is_stale(request):
    return request.idiom == "read" and not request.error and request.ids[0] < request.acknowledged_id


def may_fail(request, fault_began, deposed_at):
    """Only the open transaction of a deposed leader may. `deposed_at`: the moments at which the request's node ceased to lead."""
    return (request.was_open and request.exit_status in (None, LOST_WRITE_STATUS)
            and any(min(fault_began, request.began) <= moment <= request.ended + LOG_LAG_S for moment in deposed_at))


def row_violations(requests, rows):
    """Compares the final (id, token) rows with the answers. Yields a kind, a text, and the request if there is one."""
    stored = collections.defaultdict(list)
    for row_id, token in rows:
        stored[token].append(row_id)
    for request in requests:
        ids, count = stored.pop(request.token, []), ROWS[request.idiom]
        if len(ids) > count:
            yield "a doubled row", f"stored {ids}", request
        elif count and not request.error and ids != request.ids:
            yield "a lost row", f"acknowledged {request.ids}, stored {ids}", request
        elif ids and (request.busy or len(ids) < count):
            yield "a row of a failed request", f"stored {ids}", request
    for token, ids in stored.items():
        yield "a row of no request", f"{token}: {ids}", None
