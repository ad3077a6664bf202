// See joined_list.h.
#include "exec/joined_list.h"

#include <string>
#include <utility>

namespace exec {
namespace {

constexpr std::size_t kCountBytes = 10 + 10;  // the two counts of the encoded list, as varints of any length
constexpr std::size_t kFenceBytes = 10 + 8;   // the length of its key, and its token
constexpr std::size_t kCommandBytes = 4;      // its length

}  // namespace

base::Status JoinedList::take_room(std::size_t bytes) {
  if (kCountBytes + bytes_ + bytes > cache::kJoinedBytesMax)
    return base::make_error(base::Code::kTooLarge,
                            "one transaction can carry " + std::to_string(cache::kJoinedBytesMax >> 20) +
                                " MiB of changes for caches, counters and messages; commit in smaller steps");
  bytes_ += bytes;
  return {};
}

base::Status JoinedList::add(cache::Fence fence) {
  if (fence.key.empty() || fence.key.size() > cache::kKeySizeMax)
    return base::make_error(base::Code::kArgument, "the key of a lock has 1 to " + std::to_string(cache::kKeySizeMax) +
                                                       " bytes, not " + std::to_string(fence.key.size()));
  HQL_TRY(take_room(kFenceBytes + fence.key.size()));
  joined_.fences.push_back(std::move(fence));
  return {};
}

base::Status JoinedList::add(cache::Command command) {
  CHECK(cache::may_join(command));
  HQL_TRY(cache::check(command));
  HQL_TRY(take_room(kCommandBytes + cache::encode(command).size()));
  joined_.commands.push_back(std::move(command));
  return {};
}

base::Status JoinedList::add_all(std::vector<cache::Command> commands) {
  const Mark before = now();
  for (cache::Command& command : commands) {
    base::Status added = add(std::move(command));
    if (added) continue;
    joined_.commands.resize(before.commands);
    bytes_ = before.bytes;
    return added;
  }
  return {};
}

void JoinedList::savepoint(int level) {
  const auto open = static_cast<std::size_t>(level);
  if (marks_.size() > open) marks_.resize(open);
  marks_.resize(open + 1, now());
}

void JoinedList::release(int level) {
  const auto open = static_cast<std::size_t>(level < 0 ? 0 : level);
  if (marks_.size() > open) marks_.resize(open);
}

void JoinedList::roll_back_to(int level) {
  if (level < 0) return clear();
  const auto at = static_cast<std::size_t>(level);
  if (at >= marks_.size()) return;
  const Mark& mark = marks_[at];
  joined_.fences.resize(mark.fences);
  joined_.commands.resize(mark.commands);
  bytes_ = mark.bytes;
  marks_.resize(at + 1);
}

void JoinedList::clear() {
  joined_ = {};
  bytes_ = 0;
  marks_.clear();
}

}  // namespace exec
