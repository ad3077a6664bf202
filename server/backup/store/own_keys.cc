// See own_keys.h.
#include "server/backup/store/own_keys.h"

#include <algorithm>
#include <cstddef>
#include <string>

#include "base/file_names.h"
#include "pages/tx.h"
#include "server/backup/store/manifest.h"

namespace backup {
namespace {

// Removes the first name from `path`, with its slash, and returns it.
std::string_view take_name(std::string_view& path) {
  const std::string_view name = path.substr(0, path.find('/'));
  path.remove_prefix(std::min(name.size() + 1, path.size()));
  return name;
}

// backup_id(): "20261222T170014651Z-7".
bool is_backup_id(std::string_view id) {
  constexpr std::size_t kIndexAt = 20;
  return id.size() > kIndexAt && base::is_digits(id.substr(0, 8)) && id[8] == 'T' && base::is_digits(id.substr(9, 9)) &&
         id.substr(18, 2) == "Z-" && base::is_decimal(id.substr(kIndexAt));
}

// The part of a key after "full/<id>/".
bool is_in_backup(std::string_view rest) {
  rest = base::without_suffix(base::without_suffix(rest, {".part"}), {kDamagedMark});
  if (rest.starts_with(kPin)) return is_backup_id(rest.substr(std::string_view(kPin).size()));
  if (rest == "manifest.json" || rest == "shared.zst") return true;
  return take_name(rest) == "databases" && rest.ends_with(".zst") &&
         pages::valid_database_name(std::string(base::without_suffix(rest, {".zst"}))).has_value();
}

// The last name of log_key(), or of a cluster's lifetime.
bool is_log_name(std::string_view name) {
  if (name == kLifetime) return true;
  name = base::without_suffix(name, {kDamagedMark});
  const std::size_t dash = name.find('-');
  return dash != std::string_view::npos && name.ends_with(".zst") && base::is_digits(name.substr(0, dash)) &&
         base::is_digits(base::without_suffix(name.substr(dash + 1), {".zst"}));
}

}  // namespace

bool is_backup_key(std::string_view key) {
  return take_name(key) == "full" && is_backup_id(take_name(key)) && is_in_backup(key);
}

bool leads_to_own_key(std::string_view path) {
  const std::string_view top = take_name(path);
  if (top != "full" && top != "log") return false;
  if (path.empty()) return true;
  const std::string_view folder = take_name(path);
  if (top == "log") return base::is_hex16(folder) && (path.empty() || is_log_name(path));
  return is_backup_id(folder) && (path.empty() || path == "databases" || is_in_backup(path));
}

}  // namespace backup
