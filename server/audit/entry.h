// Entry: one line of the audit log (docs/operations/audit.md), as a value and as text. Value types, any thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "base/result.h"

namespace audit {

// Every line begins with this. A file that does not is somebody else's.
inline constexpr std::string_view kLineStart = "{\"audit\":";
inline constexpr std::size_t kTextSizeMax = 256;  // bytes of one value; the rest is cut off
inline constexpr std::size_t kDetailsMax = 12;

enum class Outcome : std::uint8_t { kOk, kStarted, kRefused, kFailed, kUnknown };

struct Actor {
  std::string user = {};  // "": nobody has logged in, or the name of `uid`, which is looked up when the line is written
  std::string address = {};  // "host:port", or "local"
  std::optional<std::uint32_t> uid = {};
  std::uint32_t pid = 0;  // 0: not known
};
Actor local_process(std::optional<std::uint32_t> uid, std::uint32_t pid);
Actor this_process();

// Any bytes are safe in any text. The caller must keep secrets out, and so the messages of errors, which may quote data.
struct Entry {
  std::string action;  // "drop"
  Actor actor = {};
  Outcome outcome = Outcome::kOk;
  std::vector<std::pair<std::string, std::string>> details = {};
  std::uint64_t count = 0;  // of the lines for which this one stands; 0: only itself

  // Leaves out an empty value.
  Entry& with(std::string key, std::string_view value);
  // Sets the outcome that this error means, and the detail "error".
  Entry& failed(base::Code code);
};

// Cuts the texts and the details to their limits.
void shorten(Entry& entry);
// Printable ASCII and one line feed. `time`: of the wall clock. It may block, because it looks up the name of a Unix user.
std::string line_of(const Entry& entry, base::NodeId node, base::Micros time);

// The text of rpc::Op::kAudit. It has no actor: the node asks the socket. kProtocol; hostile input (R18).
std::string encode(Entry entry);
base::Result<Entry> decode_entry(std::string_view text);

}  // namespace audit
