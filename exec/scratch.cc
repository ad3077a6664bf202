// See scratch.h.
#include "exec/scratch.h"

#include <utility>

#include "base/os/posix_env.h"
#include "exec/connection.h"
#include "exec/request.h"
#include "exec/statements.h"

namespace exec {
namespace {

// Only CREATE writes to an empty database. `sql` may have several statements.
bool any_creates(const char* sql) { return sqlite3_strlike("%CREATE%", sql, 0) == 0; }

}  // namespace

Scratch::Scratch(base::Lane& loop, base::ThreadLane::FailureHandler on_failure)
    : loop_(loop), on_failure_(std::move(on_failure)) {}

void Scratch::would_write(base::ByteView request, base::Micros deadline, std::function<void(base::Result<bool>)> done) {
  const base::MutexLock lock(mutex_);
  if (stopping_) return;
  if (!lane_) lane_ = base::ThreadLane::start("hql-scratch", on_failure_);
  lane_->post([this, request, deadline, done = std::move(done)]() mutable {
    loop_.post([answer = examine(request, deadline), done = std::move(done)] { done(answer); });
  });
}

void Scratch::stop() {
  std::unique_ptr<base::ThreadLane> lane;
  {
    const base::MutexLock lock(mutex_);
    stopping_ = true;
    lane = std::move(lane_);
  }
  if (lane) lane->stop();
}

base::Result<bool> Scratch::examine(base::ByteView request, base::Micros deadline) {
  HQL_ASSIGN(decoded, decode_request(request));
  if (decoded.kind == RequestKind::kDump) return true;
  HQL_ASSIGN(db, open_connection(":memory:", SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE));
  // Nobody watches this thread, and a long statement can keep the compiler for ever.
  sqlite3_limit(db.get(), SQLITE_LIMIT_SQL_LENGTH, static_cast<int>(kDefinitionMax));
  Statements statements(std::move(db));
  for (const Statement& each : decoded.statements) {
    for (const char* at = each.sql.c_str(); *at != '\0';) {
      if (stopping_) return base::make_error(base::Code::kInterrupted, "the node is stopping; not applied");
      if (base::now() > deadline)
        return base::make_error(base::Code::kTimeout, "the deadline passed before the statement was run; not applied");
      const char* const begin = at;
      const auto writes = statements.compile_next(at);
      if (!writes) return writes.error().sqlite_code == SQLITE_TOOBIG && any_creates(begin);
      if (*writes) return true;
    }
  }
  return false;
}

}  // namespace exec
