// See proxy_nodes.h.
#include "cli/proxy/proxy_nodes.h"

#include <cstring>
#include <utility>

#include "base/os/posix_env.h"

namespace cli {
namespace {

constexpr base::Micros kAnswerMax = 2 * base::kSecond;

using base::now;

}  // namespace

// A name look-up on one of libuv's threads. It cannot be cancelled.
struct ProxyNodes::Lookup {
  uv_getaddrinfo_t request{};
  std::weak_ptr<ProxyNodes*> nodes;
  ProxyNode* node = nullptr;
};

ProxyNodes::ProxyNodes(net::LoopLane& lane, const std::vector<net::Address>& addresses,
                       std::shared_ptr<net::TlsContext> tls, ProxyChoice choice, std::function<void()> changed)
    : lane_(lane), tls_(std::move(tls)), choice_(choice), changed_(std::move(changed)) {
  for (const net::Address& address : addresses) {
    nodes_.push_back(std::make_unique<ProxyNode>());
    nodes_.back()->address = address;
  }
}

void ProxyNodes::ask_all() {
  for (const auto& node : nodes_) ask(*node);
}

void ProxyNodes::ask(ProxyNode& node) {
  if (node.line == nullptr) return look_up(node);
  if (node.asked_at == 0) return send_question(node);
  if (now() - node.asked_at > kAnswerMax) set_trouble(node, "it does not answer");
}

void ProxyNodes::connect(ProxyNode& node) {
  node.asked_at = now();
  node.line = dial(node, {.connected = [this, &node] { send_question(node); },
                          .bytes = [this, &node](base::ByteView bytes) { take_answer(node, bytes); },
                          .lost = [this, &node](const std::string& why) { set_trouble(node, why); }});
  if (node.line == nullptr) set_trouble(node, "this machine cannot make a connection");
}

// Every time, because a name may mean another address after a node has moved.
void ProxyNodes::look_up(ProxyNode& node) {
  if (const auto numeric = net::numeric_address(node.address)) {
    node.found = numeric;
    return connect(node);
  }
  if (std::exchange(node.looking, true)) return;
  auto lookup = std::make_unique<Lookup>();
  lookup->request.data = lookup.get();
  lookup->nodes = alive_;
  lookup->node = &node;
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  const auto done = [](uv_getaddrinfo_t* request, int status, addrinfo* list) {
    const std::unique_ptr<Lookup> ended(static_cast<Lookup*>(request->data));
    const auto nodes = ended->nodes.lock();
    if (nodes && !(*nodes)->stopped_) (*nodes)->looked_up(*ended->node, status, list);
    uv_freeaddrinfo(list);
  };
  if (uv_getaddrinfo(lane_.loop(), &lookup->request, done, node.address.host.c_str(),
                     std::to_string(node.address.port).c_str(), &hints) == 0)
    static_cast<void>(lookup.release());  // the callback deletes it
}

void ProxyNodes::looked_up(ProxyNode& node, int status, const addrinfo* list) {
  node.looking = false;
  if (status != 0 || list == nullptr)
    return set_trouble(node, std::string("its name cannot be looked up: ") + uv_strerror(status));
  node.found.emplace();
  std::memcpy(&*node.found, list->ai_addr, list->ai_addrlen);
  connect(node);
}

std::shared_ptr<ProxyStream> ProxyNodes::dial(ProxyNode& node, ProxyStream::Owner owner) {
  if (!node.found) return nullptr;
  std::unique_ptr<net::TlsStream> tls;
  if (tls_ != nullptr) {
    auto made = tls_->dial(node.address.host);
    if (!made) return nullptr;
    tls = std::move(*made);
  }
  auto stream = std::make_shared<ProxyStream>(lane_, std::move(tls));
  if (stream->dial(reinterpret_cast<const sockaddr*>(&*node.found), std::move(owner))) return stream;
  stream->close();
  return nullptr;
}

void ProxyNodes::send_question(ProxyNode& node) {
  node.asked_at = now();
  node.answer = {};
  const std::string question = "GET /ready HTTP/1.1\r\nHost: " + net::to_string(node.address) + "\r\n\r\n";
  node.line->write(base::view_of(question));
}

void ProxyNodes::take_answer(ProxyNode& node, base::ByteView bytes) {
  if (bytes.empty()) return set_trouble(node, "it has closed the connection");
  const auto state = node.answer.feed(base::text_of(bytes));
  if (state == net::HttpResponse::State::kWrong) return set_trouble(node, "what answers there is no node of hiqlite");
  if (state == net::HttpResponse::State::kMore) return;
  const net::HttpResponse answer = std::exchange(node.answer, {});
  node.asked_at = 0;
  if (answer.status() != 200) {
    node.ready = node.leader = false;
    node.trouble = std::to_string(answer.status()) + ": " + answer.body();
    node.trouble.erase(node.trouble.find_last_not_of('\n') + 1);
    return;
  }
  node.leader = answer.body().find("\"leader\":true") != std::string::npos;
  node.trouble.clear();
  if (!std::exchange(node.ready, true)) changed_();
}

void ProxyNodes::set_trouble(ProxyNode& node, const std::string& why) {
  node.ready = node.leader = false;
  node.trouble = why;
  node.asked_at = 0;
  if (const auto line = std::exchange(node.line, nullptr)) line->close();
}

void ProxyNodes::doubt(ProxyNode& node, const std::string& why) {
  node.ready = node.leader = false;
  node.trouble = why;
  ask(node);
}

ProxyNode* ProxyNodes::best() {
  ProxyNode* best = nullptr;
  for (const auto& node : nodes_) {
    if (!node->ready) continue;
    if (node->leader && choice_ == ProxyChoice::kLeader) return node.get();
    if (best == nullptr || node->connections < best->connections) best = node.get();
  }
  return best;
}

void ProxyNodes::stop() {
  stopped_ = true;
  for (const auto& node : nodes_)
    if (const auto line = std::exchange(node->line, nullptr)) line->close();
}

}  // namespace cli
