// Lookups: the one place that decides whether a database is present, absent or not known (R25), and the callers that wait for that.
// Loop lane, but for what says otherwise.
#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "base/mutex.h"
#include "node/apply/pending_data.h"
#include "node/apply/reads.h"
#include "node/health.h"
#include "vfs/presence.h"

namespace node {

class Lookups {
 public:
  using Done = std::function<void(vfs::Presence)>;

  Lookups(Site& site, Hub& hub, const Members& members, const Databases& databases, Reads& reads, const Health& health,
          PendingData& pending)
      : site_(site),
        hub_(hub),
        members_(members),
        databases_(databases),
        reads_(reads),
        health_(health),
        pending_(pending) {}

  // vfs::Gate::find_database(). Any thread.
  void find(const std::string& database, vfs::Purpose purpose, base::Micros deadline, Done done);
  // For a request to the leader, which knows its databases: waits only for pending data. Requests for one database keep their order.
  void before_forward(const std::string& database, base::Micros deadline, std::function<void(base::Status)> done);
  // Whether before_forward() would pass at once.
  [[nodiscard]] bool may_forward(const std::string& database) const;

  // Something has changed, or time has passed. The answers follow in a task of their own.
  void settle();
  void abandon(const base::Error& why);

 private:
  enum class Asker : std::uint8_t { kClient, kImport, kRestore, kForward };
  struct Question {
    std::string database;
    Asker asker = Asker::kClient;
    base::Micros deadline = 0;
    Done done;
    std::optional<base::Index> confirmed;  // everything that was committed before the question, as a quorum says
    std::uint64_t round = 0;               // grows when pending data outdates that
    bool is_asking = false;
    base::Micros ask_at = 0;
  };
  using QuestionPtr = std::shared_ptr<Question>;  // shared with the callback of its ReadIndex

  void begin(const QuestionPtr& question);
  void answer_all();
  vfs::Presence judge(const QuestionPtr& question);
  vfs::Presence judge_files(const Ledger::Database& database, Asker asker);
  [[nodiscard]] std::optional<base::Error> pending_for(const Question& question) const;
  [[nodiscard]] bool needs_quorum(const Ledger::Database* database, Asker asker) const;
  void ask_quorum(const QuestionPtr& question);
  [[nodiscard]] bool is_settled(base::DatabaseId db) const;  // any thread

  Site& site_;
  Hub& hub_;
  const Members& members_;
  const Databases& databases_;
  Reads& reads_;
  const Health& health_;
  PendingData& pending_;
  std::list<QuestionPtr> waiting_;
  bool is_posted_ = false;
  mutable base::Mutex mutex_;
  std::set<base::DatabaseId> settled_
      GUARDED_BY(mutex_);  // were present and written, so an open need not visit the loop lane
};

}  // namespace node
