#!/usr/bin/python3 -B
"""Gives the package of a language the shared libraries that our files need, and their licences. Used by scripts/packages.

    carry.py FOLDER SYSTEM TRIPLET

FOLDER has our lib/ and bin/. SYSTEM is the root of the Debian that they were built with, TRIPLET its machine, such as x86_64-linux-gnu.

A process has only one library of each name. So a copy gets a name of its own (libhiqlite-uv.so.1): the host never gets ours, nor we the host's.
"""
import re
import shutil
import struct
import subprocess
import sys
from pathlib import Path

EVERYWHERE = re.compile(r"(libc|libm|libgcc_s|libstdc\+\+|ld-linux-[\w-]+)\.so\.\d+")
# Each library with its package of Debian.
RENAMED = {"libuv.so.1": "libuv1", "liblz4.so.1": "liblz4-1", "libzstd.so.1": "libzstd1", "libz.so.1": "zlib1g", "libsqlite3.so.0": "libsqlite3-0",
           "libmsgpackc.so.2": "libmsgpackc2", "libcsv.so.3": "libcsv3"}
# These keep their names, and are used only where the system has none. Its OpenSSL gets security updates, knows where its authorities are, and fits
# its libcurl. server/http/auth/passwords.cc asks for libsodium by name.
SPARE = {"libssl.so.3": "libssl3", "libcrypto.so.3": "libssl3", "libsodium.so.23": "libsodium23"}
COMPILED_IN = ["libhttp-parser-dev", "libtomlplusplus-dev", "nlohmann-json3-dev", "libxxhash-dev"]


def patchelf(*words):
    """What it prints."""
    return subprocess.run(["patchelf", *words], stdout=subprocess.PIPE, text=True, check=True).stdout


def find_note(file):
    """The address of the note of ext/loader/single_copy.cc and its place in the file, or None."""
    sections = subprocess.run(["readelf", "-SW", file], stdout=subprocess.PIPE, text=True, check=True).stdout
    found = re.search(r"\.note\.hiqlite +NOTE +(\w+) (\w+)", sections)
    return found and (int(found[1], 16), int(found[2], 16))


def mend_note(file, former_address):
    """The note holds the distance from itself to a variable, and patchelf moves notes."""
    address, place = find_note(file)
    place += 20  # behind the header and the owner's name
    data = bytearray(file.read_bytes())
    [distance] = struct.unpack_from("<i", data, place)
    struct.pack_into("<i", data, place, distance + former_address - address)
    file.write_bytes(data)


def copy_libraries(folder, system, triplet):
    """Returns the packages that they are from."""
    packages = set()
    waiting = [folder / "lib/libhiqlite-core.so", folder / "bin/hiqlite"]
    while waiting:
        file = waiting.pop()
        note = find_note(file)
        needed = [name for name in patchelf("--print-needed", file).split() if not EVERYWHERE.fullmatch(name)]
        for name in needed:
            packages.add(RENAMED.get(name) or SPARE.get(name) or sys.exit(f"{file.name} needs {name}: add it to scripts/carry.py and parts.py"))
            copy = folder / "lib" / (name.replace("lib", "libhiqlite-", 1) if name in RENAMED else name)
            if not copy.exists():
                source = system / "usr/lib" / triplet / name
                shutil.copyfile(source if source.exists() else system / "lib" / triplet / name, copy)
                waiting.append(copy)
                if name in RENAMED:
                    patchelf("--set-soname", copy.name, copy)
            if name in RENAMED:
                patchelf("--replace-needed", name, copy.name, file)
        if needed:
            patchelf("--set-rpath", f"/usr/lib/{triplet}:/usr/lib64:$ORIGIN/../lib", file)
        if note:
            mend_note(file, note[0])
    return packages


def copy_licences(folder, system, packages):
    folder.mkdir()
    for package in packages:
        shutil.copyfile(system / "usr/share/doc" / package / "copyright", folder / package)
    shutil.copy("/usr/share/common-licenses/Apache-2.0", folder)  # OpenSSL's notice only points to it


def main(folder, system, triplet):
    copy_licences(folder / "licenses", system, [*copy_libraries(folder, system, triplet), *COMPILED_IN])


main(Path(sys.argv[1]), Path(sys.argv[2]), sys.argv[3])
