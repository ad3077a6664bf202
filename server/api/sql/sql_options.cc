// See sql_options.h.
#include "server/api/sql/sql_options.h"

#include <algorithm>

#include "base/text/ascii.h"
#include "base/text/base64.h"
#include "net/crypto.h"
#include "node/config/config.h"
#include "pages/tx.h"
#include "server/http/auth/caller.h"
#include "server/http/duration.h"

namespace http {
namespace {

base::Result<base::Micros> duration(const Request& request, const std::string& name) {
  if (!request.has(name)) return base::Micros{0};
  const auto parsed = parse_duration(request.parameter(name));
  if (parsed) return *parsed;
  return base::make_error(base::Code::kArgument, name + "=" + request.parameter(name) +
                                                     " is not a valid duration; write it as 300ms, 10s or 1m30s");
}

// It is present, and does not say no.
bool is_on(const Request& request, const std::string& name) {
  const std::string value = base::lower_case(request.parameter(name));
  return request.has(name) && value != "0" && value != "false" && value != "off" && value != "no";
}

// `learner`: this node does not vote; "auto" reads its own data then, as in rqlite.
base::Result<vfs::ReadLevel> level_of(const Request& request, bool learner) {
  const std::string level = base::lower_case(request.parameter("level"));
  HQL_ASSIGN(freshness, duration(request, "freshness"));
  if (request.has("freshness_strict") && !request.has("freshness"))
    return base::make_error(base::Code::kArgument, "freshness_strict requires freshness");
  if (level == "none" || (level == "auto" && learner))
    return freshness > 0 ? vfs::ReadLevel{vfs::ReadLevel::Kind::kBounded, freshness} : vfs::ReadLevel{};
  if (level == "current") return vfs::kCurrent;
  if (level.empty() || level == "weak" || level == "linearizable" || level == "strong" || level == "auto")
    return vfs::kLinearizable;
  return base::make_error(base::Code::kArgument,
                          "level=" + level + " is unknown; use none, current, weak, linearizable, strong or auto");
}

}  // namespace

base::Result<SqlOptions> sql_options(const Request& request, const node::Config& config) {
  SqlOptions options;
  options.database = request.has("db") ? request.parameter("db") : request.path_part;
  if (options.database.empty()) options.database = config.filename_db;
  HQL_TRY(pages::valid_database_name(options.database));
  options.transaction = request.has("transaction");
  options.timings = request.has("timings");
  options.associative = request.has("associative");
  options.blob_array = request.has("blob_array");
  options.raft_index = request.has("raft_index");
  options.pretty = request.has("pretty");
  options.answer_format = format_of_answer(request);
  options.queue = request.has("queue");
  options.foreign_keys = request.has("foreign_keys") ? is_on(request, "foreign_keys") : config.foreign_keys;
  if (request.has("qualify_columns")) options.column_names = exec::ColumnNames::kWithTable;
  HQL_ASSIGN(level, level_of(request, config.learner_only));
  options.level = level;
  HQL_ASSIGN(timeout, duration(request, "timeout"));
  HQL_ASSIGN(for_leader, duration(request, "linearizable_timeout"));
  options.timeout = for_leader > 0 ? for_leader : timeout;
  HQL_ASSIGN(db_timeout, duration(request, "db_timeout"));
  options.db_timeout = db_timeout;
  options.warnings = request.warnings;
  const Caller& caller = *request.caller;
  options.user = caller.user().name;
  options.sharer = caller.sharer();
  options.sees = caller.confined() ? exec::Sees::kDatabase : exec::Sees::kNode;
  options.may_write = caller.may(Permission::kExecute, options.database);
  options.time_max = base::Micros{caller.limits().time_ms} * base::kMillisecond;
  return options;
}

base::Micros wait_for_write(const Request& request, const exec::Request& write, base::Micros standard) {
  return request.has("db_timeout") ? std::max(standard, base::Micros{write.timeout_ms} * base::kMillisecond) : standard;
}

// Two users may choose the same key, and neither sees the other's answer. A digest, so that no user name is too long.
base::Result<std::string> once_of(const Request& request) {
  const auto key = request.headers.find("idempotency-key");
  if (key == request.headers.end()) return std::string();
  if (key->second.empty())
    return base::make_error(base::Code::kArgument, "the header Idempotency-Key is empty; nothing was applied");
  HQL_ASSIGN(digest, net::sha256(base::view_of(request.caller->user().name + '\0' + key->second)));
  return "http " + base::base64(digest);
}

}  // namespace http
