// See exports.h. An export is first written to a file beside the databases. So an error comes before the first byte, and a slow client keeps no
// snapshot open, which would keep the WAL from being emptied.
#include "server/api/files/exports.h"

#include <map>
#include <optional>
#include <utility>

#include "base/os/posix_env.h"
#include "exec/copy.h"
#include "exec/transfer/export.h"
#include "exec/transfer/sqlite_file.h"
#include "exec/transfer/text_file.h"
#include "server/api/files/gzip.h"
#include "server/api/rqlite/sql_body.h"
#include "server/http/auth/caller.h"
#include "server/http/copy_file.h"
#include "server/http/reply.h"

namespace http {
namespace {

namespace transfer = exec::transfer;

constexpr std::size_t kPart = std::size_t{64} << 10;

const char* type_of(const transfer::ExportOptions& options) {
  switch (options.format) {
    case transfer::Format::kCsv:
      return options.separator == '\t' ? "text/tab-separated-values; charset=utf-8" : "text/csv; charset=utf-8";
    case transfer::Format::kJson:
      return kJson;
    case transfer::Format::kJsonLines:
      return "application/jsonl";
    case transfer::Format::kSql:
      return "application/sql";
    case transfer::Format::kSqlite:
      break;
  }
  return "application/octet-stream";
}

base::Status check_size(const Caller& caller, std::uint64_t size) {
  const std::uint64_t most = caller.limits().bytes;
  if (most == 0 || size <= most) return {};
  return base::make_error(base::Code::kTooLarge, "the copy has " + std::to_string(size) +
                                                     " bytes or more, and user \"" + caller.user().name +
                                                     "\" may have " + std::to_string(most) + " (`bytes`)");
}

// After an error behind its head the answer has no end, so the client sees that it is not whole.
base::Status send_file(const FileCall& call, const std::string& path, const char* type) {
  HQL_ASSIGN(file, base::posix_env().open(path, base::OpenMode::kReadOnly));
  HQL_ASSIGN(whole, file->size());
  HQL_TRY(check_size(*call.request.caller, whole));
  std::optional<Gzip> gzip;
  if (call.request.has("compress")) gzip.emplace();
  std::map<std::string, std::string> headers = {{"Content-Type", gzip ? "application/gzip" : type},
                                                {"X-Content-Type-Options", "nosniff"}};
  if (!gzip) headers["Content-Length"] = std::to_string(whole);
  call.answer->begin(200, headers);
  base::Bytes buffer(kPart);
  for (std::uint64_t offset = 0;;) {
    const auto size = file->read(offset, buffer);
    if (!size) return {};
    const std::string_view part = base::text_of(base::ByteView(buffer).first(*size));
    const auto out = gzip ? gzip->add(part) : base::Result<std::string>(std::string(part));
    if (!out || !call.answer->write(*out)) return {};
    if (part.empty()) break;
    offset += part.size();
  }
  call.answer->end();
  return {};
}

// Where nothing was written yet, `filename_db` is an empty database.
bool is_unwritten(const FileCall& call) {
  return call.place.database == call.node.config().filename_db && !call.place.exists;
}

base::Status write_text(FileCall& call, const transfer::ExportOptions& options, const std::string& path) {
  const transfer::Supervisor supervisor = call.supervisor();
  HQL_ASSIGN(db, is_unwritten(call) ? transfer::open_empty()
                                    : transfer::open_place(call.place, SQLITE_OPEN_READONLY, supervisor));
  transfer::TextFile file(path, call.node.config().data_dir);
  HQL_ASSIGN(rows,
             transfer::export_text(std::move(db), options, supervisor, [&](std::string_view part) -> base::Status {
               HQL_TRY(check_size(*call.request.caller, file.size() + part.size()));
               return file.add(part);
             }));
  call.request.caller->account().add_rows(rows);
  return {};
}

// Refuses a database that is missing, or over the limits of the user, before it is copied.
base::Status check_database(const FileCall& call, const transfer::Supervisor& supervisor) {
  const Caller& caller = *call.request.caller;
  HQL_ASSIGN(db, transfer::open_place(call.place, SQLITE_OPEN_READONLY, supervisor));
  if (caller.limits().bytes != 0 && !call.request.has("vacuum")) {
    HQL_ASSIGN(size,
               exec::number_of(db.get(), "SELECT page_count * page_size FROM pragma_page_count, pragma_page_size"));
    HQL_TRY(check_size(caller, static_cast<std::uint64_t>(size)));
  }
  return transfer::check_row_count(std::move(db), caller.limits().rows, supervisor);
}

base::Status write_database(FileCall& call, const std::string& path) {
  const bool is_empty = is_unwritten(call);
  const transfer::Supervisor supervisor = call.supervisor();
  if (!is_empty) HQL_TRY(check_database(call, supervisor));
  const transfer::Clock clock(supervisor, 0);
  const bool vacuums = is_empty || call.request.has("vacuum");
  const CopyFile copy(call.node.config().data_dir);
  if (!is_empty)
    HQL_TRY(exec::export_file(call.place.database, vacuums ? copy.path() : path, call.place.node,
                              [&clock] { return clock.may_go_on(); }));
  if (!vacuums) return {};
  HQL_ASSIGN(file, transfer::SqliteFile::open(is_empty ? "" : copy.path(), supervisor));
  return file->vacuum_into(path);
}

void answer_with(FileCall& call, transfer::ExportOptions options) {
  options.rows_max = call.request.caller->limits().rows;
  const CopyFile file(call.node.config().data_dir);
  base::Status status = options.format == transfer::Format::kSqlite ? write_database(call, file.path())
                                                                    : write_text(call, options, file.path());
  if (status) status = send_file(call, file.path(), type_of(options));
  if (!status) send_error(*call.answer, status.error());
}

// Empty: the request names a table.
base::Result<exec::Statement> query_of(const Request& request) {
  if (request.body.empty()) return exec::Statement{request.parameter("q"), {}};
  HQL_ASSIGN(statements, statements_of(request, format_of_body(request)));
  if (statements.size() == 1) return std::move(statements[0]);
  return base::make_error(base::Code::kArgument,
                          "an export takes one statement, and the body has " + std::to_string(statements.size()));
}

}  // namespace

void answer_export(FileCall& call) {
  auto query = query_of(call.request);
  if (!query) return send_error(*call.answer, query.error());
  auto options = transfer::export_options(call.request.query, std::move(*query));
  if (!options) return send_error(*call.answer, options.error());
  answer_with(call, std::move(*options));
}

void answer_backup(FileCall& call) {
  // It also takes the names that /db/export has.
  const std::string format = call.request.parameter(call.request.has("fmt") ? "fmt" : "format");
  const std::string tables = call.request.parameter(call.request.has("tables") ? "tables" : "table");
  const auto refuse = [&call](const std::string& why) {
    send_error(*call.answer, base::make_error(base::Code::kArgument, why));
  };
  // "delete" asks for that journal mode, which every copy has.
  if (!format.empty() && format != "sql" && format != "binary" && format != "delete" && format != "sqlite")
    return refuse("fmt=" + format + " is not known; sql is a dump, and without it comes the SQLite file");
  if (!tables.empty() && format != "sql")
    return refuse("a SQLite file has all tables; add fmt=sql to get only " + tables);
  answer_with(call, {format == "sql" ? transfer::Format::kSql : transfer::Format::kSqlite, transfer::names_in(tables)});
}

}  // namespace http
