// See submit.h.
#include "exec/submit.h"

#include <utility>

#include "exec/request.h"

namespace exec {

void when_known(node::Node& node, const std::string& database, const vfs::ReadLevel& level, base::Micros deadline,
                std::function<void(base::Status)> done) {
  auto then = [&node, database, level, deadline, done = std::move(done)](const vfs::Presence& presence) mutable {
    const auto exists = presence.exists();
    if (!exists) return done(exists.error());
    if (level.is_local()) return done(base::ok());
    node.freshen(database, level, deadline, std::move(done));
  };
  node.find_database(database, vfs::Purpose::kUse, deadline, std::move(then));
}

base::Error no_room_for_results(const node::ExecuteReply& reply) {
  const auto answer = decode_answer(reply.body);
  return answer ? without_results(RequestKind::kEach, *answer, "too many large answers are under way") : answer.error();
}

}  // namespace exec
