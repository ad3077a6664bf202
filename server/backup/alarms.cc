// See alarms.h.
#include "server/backup/alarms.h"

#include "base/log.h"
#include "base/os/posix_env.h"

namespace backup {
namespace {

constexpr base::Micros kTellAgain = 60 * base::kSecond;  // the text of an outage names another piece every second

const char* name_of(Cause cause) {
  switch (cause) {
    case Cause::kSettings:
      return "settings";
    case Cause::kRestore:
      return "backup_restore";
    case Cause::kVolume:
      return "volume";
    case Cause::kShipping:
      return "storing the log";
    case Cause::kSurvey:
      return "listing the backups";
    case Cause::kGap:
      return "gap in the stored log";
    case Cause::kDefect:
      return "unusable backup";
    case Cause::kBackup:
      return "backup";
    case Cause::kVerify:
      return "verification";
    case Cause::kGuest:
      return "shared store";
    case Cause::kCompaction:
      return "compacting the stored log";
    case Cause::kRetention:
      return "removing old backups";
  }
  return "";
}

}  // namespace

void Alarms::raise(Cause cause, const std::string& why) {
  const std::string text = name_of(cause) + (": " + why);
  {
    const base::Micros now = base::posix_env().now();
    const base::MutexLock lock(mutex_);
    const auto [alarm, is_new] = alarms_.try_emplace(cause);
    if (std::exchange(alarm->second.text, text) == text || (!is_new && now < alarm->second.told_at + kTellAgain))
      return;
    alarm->second.told_at = now;
  }
  base::log_warn(cause == Cause::kBackup ? text : "backup: " + text);
  node_.note("error", text);
}

void Alarms::clear(Cause cause) {
  {
    const base::MutexLock lock(mutex_);
    if (alarms_.erase(cause) == 0) return;
  }
  const std::string text =
      std::string("the alarm \"") + name_of(cause) + "\" has ended" + (place_.empty() ? "" : " for " + place_);
  base::log_warn("backup: " + text);  // at the level of its beginning
  node_.note("backup", text);
}

void Alarms::report(Cause cause, const base::Status& outcome) {
  if (outcome) return clear(cause);
  if (outcome.error().code != base::Code::kStopped) raise(cause, outcome.error().message);
}

bool Alarms::has(Cause cause) const {
  const base::MutexLock lock(mutex_);
  return alarms_.count(cause) != 0;
}

std::string Alarms::text() const {
  const base::MutexLock lock(mutex_);
  std::string all;
  for (const auto& [cause, alarm] : alarms_) {
    const std::string_view why = std::string_view(alarm.text).substr(alarm.text.find(": "));
    if (all.find(why) == std::string::npos)
      all += (all.empty() ? "" : ". ") + alarm.text;  // an outage fails all work alike
  }
  return all;
}

}  // namespace backup
