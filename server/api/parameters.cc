// See parameters.h.
#include "server/api/parameters.h"

#include <algorithm>
#include <cstddef>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "base/log.h"
#include "base/os/posix_env.h"
#include "base/text/ascii.h"
#include "base/text/spelling.h"
#include "server/http/duration.h"

namespace http {
namespace {

// A client chooses the names, so it could fill the log, and headers beyond what a proxy takes.
constexpr std::size_t kComplaintsMax = 5;
constexpr std::size_t kExcerptMax = 40;
constexpr std::size_t kLoggedInPeriodMax = 20;
constexpr base::Micros kLogPeriod = 600 * base::kSecond;

using Words = std::span<const std::string_view>;

// Every route that only warns takes these. From `wait` on, they steer mechanisms of rqlite that we do not need.
constexpr std::string_view kOfAnyRoute[] = {"pretty",   "timeout", "wait",       "redirect", "retries",
                                            "noleader", "noparse", "norwrandom", "norwtime"};
// rqlite has these, and none of our routes.
constexpr std::string_view kOnlyOfRqlite[] = {"bypass", "errors", "trailing_logs", "vtypes"};
// As in rqlite, these are on whatever their value is.
constexpr std::string_view kOnIfPresent[] = {
    "transaction", "associative", "blob_array", "qualify_columns", "timings",  "raft_index", "nohex",    "queue",
    "pretty",      "progress",    "compress",   "vacuum",          "noleader", "sync",       "nonvoters"};
constexpr std::string_view kWordsForOn[] = {"", "1", "true", "on", "yes"};
constexpr std::string_view kWordsForOff[] = {"0", "false", "off", "no"};

bool is_among(Words words, std::string_view word) { return std::find(words.begin(), words.end(), word) != words.end(); }

// Short, and in ASCII, because it goes into a header.
std::string excerpt_of(std::string_view text) {
  std::string out(text.substr(0, kExcerptMax));
  std::replace_if(
      out.begin(), out.end(), [](char byte) { return byte < ' ' || byte > '~'; }, '?');
  return text.size() > kExcerptMax ? out + "..." : out;
}

std::string about_parameter(const std::string& name) { return "the parameter \"" + excerpt_of(name) + "\" "; }

base::Error refuse_parameter(const Route& route, const std::string& name) {
  std::string known;
  for (const std::string_view each : route.parameters.names) known.append(known.empty() ? "" : ", ").append(each);
  return base::make_error(base::Code::kArgument,
                          about_parameter(name) + "is not known; there are " + known + "; nothing was changed");
}

struct Complaint {
  std::string text;
  bool is_typo = true;  // else a client library may send it, and may not accept another key in the body
};

// The value is never shown: it may be a password.
Complaint complain_of_name(const Routes& routes, const Route& route, const std::string& name) {
  const auto has_it = [&name](const Route& other) { return is_among(other.parameters.names, name); };
  if (is_among(kOnlyOfRqlite, name) || std::any_of(routes.rows().begin(), routes.rows().end(), has_it))
    return {about_parameter(name) + "has no effect on this route; leave it out", false};
  std::vector<std::string_view> known = route.parameters.names;
  known.insert(known.end(), std::begin(kOfAnyRoute), std::end(kOfAnyRoute));
  const std::string suggestion = base::suggest_name(name, known);
  // Libraries add "_" to get past caches.
  return {about_parameter(name) + "is not known, and was ignored" +
              (suggestion.empty() ? "; see /openapi.yaml" : suggestion),
          name != "_"};
}

// Only for values that a handler lets pass. The handlers refuse the other wrong ones.
std::optional<Complaint> complain_of_value(const std::string& name, const std::string& value) {
  const auto say = [&](const char* what) {
    return about_parameter(name) + "is \"" + excerpt_of(value) + "\", " + what;
  };
  if (name == "timeout" && !parse_duration(value))
    return Complaint{say("which is no duration; write it as 300ms, 10s or 1m30s")};
  if (name == "ver" && value != "1" && value != "2") return Complaint{say("which counts as 1; write 1 or 2")};
  if ((name == "node" || name == "after") && value.find_first_not_of("-0123456789") != std::string::npos)
    return Complaint{say("which is no whole number")};
  const bool is_flag = is_among(kOnIfPresent, name);
  if (!is_flag && name != "foreign_keys") return std::nullopt;
  const std::string word = base::lower_case(value);
  const bool says_off = is_among(kWordsForOff, word);
  if (is_among(kWordsForOn, word) || (says_off && !is_flag)) return std::nullopt;
  return Complaint{say(is_flag ? "but any value turns it on; leave it out to turn it off"
                               : "which counts as true; write true or false"),
                   !says_off};
}

std::optional<Complaint> complain_of(const Request& request, const Routes& routes, const Route& route,
                                     const std::string& name, const std::string& value) {
  if (!is_among(route.parameters.names, name) && !is_among(kOfAnyRoute, name))
    return complain_of_name(routes, route, name);
  if (request.contradicted.contains(name))
    return Complaint{about_parameter(name) + "has several values, and only the first counts; give it once", false};
  if (name == "q" && !request.body.empty() && request.method == "POST")
    return Complaint{about_parameter(name) + "has no effect beside a body; leave it out", false};
  return complain_of_value(name, value);
}

}  // namespace

base::Result<std::string> ParameterCheck::operator()(const Routes& routes, const Route& route, Request& request) {
  if (route.parameters.if_unknown == QueryParameters::IfUnknown::kRefuse)
    for (const auto& [name, value] : request.query)
      if (!is_among(route.parameters.names, name)) return refuse_parameter(route, name);
  std::string line;
  std::size_t count = 0;
  for (const auto& [name, value] : request.query) {
    const auto complaint = complain_of(request, routes, route, name, value);
    if (!complaint) continue;
    // Typos have a limit of their own, so that the habits of a library cannot hide one.
    if (complaint->is_typo) request.warnings.push_back(complaint->text);
    if (!complaint->is_typo && ++count > kComplaintsMax) continue;
    line.append(line.empty() ? "" : " | ").append(complaint->text);
    if (request.warnings.size() == kComplaintsMax) break;
  }
  if (!line.empty()) log_sparingly("http: " + route.path + ": " + line);
  return line;
}

void ParameterCheck::log_sparingly(const std::string& text) {
  if (const base::Micros now = base::now(); now >= period_end_) {
    logged_.clear();
    period_end_ = now + kLogPeriod;
  }
  if (logged_.size() < kLoggedInPeriodMax && logged_.insert(text).second) base::log_warn(text);
}

}  // namespace http
