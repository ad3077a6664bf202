// Tables out of a SQLite file, one that a client has sent or a copy for it: which there are, and they as SQL text. Nobody else uses the file.
// SQL threads.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "base/result.h"
#include "server/api/sql/sql_watch.h"

namespace http {

struct PlainFile {
  std::string path;
  // Is asked while SQLite works: the schema may have expressions that take hours. True ends each function below with kTimeout.
  std::function<bool()> given_up;
  // Puts a connection to it under the eyes of the watch, for an expression that asks nobody.
  std::function<std::unique_ptr<SqlWatch::Watched>(sqlite3*)> watch;
};

// {"tables": [{"name": "product", "rows": 12}]}. kSql: SQLite cannot read the file.
base::Result<std::string> tables_of_file(const PlainFile& plain);
// What makes the tables with their rows, indexes and triggers. `names`: a JSON list. kArgument: it is none; kNotFound: a table that is not there;
// kTooLarge; kSql.
base::Result<std::string> dump_of_file(const PlainFile& plain, const std::string& names);
// Tables as SQL text, in the file `text_path`: as `.dump` of the sqlite3 shell has it, but a virtual table is made by its own statement and
// filled row by row, so that a database where the schema cannot be written takes it too. `names`: tables and views, with commas
// between them; "": all. kNotFound: one of them is not there. kRefused: SQLite is older than 3.37. kSql, kFull, kIo.
base::Status dump_to_file(const PlainFile& plain, const std::string& names, const std::string& text_path);
// The same database without its free pages, as the new file `new_path`. kSql, kFull.
base::Status vacuum_to_file(const PlainFile& plain, const std::string& new_path);
// kSql: the file is damaged or not complete. Of one whose tables need a function of the application, only the length is checked.
base::Status check_sent_file(const PlainFile& plain);

}  // namespace http
