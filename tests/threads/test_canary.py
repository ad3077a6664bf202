"""tests/plugins/sanitizers.py fails a scene whose server has a data race, although the scene kills that server and passes."""
import re
import subprocess

import pytest
from plugins.inner_run import run_pytest

pytestmark = pytest.mark.threads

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
from harness import scenes
from harness.http_client import ask, single
def killed(workspace):
    server, address = single(workspace, {config!r})
    server.start().run("status", "--wait", "healthy", "--timeout", "120000")
    assert ask(address, "/db/execute", "POST", '["CREATE TABLE t(a)"]')[0] == 200
    server.kill()
SCENES = scenes(killed)
"""


def test_killed_server_without_a_race_passes(workspace):
    status, text = run_pytest(workspace, SCENE.format(config=""))
    assert status == 0 and "killed PASSED" in text, text


def test_killed_server_with_a_race_fails(workspace):
    race = f"{workspace.path}/race.so"
    subprocess.run(["cc", "-fsanitize=thread", "-shared", "-fPIC", "-xc", "-", "-o", race], input=RACE, text=True, check=True)
    status, text = run_pytest(workspace, SCENE.format(config=f'extensions = ["{race}"]\n'))
    assert status == 1 and "killed PASSED" in text and re.search(r"(?s)ThreadSanitizer: data race.*write_shared", text), text
