// Reads: callers that wait until this node has applied enough: up to an index they name, everything that was known at the start, or all that was
// committed anywhere before the call (ReadIndex). Also readers of the shared state that wait for the rows of a transaction (R19).
// Loop lane, but for what says otherwise.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "node/apply/databases.h"
#include "node/driver.h"
#include "node/hub.h"
#include "node/site.h"

namespace node {

class Reads {
 public:
  using Done = std::function<void(base::Status)>;
  using IndexDone = std::function<void(base::Result<base::Index>)>;
  struct Wait {
    base::Index index;
    base::Micros deadline = 0;
    Done done;
    std::string database = {};         // "": of all databases
    std::function<bool()> until = {};  // if set, it decides
  };

  Reads(Site& site, Hub& hub, Driver& driver, Databases& databases)
      : site_(site), hub_(hub), driver_(driver), databases_(databases) {}

  void wait(Wait wait);
  // The highest index that was committed before the call, as the leader confirms; kNoQuorum when it does not answer.
  void index(IndexDone done);
  // The same on the leader, for a read that `asker` began in the present term.
  void index_for(base::Member asker, IndexDone done);
  // index(), asked again until the deadline.
  void confirmed_index(base::Micros deadline, IndexDone done);
  // confirmed_index(), once it is applied here.
  void barrier(base::Micros deadline, IndexDone done);
  // As Node::wait_readable().
  void wait_readable(const std::string& database, base::Index index, base::Micros deadline, Done done);
  void on_result(const raft::ReadResult& result);
  // Waits until the rows of all databases have everything that the ledger has decided by now.
  void catch_up(base::Micros deadline, Done done);

  // As the calls of Node with these names. Any thread.
  using EntryDone = std::function<void(base::Result<cache::SharedEntry>)>;
  using Look = std::function<void(cache::State&)>;
  void follow(const cache::Command& command, base::Micros deadline, Done done);
  void read_entry(const std::string& cache, const std::string& key, base::Micros deadline, EntryDone done);
  void read_many(std::optional<std::string> cache, base::Micros deadline, Look look, Done done);

  void tick();    // asks for the end of indexes that the leader has not answered
  void settle();  // answers what has come true
  void expire();  // and what is late
  void abandon_waits(const base::Error& why);
  void abandon_indexes(const base::Error& why);

 private:
  struct Asked {
    base::Micros at = 0;
    IndexDone done;
  };
  [[nodiscard]] bool reached(const Wait& wait) const;
  [[nodiscard]] base::Error late(const Wait& wait) const;
  // Any thread. Calls `done` on the loop lane, when the shared state is in step with the databases.
  void when_in_step(base::Micros deadline, Done done);
  void wait_for_rows(const std::optional<cache::Withheld::Mark>& mark, base::Micros deadline, Done done);
  void wait_unless_stalled(base::Micros deadline, Done done);

  Site& site_;
  Hub& hub_;
  Driver& driver_;
  Databases& databases_;
  std::vector<Wait> waits_;
  std::map<std::uint64_t, Asked> asked_;  // by context
  std::uint64_t last_context_ = 0;
};

}  // namespace node
