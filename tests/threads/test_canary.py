"""races.py fails a scene whose server has a data race, although the scene kills that server and passes."""
import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

HERE = Path(__file__).resolve().parent
# The relaxed flag orders the writes in time, and synchronizes nothing.
RACE = """
#include <pthread.h>
static long shared, written;
static void* write_shared(void* unused) {
  shared = 1;
  __atomic_store_n(&written, 1, __ATOMIC_RELAXED);
  return unused;
}
int sqlite3_extension_init(void* db, char** error, const void* api) {
  pthread_t thread;
  pthread_create(&thread, 0, write_shared, 0);
  while (!__atomic_load_n(&written, __ATOMIC_RELAXED)) sched_yield();
  shared = 2;
  return pthread_join(thread, 0);
}
"""
SCENE = """
from harness import main
from harness.http_client import ask, single
def killed(workspace):
    server, address = single(workspace, {config!r})
    server.start().run("status", "--wait", "healthy", "--timeout", "120000")
    assert ask(address, "/db/execute", "POST", '["CREATE TABLE t(a)"]')[0] == 200
    server.kill()
main(killed)
"""


class Canary(unittest.TestCase):
    def scene(self, config):
        done = subprocess.run([sys.executable, "-B", HERE / "races.py", "-c", SCENE.format(config=config)], stdout=subprocess.PIPE, text=True,
                              env=dict(os.environ, PYTHONPATH=HERE.parent / "cluster"), check=False)
        self.assertRegex(done.stdout, r"ok +killed")
        return done

    def test_KilledServer_WithoutARace_Passes(self):
        done = self.scene("")
        self.assertEqual(done.returncode, 0, done.stdout)

    def test_KilledServer_WithARace_Fails(self):
        with tempfile.TemporaryDirectory(prefix="hql-canary-") as folder:
            subprocess.run(["cc", "-fsanitize=thread", "-shared", "-fPIC", "-xc", "-", "-o", f"{folder}/race.so"], input=RACE, text=True, check=True)
            done = self.scene(f'extensions = ["{folder}/race.so"]\n')
        self.assertEqual(done.returncode, 1)
        self.assertRegex(done.stdout, r"(?s)ThreadSanitizer: data race.*write_shared")


if __name__ == "__main__":
    unittest.main()
