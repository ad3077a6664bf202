// See returned_values.h. A value is kept at most twice, by index and by name, so the limit of the answer also limits this memory.
#include "exec/references/returned_values.h"

#include <string>
#include <variant>

#include "base/text/ascii.h"
#include "base/text/json.h"
#include "exec/rows.h"

namespace exec {
namespace {

constexpr std::size_t kShownNameMax = 200;

Reference::Column key_of(const Reference::Column& column) {
  const auto* const name = std::get_if<std::string>(&column);
  return name != nullptr ? Reference::Column(base::lower_case(*name)) : column;
}

std::string text_of(const Reference::Column& column) {
  const auto* const name = std::get_if<std::string>(&column);
  return name != nullptr ? base::json_string(name->substr(0, kShownNameMax))
                         : std::to_string(std::get<std::size_t>(column));
}

}  // namespace

ReturnedValues::ReturnedValues(const std::vector<Statement>& statements) {
  for (std::size_t i = 0; i < statements.size(); ++i)
    for (const Reference& reference : statements[i].references)
      if (reference.statement < i) rows_[reference.statement].wanted[key_of(reference.column)] = {};
}

void ReturnedValues::note_row(sqlite3_stmt* row) {
  const auto found = rows_.find(begun_ - 1);
  if (found == rows_.end() || found->second.column_count != 0) return;
  FirstRow& first = found->second;
  first.column_count = sqlite3_column_count(row);
  for (int i = 0; i < first.column_count; ++i) {
    const auto keep = [&](const Reference::Column& key) {
      const auto wanted = first.wanted.find(key);
      if (wanted != first.wanted.end() && ++wanted->second.matches == 1) wanted->second.value = value_at(row, i);
    };
    keep(static_cast<std::size_t>(i));
    if (const char* const name = sqlite3_column_name(row, i)) keep(base::lower_case(name));
  }
}

void ReturnedValues::note_failure() {
  if (const auto found = rows_.find(begun_ - 1); found != rows_.end()) found->second = {{}, 0, true};
}

base::Result<const Value*> ReturnedValues::find(const Reference& reference) const {
  const auto wrong = [&](const std::string& why) {
    return base::make_error(base::Code::kArgument, "statement [" + std::to_string(begun_ - 1) + "] refers to column " +
                                                       text_of(reference.column) + " of statement [" +
                                                       std::to_string(reference.statement) + "], which " + why);
  };
  if (reference.statement >= begun_ - 1) return wrong("does not run before it; statements count from 0");
  const FirstRow& first = rows_.at(reference.statement);
  if (first.failed) return wrong("has failed");
  if (first.column_count == 0) return wrong("returned no row; it must be a SELECT or have RETURNING, and find a row");
  const Wanted& wanted = first.wanted.at(key_of(reference.column));
  if (wanted.matches == 1) return &wanted.value;
  return wrong(std::string(wanted.matches == 0 ? "has no such column" : "has several columns of that name") +
               "; name one with AS, or give an index from 0 to " + std::to_string(first.column_count - 1));
}

base::Result<std::vector<const Value*>> ReturnedValues::resolve(const Statement& current) const {
  std::vector<const Value*> values;
  for (const Reference& reference : current.references) {
    HQL_ASSIGN(value, find(reference));
    values.push_back(value);
  }
  return values;
}

}  // namespace exec
