"""Asks the HTTP server of a node."""
import http.client
import os

from harness import PATIENCE, Server, free_ports, patient

SECRET = "0123456789abcdefghijklmnop"


def ask(address, path, method="GET", body=None, headers=None, timeout=2 * PATIENCE):
    """(status, text) of one request, or (0, why) when nobody answers."""
    client = http.client.HTTPConnection(address, timeout=timeout)
    try:
        client.request(method, path, body, headers or {})
        answer = client.getresponse()
        return answer.status, answer.read().decode()
    except OSError as error:
        return 0, str(error)
    finally:
        client.close()


def api(server):
    return server.status()["api_addr"]


def single(workspace, extra="", name="one"):
    """A node alone, with login, on a port of its own."""
    port = free_ports(1)
    config = os.path.join(workspace.path, name + ".toml")
    data = os.path.join(workspace.path, name)
    with open(config, "w", encoding="utf-8") as file:
        file.write(f'data_dir = "{data}"\nlisten_addr_api = "127.0.0.1:{port}"\n{patient(extra)}')
    return Server(config, data, 1), f"127.0.0.1:{port}"
