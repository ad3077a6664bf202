#!/usr/bin/python3
"""The list of parts of a release (SBOM, CycloneDX 1.5): what the libraries are built with on this machine.

    parts.py VERSION [FOLDER]      FOLDER: that of scripts/portable-root; its parts are listed too
"""
import collections
import json
import subprocess
import sys
from pathlib import Path

import self_contained

# Debian's package, conda-forge's (None: the portable build takes Debian's too), the licence, and the shared libraries. A part without any is inside
# our files. The others are needed beside them, and the packages of the languages carry them.
Part = collections.namedtuple("Part", "debian conda licence files")
PARTS = [
    Part("libuv1", "libuv", "MIT", ("libuv.so.1",)),
    Part("libssl3", "openssl", "Apache-2.0", ("libssl.so.3", "libcrypto.so.3")),
    Part("liblz4-1", "lz4-c", "BSD-2-Clause", ("liblz4.so.1",)),
    Part("libzstd1", "zstd", "BSD-3-Clause", ("libzstd.so.1",)),
    Part("libsodium23", "libsodium", "ISC", ("libsodium.so.23",)),
    Part("libsqlite3-0", "libsqlite", "blessing", ("libsqlite3.so.0",)),
    Part("libhttp-parser-dev", None, "MIT", ()),
    Part("libtomlplusplus-dev", None, "MIT", ()),
    Part("nlohmann-json3-dev", None, "MIT", ()),
    Part("libxxhash-dev", None, "BSD-2-Clause", ()),
    Part("zlib1g", "libzlib", "Zlib", ("libz.so.1",)),
    Part("libmsgpackc2", "libmsgpack-c", "BSL-1.0", ("libmsgpackc.so.2", "libmsgpack-c.so.2")),
    Part("libcsv3", None, "LGPL-2.1-or-later", ("libcsv.so.3",))]


def component(part, name, version, purl):
    return {"type": "library", "name": name, "version": version, "scope": "required", "purl": purl, "licenses": [{"license": {"id": part.licence}}],
            "properties": [{"name": "linked", "value": "beside" if part.files else "inside"}]}


def of_debian(part):
    version = subprocess.run(["dpkg-query", "-W", "-f=${Version}", part.debian], capture_output=True, text=True, check=True).stdout
    return component(part, part.debian, version, f"pkg:deb/debian/{part.debian}@{version}")


def of_conda(part, folder):
    [record] = [json.loads(path.read_bytes()) for path in Path(folder, "conda-meta").glob(f"{part.conda}-[0-9]*.json")]
    purl = f"pkg:conda/{part.conda}@{record['version']}?build={record['build']}&channel=conda-forge&subdir={record['subdir']}"
    return component(part, part.conda, record["version"], purl)


def of_folder(package, version):
    """What only the self-contained folder carries, such as glibc, libfuse3 and libcurl. Its licenses/ has their terms."""
    return {"type": "library", "name": package, "version": version, "scope": "optional", "purl": f"pkg:deb/debian/{package}@{version}",
            "properties": [{"name": "linked", "value": "self-contained folder"}]}


def main(version, folder=None):
    components = [of_debian(part) for part in PARTS] + [of_conda(part, folder) for part in PARTS if folder and part.conda]
    carried = self_contained.packages_of(self_contained.system_libraries())
    components += [of_folder(package.name, package.version) for package in carried if all(package.name != part.debian for part in PARTS)]
    json.dump({"bomFormat": "CycloneDX", "specVersion": "1.5", "version": 1,
               "metadata": {"component": {"type": "library", "name": "libhiqlite", "version": version}},
               "components": components}, sys.stdout, indent=1)
    print()


if __name__ == "__main__":
    main(*sys.argv[1:])
