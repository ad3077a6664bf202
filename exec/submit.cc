// See submit.h.
#include "exec/submit.h"

#include <memory>
#include <utility>

#include "exec/request.h"
#include "pages/tx.h"

namespace exec {
namespace {

using Executed = std::function<void(base::Result<node::ExecuteReply>)>;

struct Kept {
  vfs::Client client;
  std::string database;
  base::Bytes request;
  base::Micros deadline = 0;
  Executed done;
};

void execute_kept(node::Node& node, Kept& kept) {
  node.execute_for(kept.client, kept.database, std::move(kept.request), kept.deadline, kept.done);
}

// Of a database that is not there: whether it is a write, which creates it.
void look(node::Node& node, Scratch& scratch, const std::shared_ptr<Kept>& kept) {
  scratch.would_write(kept->request, kept->deadline, [&node, kept](const base::Result<bool>& writes) {
    if (!writes) return kept->done(writes.error());
    if (*writes) return execute_kept(node, *kept);
    kept->done(base::make_error(
        base::Code::kNotFound,
        "no database \"" + kept->database + "\"; hql_databases lists them, the first write creates one"));
  });
}

}  // namespace

void submit(node::Node& node, Scratch& scratch, vfs::Client client, std::string database, base::Bytes request,
            base::Micros deadline, Executed done) {
  if (database.empty()) database = node.config().filename_db;
  if (database == node.config().filename_db || !pages::valid_database_name(database) || node.database_id(database))
    return node.execute_for(std::move(client), database, std::move(request), deadline, std::move(done));
  // Shared by the steps, which run one after another.
  const auto kept = std::make_shared<Kept>(
      Kept{std::move(client), std::move(database), std::move(request), deadline, std::move(done)});
  node.find_database(
      kept->database, vfs::Purpose::kUse, deadline, [&node, &scratch, kept](const vfs::Presence& presence) {
        presence.match([&](const vfs::Present&) { execute_kept(node, *kept); }, [&] { look(node, scratch, kept); },
                       [&](const base::Error& why) { kept->done(why); });
      });
}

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
