"""Namespaces and a root file system of a test's own, for containers (kubelet.py, test_run.py) and for systemd (booted_system.py). Needs root.
No process, mount or address outlives the test, and nothing in here can reach another host."""
import glob
import os
import shutil
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "cluster"))
from harness import BIN, BUILD, PATIENCE, wait_until  # noqa: E402
from skips import skipping  # noqa: E402

CHECKOUT = Path(__file__).resolve().parents[2]
USER = 999  # hiqlite, and its group
PATH = "/usr/sbin:/usr/bin"


def run(*words, text=None, check=True):
    done = subprocess.run([str(word) for word in words], input=text, capture_output=True, text=True, timeout=4 * PATIENCE, check=False)
    assert done.returncode == 0 or not check, f"{' '.join(map(str, words))}: exit {done.returncode}: {done.stderr}"
    return done


def isolated(*scenes):
    """Starts this program again as the first process of new namespaces, with loopback alone and an empty /run. Returns `scenes` there.
    Where no namespaces can be made, each of the returned scenes skips itself."""
    if os.getpid() != 1 or sys.argv[-1] != "--isolated":
        words = ["unshare", "--net", "--pid", "--kill-child", "--mount-proc"]
        if trouble := run(*words, "ip", "link", "set", "lo", "up", check=False).stderr:
            return skipping(scenes, f"no namespaces can be made here: {trouble.strip()}", "mount")
        os.execvpe(words[0], [*words, sys.executable, "-B", *sys.argv, "--isolated"], os.environ)
    sys.argv.pop()
    os.umask(0o022)
    run("mount", "-t", "tmpfs", "-o", "mode=755", "tmpfs", "/run")
    run("ip", "link", "set", "lo", "up")
    return scenes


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
