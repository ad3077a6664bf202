// See sql_router.h.
#include "server/sql/sql_router.h"

#include <algorithm>
#include <atomic>
#include <new>
#include <optional>
#include <utility>

#include "cache/answers.h"
#include "exec/sandbox/sql_outline.h"
#include "exec/submit.h"
#include "node/forward/execution.h"
#include "pages/tx.h"
#include "vfs/activity/served_statement.h"

namespace sql {
namespace {

constexpr std::size_t kReadThreadsMax = 32;
constexpr std::size_t kSlowReadsMax = 96;                   // each holds a thread, a snapshot and 1 MiB of its answer
constexpr std::size_t kScannedMax = std::size_t{64} << 10;  // bytes of SQL: a loop reads them

// Nothing: the leader gets it at once. A write that passes only takes longer: the read-only connection finds it out.
std::optional<exec::Request> decode_likely_read(base::ByteView encoded) {
  if (exec::effect_of(exec::first_sql(encoded, kScannedMax)) == exec::SqlEffect::kWrites) return std::nullopt;
  if (encoded.size() > node::kRequestBytesMax || sqlite3_set_authorizer == nullptr) return std::nullopt;
  auto request = exec::decode_request(encoded);
  if (!request || request->kind == exec::RequestKind::kDump) return std::nullopt;
  std::size_t left = kScannedMax;
  for (const exec::Statement& statement : request->statements) {
    if (exec::effect_of(std::string_view(statement.sql).substr(0, left)) == exec::SqlEffect::kWrites)
      return std::nullopt;
    left -= std::min(left, statement.sql.size());
  }
  return std::move(*request);
}

base::Error read_not_begun() {
  return base::make_error(base::Code::kTimeout,
                          "the deadline passed before the statement was run: other reads keep the threads of this node "
                          "busy; not applied");
}

}  // namespace

// One request that may only read. The first of answer() and take_done() counts.
class SqlRouter::Read final : public base::Waiter {
 public:
  Read(base::Lane& loop, Done done) : loop_(loop), done_(std::move(done)) {}

  // Empty: it has its answer.
  Done take_done() const { return answered_.exchange(true) ? Done() : std::exchange(done_, nullptr); }
  void answer(base::Result<node::ExecuteReply> reply) const {
    if (Done done = take_done())
      loop_.post([done = std::move(done), reply = std::move(reply)]() mutable { done(std::move(reply)); });
  }
  [[nodiscard]] bool gone() const override { return answered_ || (sender.client && sender.client->gone()); }
  void give_up(const base::Error& why) const override {
    if (why.code != base::Code::kTimeout) return answer(why);
    base::Error error = exec::out_of_time(exec::Confined::kForwarded);
    error.message += ", and cannot be interrupted where it is; not applied";
    answer(std::move(error));
  }

  std::string database;
  exec::Request request;
  Sender sender;
  base::Micros deadline = 0;
  base::Micros limit = 0;  // a little earlier, so that the sender still hears the reason
  std::atomic<bool> is_queued{false};

 private:
  base::Lane& loop_;
  mutable Done done_;
  mutable std::atomic<bool> answered_{false};
};

SqlRouter::SqlRouter(node::Node& node, base::Lane& loop, exec::Scratch& scratch)
    : node_(node),
      loop_(loop),
      scratch_(scratch),
      watch_(node),
      threads_({"hql-read", kReadThreadsMax, false, make_session<SqlConnections>, kSlowReadsMax}, node, watch_) {}

bool SqlRouter::run(Sharer user, Work work) {
  auto on_session = [work = std::move(work)](SqlSession& session, const std::string&) {
    auto& connections = static_cast<SqlConnections&>(session);
    work(connections);
    connections.tidy();
    return base::Task();
  };
  return threads_.run("", user, std::move(on_session)).has_value();
}

void SqlRouter::run_fresh(const Context& context, Work work, std::function<void(const base::Error&)> failed) {
  const base::Micros deadline = node_.now() + context.timeout_or(node_.commit_timeout());
  auto then = [this, user = context.sharer, work = std::move(work),
               failed = std::move(failed)](const base::Status& fresh) mutable {
    if (!fresh) return failed(fresh.error());
    if (!run(user, std::move(work))) failed(node_is_stopping());
  };
  if (!context.seen) return exec::when_known(node_, context.database, context.level, deadline, std::move(then));
  // First for what the node knew at its start, in all databases.
  node_.wait_applied({}, deadline, [this, context, deadline, then](const base::Status& applied) mutable {
    if (!applied) return then(applied);
    auto freshen = [this, context, deadline, then = std::move(then)](const base::Status& readable) mutable {
      readable ? exec::when_known(node_, context.database, context.level, deadline, std::move(then)) : then(readable);
    };
    node_.wait_readable(context.database, *context.seen, deadline, std::move(freshen));
  });
}

void SqlRouter::query(const Context& context, exec::Statement source, std::shared_ptr<const base::Waiter> client,
                      const std::function<void(base::Result<base::Bytes>)>& done) {
  if (full(context.sharer))
    return done(base::make_error(base::Code::kBusy, "too many reads wait on this node; try again later"));
  auto work = [context, source = std::move(source), client = std::move(client), done](SqlConnections& connections) {
    const auto connection = connections.open(context.database);
    done(connection ? (*connection)->json_rows(source, context, *client) : connection.error());
  };
  run_fresh(context, std::move(work), done);
}

void SqlRouter::submit(Sender sender, std::string database, base::Bytes request, base::Micros deadline, Done done) {
  if (database.empty()) database = node_.config().filename_db;
  auto decoded = decode_likely_read(request);
  if (!decoded || !pages::valid_database_name(database))
    return send_to_leader(std::move(sender.who), database, std::move(request), deadline, std::move(done));
  const auto read = std::make_shared<Read>(loop_, std::move(done));
  read->database = std::move(database);
  read->request = std::move(*decoded);
  read->sender = std::move(sender);
  read->deadline = deadline;
  read->limit = deadline - (deadline - node_.now()) / 10;
  enlist(read);
  exec::when_known(node_, read->database, vfs::kLinearizable, deadline, [this, read](const base::Status& fresh) {
    fresh ? after_barrier(read) : read->answer(fresh.error());
  });
}

// Loop lane.
void SqlRouter::after_barrier(const Shared& read) {
  const auto id = node_.database_id(read->database);
  if (!id && read->database != node_.config().filename_db) return forward(read);
  const auto shared = node_.shared();
  // A write has used this idempotency key. The executor answers that, and runs nothing.
  if (id && !read->request.once.empty() && shared->table().find({cache::kAnswers, answer_key(*id, read->request)}))
    return forward(read);
  for (const cache::Fence& fence : read->request.fences)
    if (!shared->holds(fence.key, fence.token))
      return read->answer(base::make_error(base::Code::kFenced, "lock \"" + fence.key + "\" is not held with token " +
                                                                    std::to_string(fence.token) +
                                                                    " any more; the request was not applied"));
  if (id) return start(read);
  // Every request creates `filename_db`.
  exec::Request creation;
  creation.statements.push_back({"SELECT 1", {}});
  node_.execute_for(read->sender.who, read->database, encode(creation), read->deadline,
                    [this, read](const base::Result<node::ExecuteReply>& created) {
                      created ? start(read) : read->answer(created.error());
                    });
}

void SqlRouter::start(const Shared& read) {
  if (threads_.full(read->sender.sharer))
    return read->answer(
        base::make_error(base::Code::kBusy, "too many reads wait on this node; not applied; try again later"));
  read->is_queued = true;
  const bool taken = run(read->sender.sharer, [this, read](SqlConnections& connections) {
    try {
      if (read->is_queued.exchange(false)) run_here(read, connections);
    } catch (const std::bad_alloc&) {
      connections.rest();
      read->answer(base::Error{base::Code::kSql, "out of memory", SQLITE_NOMEM});
    }
  });
  if (!taken) read->answer(node_is_stopping());
}

// The leader gets it after all if it writes, or if this node cannot read the database.
void SqlRouter::run_here(const Shared& read, SqlConnections& connections) {
  exec::Statements* const statements = connections.open_for_request(read->database, *read);
  if (statements == nullptr) return forward(read);
  const base::Micros until =
      std::min(read->limit, node_.now() + exec::time_limit(read->request, node_.config().statement_timeout_ms));
  std::optional<SqlWatch::Watched> watched;
  watched.emplace(watch_,
                  SqlWatch::Statement{statements->db(), read->request.statements.front().sql.c_str(), read->database,
                                      read->sender.who.user, read.get(), until, false, &read->sender.who});
  auto answer = statements->read(read->request, until);
  // An early cancel fails the start of the snapshot. The leader would run the request as a new one.
  if (const base::Status allowed = vfs::ServedStatement::current()->may_go_on(); !answer && !allowed)
    answer.emplace(allowed.error());
  const bool was_ended = !watched->end() || watched->was_interrupted() ||
                         (answer && !*answer && answer->error().code == base::Code::kInterrupted);
  watched.reset();  // it uses the connection
  if (was_ended || !answer || sqlite3_get_autocommit(statements->db()) == 0) connections.close_for_request();
  if (!answer) return forward(read);
  if (!*answer) return read->answer(answer->error());
  read->answer(node::ExecuteReply{.body = encode(**answer)});
}

void SqlRouter::forward(const Shared& read) {
  base::Bytes request = encode(read->request);
  if (Done done = read->take_done())
    send_to_leader(read->sender.who, read->database, std::move(request), read->deadline, std::move(done));
}

// A write creates its database; a read never does.
void SqlRouter::send_to_leader(vfs::Client who, const std::string& database, base::Bytes request, base::Micros deadline,
                               Done done) {
  if (database == node_.config().filename_db || !pages::valid_database_name(database) || node_.database_id(database))
    return node_.execute_for(std::move(who), database, std::move(request), deadline, std::move(done));
  const auto kept = std::make_shared<base::Bytes>(std::move(request));  // by the steps, which run one after another
  const auto send_if = [&node = node_, who, database, kept, deadline, done](const base::Result<bool>& may_run) {
    if (!may_run) return done(may_run.error());
    if (*may_run) return node.execute_for(who, database, std::move(*kept), deadline, done);
    done(base::make_error(base::Code::kNotFound,
                          "no database \"" + database + "\"; hql_databases lists them, the first write creates one"));
  };
  node_.find_database(database, vfs::Purpose::kUse, deadline, [this, kept, deadline, send_if](const auto& presence) {
    const base::Result<bool> exists = presence.exists();
    exists && !*exists ? scratch_.would_write(*kept, deadline, send_if) : send_if(exists);
  });
}

void SqlRouter::enlist(const Shared& read) {
  const base::MutexLock lock(mutex_);
  reads_.push_back(read);
  if (!std::exchange(looks_, true)) loop_.post_at(node_.now() + SqlWatch::kLookEvery, [this] { look(); });
}

std::vector<SqlRouter::Shared> SqlRouter::reads() {
  std::vector<Shared> alive;
  const base::MutexLock lock(mutex_);
  for (const auto& each : reads_)
    if (Shared read = each.lock()) alive.push_back(std::move(read));
  reads_.assign(alive.begin(), alive.end());
  return alive;
}

// Loop lane, while there are reads. A node without an HTTP server has nobody else who asks the watch.
void SqlRouter::look() {
  watch_.look();
  for (const Shared& read : reads())
    if (node_.now() > read->limit && read->is_queued.exchange(false)) read->answer(read_not_begun());
  const base::MutexLock lock(mutex_);
  looks_ = !reads_.empty();
  if (looks_) loop_.post_at(node_.now() + SqlWatch::kLookEvery, [this] { look(); });
}

void SqlRouter::asker_gone(std::uint64_t asker) {
  for (const Shared& read : reads())
    if (read->sender.asker == asker) read->answer(base::make_error(base::Code::kInterrupted, "the client has gone"));
}

void SqlRouter::finish() {
  for (const Shared& read : reads()) read->answer(node_is_stopping());
}

}  // namespace sql
