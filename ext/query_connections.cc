// See query_connections.h.
#include "ext/query_connections.h"

#include <map>
#include <utility>

#include "base/mutex.h"
#include "exec/statements.h"
#include "ext/lifecycle.h"
#include "vfs/shim.h"

namespace ext {
namespace {

// No call into SQLite is made under the mutex: a fork takes it, and SQLite's mutexes too.
struct KeptQueries {
  base::Mutex mutex;
  std::map<const void*, QueryConnection> by_caller GUARDED_BY(mutex);
  std::uint64_t stops GUARDED_BY(mutex) = 0;
};

KeptQueries& kept_queries() {
  static auto* const kept = new KeptQueries;  // never destroyed (R2)
  return *kept;
}

// A child keeps the table. Its connections fail there with HQL_FORKED, and are replaced.
void lock_kept_queries() NO_THREAD_SAFETY_ANALYSIS { kept_queries().mutex.lock(); }
void unlock_kept_queries() NO_THREAD_SAFETY_ANALYSIS { kept_queries().mutex.unlock(); }

QueryConnection take_kept(const void* caller) {
  KeptQueries& kept = kept_queries();
  const base::MutexLock lock(kept.mutex);
  auto found = kept.by_caller.extract(caller);
  return found ? std::move(found.mapped()) : QueryConnection{nullptr, "", kept.stops};
}

// Reads the schema if it has changed. Fails after a fork, a stop of the node, and a drop of the database.
bool probe_schema(sqlite3* db) { return sqlite3_exec(db, exec::kSchemaProbe, nullptr, nullptr, nullptr) == SQLITE_OK; }

}  // namespace

void watch_query_connections() {
  register_fork({lock_kept_queries, unlock_kept_queries, [] {
                   unlock_kept_queries();
                   return false;
                 }});
}

base::Error query_error(sqlite3* db) {
  base::Error ours = vfs::last_error();
  if (!ours.message.empty()) return ours;
  base::Error error = base::make_error(base::Code::kSql, sqlite3_errmsg(db));
  error.sqlite_code = sqlite3_extended_errcode(db);
  return error;
}

base::Result<QueryConnection> take_query_connection(const void* caller, const std::string& uri,
                                                    const std::string& level) {
  QueryConnection connection = take_kept(caller);
  const bool reused = connection.db && connection.uri == uri && vfs::set_read_level(connection.db.get(), "local") &&
                      probe_schema(connection.db.get());
  if (!reused) connection.db.reset();
  vfs::clear_last_error();
  if (!reused) {
    sqlite3* raw = nullptr;
    const int opened = sqlite3_open_v2(uri.c_str(), &raw, SQLITE_OPEN_READONLY | SQLITE_OPEN_URI, nullptr);
    connection.db.reset(raw);
    connection.uri = uri;
    if (opened != SQLITE_OK) return query_error(raw);
  }
  if (level.empty() || level == "local") return connection;
  HQL_TRY(vfs::set_read_level(connection.db.get(), level));
  // The schema must be as fresh as the rows. A new connection reads it at this level anyway.
  if (reused && !probe_schema(connection.db.get())) return query_error(connection.db.get());
  return connection;
}

void keep_query_connection(const void* caller, QueryConnection connection) {
  KeptQueries& kept = kept_queries();
  const base::MutexLock lock(kept.mutex);
  // Whichever is left in `connection` is closed after the mutex is released.
  if (connection.stops == kept.stops) std::swap(kept.by_caller[caller], connection);
}

void close_query_connection(const void* caller) noexcept { take_kept(caller).db.reset(); }

void close_query_connections() {
  std::map<const void*, QueryConnection> all;
  KeptQueries& kept = kept_queries();
  const base::MutexLock lock(kept.mutex);
  ++kept.stops;
  all.swap(kept.by_caller);
}

}  // namespace ext
