// See column_habits.h.
#include "exec/transfer/column_habits.h"

#include "base/text/ascii.h"
#include "exec/connection.h"
#include "exec/transfer/csv/csv_text.h"

namespace exec::transfer {
namespace {

constexpr char kRowsAtEachEnd[] = " LIMIT 200";

void note_text(std::string_view text, Habit& habit) {
  if (boolean_in(text)) habit.word = text;
  if (text.find(',') != std::string_view::npos && plain_number_in(text, ',')) habit.has_list = true;
}

// "t" of 't', and of what follows it.
std::string_view first_literal(std::string_view sql) {
  if (!sql.starts_with('\'') && !sql.starts_with('"')) return {};
  return sql.substr(1, sql.find(sql[0], 1) - 1);
}

base::Status read_definition(sqlite3* db, const std::string& table, const std::string& column, Habit& habit) {
  HQL_TRY(for_rows(db, "PRAGMA main.table_xinfo(" + quoted_text(table) + ")", [&](sqlite3_stmt* row) {
    if (base::column_text(row, 1) != column) return;
    const std::string value = base::column_text(row, 4);
    note_text(first_literal(value), habit);
    habit.has_number = value == "0" || value == "1" || true_or_false_in(value) || first_literal(value) == "0" ||
                       first_literal(value) == "1";
  }));
  if (habit.has_number) return {};
  return for_rows(db, "SELECT sql FROM main.sqlite_master WHERE name = " + quoted_text(table) + " COLLATE NOCASE",
                  [&](sqlite3_stmt* row) {
                    const auto squeezed = [](std::string sql) {
                      std::erase_if(
                          sql, [](char c) { return std::string_view(" \t\r\n\"`[]").find(c) != std::string::npos; });
                      return base::lower_case(sql);
                    };
                    const std::string sql = squeezed(base::column_text(row, 0));
                    const std::string check = squeezed("CHECK (" + column + " IN (");
                    if (const std::size_t at = sql.find(check); at != std::string::npos) {
                      const std::string_view values = std::string_view(sql).substr(at + check.size());
                      note_text(first_literal(values), habit);
                      habit.has_number = values.starts_with('0') || values.starts_with('1');
                    }
                  });
}

}  // namespace

base::Status read_habits(sqlite3* db, const std::string& table, std::vector<TableColumn>& columns) {
  std::vector<TableColumn*> asked;
  std::string select;
  for (TableColumn& column : columns) {
    if (column.is_generated || (column.kind != Kind::kBoolean && column.kind != Kind::kAny)) continue;
    asked.push_back(&column);
    const std::string name = quoted_name(column.name);  // typeof() does not load a blob
    select.append(select.empty() ? "SELECT " : ", ").append("CASE typeof(" + name + ") WHEN 'blob' THEN NULL ELSE ");
    select.append(name).append(" END");
  }
  if (asked.empty()) return {};
  // To read a view or a virtual table may run any SQL.
  HQL_ASSIGN(stored, number_of(db, "SELECT count(*) FROM main.sqlite_master WHERE rootpage > 0 AND name = " +
                                       quoted_text(table) + " COLLATE NOCASE"));
  if (stored == 0) return {};
  select += " FROM main." + quoted_name(table) + " NOT INDEXED";
  const auto note_row = [&asked](sqlite3_stmt* row) {
    for (int i = 0; i < std::ssize(asked); ++i) {
      Habit& habit = asked[static_cast<std::size_t>(i)]->habit;
      const int type = sqlite3_column_type(row, i);
      if (type == SQLITE_TEXT) note_text(base::column_text(row, i), habit);
      if (type == SQLITE_INTEGER || type == SQLITE_FLOAT) habit.has_number = true;
    }
  };
  HQL_TRY(for_rows(db, select + kRowsAtEachEnd, note_row));
  // A table WITHOUT ROWID shows only its first rows.
  if (const std::string last = select + " ORDER BY _rowid_ DESC" + kRowsAtEachEnd; base::compile(db, last.c_str()))
    HQL_TRY(for_rows(db, last, note_row));
  for (TableColumn* const column : asked)
    if (column->kind == Kind::kBoolean && column->habit.word.empty() && !column->habit.has_number)
      HQL_TRY(read_definition(db, table, column->name, column->habit));
  return {};
}

}  // namespace exec::transfer
