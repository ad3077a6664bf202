// See sql_router.h.
#include "server/api/sql/sql_router.h"

#include <algorithm>
#include <atomic>
#include <new>
#include <optional>
#include <utility>

#include "cache/answers.h"
#include "exec/connection.h"
#include "exec/sandbox/sql_outline.h"
#include "exec/statements.h"
#include "exec/submit.h"
#include "node/forward/execution.h"
#include "pages/tx.h"
#include "vfs/activity/served_statement.h"

namespace http {
namespace {

constexpr std::size_t kReadThreadsMax = 32;
constexpr std::size_t kScannedMax = std::size_t{64} << 10;  // bytes of SQL: a loop reads them

// Nothing: the leader gets it at once. A write that passes only takes longer: the read-only connection finds it out.
std::optional<exec::Request> decode_likely_read(base::ByteView encoded) {
  if (!exec::may_only_read(exec::first_sql(encoded, kScannedMax))) return std::nullopt;
  if (encoded.size() > node::kRequestBytesMax || sqlite3_set_authorizer == nullptr) return std::nullopt;
  auto request = exec::decode_request(encoded);
  if (!request || request->kind == exec::RequestKind::kDump) return std::nullopt;
  std::size_t left = kScannedMax;
  for (const exec::Statement& statement : request->statements) {
    if (!exec::may_only_read(std::string_view(statement.sql).substr(0, left))) return std::nullopt;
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
class SqlRouter::Read final : public Waiter {
 public:
  Read(base::Lane& loop, Done done) : loop_(loop), done_(std::move(done)) {}

  // Empty: it has its answer.
  Done take_done() const { return answered_.exchange(true) ? Done() : std::exchange(done_, nullptr); }
  void answer(base::Result<node::ExecuteReply> reply) const {
    if (Done done = take_done())
      loop_.post([done = std::move(done), reply = std::move(reply)]() mutable { done(std::move(reply)); });
  }
  [[nodiscard]] bool gone() const override { return answered_ || (sender.client && sender.client->gone()); }
  void give_up(int /*status*/, const std::string& why) const override {
    const std::string cancelled = base::to_string(base::make_error(base::Code::kInterrupted, ""));
    if (why.starts_with(cancelled))
      return answer(base::make_error(base::Code::kInterrupted, why.substr(cancelled.size())));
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

// The read-only connection of one thread, to the database of its last request.
class SqlRouter::Session final : public SqlSession {
 public:
  explicit Session(SqlSite site) : site_(site) {}

  // Nothing: the leader must run it, because it writes, or because this node cannot read the database.
  std::optional<base::Result<exec::Answer>> run(const Read& read) {
    read_ = &read;
    if (!open(read.database)) return std::nullopt;
    const base::Micros until = std::min(
        read.limit, site_.node.now() + exec::time_limit(read.request, site_.node.config().statement_timeout_ms));
    std::optional<SqlWatch::Watched> watched;
    watched.emplace(site_.watch,
                    SqlWatch::Statement{statements_->db(), read.request.statements.front().sql.c_str(), read.database,
                                        read.sender.who.user, &read, until, false, &read.sender.who});
    auto answer = statements_->read(read.request, until);
    // An early cancel fails the start of the snapshot. The leader would run the request as a new one.
    if (const base::Status allowed = vfs::ServedStatement::current()->may_go_on(); !answer && !allowed)
      answer.emplace(allowed.error());
    const bool was_ended = !watched->end() || watched->was_interrupted() ||
                           (answer && !*answer && answer->error().code == base::Code::kInterrupted);
    watched.reset();  // it uses the connection
    if (was_ended || !answer || sqlite3_get_autocommit(statements_->db()) == 0) rest();
    return answer;
  }
  void rest() override {
    statements_.reset();
    read_ = nullptr;
  }

 private:
  bool open(const std::string& database) {
    const auto id = site_.node.database_id(database);
    if (!id || id != id_ || base::sqlite_is_gone()) statements_.reset();
    if (statements_) return true;
    auto db = exec::open_connection(exec::uri_of(database, site_.node.config().node_id) + "&mode=ro",
                                    SQLITE_OPEN_READONLY | SQLITE_OPEN_URI | SQLITE_OPEN_NOMUTEX);
    if (!db) return false;
    id_ = id;
    statements_ = std::make_unique<exec::Statements>(std::move(*db), [this]() -> base::Status {
      if (site_.stopping) return node_is_stopping();
      return read_->gone() ? base::make_error(base::Code::kInterrupted, "the client has gone") : base::ok();
    });
    if (statements_->broken()) statements_.reset();
    return statements_ != nullptr;
  }

  const SqlSite site_;
  const Read* read_ = nullptr;  // valid inside run()
  std::optional<base::DatabaseId> id_;
  std::unique_ptr<exec::Statements> statements_;
};

SqlRouter::SqlRouter(node::Node& node, base::Lane& loop, exec::Scratch& scratch, SqlWatch& watch)
    : node_(node),
      loop_(loop),
      scratch_(scratch),
      watch_(watch),
      threads_({"hql-read", kReadThreadsMax, false, make_session<Session>}, node, watch) {}

void SqlRouter::submit(Sender sender, std::string database, base::Bytes request, base::Micros deadline, Done done) {
  if (database.empty()) database = node_.config().filename_db;
  auto decoded = decode_likely_read(request);
  if (!decoded || !pages::valid_database_name(database))
    return exec::submit(node_, scratch_, std::move(sender.who), std::move(database), std::move(request), deadline,
                        std::move(done));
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
  const auto run = [this, read](SqlSession& session) {
    if (!read->is_queued.exchange(false)) return;
    const auto answer = static_cast<Session&>(session).run(*read);
    if (!answer) return forward(read);
    if (!*answer) return read->answer(answer->error());
    node::ExecuteReply reply;
    reply.body = encode(**answer);
    read->answer(std::move(reply));
  };
  read->is_queued = true;
  const base::Status taken = threads_.run("", read->sender.sharer, [run, read](SqlSession& session, const auto&) {
    try {
      run(session);
    } catch (const std::bad_alloc&) {
      session.rest();
      read->answer(base::Error{base::Code::kSql, "out of memory", SQLITE_NOMEM});
    }
    return base::Task();
  });
  if (!taken) read->answer(taken.error());
}

void SqlRouter::forward(const Shared& read) {
  base::Bytes request = encode(read->request);
  if (Done done = read->take_done())
    exec::submit(node_, scratch_, read->sender.who, read->database, std::move(request), read->deadline,
                 std::move(done));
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

}  // namespace http
