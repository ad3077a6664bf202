#!/usr/bin/python3
"""The list of parts of a release (SBOM, CycloneDX 1.5): what the libraries are built with on this machine. parts.py <version>"""
import json
import subprocess
import sys

# Debian's package, its licence, and whether it is inside our files or only needed beside them. The packages of the languages carry those too.
PARTS = [
    ("libuv1", "MIT", "beside"), ("libssl3", "Apache-2.0", "beside"), ("liblz4-1", "BSD-2-Clause", "beside"),
    ("libzstd1", "BSD-3-Clause", "beside"), ("libsodium23", "ISC", "beside"), ("libsqlite3-0", "blessing", "beside"),
    ("libhttp-parser-dev", "MIT", "inside"), ("libtomlplusplus-dev", "MIT", "inside"), ("nlohmann-json3-dev", "MIT", "inside"),
    ("libxxhash-dev", "BSD-2-Clause", "inside"), ("zlib1g", "Zlib", "beside"), ("libmsgpackc2", "BSL-1.0", "beside"),
    ("libcsv3", "LGPL-2.1-or-later", "beside")]


def version_of(package):
    return subprocess.run(["dpkg-query", "-W", "-f=${Version}", package], capture_output=True, text=True, check=True).stdout


def part(package, licence, place):
    version = version_of(package)
    return {"type": "library", "name": package, "version": version, "scope": "required", "purl": f"pkg:deb/debian/{package}@{version}",
            "licenses": [{"license": {"id": licence}}], "properties": [{"name": "linked", "value": place}]}


json.dump({"bomFormat": "CycloneDX", "specVersion": "1.5", "version": 1,
           "metadata": {"component": {"type": "library", "name": "libhiqlite", "version": sys.argv[1]}},
           "components": [part(*each) for each in PARTS]}, sys.stdout, indent=1)
print()
