// See elf_symbols.h. Every structure is copied out of the file, which need not align it.
#include "ext/preload/elf_symbols.h"

#include <elf.h>
#include <link.h>
#include <string.h>

struct File {
  const char* bytes;
  size_t size;
};

static int is_inside(struct File file, uint64_t offset, uint64_t size) {
  return offset <= file.size && size <= file.size - offset;
}

// Entry `index` of the table at `table`.
static int read_entry(struct File file, uint64_t table, uint64_t index, void* out, size_t size) {
  if (table > file.size || index > file.size || !is_inside(file, table + index * size, size)) return 0;
  memcpy(out, file.bytes + table + index * size, size);
  return 1;
}

static int read_header(struct File file, ElfW(Ehdr) * header) {
  return read_entry(file, 0, 0, header, sizeof *header) && memcmp(header->e_ident, ELFMAG, SELFMAG) == 0 &&
         header->e_ident[EI_CLASS] == (sizeof(void*) == 8 ? ELFCLASS64 : ELFCLASS32);
}

// `name` has `room` bytes, and perhaps no end.
static uintptr_t* place_of(const char* name, size_t room, struct SqliteSymbols* found) {
  const struct {
    const char* name;
    uintptr_t* place;
  } wanted[] = {{"sqlite3_vfs_find", &found->vfs_find}, {"sqlite3_auto_extension", &found->auto_extension},
                {"sqlite3_open_v2", &found->open_v2},   {"sqlite3_initialize", &found->initialize},
                {"sqlite3_config", &found->config},     {"sqlite3_shutdown", &found->shutdown},
                {"sqlite3_free", &found->free}};
  if (room < 2 || name[0] != 's' || name[1] != 'q') return NULL;
  for (size_t at = 0; at < sizeof wanted / sizeof wanted[0]; ++at) {
    const size_t size = strlen(wanted[at].name) + 1;
    if (size <= room && memcmp(name, wanted[at].name, size) == 0) return wanted[at].place;
  }
  return NULL;
}

static void search_table(struct File file, const ElfW(Shdr) * table, const ElfW(Shdr) * names,
                         struct SqliteSymbols* found) {
  if (!is_inside(file, names->sh_offset, names->sh_size)) return;
  ElfW(Sym) symbol;
  for (uint64_t at = 0; at < table->sh_size / sizeof symbol; ++at) {
    if (!read_entry(file, table->sh_offset, at, &symbol, sizeof symbol)) return;
    if (ELF64_ST_TYPE(symbol.st_info) != STT_FUNC || symbol.st_shndx == SHN_UNDEF || symbol.st_name >= names->sh_size)
      continue;
    uintptr_t* const place =
        place_of(file.bytes + names->sh_offset + symbol.st_name, names->sh_size - symbol.st_name, found);
    if (place != NULL) *place = symbol.st_value;
  }
}

// For a function whose address SQLite takes. Such a relocation is never lazy, and is in the first table.
static uintptr_t find_binding(struct File file, const ElfW(Ehdr) * header, uintptr_t function) {
  ElfW(Shdr) table = {0};
  for (unsigned at = 0; table.sh_type != SHT_RELA; ++at)
    if (at == header->e_shnum || !read_entry(file, header->e_shoff, at, &table, sizeof table)) return 0;
  ElfW(Shdr) symbols;
  if (!read_entry(file, header->e_shoff, table.sh_link, &symbols, sizeof symbols)) return 0;
  ElfW(Rela) relocation;
  ElfW(Sym) symbol;
  for (uint64_t at = 0; at < table.sh_size / sizeof relocation; ++at) {
    if (!read_entry(file, table.sh_offset, at, &relocation, sizeof relocation)) break;
    const uint64_t index =
        sizeof(void*) == 8 ? ELF64_R_SYM((uint64_t)relocation.r_info) : ELF32_R_SYM(relocation.r_info);
    if (index != 0 && read_entry(file, symbols.sh_offset, index, &symbol, sizeof symbol) &&
        ELF64_ST_TYPE(symbol.st_info) == STT_FUNC && symbol.st_value == function)
      return relocation.r_offset;
  }
  return 0;
}

int find_sqlite_symbols(const void* bytes, size_t size, struct SqliteSymbols* found) {
  const struct File file = {bytes, size};
  memset(found, 0, sizeof *found);
  ElfW(Ehdr) header;
  if (!read_header(file, &header)) return 0;
  int tables = 0;  // a file has one of each kind
  for (unsigned at = 0; at < header.e_shnum && tables < 2; ++at) {
    ElfW(Shdr) section;
    ElfW(Shdr) names;
    if (!read_entry(file, header.e_shoff, at, &section, sizeof section)) break;
    if (section.sh_type != SHT_SYMTAB && section.sh_type != SHT_DYNSYM) continue;
    ++tables;
    if (read_entry(file, header.e_shoff, section.sh_link, &names, sizeof names))
      search_table(file, &section, &names, found);
  }
  if (found->vfs_find != 0) found->vfs_find_binding = find_binding(file, &header, found->vfs_find);
  if (found->free != 0) found->free_binding = find_binding(file, &header, found->free);
  return found->vfs_find != 0 && found->auto_extension != 0 && found->open_v2 != 0;
}

int has_elf_interpreter(const void* bytes, size_t size) {
  const struct File file = {bytes, size};
  ElfW(Ehdr) header;
  ElfW(Phdr) segment;
  if (!read_header(file, &header)) return 0;
  for (unsigned at = 0; at < header.e_phnum && read_entry(file, header.e_phoff, at, &segment, sizeof segment); ++at)
    if (segment.p_type == PT_INTERP) return 1;
  return 0;
}
