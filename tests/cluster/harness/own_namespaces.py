"""Moves a test into namespaces of its own. Whatever ends the test ends its processes, and with the last of them go its mounts."""
import ctypes
import os
import signal
import subprocess

CLONE_NEWNS, CLONE_NEWPID, CLONE_NEWNET, PR_SET_PDEATHSIG = 0x20000, 0x20000000, 0x40000000, 1


def own_namespaces(network=False):
    """Goes on as their first process, in a child; this process only waits for it. Before there are threads. Raises OSError if it may not."""
    libc = ctypes.CDLL(None, use_errno=True)
    if libc.unshare(CLONE_NEWNS | CLONE_NEWPID | (CLONE_NEWNET if network else 0)) != 0:
        raise OSError(ctypes.get_errno(), f"unshare: {os.strerror(ctypes.get_errno())}")
    seconds_left = signal.alarm(0)
    if child := os.fork():
        os._exit(os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]))
    signal.alarm(seconds_left)
    libc.prctl(PR_SET_PDEATHSIG, signal.SIGKILL)
    status, said = subprocess.getstatusoutput("mount --make-rprivate / && mount -t proc proc /proc")
    if status != 0:
        raise OSError(said)
