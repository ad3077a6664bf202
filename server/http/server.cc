// Accepts clients and ends them; see server/http/server.h.
#include "server/http/server.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/check.h"
#include "base/log.h"
#include "base/mutex.h"
#include "base/os/descriptor_limit.h"
#include "base/os/descriptors.h"
#include "base/os/posix_env.h"
#include "net/acceptor.h"
#include "net/address.h"
#include "net/loop_lane.h"
#include "server/http/connection.h"

namespace http {
namespace {

constexpr std::size_t kTurnedAwayMax = 100;  // so many at a time are told that there are too many; others hear nothing
constexpr base::Micros kTickTime = base::kSecond / 2;  // between two looks at the time limits

// The databases and the host's own files need descriptors too.
Limits limits_here(Limits limits) {
  limits.connections_max = std::min(limits.connections_max, base::descriptor_limit() / 2);
  return limits;
}

Sessions sessions_of(const ServerOptions& options) {
  return {options.session_secrets,
          options.session_time ? options.session_time : [] { return base::posix_env().now(); }};
}

}  // namespace

class Server::Impl {
 public:
  Impl(const ServerOptions& options, net::Listener listener, const std::string& host)
      : hall_(limits_here(options.limits), options.secret, UsersFile(options.users_file, options.tell),
              sessions_of(options), host),
        listener_(std::move(listener)) {
    hall_.tls = options.tls;
    if (options.secrets) hall_.login.follow(options.secrets);
  }

  base::Status run();
  void start(Routes routes);
  void repeat(base::Micros every, const base::Task& work);
  void finish();
  void stop(base::Micros deadline);

  [[nodiscard]] const std::string& address() const { return listener_.address; }
  [[nodiscard]] const Hall& hall() const { return hall_; }
  [[nodiscard]] Hall& hall() { return hall_; }

 private:
  void accept_clients();
  void on_incoming(int fd);
  void close_listener();
  void tick();

  Hall hall_;
  net::Listener listener_;
  std::optional<net::Acceptor> acceptor_;  // on the lane
  bool ticks_ = false;                     // on the lane
  base::Mutex mutex_;
  base::CondVar changed_;
  bool answered_ GUARDED_BY(mutex_) = false;  // after finish(): no answer is on its way
};

base::Status Server::Impl::run() {
  HQL_ASSIGN(lane, net::LoopLane::start("hql-http", [](const std::string& what) {
               // What a request has thrown ends that request. The node has its own lanes.
               base::log_error("http: a request was aborted: " + what);
             }));
  hall_.lane = std::move(lane);
  return {};
}

void Server::Impl::start(Routes routes) {
  hall_.lane->post([this, routes = std::move(routes)]() mutable {
    hall_.routes = std::move(routes);
    if (!hall_.ending) accept_clients();
  });
}

void Server::Impl::repeat(base::Micros every, const base::Task& work) {
  hall_.lane->post_at(base::posix_env().now() + every, [this, every, work] {
    if (hall_.ending) return;
    repeat(every, work);
    work();
  });
}

void Server::Impl::accept_clients() {
  acceptor_.emplace(*hall_.lane, std::exchange(listener_.fd, -1), [this](int fd, const sockaddr*) { on_incoming(fd); });
}

void Server::Impl::on_incoming(int fd) {
  const auto client = std::make_shared<Connection>(hall_);
  hall_.connections.insert(client);
  if (!client->accept(fd)) return client->close();
  ++hall_.counts.connections;
  hall_.make_room(client.get());
  const base::Reserve reserve = base::reserve_of(fd);
  if (hall_.connections.size() > hall_.limits.connections_max + kTurnedAwayMax || reserve == base::Reserve::kLog)
    client->close();
  else if (reserve != base::Reserve::kNone && !hall_.close_stranger(client.get()))
    client->turn_away(503, base::note_refused_connection().message);
  else if (hall_.connections.size() > hall_.limits.connections_max)
    client->turn_away(503, "the server has as many connections as it may; try again later");
  if (!std::exchange(ticks_, true)) tick();
}

// Runs while there are connections.
void Server::Impl::tick() {
  const base::Micros now = base::posix_env().now();
  for (auto at = hall_.connections.begin(); at != hall_.connections.end();) {
    const std::shared_ptr<Connection> client = *at++;  // it may leave the set
    client->check_time(now);
  }
  ticks_ = !hall_.connections.empty();
  if (ticks_) hall_.lane->post_at(now + kTickTime, [this] { tick(); });
}

void Server::Impl::close_listener() {
  acceptor_.reset();
  if (listener_.fd >= 0) base::close_tracked(std::exchange(listener_.fd, -1));
}

void Server::Impl::finish() {
  hall_.lane->post([this] {
    if (std::exchange(hall_.ending, true)) return;
    close_listener();
    for (auto at = hall_.connections.begin(); at != hall_.connections.end();) {
      const std::shared_ptr<Connection> client = *at++;
      client->end_soon();
    }
    hall_.on_answered = [this] {
      const base::MutexLock lock(mutex_);
      answered_ = true;
      changed_.notify_all();
    };
    if (hall_.answering == 0) hall_.on_answered();
  });
}

void Server::Impl::stop(base::Micros deadline) {
  finish();
  {
    const base::MutexLock lock(mutex_);
    while (!answered_)
      if (!changed_.wait_until(mutex_, deadline)) break;
  }
  hall_.lane->post([this] {
    while (!hall_.connections.empty()) {
      const std::shared_ptr<Connection> client = *hall_.connections.begin();
      client->close();
    }
  });
  hall_.lane->stop();
}

base::Result<std::unique_ptr<Server>> Server::listen(const ServerOptions& options) {
  const bool login =
      !options.secret.empty() || !options.users_file.empty() || (options.secrets && options.secrets()->users);
  const auto reach = login ? net::Reach::kAnywhere : net::Reach::kLoopbackOnly;
  HQL_ASSIGN(address, net::parse_address(options.listen, options.key));
  HQL_ASSIGN(listener, net::open_listener(options.listen, options.key, reach));
  const int fd = listener.fd;
  auto impl = std::make_unique<Impl>(options, std::move(listener), address.host);
  if (const base::Status running = impl->run(); !running) {
    base::close_tracked(fd);  // or the next attempt would find the port in use
    return running.error();
  }
  return std::unique_ptr<Server>(new Server(std::move(impl)));
}

Server::Server(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
Server::~Server() { stop(base::posix_env().now()); }
const std::string& Server::address() const { return impl_->address(); }
std::string Server::scheme() const { return impl_->hall().tls ? "https://" : "http://"; }
void Server::start(Routes routes) { impl_->start(std::move(routes)); }
void Server::finish() { impl_->finish(); }
void Server::stop(base::Micros deadline) { impl_->stop(deadline); }
const Counts& Server::counts() const { return impl_->hall().counts; }
const Login& Server::login() const { return impl_->hall().login; }
Login& Server::login() { return impl_->hall().login; }
void Server::repeat(base::Micros every, const base::Task& work) { impl_->repeat(every, work); }
std::size_t Server::connections() const { return impl_->hall().connections.size(); }

}  // namespace http
