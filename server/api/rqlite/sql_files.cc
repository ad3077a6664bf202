// See sql_files.h. A copy is first written to a file beside the databases: the client may be slow, and a database that is being read cannot
// empty its WAL.
#include "server/api/rqlite/sql_files.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "base/log.h"
#include "base/os/posix_env.h"
#include "base/os/spare_room.h"
#include "exec/copy.h"
#include "exec/request.h"
#include "exec/submit.h"
#include "server/api/rqlite/gzip.h"
#include "server/api/rqlite/sql_results.h"
#include "server/http/auth/caller.h"
#include "server/http/reply.h"
#include "server/http/upload.h"

namespace http {
namespace {

constexpr std::size_t kPart = std::size_t{64} << 10;
constexpr std::string_view kGzipFile = "\x1f\x8b";
constexpr std::uint64_t kCopiesOfImport = 3;  // on the disk at one time: in the log, the -wal and the database

// Data is lost by it, so `replace=false` must not count.
bool replaces(const Request& request) {
  const std::string value = request.parameter("replace");
  return request.has("replace") && (value.empty() || value == "true" || value == "1");
}

const char* type_of_copy(const Request& request) {
  if (request.has("compress")) return "application/gzip";
  return request.parameter("fmt") == "sql" ? "application/sql" : "application/octet-stream";
}

void send_file(const Request& request, Answer& answer, const std::string& path) {
  const Caller& caller = *request.caller;
  auto file = base::posix_env().open(path, base::OpenMode::kReadOnly);
  if (!file) return send_error(answer, file.error());
  const auto whole = (*file)->size();
  if (!whole) return send_error(answer, whole.error());
  if (const std::uint64_t most = caller.limits().bytes; most != 0 && *whole > most)
    return send_error(answer, 413,
                      "the copy has " + std::to_string(*whole) + " bytes, and user \"" + caller.user().name +
                          "\" may have " + std::to_string(most) + " (`bytes`)");
  std::optional<Gzip> gzip;
  if (request.has("compress")) gzip.emplace();
  base::Bytes buffer(kPart);
  answer.begin(200, {{"Content-Type", type_of_copy(request)}});
  // After an error the answer has no end, so the client sees that it is not whole.
  for (std::uint64_t offset = 0;;) {
    const auto size = (*file)->read(offset, buffer);
    if (!size) return;
    const std::string_view part = base::text_of(base::ByteView(buffer).first(*size));
    const auto out = gzip ? gzip->add(part) : base::Result<std::string>(std::string(part));
    if (!out || !answer.write(*out)) return;
    if (part.empty()) return answer.end();
    offset += part.size();
  }
}

}  // namespace

SqlFiles::SqlFiles(node::Node& node, exec::Scratch& scratch, SqlReaders& readers, SqlWatch& watch)
    : node_(node), scratch_(scratch), readers_(readers), watch_(watch) {
  CopyFile::remove_all(node.config().data_dir);
}

void SqlFiles::add_routes(Routes& routes) {
  const auto add = [&](const char* method, const char* path, Step then) {
    const Handler handler = [this, then](Request request, std::shared_ptr<Answer> answer) {
      begin(std::move(request), std::move(answer), then);
    };
    routes.add(method, path, handler, Access::kAsks);
  };
  add("GET", "/db/backup", &SqlFiles::backup);
  add("POST", "/db/load", &SqlFiles::load);
  add("POST", "/boot", &SqlFiles::load);  // rqlite's name for a file that a new cluster begins with
  routes.upload_for = [this](const Request& head, std::uint64_t announced, base::Task on_room) {
    return upload_for(head, announced, std::move(on_room));
  };
}

bool SqlFiles::take(const std::string& action, const Request& request, const std::shared_ptr<Answer>& answer) {
  if (action == "backup" && request.method == "GET") {
    begin(request, answer, &SqlFiles::backup);
    return true;
  }
  if (action != "load" || request.method != "POST") return false;
  begin(request, answer, &SqlFiles::load);
  return true;
}

void SqlFiles::begin(Request request, std::shared_ptr<Answer> answer, Step then) {
  auto options = sql_options(request, node_.config().learner_only);
  if (!options) return send_error(*answer, 400, options.error().message);
  const auto call = std::make_shared<Call>();
  call->options = std::move(*options);
  call->database = database_of(call->options);
  const Permission needed = then == &SqlFiles::load ? Permission::kLoad : Permission::kBackup;
  if (const auto refusal = admit(request, needed, call->database, 1)) return send_refusal(*answer, *refusal);
  call->request = std::move(request);
  call->answer = std::move(answer);
  const auto run = [this, call, then] {
    if (!readers_.run([this, call, then](SqlConnections&) { (this->*then)(call); }, call->request.caller->sharer()))
      send_error(*call->answer, 503, kStopping);
  };
  if (!call->options.age_max || call->request.has("noleader") || then == &SqlFiles::load) return run();
  const base::Micros timeout = call->options.timeout > 0 ? call->options.timeout : node_.commit_timeout();
  node_.freshen(*call->options.age_max, node_.now() + timeout, [call, run](const base::Status& fresh) {
    if (fresh) return run();
    send_error(*call->answer, 503, base::to_string(fresh.error()) + "; with level=none this node gives what it has");
  });
}

const std::string& SqlFiles::database_of(const SqlOptions& options) const {
  return options.database.empty() ? node_.config().filename_db : options.database;
}

PlainFile SqlFiles::plain_file(const Call& call, const std::string& path) const {
  base::Micros end = INT64_MAX;
  for (const base::Micros limit :
       {call.options.db_timeout, base::Micros{call.request.caller->limits().time_ms} * base::kMillisecond})
    if (limit > 0) end = std::min(end, node_.now() + limit);
  const auto watch = [this, end, &call](sqlite3* db) {
    return std::make_unique<SqlWatch::Watched>(
        watch_, SqlWatch::Statement{db, "(an expression in the schema of a file)", call.database,
                                    call.request.caller->user().name, call.answer.get(), end});
  };
  return {path, [this, end, answer = call.answer] { return answer->gone() || node_.now() > end; }, watch};
}

void SqlFiles::backup(const Shared& call) {
  const auto copy = make_copy(*call);
  if (!copy) return send_error(*call->answer, copy.error());
  send_file(call->request, *call->answer, (*copy)->path());
}

base::Result<std::unique_ptr<CopyFile>> SqlFiles::make_copy(const Call& call) {
  const std::string format = call.request.parameter("fmt");
  const std::string tables = call.request.parameter("tables");
  // "delete" asks for that journal mode, which every copy has.
  if (!format.empty() && format != "sql" && format != "binary" && format != "delete")
    return base::make_error(base::Code::kArgument,
                            "fmt=" + format + " is not known; sql is a dump, and without it comes the SQLite file");
  if (!tables.empty() && format != "sql")
    return base::make_error(base::Code::kArgument, "a SQLite file has all tables; add fmt=sql to get only " + tables);
  auto file = std::make_unique<CopyFile>(node_.config().data_dir);
  if (const auto pages = exec::export_file(call.database, file->path(), node_.config().node_id); !pages)
    return pages.error();
  if (format != "sql" && !call.request.has("vacuum")) return file;
  auto made = std::make_unique<CopyFile>(node_.config().data_dir);
  const PlainFile plain = plain_file(call, file->path());
  HQL_TRY(format == "sql" ? dump_to_file(plain, tables, made->path()) : vacuum_to_file(plain, made->path()));
  return made;
}

// Only who may load gets room on the disk. The others are refused by begin(), or for the size of their body.
std::shared_ptr<Upload> SqlFiles::upload_for(const Request& head, std::uint64_t announced, base::Task on_room) {
  const bool loads = head.path == "/boot" || (head.path.starts_with("/db/") && head.path.ends_with("/load"));
  if (!loads || head.method != "POST") return nullptr;
  const auto options = sql_options(head, node_.config().learner_only);
  if (!options || !head.caller->may(Permission::kLoad, database_of(*options))) return nullptr;
  if (!uploads_)
    uploads_ = base::ThreadLane::start(
        "hql-upload", [](const std::string& what) { base::log_error("http: an upload has failed: " + what); });
  return std::make_shared<Upload>(
      uploads_, Upload::Options{node_.config().data_dir, announced, node_.config().http_body_max, std::move(on_room)});
}

void SqlFiles::load(const Shared& call) {
  const auto& upload = call->request.upload;
  if (!upload || upload->size() == 0) return load_text(call);
  const auto path = upload->finish();
  if (!path) return send_error(*call->answer, path.error());
  if (const auto sound = check_sent_file(plain_file(*call, *path)); !sound)
    return send_error(*call->answer, sound.error());
  if (call->answer->gone()) return;  // it may have heard that nothing is applied
  if (call->request.has("tables")) return load_tables(call, *path);
  if (const auto loaded = load_file(*call, *path); !loaded) return send_error(*call->answer, loaded.error());
  SqlOutput output(call->answer, call->options.pretty ? Layout::kPretty : Layout::kCompact, SqlOutput::Flow::kNever);
  SqlResults(output, call->options).end(node_.applied(), 0);
}

base::Status SqlFiles::load_file(const Call& call, const std::string& path) {
  HQL_TRY(
      base::SpareRoom(base::posix_env(), node_.config().data_dir).want(kCopiesOfImport * call.request.upload->size()));
  if (replaces(call.request) && call.request.headers.count("idempotency-key") != 0)
    return base::make_error(
        base::Code::kArgument,
        "Idempotency-Key cannot make `replace` safe to repeat; send it without, and only once; nothing was changed");
  const auto tables = replaces(call.request) ? exec::OldTables::kReplace : exec::OldTables::kRefuse;
  const auto pages = exec::import_file(path, call.database, node_.config().node_id, tables);
  if (pages) return {};
  if (pages.error().code != base::Code::kExists) return pages.error();
  return base::make_error(base::Code::kExists, "the database \"" + call.database +
                                                   "\" already has tables; nothing was changed; add ?replace to put "
                                                   "the file in their place, or name another database with ?db=");
}

void SqlFiles::load_tables(const Shared& call, const std::string& path) {
  const std::string wanted = call->request.parameter("tables");
  if (wanted.empty()) {
    const auto tables = tables_of_file(plain_file(*call, path));
    return tables ? call->answer->send(200, kJson, *tables) : send_error(*call->answer, tables.error());
  }
  auto text = dump_of_file(plain_file(*call, path), wanted);
  if (!text) return send_error(*call->answer, text.error());
  call->request.body = std::move(*text);
  load_text(call);
}

void SqlFiles::load_text(const Shared& call) {
  if (call->answer->gone()) return;  // as in load()
  if (call->request.body.starts_with(kGzipFile))
    return send_error(*call->answer, 400,
                      "the body is compressed; send what `gunzip` makes of it; nothing was changed");
  if (replaces(call->request))
    return send_error(*call->answer, 400,
                      "`replace` needs a whole SQLite file, not SQL text or `tables`; nothing was changed");
  const auto once = once_of(call->request);
  if (!once) return send_error(*call->answer, once.error());
  exec::Request request;
  request.once = *once;
  request.kind = exec::RequestKind::kDump;
  request.own_database = call->request.caller->confined();
  request.statements.push_back({std::move(call->request.body), {}});
  const base::Micros timeout = std::max(call->options.timeout, node_.commit_timeout());
  request.timeout_ms = static_cast<std::uint32_t>(timeout / base::kMillisecond);
  exec::submit(node_, scratch_, call->database, exec::encode(request), node_.now() + timeout,
               [call](const base::Result<node::ExecuteReply>& reply) {
                 if (!reply && reply.error().code != base::Code::kSql) return send_error(*call->answer, reply.error());
                 SqlOutput output(call->answer, call->options.pretty ? Layout::kPretty : Layout::kCompact,
                                  SqlOutput::Flow::kNever);
                 SqlResults results(output, call->options);
                 const auto answer = reply ? exec::decode_answer(reply->body) : reply.error();
                 if (answer)
                   results.done({.rows_changed = answer->rows_changed, .last_rowid = answer->last_rowid});
                 else
                   results.failed(base::to_string(answer.error()));
                 results.end(reply ? reply->committed.index : base::Index(), 0);
               });
}

}  // namespace http
