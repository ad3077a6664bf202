# Import and export of tables and databases, for the HTTP API and the command line.
hql_library(transfer
  SOURCES
    csv_layout.cc csv_records.cc csv_rows.cc csv_text.cc csv_values.cc dump.cc export.cc file_format.cc import.cc json_objects.cc json_rows.cc
    options.cc output.cc report.cc row_import.cc row_writer.cc script_import.cc script_reader.cc sql_literal.cc sqlite_file.cc supervised.cc table.cc
    unistr.cc
  DEPS exec LIBS ${CSV})
