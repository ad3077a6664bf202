"""supervise.py passes on a test's result, and no process of the test outlives it."""
import os
import subprocess
import sys
import unittest

import supervise

# Prints the id of a process in another session, whose parent ends at once.
DAEMON = "echo $(setsid sh -c 'echo $$; exec tail -f /dev/null >/dev/null' &)"


def supervised(script, timeout_s=600, grace_s=0):
    program = f"import supervise, sys; supervise.GRACE_S = {grace_s}; sys.exit(supervise.main({timeout_s}, ['sh', '-c', sys.argv[1]]))"
    return subprocess.run([sys.executable, "-B", "-c", program, script], cwd=os.path.dirname(supervise.__file__), stdout=subprocess.PIPE, text=True,
                          check=False)


class Supervisor(unittest.TestCase):
    def test_Test_ThatLeavesNothing_KeepsItsStatus(self):
        for status in (0, 3, 77):
            self.assertEqual(supervised(f"exit {status}").returncode, status)

    def test_Daemon_HoweverTheTestEnds_IsKilledAndReported(self):
        for end, status, text in (("exit 0", 1, "left processes"), ("exit 3", 3, "killed: "),
                                  ("kill -9 $$", 1, "by a signal"), ("kill $PPID; tail -f /dev/null", 1, "interrupted")):
            done = supervised(f"{DAEMON}; {end}")
            self.assertEqual(done.returncode, status, done)
            self.assertIn(text, done.stdout)
            self.assertIn("killed: ", done.stdout)
            self.assertFalse(os.path.exists(f"/proc/{int(done.stdout.split()[0])}"))

    def test_Test_ThatHangs_Fails(self):
        done = supervised("tail -f /dev/null & wait", timeout_s=1)  # it returns once no process has the pipe
        self.assertEqual(done.returncode, 1)
        self.assertIn("did not end within 1 s", done.stdout)

    def test_Process_ThatEndsAfterTheTest_IsNoFailure(self):
        self.assertEqual(supervised("tail -s 0.1 --pid $$ -f /dev/null &", grace_s=600).returncode, 0)
