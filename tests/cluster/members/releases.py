"""What the tests of upgrades share: the programs of two releases."""
import os
import shutil

from harness import Server

FILES = ("bin/hiqlite", "lib/libhiqlite.so", "lib/libhiqlite-core.so")


def newest_format(build, workspace):
    """The newest format that a release understands. One from before the format numbers shows none."""
    server = Server(os.path.join(workspace.path, "probe.toml"), os.path.join(workspace.path, "probe"), 1)
    with open(server.config, "w", encoding="utf-8") as file:
        file.write(f'data_dir = "{server.data_dir}"\n')
    server.program = os.path.join(build, "bin", "hiqlite")
    status = server.start(HQL_LISTEN_ADDR_API="none").status()
    server.stop()
    return status.get("format", 2)


def install(source, folder):
    """As a package manager does it: each file is there all the time, the old one or the new one."""
    for name in FILES:
        os.makedirs(os.path.dirname(os.path.join(folder, name)), exist_ok=True)
        new = os.path.join(folder, name + ".new")
        shutil.copy(os.path.join(source, name), new)
        os.replace(new, os.path.join(folder, name))


def lead(cluster, server):
    if cluster.leader() is not server:
        server.execute(f"SELECT hql_transfer_leader({server.node_id})")
