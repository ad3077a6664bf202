// KeyValues: the key/value store of this node (kv/core.h), with its place among the nodes. It shares the connections, and the
// members that the committed configuration names; it needs no leader, no log and no quorum.
// With a file (kv/file.h) it has its entries again after a restart; it reads them first.
// Requests from any thread, all else on the loop lane. A cluster that never uses it has no message and no timer of it.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "base/mutex.h"
#include "kv/file.h"
#include "kv/request.h"

namespace kv {
class Core;
}

namespace node {

class Members;
class Peers;
class Site;
struct Frame;
struct Peer;

class KeyValues {
 public:
  KeyValues(Site& site, Peers& peers, Members& members);
  ~KeyValues();

  // --- any thread; errors: kv/core.h, and kStopped. `finish` runs on this thread, inside the call, or later on the loop lane ------
  void put(std::string key, std::optional<base::Value> value, const kv::Options& options, kv::Finish finish);
  void get(std::string key, const kv::Options& options, kv::Finish finish);
  void scan(std::string prefix, std::string after, std::size_t limit, kv::Finish finish);
  // A read of one copy that is here. Null: there is no such key. Nothing: call get().
  std::optional<kv::SharedEntry> find_here(std::string_view key, const kv::Options& options);
  // Milliseconds since 1970, by the clock that expiry follows.
  std::uint64_t milliseconds();
  // Nothing: it was not used since this node started.
  std::optional<kv::Status> status();

  // Before the node starts. `file` must live until its lanes have stopped, and do nothing later.
  void keep_in(kv::File& file);

  // --- loop lane ---
  void peer_up(base::NodeId id);
  void peer_down(base::NodeId id);
  void on_frame(const Peer& from, const Frame& frame);
  // The node stops: whoever waits gets this error, and so does every later call.
  void abandon(const base::Error& why);

 private:
  using Work = std::function<void(kv::Core&)>;
  void run(Work work);
  bool run_now(const Work& work);
  void make_core() REQUIRES(mutex_);
  void begin();
  void tick();
  void flush();
  void learn_members(kv::Core& core);
  void set_time() REQUIRES(mutex_);
  [[nodiscard]] bool ended();
  void loaded(const base::Status& result);
  void save();

  Site& site_;
  Peers& peers_;
  Members& members_;
  base::Mutex mutex_;
  std::unique_ptr<kv::Core> core_ GUARDED_BY(mutex_);  // null before the first use
  bool begun_ GUARDED_BY(mutex_) = false;              // it is in use, not only loaded
  std::optional<base::Error> ended_ GUARDED_BY(mutex_);
  bool flushing_ GUARDED_BY(mutex_) = false;  // flush() is about to run on the loop lane
  // Loop lane.
  kv::File* file_ = nullptr;
  bool loading_ = false;
  std::size_t left_out_ GUARDED_BY(mutex_) = 0;  // of the file, for lack of memory
  std::vector<Work> waiting_;                    // until it is loaded
  std::size_t saving_ GUARDED_BY(mutex_) = 0;    // changes that are being written
  base::Micros save_at_ = 0;
};

}  // namespace node
