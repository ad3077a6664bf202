"""Words to put before a command, so that it runs in namespaces of its own. Each function skips the scene where the system forbids that."""
import os
import shlex
import subprocess

from harness.hosts import skip


def permitted(words):
    tried = subprocess.run([*words, "true"], capture_output=True, text=True, check=False)
    if tried.returncode != 0:
        skip(f"no private namespace: {tried.stderr.strip()}")
    return words


def unshare(*options):
    return "unshare", *(() if os.geteuid() == 0 else ("--map-root-user",)), *options


def with_mounts(mounts):
    """`mounts`: for each path, the file or folder that the command sees there. In a path, $$ is the command's process id."""
    steps = "".join(f'mount --bind {shlex.quote(str(source))} "{target}"; ' for target, source in mounts.items())
    return permitted(unshare("--mount", "sh", "-ec", steps + 'exec "$@"', "sh"))


def as_process_1(*options):
    return permitted(unshare("--pid", "--kill-child", *options))
