"""Adds and removes members of a running cluster."""
import os
import re

from harness import Server, free_ports
from harness.steady_writer import ask


def newcomer(cluster, node_id, extra="", listed=()):
    """A server of a new node. Its file lists `listed`, as in TOML, and itself."""
    port = free_ports(2)
    own = f"{node_id} 127.0.0.1:{port} 127.0.0.1:{port + 1}"
    text = open(cluster.servers[0].config).read()
    text = re.sub(r"^node_id = .*$", f"node_id = {node_id}", text, flags=re.M)
    text = re.sub(r"^nodes = \[.*?^\]$", "nodes = [" + ", ".join(f'"{line}"' for line in [*listed, own]) + "]", text, flags=re.M | re.S)
    data_dir = os.path.join(os.path.dirname(cluster.servers[0].data_dir), f"n{node_id}")
    text = re.sub(r"^data_dir = .*$", f'data_dir = "{data_dir}"', text, flags=re.M)
    config = os.path.join(os.path.dirname(cluster.servers[0].config), f"new{node_id}.toml")
    with open(config, "w") as file:
        file.write(text + "\n" + extra)
    server = Server(config, data_dir, node_id)
    server.own = own.split()[1:]
    return server


def add(cluster, server, role=""):
    raft, api = server.own
    assert ask(cluster.servers[0], f"SELECT hql_member_add({server.node_id}, '{raft}', '{api}'{role})") == ["1"]
    cluster.servers.append(server)


def remove(cluster, server, by):
    assert ask(by, f"SELECT hql_member_remove({server.node_id})") == ["1"]
    cluster.servers.remove(server)
