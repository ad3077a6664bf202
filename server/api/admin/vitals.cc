// See vitals.h.
#include "server/api/admin/vitals.h"

#include <algorithm>
#include <cmath>
#include <cstdlib>
#include <limits>
#include <nlohmann/json.hpp>
#include <type_traits>
#include <utility>

#include "base/build_commit.h"
#include "base/os/posix_env.h"
#include "base/text/json.h"
#include "base/version.h"
#include "server/api/admin/process.h"
#include "server/http/auth/caller.h"
#include "server/http/connection.h"
#include "server/http/reply.h"

namespace http {
namespace {

using base::Json;

constexpr std::size_t kLagMs = 2;
constexpr std::size_t kLagEntries = 3;
constexpr std::size_t kSeconds = 10;  // that a time of answers is taken from
constexpr float kUnknown = std::numeric_limits<float>::quiet_NaN();

std::uint64_t less(std::uint64_t now, std::uint64_t before) { return now - std::min(now, before); }

// The time in ms within which that part of the answers between two looks was complete.
float within(const AnswerTimes& now, const AnswerTimes& before, double part) {
  std::array<std::uint64_t, AnswerTimes::kSteps.size()> old{};
  std::size_t step = 0;
  const std::uint64_t old_all = before.each([&](base::Micros, std::uint64_t count) { old[step++] = count; });
  const std::uint64_t all = now.each([](base::Micros, std::uint64_t) {}) - old_all;
  const double wanted = part * static_cast<double>(all);
  double found = 0;
  double shorter = 0;
  double below = 0;
  step = 0;
  now.each([&](base::Micros longer, std::uint64_t count) {
    const auto here = static_cast<double>(count - old[step++]);
    const auto end = static_cast<double>(longer) / base::kMillisecond;
    if (found == 0 && here >= wanted && here > below)
      found = shorter + (end - shorter) * (wanted - below) / (here - below);
    shorter = end;
    below = here;
  });
  return all == 0 ? kUnknown : static_cast<float>(found == 0 ? shorter : found);
}

template <class T>
T value_of(const Json& json, const char* key, T otherwise) {
  const auto found = json.find(key);
  if (found == json.end()) return otherwise;
  const bool fits = std::is_same_v<T, std::string> ? found->is_string() : found->is_number_unsigned();
  return fits ? found->template get<T>() : otherwise;
}

// `sequence` makes each word differ from the one before, so that the others see that this node runs.
Json brief_word(const Warnings& warnings, const Readings& readings, base::Micros now) {
  Json word = {{"sequence", now}, {"version", HQL_VERSION}, {"build_commit", base::build_commit()}};
  warnings.add_to_vitals(readings, word);
  return word;
}

}  // namespace

Vitals::Vitals(node::Node& node, Server& server, const Warnings& warnings, base::Lane& disk)
    : node_(node), server_(server), warnings_(warnings), disk_(node.config().data_dir, disk) {}

void Vitals::tell_briefly(node::Node& node, const Warnings& warnings) {
  node.tell_vitals(base::dump_json(brief_word(warnings, warnings.read(), base::posix_env().now())));
}

Moment Vitals::look(const node::NodeStatus& status, base::Micros now) {
  const AnswerTimes& answers = server_.counts().answers;
  const std::uint64_t requests = answers.each([](base::Micros, std::uint64_t) {});
  const Before next{now, status.transactions, status.commit_index.value, requests, processor_seconds()};
  const Before last = std::exchange(before_, next);
  const double seconds = static_cast<double>(now - last.time) / base::kSecond;
  const auto rate = [&](std::uint64_t count, std::uint64_t before) {
    return last.time == 0 ? 0 : static_cast<float>(static_cast<double>(less(count, before)) / seconds);
  };
  answers_.push_back(answers);
  if (answers_.size() > kSeconds + 1) answers_.pop_front();
  return {rate(next.transactions, last.transactions),
          rate(next.entries, last.entries),
          status.lag && status.leader_id ? static_cast<float>(*status.lag) / base::kMillisecond : kUnknown,
          static_cast<float>(less(status.commit_index.value, status.applied_index.value)),
          static_cast<float>(status.log_bytes),
          static_cast<float>(resident_bytes()),
          last.time == 0 ? 0 : static_cast<float>((next.processor - last.processor) / seconds),
          rate(next.requests, last.requests),
          within(answers, answers_.front(), 0.5),
          within(answers, answers_.front(), 0.99)};
}

std::string Vitals::own_word(const Readings& readings, base::Micros now) {
  const node::NodeStatus& status = readings.status;
  disk_.look(now);
  Json numbers = Json::array();
  for (const float number : look(status, now)) numbers.push_back(std::isfinite(number) ? Json(number) : Json(nullptr));
  Json word = brief_word(warnings_, readings, now);
  word["disk_used"] = disk_.used();
  word["disk_free"] = disk_.free();
  word["numbers"] = std::move(numbers);
  if (const auto ended = server_.login().sessions().ended(); !ended.empty()) word["sessions_ended"] = ended;
  if (status.role == "leader")
    for (const node::MemberStatus& member : status.members)
      if (member.match)  // a new leader has not heard of it yet
        word["behind"][std::to_string(member.id.value)] = less(status.commit_index.value, member.match.value);
  return base::dump_json(word);
}

// From another node, so anything may be in it (R18).
void Vitals::hear(base::NodeId from, const std::string& text) {
  if (nodes_.count(from) == 0 && nodes_.size() >= kNodesMax) return;
  Told& told = nodes_[from];
  told.here = true;
  if (told.word == text) return;
  told.word = text;
  const Json word = base::read_json_or_discard(text);
  if (!word.is_object()) return;
  told.version = value_of(word, "version", std::string());
  told.build_commit = value_of(word, "build_commit", std::string());
  told.disk_used = value_of(word, "disk_used", std::uint64_t{0});
  told.disk_free = value_of(word, "disk_free", std::uint64_t{0});
  told.numbers.fill(kUnknown);
  if (const auto numbers = word.find("numbers"); numbers != word.end() && numbers->is_array())
    for (std::size_t i = 0; i < std::min(numbers->size(), told.numbers.size()); ++i)
      if ((*numbers)[i].is_number()) told.numbers[i] = (*numbers)[i].get<float>();
  told.behind.clear();
  if (const auto behind = word.find("behind"); behind != word.end() && behind->is_object())
    for (const auto& [id, entries] : behind->items())
      if (entries.is_number_unsigned()) told.behind[id] = entries.get<std::uint64_t>();
  if (const auto ended = word.find("sessions_ended"); ended != word.end() && ended->is_array())
    for (const Json& id : *ended)
      if (id.is_string()) server_.login().sessions().ended_elsewhere(id.get<std::string>());
  told.fresh = true;
}

void Vitals::tick() {
  const base::Micros now = base::posix_env().now();
  const Readings readings = warnings_.read();
  const node::NodeStatus& status = readings.status;
  const std::string own = own_word(readings, now);
  for (auto& [id, told] : nodes_) told.here = false;
  hear(status.node_id, own);
  for (const auto& [id, word] : node_.peer_vitals())
    if (!word.empty()) hear(id, word);
  node_.tell_vitals(own);
  const auto leader = nodes_.find(status.leader_id);
  for (auto& [id, told] : nodes_) {
    // What its log lacks, only the leader knows; what is in it and cannot be read yet, the node has said.
    float lacks = 0;
    if (leader != nodes_.end())
      if (const auto found = leader->second.behind.find(std::to_string(id.value)); found != leader->second.behind.end())
        lacks = static_cast<float>(found->second);
    if (std::exchange(told.fresh, false)) {
      told.heard = now;
      told.numbers[kLagEntries] += lacks;
      told.history.add(now, told.numbers);
    } else if (now - told.heard > kSilent) {
      told.numbers[kLagEntries] = lacks;
      told.numbers[kLagMs] = static_cast<float>(now - told.heard) / base::kMillisecond;
    }
  }
}

void Vitals::describe(base::NodeId id, Json& member) const {
  const auto found = nodes_.find(id);
  const bool known = found != nodes_.end() && found->second.here;
  const auto number = [&](std::size_t which) {
    const float it = known ? found->second.numbers[which] : kUnknown;
    return std::isfinite(it) ? Json(std::round(static_cast<double>(it) * 10) / 10) : Json(nullptr);
  };
  const auto size = [&](std::uint64_t bytes) { return known && bytes > 0 ? Json(bytes) : Json(nullptr); };
  member["version"] = known && !found->second.version.empty() ? Json(found->second.version) : Json(nullptr);
  member["build_commit"] =
      known && !found->second.build_commit.empty() ? Json(found->second.build_commit) : Json(nullptr);
  member["lag_ms"] = number(kLagMs);
  member["lag_entries"] = number(kLagEntries);
  member["disk_used_bytes"] = size(known ? found->second.disk_used : 0);
  member["disk_free_bytes"] = size(known ? found->second.disk_free : 0);
}

void Vitals::history(const Request& request, const SharedAnswer& answer) const {
  if (request.caller->confined())
    return send_error(*answer, 403, "these numbers are about all databases, and this user has `databases` of its own");
  const std::string wanted = request.parameter("node");
  const base::NodeId id = wanted.empty() ? node_.self().id : base::NodeId(std::strtoull(wanted.c_str(), nullptr, 10));
  const auto found = nodes_.find(id);
  if (found == nodes_.end())
    return send_error(*answer, 404, "nothing was heard of node \"" + wanted + "\" in the last hour");
  const std::string after = request.parameter("after");
  answer->send(
      200, kJson,
      "{\"node\":" + std::to_string(id.value) + ",\"names\":" + base::dump_json(Json(kSeries)) + ",\"points\":" +
          found->second.history.json(after.empty() ? INT64_MIN : std::strtoll(after.c_str(), nullptr, 10)) + "}\n");
}

}  // namespace http
