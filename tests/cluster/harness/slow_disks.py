"""Disks whose syncs a test can delay or stall while the nodes run."""
import contextlib
import mmap
import os
import subprocess

DELAY_MS, DELAYED_COUNT = 0, 1  # the fields of struct Control
STALLED_S = 10**6
# Preloaded into a node. The file that SLOW_SYNC_FILE names is shared with the test, and holds one struct Control.
SOURCE = """
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

struct Control {
  _Atomic uint32_t delay_ms;  // a change also applies to the syncs that wait
  _Atomic uint32_t delayed_count;
};

static struct Control* control;

__attribute__((constructor)) static void map_control(void) {
  const int fd = open(getenv("SLOW_SYNC_FILE"), O_RDWR | O_CLOEXEC);
  control = mmap(NULL, sizeof *control, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
  if (control == MAP_FAILED) abort();
  close(fd);
}

static int64_t now_ms(void) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

static int sync_late(long call, int fd) {
  const int64_t began_ms = now_ms();
  if (control->delay_ms > 0) ++control->delayed_count;
  while (now_ms() - began_ms < control->delay_ms) usleep(10000);
  return (int)syscall(call, fd);
}

int fsync(int fd) { return sync_late(SYS_fsync, fd); }
int fdatasync(int fd) { return sync_late(SYS_fdatasync, fd); }
"""


class SlowDisks:
    def __init__(self, workspace):
        self.library = os.path.join(workspace.path, "slow_sync.so")
        self.controls = {}
        subprocess.run(["cc", "-shared", "-fPIC", "-o", self.library, "-xc", "-"], input=SOURCE, text=True, check=True)

    def start(self, servers, delay_s=0):
        """Starts each server on a disk of its own."""
        for server in servers:
            with open(server.config + ".disk", "w+b") as file:
                file.truncate(8)
                self.controls[server] = memoryview(mmap.mmap(file.fileno(), 0)).cast("I")
            self.delay([server], delay_s)
            server.start(LD_PRELOAD=self.library, HQL_NO_DEEPBIND="1", SLOW_SYNC_FILE=file.name)

    def delay(self, servers, seconds):
        for server in servers:
            self.controls[server][DELAY_MS] = round(seconds * 1000)

    def delayed_syncs(self, servers):
        """How many syncs have begun to wait so far."""
        return sum(self.controls[server][DELAYED_COUNT] for server in servers)

    @contextlib.contextmanager
    def stalled(self, servers):
        self.delay(servers, STALLED_S)
        try:
            yield
        finally:
            self.delay(servers, 0)
