// Steward: keeps on this node what belongs to the whole cluster: settings, tokens, the members' addresses, and the watch over backups
// (ARCHITECTURE 13.1). Its parts wait for the log, so they share a lane of their own. A node without an address starts that lane with
// its first setting. Caller: server/owned_node.cc. Any thread.
#pragma once

#include <atomic>
#include <memory>
#include <string>
#include <vector>

#include "client/rpc/call.h"
#include "server/api/admin/warnings.h"
#include "server/cluster/backup_watch.h"
#include "server/cluster/settings_keeper.h"
#include "server/join/address_book.h"
#include "server/join/call_service.h"
#include "server/join/token_keeper.h"
#include "server/service/service.h"

namespace server {

class Steward {
 public:
  struct Parts {  // all must outlive the lanes of the node
    node::Node& node;
    LiveConfig& live;
    LiveSecrets& secrets;
    LiveBackups& backups;
    audit::Log& audit;
    base::Lane& loop;
    base::Task on_settings;  // after `live` has changed; on the steward's lane
    base::ThreadLane::FailureHandler on_failure;
  };
  explicit Steward(Parts parts);
  ~Steward() { stop(); }
  Steward(const Steward&) = delete;
  Steward& operator=(const Steward&) = delete;

  // `warnings` must outlive stop().
  void start(const http::Warnings& warnings);
  // Nothing is answered any more. Idempotent.
  void stop();

  // The operations of rpc::Handler::kCluster. `done` on the loop lane.
  void serve(rpc::Call call, const Answered& done);
  // As net::CallHandler.
  void take_call(const net::IncomingCall& call, std::function<void(base::Bytes)> answer);
  // Adds this node's warnings, and what its vitals say about it.
  void add_to(http::Readings& readings) const;

 private:
  void start_ticks();
  void tick();
  void guard_blank(const node::NodeStatus& status, bool has_settings, std::vector<http::Warning>& found);
  base::Result<base::Bytes> run(const rpc::Call& call, base::Micros deadline);

  const Parts parts_;
  std::atomic<bool> stopping_{false};
  std::atomic<bool> is_started_{false};
  std::atomic<bool> ticks_{false};
  const http::Warnings* warnings_ = nullptr;
  // lane_
  SettingsKeeper settings_;
  TokenKeeper tokens_;
  CallService calls_;
  AddressBook addresses_;
  BackupWatch watch_;
  bool is_blank_;
  bool restores_once_;  // by --restore, whose key is still saved

  mutable base::Mutex mutex_;
  std::vector<http::Warning> found_ GUARDED_BY(mutex_);
  backup::LazyLane lane_;
};

}  // namespace server
