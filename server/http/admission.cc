// Whether a connection takes a request: login, origin, route, sizes, and the share of its user (server/http/connection.h).
#include <algorithm>
#include <utility>
#include <vector>

#include "base/os/posix_env.h"
#include "server/http/auth/origin.h"
#include "server/http/connection.h"
#include "server/http/duration.h"
#include "server/http/reply.h"
#include "server/http/upload.h"

namespace http {

using base::now;

// Of whom has logged in.
std::optional<Refusal> Connection::refusal_of_caller(const Routes::Found& found) {
  const Request& request = parser_.request();
  if (!hall_.login.needed())
    if (auto refusal = check_host(request, hall_.own_host)) return refusal;
  if (!proof_.bearer)
    if (auto refusal = check_origin(request)) return refusal;
  if (!hall_.login.needed() || proof_.caller->user().name == kEverybody)
    if (auto refusal = check_proxied_name(request, hall_.own_host)) return refusal;
  if (proof_.session)
    if (auto refusal = check_cookie_use(request)) return refusal;
  if (found.check == Access::Check::kOwner)
    if (auto refusal = admit_all(*proof_.caller)) return refusal;
  return parser_.has_body() ? admit_body(*proof_.caller) : std::nullopt;
}

std::optional<Refusal> Connection::refusal_of_size(std::uint64_t size) const {
  const std::uint64_t own = proof_.caller ? proof_.caller->limits().bytes : 0;
  if (own == 0 || size <= own) return std::nullopt;
  return Refusal{413,
                 "a body of " + std::to_string(size) + " bytes, and user \"" + proof_.caller->user().name +
                     "\" may send " + std::to_string(own) + " (`bytes`); nothing was applied",
                 {}};
}

// For a body that is kept in memory. `size`: announced, or received so far.
std::optional<Refusal> Connection::refusal_of_body(std::uint64_t size) const {
  if (size <= body_max_) return refusal_of_size(size);
  const char* const where = body_max_ == hall_.limits.body_max ? "here (`http_body_max`)" : "by this route";
  return Refusal{413,
                 "a body of " + std::to_string(size) + " bytes, at most " + std::to_string(body_max_) + " are taken " +
                     where + "; nothing was applied",
                 {}};
}

std::optional<Refusal> Connection::refusal_of_head(const Routes::Found& found) {
  Request& request = parser_.request();
  const bool open = found.check == Access::Check::kNone;
  if (!open)
    if (auto refusal = refusal_of_caller(found)) return refusal;
  if (found.route == nullptr && found.allowed.empty())
    return Refusal{404, request.path + ": there is no such path", {}};
  if (found.route == nullptr)
    return Refusal{
        405, request.path + " takes " + found.allowed + ", not " + request.method, {{"Allow", found.allowed}}};
  request.caller = proof_.caller;
  request.permission = found.route->access.permission;
  if (open && parser_.has_body()) return Refusal{413, request.path + " takes no body; nothing was applied", {}};
  if (open) return std::nullopt;
  const Limits& limits = hall_.limits;
  body_max_ =
      found.route->body != BodyLimit::kSmall ? limits.body_max : std::min(limits.body_max, limits.small_body_max);
  const std::uint64_t announced = parser_.body_announced();
  if (parser_.has_body() && found.route->body == BodyLimit::kFile)
    request.upload = hall_.routes.upload_for(request, announced, on_loop(&Connection::on_upload_changed));
  if (auto refusal = request.upload ? refusal_of_size(announced) : refusal_of_body(announced)) return refusal;
  if (hall_.upgraded >= hall_.limits.upgraded_max && request.header_has("upgrade", kServiceProtocol))
    return Refusal{503, "this node has reached its limit of remote clients; use another node", {{"Retry-After", "1"}}};
  if (room().is_full())
    return Refusal{503,
                   "the clients of this server have not taken their answers, and it keeps no more; nothing was applied",
                   {{"Retry-After", "1"}}};
  if (auto refusal = proof_.caller->account().begin(proof_.caller->limits(), now())) return refusal;
  account_ = proof_.caller->shared_account();
  return std::nullopt;
}

// A request without a password or a cookie is no attempt to log in.
void Connection::audit_login(const Login::Verdict& verdict) {
  const Request& request = parser_.request();
  const bool is_in = verdict.kind == Login::Verdict::Kind::kIn;
  if (is_in && user_ == proof_.caller->user().name) return;
  user_ = is_in ? proof_.caller->user().name : "";
  if (request.auditor == nullptr || !hall_.login.needed() || user_ == kEverybody) return;
  if (is_in) return request.auditor->login(request, user_, 0);
  if (!request.header("authorization").empty() || !hall_.login.sessions().token_of(request).empty())
    request.auditor->login(request, hall_.login.claimed_user(request), verdict.refusal.status);
}

void Connection::on_login_known() {
  if (phase_ != Phase::kLogin) return;
  phase_ = Phase::kReading;
  judge_head();
  if (phase_ == Phase::kReading) take_ahead();
}

void Connection::on_head() {
  head_seen_ = true;
  route_ = nullptr;
  since_ = now();
  const Request& request = parser_.request();
  if (request.method == "OPTIONS" && hall_.login.needed() && !parser_.has_body() &&
      request.headers.count("access-control-request-method") != 0) {
    // A browser asks before it lets a page of another host send its own headers. The page still needs the secret.
    // Never allow X-Requested-With: check_origin() takes it as proof of the same origin.
    refusal_ = Refusal{204,
                       "",
                       {{"Access-Control-Allow-Origin", "*"},
                        {"Access-Control-Allow-Methods", "GET, POST, DELETE"},
                        {"Access-Control-Allow-Headers", "Authorization, Content-Type, Idempotency-Key"},
                        {"Access-Control-Max-Age", "600"}}};
    return;
  }
  judge_head();
}

// Sets refusal_ if the node stays closed. While it only waits for its cluster, it tells its status.
bool Connection::waits_for_opening(const Routes::Found& found) {
  constexpr base::Micros kWaitMax = 10 * base::kSecond;
  const Closure closure = hall_.login.closure();
  const bool is_pending = closure.kind == Closure::Kind::kPending;
  const bool asks_status = found.route == nullptr || found.route->access.permission == Permission::kStatus;
  awaits_opening_ = false;
  if (closure.kind == Closure::Kind::kOpen || (is_pending && asks_status)) return false;
  // Such a query may need no database, as SELECT 1. Its route then answers it.
  Request& request = parser_.request();
  const bool is_local_query = !asks_status && found.route->access.permission == Permission::kQuery &&
                              request.path.ends_with("/query") && request.parameter("level") == "none";
  const base::Micros patience = is_local_query ? base::kSecond : kWaitMax;
  awaits_opening_ = is_pending && now() - since_ < std::min(duration_of(request, "timeout", patience), patience);
  request.may_see_no_data = is_pending && is_local_query && !awaits_opening_;
  if (!awaits_opening_ && !request.may_see_no_data)
    refusal_ = Refusal{503, closure.why + "; nothing was applied", {{"Retry-After", "1"}}};
  return awaits_opening_;
}

void Connection::judge_head() {
  Request& request = parser_.request();
  const Routes::Found found = hall_.routes.find(request.method, request.path);
  route_ = found.route;
  request.path_part = found.path_part;
  request.address = peer_;
  request.auditor = hall_.routes.auditor.get();
  refusal_.reset();
  is_admitted_ = false;
  if (found.check != Access::Check::kNone && waits_for_opening(found)) {
    phase_ = Phase::kLogin;
    return;
  }
  if (found.check != Access::Check::kNone && !refusal_) {
    Login::Verdict verdict = hall_.login.check(request, address_, proof_, now(), on_loop(&Connection::on_login_known));
    if (verdict.kind == Login::Verdict::Kind::kLater) {
      phase_ = Phase::kLogin;
      return;
    }
    audit_login(verdict);
    if (verdict.kind == Login::Verdict::Kind::kRefused) refusal_ = std::move(verdict.refusal);
    is_admitted_ = !refusal_;
    const bool has_logged_in = !refusal_ && proof_.caller->user().name != kEverybody;
    if (has_logged_in && !count_for(proof_.caller->sharer()))
      return refuse({429,
                     "this user has its share of the connections of this node; close some; nothing was applied",
                     {{"Retry-After", "1"}}},
                    false);
    if (has_logged_in) hall_.strangers.remove(this);
  }
  if (!refusal_) refusal_ = refusal_of_head(found);
  if (refusal_ && parser_.has_body()) return refuse(*std::exchange(refusal_, {}), false);
  if (!refusal_ && parser_.has_body() && request.header_has("expect", "100-continue")) {
    std::vector<std::string> parts;
    parts.emplace_back("HTTP/1.1 100 Continue\r\n\r\n");
    write(std::move(parts), 0);
  }
}

void Connection::on_upload_changed() {
  if (phase_ != Phase::kReading || !parser_.request().upload) return;
  if (const auto refusal = feed_body()) refuse(*refusal, false);
  update_reading();
}

// Checks the size of what has arrived of the body, and hands it to the upload, if the request has one.
std::optional<Refusal> Connection::feed_body() {
  Request& request = parser_.request();
  if (!request.upload) return refusal_of_body(request.body.size());
  const std::size_t arrived = request.body.size();
  if (const auto taken = request.upload->take(request.body); !taken)
    return Refusal{status_of(taken.error()), base::to_string(taken.error()) + "; nothing was applied", {}};
  // Bytes earn time, as for every body. But none is saved up: a gigabyte would pay for days of silence.
  const auto earned =
      static_cast<base::Micros>((arrived - request.body.size()) * base::kSecond / hall_.limits.body_rate);
  since_ = std::min(now(), since_ + earned);
  return refusal_of_size(request.upload->size());
}

// From now on this is a connection of `user`; null: of nobody. Between two bodies. False: that user has its share already.
bool Connection::count_for(const Account* user) {
  Held* const next = user != nullptr ? &hall_.held[user] : nullptr;
  if (next == held_) return true;
  if (next != nullptr && base::has_share(next->connections, hall_.held_connections, hall_.limits.connections_max))
    return false;
  if (held_ != nullptr) {
    --held_->connections;
    --hall_.held_connections;
  }
  held_ = next;
  if (held_ != nullptr) {
    ++held_->connections;
    ++hall_.held_connections;
  }
  return true;
}

Outbox::Room Connection::room() const {
  return {hall_.unsent, held_ != nullptr ? held_->unsent : nullptr, hall_.limits.answers_max};
}

void Connection::set_body_size(std::size_t size) {
  hall_.bodies_size += size - body_size_;
  if (held_ != nullptr) held_->bodies_size += size - body_size_;
  body_size_ = size;
}

// Counts the body that is being read. False: all requests together, or those of this user, are too large. One alone may always have its own limit.
bool Connection::count_body() {
  set_body_size(parser_.request().body.size());
  const std::size_t its_others = held_ != nullptr ? held_->bodies_size - body_size_ : 0;
  return hall_.bodies_size + its_others <= std::max(hall_.limits.bodies_max, hall_.limits.body_max);
}

// And what the request has of its user's limits.
void Connection::release_body() {
  set_body_size(0);
  if (const auto account = std::exchange(account_, nullptr)) account->end(whole_at_ != 0 ? now() - whole_at_ : 0);
}

bool Hall::close_stranger(const Connection* spared) {
  Connection* const next = strangers.first_to_go();
  if (next == nullptr || next == spared) return false;
  ++counts.gave_way;
  next->close();
  return true;
}

void Hall::make_room(const Connection* spared) {
  while (connections.size() > limits.connections_max || strangers.size() > limits.strangers_max)
    if (!close_stranger(spared)) return;
}

}  // namespace http
