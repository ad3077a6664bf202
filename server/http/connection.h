// Connection: one client. Reads a request, hands it to its handler, sends the answer, then reads the next. Pipelined requests wait in the
// connection, so they are answered, and run, in order. On the loop of the server.
//
//   kReading --request--> kAnswering --answer is written--> kReading
//       |                     |
//       | wrong               | the connection is to end
//       v                     v
//   kAnswering ---------> kFarewell --client hangs up, or farewell_time--> closed
//
// Between the headers and the body of a request it is kLogin for as long as a password is looked at (server/http/auth/passwords.h).
// A connection that speaks another protocol (server/http/upgrade.h) is kAnswering until it ends.
#pragma once

#include <uv.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "net/stream.h"
#include "server/http/hall.h"
#include "server/http/outbox.h"
#include "server/http/parser.h"
#include "server/http/refusal.h"
#include "server/http/reply_writer.h"
#include "server/http/upgrade.h"

namespace http {

class Connection final : public net::Stream::Owner, public std::enable_shared_from_this<Connection> {
 public:
  explicit Connection(Hall& hall) : hall_(hall), parser_(hall.limits), stream_(*hall.lane) {}
  Connection(const Connection&) = delete;
  Connection& operator=(const Connection&) = delete;

  // Takes `fd`. False: its client has gone; call close().
  bool accept(int fd);
  // Answers at once with an error, before any request, and ends. With TLS it only ends.
  void turn_away(int status, const std::string& why);
  // Looks at the time limits. About once per second.
  void check_time(base::Micros now);
  // Ends now if no answer is on its way, else after it.
  void end_soon();
  // Ends now. Idempotent.
  void close();

 private:
  enum class Phase : std::uint8_t { kReading, kLogin, kAnswering, kFarewell, kClosed };
  using Closing = net::Stream::Closing;

  template <class Work>
  void guard(const Work& work) noexcept;
  void close_as(Closing how);
  void update_reading();
  void on_bytes(base::ByteView bytes) override;
  void on_end(int status) override;
  void on_exception() override { close(); }
  void on_plain(std::string_view data);
  void take(std::string_view& data);
  void take_ahead();
  void on_head();
  void judge_head();
  bool waits_for_opening(const Routes::Found& found);
  void audit_login(const Login::Verdict& verdict);
  void on_login_known();
  base::Task on_loop(void (Connection::*step)());
  std::optional<Refusal> refusal_of_head(const Routes::Found& found);
  std::optional<Refusal> refusal_of_caller(const Routes::Found& found);
  [[nodiscard]] std::optional<Refusal> refusal_of_size(std::uint64_t size) const;
  [[nodiscard]] std::optional<Refusal> refusal_of_body(std::uint64_t size) const;
  std::optional<Refusal> feed_body();
  void on_upload_changed();
  bool count_for(const Account* user);
  [[nodiscard]] Outbox::Room room() const;
  void set_body_size(std::size_t size);
  bool count_body();
  void release_body();
  void end_answer();
  std::shared_ptr<ReplyWriter> begin_answer();
  void refuse(const Refusal& refusal, bool keep_alive);
  void on_whole();
  void on_outbox();
  void write(std::vector<std::string> parts, std::size_t size);
  void on_written(std::size_t size, int status) override;
  void answered();
  bool probe_client(base::Micros time);
  void farewell();
  void begin_line(std::shared_ptr<Upgraded> line);
  void feed_line(std::string_view bytes);
  [[nodiscard]] bool line_has_room() const;

  Hall& hall_;
  Parser parser_;
  net::Stream stream_;
  bool heard_ = false;  // the first byte of the client
  Phase phase_ = Phase::kReading;
  bool client_ended_ = false;  // it sends nothing more, but may still read
  bool head_seen_ = false;     // of the request that is being read
  std::string address_;        // client_address()
  std::string peer_;           // "host:port"
  Login::Proof proof_;
  bool is_admitted_ = false;     // `proof_` has let the present request in
  bool awaits_opening_ = false;  // in kLogin: see Closure
  std::string user_;             // who has logged in with the last request that needed it; "": nobody
  Held* held_ = nullptr;         // of who has logged in last; null: nobody, or who owns the node
  const Route* route_ = nullptr;
  std::size_t body_max_ = 0;        // of `route_`
  std::optional<Refusal> refusal_;  // of a request without a body: sent when the request is whole
  std::string ahead_;               // what the client has sent behind the request that is being answered
  std::size_t ahead_taken_ = 0;
  std::shared_ptr<Outbox> outbox_;  // shared with the answer
  Outbox::End answer_end_ = Outbox::End::kOpen;
  std::shared_ptr<Upgraded> line_;    // shared with the answers that it still gets; null: HTTP is spoken
  std::size_t writing_ = 0;           // bytes given to libuv and not yet written
  std::size_t body_size_ = 0;         // this connection's part of Hall::bodies_size
  std::shared_ptr<Account> account_;  // of the request that is read or answered; shared with others of the same user
  base::Micros whole_at_ = 0;         // when the request had arrived; 0: it was refused before
  bool counted_ = false;              // in Counts::answers
  base::Micros since_ = 0;            // when the present wait began
  std::size_t unread_ = 0;            // writing_, less what the system has taken, at `since_`
};

}  // namespace http
