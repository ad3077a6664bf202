// See remote.h.
#include "ext/remote.h"

#include <stdlib.h>
#include <time.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <nlohmann/json.hpp>
#include <optional>
#include <string_view>
#include <utility>

#include "base/os/named_file.h"
#include "base/os/posix_env.h"
#include "base/text/base64.h"
#include "base/text/json.h"
#include "base/version.h"
#include "cache/answers.h"
#include "net/http_response.h"
#include "server/http/upgrade.h"
#include "server/service/ask.h"
#include "server/start/launcher_variables.h"

namespace ext {
namespace {

using base::Bytes;
using base::Code;
using base::Micros;
using base::Result;
using base::Status;
using Io = net::ClientSocket::Io;

constexpr std::uint32_t kTimeoutMs = 10'000;     // without the option `timeout_ms`
constexpr Micros kDialMax = 3 * base::kSecond;   // for one address; the next one may answer
constexpr Micros kIdleMax = 60 * base::kSecond;  // half of what the node allows
constexpr std::size_t kIdleCountMax = 16;
constexpr std::size_t kCaSizeMax = std::size_t{1} << 20;
constexpr long kLookAgainNs = 100'000'000;

using base::now;

base::Error wrong(const std::string& what) { return base::make_error(Code::kArgument, what); }

// "$NAME" or "${NAME}" is a variable of the environment, as in the configuration of a node.
Result<std::string> secret_in(const std::string& key, const std::string& given) {
  if (given.size() < 2 || given.front() != '$') return given;
  std::string name = given.substr(1);
  if (name.front() == '{' && name.back() == '}') name = name.substr(1, name.size() - 2);
  if (name.find_first_not_of("ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_") != std::string::npos) return given;
  node::Variables variables = server::own_variables();
  if (!variables.contains(name)) HQL_TRY(server::add_withheld(variables));
  const std::string& value = variables[name];
  // The name is not quoted: it could be a secret after all.
  if (value.empty()) return wrong("option \"" + key + "\" names a variable of the environment, and that is not set");
  return value;
}

Status read_addresses(const std::string& text, RemoteSettings& settings) {
  std::string rest = text;
  bool first = true;
  while (!rest.empty()) {
    std::string one = rest.substr(0, rest.find(','));
    rest.erase(0, std::min(rest.size(), one.size() + 1));
    const std::size_t scheme = one.find("://");
    if (scheme != std::string::npos) {
      const bool tls = one.starts_with("https://");
      if (!tls && !one.starts_with("http://")) return wrong("\"" + one + "\": expected https:// or http://");
      if (!first && tls != settings.tls) return wrong("\"" + text + "\": either all of them are https://, or none");
      settings.tls = tls;
      one.erase(0, scheme + 3);
    }
    if (one.ends_with('/')) one.pop_back();
    if (one.find('@') != std::string::npos)
      return wrong("an address has a user; write it into the options: '{\"user\":\"...\",\"password\":\"...\"}'");
    auto address = net::parse_address(one, "address");
    if (!address) return base::make_error(Code::kArgument, address.error().message);
    settings.addresses.push_back(std::move(*address));
    first = false;
  }
  return {};
}

Status read_options(const std::string& text, RemoteSettings& settings) {
  HQL_ASSIGN(json, base::read_json(text, "the options"));
  if (!json.is_object()) return wrong("the options are no JSON object");
  std::string secret;
  std::string user;
  std::string password;
  for (const auto& [key, value] : json.items()) {
    std::string* const word = key == "secret"     ? &secret
                              : key == "user"     ? &user
                              : key == "password" ? &password
                                                  : nullptr;
    if (word != nullptr && value.is_string()) {
      HQL_ASSIGN(found, secret_in(key, value.get<std::string>()));
      *word = found;
    } else if (key == "ca" && value.is_string()) {
      const std::string path = value.get<std::string>();
      const auto bytes = base::read_named_file(path, kCaSizeMax);
      if (!bytes) return base::make_error(Code::kConfig, "option \"ca\": " + bytes.error().message);
      settings.ca = net::Pem{"ca \"" + path + "\"", std::string(base::text_of(*bytes))};
    } else if (key == "danger_tls_no_verify" && value.is_boolean()) {
      settings.verify = !value.get<bool>();
    } else if (key == "db" && value.is_string()) {
      settings.database = value.get<std::string>();
    } else if (key == "timeout_ms" && value.is_number_integer() && value.get<std::int64_t>() > 0 &&
               value.get<std::int64_t>() <= 86'400'000) {
      settings.timeout_ms = value.get<std::uint32_t>();
    } else {
      return wrong(
          "option \"" + key +
          "\": known are \"secret\", or \"user\" and \"password\" (texts, or \"$NAME\" of the environment), \"ca\" (a "
          "file), \"danger_tls_no_verify\" (true or false), \"db\" (a name) and \"timeout_ms\" (1..86400000)");
    }
  }
  if (!secret.empty() && !user.empty()) return wrong("give either \"secret\", or \"user\" and \"password\"");
  if (!secret.empty()) settings.authorization = "Bearer " + secret;
  if (!user.empty()) settings.authorization = "Basic " + base::base64(base::view_of(user + ":" + password));
  if (settings.authorization.find_first_of("\r\n") != std::string::npos) return wrong("a secret has a line break");
  return {};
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

}  // namespace

Result<std::shared_ptr<const RemoteSettings>> read_remote(const std::string& addresses, const std::string& options) {
  auto settings = std::make_shared<RemoteSettings>();
  settings->text = addresses;
  settings->timeout_ms = kTimeoutMs;
  HQL_TRY(read_addresses(addresses, *settings));
  if (!options.empty()) HQL_TRY(read_options(options, *settings));
  if (settings->ca) HQL_TRY(net::read_certificates(*settings->ca));
  return std::shared_ptr<const RemoteSettings>(std::move(settings));
}

Result<std::shared_ptr<net::TlsContext>> tls_of(const RemoteSettings& settings) {
  if (!settings.tls) return std::shared_ptr<net::TlsContext>();
  const auto check = settings.verify ? net::CertificateCheck::kAcceptor : net::CertificateCheck::kNobody;
  return net::TlsContext::make({.certificate = {}, .check = check, .authorities = settings.ca});
}

Result<std::shared_ptr<net::TlsContext>> Remote::tls() {
  const base::MutexLock lock(mutex_);
  if (tls_ != nullptr || !settings_->tls) return tls_;
  HQL_ASSIGN(made, tls_of(*settings_));
  tls_ = made;
  return made;
}

// The address speaks another protocol behind this request (server/http/upgrade.h).
Result<Remote::Line> Remote::dial(const net::Address& address, Micros deadline) {
  HQL_ASSIGN(context, tls());
  HQL_ASSIGN(socket, net::ClientSocket::open_tcp(address, context.get(), deadline));
  std::string request = "GET /hiqlite HTTP/1.1\r\nHost: " + net::to_string(address) +
                        "\r\nConnection: Upgrade\r\nUpgrade: " + http::kServiceProtocol +
                        "\r\nUser-Agent: hiqlite/" HQL_VERSION "\r\n";
  if (!settings_->authorization.empty()) request += "Authorization: " + settings_->authorization + "\r\n";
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
  return std::make_unique<net::LocalClient>((settings_->tls ? "https://" : "http://") + net::to_string(address),
                                            std::move(socket));
}

Result<Remote::Line> Remote::dial_any(Micros deadline) {
  const std::size_t count = settings_->addresses.size();
  const std::size_t first = first_.load();
  std::string all;
  bool lasting = true;
  Code code = Code::kNotStarted;
  for (std::size_t i = 0; i < count; ++i) {
    const std::size_t at = (first + i) % count;
    const net::Address& address = settings_->addresses[at];
    auto line = dial(address, count == 1 ? deadline : std::min(deadline, now() + kDialMax));
    if (line) {
      first_ = at;
      return line;
    }
    all += (all.empty() ? "" : "; ") + std::string(settings_->tls ? "https://" : "http://") + net::to_string(address) +
           ": " + line.error().message;
    lasting = lasting && lasts(line.error());
    code = line.error().code;
  }
  return base::make_error(lasting ? code : Code::kNotStarted, "no node can be used: " + all);
}

Result<Remote::Line> Remote::dial_until(Micros deadline) {
  while (true) {
    auto line = dial_any(deadline);
    if (line || lasts(line.error()) || now() + kLookAgainNs / 1000 >= deadline) return line;
    const timespec pause{0, kLookAgainNs};
    ::nanosleep(&pause, nullptr);  // tidy: allow(sleep) another host cannot tell this one
  }
}

Status Remote::reach() {
  HQL_ASSIGN(line, dial_any(now() + Micros{settings_->timeout_ms} * base::kMillisecond));
  give_back(std::move(line));
  return {};
}

Remote::Line Remote::take_idle(std::uint64_t& applied) {
  while (true) {
    Idle idle;
    {
      const base::MutexLock lock(mutex_);
      if (idle_.empty()) return nullptr;
      idle = std::move(idle_.back());
      idle_.pop_back();
    }
    if (now() - idle.since >= kIdleMax || !idle.line->alive()) continue;
    applied = idle.applied;
    return std::move(idle.line);
  }
}

void Remote::give_back(Line line, std::uint64_t applied) {
  const base::MutexLock lock(mutex_);
  if (line->connected() && idle_.size() < kIdleCountMax) idle_.push_back({std::move(line), now(), applied});
}

// That node has nothing to give for now.
void Remote::leave(const net::LocalClient& line) {
  const base::MutexLock lock(mutex_);
  std::erase_if(idle_, [&line](const Idle& idle) { return idle.line->name() == line.name(); });
  if (line.name().ends_with("/" + net::to_string(settings_->addresses[first_])))
    first_ = (first_ + 1) % settings_->addresses.size();
}

void Remote::notice(std::uint64_t index) {
  std::uint64_t seen = seen_;
  while (seen < index && !seen_.compare_exchange_weak(seen, index)) continue;
}

Status Remote::follow(net::LocalClient& line, const rpc::Call& request, base::ByteView reply) {
  if (request.op == rpc::Op::kPoll) {
    constexpr std::string_view kIndex = ",\"index\":";  // only the topic comes before it, and its quotes are escaped
    const std::string_view message = base::text_of(reply);
    std::uint64_t index = 0;
    if (const std::size_t at = message.find(kIndex); at != std::string_view::npos)
      std::from_chars(message.data() + at + kIndex.size(), message.data() + message.size(), index);
    notice(index);
  }
  if (request.op != rpc::Op::kLock) return {};
  // Nodes of every release answer a look-up with their applied index. One in this cache never waits.
  HQL_ASSIGN(looked, server::ask(line, {.op = rpc::Op::kCacheGet, .text = cache::kAnswers}, settings_->timeout_ms));
  HQL_ASSIGN(found, rpc::decode_found(looked));
  notice(found.seen.value);
  return {};
}

Result<Bytes> Remote::ask_on(net::LocalClient& line, std::uint64_t& applied, const rpc::Call& call,
                             std::uint32_t timeout_ms) {
  const bool reads_shared = call.op == rpc::Op::kCacheGet || call.op == rpc::Op::kCacheTtl ||
                            call.op == rpc::Op::kCounterGet || call.op == rpc::Op::kEntries ||
                            (call.op == rpc::Op::kFreshen && !call.request.empty());
  if (const std::uint64_t seen = seen_; reads_shared && applied < seen) {
    HQL_TRY(server::ask(line, {.op = rpc::Op::kWaitIndex, .number = seen, .timeout_ms = timeout_ms}, timeout_ms));
    applied = seen;
  }
  auto reply = server::ask(line, call, timeout_ms);
  if (reply && (call.op == rpc::Op::kExecute || call.op == rpc::Op::kBarrier)) {
    applied =
        std::max(applied, base::Reader(*reply).u64());  // the reply begins with an index that the node has applied
    notice(applied);
  }
  return reply;
}

Result<Bytes> Remote::ask(const rpc::Call& request, std::uint32_t timeout_ms) {
  std::optional<base::Error> lost;  // the answer to an attempt that may have been applied
  const auto failed = [&](const base::Error& error) { return rpc::final_error(request, lost, error); };
  const Micros deadline = now() + Micros{timeout_ms} * base::kMillisecond;
  rpc::Call again;  // with the time that is left
  const rpc::Call* call = &request;
  if (request.op == rpc::Op::kQuery) {
    again = request;
    again.number = seen_;
    call = &again;
  }
  while (true) {
    std::uint64_t applied = 0;
    Line line = take_idle(applied);
    if (line == nullptr) {
      auto fresh = dial_until(deadline);
      if (!fresh) return failed(fresh.error());
      line = std::move(*fresh);
    }
    const auto left_ms = static_cast<std::uint32_t>(std::max<Micros>(0, deadline - now()) / base::kMillisecond);
    auto reply = ask_on(*line, applied, *call, left_ms);
    if (reply) {
      give_back(std::move(line), applied);
      return reply;
    }
    const Code code = reply.error().code;
    // A node that stops says so, and has done nothing; or it does not know. Then, and when the connection has ended, only what may be done twice goes
    // to the next one.
    const bool node_says = line->connected();
    const bool surely_not = code == (node_says ? Code::kStopped : Code::kNotStarted);
    const bool next = surely_not || (code == Code::kUnknownOutcome && rpc::may_repeat(request));
    if (next) leave(*line);
    if (node_says && !next) give_back(std::move(line));
    if (!next || now() >= deadline) return failed(reply.error());
    if (!surely_not) lost = reply.error();
    if (call == &request) again = request;
    call = &again;
    again.timeout_ms = std::min(again.timeout_ms, std::max<std::uint32_t>(1, left_ms));
  }
}

Result<Remote::Line> Remote::line(std::uint32_t timeout_ms) {
  return dial_until(now() + Micros{timeout_ms} * base::kMillisecond);
}

}  // namespace ext
