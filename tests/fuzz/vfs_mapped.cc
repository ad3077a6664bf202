// Fuzz target: what `hiqlite run` reads. A mapping (vfs/mapped/mappings.h) means the same after uri_of(). A path record
// (vfs/mapped/path_record.h) keeps what is added behind any whole lines. The ELF reader (ext/preload/elf_symbols.h) stays inside its file.
//
// input: choice u8: 0 a mapping or a placeholder, 1 a record { lines \0 path }, 2 an ELF file
#include <elf.h>
#include <unistd.h>

#include <cstdlib>
#include <fstream>
#include <string_view>

#include "ext/preload/elf_symbols.h"
#include "pages/tx.h"
#include "tests/fuzz/fuzz.h"
#include "tests/fuzz/system_sqlite.h"
#include "vfs/mapped/mappings.h"
#include "vfs/mapped/path_record.h"
#include "vfs/mapped/placeholder.h"

namespace {

void check_mapping(const std::string& text) {
  if (const auto origin = vfs::parse_placeholder(text)) {
    fuzz::accepted();
    return FUZZ_REQUIRE(text.find("database " + origin->database) != std::string::npos &&
                        origin->data_dir.find('\n') == std::string::npos);
  }
  const auto mapping = vfs::parse_mapping(text);
  if (!mapping) return FUZZ_REQUIRE(mapping.error().code == base::Code::kArgument);
  fuzz::accepted();
  if (!mapping->literal) return FUZZ_REQUIRE(mapping->path == text);
  if (!mapping->name.empty()) FUZZ_REQUIRE_OK(pages::valid_database_name(mapping->name));
  const std::string uri = vfs::uri_of(*mapping);
  FUZZ_REQUIRE(uri.find_first_of("' ") == std::string::npos);
  const auto again = vfs::parse_mapping(uri);
  FUZZ_REQUIRE_OK(again);
  FUZZ_REQUIRE(again->path == mapping->path && again->name == mapping->name &&
               again->parameters == mapping->parameters);
  FUZZ_CANARY(mapping->path.size() > 14);
}

void check_record(const std::string& text) {
  std::string folder = "/dev/shm/hql-fuzz-XXXXXX";
  FUZZ_REQUIRE(::mkdtemp(folder.data()) != nullptr);
  const std::string lines = text.substr(0, text.find('\0'));
  const std::string path = "/no/such/" + text.substr(std::min(lines.size() + 1, text.size()));
  std::ofstream(folder + "/paths") << lines << '\n';
  const vfs::PathRecord record(folder);
  static_cast<void>(record.may_be_imported("app.db", path));
  static_cast<void>(record.other_path("app.db", path));
  record.add_path("app.db", path);
  const bool kept = record.has_path("app.db", path);
  ::unlink((folder + "/paths").c_str());
  ::rmdir(folder.c_str());
  FUZZ_REQUIRE(kept);
  fuzz::accepted();
}

void check_elf(base::ByteView file) {
  SqliteSymbols symbols{};
  static_cast<void>(has_elf_interpreter(file.data(), file.size()));
  if (find_sqlite_symbols(file.data(), file.size(), &symbols) == 0) return;
  fuzz::accepted();
  FUZZ_REQUIRE(symbols.open_v2 != 0 && base::text_of(file).find("sqlite3_open_v2") != std::string_view::npos);
}

base::Bytes small_elf() {
  struct File {
    Elf64_Ehdr header;
    Elf64_Phdr segment;
    Elf64_Shdr sections[2];
    Elf64_Sym symbols[3];
    char names[56];
  };
  constexpr unsigned char kFunction = ELF64_ST_INFO(STB_GLOBAL, STT_FUNC);
  const File file = {
      {.e_ident = {ELFMAG0, ELFMAG1, ELFMAG2, ELFMAG3, ELFCLASS64},
       .e_phoff = offsetof(File, segment),
       .e_shoff = offsetof(File, sections),
       .e_phnum = 1,
       .e_shnum = 2},
      {.p_type = PT_INTERP},
      {{.sh_type = SHT_SYMTAB, .sh_offset = offsetof(File, symbols), .sh_size = sizeof file.symbols, .sh_link = 1},
       {.sh_type = SHT_STRTAB, .sh_offset = offsetof(File, names), .sh_size = sizeof file.names}},
      {{0, kFunction, 0, 1, 16}, {17, kFunction, 0, 1, 32}, {40, kFunction, 0, 1, 48}},
      "sqlite3_vfs_find\0sqlite3_auto_extension\0sqlite3_open_v2"};
  return fuzz::chosen(2, {reinterpret_cast<const std::byte*>(&file), sizeof file});
}

}  // namespace

void fuzz::run(base::ByteView input) {
  load_sqlite_api();
  Input in(input);
  const std::uint8_t choice = in.u8() % 3;
  if (choice == 2) return check_elf(in.rest());
  const std::string text(base::text_of(in.rest()));
  if (choice == 0) check_mapping(text);
  if (choice == 1) check_record(text);
}

std::vector<fuzz::Seed> fuzz::seeds() {
  const auto text = [](std::uint8_t choice, std::string_view rest) { return chosen(choice, base::view_of(rest)); };
  using std::string_view_literals::operator""sv;
  return {{"valid-literal", text(0, "file:/a%20b/app.db?name=shop.db&consistency=bounded:5&pipeline=full")},
          {"valid-plain-literal", text(0, "file:app.db")},
          {"valid-pattern", text(0, "tenants/*.db")},
          {"valid-placeholder",
           text(0,
                "This file is a placeholder of hiqlite. It has no data, and a copy of it is no backup.\n"
                "It stands for the replicated database app.db.\n\nThe node's data_dir: /data\n  \n")},
          {"bad-parameter", text(0, "file:app.db?cache=shared")},
          {"valid-record", text(1, "older app.db\nimport app.db 1,2,3,0\npath app.db /a%20b\0c\nd"sv)},
          {"valid-elf", small_elf()}};
}
