// See settings.h.
#include "backup/settings.h"

#include "backup/cron.h"
#include "backup/keys.h"

namespace backup {

base::Result<RestoreSetting> restore_setting(const node::Config& config) {
  const std::string& text = config.backup_restore;
  const auto wrong = [&](const std::string& why) {
    return base::make_error(base::Code::kConfig, "backup_restore: \"" + text + "\": " + why);
  };
  RestoreSetting setting;
  if (text == "latest") return setting;
  const std::size_t colon = text.find(':');
  const std::string value = colon == std::string::npos ? "" : text.substr(colon + 1);
  const std::string kind = value.empty() ? "" : text.substr(0, colon);
  if (kind == "file") {
    setting.file = value;
  } else if (kind == "time") {
    const auto time = parse_time(value);
    if (!time) return wrong(time.error().message);
    setting.moment.time = *time;
  } else if (kind == "local" || kind == "s3") {
    setting.local = kind == "local";
    if (!setting.local && config.s3_url.empty()) return wrong("there is no s3_url; set it, or write local:" + value);
    if (value != "latest") setting.id = value;
  } else {
    return wrong("expected latest, s3:<id>, local:<id>, time:<2026-12-01T10:00:00Z> or file:<path>");
  }
  return setting;
}

base::Status check_settings(const node::Config& config) {
  HQL_TRY(Keys::parse(config.enc_keys, config.enc_key_active));
  if (!config.backup_cron.empty()) HQL_TRY(Cron::parse(config.backup_cron));
  if (!config.backup_restore.empty()) HQL_TRY(restore_setting(config));
  return {};
}

}  // namespace backup
