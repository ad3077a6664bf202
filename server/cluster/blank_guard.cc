// See blank_guard.h.
#include "server/cluster/blank_guard.h"

#include <unistd.h>

#include <nlohmann/json.hpp>

#include "base/os/posix_env.h"
#include "node/cluster/hello.h"
#include "server/http/request.h"
#include "server/start/inputs.h"

namespace server {
namespace {

using base::Json;

constexpr char kBlankFile[] = "server.blank";

// Nothing: a member that could tell has not done so yet.
std::optional<std::vector<Json>> protections_of_members(const node::NodeStatus& status,
                                                        const std::map<base::NodeId, std::string>& words) {
  std::vector<Json> all;
  for (const node::MemberStatus& member : status.members) {
    if (member.id == status.node_id || !member.reachable) continue;
    if (member.level && *member.level < static_cast<int>(node::Level::kSettings)) continue;
    const auto word = words.find(member.id);
    const Json said = base::read_json_or_discard(word != words.end() ? word->second : "");
    if (!said.contains("protections")) return std::nullopt;
    all.push_back(said.at("protections"));
  }
  return all;
}

// Nodes may differ on purpose, so only what all the others have counts.
bool is_lacking(const char* name, const Json& own, const std::vector<Json>& others) {
  bool has_one = false;
  for (const Json& other : others) {
    if (!other.contains(name)) continue;
    if (other.at(name) != true) return false;
    has_one = true;
  }
  return has_one && own.contains(name) && own.at(name) == false;
}

}  // namespace

base::Status mark_blank(const std::string& data_dir) {
  return base::write_file_atomic(base::posix_env(), data_dir, kBlankFile, {});
}

bool is_blank(const std::string& data_dir) { return ::access((data_dir + "/" + kBlankFile).c_str(), F_OK) == 0; }

void unmark_blank(const std::string& data_dir) { ::unlink((data_dir + "/" + kBlankFile).c_str()); }

Json protections_for_vitals(const node::Config& config) {
  Json protections = Json::object();
  if (!api_listen_address(config).empty()) protections = {{"login", config.has_login()}, {"api_tls", config.api_tls()}};
  if (config.backup_continuous || !config.backup_cron.empty() || !config.s3_url.empty())
    protections["enc_keys"] = !config.enc_keys.empty();
  return protections;
}

BlankVerdict judge_blank_node(const node::Config& config, const node::NodeStatus& status,
                              const std::map<base::NodeId, std::string>& words, bool has_settings) {
  using Kind = http::Closure::Kind;
  if (status.is_founder) return {.is_over = true};
  const auto others = protections_of_members(status, words);
  if (!has_settings || !others) {
    const http::Closure pending{Kind::kPending, http::kWaitsForCluster};
    return {config.has_login() ? http::Closure() : pending, true};
  }
  const Json own = protections_for_vitals(config);
  std::string lacking;
  const auto lacks = [&](const char* name, const char* text) {
    if (!is_lacking(name, own, *others)) return false;
    lacking += (lacking.empty() ? "" : " and ") + std::string(text);
    return true;
  };
  const bool lacks_login = lacks("login", "a login (secret_api)");
  const bool closes = lacks("api_tls", "TLS for HTTP") || lacks_login;
  BlankVerdict verdict{.holds_backups = lacks("enc_keys", "a key for backups (enc_keys)"), .is_over = lacking.empty()};
  if (verdict.is_over) return verdict;
  verdict.warning = "node " + std::to_string(status.node_id.value) + " began with an empty disk, and lacks " + lacking +
                    ", which the other nodes have; it " + (closes ? "serves no HTTP client" : "stores no backup") +
                    ". Restart it with their settings, or delete " + kBlankFile + " in its data_dir to do without";
  if (closes) verdict.closure = {Kind::kClosed, verdict.warning};
  return verdict;
}

}  // namespace server
