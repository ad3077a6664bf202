"""`scripts/demo`, the first command of the README, without a terminal and without a network. It shows build/release."""
import os
import re
import shutil
import subprocess
import sys
import tempfile

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import BUILD, STEADY_ELECTION_S, host_environment, scenes  # noqa: E402

ROOT = os.path.abspath(os.path.join(os.path.dirname(__file__), "..", "..", ".."))


def demo_without_a_terminal(workspace):
    """Exit 0, every step seen, nothing left behind; packages are all there, so neither apt-get nor sudo may be called."""
    if not os.path.samefile(BUILD, os.path.join(ROOT, "build", "release")):
        raise AssertionError(f"the demo builds and shows build/release, not {BUILD}")
    trap = os.path.join(workspace.path, "bin")
    os.makedirs(trap)
    scripts = {name: f'echo {name} was called: "$@" >&2\nexit 9' for name in ("apt-get", "sudo")}
    # A dry run: after an edit or a commit, a build would replace the binaries that other tests are using.
    scripts["cmake"] = f'exec "{shutil.which("cmake")}" "$@" -- -n'
    for name, script in scripts.items():
        with open(os.path.join(trap, name), "w", encoding="utf-8") as file:
            file.write(f"#!/bin/sh\n{script}\n")
        os.chmod(os.path.join(trap, name), 0o755)
    temporary = tempfile.mkdtemp(dir=workspace.path)
    env = dict(host_environment(), PATH=trap + os.pathsep + os.environ["PATH"], TMPDIR=temporary,
               HQL_ELECTION_TIMEOUT_MS=str(STEADY_ELECTION_S * 1000), HQL_HEARTBEAT_MS="60")
    done = subprocess.run([os.path.join(ROOT, "scripts", "demo")], cwd=workspace.path, env=env, stdin=subprocess.DEVNULL, capture_output=True,
                          text=True, check=False)
    assert done.returncode == 0, (done.stdout[-3000:], done.stderr[-3000:])
    steps = re.split(r"== \d/5 ", done.stdout)[1:]
    assert len(steps) == 5 and "== done (no terminal: no shell)" in steps[4], done.stdout
    rows = [[int(row) for row in re.findall(r"^committed row (\d+)$", step, re.M)] for step in steps]
    assert rows[2:4] == [[1, 2, 3, 4, 5], [6, 7, 8, 9, 10]], done.stdout
    killed, last = re.search(r"^node (\d) leads$", steps[1], re.M)[1], max(rows[3] + rows[4])
    assert re.search(r"^node (\d) leads now$", steps[3], re.M)[1] != killed, done.stdout
    assert f"has committed {last} rows, and node {killed} has {last}\n" in steps[4], done.stdout
    assert os.listdir(temporary) == [], "the demo cleans up"


SCENES = scenes(slow=(demo_without_a_terminal,))
