// ReplyWriter: the Answer of one request as bytes of HTTP/1.1, into its outbox. Any thread; one thread at a time.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "server/http/outbox.h"
#include "server/http/request.h"

namespace http {

struct ReplyForm {
  bool head_only = false;   // the request was HEAD: no body is sent
  bool http_1_1 = true;     // an older client gets no chunks: the end of the connection ends the body
  bool keep_alive = true;   // the connection takes another request afterwards
  bool any_origin = false;  // web pages of other hosts may read it (server/http/auth/origin.h)
  bool own_login = false;   // a page that asks for the password itself: the browser must not open its window
};

class ReplyWriter final : public Answer {
 public:
  ReplyWriter(std::shared_ptr<Outbox> outbox, ReplyForm form) : outbox_(std::move(outbox)), form_(form) {}
  // Without begin() the client gets a 503 that says so.
  ~ReplyWriter() override;
  ReplyWriter(const ReplyWriter&) = delete;
  ReplyWriter& operator=(const ReplyWriter&) = delete;

  void begin(int status, const std::map<std::string, std::string>& headers) override;
  bool write(std::string_view part) override;
  void add(std::string_view part) override;
  [[nodiscard]] bool has_room() const override { return outbox_->has_room(); }
  void end() override;
  void send(int status, std::string_view content_type, std::string body) override;
  void send_with(int status, std::map<std::string, std::string> headers, std::string body) override;
  void upgrade(const std::string& protocol, std::shared_ptr<Upgraded> line) override;
  // What the handler has given to upgrade(), once; null: nothing.
  std::shared_ptr<Upgraded> take_upgraded() { return std::exchange(upgraded_, nullptr); }
  // Before begin(): the connection ends with this answer.
  void end_connection() { form_.keep_alive = false; }
  // Before begin(): the header X-Hiqlite-Warning; "": none.
  void set_warning(std::string warning) { warning_ = std::move(warning); }
  // Before begin(). `watch` may be null.
  void set_watch(std::unique_ptr<AnswerWatch> watch) { watch_ = std::move(watch); }
  void note_admitted() override;
  void note_failure(base::Code code) override;
  [[nodiscard]] bool hold(std::size_t more) const override { return outbox_->hold(more); }
  void give_up(const base::Error& why) const override;
  void mark_read_only() override { outbox_->mark_read_only(); }
  [[nodiscard]] bool gone() const override { return outbox_->gone(); }

 private:
  std::string make_head(int status, const std::map<std::string, std::string>& headers);
  void end_with(std::string head, std::string last);

  const std::shared_ptr<Outbox> outbox_;  // shared with the connection
  ReplyForm form_;
  std::string warning_;
  std::unique_ptr<AnswerWatch> watch_;
  int status_ = 0;
  bool begun_ = false;
  bool ended_ = false;
  bool chunked_ = false;
  bool no_body_ = false;
  bool speaks_http_ = true;             // until upgrade()
  std::shared_ptr<Upgraded> upgraded_;  // until the connection takes it
};

}  // namespace http
