// See mapped_path.h.
#include "cli/run/mapped_path.h"

#include <filesystem>
#include <system_error>

#include "pages/tx.h"

namespace cli {
namespace {

namespace fs = std::filesystem;

base::Error wrong_value(const std::string& value, const std::string& why) {
  return base::make_error(base::Code::kArgument, "--db " + value + ": " + why);
}

base::Result<MappedPath> parse_db(const std::string& value) {
  const std::size_t equals = value.rfind('=');
  const bool is_named = equals != std::string::npos && value.find('/', equals) == std::string::npos;
  const std::string given = is_named ? value.substr(0, equals) : value;
  const std::string file = given.substr(given.rfind('/') + 1);
  std::error_code error;
  if (file.empty() || fs::is_directory(given, error)) return wrong_value(value, "expected the path of a file");
  if (given == ":memory:" || given.starts_with("file:") || given.find("://") != std::string::npos)
    return wrong_value(value, "expected the path of a file, not a URL, and without parameters");
  const std::string name = is_named ? value.substr(equals + 1) : file;
  if (const auto valid = pages::valid_database_name(name); !valid)
    return wrong_value(value, valid.error().message + "; give the database a name: --db '" + given + "=app.db'");
  const std::string path = fs::absolute(given, error).string();
  if (error) return wrong_value(value, error.message());
  return MappedPath{given, path, name, is_named};
}

}  // namespace

// As SQLite, it also follows a link to a file that does not exist yet.
std::string MappedPath::place() const {
  constexpr int kLinksMax = 40;
  std::error_code error;
  fs::path place = path;
  for (int links = 0; links < kLinksMax && fs::is_symlink(place, error); ++links)
    place = place.parent_path() / fs::read_symlink(place, error);
  place = fs::weakly_canonical(place, error);
  return error ? path : place.string();
}

base::Result<std::vector<MappedPath>> mapped_paths(const Parsed& parsed) {
  std::vector<MappedPath> all;
  for (const auto& [option, value] : parsed.every) {
    if (option != "db") continue;
    HQL_ASSIGN(mapped, parse_db(value));
    for (const MappedPath& other : all) {
      if (other.place() == mapped.place()) return wrong_value(value, "this file is given twice");
      if (other.name == mapped.name)
        return wrong_value(value, other.given + " is the database " + other.name +
                                      " too; give one its own name: --db " + mapped.given + "=other.db");
    }
    all.push_back(std::move(mapped));
  }
  if (all.empty())
    return base::make_error(base::Code::kArgument, "--db is missing: the path of the program's SQLite file");
  return all;
}

std::string config_option(const Parsed& parsed) {
  return (parsed.has("config") ? " -c " + parsed.get("config") : "") +
         (parsed.has("data-dir") ? " --data-dir " + parsed.get("data-dir") : "");
}

}  // namespace cli
