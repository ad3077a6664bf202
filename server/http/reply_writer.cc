// Writes status lines, headers and chunks; see server/http/reply_writer.h.
#include "server/http/reply_writer.h"

#include <http_parser.h>
#include <time.h>

#include <algorithm>
#include <array>
#include <cstdio>
#include <exception>
#include <utility>

#include "base/check.h"
#include "base/os/posix_env.h"
#include "base/text/ascii.h"
#include "base/version.h"
#include "server/http/reply.h"

namespace http {
namespace {

// rqlite's clients look for it in every answer. It names the version of their API that is spoken here.
constexpr char kVersion[] = "X-Rqlite-Version: v8.0.0-hiqlite." HQL_VERSION "\r\n";
constexpr char kAnyOrigin[] = "Access-Control-Allow-Origin: *\r\n";

const char* reason_of(int status) {
  switch (status) {
#define HQL_HTTP_REASON(number, name, text) \
  case number:                              \
    return #text;
    HTTP_STATUS_MAP(HQL_HTTP_REASON)
#undef HQL_HTTP_REASON
    default:
      return "Unknown";
  }
}

// "Tue, 22 Dec 2026 13:19:05 GMT"; by hand, because the host's locale must not matter.
std::string date_now() {
  static constexpr std::array<const char*, 7> kDays = {"Sun", "Mon", "Tue", "Wed", "Thu", "Fri", "Sat"};
  static constexpr std::array<const char*, 12> kMonths = {"Jan", "Feb", "Mar", "Apr", "May", "Jun",
                                                          "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"};
  const time_t seconds = base::posix_env().wall_clock() / base::kSecond;
  tm parts{};
  ::gmtime_r(&seconds, &parts);
  std::array<char, 64> text{};
  std::snprintf(text.data(), text.size(), "%s, %02d %s %d %02d:%02d:%02d GMT",
                kDays[static_cast<std::size_t>(parts.tm_wday)], parts.tm_mday,
                kMonths[static_cast<std::size_t>(parts.tm_mon)], parts.tm_year + 1900, parts.tm_hour, parts.tm_min,
                parts.tm_sec);
  return text.data();
}

std::string first_lines(int status) {
  return std::string(kStatusLineStart) + std::to_string(status) + " " + reason_of(status) + "\r\nDate: " + date_now() +
         "\r\n" + kVersion;
}

// A line break in a header would begin another one.
std::string one_line(std::string text) {
  std::replace_if(
      text.begin(), text.end(), [](unsigned char letter) { return letter < 0x20 && letter != '\t'; }, ' ');
  return text;
}

}  // namespace

ReplyWriter::~ReplyWriter() {
  if (ended_) return;
  watch_.reset();
  if (begun_) {
    outbox_->end(Outbox::End::kBroken);
    return;
  }
  form_.keep_alive = false;
  try {
    send_error(*this, 503,
               "the node aborted this request, probably because it is stopping; whether a write was applied is not "
               "known: look before you repeat it, at another node");
  } catch (const std::exception&) {  // no memory for it: a destructor must not throw
    outbox_->end(Outbox::End::kBroken);
  }
}

void ReplyWriter::note_admitted() {
  if (watch_) watch_->admitted();
}

void ReplyWriter::note_failure(base::Code code) {
  if (watch_) watch_->failed(code);
}

void ReplyWriter::begin(int status, const std::map<std::string, std::string>& headers) {
  outbox_->put(make_head(status, headers));
}

std::string ReplyWriter::make_head(int status, const std::map<std::string, std::string>& headers) {
  CHECK(!begun_);
  begun_ = true;
  status_ = status;
  no_body_ = form_.head_only || status == 204 || status == 304;
  std::string out = first_lines(status);
  bool has_length = status == 204 || status == 304;
  for (const auto& [name, value] : headers) {
    if (form_.own_login && base::equals_ignoring_case(name, "www-authenticate")) continue;
    has_length = has_length || base::equals_ignoring_case(name, "content-length");
    out += one_line(name) + ": " + one_line(value) + "\r\n";
  }
  if (!has_length && form_.http_1_1) {
    chunked_ = true;
    out += "Transfer-Encoding: chunked\r\n";
  } else if (!has_length) {
    form_.keep_alive = false;
  }
  if (!warning_.empty()) out += "X-Hiqlite-Warning: " + one_line(warning_) + "\r\n";
  if (form_.any_origin) out += kAnyOrigin;
  if (!form_.keep_alive) out += "Connection: close\r\n";
  if (form_.keep_alive && !form_.http_1_1) out += "Connection: keep-alive\r\n";
  return out + "\r\n";
}

bool ReplyWriter::write(std::string_view part) {
  add(part);
  return outbox_->wait_for_room();
}

void ReplyWriter::add(std::string_view part) {
  CHECK(begun_ && !ended_);
  if (part.empty() || no_body_) return;
  if (chunked_) {
    std::array<char, 24> size{};
    std::snprintf(size.data(), size.size(), "%zx\r\n", part.size());
    std::string chunk = size.data();
    chunk.reserve(chunk.size() + part.size() + 2);
    chunk += part;
    chunk += "\r\n";
    outbox_->put(std::move(chunk));
  } else {
    outbox_->put(std::string(part));
  }
}

void ReplyWriter::end() { end_with({}, chunked_ ? "0\r\n\r\n" : ""); }

void ReplyWriter::end_with(std::string head, std::string last) {
  CHECK(begun_ && !ended_);
  if (watch_) watch_->ended(status_);
  if (no_body_) last.clear();
  outbox_->end_with(std::move(head), std::move(last), form_.keep_alive ? Outbox::End::kKeep : Outbox::End::kClose);
  ended_ = true;
}

void ReplyWriter::upgrade(const std::string& protocol, std::shared_ptr<Upgraded> line) {
  CHECK(!begun_);
  begun_ = true;
  form_.keep_alive = false;
  speaks_http_ = false;
  upgraded_ = std::move(line);
  outbox_->put("HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: " + one_line(protocol) +
               "\r\n\r\n");
}

// Uses nothing that the thread which answers may change.
// No status of 500 or more: clients would send the statement to the next node.
void ReplyWriter::give_up(const base::Error& why) const {
  if (!speaks_http_) return;
  const std::string body = refusal_body(base::to_string(why));
  outbox_->give_up(first_lines(400) + (form_.any_origin ? kAnyOrigin : "") +
                   "Content-Type: application/json\r\nConnection: close\r\nContent-Length: " +
                   std::to_string(body.size()) + "\r\n\r\n" + (form_.head_only ? "" : body));
}

void ReplyWriter::send(int status, std::string_view content_type, std::string body) {
  send_with(status, {{"Content-Type", std::string(content_type)}}, std::move(body));
}

void ReplyWriter::send_with(int status, std::map<std::string, std::string> headers, std::string body) {
  if (status != 204 && status != 304) headers["Content-Length"] = std::to_string(body.size());
  end_with(make_head(status, headers), std::move(body));
}

}  // namespace http
