// See failed_commands.h.
#include "ext/functions/failed_commands.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "base/text/json.h"
#include "ext/runtime.h"
#include "node/node.h"
#include "server/rpc/call.h"
#include "vfs/shim.h"

namespace ext {
namespace {

constexpr std::size_t kRememberedMax = 256;  // a node keeps only its recent events anyway
constexpr std::uint32_t kEventsMs = 1'000;

struct Remembered {
  std::vector<base::Index> commits;
  std::uint64_t errors = 0;  // vfs::error_count() before all of them
};
thread_local Remembered remembered;

void forget_before_last_error() {
  if (remembered.errors != vfs::error_count()) remembered = {{}, vfs::error_count()};
}

}  // namespace

void remember_commit(base::ByteView reply) {
  const base::Index index{base::Reader(reply).u64()};
  if (!index) return;
  forget_before_last_error();
  if (remembered.commits.size() == kRememberedMax) remembered.commits.erase(remembered.commits.begin());
  remembered.commits.push_back(index);
}

void look_for_failed_commands(sqlite3* db) {
  forget_before_last_error();
  if (remembered.commits.empty()) return;
  const auto reply = call(db, {.op = rpc::Op::kEvents}, kEventsMs);
  if (!reply) return;  // the next call asks again
  for (const base::Json& event : base::read_json_or_discard(std::string(base::text_of(*reply)))) {
    if (!event.is_object() || event.value("kind", "") != node::kFailedCommandEvent) continue;
    const std::string text = event.value("text", "");
    const auto is_of = [&text](base::Index index) { return text.starts_with(node::failed_commands_prefix(index)); };
    if (std::any_of(remembered.commits.begin(), remembered.commits.end(), is_of))
      vfs::set_last_error(base::make_error(base::Code::kCommitted, text));
  }
  remembered.commits.clear();
}

}  // namespace ext
