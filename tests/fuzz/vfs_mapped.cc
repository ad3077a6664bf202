// Fuzz target: what `hiqlite run` reads. A mapping (vfs/mapped/mappings.h) means the same after uri_of(). A path record
// (vfs/mapped/path_record.h) keeps what is added behind any whole lines. A pattern (vfs/mapped/pattern.h) gets each path back from its name.
//
// input: choice u8: 0 a mapping or a placeholder, 1 a record { lines \0 path }, 2 a pattern { glob \0 path or name }
#include <unistd.h>

#include <cstdlib>
#include <fstream>
#include <string_view>

#include "pages/tx.h"
#include "tests/fuzz/fuzz.h"
#include "tests/fuzz/system_sqlite.h"
#include "vfs/mapped/mappings.h"
#include "vfs/mapped/path_record.h"
#include "vfs/mapped/pattern.h"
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
  FUZZ_REQUIRE(again->path == mapping->path && again->name == mapping->name && again->pattern == mapping->pattern &&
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
  record.create();
  static_cast<void>(record.had_original("app.db", path));
  record.set_originals({{"app.db", path}}, true);
  record.add_path("app.db", path);
  const bool kept = record.has_path("app.db", path);
  // An overwritten file is read again, and a line counts only when it is whole.
  std::ofstream(folder + "/paths") << "path app.db /a";
  const bool forgot = !record.has_path("app.db", path) && !record.has_path("app.db", "/a");
  std::ofstream(folder + "/paths", std::ios::app) << "b\n";
  record.add_new_path("new.db", path);
  const bool went_on = record.has_path("app.db", "/ab") && record.has_path("new.db", path);
  ::unlink((folder + "/paths").c_str());
  ::unlink((folder + "/paths.mark").c_str());
  ::rmdir(folder.c_str());
  FUZZ_REQUIRE(kept);
  FUZZ_REQUIRE(forgot);
  FUZZ_REQUIRE(went_on);
  fuzz::accepted();
}

void check_pattern(const std::string& text) {
  const vfs::PathPattern pattern{"data", text.substr(0, text.find('\0'))};
  const std::string rest = text.substr(std::min(pattern.glob.size() + 1, text.size()));
  if (!pattern.check()) return;
  if (const auto path = pattern.path_of("data--" + rest))
    FUZZ_REQUIRE(("/" + *path + "/").find("/../") == std::string::npos && !path->starts_with('/'));
  const auto name = pattern.database_of(rest);
  if (!pattern.matches(rest) || !name) return;
  fuzz::accepted();
  FUZZ_REQUIRE(pattern.path_of(*name) == rest);
}

}  // namespace

void fuzz::run(base::ByteView input) {
  load_sqlite_api();
  Input in(input);
  const std::uint8_t choice = in.u8() % 3;
  const std::string text(base::text_of(in.rest()));
  if (choice == 0) check_mapping(text);
  if (choice == 1) check_record(text);
  if (choice == 2) check_pattern(text);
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
          {"valid-folder", text(0, "file:/srv/users?pattern=*/db.sqlite&name=users&fence=7:job")},
          {"valid-member", text(2, "*/a*.db\0-x_2D-/a@b--.db"sv)}};
}
