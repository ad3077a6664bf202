// See token_keeper.h.
#include "server/join/token_keeper.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "base/os/posix_env.h"
#include "base/text/integer.h"
#include "net/peer/handshake.h"

namespace server {
namespace {

constexpr base::Micros kExpiredKept = 86400 * base::kSecond;
constexpr base::Micros kTokenSyncMax = 2 * base::kSecond;

// No token has the id 0.
std::string id_of_secret(const std::string& secret_raft) {
  constexpr std::size_t kDigits = 8;
  const auto derived = net::token_secret(secret_raft, 0);
  return derived ? derived->substr(0, kDigits) : "";
}

TokenRecords decode_tokens(const std::string& text) {
  TokenRecords records;
  const base::Json json = base::read_json_or_discard(text);
  if (!json.is_object()) return records;
  for (const auto& [name, value] : json.items())
    if (const auto id = base::parse_integer<std::uint32_t>(name, 16))
      if (const auto record = token_record_of(*id, value)) records[*id] = *record;
  return records;
}

std::string encode_tokens(const TokenRecords& records) {
  base::Json json;
  for (const auto& [id, record] : records) json[token_id_text(id)] = to_json(record);
  return records.empty() ? "" : base::dump_json(json);
}

}  // namespace

TokenRecords merge_tokens(TokenRecords cluster, const TokenRecords& own, const std::string& secret_id,
                          base::Micros now) {
  for (const auto& [id, record] : own) {
    TokenRecord& merged = cluster.try_emplace(id, record).first->second;
    merged.is_revoked = merged.is_revoked || record.is_revoked;
    if (merged.secret_id.empty()) merged.secret_id = secret_id;
  }
  std::erase_if(cluster, [now](const auto& each) { return each.second.expires < now - kExpiredKept; });
  return cluster;
}

TokenKeeper::TokenKeeper(node::Node& node, LiveSecrets& secrets, const std::atomic<bool>& stopping)
    : node_(node), secrets_(secrets), entry_(node, "tokens", stopping) {}

TokenRecords TokenKeeper::live_records() const {
  const AcceptedSecret raft = secrets_.raft();
  std::vector<std::string> accepted = raft.others();
  accepted.push_back(raft.current());
  std::transform(accepted.begin(), accepted.end(), accepted.begin(), id_of_secret);
  TokenRecords records = decode_tokens(entry_.read());
  std::erase_if(records, [&](const auto& each) {
    return std::find(accepted.begin(), accepted.end(), each.second.secret_id) == accepted.end();
  });
  return records;
}

std::string TokenKeeper::state() const {
  const AcceptedSecret raft = secrets_.raft();
  return entry_.read() + raft.current() + std::to_string(raft.others().size());
}

base::Status TokenKeeper::sync(base::Micros deadline) {
  if (!node_.config().listens()) return {};  // `hiqlite token` has just opened it, and it restarts
  const std::string& data_dir = node_.config().data_dir;
  synced_.reset();
  HQL_ASSIGN(own, read_token_records(data_dir));
  const auto is_new = [](const auto& each) { return each.second.secret_id.empty(); };
  if (std::any_of(own.begin(), own.end(), is_new))
    static_cast<void>(secrets_.reload());  // the command has read the files
  const std::string secret_id = id_of_secret(secrets_.raft().current());
  HQL_TRY(entry_.update(deadline, [&](const std::string& text) {
    return encode_tokens(merge_tokens(decode_tokens(text), own, secret_id, base::posix_env().wall_clock()));
  }));
  std::string merged = state();
  const TokenRecords live = live_records();
  for (const auto& [id, record] : live)
    if (!own.contains(id) || own.at(id) != record) HQL_TRY(write_token_record(data_dir, record));
  for (const auto& [id, record] : own)
    if (!live.contains(id)) HQL_TRY(remove_token_record(data_dir, id));
  synced_ = std::move(merged);
  return {};
}

// A failure is for `hiqlite token` and a new machine to report.
void TokenKeeper::sync_if_changed(const node::NodeStatus& status) {
  if (has_caught_up(status) && synced_ != state()) static_cast<void>(sync(node_.now() + kTokenSyncMax));
}

std::optional<TokenRecord> TokenKeeper::find(std::uint32_t id) const {
  const TokenRecords live = live_records();
  return live.contains(id) ? std::optional(live.at(id)) : std::nullopt;
}

base::Status TokenKeeper::claim(std::uint32_t id, const std::string& raft_addr, base::Incarnation lost,
                                base::Micros deadline) {
  return entry_.update(deadline, [&](const std::string& text) {
    TokenRecords records = decode_tokens(text);
    if (const auto found = records.find(id); found != records.end() && found->second.used_at.empty()) {
      found->second.used_at = raft_addr;
      found->second.lost = lost;
    }
    return encode_tokens(records);
  });
}

}  // namespace server
