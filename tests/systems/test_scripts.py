"""scripts/setup without apt-get, and what the configure step makes of other systems and presets. Nothing of the product is compiled."""
import json
import os
import shutil
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "packages"))
from installing import ROOT, attempt, copy_checkout, in_folders, run, write

# isort: split
from harness import scenes


def setup_without_apt(folder):
    def offer(*programs):
        for program in programs:
            os.symlink(shutil.which(program), f"{folder}/{program}")
        return attempt([ROOT + "/scripts/setup", "product"], folder, PATH=folder, CXX="")

    refused = offer("cmake", "c++", "pkg-config", "python3")
    assert refused.returncode == 1 and "missing: ninja sqlite3." in refused.stderr, refused
    done = offer("ninja", "sqlite3")
    assert done.returncode == 0, done


def default_configure(folder):
    """Without tests/, and with a relative includedir as in Debian 13's msgpack-c.pc."""
    copy_checkout(source := folder + "/source")
    shutil.rmtree(source + "/tests")
    write(folder, "msgpack-c.pc", "Name: msgpack\nDescription: relative\nVersion: 6.0.1\nCflags: -Iinclude\n")
    run(["cmake", "-B", "build", "-G", "Ninja"], source, PKG_CONFIG_PATH=folder + ":" + os.environ.get("PKG_CONFIG_PATH", ""))
    assert "MSGPACK_VERSION:INTERNAL=6.0.1" in run(["cat", "build/CMakeCache.txt"], source)


def debug_edit(folder):
    """An edited file is a unit of its own, and no input of the configure step."""
    run(["cmake", "--preset", "debug", "-B", folder], ROOT)
    units = {each["file"] for each in json.loads(run(["cat", "compile_commands.json"], folder))}
    assert any(unit.endswith("/node/driver.cc") for unit in units) and not any("_unit_" in unit for unit in units)
    inputs = run(["ninja", "-t", "query", "build.ninja"], folder).splitlines()
    assert any(line.endswith("/node/CMakeLists.txt") for line in inputs)
    assert [line for line in inputs if line.endswith((".cc", ".h"))] == []


SCENES = scenes(*in_folders(setup_without_apt), slow=in_folders(default_configure, debug_edit))
