// Schema: the tables of a database as far as the differ needs them: where their rows are, and which value of a record belongs to which column.
// SQLite itself reads the definitions, from a file that nobody writes meanwhile. Value types; load_schema() opens a connection and blocks.
#pragma once

#include <string>
#include <vector>

#include "base/result.h"
#include "base/value.h"
#include "pages/tx.h"

namespace changes {

struct Column {
  std::string name;
  bool real = false;   // its integers are read as reals
  base::Value absent;  // of rows that were written before ALTER TABLE added the column
};

struct Table {
  std::string name;
  std::string sql;
  pages::PageNo root = 0;
  bool internal = false;        // of SQLite or of a virtual table: its rows are not told
  bool has_rowid = true;        // false: WITHOUT ROWID
  int rowid_column = -1;        // INTEGER PRIMARY KEY, in `columns`
  std::size_t key_size = 0;     // WITHOUT ROWID: so many values at the beginning of a record are the key
  std::vector<Column> columns;  // in the order of the table, without those that are computed when they are read
  std::vector<int> stored;      // which column each value of a record is
};

struct SchemaObject {  // a row of sqlite_schema
  std::string type;    // table, index, view, trigger
  std::string name;
  std::string table;
  std::string sql;
  bool operator==(const SchemaObject&) const = default;
};

struct Schema {
  std::vector<Table> tables;          // that have pages; the first one is sqlite_schema itself
  std::vector<SchemaObject> objects;  // what users have created, by type and name
};

// Reads the schema of a plain SQLite file. Tables that `known` has with the same definition are not examined again. kSql, kIo.
base::Result<Schema> load_schema(const std::string& path, const Schema& known = {});

}  // namespace changes
