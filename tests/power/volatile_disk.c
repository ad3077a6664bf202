// A disk with a write cache that forgets: one file, served through FUSE, for a loop device to stand on. Run by disk.py; on a power cut only
// what a flush has covered is certain.
//
//   volatile_disk <image> <mount point: an empty file> <seed>
//
// stdout says "ready" when the file is there. Lines on stdin:
//   cut <n>   n more flushes are served, and at the next one, or at once for 0, nothing is answered any more; stdout says "dark" once
//   fail      what waits, and whatever comes, is answered with an error, so that killed processes can end
//   (end)     each write since the last flush is kept, dropped, or kept in some of its sectors; stdout counts them. The image is what survived.
//
// The loop device sends a flush of its block device as fsync of this file, and a forced write (FUA) as a write and a flush. Its writes do not
// stay in the page cache of this file, which FUSE opens for direct I/O whatever the loop device asks for. One thread serves FUSE's requests, one
// at a time; another one reads stdin.
#define FUSE_USE_VERSION 314
#include <errno.h>
#include <fcntl.h>
#include <fuse_lowlevel.h>
#include <pthread.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

enum { kSectorSize = 512, kDarkSecondsMax = 600 };

struct write {
  struct write* next;
  off_t offset;
  size_t size;
  char bytes[];
};

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;  // guards all below
static pthread_cond_t changed = PTHREAD_COND_INITIALIZER;
static enum { kOn, kDark, kFailed } power = kOn;
static long flushes_until_cut = -1;  // -1: no cut is asked for
static int image;                    // what is certain
static char* content;                // what reads see: the image, and over it what was written to this private mapping
static off_t image_size;
static struct write* first;  // since the last flush, in the order they came
static struct write** end = &first;
static uint64_t random_state;

static void check(int good, const char* what) {
  if (good) return;
  fprintf(stderr, "volatile_disk: %s: %s\n", what, strerror(errno));
  exit(1);
}

static void say(const char* line) {
  puts(line);
  fflush(stdout);
}

// splitmix64
static unsigned random_below(unsigned limit) {
  uint64_t z = random_state += 0x9e3779b97f4a7c15u;
  z = (z ^ (z >> 30)) * 0xbf58476d1ce4e5b9u;
  z = (z ^ (z >> 27)) * 0x94d049bb133111ebu;
  return (unsigned)((z ^ (z >> 31)) % limit);
}

static void make_certain(const struct write* write, size_t begin, size_t size) {
  check(pwrite(image, write->bytes + begin, size, write->offset + (off_t)begin) == (ssize_t)size, "write to the image");
}

// With the mutex held. Waits while the disk is dark; 0 when the request cannot be served.
static int powered(void) {
  while (power == kDark) pthread_cond_wait(&changed, &mutex);
  return power == kOn;
}

// With the mutex held.
static void cut_if_due(void) {
  if (power != kOn || flushes_until_cut != 0) return;
  power = kDark;
  alarm(kDarkSecondsMax);  // ends this process: nobody shall wait for ever when the test is gone
  say("dark");
}

static void on_getattr(fuse_req_t request, fuse_ino_t inode, struct fuse_file_info* file) {
  (void)file;
  const struct stat attributes = {.st_ino = inode, .st_mode = S_IFREG | 0600, .st_nlink = 1, .st_size = image_size};
  fuse_reply_attr(request, &attributes, 3600);
}

static void on_open(fuse_req_t request, fuse_ino_t inode, struct fuse_file_info* file) {
  (void)inode;
  file->direct_io = 1;
  fuse_reply_open(request, file);
}

static void on_read(fuse_req_t request, fuse_ino_t inode, size_t size, off_t offset, struct fuse_file_info* file) {
  (void)inode, (void)file;
  pthread_mutex_lock(&mutex);
  if (!powered()) {
    fuse_reply_err(request, EIO);
  } else {
    const off_t rest = offset < image_size ? image_size - offset : 0;
    fuse_reply_buf(request, content + offset, rest < (off_t)size ? (size_t)rest : size);
  }
  pthread_mutex_unlock(&mutex);
}

static void on_write(fuse_req_t request, fuse_ino_t inode, const char* bytes, size_t size, off_t offset,
                     struct fuse_file_info* file) {
  (void)inode, (void)file;
  pthread_mutex_lock(&mutex);
  if (!powered()) {
    fuse_reply_err(request, EIO);
  } else if (offset + (off_t)size > image_size) {
    fuse_reply_err(request, ENOSPC);
  } else {
    struct write* write = malloc(sizeof *write + size);
    check(write != NULL, "memory for a write");
    *write = (struct write){.offset = offset, .size = size};
    memcpy(write->bytes, bytes, size);
    memcpy(content + offset, bytes, size);
    *end = write;
    end = &write->next;
    fuse_reply_write(request, size);
  }
  pthread_mutex_unlock(&mutex);
}

static void on_fsync(fuse_req_t request, fuse_ino_t inode, int data_only, struct fuse_file_info* file) {
  (void)inode, (void)data_only, (void)file;
  pthread_mutex_lock(&mutex);
  cut_if_due();
  if (!powered()) {
    fuse_reply_err(request, EIO);
  } else {
    if (flushes_until_cut > 0) --flushes_until_cut;
    for (struct write* write = first; write != NULL;) {
      struct write* next = write->next;
      make_certain(write, 0, write->size);
      free(write);
      write = next;
    }
    first = NULL;
    end = &first;
    fuse_reply_err(request, 0);
  }
  pthread_mutex_unlock(&mutex);
}

// How much of the cache reaches the disk is drawn once for each cut, so that all and nothing happen too.
static void survive(void) {
  const unsigned percent = random_below(5) * 25;
  int kept = 0, dropped = 0, torn = 0;
  for (const struct write* write = first; write != NULL; write = write->next) {
    if (random_below(3) == 0 && write->size > kSectorSize) {
      ++torn;
      for (size_t at = 0; at < write->size; at += kSectorSize) {
        if (random_below(100) < percent) make_certain(write, at, kSectorSize);
      }
    } else if (random_below(100) < percent) {
      ++kept;
      make_certain(write, 0, write->size);
    } else {
      ++dropped;
    }
  }
  printf("of the writes since the last flush %d kept, %d dropped, %d torn (%u %%)\n", kept, dropped, torn, percent);
  fflush(stdout);
}

// The last process of a mount namespace unmounts what is left in it. If that were this one, it would wait for its own answers, so it moves to an
// empty namespace.
static void leave_mounts(void) {
  check(unshare(CLONE_NEWNS) == 0, "unshare");
  check(mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) == 0, "make mounts private");
  check(umount2("/", MNT_DETACH) == 0, "leave all mounts");
}

static void* obey(void* unused) {
  (void)unused;
  char line[64];
  while (fgets(line, sizeof line, stdin) != NULL) {
    pthread_mutex_lock(&mutex);
    if (strncmp(line, "cut ", 4) == 0) {
      flushes_until_cut = strtol(line + 4, NULL, 10);
      cut_if_due();
    }
    if (strcmp(line, "fail\n") == 0) {
      power = kFailed;
      alarm(0);
      pthread_cond_broadcast(&changed);
    }
    pthread_mutex_unlock(&mutex);
  }
  pthread_mutex_lock(&mutex);  // for ever: nothing is served beside this or after it
  survive();
  _exit(0);  // closes /dev/fuse: the kernel answers what is left with errors
}

int main(int argc, char** argv) {
  if (argc != 4) {
    fprintf(stderr, "usage: volatile_disk <image> <mount point> <seed>\n");
    return 2;
  }
  random_state = strtoull(argv[3], NULL, 10);
  image = open(argv[1], O_RDWR | O_CLOEXEC);
  check(image >= 0, argv[1]);
  image_size = lseek(image, 0, SEEK_END);
  content = mmap(NULL, (size_t)image_size, PROT_READ | PROT_WRITE, MAP_PRIVATE, image, 0);
  check(content != MAP_FAILED, "map the image");

  const struct fuse_lowlevel_ops operations = {
      .getattr = on_getattr, .open = on_open, .read = on_read, .write = on_write, .fsync = on_fsync};
  struct fuse_args arguments = FUSE_ARGS_INIT(1, argv);
  struct fuse_session* session = fuse_session_new(&arguments, &operations, sizeof operations, NULL);
  if (session == NULL || fuse_session_mount(session, argv[2]) != 0) return 1;  // FUSE has said why
  leave_mounts();
  pthread_t thread;
  check(pthread_create(&thread, NULL, obey, NULL) == 0, "start a thread");
  say("ready");
  fuse_session_loop(session);
  pthread_join(thread, NULL);  // somebody else unmounted it: the end of stdin is still waited for
  return 0;
}
