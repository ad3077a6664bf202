"""On macOS and Windows the npm and Python packages install and import, and only a node or the command says "Linux only".

Those systems are imitated by process.platform and sys.platform. Nothing is compiled, so these scenes need no build.
"""
import json
import os
import shutil
import sys

from from_source import npm_install, repository, source_package
from installing import ROOT, attempt, built, in_folders, need, pinned, pip_install, run, write

# isort: split
from harness import scenes

SYSTEMS = ("darwin", "win32")
START_IN_NODE = """
const hiqlite = require('hiqlite');
try {
  hiqlite.start({});
} catch (error) {
  console.log(error instanceof hiqlite.HiqliteError, error.message);
}"""
# The standard library and the build back end are loaded first, because they would look for modules of the other system.
IMITATE = """
import ctypes, platform, runpy, sqlite3, sys, sysconfig
import scikit_build_core.build.wheel
from scikit_build_core import build
sysconfig.get_config_vars()
platform.mac_ver = lambda: ("14.0", ("", "", ""), "arm64")
sys.platform = sys.argv.pop(1)
"""
BUILD_WHEEL = IMITATE + "assert build.get_requires_for_build_wheel() == []; build.build_wheel(sys.argv[1])"
START_IN_PYTHON = IMITATE + """
import hiqlite
try:
    hiqlite.connect("app.db")
except hiqlite.errors.Refused as error:
    print(error)
runpy.run_module("hiqlite", run_name="__main__")
"""


def imitate_in_node(folder, system):
    script = f"Object.defineProperty(process, 'platform', {{value: '{system}'}}); Object.defineProperty(process, 'arch', {{value: 'arm64'}});"
    return {"NODE_OPTIONS": "-r " + write(folder, system + ".js", script)}


def check_node(app, environment):
    assert run([need("node"), "-e", START_IN_NODE], app, **environment).startswith("true hiqlite: HQL_REFUSED: Linux only")
    done = attempt([app + "/node_modules/.bin/hiqlite", "version"], app)
    assert done.returncode == 1 and "Linux only" in done.stderr, done
    assert "install it again" in run(["node", "-e", START_IN_NODE], app), "the same folder in a Linux container"


def npm_archive(folder):
    shutil.copytree(ROOT + "/packages/npm", folder + "/package", ignore=shutil.ignore_patterns("bin", "lib"))
    os.mkdir(folder + "/package/bin")
    shutil.copy("/bin/true", folder + "/package/bin/hiqlite")
    archive = shutil.make_archive(folder + "/hiqlite", "gztar", folder, "package")
    for system in ("linux", *SYSTEMS):
        os.mkdir(app := f"{folder}/{system}")
        write(app, "package.json", json.dumps({"dependencies": {"hiqlite": "file:" + archive}}))
        environment = imitate_in_node(folder, system)
        # For win32, npm would look for cmd.exe, and write .cmd files in place of links.
        words = ["--ignore-scripts"] if system == "win32" else []
        run([need("npm"), "install", "--offline", "--no-audit", "--cache", folder + "/cache", *words], app,
            **({} if system == "win32" else environment))
        if system == "win32":
            run(["node", "install.js"], app + "/node_modules/hiqlite", **environment)
        if system == "linux":
            run(["cmp", "/bin/true", "node_modules/.bin/hiqlite"], app)
        else:
            check_node(app, environment)


def npm_git(folder):
    environment = imitate_in_node(folder, "darwin")
    source = repository(folder)
    os.remove(source + "/scripts/bundle")
    run(["git", "-c", "user.name=test", "-c", "user.email=test@example.org", "commit", "-qam", "test"], source)
    run(npm_install(folder, source), folder, **environment)
    check_node(folder, environment)


def check_python(folder, install, wheel):
    run([*install, "--force-reinstall", wheel], folder)
    for system in SYSTEMS:
        done = attempt([folder + "/venv/bin/python", "-c", START_IN_PYTHON, system], folder)
        assert "HQL_REFUSED: Linux only" in done.stdout and done.returncode == 1 and done.stderr.startswith("hiqlite: Linux only"), done
    done = attempt([folder + "/venv/bin/python", "-c", "import hiqlite; hiqlite.start()"], folder)
    assert "install it again" in done.stderr, done


def python_source(folder):
    """pip builds a git URL as it builds the unpacked sdist."""
    run(["tar", "-xf", source_package(folder, "sdist", ".tar.gz"), "--one-top-level=source", "--strip-components=1"], folder)
    *install, back_end = pip_install(folder, pinned("pip", "scikit-build-core"))
    run([*install, back_end], folder)
    for system in SYSTEMS:
        run([folder + "/venv/bin/python", "-c", BUILD_WHEEL, system, folder], folder + "/source", PATH="/nowhere")
    check_python(folder, install, built("-py3-none-any.whl", folder))


def python_wheel(folder):
    wheel = source_package(folder, "python-stub", ".whl")
    install = [sys.executable, "-m", "pip", "install", "--disable-pip-version-check", "--no-index", "--no-deps", wheel, "--target"]
    for platform in ("macosx_14_0_arm64", "macosx_11_0_x86_64", "win_amd64"):
        run([*install, platform, "--platform", platform], folder)
        run([sys.executable, "-c", "import hiqlite"], f"{folder}/{platform}")
    assert "not a supported wheel" in attempt([*install, "linux"], folder).stderr


SCENES = scenes(outside=in_folders(npm_archive, npm_git, python_source, python_wheel))
