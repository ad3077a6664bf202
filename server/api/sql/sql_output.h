// SqlOutput: one answer on its way to the client. Short JSON goes out as a whole; long JSON in parts, so that it needs little memory.
// MessagePack always goes out as a whole, because an array begins with its length. One thread at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "base/text/json_writer.h"
#include "base/text/msgpack_writer.h"
#include "server/http/reply.h"
#include "server/http/request.h"

namespace http {

// The rows of one answer in MessagePack, which are kept in memory, in bytes. As much as the default of http_body_max.
inline constexpr std::size_t kMsgpackAnswerMax = std::size_t{64} << 20;

// With kMessagePack, write only through tree().
enum class Layout : std::uint8_t { kCompact, kPretty, kMessagePack };

class SqlOutput final : public base::JsonWriter {
 public:
  // kWaits: each call may send what has come together, and wait for the client then. So never on a loop.
  enum class Flow : std::uint8_t { kWaits, kNever };
  SqlOutput(std::shared_ptr<Answer> answer, Layout layout, Flow flow, const char* content_type = kJson)
      : answer_(std::move(answer)), layout_(layout), flow_(flow), content_type_(content_type) {}

  [[nodiscard]] bool is_msgpack() const { return layout_ == Layout::kMessagePack; }
  base::TreeWriter& tree() { return is_msgpack() ? static_cast<base::TreeWriter&>(packed_) : *this; }
  // Counts `more` bytes that are about to be written. kTooLarge, kBusy: MessagePack has no room for them.
  base::Status reserve(std::size_t more);
  // Sends the rest.
  void end();
  // False: the client had gone when the last part was sent. Cheaper than gone().
  [[nodiscard]] bool wanted() const override { return wanted_; }
  // Of all that was added, in bytes.
  [[nodiscard]] std::size_t size() const { return flown_ + text_.size() + packed_.size(); }
  [[nodiscard]] bool gone() const { return answer_->gone(); }
  [[nodiscard]] Answer& answer() const { return *answer_; }

 private:
  void add(std::string_view json) override;
  void flow();
  void add_pretty(char letter);
  void new_line();

  const std::shared_ptr<Answer> answer_;  // shared with the server
  const Layout layout_;
  const Flow flow_;
  const char* const content_type_;
  std::string text_;
  std::size_t flown_ = 0;  // bytes that text_ has had before
  base::MsgpackWriter packed_;
  std::size_t held_ = 0;  // bytes for packed_ that answer_ knows of
  bool begun_ = false;
  bool wanted_ = true;
  // kPretty: where in the JSON the last letter was.
  std::size_t depth_ = 0;
  bool in_text_ = false;
  bool escaped_ = false;
  bool opened_ = false;  // behind "{" or "["
};

}  // namespace http
