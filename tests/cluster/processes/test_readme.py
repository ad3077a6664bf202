"""`scripts/demo`, the first command of the README, without a terminal and without a network. It shows build/release."""
import os
import re
import shutil
import subprocess
import sys
import tempfile

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import BUILD, host_environment, scenes  # noqa: E402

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
    env = dict(host_environment(), PATH=trap + os.pathsep + os.environ["PATH"], TMPDIR=temporary)
    done = subprocess.run([os.path.join(ROOT, "scripts", "demo")], cwd=workspace.path, env=env, stdin=subprocess.DEVNULL, capture_output=True,
                          text=True, check=False)
    assert done.returncode == 0, (done.stdout[-3000:], done.stderr[-3000:])
    steps = [int(number) for number in re.findall(r"== (\d)/7 ", done.stdout)]
    assert steps == [1, 2, 3, 4, 5, 6, 7] and "== done (no terminal: no shell)" in done.stdout, done.stdout
    assert re.search(r"^row: replicated \d{4}-", done.stdout, re.M), done.stdout
    assert "this process is now node 1" in done.stdout
    stamp = r"\|\d{4}-\d\d-\d\d \d\d:\d\d:\d\d\n"
    both = "1\\|from node 1" + stamp + "2\\|and another" + stamp
    assert len(re.findall(both, done.stdout)) == 4, done.stdout  # nodes 2 and 3, after the failover, the node that came back
    assert len(re.findall(both + "3\\|after the failover" + stamp, done.stdout)) == 2, done.stdout
    assert re.search(r"^note: no change to the program$", done.stdout, re.M), done.stdout
    assert os.listdir(temporary) == [], "the demo cleans up"


SCENES = scenes(slow=(demo_without_a_terminal,))
