#!/usr/bin/python3 -B
"""Checks that the files of a package can be loaded on every system with a given glibc, and that they are stripped. Used by scripts/packages.

    check_binaries.py GLIBC FOLDER      GLIBC: such as 2.28; FOLDER has lib/ and bin/

To run the files does not show it: the machine that built them has newer libraries.
"""
import os
import re
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

GLIBC = re.compile(r"(libc|libm|libdl|libpthread|librt|ld-linux-[\w-]+)\.so\.\d+")
# The newest symbol versions of GCC's libraries on the oldest system with that glibc: RHEL 8 has GCC 8, and Debian 12 has GCC 12.
GCC = {"2.28": {"GLIBCXX": "3.4.24", "CXXABI": "1.3.11", "GCC": "7.0.0"}, "2.36": {"GLIBCXX": "3.4.30", "CXXABI": "1.3.13", "GCC": "12.0.0"}}
OPENSSL = "3.0.0"  # the system's is preferred, and Ubuntu 22.04 has 3.0.2


def numbers(version: str) -> list[int]:
    return [int(part) for part in version.split(".")]


def findings(file: Path, folder: Path, glibc: str) -> Iterator[str]:
    headers = subprocess.run(["readelf", "--wide", "--dynamic", "--version-info", "--sections", file], stdout=subprocess.PIPE, text=True,
                             check=True, env={**os.environ, "LC_ALL": "C"}).stdout
    places = [place for path in re.findall(r"\(R(?:UN)?PATH\).*\[(.*)\]", headers) for place in path.split(":")]
    for name in re.findall(r"\(NEEDED\).*\[(.*)\]", headers):
        if GLIBC.fullmatch(name) or name in ("libstdc++.so.6", "libgcc_s.so.1"):
            continue
        if not (folder / "lib" / name).exists():
            yield f"needs {name}, which the package lacks"
        elif "$ORIGIN/../lib" not in places:
            yield f"does not look for {name} in the package"
    yield from (f"looks for libraries in {place}" for place in places if not place.startswith(("$ORIGIN", "/usr/lib")))

    newest = {"GLIBC": glibc, **GCC.get(glibc, {})}
    if file.name != "libssl.so.3":  # it is loaded only with the libcrypto beside it
        newest["OPENSSL"] = OPENSSL
    for kind, version in sorted(set(re.findall(r"Name: ([A-Z]+)_(\S+) +Flags", headers))):
        if kind in newest and not (re.fullmatch(r"[\d.]+", version) and numbers(version) <= numbers(newest[kind])):
            yield f"needs {kind}_{version}; the limit is {kind}_{newest[kind]}"
    if re.search(r"\] \.(symtab|debug_info) ", headers):
        yield "is not stripped"


def main(glibc: str, folder: Path) -> int:
    files = [folder / "bin/hiqlite", *sorted(folder.glob("lib/*.so*"))]
    found = [f"{file}: {finding}" for file in files for finding in findings(file, folder, glibc)]
    for line in found:
        print(line, file=sys.stderr)
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1], Path(sys.argv[2])) if len(sys.argv) == 3 else __doc__)
