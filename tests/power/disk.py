"""A disk that can lose its power: ext4 on a loop device on the one file of volatile_disk.c. Used by test_power.py, as root."""
import ctypes
import os
import select
import subprocess

from harness import BUILD, PATIENCE

PROGRAM = os.path.join(BUILD, "bin", "volatile_disk")
SYNC_FILE_RANGE_WRITE = 2
libc = ctypes.CDLL(None, use_errno=True)


def run(*words):
    done = subprocess.run(words, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        raise AssertionError(f"{' '.join(words)}: exit {done.returncode}: {done.stderr.strip()}")
    return done.stdout.strip()


class Disk:
    """Mounted at `path` between on() and off(). `chance` (random.Random) decides what a cut leaves. `<path>.before` is the image as the
    last cut left it, before it was mounted again."""

    def __init__(self, path, size, chance):
        self.path, self.chance, self.program, self.mounted, self.dark = path, chance, None, False, False
        self.image, self.device = path + ".image", path + ".device"
        os.makedirs(path, exist_ok=True)
        with open(self.image, "wb") as file:
            file.truncate(size)
        run("mkfs.ext4", "-q", "-b", "4096", "-J", "size=4", "-E", "nodiscard,lazy_itable_init=0,lazy_journal_init=0", self.image)

    def on(self):
        open(self.device, "wb").close()
        self.dark = False
        run("cp", "--sparse=always", self.image, self.path + ".before")
        self.program = subprocess.Popen([PROGRAM, self.image, self.device, str(self.chance.getrandbits(63))], stdin=subprocess.PIPE,
                                        stdout=subprocess.PIPE, text=True, bufsize=1)
        self.expect("ready")
        run("mount", "-t", "ext4", "-o", "loop,errors=remount-ro", self.device, self.path)
        self.mounted = True
        return self

    def expect(self, wanted, patience=PATIENCE):
        """False when nothing was said in time."""
        if not select.select([self.program.stdout], [], [], patience)[0]:
            return False
        line = self.program.stdout.readline().strip()
        if line != wanted:
            raise AssertionError(f"volatile_disk said {line!r} instead of {wanted!r}")
        return True

    def tell(self, line):
        self.program.stdin.write(line + "\n")

    def cut(self, flushes=0, patience=3):
        """Nothing is answered any more, from the flush on that comes after so many others, or after `patience` seconds."""
        if self.dark:
            return
        self.tell(f"cut {flushes}")
        if not self.expect("dark", patience):
            self.tell("cut 0")
            assert self.expect("dark"), "volatile_disk did not go dark"
        self.dark = True

    def fail(self):
        """After a cut, when the processes on the disk are killed: they get the errors that they need to end."""
        if self.program is not None:
            self.tell("fail")

    def off(self):
        """When no process uses the disk any more. Returns what became of the writes since the last flush."""
        if self.program is None:
            return ""
        if self.mounted:
            run("umount", "--lazy", self.path)
            self.mounted = False
        self.program.stdin.close()
        fate = self.program.stdout.read().strip()
        self.program.wait()
        subprocess.run(["umount", "--lazy", self.device], stderr=subprocess.DEVNULL, check=False)  # on() fails when it is still mounted
        self.program = None
        return fate

    def write_back(self):
        """Starts to write what the page cache has of one file, as the kernel does whenever it likes; no flush follows."""
        files = [os.path.join(folder, name) for folder, _, names in os.walk(self.path) for name in names]
        try:
            fd = os.open(self.chance.choice(files or [self.path]), os.O_RDONLY)
        except OSError:  # a socket, or gone meanwhile
            return
        libc.sync_file_range(fd, ctypes.c_int64(0), ctypes.c_int64(0), SYNC_FILE_RANGE_WRITE)
        os.close(fd)
