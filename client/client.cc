// See client.h and connection.h.
#include "client/client.h"

#include <algorithm>
#include <set>

#include "base/error_facts.h"
#include "client/exchange.h"
#include "exec/sandbox/sql_outline.h"

namespace client {
namespace {

constexpr base::Micros kIdleMax = 60 * base::kSecond;  // half of what a node allows a remote client
constexpr std::size_t kIdleLocalMax = 64;              // each is a descriptor of the host
constexpr std::size_t kIdleRemoteMax = 16;
constexpr std::uint32_t kKeyedCallMsMax = 1'800'000;  // no answer is kept for more than an hour
constexpr std::uint32_t kKeyOutlivesCallSeconds = 30;

}  // namespace

base::Error Connection::time_out(std::uint64_t id, rpc::Op op) {
  abandon(id, op);
  return with_facts(
      base::make_error(base::Code::kUnknownOutcome, "the node has the request, but did not answer in time"),
      {.unanswered = true});
}

Reply Connection::ask(const rpc::Call& call) {
  const base::Micros deadline = base::now() + call.timeout_ms * base::kMillisecond + kGrace;
  HQL_ASSIGN(id, send(call, deadline));
  auto reply = receive(id, call.op, deadline);
  return reply ? std::move(*reply) : time_out(id, call.op);
}

Reply Client::ask(rpc::Call call, std::uint32_t timeout_ms) {
  CHECK(rpc::operation(call.op).repeat != rpc::Repeat::kReconnected);
  Session session(take_idle());
  Reply reply = Exchange(*this, session, std::move(call), timeout_ms).wait();
  if (session.connection() == nullptr || traits_.transport == Transport::kInProcess) return reply;
  // The node may be on the small side of a partition.
  failed_with(reply, base::Code::kNoQuorum) ? avoid(*session.connection()) : keep_idle(session.connection());
  return reply;
}

rpc::Call Client::execute_call(std::string database, exec::Request& request, std::uint32_t timeout_ms) const {
  rpc::Call call{.op = rpc::Op::kExecute, .text = std::move(database), .timeout_ms = timeout_ms};
  const auto reads = [](const exec::Statement& each) { return exec::effect_of(each.sql) == exec::SqlEffect::kReads; };
  // A lock ends with its node. Only a process of the node's host can then find out whether a fenced write came first.
  const bool may_resend = traits_.fails_over && (request.fences.empty() || traits_.transport == Transport::kSocket);
  if (std::all_of(request.statements.begin(), request.statements.end(), reads)) {
    call.once = rpc::Once::kOnlyReads;
  } else if (may_resend && !request.once.empty()) {
    call.once = rpc::Once::kUsersKey;
  } else if (may_resend && timeout_ms <= kKeyedCallMsMax) {
    call.once = rpc::Once::kClientsKey;
    request.once = std::string(rpc::kClientsKey) + std::to_string(timeout_ms / 1000 + kKeyOutlivesCallSeconds) + " " +
                   base::hex16(base::posix_env().random()) + base::hex16(base::posix_env().random());
  }
  call.request = exec::encode(request);
  return call;
}

SharedConnection Client::take_idle() {
  const base::MutexLock lock(mutex_);
  if (!idle_.empty() && base::now() - idle_.back().since >= kIdleMax) idle_.clear();
  if (idle_.empty()) return nullptr;
  SharedConnection last = std::move(idle_.back().connection);
  idle_.pop_back();
  return last;
}

void Client::keep_idle(SharedConnection connection) {
  const base::MutexLock lock(mutex_);
  if (idle_.size() < (traits_.transport == Transport::kRemote ? kIdleRemoteMax : kIdleLocalMax))
    idle_.push_back({std::move(connection), base::now()});
}

void Client::close_idle() {
  std::vector<Idle> closed;  // outside the mutex
  const base::MutexLock lock(mutex_);
  closed.swap(idle_);
}

// It waits only while the queue of a stalled node is full.
base::Result<SharedConnection> SocketClient::connect(base::Micros deadline) {
  const base::Micros until = std::max(base::now() + traits().grace, traits().fails_over ? deadline : 0);
  HQL_ASSIGN(socket, net::LocalClient::connect(traits().name + "/sock", ms_until(until)));
  return SharedConnection(std::make_shared<SocketConnection>(std::move(socket)));
}

rpc::AskNode socket_asker(const std::string& data_dir, std::uint32_t timeout_ms, base::Micros grace) {
  return [=](const rpc::Call& call) { return SocketClient(data_dir, grace).ask(call, timeout_ms); };
}

base::Result<SharedConnection> Session::connect(Client& client, base::Micros deadline) {
  if (connection_ != nullptr && connection_->probe()) return connection_;
  disconnect();
  HQL_ASSIGN(taken, client.connect(deadline));
  return connection_ = std::move(taken);
}

void Session::disconnect() {
  connection_ = nullptr;
  late_poll_.reset();
  lost_.merge(std::exchange(held_, {}));
}

std::set<std::string>& Session::lost() {
  if (connection_ != nullptr && !connection_->probe()) disconnect();
  return lost_;
}

}  // namespace client
