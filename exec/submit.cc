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

// Of a database that is not there: whether it is a write, which creates it.
void look(node::Node& node, Scratch& scratch, const std::shared_ptr<Kept>& kept) {
  const auto execute = [&node, kept] {
    node.execute_for(kept->client, kept->database, std::move(kept->request), kept->deadline, kept->done);
  };
  scratch.would_write(kept->request, kept->deadline, [&node, kept, execute](const base::Result<bool>& writes) {
    if (!writes) return kept->done(writes.error());
    if (*writes) return execute();
    // Another node may have created it a moment ago.
    node.barrier(kept->deadline, [&node, kept, execute](const base::Result<base::Index>& index) {
      if (!index) return kept->done(index.error());
      if (node.database_id(kept->database)) return execute();
      kept->done(base::make_error(
          base::Code::kNotFound,
          "no database \"" + kept->database + "\"; hql_databases lists them, the first write creates one"));
    });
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
  // It may be on its way from a backup (node/apply/door.h).
  node.when_recovered(kept->database, deadline, [&node, &scratch, kept](const base::Status& passed) {
    if (!passed) return kept->done(passed.error());
    if (node.database_id(kept->database))
      return node.execute_for(kept->client, kept->database, std::move(kept->request), kept->deadline, kept->done);
    look(node, scratch, kept);
  });
}

base::Error no_room_for_results(const node::ExecuteReply& reply) {
  const auto answer = decode_answer(reply.body);
  return answer ? without_results(RequestKind::kEach, *answer, "too many large answers are under way") : answer.error();
}

}  // namespace exec
