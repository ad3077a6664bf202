"""The public surface only grows: the build has everything in golden/surface.txt, and nothing that the file lacks.

    test_surface.py --add [BUILD...]    adds what these builds offer (default: HQL_BUILD) to the file; it never removes a line
"""
import os
import sys
import tempfile

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [HERE, os.path.join(HERE, "..", "cluster")]
from harness import BUILD, scenes  # noqa: E402
from surface import Surface  # noqa: E402

GOLDEN = os.path.join(HERE, "golden", "surface.txt")


def promised():
    with open(GOLDEN, encoding="utf-8") as file:
        return set(file.read().splitlines())


def add(builds):
    before = promised()
    facts = set(before)
    for build in builds:
        with tempfile.TemporaryDirectory(prefix="hql-surface-") as folder:
            facts |= Surface(os.path.abspath(build), folder).facts(facts)
    with open(GOLDEN, "w", encoding="utf-8") as file:
        file.writelines(fact + "\n" for fact in sorted(facts))
    print("".join(f"added: {fact}\n" for fact in sorted(facts - before)), end="")


def surface_only_grows(workspace):
    known = promised()
    found = Surface(os.path.abspath(BUILD), workspace.path).facts(known)
    gone, new = "\n  ".join(sorted(known - found)), "\n  ".join(sorted(found - known))
    assert not gone, f"programs rely on these, and the build does not offer them any more:\n  {gone}"
    assert not new, f"the build offers more than is recorded:\n  {new}\nTo promise it for good: HQL_BUILD={BUILD} python3 {__file__} --add"


SCENES = scenes(surface_only_grows)

if __name__ == "__main__":
    sys.exit(add(sys.argv[2:] or [BUILD]) if sys.argv[1:2] == ["--add"] else __doc__)
