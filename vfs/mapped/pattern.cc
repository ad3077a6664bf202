// See pattern.h.
#include "vfs/mapped/pattern.h"

#include "base/file_names.h"
#include "pages/tx.h"
#include "vfs/mapped/placeholder.h"

namespace vfs {
namespace {

constexpr std::string_view kDigits = "0123456789ABCDEF";
constexpr auto kNone = std::string_view::npos;

bool matches_name(std::string_view glob, std::string_view name) {
  if (name.empty() || name == "." || name == ".." || (name[0] == '.' && !glob.starts_with('.'))) return false;
  std::size_t star = glob.find('*');
  if (star == kNone) return glob == name;
  if (!name.starts_with(glob.substr(0, star))) return false;
  std::size_t used = star;
  for (glob.remove_prefix(star + 1); (star = glob.find('*')) != kNone; glob.remove_prefix(star + 1)) {
    used = name.find(glob.substr(0, star), used);
    if (used == kNone) return false;
    used += star;
  }
  return name.substr(used).ends_with(glob);
}

bool is_escape(std::string_view text) {
  return text.size() >= 3 && text[0] == '_' && kDigits.find(text[1]) != kNone && kDigits.find(text[2]) != kNone;
}

// A hyphen stands for itself only where it cannot become part of a separator.
bool stands_for_itself(std::string_view path, std::size_t at) {
  const char c = path[at];
  if (c == '_') return !is_escape(path.substr(at));
  if (c == '-') return at > 0 && path[at - 1] != '/' && path.substr(at + 1, 1).find_first_of("-/") == kNone;
  return (c >= 'A' && c <= 'Z') || (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '.';
}

}  // namespace

base::Status PathPattern::check() const {
  const auto wrong = [](const std::string& why) { return base::make_error(base::Code::kArgument, why); };
  if (glob.find("**") != kNone) return wrong("** is not supported; write */ for each level of folders");
  const std::string framed = "/" + glob + "/";
  if (glob.find('*') == kNone || glob.find_first_of(std::string("\n\0", 2)) != kNone || framed.find("//") != kNone ||
      framed.find("/./") != kNone || framed.find("/../") != kNone)
    return wrong("expected a pattern of files, such as data/*.db or users/*/db.sqlite");
  if (prefix.ends_with('-') || prefix.find(kPatternSeparator) != kNone)
    return wrong("the names of the databases cannot begin with \"" + prefix + "\", because of its hyphens");
  return pages::valid_database_name(prefix);
}

bool PathPattern::matches(std::string_view path) const {
  const std::string file(path.substr(path.rfind('/') + 1));
  if (base::without_journal_suffix(file) != file || file.find(".before-hiqlite") != kNone ||
      file.find(".partial-") != kNone || file.starts_with(kSparePrefix) || path.find('\0') != kNone)
    return false;
  for (std::string_view rest = glob;;) {
    const std::size_t glob_end = rest.find('/');
    const std::size_t name_end = path.find('/');
    if (!matches_name(rest.substr(0, glob_end), path.substr(0, name_end))) return false;
    if (glob_end == kNone || name_end == kNone) return glob_end == name_end;
    rest.remove_prefix(glob_end + 1);
    path.remove_prefix(name_end + 1);
  }
}

base::Result<std::string> PathPattern::database_of(const std::string& path) const {
  std::string name = prefix + kPatternSeparator;
  for (std::size_t at = 0; at < path.size(); ++at) {
    const auto byte = static_cast<unsigned char>(path[at]);
    if (byte == '/')
      name += kPatternSeparator;
    else
      name += stands_for_itself(path, at) ? std::string{path[at]}
                                          : std::string{'_', kDigits[byte >> 4], kDigits[byte & 15]};
  }
  if (const auto valid = pages::valid_database_name(name); !valid)
    return base::make_error(base::Code::kArgument,
                            path + " cannot be replicated: " + valid.error().message +
                                "; use a shorter path, or a shorter prefix: --db 'PATTERN=PREFIX'");
  return name;
}

std::optional<std::string> PathPattern::path_of(const std::string& database) const {
  const std::string start = prefix + kPatternSeparator;
  if (!database.starts_with(start)) return std::nullopt;
  std::string path;
  for (std::string_view rest = std::string_view(database).substr(start.size()); !rest.empty();) {
    const std::size_t size = is_escape(rest) ? 3 : rest.starts_with(kPatternSeparator) ? 2 : 1;
    path += size == 3   ? static_cast<char>(kDigits.find(rest[1]) << 4 | kDigits.find(rest[2]))
            : size == 2 ? '/'
                        : rest[0];
    rest.remove_prefix(size);
  }
  const auto again = database_of(path);
  return matches(path) && again && *again == database ? std::optional(path) : std::nullopt;
}

}  // namespace vfs
