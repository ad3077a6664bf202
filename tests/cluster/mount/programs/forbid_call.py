"""forbid_call.py CALL error|kill COMMAND...: runs the command under a seccomp filter that forbids one system call."""
import ctypes
import errno
import os
import platform
import struct
import sys

NUMBERS = {"pidfd_getfd": 438, "seccomp": {"x86_64": 317, "aarch64": 277}.get(platform.machine())}
ACTIONS = {"error": 0x50000 | errno.EPERM, "kill": 0x80000000}
LOAD, IF_EQUAL, RETURN, ALLOW = 0x20, 0x15, 0x06, 0x7FFF0000
PR_SET_SECCOMP, MODE_FILTER = 22, 2

if __name__ == "__main__":
    steps = (LOAD, 0, 0, 0), (IF_EQUAL, 0, 1, NUMBERS[sys.argv[1]]), (RETURN, 0, 0, ACTIONS[sys.argv[2]]), (RETURN, 0, 0, ALLOW)
    code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *step) for step in steps))
    if ctypes.CDLL(None).prctl(PR_SET_SECCOMP, MODE_FILTER, struct.pack("HP", len(steps), ctypes.addressof(code)), 0, 0) != 0:
        sys.exit("the filter needs CAP_SYS_ADMIN")
    os.execvp(sys.argv[3], sys.argv[3:])
