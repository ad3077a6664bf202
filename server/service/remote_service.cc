// See remote_service.h. A connection has an asker of its own, to which its locks and topics belong.
#include "server/service/remote_service.h"

#include <algorithm>
#include <atomic>
#include <memory>
#include <utility>

#include "base/os/posix_env.h"
#include "exec/json.h"
#include "exec/rows.h"
#include "exec/submit.h"
#include "net/local/request_stream.h"
#include "server/api/sql/sql_router.h"
#include "server/http/auth/caller.h"
#include "server/http/reply.h"
#include "server/http/upgrade.h"
#include "vfs/read_level.h"

namespace server {
namespace {

using base::Bytes;
using base::Code;
using base::Micros;
using base::Result;
using base::Status;
using Next = net::RequestStream::Next;

constexpr std::size_t kPendingMax = 64;                      // requests of one connection without an answer
constexpr std::size_t kRowsSizeMax = std::size_t{32} << 20;  // of one hql_query(), as JSON
constexpr Micros kIdleMax = 120 * base::kSecond;             // without a lock, a topic and a request
constexpr Micros kRequestMax = 60 * base::kSecond;           // for one request to arrive
// Askers of this process begin with the highest bit (ext/functions/caller.cc), those of the local socket are small numbers.
constexpr std::uint64_t kOfAnotherHost = std::uint64_t{1} << 62;

// What a process without the node's files cannot use; "": it can. The names are those of docs/internals/formats.md.
std::string needs_files(rpc::Op op) {
  switch (op) {
    case rpc::Op::kBootstrap:
      return "bootstrap";
    case rpc::Op::kDatabase:
      return "database";
    case rpc::Op::kCreateDatabase:
      return "create database";
    case rpc::Op::kCheckpoint:
    case rpc::Op::kTruncateWal:
      return "checkpoint";
    case rpc::Op::kBeginWrite:
      return "begin write";
    case rpc::Op::kRenewLease:
      return "renew lease";
    case rpc::Op::kNewWal:
      return "new WAL";
    case rpc::Op::kCommit:
      return "commit";
    case rpc::Op::kPart:
      return "part";
    case rpc::Op::kAbortChain:
      return "abort";
    case rpc::Op::kNewOrigin:
      return "new origin";
    case rpc::Op::kEndWrite:
      return "end write";
    case rpc::Op::kExpectWrite:
      return "expect write";
    case rpc::Op::kResumeCommit:
      return "resume commit";
    case rpc::Op::kTakeTurn:
      return "take turn";
    case rpc::Op::kTip:
      return "tip";
    case rpc::Op::kAwaitGroup:
      return "await group";
    case rpc::Op::kJoinGroup:
      return "join group";
    case rpc::Op::kFindCommit:
      return "find commit";
    case rpc::Op::kShareActivity:
      return "share activity";
    case rpc::Op::kNoteSlow:
      return "note slow";
    default:
      return "";
  }
}

// The rows of one statement, as hql_query() shows them, with a line break behind each.
class Rows final : public exec::ResultSink {
 public:
  explicit Rows(sqlite3_stmt* statement) : statement_(statement) {}
  void columns(const std::vector<exec::Column>&) override {}
  bool row(const std::vector<exec::Cell>& cells) override {
    too_large_ = exec::json_size_of(cells) > kRowsSizeMax;
    if (too_large_) return false;
    exec::write_row(text_, statement_);
    text_.end_line();
    too_large_ = text_.size() > kRowsSizeMax;
    return !too_large_;
  }
  void done(const exec::Done&) override {}
  void failed(const std::string&) override {}
  std::string take() { return text_.take(); }
  [[nodiscard]] bool too_large() const { return too_large_; }

 private:
  sqlite3_stmt* const statement_;
  base::JsonText text_;
  bool too_large_ = false;
};

Result<Bytes> read(http::SqlConnections& connections, const rpc::Call& call, const exec::Statement& source,
                   const std::string& user, const http::Answer& client) {
  HQL_ASSIGN(connection, connections.open(call.text));
  connection->serve(user, exec::Sees::kNode);
  connection->begin_turn(client, Micros{call.timeout_ms} * base::kMillisecond);
  const auto run = [&, used = connection]() -> Result<Bytes> {
    HQL_ASSIGN(statement, used->prepare(source.sql));
    if (!statement || sqlite3_stmt_readonly(statement.get()) == 0)
      return base::make_error(Code::kArgument, "hql_query() only reads; write with hql_execute()");
    HQL_TRY(exec::bind_all(statement.get(), source));
    Rows rows(statement.get());
    const Status ran = used->step(statement.get(), rows);
    if (rows.too_large())
      return base::make_error(Code::kTooLarge,
                              "the rows have more than 32 MiB as JSON; read them in parts, with LIMIT and a condition");
    if (!ran) return ran.error();
    return base::copy_of(base::view_of(rows.take()));
  };
  auto result = run();
  connection->end_turn();
  return result;
}

class RemoteCaller final : public http::Upgraded, public std::enable_shared_from_this<RemoteCaller> {
 public:
  RemoteCaller(const Service& service, http::SqlReaders& readers, std::string user,
               std::shared_ptr<http::Answer> answer)
      : service_(service), readers_(readers), user_(std::move(user)), answer_(std::move(answer)) {
    static std::atomic<std::uint64_t> last{0};
    asker_ = kOfAnotherHost | ++last;
    service_.client = [name = user_] { return vfs::this_process(name); };
  }
  ~RemoteCaller() override {
    if (pending_ > 0) service_.router.asker_gone(asker_);
    if (keeps_) service_.node.connection_closed(asker_);
  }

  void receive(std::string_view bytes) override;
  [[nodiscard]] bool has_room() const override { return !ended_ && pending_ < kPendingMax; }
  [[nodiscard]] std::size_t held() const override { return input_.size(); }
  [[nodiscard]] bool at_rest() const override { return pending_ == 0; }
  [[nodiscard]] bool overdue(Micros now) const override {
    if (pending_ > 0) return false;
    return now - heard_at_ > (input_.size() > 0 ? kRequestMax : kIdleMax) && (input_.size() > 0 || !keeps_);
  }

 private:
  using Done = std::function<void(Result<Bytes>)>;
  void take(const Next& next);
  void query(rpc::Call call, const Done& done);
  void send(std::uint64_t id, Result<Bytes> result);

  Service service_;
  http::SqlReaders& readers_;
  const std::string user_;
  const std::shared_ptr<http::Answer> answer_;  // shared with the server
  std::uint64_t asker_ = 0;
  net::RequestStream input_;
  std::atomic<std::size_t> pending_{0};
  Micros heard_at_ = base::posix_env().now();  // when the last request was whole
  bool keeps_ = false;                         // it has asked for a lock or a topic
  bool reports_index_ = false;                 // every reply ends with the index that this node has decided
  bool ended_ = false;
};

void RemoteCaller::receive(std::string_view bytes) {
  input_.add(base::view_of(bytes));
  while (has_room()) {
    const Next next = input_.next();
    if (next.kind == Next::Kind::kMore) break;
    heard_at_ = base::posix_env().now();
    if (next.kind == Next::Kind::kRequest) {
      take(next);
      continue;
    }
    ended_ = true;
    if (next.kind == Next::Kind::kTooLarge) send(next.id, net::too_large(next.size));
    answer_->end();
  }
  input_.tidy();
}

void RemoteCaller::take(const Next& next) {
  ++pending_;
  // The node may answer after the client has gone, and from another lane.
  const Done done = [weak = weak_from_this(), id = next.id, with_index = reports_index_](Result<Bytes> result) {
    const auto self = weak.lock();
    if (!self) return;
    if (result && with_index) {
      const Bytes index = rpc::encode_number(self->service_.node.decided().value);
      result->insert(result->end(), index.begin(), index.end());
    }
    self->send(id, std::move(result));
    --self->pending_;
  };
  auto call = rpc::decode_call(next.bytes);
  if (!call) return done(call.error());
  if (const std::string name = needs_files(call->op); !name.empty())
    return done(
        base::make_error(Code::kRefused, "the operation \"" + name +
                                             "\" needs the files of the node, so only processes of its own host "
                                             "may ask for it; nothing was done"));
  if (call->op == rpc::Op::kReportIndex) {
    reports_index_ = true;
    base::Writer out;
    out.u64(service_.node.boot_nonce() | 1);
    out.u64(service_.node.status().cluster_id);
    return done(out.take());
  }
  if (call->op == rpc::Op::kQuery) return query(std::move(*call), done);
  keeps_ = keeps_ || call->op == rpc::Op::kLock || call->op == rpc::Op::kListen;
  serve(service_, asker_, next.bytes, done);
}

// Waits until this node is as fresh as wanted, without a thread; then a reader runs the statement.
void RemoteCaller::query(rpc::Call call, const Done& done) {
  const auto request = exec::decode_request(call.request);
  if (!request) return done(request.error());
  if (request->statements.size() != 1) return done(base::make_error(Code::kProtocol, "a query has one statement"));
  const auto level = vfs::parse_read_level(call.key.empty() ? "local" : call.key);
  if (!level) return done(level.error());
  if (readers_.full(nullptr))
    return done(base::make_error(Code::kBusy, "too many reads wait on this node; try again later"));
  const Micros deadline = deadline_in(service_.node, call.timeout_ms);
  const base::Index seen(call.number);
  const std::string database = call.text.empty() ? service_.node.config().filename_db : call.text;
  // The node may keep this until its end, and must not be the last to hold a caller.
  const auto run = [weak = weak_from_this(), call = std::move(call), source = request->statements.front(),
                    done](const Status& fresh) {
    const auto self = weak.lock();
    if (!self) return;
    if (!fresh) return done(fresh.error());
    const bool taken = self->readers_.run([self, call, source, done](http::SqlConnections& connections) {
      done(read(connections, call, source, self->user_, *self->answer_));
      connections.tidy();
    });
    if (!taken) done(base::make_error(Code::kStopped, "the node is stopping"));
  };
  service_.node.wait_applied(
      seen, deadline,
      [&node = service_.node, database, seen, level = *level, deadline, run, done](const Status& applied) {
        if (!applied) return done(applied.error());
        node.wait_readable(database, seen, deadline, [&node, database, level, deadline, run](const Status& readable) {
          if (!readable) return run(readable);
          exec::when_known(node, database, level, deadline, run);
        });
      });
}

void RemoteCaller::send(std::uint64_t id, Result<Bytes> result) {
  const net::ReplyFrame frame = net::frame_of(id, std::move(result));
  std::string bytes;  // one piece, because others send at the same time
  bytes.reserve(frame.header.size() + frame.payload.size());
  bytes += base::text_of(frame.header);
  bytes += base::text_of(frame.payload);
  answer_->add(bytes);
}

}  // namespace

void add_remote_routes(http::Routes& routes, const Service& service, http::SqlReaders& readers) {
  routes.add("GET", "/hiqlite",
             [service, &readers](const http::Request& request, const std::shared_ptr<http::Answer>& answer) {
               const auto wanted = request.headers.find("upgrade");
               if (wanted == request.headers.end() || wanted->second != http::kServiceProtocol)
                 return answer->send_with(
                     426, {{"Upgrade", http::kServiceProtocol}, {"Content-Type", http::kJson}},
                     http::error_body("this path is for remote clients: SELECT hql_remote('https://...'); it speaks " +
                                      std::string(http::kServiceProtocol)));
               if (request.caller->limits() != http::UserLimits{})
                 return http::send_error(*answer, 403,
                                         "this user has `limits`, which hql_remote() cannot keep; take a user without");
               const auto line = std::make_shared<RemoteCaller>(service, readers, request.user, answer);
               answer->upgrade(http::kServiceProtocol, line);
             });
}

}  // namespace server
