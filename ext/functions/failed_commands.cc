// See failed_commands.h.
#include "ext/functions/failed_commands.h"

#include <cstdint>
#include <nlohmann/json.hpp>
#include <string>

#include "base/text/json.h"
#include "client/rpc/call.h"
#include "node/node.h"
#include "vfs/shim.h"

namespace ext {
namespace {

constexpr std::uint32_t kEventsMs = 1'000;

struct Remembered {
  base::Index commit;
  std::uint64_t errors = 0;  // vfs::error_count() at its answer
};
thread_local Remembered remembered;

}  // namespace

void remember_commit(base::ByteView reply) {
  vfs::forget_committed_error();
  remembered = {base::Index{base::Reader(reply).u64()}, vfs::error_count()};
}

void look_for_failed_commands(Caller& caller) {
  if (!remembered.commit || remembered.errors != vfs::error_count()) return;
  const auto reply = caller.target()->ask({.op = rpc::Op::kEvents, .timeout_ms = kEventsMs});
  if (!reply) return;  // the next call asks again
  for (const base::Json& event : base::read_json_or_discard(std::string(base::text_of(*reply)))) {
    if (!event.is_object() || event.value("kind", "") != node::kFailedCommandEvent) continue;
    const std::string text = event.value("text", "");
    if (text.starts_with(node::failed_commands_prefix(remembered.commit)))
      vfs::set_last_error(base::make_error(base::Code::kCommitted, text));
  }
  remembered = {};
}

}  // namespace ext
