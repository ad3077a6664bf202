// bin/hiqlite of the self-contained folder: starts libexec/hiqlite with the folder's own dynamic loader.
// scripts/self_contained.py builds it, without a C library and without relocations.
//
// The kernel finds a program's loader only by a fixed path, but the folder may lie anywhere. So this file does the
// kernel's part: it maps the program and the loader, names them in the auxiliary vector (getauxval(3)), and jumps to
// the loader. An exec of the loader would change /proc/self/exe, the process's name and its command line. This way they
// stay, and so does the environment: the command starts itself again as it does everywhere else.
#include <elf.h>
#include <fcntl.h>
#include <limits.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

#define PROGRAM "libexec/hiqlite"
#define LOADER "lib/system/" LOADER_NAME
#define SEGMENTS_MAX 32  // the program has about 16
#define CANNOT_RUN 127   // the loader's exit code for a missing library

// _start passes the kernel's stack to prepare(), and jumps to the address that it returns, with that stack unchanged.
#if defined(__x86_64__)
__asm__(".text\n.globl _start\n_start:\n mov %rsp, %rdi\n call prepare\n jmp *%rax\n");

static long call(long number, long a, long b, long c, long d, long e, long f) {
  register long r10 __asm__("r10") = d;
  register long r8 __asm__("r8") = e;
  register long r9 __asm__("r9") = f;
  __asm__ volatile("syscall"
                   : "+a"(number)
                   : "D"(a), "S"(b), "d"(c), "r"(r10), "r"(r8), "r"(r9)
                   : "rcx", "r11", "memory");
  return number;
}
#elif defined(__aarch64__)
__asm__(".text\n.globl _start\n_start:\n mov x0, sp\n bl prepare\n mov x16, x0\n br x16\n");

static long call(long number, long a, long b, long c, long d, long e, long f) {
  register long x8 __asm__("x8") = number;
  register long x0 __asm__("x0") = a;
  register long x1 __asm__("x1") = b;
  register long x2 __asm__("x2") = c;
  register long x3 __asm__("x3") = d;
  register long x4 __asm__("x4") = e;
  register long x5 __asm__("x5") = f;
  __asm__ volatile("svc 0" : "+r"(x0) : "r"(x8), "r"(x1), "r"(x2), "r"(x3), "r"(x4), "r"(x5) : "memory");
  return x0;
}
#else
#error "the self-contained folder exists for x86-64 and arm64 only"
#endif

// Addresses in memory.
typedef struct {
  uintptr_t base;
  uintptr_t entry;
  uintptr_t segments;
  size_t segment_count;
} Image;

static void print(const char* text) {
  long size = 0;
  while (text[size] != '\0') ++size;
  call(SYS_write, STDERR_FILENO, (long)text, size, 0, 0, 0);
}

static void require(int holds, const char* path, const char* problem) {
  if (holds) return;
  print("hiqlite: ");
  print(path);
  print(problem);
  call(SYS_exit_group, CANNOT_RUN, 0, 0, 0, 0, 0);
}

static uintptr_t map(const char* path, uintptr_t address, size_t size, int protection, int flags, long fd,
                     size_t offset) {
  const long mapped = call(SYS_mmap, (long)address, (long)size, protection, MAP_PRIVATE | flags, fd, (long)offset);
  require(mapped >= 0, path, " cannot be mapped; check the memory limit, and that its file system allows execution\n");
  return (uintptr_t)mapped;
}

// Memory behind the segment's bytes in the file is zero.
static void map_segment(const char* path, long fd, const Elf64_Phdr* segment, uintptr_t base, size_t page_size) {
  const int protection = (segment->p_flags & PF_R ? PROT_READ : 0) | (segment->p_flags & PF_W ? PROT_WRITE : 0) |
                         (segment->p_flags & PF_X ? PROT_EXEC : 0);
  const uintptr_t begin = base + segment->p_vaddr;
  const size_t skipped = begin % page_size;
  map(path, begin - skipped, skipped + segment->p_memsz, protection, MAP_FIXED | MAP_ANONYMOUS, -1, 0);
  if (segment->p_filesz == 0) return;
  map(path, begin - skipped, skipped + segment->p_filesz, protection, MAP_FIXED, fd, segment->p_offset - skipped);
  if (segment->p_memsz == segment->p_filesz) return;
  for (uintptr_t at = begin + segment->p_filesz; at % page_size != 0; ++at) *(volatile char*)at = 0;
}

// Both files are position-independent; scripts/self_contained.py checks that.
static Image map_file(const char* path, size_t page_size) {
  static const char kDamaged[] = " is damaged; copy the whole folder again\n";
  static Elf64_Ehdr header;
  static Elf64_Phdr segments[SEGMENTS_MAX];
  const long fd = call(SYS_openat, AT_FDCWD, (long)path, O_RDONLY | O_CLOEXEC, 0, 0, 0);
  require(fd >= 0, path, " cannot be opened; copy the whole folder, and make it readable for this user\n");
  require(call(SYS_read, fd, (long)&header, sizeof header, 0, 0, 0) == sizeof header, path, kDamaged);
  require(header.e_type == ET_DYN && header.e_phnum <= SEGMENTS_MAX, path, kDamaged);
  const long table_size = (long)(header.e_phnum * sizeof *segments);
  require(call(SYS_pread64, fd, (long)segments, table_size, (long)header.e_phoff, 0, 0) == table_size, path, kDamaged);

  const size_t file_size = (size_t)call(SYS_lseek, fd, 0, SEEK_END, 0, 0, 0);
  size_t size = 0;
  for (const Elf64_Phdr* each = segments; each < segments + header.e_phnum; ++each) {
    if (each->p_type != PT_LOAD) continue;
    require(each->p_offset + each->p_filesz <= file_size, path, kDamaged);
    if (each->p_vaddr + each->p_memsz > size) size = each->p_vaddr + each->p_memsz;
  }
  const uintptr_t base = map(path, 0, size, PROT_NONE, MAP_ANONYMOUS, -1, 0);
  Image image = {.base = base, .entry = base + header.e_entry, .segment_count = header.e_phnum};
  for (const Elf64_Phdr* each = segments; each < segments + header.e_phnum; ++each) {
    if (each->p_type == PT_LOAD) map_segment(path, fd, each, base, page_size);
    if (each->p_type == PT_PHDR) image.segments = base + each->p_vaddr;
  }
  call(SYS_close, fd, 0, 0, 0, 0, 0);
  return image;
}

// The path of `name` in the folder, valid until the next call.
static const char* in_folder(const char* name) {
  static char path[PATH_MAX + sizeof PROGRAM + sizeof LOADER];
  long size = call(SYS_readlinkat, AT_FDCWD, (long)"/proc/self/exe", (long)path, PATH_MAX, 0, 0);
  require(size > 0, "/proc/self/exe", " cannot be read; mount /proc\n");
  for (int slashes = 0; slashes < 2 && size > 0;) slashes += path[--size] == '/';  // without /bin/hiqlite
  while ((path[++size] = *name++) != '\0') continue;
  return path;
}

// Linux gives every process the entries that are asked for here.
static uint64_t* value_of(Elf64_auxv_t* vector, uint64_t type) {
  while (vector->a_type != type) ++vector;
  return &vector->a_un.a_val;
}

// `stack`: | argc | arguments, null | environment, null | auxiliary vector |
__attribute__((used)) static uintptr_t prepare(uintptr_t* stack) {
  uintptr_t* variable = stack + 1 + stack[0] + 1;
  while (*variable != 0) ++variable;
  Elf64_auxv_t* const vector = (Elf64_auxv_t*)(variable + 1);
  const size_t page_size = *value_of(vector, AT_PAGESZ);
  const Image program = map_file(in_folder(PROGRAM), page_size);
  const Image loader = map_file(in_folder(LOADER), page_size);
  *value_of(vector, AT_PHDR) = program.segments;
  *value_of(vector, AT_PHNUM) = program.segment_count;
  *value_of(vector, AT_ENTRY) = program.entry;
  *value_of(vector, AT_BASE) = loader.base;
  return loader.entry;
}
