// See file_format.h.
#include "exec/transfer/file_format.h"

#include <algorithm>
#include <string>
#include <utility>

#include "exec/hiqlite_files/encrypted_header.h"
#include "exec/sandbox/sql_outline.h"

namespace exec::transfer {
namespace {

std::string_view without_space(std::string_view text) {
  return text.substr(std::min(text.find_first_not_of(" \t\r\n"), text.size()));
}

}  // namespace

base::Result<bool> is_sqlite_file(std::string_view head) {
  constexpr std::pair<std::string_view, const char*> kOthers[] = {
      {"\x1f\x8b", "is compressed twice; import what `gunzip` makes of it"},
      {"\x28\xb5\x2f\xfd", "is compressed; import what `unzstd` makes of it"},
      {"\xfd"
       "7zXZ",
       "is compressed; import what `unxz` makes of it"},
      {"PK\x03\x04", "is a spreadsheet or a ZIP archive; save the sheet as CSV, or unpack the archive"},
      {"\xd0\xcf\x11\xe0", "is a workbook of Excel; save the sheet as CSV"},
      {{"\0\x05\x16\x07", 4}, "is a side file of macOS; take the one whose name does not begin with ._"},
      {"PAR1\x15", "is a Parquet file; convert it to CSV or JSON"},
      {"b0VIM", "is a swap file of Vim; take the file that was edited"}};
  for (const auto& [mark, what] : kOthers)
    if (head.starts_with(mark)) return base::make_error(base::Code::kArgument, std::string("the file ") + what);
  constexpr std::size_t kTarMarkAt = 256;
  if (head.size() > kTarMarkAt && head.substr(kTarMarkAt).starts_with(std::string_view("\0ustar", 6)) &&
      !head.starts_with("SQLite"))
    return base::make_error(base::Code::kArgument, "the file is a tar archive; unpack it, and import its files");
  if (encrypted_header_of(head))
    return base::make_error(base::Code::kArgument, std::string("the file ") + kIsEncryptedBackup);
  return head.starts_with(std::string_view("SQLite format 3\0", 16));
}

std::optional<Format> format_of_text(std::string_view head) {
  std::string_view text = without_space(head);
  // JSON has no comment and no fence, and its reader says so better than that of CSV.
  if (text.starts_with("//") || text.starts_with("```") || text.starts_with("# "))
    text = without_space(text.substr(std::min(text.find('\n'), text.size())));
  const std::string_view second = text.empty() ? text : without_space(text.substr(1)).substr(0, 1);
  if (text.starts_with('{') && (second == "\"" || second == "}")) return Format::kJsonLines;
  if (text.starts_with('[') && second.find_first_not_of("{[]\"") == std::string_view::npos) return Format::kJson;
  const std::string_view sql = without_blank_beginning(head);
  const bool is_sql = begins_with(sql, {"PRAGMA", "FOREIGN_KEYS"}) || begins_with(sql, {"BEGIN", "TRANSACTION"}) ||
                      begins_with(sql, {"CREATE", "TABLE"}) || begins_with(sql, {"DROP", "TABLE"}) ||
                      begins_with(sql, {"INSERT", "INTO"});
  return is_sql ? std::optional(Format::kSql) : std::nullopt;
}

}  // namespace exec::transfer
