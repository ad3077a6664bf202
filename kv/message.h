// Messages of the key/value store between nodes (docs/internals/formats.md, "Key-value store"). One frame holds many: whatever came together in
// one turn of the sender. Value types.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "base/bytes.h"
#include "base/result.h"
#include "kv/store.h"

namespace kv {

inline constexpr std::uint8_t kFrameVersion = 1;

// Keep this entry. `id` comes back in the answer; 0: none is wanted.
struct Write {
  std::uint64_t id = 0;
  SharedEntry entry;
};
struct WriteReply {
  std::uint64_t id = 0;
  enum class Result : std::uint8_t {
    kKept = 1,
    kOlder = 2,   // `newer` is there
    kFull = 3,    // no memory
    kFuture = 4,  // the version is too far ahead of the clocks
  } result = Result::kKept;
  Version newer;
};
// What is there under this key, if it is newer than `have`?
struct Read {
  std::uint64_t id = 0;
  std::string key;
  Version have;
};
struct ReadReply {
  std::uint64_t id = 0;
  bool whole = false;  // the sender has everything that it should have
  Version version;     // of what it has; {}: nothing
  SharedEntry entry;   // null: not newer than `have`
};
// Living entries whose keys begin with `prefix`, behind `after`.
struct Scan {
  std::uint64_t id = 0;
  std::string prefix;
  std::string after;
  std::uint32_t limit = 0;
};
struct ScanReply {
  std::uint64_t id = 0;
  bool more = false;  // there are others behind the last one
  std::vector<SharedEntry> entries;
};

// A comparison: who begins it gets what it lacks and what is newer, and gives what the other one lacks. `session` is its number.
inline constexpr std::size_t kGroupCount = 64;
inline constexpr std::size_t kGroupSize = kSlotCount / kGroupCount;  // slots
static_assert(kGroupSize == 64);
// The digests of all slots, summed up by groups: of what both nodes should have.
struct Compare {
  std::uint64_t session = 0;
  std::vector<std::uint64_t> groups;  // kGroupCount
};
// The groups that differ, slot by slot. None: there is nothing to do.
struct Differ {
  struct Group {
    std::uint8_t number = 0;
    std::uint64_t owed = 0;  // a bit for each slot of which the sender keeps something for the receiver only
    std::array<std::uint64_t, kGroupSize> digests{};
  };
  std::uint64_t session = 0;
  std::vector<Group> groups;
};
// What the sender has in these slots; and entries that the other one wanted.
struct List {
  struct Item {
    std::string key;
    Version version;
  };
  struct Slot {
    std::uint16_t number = 0;
    std::vector<Item> items;  // in the order of their keys
  };
  std::uint64_t session = 0;
  std::uint32_t step = 0;  // comes back in the answer
  std::vector<SharedEntry> given;
  std::vector<Slot> slots;
};
// The answer to it.
struct Fill {
  std::uint64_t session = 0;
  std::uint32_t step = 0;
  std::uint32_t slots =
      0;  // so many of the listed slots are done, from the first on; the frame has no room for the others
  std::vector<SharedEntry> given;
  std::vector<std::string> wanted;
};
// The sender now has everything that the receiver had for it when the comparison began.
struct Done {
  std::uint64_t session = 0;
};

using Message = std::variant<Write, WriteReply, Read, ReadReply, Scan, ScanReply, Compare, Differ, List, Fill, Done>;

struct Header {
  std::uint64_t members = 0;  // Placement::hash() of the sender
  std::uint64_t wall_ms = 0;  // its own clock
  std::uint64_t last = 0;     // Clock::last()
};

void put_header(base::Writer& out, const Header& header);
void put(base::Writer& out, const Message& message);
// The message that there are most of, without a Message around it.
void put_write(base::Writer& out, std::uint64_t id, const Entry& entry);

struct Frame {
  Header header;
  std::vector<Message> messages;
};
base::Bytes encode(const Frame& frame);
// kProtocol; hostile input (R18): whatever decodes may be handled.
base::Result<Frame> decode_frame(base::ByteView bytes);

// An entry as in the frames; also for a file. A bad entry makes `in` bad and gives null.
void put_entry(base::Writer& out, const Entry& entry);
SharedEntry get_entry(base::Reader& in);

}  // namespace kv
