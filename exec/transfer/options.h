// The formats and options of imports and exports, as the HTTP API and the command line name them (docs/guides/import-export.md).
// Value types, any thread.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace exec::transfer {

enum class Format : std::uint8_t { kCsv, kJson, kJsonLines, kSql, kSqlite };
const char* name_of(Format format);
// kArgument lists the names.
base::Result<Format> format_named(const std::string& name);
// By its extension, in any letter case.
std::optional<Format> format_of_path(const std::string& path);
bool is_tsv_path(const std::string& path);
inline bool has_rows(Format format) { return format != Format::kSql && format != Format::kSqlite; }

enum class Preview : std::uint8_t {
  kNo,
  kWhole,
  kPartial,  // the file is only the beginning of one
};

struct ChosenType {
  std::string column;  // "*": all others
  std::string type;
};

struct ImportOptions {
  std::optional<Format> format;     // nothing: by the content
  std::string table;                // for rows
  std::vector<std::string> tables;  // of a SQLite file; none: the whole database
  std::string encoding;             // "": by the content
  char separator = 0;               // 0: by the content, as `decimal`
  char decimal = 0;
  std::optional<bool> quoting;        // nothing: by the content
  bool is_named_tsv = false;          // the name of the file, which speaks for tabs
  std::vector<ChosenType> types;      // of a new table
  std::string key;                    // the path to the rows in JSON; "": they are at the top
  std::optional<std::uint64_t> skip;  // lines above the header
  std::optional<std::string> null;    // an unquoted field with this text is NULL
  std::vector<std::string> columns;   // the file has no header
  std::vector<std::string> ignore;    // columns of the file that are left out
  bool raw = false;                   // no apostrophe is removed, and a numeric column takes text
  bool replace = false;
  bool foreign_keys = false;
  Preview preview = Preview::kNo;
};

// Whether `ignore` names it, in any letter case.
bool is_ignored(const ImportOptions& options, std::string_view name);

// The parameters of a request, or the options of a command. A flag is on with "", "1" and "true".
using Named = std::map<std::string, std::string>;
// kArgument: it has another value than those, "0" and "false".
base::Result<bool> flag_of(const Named& named, const std::string& name, bool absent = false);
// The options `separator`, which the format tsv implies, and `decimal`. 0: not set.
base::Result<char> separator_of(const Named& named);
base::Result<char> decimal_of(const Named& named);
// For a message: tab, or ";" with its quotes.
std::string name_of_separator(char separator);
// Names with commas between them.
std::vector<std::string> names_in(const std::string& text);
// Other names than those of ImportOptions are the caller's. kArgument names the option.
base::Result<ImportOptions> import_options(const Named& named);
// kArgument: an option is set that means nothing for this format.
base::Status check_options(const ImportOptions& options, Format format);

}  // namespace exec::transfer
