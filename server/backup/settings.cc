// See settings.h.
#include "server/backup/settings.h"

#include "base/error_facts.h"
#include "base/os/posix_env.h"
#include "base/text/recovery_time.h"
#include "base/text/utc_time.h"
#include "server/backup/store/manifest.h"

namespace backup {
namespace {

base::Result<RestoreSetting> restore_setting(const node::Config& config, std::vector<std::string>& doubts) {
  const std::string& text = config.backup_restore;
  const auto wrong = [&](const std::string& why) {
    return base::key_error(base::Code::kConfig, "backup_restore", ": \"" + text + "\": " + why);
  };
  RestoreSetting setting;
  setting.or_empty = text == "latest_or_empty";
  if (text == "latest" || setting.or_empty) return setting;
  const std::size_t colon = text.find(':');
  const std::string value = colon == std::string::npos ? "" : text.substr(colon + 1);
  const std::string kind = value.empty() ? "" : text.substr(0, colon);
  if (kind == "file") {
    setting.file = value;
  } else if (kind == "time") {
    const auto time = base::parse_time(value);
    if (!time) return wrong(time.error().message);
    setting.moment.time = *time;
    const std::string doubt = base::recovery_time_warning(value, base::posix_env().wall_clock());
    if (!doubt.empty()) doubts.push_back("backup_restore: " + doubt);
  } else if (kind == "cluster") {
    const auto cluster = parse_cluster(value);
    if (!cluster) return wrong("expected the 16 digits of a cluster, as hiqlite backup --list shows them");
    setting.cluster = *cluster;
  } else if (kind == "local" || kind == "s3") {
    setting.local = kind == "local";
    if (!setting.local && config.s3_url.empty()) return wrong("there is no s3_url; set it, or write local:" + value);
    if (value != "latest") setting.id = value;
  } else {
    return wrong(
        "expected latest, latest_or_empty, cluster:<id>, s3:<id>, local:<id>, time:<2026-12-01T10:00:00Z>, "
        "file:<path> or local:hiqlite");
  }
  return setting;
}

std::string next_run(const Cron& cron) {
  const auto next = cron.next(base::posix_env().wall_clock());
  return next ? base::time_text(*next) : "never";
}

base::Status read_cron(const node::Config& config, const std::string& key, const std::string& text,
                       std::optional<Cron>& out, std::vector<std::string>& doubts) {
  if (text.empty()) return {};
  const auto cron = Cron::parse(text, config.like_hiqlite() ? Cron::Dialect::kHiqlite : Cron::Dialect::kCrontab);
  if (!cron) return base::key_error(cron.error().code, key, ": " + cron.error().message);
  const std::string start = key + ": \"" + text + "\" ";
  if (!cron->next(base::posix_env().wall_clock()))
    doubts.push_back(start + "names no future time; check its day, month and year");
  if (const auto theirs = Cron::parse(text, Cron::Dialect::kHiqlite);
      config.defaults.empty() && theirs && *theirs != *cron)
    doubts.push_back(start + "is read as in a crontab, and runs next at " + next_run(*cron) +
                     ". Hiqlite counts Sunday as 1 and needs both day and weekday to fit: " + next_run(*theirs) +
                     ". Set defaults = \"hiqlite\" (HQL_DEFAULTS) for that, or \"libhiqlite\" to keep this");
  out = *cron;
  return {};
}

}  // namespace

base::Result<Settings> read_settings(const node::Config& config) {
  Settings settings;
  HQL_ASSIGN(keys, Keys::parse(config.enc_keys, config.enc_key_active));
  settings.keys = keys;
  HQL_TRY(read_cron(config, "backup_cron", config.backup_cron, settings.backups, settings.doubts));
  HQL_TRY(read_cron(config, "backup_verify_cron", config.backup_verify_cron, settings.verifications, settings.doubts));
  if (!config.backup_restore.empty()) {
    HQL_ASSIGN(restore, restore_setting(config, settings.doubts));
    settings.restore = restore;
  }
  if (config.s3_bucket.find('/') != std::string::npos)
    settings.doubts.push_back("s3_bucket: \"" + config.s3_bucket +
                              "\" is no name of a bucket; give only the name, and a folder in s3_prefix");
  return settings;
}

std::string backup_folder(const node::Config& config) {
  return config.backup_dir.empty() ? config.data_dir + "/backup" : config.backup_dir;
}

}  // namespace backup
