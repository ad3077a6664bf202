// See settings.h.
#include "backup/settings.h"

#include "backup/keys.h"
#include "backup/manifest.h"
#include "base/posix_env.h"
#include "base/utc_time.h"

namespace backup {

base::Result<RestoreSetting> restore_setting(const node::Config& config) {
  const std::string& text = config.backup_restore;
  const auto wrong = [&](const std::string& why) {
    return base::make_error(base::Code::kConfig, "backup_restore: \"" + text + "\": " + why);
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
        "expected latest, latest_or_empty, cluster:<id>, s3:<id>, local:<id>, time:<2026-12-01T10:00:00Z> or "
        "file:<path>");
  }
  return setting;
}

base::Result<std::optional<Cron>> cron_setting(const std::string& key, const std::string& text) {
  if (text.empty()) return std::optional<Cron>();
  const auto cron = Cron::parse(text);
  if (!cron) return base::make_error(cron.error().code, key + ": " + cron.error().message);
  return std::optional(*cron);
}

std::string backup_folder(const node::Config& config) {
  return config.backup_dir.empty() ? config.data_dir + "/backup" : config.backup_dir;
}

base::Status check_settings(const node::Config& config) {
  HQL_TRY(Keys::parse(config.enc_keys, config.enc_key_active));
  HQL_TRY(cron_setting("backup_cron", config.backup_cron));
  HQL_TRY(cron_setting("backup_verify_cron", config.backup_verify_cron));
  if (!config.backup_restore.empty()) HQL_TRY(restore_setting(config));
  return {};
}

std::vector<std::string> doubtful_settings(const node::Config& config) {
  std::vector<std::string> doubts;
  const auto look_at = [&](const std::string& key, const std::string& text) {
    const auto cron = Cron::parse(text);
    if (cron && !cron->next(base::posix_env().wall_clock()))
      doubts.push_back(key + ": \"" + text + "\" names no time in the next five years; check its day and month");
  };
  look_at("backup_cron", config.backup_cron);
  look_at("backup_verify_cron", config.backup_verify_cron);
  if (config.s3_bucket.find('/') != std::string::npos)
    doubts.push_back("s3_bucket: \"" + config.s3_bucket +
                     "\" is no name of a bucket; give only the name, and a folder in s3_prefix");
  return doubts;
}

}  // namespace backup
