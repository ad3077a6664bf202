// Runs a SQL script or dump of any size inside the open transaction of a connection. One thread.
#pragma once

#include "base/text/text_reader.h"
#include "exec/transfer/report.h"
#include "exec/transfer/supervised.h"

namespace exec::transfer {

// Errors name the line. kSql: a statement has failed. kRefused: the script is cut off, has a ROLLBACK, or does what the sandbox forbids.
base::Status import_script(Supervised& connection, base::TextReader& text, Report& report);
// Counts the statements, and runs none.
base::Status preview_script(const Supervisor& supervisor, base::TextReader& text, Report& report);

}  // namespace exec::transfer
