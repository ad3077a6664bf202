// See affinity.h. A column of the type STRING, UUID or DATE has NUMERIC affinity, and stores "007" as 7.
#include "exec/transfer/affinity.h"

#include "exec/transfer/csv/csv_text.h"

namespace exec::transfer {

// SQLite's "Determination Of Column Affinity". ANY converts nothing in a STRICT table, and is NUMERIC in others.
Affinities::Affinity Affinities::affinity_of(const std::string& type, Typing typing) {
  const auto has = [&type](const char* pattern) { return sqlite3_strlike(pattern, type.c_str(), 0) == 0; };
  if (has("%int%")) return Affinity::kNumeric;
  if (type.empty() || kind_of(type) == Kind::kText || has("%blob%") || (typing == Typing::kStrict && has("any")))
    return Affinity::kOther;
  return has("%real%") || has("%floa%") || has("%doub%") ? Affinity::kReal : Affinity::kNumeric;
}

Affinities::Affinities(const Table& table, Typing typing) : table_(table) {
  for (const TableColumn& column : table.columns())
    affinities_.push_back(column.is_generated || table.is_view() ? Affinity::kOther : affinity_of(column.type, typing));
}

Cell Affinities::stored(const Cell& cell, std::size_t column) const {
  if (affinities_[column] == Affinity::kOther) return cell;
  Cell value = cell;
  if (cell.type == SQLITE_TEXT) {
    constexpr std::string_view kSpaces = " \t\n\v\f\r";
    std::string_view text = cell.text.substr(0, cell.text.find_last_not_of(kSpaces) + 1);
    if (!text.empty()) text.remove_prefix(text.find_first_not_of(kSpaces));
    const auto number = number_in(text, '.');
    if (number && text.find_first_not_of("0123456789+-.eE") == std::string_view::npos) value = *number;
  }
  const bool becomes_real = affinities_[column] == Affinity::kReal && value.type == SQLITE_INTEGER;
  return becomes_real ? Cell{SQLITE_FLOAT, 0, static_cast<double>(value.integer)} : value;
}

void Affinities::check(const Row& row, Report& report) const {
  for (std::size_t i = 0; i < row.cells.size(); ++i) {
    const Cell& cell = row.cells[i];
    const std::size_t column = row.columns[i];
    const TableColumn& own = table_.columns()[column];
    if (own.kind == Kind::kBoolean && cell.type == SQLITE_INTEGER && !own.habit.word.empty())
      report.warnings.add("the BOOLEAN column " + cited(own.name) + " has text such as " + cited(own.habit.word) +
                              ", and got a number; a query for that text misses these rows",
                          row.line);
    if (affinities_[column] == Affinity::kOther || (cell.type != SQLITE_TEXT && fits_real(cell.integer))) continue;
    const Cell value = stored(cell, column);
    if (value.type != cell.type)
      report.conversions.add(Conversion::kAffinity, {table_, column, row.line}, shown(cell).text, value);
    else if (cell.type == SQLITE_TEXT && own.kind == Kind::kBoolean && !own.habit.keeps_word(cell.text))
      report.warnings.add("the BOOLEAN column " + cited(own.name) + " got text, not 1 or 0", row.line);
  }
}

}  // namespace exec::transfer
