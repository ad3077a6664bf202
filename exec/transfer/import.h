// Imports a file of any size and format into a database of the cluster, in one transaction (docs/guides/import-export.md). For /db/import,
// /db/load and `hiqlite import`. It writes as a local connection does, on any node. The caller has made sure that the node's data is current.
// SQL threads.
#pragma once

#include <functional>
#include <string>

#include "exec/transfer/options.h"
#include "exec/transfer/report.h"
#include "exec/transfer/supervisor.h"

namespace exec::transfer {

struct Import {
  Place place;
  std::string path;           // of the file; "": it is empty
  std::string spare_path;     // of a file that may be written, which the caller removes
  std::string unpacked_path;  // likewise, for the content of a gzip file
  std::string data_dir;       // of the node, which must have room
  ImportOptions options;
  bool is_sql_or_file = false;  // no rows are expected
  bool replaces_file = false;   // `replace` is the default for a whole SQLite file
  bool is_streamed = false;     // the file came through a pipe or an upload
  std::string default_table;    // for rows, if the options have none
  std::string replace_advice;   // how the caller spells `replace`, and another database
  // Is asked when the format is known. May be empty.
  std::function<base::Status(Format)> allow;
  Answers answers;  // empty without an idempotency key
};

// kUnknownOutcome and kCommitted come from the commit. After any other error nothing has changed, and the message says so. Only a database
// that did not exist may be there now, empty, if the file has more than 16 MiB.
// kArgument, kRefused, kTooLarge, kSql: about the file, with its line. kExists: a SQLite file, and the database has tables.
base::Result<Report> run_import(const Import& request, const Supervisor& supervisor);

}  // namespace exec::transfer
