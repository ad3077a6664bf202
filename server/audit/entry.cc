// See entry.h.
#include "server/audit/entry.h"

#include <pwd.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <bit>
#include <cstdio>
#include <nlohmann/json.hpp>

#include "base/text/json.h"
#include "base/text/json_writer.h"
#include "base/text/utc_time.h"

namespace audit {
namespace {

constexpr std::array<std::string_view, 5> kOutcomeNames = {"ok", "started", "refused", "failed", "unknown"};

std::string_view outcome_name(Outcome outcome) { return kOutcomeNames.at(static_cast<std::size_t>(outcome)); }

std::string shortened(std::string_view text) {
  constexpr std::string_view kMore = "...";
  if (text.size() <= kTextSizeMax) return std::string(text);
  return std::string(base::whole_characters(text, kTextSizeMax - kMore.size())).append(kMore);
}

std::string unix_user_name(std::uint32_t uid) {
  std::vector<char> room(std::size_t{16} << 10);
  struct passwd row {};
  struct passwd* found = nullptr;
  const bool known = ::getpwuid_r(uid, &row, room.data(), room.size(), &found) == 0 && found != nullptr;
  return known ? shortened(row.pw_name) : std::to_string(uid);
}

void append_escape(std::string& out, std::uint32_t unit) {
  std::array<char, 16> text{};
  std::snprintf(text.data(), text.size(), "\\u%04x", unit);
  out += text.data();
}

// JSON allows U+0085, U+2028 and the controls of terminals in a string, and some readers end a line there. `json` is valid UTF-8.
std::string in_ascii(std::string_view json) {
  std::string out;
  for (std::size_t at = 0; at < json.size();) {
    const auto first = static_cast<unsigned char>(json[at++]);
    if (first < 0x7f) {
      out += static_cast<char>(first);
      continue;
    }
    const int size = std::countl_one(first);
    std::uint32_t point = first & (0x7fU >> size);
    for (int i = 1; i < size && at < json.size(); ++i)
      point = (point << 6) | (static_cast<unsigned char>(json[at++]) & 0x3fU);
    if (point >= 0x10000) append_escape(out, 0xd800 + ((point - 0x10000) >> 10));
    append_escape(out, point >= 0x10000 ? 0xdc00 + (point & 0x3ff) : point);
  }
  return out;
}

void write_details(base::JsonWriter& json, const Entry& entry) {
  json.key("details").begin_object();
  for (const auto& [key, value] : entry.details) json.key(key).text(value);
  json.end_object();
}

}  // namespace

Actor local_process(std::optional<std::uint32_t> uid, std::uint32_t pid) { return {"", "local", uid, pid}; }

Actor this_process() { return local_process(::geteuid(), static_cast<std::uint32_t>(::getpid())); }

Entry& Entry::with(std::string key, std::string_view value) {
  if (!value.empty()) details.emplace_back(std::move(key), shortened(value));
  return *this;
}

Entry& Entry::failed(base::Code code) {
  using base::Code;
  const bool is_refusal = code == Code::kAuth || code == Code::kPermission || code == Code::kRefused;
  outcome = is_refusal                      ? Outcome::kRefused
            : code == Code::kUnknownOutcome ? Outcome::kUnknown
            : code == Code::kCommitted      ? Outcome::kOk
                                            : Outcome::kFailed;
  return with("error", std::string("HQL_").append(base::code_info(code).name));
}

void shorten(Entry& entry) {
  if (entry.details.size() > kDetailsMax) entry.details.resize(kDetailsMax);
  for (std::string* const text : {&entry.action, &entry.actor.user, &entry.actor.address}) *text = shortened(*text);
  for (auto& [key, value] : entry.details) {
    key = shortened(key);
    value = shortened(value);
  }
}

std::string line_of(const Entry& entry, base::NodeId node, base::Micros time) {
  const Actor& actor = entry.actor;
  base::JsonText json;
  json.begin_object().key("audit").text(entry.action).key("time").text(base::time_text(time));
  json.key("node").number(node.value).key("outcome").text(outcome_name(entry.outcome));
  json.key("user").text(actor.uid ? unix_user_name(*actor.uid) : actor.user).key("address").text(actor.address);
  if (actor.uid) json.key("uid").number(*actor.uid);
  if (actor.pid != 0) json.key("pid").number(actor.pid);
  if (entry.count != 0) json.key("count").number(entry.count);
  write_details(json, entry);
  json.end_object().end_line();
  return in_ascii(json.take());
}

std::string encode(Entry entry) {
  shorten(entry);
  base::JsonText json;
  json.begin_object().key("audit").text(entry.action).key("outcome").text(outcome_name(entry.outcome));
  write_details(json, entry);
  json.end_object();
  return json.take();
}

base::Result<Entry> decode_entry(std::string_view text) {
  constexpr std::size_t kSizeMax = std::size_t{64} << 10;  // above the longest that encode() makes
  const auto malformed = [] { return base::make_error(base::Code::kProtocol, "an audit entry is malformed"); };
  base::Json json = base::read_json_or_discard(text.size() <= kSizeMax ? text : "");
  if (!json.is_object() || !json["audit"].is_string() || !json["outcome"].is_string() || !json["details"].is_object())
    return malformed();
  const auto position = static_cast<std::size_t>(
      std::find(kOutcomeNames.begin(), kOutcomeNames.end(), json["outcome"].get<std::string>()) -
      kOutcomeNames.begin());
  if (position == kOutcomeNames.size()) return malformed();
  Entry entry{json["audit"].get<std::string>(), {}, static_cast<Outcome>(position)};
  for (const auto& [key, value] : json["details"].items()) {
    if (!value.is_string()) return malformed();
    entry.with(key, value.get<std::string>());
  }
  return entry;
}

}  // namespace audit
