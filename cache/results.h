// What the shared state (cache/state.h) hands to its callers: entries, messages and the answers to commands. Any thread.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "base/ids.h"
#include "base/result.h"
#include "base/value.h"

namespace cache {

struct Entry {
  std::string cache;  // empty: the entry is a counter
  std::string key;
  base::Value value;
  base::Micros expires = 0;  // replicated time (R17); 0: never
  std::uint64_t number = 0;  // of the command that wrote it: different for every entry
  base::Index changed;       // the log entry that wrote it
};
using SharedEntry = std::shared_ptr<const Entry>;  // shared by the table, its snapshots, the order of age, and readers

struct Message {
  std::string topic;
  std::uint64_t position = 0;  // within its topic, from 1, without gaps
  base::Index index;           // its log entry; a listener may hear of the message when it can read up to there
  base::Value payload;
};
using SharedMessage = std::shared_ptr<const Message>;  // shared by all listeners on this node

struct Applied {
  std::uint64_t number = 0;  // the number of the command; for a place in a lock's queue it is also the ticket
  base::Result<base::Value> answer = base::Value{};
};

}  // namespace cache
