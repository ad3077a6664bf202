// See backup_restores.h.
#include "server/service/backup/backup_restores.h"

#include <poll.h>

#include <algorithm>
#include <filesystem>
#include <nlohmann/json.hpp>
#include <optional>
#include <string_view>
#include <system_error>

#include "base/checksum.h"
#include "base/file_names.h"
#include "base/log.h"
#include "base/os/posix_env.h"
#include "base/text/json.h"
#include "base/text/recovery_time.h"
#include "base/text/utc_time.h"
#include "exec/copy.h"
#include "server/backup/cluster_data.h"
#include "server/backup/restore/hiqlite_source.h"
#include "vfs/shim/names.h"

namespace server {
namespace {

using base::Code;
using base::Result;
using base::Status;

constexpr std::size_t kPastMax = 16;
constexpr base::Micros kStoredMax = 10 * base::kSecond;
constexpr int kLookMs = 200;

// A file of restore_past(), "<database>-<hash of the time>.past".
bool is_past_file(std::string_view name) {
  const std::string_view stem = base::without_suffix(name, {vfs::kPastSuffix});
  const std::size_t dash = stem.rfind('-');
  return stem.size() < name.size() && dash != std::string_view::npos && base::is_hex16(stem.substr(dash + 1));
}

// What hql_restore(id, options) wants.
struct Wish {
  backup::RestoreWish restore;
  std::string from;     // "local" or "s3"; "": the server when there is one
  std::string as;       // name of the new database
  std::string warning;  // about the time; "": none
};

base::Error unknown_option(const std::string& key, const std::string& given) {
  return base::make_error(
      Code::kArgument,
      "hql_restore(): option \"" + key + "\": " + given +
          "; known are db, as, from (local or s3), cluster (16 digits), time (2026-12-01T10:00:00Z) and index");
}

Result<Wish> parse_wish(const std::string& text, const std::string& filename_db) {
  HQL_ASSIGN(json, base::read_json(text, "hql_restore(): the options"));
  if (!json.is_object())
    return base::make_error(Code::kArgument, "hql_restore(): the options are no JSON object: " + text);
  Wish wish;
  wish.restore.database = filename_db;
  for (const auto& [key, value] : json.items()) {
    const std::string given = value.is_string() ? value.get<std::string>() : base::dump_json(value);
    if (key == "id") {
      wish.restore.id = given;
    } else if (key == "db") {
      wish.restore.database = given;
    } else if (key == "as") {
      wish.as = given;
    } else if (key == "from" && (given == "local" || given == "s3")) {
      wish.from = given;
    } else if (key == "cluster" && backup::parse_cluster(given)) {
      wish.restore.cluster = backup::parse_cluster(given).value_or(0);
    } else if (key == "time") {
      HQL_ASSIGN(time, base::parse_time(given));
      wish.restore.moment.time = time;
      wish.warning = base::recovery_time_warning(given, std::nullopt);
    } else if (key == "index" && value.is_number_unsigned()) {
      wish.restore.moment.index = base::Index(value.get<std::uint64_t>());
    } else {
      return unknown_option(key, given);
    }
  }
  HQL_TRY(pages::valid_database_name(wish.restore.database));
  if (wish.as.empty()) wish.as = wish.restore.database;
  HQL_TRY(pages::valid_database_name(wish.as));
  return wish;
}

Result<backup::Restored> restore_stored(BackupSite& site, backup::Target& target, const std::string& folder,
                                        backup::RestoreWish wish) {
  HQL_TRY(wait_until_stored(site, target, wish));
  return site.restore(site.env, target, folder, wish);
}

Result<std::int64_t> import_as(BackupSite& site, const std::string& path, const std::string& name) {
  site.restoring.say("writing " + name);
  auto pages = exec::import_file(path, name, site.config.node_id);
  site.restoring.say("");
  return pages;
}

Result<backup::HiqliteSource> hiqlite_backup_in(BackupSite& site, backup::Target& target, const std::string& id) {
  const node::Config& config = site.config;
  if (target.store().is_server()) return backup::HiqliteSource::object(config, id, site.stopping);
  return backup::HiqliteSource::file(backup::backup_folder(config) + "/" + id, site.stopping);
}

Result<std::string> restore_of_hiqlite(BackupSite& site, backup::Target& target, const std::string& folder,
                                       const Wish& wish) {
  HQL_TRY(backup::names_only_a_backup(wish.restore));
  HQL_ASSIGN(source, hiqlite_backup_in(site, target, wish.restore.id));
  HQL_ASSIGN(path, source.fetch(site.env, site.keys, folder));
  std::error_code unknown;
  const std::uint64_t size = std::filesystem::file_size(path, unknown);
  if (!unknown) HQL_TRY(site.env.want(3 * size));
  HQL_ASSIGN(pages, import_as(site, path, wish.as));
  site.node.note("backup", "restored " + wish.restore.id + " as " + wish.as);
  return base::dump_json({{"db", wish.as}, {"pages", pages}});
}

}  // namespace

Status wait_until_stored(BackupSite& site, backup::Target& target, backup::RestoreWish& wish) {
  base::Env& env = base::posix_env();
  if (wish.moment.time && *wish.moment.time > backup::rounded_up(env.wall_clock()))
    return base::make_error(Code::kArgument,
                            base::time_text(*wish.moment.time) +
                                " is still to come (UTC); write a local time with its offset, such as +02:00");
  backup::Source source(site.node, site.stopping);
  wish.own = source.cluster();
  const bool is_own = wish.own != 0 && (wish.cluster == 0 || wish.cluster == wish.own);
  if (!site.config.backup_continuous || !wish.id.empty() || wish.moment.index || !is_own) return {};
  wish.committed = site.node.status().commit_index;
  HQL_ASSIGN(newer, source.entries(wish.committed.next()));  // than the status
  if (!newer.empty()) wish.committed = newer.back().id.index;
  backup::Catalog catalog(target.store(), site.keys);
  for (const base::Micros until = env.now() + kStoredMax; env.now() < until; ::poll(nullptr, 0, kLookMs)) {
    HQL_TRY(source.may_go_on());
    HQL_ASSIGN(inventory, catalog.list());
    const backup::History& history = inventory.of(wish.own);
    if (history.backups.empty() && !backup::is_worth_a_backup(site.node)) break;
    if (!history.backups.empty() && std::max(history.log_end(), history.backups.back().index()) >= wish.committed)
      break;
  }
  return {};
}

Result<std::string> restore_as_database(BackupSite& site, const std::string& options) {
  HQL_ASSIGN(wish, parse_wish(options, site.config.filename_db));
  HQL_ASSIGN(target, site.target_named(wish.from));
  const backup::WorkFolder work(site.room("restore-work"));
  if (backup::is_hiqlite_backup_name(wish.restore.id)) return restore_of_hiqlite(site, *target, work.path(), wish);
  HQL_ASSIGN(restored, restore_stored(site, *target, work.path(), wish.restore));
  const node::CatalogueRow& row = restored.catalogue.rows.front();
  HQL_TRY(site.env.want(3 * std::uint64_t{row.size} * row.page_size));  // in the log, in the -wal and in the database
  HQL_ASSIGN(pages, import_as(site, restored.files.front().second, wish.as));
  site.node.note("backup",
                 "restored " + wish.restore.database + " of " + base::time_text(restored.time) + " as " + wish.as);
  base::Json result({{"db", wish.as},
                     {"time", base::time_text(restored.time)},
                     {"index", restored.catalogue.at.index.value},
                     {"pages", pages}});
  if (!wish.warning.empty()) base::log_warn("backup: hql_restore(): " + wish.warning);
  for (const std::string& note : restored.notes) wish.warning += (wish.warning.empty() ? "" : ". ") + note;
  if (!wish.warning.empty()) result["warning"] = wish.warning;
  return base::dump_json(result);
}

Result<std::string> restore_past(BackupSite& site, const std::string& name, const std::string& at) {
  base::Env& env = site.env;
  const std::string folder = site.room("past");
  const std::string path =
      folder + "/" + name + "-" + base::hex16(base::xxh3(base::view_of(at))) + std::string(vfs::kPastSuffix);
  HQL_ASSIGN(there, env.exists(path));
  if (there) return path;
  backup::RestoreWish wish;
  wish.database = name;
  HQL_ASSIGN(time, base::parse_time(at));
  wish.moment.time = time;
  HQL_ASSIGN(work, backup::WorkFolder::inside(folder));
  HQL_ASSIGN(known, env.list(folder));
  std::erase_if(known, [](const std::string& each) { return !is_past_file(each); });
  if (known.size() >= kPastMax) static_cast<void>(env.remove(folder + "/" + known.front()));  // who reads it goes on
  audit::Operation restore(audit::sink_of(site.audit), {"restore", audit::this_process()});
  restore.entry().with("database", name).with("at", at);
  restore.start();
  const auto restored = restore_stored(site, *site.targets.back(), work->path(), wish);
  restore.end_with(restored);
  if (!restored) return restored.error();
  HQL_TRY(env.rename(restored->files.front().second, path));
  return path;
}

void remove_past(BackupSite& site) {
  base::Env& env = base::posix_env();
  const std::string inside = site.room("past/");
  const auto names = env.list(inside);
  if (!names) return;
  for (const std::string& name : *names) {
    if (base::is_hex16(name)) backup::remove_work_folder(env, inside + name);
    if (is_past_file(base::without_journal_suffix(name))) static_cast<void>(env.remove(inside + name));
  }
}

}  // namespace server
