"""What the tests of upgrades share: the programs of two releases.

HQL_PREVIOUS names a build of an earlier version (a folder with bin and lib).
"""
import os
import shutil
import subprocess

from harness import BUILD, Server, host_environment

FILES = ("bin/hiqlite", "lib/libhiqlite.so", "lib/libhiqlite-core.so")
PREVIOUS = os.environ.get("HQL_PREVIOUS")


def version_of(program):
    return subprocess.run([program, "version"], capture_output=True, text=True, check=True, env=host_environment()).stdout.split()[1]


VERSION = version_of(os.path.join(BUILD, "bin", "hiqlite"))


def newest_format(build, workspace):
    """The newest format that a release understands. One from before the format numbers shows none."""
    server = Server(os.path.join(workspace.path, "probe.toml"), os.path.join(workspace.path, "probe"), 1)
    with open(server.config, "w", encoding="utf-8") as file:
        file.write(f'data_dir = "{server.data_dir}"\n')
    server.program = os.path.join(build, "bin", "hiqlite")
    status = server.start(HQL_LISTEN_ADDR_API="none").status()
    server.stop()
    return status.get("format", 2)


def install(source, folder, version=None):
    """As a package manager does it: each file is there all the time, the old one or the new one. `version`: written over that of the build."""
    for name in FILES:
        os.makedirs(os.path.dirname(os.path.join(folder, name)), exist_ok=True)
        new = os.path.join(folder, name + ".new")
        shutil.copy(os.path.join(source, name), new)
        if version:
            with open(new, "rb") as file:
                code = file.read()
            with open(new, "wb") as file:
                file.write(code.replace(VERSION.encode() + b"\0", version.encode() + b"\0"))
        os.replace(new, os.path.join(folder, name))


def lead(cluster, server):
    if cluster.leader() is not server:
        server.execute(f"SELECT hql_transfer_leader({server.node_id})")
