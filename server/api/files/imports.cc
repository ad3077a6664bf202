// See imports.h.
#include "server/api/files/imports.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <utility>
#include <vector>

#include "base/error_facts.h"
#include "base/log.h"
#include "base/text/json.h"
#include "exec/transfer/gunzip.h"
#include "exec/transfer/import.h"
#include "exec/transfer/sqlite_file.h"
#include "server/api/sql/sql_output.h"
#include "server/http/auth/caller.h"
#include "server/http/copy_file.h"
#include "server/http/reply.h"
#include "server/http/upload.h"

namespace http {
namespace {

namespace transfer = exec::transfer;

// JSON Lines for a client that shows how far the import is. One that does not read misses some.
class ProgressLines {
 public:
  explicit ProgressLines(const FileCall& call) : call_(call) {}

  void add(const char* step, std::uint64_t done, std::uint64_t total) {
    constexpr base::Micros kEvery = 200 * base::kMillisecond;
    const base::Micros now = call_.node.now();
    if ((step == step_ && now < next_) || !call_.answer->has_room()) return;
    step_ = step;
    next_ = now + kEvery;
    base::JsonText line;
    line.begin_object()
        .key("step")
        .text(step)
        .key("done")
        .number(done)
        .key("total")
        .number(total)
        .end_object()
        .end_line();
    send(line.take());
  }
  void end(const std::string& line) {
    send(line);
    call_.answer->end();
  }

 private:
  void send(const std::string& line) {
    if (!std::exchange(begun_, true))
      call_.answer->begin(200, {{"Content-Type", "application/jsonl"}, {"X-Content-Type-Options", "nosniff"}});
    call_.answer->add(line);
  }

  const FileCall& call_;
  std::string step_;
  base::Micros next_ = 0;
  bool begun_ = false;
};

base::Status check_media_type(const Request& request) {
  if (!request.header("content-type").starts_with("multipart/") && format_of_body(request) != Format::kMessagePack)
    return {};
  return base::make_error(base::Code::kArgument,
                          "the body must be the file itself, not a form or MessagePack; with curl, use -X POST -T "
                          "FILE; nothing was changed");
}

// "": the body is empty.
base::Result<std::string> path_of_body(const FileCall& call) {
  const auto& upload = call.request.upload;
  return upload && upload->size() > 0 ? upload->finish() : std::string();
}

base::Result<std::vector<std::string>> tables_wanted(const Request& request) {
  if (!request.has("tables")) return std::vector<std::string>();
  if (!request.parameter("tables").starts_with('[')) return transfer::names_in(request.parameter("tables"));
  HQL_ASSIGN(list, base::read_json(request.parameter("tables"), "`tables`"));
  if (!list.is_array() || list.empty() ||
      !std::all_of(list.begin(), list.end(), [](const base::Json& each) { return each.is_string(); }))
    return base::make_error(
        base::Code::kArgument,
        "`tables` must be names with commas, or a JSON list such as [\"product\"]; nothing was changed");
  return list.get<std::vector<std::string>>();
}

base::Result<transfer::Report> import_of(FileCall& call, transfer::Import job, transfer::Supervisor supervisor) {
  const node::Config& config = call.node.config();
  HQL_TRY(check_media_type(call.request));
  if (job.is_sql_or_file && call.request.has("preview"))
    return base::make_error(base::Code::kArgument, "`preview` is a parameter of /db/import; nothing was changed");
  HQL_ASSIGN(options, transfer::import_options(call.request.query));
  // Lines of progress must not be delayed, and they find a closed connection themselves.
  if (options.preview != transfer::Preview::kNo && !supervisor.progress) call.answer->mark_read_only();
  HQL_ASSIGN(tables, tables_wanted(call.request));
  HQL_ASSIGN(once, once_of(call.request));
  HQL_ASSIGN(path, path_of_body(call));
  const CopyFile spare(config.data_dir);
  const CopyFile unpacked(config.data_dir);
  job.place = call.place;
  job.path = path;
  job.is_streamed = true;
  job.spare_path = spare.path();
  job.unpacked_path = unpacked.path();
  job.data_dir = config.data_dir;
  job.options = std::move(options);
  job.options.foreign_keys = call.options.foreign_keys;
  job.options.tables = std::move(tables);
  job.replaces_file = job.is_sql_or_file && config.api_load_replaces && !call.request.has("replace");
  job.replace_advice = "?replace to put the file in their place, or name another database with ?db=";
  // The database exists when these are called.
  const auto key = [&] {
    return std::to_string(call.node.database_id(call.place.database).value_or(base::DatabaseId()).value) + " " + once;
  };
  if (!once.empty()) {
    job.answers.find = [&] { return call.answers.find(key()); };
    job.answers.keep = [&](sqlite3* db, base::Bytes answer) { return call.answers.keep(db, key(), std::move(answer)); };
  }
  // A dump ends with its indexes, and a small script may work on large tables. So no default fits the time of a statement.
  const bool is_trusted = call.request.caller->owns();
  if (is_trusted && supervisor.each_is_default && call.options.timeout == 0 && !config.given("statement_timeout_ms"))
    supervisor.each = {};
  supervisor.may_keep_lock = is_trusted || supervisor.all.time > 0;
  return transfer::run_import(job, supervisor);
}

base::Result<std::string> tables_of_body(FileCall& call) {
  HQL_ASSIGN(body, path_of_body(call));
  const transfer::Supervisor supervisor = call.supervisor();
  const std::string& data_dir = call.node.config().data_dir;
  const CopyFile unpacked(data_dir);
  HQL_ASSIGN(path, transfer::gunzip(body, {unpacked.path(), data_dir}, transfer::Preview::kNo, supervisor));
  HQL_ASSIGN(file, transfer::SqliteFile::open(path, supervisor));
  HQL_TRY(file->check());
  return file->tables();
}

void list_tables(FileCall& call) {
  call.answer->mark_read_only();
  const auto tables = tables_of_body(call);
  return tables ? call.answer->send(200, kJson, *tables) : send_error(*call.answer, tables.error());
}

}  // namespace

void answer_import(FileCall& call) {
  transfer::Import job;
  job.allow = [&call](transfer::Format format) -> base::Status {
    const Caller& caller = *call.request.caller;
    if (caller.may(Permission::kLoad, call.place.database) || transfer::has_rows(format)) return {};
    return base::make_error(base::Code::kPermission,
                            "user \"" + caller.user().name + "\" needs the permission `load` for SQL and SQLite files");
  };
  transfer::Supervisor supervisor = call.supervisor();
  ProgressLines progress(call);
  if (call.request.has("progress"))
    supervisor.progress = [&progress](const char* step, std::uint64_t done, std::uint64_t total) {
      progress.add(step, done, total);
    };
  const auto report = import_of(call, std::move(job), std::move(supervisor));
  if (!report) call.answer->note_failure(report.error().code);
  if (call.request.has("progress"))
    return progress.end(report ? transfer::json_of(*report) + "\n" : error_body(base::to_string(report.error())));
  if (!report) return send_error(*call.answer, report.error());
  SqlOutput output(call.answer, call.options.pretty ? Layout::kPretty : Layout::kCompact, SqlOutput::Flow::kNever);
  output.raw(transfer::json_of(*report)).end_line();
  output.end();
}

void answer_load(FileCall& call) {
  if (call.request.has("tables") && call.request.parameter("tables").empty()) return list_tables(call);
  const base::Micros began = call.node.now();
  transfer::Import job;
  job.is_sql_or_file = true;
  bool is_text = false;
  job.allow = [&](transfer::Format format) {
    is_text = format != transfer::Format::kSqlite;
    return base::ok();
  };
  const auto report = import_of(call, std::move(job), call.supervisor());
  if (!report) call.answer->note_failure(report.error().code);
  // Of chosen tables, a statement can fail too; one of the file itself has no line.
  const bool has_failed =
      !report && report.error().code == base::Code::kSql && (is_text || base::facts_of(report.error()).line != 0);
  if (!report && !has_failed) return send_error(*call.answer, report.error());
  SqlOutput output(call.answer, call.options.pretty ? Layout::kPretty : Layout::kCompact, SqlOutput::Flow::kNever);
  output.begin_object().key("results").begin_array();
  if (has_failed) output.begin_object().key("error").text(base::to_string(report.error())).end_object();
  if (report && report->rows) {
    output.begin_object();
    if (report->last_rowid != 0) output.key("last_insert_id").number(report->last_rowid);
    if (*report->rows != 0) output.key("rows_affected").number(*report->rows);
    output.end_object();
  }
  output.end_array();
  std::vector<std::string> warnings = report ? report->warnings.texts() : std::vector<std::string>();
  // Scripts for rqlite compare the answer to a whole file with {"results":[]}.
  if (report && !report->rows)
    for (const std::string& warning : std::exchange(warnings, {}))
      base::log_warn("import into " + call.place.database + ": " + warning);
  warnings.insert(warnings.begin(), call.options.warnings.begin(), call.options.warnings.end());
  if (!warnings.empty()) {
    output.key("warnings").begin_array();
    for (const std::string& warning : warnings) output.text(warning);
    output.end_array();
  }
  if (call.options.timings)
    output.key("time").real(static_cast<double>(call.node.now() - began) / static_cast<double>(base::kSecond));
  if (call.options.raft_index) output.key("raft_index").number(call.node.applied().value);
  output.end_object();
  output.end();
}

}  // namespace http
