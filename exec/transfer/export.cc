// See export.h.
#include "exec/transfer/export.h"

#include <utility>

#include "exec/rows.h"
#include "exec/transfer/row_writer.h"
#include "exec/transfer/sql/dump.h"
#include "exec/transfer/supervised.h"

namespace exec::transfer {
namespace {

base::Result<std::uint64_t> export_rows(base::Connection db, const ExportOptions& options, const Supervisor& supervisor,
                                        const TakeText& take) {
  // The transaction has the schema that the statement is compiled with.
  HQL_TRY(number_of(db.get(), "BEGIN"));
  HQL_ASSIGN(bytes, number_of(db.get(), "SELECT page_count * page_size FROM pragma_page_count, pragma_page_size"));
  Supervised connection(std::move(db), Confined::kReading, supervisor, static_cast<std::uint64_t>(bytes));
  HQL_ASSIGN(output, Output::of(connection.db(), supervisor, take));
  HQL_ASSIGN(statement, connection.prepare(options.tables.empty() ? options.query.sql
                                                                  : "SELECT * FROM " + quoted_name(options.tables[0])));
  if (!statement || sqlite3_stmt_readonly(statement.get()) == 0 || sqlite3_column_count(statement.get()) == 0)
    return base::make_error(base::Code::kRefused, "an export needs a statement that only reads, and gives rows");
  HQL_TRY(check_columns(statement.get()));
  HQL_TRY(bind_all(statement.get(), options.query));
  RowWriter writer(options, output);
  HQL_TRY(writer.begin(columns_of(statement.get(), ColumnNames::kPlain)));
  std::vector<Cell> cells;
  RowCount rows{options.rows_max};
  HQL_TRY(connection.run(statement.get(), [&]() -> base::Status {
    HQL_TRY(rows.add());
    read_row(statement.get(), cells);
    if (const auto added = writer.add(cells); !added)
      return base::make_error(added.error().code, "row " + std::to_string(rows.count) + ", " + added.error().message);
    return output.status();
  }));
  writer.end();
  HQL_TRY(output.flush());
  return rows.count;
}

// Numbers, blobs and NULL are written without quotes, so the separator must be none of their characters.
base::Status set_dialect(ExportOptions& options, const Named& named) {
  const auto refuse = [](const std::string& why) { return base::make_error(base::Code::kArgument, why); };
  HQL_ASSIGN(separator, separator_of(named));
  HQL_ASSIGN(decimal, decimal_of(named));
  if ((separator != 0 || decimal != 0) && options.format != Format::kCsv)
    return refuse("the options `separator` and `decimal` are for CSV");
  if (separator != 0) options.separator = separator;
  if (decimal != 0) options.decimal = decimal;
  if (std::string_view(",;\t|:~^ ").find(options.separator) == std::string_view::npos)
    return refuse("the option `separator` is " + name_of_separator(separator) +
                  ": an export takes tab, a space, or one of , ; | : ~ ^");
  if (options.separator == options.decimal) return refuse("a decimal comma needs another `separator`, such as ;");
  return {};
}

}  // namespace

base::Result<ExportOptions> export_options(const Named& named, Statement query) {
  const auto wrong = [](const char* why) { return base::make_error(base::Code::kArgument, why); };
  HQL_ASSIGN(format, format_named(named.count("format") != 0 ? named.at("format") : "csv"));
  HQL_ASSIGN(raw, flag_of(named, "raw"));
  HQL_ASSIGN(bom, flag_of(named, "bom"));
  ExportOptions options{.format = format, .query = std::move(query), .raw = raw, .bom = bom};
  if (named.count("table") != 0) options.tables.push_back(named.at("table"));
  if (named.count("tables") != 0)
    for (std::string& name : names_in(named.at("tables"))) options.tables.push_back(std::move(name));
  if ((raw || bom) && format != Format::kCsv) return wrong("the options `raw` and `bom` are for CSV");
  HQL_TRY(set_dialect(options, named));
  if (!options.tables.empty() && !options.query.sql.empty()) return wrong("name a `table` or give a query, not both");
  if (has_rows(format) && options.tables.size() + (options.query.sql.empty() ? 0 : 1) != 1)
    return wrong("CSV and JSON hold one `table` or one query; for several tables take the format sql or sqlite");
  if (!has_rows(format) && !options.query.sql.empty())
    return wrong("the rows of a query need the format csv, json or jsonl");
  if (format == Format::kSqlite && !options.tables.empty())
    return wrong("a SQLite file has all tables; take the format sql to choose some");
  return options;
}

base::Result<std::uint64_t> export_text(base::Connection db, const ExportOptions& options, const Supervisor& supervisor,
                                        const TakeText& take) {
  if (has_rows(options.format)) return export_rows(std::move(db), options, supervisor, take);
  HQL_ASSIGN(file, SqliteFile::of(std::move(db), supervisor));
  return write_dump(*file, options.tables, take, options.rows_max);
}

base::Status check_row_count(base::Connection db, std::uint64_t rows_max, const Supervisor& supervisor) {
  if (rows_max == 0) return {};
  HQL_ASSIGN(file, SqliteFile::of(std::move(db), supervisor));
  HQL_TRY(file->each_row("BEGIN"));
  HQL_ASSIGN(names, file->table_names());
  RowCount rows{rows_max};
  for (const auto& name : names)
    HQL_TRY(file->each_row("SELECT 1 FROM " + quoted_name(name[0]) + " NOT INDEXED",
                           [&rows](sqlite3_stmt*) { return rows.add(); }));
  return {};
}

}  // namespace exec::transfer
