// See image.h. Every structure is copied out of a file, which need not align it.
#include "ext/preload/image.h"

#include <elf.h>
#include <string.h>

// `bytes`: where the content of the segment is.
static void add_header(struct Image* image, const ElfW(Phdr) * header, uintptr_t base, const unsigned char* bytes) {
  const uintptr_t address = base + header->p_vaddr;
  if (header->p_type == PT_GNU_RELRO) {
    image->constant_begin = address;
    image->constant_end = address + header->p_memsz;
  }
  if (header->p_type != PT_LOAD || (header->p_flags & PF_R) == 0 || image->count == SEGMENTS_MAX ||
      address + header->p_filesz < address)
    return;
  image->segments[image->count++] = (struct Segment){address, bytes, header->p_filesz, header->p_flags};
}

void image_of_object(const struct dl_phdr_info* object, struct Image* image) {
  memset(image, 0, sizeof *image);
  for (unsigned at = 0; at < object->dlpi_phnum; ++at) {
    const ElfW(Phdr)* const header = &object->dlpi_phdr[at];
    add_header(image, header, object->dlpi_addr, (const unsigned char*)(object->dlpi_addr + header->p_vaddr));
  }
}

static int is_inside(size_t file_size, uint64_t offset, uint64_t size) {
  return offset <= file_size && size <= file_size - offset;
}

int image_of_file(const void* file, size_t size, struct Image* image) {
  const unsigned char* const bytes = file;
  memset(image, 0, sizeof *image);
  ElfW(Ehdr) start;
  if (size < sizeof start) return 0;
  memcpy(&start, bytes, sizeof start);
  if (memcmp(start.e_ident, ELFMAG, SELFMAG) != 0 ||
      start.e_ident[EI_CLASS] != (sizeof(void*) == 8 ? ELFCLASS64 : ELFCLASS32) ||
      !is_inside(size, start.e_phoff, start.e_phnum * sizeof(ElfW(Phdr))))
    return 0;
  for (size_t at = 0; at < start.e_phnum; ++at) {
    ElfW(Phdr) header;
    memcpy(&header, bytes + start.e_phoff + at * sizeof header, sizeof header);
    if (!is_inside(size, header.p_offset, header.p_filesz)) continue;
    const unsigned char* const content = bytes + header.p_offset;
    if (header.p_type == PT_INTERP && memchr(content, '\0', header.p_filesz) != NULL)
      image->interpreter = (const char*)content;
    add_header(image, &header, 0, content);
  }
  return 1;
}

const struct Segment* segment_at(const struct Image* image, uintptr_t address, size_t size) {
  for (int at = 0; at < image->count; ++at) {
    const struct Segment* const segment = &image->segments[at];
    if (address >= segment->address && is_inside(segment->size, address - segment->address, size)) return segment;
  }
  return NULL;
}

int read_image(const struct Image* image, uintptr_t address, void* out, size_t size) {
  const struct Segment* const segment = segment_at(image, address, size);
  if (segment == NULL) return 0;
  // Not memcpy(): in a program with AddressSanitizer that would check the bounds of the program's variables.
  const volatile unsigned char* const from = segment->bytes + (address - segment->address);
  for (size_t at = 0; at < size; ++at) ((unsigned char*)out)[at] = from[at];
  return 1;
}

int is_code(const struct Image* image, uintptr_t address) {
  const struct Segment* const segment = segment_at(image, address, 1);
  return segment != NULL && (segment->flags & PF_X) != 0;
}
