// Fuzz target: the search for SQLite in foreign bytes (ext/preload/sqlite_finder.h). It stays inside the file, and a table that it names has
// functions where the preload library will call them.
//
// input: an ELF file
#include "ext/preload/sqlite_finder.h"

#include <elf.h>

#include <cstring>

#include "base/sqlite.h"
#include "tests/fuzz/fuzz.h"

namespace {

constexpr std::size_t kSlots = offsetof(sqlite3_api_routines, auto_extension) / sizeof(void*) + 1;
constexpr std::uintptr_t kBase = 0x400000;

// A program with only what the finder looks at.
struct File {
  Elf64_Ehdr header;
  Elf64_Phdr segments[4];
  unsigned char code[80];
  char names[32];
  std::uintptr_t table[kSlots];
  std::uintptr_t vfs[3][sizeof(sqlite3_vfs) / sizeof(void*)];
};

template <class Value>
void put(void* object, std::size_t offset, Value value) {
  std::memcpy(static_cast<char*>(object) + offset, &value, sizeof value);
}

Elf64_Phdr segment(Elf64_Word type, Elf64_Word flags, std::size_t begin, std::size_t end) {
  return {type, PF_R | flags, begin, kBase + begin, 0, end - begin, end - begin, 8};
}

base::Bytes program(std::string_view code) {
  File file{};
  file.header = {
      .e_ident = {ELFMAG0, ELFMAG1, ELFMAG2, ELFMAG3, ELFCLASS64}, .e_phoff = offsetof(File, segments), .e_phnum = 4};
  file.segments[0] = segment(PT_INTERP, 0, offsetof(File, names), offsetof(File, table));
  file.segments[1] = segment(PT_LOAD, PF_X, offsetof(File, code), offsetof(File, names));
  file.segments[2] = segment(PT_LOAD, 0, offsetof(File, names), offsetof(File, vfs));
  file.segments[3] = segment(PT_LOAD, PF_W, offsetof(File, vfs), sizeof file);
  std::memcpy(file.code, code.data(), code.size());
  std::memcpy(file.names, "unix\0unix-none", sizeof "unix\0unix-none");
  std::fill(std::begin(file.table), std::end(file.table), kBase + offsetof(File, code));
  put(file.table, offsetof(sqlite3_api_routines, global_recover), std::uintptr_t{0});
  for (auto& vfs : file.vfs) {
    put(vfs, offsetof(sqlite3_vfs, iVersion), 3);
    put(vfs, offsetof(sqlite3_vfs, szOsFile), 120);
    put(vfs, offsetof(sqlite3_vfs, mxPathname), 512);
    put(vfs, offsetof(sqlite3_vfs, zName), kBase + offsetof(File, names) + (&vfs == file.vfs ? 0 : sizeof "unix"));
    put(vfs, offsetof(sqlite3_vfs, pAppData), kBase + offsetof(File, names));
    put(vfs, offsetof(sqlite3_vfs, xOpen), kBase + offsetof(File, code));
  }
  return base::copy_of({reinterpret_cast<const std::byte*>(&file), sizeof file});
}

void check_table(const Image& image, const Tables& found) {
  for (const std::size_t offset :
       {offsetof(sqlite3_api_routines, libversion_number), offsetof(sqlite3_api_routines, vfs_find),
        offsetof(sqlite3_api_routines, auto_extension), offsetof(sqlite3_api_routines, open_v2)}) {
    std::uintptr_t function = 0;
    FUZZ_REQUIRE(read_image(&image, found.address + offset, &function, sizeof function) != 0);
    FUZZ_REQUIRE(is_code(&image, function) != 0);
  }
  FUZZ_REQUIRE(found.version / 1'000'000 == 3);
}

}  // namespace

void fuzz::run(base::ByteView input) {
  Image image{};
  if (image_of_file(input.data(), input.size(), &image) == 0) return;
  if (image.interpreter != nullptr) FUZZ_REQUIRE(std::strlen(image.interpreter) < input.size());
  const std::uintptr_t array = find_vfs_array(&image, 0);
  if (array == 0 || is_unix_vfs(&image, array) == 0) return;
  const std::uintptr_t next = find_vfs_array(&image, array);
  FUZZ_REQUIRE(next == 0 || next > array);
  const Tables found = find_tables(&image, array);
  if (found.count == 0) return;
  accepted();
  check_table(image, found);
  FUZZ_CANARY(found.version != 3040001);
}

std::vector<fuzz::Seed> fuzz::seeds() {
  using std::string_view_literals::operator""sv;
  return {{"valid-x86-64", program("\xf3\x0f\x1e\xfa\xb8\x01\x63\x2e\x00\xc3"sv)},
          {"valid-arm64", program("\x20\x60\x8c\x52\xc0\x05\xa0\x72\xc0\x03\x5f\xd6"sv)},
          {"no-version", program("\x31\xc0\xc3"sv)}};
}
