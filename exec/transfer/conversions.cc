// See conversions.h.
#include "exec/transfer/conversions.h"

#include "exec/transfer/report.h"

namespace exec::transfer {
namespace {

const char* reason_of(Conversion conversion) {
  switch (conversion) {
    case Conversion::kDecimalComma:
      return " (decimal comma)";
    case Conversion::kThousands:
      return " (thousands separator)";
    case Conversion::kRounded:
      return " (rounded)";
    case Conversion::kAffinity:
      return " (by its type)";
    default:
      return "";
  }
}

std::string result_of(Conversion conversion, const Cell& stored) {
  if (conversion == Conversion::kNested) return "JSON text";
  if (stored.type == SQLITE_NULL) return "NULL";
  if (stored.type == SQLITE_BLOB) return "a blob";
  return stored.type == SQLITE_TEXT ? cited(stored.text) : shown(stored).text;
}

}  // namespace

void Conversions::add(Conversion conversion, const Origin& origin, std::string_view written, const Cell& stored) {
  if (origin.column >= counts_.size()) counts_.resize(origin.column + 1);
  Count& count = counts_[origin.column].at(static_cast<std::size_t>(conversion));
  if (count.values++ > 0) return;
  count.first_line = origin.line;
  count.example = cited(written) + " became " + result_of(conversion, stored) + " in the column " +
                  cited(origin.table.columns()[origin.column].name) + reason_of(conversion);
}

std::vector<std::string> Conversions::texts() const {
  std::vector<std::string> texts;
  for (const auto& column : counts_)
    for (const Count& count : column)
      if (count.values > 0) texts.push_back(with_lines(count.example, count.first_line, count.values - 1));
  return texts;
}

}  // namespace exec::transfer
