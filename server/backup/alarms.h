// Alarms: what is wrong with backups now. Each cause has one text, which stays until the work that raised it finds the cause gone.
// The beginning and the end of an alarm go into the log and into the events of the node. Any thread.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "base/mutex.h"
#include "node/node.h"

namespace backup {

// The gravest first.
enum class Cause : std::uint8_t {
  kSettings,
  kRestore,
  kVolume,
  kShipping,
  kSurvey,
  kGap,
  kDefect,
  kBackup,
  kVerify,
  kGuest,
  kCompaction,
  kRetention
};

class Alarms {
 public:
  // `place`: the name of a store, or "".
  Alarms(node::Node& node, std::string place) : node_(node), place_(std::move(place)) {}

  void raise(Cause cause, const std::string& why);
  void clear(Cause cause);
  // One or the other. The error kStopped changes nothing: it is no fault.
  void report(Cause cause, const base::Status& outcome);
  [[nodiscard]] bool has(Cause cause) const;
  // All of them; "": there is none.
  [[nodiscard]] std::string text() const;

 private:
  struct Alarm {
    std::string text;
    base::Micros told_at = 0;
  };
  node::Node& node_;
  const std::string place_;
  mutable base::Mutex mutex_;
  std::map<Cause, Alarm> alarms_ GUARDED_BY(mutex_);
};

}  // namespace backup
