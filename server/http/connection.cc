// One client of the HTTP server: its bytes in and out, and its time limits (server/http/connection.h).
#include "server/http/connection.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/os/posix_env.h"
#include "base/release.h"
#include "net/address.h"
#include "net/client_socket.h"
#include "server/http/auth/origin.h"
#include "server/http/reply.h"
#include "server/http/upload.h"

namespace http {
namespace {

constexpr int kUntakenMs = 30'000;                        // of answers to a connection on which locks may hang
constexpr std::size_t kAheadMax = std::size_t{64} << 10;  // of pipelined requests; above this, reading pauses
// Faster responses are not split, for scripts that half-close and then call recv() only once.
constexpr base::Micros kProbeAfter = base::kSecond;

using base::now;

}  // namespace

// What throws (no memory) has left this connection in the middle of something.
template <class Work>
void Connection::guard(const Work& work) noexcept {
  const auto keep = shared_from_this();
  bool done = false;
  hall_.lane->guard([&] {
    work();
    done = true;
  });
  if (!done) hall_.lane->guard([&] { close(); });
}

bool Connection::accept(int fd) {
  if (stream_.accept(shared_from_this(), fd) != 0) return false;
  uv_tcp_nodelay(stream_.tcp(), 1);
  sockaddr_storage peer{};
  int size = sizeof peer;
  if (uv_tcp_getpeername(stream_.tcp(), reinterpret_cast<sockaddr*>(&peer), &size) != 0)
    return false;  // it has gone already
  address_ = client_address(reinterpret_cast<const sockaddr*>(&peer));
  peer_ = net::address_text(reinterpret_cast<const sockaddr*>(&peer));
  if (hall_.login.needed()) hall_.strangers.add(this, address_);
  if (hall_.tls) {
    auto tls = hall_.tls->accept();
    if (!tls) return false;
    stream_.set_tls(std::move(*tls));
  }
  since_ = now();
  update_reading();
  return phase_ != Phase::kClosed;
}

void Connection::close() { close_as(Closing::kOrderly); }

void Connection::close_as(Closing how) {
  if (phase_ == Phase::kClosed) return;
  hall_.strangers.remove(this);
  const bool answering = phase_ == Phase::kAnswering;
  if (answering) end_answer();
  release_body();
  count_for(nullptr);
  phase_ = Phase::kClosed;
  hall_.connections.erase(shared_from_this());
  if (!answering) stream_.say_goodbye();  // half an answer must not look like a whole one
  stream_.close(how);
}

void Connection::update_reading() {
  const auto& upload = parser_.request().upload;
  const bool room = line_ ? line_has_room() : upload ? upload->has_room() : ahead_.size() - ahead_taken_ < kAheadMax;
  if (stream_.read(!client_ended_ && room) != 0) close();
}

void Connection::on_bytes(base::ByteView bytes) {
  if (stream_.tls() == nullptr || phase_ == Phase::kFarewell) return on_plain(base::text_of(bytes));
  if (!std::exchange(heard_, true) && !net::begins_tls(bytes.front())) {
    stream_.set_tls(nullptr);  // only for this answer
    return refuse({400, "this address speaks https://, not http://; nothing was applied", {}}, false);
  }
  const base::Status done = stream_.decrypt(bytes, [this](base::ByteView plain) { on_plain(base::text_of(plain)); });
  if (phase_ == Phase::kClosed) return;
  if (!done) return phase_ == Phase::kReading ? farewell() : close();
  if (stream_.tls()->finished_by_peer() && !client_ended_) on_end(UV_EOF);
}

void Connection::on_end(int status) {
  client_ended_ = true;
  // A client may end its side and still wait for the answer.
  if (status != UV_EOF || line_ || (phase_ != Phase::kAnswering && phase_ != Phase::kLogin)) return close();
  update_reading();
}

void Connection::on_plain(std::string_view data) {
  if (phase_ == Phase::kFarewell || data.empty()) return;
  if (phase_ == Phase::kReading) take(data);
  if (line_) return feed_line(data);
  if (phase_ == Phase::kAnswering || phase_ == Phase::kLogin) {
    ahead_.erase(0, std::exchange(ahead_taken_, 0));  // it is never empty for a client that always sends ahead
    ahead_ += data;
  }
  update_reading();
  hall_.strangers.set_size(this, parser_.head_size() + ahead_.size());
  if (hall_.strangers.size() > hall_.limits.strangers_max) hall_.make_room(nullptr);
}

// Reads requests until one has to be answered first.
void Connection::take(std::string_view& data) {
  while (phase_ == Phase::kReading && !data.empty()) {
    const bool begun = parser_.begun();
    const Parser::Event event = parser_.feed(data);
    if (!begun && parser_.begun()) since_ = now();
    if (event == Parser::Event::kWrong) return refuse({parser_.status(), parser_.why(), {}}, false);
    if (const auto refusal = feed_body()) return refuse(*refusal, false);
    if (!count_body())
      return refuse({503,
                     "the server holds as many bytes of requests as it may; try again later; nothing was applied",
                     {{"Retry-After", "1"}}},
                    false);
    if (event == Parser::Event::kHead) on_head();
    if (event == Parser::Event::kWhole) on_whole();
  }
}

void Connection::take_ahead() {
  std::string_view rest = std::string_view(ahead_).substr(ahead_taken_);
  take(rest);
  if (line_) {
    const std::string early(rest);
    base::release(ahead_);
    ahead_taken_ = 0;
    return feed_line(early);
  }
  ahead_taken_ = ahead_.size() - rest.size();
  if (rest.empty()) {
    base::release(ahead_);
    ahead_taken_ = 0;
  }
  if (client_ended_ && phase_ == Phase::kReading) return close();
  update_reading();
}

// A task for another thread: it makes the loop take `step`, if this connection is still there.
base::Task Connection::on_loop(void (Connection::*step)()) {
  return [lane = hall_.lane, weak = weak_from_this(), step] {
    lane->post([weak, step] {
      if (const auto connection = weak.lock()) connection->guard([&] { (*connection.*step)(); });
    });
  };
}

std::shared_ptr<ReplyWriter> Connection::begin_answer() {
  phase_ = Phase::kAnswering;
  ++hall_.answering;
  answer_end_ = Outbox::End::kOpen;
  outbox_ = std::make_shared<Outbox>(
      hall_.lane,
      [weak = weak_from_this()] {
        if (const auto connection = weak.lock()) connection->guard([&] { connection->on_outbox(); });
      },
      hall_.limits.unsent_max, room());
  ReplyForm form;
  form.head_only = parser_.request().method == "HEAD";
  form.http_1_1 = !head_seen_ || parser_.http_1_1();
  form.keep_alive = parser_.keep_alive() && !hall_.ending;
  form.any_origin = proof_.bearer;
  form.own_login = is_dashboard(parser_.request());
  auto answer = std::make_shared<ReplyWriter>(outbox_, form);
  if (head_seen_ && route_ != nullptr && route_->audit != nullptr && hall_.routes.auditor)
    answer->set_watch(hall_.routes.auditor->watch(*route_, parser_.request(), user_));
  return answer;
}

void Connection::refuse(const Refusal& refusal, bool keep_alive) {
  if (refusal.status >= 400) ++hall_.counts.refused;
  parser_.request().upload.reset();
  const auto answer = begin_answer();
  if (!keep_alive) answer->end_connection();
  if (refusal.status == 204) return answer->send_with(refusal.status, refusal.headers, "");
  send_refusal(*answer, refusal);
}

void Connection::on_whole() {
  whole_at_ = now();
  // The dashboard asks all the time, and who hears a topic waits for it: both would hide how fast the others are answered.
  counted_ = !is_dashboard(parser_.request()) && !parser_.request().path.starts_with("/topics/");
  if (refusal_) {
    refuse(*std::exchange(refusal_, {}), true);
    parser_.take();
  } else {
    const auto answer = begin_answer();
    Request request = parser_.take();
    request.user = proof_.user;
    const auto& check = hall_.routes.check_parameters;
    if (auto warning = check && !request.query.empty() ? check(hall_.routes, *route_, request) : std::string()) {
      answer->set_warning(std::move(*warning));
      const bool asks = route_->access.check == Access::Check::kServer;
      const auto refusal = asks ? admit(request, request.permission) : std::nullopt;
      refusal ? send_refusal(*answer, *refusal) : route_->handler(std::move(request), answer);
    } else {
      send_error(*answer, 400, warning.error().message);
    }
    if (auto line = answer->take_upgraded()) begin_line(std::move(line));
  }
  head_seen_ = false;
}

// Writes what the answer has made since the last time.
void Connection::on_outbox() {
  if (phase_ != Phase::kAnswering) return;
  const bool at_rest = line_ && line_->at_rest();  // then its last answer is in the outbox, or was
  Outbox::Taken taken = outbox_->take();
  answer_end_ = taken.end;
  // After an orderly end an old client would take half an answer for all of it.
  if (answer_end_ == Outbox::End::kBroken) return close_as(Closing::kReset);
  if (account_ && taken.size > 0) account_->add_bytes(taken.size);
  if (taken.size > 0) {
    write(std::move(taken.parts), taken.size);
  } else {
    if (at_rest && hall_.ending && writing_ == 0) return close();
    answered();
  }
  if (line_) feed_line({});
}

void Connection::write(std::vector<std::string> parts, std::size_t size) {
  if (writing_ == 0) {
    since_ = now();
    unread_ = 0;
  }
  const auto kept = std::make_shared<std::vector<std::string>>(std::move(parts));
  std::vector<base::ByteView> views;
  views.reserve(kept->size());
  for (const std::string& part : *kept) views.push_back(base::view_of(part));
  if (stream_.write(views, kept, size) != 0) return close();
  writing_ += size;
}

void Connection::on_written(std::size_t size, int status) {
  writing_ -= size;
  if (phase_ == Phase::kClosed) return;
  if (status < 0) return close();
  if (size == 0) return;  // "100 Continue", or TLS
  outbox_->sent(size);
  line_ ? on_outbox() : answered();
}

// Goes on when the answer is whole and written.
void Connection::answered() {
  if (phase_ != Phase::kAnswering || answer_end_ == Outbox::End::kOpen || writing_ > 0) return;
  const bool ends = answer_end_ != Outbox::End::kKeep || hall_.ending;
  end_answer();
  if (ends) return farewell();
  phase_ = Phase::kReading;
  since_ = now();
  take_ahead();
}

void Connection::end_answer() {
  outbox_->abandon();  // whoever still writes to it stops
  outbox_.reset();
  if (std::exchange(line_, nullptr)) --hall_.upgraded;
  release_body();
  if (const base::Micros since = std::exchange(whole_at_, 0); since != 0 && counted_)
    hall_.counts.answers.add(now() - since);
  if (--hall_.answering == 0 && hall_.ending && hall_.on_answered) hall_.on_answered();
}

void Connection::begin_line(std::shared_ptr<Upgraded> line) {
  line_ = std::move(line);
  ++hall_.upgraded;
  whole_at_ = 0;  // it is no answer whose time would say something
  // Locks may hang on the connection, and a host that has gone does not close it.
  net::notice_gone_hosts(stream_.fd(), kUntakenMs);
}

bool Connection::line_has_room() const {
  return line_->has_room() && writing_ <= hall_.limits.unsent_max && *hall_.unsent <= hall_.limits.answers_max;
}

void Connection::feed_line(std::string_view bytes) {
  if (bytes.empty() && !line_has_room()) return update_reading();
  const auto line = line_;
  line->receive(bytes);
  set_body_size(line->held());
  if (hall_.bodies_size > std::max(hall_.limits.bodies_max, hall_.limits.body_max)) return close();
  update_reading();
}

// Closing at once would take the answer back from a client that is still sending: the system tells it of an error instead.
void Connection::farewell() {
  phase_ = Phase::kFarewell;
  since_ = now();
  base::release(ahead_);
  ahead_taken_ = 0;
  if (stream_.finish() != 0 || client_ended_) return close();
  update_reading();
}

void Connection::turn_away(int status, const std::string& why) {
  if (stream_.tls() != nullptr) return close();  // to tell it why would cost a handshake
  refuse({status, why, {{"Retry-After", "1"}}}, false);
}

void Connection::end_soon() {
  if (phase_ == Phase::kReading) close();
  if (line_) on_outbox();
}

// For a connection that is not read, so that libuv reports nothing. False: its client has gone.
bool Connection::probe_client(base::Micros time) {
  if (line_) return stream_.reading() || !stream_.peer_has_ended();
  if (!client_ended_ || time - whole_at_ < kProbeAfter) return true;
  // A pipelined request may be a write, which runs also without its client.
  if (ahead_.find_first_not_of("\r\n", ahead_taken_) != std::string::npos || !outbox_->probe()) return true;
  net::notice_gone_hosts(stream_.fd(), 0);  // TCP keepalive finds a client that goes after the last probe
  return !stream_.is_broken();
}

void Connection::check_time(base::Micros time) {
  const Limits& limits = hall_.limits;
  const base::Micros waited = time - since_;
  const bool is_in_request = phase_ == Phase::kAnswering || (phase_ == Phase::kReading && head_seen_);
  if (is_in_request && is_admitted_ && !hall_.login.still_holds(proof_, time)) return close();
  switch (phase_) {
    case Phase::kClosed:
      return;
    case Phase::kLogin:
      if (awaits_opening_) return on_login_known();
      if (waited > limits.body_time) close();
      return;
    case Phase::kFarewell:
      if (waited > limits.farewell_time) close();
      return;
    case Phase::kAnswering: {
      const std::size_t unread = uv_stream_get_write_queue_size(stream_.raw());
      if (unread == 0 || unread != unread_) {
        unread_ = unread;
        since_ = time;
      } else if (waited > limits.unread_time) {
        return close();
      }
      if (line_ && line_->overdue(time)) return close();
      if (!probe_client(time)) return close();
      return on_outbox();  // usually there is nothing (Outbox::wake())
    }
    case Phase::kReading:
      break;
  }
  if (parser_.request().upload && !stream_.reading()) {
    since_ = time;  // the disk is slow, not the client
  } else if (!parser_.begun()) {
    if (waited > (stream_.tls() != nullptr && !stream_.tls()->ready() ? limits.head_time : limits.idle_time)) close();
  } else if (!head_seen_) {
    if (waited > limits.head_time) refuse({408, "the headers of the request did not arrive in time", {}}, false);
  } else if (waited > limits.body_time + static_cast<base::Micros>(body_size_ / limits.body_rate) * base::kSecond) {
    refuse({408, "the body of the request did not arrive in time; nothing was applied", {}}, false);
  }
}

}  // namespace http
