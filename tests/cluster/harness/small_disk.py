"""A small file system that a test can fill."""
import os
import subprocess
import tempfile

from harness.hosts import skip

SIZE = "8m"
CAP_SYS_ADMIN = 21


class SmallDisk:
    """A tmpfs on `path`; fill() leaves nothing, free() gives it back. Skips the scene where nothing can be mounted."""

    def __init__(self, path, size=SIZE):
        skip_without_mount()
        self.path = path
        os.makedirs(path, exist_ok=True)
        subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={size}", "tmpfs", path], check=True)

    def fill(self):
        with open(os.path.join(self.path, "filler"), "ab", buffering=0) as file:
            for block in (1 << 16, 4096):
                try:
                    while True:
                        file.write(b"x" * block)
                except OSError:
                    pass

    def free(self):
        os.unlink(os.path.join(self.path, "filler"))

    def unmount(self):
        subprocess.run(["umount", "-l", self.path], check=True)


def skip_without_mount():
    with open("/proc/self/status", encoding="ascii") as status:
        rights = next(int(line.split()[1], 16) for line in status if line.startswith("CapEff"))
    if not rights >> CAP_SYS_ADMIN & 1:
        skip("no small filesystem can be mounted here: that takes CAP_SYS_ADMIN", "mount")
    with tempfile.TemporaryDirectory() as folder:
        words = ["mount", "-t", "tmpfs", "-o", "size=64k", "tmpfs", folder]
        try:
            done = subprocess.run(words, capture_output=True, text=True, check=False)
        except OSError as error:
            skip(f"no small filesystem can be mounted here: {error}", "mount")
        if done.returncode != 0:
            skip(f"no small filesystem can be mounted here: {done.stderr.strip()}", "mount")
        subprocess.run(["umount", folder], check=True)
