// See sqlite_finder.h.
#include "ext/preload/sqlite_finder.h"

#include <elf.h>
#include <string.h>

#include "base/sqlite.h"

#define WORD sizeof(uintptr_t)
#define SLOT(name) (offsetof(sqlite3_api_routines, name) / WORD)
#define SLOTS (SLOT(auto_extension) + 1)  // the table of SQLite 3.8.7; later versions only append
#define VFS_COUNT 3                       // every build has at least these
#define PATH_SIZE 512                     // MAX_PATHNAME of os_unix.c
#define CODE_SIZE 64                      // with the prologue of a build for debugging

static int is_vfs_array(const struct Image* image, uintptr_t address) {
  sqlite3_vfs array[VFS_COUNT];
  if (!read_image(image, address, array, sizeof array)) return 0;
  for (int at = 0; at < VFS_COUNT; ++at)
    if (array[at].iVersion != 3 || array[at].mxPathname != PATH_SIZE || array[at].szOsFile != array[0].szOsFile)
      return 0;
  return array[0].szOsFile > (int)WORD && array[0].szOsFile < 4096;
}

uintptr_t find_vfs_array(const struct Image* image, uintptr_t after) {
  for (int index = 0; index < image->count; ++index) {
    const struct Segment* const segment = &image->segments[index];
    if ((segment->flags & PF_W) == 0) continue;
    size_t at = -segment->address % WORD;
    if (image->constant_begin <= segment->address && segment->address < image->constant_end)
      at = (image->constant_end & -WORD) - segment->address;
    for (; at < segment->size && segment->size - at >= sizeof(sqlite3_vfs); at += WORD) {
      int path_size;
      memcpy(&path_size, segment->bytes + at + offsetof(sqlite3_vfs, mxPathname), sizeof path_size);
      const uintptr_t address = segment->address + at;
      if (path_size == PATH_SIZE && address > after && is_vfs_array(image, address)) return address;
    }
  }
  return 0;
}

static uintptr_t word_at(const struct Image* image, uintptr_t address) {
  uintptr_t word = 0;
  return read_image(image, address, &word, WORD) ? word : 0;
}

int is_unix_vfs(const struct Image* image, uintptr_t array) {
  for (size_t at = 0; at < VFS_COUNT; ++at) {
    const uintptr_t vfs = array + at * sizeof(sqlite3_vfs);
    char name[sizeof "unix"];
    if (!read_image(image, word_at(image, vfs + offsetof(sqlite3_vfs, zName)), name, sizeof name) ||
        memcmp(name, at == 0 ? "unix" : "unix-", sizeof name) != 0)
      return 0;
    if (at > 0 && !is_code(image, word_at(image, vfs + offsetof(sqlite3_vfs, xOpen)))) return 0;
  }
  return 1;
}

static int is_version(uint32_t number) { return number >= 3000000 && number < 4000000; }

// mov $version, %eax
static uint32_t x86_version(const unsigned char* code) {
  for (size_t at = 0; at + 5 <= CODE_SIZE && code[at] != 0xc3; ++at) {  // ret
    uint32_t number;
    memcpy(&number, code + at + 1, sizeof number);
    if (code[at] == 0xb8 && is_version(number)) return number;
  }
  return 0;
}

// movz w0, #low; movk w0, #high, lsl #16
static uint32_t arm64_version(const unsigned char* code) {
  const uint32_t operand = 0xffffU << 5;
  uint32_t low = 0;
  for (size_t at = 0; at < CODE_SIZE; at += sizeof(uint32_t)) {
    uint32_t instruction;
    memcpy(&instruction, code + at, sizeof instruction);
    const uint32_t value = (instruction & operand) >> 5;
    if (instruction == 0xd65f03c0) break;  // ret
    if ((instruction & ~operand) == 0x52800000) low = value;
    if ((instruction & ~operand) == 0x72a00000 && is_version(value << 16 | low)) return value << 16 | low;
  }
  return 0;
}

static int version_returned_by(const struct Image* image, uintptr_t function) {
  unsigned char code[CODE_SIZE];
  if (!read_image(image, function, code, sizeof code)) return 0;
  const uint32_t version = x86_version(code);
  return (int)(version != 0 ? version : arm64_version(code));
}

// Compile options empty some entries. Another object may define some of the functions.
static int has_shape(const struct Image* image, uintptr_t table) {
  static const size_t needed[] = {SLOT(aggregate_context), SLOT(libversion), SLOT(libversion_number),
                                  SLOT(open_v2),           SLOT(vfs_find),   SLOT(auto_extension)};
  for (size_t at = 0; at < sizeof needed / sizeof needed[0]; ++at)
    if (!is_code(image, word_at(image, table + needed[at] * WORD))) return 0;
  size_t functions = 0;
  for (size_t at = 0; at < SLOTS; ++at) functions += (size_t)is_code(image, word_at(image, table + at * WORD));
  return functions >= SLOTS * 2 / 3;
}

struct Tables find_tables(const struct Image* image, uintptr_t unix_vfs) {
  struct Tables found = {0};
  const struct Segment* const segment =
      segment_at(image, word_at(image, unix_vfs + offsetof(sqlite3_vfs, pAppData)), WORD);
  if (segment == NULL) return found;
  for (size_t at = -segment->address % WORD; at + SLOTS * WORD <= segment->size; at += WORD) {
    uintptr_t empty;
    uintptr_t function;
    memcpy(&empty, segment->bytes + at + SLOT(global_recover) * WORD, WORD);
    if (empty != 0) continue;
    memcpy(&function, segment->bytes + at + SLOT(libversion_number) * WORD, WORD);
    if (function == 0 || !is_code(image, function) || !has_shape(image, segment->address + at)) continue;
    const int version = version_returned_by(image, function);
    if (version != 0) found = (struct Tables){found.count + 1, segment->address + at, version};
  }
  return found;
}
