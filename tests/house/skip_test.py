"""A skipped scene says why and skips only itself. Where CI=true it fails, if CI should have what it wants (skips.py)."""
import os
import subprocess
import sys
import tempfile
import unittest

CLUSTER = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "cluster")


def skipped(call, **environment):
    """Exit status and output of a program that makes `call`."""
    env = {"PATH": os.environ["PATH"], "HQL_BUILD": os.curdir, **environment}
    program = f"import sys; sys.path.insert(0, {CLUSTER!r}); from harness import hosts; {call}; print('went on')"
    done = subprocess.run([sys.executable, "-B", "-c", program], env=env, capture_output=True, text=True, check=False)
    return done.returncode, done.stdout + done.stderr


class Skips(unittest.TestCase):
    def test_Skip_OnAMachineOfSomebody_SaysWhy(self):
        self.assertEqual(skipped("hosts.skip('no such thing', 'thing')"), (77, "skipped: -c: no such thing\n"))

    def test_Skip_OnCi_Fails(self):
        status, text = skipped("hosts.skip('no such thing', 'thing')", CI="true")
        self.assertEqual(status, 1)
        self.assertIn("failed: no such thing; ", text)
        self.assertIn("HQL_CI_WITHOUT=thing", text)

    def test_Skip_OnCiThatSaysWhatItLacks_IsASkip(self):
        for without in ("thing", "other,thing"):
            self.assertEqual(skipped("hosts.skip('no such thing', 'thing')", CI="true", HQL_CI_WITHOUT=without)[0], 77)
        self.assertEqual(skipped("hosts.skip('no such thing', 'thing')", CI="true", HQL_CI_WITHOUT="other")[0], 1)

    def test_Skip_BecauseAnotherBuildRunsIt_IsASkipOnCiToo(self):
        self.assertEqual(skipped("hosts.skip('the release build runs it')", CI="true")[0], 77)

    def test_Node22_WithoutNpm_FailsOnCi(self):
        for ci, status in (("", 77), ("true", 1)):
            with tempfile.TemporaryDirectory() as build:
                self.assertEqual(skipped("hosts.node22()", XDG_CACHE_HOME=build, PATH="/nonexistent", CI=ci)[0], status)


SCENES = """
import harness, os, subprocess
def passes(_): pass
def fails(_): assert False
def lacks(_):
    harness.Server.started.append(server := subprocess.Popen(["cat"], stdin=subprocess.PIPE))
    os.environ["SERVER"] = str(server.pid)
    hosts.skip("no such thing", "thing")
def server_has_ended(_): assert not os.path.exists("/proc/" + os.environ["SERVER"])
def downloads(_): hosts.node22()
"""


def played(scenes, *words, **environment):
    """Exit status, the outcome of each scene, and all output of main(`scenes`)."""
    with tempfile.TemporaryDirectory() as folder:
        status, text = skipped(f"sys.argv += {words}{SCENES}harness.main({scenes})", TMPDIR=folder, **environment)
    return status, [" ".join(line.split()[:2]) for line in text.splitlines() if line.startswith(("ok  ", "skip  ", "FAILED  "))], text


class Scenes(unittest.TestCase):
    def test_Skip_InOneScene_EndsItsServersAndTheNextRuns(self):
        status, outcomes, text = played("lacks, server_has_ended")
        self.assertEqual((status, outcomes), (0, ["skip lacks", "ok server_has_ended"]))
        self.assertIn("skipped: -c lacks: no such thing\n", text)

    def test_Skip_BesideAFailure_DoesNotHideIt(self):
        for scenes, status in (("lacks, fails", 1), ("fails, lacks", 1), ("lacks, lacks", 77)):
            self.assertEqual(played(scenes)[0], status)
        self.assertEqual(played("lacks, passes", CI="true")[:2], (1, ["FAILED lacks", "ok passes"]))

    def test_OutsideScene_RunsInItsOwnTestAndByHand(self):
        self.assertEqual(played("passes, outside=(fails,)", PLAIN_CHECK="1")[1], ["ok passes"])
        self.assertEqual(played("passes, outside=(fails,)", "--outside")[1], ["FAILED fails"])
        self.assertEqual(played("passes, outside=(fails,)")[1], ["ok passes", "FAILED fails"])

    def test_PlainScene_ThatDownloads_Fails(self):
        status, _, text = played("downloads", PLAIN_CHECK="1")
        self.assertEqual(status, 1)
        self.assertIn("must run without a download", text)


if __name__ == "__main__":
    unittest.main()
