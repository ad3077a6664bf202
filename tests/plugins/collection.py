"""Makes a test of each scene that a file lists in SCENES (scenes() in tests/cluster/harness/), and marks the cheap tests."""
import functools
import inspect
import os
import re
import zlib

import cpu_times
import pytest

COSTLY = pytest.StashKey()


def kind_of(item):
    """The kind of this run of the test. Each kind has its own row in tests/cpu_times.tsv. Plain scripts/check runs the kind `short`."""
    markers = markers_of(item)
    if "analysis" in markers:
        return "analysis"
    if sanitizer := os.environ.get("HQL_SANITIZE"):
        return {"address": "memory", "thread": "threads"}[sanitizer]
    if item.config.getoption("--attached"):
        return "attached"
    return next((kind for kind in ("soak", "outside", "slow") if kind in markers), "short")


def markers_of(item):
    return {marker.name for marker in item.iter_markers()}


def pytest_addoption(parser):
    parser.addoption("--attached", action="store_true", help="run the tests with the marker `attached`, with every host attached to a server")


def pytest_sessionstart(session):
    known = {re.match(r"\w+", line)[0] for line in session.config.getini("markers")}
    if unknown := set(re.findall(r"\w+", session.config.option.markexpr)) - known - {"and", "or", "not"}:
        raise pytest.UsageError(f"-m: there is no marker {', '.join(sorted(unknown))}; pytest.ini lists the markers")


def pytest_configure(config):
    os.environ["HQL_TEST_ATTACHED"] = "1" if config.getoption("--attached") else ""
    try:
        config.stash[COSTLY] = cpu_times.beyond_budget(cpu_times.read(cpu_times.TABLE), cpu_times.BUDGETS)
    except cpu_times.TableError as error:
        raise pytest.UsageError(str(error)) from None


def item_of(module, scene, markers):
    def test(workspace):
        scene(workspace)

    test.__signature__ = inspect.signature(test)  # a scene may have any name for its parameter
    item = pytest.Function.from_parent(module, name=scene.__name__, callobj=functools.update_wrapper(test, scene))
    for marker in markers:
        item.add_marker(marker)
    return item


def pytest_pycollect_makeitem(collector, name, obj):
    return [item_of(collector, scene, markers) for scene, markers in obj.items()] if name == "SCENES" else None


def mark_cheap(items, costly):
    """The gate has the cheapest tests of some kinds. A test without a row is new, and counts as cheap."""
    for item in items:
        if kind_of(item) in cpu_times.BUDGETS and "soak" not in markers_of(item) and (kind_of(item), item.nodeid) not in costly:
            item.add_marker("cheap")


@pytest.hookimpl(hookwrapper=True)
def pytest_collection_modifyitems(config, items):
    mark_cheap(items, config.stash[COSTLY])  # before -m selects, and before xdist changes the names
    yield
    if config.getoption("--attached"):
        config.hook.pytest_deselected(items=[item for item in items if "attached" not in markers_of(item)])
        items[:] = [item for item in items if "attached" in markers_of(item)]
    if hasattr(config, "workerinput"):
        # Groups come first and short tests last, so that all workers end together. The hash keeps the heavy scenes of one file apart.
        items.sort(key=lambda item: (kind_of(item) == "short", "xdist_group" not in markers_of(item), zlib.crc32(item.nodeid.encode())))
