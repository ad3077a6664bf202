"""Which units clang-tidy checks in the gate: those with the files that have changed since its last clean run over all files.

That run leaves its record beside the compiler cache, so all checkouts of a user share it. Caller: static_analysis.py.
"""
import functools
import hashlib
import re
import subprocess
from pathlib import Path


def keys_of(root, names):
    return {name: hashlib.sha256(name.encode() + b"\0" + Path(root, name).read_bytes()).hexdigest() for name in names}


def record_clean(record, keys):
    for key in keys.values():
        Path(record, key).touch()


def changed(record, root, names):
    """Some of `names`, and since when they have changed."""
    if any(Path(record).iterdir()):
        return [name for name, key in keys_of(root, names).items() if not Path(record, key).exists()], "since the last full run"
    listings = [subprocess.run(["git", *words], cwd=root, capture_output=True, text=True, check=False)
                for words in (["diff", "--relative", "--name-only", "HEAD~"], ["ls-files", "--others", "--exclude-standard"])]
    if any(listing.returncode != 0 for listing in listings):
        return list(names), "or may have, because there is no record of a full run and no git history"
    listed = {name for listing in listings for name in listing.stdout.splitlines()}
    return [name for name in names if name in listed], "in or after the last commit; this machine has no record of a full run"


@functools.cache
def parts_of(root, path):
    """The file, and all of ours that it includes."""
    places = (place / name for name in re.findall(r'^#include "(.*?)"', path.read_text(encoding="utf-8"), re.M) for place in (path.parent, root))
    return frozenset([path]).union(*(parts_of(root, place) for place in places if place.is_file()))


def units_with(root, names, units):
    """One unit for each of these files. `units` has the largest first. A header takes a unit that is chosen anyway, or else the smallest."""
    chosen = []
    for name in sorted(names, key=lambda name: name.endswith(".h")):
        having = [unit for unit in units if Path(root, name) in parts_of(Path(root), Path(unit))]
        if having and not set(having) & set(chosen):
            chosen.append(having[-1])
    return [unit for unit in units if unit in chosen]
