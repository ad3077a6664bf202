// AttachedWriters: the write transactions of attached processes, on the side of the node's owner (vfs/process/attached.h). For each line of the
// local socket there is at most one. It waits for the write lock as a connection of this process would. Loop lane: nothing here waits.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>

#include "base/lane.h"
#include "client/rpc/call.h"
#include "server/service/service.h"
#include "vfs/image/images.h"
#include "vfs/process/attached.h"

namespace server {

// The database of that name, if connections may use it (Node::may_open()). Any thread.
std::shared_ptr<vfs::Database> find_usable(node::Node& node, vfs::Images& images, const std::string& name);

class AttachedWriters {
 public:
  AttachedWriters(node::Node& node, vfs::Images& images, base::Lane& loop, base::Lane& apply, base::Lane& maintenance,
                  vfs::ActivityBoard& board)
      : node_(node), images_(images), loop_(loop), apply_(apply), maintenance_(maintenance), board_(board) {}

  // Before the node starts, on the starting thread. Takes WRITER of each database whose writer waits for the outcome of a commit that it sent to the
  // former owner (R16). Its frames stay in the -wal until it sends kResumeCommit, gives up or ends. kOwned: a database cannot be held.
  base::Status hold_for_commits_in_doubt(const std::string& data_dir);
  // The operations kDatabase to kExpectWrite, kResumeCommit, kTakeTurn to kFindCommit, and kTruncateWal of client/rpc/call.h.
  void serve(std::uint64_t line, rpc::Call call, Answered done);
  // The line was closed. Its process has ended, or the connection was closed: nobody writes frames or the wal-index any more, because the system
  // closes the descriptors of a process after its memory. A commit that is under way is waited for.
  void ended(std::uint64_t line);
  // The node is about to stop: no transaction begins any more, and those that have begun may end. `done` when none is left, or at `deadline`.
  void finish(base::Micros deadline, std::function<void()> done);
  // The node stops: outcomes that come later are ignored.
  void stop() { stopped_ = true; }

 private:
  struct Doubt;
  class Writer;
  using Micros = base::Micros;
  using WriterPtr = std::shared_ptr<Writer>;  // shared by the table and by answers of the node that are under way
  using Begin = void (AttachedWriters::*)(std::uint64_t line, const rpc::Call& call, const Answered& done);
  void when_open(std::uint64_t line, rpc::Call call, const Answered& done, Begin what);
  void checkpoint(const rpc::Call& call, const Answered& done);
  void catch_up(base::DatabaseId db, Answered done);
  void acknowledge(const vfs::Outcome& outcome, const Answered& done);
  void lock(std::uint64_t line, const rpc::Call& call, const Answered& done);
  // `granted` or `refused` runs on the loop, unless the line ends first.
  void ask_lock(std::uint64_t line, const rpc::Call& call, vfs::LockRequest request, const Answered& refused,
                std::function<void(const WriterPtr&, vfs::Tip)> granted);
  base::Result<WriterPtr> writer_for(std::uint64_t line, const rpc::Call& call);
  void dismiss(std::uint64_t line, const base::Error& why);
  void look(const rpc::Call& call, const Answered& done);
  void join(const WriterPtr& writer, const rpc::Call& call, const Answered& done);
  void on_loop(base::Task task);  // any thread
  void end(std::uint64_t line);
  void release(Writer& writer);

  // attached_wal_writers.cc
  void expect(std::uint64_t line, const rpc::Call& call, const Answered& done);
  void begin(std::uint64_t line, const rpc::Call& call, const Answered& done);
  void end_write(std::uint64_t line, const WriterPtr& writer, const Answered& done);
  void serve_old_library(const WriterPtr& writer, const rpc::Call& call, Answered done);
  void release_own_lease(Writer& writer);
  void renew(const WriterPtr& writer, Answered done);
  void commit(const WriterPtr& writer, const rpc::Call& call, Answered done);
  void refuse_damaged(const WriterPtr& writer, pages::PageNo page);
  void watch_held(const std::string& data_dir);
  void resume(std::uint64_t line, const rpc::Call& call, Answered done);
  void look_for_outcome(const WriterPtr& writer, const std::shared_ptr<Doubt>& doubt);
  void fence_off(const WriterPtr& writer, const std::shared_ptr<Doubt>& doubt);
  void decided(const WriterPtr& writer, const vfs::Outcome& outcome);

  node::Node& node_;
  vfs::Images& images_;
  base::Lane& loop_;
  base::Lane& apply_;
  base::Lane& maintenance_;
  vfs::ActivityBoard& board_;
  std::map<std::uint64_t, WriterPtr> writers_;
  std::map<std::string, WriterPtr> held_;        // by database: for a commit in doubt, until its process has a line
  std::map<std::uint64_t, Micros> waits_since_;  // of lines whose last request was refused (vfs::LockRequest::since)
  std::set<std::uint64_t> waking_;               // lines whose database is being opened
  bool finishing_ = false;
  bool stopped_ = false;
};

}  // namespace server
