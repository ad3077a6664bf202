// Image: the loaded segments of one ELF object, either in this process or in a file. Every read is checked against them, so a file may be any
// bytes. For sqlite_finder.h. Pure.
#pragma once

#include <link.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

#define SEGMENTS_MAX 32  // linkers make 2 to 6

struct Segment {
  uintptr_t address;           // as the object's pointers name it
  const unsigned char* bytes;  // the part that comes from the file
  size_t size;
  unsigned flags;  // PF_W, PF_X
};

struct Image {
  int count;
  struct Segment segments[SEGMENTS_MAX];
  uintptr_t constant_begin;  // PT_GNU_RELRO: writable only for the dynamic loader
  uintptr_t constant_end;
  const char* interpreter;  // of a file: its dynamic loader, or null
};

void image_of_object(const struct dl_phdr_info* object, struct Image* image);
// False: it is no ELF file of this machine's word size. The pointers of a position-independent file are not relocated.
int image_of_file(const void* file, size_t size, struct Image* image);

// The segment that has all `size` bytes at `address`, or null.
const struct Segment* segment_at(const struct Image* image, uintptr_t address, size_t size);
// False: no segment has these bytes.
int read_image(const struct Image* image, uintptr_t address, void* out, size_t size);
int is_code(const struct Image* image, uintptr_t address);

#ifdef __cplusplus
}
#endif
