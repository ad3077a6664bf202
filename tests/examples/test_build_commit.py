"""A build names its commit (docs/install.md, "Version and commit")."""
import json
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "tests" / "cluster"))
from harness import BIN, BUILD, EXTENSION, PATIENCE, STEADY, Cluster, host_environment, scenes, sqlite_shell, wait_until  # noqa: E402
from harness.http_client import api, ask  # noqa: E402

PROJECT = f"""cmake_minimum_required(VERSION 3.25)
project(sample CXX)
set(HQL_PYTHON {sys.executable})
add_library(hql_flags INTERFACE)
include_directories(.)
include(base/build_commit.cmake)
add_executable(sample sample.cc)
target_link_libraries(sample hql_build_commit)
"""


def run(folder, *words, **more):
    environment = {"PATH": os.environ["PATH"], "GIT_CONFIG_NOSYSTEM": "1", **more}
    return subprocess.run(words, cwd=folder, env=environment, stdout=subprocess.PIPE, text=True, timeout=10 * PATIENCE, check=True).stdout.strip()


def commit_all(folder):
    run(folder, "git", "init", "-q")
    run(folder, "git", "add", "-A")
    run(folder, "git", "-c", "user.name=test", "-c", "user.email=test@example.org", "commit", "--allow-empty", "-qm", "test")
    return run(folder, "git", "rev-parse", "HEAD")


def plain_copy(workspace):
    """The source without a commit, inside an unrelated repository."""
    commit_all(workspace.path)
    source = Path(workspace.path, "source")
    run(ROOT, "scripts/copy-source", source)
    shutil.copy(ROOT / ".gitattributes", source)
    (source / "packages/commit.txt").write_text("$Format:%H$\n")
    return source


def named(folder, **more):
    return run(folder, sys.executable, "-B", "scripts/source_commit.py", **more)


def copies_keep_their_commit(workspace):
    source = plain_copy(workspace)
    assert named(source) == "unknown"
    (source / ".git").mkdir()
    assert named(source) == "unknown"
    commit = commit_all(source)
    (source / ".cargo-ok").touch()
    assert named(source) == named(source, GIT_DIR=f"{workspace.path}/.git") == commit
    assert named(source, PATH=workspace.path) == "unknown", "git is not installed"
    run(source, "sh", "-c", "git archive --prefix=archive/ HEAD | tar -x -C ..")
    assert named(source.with_name("archive")) == commit
    (source / "LICENSE").write_text("changed\n")
    run(source, "scripts/copy-source", "../crate")
    run(source, "../crate/scripts/copy-source", "../built")
    assert named(source) == named(source.with_name("built")) == commit + "-modified"


def new_commit_compiles_one_file(workspace):
    source, build = plain_copy(workspace), Path(workspace.path, "build")
    (source / "CMakeLists.txt").write_text(PROJECT)
    (source / "sample.cc").write_text('#include <stdio.h>\n#include "base/build_commit.h"\nint main() { puts(base::build_commit()); }\n')
    run(source, "cmake", "-G", "Ninja", "-B", build)
    run(build, "ninja")
    assert run(build, "./sample") == "unknown"
    commit = commit_all(source)
    steps = run(build, "ninja")
    assert re.findall(r"Building .*/(.*)", steps) == ["build_commit.cc.o"] and "Configuring" not in steps, steps
    assert run(build, "./sample") == commit
    assert "Linking" not in run(build, "ninja")


def every_entry_point_names_it(workspace):
    commit = re.search(r'return "(.+)"', Path(BUILD, "base/build_commit.cc").read_text())[1]
    version = re.search(r"project\(libhiqlite VERSION (\S+)", (ROOT / "CMakeLists.txt").read_text())[1]
    for word in ("version", "--version"):
        assert run(".", BIN, word, **host_environment()) == f"hiqlite {version} (commit {commit})"
    cluster = Cluster(workspace, 3, STEADY).start().wait_healthy()
    server = cluster.servers[0]
    shell = sqlite_shell(f".load {EXTENSION}\n.once /dev/null\nSELECT hql_remote('unix:{server.data_dir}');\n"
                         "SELECT hql_version(), hql_build_commit(), hql_debug() ->> 'build_commit', hql_status() ->> 'build_commit';\n")
    assert shell.stdout == f"{version}|{commit}|{commit}|{commit}\n", shell
    assert f"\nversion {version} (commit {commit})\n" in server.run("status").stdout
    address = api(server)
    status = json.loads(ask(address, "/status")[1])
    assert (status["version"], status["build_commit"], status["build"]) == (version, commit, {"version": version, "commit": commit})
    assert f'hiqlite_build_info{{version="{version}",commit="{commit}"}} 1\n' in ask(address, "/metrics")[1]
    wait_until(lambda: [each["build_commit"] for each in json.loads(ask(address, "/status")[1])["members"]] == 3 * [commit], "each member's commit")
    server.execute("CREATE TABLE t(a)")
    answer = json.loads(ask(address, "/db/query", "POST", '["SELECT hql_build_commit()"]')[1])
    assert answer["results"][0].get("values") == [[commit]], answer
    cluster.stop()


SCENES = scenes(every_entry_point_names_it, slow=(copies_keep_their_commit, new_commit_compiles_one_file))
