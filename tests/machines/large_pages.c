// Preloaded by test_large_pages.py. It reports pages of 64 KiB, and refuses the file offsets that such a kernel refuses.
#include <errno.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

#define EXPORTED __attribute__((visibility("default")))

// The C library's other name for sysconf(). dlsym() could allocate, and so come back here.
extern long real_sysconf(int name) __asm__("__sysconf");

EXPORTED int getpagesize(void) { return 64 << 10; }

EXPORTED long sysconf(int name) { return name == _SC_PAGESIZE ? getpagesize() : real_sysconf(name); }

EXPORTED void* mmap64(void* address, size_t length, int protection, int flags, int fd, off64_t offset) {
  if (offset % getpagesize() != 0) {
    errno = EINVAL;
    return MAP_FAILED;
  }
  return (void*)syscall(SYS_mmap, address, length, protection, flags, fd, offset);  // NOLINT(performance-no-int-to-ptr)
}

EXPORTED void* mmap(void* address, size_t length, int protection, int flags, int fd, off_t offset) {
  return mmap64(address, length, protection, flags, fd, offset);
}
