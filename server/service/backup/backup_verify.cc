// See backup_verify.h.
#include "server/service/backup/backup_verify.h"

#include <algorithm>
#include <map>
#include <nlohmann/json.hpp>

#include "base/text/json.h"
#include "base/text/utc_time.h"
#include "exec/damage.h"
#include "server/backup/answer.h"
#include "server/service/backup/backup_restores.h"

namespace server {
namespace {

using base::Code;
using base::Json;
using base::Result;
using base::Status;

constexpr std::size_t kPageOfDatabases = 1000;

// Damage that a restore can pass over is a finding too.
Result<backup::Restored> restore_and_check(BackupSite& site, backup::Target& target, const backup::RestoreWish& wish) {
  HQL_ASSIGN(work, backup::WorkFolder::inside(site.room("verify-work")));
  HQL_ASSIGN(restored, site.restore(site.env, target, work->path(), wish));
  if (!restored.damage.empty())
    return base::make_error(
        Code::kCorrupt,
        restored.damage.front() + "; an older backup and the log still lead to this state; make a new backup");
  std::string damage;
  for (const auto& [name, path] : restored.files) {
    site.restoring.say("checking " + name);
    const Status checked = site.stopping ? backup::interrupted_by_stop() : exec::check_file(path, name);
    site.restoring.say("");
    if (!checked && checked.error().code != Code::kCorrupt) return checked.error();
    if (!checked) damage += (damage.empty() ? "" : "; ") + checked.error().message;
  }
  if (!damage.empty()) return base::make_error(Code::kCorrupt, damage);
  return std::move(restored);
}

std::map<base::DatabaseId, node::DatabaseStatus> live_databases(node::Node& node) {
  std::map<base::DatabaseId, node::DatabaseStatus> all;
  for (base::DatabaseId after;; after = all.rbegin()->first) {
    const auto page = node.databases(after, kPageOfDatabases);
    if (page.empty()) return all;
    for (const node::DatabaseStatus& each : page) all.emplace(each.id, each);
  }
}

// The digest that this node has for the database after the transaction `row.last`: from the database itself if that was its last one, else
// from the node's own log. Nothing: the node has neither any more.
Result<std::optional<std::uint64_t>> own_digest(backup::Source& source, const node::CatalogueRow& row,
                                                const node::DatabaseStatus* live) {
  using Digest = std::optional<std::uint64_t>;
  if (live != nullptr && live->image.applied == row.last) return Digest(live->image.digest);
  const auto entries = source.entries(row.last.index, 1);
  if (!entries && entries.error().code != Code::kNotFound) return entries.error();
  if (!entries || entries->empty()) return Digest();
  const base::ByteView payload = base::view_of(entries->front().payload);
  if (row.last.index.value == row.id.value) {
    HQL_ASSIGN(create, pages::decode_create(payload));
    return Digest(create.digest_after);
  }
  HQL_ASSIGN(header, pages::decode_tx_header(payload));
  return Digest(header.digest_after);
}

// The restore has compared each file with the digest in its row.
Result<Json> compare(BackupSite& site, const node::Catalogue& restored, const std::string& place) {
  backup::Source source(site.node, site.stopping);
  auto live = live_databases(site.node);
  const auto differs = [&](const std::string& how) {
    return base::make_error(Code::kDiverged, place + how + " at entry " + std::to_string(restored.at.index.value) +
                                                 "; make a new backup, and verify again");
  };
  Json rows = Json::array();
  for (const node::CatalogueRow& row : restored.rows) {
    const auto found = live.extract(row.id);
    HQL_ASSIGN(digest, own_digest(source, row, found ? &found.mapped() : nullptr));
    if (digest && *digest != row.digest)
      return differs(" restores database \"" + row.name + "\" with digest " + base::hex16(row.digest) +
                     ", but the cluster had " + base::hex16(*digest));
    rows.push_back({{"name", row.name},
                    {"digest", base::hex16(row.digest)},
                    {"compared_with", digest ? "cluster" : "recorded digest"}});
  }
  for (const auto& [id, database] : live)
    if (id.value <= restored.at.index.value && database.image.state != pages::ImageState::kDropped &&
        site.node.database_id(database.name) == id)
      return differs(" lacks database \"" + database.name + "\", which the cluster had");
  return rows;
}

}  // namespace

Result<std::string> verify_latest(BackupSite& site, backup::Target& target) {
  backup::RestoreWish wish;
  wish.cluster = backup::Source(site.node, site.stopping).cluster();
  if (wish.cluster == 0)
    return base::make_error(Code::kWaitingForNodes, "this node belongs to no cluster yet; try again");
  HQL_TRY(wait_until_stored(site, target, wish));
  HQL_ASSIGN(restored, restore_and_check(site, target, wish));
  HQL_ASSIGN(databases, compare(site, restored.catalogue, target.store().name()));
  return base::dump_json({{"target", target.name()},
                          {"place", target.store().name()},
                          {"time", base::time_text(restored.time)},
                          {"index", restored.catalogue.at.index.value},
                          {"databases", databases}});
}

Result<std::string> verify_backup(BackupSite& site, const std::string& id) {
  Json checked = Json::array();
  base::Error missing;
  backup::RestoreWish wish;
  wish.id = id;
  if (id.empty()) return base::make_error(Code::kNotFound, "there is no backup \"\"; hql_backups lists them");
  for (const auto& target : site.targets) {
    const auto restored = restore_and_check(site, *target, wish);
    if (!restored && restored.error().code != Code::kNotFound) return restored.error();
    if (!restored) missing = restored.error();
    if (restored) checked.push_back({{"target", target->store().name()}, {"databases", restored->files.size()}});
  }
  if (checked.empty()) return missing;
  return base::dump_json(checked);
}

}  // namespace server
