// Names, URI parameters and page 1 (vfs/shim/names.h).
#include "vfs/shim/names.h"

#include <algorithm>
#include <cstdlib>
#include <cstring>
#include <functional>
#include <iterator>
#include <string_view>

#include "base/log.h"
#include "base/sqlite.h"
#include "base/text/ascii.h"
#include "base/text/recovery_time.h"
#include "base/text/spelling.h"
#include "pages/sums.h"

namespace vfs {
namespace {

using Lookup = std::function<std::optional<std::string>(const char* key)>;

// Our own, then those of SQLite.
constexpr std::string_view kUriParameters[] = {"node",       "page_size", "hql_import",  "hql_migrate", "auto_vacuum",
                                               "timeout_ms", "at",        "consistency", "pipeline",    "failed_commit",
                                               "lost_write", "fence",     "vfs",         "mode",        "modeof",
                                               "cache",      "psow",      "nolock",      "immutable",   "readonly_shm"};

// Drivers leave their own parameters in the URI, so it is no error. Go's drivers begin theirs with "_".
void tell_if_unknown(std::string_view key) {
  if (key.empty() || key.starts_with('_') || std::count(std::begin(kUriParameters), std::end(kUriParameters), key) != 0)
    return;
  const std::string_view bare = key.starts_with("hql_") ? key.substr(4) : key;
  base::tell_once("hiqlite: the URI parameter \"" + std::string(key) +
                  "\" is not known to libhiqlite, which ignores it" + base::suggest_name(bare, kUriParameters));
}

base::Error bad_value(const char* key, const std::string& value, const std::string& expected) {
  return base::make_error(base::Code::kArgument,
                          std::string("URI parameter ") + key + "=" + value + ": expected " + expected);
}

base::Result<std::uint64_t> parse_number(const char* key, const std::string& text) {
  if (text.empty() || text.size() > 18 || text.find_first_not_of("0123456789") != std::string::npos)
    return bad_value(key, text, "a number");
  return static_cast<std::uint64_t>(std::strtoull(text.c_str(), nullptr, 10));
}

bool truthy(const std::string& text) { return text != "0" && text != "no" && text != "off" && text != "false"; }

std::string find_refused(const Lookup& lookup) {
  for (const char* const key : {"nolock", "immutable"})
    if (const auto value = lookup(key); value && truthy(*value)) return std::string(key) + "=" + *value;
  return {};
}

base::Result<OpenRequest> parse_parameters(OpenRequest request, const Lookup& lookup) {
  request.ours = true;
  request.refused = find_refused(lookup);
  if (const auto node = lookup("node")) {
    HQL_ASSIGN(number, parse_number("node", *node));
    request.node = base::NodeId(number);
  }
  if (const auto size = lookup("page_size")) {
    const auto bytes = parse_page_size(size->c_str());
    if (!bytes) return bad_value("page_size", *size, "a power of two, 512 to 65536");
    request.page_size = *bytes;
  }
  request.importing = lookup("hql_import").has_value();
  request.may_create = !lookup("hql_no_create");
  if (const auto mode = lookup("auto_vacuum")) {
    const auto parsed = parse_auto_vacuum(mode->c_str());
    if (!parsed) return bad_value("auto_vacuum", *mode, "none, full or incremental");
    request.auto_vacuum = *parsed;
  }
  if (const auto timeout = lookup("timeout_ms")) {
    HQL_ASSIGN(number, parse_number("timeout_ms", *timeout));
    request.timeout = static_cast<base::Micros>(number) * base::kMillisecond;
  }
  if (const auto at = lookup("at")) {
    if (at->empty()) return bad_value("at", *at, "a time such as 2026-12-01T10:00:00Z");
    request.at = *at;
    // The node refuses a time in the future.
    const std::string doubt = base::recovery_time_warning(*at, std::nullopt);
    if (!doubt.empty()) base::tell_once("hiqlite: URI parameter at: " + doubt);
  }
  if (const auto level = lookup("consistency")) {
    const auto parsed = parse_read_level(*level);
    if (!parsed) return bad_value("consistency", *level, kReadLevelNames);
    request.level = *parsed;
  }
  if (const auto mode = lookup("pipeline")) {
    request.pipeline = parse_pipeline_mode(*mode);
    if (!request.pipeline) return bad_value("pipeline", *mode, "safe, full or off");
  }
  if (const auto what = lookup("failed_commit")) {
    if (*what != "open" && *what != "rollback") return bad_value("failed_commit", *what, "open or rollback");
    request.failed_commit = *what == "open" ? FailedCommit::kOpen : FailedCommit::kRollback;
  }
  if (const auto what = lookup("lost_write")) {
    if (*what != "exit" && *what != "error") return bad_value("lost_write", *what, "exit or error");
    request.lost_write = *what == "exit" ? LostWrite::kExit : LostWrite::kError;
  }
  if (const auto text = lookup("fence")) {
    HQL_ASSIGN(fence, parse_fence(*text));
    request.fence = std::move(fence);
  }
  return request;
}

// Reads "file:name?a=b&c=d" as plain text, without %-escapes. Only drivers that do not know URIs need this.
base::Result<OpenRequest> parse_literal(const std::string& text) {
  OpenRequest request;
  const std::size_t question = text.find('?');
  if (text.rfind("file:", 0) != 0 || question == std::string::npos) return request;
  const std::string query = "&" + text.substr(question + 1) + "&";
  const Lookup lookup = [&query](const char* key) -> std::optional<std::string> {
    const std::string wanted = std::string("&") + key + "=";
    const std::size_t at = query.find(wanted);
    if (at == std::string::npos) return std::nullopt;
    const std::size_t start = at + wanted.size();
    return query.substr(start, query.find('&', start) - start);
  };
  const auto named = lookup("vfs");
  if (!named || *named != kVfsName) return request;
  request.name = text.substr(5, question - 5);
  for (std::size_t at = 1; at < query.size(); at = query.find('&', at) + 1)
    tell_if_unknown(std::string_view(query).substr(at, query.find_first_of("=&", at) - at));
  return parse_parameters(std::move(request), lookup);
}

// The parameters of the pager's `filename`, by key.
auto parameters_of(const char* filename) {
  return [filename](const char* key) -> std::optional<std::string> {
    const char* const value = sqlite3_uri_parameter(filename, key);
    if (value == nullptr) return std::nullopt;
    return std::string(value);
  };
}

}  // namespace

base::Result<OpenRequest> parse_open_request(const char* filename) {
  if (filename == nullptr) return OpenRequest{};
  const char* const named = sqlite3_uri_parameter(filename, "vfs");
  if (named == nullptr || std::strcmp(named, kVfsName) != 0) {
    if (std::strncmp(filename, "file:", 5) == 0) return parse_literal(filename);
    return OpenRequest{};
  }
  OpenRequest request;
  request.name = filename;
  for (int i = 0; const char* const key = sqlite3_uri_key(filename, i); ++i) tell_if_unknown(key);
  return parse_parameters(std::move(request), parameters_of(filename));
}

base::Result<OpenRequest> parse_plain_request(const char* filename, const Mapping& mapping) {
  const Lookup lookup = [own = parameters_of(filename), &mapping](const char* key) {
    const auto given = own(key);
    const auto fallback = mapping.parameters.find(key);
    return given || fallback == mapping.parameters.end() ? given : fallback->second;
  };
  return parse_parameters(
      {.name = mapping.name, .plain = mapping.path, .literal = mapping.literal, .of_pattern = !mapping.pattern.empty()},
      lookup);
}

base::Result<Fence> parse_fence(const std::string& text) {
  const std::size_t colon = std::min(text.find(':'), text.size());
  const auto token = parse_number("fence", text.substr(0, colon));
  if (!token || colon + 1 >= text.size() || text.size() - colon - 1 > kFenceLockSizeMax)
    return bad_value("fence", text, "<token>:<key of a lock>");
  return Fence{text.substr(colon + 1), *token};
}

std::optional<std::uint32_t> parse_page_size(const char* text) {
  const auto number = parse_number("page_size", text);
  if (!number || *number < 512 || *number > 65536 || (*number & (*number - 1)) != 0) return std::nullopt;
  return static_cast<std::uint32_t>(*number);
}

std::optional<AutoVacuum> parse_auto_vacuum(const char* text) {
  const auto is = [text](const char* digit, const char* word) {
    return std::strcmp(text, digit) == 0 || base::equals_ignoring_case(text, word);
  };
  if (is("0", "none")) return AutoVacuum::kNone;
  if (is("1", "full")) return AutoVacuum::kFull;
  return is("2", "incremental") ? std::optional(AutoVacuum::kIncremental) : std::nullopt;
}

std::string refused_parameter(const char* filename) { return find_refused(parameters_of(filename)); }

base::Result<std::string> database_name(const std::string& written, const std::string& db_dir) {
  std::string name = written;
  if (name.rfind(db_dir + "/", 0) == 0) name.erase(0, db_dir.size() + 1);
  while (name.rfind("./", 0) == 0) name.erase(0, 2);
  if (name.find('/') != std::string::npos)
    return base::make_error(base::Code::kArgument,
                            "\"" + written +
                                "\" is a path; with vfs=hiqlite a database is named, not located: "
                                "file:<name>?vfs=hiqlite lives in " +
                                db_dir);
  HQL_TRY(pages::valid_database_name(name));
  return name;
}

// See SQLite's file format, sections 1.3 and 1.6: a header of 100 bytes and an empty leaf of sqlite_schema. Big-endian.
base::Bytes make_first_page(std::uint32_t page_size, AutoVacuum auto_vacuum) {
  base::Bytes page(page_size);
  std::memcpy(page.data(), "SQLite format 3", 16);
  const auto put = [&page](std::size_t at, unsigned value) { page[at] = static_cast<std::byte>(value); };
  put(16, (page_size >> 8) & 0xff);  // 65536 is stored as 1, which is 0x10000 >> 16
  put(17, (page_size >> 16) & 0xff);
  put(18, 2);  // write version: WAL
  put(19, 2);  // read version: WAL
  put(21, 64);
  put(22, 32);
  put(23, 32);
  base::store_be32(&page[24], 1);                                         // change counter
  base::store_be32(&page[28], 1);                                         // size in pages
  base::store_be32(&page[52], auto_vacuum == AutoVacuum::kNone ? 0 : 1);  // largest root page
  base::store_be32(&page[64], auto_vacuum == AutoVacuum::kIncremental ? 1 : 0);
  base::store_be32(&page[92], 1);        // change counter for which the size above is valid
  base::store_be32(&page[96], 3035000);  // the oldest SQLite that may have written it
  put(100, 0x0d);                        // leaf of a table b-tree, no cells
  put(105, (page_size >> 8) & 0xff);     // start of cell content; 65536 is stored as 0
  put(106, 0);
  return page;
}

pages::CreateDatabase make_create(const std::string& name, std::uint32_t page_size, AutoVacuum auto_vacuum) {
  const base::Bytes page = make_first_page(page_size, auto_vacuum);
  pages::CreateDatabase create;
  create.name = name;
  create.page_size = page_size;
  create.initial.push_back(pages::make_patch(1, {}, page));
  create.size_after = 1;
  create.digest_after = pages::page_hash(1, page);
  return create;
}

}  // namespace vfs
