"""Whether this machine can run the tests of `hiqlite run --mount`. Such a test calls need_mount() first.

A trial mount decides, without the product: so a broken mount fails its tests, and does not skip them. As a program, this file is that trial.
"""
import ctypes
import functools
import os
import subprocess
import sys

SKIPPED = "nothing can be mounted here: "  # tests/plugins/summary.py counts the skips that begin so
# The mount sees no SQL, so it cannot tell whether a program would notice a failed commit. By default it ends the program.
REPORTING_MOUNT = ("--mount", "--lost-write", "error")
CLONE_NEWNS, CLONE_NEWUSER = 0x20000, 0x10000000
MS_NOSUID, MS_NODEV, MS_REC, MS_PRIVATE = 2, 4, 0x4000, 0x40000


def has_library(name):
    try:
        ctypes.CDLL(name)
    except OSError:
        return False
    return True


def call(function, *arguments):
    if getattr(ctypes.CDLL(None, use_errno=True), function)(*arguments) != 0:
        raise OSError(f"{function}: {os.strerror(ctypes.get_errno())}")


def enter_private_namespace():
    user, group = os.geteuid(), os.getegid()
    try:
        call("unshare", CLONE_NEWNS)
    except OSError:
        call("unshare", CLONE_NEWUSER | CLONE_NEWNS)
        for name, text in (("setgroups", "deny"), ("uid_map", f"{user} {user} 1"), ("gid_map", f"{group} {group} 1")):
            with open(f"/proc/self/{name}", "w", encoding="ascii") as file:
                file.write(text)
    call("mount", None, b"/", None, ctypes.c_ulong(MS_REC | MS_PRIVATE), None)


def try_mount():
    """The word for HQL_CI_WITHOUT and what is missing, or nothing. The mount ends with this process."""
    if not has_library("libfuse3.so.3") and not has_library("libfuse3.so.4"):
        return "fuse libfuse3 is not installed; `scripts/setup tests` installs it"
    try:
        os.close(os.open("/dev/fuse", os.O_RDWR))
    except OSError as error:
        return f"fuse this user cannot open /dev/fuse ({error.strerror})"
    try:
        enter_private_namespace()
        options = f"fd={os.open('/dev/fuse', os.O_RDWR)},rootmode=40000,user_id={os.geteuid()},group_id={os.getegid()}"
        call("mount", b"trial", os.fsencode(os.path.dirname(os.path.abspath(__file__))), b"fuse", ctypes.c_ulong(MS_NOSUID | MS_NODEV),
             options.encode())
    except OSError as error:
        return f"mount this user has neither CAP_SYS_ADMIN nor a user namespace that may mount ({error})"
    return ""


@functools.cache
def trial():
    return subprocess.run([sys.executable, "-I", "-S", __file__], stdout=subprocess.PIPE, text=True, check=True).stdout


def need_mount():
    """Skips the test, with the reason, where nothing can be mounted."""
    from skips import skip  # the trial runs without the tests' module path

    __tracebackhide__ = True
    if trial():
        wants, _, reason = trial().partition(" ")
        skip(SKIPPED + reason, wants)


if __name__ == "__main__":
    print(try_mount(), end="")
