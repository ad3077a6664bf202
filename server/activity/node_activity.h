// NodeActivity: what runs on this node (ARCHITECTURE 14). It joins four sources: the slots of this process and of the attached ones,
// the write locks, the leader's forwarded requests, and the read locks of other programs. Loop lane, unless a method says otherwise.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "node/node.h"
#include "server/activity/process_state.h"
#include "server/activity/rows.h"
#include "vfs/activity/board.h"
#include "vfs/image/images.h"

namespace server {

class SlowLog;

// Ends the text of a holder that has begun its commit.
inline constexpr char kIsCommitting[] = ", whose commit is still being replicated";

class NodeActivity {
 public:
  // A request of another node, which this leader has refused. That node may send the request to the next leader, unless it hears this.
  struct Refusal {
    base::NodeId node;
    base::Origin request;
    base::Term term;
    std::string database;
  };
  struct Cancel {
    bool cancelled = false;  // false: it has ended, or its commit has begun
    std::optional<Refusal> unconfirmed = {};
  };
  // About a client of the local socket.
  struct Lines {
    std::function<std::uint32_t(std::uint64_t line)> pid;
    std::function<int(std::uint64_t line)> take_descriptor;  // -1: it has sent none
  };

  // `node` and `images` outlive every call. On the thread that starts the node.
  NodeActivity(node::Node& node, vfs::Images& images, Lines lines);

  // These two: any thread.
  [[nodiscard]] const std::shared_ptr<vfs::ActivityBoard>& board() const { return board_; }
  // The texts of the warning `blocked_writers`.
  std::vector<std::string> blocked_writers() const;

  // --- attached processes (server/activity/attached_board.h) ---
  base::Status share(std::uint64_t line, const std::string& about);
  void note_slow(const std::string& row);
  void ended(std::uint64_t line);
  const vfs::Client& client_of(std::uint64_t line);

  base::Json activity_rows();
  base::Json slow_rows();
  // kRefused: only the end of its process ends it.
  base::Result<Cancel> cancel(std::uint64_t id);
  // Call it a few times a second. Returns the write locks that have been held for a while, as for ActivityBoard::set_holders().
  // Also tells each write lock for how long its holder has worked.
  std::map<std::string, std::string> look();

 private:
  struct Process {
    vfs::Client client;
    vfs::SlotTable::Mapped table;
    base::Micros clock_offset = 0;  // added to its times; it may be in another time namespace
  };
  struct Entry;
  struct Survey;

  std::vector<Entry> survey();
  void add_slot(Survey& found, vfs::SlotView view, vfs::Client client, vfs::ActivitySlot* shared) const;
  void add_shared_slots(Survey& found) const;
  static void visit_slots(const Process& process, const std::function<void(vfs::ActivitySlot&, vfs::SlotView)>& visit);
  void add_requests(Survey& found);
  void add_unnamed(Survey& found);
  std::map<std::string, vfs::LockHolder> lock_holders();
  void look_for_old_readers();
  void note_work(const Entry& holder, BusyThread& thread);
  void warn_of(const std::vector<const Entry*>& blockers);
  [[nodiscard]] bool has_old_writer(base::Micros now);
  Cancel cancel_request(const Entry& entry);
  bool cancel_connection(const Entry& entry);

  node::Node& node_;
  vfs::Images& images_;
  const Lines lines_;
  const base::NodeId self_;
  const std::shared_ptr<SlowLog> slow_log_;  // shared with the board, which connections keep after a stop
  const std::shared_ptr<vfs::ActivityBoard> board_;
  std::map<std::uint64_t, Process> processes_;                                 // by line
  std::map<std::string, std::map<vfs::OldReader, base::Micros>> old_readers_;  // since when
  base::Micros readers_looked_at_ = 0;
  std::set<std::uint64_t> warned_;  // ids
  // By the id of a holder of a write lock, and the time at which it got the lock.
  std::map<std::pair<std::uint64_t, base::Micros>, BusyThread> threads_;
  mutable base::Mutex mutex_;
  std::vector<std::string> blocked_writers_ GUARDED_BY(mutex_);
};

}  // namespace server
