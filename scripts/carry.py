#!/usr/bin/python3 -B
"""Gives the package of a language the shared libraries that our files need, and their licences. Used by scripts/packages.

    carry.py FOLDER SYSTEM TRIPLET

FOLDER has our lib/ and bin/. SYSTEM is the root of the Debian that they were built with, or the folder of scripts/portable-root. TRIPLET is its
machine, such as x86_64-linux-gnu.

A process has only one library of each name. So a copy gets a name of its own (libhiqlite-uv.so.1): the host never gets ours, nor we the host's.
"""
import re
import shutil
import subprocess
import sys
from pathlib import Path

from parts import PARTS

EVERYWHERE = re.compile(r"(libc|libm|libdl|libpthread|librt|libgcc_s|libstdc\+\+|ld-linux-[\w-]+)\.so\.\d+")
PART_OF = {name: part for part in PARTS for name in part.files}
# These keep their names, and are used only where the system has none. Its OpenSSL gets security updates, knows where its authorities are, and fits
# its libcurl. server/http/auth/passwords.cc asks for libsodium by name.
SPARE = {"libssl.so.3", "libcrypto.so.3", "libsodium.so.23"}


def patchelf(*words):
    """What it prints."""
    return subprocess.run(["patchelf", *words], stdout=subprocess.PIPE, text=True, check=True).stdout


def copy_library(system, triplet, name, copy):
    source = next(path for place in (f"usr/lib/{triplet}", f"lib/{triplet}", "lib") if (path := system / place / name).exists())
    data = source.read_bytes()
    if (system / "conda-meta").exists():
        # micromamba wrote its folder into the file. OpenSSL would read its configuration and its authorities from there; now it is /usr/lib/ssl.
        prefix = bytes(system.resolve())
        data = re.sub(re.escape(prefix) + rb"[^\0]*", lambda text: text[0].replace(prefix, b"/usr/lib").ljust(len(text[0]), b"\0"), data)
    copy.write_bytes(data)
    if (system / "conda-meta").exists():
        subprocess.run(["strip", copy], check=True)  # Debian's are stripped


def copy_libraries(folder, system, triplet):
    """Returns the parts that they are from."""
    parts = set()
    waiting = [folder / "lib/libhiqlite-core.so", folder / "bin/hiqlite"]
    if patchelf("--print-rpath", stub := folder / "lib/libhiqlite.so").strip():  # conda-forge's compiler puts its own folder there
        patchelf("--set-rpath", "$ORIGIN", stub)
    patchelf("--set-rpath", "", preload := folder / "lib/libhiqlite-preload.so")  # overwrites the text, which --remove-rpath leaves in the file
    patchelf("--remove-rpath", preload)  # it would count for the dlopen() calls of a program
    while waiting:
        file = waiting.pop()
        needed = [name for name in patchelf("--print-needed", file).split() if not EVERYWHERE.fullmatch(name)]
        for name in needed:
            parts.add(PART_OF.get(name) or sys.exit(f"{file.name} needs {name}: add it to scripts/parts.py"))
            copy = folder / "lib" / (name if name in SPARE else name.replace("lib", "libhiqlite-", 1))
            if not copy.exists():
                copy_library(system, triplet, name, copy)
                waiting.append(copy)
                if name not in SPARE:
                    patchelf("--set-soname", copy.name, copy)
            if name not in SPARE:
                patchelf("--replace-needed", name, copy.name, file)
        if needed:
            patchelf("--set-rpath", f"/usr/lib/{triplet}:/usr/lib64:$ORIGIN/../lib", file)
    return parts


def copy_licences(folder, system, parts):
    folder.mkdir()
    for part in parts:
        notice = system / "usr/share/doc" / part.debian / "copyright"
        if (system / "conda-meta").exists():
            # SQLite's package has no notice there: it is in the public domain.
            from_debian = not part.conda or part.licence == "blessing"
            notice = Path("/usr/share/doc", part.debian, "copyright") if from_debian else system / "share/doc" / part.conda / "copyright"
        shutil.copyfile(notice, folder / part.debian)
    shutil.copy("/usr/share/common-licenses/Apache-2.0", folder)  # OpenSSL's notice only points to it


def main(folder, system, triplet):
    copy_licences(folder / "licenses", system, [*copy_libraries(folder, system, triplet), *(part for part in PARTS if not part.files)])


main(Path(sys.argv[1]), Path(sys.argv[2]), sys.argv[3])
