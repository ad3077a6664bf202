"""enter_root.py ROOT PROGRAM [ARGUMENT ...]: becomes PROGRAM, with the mount ROOT as its only file system. Of the environment it keeps HQL_*."""
import ctypes
import os
import sys

CLONE_NEWNS, MNT_DETACH = 0x20000, 2

libc = ctypes.CDLL(None, use_errno=True)
os.chdir(sys.argv[1])
if libc.unshare(CLONE_NEWNS) or libc.pivot_root(b".", b".") or libc.umount2(b".", MNT_DETACH):
    sys.exit(f"cannot enter {sys.argv[1]}: {os.strerror(ctypes.get_errno())}")
os.chdir("/")
os.execve(sys.argv[2], sys.argv[2:], {name: value for name, value in os.environ.items() if name.startswith("HQL_")})
