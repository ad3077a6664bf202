"""Runs one test, and ends every process that it leaves behind. Each ctest entry starts here (tests/tests.cmake).
tests/plugins/processes.py does the same for each Python test.

    supervise.py TIMEOUT_S PROGRAM [ARGUMENT ...]

This process is a subreaper: a descendant whose parent has ended becomes its child, even from another session. The exit status is the test's.
It is 1 after a timeout, a signal, or a process that does not end by itself.
"""
import ctypes
import os
import signal
import sys
import time

PR_SET_CHILD_SUBREAPER = 36
GRACE_S = 60  # for processes that end by themselves after the test, such as a host whose input has closed
SIGNALS = {signal.SIGCHLD, signal.SIGHUP, signal.SIGINT, signal.SIGTERM}


def children():
    """{process id: command line}"""
    found = {}
    for pid in filter(str.isdigit, os.listdir("/proc")):
        try:
            with open(f"/proc/{pid}/stat", "rb") as stat, open(f"/proc/{pid}/cmdline", "rb") as words:
                if int(stat.read().rpartition(b")")[2].split()[1]) == os.getpid():
                    found[int(pid)] = " ".join(words.read().replace(b"\0", b" ").decode(errors="replace").split())
        except OSError:  # it has ended, or is hidden from this user
            continue
    return found


def reap(seconds, until=None):
    """Reaps children until the process `until` has ended, or all have. Its exit status, 0 for all, or None after a timeout or a signal."""
    deadline = time.monotonic() + seconds
    while True:
        try:
            pid, status = os.waitpid(-1, os.WNOHANG)
        except ChildProcessError:
            return 0
        if pid == until:
            return os.waitstatus_to_exitcode(status)
        if pid == 0:
            event = signal.sigtimedwait(SIGNALS, max(0, deadline - time.monotonic()))
            if event is None or event.si_signo != signal.SIGCHLD:
                return None


def kill_descendants():
    """A line about each. The children of a killed process come to this one, so each round takes one generation."""
    killed = {}
    while found := children():
        for pid in found:
            os.kill(pid, signal.SIGKILL)
        killed = found | killed
        reap(0.1)
    return [f"killed: process {pid} {words[:300]}" for pid, words in killed.items()]


def become_subreaper():
    if ctypes.CDLL(None, use_errno=True).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) != 0:
        sys.exit(f"supervise: cannot become a subreaper: {os.strerror(ctypes.get_errno())}")
    signal.pthread_sigmask(signal.SIG_BLOCK, SIGNALS)


def trouble_after(status, timeout_s):
    """What is wrong beyond the test's own verdict, or "". `status` is that of reap()."""
    if status is None:
        return f"the test was interrupted, or did not end within {timeout_s} s"
    if status < 0:
        return f"the test was ended by a signal: {signal.strsignal(-status)}"
    if status == 0 and reap(GRACE_S) is None:
        return "the test left processes behind; end them in the scene that starts them"
    return ""


def cpu_seconds():
    return os.times().children_user + os.times().children_system


def main(timeout_s, words):
    become_subreaper()
    # Python ignores SIGPIPE and SIGXFSZ, nohup ignores SIGHUP, and a background job SIGINT and SIGQUIT. The test must not inherit that.
    test = os.posix_spawnp(words[0], words, os.environ, setsigmask=(), setsigdef={*SIGNALS, signal.SIGQUIT, signal.SIGPIPE, signal.SIGXFSZ})
    status = reap(timeout_s, test)
    trouble = trouble_after(status, timeout_s)
    for line in kill_descendants():
        print(line)
    if trouble:
        print(f"failed: {trouble}")
    print(f"CPU time: {cpu_seconds():.1f} s")
    return 1 if trouble else status


if __name__ == "__main__":
    sys.exit(main(int(sys.argv[1]), sys.argv[2:]) if len(sys.argv) > 2 else __doc__)
