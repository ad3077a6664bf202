// See migration_files.h. Hiqlite and all our releases hash the bytes of a file, so has_hash() tries each way in which a text can be saved.
#include "exec/migrations/migration_files.h"

#include <openssl/evp.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <nlohmann/json.hpp>
#include <optional>
#include <set>
#include <span>
#include <string_view>
#include <system_error>

#include "base/error_facts.h"
#include "base/os/named_file.h"
#include "base/os/posix_env.h"
#include "base/text/ascii.h"
#include "base/text/hex.h"
#include "base/text/json.h"
#include "base/text/text_reader.h"
#include "exec/sandbox/sandbox.h"

namespace exec {
namespace {

using base::Code;
using base::Json;
using base::Result;

constexpr std::size_t kScriptMax = std::size_t{64} << 20;
constexpr std::string_view kByteOrderMark = "\xef\xbb\xbf";
constexpr std::string_view kSuffix = ".sql";

std::string sha256(std::string_view text) {
  std::array<unsigned char, 32> hash{};
  EVP_Digest(text.data(), text.size(), hash.data(), nullptr, EVP_sha256(), nullptr);
  return base::hex(std::as_bytes(std::span(hash)));
}

// `text` behind `mark` instead of its own byte order mark, with `line_end` at the end of each line.
std::string saved_as(std::string_view text, std::string_view mark, std::string_view line_end) {
  if (text.starts_with(kByteOrderMark)) text.remove_prefix(kByteOrderMark.size());
  std::string out(mark);
  for (std::size_t end = 0; (end = text.find_first_of("\r\n")) != std::string_view::npos;) {
    out.append(text.substr(0, end)).append(line_end);
    text.remove_prefix(end + (text.substr(end, 2) == "\r\n" ? 2 : 1));
  }
  return out.append(text);
}

bool has_spelling(std::string_view text, const std::string& hash) {
  for (const std::string_view mark : {std::string_view(), kByteOrderMark})
    for (const std::string_view line_end : {"\n", "\r\n", "\r"})
      if (sha256(saved_as(text, mark, line_end)) == hash) return true;
  return false;
}

Result<std::vector<Migration>> in_order(std::vector<Migration> all) {
  std::stable_sort(all.begin(), all.end(), [](const Migration& a, const Migration& b) { return a.id < b.id; });
  for (std::size_t i = 0; i < all.size(); ++i) {
    if (all[i].id == static_cast<std::int64_t>(i) + 1) continue;
    const std::string why = i > 0 && all[i].id == all[i - 1].id
                                ? "its number is there twice, also in " + title_of(all[i - 1])
                            : all[i].id < 1 ? "its number is less than 1"
                                            : "migration " + std::to_string(i + 1) + " is missing before it";
    return base::make_error(Code::kArgument, title_of(all[i]) + ": " + why + "; number them 1, 2, 3, ... without gaps");
  }
  return all;
}

// "3_add_users.down.sql". The Rust crate passes such names in JSON.
bool is_down_file(const Migration& migration) { return base::lower_case(migration.name).ends_with(".down"); }

Result<UpPart> part_to_run(const Migration& migration) {
  HQL_TRY(migration.readable);
  if (!is_down_file(migration)) return up_part_of(migration.sql);
  return base::advised_error(Code::kArgument, "it is a down file without an up file of its number",
                             "add that, or remove it");
}

// A down file that is alone keeps its number, because an earlier release may have applied it.
std::vector<Migration> without_down_parts(std::vector<Migration> all) {
  std::set<std::int64_t> up_ids;
  for (Migration& migration : all) {
    if (!is_down_file(migration)) up_ids.insert(migration.id);
    migration.up = part_to_run(migration);
  }
  std::erase_if(all, [&](const Migration& each) { return is_down_file(each) && up_ids.contains(each.id); });
  return all;
}

// What editors and macOS put beside a file: "._1_a.sql", ".#1_a.sql", "~$1_a.sql", "1_a.sql~".
bool is_side_file(const std::string& name) {
  return name.starts_with('.') || name.starts_with('~') || name.ends_with('~');
}

bool is_sql(const std::string& name) {
  return name.size() >= kSuffix.size() && base::equals_ignoring_case(&name[name.size() - kSuffix.size()], kSuffix);
}

// The 3 of "3_add_users.sql".
std::optional<std::int64_t> id_in(const std::string& name) {
  std::int64_t id = 0;
  const auto [end, error] = std::from_chars(name.data(), name.data() + name.size(), id);
  return error == std::errc() && *end == '_' ? std::optional(id) : std::nullopt;
}

Result<Migration> read_migration(const std::string& folder, const std::string& name) {
  Migration migration;
  migration.file = folder + (folder.ends_with('/') ? "" : "/") + name;
  const auto id = id_in(name);
  if (!id) return base::make_error(Code::kArgument, migration.file + ": expected a name such as \"3_add_users.sql\"");
  migration.id = *id;
  const std::size_t begin = name.find('_') + 1;
  migration.name = name.substr(begin, name.size() - begin - kSuffix.size());
  HQL_ASSIGN(bytes, base::read_named_file(migration.file, kScriptMax));
  migration.saved = base::text_of(bytes);
  if (auto script = base::script_of(migration.saved)) {
    migration.sql = std::move(script->text);
    migration.encoding = std::move(script->encoding);
  } else {
    migration.readable = script.error();
  }
  return migration;
}

}  // namespace

Result<std::vector<Migration>> migrations_in(const std::string& folder, const Warn& warn) {
  HQL_ASSIGN(names, base::posix_env().list(folder));
  std::erase_if(names, is_side_file);
  std::vector<Migration> all;
  for (const std::string& name : names) {
    if (!is_sql(name) || base::equals_ignoring_case(name, "down.sql")) continue;
    HQL_ASSIGN(migration, read_migration(folder, name));
    all.push_back(std::move(migration));
  }
  // Such as "2_b.sql.txt" of Notepad. Beside a migration with its number, it is a copy or a note.
  for (const std::string& name : names) {
    const auto id = id_in(name);
    if (id && std::none_of(all.begin(), all.end(), [&](const Migration& each) { return each.id == *id; }))
      warn(std::string(folder).append("/").append(name) +
           " is not applied: the name of a migration ends with \".sql\"");
  }
  if (all.empty()) return base::make_error(Code::kNotFound, "\"" + folder + "\" has no file such as \"1_init.sql\"");
  return in_order(without_down_parts(std::move(all)));
}

Result<std::vector<Migration>> migrations_of_json(const std::string& text) {
  HQL_ASSIGN(json, base::read_json(text, "hql_migrate()"));
  if (!json.is_array()) json = Json::array({nullptr});  // reported below, like a wrong element
  std::vector<Migration> all;
  for (const Json& one : json) {
    const bool whole = one.is_object() && one.contains("id") && one["id"].is_number_integer() && one.contains("sql") &&
                       one["sql"].is_string();
    if (!whole)
      return base::make_error(
          Code::kArgument,
          "hql_migrate(): expected a folder, or [{\"id\":1,\"name\":\"init\",\"sql\":\"CREATE ...\"}, ...]");
    Migration& migration = all.emplace_back();
    migration.id = one["id"];
    if (one.contains("name") && one["name"].is_string()) migration.name = one["name"];
    migration.saved = migration.sql = one["sql"];
    migration.readable = refuse_zero_byte(migration.sql);
  }
  return in_order(without_down_parts(std::move(all)));
}

std::string title_of(const Migration& migration) {
  return "migration " + std::to_string(migration.id) + " \"" + migration.name + "\"" +
         (migration.file.empty() ? "" : " (" + migration.file + ")");
}

// That of the bytes, as in Hiqlite, if has_hash() can find it from the text. It cannot for another encoding, or for mixed line ends.
std::string hash_of(const Migration& migration) {
  std::string hash = sha256(migration.saved);
  return has_spelling(migration.sql, hash) ? hash : sha256(saved_as(migration.sql, "", "\n"));
}

bool has_hash(const Migration& migration, const std::string& hash) {
  return sha256(migration.saved) == hash || has_spelling(migration.saved, hash) ||
         (migration.readable && has_spelling(migration.sql, hash));
}

}  // namespace exec
