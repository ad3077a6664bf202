// See cluster_activity.h.
#include "server/activity/cluster_activity.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <utility>

#include "base/os/posix_env.h"
#include "server/activity/node_activity.h"
#include "vfs/activity/activity.h"

namespace server {
namespace {

using base::Code;
using base::Json;
using base::NodeId;

constexpr base::Micros kLookEvery = 250 * base::kMillisecond;
constexpr base::Micros kAnswerWithin = 2 * base::kSecond;  // a node that takes longer counts as missing
constexpr std::size_t kMessageMax = std::size_t{8} << 20;  // far more than the rows of a node
constexpr char kActivity[] = "activity";
constexpr char kSlowLog[] = "slow_log";

void sort_descending(Json& rows, const char* column) {
  auto& all = rows.get_ref<Json::array_t&>();
  std::stable_sort(all.begin(), all.end(),
                   [column](const Json& one, const Json& other) { return one[column] > other[column]; });
}

// Without a holder, writers wait for a commit that is still on its way.
void name_blockers(Json& rows) {
  std::map<std::string, Json> blockers;
  for (const char* const state : {"writing", "committing"})
    for (const Json& row : rows)
      if (row["state"] == state) blockers.try_emplace(text_member(row, "database"), row["id"]);
  for (Json& row : rows)
    if (row["state"] == "waiting") row["blocked_by"] = blockers[text_member(row, "database")];
}

// JSON has signed numbers.
Json json_of(const NodeActivity::Refusal& refusal) {
  return {{"node", refusal.node.value},
          {"incarnation", static_cast<std::int64_t>(refusal.request.incarnation.value)},
          {"boot", static_cast<std::int64_t>(refusal.request.boot)},
          {"sequence", static_cast<std::int64_t>(refusal.request.sequence)},
          {"term", static_cast<std::int64_t>(refusal.term.value)},
          {"database", refusal.database}};
}

NodeActivity::Refusal refusal_of(const Json& json) {
  const auto number = [&json](const char* key) { return static_cast<std::uint64_t>(number_member(json, key)); };
  return {NodeId{number("node")},
          {base::Incarnation{number("incarnation")}, number("boot"), number("sequence")},
          base::Term{number("term")},
          text_member(json, "database")};
}

}  // namespace

struct ClusterActivity::Question {
  std::map<NodeId, Json> answers;
  std::set<NodeId> silent;  // they were asked
  std::function<void(const Question&)> done;
};

void ClusterActivity::start() {
  loop_.post([this] {
    node_.on_activity([this](NodeId from, base::ByteView message) {
      if (!stopped_ && message.size() <= kMessageMax) hear(from, base::read_json_or_discard(base::text_of(message)));
    });
    tick();
  });
}

void ClusterActivity::stop() {
  stopped_ = true;
  while (!questions_.empty()) end(questions_.begin()->first);
}

std::set<NodeId> ClusterActivity::members() const {
  const node::NodeStatus status = node_.status();
  std::set<NodeId> ids(status.missing.begin(), status.missing.end());
  for (const node::MemberStatus& member : status.members) ids.insert(member.id);
  ids.insert(node_.config().node_id);
  return ids;
}

bool ClusterActivity::send(NodeId to, const Json& message) {
  return node_.send_activity(to, base::view_of(base::dump_json(message)));
}

// --- questions ---------------------------------------------------------------------------------------------------------------

// A random token, so that an answer to an earlier run of this node fits no question.
void ClusterActivity::ask(const std::set<NodeId>& nodes, Json message, std::function<void(const Question&)> done) {
  if (stopped_) return done({});
  const auto token = static_cast<std::int64_t>(base::posix_env().random() >> 1);
  message["token"] = token;
  Question question{.done = std::move(done)};
  for (const NodeId id : nodes) {
    if (id == node_.config().node_id) {
      question.answers[id] = answer(message);
    } else if (send(id, message)) {
      question.silent.insert(id);
    }
  }
  if (question.silent.empty()) return question.done(question);
  questions_[token] = std::make_shared<Question>(std::move(question));
  loop_.post_at(node_.now() + kAnswerWithin, [this, token] { end(token); });
}

void ClusterActivity::end(std::int64_t token) {
  if (const auto question = questions_.extract(token)) question.mapped()->done(*question.mapped());
}

Json ClusterActivity::answer(const Json& question) {
  const std::string what = text_member(question, "ask");
  Json reply = {{"token", number_member(question, "token")}};
  if (what == kActivity) reply["rows"] = local_.activity_rows();
  if (what == kSlowLog) reply["rows"] = local_.slow_rows();
  if (what == "confirm") {
    const NodeActivity::Refusal refusal = refusal_of(question);
    reply["cancelled"] =
        node_.confirm_cancel(refusal.request, refusal.term, vfs::cancelled_error(refusal.database)) ? 1 : 0;
  }
  if (what != "cancel") return reply;
  const auto cancelled = local_.cancel(static_cast<std::uint64_t>(number_member(question, "id")));
  if (cancelled) reply["cancelled"] = cancelled->cancelled ? 1 : 0;
  if (cancelled && cancelled->unconfirmed) reply["confirm"] = json_of(*cancelled->unconfirmed);
  if (!cancelled) reply["refused"] = cancelled.error().message;
  look();  // the warning ends with the answer
  return reply;
}

void ClusterActivity::hear(NodeId from, const Json& message) {
  if (message.contains("ask")) return static_cast<void>(send(from, answer(message)));
  if (const auto holders = message.find("holders"); holders != message.end() && holders->is_object()) {
    Heard& heard = heard_[from] = {.at = node_.now()};
    for (const auto& [database, text] : holders->items())
      if (text.is_string()) heard.holders[database] = text.get<std::string>().substr(0, vfs::ActivitySlot::kSqlMax);
    return publish_holders();
  }
  const auto found = questions_.find(number_member(message, "token"));
  if (found == questions_.end() || found->second->silent.erase(from) == 0) return;
  found->second->answers[from] = message;
  if (found->second->silent.empty()) end(found->first);
}

void ClusterActivity::list(const char* what, Json (*check)(const Json&), Listed done) {
  loop_.post([this, what, check, done = std::move(done)] {
    const std::set<NodeId> nodes = members();
    ask(nodes, {{"ask", what}}, [what, check, done, nodes](const Question& question) {
      Json all = {{what, Json::array()}, {"missing", Json::array()}};
      for (const NodeId id : nodes) {
        const auto reply = question.answers.find(id);
        if (reply == question.answers.end() || !reply->second.contains("rows")) {
          all["missing"].push_back(id.value);
          continue;
        }
        for (const Json& row : reply->second["rows"]) all[what].push_back(check(row));
      }
      done(std::move(all));
    });
  });
}

void ClusterActivity::list_activity(Listed done) {
  list(kActivity, checked_activity, [done = std::move(done)](Json all) {
    sort_descending(all[kActivity], "age_ms");
    name_blockers(all[kActivity]);
    done(std::move(all));
  });
}

void ClusterActivity::list_slow(Listed done) {
  list(kSlowLog, checked_slow, [done = std::move(done)](Json all) {
    sort_descending(all[kSlowLog], "time");
    done(std::move(all));
  });
}

void ClusterActivity::cancel(const std::string& id, Cancelled done) {
  loop_.post([this, shown = id.substr(0, 40), parsed = parse_activity_id(id), done = std::move(done)] {
    if (!parsed || !members().contains(parsed->node))
      return done(base::make_error(
          Code::kArgument,
          base::json_string(shown) + " is no id of this cluster; take the column `id` of hql_activity"));
    const std::string node = "node " + std::to_string(parsed->node.value);
    ask({parsed->node}, {{"ask", "cancel"}, {"id", parsed->number}}, [this, node, done](const Question& question) {
      if (!question.silent.empty())
        return done(base::make_error(Code::kUnknownOutcome,
                                     node + " has not answered, and may still cancel it; look at hql_activity again"));
      if (question.answers.empty())
        return done(
            base::make_error(Code::kTimeout, node + " is not connected; nothing was cancelled, ask that node itself"));
      const Json& reply = question.answers.begin()->second;
      if (!reply.contains("cancelled")) return done(base::make_error(Code::kRefused, text_member(reply, "refused")));
      if (reply.contains("confirm") && reply["confirm"].is_object()) return confirm(reply["confirm"], done);
      done(number_member(reply, "cancelled") == 1);
    });
  });
}

void ClusterActivity::confirm(Json refusal, Cancelled done) {
  const NodeId origin = refusal_of(refusal).node;
  refusal["ask"] = "confirm";
  ask({origin}, std::move(refusal), [origin, done = std::move(done)](const Question& question) {
    if (!question.answers.empty() && number_member(question.answers.begin()->second, "cancelled") == 1)
      return done(true);
    done(base::make_error(
        Code::kUnknownOutcome,
        "the leader has ended the statement, but its client's node " + std::to_string(origin.value) +
            " has not confirmed that, and may send the statement to a new leader; look at hql_activity again"));
  });
}

// --- holders: each node tells them unasked, so that an error can name one without a question ---------------------------------

void ClusterActivity::tick() {
  if (stopped_) return;
  look();
  loop_.post_at(node_.now() + kLookEvery, [this] { tick(); });
}

void ClusterActivity::look() {
  Heard& own = heard_[node_.config().node_id];
  const Heard before = std::exchange(own, {local_.look(), node_.now()});
  if (own.holders != before.holders || !own.holders.empty())
    for (const NodeId id : members()) send(id, {{"holders", own.holders}});
  publish_holders();
}

void ClusterActivity::publish_holders() {
  std::map<std::string, std::string> all;
  for (const auto& [id, heard] : heard_) {
    if (node_.now() - heard.at > kAnswerWithin) continue;
    // A node that lags may still wait for its commit while another node has the lock.
    for (const auto& [database, text] : heard.holders)
      if (std::string& known = all[database]; known.empty() || known.ends_with(kIsCommitting)) known = text;
  }
  local_.board()->set_holders(std::move(all));
}

}  // namespace server
