#!/usr/bin/python3 -B
"""Makes a folder of scripts/carry.py independent of the system's libraries, glibc included. Used by scripts/packages.

    self_contained.py FOLDER

The command moves to libexec/, and packages/folder/start.c takes its place. The added libraries are this Debian's, and go into lib/system/.
Only the command looks there. A program that loads the extension from lib/ has a glibc of its own, and must not get parts of another.
"""
import os
import re
import shutil
import subprocess
import sys
from collections.abc import Iterable
from pathlib import Path
from typing import NamedTuple

START = Path(__file__).resolve().parent.parent / "packages/folder/start.c"
START_FLAGS = ("-O2", "-Wall", "-Wextra", "-Wconversion", "-Wshadow", "-D_GNU_SOURCE", "-ffreestanding", "-fno-stack-protector", "-fPIE",
               "-static-pie", "-nostdlib", "-s", "-Wl,-z,noexecstack")
# The names of each library that is carried with all that it needs, and the package to install. Distroless images name libnss_compat in
# nsswitch.conf. SQLite extensions that were built with an older glibc need libdl, libpthread and librt.
WANTED = {("libstdc++.so.6",): "libstdc++6", ("libcurl.so.4",): "libcurl4", ("libfuse3.so.3", "libfuse3.so.4"): "libfuse3-dev",
          ("libnss_compat.so.2",): "libc6", ("libdl.so.2",): "libc6", ("libpthread.so.0",): "libc6", ("librt.so.1",): "libc6"}
# The core loads these on demand, and prefers the system's, which may need another C library. So the command has them loaded from its start.
LOADED_FIRST = ("libcurl.so.4", "libsodium.so.23")


class Package(NamedTuple):
    name: str
    version: str
    source: str


def output(*words: str | Path) -> str:
    return subprocess.run(words, stdout=subprocess.PIPE, text=True, check=True, env={**os.environ, "LC_ALL": "C"}).stdout


def system_libraries() -> list[Path]:
    """The files of WANTED, all that they need, and the loader."""
    place = Path("/usr/lib", output("cc", "-print-multiarch").strip())
    wanted = []
    for names, package in WANTED.items():
        found = [place / name for name in names if (place / name).exists()]
        wanted.append(found[0] if found else sys.exit(f"the self-contained folder needs {names[0]}: sudo apt-get install {package}"))
    needed = map(Path, re.findall(r"(/\S+) \(0x", output("ldd", *wanted)))
    return sorted({file.name: file for file in (*needed, *wanted)}.values())


def packages_of(files: Iterable[Path]) -> list[Package]:
    # dpkg knows a file either below /lib or below /usr/lib.
    owners = output("dpkg-query", "--search", *("*" + str(file.resolve()).removeprefix("/usr") for file in files))
    names = sorted({line.partition(": ")[0] for line in owners.splitlines()})
    listing = output("dpkg-query", "--show", "--showformat=${Package} ${Version} ${source:Package}=${source:Version}\n", *names)
    return [Package(*line.split()) for line in listing.splitlines()]


def copy_licences(folder: Path, packages: list[Package]) -> None:
    for package in packages:
        shutil.copyfile(f"/usr/share/doc/{package.name}/copyright", folder / package.name)
    shutil.copytree("/usr/share/common-licenses", folder, dirs_exist_ok=True)  # Debian's notices only point to these
    heading = "The libraries in lib/system are unchanged files of these Debian packages. Each command fetches the source.\n\n"
    (folder / "SOURCES").write_text(heading + "".join(f"{package.name}: apt-get source {package.source}\n" for package in packages))


def move_command(folder: Path) -> None:
    command = folder / "libexec/hiqlite"
    command.parent.mkdir()
    (folder / "bin/hiqlite").rename(command)
    if not re.search(r"Type: +DYN", output("readelf", "--file-header", command)):
        sys.exit("the self-contained folder needs a position-independent command: configure the build with -DCMAKE_EXE_LINKER_FLAGS=-pie")
    loader = Path(output("patchelf", "--print-interpreter", command).strip()).name
    needed = output("patchelf", "--print-needed", command).split()
    for name in LOADED_FIRST:
        if name not in needed:
            output("patchelf", "--add-needed", name, command)
    # Unlike RUNPATH, RPATH comes before LD_LIBRARY_PATH, and also counts for the libraries of libraries.
    output("patchelf", "--force-rpath", "--set-rpath", "$ORIGIN/../lib/system:$ORIGIN/../lib", command)
    output("cc", *START_FLAGS, f'-DLOADER_NAME="{loader}"', START, "-o", folder / "bin/hiqlite")


def main(folder: Path) -> None:
    libraries = [file for file in system_libraries() if not (folder / "lib" / file.name).exists()]
    (folder / "lib/system").mkdir()
    for file in libraries:
        shutil.copy(file, folder / "lib/system")
    copy_licences(folder / "licenses", packages_of(libraries))
    move_command(folder)


if __name__ == "__main__":
    main(Path(sys.argv[1])) if len(sys.argv) == 2 else sys.exit(__doc__)
