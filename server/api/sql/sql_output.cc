// See sql_output.h.
#include "server/api/sql/sql_output.h"

#include "server/api/sql/media_type.h"

namespace http {
namespace {

constexpr std::size_t kPart = std::size_t{64} << 10;
constexpr std::size_t kIndent = 4;  // as rqlite has it

}  // namespace

void SqlOutput::add(std::string_view json) {
  if (layout_ == Layout::kCompact)
    text_ += json;
  else
    for (const char letter : json) add_pretty(letter);
  if (flow_ == Flow::kWaits && text_.size() >= kPart) flow();
}

void SqlOutput::new_line() {
  text_ += '\n';
  text_.append(depth_ * kIndent, ' ');
}

void SqlOutput::add_pretty(char letter) {
  if (in_text_) {
    text_ += letter;
    in_text_ = escaped_ || letter != '"';
    escaped_ = !escaped_ && letter == '\\';
    return;
  }
  const bool closes = letter == '}' || letter == ']';
  if (closes) --depth_;
  if (opened_ != closes && (opened_ || closes)) new_line();  // "{}" and "[]" stay together
  opened_ = false;
  text_ += letter;
  if (letter == '{' || letter == '[') {
    ++depth_;
    opened_ = true;
  } else if (letter == ',') {
    new_line();
  } else if (letter == ':') {
    text_ += ' ';
  } else if (letter == '"') {
    in_text_ = true;
  }
}

void SqlOutput::flow() {
  if (!begun_) answer_->begin(200, {{"Content-Type", content_type_}});
  begun_ = true;
  wanted_ = answer_->write(text_);
  flown_ += text_.size();
  text_.clear();
}

base::Status SqlOutput::reserve(std::size_t more) {
  constexpr std::size_t kStep = std::size_t{1} << 20;
  if (!is_msgpack()) return {};
  const std::size_t size = packed_.size() + more;
  if (size > kMsgpackAnswerMax)
    return base::make_error(base::Code::kTooLarge, "an answer in MessagePack may have 64 MiB, one in JSON any size");
  if (size < held_ + kStep) return {};
  if (!answer_->hold(size - held_))
    return base::make_error(base::Code::kBusy, "too many large answers are under way to keep these rows");
  held_ = size;
  return {};
}

void SqlOutput::end() {
  if (is_msgpack()) return answer_->send(200, kMsgpack, packed_.take());
  if (!begun_) return answer_->send(200, content_type_, std::move(text_));
  if (!text_.empty()) answer_->write(text_);
  answer_->end();
}

}  // namespace http
