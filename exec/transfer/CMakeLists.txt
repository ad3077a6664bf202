# Import and export of tables and databases, for the HTTP API and the command line.
hql_library(transfer
  SOURCES
    affinity.cc column_habits.cc conversions.cc export.cc file_format.cc gunzip.cc import.cc options.cc output.cc report.cc row_import.cc row_memory.cc row_writer.cc
    sqlite_file.cc supervised.cc table.cc
    csv/csv_dialect.cc csv/csv_file.cc csv/csv_header.cc csv/csv_layout.cc csv/csv_records.cc csv/csv_rows.cc csv/csv_text.cc
    csv/csv_types.cc csv/csv_values.cc
    json/json_key.cc json/json_objects.cc json/json_rows.cc
    sql/dump.cc sql/script_import.cc sql/script_reader.cc sql/sql_literal.cc sql/unistr.cc
  DEPS exec LIBS ${CSV} PkgConfig::ZLIB)
