"""Installs from the source as a user does: from a git URL, from a source package, and with CMake. Each result runs after its source is gone.

The builds take their objects from the compiler cache of build/release; without it each takes minutes. `bare` always does, and needs root.
"""
import glob
import json
import os
import re
import shutil

import pytest
from bare_system import BareSystem
from installing import (
    ROOT,
    attempt,
    built,
    check_command,
    copy_checkout,
    in_folders,
    minimal_debian,
    need,
    node22,
    npm_words,
    pin_crates,
    pip_install,
    program_of,
    run,
    twice,
    write,
)

# isort: split
from harness import scenes

pytestmark = pytest.mark.xdist_group("from_source")  # each build fills the compiler cache for the next one

NOBODY = 65534
CLONE = "libhiqlite-under-test"
CARGO_TARGET = os.path.join(ROOT, "build", "release", "rust-from-source")  # kept for the crates of the registry, which take minutes


def repository(folder):
    """The checkout as it is now, committed in a repository of its own. Returns its folder."""
    place = os.path.join(folder, CLONE)
    copy_checkout(place)
    shutil.rmtree(place + "/tests")  # half of the files, which each client copies several times; no installation reads them
    for words in (["init", "-q"], ["-c", "core.compression=0", "-c", "core.bigFileThreshold=1", "add", "-A"],  # one pack
                  ["-c", "user.name=test", "-c", "user.email=test@example.org", "commit", "-qm", "test"]):
        run(["git", *words], place, GIT_CONFIG_GLOBAL=os.devnull)
    return place


def source_package(folder, kind, ending):
    source = repository(folder)
    run(["scripts/packages", kind], source)
    package = shutil.copy(built(ending, source + "/build/packages"), folder)
    shutil.rmtree(source)
    return package


def npm_install(folder, source):
    return [*npm_words(need("npm"), "git+file://" + source), "--cache", folder + "/npm-cache"]


def without_two_libraries(folder):
    """The environment of a machine that lacks libuv and LZ4."""
    os.mkdir(known := folder + "/pkgconfig")
    for place in reversed(run(["pkg-config", "--variable=pc_path", "pkg-config"], folder).strip().split(":")):
        for file in glob.glob(place + "/*.pc"):
            if os.path.exists(file) and os.path.basename(file) not in ("libuv.pc", "liblz4.pc"):
                shutil.copy(file, known)
    return {"PKG_CONFIG_LIBDIR": known, "PKG_CONFIG_PATH": ""}


def check_refusal(done, names="libuv, LZ4", packages="libuv1-dev liblz4-dev"):
    said = done.stdout + done.stderr
    assert done.returncode != 0 and f"Missing: {names}." in said and f"sudo apt-get install {packages}\n" in said, said[-3000:]


def missing(folder):
    source, lacking = repository(folder), without_two_libraries(folder)
    check_refusal(attempt(pip_install(folder, "git+file://" + source), folder, **lacking))
    check_refusal(attempt(npm_install(folder, source), folder, **lacking))
    headers = attempt(["cmake", "-B", "build", "-DCMAKE_IGNORE_PATH=/usr/include"], source)
    assert "sudo apt-get install libhttp-parser-dev libcsv-dev libtomlplusplus-dev nlohmann-json3-dev libxxhash-dev\n" in headers.stderr, headers


def cmake(folder):
    source, prefix = repository(folder), folder + "/my prefix"
    run(["cmake", "-B", "build/plain", "-G", "Ninja", "-DCMAKE_DISABLE_FIND_PACKAGE_GTest=ON"], source)
    with open(source + "/build/plain/compile_commands.json", encoding="utf-8") as commands:
        assert all(" -O2 " in each["command"] for each in json.load(commands))
    run(["cmake", "--build", "build/plain"], source)
    user = NOBODY if os.geteuid() == 0 else None
    if user:
        run(["chown", "-R", str(user), folder], folder)
    install = ["cmake", "--install", "build/plain", "--prefix", prefix]
    run(install, source, user=user)
    with open(source + "/build/plain/install_manifest.txt", encoding="utf-8") as manifest:
        assert all(line.startswith(prefix + "/") for line in manifest)
    write(prefix, "etc/hiqlite/hiqlite.toml", "# mine\n")
    run(install, source, user=user)
    shutil.rmtree(source)

    assert run(["cat", "etc/hiqlite/hiqlite.toml"], prefix) == "# mine\n", "the second installation keeps the configuration"
    unit = run(["cat", "lib/systemd/system/hiqlite.service"], prefix)
    assert f'ExecStart="{prefix}/bin/hiqlite" serve -c "{prefix}/etc/hiqlite/hiqlite.toml"' in unit, unit
    for file in ("man/man1/hiqlite.1", "bash-completion/completions/hiqlite", "zsh/site-functions/_hiqlite",
                 "fish/vendor_completions.d/hiqlite.fish"):
        assert os.path.exists(f"{prefix}/share/{file}"), file
    check_command(prefix + "/bin/hiqlite")
    [extension] = glob.glob(prefix + "/lib/**/libhiqlite.so", recursive=True)
    steps = [f".load '{extension}'", "SELECT hql_start()", ".open file:app.db?vfs=hiqlite", "CREATE TABLE t AS SELECT 7", "SELECT * FROM t"]
    assert run(["sqlite3", ":memory:", *steps], folder) == "1\n7\n"


def check_python(folder):
    twice([folder + "/venv/bin/python", write(folder, "page.py", program_of("python", "python"))], folder)
    check_command(folder + "/venv/bin/hiqlite", "python", folder + "/venv/bin/python")
    # It needs this machine's libraries, so it must not claim to run on others.
    [record] = glob.glob(folder + "/venv/lib/*/site-packages/hiqlite-*.dist-info/WHEEL")
    assert f"Tag: py3-none-linux_{os.uname().machine}\n" in run(["cat", record], folder)


def pip(folder):
    source = repository(folder)
    run(pip_install(folder, "git+file://" + source), folder)
    shutil.rmtree(source)
    check_python(folder)


def sdist(folder):
    package = source_package(folder, "sdist", ".tar.gz")
    run(pip_install(folder, package), folder)
    os.remove(package)
    check_python(folder)


def npm(folder):
    source = repository(folder)
    run(npm_install(folder, source), folder)
    shutil.rmtree(source)
    shutil.rmtree(folder + "/npm-cache")
    twice([node22(), "--no-warnings", write(folder, "page.cjs", program_of("npm", "js"))], folder)
    check_command(folder + "/node_modules/.bin/hiqlite", "node", node22())
    # One manifest is for a git URL, and the other one for the package with binaries.
    of_git, of_binaries = (json.loads(run(["cat", name], ROOT)) for name in ("package.json", "packages/npm/package.json"))
    differing = {key for key in {*of_git, *of_binaries} if of_git.get(key) != of_binaries.get(key)}
    assert differing == {"main", "types", "bin", "files", "scripts"}, differing


def cargo_words(*words):
    return [need("cargo"), *words, "--target-dir", CARGO_TARGET]


def rust_page(folder, *dependency):
    os.mkdir(page := folder + "/page")
    run([need("cargo"), "init", "--name", "page", "--vcs", "none"], page)
    pin_crates(page)
    run(["cargo", "add", *dependency], page)
    write(page, "src/main.rs", program_of("rust", "rust"))
    return page


def forget_build():
    """Removes what cargo has built, and its own clones."""
    home = os.environ.get("CARGO_HOME", os.path.expanduser("~/.cargo"))
    for place in glob.glob(CARGO_TARGET + "/debug/build/libhiqlite-*") + glob.glob(f"{home}/git/*/{CLONE}-*"):
        shutil.rmtree(place)


def cargo(folder):
    source = repository(folder)
    page = rust_page(folder, "--git", "file://" + source, "libhiqlite")
    lacking = without_two_libraries(folder)
    check_refusal(attempt(cargo_words("build"), page, **lacking))
    # With an extension at hand it builds none, and remembers that one.
    run(cargo_words("build"), page, **lacking, HIQLITE_EXTENSION=os.path.join(ROOT, "build", "release", "lib", "libhiqlite.so"))
    twice([CARGO_TARGET + "/debug/page"], page)

    run(cargo_words("build"), page)
    program = shutil.copy(CARGO_TARGET + "/debug/page", folder + "/program")
    run(cargo_words("install", "--debug", "--git", "file://" + source, "libhiqlite", "--root", "installed"), folder)
    shutil.rmtree(source)
    forget_build()
    os.mkdir(cache := folder + "/cache")
    check_command(folder + "/installed/bin/hiqlite", XDG_CACHE_HOME=folder)
    twice([program], folder, XDG_CACHE_HOME=cache)
    [core] = glob.glob(cache + "/libhiqlite-*/*/lib/libhiqlite-core.so")
    os.truncate(core, 100)
    assert run([program], folder, XDG_CACHE_HOME=cache) == "3\n", "a damaged file is written again"
    assert "/nowhere" in attempt([program], folder, HIQLITE_EXTENSION="/nowhere").stderr, "the variable comes first"
    os.chmod(f"{cache}/libhiqlite-{os.geteuid()}", 0o777)
    refused = attempt([program], folder, XDG_CACHE_HOME=cache, HOME="", TMPDIR=cache)
    assert refused.returncode != 0 and "another user can write there" in refused.stderr, refused


def crate(folder):
    run(["tar", "-xf", source_package(folder, "crate", ".crate")], folder)
    [source] = glob.glob(folder + "/libhiqlite-*/")
    run(cargo_words("install", "--debug", "--path", source, "--root", "installed"), folder)
    shutil.rmtree(source)
    forget_build()
    check_command(folder + "/installed/bin/hiqlite", XDG_CACHE_HOME=folder)


def bare(folder):
    """On a minimal Debian the error says what to install, and that is enough: no Ninja, lld, ccache or GoogleTest."""
    with BareSystem(minimal_debian(folder, "bookworm", "cmake")) as system:
        repository(system.home)
        said = system.run(f"cd {CLONE}; ! cmake -B build 2>&1")
        system.install(re.search(r"sudo apt-get install (.*)", said)[1])
        assert system.run("for tool in ninja ld.lld ccache; do command -v $tool || true; done") == ""
        system.run(f"chown -R nobody {CLONE}")
        system.user = "nobody"
        system.run(f"cd {CLONE}; cmake -B build; cmake --build build -j 2; cmake --install build --prefix ~/.local; cd; rm -r {CLONE}")
        served = "hiqlite serve >&2 & hiqlite status --wait healthy >&2; hiqlite exec 'SELECT 7'; kill $!; wait $!"
        assert system.run("PATH=~/.local/bin:$PATH; " + served).split()[-1] == "7"


SCENES = scenes(outside=in_folders(missing, cmake, pip, sdist, npm), soak=in_folders(cargo, crate, bare))
