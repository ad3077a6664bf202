"""What the tests of upgrades share: the programs of two releases.

HQL_PREVIOUS names a build of an earlier version (a folder with bin and lib).
"""
import os
import shutil
import subprocess

from harness import BUILD, host_environment

FILES = ("bin/hiqlite", "lib/libhiqlite.so", "lib/libhiqlite-core.so")
PREVIOUS = os.environ.get("HQL_PREVIOUS")


def version_of(program):
    return subprocess.run([program, "version"], capture_output=True, text=True, check=True, env=host_environment()).stdout.split()[1]


VERSION = version_of(os.path.join(BUILD, "bin", "hiqlite"))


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
