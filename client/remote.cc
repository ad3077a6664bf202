// See remote.h.
#include "client/remote.h"

#include <nlohmann/json.hpp>

#include "base/text/json.h"
#include "base/version.h"
#include "client/older_node.h"
#include "net/http_response.h"

namespace client {
namespace {

using base::Code;
using base::Micros;
using base::now;
using base::Result;
using rpc::Op;
using Io = net::ClientSocket::Io;

constexpr Micros kDialMax = 3 * base::kSecond;  // for one address; the next one may answer
constexpr Micros kDialMin = base::kSecond;      // also for a call that does not want to wait, such as hql_poll(0)
constexpr std::uint32_t kLogEndMs = 1000;

void raise_to(std::atomic<std::uint64_t>& value, std::uint64_t least) {
  for (std::uint64_t known = value; known < least && !value.compare_exchange_weak(known, least);) continue;
}

std::string url_of(const RemoteSettings& settings, const net::Address& address) {
  return (settings.tls ? "https://" : "http://") + net::to_string(address);
}

base::Error refusal(const net::HttpResponse& response) {
  const std::string status = response.status() != 0 ? std::to_string(response.status()) : "";
  const auto json = base::read_json_or_discard(response.body());
  const std::string reason =
      json.contains("error") && json["error"].is_string() ? json["error"].get<std::string>() : "";
  const std::string said = status + (reason.empty() || status == "401" ? "" : ": " + reason);
  if (status == "401" || status == "403" || status == "429")
    return base::make_error(Code::kAuth, "it refuses the login (" + said +
                                             "); the option \"secret\" is the `secret_api` of the nodes, \"user\" and "
                                             "\"password\" one who may do everything");
  if (status == "503" || status == "502" || status == "504") return base::make_error(Code::kNotStarted, said);
  if (status == "400" && !reason.empty()) return base::make_error(Code::kProtocol, reason);
  return base::make_error(Code::kProtocol, "something else answers there, or a node of an older version" +
                                               (said.empty() ? "" : " (" + said + ")"));
}

// Would stay wrong when it is tried again.
bool lasts(const base::Error& error) {
  return error.code == Code::kAuth || error.code == Code::kProtocol || error.code == Code::kInternal ||
         error.code == Code::kConfig;
}

// The address speaks another protocol behind this request (server/http/upgrade.h).
Result<std::unique_ptr<net::LocalClient>> dial(const RemoteSettings& settings, const net::TlsContext* tls,
                                               const net::Address& address, Micros deadline) {
  HQL_ASSIGN(socket, net::ClientSocket::open_tcp(address, tls, deadline));
  std::string request = "GET /hiqlite HTTP/1.1\r\nHost: " + net::to_string(address) +
                        "\r\nConnection: Upgrade\r\nUpgrade: hiqlite/1\r\nUser-Agent: hiqlite/" HQL_VERSION "\r\n";
  if (!settings.authorization.empty()) request += "Authorization: " + settings.authorization + "\r\n";
  net::HttpResponse response;
  auto read = net::HttpResponse::State::kMore;
  Io state = socket->write_all(base::view_of(request + "\r\n"), deadline);
  // Byte by byte: what follows an answer 101 is not HTTP.
  for (std::array<std::byte, 1> next{}; state == Io::kDone && read == net::HttpResponse::State::kMore;)
    if ((state = socket->read_all(next, deadline)) == Io::kDone) read = response.feed(base::text_of(next));
  if (read == net::HttpResponse::State::kWrong || (response.status() != 0 && response.status() != 101))
    return refusal(response);
  if (state == Io::kLate) return base::make_error(Code::kTimeout, "it did not answer in time");
  if (read != net::HttpResponse::State::kWhole)
    return base::make_error(Code::kIo, "it has closed the connection without an answer");
  return std::make_unique<net::LocalClient>(url_of(settings, address), std::move(socket));
}

}  // namespace

// Learns the log index of every reply, so that no kind of write is left out.
class Remote::NodeConnection final : public SocketConnection {
 public:
  NodeConnection(std::unique_ptr<net::LocalClient> socket, std::size_t address, std::shared_ptr<Node> node,
                 std::shared_ptr<Writes> writes)
      : SocketConnection(std::move(socket)), address_(address), node_(std::move(node)), writes_(std::move(writes)) {}
  [[nodiscard]] std::size_t address() const { return address_; }

  std::optional<Reply> receive(std::uint64_t id, Op op, Micros until) override {
    auto received = SocketConnection::receive(id, op, until);
    if (received && failed_with(*received, Code::kCommitted)) ++writes_->unindexed;
    if (received && failed_with(*received, Code::kTimeout) && (op == Op::kWaitIndex || op == Op::kQuery))
      forget_lost_writes();
    if (!received || !*received) return received;
    base::Bytes& reply = **received;
    std::optional<base::Index> index;
    if (node_->run != 0) {
      if (reply.size() < 8)
        return Reply(base::make_error(Code::kUnknownOutcome, "the reply of the node has no log index"));
      index = base::Index(base::Reader(base::ByteView(reply).last(8)).u64());
      reply.resize(reply.size() - 8);
      raise_to(node_->index, index->value);
    }
    const rpc::Effect effect = rpc::operation(op).effect;
    if ((effect != rpc::Effect::kWrites && effect != rpc::Effect::kWaits) || (op == Op::kPoll && reply.empty()))
      return received;
    // These replies begin with their exact index. Later reads then do not wait for the writes of others.
    if (const base::Index own(op == Op::kExecute || op == Op::kBarrier ? base::Reader(reply).u64() : 0); own)
      index = own;
    if (!index) index = index_of_older_node(*this);
    if (!index) ++writes_->unindexed;
    for (auto* const known : {&node_->index, &writes_->index}) raise_to(*known, index ? index->value : 0);
    return received;
  }

  base::Status catch_up(rpc::Call& read, Micros deadline) override {
    if (const std::uint64_t unindexed = writes_->unindexed; writes_->covered < unindexed) {
      HQL_TRY(ask({.op = Op::kBarrier, .timeout_ms = ms_until(deadline)}));
      raise_to(writes_->covered, unindexed);
    }
    const std::uint64_t index = writes_->index;
    if (read.op == Op::kQuery)
      read.number = index;
    else if (node_->index < index)
      HQL_TRY(ask({.op = Op::kWaitIndex, .number = index, .timeout_ms = ms_until(deadline)}));
    return {};
  }

 private:
  // A forced reconfiguration can lose acknowledged writes. If a quorum says that the log ends before them, no later read waits for them.
  void forget_lost_writes() {
    std::uint64_t index = writes_->index;
    if (node_->index >= index) return;
    const Reply reply = ask({.op = Op::kBarrier, .timeout_ms = kLogEndMs});
    if (const auto end = reply ? rpc::decode_number(*reply) : reply.error(); end && *end < index)
      writes_->index.compare_exchange_strong(index, *end);
  }

  const std::size_t address_;
  const std::shared_ptr<Node> node_;
  const std::shared_ptr<Writes> writes_;
};

Result<std::shared_ptr<net::TlsContext>> tls_of(const RemoteSettings& settings) {
  if (!settings.tls) return std::shared_ptr<net::TlsContext>();
  const auto check = settings.verify ? net::CertificateCheck::kAcceptor : net::CertificateCheck::kNobody;
  return net::TlsContext::make({.certificate = {}, .check = check, .authorities = settings.ca});
}

Result<std::shared_ptr<net::TlsContext>> Remote::tls() {
  const base::MutexLock lock(dial_mutex_);
  if (tls_ != nullptr || !settings_.tls) return tls_;
  HQL_ASSIGN(made, tls_of(settings_));
  tls_ = made;
  return made;
}

Remote::Remote(RemoteSettings settings, const Remote* before)
    : Client({Transport::kRemote, settings.text, true}),
      settings_(std::move(settings)),
      writes_(before != nullptr && before->settings_.text == settings_.text ? before->writes_
                                                                            : std::make_shared<Writes>()) {}

Result<SharedConnection> Remote::greet(std::size_t address, Micros deadline) {
  HQL_ASSIGN(context, tls());
  HQL_ASSIGN(socket, dial(settings_, context.get(), settings_.addresses[address], deadline));
  const Reply reply = socket->call(rpc::encode(rpc::Call{Op::kReportIndex}), ms_until(deadline));
  if (!reply && !is_older_node(reply.error())) return reply.error();
  base::Reader in(reply ? base::ByteView(*reply) : base::ByteView());
  const std::uint64_t run = in.u64();
  const std::uint64_t cluster = in.u64();
  const base::MutexLock lock(dial_mutex_);
  // A cluster that was formed anew, as from a backup, has another log.
  if (const std::uint64_t before = cluster != 0 ? writes_->cluster.exchange(cluster) : 0;
      before != 0 && before != cluster)
    writes_->index = 0;
  if (run == 0 || node_ == nullptr || node_->run != run) {
    node_ = std::make_shared<Node>();
    node_->run = run;
  }
  return SharedConnection(std::make_shared<NodeConnection>(std::move(socket), address, node_, writes_));
}

Result<SharedConnection> Remote::connect(Micros deadline) {
  const std::size_t count = settings_.addresses.size();
  const std::size_t first = first_.load();
  std::string all;
  bool lasting = true;
  Code code = Code::kNotStarted;
  for (std::size_t i = 0; i < count; ++i) {
    const std::size_t at = (first + i) % count;
    const Micros time = std::max(kDialMin, deadline - now());
    auto connection = greet(at, now() + (count == 1 ? time : std::min(time, kDialMax)));
    if (connection) {
      first_ = at;
      return connection;
    }
    all += (all.empty() ? "" : "; ") + url_of(settings_, settings_.addresses[at]) + ": " + connection.error().message;
    lasting = lasting && lasts(connection.error());
    code = connection.error().code;
  }
  return base::make_error(lasting ? code : Code::kNotStarted, "no node can be used: " + all);
}

base::Status Remote::reach() {
  HQL_ASSIGN(connection, connect(now() + settings_.timeout_ms * base::kMillisecond));
  keep_idle(std::move(connection));
  return {};
}

void Remote::avoid(const Connection& connection) {
  std::size_t address = static_cast<const NodeConnection&>(connection).address();
  first_.compare_exchange_strong(address, (address + 1) % settings_.addresses.size());
  close_idle();
}

}  // namespace client
