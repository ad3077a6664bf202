// See row_import.h.
#include "exec/transfer/row_import.h"

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/sqlite_handle.h"
#include "base/text/ascii.h"
#include "exec/connection.h"
#include "exec/rows.h"
#include "exec/transaction.h"
#include "exec/transfer/affinity.h"
#include "exec/transfer/column_habits.h"
#include "exec/transfer/row_readers.h"

namespace exec::transfer {
namespace {

base::Result<Table> read_table(sqlite3* db, const std::string& name) {
  if (name.find('\0') != std::string::npos)
    return base::make_error(base::Code::kArgument, "the name of the table has a zero byte");
  // Before the pragma: a statement makes SQLite read the current schema.
  HQL_ASSIGN(views, number_of(db, "SELECT count(*) FROM main.sqlite_master WHERE type = 'view' AND name = " +
                                      quoted_text(name) + " COLLATE NOCASE"));
  std::vector<TableColumn> columns;
  HQL_TRY(for_rows(db, "PRAGMA main.table_xinfo(" + quoted_text(name) + ")", [&columns](sqlite3_stmt* row) {
    const std::string type = base::column_text(row, 2);
    const int hidden = sqlite3_column_int(row, 6);  // 1: of a virtual table; 2, 3: generated
    if (hidden != 1) columns.push_back({base::column_text(row, 1), type, kind_of(type), hidden != 0});
  }));
  HQL_TRY(read_habits(db, name, columns));
  return Table(name, std::move(columns), views != 0);
}

// The pragma compiles every view, so it runs only for the type that depends on its answer.
// SQLite before 3.37 has no STRICT tables, and gives no row.
base::Result<Typing> read_typing(sqlite3* db, const Table& table) {
  const auto is_any = [](const TableColumn& column) { return base::equals_ignoring_case(column.type, "any"); };
  if (std::none_of(table.columns().begin(), table.columns().end(), is_any)) return Typing::kFlexible;
  const base::Compiled list = base::compile(db, ("PRAGMA main.table_list(" + quoted_text(table.name()) + ")").c_str());
  const int rc = list ? sqlite3_step(list.get()) : SQLITE_ERROR;
  if (rc != SQLITE_ROW && rc != SQLITE_DONE) return last_error(db);
  return rc == SQLITE_ROW && sqlite3_column_int(list.get(), 5) != 0 ? Typing::kStrict : Typing::kFlexible;
}

// A table that exists may have a column that the file lacks. Table::choose_types() has refused every other name.
void warn_of_unused_types(const Table& table, const ImportOptions& options, Report& report) {
  for (const ChosenType& chosen : options.types) {
    const auto place = table.find(chosen.column);
    if (!place || report.columns.empty()) continue;
    const auto is_chosen = [&](const Column& column) { return column.name == table.columns()[*place].name; };
    if (std::none_of(report.columns.begin(), report.columns.end(), is_chosen))
      report.warnings.add("the option `types` names " + cited(chosen.column) +
                          ", but no such column was read from the file");
  }
}

class Sample {
 public:
  Sample(const Table& table, const Affinities& affinities) : table_(table), affinities_(affinities) {}

  base::Status add(const Row& row) {
    constexpr std::uint64_t kRowsShown = 10;
    if (++count_ > kRowsShown) return {};
    std::map<std::size_t, Shown>& values = rows_.emplace_back();
    for (std::size_t i = 0; i < row.cells.size(); ++i)
      values[row.columns[i]] = shown(affinities_.stored(row.cells[i], row.columns[i]));
    return {};
  }

  void describe(Report& report) {
    report.rows = count_;
    report.sample.emplace();
    for (std::map<std::size_t, Shown>& values : rows_) {
      std::vector<Shown>& row = report.sample->emplace_back();
      for (const Column& column : report.columns) row.push_back(values[table_.find(column.name).value_or(0)]);
    }
  }

 private:
  const Table& table_;
  const Affinities& affinities_;
  std::uint64_t count_ = 0;
  std::vector<std::map<std::size_t, Shown>> rows_;  // by column
};

int bind_cell(sqlite3_stmt* statement, int place, const Cell& cell) {
  const char* const bytes = cell.text.empty() ? "" : cell.text.data();
  switch (cell.type) {
    case SQLITE_INTEGER:
      return sqlite3_bind_int64(statement, place, cell.integer);
    case SQLITE_FLOAT:
      return sqlite3_bind_double(statement, place, cell.real);
    case SQLITE_TEXT:
      return sqlite3_bind_text64(statement, place, bytes, cell.text.size(), SQLITE_STATIC, SQLITE_UTF8);
    case SQLITE_BLOB:
      return sqlite3_bind_blob64(statement, place, bytes, cell.text.size(), SQLITE_STATIC);
    default:
      return sqlite3_bind_null(statement, place);
  }
}

// Foreign keys are deferred, so that a row may refer to a later one. With `replace` they are only checked at the end: ON DELETE CASCADE would
// delete the children of rows that come back.
class Inserter {
 public:
  Inserter(Supervised& connection, const Table& table, Report& report)
      : connection_(connection), table_(table), report_(report), name_("main." + quoted_name(table.name())) {}

  base::Status begin(const ImportOptions& options) {
    report_.rows = 0;
    HQL_TRY(connection_.own("PRAGMA defer_foreign_keys = ON"));
    if (!table_.is_new() && !options.replace) return {};
    if (!table_.is_new() && options.foreign_keys) {
      sqlite3_db_config(connection_.db(), SQLITE_DBCONFIG_ENABLE_FKEY, 0, nullptr);
      HQL_ASSIGN(before, orphans());
      orphans_before_ = std::move(before);
    }
    std::string columns;
    for (const TableColumn& column : table_.columns())
      columns.append(columns.empty() ? "" : ", ")
          .append(quoted_name(column.name))
          .append(column.type.empty() ? "" : " ")
          .append(column.type);
    HQL_ASSIGN(statement, connection_.prepare(table_.is_new() ? "CREATE TABLE " + name_ + "(" + columns + ")"
                                                              : "DELETE FROM " + name_));
    HQL_TRY(connection_.run(statement.get()));
    return {};
  }

  base::Status insert(const Row& row) {
    const auto changed = run(row);
    if (!changed) return at_line(row.line, changed.error());
    if (*changed == 0 && !table_.is_view())
      report_.warnings.add("a row was ignored by ON CONFLICT IGNORE or by a trigger of the table", row.line);
    else
      ++*report_.rows;
    if (!has_deferred_violations(connection_.db()))
      violated_since_ = 0;
    else if (violated_since_ == 0)
      violated_since_ = row.line;
    return {};
  }

  base::Status end() {
    base::Error error = violated_foreign_key();
    if (has_deferred_violations(connection_.db())) {
      error.message += ": this row or a later one has no parent";
      return at_line(violated_since_, error);
    }
    if (!orphans_before_) return {};
    HQL_ASSIGN(after, orphans());
    for (const auto& [tables, count] : after) {
      if (count <= (*orphans_before_)[tables]) continue;
      error.message.append(": rows of ")
          .append(cited(tables.first))
          .append(" would have no parent in ")
          .append(cited(tables.second));
      return error;
    }
    return {};
  }

 private:
  using Orphans = std::map<std::pair<std::string, std::string>, std::int64_t>;  // by child and parent table

  // Of the keys from and to this table.
  base::Result<Orphans> orphans() {
    const std::string name = quoted_text(table_.name()) + " COLLATE NOCASE";
    HQL_ASSIGN(
        statement,
        connection_.prepare(
            "SELECT m.name, c.parent, count(*) FROM main.sqlite_master m, pragma_foreign_key_check(m.name, 'main') c "
            "WHERE m.type = 'table' AND (m.name = " +
            name + " OR c.parent = " + name +
            ") "
            "AND EXISTS (SELECT 1 FROM pragma_foreign_key_list(m.name, 'main') k WHERE m.name = " +
            name + " OR k.\"table\" = " + name + ") GROUP BY 1, 2"));
    Orphans found;
    sqlite3_stmt* const row = statement.get();
    HQL_TRY(connection_.run(row, [&] {
      found[{base::column_text(row, 0), base::column_text(row, 1)}] = sqlite3_column_int64(row, 2);
      return base::ok();
    }));
    return found;
  }

  base::Result<std::int64_t> run(const Row& row) {
    if (current_ == nullptr || row.columns != columns_) HQL_TRY(choose_statement(row.columns));
    int place = 0;
    for (std::size_t i = 0; i < row.cells.size(); ++i)
      if (!table_.columns()[row.columns[i]].is_generated && bind_cell(current_, ++place, row.cells[i]) != SQLITE_OK)
        return error_of(connection_.db());
    auto changed = connection_.run(current_);
    sqlite3_reset(current_);
    return changed;
  }

  // An object of JSON leaves the columns that it does not name to their defaults.
  base::Status choose_statement(const std::vector<std::size_t>& columns) {
    constexpr std::size_t kStatementsMax = 64;
    current_ = nullptr;
    if (statements_.size() >= kStatementsMax) statements_.clear();
    base::Compiled& statement = statements_[columns];
    if (!statement) {
      std::string names;
      std::string places;
      for (const std::size_t column : columns) {
        if (table_.columns()[column].is_generated) continue;
        names.append(names.empty() ? "" : ", ").append(quoted_name(table_.columns()[column].name));
        places += places.empty() ? "?" : ", ?";
      }
      HQL_ASSIGN(made,
                 connection_.prepare("INSERT INTO " + name_ +
                                     (names.empty() ? " DEFAULT VALUES" : "(" + names + ") VALUES (" + places + ")")));
      statement = std::move(made);
    }
    columns_ = columns;
    current_ = statement.get();
    return {};
  }

  Supervised& connection_;
  const Table& table_;
  Report& report_;
  const std::string name_;
  std::map<std::vector<std::size_t>, base::Compiled> statements_;
  std::vector<std::size_t> columns_;  // of `current_`
  sqlite3_stmt* current_ = nullptr;
  std::uint64_t violated_since_ = 0;       // the line from which on a parent is missing
  std::optional<Orphans> orphans_before_;  // nothing: SQLite enforces the keys, or nobody does
};

}  // namespace

base::Status import_rows(Supervised& connection, base::TextReader& text, const ImportOptions& options, Report& report,
                         const std::function<void(const char*)>& begin_step) {
  HQL_ASSIGN(table, read_table(connection.db(), options.table));
  report.table = table.name();
  report.created = table.is_new();
  begin_step("finding the types");
  const RowSource source{text, options, connection.supervisor(), table, report};
  HQL_ASSIGN(read, report.format == Format::kCsv ? examine_csv(source) : examine_json(source));
  begin_step(options.preview == Preview::kNo ? "importing" : "checking");
  HQL_ASSIGN(typing, read_typing(connection.db(), table));
  const Affinities affinities(table, typing);
  if (options.preview != Preview::kNo) {
    Sample sample(table, affinities);
    HQL_TRY(read([&](const Row& row) {
      affinities.check(row, report);
      return sample.add(row);
    }));
    sample.describe(report);
  } else {
    Inserter inserter(connection, table, report);
    HQL_TRY(inserter.begin(options));
    HQL_TRY(read([&](const Row& row) {
      affinities.check(row, report);
      return inserter.insert(row);
    }));
    HQL_TRY(inserter.end());
  }
  warn_of_unused_types(table, options, report);
  for (Column& column : report.columns) {
    const TableColumn& own = table.columns()[table.find(column.name).value_or(0)];
    column.type = own.type;
    if (own.is_generated)
      report.warnings.add("the column " + cited(own.name) + " is generated, so its values in the file were not used");
  }
  return {};
}

}  // namespace exec::transfer
