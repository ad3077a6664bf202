// See query_connections.h.
#include "ext/functions/query_connections.h"

#include <map>
#include <utility>

#include "base/mutex.h"
#include "exec/connection.h"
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

}  // namespace

void watch_query_connections() {
  register_fork({lock_kept_queries, unlock_kept_queries, [] {
                   unlock_kept_queries();
                   return false;
                 }});
}

base::Result<QueryConnection> take_query_connection(const void* caller, const std::string& uri,
                                                    const std::string& level) {
  QueryConnection connection = take_kept(caller);
  std::unique_ptr<exec::Sandbox>& sandbox = connection.sandbox;
  const bool same = sandbox && connection.uri == uri && vfs::set_read_level(sandbox->db(), "local");
  if (same) connection.statistics.follow(sandbox->db());
  // The refresh fails after a fork, a stop of the node, and a drop of the database.
  const bool reused = same && sandbox->refresh_schema();
  if (!reused) {
    sandbox.reset();
    HQL_ASSIGN(db, exec::open_connection(uri, SQLITE_OPEN_READONLY | SQLITE_OPEN_URI));
    sandbox = std::make_unique<exec::Sandbox>(std::move(db), exec::Sandbox::Policy{exec::Confined::kQuery});
    connection.uri = uri;
    connection.statistics = {};
  }
  if (level.empty() || level == "local") return connection;
  HQL_TRY(vfs::set_read_level(sandbox->db(), level));
  // The schema must be as fresh as the rows. A new connection reads it at this level anyway.
  if (reused) HQL_TRY(sandbox->refresh_schema());
  return connection;
}

void keep_query_connection(const void* caller, QueryConnection connection) {
  KeptQueries& kept = kept_queries();
  const base::MutexLock lock(kept.mutex);
  // Whichever is left in `connection` is closed after the mutex is released.
  if (connection.stops == kept.stops) std::swap(kept.by_caller[caller], connection);
}

void close_query_connection(const void* caller) noexcept { take_kept(caller).sandbox.reset(); }

void close_query_connections() {
  std::map<const void*, QueryConnection> all;
  KeptQueries& kept = kept_queries();
  const base::MutexLock lock(kept.mutex);
  ++kept.stops;
  all.swap(kept.by_caller);
}

}  // namespace ext
