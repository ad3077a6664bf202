"""The product builds with the newest g++ and clang of conda-forge, with and without unity, and the result works. Needs micromamba.

g++ brings its own libstdc++. clang's, glibc and the libraries are this system's. Remove build/compilers to get newer compilers.
"""
import os
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "packages"))
from installing import ROOT, check_command, in_folders, need, run

# isort: split
from harness import named, scenes

FOLDER = os.path.join(ROOT, "build", "compilers")
COMPILERS = {"gcc": ("gxx", "g++"), "clang": ("clangxx", "clang++")}  # the package, and its C++ compiler
# Single files show a missing include or declaration, which needs no optimizer.
MODES = {"unity": ("ON", "-O2"), "files": ("OFF", "-O0")}


def builds(compiler, mode, folder):
    (package, cxx), (unity, level) = COMPILERS[compiler], MODES[mode]
    tools, build = f"{FOLDER}/{compiler}", f"{FOLDER}/{compiler}_{mode}"
    if not os.path.exists(f"{tools}/bin/{cxx}"):
        run([need("micromamba"), "create", "--yes", "--no-rc", "--prefix", tools, "--override-channels", "--channel", "conda-forge", package], folder)
    print(run([f"{tools}/bin/{cxx}", "--version"], folder).splitlines()[0], flush=True)
    architecture = run(["cc", "-dumpmachine"], folder).strip()
    flags = f"{level} --sysroot=/ -idirafter /usr/include/{architecture} -B/usr/lib/{architecture}"
    run(["cmake", "-B", build, "-G", "Ninja", f"-DHQL_TOGETHER={unity}", f"-DCMAKE_LIBRARY_ARCHITECTURE={architecture}",
         f"-DCMAKE_C_COMPILER={tools}/bin/{compiler}", f"-DCMAKE_CXX_COMPILER={tools}/bin/{cxx}", f"-DCMAKE_C_FLAGS={flags}",
         f"-DCMAKE_CXX_FLAGS={flags}", "-DCMAKE_EXE_LINKER_FLAGS=-static-libstdc++"], ROOT)
    subprocess.run(["nice", "cmake", "--build", build, "--target", "extension", "--", "-k", "0"], check=True)
    check_command(build + "/bin/hiqlite")


SCENES = scenes(soak=in_folders(*(named(f"{compiler}_{mode}", builds, compiler, mode) for mode in MODES for compiler in COMPILERS)))
