"""Namespaces and a root file system of a test's own, for containers (kubelet.py, test_run.py) and for systemd (booted_system.py). Needs root.
No process, mount or address outlives the test, and nothing in here can reach another host."""
import glob
import os
import shutil
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "cluster"))
from harness import BIN, BUILD, PATIENCE, prepared, wait_until  # noqa: E402
from harness.own_namespaces import own_namespaces  # noqa: E402
from skips import skip  # noqa: E402

CHECKOUT = Path(__file__).resolve().parents[2]
USER = 999  # hiqlite, and its group
PATH = "/usr/sbin:/usr/bin"


def run(*words, text=None, check=True):
    done = subprocess.run([str(word) for word in words], input=text, capture_output=True, text=True, timeout=4 * PATIENCE, check=False)
    assert done.returncode == 0 or not check, f"{' '.join(map(str, words))}: exit {done.returncode}: {done.stderr}"
    return done


def isolate():
    try:
        own_namespaces(network=True)
    except OSError as error:
        skip(f"no namespaces can be made here: {error}", "mount")
    os.umask(0o022)
    run("mount", "-t", "tmpfs", "-o", "mode=755", "tmpfs", "/run")
    run("ip", "link", "set", "lo", "up")


def isolated(*scenes):
    """Each scene as the first process of new namespaces, with loopback alone and an empty /run."""
    return prepared(isolate, *scenes)


def make_root(root):
    """A system in the new folder `root`: the programs of this machine, read-only, with the build installed among them."""
    root.mkdir()
    run("mount", "-t", "tmpfs", "-o", "mode=755", "tmpfs", root)
    product = Path("/run/product")
    if not product.exists():
        for folder, files in ("bin", [BIN]), ("lib", glob.glob(f"{BUILD}/lib/libhiqlite*.so")):
            (product / folder).mkdir(parents=True)
            for file in files:
                os.chmod(shutil.copy(file, product / folder), 0o755)
    for name in "usr", "etc", "dev", "proc", "sys", "run", "tmp", "var":
        (root / name).mkdir()
    run("mount", "-t", "overlay", "-o", f"ro,lowerdir={product}:/usr", "overlay", root / "usr")
    for name in "bin", "sbin", "lib", "lib64":
        (root / name).symlink_to(f"usr/{name}")
    for name in "null", "zero", "full", "random", "urandom":
        run("cp", "-a", f"/dev/{name}", root / "dev")
    shutil.copy("/etc/ld.so.cache", root / "etc")
    (root / "etc/passwd").write_text(f"root:x:0:0::/root:/bin/sh\nhiqlite:x:{USER}:{USER}::/var/lib/hiqlite:/usr/sbin/nologin\n")
    (root / "etc/group").write_text(f"root:x:0:\nhiqlite:x:{USER}:\n")
    (root / "etc/nsswitch.conf").write_text("passwd: files\ngroup: files\nhosts: files\n")
    (root / "etc/hosts").write_text("127.0.0.1 localhost\n")


def first_process(unshare):
    """The id of the process that a running `unshare --pid --fork` has started; None when that has ended."""
    wait_until(lambda: unshare.poll() is not None or run("pgrep", "-P", unshare.pid, check=False).stdout, "the first process")
    return int(run("pgrep", "-P", unshare.pid, check=False).stdout or 0) or None
