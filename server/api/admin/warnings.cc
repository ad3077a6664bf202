// The causes and their limits; see warnings.h.
#include "server/api/admin/warnings.h"

#include <algorithm>
#include <cstdlib>
#include <nlohmann/json.hpp>
#include <set>

#include "base/os/posix_env.h"
#include "base/text/utc_time.h"

namespace http {
namespace {

using base::Json;
using base::Micros;
using base::NodeId;

constexpr Micros kSlowSync = 40 * base::kMillisecond;  // a sound rotating disk stays below it
constexpr int kRoundTripsPerElection = 5;              // with fewer, a few late heartbeats start an election
constexpr Micros kDay = 86400 * base::kSecond;
constexpr Micros kExpiresSoon = 14 * kDay;  // automatic renewal comes earlier
constexpr std::size_t kHeardMax = 32;       // warnings, and slow links, that are taken from one other node
constexpr char kSlowLink[] = "slow_link";
constexpr char kNoBackup[] = "no_backup";
constexpr char kMissingLink[] = "missing_link";
constexpr char kOneCopy[] = "one_copy";

std::string name_of(NodeId id) { return "node " + std::to_string(id.value); }
std::string in_ms(Micros time) { return std::to_string(time / base::kMillisecond) + " ms"; }

// --- causes that a node finds by itself --------------------------------------------------------------------------------------

struct Own {
  const node::Config& config;
  const Readings& readings;
  Micros now;  // wall clock
  [[nodiscard]] std::string name() const { return name_of(readings.status.node_id); }
};
using Texts = std::vector<std::string>;

Texts slow_disk(const Own& own) {
  const Micros took = own.readings.status.sync_time.value_or(0);
  if (took <= kSlowSync) return {};
  return {"the disk of " + own.name() + " is slow: a sync of the log takes " + in_ms(took) + ", over the limit of " +
          in_ms(kSlowSync) + "; stop other load on that disk, or move data_dir to a faster one"};
}

Texts certificate_expires(const Own& own) {
  Texts texts;
  for (const CertificateEnd& end : own.readings.certificates) {
    if (end.at - own.now > kExpiresSoon) continue;
    texts.push_back("a certificate in " + end.key + " of " + own.name() + (end.at < own.now ? " expired" : " expires") +
                    " on " + base::utc_text(end.at / base::kSecond, "%Y-%m-%d %H:%M") +
                    " UTC; replace the file, which the node reloads by itself");
  }
  return texts;
}

Texts backup_fails(const Own& own) {
  if (!own.readings.backups.failing) return {};
  return {own.name() + " has a backup alarm; `backup.error` in the status of that node says what to repair"};
}

Texts backup_behind(const Own& own) {
  Texts texts;
  for (const std::string& target : own.readings.backups.behind)
    texts.push_back("the backup target " + target + " of " + own.name() +
                    " lacks commits that are over 60 s old; look at `backup` in the status of each node");
  return texts;
}

Texts blocked_writers(const Own& own) { return own.readings.blocked_writers; }

struct Cause {
  const char* kind;
  Texts (*find)(const Own&);  // a text for each warning
};
constexpr Cause kCauses[] = {
    {"blocked_writers", blocked_writers}, {"slow_disk", slow_disk},       {"certificate_expires", certificate_expires},
    {"backup_fails", backup_fails},       {kBackupBehind, backup_behind},
};

std::vector<Warning> own_warnings(const Own& own) {
  std::vector<Warning> found = own.readings.of_cluster;
  for (const Cause& cause : kCauses)
    for (std::string& text : cause.find(own))
      found.push_back({cause.kind, own.readings.status.node_id, std::move(text)});
  return found;
}

// --- causes that several nodes decide ----------------------------------------------------------------------------------------

// Every node sees these causes itself, so no vitals carry them.
void add_layout_warnings(const node::NodeStatus& status, std::vector<Warning>& warnings) {
  const auto named = [&status](NodeId id) {
    const auto has_id = [id](const node::MemberStatus& member) { return member.id == id; };
    const auto member = std::find_if(status.members.rbegin(), status.members.rend(), has_id);
    return name_of(id) + (member != status.members.rend() ? " (" + member->raft_addr + ")" : "");
  };
  for (const auto& [one, other] : status.missing_links)
    warnings.push_back(
        {kMissingLink, other,
         named(one) + " and " + named(other) +
             " do not reach each other; open those ports, or give the nodes addresses that all can reach"});
  if (status.awaits_mirror && status.copies < 2)
    warnings.push_back(
        {kOneCopy, status.leader_id,
         "only " + name_of(status.leader_id) +
             " has the latest writes, because no other node keeps up; start the other node, or remove it"});
}

using RoundTrips = std::map<NodeId, Micros>;
using Links = std::map<NodeId, RoundTrips>;  // each link under both of its ends

RoundTrips own_slow_links(const node::Config& config, const Readings& readings) {
  const Micros limit = config.election_timeout_ms * base::kMillisecond / kRoundTripsPerElection;
  RoundTrips slow = readings.round_trips;
  std::erase_if(slow, [limit](const auto& each) { return each.second <= limit; });
  return slow;
}

void add_link(Links& links, NodeId one, NodeId other, Micros round_trip) {
  if (!other || one == other) return;
  links[one][other] = links[other][one] = std::max(links[one][other], round_trip);
}

// A link has two ends, and one distant node makes all of its links slow. So the node with the most slow links gets one warning for all of
// them. Of equal nodes it is the one with the higher id, so that every node names the same.
void blame_for_links(Links links, std::vector<Warning>& warnings) {
  for (;;) {
    const auto worst = std::max_element(links.rbegin(), links.rend(), [](const auto& one, const auto& other) {
      return one.second.size() < other.second.size();
    });
    if (worst == links.rend() || worst->second.empty()) return;
    std::string times;
    for (const auto& [other, round_trip] : std::exchange(worst->second, {})) {
      times += (times.empty() ? "" : ", ") + in_ms(round_trip) + " to " + name_of(other);
      links.at(other).erase(worst->first);
    }
    warnings.push_back({kSlowLink, worst->first,
                        "the network of " + name_of(worst->first) + " is slow: a round trip takes " + times +
                            "; check the link and the processor load, or for distant nodes raise election_timeout_ms "
                            "to ten round trips"});
  }
}

// --- what other nodes say ----------------------------------------------------------------------------------------------------

// "": it is missing or no text. Control characters become spaces, because the text goes to terminals.
std::string text_in(const Json& object, const char* key) {
  const auto found = object.find(key);
  std::string text = found != object.end() && found->is_string() ? found->get<std::string>() : "";
  std::replace_if(
      text.begin(), text.end(), [](char letter) { return static_cast<unsigned char>(letter) < ' '; }, ' ');
  return text;
}

// Kinds of a later release are shown too.
void hear_warnings(NodeId from, const Json& word, std::vector<Warning>& warnings) {
  const auto told = word.find("warnings");
  if (told == word.end() || !told->is_array()) return;
  for (std::size_t i = 0; i < std::min(told->size(), kHeardMax); ++i) {
    Warning warning{text_in((*told)[i], "kind"), from, text_in((*told)[i], "text")};
    if (!warning.kind.empty() && !warning.text.empty()) warnings.push_back(std::move(warning));
  }
}

void hear_links(NodeId from, const Json& word, Links& links) {
  const auto told = word.find("slow_links");
  if (told == word.end() || !told->is_object() || told->size() > kHeardMax) return;
  for (auto link = told->begin(); link != told->end(); ++link)
    if (link->is_number_unsigned())
      add_link(links, from, NodeId(std::strtoull(link.key().c_str(), nullptr, 10)), link->get<Micros>());
}

}  // namespace

std::vector<Warning> find_warnings(const node::Config& config, const Readings& readings,
                                   const std::map<NodeId, std::string>& words, Micros now) {
  const NodeId self = readings.status.node_id;
  std::vector<Warning> warnings = own_warnings({config, readings, now});
  Links links;
  for (const auto& [other, round_trip] : own_slow_links(config, readings)) add_link(links, self, other, round_trip);
  bool backed_up = has_backup(config);  // any one node can make the backups of the cluster
  for (const auto& [from, text] : words) {
    const Json word = base::read_json_or_discard(text);
    if (!word.is_object()) continue;
    hear_warnings(from, word, warnings);
    hear_links(from, word, links);
    if (const auto has = word.find("has_backup"); has != word.end() && *has == true) backed_up = true;
  }
  blame_for_links(std::move(links), warnings);
  add_layout_warnings(readings.status, warnings);
  if (!backed_up)
    warnings.push_back({kNoBackup, self,
                        "no backup is configured on " + name_of(self) +
                            (words.empty() ? "" : " or on a connected node") +
                            "; set backup_cron or backup_continuous, for all nodes by `hiqlite config set`"});
  std::stable_sort(warnings.begin(), warnings.end(),
                   [](const Warning& one, const Warning& other) { return one.node < other.node; });
  std::set<std::string> seen;  // several nodes may find the same
  std::erase_if(warnings,
                [&seen](const Warning& each) { return each.kind == kBackupBehind && !seen.insert(each.text).second; });
  return warnings;
}

std::vector<Warning> Warnings::all(const Readings& readings) const {
  return find_warnings(*node_.live_config(), readings, node_.peer_vitals(), base::posix_env().wall_clock());
}

void Warnings::add_to_vitals(const Readings& readings, Json& word) const {
  for (const Warning& warning : own_warnings({node_.config(), readings, base::posix_env().wall_clock()}))
    word["warnings"].push_back({{"kind", warning.kind}, {"text", warning.text}});
  for (const auto& [other, round_trip] : own_slow_links(node_.config(), readings))
    word["slow_links"][std::to_string(other.value)] = round_trip;
  word["has_backup"] = has_backup(*node_.live_config());
  word["healthy"] = readings.status.state == "healthy";
  word["duties"] = readings.backups.duties;
  word["backup_current"] = readings.backups.is_current;
  if (!readings.protections.empty()) word["protections"] = base::read_json_or_discard(readings.protections);
}

std::vector<std::string> Warnings::kinds() {
  std::vector<std::string> kinds = {kSlowLink, kNoBackup, kMissingLink, kOneCopy, kSettingsDiffer, kLessProtection};
  for (const Cause& cause : kCauses) kinds.emplace_back(cause.kind);
  return kinds;
}

}  // namespace http
