// See proxy_client.h.
#include "cli/proxy/proxy_client.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "base/os/posix_env.h"
#include "net/tls/tls_stream.h"
#include "server/http/reply.h"

namespace cli {
namespace {

constexpr std::string_view kOwnPath = "GET /proxy/";
constexpr std::size_t kFirstMax = std::size_t{8} << 10;     // of a request for ourselves
constexpr std::size_t kUnsentMax = std::size_t{256} << 10;  // above this, the other side is not read
constexpr base::Micros kBeginMax = 120 * base::kSecond;     // as the nodes have it for a connection without a request
constexpr base::Micros kWaitMax = 5 * base::kSecond;        // an election takes less
constexpr base::Micros kDialMax = 2 * base::kSecond;        // a host that has gone does not say so
constexpr base::Micros kEndMax = 2 * base::kSecond;         // for a client to hang up after the last byte

using base::now;

}  // namespace

void ProxyClient::accept(int fd) {
  since_ = now();
  std::unique_ptr<net::TlsStream> tls;
  if (hall_.tls != nullptr) {
    auto made = hall_.tls->accept();
    if (made) tls = std::move(*made);
  }
  const bool as_wanted = (hall_.tls != nullptr) == (tls != nullptr);  // no memory: never plain instead
  client_ = std::make_shared<ProxyStream>(hall_.lane, std::move(tls));
  const auto bytes = [this](base::ByteView of) { from_client(of); };
  const auto sent = [this] {
    if (node_stream_) node_stream_->read(client_->unsent() < kUnsentMax);
    if (state_ == State::kEnding) since_ = now();
  };
  const bool accepted =
      client_->accept(fd, {.bytes = bytes, .sent = sent, .lost = [this](const std::string&) { close(); }});
  if (!accepted || !as_wanted) close();
}

void ProxyClient::from_client(base::ByteView bytes) {
  const auto keep = shared_from_this();
  if (bytes.empty()) {
    // It may end its side and still wait for the answer.
    if (state_ == State::kForwarding) return node_stream_->finish();
    return close();
  }
  if (state_ == State::kEnding) return;
  if (state_ == State::kForwarding) {
    node_stream_->write(bytes);
    if (node_stream_) client_->read(node_stream_->unsent() < kUnsentMax);
    return;
  }
  first_ += base::text_of(bytes);
  if (first_.size() > kUnsentMax) client_->read(false);
  if (state_ == State::kBeginning) judge();
}

// Whether the first request is for the proxy itself.
void ProxyClient::judge() {
  if (net::begins_tls(static_cast<std::byte>(first_.front())))
    return refuse(400, "this proxy speaks http://, and https:// with the nodes; or start it with --cert and --key");
  const std::size_t known = std::min(first_.size(), kOwnPath.size());
  if (std::string_view(first_).substr(0, known) != kOwnPath.substr(0, known)) return choose();
  if (first_.find("\r\n\r\n") == std::string::npos && first_.size() < kFirstMax) return;
  if (first_.starts_with("GET /proxy/status ")) return answer("200 OK", hall_.status());
  refuse(404, "the proxy itself has only GET /proxy/status");
}

void ProxyClient::choose() {
  ProxyNode* const best = hall_.nodes.best();
  if (state_ != State::kWaiting) since_ = now();
  state_ = State::kWaiting;
  if (best == nullptr) return;
  node_ = best;
  ++node_->connections;
  state_ = State::kDialling;
  dialled_at_ = now();
  node_stream_ = hall_.nodes.dial(*best, {.connected = [this] { forward(); },
                                          .bytes = [this](base::ByteView bytes) { from_node(bytes); },
                                          .sent =
                                              [this] {
                                                if (node_stream_) client_->read(node_stream_->unsent() < kUnsentMax);
                                              },
                                          .lost =
                                              [this](const std::string& why) {
                                                const auto keep = shared_from_this();
                                                if (state_ == State::kDialling) return dial_failed(why);
                                                hall_.nodes.doubt(*node_, why);
                                                close();
                                              }});
  if (node_stream_ == nullptr) dial_failed("this machine cannot make a connection");
}

// Nothing was sent, so another node can have it all.
void ProxyClient::dial_failed(const std::string& why) {
  ProxyNode& failed = *node_;
  leave_node();
  state_ = State::kWaiting;
  hall_.nodes.doubt(failed, why);
  choose();
}

void ProxyClient::forward() {
  state_ = State::kForwarding;
  const std::string first = std::exchange(first_, {});
  node_stream_->write(base::view_of(first));
  client_->read(true);
}

void ProxyClient::from_node(base::ByteView bytes) {
  const auto keep = shared_from_this();
  if (bytes.empty()) return end();
  client_->write(bytes);
  if (node_stream_) node_stream_->read(client_->unsent() < kUnsentMax);
}

void ProxyClient::refuse(int status, const std::string& why) {
  const std::string words = status == 503   ? "503 Service Unavailable"
                            : status == 404 ? "404 Not Found"
                                            : "400 Bad Request";
  answer(words, http::error_body(why));
}

void ProxyClient::answer(const std::string& status, const std::string& body) {
  const std::string text =
      "HTTP/1.1 " + status + "\r\nContent-Type: " + http::kJson + "\r\nContent-Length: " + std::to_string(body.size()) +
      (status.starts_with("503") ? "\r\nRetry-After: 1" : "") + "\r\nConnection: close\r\n\r\n" + body;
  client_->write(base::view_of(text));
  end();
}

void ProxyClient::leave_node() {
  if (const auto stream = std::exchange(node_stream_, nullptr)) stream->close();
  if (ProxyNode* const node = std::exchange(node_, nullptr)) --node->connections;
}

void ProxyClient::end() {
  leave_node();
  state_ = State::kEnding;
  since_ = now();
  client_->read(true);
  client_->finish();
}

void ProxyClient::look(base::Micros time) {
  const base::Micros waited = time - since_;
  if (state_ == State::kWaiting) {
    choose();
    if (state_ != State::kWaiting || waited < kWaitMax) return;
    std::string all;
    for (const auto& node : hall_.nodes.all())
      all += (all.empty() ? "" : "; ") + net::to_string(node->address) + ": " + node->trouble;
    return refuse(503, "no node is ready (" + all + "); nothing was applied");
  }
  if (state_ == State::kDialling && time - dialled_at_ > kDialMax) return dial_failed("it cannot be reached in time");
  if (state_ == State::kBeginning && waited > kBeginMax) close();
  if (state_ == State::kEnding && client_->unsent() == 0 && waited > kEndMax) close();
}

void ProxyClient::close() {
  if (std::exchange(state_, State::kClosed) == State::kClosed) return;
  const auto keep = shared_from_this();
  leave_node();
  client_->close();
  hall_.clients.erase(keep);
}

}  // namespace cli
