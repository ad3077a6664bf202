"""Makes a test of each scene that a file lists in SCENES (scenes() in tests/cluster/harness/)."""
import functools
import inspect
import os
import re
import zlib

import pytest


def is_short(item):
    """Whether plain scripts/check runs the test."""
    return not {"slow", "outside", "soak", "analysis"} & markers_of(item)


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


def pytest_collection_modifyitems(config, items):
    if config.getoption("--attached"):
        config.hook.pytest_deselected(items=[item for item in items if "attached" not in markers_of(item)])
        items[:] = [item for item in items if "attached" in markers_of(item)]
    if hasattr(config, "workerinput"):
        # Groups come first and short tests last, so that all workers end together. The hash keeps the heavy scenes of one file apart.
        items.sort(key=lambda item: (is_short(item), "xdist_group" not in markers_of(item), zlib.crc32(item.nodeid.encode())))
