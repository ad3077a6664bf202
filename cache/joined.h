// Joined: what a transaction of a database carries for the shared state: locks that must be held for it to count, and commands that take effect
// with it. Value type, any thread. docs/internals/formats.md, "Joined", draws the bytes.
#pragma once

#include <string>
#include <vector>

#include "cache/command.h"

namespace cache {

struct Fence {
  std::string key;
  std::uint64_t token = 0;
  bool operator==(const Fence&) const = default;
};

struct Joined {
  std::vector<Fence> fences;
  std::vector<Command> commands;
  [[nodiscard]] bool empty() const { return fences.empty() && commands.empty(); }
  bool operator==(const Joined&) const = default;
};

inline constexpr std::size_t kJoinedBytesMax = std::size_t{4} << 20;

// Whether a transaction can carry it: its answer must not be needed before the commit.
[[nodiscard]] bool may_join(const Command& command);
// Empty for an empty one.
base::Bytes encode(const Joined& joined);
// kCorrupt. Hostile input (R18).
base::Result<Joined> decode_joined(base::ByteView bytes);

}  // namespace cache
