// See remote_service.h. A connection has an asker of its own, to which its locks and topics belong.
#include "server/service/remote_service.h"

#include <algorithm>
#include <atomic>
#include <memory>
#include <utility>

#include "base/os/posix_env.h"
#include "net/local/request_stream.h"
#include "server/audit/calls.h"
#include "server/http/auth/caller.h"
#include "server/http/reply.h"
#include "server/http/upgrade.h"
#include "server/sql/sql_router.h"
#include "vfs/read_level.h"

namespace server {
namespace {

using base::Bytes;
using base::Code;
using base::Micros;
using base::Result;
using Next = net::RequestStream::Next;

constexpr std::size_t kPendingMax = 64;             // requests of one connection without an answer
constexpr Micros kIdleMax = 120 * base::kSecond;    // without a lock, a topic and a request
constexpr Micros kRequestMax = 60 * base::kSecond;  // for one request to arrive
// Askers of this process begin with the highest bit (client/in_process.cc), those of the local socket are small numbers.
constexpr std::uint64_t kOfAnotherHost = std::uint64_t{1} << 62;

class RemoteCaller final : public http::Upgraded, public std::enable_shared_from_this<RemoteCaller> {
 public:
  RemoteCaller(const Service& service, const http::Request& login, std::shared_ptr<http::Answer> answer)
      : service_(service), caller_(login.caller), user_(login.user), answer_(std::move(answer)) {
    static std::atomic<std::uint64_t> last{0};
    asker_ = kOfAnotherHost | ++last;
    service_.client = [name = user_] { return vfs::this_process(name); };
    service_.actor = [actor = audit::Actor{caller_->user().name, login.address}] { return actor; };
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
  void take(const Next& next);
  void query(rpc::Call call, const Answered& done);
  void send(std::uint64_t id, Result<Bytes> result);

  Service service_;
  const std::shared_ptr<const http::Caller> caller_;  // shared with the server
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
  const Answered done = [weak = weak_from_this(), id = next.id, with_index = reports_index_](Result<Bytes> result) {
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
  const rpc::Operation& operation = rpc::operation(call->op);
  const auto refuse = [&](const base::Error& why) { audit::audited(service_.audit, service_.actor, *call, done)(why); };
  if (!caller_->may(operation.permission))
    return refuse(base::make_error(Code::kPermission, "user \"" + user_ + "\" needs the permission `" +
                                                          http::to_string(operation.permission) +
                                                          "`; nothing was done"));
  if (operation.callers == rpc::Callers::kSameHost)
    return refuse(
        base::make_error(Code::kRefused, "the operation \"" + std::string(operation.name) +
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
  keeps_ = keeps_ || operation.repeat == rpc::Repeat::kReconnected;
  serve(service_, asker_, next.bytes, done);
}

void RemoteCaller::query(rpc::Call call, const Answered& done) {
  auto request = exec::decode_request(call.request);
  if (!request) return done(request.error());
  if (request->statements.size() != 1) return done(base::make_error(Code::kProtocol, "a query has one statement"));
  const auto level = vfs::parse_read_level(call.key.empty() ? "local" : call.key);
  if (!level) return done(level.error());
  if (call.text.empty()) call.text = service_.node.config().filename_db;
  sql::Context context{
      .database = std::move(call.text), .level = *level, .seen = base::Index(call.number), .user = user_};
  context.timeout = std::max<Micros>(deadline_in(service_.node, call.timeout_ms) - service_.node.now(), 1);
  context.db_timeout = Micros{call.timeout_ms} * base::kMillisecond;
  service_.router.query(context, std::move(request->statements.front()), answer_, done);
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

void accept_remote_client(const Service& service, const http::Request& request, const http::SharedAnswer& answer) {
  if (request.header("upgrade") != http::kServiceProtocol)
    return answer->send_with(
        426, {{"Upgrade", http::kServiceProtocol}, {"Content-Type", http::kJson}},
        http::error_body("this path is for remote clients: SELECT hql_remote('https://...'); it speaks " +
                         std::string(http::kServiceProtocol)));
  if (request.caller->limits() != http::UserLimits{})
    return http::send_error(*answer, 403,
                            "this user has `limits`, which hql_remote() cannot keep; take a user without");
  answer->upgrade(http::kServiceProtocol, std::make_shared<RemoteCaller>(service, request, answer));
}

}  // namespace server
