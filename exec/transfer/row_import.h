// Inserts the rows of a CSV or JSON file into a table, inside the open transaction of a connection. A table that does not exist is created,
// with the types that all its values allow. One thread.
#pragma once

#include <functional>

#include "base/text/text_reader.h"
#include "exec/transfer/options.h"
#include "exec/transfer/report.h"
#include "exec/transfer/supervised.h"

namespace exec::transfer {

// `report` has the format. With a preview in `options` it writes nothing. Errors name the line: kArgument, kTooLarge, kSql.
// `begin_step` is told why the file is read from now on.
base::Status import_rows(Supervised& connection, base::TextReader& text, const ImportOptions& options, Report& report,
                         const std::function<void(const char*)>& begin_step);

}  // namespace exec::transfer
